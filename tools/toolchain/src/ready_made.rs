//! Chooses a ready-made binary: from `KUBEBUILDER_ASSETS`, from `PATH`, or from conda-forge.
//!
//! A choice is stored in the cache, keyed by the candidates' files. Processes with the same environment therefore agree,
//! and only the first one checks versions.

use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::{env, fs};

use anyhow::{Context, Result, bail};

use crate::requirement::Requirement;
use crate::{Tool, cache_folder, cache_key, conda, lock, machine};

const FROM_SOURCE: &str = "TOOLS_FROM_SOURCE";

/// The places to search.
pub(crate) struct Search {
    directories: Vec<PathBuf>,
    micromamba: Option<PathBuf>,
    cache: PathBuf,
}

/// The outcome of a search.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Choice {
    /// A link in a directory of its own, which can be put on `PATH` without hiding other programs.
    pub(crate) program: Option<PathBuf>,
    /// One line for each candidate that was taken or passed over.
    pub(crate) report: String,
}

impl Search {
    pub(crate) fn from_environment() -> Result<Self> {
        let mut search = Self {
            directories: Vec::new(),
            micromamba: None,
            cache: cache_folder()?,
        };
        match env::var_os(FROM_SOURCE).unwrap_or_default().to_str() {
            Some("1") => return Ok(search),
            Some("" | "0") => {}
            _ => bail!("{FROM_SOURCE} must be 0 or 1"),
        }
        if let Some(assets) = env::var_os("KUBEBUILDER_ASSETS").filter(|it| !it.is_empty()) {
            let assets = PathBuf::from(assets);
            if !assets.is_absolute() || !assets.is_dir() {
                bail!(
                    "KUBEBUILDER_ASSETS must be the absolute path of a directory, not {}",
                    assets.display()
                );
            }
            search.directories.push(assets);
        }
        // Each test binary has another working directory, so they would disagree about a relative entry.
        let path = env::var_os("PATH").unwrap_or_default();
        let absolute = env::split_paths(&path).filter(|directory| directory.is_absolute());
        search.directories.extend(absolute);
        search.micromamba = machine::find("micromamba");
        Ok(search)
    }

    /// Returns the stored choice, or makes it. A search that found nothing is repeated if `retry` says so.
    pub(crate) fn choose(&self, tool: Tool, retry: impl FnOnce() -> bool) -> Result<Choice> {
        let Some(requirement) = Requirement::of(tool) else {
            return Ok(Choice::default());
        };
        let (mut candidates, mut inputs) = (Vec::new(), Vec::new());
        let files = self.directories.iter().map(|it| it.join(tool.file_name()));
        for file in files.filter(|file| file.is_file()) {
            let metadata = file.metadata()?;
            let input = format!(
                "{:?}",
                (
                    file.canonicalize()?,
                    metadata.len(),
                    metadata.permissions(),
                    metadata.modified()?
                )
            );
            if !inputs.contains(&input) {
                inputs.push(input);
                candidates.push(file);
            }
        }
        inputs.push(format!("{requirement:?} {:?}", self.micromamba));
        let key = cache_key(inputs.iter().map(String::as_str));
        let directory = self.cache.join(format!("chosen-{tool}-{key}"));
        let (link, report) = (directory.join(tool.file_name()), directory.join("report"));

        let _lock = lock(&directory)?;
        let is_stale = || !link.exists() && (link.is_symlink() || retry());
        if !report.exists() || is_stale() {
            if directory.exists() {
                fs::remove_dir_all(&directory)?;
            }
            fs::create_dir(&directory)?;
            let lines = self.link_first_fit(tool, &requirement, candidates, &directory)?;
            fs::write(&report, lines.join("\n"))?;
        }
        Ok(Choice {
            program: link.exists().then_some(link),
            report: fs::read_to_string(report)?,
        })
    }

    /// Links the first candidate that fits into `directory`, and returns the lines of the report.
    fn link_first_fit(
        &self,
        tool: Tool,
        requirement: &Requirement,
        candidates: Vec<PathBuf>,
        directory: &Path,
    ) -> Result<Vec<String>> {
        let local = candidates
            .into_iter()
            .map(|file| (file.display().to_string(), Ok(file)));
        let package = self.micromamba.as_ref().and(requirement.conda_package);
        let installed = package
            .into_iter()
            .map(|package| ("conda-forge".to_owned(), self.install(tool, package)));
        let link = directory.join(tool.file_name());
        let mut lines = Vec::new();
        for (origin, file) in local.chain(installed) {
            let checked = file.and_then(|file| {
                symlink(file, &link).context("cannot link it")?;
                requirement.check(&link, directory)
            });
            match checked {
                Ok(version) => {
                    lines.push(format!("{tool} {version} from {origin}"));
                    break;
                }
                Err(error) => lines.push(format!("{tool} from {origin} is passed over: {error:#}")),
            }
            if link.is_symlink() {
                fs::remove_file(&link)?;
            }
        }
        Ok(lines)
    }

    fn install(&self, tool: Tool, package: &str) -> Result<PathBuf> {
        let prefix = self.cache.join(package.replace('=', "-"));
        conda::install(self.micromamba.as_deref(), &prefix, &[package])?;
        Ok(prefix.join("bin").join(tool.file_name()))
    }
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    /// Writes a script that counts its runs. A child writes it: a file that we had open could fail with `ETXTBSY`.
    fn script(path: &Path, body: &str) {
        let text = format!("#!/bin/sh\necho >>'{}.runs'\n{body}", path.display());
        let write = r#"mkdir -p "${0%/*}" && printf %s "$1" >"$0" && chmod +x "$0""#;
        let status = Command::new("sh")
            .args(["-c", write])
            .arg(path)
            .arg(text)
            .status();
        assert!(status.unwrap().success());
    }

    fn runs(script: &Path) -> usize {
        fs::read(script.with_extension("runs")).map_or(0, |lines| lines.len())
    }

    fn search(root: &Path) -> Search {
        Search {
            directories: ["a", "b", "c"].map(|name| root.join(name)).into(),
            micromamba: Some(root.join("micromamba")),
            cache: root.to_owned(),
        }
    }

    #[test]
    fn the_first_fitting_binary_is_checked_once_and_kept_until_a_candidate_changes() {
        let root = tempfile::tempdir().unwrap();
        let [a, b, c] = ["a", "b", "c"].map(|name| root.path().join(name).join("helm"));
        script(&a, "echo v4.2.0");
        script(&b, "echo broken; exit 3");
        script(&c, "echo v3.20.1");
        let choose = || search(root.path()).choose(Tool::Helm3, || false).unwrap();
        let [first, second] = std::thread::scope(|scope| {
            [scope.spawn(choose), scope.spawn(choose)].map(|it| it.join().unwrap())
        });
        assert_eq!(first, second);
        assert_eq!(runs(&c), 1);
        assert_eq!(
            first.report.replace(root.path().to_str().unwrap(), ""),
            "helm-3 from /a/helm is passed over: version 4.2.0 is not 3.19 to 3.22\n\
             helm-3 from /b/helm is passed over: it ended with exit status: 3: broken\n\
             helm-3 3.20.1 from /c/helm"
        );
        assert_eq!(first.program.unwrap().read_link().unwrap(), c);

        script(&a, "echo v3.19.0");
        assert_eq!(choose().program.unwrap().read_link().unwrap(), a);
    }

    #[test]
    fn a_failed_installation_is_reported_and_repeated_only_on_request() {
        let root = tempfile::tempdir().unwrap();
        let micromamba = root.path().join("micromamba");
        script(&micromamba, "echo offline >&2; exit 1");
        for (retry, expected_runs) in [(false, 1), (false, 1), (true, 2)] {
            let choice = search(root.path()).choose(Tool::Helm3, || retry).unwrap();
            assert_eq!(choice.program, None);
            assert!(choice.report.ends_with("offline"), "{choice:?}");
            assert_eq!(runs(&micromamba), expected_runs);
        }
    }
}
