//! Objects that are removed from a folder and restored, built again by kustomize's library.

use anyhow::{Result, anyhow, bail};
use differential::kustomize::archive::{self, Files};
use differential::kustomize::effort::Effort;
use differential::kustomize::folders::{ROOT, repository};
use differential::kustomize::oracle::{Oracle, Version};
use differential::kustomize::ours;
use differential::kustomize::removed::{Outcome, Removal, removals};
use differential::kustomize::tally::are_equal;
use serde_json::Value;

#[test]
fn remove_and_restore_leave_other_objects_unchanged_in_fixed_folders() -> Result<()> {
    let mut runs = Vec::new();
    for removal in removals()? {
        match removal.run() {
            Ok(Ok(outcome)) => runs.push((removal, outcome)),
            Ok(Err(refusal)) => bail!("{}: {refusal}", removal.title),
            Err(error) => bail!("{}: {error:#}", removal.title),
        }
    }
    assert_removed(Version::Followed, &runs)?;
    assert_removed(Version::Older, &runs)
}

#[test]
fn remove_and_restore_leave_other_objects_unchanged_in_random_folders() -> Result<()> {
    let effort = Effort::from_environment()?;
    let mut rng = effort.rng();
    let mut runs = Vec::new();
    let (mut moved, mut refused) = (0, 0);
    for _ in 0..effort.cases {
        let files = repository(&mut rng);
        let Ok(render) = ours::render(&files, ROOT) else {
            continue;
        };
        let Some(removal) = Removal::pick(&files, ROOT, &render, &mut rng) else {
            continue;
        };
        let outcome = match removal.run() {
            Ok(Ok(outcome)) => outcome,
            Ok(Err(_)) => {
                refused += 1;
                continue;
            }
            Err(error) => bail!("{}: {error:#}\n{}", removal.title, archive::text(&files)),
        };
        let mut others = render.objects;
        others.remove(outcome.at);
        let others: Vec<Value> = others.iter().map(|it| it.node.to_value()).collect();
        match ours::objects(&outcome.without, ROOT) {
            Ok(without) if are_equal(&others, &without) => runs.push((removal, outcome)),
            // The removal changes references in other objects.
            Ok(_) => moved += 1,
            Err(error) => bail!("{error}\n{}", archive::text(&outcome.without)),
        }
    }
    assert_removed(Version::Followed, &runs)?;
    let landed = runs.len();
    println!(
        "seed {}: {landed} objects left, {refused} stayed, {moved} would move others",
        effort.seed
    );
    assert!(landed > 2 * (refused + moved), "few objects leave");
    Ok(())
}

/// Checks with kustomize's library the builds before removal, after removal and after restoring.
fn assert_removed(version: Version, runs: &[(Removal, Outcome)]) -> Result<()> {
    let mut oracle = Oracle::start(version)?;
    let mut build = |files: &dyn Fn(&(Removal, Outcome)) -> Files| -> Result<Vec<Vec<Value>>> {
        let folders: Vec<Files> = runs.iter().map(files).collect();
        let roots = runs.iter().map(|(removal, _)| removal.folder.as_str());
        let answers = oracle.build(folders.iter().zip(roots))?.into_iter();
        let answers = answers.zip(&folders);
        answers
            .map(|(answer, files)| {
                answer.map_err(|error| anyhow!("{error}\n{}", archive::text(files)))
            })
            .collect()
    };
    let before = build(&|(removal, _)| removal.files.clone())?;
    let without = build(&|(_, outcome)| outcome.without.clone())?;
    let back = build(&|(removal, outcome)| {
        let back = outcome.back.as_ref();
        back.unwrap_or(&removal.files).clone()
    })?;
    for (at, (removal, outcome)) in runs.iter().enumerate() {
        let mut others = before[at].clone();
        others.remove(outcome.at);
        let text = archive::text(&outcome.without);
        assert!(
            are_equal(&others, &without[at]),
            "{}\n{text}",
            removal.title
        );
        assert_eq!(back[at].len(), before[at].len(), "{}", removal.title);
        if let (Some(back), false) = (&outcome.back, outcome.has_orphans) {
            let (was, is) = (archive::text(&removal.files), archive::text(back));
            assert_eq!(is, was, "{}: it is not as before", removal.title);
        }
    }
    Ok(())
}
