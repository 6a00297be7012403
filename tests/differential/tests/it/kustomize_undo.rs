//! A live change and its undo leave a kustomize folder as it was.
#![allow(
    clippy::print_stdout,
    reason = "a test prints what it counted, and the seed"
)]

use anyhow::{Result, anyhow};
use differential::kustomize::effort::Effort;
use differential::kustomize::folders::{ROOT, repository};
use differential::kustomize::live::Live;
use differential::kustomize::oracle::{Oracle, Version};
use differential::kustomize::tally::are_equal;
use differential::kustomize::{archive, ours};

#[test]
fn a_changed_or_added_value_and_its_undo_restore_the_bytes() -> Result<()> {
    let effort = Effort::from_environment()?;
    let mut rng = effort.rng();
    let mut landed = Vec::new();
    for _ in 0..effort.cases {
        let files = repository(&mut rng);
        let Ok(render) = ours::render(&files, ROOT) else {
            continue;
        };
        for live in (0..6).filter_map(|_| Live::of_one_value(&files, &render, &mut rng, ROOT)) {
            let outcome = live.follow(ROOT).map_err(|error| anyhow!(error))?;
            if outcome.files != files {
                landed.push((live, outcome));
            }
        }
    }
    let answers =
        Oracle::start(Version::Followed)?.build(landed.iter().map(|it| (&it.1.files, ROOT)))?;
    let (mut wrong, mut leftovers) = (Vec::new(), Vec::new());
    let mut requoted = 0;
    for ((live, outcome), built) in landed.iter().zip(answers) {
        let render = |files| ours::render(files, ROOT).map_err(|error| anyhow!(error));
        let renders = [&render(&live.files)?, &render(&outcome.files)?];
        let bare = |objects| ours::without_hashes(objects, &renders);
        let is_changed = built
            .as_ref()
            .is_ok_and(|built| are_equal(&bare(&outcome.expected), &bare(built)));
        let undone = live
            .undo(outcome)
            .follow(ROOT)
            .map_err(|error| anyhow!(error))?;
        if is_changed
            && undone.files != live.files
            && unquoted(&undone.files) == unquoted(&live.files)
        {
            requoted += 1;
        } else if !is_changed || undone.files != live.files {
            let changed = |files: &archive::Files| {
                let mut files = files.clone();
                files.retain(|path, _| {
                    [&outcome.files, &undone.files]
                        .iter()
                        .any(|it| it.get(path) != live.files.get(path))
                });
                archive::text(&files)
            };
            let [before, between, after] =
                [&live.files, &outcome.files, &undone.files].map(changed);
            let builds = Oracle::start(Version::Followed)?.build([(&undone.files, ROOT)])?;
            let is_undone = builds[0]
                .as_ref()
                .is_ok_and(|built| are_equal(&live.before, built));
            let list = if is_changed && is_undone {
                &mut leftovers
            } else {
                &mut wrong
            };
            list.push(format!("{before}\nbecame (built as wanted: {is_changed})\n{between}\nand then\n{after}\nrefused: {:?}", undone.refused));
        }
    }
    wrong.sort_by_key(String::len);
    println!(
        "seed {}: {} changes were undone, {requoted} of them keep new quotes and {} other leftovers",
        effort.seed,
        landed.len(),
        leftovers.len()
    );
    assert!(
        wrong.is_empty(),
        "{} are wrong; the shortest:\n{}",
        wrong.len(),
        wrong[..wrong.len().min(8)].join("\n=====\n")
    );
    // Not every undo can restore the bytes: see "Undoing an override" in docs/reference/kustomize.md.
    println!("{}", leftovers.join("\n=====\n"));
    assert!(leftovers.len() * 400 < landed.len(), "many leftovers");
    assert!(landed.len() * 2 > effort.cases, "few changes land");
    assert!(requoted * 20 < landed.len(), "many values keep new quotes");
    Ok(())
}

/// Returns files without the notation of strings. A value that needed quotes in between keeps them.
fn unquoted(files: &archive::Files) -> Vec<String> {
    let text = archive::text(files).replace(['"', '\''], "");
    let words = text.split_whitespace().filter(|word| *word != "|-");
    words.map(str::to_owned).collect()
}
