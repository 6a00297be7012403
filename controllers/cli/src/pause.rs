//! `pause` and `resume`: set and remove the label that keeps the changes of objects out of Git.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::anyhow;
use clap::Args;
use kube::api::{ListParams, Patch, PatchParams, Request};
use model::pause::{FIELD_MANAGER, LABEL};
use model::{ApplierOwner, Namespace, ObjectName, ResourceId, Selector, ServedType};
use serde_json::{Value, json};

use crate::cluster::{Cluster, KubeconfigFlags, collection, selector};
use crate::commands::own_name;
use crate::{Exit, Problem, complain, print};

const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// The category `all` of kubectl, without what controllers create.
const ALL: [&str; 6] = [
    "services",
    "daemonsets.apps",
    "deployments.apps",
    "statefulsets.apps",
    "horizontalpodautoscalers.autoscaling",
    "cronjobs.batch",
];

const CODES: &str = "Exit codes:
  0  done
  1  failed for some object; the others are done
  2  invalid input or kubeconfig";

/// Arguments of `pause` and `resume`.
#[derive(Debug, Clone, Args)]
#[command(after_help = CODES)]
pub struct Arguments {
    /// The objects, as TYPE/NAME... or TYPE NAME...; with --selector, TYPE[,TYPE...].
    #[arg(value_name = "OBJECT", required = true)]
    objects: Vec<String>,
    /// The objects with these labels, such as app=web,tier!=cache.
    #[arg(short = 'l', long, value_name = "SELECTOR", value_parser = selector)]
    selector: Option<Selector>,
    /// With pause, wait this long, such as 1h, and then resume them. If the command is ended earlier, they stay paused.
    #[arg(long = "for", value_name = "DURATION", value_parser = crate::save::timeout)]
    duration: Option<Duration>,
    #[command(flatten)]
    access: KubeconfigFlags,
    /// The namespace. Defaults to that of the context.
    #[arg(short, long, value_name = "NAME", value_parser = |name: &str| Namespace::new(name))]
    namespace: Option<Namespace>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Action {
    Pause,
    Resume,
}

/// A type as it was typed, with one name or else all objects that the selector matches.
type Operand<'a> = (&'a str, Option<ObjectName>);

pub(crate) fn run(action: Action, arguments: &Arguments) -> Result<Exit, Problem> {
    let operands = operands(&arguments.objects, arguments.selector.is_some())?;
    if action == Action::Resume && arguments.duration.is_some() {
        return Err("--for is a flag of pause".to_owned().into());
    }
    let cluster = arguments.access.connect(Default::default())?;
    let types = operands
        .iter()
        .map(|(type_name, _)| served_type(&cluster, type_name));
    let types = types.collect::<Result<Vec<_>, _>>()?;

    let start = |action| Run {
        action,
        namespace: arguments
            .namespace
            .as_ref()
            .unwrap_or(&cluster.default_namespace),
        cluster: &cluster,
        done: Vec::new(),
        appliers: BTreeSet::new(),
        has_failed: false,
    };
    let (mut run, mut objects) = (start(action), Vec::new());
    for (served, (type_name, name)) in types.iter().zip(operands) {
        let names = match name {
            Some(name) => vec![name],
            None => run.list(served, arguments.selector.as_ref())?,
        };
        for name in names {
            let count = run.done.len();
            run.patch(served, type_name, name.clone())?;
            objects.extend((run.done.len() > count).then_some((served, type_name, name)));
        }
    }
    let verdict = run.finish()?;
    let Some(duration) = arguments.duration.filter(|_| !objects.is_empty()) else {
        return Ok(verdict);
    };

    // The operator may not write to these objects, so nothing else can end the pause.
    complain("Waiting to resume them. If this command ends earlier, they stay paused.");
    std::thread::sleep(duration);
    let mut run = start(Action::Resume);
    run.has_failed = verdict == Exit::Failed;
    for (served, type_name, name) in objects {
        run.patch(served, type_name, name)?;
    }
    run.finish()
}

/// Reads the one object of a command, as TYPE/NAME or TYPE NAME.
pub(crate) fn one_object(words: &[String]) -> Result<(&str, ObjectName), String> {
    match operands(words, false).as_deref() {
        Ok([(type_name, Some(name))]) => Ok((type_name, name.clone())),
        _ => Err("name one object as TYPE/NAME or TYPE NAME, such as deployment/web".to_owned()),
    }
}

fn operands(words: &[String], has_selector: bool) -> Result<Vec<Operand<'_>>, String> {
    let named = |type_name, name: &str| {
        let name = ObjectName::new(name).map_err(|error| error.to_string())?;
        Ok((type_name, Some(name)))
    };
    let slashes = words.iter().filter(|word| word.contains('/')).count();
    match (words, has_selector) {
        ([types], true) if slashes == 0 => {
            let names = types.split(',').flat_map(|name| {
                if name == "all" {
                    ALL.to_vec()
                } else {
                    vec![name]
                }
            });
            Ok(names.map(|name| (name, None)).collect())
        }
        (_, true) => {
            Err("with --selector, pass only the types, such as deploy,configmap".to_owned())
        }
        _ if slashes == words.len() => {
            let pairs = words.iter().filter_map(|word| word.split_once('/'));
            pairs
                .map(|(type_name, name)| named(type_name, name))
                .collect()
        }
        ([type_name, names @ ..], false) if slashes == 0 && !names.is_empty() => {
            names.iter().map(|name| named(type_name, name)).collect()
        }
        _ => Err(
            "pass the objects as TYPE/NAME... or as TYPE NAME..., or their types with --selector"
                .to_owned(),
        ),
    }
}

/// A built-in type wins over a custom one of the same name, as in kubectl.
pub(crate) fn served_type(cluster: &Cluster, type_name: &str) -> Result<ServedType, Problem> {
    let named = cluster.types_named(type_name);
    let catalog = cluster.discovery.catalog.view().types;
    let mut types = Vec::from_iter(
        catalog
            .iter()
            .filter(|served| named.contains(&served.type_id)),
    );
    types.dedup_by_key(|served| &served.type_id);
    if types
        .iter()
        .any(|served| !served.type_id.group.contains('.'))
    {
        types.retain(|served| !served.type_id.group.contains('.'));
    }

    match types[..] {
        [served] => Ok(ServedType::clone(served)),
        [] => Err(format!("the server has no resource type {type_name:?}").into()),
        _ => {
            let names = Vec::from_iter(types.iter().map(|served| served.type_id.to_string()));
            Err(format!("{type_name:?} may be any of {}; name one", names.join(", ")).into())
        }
    }
}

struct Run<'a> {
    action: Action,
    cluster: &'a Cluster,
    namespace: &'a Namespace,
    /// As `TYPE/NAME`.
    done: Vec<String>,
    appliers: BTreeSet<ApplierOwner>,
    has_failed: bool,
}

impl Run<'_> {
    fn list(
        &mut self,
        served: &ServedType,
        selector: Option<&Selector>,
    ) -> Result<Vec<ObjectName>, Problem> {
        let paused = (self.action == Action::Resume).then(|| LABEL.to_owned());
        let labels = selector.map(ToString::to_string).into_iter().chain(paused);
        let labels = Vec::from_iter(labels.filter(|text| !text.is_empty())).join(",");
        let request = self
            .collection(served)
            .list_metadata(&ListParams::default().labels(&labels));

        let list = self.send(request)?.unwrap_or_default();
        let items = list["items"].as_array().into_iter().flatten();
        Ok(items
            .filter_map(|item| ObjectName::new(item["metadata"]["name"].as_str()?).ok())
            .collect())
    }

    fn patch(
        &mut self,
        served: &ServedType,
        type_name: &str,
        name: ObjectName,
    ) -> Result<(), Problem> {
        let (value, verb) = match self.action {
            Action::Pause => (Some("true"), "paused"),
            Action::Resume => (None, "resumed"),
        };
        let patch = Patch::Merge(json!({"metadata": {"labels": {LABEL: value}}}));
        let options = PatchParams {
            field_manager: Some(FIELD_MANAGER.to_owned()),
            ..PatchParams::default()
        };
        let request = self
            .collection(served)
            .patch_metadata(name.as_str(), &options, &patch);
        let Some(object) = self.send(request)? else {
            return Ok(());
        };

        let kind = format!("{}.{}", served.kind.to_lowercase(), served.type_id.group);
        print(&format!("{}/{name} {verb}\n", kind.trim_end_matches('.')))?;
        self.done.push(format!("{type_name}/{name}"));
        let id = ResourceId {
            type_id: served.type_id.clone(),
            namespace: served.namespaced.then(|| self.namespace.clone()),
            name,
        };
        let metadata = object["metadata"].as_object();
        self.appliers
            .extend(metadata.and_then(|metadata| ApplierOwner::of(metadata, &id, &served.kind)));
        Ok(())
    }

    fn collection(&self, served: &ServedType) -> Request {
        collection(served, self.namespace)
    }

    /// Returns `None` after printing the server's refusal.
    fn send(
        &mut self,
        request: Result<http::Request<Vec<u8>>, kube::core::request::Error>,
    ) -> Result<Option<Value>, Problem> {
        let request = request.map_err(|error| error.to_string())?;
        let answer = async {
            tokio::time::timeout(REQUEST_TIMEOUT, self.cluster.client.request(request)).await
        };
        match self.cluster.block_on(answer) {
            Ok(Ok(value)) => Ok(Some(value)),
            Ok(Err(kube::Error::Api(status))) => {
                let error = format!("Error from server ({}): {}", status.reason, status.message);
                complain(&error.replace(char::is_control, " "));
                self.has_failed = true;
                Ok(None)
            }
            Ok(Err(error)) => Err(anyhow!("cannot reach the cluster: {error}").into()),
            Err(_) => Err(anyhow!(
                "the cluster did not answer in {REQUEST_TIMEOUT:?}; run the command again"
            )
            .into()),
        }
    }

    fn finish(self) -> Result<Exit, Problem> {
        match self.action {
            _ if self.done.is_empty() && self.has_failed => {}
            Action::Pause if self.done.is_empty() => {
                return Err(anyhow!(
                    "no object in namespace {} matches the selector",
                    self.namespace
                )
                .into());
            }
            Action::Resume if self.done.is_empty() => {
                complain(&format!(
                    "no paused object in namespace {} matches the selector",
                    self.namespace
                ));
            }
            Action::Pause => {
                for applier in &self.appliers {
                    complain(&applier_hint(applier).replace(char::is_control, " "));
                }
            }
            Action::Resume => complain(&format!(
                "Values from the pause stay out of Git. To keep them, run this in a checkout:\n  \
                 {} pull FOLDER {} -n {}\n\
                 FOLDER is the one that deploys to this cluster. Without it, pull finds it or lists the candidates.",
                own_name(),
                self.done.join(" "),
                self.namespace
            )),
        }
        Ok(if self.has_failed {
            Exit::Failed
        } else {
            Exit::Fine
        })
    }
}

fn applier_hint(applier: &ApplierOwner) -> String {
    let command = match applier {
        ApplierOwner::Flux { namespace, name } => {
            format!("flux suspend kustomization {name} -n {namespace}")
        }
        ApplierOwner::HelmRelease { namespace, name } => {
            format!("flux suspend helmrelease {name} -n {namespace}")
        }
        ApplierOwner::ArgoCd { instance } => {
            format!(
                "argocd app set {} --sync-policy none",
                instance.replacen('_', "/", 1)
            )
        }
        ApplierOwner::Manager { .. } => {
            return format!("The {applier} may still revert your edits.");
        }
    };
    let caveat = match applier {
        ApplierOwner::ArgoCd { .. } => ", unless a parent or an ApplicationSet restores the policy",
        _ => "",
    };
    format!("{applier} may still revert your edits. To stop that{caveat}: {command}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn objects_are_named_as_for_kubectl() {
        for (line, has_selector, expected) in [
            ("deploy/web cm/a", false, Some("deploy web, cm a")),
            ("deploy web api", false, Some("deploy web, deploy api")),
            ("deploy,cm", true, Some("deploy, cm")),
            ("deploy", false, None),
            ("deploy/web api", false, None),
            ("deploy/", false, None),
            ("deploy/a/../b", false, None),
            ("deploy/web", true, None),
        ] {
            let words = Vec::from_iter(line.split(' ').map(str::to_owned));
            let shown = |(type_name, name): Operand<'_>| match name {
                Some(name) => format!("{type_name} {name}"),
                None => type_name.to_owned(),
            };
            let found = operands(&words, has_selector).ok();
            let found = found.map(|all| Vec::from_iter(all.into_iter().map(shown)).join(", "));
            assert_eq!(found.as_deref(), expected, "{line}");
        }
    }
}
