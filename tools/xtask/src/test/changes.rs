//! Finds the crates that a change touches.
//!
//! A crate is named after its directory. A file outside of every crate counts for its top-level directory, such as `charts`.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use toolchain::repository::{cargo, root};

use super::git;

/// A change of one of these can change every crate.
const BUILD_SETTINGS: [&str; 4] = [".cargo", "Cargo.lock", "Cargo.toml", "rust-toolchain.toml"];

pub(super) struct Changes {
    workspace: Vec<Crate>,
    changed: BTreeSet<String>,
}

struct Crate {
    /// From the root of the repository.
    directory: PathBuf,
    /// The names of the workspace's crates that it or its tests use.
    dependencies: Vec<String>,
}

impl Changes {
    /// Compares the working tree with a revision.
    pub(super) fn since(revision: &str) -> Result<Self> {
        let diff = ["diff", "--name-only", "--no-renames", "-z", revision, "--"];
        let modified = git::output(&root(), &diff)?;
        let untracked = git::output(
            &root(),
            &["ls-files", "--others", "--exclude-standard", "-z"],
        )?;
        let files = modified.split('\0').chain(untracked.split('\0'));
        Ok(Self::new(workspace()?, files.map(Path::new)))
    }

    fn new<'a>(workspace: Vec<Crate>, files: impl Iterator<Item = &'a Path>) -> Self {
        let changed = files.filter_map(|file| owner(&workspace, file)).collect();
        Self { workspace, changed }
    }

    pub(super) fn touches_any(&self, crates: &[&str]) -> bool {
        crates.iter().any(|name| self.changed.contains(*name))
    }

    /// Returns the changed crates, and those that depend on one of them.
    pub(super) fn with_dependants(&self) -> BTreeSet<String> {
        let affects_all = self.touches_any(&BUILD_SETTINGS);
        let mut affected = BTreeSet::new();
        loop {
            let known = affected.len();
            for member in &self.workspace {
                let name = name_of(&member.directory);
                let mut dependencies = member.dependencies.iter();
                let uses_affected = dependencies.any(|used| affected.contains(used));
                if affects_all || uses_affected || self.changed.contains(&name) {
                    affected.insert(name);
                }
            }
            if affected.len() == known {
                return affected;
            }
        }
    }
}

fn owner(workspace: &[Crate], file: &Path) -> Option<String> {
    let mut directories = workspace.iter().map(|member| member.directory.as_path());
    let of_crate = directories.find(|directory| file.starts_with(directory));
    let top_level = file.iter().next().map(Path::new);
    of_crate.or(top_level).map(name_of)
}

fn name_of(directory: &Path) -> String {
    let name = directory.file_name().unwrap_or_default();
    name.to_string_lossy().into_owned()
}

fn workspace() -> Result<Vec<Crate>> {
    let output = cargo()
        .args(["metadata", "--no-deps", "--format-version=1"])
        .output()
        .context("cannot run cargo")?;
    let errors = String::from_utf8_lossy(&output.stderr);
    ensure!(
        output.status.success(),
        "cargo metadata has failed: {errors}"
    );

    let metadata: Value = serde_json::from_slice(&output.stdout)?;
    let packages = metadata["packages"].as_array().into_iter().flatten();
    packages.map(Crate::of_package).collect()
}

impl Crate {
    fn of_package(package: &Value) -> Result<Self> {
        let manifest = package["manifest_path"].as_str().map(Path::new);
        let directory = manifest.and_then(Path::parent).context("no manifest")?;
        let dependencies = package["dependencies"].as_array().into_iter().flatten();
        let paths = dependencies.filter_map(|dependency| dependency["path"].as_str());
        Ok(Self {
            directory: directory.strip_prefix(root())?.to_owned(),
            dependencies: paths.map(Path::new).map(name_of).collect(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test::suites;

    fn changes(file: &str) -> Changes {
        let member = |directory: &str, dependencies: &[&str]| Crate {
            directory: directory.into(),
            dependencies: dependencies.iter().map(ToString::to_string).collect(),
        };
        let workspace = vec![
            member("git/writer", &["manifests"]),
            member("git/writer-state", &[]),
            member("files/manifests", &["yaml"]),
            member("files/yaml", &[]),
        ];
        Changes::new(workspace, [Path::new(file), Path::new("")].into_iter())
    }

    #[test]
    fn a_change_affects_its_crate_and_every_dependant() {
        let affected = |file| Vec::from_iter(changes(file).with_dependants());
        assert_eq!(
            affected("files/yaml/src/lib.rs"),
            ["manifests", "writer", "yaml"]
        );
        assert_eq!(affected("git/writer-state/src/lib.rs"), ["writer-state"]);
        assert_eq!(affected("Cargo.lock").len(), 4);
        assert!(affected("charts/values.yaml").is_empty());
        assert!(changes("charts/values.yaml").touches_any(&["charts"]));
    }

    #[test]
    fn shards_name_only_crates_and_directories_that_exist() -> Result<()> {
        let workspace = workspace()?;
        for name in suites::ALL.iter().flat_map(|shard| shard.crates) {
            let is_crate = workspace
                .iter()
                .any(|member| member.directory.ends_with(name));
            assert!(is_crate || root().join(name).exists(), "{name}");
        }
        Ok(())
    }
}
