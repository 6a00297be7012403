//! Finds the smallest change that resolves a refusal, by trying candidates in order.
//!
//! Only [`Fixes::file`] and [`Fixes::setting`] make a [`Fix`], and both run the trial first.

use std::sync::Arc;

use model::{
    Actor, DesiredObject, IssueKind, ReadError, Refusal, RefusalCode, RefusalScope, RepoPath,
    Sensitivity,
};

use super::super::desired_changes::DesiredChange;
use super::super::intent::Intent;
use super::super::outcome::{FileContent, FileEdit};
use super::super::texts::Texts;
use super::rewrite::{Candidate, candidates};
use super::trial::{Goal, Proposal, Trial};
use super::{Case, Change, Fix, PlanContext};
use crate::folder::{AcceptedFolder, Document};
use crate::placement::{Template, TypeKey};
use model::ignore;

/// Paths that are each free for one object of a type, the plainest first.
const TEMPLATES: [&str; 2] = [
    "{namespace}/{group}/{resource}/{name}{sensitiveSuffix}",
    "{namespace}/{group}/{resource}-{name}{sensitiveSuffix}",
];

const SERIALIZE_NAMESPACE: &str = "spec.serializeNamespace";

/// The maximum number of refusals to find fixes for, since each costs a plan.
const MOST: usize = 20;

/// Finds fixes for the refusals of one plan.
pub(super) struct Fixes<'a> {
    asked: usize,
    ground: PlanContext<'a>,
    trial: Option<Trial<'a>>,
    texts: Texts<'a>,
}

impl<'a> Fixes<'a> {
    pub(super) fn new(ground: PlanContext<'a>) -> Self {
        Self {
            asked: 0,
            ground,
            trial: None,
            texts: Texts::new(ground.tree),
        }
    }

    /// The folder is copied for the first trial, because most plans have none.
    fn passes(&mut self, proposal: &Proposal<'_>, goal: Goal<'_>) -> Result<bool, ReadError> {
        let trial = self.trial.get_or_insert_with(|| Trial::new(self.ground));
        trial.passes(proposal, goal)
    }

    /// Offers new text for a file, or its removal, if that passes the trial.
    fn file(
        &mut self,
        goal: Goal<'_>,
        path: &RepoPath,
        action: String,
        text: Option<String>,
    ) -> Result<Option<Fix>, ReadError> {
        if !self.passes(&Proposal::File(path, text.as_deref()), goal)? {
            return Ok(None);
        }
        let edit = FileEdit {
            path: path.clone(),
            content: text.map_or(FileContent::Removed, |it| FileContent::Plain(it.into())),
            held_secret: self.ground.folder.holds_secret(path),
        };
        let change = Change::File(edit);
        Ok(Some(Fix { action, change }))
    }

    /// Offers a setting, if the proposal that represents it passes the trial.
    fn setting(
        &mut self,
        intent: &Intent,
        proposal: &Proposal<'_>,
        action: String,
        (name, value): (&str, Option<&str>),
    ) -> Result<Option<Fix>, ReadError> {
        let change = Change::Setting {
            name: name.to_owned(),
            value: value.map(str::to_owned),
        };
        let passes = self.passes(proposal, Goal::Written(intent))?;
        Ok(passes.then_some(Fix { action, change }))
    }

    /// Offers the first text of a file with which the object is written.
    fn first_of(
        &mut self,
        case: &Case<'_>,
        path: &RepoPath,
        candidates: impl IntoIterator<Item = Candidate>,
    ) -> Result<Option<Fix>, ReadError> {
        let intent = intent(case);
        for Candidate { action, text } in candidates {
            if let Some(fix) = self.file(Goal::Written(&intent), path, action, Some(text))? {
                return Ok(Some(fix));
            }
        }
        Ok(None)
    }

    /// Counts a refusal, and returns whether it is among those that get a fix.
    fn has_budget(&mut self) -> bool {
        self.asked += 1;
        self.asked <= MOST
    }

    /// Returns the text of a file.
    pub(super) fn text_of(&mut self, path: &RepoPath) -> Result<Option<String>, ReadError> {
        Ok(self.texts.open(path)?.text.clone())
    }

    /// Offers new text for a file that an object is built from.
    pub(super) fn of_input(
        &mut self,
        path: &RepoPath,
        text: String,
        intent: &Intent,
    ) -> Result<Option<Fix>, ReadError> {
        if !self.has_budget() {
            return Ok(None);
        }
        let action = format!("write the live value into {path}, which supplies it");
        self.file(Goal::Written(intent), path, action, Some(text))
    }

    /// Finds a fix for one object of an accepted folder.
    pub(super) fn of_object(
        &mut self,
        case: &Case<'_>,
        folder: AcceptedFolder<'_>,
    ) -> Result<Option<Fix>, ReadError> {
        if !self.has_budget() {
            return Ok(None);
        }
        if case.refusal.scope == RefusalScope::Placement {
            return self.template(case);
        }
        if case.refusal.issue == Some(IssueKind::DuplicateIdentity) {
            return self.omit_namespace(case, folder);
        }
        match (case.refusal.code, case.document) {
            (
                RefusalCode::RenderDoesNotMatchLive | RefusalCode::WriteBoundaryRefused,
                Some(document),
            ) => self.first_of(case, &document.path, candidates(case)),
            (RefusalCode::IgnoreShadowsManagedPath, _) => self.unhide(case, folder),
            (RefusalCode::MultipleSourceNamespaces, _) => self.include_namespace(case),
            (RefusalCode::EncryptionNotConfigured, _) => self.encryption(case),
            _ => Ok(None),
        }
    }

    /// Offers `serializeNamespace: false` for an object whose document has no namespace.
    fn omit_namespace(
        &mut self,
        case: &Case<'_>,
        folder: AcceptedFolder<'_>,
    ) -> Result<Option<Fix>, ReadError> {
        let DesiredChange::Upsert(object) = case.wish else {
            return Ok(None);
        };
        let Some((_, true)) = folder.unresolved(case.id, &object.served().kind) else {
            return Ok(None);
        };
        let mut policy = self.ground.policy.clone();
        policy.serialize_namespace = Some(false);
        let action = format!("set {SERIALIZE_NAMESPACE} to false");
        let setting = (SERIALIZE_NAMESPACE, Some("false"));
        self.setting(&intent(case), &Proposal::Policy(&policy), action, setting)
    }

    /// Offers to unset `serializeNamespace` for a folder that is fed from several namespaces.
    fn include_namespace(&mut self, case: &Case<'_>) -> Result<Option<Fix>, ReadError> {
        let mut policy = self.ground.policy.clone();
        policy.serialize_namespace = None;
        let action =
            format!("unset {SERIALIZE_NAMESPACE}, so that each document includes its namespace");
        let setting = (SERIALIZE_NAMESPACE, None);
        self.setting(&intent(case), &Proposal::Policy(&policy), action, setting)
    }

    /// Re-includes one path, or removes the pattern that ignores it.
    fn unhide(
        &mut self,
        case: &Case<'_>,
        folder: AcceptedFolder<'_>,
    ) -> Result<Option<Fix>, ReadError> {
        let Some(at) = &case.refusal.at else {
            return Ok(None);
        };
        let found = (
            folder.shadow(&at.path),
            self.ground.policy.folder.strip(&at.path),
        );
        let (Some(shadow), Some(below)) = found else {
            return Ok(None);
        };
        let Ok(rules) = RepoPath::new(shadow.rules) else {
            return Ok(None);
        };
        let text = self.text_of(&rules)?.unwrap_or_default();
        let line = format!("!{}", ignore::pattern_of(below));
        let more = Candidate {
            action: format!("add the line {line} to {rules}"),
            text: with_line(&text, &line),
        };
        let less = Candidate {
            action: format!("remove line {} from {rules}", shadow.line),
            text: without_line(&text, shadow.line),
        };
        self.first_of(case, &rules, [more, less])
    }

    /// Declares the type sensitive, or turns encryption on.
    fn encryption(&mut self, case: &Case<'_>) -> Result<Option<Fix>, ReadError> {
        let DesiredChange::Upsert(object) = case.wish else {
            return Ok(None);
        };
        if !object.is_sensitive() {
            let (name, resource) = ("--additional-sensitive-resources", resource(object));
            let Ok(sensitivity) = Sensitivity::parse([resource.as_str()]) else {
                return Ok(None);
            };
            let mut sensitive = model::Edit::clone(object);
            sensitive.classify(&sensitivity);
            let intent = Intent::Upsert(Arc::new(sensitive));
            let action = format!("declare {resource} sensitive with {name}");
            let setting = (name, Some(resource.as_str()));
            return self.setting(&intent, &Proposal::Encryption, action, setting);
        }
        // Why an encrypted document cannot be written is reported by the refusal; no setting of the target helps.
        if self.ground.encryption.is_some() {
            return Ok(None);
        }
        let action = "name the age recipients in spec.encryption.age.recipients of the target, and turn encryption on";
        let setting = ("spec.encryption.age.enabled", Some("true"));
        self.setting(&intent(case), &Proposal::Encryption, action.into(), setting)
    }

    /// Gives the type a template of its own.
    fn template(&mut self, case: &Case<'_>) -> Result<Option<Fix>, ReadError> {
        let DesiredChange::Upsert(object) = case.wish else {
            return Ok(None);
        };
        let key = TypeKey::of(object.served());
        let name = format!("spec.placement.byType[{key}]");
        for text in TEMPLATES {
            let Ok(template) = Template::parse(text) else {
                continue;
            };
            let mut policy = self.ground.policy.clone();
            policy.placement = policy.placement.with_template(key.clone(), template);
            let action = format!("set {name} to {text}");
            let proposal = Proposal::Policy(&policy);
            if let Some(fix) =
                self.setting(&intent(case), &proposal, action, (&name, Some(text)))?
            {
                return Ok(Some(fix));
            }
        }
        Ok(None)
    }

    /// Finds a fix for one of the issues of a folder.
    pub(super) fn of_issue(
        &mut self,
        issue: &Refusal,
        all: &[Refusal],
    ) -> Result<Option<Fix>, ReadError> {
        let (Some(kind), Some(at)) = (issue.issue, &issue.at) else {
            return Ok(None);
        };
        if !self.has_budget() || issue.actor != Actor::Author {
            return Ok(None);
        }
        let goal = Goal::Resolved { issue, all };
        match (kind, at.line) {
            (IssueKind::NonKrmYaml | IssueKind::InvalidYaml, _) => self.ignore(goal, &at.path),
            (IssueKind::DuplicateIdentity, Some(line)) => self.remove(goal, &at.path, line),
            (IssueKind::IgnoreShadowsManaged, Some(line)) => {
                let text = without_line(&self.text_of(&at.path)?.unwrap_or_default(), line);
                let action = format!("remove line {line} from {}", at.path);
                self.file(goal, &at.path, action, Some(text))
            }
            _ => Ok(None),
        }
    }

    fn ignore(&mut self, goal: Goal<'_>, path: &RepoPath) -> Result<Option<Fix>, ReadError> {
        if self.ground.folder.may_hold_objects(path) {
            return Ok(None);
        }
        let folder = &self.ground.policy.folder;
        let (Some(below), Ok(rules)) = (folder.strip(path), folder.join(".gittargetignore")) else {
            return Ok(None);
        };
        let line = ignore::pattern_of(below);
        let text = with_line(&self.text_of(&rules)?.unwrap_or_default(), &line);
        let action = format!("add the line {line} to {rules}");
        self.file(goal, &rules, action, Some(text))
    }

    /// Removes the document whose name is in a line.
    fn remove(
        &mut self,
        goal: Goal<'_>,
        path: &RepoPath,
        line: u32,
    ) -> Result<Option<Fix>, ReadError> {
        let of_file = |document: &&Document| document.path == *path;
        let documents: Vec<&Document> = self.ground.folder.documents().filter(of_file).collect();
        let Some(document) = documents.iter().find(|one| one.name_line == line) else {
            return Ok(None);
        };
        // Of two documents that differ, only their author knows which one is right.
        // The first of equal ones stays, also if every suggested fix is applied.
        let has_copy = self
            .ground
            .folder
            .documents()
            .any(|it| it.digest == document.digest && (&it.path, it.name_line) < (path, line));
        if document.item.is_some() || !has_copy {
            return Ok(None);
        }
        if documents.len() == 1 && !self.ground.folder.holds_unnamed(path) {
            return self.file(goal, path, format!("remove {path}"), None);
        }
        let text = self.text_of(path)?.unwrap_or_default();
        let Ok(text) = yaml::remove(&text, &[document.index]) else {
            return Ok(None);
        };
        let action = format!("remove the document in line {} of {path}", document.line);
        self.file(goal, path, action, Some(text))
    }
}

/// Returns the batch's intent for one object.
fn intent(case: &Case<'_>) -> Intent {
    match case.wish {
        DesiredChange::Upsert(object) => Intent::Upsert(object.clone()),
        DesiredChange::Remove(_) => Intent::Remove {
            id: case.id.clone(),
        },
    }
}

fn resource(object: &DesiredObject) -> String {
    let id = &object.served().type_id;
    if id.group.is_empty() {
        id.resource.to_string()
    } else {
        format!("{}/{}", id.group, id.resource)
    }
}

/// Adds a line to a string.
fn with_line(text: &str, line: &str) -> String {
    let is_open = !text.is_empty() && !text.ends_with('\n');
    format!("{text}{}{line}\n", if is_open { "\n" } else { "" })
}

/// Takes a line (1-based), out of a string.
fn without_line(text: &str, line: u32) -> String {
    let lines = (1..).zip(text.split_inclusive('\n'));
    lines
        .filter(|(number, _)| *number != line)
        .map(|(_, line)| line)
        .collect()
}
