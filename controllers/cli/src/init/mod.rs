//! `init`: prints or creates the objects that mirror a cluster into a checkout, and changes them later.
//!
//! `remote` reads the checkout. `folder` derives the target of one folder, and `applications` that of all below it; both use `releases`.
//! `configuration` and `rules` build the objects, and `setup` reads the cluster for the remaining steps. Those go into a `script`, or to `apply`,
//! once `access` has tried the credential. For an existing `installation`, `update` turns the flags into patches,
//! and `unmet` finds those that would have no effect. `safeguards` adds what a target for one folder lacks.
//! `history` has what earlier commits show, and `dry_run` plans a new image tag for each application.

mod access;
mod applications;
mod appliers;
mod apply;
mod arguments;
mod author;
mod cleanup;
mod cluster_name;
mod collisions;
mod configuration;
mod credential;
mod deploy_key;
mod dry_run;
mod export;
mod folder;
mod grants;
mod history;
mod hub;
mod installation;
mod keep_live;
mod objects;
mod opt_ins;
mod other_roots;
mod preview;
mod protection;
mod prune;
mod readiness;
mod releases;
mod remote;
mod rules;
mod safeguards;
mod scene;
mod script;
mod setup;
mod side_effects;
mod unmet;
mod update;

use std::collections::BTreeSet;
use std::path::Path;

use crds::git_target::Appliers;
use model::{Namespace, Selector, Sensitivity};
use serde_json::Value;
use sops::Recipient;

pub(crate) use self::arguments::Arguments;
pub(crate) use self::configuration::slug;
use self::configuration::{Configuration, Reference, repository_name};
pub(crate) use self::credential::LABEL as CREDENTIAL_LABEL;
use self::dry_run::DryRun;
pub(crate) use self::folder::default_types;
use self::installation::Installation;
use self::safeguards::Missing;
use self::scene::{Derived, Scene};
use self::script::Script;
pub(crate) use self::script::quote;
use self::setup::Setup;
use crate::checkout::Checkout;
use crate::cluster::{Cluster, ClusterFlags};
use crate::{Exit, Problem, complain, print};

pub(crate) fn run(arguments: &Arguments) -> Result<Exit, Problem> {
    let blank = Script::new(kubectl_flags(&arguments.cluster));
    let mut script = blank.clone();
    let (cluster, mut configuration, dry_run) = derive(arguments, &mut script)?;
    let installation = Installation::read(&cluster, &configuration)?;
    if arguments.export {
        return export::print(arguments, &cluster, &configuration, installation.as_ref());
    }

    if let Some(installation) = &installation {
        installation.lend_names(arguments, &mut configuration)?;
    }
    let mut login = access::Login::default();
    if arguments.apply && installation.is_none() {
        access::choose_url(
            &cluster,
            arguments,
            &mut configuration,
            &mut login,
            &mut script,
        )?;
    }
    cluster.block_on(collisions::avoid(
        &cluster.client,
        &mut configuration,
        &mut script,
    ))?;

    let existing = installation.as_ref().filter(|_| arguments.apply);
    if existing.is_some() {
        // Those notes were about a new target.
        script = blank.clone();
    }
    let stored = existing.map(|it| &it.target);
    let missing = Missing::of(arguments, &configuration, stored);
    if let Some(Installation { target, .. }) = &installation {
        let lacking = Missing::of(arguments, &configuration, Some(target));
        lacking.note(&configuration, target, &mut script);
    }
    let arguments = &missing.add_flags(arguments);

    let spec = &mut configuration.target.spec;
    prune::choose(arguments, stored, spec, &mut script);
    cleanup::choose(arguments, stored, spec, &mut script)?;
    side_effects::choose(arguments, stored.is_none(), spec, &mut script)?;
    keep_live::choose(arguments, stored, &mut configuration, &mut script)?;
    hub::note_role(&configuration, &mut script);
    author::note(&cluster, &configuration, stored, &mut script);
    let setup = cluster.block_on(Setup::read(&cluster.client, &configuration, &mut script))?;
    if let Some(owner) = setup
        .owner
        .as_ref()
        .filter(|_| arguments.committer.is_some())
    {
        return Err(format!("nothing was changed: --committer has no effect, because GitBranch {owner} writes this branch; set spec.commit.committer of its GitProvider").into());
    }

    if arguments.apply {
        complain(&(script.text() + "\n"));
        if existing.is_none() {
            history::ask_for_sources(arguments, &mut configuration.target.spec);
        }

        let run = apply::Run {
            dry_run: dry_run.as_ref(),
            arguments,
            cluster: &cluster,
            configuration: &configuration,
            setup: &setup,
            existing,
            has_unrequested_changes: existing.is_some() && !missing.is_empty(),
            has_acted: false,
        };
        return run.run(login, &blank);
    }

    let objects = configuration.objects(setup.owner.as_ref());
    if let Some(dry_run) = &dry_run {
        let target = objects.iter().find(|it| it["kind"] == "GitTarget").cloned();
        let target =
            serde_json::from_value(target.unwrap_or_default()).map_err(anyhow::Error::new)?;
        applications::list(
            &dry_run.add_to(dry_run.entries.clone(), &cluster, &target),
            &mut script,
        );
    }

    setup.print(&configuration, &mut script);
    print(&documents(&objects))?;
    complain(&script.text());
    Ok(Exit::Fine)
}

/// Reads the checkout and the cluster, and returns what a first run would create.
fn derive(
    arguments: &Arguments,
    script: &mut Script,
) -> Result<(Cluster, Configuration, Option<DryRun>), Problem> {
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
    let kube_provider = arguments.kube_provider();
    let provider_namespace = Namespace::new(kube_provider.namespace.as_str())
        .map_err(|error| format!("--kube-provider: {error}"))?;

    let checkout = Checkout::find(arguments.path.as_deref().unwrap_or(Path::new(".")))?;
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

    let mut cluster = flags.connect(Sensitivity::default())?;
    let at = Reference {
        namespace: kube_provider.namespace.clone(),
        name: name.clone(),
    };
    cluster.check_given_names(&flags.appliers.applier_cluster)?;
    let existing = existing_spec(arguments, &cluster, &at, &checkout)?;
    let stored = existing
        .as_ref()
        .and_then(|spec| stored_appliers(arguments, &cluster, spec));
    if let Some(stored) = &stored {
        cluster
            .names
            .extend(stored.cluster.iter().flatten().cloned());
    }
    let cluster = cluster.with_registered_names()?;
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
        has_target: existing.is_some(),
        stored: stored.as_ref(),
        name: &name,
    };
    let Derived {
        mut target,
        hub,
        applier_namespaces,
        cluster_name,
        dry_run,
    } = scene.target(options, script)?;
    if arguments.shared {
        target.spec["kustomize"]["sharedFiles"] = "Edit".into();
    }
    if let Some(name) = &cluster_name {
        target.spec["clusterName"] = name.as_str().into();
    }

    if let Some(domain) = &arguments.email_domain {
        target.spec["commit"]["emailDomain"] = domain.as_str().into();
    }

    let configuration = Configuration {
        name,
        prefix: repository_name(&url),
        url,
        branch,
        pull_requests,
        cluster_name,
        committer: arguments.committer.clone(),
        secret: arguments.secret.clone(),
        existing_branch: None,
        side_branch: None,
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
    Ok((cluster, configuration, dry_run))
}

/// Returns the spec of the target that a later run is about.
fn existing_spec(
    arguments: &Arguments,
    cluster: &Cluster,
    at: &Reference,
    checkout: &Checkout,
) -> Result<Option<Value>, Problem> {
    let may_be_later_run = arguments.apply || arguments.export;
    if !may_be_later_run {
        return Ok(None);
    }
    let spec = objects::get(cluster, "GitTarget", at)?.map(|mut target| target["spec"].take());
    Ok(spec.filter(|spec| spec["path"] == serde_json::json!(checkout.folder)))
}

/// Returns `spec.appliers` of that target, so that its flags need not be repeated.
fn stored_appliers(arguments: &Arguments, cluster: &Cluster, spec: &Value) -> Option<Appliers> {
    let appliers = serde_json::from_value::<Appliers>(spec["appliers"].clone()).ok()?;
    // The roots and names of a hub mean nothing in another cluster.
    let has_same_appliers = appliers.kube_provider_ref.is_some() == cluster.names.has_hub;
    (has_same_appliers && arguments.cluster.namespace.is_none()).then_some(appliers)
}

fn documents(objects: &[Value]) -> String {
    let documents = objects
        .iter()
        .filter_map(Value::as_object)
        .map(yaml::canonical);
    Vec::from_iter(documents).join("---\n")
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
    let user = flags
        .access
        .as_user
        .iter()
        .map(|name| format!("--as={name}"));
    let groups = flags
        .access
        .as_group
        .iter()
        .map(|name| format!("--as-group={name}"));
    kubeconfig
        .chain(context)
        .chain(user)
        .chain(groups)
        .collect()
}
