//! Keeps the printed objects from taking the names, or the credential, of another repository.

use crds::decode::Lenient;
use crds::{GitBranch, GitProvider, GitTarget};
use kube::api::ListParams;
use kube::{Api, Client, ResourceExt as _};
use model::RepositoryUrl;

use super::configuration::{Configuration, slug};
use super::script::Script;
use super::setup::{Lookup, lookup};
use crate::Problem;

/// Names the GitProvider, the GitBranch and the Secrets after the whole URL if the short names are taken.
pub(super) async fn avoid(
    client: &Client,
    configuration: &mut Configuration,
    script: &mut Script,
) -> Result<(), Problem> {
    let providers =
        Api::<Lenient<GitProvider>>::namespaced(client.clone(), &configuration.branch_namespace);
    let listed = providers.list(&ListParams::default()).await;
    let providers = lookup("GitProviders", listed)?;
    if matches!(providers, Lookup::Forbidden) {
        script.note("You may not list GitProviders. Before applying, check that no other repository uses the names of these objects and Secrets.");
    }
    if let Lookup::Found(providers) = providers
        && providers
            .iter()
            .any(|Lenient(provider)| collides(provider, configuration))
    {
        configuration.prefix = slug(configuration.url.id().as_str());
        if let Some(provider) = providers
            .iter()
            .find(|Lenient(provider)| collides(provider, configuration))
        {
            let name = provider.name_any();
            return Err(format!("GitProvider {name} uses the same names for another repository; recreate it and its Secret under other names").into());
        }
    }
    match mirrored_repository(client, configuration).await? {
        Some(other) if other != configuration.url.id().as_str() => Err(format!(
            "GitTarget {} already mirrors into {other}; choose another name with --name or, if that URL is wrong, delete the target with its WatchRule, GitBranch and GitProvider",
            configuration.name
        )
        .into()),
        _ => Ok(()),
    }
}

fn collides(provider: &GitProvider, configuration: &Configuration) -> bool {
    let (spec, ours) = (
        &provider.spec,
        [configuration.git_secret(), configuration.token_secret()],
    );
    let for_api = spec.pull_requests.iter().flat_map(|it| &it.secret_ref);
    let mut secrets = spec.secret_ref.iter().chain(for_api);
    !RepositoryUrl::new(spec.url.as_str()).is_ok_and(|url| url.id() == configuration.url.id())
        && (provider.name_any() == configuration.git_branch().name
            || secrets.any(|secret| ours.contains(&secret.name)))
}

/// Returns the repository of an existing GitTarget with the configuration's name.
async fn mirrored_repository(
    client: &Client,
    configuration: &Configuration,
) -> Result<Option<String>, Problem> {
    let targets = Api::<Lenient<GitTarget>>::namespaced(client.clone(), configuration.namespace());
    let Lookup::Found(Lenient(target)) =
        lookup("the GitTarget", targets.get(&configuration.name).await)?
    else {
        return Ok(None);
    };
    let reference = &target.spec.git_branch_ref;
    let namespace = reference
        .namespace
        .as_deref()
        .unwrap_or(configuration.namespace());
    let branches = Api::<Lenient<GitBranch>>::namespaced(client.clone(), namespace);
    Ok(
        match lookup("its GitBranch", branches.get(&reference.name).await)? {
            Lookup::Found(Lenient(branch)) => branch.status.and_then(|status| status.repository),
            Lookup::Missing | Lookup::Forbidden => None,
        },
    )
}
