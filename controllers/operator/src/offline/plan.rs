//! `gitops-reverser plan`: what mirroring given objects would change in a folder on disk.

use std::fs;
use std::io::Write as _;
use std::path::Path;
use std::sync::Arc;

use ::crds::GitTarget;
use anyhow::{Context as _, Result};
use manifests::plan::{Applier, FileContent, FileEdit};
use manifests::{Decision, Encryption, Folder, Intent, Mode, Outcome, Policy, Sealing, preview};
use model::{ApplierOwner, FileTree, FolderPath, LeftOut, Namespace, ResourceId};
use rand::Rng as _;
use reconcilers::git_target;
use sealing::Identities;
use serde_json::{Map, Value, json};

use super::arguments::{Plan, PlanOutput};
use super::disk::{Disk, check_folder, unread};
use super::objects::{
    Given, Types, read_live_objects, read_objects, read_snapshot, read_standard_input_once,
    read_text, title,
};
use super::report::{
    self, DecisionReport, EditReport, FolderReport, LayoutReport, LeftOutReport, ObjectReport,
    PlanReport, RefusalReport,
};
use super::{Problem, Verdict, complain, print};

/// What is asked for, read and checked.
struct Question {
    intents: Vec<Intent>,
    refused: Vec<RefusalReport>,
    left_out: Vec<LeftOutReport>,
    /// How many live objects came without `managedFields` although those may matter.
    without_managers: usize,
    policy: Policy,
    encryption: Option<Encryption>,
    types: Types,
}

pub(super) fn run(arguments: &Plan) -> Result<Verdict, Problem> {
    let question = ask(arguments)?;
    check_folder(&arguments.repository).map_err(|problem| format!("--repository {problem}"))?;
    let policy = &question.policy;
    let disk = Disk::read(&arguments.repository)?;
    let mut folder = Folder::new(policy.folder.clone());
    let mut random = |bytes: &mut [u8]| rand::rng().fill_bytes(bytes);
    let sealing = question.encryption.as_ref().map(|encryption| Sealing {
        encryption,
        random: &mut random,
        now: now(),
    });
    let intents = &question.intents;
    // What is shown is what is written: one plan serves both.
    let mode = Mode::Explain;
    let outcome = manifests::plan(&mut folder, disk.tree(), intents, policy, mode, sealing)
        .map_err(unread)?;
    let report = report(question, disk.tree(), &outcome)?;
    let verdict = if report.folder.accepted && report.refusals.is_empty() {
        Verdict::Fine
    } else {
        Verdict::Refused
    };
    answer(&report, arguments.output)?;
    if arguments.write {
        write_all(&arguments.repository, &outcome.edits)?;
    }
    Ok(verdict)
}

fn ask(arguments: &Plan) -> Result<Question, Problem> {
    read_standard_input_once([
        ("--upsert", &arguments.upsert[..]),
        ("--remove", &arguments.remove),
        ("--snapshot", &arguments.snapshot),
        ("--target", arguments.target.as_slice()),
        ("--crds", &arguments.crds),
        ("--age-identity", &arguments.age_identity),
    ])?;
    if arguments.snapshot.len() != arguments.collection.len() {
        return Err(format!(
            "--snapshot is given {} times and --collection {} times; they pair up in order",
            arguments.snapshot.len(),
            arguments.collection.len()
        )
        .into());
    }
    let types = Types::read(&arguments.crds, &arguments.sensitive)?;
    let policy = policy(arguments, &types)?;
    let mut question = Question {
        intents: Vec::new(),
        refused: Vec::new(),
        left_out: Vec::new(),
        without_managers: 0,
        policy,
        encryption: encryption(arguments)?,
        types,
    };
    for file in &arguments.upsert {
        for object in read_live_objects(file)? {
            match question.given(object) {
                Given::Desired(object) => question.intents.push(Intent::Upsert(object)),
                other => question.set_aside(other),
            }
        }
    }
    let mut problems = Vec::new();
    for file in &arguments.remove {
        for object in read_live_objects(file)? {
            match question.types.identity(&object) {
                Ok(id) => question.remove(id, object),
                Err(problem) => problems.push(format!("{}: {problem}", file.display())),
            }
        }
    }
    for (file, collection) in arguments.snapshot.iter().zip(&arguments.collection) {
        match question.types.collection(collection) {
            Ok(collection) => {
                let kind = question.types.kind(&collection.type_id);
                let objects = read_snapshot(file, kind)?;
                question.sweep(collection, objects, file)?;
            }
            Err(problem) => problems.push(problem),
        }
    }
    if problems.is_empty() {
        Ok(question)
    } else {
        Err(Problem::Input(problems))
    }
}

impl Question {
    /// Judges an object that is there.
    fn given(&mut self, object: Map<String, Value>) -> Given {
        let has = |key| {
            object
                .get("metadata")
                .is_some_and(|metadata| metadata.get(key).is_some())
        };
        // What a server sent has a uid, and the fields whose meaning depends on who wrote them are all in `spec`.
        let is_stripped = has("uid") && !has("managedFields") && object.contains_key("spec");
        self.without_managers += usize::from(is_stripped);
        self.types.given(object)
    }

    /// Notes that an object is gone. One that was left out while it was there leaves its document alone (D21, PJ-9).
    fn remove(&mut self, id: ResourceId, mut object: Map<String, Value>) {
        if let Some(Value::Object(metadata)) = object.get_mut("metadata") {
            metadata.remove("deletionTimestamp");
        }
        match self.types.given(object) {
            Given::Desired(object) => {
                let owners = self.policy.applier.as_ref().zip(object.applier());
                self.intents.push(match owners {
                    // The planner leaves it out, and says whose it is.
                    Some((applier, owner)) if !applier.owns(owner) => Intent::Upsert(object),
                    Some(_) | None => Intent::Remove { id },
                });
            }
            other => self.set_aside(other),
        }
    }

    /// Notes an object that is not mirrored.
    fn set_aside(&mut self, given: Given) {
        match given {
            Given::Desired(_) => {}
            Given::LeftOut(id, object, why) => self.leave_out(id, object, reason(&why)),
            Given::NeverMirrored(id, object) => {
                let reason = "objects of this type are never mirrored, whatever a rule selects";
                self.leave_out(id, object, reason.to_owned());
            }
            Given::UnknownType(object) => {
                self.refused
                    .push(RefusalReport::unknown_type(&title(&object)));
            }
        }
    }

    fn leave_out(&mut self, id: Option<ResourceId>, object: Map<String, Value>, reason: String) {
        let object = Value::Object(object);
        let text = |pointer: &str| {
            let text = object.pointer(pointer).and_then(Value::as_str);
            text.unwrap_or_default().to_owned()
        };
        self.left_out.push(LeftOutReport {
            object: id.as_ref().map(ObjectReport::of),
            kind: text("/kind"),
            name: text("/metadata/name"),
            reason,
        });
    }

    fn sweep(
        &mut self,
        collection: model::Collection,
        given: Vec<Map<String, Value>>,
        file: &Path,
    ) -> Result<(), Problem> {
        let mut objects = Vec::new();
        let mut protected = Vec::new();
        for object in given {
            let name = title(&object);
            let foreign = |id: &ResourceId| !collection.holds(id);
            match self.given(object) {
                Given::Desired(object) if foreign(object.id()) => {
                    return Err(format!(
                        "{}: {name} does not belong to the collection {collection}",
                        file.display()
                    )
                    .into());
                }
                Given::Desired(object) => objects.push(object),
                Given::LeftOut(id, object, why) => {
                    protected.extend(id.clone().filter(|_| why.protects_document()));
                    self.set_aside(Given::LeftOut(id, object, why));
                }
                other @ (Given::NeverMirrored(..) | Given::UnknownType(_)) => {
                    self.set_aside(other);
                }
            }
        }
        self.intents.push(Intent::Sweep {
            collection,
            objects,
            protected,
        });
        Ok(())
    }
}

fn reason(left_out: &LeftOut) -> String {
    match left_out {
        LeftOut::ClusterGenerated { what, .. } => format!("the cluster makes it: {what}"),
        LeftOut::ControllerOwned { owner } => format!("{owner} owns it"),
        LeftOut::Terminating => "it is being deleted".to_owned(),
        LeftOut::Malformed { problem } => problem.clone(),
    }
}

fn policy(arguments: &Plan, types: &Types) -> Result<Policy, Problem> {
    let failed = |problems: Vec<manifests::placement::Problem>| {
        Problem::Input(problems.iter().map(ToString::to_string).collect())
    };
    let path = arguments.path.as_deref();
    let file = arguments.target.as_deref();
    let target = file.map(|file| target(file, path)).transpose()?;
    let (option, path) = match (path, &target) {
        (Some(path), _) => ("--path", path),
        (None, Some(target)) => ("--target: spec.path", &*target.spec.path),
        (None, None) => {
            return Err("--path is missing, or a --target that has one"
                .to_owned()
                .into());
        }
    };
    let folder = FolderPath::new(path.trim_end_matches('/'))
        .map_err(|error| format!("{option}: {error}"))?;
    let mut policy = Policy::new(folder, types.catalog());
    for crd in types.definitions() {
        policy.defaults.add_crd(crd);
    }
    if let Some(applier) = &arguments.applier {
        let applier = Applier::parse(applier)
            .map_err(|allowed| format!("--applier {applier:?} is not valid: {allowed}"))?;
        policy.applier = Some(applier);
    }
    if let Some(target) = target {
        policy.placement = git_target::placement(&target, types.sensitivity()).map_err(failed)?;
        policy.prune = git_target::prune(&target);
        policy.serialize_namespace = target.spec.serialize_namespace;
        if let Some(namespace) = &target.metadata.namespace {
            let namespace = Namespace::new(namespace)
                .map_err(|error| format!("--target: metadata.namespace: {error}"))?;
            policy.source_namespaces.insert(Some(namespace));
        }
    }
    Ok(policy)
}

/// Reads the keys. A recipient alone lets sensitive objects be encrypted (D57).
fn encryption(arguments: &Plan) -> Result<Option<Encryption>, Problem> {
    let mut encryption = Encryption::default();
    let mut identities = Identities::default();
    let mut problems = Vec::new();
    for recipient in &arguments.age_recipient {
        match recipient.trim().parse() {
            Ok(recipient) => drop(encryption.recipients.insert(recipient)),
            Err(error) => problems.push(format!("--age-recipient: {error}")),
        }
    }
    for file in &arguments.age_identity {
        match Identities::parse(&read_text(file)?) {
            Ok(more) => identities.extend(more),
            Err(error) => problems.push(format!("--age-identity {}: {error}", file.display())),
        }
    }
    if !problems.is_empty() {
        return Err(Problem::Input(problems));
    }
    if encryption.recipients.is_empty() {
        encryption.recipients = identities.recipients();
    }
    let is_wanted = !encryption.recipients.is_empty() || !identities.is_empty();
    encryption.identities = Arc::new(identities);
    Ok(is_wanted.then_some(encryption))
}

/// Returns the time in milliseconds since 1970 UTC, for the files that state it.
fn now() -> u64 {
    let now = jiff::Timestamp::now().as_millisecond();
    u64::try_from(now).unwrap_or_default()
}

/// Reads a GitTarget. What does not matter here may be missing in it, and what no GitTarget has may not stand in it:
/// a setting that is spelled wrong would silently be another one.
fn target(file: &Path, path: Option<&str>) -> Result<GitTarget, Problem> {
    let wrong = |problem: String| Problem::from(format!("--target {}: {problem}", file.display()));
    let mut objects = read_objects(file)?;
    objects.retain(|object| object.get("kind").is_some_and(|kind| kind == "GitTarget"));
    let [given] = <[_; 1]>::try_from(objects)
        .map_err(|objects| wrong(format!("it holds {} GitTargets, not one", objects.len())))?;
    let given = Value::Object(given);
    let api_version = format!("{}/{}", ::crds::GROUP, ::crds::VERSION);
    match given.get("apiVersion") {
        Some(version) if *version != *api_version => {
            return Err(wrong(format!(
                "its apiVersion is {version}, and only {api_version} is known"
            )));
        }
        Some(_) | None => {}
    }
    let has_path = given
        .pointer("/spec/path")
        .is_some_and(|path| !path.is_null());
    if path.is_none() && !has_path {
        return Err(wrong(
            "spec.path is missing, and --path too; name the folder, . is the root of the repository"
                .to_owned(),
        ));
    }
    let mut target = given.clone();
    let fill = |map: &mut Value, key: &str, value: Value| {
        if let Value::Object(map) = map {
            map.entry(key).or_insert(value);
        }
    };
    fill(&mut target, "metadata", json!({"name": "target"}));
    fill(&mut target, "spec", json!({}));
    fill(
        &mut target["spec"],
        "gitBranchRef",
        json!({"name": "branch"}),
    );
    fill(
        &mut target["spec"],
        "kubeProviderRef",
        json!({"name": "provider"}),
    );
    fill(&mut target["spec"], "path", json!(path.unwrap_or(".")));
    let target: GitTarget =
        serde_json::from_value(target).map_err(|error| wrong(error.to_string()))?;
    let understood = serde_json::to_value(&target).context("cannot read the target")?;
    let mut unknown = Vec::new();
    for key in given.as_object().into_iter().flat_map(Map::keys) {
        if !["apiVersion", "kind", "metadata", "spec", "status"].contains(&key.as_str()) {
            unknown.push(key.clone());
        }
    }
    not_understood(&given["spec"], &understood["spec"], "spec", &mut unknown);
    if unknown.is_empty() {
        return Ok(target);
    }
    let problem = |field: String| {
        let file = file.display();
        format!(
            "--target {file}: {field} is no field of a GitTarget; correct its name or remove it"
        )
    };
    Err(Problem::Input(unknown.into_iter().map(problem).collect()))
}

/// Collects the fields that reading leaves out.
fn not_understood(given: &Value, understood: &Value, at: &str, unknown: &mut Vec<String>) {
    match (given, understood) {
        (Value::Object(given), Value::Object(understood)) => {
            for (key, value) in given {
                let at = format!("{at}.{key}");
                match understood.get(key) {
                    Some(understood) => not_understood(value, understood, &at, unknown),
                    None if value.is_null() => {}
                    None => unknown.push(at),
                }
            }
        }
        (Value::Array(given), Value::Array(understood)) => {
            for (index, pair) in given.iter().zip(understood).enumerate() {
                not_understood(pair.0, pair.1, &format!("{at}[{index}]"), unknown);
            }
        }
        _ => {}
    }
}

fn report(question: Question, tree: FileTree<'_>, outcome: &Outcome) -> Result<PlanReport> {
    let mut edits = Vec::new();
    for edit in &outcome.edits {
        let action = match (&edit.content, tree.files.get(&edit.path).is_some()) {
            (FileContent::Removed, _) => "delete",
            (FileContent::Plain(_) | FileContent::Sealed(_), true) => "modify",
            (FileContent::Plain(_) | FileContent::Sealed(_), false) => "create",
        };
        edits.push(EditReport {
            path: edit.path.to_string(),
            action,
            diff: preview::diff_file(tree, edit).map_err(unread)?,
        });
    }
    let mut refusals = report::refusals(tree, outcome)?;
    refusals.extend(question.refused);
    let mut left_out = question.left_out;
    let decisions = outcome.decisions.iter();
    left_out.extend(decisions.filter_map(|one| owned_by_another(one, &question.types)));
    let facts = match &outcome.folder {
        manifests::FolderVerdict::Accepted(facts) => facts.clone(),
        manifests::FolderVerdict::Refused(_) => manifests::plan::FolderFacts::default(),
    };
    let mut diagnostics = diagnostics(&facts);
    if question.without_managers > 0 {
        diagnostics.push(format!(
            "{} object(s) came without managedFields, so a chosen port or address is taken for an allocated one, and \
             an autoscaler's replicas for a person's; use kubectl get --show-managed-fields",
            question.without_managers
        ));
    }
    Ok(PlanReport {
        folder: FolderReport {
            path: question.policy.folder.to_string(),
            accepted: outcome.folder.is_accepted(),
            issues: report::issues(tree, outcome)?,
            documents: facts.documents,
            files: facts.files,
            layout: LayoutReport::of(&outcome.layout),
        },
        edits,
        refusals,
        retained: report::retained(outcome),
        left_out,
        decisions: outcome.decisions.iter().map(decision).collect(),
        counts: outcome.counts(),
        diagnostics,
    })
}

/// Says what a folder holds that is never touched.
pub(super) fn diagnostics(facts: &manifests::plan::FolderFacts) -> Vec<String> {
    [
        (
            facts.unknown_kinds,
            "documents of a kind that is not known; they are never touched (give --crds to have them joined)",
        ),
        (
            facts.without_namespace,
            "documents without a namespace; nobody says which object they are, so they are never touched",
        ),
        (
            facts.sealed_identities,
            "documents whose kind, name or namespace is encrypted; nobody can tell which object they are, so they are never touched (encrypt data and stringData only)",
        ),
    ]
    .into_iter()
    .filter(|(count, _)| *count > 0)
    .map(|(count, text)| format!("{count} {text}"))
    .collect()
}

/// Reports an object that another applier owns.
fn owned_by_another(one: &manifests::plan::ObjectDecision, types: &Types) -> Option<LeftOutReport> {
    let Decision::LeftOut { owner } = &one.decision else {
        return None;
    };
    let owner = match owner {
        ApplierOwner::Flux { namespace, name } => format!("Kustomization/{namespace}/{name}"),
        // What follows the name says which object is tracked.
        ApplierOwner::ArgoCd { tracking_id } => {
            let name = tracking_id.split(':').next().unwrap_or_default();
            format!("Application {name}")
        }
    };
    let kind = types.kind(&one.id.type_id);
    Some(LeftOutReport {
        object: Some(ObjectReport::of(&one.id)),
        kind: kind.map_or_else(|| one.id.type_id.to_string(), str::to_owned),
        name: one.id.name.to_string(),
        reason: format!("{owner} applies it"),
    })
}

fn decision(one: &manifests::plan::ObjectDecision) -> DecisionReport {
    let (decision, file, placement) = match &one.decision {
        Decision::NoChange => ("no-change", None, None),
        Decision::Edited { path } => ("edited", Some(path), None),
        Decision::Created { path, source } => ("created", Some(path), Some(source.as_str())),
        Decision::Removed { path } => ("removed", Some(path), None),
        Decision::Retained { path, .. } => ("retained", Some(path), None),
        Decision::LeftOut { .. } => ("left-out", None, None),
        Decision::Refused(_) => ("refused", None, None),
    };
    DecisionReport {
        object: ObjectReport::of(&one.id),
        decision,
        file: file.map(ToString::to_string),
        placement,
    }
}

fn answer(report: &PlanReport, output: PlanOutput) -> Result<(), Problem> {
    if output == PlanOutput::Json {
        let mut text = serde_json::to_string_pretty(report).context("cannot print the answer")?;
        text.push('\n');
        return print(&text);
    }
    for issue in &report.folder.issues {
        issue.lines().iter().for_each(|line| complain(line));
    }
    for refusal in &report.refusals {
        refusal.lines().iter().for_each(|line| complain(line));
    }
    for kept in &report.retained {
        complain(&kept.line());
    }
    for left_out in &report.left_out {
        complain(&format!(
            "left out: {} {}: {}",
            left_out.kind, left_out.name, left_out.reason
        ));
    }
    for diagnostic in &report.diagnostics {
        complain(&format!("note: {diagnostic}"));
    }
    let diff: String = report.edits.iter().map(|edit| edit.diff.as_str()).collect();
    print(&diff)
}

/// Writes the files one after the other. Where one fails, the error says which ones are written.
fn write_all(root: &Path, edits: &[FileEdit]) -> Result<()> {
    for (index, edit) in edits.iter().enumerate() {
        write(root, edit).with_context(|| {
            let [done, left] = [&edits[..index], &edits[index + 1..]].map(|edits| {
                let paths = edits.iter().map(|edit| edit.path.as_str());
                paths.collect::<Vec<_>>().join(", ")
            });
            match (done.is_empty(), left.is_empty()) {
                (true, true) => "nothing is written".to_owned(),
                (true, false) => format!("nothing is written; also left to write: {left}"),
                (false, true) => format!("written already: {done}"),
                (false, false) => format!("written already: {done}; also left to write: {left}"),
            }
        })?;
    }
    Ok(())
}

/// Writes one file so that a reader sees the old content or the new one, and never a part of it.
fn write(root: &Path, edit: &FileEdit) -> Result<()> {
    let path = root.join(edit.path.as_str());
    let written = match &edit.content {
        FileContent::Removed => {
            fs::remove_file(&path).with_context(|| format!("cannot remove {}", path.display()))?;
            remove_empty_parents(root, &path);
            return Ok(());
        }
        FileContent::Plain(bytes) => replace(&path, bytes),
        FileContent::Sealed(bytes) => replace(&path, bytes.as_bytes()),
    };
    written.with_context(|| format!("cannot write {}", path.display()))
}

fn replace(path: &Path, bytes: &[u8]) -> Result<()> {
    let parent = path.parent().context("the path has no folder")?;
    fs::create_dir_all(parent)?;
    // A name of its own, because the one of the file may be as long as a name can be.
    let beside = parent.join(format!(".gitops-reverser.{}.part", std::process::id()));
    let written = (|| -> Result<()> {
        let mut file = fs::OpenOptions::new()
            .write(true)
            .create_new(true)
            .open(&beside)?;
        file.write_all(bytes)?;
        if let Ok(metadata) = fs::symlink_metadata(path) {
            file.set_permissions(metadata.permissions())?;
        }
        file.sync_all()?;
        fs::rename(&beside, path)?;
        Ok(())
    })();
    if written.is_err() {
        drop(fs::remove_file(&beside));
    }
    written
}

/// Git has no folder without a file, so none is left behind.
fn remove_empty_parents(root: &Path, path: &Path) {
    let mut parent = path.parent();
    while let Some(folder) = parent.filter(|folder| *folder != root) {
        if fs::remove_dir(folder).is_err() {
            return;
        }
        parent = folder.parent();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_write_that_fails_tells_what_is_written_already() {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join("file"), "").unwrap();
        let edits = ["a.yaml", "b/c.yaml", "file/d.yaml", "e.yaml"].map(|path| FileEdit {
            path: model::RepoPath::new(path).unwrap(),
            content: FileContent::Plain(b"a: 1\n".to_vec()),
            held_secret: false,
        });
        let error = write_all(dir.path(), &edits).unwrap_err();
        let told = format!("{error:#}");
        assert!(
            told.starts_with(
                "written already: a.yaml, b/c.yaml; also left to write: e.yaml: cannot write "
            ),
            "{told}"
        );
        assert!(dir.path().join("b/c.yaml").exists());
        assert!(!dir.path().join("e.yaml").exists());
    }
}
