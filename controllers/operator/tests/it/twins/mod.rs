//! The diff that `plan` prints, the files that `plan --write` writes and the tree that the operator's branch writer
//! pushes must agree. The cases come from the `differential` crate.

#![allow(
    clippy::unwrap_used,
    clippy::panic,
    clippy::print_stdout,
    clippy::disallowed_methods,
    reason = "a test reports a failure by panicking, and runs the command that it compares with"
)]

mod command;
mod texts;
mod twin;
mod writer;

use differential::corpus::{module_texts, trees};
use differential::rows::table::Effort;
use differential::rows::{self, keyring};
use differential::{built, vectors};
use serde_json::Value;
use sops::EncryptedDocument;

use twin::{Tree, Twin};
use writer::Writer;

/// One in this many cases runs, and at least one per rule. `PARITY_STEP=1` runs all.
const STEP: usize = 53;
/// Number of cases that share a branch, each with its own target.
const TOGETHER: usize = 50;
/// Bounds the search if a rule generates no cases. The `differential` tests fail on such a rule.
const MOST_DRAWS: u64 = 200_000;

#[test]
fn plan_and_operator_write_the_same_tree_for_plain_folders() {
    let effort = Effort::from_environment().unwrap();
    let twins = rows::all().into_iter().flat_map(|row| {
        let twins = (1..MOST_DRAWS).filter_map(move |number| {
            let case = (row.draw)(&mut effort.rng(row.rules, number))?;
            Some(Twin::of(format!("{}, case {number}", row.rules), case))
        });
        twins.take(effort.cases.div_ceil(step()))
    });
    compare_all("plain rows", twins, 50);
}

#[test]
fn plan_and_operator_write_the_same_tree_for_kustomize_folders() {
    let effort = Effort::from_environment().unwrap();
    let twins = built::all().into_iter().flat_map(|row| {
        let twins = (1..MOST_DRAWS).filter_map(move |number| {
            let case = (row.draw)(&mut effort.rng(row.rules, number))?;
            Some(Twin::of(
                format!("{}, case {number}", row.rules),
                case.told().unwrap(),
            ))
        });
        // These rules count edits, and one case has several.
        let mut edits = 0;
        twins.take_while(move |twin| {
            let is_wanted = edits < effort.cases.div_ceil(step());
            edits += twin.case.intents.len();
            is_wanted
        })
    });
    compare_all("built rows", twins, 50);
}

#[test]
fn plan_and_operator_write_the_same_tree_for_generated_repositories() {
    let all = [
        trees::apps(20, 1),
        trees::rendered(30, 1),
        trees::platform(30, 1),
    ]
    .concat();
    compare_all("trees", all.iter().step_by(step()).map(texts::of_text), 50);
}

#[test]
fn plan_and_operator_write_the_same_tree_for_edit_vectors() {
    let all = vectors::parse(vectors::ALL).unwrap();
    compare_all("vectors", all.iter().map(texts::of_vector), 50);
}

#[test]
fn plan_and_operator_write_the_same_tree_for_go_module_files() {
    let (all, _) = module_texts().unwrap();
    compare_all(
        "modules",
        all.iter().step_by(step()).map(texts::of_text),
        25,
    );
}

fn step() -> usize {
    std::env::var("TWIN_STEP").map_or(STEP, |text| text.parse().unwrap())
}

/// Compares both writers on every case. More than `percent` of the cases must change a file, because two writers that
/// do nothing agree too.
fn compare_all(name: &str, mut twins: impl Iterator<Item = Twin>, percent: usize) {
    let writer = Writer::start();
    let (mut compared, mut changed, mut wrong) = (0, 0, Vec::new());
    loop {
        let some: Vec<Twin> = twins.by_ref().take(TOGETHER).collect();
        if some.is_empty() {
            break;
        }
        for (twin, pushed) in some
            .iter()
            .zip(writer.push(&some, &format!("from-{compared}")))
        {
            if let Err(problem) =
                command::write(twin).and_then(|on_disk| compare(&on_disk, &pushed))
            {
                println!("{} differs: {problem:.3000}", twin.title);
                wrong.push(twin.title.clone());
            }
            changed += usize::from(pushed != twin.before());
        }
        compared += some.len();
    }
    println!(
        "{name}: {compared} cases, {changed} with a change, {} differ",
        wrong.len()
    );
    assert_eq!(wrong, [""; 0]);
    assert!(
        changed * 100 > compared * percent,
        "too few change anything"
    );
}

/// Returns the first difference as an error. Encrypted files are compared by their plaintext.
fn compare(on_disk: &Tree, pushed: &Tree) -> Result<(), String> {
    for path in on_disk.keys().chain(pushed.keys()) {
        let both = [on_disk, pushed].map(|tree| tree.get(path).map(String::as_str));
        let [ours, theirs] = both.map(|text| text.unwrap_or("(no such file)"));
        if ours != theirs && opened(ours).is_none_or(|ours| Some(ours) != opened(theirs)) {
            return Err(format!(
                "{path}\n--- plan --write\n{ours}\n--- the branch\n{theirs}"
            ));
        }
    }
    Ok(())
}

fn opened(text: &str) -> Option<Value> {
    let document = EncryptedDocument::read(text).ok()?;
    let open = document.open(&keyring::identities()).ok()?;
    Some(Value::Object(open.plaintext().expose().clone()))
}
