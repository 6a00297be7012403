//! `init`: prints or creates the objects that mirror a cluster into a checkout.
//!
//! `remote` reads the checkout. `folder` derives the target of one folder, and `applications` that of all below it; both use `releases`.
//! `mirror` and `rules` build the objects, and `setup` reads the cluster for the remaining steps. Those go into a `script`, or to `apply`.

mod applications;
mod appliers;
mod apply;
mod collisions;
mod credential;
mod existing;
mod folder;
mod grants;
mod keep_live;
mod mirror;
mod preview;
mod prompt;
mod prune;
mod releases;
mod remote;
mod rules;
mod scene;
mod script;
mod setup;

use std::collections::BTreeSet;
use std::path::PathBuf;

use clap::Args;
use model::{Namespace, RepositoryUrl, Scheme, Selector, Sensitivity};
use serde_json::Value;
use sops::Recipient;

pub(crate) use self::credential::LABEL as CREDENTIAL_LABEL;
pub(crate) use self::folder::default_types;
use self::mirror::{Mirror, Reference, repository_name, slug};
use self::scene::{Derived, Scene};
use self::script::Script;
use self::setup::Setup;
use crate::checkout::Checkout;
use crate::cluster::{Cluster, ClusterFlags};
use crate::{Problem, Verdict, complain, print};

const AFTER_HELP: &str = "Above several builds, one target covers every application that Flux or Argo CD deploys from there.

Without --apply, nothing is changed. Standard output has the objects, for `kubectl apply -f -`. Standard error has the
commands for the credential and for missing grants.

Exit codes:
  0  the objects are printed, or the target runs
  1  failed
  2  invalid input, or the folder cannot have a target
  4  with --apply, the target stays suspended, or exists without one of the roots";

/// Arguments of `init`.
#[derive(Debug, Clone, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Arguments {
    /// The folder to mirror into, in a clone of the repository. It need not exist yet.
    #[arg(value_name = "PATH", default_value = ".")]
    path: PathBuf,
    #[command(flatten)]
    cluster: ClusterFlags,
    /// Store the token from GIT_TOKEN or a prompt, add the grants, create the objects, show the preview, and ask to resume.
    #[arg(long)]
    apply: bool,
    /// Resume without asking.
    #[arg(long, requires = "apply")]
    yes: bool,
    /// How long to wait for the target.
    #[arg(long, value_name = "DURATION", default_value = "2m", value_parser = crate::save::timeout, requires = "apply")]
    timeout: std::time::Duration,
    /// A root applier or ApplicationSet. Defaults to the parentless ones in the namespace of Flux or Argo CD.
    #[arg(long, value_name = "NAMESPACE/NAME", value_parser = reference, conflicts_with = "namespace")]
    root: Vec<Reference>,
    /// With several applications, remove the documents of deleted objects. That is the default for one folder.
    #[arg(long)]
    prune: bool,
    /// Remove a document that the operator has added, if its object is deleted within seven days. That is the default
    /// for a new target of several applications. With --apply, this sets it for an existing target.
    #[arg(long, conflicts_with = "prune")]
    prune_created: bool,
    /// Keep Flux or Argo CD from reverting an edit before it has the commit. That is the default for a new target of
    /// several applications. With --apply, this adds it to an existing target.
    #[arg(long)]
    keep_live: bool,
    /// Leave the schedule of Flux or Argo CD alone. With --apply, this removes keepLive from an existing target.
    #[arg(long, conflicts_with = "keep_live")]
    no_keep_live: bool,
    /// The KubeProvider of the cluster of --applier-context. Defaults to hub, beside that of this cluster.
    #[arg(long, value_name = "NAMESPACE/NAME", value_parser = reference, requires = "applier_context")]
    applier_provider: Option<Reference>,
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
    let blank = script.clone();
    script.comment(&format!(
        "GitTarget {name}: folder {} on branch {branch} of {url}",
        checkout.folder
    ));

    let options = folder::Options {
        applied: Vec::new(),
        path: checkout.folder.clone(),
        catalog: cluster.catalog(),
        namespace: flags.namespace.clone(),
        context_namespace: cluster.default_namespace.clone(),
        provider_namespace,
        recipients,
    };
    let scene = Scene {
        arguments,
        cluster: &cluster,
        checkout: &checkout,
        url: &url,
        branch: &branch,
    };
    let Derived {
        mut target,
        hub,
        applier_namespaces,
    } = scene.target(options, &mut script)?;
    if arguments.shared {
        target.spec["kustomize"]["sharedFiles"] = "Edit".into();
    }

    let mut mirror = Mirror {
        name,
        prefix: repository_name(&url),
        url,
        branch,
        pull_requests,
        // Whoever may edit an application may read the Secrets of its namespace.
        branch_namespace: if arguments.apply {
            kube_provider.namespace.clone()
        } else {
            target.namespace.to_string()
        },
        kube_provider,
        hub,
        applier_namespaces,
        target,
        expressions,
    };
    cluster.block_on(collisions::avoid(&cluster.client, &mut mirror, &mut script))?;
    if arguments.apply && arguments.url.is_none() {
        use_https(&cluster, &mut mirror, &mut script)?;
    }
    let existing = match arguments.apply {
        true => apply::existing_target(&cluster, &mirror)?,
        false => None,
    };
    let spec = &mut mirror.target.spec;
    let is_known = prune::knows_created(&cluster);
    prune::choose(arguments, existing.as_ref(), is_known, spec, &mut script)?;
    keep_live::choose(arguments, existing.as_ref(), &mut mirror, &mut script)?;
    let setup = cluster.block_on(Setup::read(&cluster.client, &mirror, &mut script))?;

    if arguments.apply {
        complain(&(script.text() + "\n"));
        let run = apply::Run {
            cluster: &cluster,
            mirror: &mirror,
            setup: &setup,
            existing,
            is_confirmed: arguments.yes,
            timeout: arguments.timeout,
            done: Vec::new(),
        };
        return run.run(blank);
    }

    setup.print(&mirror, &mut script);
    let objects = mirror.objects(setup.owner.as_ref());
    let documents = objects
        .iter()
        .filter_map(Value::as_object)
        .map(manifests::yaml::canonical);
    print(&documents.collect::<Vec<_>>().join("---\n"))?;
    complain(&script.text());
    Ok(Verdict::Fine)
}

/// A token does not work over SSH, which most clones use.
fn use_https(cluster: &Cluster, mirror: &mut Mirror, script: &mut Script) -> Result<(), Problem> {
    if mirror.url.scheme() != Scheme::Ssh
        || cluster.block_on(setup::has_secret(
            &cluster.client,
            &mirror.branch_namespace,
            &mirror.git_secret(),
        ))?
    {
        return Ok(());
    }
    mirror.url = RepositoryUrl::new(&format!("https://{}", mirror.url.id()))
        .map_err(|error| format!("pass an https:// URL with --url: {}", error.rule))?;
    script.note(&format!(
        "The operator uses {}; --url names another.",
        mirror.url
    ));
    Ok(())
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
