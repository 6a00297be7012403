//! `undo` and `repeat`: edit an object from the record of an earlier edit, as the user. The operator only sees an edit.
//!
//! `fix` chooses the edits, `obstacle` and `gap` check their records, `change` works out the new object, `overrides`
//! has it follow a base that has moved on, and `in_git` checks that Git would follow.

mod change;
mod fix;
mod gap;
mod in_git;
mod obstacle;
mod overrides;

use std::time::{Duration, Instant};

use anyhow::anyhow;
use clap::Args;
use crds::views::{GitChange, GitOverride};
use kube::api::{GetParams, Patch, PatchParams};
use model::{Namespace, ObjectName, ServedType};
use serde_json::Value;

pub(crate) use self::change::Action;
use self::change::Step;
use self::fix::Choice;
pub(crate) use self::gap::Gap;
use self::obstacle::{Names, Obstacle};
use self::overrides::Overrides;
use crate::cluster::{Cluster, KubeconfigFlags, Rejection, collection};
use crate::pause::{one_object, served_type};
use crate::{Exit, Problem, complain, print, prompt, views};

/// Every target takes a manager of kubectl for an editor.
const FIELD_MANAGER: &str = "kubectl-reverser";
/// How long a pending edit gets for the plan that checks its values. That is longer than the usual commit window.
const PLAN_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// A rollout changes the status of its object several times a second.
const MAX_ATTEMPTS: usize = 10;

const CODES: &str = "A fix is your edits of the object in one commit, or in the open commit window. An edit without a
commit belongs to the fix of your edit next to it, unless you have edited nothing for 15 seconds.

Exit codes:
  0  the object is changed, or needs no change
  1  failed
  2  invalid input or kubeconfig
  3  nothing is changed: no such edit is known, a value is not recorded, the field has changed since,
     its old value would become an override, the fix to undo is reverted and still on its way or only in Git,
     or the fix to repeat is still live and not committed
  4  nothing is changed, because you have not confirmed it";

/// Arguments of `undo`.
#[derive(Debug, Clone, Args)]
#[command(after_help = CODES)]
pub struct Arguments {
    /// The object, as TYPE/NAME or TYPE NAME.
    #[arg(value_name = "OBJECT", required = true, num_args = 1..=2)]
    object: Vec<String>,
    /// The object's edits in this commit, by anybody, instead of your last fix.
    #[arg(long, value_name = "ID", value_parser = commit)]
    commit: Option<String>,
    /// Only your last edit of the object, instead of the whole fix.
    #[arg(long, conflicts_with = "commit")]
    last: bool,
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

/// The recent changes of a namespace, oldest first.
struct History {
    of_object: Vec<GitChange>,
    of_others: Vec<GitChange>,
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
    let user = match arguments.commit {
        Some(_) => String::new(),
        None => cluster
            .username()
            .map_err(|error| anyhow!("cannot find out who you are: {error}; pass --commit"))?,
    };
    let choice = match &arguments.commit {
        Some(commit) => Choice::InCommit(commit),
        None if arguments.last => Choice::LastOf(&user),
        None => Choice::FixOf(&user),
    };
    let History {
        of_object,
        of_others,
    } = match source.usable_history(choice, action)? {
        Ok(history) => history,
        Err(reason) => return Ok(stop(&reason)),
    };
    let edits = fix::choose(&of_object, &of_others, choice, action);
    for line in fix::omissions(&edits, choice, &of_object, &of_others) {
        complain(&line.replace(char::is_control, " "));
    }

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
    // The records say nothing about what Git has for another object.
    let disagreement = |live: &Value, steps: &[Step]| {
        in_git::disagreement(action, &edits, &of_object, live, steps).filter(|_| is_in_place)
    };
    destination.change(action, &edits, arguments.yes, disagreement)
}

fn stop(reason: &str) -> Exit {
    complain(&format!("nothing is changed: {reason}").replace(char::is_control, " "));
    Exit::Refused
}

impl Object<'_> {
    fn operand(&self) -> String {
        format!("{}/{}", self.served.kind.to_lowercase(), self.name)
    }

    /// Returns the history once the chosen edits can be used, or why they cannot.
    fn usable_history(
        &self,
        choice: Choice<'_>,
        action: Action,
    ) -> Result<Result<History, String>, Problem> {
        let operand = self.operand();
        let names = Names {
            operand: &operand,
            namespace: self.namespace.as_str(),
        };
        let (started, mut has_explained) = (Instant::now(), false);
        // An edit needs a moment to be listed, and the one before it must not be taken for it.
        std::thread::sleep(POLL_INTERVAL * 2);
        loop {
            let mut history = self.history()?;
            let (own, others) = (&mut history.of_object, &history.of_others);
            fix::skip_intermediate_values(own, others, choice, action);
            match Obstacle::of(
                &history.of_object,
                &history.of_others,
                choice,
                action,
                &names,
            ) {
                None => return Ok(Ok(history)),
                Some(obstacle) if obstacle.awaits_plan && started.elapsed() < PLAN_TIMEOUT => {}
                Some(obstacle) => return Ok(Err(obstacle.message)),
            }
            if !std::mem::replace(&mut has_explained, true) {
                complain(
                    "Waiting until the edit is checked for secrets, at the end of its commit window.",
                );
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    }

    fn history(&self) -> Result<History, Problem> {
        let namespace = self.namespace;
        let place = if self.served.namespaced {
            namespace.as_str()
        } else {
            ""
        };
        let mut changes: Vec<GitChange> = views::about(self.cluster, "gitchanges", place)
            .map_err(|error| views::unanswered(self.cluster, &error, Some(namespace.as_str())))?;
        changes.sort_by_key(|it| it.spec.resource_version.parse::<u64>().ok());

        let group = |version: &str| version.rsplit_once('/').unwrap_or_default().0.to_owned();
        let (mut of_object, of_others): (Vec<_>, Vec<_>) =
            changes.into_iter().partition(|change| {
                change.spec.object.as_ref().is_some_and(|it| {
                    (&it.kind, it.name.as_str()) == (&self.served.kind, self.name.as_str())
                        && group(&it.api_version) == *self.served.type_id.group
                })
            });
        // A mirror of the same object records no values.
        if of_object.iter().any(|it| it.status.result.is_some()) {
            of_object.retain(|it| it.status.result.is_some());
        }
        Ok(History {
            of_object,
            of_others,
        })
    }

    /// Returns the overrides of its namespace. A role may lack the right to read them.
    fn overrides(&self) -> Result<Vec<GitOverride>, Problem> {
        let place = if self.served.namespaced {
            self.namespace.as_str()
        } else {
            ""
        };
        match views::about(self.cluster, "gitoverrides", place) {
            Err(error) if matches!(error.downcast_ref(), Some(Rejection(it)) if it.code == 403) => {
                complain(
                    "You may not list gitoverrides, so it is not checked whether Git has moved on below the fix.",
                );
                Ok(Vec::new())
            }
            all => Ok(all?),
        }
    }

    /// Shows the change, asks, and patches the version that it has read. `disagreement` says why Git would not follow
    /// these steps from a live object.
    fn change(
        &self,
        action: Action,
        edits: &[&GitChange],
        is_confirmed: bool,
        disagreement: impl Fn(&Value, &[Step]) -> Option<String>,
    ) -> Result<Exit, Problem> {
        let (operand, namespace) = (self.operand(), self.namespace);
        let (objects, name) = (collection(self.served, namespace), self.name.as_str());
        let send = |request: Result<_, _>| self.cluster.request(request?);
        let edits = Vec::from_iter(edits.iter().map(|it| &it.spec));

        let overrides = match action {
            Action::Undo => self.overrides()?,
            Action::Repeat => Vec::new(),
        };

        let mut shown = None;
        for _ in 0..MAX_ATTEMPTS {
            let live = send(objects.get(name, &GetParams::default()))
                .map_err(|error| error.context(format!("cannot read {operand} in {namespace}")))?;
            let mut wanted = live.clone();
            let mut steps = match change::apply(&mut wanted, &edits, action) {
                Ok(steps) => steps,
                Err(reason) => return Ok(stop(&format!("{reason}; use kubectl edit"))),
            };
            if let Some(reason) = disagreement(&live, &steps) {
                return Ok(stop(&reason));
            }
            let notes =
                match Overrides::of(overrides.clone(), &live).follow_git(&mut wanted, &mut steps) {
                    Ok(notes) => notes,
                    Err(reason) => return Ok(stop(&reason)),
                };
            if steps.is_empty() {
                return print(&format!("{operand} unchanged\n")).map(|()| Exit::Fine);
            }
            if shown.as_ref().is_some_and(|it| *it != steps) {
                return Ok(stop("somebody has changed those fields meanwhile"));
            }
            if shown.is_none() {
                for note in notes {
                    complain(&note.replace(char::is_control, " "));
                }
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
