//! What the appliers of a cluster deploy, resolved against a working copy.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use anyhow::Result;
use applier_api::census::Census;
use applier_api::client::Api;
use deployed::{ChartRenderer, Deployment, Index, OwnSources, Reach, Readers, Source};
use kustomize::Cache;
use model::live_appliers::LiveAppliers;
use model::{ApplierOwner, FileTree, FolderPath, RepositoryUrl};

use crate::checkout::Checkout;
use crate::cluster::Cluster;
use crate::disk::unread;

/// The Kustomizations and Applications that the user may list.
pub(crate) struct Deployments {
    pub(crate) applied: Vec<Applied>,
    /// The appliers of this repository and cluster whose files are not known, each with the reason.
    pub(crate) untraced: Vec<(ApplierOwner, &'static str)>,
    /// A working copy may be on any branch.
    pub(crate) sources: Arc<OwnSources>,
    pub(crate) index: Index,
    /// The appliers that read the working copy's repository, or a fork or mirror of it.
    live: Arc<LiveAppliers>,
    /// Those repositories.
    related: OwnSources,
}

/// One path of an applier. Another repository may have the same path.
pub(crate) struct Applied {
    pub(crate) deployment: Deployment,
    pub(crate) reach: Reach,
    /// Whether its URL is one of the working copy's.
    pub(crate) has_our_url: bool,
    /// Whether it has that URL under any host name, or has applied a commit of the working copy, as from a fork or a mirror.
    pub(crate) is_related: bool,
}

impl Applied {
    /// Whether it is known to apply this repository to this cluster.
    pub(crate) fn is_ours(&self) -> bool {
        self.has_our_url && self.deployment.remote_cluster.is_none()
    }

    pub(crate) fn owner(&self) -> &ApplierOwner {
        &self.deployment.owner
    }

    pub(crate) fn path(&self) -> &FolderPath {
        &self.reach.build.path
    }
}

/// Returns the name of a repository and that of its owner.
fn last_names(url: &str) -> Vec<&str> {
    url.trim_end_matches('/')
        .trim_end_matches(".git")
        .rsplit(['/', ':'])
        .take(2)
        .collect()
}

impl Deployments {
    pub(crate) fn read(
        cluster: &Cluster,
        checkout: &Checkout,
        tree: FileTree<'_>,
        urls: &[String],
    ) -> Result<Self> {
        let is_alias = |source: &Source| {
            urls.iter()
                .any(|url| last_names(url) == last_names(&source.url))
        };
        let urls = urls
            .iter()
            .flat_map(|url| RepositoryUrl::new(&Source::new(url, "").url));
        let sources = OwnSources {
            repositories: urls.map(|url| url.id()).collect(),
            ..OwnSources::default()
        };
        let api = Api(Some(cluster.applier_client.clone()));
        let census = cluster
            .block_on(Census::read(&api, None))
            .map_err(anyhow::Error::msg)?;
        let mut all = census.deployments();
        all.iter_mut()
            .for_each(|(deployment, _)| cluster.locate(deployment));

        let mut known_commits = BTreeMap::new();
        let mut has_commit = |commit| {
            *known_commits
                .entry(commit)
                .or_insert_with(|| checkout.has_commit(commit))
        };

        let (mut applied, mut untraced, mut cache) = (Vec::new(), Vec::new(), Cache::default());
        for of_applier in
            all.chunk_by(|(one, _), (other, _)| one.owner == other.owner && other.index > one.index)
        {
            let together = Vec::from_iter(
                of_applier
                    .iter()
                    .filter_map(|(deployment, _)| deployment.source.clone()),
            );
            for (deployment, commit) in of_applier {
                let source = deployment.source.as_ref();
                let has_our_url = source.is_some_and(|source| sources.contains(source));
                match &deployment.build {
                    _ if source.is_some_and(|source| !sources.has_files_of(source, &together)) => {}
                    Ok(build) => applied.push(Applied {
                        reach: Reach::of(tree, build.clone(), &mut cache).map_err(unread)?,
                        deployment: deployment.clone(),
                        is_related: has_our_url
                            || source.is_some_and(is_alias)
                            || (tree.files.folder(&build.path).is_some()
                                && commit.as_ref().is_some_and(&mut has_commit)),
                        has_our_url,
                    }),
                    Err(Deployment::HELM_SOURCE) => {}
                    Err(reason)
                        if (has_our_url || source.is_none())
                            && deployment.remote_cluster.is_none() =>
                    {
                        untraced.push((deployment.owner.clone(), *reason));
                    }
                    Err(_) => {}
                }
            }
        }

        let related = applied.iter().filter(|it| it.is_related);
        let related = Vec::from_iter(related.flat_map(|it| &it.deployment.source));
        let (live, related) = live_appliers(&census, &sources, &related);
        Ok(Self {
            live: Arc::new(live),
            related,
            applied,
            untraced,
            sources: Arc::new(sources),
            index: Index::default(),
        })
    }

    pub(crate) fn ours(&self) -> impl Iterator<Item = &Applied> {
        self.applied.iter().filter(|applied| applied.is_ours())
    }

    /// Whether it is known which of our files an applier deploys.
    pub(crate) fn traces(&self, owner: &ApplierOwner) -> bool {
        self.applied
            .iter()
            .any(|applied| applied.is_related && applied.owner() == owner)
    }

    /// Returns the deployments of the working copy, in this cluster and in others.
    pub(crate) fn readers(
        &self,
        tree: FileTree<'_>,
        helm: Option<&mut dyn ChartRenderer>,
    ) -> Result<Readers> {
        self.index
            .readers(tree, &self.live, &self.related, helm)
            .map_err(unread)
    }

    /// Says which appliers deploy a folder, if they belong to several clusters.
    pub(crate) fn deployed_to_clusters(
        &self,
        readers: &Readers,
        tree: FileTree<'_>,
        folder: &FolderPath,
    ) -> Option<String> {
        let live = self
            .applied
            .iter()
            .filter(|applied| applied.is_related && applied.reach.reads(tree.files, folder));
        let live = Vec::from_iter(live.map(|applied| &applied.deployment));

        let appliers = readers.clusters_of(folder, &live);
        (!appliers.is_empty()).then(|| {
            format!(
                "a commit to {folder} changes several clusters: it is applied by {}",
                crate::pull::listed(appliers)
            )
        })
    }
}

/// Describes the appliers of our own and the related sources. Also returns the repositories of those.
fn live_appliers(
    census: &Census,
    own: &OwnSources,
    related: &[&Source],
) -> (LiveAppliers, OwnSources) {
    let urls = BTreeSet::from_iter(related.iter().map(|source| &source.url));
    let mut sources = own.clone();
    sources.repositories.extend(
        urls.into_iter()
            .flat_map(|url| RepositoryUrl::new(url))
            .map(|url| url.id()),
    );
    // Without an applier as evidence, a document may name the repository under any URL.
    sources.is_exact = !related.is_empty();

    let mut live = LiveAppliers {
        is_complete: census.denials.is_empty(),
        parent_of: census.parents(|_| true),
        ..LiveAppliers::default()
    };
    for shape in census.appliers.iter().map(|listed| &listed.shape) {
        let is_own = |source: &Source| sources.contains(source) || related.contains(&source);
        let is_local = shape
            .deployments
            .iter()
            .all(|it| it.remote_cluster.is_none());
        shape.add_to(&mut live, &is_own, is_local);
    }
    (live, sources)
}
