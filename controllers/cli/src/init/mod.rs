//! `init`: prints the objects that mirror a cluster into a folder of a checkout.
//!
//! `remote` and `folder` read the checkout, `releases` its Helm releases, `mirror` and `rules` build the objects, and `setup` reads the cluster to
//! list the remaining steps in a `script`.

mod appliers;
mod collisions;
mod credential;
mod folder;
mod grants;
mod mirror;
mod releases;
mod remote;
mod rules;
mod script;
mod setup;

use std::collections::BTreeSet;
use std::path::PathBuf;

use clap::Args;
use model::{Namespace, Selector, Sensitivity};
use serde_json::Value;
use sops::Recipient;

pub(crate) use self::credential::LABEL as CREDENTIAL_LABEL;
pub(crate) use self::folder::default_types;
use self::mirror::{Mirror, Reference, repository_name, slug};
use self::script::Script;
use crate::checkout::Checkout;
use crate::cluster::ClusterFlags;
use crate::deployments::Deployments;
use crate::disk::Disk;
use crate::{Problem, Verdict, complain, print};

const AFTER_HELP: &str = "Standard output has the objects, for `kubectl apply -f -`. Standard error has the commands for the
credential and for missing grants. Nothing is changed.

Exit codes:
  0  the objects are printed
  1  failed
  2  invalid input, or the folder cannot have a target";

/// Arguments of `init`.
#[derive(Debug, Clone, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Arguments {
    /// The folder to mirror into, in a clone of the repository. It need not exist yet.
    #[arg(value_name = "PATH", default_value = ".")]
    path: PathBuf,
    #[command(flatten)]
    cluster: ClusterFlags,
    /// The name of the GitTarget and the WatchRule. Defaults to the folder's path.
    #[arg(long, value_name = "NAME", value_parser = dns_label)]
    name: Option<String>,
    /// The URL at which the operator reaches the repository. Defaults to that of the current branch's remote.
    #[arg(long, value_name = "URL")]
    url: Option<String>,
    /// The branch that gets the changes. Defaults to the upstream of the current branch.
    #[arg(long, value_name = "NAME")]
    branch: Option<String>,
    /// Write to the side branch reverser/NAME, and propose its commits in pull requests.
    #[arg(long)]
    pull_request: bool,
    /// Commit to a folder although it is deployed several times, and to files that several builds read.
    #[arg(long)]
    shared: bool,
    /// The kind of a self-hosted Git server; Gitea also stands for Forgejo.
    #[arg(long, value_name = "KIND", requires = "pull_request")]
    #[arg(value_parser = ["GitHub", "GitLab", "Gitea", "AzureDevOps", "BitbucketCloud"])]
    git_host: Option<String>,
    /// The base URL of the Git host's API, if it does not follow from the repository's URL.
    #[arg(long, value_name = "URL", requires = "pull_request")]
    api_url: Option<String>,
    /// Treat HelmReleases and Applications as plain documents, and leave the output of their charts alone.
    #[arg(long)]
    no_helm: bool,
    /// The KubeProvider of this cluster.
    #[arg(long, value_name = "NAMESPACE/NAME", default_value = "gitops-reverser/local", value_parser = reference)]
    kube_provider: Reference,
    /// Mirror Secrets, encrypted for this age recipient (age1…). Defaults to those that .sops.yaml names for the folder's Secrets.
    #[arg(long, value_name = "KEY")]
    age_recipient: Vec<String>,
}

fn dns_label(text: &str) -> Result<String, String> {
    match slug(text) {
        label if label == text => Ok(label),
        label => Err(format!(
            "use up to 63 lower-case letters, digits and single dashes, as in {label}"
        )),
    }
}

fn reference(text: &str) -> Result<Reference, String> {
    let (namespace, name) = text.split_once('/').ok_or("write NAMESPACE/NAME")?;
    for label in name.split('.') {
        Namespace::new(label).map_err(|error| error.rule)?;
    }
    Ok(Reference {
        namespace: namespace.to_owned(),
        name: name.to_owned(),
    })
}

pub(crate) fn run(arguments: &Arguments) -> Result<Verdict, Problem> {
    let flags = &arguments.cluster;
    let expressions = rules::expressions(flags.selector.as_ref().map_or("", Selector::as_str))?;
    // Not parsed by clap, which would quote a private key that is given by mistake.
    let recipients = arguments
        .age_recipient
        .iter()
        .map(|key| key.parse::<Recipient>());
    let recipients = recipients
        .collect::<Result<BTreeSet<_>, _>>()
        .map_err(|error| format!("--age-recipient: {error}"))?;
    let kube_provider = arguments.kube_provider.clone();
    let provider_namespace = Namespace::new(kube_provider.namespace.as_str())
        .map_err(|error| format!("--kube-provider: {error}"))?;
    let checkout = Checkout::find(&arguments.path)?;
    let (url, branch) = remote::upstream(
        &checkout,
        arguments.url.as_deref(),
        arguments.branch.as_deref(),
    )?;
    let pull_requests = remote::pull_requests(arguments, &url)?;
    let name = match (&arguments.name, checkout.folder.as_repo_path()) {
        (Some(name), _) => name.clone(),
        (None, Some(path)) => slug(path.as_str()),
        (None, None) => repository_name(&url),
    };

    let cluster = flags.connect(Sensitivity::default())?;
    let mut script = Script::new(kubectl_flags(flags));
    script.comment(&format!(
        "GitTarget {name}: folder {} on branch {branch} of {url}",
        checkout.folder
    ));
    let disk = Disk::read_around(&checkout.root, &checkout.folder)?;
    let urls = [checkout.remote_urls(), vec![url.to_string()]].concat();
    let deployments = Deployments::read(&cluster, &checkout, disk.tree(), &urls)?;
    let appliers = appliers::Appliers::of(&deployments, disk.tree(), &checkout.folder);
    let applied = appliers.builds(flags.namespace.as_ref())?;
    if let Some(problem) = deployments
        .shared_by_clusters(disk.tree(), &checkout.folder)?
        .or_else(|| appliers.shared_by_instances())
    {
        if !arguments.shared && !arguments.pull_request {
            return Err(format!(
                "{problem}; use an overlay for each, or pass --pull-request or --shared"
            )
            .into());
        }
        script.note(&format!("Note: {problem}."));
    }

    let options = folder::Options {
        applied,
        path: checkout.folder,
        catalog: cluster.catalog(),
        namespace: flags.namespace.clone(),
        context_namespace: cluster.default_namespace.clone(),
        provider_namespace,
        recipients,
    };
    let releases = (!arguments.no_helm)
        .then(|| releases::Releases::read(&cluster, &deployments))
        .transpose()?;
    let mut target = folder::target(disk.tree(), options, releases.as_ref(), &mut script)?;
    if arguments.shared {
        target.spec["kustomize"]["sharedFiles"] = "Edit".into();
    }

    let mut mirror = Mirror {
        name,
        prefix: repository_name(&url),
        url,
        branch,
        pull_requests,
        kube_provider,
        target,
        expressions,
    };
    cluster.block_on(collisions::avoid(&cluster.client, &mut mirror, &mut script))?;
    let owner = cluster.block_on(setup::add_steps(&cluster.client, &mirror, &mut script))?;

    let objects = mirror.objects(owner.as_ref());
    let documents = objects
        .iter()
        .filter_map(Value::as_object)
        .map(manifests::yaml::canonical);
    print(&documents.collect::<Vec<_>>().join("---\n"))?;
    complain(&script.text());
    Ok(Verdict::Fine)
}

/// Returns the flags that send the printed commands to the same cluster.
fn kubectl_flags(flags: &ClusterFlags) -> Vec<String> {
    let kubeconfig = flags
        .access
        .kubeconfig
        .iter()
        .map(|file| format!("--kubeconfig={}", file.display()));
    let context = flags
        .access
        .context
        .iter()
        .map(|name| format!("--context={name}"));
    kubeconfig.chain(context).collect()
}
