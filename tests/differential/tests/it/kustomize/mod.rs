//! Differential tests of our renderer against kustomize's library.
#![allow(
    clippy::print_stdout,
    reason = "a test prints what it counted, and the seed"
)]

mod edits;
mod removals;

use anyhow::{Result, bail};
use differential::kustomize::archive::{self, Files};
use differential::kustomize::cases::{Case, Mark, cases};
use differential::kustomize::effort::Effort;
use differential::kustomize::folders::{ROOT, repository};
use differential::kustomize::generated::{Generated, generated, value};
use differential::kustomize::mutation::{Mutation, changed, mutations};
use differential::kustomize::oracle::{Answer, Oracle, Version};
use differential::kustomize::patched::patched;
use differential::kustomize::tally::{Accepted, Tally, are_equal};
use differential::kustomize::{matrix, ours};
use kustomize::generator::edit::{env_with_value, literal_with_value};
use kustomize::generator::{GeneratorOptions, generate};
use kustomize::node::{Content, Node, Supplier};
use serde_json::Value;

/// Reasons for refusing patches that kustomize merges into an unintended result.
const PATCHES_REFUSED: [&str; 3] = [
    "kustomize does not support the directive",
    "lacks the merge key `",
    "clears the annotations",
];
/// Reasons for refusing generator inputs that kustomize corrupts or that the API server would reject.
const GENERATORS_REFUSED: [&str; 3] = [
    "cannot be a key of a ConfigMap",
    "begins with a tab",
    "contains a control character",
];

#[test]
fn fixed_folders_give_their_expected_result() -> Result<()> {
    let cases = cases()?;
    let folders = || cases.iter().map(|case| (&case.files, case.folder.as_str()));
    let followed = Oracle::start(Version::Followed)?.build(folders())?;
    let older = Oracle::start(Version::Older)?.build(folders())?;
    let mut wrong = Vec::new();
    for ((case, theirs), older) in cases.iter().zip(followed).zip(older) {
        let is_skewed = theirs.as_ref().ok() != older.as_ref().ok();
        let ours = ours::objects(&case.files, &case.folder);
        let found = match (&ours, &theirs) {
            (Ok(ours), Ok(theirs)) if are_equal(ours, theirs) => Some(Mark::Equal),
            (Err(_), Err(_)) => Some(Mark::Fails),
            (Err(_), Ok(_)) => Some(Mark::Refused),
            (Ok(_), _) => None,
        };
        if found != Some(case.mark) || is_skewed != case.is_skewed {
            wrong.push(format!(
                "{}: {:?}, skew {is_skewed}\n  ours: {ours:?}\n  theirs: {theirs:?}",
                case.title, found
            ));
        }
    }
    assert!(
        wrong.is_empty(),
        "{} of {}:\n{}",
        wrong.len(),
        cases.len(),
        wrong.join("\n")
    );
    Ok(())
}

#[test]
fn load_restriction_violations_match_kustomize() -> Result<()> {
    let cases: Vec<Case> = cases()?
        .into_iter()
        .filter(|case| case.mark == Mark::Equal)
        .collect();
    let folders = cases.iter().map(|case| (&case.files, case.folder.as_str()));
    let answers = Oracle::start(Version::Followed)?.build_restricted(folders)?;
    let mut refused = 0;
    for (case, theirs) in cases.iter().zip(answers) {
        let ours = ours::is_restricted(&case.files, &case.folder);
        assert_eq!(ours, Ok(theirs.is_ok()), "{}: {theirs:?}", case.title);
        refused += usize::from(theirs.is_err());
    }
    assert!(refused >= 3, "few folders read files outside of them");
    Ok(())
}

#[test]
fn feature_combinations_render_as_in_kustomize() -> Result<()> {
    for (what, folders, refused) in [
        ("namespaces", matrix::namespaces(), [].as_slice()),
        ("images", matrix::images(), &[]),
        ("labels", matrix::labels(), &[]),
        ("scalars", matrix::scalars(), &["drops a key \"<<\""]),
        (
            "tags",
            matrix::tags(),
            &[
                "a custom YAML tag",
                "a key has a YAML tag",
                "drops a key \"<<\"",
            ],
        ),
        ("merged lists", matrix::merged_lists()?, &[]),
    ] {
        let effort = Effort::from_environment()?;
        compare(what, &folders, ".", effort, Accepted::Exactly(refused))?;
    }
    Ok(())
}

#[test]
fn random_repositories_render_as_in_kustomize() -> Result<()> {
    let effort = Effort::from_environment()?;
    let mut rng = effort.rng();
    let repositories: Vec<Files> = (0..effort.cases).map(|_| repository(&mut rng)).collect();
    let accepted = Accepted::Among(&PATCHES_REFUSED);
    let answers = compare("repositories", &repositories, ROOT, effort, accepted)?;
    let roots = repositories.iter().map(|files| (files, ROOT));
    let older = Oracle::start(Version::Older)?.build(roots)?;
    for ((files, ours), older) in repositories.iter().zip(answers).zip(older) {
        // The older kustomize gives the same objects for every folder that we render.
        let is_same = match (&ours, &older) {
            (Ok(ours), Ok(older)) => are_equal(ours, older),
            // It crashes on a patch that follows a delete in one file.
            (Ok(_), Err(error)) => error.contains("the library gave up"),
            (Err(_), _) => true,
        };
        assert!(is_same, "{}\nolder: {older:?}", archive::text(files));
    }
    Ok(())
}

#[test]
fn mutating_an_input_of_a_random_folder_changes_only_the_values_it_supplies() -> Result<()> {
    let effort = Effort::from_environment()?;
    let mut rng = effort.rng();
    let mut changes = Vec::new();
    for _ in 0..effort.cases {
        let files = repository(&mut rng);
        let Ok(render) = ours::render(&files, ROOT) else {
            continue;
        };
        let mutations = mutations(&files, &render);
        for _ in 0..2 {
            let mutation = rng.pick(&mutations).cloned();
            changes.extend(mutation.map(|mutation| Change {
                folder: ROOT.to_owned(),
                before: files.clone(),
                mutation,
            }));
        }
    }
    assert!(changes.len() > effort.cases / 2, "few inputs were changed");
    println!("seed {}", effort.seed);
    assert_exact(&changes)
}

#[test]
fn mutating_an_input_of_a_fixed_folder_changes_only_the_values_it_supplies() -> Result<()> {
    let mut changes = Vec::new();
    for case in cases()? {
        // Another label may be selected by another patch.
        let selects = archive::text(&case.files).contains("Selector: \"");
        if case.mark != Mark::Equal || selects {
            continue;
        }
        let Ok(render) = ours::render(&case.files, &case.folder) else {
            bail!("{} is not rendered", case.title);
        };
        let mutations = mutations(&case.files, &render);
        changes.extend(mutations.into_iter().map(|mutation| Change {
            folder: case.folder.clone(),
            before: case.files.clone(),
            mutation,
        }));
    }
    assert_exact(&changes)
}

/// A change of one input of a folder.
struct Change {
    folder: String,
    before: Files,
    mutation: Mutation,
}

/// Asserts that each mutation changes exactly the values that we attribute to the mutated input.
fn assert_exact(changes: &[Change]) -> Result<()> {
    assert!(!changes.is_empty(), "no input was mutated");
    let mut oracle = Oracle::start(Version::Followed)?;
    let before = oracle.build(changes.iter().map(|it| (&it.before, it.folder.as_str())))?;
    let after = oracle.build(
        changes
            .iter()
            .map(|it| (&it.mutation.files, it.folder.as_str())),
    )?;
    let mut wrong = Vec::new();
    let mut broken = 0;
    for (change, (before, after)) in changes.iter().zip(before.into_iter().zip(after)) {
        let mutation = &change.mutation;
        let found = match (before, after) {
            (Ok(before), Ok(after)) => {
                let found = &changed(&before, &after) - &mutation.hashed;
                let is_as_ours = |files: &Files, built: &[Value]| {
                    ours::objects(files, &change.folder).is_ok_and(|it| are_equal(built, &it))
                };
                if mutation.moves_an_object()
                    && found != mutation.supplied
                    && found.is_superset(&mutation.supplied)
                    && is_as_ours(&change.before, &before)
                    && is_as_ours(&mutation.files, &after)
                {
                    broken += 1;
                    continue;
                }
                Ok(found)
            }
            // The input selected an object, and both builds miss that object now.
            (Ok(_), Err(_)) if ours::render(&mutation.files, &change.folder).is_err() => {
                broken += 1;
                continue;
            }
            (Err(error), _) | (_, Err(error)) => Err(error),
        };
        if found.as_ref() != Ok(&mutation.supplied) {
            wrong.push(format!(
                "{}\n{}\nsupplied: {:?}\nchanged: {found:?}",
                mutation.title,
                archive::text(&mutation.files),
                mutation.supplied
            ));
        }
    }
    wrong.sort_by_key(String::len);
    println!(
        "{} inputs changed, {broken} of them break the build or a reference",
        changes.len()
    );
    assert!(broken * 200 < changes.len(), "many builds break");
    assert!(
        wrong.is_empty(),
        "{} are wrong:\n{}",
        wrong.len(),
        wrong.join("\n\n")
    );
    Ok(())
}

#[test]
fn a_patch_is_merged_as_kustomize_merges_it() -> Result<()> {
    let effort = Effort::from_environment()?;
    let mut rng = effort.rng();
    let made = (0..effort.cases).map(|_| patched(&mut rng).folder());
    let folders: Vec<Files> = made.collect();
    let accepted = Accepted::Among(&PATCHES_REFUSED);
    compare("merges", &folders, ".", effort, accepted).map(|_| ())
}

#[test]
fn ports_with_and_without_a_protocol_are_deleted_as_in_kustomize() -> Result<()> {
    let ports = ["80", "80, protocol: TCP", "80, protocol: UDP", "81"];
    let services = |endings: &[&str]| {
        let items = endings
            .iter()
            .flat_map(|end| ports.map(|port| format!("{{port: {port}, {end}}}")));
        let items = Vec::from_iter(items);
        let pairs = items
            .iter()
            .flat_map(|one| items.iter().map(move |other| format!("{one}, {other}")));
        Vec::from_iter(pairs.chain(items.clone()).map(|list| {
            format!(
                "apiVersion: v1\nkind: Service\nmetadata: {{name: it}}\nspec: {{ports: [{list}]}}\n"
            )
        }))
    };
    let kustomization = "resources: [base.yaml]\npatches: [{path: patch.yaml}]\n";
    let mut folders = Vec::new();
    for base in services(&["name: old"]) {
        for patch in services(&["name: new", "$patch: delete"]) {
            folders.push(archive::files(&format!(
                "== kustomization.yaml\n{kustomization}== base.yaml\n{base}== patch.yaml\n{patch}"
            )));
        }
    }
    let effort = Effort::from_environment()?;
    compare("ports", &folders, ".", effort, Accepted::Exactly(&[])).map(|_| ())
}

#[test]
fn a_generator_generates_what_kustomize_generates() -> Result<()> {
    let effort = Effort::from_environment()?;
    let mut rng = effort.rng();
    let made = (0..effort.cases).map(|_| generated(&mut rng).folder());
    let folders: Vec<Files> = made.collect();
    let accepted = Accepted::Among(&GENERATORS_REFUSED);
    compare("generators", &folders, ".", effort, accepted).map(|_| ())
}

#[test]
fn a_value_that_is_written_into_an_input_is_what_kustomize_reads() -> Result<()> {
    let effort = Effort::from_environment()?;
    let mut rng = effort.rng();
    let mut folders = Vec::new();
    let mut wanted = Vec::new();
    let mut declined = 0;
    for _ in 0..effort.cases {
        let mut case = generated(&mut rng);
        case.files.clear();
        let Ok(node) = generate(&case.entry(), &GeneratorOptions::default()) else {
            continue;
        };
        let mut expected = node.to_value();
        let data = node.get("data").and_then(|data| match &data.content {
            Content::Mapping(fields) => Some(fields),
            Content::Scalar(_) | Content::Sequence(_) => None,
        });
        let leaves: Vec<(&String, &Node)> = data.into_iter().flatten().collect();
        let Some((key, leaf)) = rng.pick(&leaves) else {
            continue;
        };
        let value = value(&mut rng);
        expected["data"][key.as_str()] = value.as_str().into();
        if rewrite(&mut case, &leaf.supplier, &value)? {
            folders.push(case.folder());
            wanted.push(expected);
        } else {
            declined += 1;
        }
    }
    let mut tally = Tally::default();
    let roots = folders.iter().map(|files| (files, "."));
    let answers = Oracle::start(Version::Followed)?.build(roots)?;
    for (index, theirs) in answers.into_iter().enumerate() {
        tally.compare(&folders[index], Ok(vec![wanted[index].clone()]), theirs);
    }
    println!("{declined} values were declined");
    tally.assert_equal("inverses", effort, Accepted::Among(&[]));
    Ok(())
}

/// Writes a value into its supplier; returns false if the input cannot represent it.
fn rewrite(case: &mut Generated, supplier: &Supplier, value: &str) -> Result<bool> {
    match supplier {
        Supplier::Literal(site) => {
            let literal = &mut case.literals[usize::try_from(site.at)?];
            let written = literal_with_value(literal, value);
            Ok(written.map(|written| *literal = written).is_some())
        }
        Supplier::EnvLine(site) => {
            let content = &mut case.envs[usize::try_from(site.file.0)? - 1];
            let written = env_with_value(content, site.at, value);
            Ok(written.map(|written| *content = written).is_some())
        }
        other => bail!("a literal or a line was asked for, not {other:?}"),
    }
}

/// Compares our renders with the library's, and returns ours.
fn compare(
    what: &str,
    folders: &[Files],
    root: &str,
    effort: Effort,
    accepted: Accepted,
) -> Result<Vec<Answer>> {
    let mut oracle = Oracle::start(Version::Followed)?;
    let theirs = oracle.build(folders.iter().map(|files| (files, root)))?;
    let ours: Vec<Answer> = folders
        .iter()
        .map(|files| ours::objects(files, root))
        .collect();
    let mut tally = Tally::default();
    for (index, theirs) in theirs.into_iter().enumerate() {
        tally.compare(&folders[index], ours[index].clone(), theirs);
    }
    tally.shrink(|files| {
        let theirs = oracle.build([(files, root)])?.remove(0);
        Ok((ours::objects(files, root), theirs))
    })?;
    tally.assert_equal(what, effort, accepted);
    Ok(ours)
}
