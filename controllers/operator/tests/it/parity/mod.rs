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
mod scenario;
mod texts;
mod writer;

use differential::corpus::{module_texts, trees};
use differential::plain_folders::table::Effort;
use differential::plain_folders::{self, keyring};
use differential::{kustomize_folders, vectors};
use serde_json::Value;
use sops::EncryptedDocument;

use scenario::{Scenario, Tree};
use writer::Writer;

/// One in this many cases runs, and at least one per rule. `PARITY_STEP=1` runs all.
const STEP: usize = 53;
/// Number of cases that share a branch, each with its own target. All must fit into the time for a final push.
const CASES_PER_BRANCH: usize = 10;
/// Bounds the search if a rule generates no cases. The `differential` tests fail on such a rule.
const MAX_ATTEMPTS: u64 = 200_000;

#[test]
fn plan_and_operator_write_the_same_tree_for_plain_folders() {
    let effort = Effort::from_environment().unwrap();
    let scenarios = plain_folders::all().into_iter().flat_map(|rule| {
        let scenarios = (1..MAX_ATTEMPTS).filter_map(move |number| {
            let case = (rule.draw)(&mut effort.rng(rule.label, number))?;
            Some(Scenario::of(format!("{}, case {number}", rule.label), case))
        });
        scenarios.take(effort.cases.div_ceil(step()))
    });
    compare_all("plain folders", scenarios, 50);
}

#[test]
fn plan_and_operator_write_the_same_tree_for_kustomize_folders() {
    let effort = Effort::from_environment().unwrap();
    let scenarios = kustomize_folders::all().into_iter().flat_map(|rule| {
        let scenarios = (1..MAX_ATTEMPTS).filter_map(move |number| {
            let case = (rule.draw)(&mut effort.rng(rule.label, number))?;
            Some(Scenario::of(
                format!("{}, case {number}", rule.label),
                case.into_inputs().unwrap(),
            ))
        });
        // These rules count edits, and one case has several.
        let mut edits = 0;
        scenarios.take_while(move |scenario| {
            let is_wanted = edits < effort.cases.div_ceil(step());
            edits += scenario.case.intents.len();
            is_wanted
        })
    });
    compare_all("kustomize folders", scenarios, 50);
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
#[ignore = "suite differential"]
fn plan_and_operator_write_the_same_tree_for_go_module_files() {
    let (all, _) = module_texts().unwrap();
    compare_all(
        "modules",
        all.iter().step_by(step()).map(texts::of_text),
        25,
    );
}

fn step() -> usize {
    std::env::var("PARITY_STEP").map_or(STEP, |text| text.parse().unwrap())
}

/// Compares both writers on every case. More than `percent` of the cases must change a file, because two writers that
/// do nothing agree too.
fn compare_all(name: &str, mut scenarios: impl Iterator<Item = Scenario>, percent: usize) {
    let writer = Writer::start();
    let (mut compared, mut changed, mut wrong) = (0, 0, Vec::new());
    loop {
        let batch: Vec<Scenario> = scenarios.by_ref().take(CASES_PER_BRANCH).collect();
        if batch.is_empty() {
            break;
        }
        for (scenario, pushed) in batch
            .iter()
            .zip(writer.push(&batch, &format!("from-{compared}")))
        {
            if let Err(problem) =
                command::write(scenario).and_then(|on_disk| compare(&on_disk, &pushed))
            {
                println!("{} differs: {problem:.3000}", scenario.title);
                wrong.push(scenario.title.clone());
            }
            changed += usize::from(pushed != scenario.before());
        }
        compared += batch.len();
    }
    println!(
        "{name}: {compared} cases, {changed} with a change, {} differ",
        wrong.len()
    );
    assert_eq!(wrong, [""; 0]);
    assert!(
        changed * 100 > compared * percent,
        "too few cases change a file"
    );
}

/// Returns the first difference as an error. Encrypted files are compared by their plaintext.
fn compare(on_disk: &Tree, pushed: &Tree) -> Result<(), String> {
    for path in on_disk.keys().chain(pushed.keys()) {
        let both = [on_disk, pushed].map(|tree| tree.get(path).map(String::as_str));
        let [ours, theirs] = both.map(|text| text.unwrap_or("(no such file)"));
        if ours != theirs && decrypted(ours).is_none_or(|ours| Some(ours) != decrypted(theirs)) {
            return Err(format!(
                "{path}\n--- plan --write\n{ours}\n--- the branch\n{theirs}"
            ));
        }
    }
    Ok(())
}

fn decrypted(text: &str) -> Option<Value> {
    let document = EncryptedDocument::read(text).ok()?;
    let open = document.open(&keyring::identities()).ok()?;
    Some(Value::Object(open.plaintext().expose().clone()))
}
