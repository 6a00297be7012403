//! Folders that kustomize builds are accepted and rendered identically, unless the manual lists an exception.
#![allow(
    clippy::print_stdout,
    reason = "a test prints what it counted, and the seed"
)]

use anyhow::Result;
use differential::kustomize::effort::Effort;
use differential::kustomize::oracle::{Answer, Oracle, Version};
use differential::kustomize::ours;
use differential::kustomize::tally::are_equal;
use differential::kustomize::unusual::{Variant, folders, variants};
use serde_json::Value;

const MANUAL: &str = include_str!("../../../../docs/reference/kustomize.md");

/// For each exception: a substring of our refusal, and the phrase in the manual.
const LISTED: &[(&str, &str)] = &[
    ("is not a Kubernetes object", "a document that is no object"),
    (
        "a byte order mark appears",
        "a byte order mark within a document",
    ),
    ("the escape \\/", "the escape `\\/`"),
    (
        "expected <document start>",
        "content after the end of a document",
    ),
    ("its field is missing", "a var whose field is null"),
    (
        "operations.yaml:4: render-failed: the file cannot be rendered: the patch has no kind",
        "operations after an empty document",
    ),
    (
        "an invalid name",
        "a name or namespace that is not a string",
    ),
    (
        "namespace is not a string",
        "a name or namespace that is not a string",
    ),
    ("the transformer \"List\"", "a transformer | a `List`"),
    ("a key is written with '?'", "a key written with `?`"),
    ("a merge key overrides", "overridden by a merge key"),
    (
        "is not a string; correct the field",
        "`unsetOnly` on a null",
    ),
    ("is not a string as namespace", "`unsetOnly` on a null"),
    ("managedByLabel", "`managedByLabel`"),
    ("changes the type", "changes the type of an object"),
    ("twice, in different case", "twice in different case"),
    ("has no path", "a field spec without a path"),
    ("apiVersion is missing", "no `apiVersion`"),
    ("is missing or not a string", "that is not a string"),
    (
        "namespace of the document is not",
        "namespace that is not a string",
    ),
    (
        "annotations of the document",
        "annotations that are no mapping",
    ),
    ("duplicate key", "a duplicate key"),
    (
        "is not a string: put it in quotes",
        "a key that is not a string",
    ),
    ("a custom YAML tag", "a custom or binary tag"),
    ("not a standard YAML tag", "a custom or binary tag"),
    ("a key has a YAML tag", "a key with a tag"),
    ("a value is binary", "a custom or binary tag"),
    ("UTF-16 with several", "several documents in UTF-16"),
    ("lacks the merge key", "an item without its merge key"),
    ("clears the annotations", "clearing all annotations"),
];

#[test]
fn the_manual_lists_every_exception() {
    let (_, section) = MANUAL
        .split_once("## What refuses the whole folder")
        .unwrap();
    let section = section.split_whitespace().collect::<Vec<_>>().join(" ");
    for (_, words) in LISTED {
        assert!(section.contains(words), "{words}");
    }
}

#[test]
fn an_unusual_folder_is_accepted_unless_the_manual_lists_it() -> Result<()> {
    let effort = Effort::from_environment()?;
    let mut rng = effort.rng();
    let mut tried = folders();
    let ordinary = tried.len();
    let mut all: Vec<Variant> = tried.iter().flat_map(variants).collect();
    for _ in 0..all.len().min(effort.cases * 3) {
        tried.push(all.swap_remove(rng.below(all.len())));
    }
    let answers =
        Oracle::start(Version::Followed)?.build(tried.iter().map(|it| (&it.files, ".")))?;
    let (mut equal, mut listed, mut lenient, mut wrong) = (0, 0, 0, Vec::new());
    for (index, (variant, theirs)) in tried.iter().zip(answers).enumerate() {
        assert!(
            index >= ordinary || theirs.is_ok(),
            "{}: {theirs:?}",
            variant.title
        );
        let ours = ours::objects(&variant.files, ".")
            .and_then(|objects| ours::accept(&variant.files).map(|()| objects));
        match (comparable(ours), comparable(theirs)) {
            (Ok(ours), Ok(theirs)) if are_equal(&ours, &theirs) => equal += 1,
            (Err(_), Err(_)) => {}
            (Err(why), Ok(_)) if LISTED.iter().any(|(part, _)| why.contains(part)) => listed += 1,
            (Err(why), Ok(_)) => wrong.push(format!("{}: refused: {why}", variant.title)),
            // Nobody can deploy such a folder, so there is no live object to compare.
            (Ok(_), Err(_)) => lenient += 1,
            (Ok(ours), Ok(theirs)) => wrong.push(format!(
                "{}: differs: {} instead of {}",
                variant.title,
                Value::from(ours),
                Value::from(theirs)
            )),
        }
    }
    println!(
        "seed {}: {} folders, {equal} equal, {listed} listed, {lenient} that only we build",
        effort.seed,
        tried.len()
    );
    wrong.sort();
    assert!(
        wrong.is_empty(),
        "seed {}:\n{}",
        effort.seed,
        wrong.join("\n")
    );
    assert!(equal > listed * 3, "few folders are accepted");
    Ok(())
}

/// Removes what `sortOptions` and `buildMetadata` do, which no comparison with a live object sees.
fn comparable(answer: Answer) -> Answer {
    let mut objects = answer?;
    for metadata in objects
        .iter_mut()
        .filter_map(|it| it["metadata"].as_object_mut())
    {
        if let Some(Value::Object(annotations)) = metadata.get_mut("annotations")
            && !annotations.is_empty()
        {
            annotations.remove("config.kubernetes.io/origin");
            annotations.remove("alpha.config.kubernetes.io/transformations");
            if annotations.is_empty() {
                metadata.remove("annotations");
            }
        }
    }
    objects.sort_by_key(|it| format!("{} {}", it["kind"], it["metadata"]["name"]));
    Ok(objects)
}
