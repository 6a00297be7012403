//! `init --export`: prints the objects that run, without what belongs to one cluster's state.

use anyhow::anyhow;
use serde_json::{Value, json};

use super::configuration::Configuration;
use super::installation::{Installation, referenced};
use super::objects::{self, items};
use super::{Arguments, unmet};
use crate::cluster::Cluster;
use crate::{Exit, Problem, complain};

const GRANTS: [&str; 2] = ["allowedGitTargets", "allowedApplierClaims"];

pub(super) fn print(
    arguments: &Arguments,
    cluster: &Cluster,
    configuration: &Configuration,
    installation: Option<&Installation>,
) -> Result<Exit, Problem> {
    let target = configuration.reference();
    let installation = installation.ok_or_else(|| {
        anyhow!("GitTarget {target} does not exist; run init --apply first, or pass --name")
    })?;
    let (Some(provider), Some(branch)) = (&installation.provider, &installation.branch) else {
        return Err(
            anyhow!("cannot read the GitBranch or the GitProvider of GitTarget {target}").into(),
        );
    };

    let unmet = unmet::flags(arguments, configuration, installation);
    if !unmet.is_empty() {
        let flags = Vec::from_iter(unmet.iter().map(|unmet| unmet.flag)).join(", ");
        return Err(format!("--export prints what runs, and {flags} does not fit GitTarget {target}; leave that out, or run init --apply with it first").into());
    }

    let running = [provider, branch, &installation.target]
        .into_iter()
        .chain(&installation.rules);
    let documents = super::documents(&Vec::from_iter(running.map(portable)));
    let kube_provider = objects::get(
        cluster,
        "KubeProvider",
        &referenced(&installation.target, "kubeProviderRef"),
    )?;
    crate::print(&(kube_provider.as_ref().map(grants).unwrap_or_default() + &documents))?;

    complain("Commit this to a folder that is deployed. The credential's Secret is left out.");
    complain(
        "From then on, the applier undoes what init --apply changes, unless you export and commit it again.",
    );
    Ok(Exit::Fine)
}

fn portable(object: &Value) -> Value {
    let mut spec = object["spec"].clone();
    // Without it, the applier leaves a suspension by hand alone.
    if let Some(spec) = spec
        .as_object_mut()
        .filter(|spec| spec.get("suspend") == Some(&false.into()))
    {
        spec.remove("suspend");
    }
    let at = objects::reference(object);
    json!({"apiVersion": object["apiVersion"], "kind": object["kind"], "metadata": {"name": at.name, "namespace": at.namespace}, "spec": spec})
}

/// The chart owns the KubeProvider, so its grants become a comment with the chart's values.
fn grants(kube_provider: &Value) -> String {
    let lists = GRANTS.map(|field| (field.to_owned(), kube_provider["spec"][field].clone()));
    let lists = Value::from_iter(
        lists
            .into_iter()
            .filter(|(_, list)| !items(list).is_empty()),
    );
    let values = super::documents(&[json!({"kubeProvider": lists})]);

    let heading = format!(
        "# These objects need the grants of {}. As values of the operator's chart:\n#\n",
        objects::title(kube_provider)
    );
    heading + &String::from_iter(values.lines().map(|line| format!("#   {line}\n"))) + "---\n"
}
