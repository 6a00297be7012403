//! Verifies a case. [`check_plan`] plans it and checks files, style, comments and repeatability. [`check_oracle`] then
//! compares the values that Kubernetes' parser reads with the expected ones.

mod documents;
pub(crate) mod form;
pub(crate) mod measure;
pub(crate) mod patch;
mod repeat;
pub(crate) mod text;

use std::collections::BTreeMap;

use manifests::plan::{EncryptionContext, FileContent, FolderVerdict, Mode, Outcome};
use manifests::{Decision, Folder, Intent};
use model::{FilesInMemory, RefusalCode, RepoPath, ResourceId};
use serde_json::Value;

use super::case::{After, Case, Expected, FOLDER, Keys};
use super::keyring;
use super::objects::id_of;
use crate::oracle::Answer;

/// The result of the checks that need no oracle.
#[derive(Debug, Default)]
pub(super) struct Planned {
    /// The number of decisions.
    pub(super) edits: usize,
    pub(super) refused: Vec<RefusalCode>,
    /// Unexpected refusals.
    pub(super) unexpected: Vec<String>,
    pub(super) questions: Vec<Question>,
}

/// A file for the oracle to parse, with the expected documents.
#[derive(Debug)]
pub(super) struct Question {
    pub(super) name: String,
    pub(super) text: String,
    /// How many documents it must have.
    pub(super) count: usize,
    /// The documents, by their position.
    pub(super) wanted: Vec<(usize, Value)>,
}

/// Plans a case and runs the checks that need no oracle.
pub(super) fn check_plan(case: &Case) -> Result<Planned, String> {
    let mut known = None;
    let outcome = plan(case, &case.before, &case.intents, Mode::Apply, &mut known)?;
    let mut planned = Planned {
        edits: outcome.decisions.len(),
        ..Planned::default()
    };
    if case.folder_refused {
        return refused_folder(&outcome, planned);
    }
    if let FolderVerdict::Refused(issues) = &outcome.folder {
        return Err(format!("the folder is refused: {issues:?}"));
    }
    let refused = refusals(case, &outcome, &mut planned)?;
    let after = committed(&case.before, &outcome)?;
    for path in paths(case, &after) {
        let wanted = case.after.get(&path);
        file(case, &path, wanted, &after, &refused, &mut planned)
            .map_err(|problem| format!("{path}: {problem}"))?;
    }
    retained(case, &outcome)?;
    hides_secrets(case, &outcome, &after)?;
    repeat::all(case, &outcome, &after, known)?;
    Ok(planned)
}

/// Compares the oracle's answers with the expected documents.
pub(super) fn check_oracle(questions: &[Question], answers: &[Answer]) -> Result<(), String> {
    for (question, answer) in questions.iter().zip(answers) {
        let Question { name, text, .. } = question;
        let documents = answer.documents().unwrap_or_default();
        if documents.len() != question.count {
            return Err(format!(
                "{name} has {} documents and not {}: {answer:?}\n{text}",
                documents.len(),
                question.count
            ));
        }
        for (index, wanted) in &question.wanted {
            if !measure::same(&documents[*index], wanted) {
                return Err(format!(
                    "{name}, document {index} says\n{}\nand should say\n{wanted}\nin\n{text}",
                    documents[*index]
                ));
            }
        }
    }
    Ok(())
}

/// Plans with the cached folder, or with a new one if there is none.
fn plan(
    case: &Case,
    files: &FilesInMemory,
    intents: &[Intent],
    mode: Mode,
    known: &mut Option<Folder>,
) -> Result<Outcome, String> {
    let encryption = keyring::encryption(case.keys);
    let mut random = keyring::random(1);
    let encryption_context = encryption.as_ref().map(|encryption| EncryptionContext {
        encryption,
        random: &mut random,
        now: keyring::NOW,
    });
    let folder = known.get_or_insert_with(|| Folder::new(case.policy.folder.clone()));
    manifests::plan(
        folder,
        files.tree(),
        intents,
        &case.policy,
        mode,
        encryption_context,
    )
    .map_err(|error| error.to_string())
}

/// Applies the edits, as a commit would.
fn committed(before: &FilesInMemory, outcome: &Outcome) -> Result<FilesInMemory, String> {
    let mut after = before.clone();
    for edit in &outcome.edits {
        let outside = !edit.path.as_str().starts_with(&format!("{FOLDER}/"));
        if outside {
            return Err(format!("{} is outside of the folder", edit.path));
        }
        match &edit.content {
            FileContent::Plain(bytes) => after.put(&edit.path, bytes.as_slice()),
            FileContent::Encrypted(bytes) => after.put(&edit.path, bytes.as_bytes()),
            FileContent::Removed => after.remove(&edit.path),
        }
    }
    Ok(after)
}

fn paths(case: &Case, after: &FilesInMemory) -> Vec<RepoPath> {
    let mut paths = case.before.files.paths();
    paths.extend(case.after.keys().cloned());
    paths.extend(after.files.paths());
    paths.sort();
    paths.dedup();
    paths
}

fn text_of(files: &FilesInMemory, path: &RepoPath) -> Option<String> {
    let bytes = files.bytes(path)?;
    Some(String::from_utf8_lossy(bytes).into_owned())
}

fn refused_folder(outcome: &Outcome, mut planned: Planned) -> Result<Planned, String> {
    if outcome.folder.is_accepted() {
        return Err("the folder is accepted".to_owned());
    }
    if !outcome.is_empty() || outcome.refusals().count() != outcome.decisions.len() {
        return Err(format!(
            "a refused folder is written: {:?}",
            outcome.decisions
        ));
    }
    planned.refused = outcome.refusals().map(|refusal| refusal.code).collect();
    Ok(planned)
}

/// Checks the expected refusals and returns all refused objects.
fn refusals(
    case: &Case,
    outcome: &Outcome,
    planned: &mut Planned,
) -> Result<Vec<ResourceId>, String> {
    let mut refused = BTreeMap::new();
    for decision in &outcome.decisions {
        if let Decision::Refused(refusal) = &decision.decision {
            refused.insert(decision.id.clone(), refusal);
        }
    }
    for (id, code) in &case.refused {
        match refused.get(id) {
            Some(refusal) if refusal.code == *code => {}
            other => return Err(format!("{id} should be refused as {code}: {other:?}")),
        }
    }
    for (id, refusal) in &refused {
        planned.refused.push(refusal.code);
        if !case.refused.contains_key(id) {
            planned.unexpected.push(format!("{id}: {refusal}"));
        }
    }
    Ok(refused.into_keys().collect())
}

/// Compares one file with its expected state.
fn file(
    case: &Case,
    path: &RepoPath,
    wanted: Option<&After>,
    after: &FilesInMemory,
    refused: &[ResourceId],
    planned: &mut Planned,
) -> Result<(), String> {
    let old = case.before.bytes(path);
    let new = after.bytes(path);
    match wanted {
        None if old == new => Ok(()),
        None => Err(format!(
            "unexpected change:\n{}\nto\n{}",
            text_of(&case.before, path).unwrap_or_default(),
            text_of(after, path).unwrap_or_default()
        )),
        Some(After::Exists) => new.map(drop).ok_or_else(|| "it is missing".to_owned()),
        Some(After::Deleted) if new.is_none() => Ok(()),
        Some(After::Deleted) => Err("it is still there".to_owned()),
        Some(After::Encrypted(value)) => {
            if refused.contains(&id_of(value)) {
                return (old == new)
                    .then_some(())
                    .ok_or_else(|| "it changes".to_owned());
            }
            let text = text_of(after, path).ok_or("it is missing")?;
            let opened =
                keyring::open(&text).ok_or_else(|| format!("it cannot be decrypted:\n{text}"))?;
            if !measure::same(&opened, value) {
                return Err(format!("it holds {opened} and should hold {value}"));
            }
            match text_of(&case.before, path) {
                Some(before) if case.keys == Keys::Both => ciphertext(&before, &text, value),
                _ => Ok(()),
            }
        }
        Some(After::Documents(wanted)) => {
            let wanted = still_wanted(case, path, wanted, refused);
            documents::compare(case, path, &wanted, text_of(after, path), planned)
        }
    }
}

/// Checks that unchanged values keep their ciphertext and that the wrapped data key is unchanged.
fn ciphertext(before: &str, after: &str, wanted: &Value) -> Result<(), String> {
    let read = |text: &str| serde_yaml::from_str::<Value>(text).map_err(|error| error.to_string());
    let held = keyring::open(before).ok_or("the original cannot be decrypted")?;
    let (before, after) = (read(before)?, read(after)?);
    let data = held["data"].as_object().into_iter().flatten();
    let mut keys = data.filter(|(key, value)| wanted["data"].get(key) == Some(value));
    let kept = keys.all(|(key, _)| before["data"][key] == after["data"][key]);
    (kept && before["sops"]["age"] == after["sops"]["age"])
        .then_some(())
        .ok_or_else(|| "an unchanged value was encrypted again".to_owned())
}

/// Adjusts the expectations: documents of refused objects must not change.
fn still_wanted(
    case: &Case,
    path: &RepoPath,
    docs: &[Expected],
    refused: &[ResourceId],
) -> Vec<Expected> {
    let at = |index: usize| case.values.get(&(path.clone(), index));
    let kept = |doc: &Expected| match doc {
        Expected::Edited(index, _)
            if at(*index).is_some_and(|old| refused.contains(&id_of(old))) =>
        {
            Some(Expected::Kept(*index))
        }
        Expected::Removed(index, id) if refused.contains(id) => Some(Expected::Kept(*index)),
        Expected::New(value) if refused.contains(&id_of(value)) => None,
        other => Some(other.clone()),
    };
    docs.iter().filter_map(kept).collect()
}

fn retained(case: &Case, outcome: &Outcome) -> Result<(), String> {
    let retained: Vec<&ResourceId> = outcome.retained.iter().map(|kept| &kept.id).collect();
    let wanted: Vec<&ResourceId> = case.retained.iter().collect();
    (retained == wanted)
        .then_some(())
        .ok_or_else(|| format!("{retained:?} are counted as kept, and not {wanted:?}"))
}

/// Checks that no Secret value appears in the outcome, the diff or a written file.
fn hides_secrets(case: &Case, outcome: &Outcome, after: &FilesInMemory) -> Result<(), String> {
    let mut shown = format!("{outcome:?}");
    shown.push_str(
        &outcome
            .diff(case.before.tree())
            .map_err(|e| e.to_string())?,
    );
    for edit in &outcome.edits {
        shown.push_str(&text_of(after, &edit.path).unwrap_or_default());
    }
    for intent in &case.intents {
        let Intent::Upsert(object) = intent else {
            continue;
        };
        let held = object.value();
        let data = held.get("data").and_then(Value::as_object);
        let data = data.filter(|_| object.is_sensitive());
        for value in data.into_iter().flatten().filter_map(|(_, v)| v.as_str()) {
            if value.len() > 8 && shown.contains(value) {
                return Err(format!("the secret {value} is shown"));
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::plain_folders::case::{CaseBuilder, Document, path};
    use crate::plain_folders::objects::TEAM;
    use crate::rng::Rng;

    const TEXT: &str = "# head
apiVersion: v1
kind: ConfigMap # remark of a person
metadata: {name: a, namespace: team-a}
data:
  one: 'x' # remark
  # remark in a line
  two: y
";

    /// Checks an edit of one ConfigMap value, after `wrong` has altered the expectations.
    fn verified(wrong: impl Fn(&mut Case)) -> Result<Planned, String> {
        let mut rng = Rng::new(1);
        let mut builder = CaseBuilder::new(&mut rng);
        let value = |one: &str| {
            json!({
                "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a", "namespace": TEAM},
                "data": {"one": one, "two": "y"},
            })
        };
        let file = path("a.yaml");
        let at = builder.put_document(&file, Document::written(value("x"), TEXT.to_owned()));
        *builder.framing(&file) = Default::default();
        builder.unrelated_documents(&file, 1);
        builder.edit(&at, value("z"));
        let mut case = builder.finish();
        wrong(&mut case);
        check_plan(&case)
    }

    fn problem(wrong: impl Fn(&mut Case)) -> String {
        verified(wrong).unwrap_err()
    }

    #[test]
    fn a_correct_case_passes() {
        let planned = verified(|_| {}).unwrap();
        assert_eq!((planned.edits, planned.questions.len()), (1, 2));
    }

    #[test]
    fn an_unexpected_change_fails() {
        assert!(problem(|case| case.after.clear()).contains("unexpected change"));
        let kept = |case: &mut Case| {
            let docs = After::Documents(vec![Expected::Kept(0), Expected::Kept(1)]);
            case.after.insert(path("a.yaml"), docs);
        };
        assert!(problem(kept).contains("it changes"));
        let other = |case: &mut Case| {
            let docs = After::Documents(vec![Expected::Kept(0), Expected::Edited(1, json!({}))]);
            case.after.insert(path("a.yaml"), docs);
        };
        assert!(problem(other).contains("loses its bytes"));
    }

    #[test]
    fn a_missing_change_or_refusal_fails() {
        let gone = |case: &mut Case| {
            case.after.insert(path("a.yaml"), After::Deleted);
        };
        assert!(problem(gone).contains("still there"));
        let created = |case: &mut Case| {
            case.after.insert(path("b.yaml"), After::Exists);
        };
        assert!(problem(created).contains("is missing"));
        let refused = |case: &mut Case| {
            let id = case.intents.iter().find_map(|intent| match intent {
                Intent::Upsert(object) => Some(object.id().clone()),
                _ => None,
            });
            case.refused
                .extend(id.map(|id| (id, RefusalCode::InvalidPath)));
        };
        assert!(problem(refused).contains("should be refused"));
        assert!(problem(|case| case.folder_refused = true).contains("is accepted"));
    }

    #[test]
    fn a_wrong_value_fails() {
        let question = Question {
            name: "a".to_owned(),
            text: "a: 1\n".to_owned(),
            count: 1,
            wanted: vec![(0, json!({"a": 2}))],
        };
        let answer = [Answer::Strict(vec![json!({"a": 1})])];
        assert!(
            check_oracle(&[question], &answer)
                .unwrap_err()
                .contains("should say")
        );
    }

    #[test]
    fn a_style_change_fails() {
        let keeps =
            |after: &str| form::keeps("a: 'x'\nb:\n- c\n", after, &json!({}), &json!({"a": "no"}));
        assert!(keeps("a: 'no'\nb:\n- c\n").is_ok());
        assert!(keeps("a: no\nb:\n- c\n").is_err(), "the quotes are lost");
        assert!(keeps("b:\n- c\na: 'no'\n").is_err(), "another order");
        assert!(
            keeps("a: 'no'\nb:\n  - c\n").is_err(),
            "another indentation"
        );
        let number = json!({"a": "1"});
        assert!(form::keeps("a: x\n", "a: 1\n", &json!({}), &number).is_err());
    }
}
