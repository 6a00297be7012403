//! `undo` and `repeat`: edit an object from the record of an earlier edit, as the user. The operator only sees an edit.
//!
//! `record` chooses the edits, and `change` works out the new object.

mod change;
mod record;

use std::time::{Duration, Instant};

use anyhow::anyhow;
use clap::Args;
use crds::views::GitChange;
use crds::views::change::State;
use kube::api::{GetParams, Patch, PatchParams, PostParams, Request};
use model::{Namespace, ObjectName, ServedType};
use serde_json::{Value, json};

pub(crate) use self::change::Action;
use self::record::Choice;
use crate::cluster::{Cluster, KubeconfigFlags, Rejection, collection};
use crate::pause::{one_object, served_type};
use crate::result::Whereabouts as _;
use crate::{Exit, Problem, complain, print, prompt, views};

/// Every target takes a manager of kubectl for an editor.
const FIELD_MANAGER: &str = "kubectl-reverser";
/// How long a pending edit gets for the plan that checks its values. That is longer than the usual commit window.
const PLAN_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// A rollout changes the status of its object several times a second.
const MAX_ATTEMPTS: usize = 10;

const CODES: &str = "Exit codes:
  0  the object is changed, or needs no change
  1  failed
  2  invalid input or kubeconfig
  3  nothing is changed: no such edit is known, a value is not recorded, the field has changed since,
     the edit to undo is rolled back and only in Git,
     or the edit to repeat has yielded to a commit that is not deployed yet
  4  nothing is changed, because you have not confirmed it";

/// Arguments of `undo`.
#[derive(Debug, Clone, Args)]
#[command(after_help = CODES)]
pub struct Arguments {
    /// The object, as TYPE/NAME or TYPE NAME.
    #[arg(value_name = "OBJECT", required = true, num_args = 1..=2)]
    object: Vec<String>,
    /// The object's edits in this commit, by anybody, instead of your last one.
    #[arg(long, value_name = "ID", value_parser = commit)]
    commit: Option<String>,
    /// Do not ask.
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    access: KubeconfigFlags,
    /// The namespace. Defaults to that of the context.
    #[arg(short, long, value_name = "NAME", value_parser = |name: &str| Namespace::new(name))]
    namespace: Option<Namespace>,
}

/// Arguments of `repeat`.
#[derive(Debug, Clone, Args)]
#[command(after_help = CODES)]
#[group(id = "repeat")]
pub struct Repeat {
    #[command(flatten)]
    edit: Arguments,
    /// Make the edit in the cluster of this kubeconfig context.
    #[arg(long, value_name = "NAME")]
    to_context: Option<String>,
    /// Make the edit in this namespace.
    #[arg(long, value_name = "NAME", value_parser = |name: &str| Namespace::new(name))]
    to_namespace: Option<Namespace>,
}

fn commit(text: &str) -> Result<String, &'static str> {
    match text.len() >= 4 && text.bytes().all(|it| it.is_ascii_hexdigit()) {
        true => Ok(text.to_lowercase()),
        false => Err("expected at least four digits of a commit id, as status prints it"),
    }
}

/// An object in a cluster.
#[derive(Clone, Copy)]
struct Object<'a> {
    cluster: &'a Cluster,
    served: &'a ServedType,
    namespace: &'a Namespace,
    name: &'a ObjectName,
}

pub(crate) fn undo(arguments: &Arguments) -> Result<Exit, Problem> {
    run(Action::Undo, arguments, (None, None))
}

pub(crate) fn repeat(arguments: &Repeat) -> Result<Exit, Problem> {
    let destination = (
        arguments.to_context.as_ref(),
        arguments.to_namespace.as_ref(),
    );
    run(Action::Repeat, &arguments.edit, destination)
}

fn run(
    action: Action,
    arguments: &Arguments,
    (to_context, to_namespace): (Option<&String>, Option<&Namespace>),
) -> Result<Exit, Problem> {
    let (type_name, name) = one_object(&arguments.object)?;
    let cluster = arguments.access.connect(Default::default())?;
    let mut served = served_type(&cluster, type_name)?;
    let namespace = arguments
        .namespace
        .as_ref()
        .unwrap_or(&cluster.default_namespace);
    let source = Object {
        cluster: &cluster,
        served: &served,
        namespace,
        name: &name,
    };
    let edits = match source.edits(action, arguments.commit.as_deref())? {
        Ok(edits) => edits,
        Err(reason) => return Ok(stop(&reason)),
    };

    // The paths are those of the version that the operator watches.
    if let Some(object) = edits.first().and_then(|it| it.spec.object.as_ref()) {
        let version = object.api_version.rsplit('/').next();
        version.unwrap_or_default().clone_into(&mut served.version);
    }
    let other = to_context.map(|context| KubeconfigFlags {
        context: Some(context.clone()),
        ..arguments.access.clone()
    });
    let other = other.map(|it| it.connect(Default::default())).transpose()?;
    let destination = Object {
        cluster: other.as_ref().unwrap_or(&cluster),
        served: &served,
        namespace: to_namespace.unwrap_or(namespace),
        name: &name,
    };
    let is_in_place =
        destination.cluster.server == cluster.server && destination.namespace == namespace;
    let if_unchanged = match action {
        Action::Repeat => record::why_not_repeatable(&edits).filter(|_| is_in_place),
        Action::Undo => edits
            .iter()
            .find_map(|edit| edit.status.advice_after_rollback()),
    };
    destination.change(action, &edits, arguments.yes, if_unchanged.as_deref())
}

fn stop(reason: &str) -> Exit {
    complain(&format!("nothing is changed: {reason}").replace(char::is_control, " "));
    Exit::Refused
}

impl Object<'_> {
    fn operand(&self) -> String {
        format!("{}/{}", self.served.kind.to_lowercase(), self.name)
    }

    /// Returns the chosen edits, oldest first, or why they cannot be used.
    fn edits(
        &self,
        action: Action,
        commit: Option<&str>,
    ) -> Result<Result<Vec<GitChange>, String>, Problem> {
        let user = match commit {
            Some(_) => String::new(),
            None => self.username()?,
        };
        let choice = commit.map_or(Choice::LastOf(&user), Choice::InCommit);
        let (started, mut has_explained) = (Instant::now(), false);
        // An edit needs a moment to be listed, and the one before it must not be taken for it.
        std::thread::sleep(POLL_INTERVAL * 2);
        loop {
            let changes = self.changes()?;
            let chosen = record::choose(&changes, &choice, action);
            let obstacle = self.obstacle(&chosen, action, commit.is_some());
            let is_pending = |it: &&GitChange| {
                it.status.state == State::Pending
                    && !it.status.waits_for_failed_release()
                    && it.spec.operation == "Update"
            };
            match obstacle {
                None => return Ok(Ok(chosen.into_iter().cloned().collect())),
                Some(_) if chosen.iter().any(is_pending) && started.elapsed() < PLAN_TIMEOUT => {}
                Some(obstacle) => return Ok(Err(obstacle)),
            }
            if !std::mem::replace(&mut has_explained, true) {
                complain(
                    "Waiting until the edit is checked for secrets, at the end of its commit window.",
                );
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    }

    fn obstacle(&self, edits: &[&GitChange], action: Action, has_commit: bool) -> Option<String> {
        let (operand, namespace) = (self.operand(), self.namespace);
        let status = format!(
            "{} status {operand} -n {namespace}",
            crate::commands::own_name()
        );
        if edits.is_empty() {
            return Some(match has_commit {
                true => format!("no recent edit of {operand} is in that commit; see {status}"),
                false => format!(
                    "no edit of {operand} is known to be your last; for another, pass --commit from {status}"
                ),
            });
        }
        edits.iter().find_map(|edit| match (edit.spec.operation.as_str(), action) {
            ("Create", Action::Undo) => Some(format!(
                "the edit has created the object; to delete it, run kubectl delete {operand} -n {namespace}"
            )),
            ("Create", Action::Repeat) => {
                Some("the edit has created the object, whose content is not recorded; apply its manifest".to_owned())
            }
            ("Delete", Action::Undo) => Some(match &edit.status.commit {
                Some(commit) => format!("the edit has deleted the object; in a clone, run git revert {commit:.7}"),
                None => "the edit has deleted the object, and Git has no commit of that".to_owned(),
            }),
            ("Delete", Action::Repeat) => {
                Some(format!("the edit has deleted the object; use kubectl delete {operand}"))
            }
            _ => change::gap_in(&edit.spec, action).map(|gap| match edit.status.waits_for_failed_release() {
                true => "its values are not recorded while it waits for a failed release; use kubectl edit".to_owned(),
                false => format!("{gap}; use kubectl edit"),
            }),
        })
    }

    /// Returns the object's recent changes, oldest first.
    fn changes(&self) -> Result<Vec<GitChange>, Problem> {
        let namespace = self.namespace;
        let place = if self.served.namespaced {
            namespace.as_str()
        } else {
            ""
        };
        let mut changes: Vec<GitChange> = views::about(self.cluster, "gitchanges", place)
            .map_err(|error| views::unanswered(&error, &format!("namespace {namespace}")))?;
        let group = |version: &str| version.rsplit_once('/').unwrap_or_default().0.to_owned();
        changes.retain(|change| {
            change.spec.object.as_ref().is_some_and(|it| {
                (&it.kind, it.name.as_str()) == (&self.served.kind, self.name.as_str())
                    && group(&it.api_version) == *self.served.type_id.group
            })
        });
        // A mirror of the same object records no values.
        if changes.iter().any(|it| it.status.result.is_some()) {
            changes.retain(|it| it.status.result.is_some());
        }
        changes.sort_by_key(|it| it.spec.resource_version.parse::<u64>().ok());
        Ok(changes)
    }

    fn username(&self) -> Result<String, Problem> {
        let review = json!({"apiVersion": "authentication.k8s.io/v1", "kind": "SelfSubjectReview"});
        let request = Request::new("/apis/authentication.k8s.io/v1/selfsubjectreviews")
            .create(&PostParams::default(), review.to_string().into_bytes());
        let answer = self.cluster.request(request.map_err(anyhow::Error::new)?);
        let answer = answer
            .map_err(|error| anyhow!("cannot find out who you are: {error}; pass --commit"))?;
        let name = answer["status"]["userInfo"]["username"].as_str();
        Ok(name.unwrap_or_default().to_owned())
    }

    /// Shows the change, asks, and patches the version that it has read. `if_unchanged` says why it is a failure if
    /// there is nothing to change.
    fn change(
        &self,
        action: Action,
        edits: &[GitChange],
        is_confirmed: bool,
        if_unchanged: Option<&str>,
    ) -> Result<Exit, Problem> {
        let (operand, namespace) = (self.operand(), self.namespace);
        let (objects, name) = (collection(self.served, namespace), self.name.as_str());
        let send = |request: Result<_, _>| self.cluster.request(request?);
        let edits = Vec::from_iter(edits.iter().map(|it| &it.spec));

        let mut shown = None;
        for _ in 0..MAX_ATTEMPTS {
            let live = send(objects.get(name, &GetParams::default()))
                .map_err(|error| error.context(format!("cannot read {operand} in {namespace}")))?;
            let mut wanted = live.clone();
            let steps = match change::apply(&mut wanted, &edits, action) {
                Ok(steps) if steps.is_empty() => {
                    if let Some(reason) = if_unchanged {
                        return Ok(stop(reason));
                    }
                    return print(&format!("{operand} unchanged\n")).map(|()| Exit::Fine);
                }
                Ok(steps) if shown.as_ref().is_none_or(|it| *it == steps) => steps,
                Ok(_) => return Ok(stop("somebody has changed those fields meanwhile")),
                Err(reason) => return Ok(stop(&format!("{reason}; use kubectl edit"))),
            };
            if shown.is_none() {
                print(&change::preview(&steps))?;
                let question = format!(
                    "Change {operand} in {namespace} at {}? [y/N] ",
                    self.cluster.server
                );
                if !is_confirmed && !prompt::confirm(&question) {
                    complain("nothing is changed; answer yes, or pass --yes");
                    return Ok(Exit::Unconfirmed);
                }
            }
            shown = Some(steps);

            let mut patch = merge_patch(&live, &wanted);
            patch["metadata"]["resourceVersion"] = live["metadata"]["resourceVersion"].clone();
            let options = PatchParams {
                field_manager: Some(FIELD_MANAGER.to_owned()),
                ..PatchParams::default()
            };
            match send(objects.patch(name, &options, &Patch::Merge(patch))) {
                Ok(_) => return print(&format!("{operand} patched\n")).map(|()| Exit::Fine),
                Err(error) if matches!(error.downcast_ref(), Some(Rejection(it)) if it.code == 409) =>
                    {}
                Err(error) => return Err(error.into()),
            }
        }
        Err(anyhow!("{operand} keeps changing; run the command again").into())
    }
}

/// Returns the JSON merge patch from one object to another.
fn merge_patch(from: &Value, to: &Value) -> Value {
    let (Value::Object(from), Value::Object(to)) = (from, to) else {
        return to.clone();
    };
    let removed = from.keys().filter(|key| !to.contains_key(*key));
    let changed = to
        .iter()
        .filter(|(key, value)| from.get(*key) != Some(value));
    let changed = changed.map(|(key, value)| {
        let old = from.get(key).unwrap_or(&Value::Null);
        (key.clone(), merge_patch(old, value))
    });
    Value::Object(
        removed
            .map(|key| (key.clone(), Value::Null))
            .chain(changed)
            .collect(),
    )
}
