//! `status`: a row for each application, with what is not written or not covered.

mod report;

use anyhow::anyhow;
use applier_api::census::Census;
use applier_api::client::Api;
use clap::Args;
use crds::GitTarget;
use crds::decode::Lenient;
use kube::ResourceExt as _;
use kube::api::ListParams;
use model::{Namespace, Sensitivity};

pub(crate) use self::report::StatusReport;
use self::report::{Reading, TargetViews};
use crate::cluster::{ApplierFlags, Cluster, ClusterFlags, KubeconfigFlags, Rejection};
use crate::{Problem, Verdict, complain, print, views};

const CODES: &str = "Exit codes:
  0  every target is Ready, and no change of a covered object is known to be missing
  1  failed, or there is no GitTarget
  2  invalid input or kubeconfig
  3  a target is not Ready, such a change is not written, or the operator does not answer";

/// Arguments of `status`.
#[derive(Debug, Clone, Args)]
#[command(after_help = CODES)]
pub struct Arguments {
    #[command(flatten)]
    access: KubeconfigFlags,
    #[command(flatten)]
    appliers: ApplierFlags,
    /// Only the GitTargets of this namespace. Defaults to all, or to that of the context if you may not list all.
    #[arg(short, long, value_name = "NAME", value_parser = |name: &str| Namespace::new(name))]
    namespace: Option<Namespace>,
    /// The output format.
    #[arg(short, long, value_name = "FORMAT", value_parser = ["text", "json"], default_value = "text")]
    output: String,
}

pub(crate) fn run(arguments: &Arguments) -> Result<Verdict, Problem> {
    let flags = ClusterFlags {
        access: arguments.access.clone(),
        appliers: arguments.appliers.clone(),
        namespace: None,
        selector: None,
    };
    let cluster = flags.connect(Sensitivity::default())?;
    let (targets, has_all) = targets(&cluster, arguments.namespace.as_ref())?;
    let census = cluster.block_on(Census::read(
        &Api(Some(cluster.applier_client.clone())),
        None,
    ));

    let report = StatusReport::of(&Reading {
        targets: targets
            .into_iter()
            .map(|target| with_views(&cluster, target))
            .collect(),
        census: census.map_err(anyhow::Error::msg)?,
        cluster: has_all.then_some(&cluster.names),
    });
    match arguments.output.as_str() {
        "json" => print(&format!("{:#}\n", serde_json::json!(report)))?,
        _ => print(&report.text())?,
    }
    Ok(if report.is_fine() {
        Verdict::Fine
    } else {
        Verdict::Refused
    })
}

/// Returns the targets, and whether those are all of the cluster.
fn targets(
    cluster: &Cluster,
    namespace: Option<&Namespace>,
) -> Result<(Vec<GitTarget>, bool), Problem> {
    let list = |namespace: Option<&Namespace>| {
        let client = cluster.client.clone();
        let api = match namespace {
            Some(namespace) => {
                kube::Api::<Lenient<GitTarget>>::namespaced(client, namespace.as_str())
            }
            None => kube::Api::all(client),
        };
        cluster.block_on(api.list(&ListParams::default()))
    };

    let (listed, has_all) = match list(namespace) {
        Err(kube::Error::Api(status)) if status.code == 403 && namespace.is_none() => {
            (list(Some(&cluster.default_namespace)), false)
        }
        listed => (listed, namespace.is_none()),
    };
    let targets = match listed {
        Ok(list) => Vec::from_iter(list.items.into_iter().map(|Lenient(target)| target)),
        Err(kube::Error::Api(status)) if status.code == 404 => {
            return Err(anyhow!("the cluster has no GitTarget CRD; install the operator").into());
        }
        Err(kube::Error::Api(status)) => {
            return Err(anyhow!("cannot list GitTargets: {}", status.message).into());
        }
        Err(error) => {
            return Err(anyhow::Error::new(error)
                .context("cannot list GitTargets")
                .into());
        }
    };
    match targets.is_empty() {
        true if !has_all && namespace.is_none() => Err(anyhow!(
            "namespace {} has no GitTarget, and you may not list those of all namespaces; a target there may still cover it", cluster.default_namespace
        ).into()),
        true => Err(anyhow!(
            "no GitTarget was found; check -n, or run init in a clone of the repository"
        )
        .into()),
        false => Ok((targets, has_all)),
    }
}

/// Without the views, the target's own condition still shows whether something is missing.
fn with_views(cluster: &Cluster, target: GitTarget) -> TargetViews {
    let (namespace, name) = (target.namespace().unwrap_or_default(), target.name_any());
    let read = || {
        let changes = views::list(cluster, "gitchanges", &namespace, &name)?;
        anyhow::Ok((
            changes,
            views::list(cluster, "refusalexplanations", &namespace, &name)?,
        ))
    };
    let mut failure = None;
    let (changes, refusals) = read().unwrap_or_else(|error| {
        match error.downcast_ref() {
            Some(Rejection(status)) if status.code == 403 => {
                complain(&format!("cannot read the commits and refusals of GitTarget {namespace}/{name}: {error:#}"));
            }
            _ => failure = Some(format!("the operator does not answer, so its status may be outdated: {error:#}")),
        }
        Default::default()
    });
    TargetViews {
        target,
        changes,
        refusals,
        failure,
    }
}
