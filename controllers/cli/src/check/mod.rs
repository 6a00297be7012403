//! `check`: whether the operator can be installed or, once it is, whether it works. It writes nothing.
//!
//! [`cluster`] has the items that need no operator, [`installation`] those of its parts, and [`conditions`] what it says
//! about itself. [`item`] prints them.

mod cluster;
mod conditions;
mod installation;
mod item;

use clap::Args;

use self::conditions::Objects;
use self::installation::Installation;
pub(crate) use self::item::Report;
use crate::cluster::{ApplierFlags, KubeconfigFlags};
use crate::{Exit, Problem, print};

const CODES: &str = "Exit codes:
  0  no item has failed; those that you may not read are listed as not checked
  1  an item has failed, or the cluster does not answer
  2  invalid input or kubeconfig";

/// Arguments of `check`.
#[derive(Debug, Clone, Args)]
#[command(after_help = CODES)]
pub struct Arguments {
    #[command(flatten)]
    access: KubeconfigFlags,

    #[command(flatten)]
    appliers: ApplierFlags,

    /// Only the GitTargets of this namespace. Defaults to all, or to that of the context if you may not list all.
    #[arg(short, long, value_name = "NAME", value_parser = |name: &str| model::Namespace::new(name))]
    namespace: Option<model::Namespace>,

    /// The output format.
    #[arg(short, long, value_name = "FORMAT", value_parser = ["text", "json"], default_value = "text")]
    output: String,
}

pub(crate) fn run(arguments: &Arguments) -> Result<Exit, Problem> {
    let cluster = arguments.access.connect(arguments.appliers.clone())?;
    let installation = Installation::read(&cluster);
    let objects = Objects::read(
        &cluster,
        arguments.namespace.as_ref(),
        installation.answers(),
    );
    let installed = installation.exists() || objects.has_targets();

    let mut items = vec![
        cluster::version(&cluster),
        cluster::aggregation_layer(&cluster, installation.answers()),
    ];
    items.push(cluster::appliers(&cluster, objects.has_hub()));
    items.push(cluster::definitions(&cluster, installed));
    if installed {
        items.extend([
            installation.operator(),
            installation.versions(),
            installation.api_service(),
        ]);
        items.extend(objects.items());
    } else {
        items.push(cluster::rights(&cluster));
    }

    let report = Report::new(installed, items);
    print(&match arguments.output.as_str() {
        "json" => format!("{:#}\n", serde_json::json!(report)),
        _ => report.text(),
    })?;
    Ok(if report.passed {
        Exit::Fine
    } else {
        Exit::Failed
    })
}
