//! A build that reuses an earlier render gives the same result as one that does not, suppliers included.
#![allow(
    clippy::print_stdout,
    reason = "a test prints what it counted, and the seed"
)]

use std::collections::BTreeMap;
use std::sync::Arc;

use anyhow::{Result, anyhow, ensure};
use differential::kustomize::archive::{self, Files};
use differential::kustomize::cases::cases;
use differential::kustomize::effort::Effort;
use differential::kustomize::folders::{ROOT, repository};
use differential::kustomize::mutation::mutations;
use differential::kustomize::ours;
use differential::rng::Rng;
use kustomize::{BuildError, Cache, Render, build_with};
use model::files::{Content, ReadError};
use model::{ContentId, Contents, FileEntry, FileTree, FolderPath, RepoPath};

/// How many changes are made to each folder, one on top of the other.
const STEPS: usize = 8;

const OVERLAY: &str = "\
== base/kustomization.yaml
resources: [a.yaml, b.yaml, c.yaml]
== base/a.yaml
{apiVersion: v1, kind: Pod, metadata: {name: a}, spec: {containers: [{name: a, image: a}]}}
== base/b.yaml
{apiVersion: v1, kind: Pod, metadata: {name: b}, spec: {hostname: plain}}
== base/c.yaml
{apiVersion: v1, kind: Pod, metadata: {name: c}, spec: {volumes: [{name: v, configMap: {name: settings}}]}}
== overlay/kustomization.yaml
namespace: team
resources: [../base]
configMapGenerator: [{name: settings, literals: [key=value]}]
images: [{name: a, newTag: v1}]
patches: [{path: patch.yaml}]
== overlay/patch.yaml
{apiVersion: v1, kind: Pod, metadata: {name: b}, spec: {hostname: patched}}
";

#[test]
fn only_the_objects_that_a_change_reaches_are_rendered_again() -> Result<()> {
    let all = ["a", "b", "c", "settings"].as_slice();
    for (from, to, expected) in [
        ("v1}", "v1}", [].as_slice()),
        ("hostname: plain", "subdomain: other", &["b"]),
        ("patched", "changed", &["b"]),
        ("{name: v,", "{name: volume,", &["c"]),
        ("v1}", "v2}", &["a"]),
        ("v1}", "\"1.10\"}", &["a"]),
        ("key=value", "key=other", all),
        ("{name: settings}", "{name: other}", all),
        ("{name: c}", "{name: d}", &["a", "b", "d", "settings"]),
        (
            "b}, spec: {hostname: patched",
            "c}, spec: {hostname: patched",
            all,
        ),
    ] {
        let mut builds = Builds::of("overlay")?;
        let before = builds.build(&archive::files(OVERLAY))??;
        let after = builds.build(&archive::files(&OVERLAY.replace(from, to)))??;
        let pairs = after.objects.iter().zip(&before.objects);
        let again = pairs.filter(|(after, before)| !after.is_reused_from(before));
        let again: Vec<&str> = again.map(|(it, _)| it.first().name.as_str()).collect();
        assert_eq!(again, expected, "{from} to {to}");
    }
    Ok(())
}

#[test]
fn a_committed_render_is_reused_although_its_files_have_other_ids() -> Result<()> {
    let (files, mut builds) = (archive::files(OVERLAY), Builds::of("overlay")?);
    let verified = builds.build(&files)??;
    let commit = Commit::of(&files)?;
    let tree = FileTree {
        files: &commit.files,
        contents: &commit,
    };
    let committed = builds.build_tree(tree)??;
    let mut pairs = committed.objects.iter().zip(&verified.objects);
    assert!(pairs.all(|(one, other)| one.is_reused_from(other)));
    assert!(committed.reads.hold_for(&commit.files));
    Ok(())
}

#[test]
fn a_reused_render_equals_a_fresh_one() -> Result<()> {
    let effort = Effort::from_environment()?;
    let mut rng = effort.rng();
    let mut folders = vec![(archive::files(OVERLAY), "overlay".to_owned()); 20];
    folders.extend(cases()?.into_iter().map(|case| (case.files, case.folder)));
    folders.extend((0..effort.cases).map(|_| (repository(&mut rng), ROOT.to_owned())));
    let (mut compared, mut partial) = (0, 0);
    for (mut files, root) in folders {
        let mut builds = Builds::of(&root)?;
        let Ok(mut render) = builds.build(&files)? else {
            continue;
        };
        for _ in 0..STEPS {
            let changed = change(&files, &render, &mut rng);
            let built = builds.build(&changed).map_err(|error| {
                let [before, after] = [&files, &changed].map(archive::text);
                anyhow!(
                    "seed {}: {error}\nbefore:\n{before}\nafter:\n{after}",
                    effort.seed
                )
            })?;
            compared += 1;
            if let Ok(after) = built {
                let mut pairs = after.objects.iter().zip(&render.objects);
                let is_reused = pairs.any(|(one, other)| one.is_reused_from(other));
                partial += usize::from(is_reused && changed != files);
                (files, render) = (changed, after);
            }
        }
    }
    println!(
        "seed {}: {partial} of {compared} builds were partial",
        effort.seed
    );
    assert!(partial * 20 > compared, "few builds were partial");
    Ok(())
}

/// Changes a value that the render uses, an image tag, or any word or line of any file.
fn change(files: &Files, render: &Render, rng: &mut Rng) -> Files {
    if rng.once_in(3)
        && let Some(mutation) = rng.pick(&mutations(files, render))
    {
        return mutation.files.clone();
    }
    let mut changed = files.clone();
    let Some(content) = changed.values_mut().nth(rng.below(files.len())) else {
        return changed;
    };
    let Ok(text) = std::str::from_utf8(content) else {
        return changed;
    };
    let is_word = |it: char| it.is_ascii_alphanumeric() || ".-_".contains(it);
    let mut parts: Vec<&str> = text.split_inclusive(|it| !is_word(it)).collect();
    let values: Vec<usize> = (2..parts.len())
        .filter(|at| parts[at - 1] == " " && parts[at - 2].ends_with(':'))
        .collect();
    let tags: Vec<usize> = values
        .iter()
        .copied()
        .filter(|at| parts[at - 2] == "newTag:")
        .collect();
    let places = if tags.is_empty() || rng.once_in(3) {
        &values
    } else {
        &tags
    };
    let text = match (rng.pick(places), rng.pick(&values)) {
        (Some(at), Some(other)) if !rng.once_in(4) => {
            let word = rng.one(&[
                "v7",
                "longer-than-before",
                parts[*other].trim_end_matches(|it| !is_word(it)),
            ]);
            let part = format!("{word}{}", parts[*at].trim_start_matches(is_word));
            parts[*at] = &part;
            parts.concat()
        }
        _ => {
            let mut lines: Vec<&str> = text.split_inclusive('\n').collect();
            let at = rng.below(lines.len());
            match rng.once_in(2) && !lines.is_empty() {
                true => drop(lines.remove(at)),
                false => lines.insert(at, "# a comment\n"),
            }
            lines.concat()
        }
    };
    *content = text.into_bytes();
    changed
}

/// Successive builds of one folder, each compared with a build that reuses nothing.
struct Builds {
    root: FolderPath,
    cache: Cache,
}

impl Builds {
    fn of(root: &str) -> Result<Self> {
        let (root, cache) = (FolderPath::new(root)?, Cache::default());
        Ok(Self { root, cache })
    }

    fn build(&mut self, files: &Files) -> Result<Result<Render, BuildError>> {
        self.build_tree(ours::tree(files).map_err(|error| anyhow!(error))?.tree())
    }

    fn build_tree(&mut self, tree: FileTree<'_>) -> Result<Result<Render, BuildError>> {
        // An emptied cache still numbers the files in the same way.
        let mut empty = self.cache.clone();
        empty.retain(|_| false);
        let fresh = build_with(tree, &self.root, &mut empty);
        let reused = build_with(tree, &self.root, &mut self.cache);
        match (&reused, &fresh) {
            (Ok(reused), Ok(fresh)) => {
                ensure!(reused.objects.len() == fresh.objects.len(), "other objects");
                for (reused, fresh) in reused.objects.iter().zip(&fresh.objects) {
                    ensure!(reused == fresh, "reused: {reused:?}\nfresh: {fresh:?}");
                }
                ensure!(reused.files == fresh.files, "other files");
                ensure!(reused.reads == fresh.reads, "other reads");
                ensure!(reused.unrendered == fresh.unrendered, "other opaque inputs");
            }
            _ => {
                let [reused, fresh] =
                    [&reused, &fresh].map(|it| it.as_ref().err().map(ToString::to_string));
                ensure!(reused == fresh, "reused: {reused:?}\nfresh: {fresh:?}");
            }
        }
        Ok(reused)
    }
}

/// Files whose content ids are not those of pending changes, as in a Git repository.
#[derive(Default)]
struct Commit {
    files: model::Files,
    contents: BTreeMap<ContentId, Arc<[u8]>>,
}

impl Commit {
    fn of(files: &Files) -> Result<Self> {
        let mut commit = Self::default();
        for (number, (path, bytes)) in files.iter().enumerate() {
            let content = ContentId::new(&number.to_be_bytes());
            let entry = FileEntry::Regular {
                content,
                executable: false,
            };
            commit.files.put(&RepoPath::new(path)?, entry);
            commit.contents.insert(content, bytes.as_slice().into());
        }
        Ok(commit)
    }
}

impl Contents for Commit {
    fn read(&self, id: &ContentId) -> Result<Content, ReadError> {
        Ok(Content::Bytes(Arc::clone(&self.contents[id])))
    }
}
