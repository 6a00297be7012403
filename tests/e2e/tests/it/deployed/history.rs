//! What the history of a real Git repository shows.

use std::path::Path;
use std::process::Command;
use std::sync::Arc;

use anyhow::{Result, ensure};
use deployed::history::Evidence;
use deployed::{Index, OwnSources};
use model::{FilesInMemory, RepoPath};

/// Two Applications with a values file each, and a third on the branch `edge`.
const START: &str = r#"git init --quiet --initial-branch=main .
git config user.name Colleague; git config user.email colleague@example.com
mkdir -p chart values; printf 'apiVersion: v2\nname: web\n' > chart/Chart.yaml
application() {
  echo "apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: {name: $1}
spec: {source: {repoURL: 'https://git.example.com/a/b', targetRevision: $2, path: chart, helm: {valueFiles: [/values/$1.yaml]}}}" > $1.yaml
  echo 'pool: 0' > values/$1.yaml
}
application test main; application live main; application edge edge
mkdir input; for file in input/live.conf README.md; do echo 'pool: 0' > $file; done"#;

/// `commit TEXT FILE…` gives the files that text.
const COMMIT: &str = r#"commit() { text=$1; shift; for file; do printf '%b\n' "$text" > $file; done; git add .; git commit --quiet --allow-empty -m Change; }"#;

fn run(clone: &Path, program: &str, arguments: &[&str]) -> Result<String> {
    let output = Command::new(program)
        .args(arguments)
        .current_dir(clone)
        .env("HOME", clone)
        .output()?;
    ensure!(output.status.success(), "{arguments:?}: {output:?}");
    Ok(String::from_utf8(output.stdout)?)
}

fn evidence(script: &str) -> Result<Evidence> {
    let bench = testkit::Workbench::new("history")?;
    let clone = bench.folder();
    run(
        clone,
        "sh",
        &[
            "-ec",
            &format!(
                "{COMMIT}\n{START}\n(export GIT_COMMITTER_DATE=2020-01-01T00:00:00Z; commit start)\n{script}"
            ),
        ],
    )?;

    let mut files = FilesInMemory::default();
    for file in run(clone, "git", &["ls-files"])?.lines() {
        files.put(&RepoPath::new(file)?, std::fs::read(clone.join(file))?);
    }
    let sources = OwnSources {
        repositories: vec![model::RepositoryUrl::new("https://git.example.com/a/b")?.id()],
        followed: ["main".to_owned()].into(),
        is_exact: true,
        ..OwnSources::default()
    };
    let readers = Index::default().readers(files.tree(), &Arc::default(), &sources, None)?;

    let git = |arguments: &[&str]| run(clone, "git", arguments).map_err(|it| it.to_string());
    Evidence::read(&git, ("main", Some("refs/heads/")), files.tree(), &readers)
        .map_err(anyhow::Error::msg)
}

#[test]
fn a_file_is_generated_if_it_repeats_the_changes_of_one_that_nothing_deploys() -> Result<()> {
    for (change, source) in [
        (
            r#"commit "pool: $n" input/live.conf values/live.yaml"#,
            Some("input/live.conf"),
        ),
        (
            r#"commit "pool: '$n'" input/live.conf; commit "pool: $n" values/live.yaml"#,
            Some("input/live.conf"),
        ),
        // Two environments, a bot's tags, a document, and changes that only coincide.
        (
            r#"commit "pool: $n" values/test.yaml values/live.yaml"#,
            None,
        ),
        (
            r#"commit "pool: 0\ntag: v$n" input/live.conf values/live.yaml"#,
            None,
        ),
        (r#"commit "pool: $n" README.md values/live.yaml"#, None),
        (
            r#"commit "size: $n" input/live.conf; commit "pool: $n" values/live.yaml"#,
            None,
        ),
        (
            r#"echo 'values/* -linguist-generated' > .gitattributes; commit "pool: $n" input/live.conf values/live.yaml"#,
            None,
        ),
    ] {
        let found = evidence(&format!("for n in 1 2 3 4; do {change}; done"))?.generated;
        let found = Vec::from_iter(
            found
                .iter()
                .map(|it| (it.file.as_str(), it.source.as_str())),
        );
        assert_eq!(
            found,
            Vec::from_iter(source.map(|it| ("values/live.yaml", it))),
            "{change}"
        );
    }
    Ok(())
}

#[test]
fn a_branch_is_separate_unless_it_takes_our_commits() -> Result<()> {
    let diverged = "git branch edge; commit ours README.md; git switch --quiet edge";
    for (script, is_separate) in [
        ("commit theirs edge.txt", true),
        (
            "commit theirs edge.txt; git merge --quiet main -m Promote",
            false,
        ),
        (
            "commit theirs edge.txt; git merge --quiet --squash main; commit none",
            false,
        ),
        (
            "git merge --quiet --ff-only main; commit fix edge.txt",
            false,
        ),
        ("commit theirs edge.txt; git tag edge main", false),
    ] {
        let evidence = evidence(&format!("{diverged}; {script}; git switch --quiet main"))?;
        assert_eq!(
            evidence.separate_branches.contains("edge"),
            is_separate,
            "{script}"
        );
        assert_eq!(
            evidence.promoted_branches.contains("edge"),
            !is_separate,
            "{script}"
        );
    }
    Ok(())
}
