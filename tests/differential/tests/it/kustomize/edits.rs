//! Edits of a folder, built again by kustomize's library.

use anyhow::{Result, anyhow, bail};
use differential::kustomize::archive::{self, Files};
use differential::kustomize::effort::Effort;
use differential::kustomize::folders::{ROOT, repository};
use differential::kustomize::live::Live;
use differential::kustomize::oracle::{Oracle, Version};
use differential::kustomize::ours;
use differential::kustomize::tally::are_equal;
use serde_json::Value;

#[test]
fn an_edited_folder_builds_to_the_live_objects_or_is_unchanged() -> Result<()> {
    let effort = Effort::from_environment()?;
    let mut rng = effort.rng();
    let mut lives = Vec::new();
    let mut outcomes = Vec::new();
    for _ in 0..effort.cases {
        let files = repository(&mut rng);
        let Ok(render) = ours::render(&files, ROOT) else {
            continue;
        };
        for _ in 0..4 {
            let Some(live) = Live::new(&files, &render, &mut rng, ROOT) else {
                continue;
            };
            match live.follow(ROOT) {
                Ok(outcome) => outcomes.push(outcome),
                Err(error) => bail!("{error}\n{}", archive::text(&live.files)),
            }
            lives.push(live);
        }
    }
    let folders = outcomes.iter().map(|it| (&it.files, ROOT));
    let answers = Oracle::start(Version::Followed)?.build(folders)?;
    let mut wrong = Vec::new();
    for ((live, outcome), built) in lives.iter().zip(&outcomes).zip(answers) {
        let renders = [&live.files, &outcome.files].map(|files| ours::render(files, ROOT));
        let is_right = match (&built, &renders) {
            (Ok(built), [Ok(before), Ok(after)]) => {
                let bare = |objects| ours::without_hashes(objects, &[before, after]);
                let exact: Vec<Value> = after.objects.iter().map(|it| it.node.to_value()).collect();
                are_equal(&exact, built) && are_equal(&bare(&outcome.expected), &bare(built))
            }
            _ => false,
        };
        let is_idle = outcome.landed > 0 || outcome.files == live.files;
        if !is_right || !is_idle {
            wrong.push(format!(
                "{}\nbecame\n{}\ndesired: {:?}\nrefused: {:?}\nbuilt: {built:?}",
                archive::text(&live.files),
                archive::text(&outcome.files),
                live.desired_changes,
                outcome.refused
            ));
        }
    }
    wrong.sort_by_key(String::len);
    assert!(
        wrong.is_empty(),
        "{} of {}, seed {}; the shortest:\n{}",
        wrong.len(),
        lives.len(),
        effort.seed,
        wrong[0]
    );
    let landed: usize = outcomes.iter().map(|outcome| outcome.landed).sum();
    let refused: usize = outcomes.iter().map(|outcome| outcome.refused.len()).sum();
    println!(
        "seed {}: {landed} objects landed, {refused} refused",
        effort.seed
    );
    assert!(landed * 4 > refused, "few changes land");
    Ok(())
}

/// The planner sees a remote file where kustomize reads a local one.
#[test]
fn no_edit_changes_an_object_that_is_not_rendered() -> Result<()> {
    const LOCAL: &str = "- 0.yaml\n";
    const REMOTE: &str = "- https://example.com/0.yaml\n";
    let swapped = |files: &Files, path: &str, from: &str, to: &str| {
        let mut files = files.clone();
        let text = String::from_utf8_lossy(&files[path]).replace(from, to);
        files.insert(path.to_owned(), text.into_bytes());
        files
    };
    let effort = Effort::from_environment()?;
    let mut rng = effort.rng();
    let mut runs = Vec::new();
    for _ in 0..effort.cases {
        let files = repository(&mut rng);
        let folder = rng.one(&[ROOT, "base1"]);
        let (path, file) = (
            format!("{folder}/kustomization.yaml"),
            format!("{folder}/0.yaml"),
        );
        let (Ok(whole), true) = (ours::render(&files, ROOT), files.contains_key(&file)) else {
            continue;
        };
        let open = swapped(&files, &path, LOCAL, REMOTE);
        let Ok(render) = ours::render_open(&open, ROOT) else {
            continue;
        };
        for _ in 0..6 {
            let Some(live) = Live::new(&open, &render, &mut rng, ROOT) else {
                continue;
            };
            let outcome = live.follow(ROOT).map_err(|error| anyhow!(error))?;
            if outcome.files != open {
                runs.push((
                    files.clone(),
                    whole.clone(),
                    file.clone(),
                    swapped(&outcome.files, &path, REMOTE, LOCAL),
                ));
            }
        }
    }
    let mut oracle = Oracle::start(Version::Followed)?;
    let before = oracle.build(runs.iter().map(|it| (&it.0, ROOT)))?;
    let after = oracle.build(runs.iter().map(|it| (&it.3, ROOT)))?;
    for ((files, whole, file, edited), (before, after)) in
        runs.iter().zip(before.into_iter().zip(after))
    {
        let details = format!(
            "seed {}, {file} is hidden in\n{}\nwhich became\n{}",
            effort.seed,
            archive::text(files),
            archive::text(edited)
        );
        let (Ok(before), Ok(after), Ok(now)) = (before, &after, ours::render(edited, ROOT)) else {
            bail!("{after:?}\n{details}");
        };
        assert_eq!(before.len(), after.len(), "{details}");
        // References to a hashed ConfigMap follow its name, as they should.
        let [before, after] =
            [&before, after].map(|objects| ours::without_hashes(objects, &[whole, &now]));
        for (at, object) in whole.objects.iter().enumerate() {
            if whole
                .source(object)
                .is_some_and(|path| path.as_str() == file)
            {
                assert_eq!(before[at], after[at], "{details}");
            }
        }
    }
    println!(
        "seed {}: {} edits landed in open builds",
        effort.seed,
        runs.len()
    );
    assert!(runs.len() * 20 > effort.cases, "few edits land");
    Ok(())
}
