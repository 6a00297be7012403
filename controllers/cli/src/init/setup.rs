//! Reads what the cluster has already, and lists the commands for the rest.

use std::collections::BTreeSet;

use crds::decode::Lenient;
use crds::{GitBranch, KubeProvider};
use k8s_openapi::api::core::v1::{Namespace, Secret};
use kube::api::ListParams;
use kube::{Api, Client, ResourceExt as _};
use model::Scheme;
use policy::Consumer;
use serde_json::json;

use super::credential::Credential;
use super::grants::{add_grant, chart_value, remove_granted};
use super::mirror::{Mirror, Reference};
use super::script::{Script, quote};
use crate::Problem;

pub(super) enum Lookup<T> {
    Found(T),
    Missing,
    Forbidden,
}

pub(super) fn lookup<T>(what: &str, result: kube::Result<T>) -> Result<Lookup<T>, Problem> {
    match result {
        Ok(found) => Ok(Lookup::Found(found)),
        Err(kube::Error::Api(status)) if status.code == 404 => Ok(Lookup::Missing),
        Err(kube::Error::Api(status)) if status.code == 403 => Ok(Lookup::Forbidden),
        Err(error) => Err(anyhow::Error::new(error)
            .context(format!("cannot read {what}"))
            .into()),
    }
}

/// Adds the steps up to the first commit. Returns the GitBranch that the target must use instead of its own, if any.
pub(super) async fn add_steps(
    client: &Client,
    mirror: &Mirror,
    script: &mut Script,
) -> Result<Option<Reference>, Problem> {
    let namespace = mirror.namespace();
    let namespaces = Api::<Namespace>::all(client.clone());
    let labels = match lookup("the namespace", namespaces.get(namespace).await)? {
        Lookup::Found(found) => found.metadata.labels,
        Lookup::Forbidden => None,
        Lookup::Missing => {
            return Err(format!(
                "the cluster has no namespace {namespace}; create it, or check -n and --context"
            )
            .into());
        }
    };
    let consumer = Consumer {
        namespace: mirror.target.namespace.clone(),
        name: model::ObjectName::new(mirror.name.as_str()).map_err(|error| error.to_string())?,
        namespace_labels: labels.unwrap_or_default(),
    };
    let owner = branch_owner(client, mirror).await?;
    let owner = owner.filter(|it| reference(it) != mirror.git_branch());
    match &owner {
        Some(owner) => share_branch(owner, &consumer, script),
        None => add_credentials(client, mirror, script).await?,
    }
    add_source_grant(client, mirror, &consumer, script).await?;

    // These are comments, so that running the script skips no review.
    script.note("The target starts suspended. Once it is applied, wait for its preview, read that, and resume it:");
    let wait = [
        "wait",
        "gittarget",
        mirror.name.as_str(),
        "--for=condition=Ready",
        "--timeout=2m",
    ];
    script.comment(&format!("  {}", script.kubectl(namespace, &wait)));
    script.comment(&format!("  {}", script.kubectl(namespace, &["get", "pp"])));
    let resume = [
        "patch",
        "gittarget",
        mirror.name.as_str(),
        "--type=merge",
        "-p",
        r#"{"spec":{"suspend":false}}"#,
    ];
    script.comment(&format!("  {}", script.kubectl(namespace, &resume)));
    Ok(owner.as_ref().map(reference))
}

/// Finds the oldest GitBranch for the written branch, since only one may write it.
async fn branch_owner(client: &Client, mirror: &Mirror) -> Result<Option<GitBranch>, Problem> {
    let (repository, branch) = (mirror.url.id(), mirror.written_branch());
    for api in [
        Api::<Lenient<GitBranch>>::all(client.clone()),
        Api::namespaced(client.clone(), mirror.namespace()),
    ] {
        if let Lookup::Found(list) = lookup("GitBranches", api.list(&ListParams::default()).await)?
        {
            let branches = list.items.into_iter().map(|Lenient(branch)| branch);
            let claims = branches.filter(|it| {
                let claimed = it
                    .status
                    .as_ref()
                    .and_then(|status| status.repository.as_deref());
                claimed == Some(repository.as_str())
                    && it.spec.branch == branch
                    && it.metadata.deletion_timestamp.is_none()
            });
            return Ok(claims.min_by_key(|it| it.creation_timestamp().map(|time| time.0)));
        }
    }
    Ok(None)
}

fn reference(branch: &GitBranch) -> Reference {
    Reference {
        namespace: branch.namespace().unwrap_or_default(),
        name: branch.name_any(),
    }
}

fn share_branch(owner: &GitBranch, consumer: &Consumer, script: &mut Script) {
    let holder = reference(owner);
    script.note(&format!(
        "GitBranch {}/{} writes this branch already, so the target uses it.",
        holder.namespace, holder.name
    ));
    if !target_config::grants::admits_target(owner, consumer) {
        script.comment("Its owner has to allow that:");
        add_grant(consumer, "gitbranch", &holder, json!({}), script);
    }
}

async fn add_credentials(
    client: &Client,
    mirror: &Mirror,
    script: &mut Script,
) -> Result<(), Problem> {
    let (url, namespace) = (&mirror.url, mirror.namespace());
    let (token, has_pull_requests) = (mirror.token_secret(), mirror.pull_requests.is_some());
    let mut names = BTreeSet::from([mirror.git_secret()]);
    if has_pull_requests {
        names.insert(token.clone());
    }
    let rights = match (url.scheme(), has_pull_requests) {
        (Scheme::Ssh, _) => "open pull requests",
        (_, true) => "push and open pull requests",
        (_, false) => "push",
    };
    let secrets = Api::<Secret>::namespaced(client.clone(), namespace);
    for name in &names {
        let credential = Credential {
            url,
            namespace,
            name,
        };
        match lookup("the credential's Secret", secrets.get_metadata(name).await)? {
            Lookup::Found(_) => {
                script.note(&format!("The existing Secret {namespace}/{name} is used."));
            }
            _ if *name == token => credential.create_token(rights, script),
            _ => credential.create_ssh_key(script),
        }
    }
    Ok(())
}

async fn add_source_grant(
    client: &Client,
    mirror: &Mirror,
    consumer: &Consumer,
    script: &mut Script,
) -> Result<(), Problem> {
    let holder = &mirror.kube_provider;
    let title = format!("KubeProvider {}/{}", holder.namespace, holder.name);
    let mut sources: BTreeSet<&str> = mirror
        .target
        .watched
        .iter()
        .map(|it| it.0.as_str())
        .collect();
    let providers = Api::<KubeProvider>::namespaced(client.clone(), &holder.namespace);
    let note = match lookup(&title, providers.get(&holder.name).await)? {
        Lookup::Found(provider) => {
            remove_granted(consumer, &mut sources, &provider);
            if let Some(value) = chart_value(consumer, &sources, &provider) {
                script.note(&format!("{title} lacks a grant for this target, and takes its grants from the chart's values."));
                script.comment("An administrator adds it there, for example with these flags of `helm upgrade`:");
                script.comment(&format!("  --reuse-values --set-json {}", quote(&value)));
                return Ok(());
            }
            format!("{title} lacks a grant for this target. An administrator adds it:")
        }
        Lookup::Forbidden => format!(
            "You may not read {title}. If it lacks a grant for this target, an administrator adds it:"
        ),
        Lookup::Missing => format!(
            "There is no {title}. Install the operator first, or pass --kube-provider. Then add a grant:"
        ),
    };
    if !sources.is_empty() {
        script.note(&note);
        add_grant(
            consumer,
            "kubeprovider",
            holder,
            json!({"sourceNamespaces": sources}),
            script,
        );
        script.comment(
            "Upgrades keep it, unless you set the chart's value kubeProvider.allowedGitTargets. Then add it only there.",
        );
    }
    Ok(())
}
