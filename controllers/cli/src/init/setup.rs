//! Reads what the cluster has already, and returns the steps that are left before a target can run.

use std::collections::BTreeSet;

use crds::decode::Lenient;
use crds::{GitBranch, GitTarget, KubeProvider};
use k8s_openapi::api::core::v1::{Namespace, Secret};
use kube::api::ListParams;
use kube::{Api, Client, ResourceExt as _};
use model::{FolderPath, RepositoryUrl, Scheme};
use policy::Consumer;

use super::configuration::{Configuration, Reference};
use super::credential::{Credential, Login};
use super::grants::{Grant, List, Standing};
use super::script::Script;
use crate::Problem;

pub(super) enum Lookup<T> {
    Found(T),
    Missing,
    Forbidden,
}

/// What has to be done besides creating the objects. It is printed, or carried out by `--apply`.
pub(super) struct Setup {
    /// Another GitBranch that writes the branch already, and that the target must use.
    pub(super) owner: Option<Reference>,
    pub(super) credentials: Vec<Credential>,
    pub(super) grants: Vec<Grant>,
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

impl Setup {
    pub(super) async fn read(
        client: &Client,
        configuration: &Configuration,
        script: &mut Script,
    ) -> Result<Self, Problem> {
        let consumer = consumer(client, configuration).await?;
        let mut setup = Self {
            owner: None,
            credentials: Vec::new(),
            grants: Vec::new(),
        };

        let owner = branch_owner(client, configuration).await?;
        if let Some(owner) = &owner
            && !target_config::grants::admits_target(owner, &consumer)
        {
            setup
                .grants
                .push(Grant::of_branch(reference(owner), &consumer));
        }
        setup.owner = owner
            .as_ref()
            .map(reference)
            .filter(|owner| *owner != configuration.git_branch());
        match &setup.owner {
            Some(owner) => {
                script.note(&format!(
                    "GitBranch {owner} writes this branch already, so the target uses it."
                ));
                if owner.namespace != configuration.branch_namespace {
                    script.comment(&format!(
                        "Whoever may edit namespace {} can read or change its credential.",
                        owner.namespace
                    ));
                }
            }
            None => setup.credentials = missing_credentials(client, configuration, script).await?,
        }

        if setup
            .owner
            .as_ref()
            .map_or(configuration.branch_namespace.as_str(), |owner| {
                &owner.namespace
            })
            != configuration.namespace()
        {
            script.note(&format!("Whoever may create a GitTarget in namespace {} can then write any folder of the branch that no other target has.", configuration.namespace()));
        }

        for need in needs(configuration) {
            setup
                .grants
                .extend(provider_grant(client, need, &consumer).await?);
        }
        Ok(setup)
    }

    /// Adds the commands up to the first commit.
    pub(super) fn print(&self, configuration: &Configuration, script: &mut Script) {
        for credential in &self.credentials {
            credential.print(&configuration.url, script);
        }
        for grant in &self.grants {
            grant.print(script);
        }

        // These are comments, so that running the script skips no review.
        script.note("The target starts suspended. Once it is applied, wait for its preview, read that, and resume it:");
        let (namespace, name) = (configuration.namespace(), configuration.name.as_str());
        let wait = [
            "wait",
            "gittarget",
            name,
            "--for=condition=Ready",
            "--timeout=2m",
        ];
        let resume = [
            "patch",
            "gittarget",
            name,
            "--type=merge",
            "-p",
            r#"{"spec":{"suspend":false}}"#,
        ];
        for words in [&wait[..], &["get", "pp"], &resume] {
            script.comment(&format!("  {}", script.kubectl(namespace, words)));
        }
    }
}

async fn consumer(client: &Client, configuration: &Configuration) -> Result<Consumer, Problem> {
    let namespace = configuration.namespace();
    let namespaces = Api::<Namespace>::all(client.clone());
    let labels = match lookup("the namespace", namespaces.get(namespace).await)? {
        Lookup::Found(found) => found.metadata.labels,
        Lookup::Forbidden => None,
        Lookup::Missing if namespace == configuration.kube_provider.namespace => {
            return Err(format!("the cluster has no namespace {namespace}; install the operator, or check --kube-provider and --context").into());
        }
        Lookup::Missing => {
            return Err(format!(
                "the cluster has no namespace {namespace}; create it, or check -n and --context"
            )
            .into());
        }
    };

    Ok(Consumer {
        namespace: configuration.target.namespace.clone(),
        name: model::ObjectName::new(configuration.name.as_str())
            .map_err(|error| error.to_string())?,
        namespace_labels: labels.unwrap_or_default(),
    })
}

/// Lists the GitBranches of a repository: in all namespaces, or else in one.
async fn branches_of(
    client: &Client,
    url: &RepositoryUrl,
    namespace: &str,
) -> Result<Vec<GitBranch>, Problem> {
    let repository = url.id();
    let is_own = |branch: &GitBranch| {
        let claimed = branch
            .status
            .as_ref()
            .and_then(|status| status.repository.as_deref());
        claimed == Some(repository.as_str()) && branch.metadata.deletion_timestamp.is_none()
    };

    for api in [
        Api::<Lenient<GitBranch>>::all(client.clone()),
        Api::namespaced(client.clone(), namespace),
    ] {
        if let Lookup::Found(list) = lookup("GitBranches", api.list(&ListParams::default()).await)?
        {
            return Ok(list
                .items
                .into_iter()
                .map(|Lenient(branch)| branch)
                .filter(is_own)
                .collect());
        }
    }
    Ok(Vec::new())
}

/// Finds the oldest GitBranch for the written branch, since only one may write it.
async fn branch_owner(
    client: &Client,
    configuration: &Configuration,
) -> Result<Option<GitBranch>, Problem> {
    let mut branches = branches_of(client, &configuration.url, configuration.namespace()).await?;
    branches.retain(|branch| branch.spec.branch == configuration.written_branch());
    Ok(branches
        .into_iter()
        .min_by_key(|branch| branch.creation_timestamp().map(|time| time.0)))
}

/// Returns the folders of the targets that write a branch or propose to it, each with its target.
pub(super) async fn held_folders(
    client: &Client,
    url: &RepositoryUrl,
    name: &str,
    namespace: &str,
    own_folder: &FolderPath,
) -> Result<Vec<(FolderPath, String)>, Problem> {
    let is_for_branch = |branch: &&GitBranch| match &branch.spec.pull_request {
        Some(_) => branch
            .spec
            .parent_branch
            .as_deref()
            .is_none_or(|parent| parent == name),
        None => branch.spec.branch == name,
    };
    let branches = Vec::from_iter(
        branches_of(client, url, namespace)
            .await?
            .iter()
            .filter(is_for_branch)
            .map(reference),
    );
    let targets = Api::<Lenient<GitTarget>>::all(client.clone())
        .list(&ListParams::default())
        .await;
    let Lookup::Found(targets) = lookup("GitTargets", targets)? else {
        return Ok(Vec::new());
    };

    let held = targets.items.into_iter().filter_map(|Lenient(target)| {
        let (namespace, named) = (target.namespace()?, &target.spec.git_branch_ref);
        let branch = Reference {
            namespace: named.namespace_or(&namespace).to_owned(),
            name: named.name.clone(),
        };
        let folder = FolderPath::new(&target.spec.path).ok()?;
        let holds = target.spec.appliers.is_none() || !own_folder.is_in(&folder);
        (holds && branches.contains(&branch))
            .then(|| (folder, format!("{namespace}/{}", target.name_any())))
    });
    Ok(held.collect())
}

fn reference(branch: &GitBranch) -> Reference {
    Reference {
        namespace: branch.namespace().unwrap_or_default(),
        name: branch.name_any(),
    }
}

async fn has_secret(client: &Client, namespace: &str, name: &str) -> Result<bool, Problem> {
    let found = Api::<Secret>::namespaced(client.clone(), namespace)
        .get_metadata(name)
        .await;
    Ok(matches!(
        lookup("the credential's Secret", found)?,
        Lookup::Found(_)
    ))
}

async fn missing_credentials(
    client: &Client,
    configuration: &Configuration,
    script: &mut Script,
) -> Result<Vec<Credential>, Problem> {
    let (token, has_pull_requests) = (
        configuration.token_secret(),
        configuration.pull_requests.is_some(),
    );
    let mut names = BTreeSet::from([configuration.git_secret()]);
    if has_pull_requests {
        names.insert(token.clone());
    }
    let rights = match (configuration.url.scheme(), has_pull_requests) {
        (Scheme::Ssh, _) => "open pull requests",
        (_, true) => "push and open pull requests",
        (_, false) => "push",
    };

    let mut missing = Vec::new();
    for name in names {
        let secret = Reference {
            namespace: configuration.branch_namespace.clone(),
            name,
        };
        if has_secret(client, &secret.namespace, &secret.name).await? {
            script.note(&format!("The existing Secret {secret} is used."));
        } else {
            let login = if secret.name == token {
                Login::Token { rights }
            } else {
                Login::SshKey
            };
            missing.push(Credential { secret, login });
        }
    }
    Ok(missing)
}

/// What a target needs from one list of a KubeProvider.
struct Need<'a> {
    holder: &'a Reference,
    list: List,
    namespaces: BTreeSet<&'a str>,
    cluster_resources: bool,
}

fn needs(configuration: &Configuration) -> Vec<Need<'_>> {
    let spec = &configuration.target.spec;
    let need = |holder, list, namespaces| Need {
        holder,
        list,
        namespaces,
        cluster_resources: false,
    };
    // Appliers are listed in the granted namespaces, and a later one can be in any.
    let watched = configuration
        .target
        .watched
        .iter()
        .map(|(namespace, _)| namespace.as_ref().filter(|_| spec["appliers"].is_null()));
    let sources = watched.map(|namespace| namespace.map_or("*", model::Namespace::as_str));

    let mut needs = vec![Need {
        cluster_resources: spec["appliers"]["watch"]["clusterScoped"] == true,
        ..need(
            &configuration.kube_provider,
            List::Targets,
            sources.collect(),
        )
    }];
    needs.extend(configuration.hub.iter().map(|hub| {
        need(
            &hub.provider,
            List::Targets,
            hub.namespaces.iter().map(String::as_str).collect(),
        )
    }));
    if !spec["keepLive"].is_null() {
        let holder = configuration
            .hub
            .as_ref()
            .map_or(&configuration.kube_provider, |hub| &hub.provider);
        needs.push(need(
            holder,
            List::Appliers,
            configuration
                .applier_namespaces
                .iter()
                .map(String::as_str)
                .collect(),
        ));
    }
    needs
}

async fn provider_grant(
    client: &Client,
    mut need: Need<'_>,
    consumer: &Consumer,
) -> Result<Option<Grant>, Problem> {
    let Need { holder, list, .. } = need;
    let providers = Api::<KubeProvider>::namespaced(client.clone(), &holder.namespace);
    let provider = lookup(
        &format!("KubeProvider {holder}"),
        providers.get(&holder.name).await,
    )?;
    if let Lookup::Found(provider) = &provider {
        let granted =
            target_config::grants::granted_sources(provider, consumer).unwrap_or_default();
        // Only a grant of every type allows one of this name.
        need.cluster_resources &= !granted
            .cluster_resources
            .allows(&model::TypeId::new("*", "*"));
        if !need.cluster_resources {
            list.remove_granted(consumer, &mut need.namespaces, provider);
        }
    }
    if need.namespaces.is_empty() {
        return Ok(None);
    }

    let mut entry = list.entry(consumer, &need.namespaces);
    if need.cluster_resources {
        entry["clusterResources"] = ["*"].as_slice().into();
    }
    let standing = match &provider {
        Lookup::Found(provider) => list
            .chart_value(&entry, provider)
            .map_or(Standing::Lacking, Standing::FromChart),
        Lookup::Forbidden => Standing::Unreadable,
        Lookup::Missing => Standing::NoHolder,
    };
    Ok(Some(Grant::of_provider(
        holder.clone(),
        list,
        entry,
        standing,
    )))
}
