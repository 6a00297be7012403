//! Names a cluster, so that two which share a repository get their own pull requests and committers.

use k8s_openapi::api::core::v1::Namespace;
use model::FolderPath;

use super::configuration::slug;
use crate::cluster::Cluster;

/// The directories whose children are commonly named after clusters.
const PARENTS: [&str; 7] = [
    "cluster",
    "clusters",
    "env",
    "envs",
    "environments",
    "overlays",
    "stages",
];
const MAX_LENGTH: usize = 30;

/// Returns the name from `--applier-cluster`, or that in the paths of the roots, or else one from the UID of `kube-system`.
///
/// A name from Argo CD's Secrets does not count: two clusters with an Argo CD each may both call themselves `local`.
pub(super) fn derive<'a>(
    cluster: &Cluster,
    given_names: &[String],
    roots: impl Iterator<Item = &'a FolderPath>,
) -> Option<String> {
    let given = given_names.first().filter(|name| !name.contains("://"));
    let name = given
        .cloned()
        .or_else(|| roots.filter_map(in_path).min())
        .or_else(|| {
            let namespaces = kube::Api::<Namespace>::all(cluster.client.clone());
            let uid = cluster
                .block_on(namespaces.get_metadata("kube-system"))
                .ok()?
                .metadata
                .uid?;
            Some(format!("cluster-{uid:.6}"))
        })?;
    Some(slug(&String::from_iter(name.chars().take(MAX_LENGTH))))
}

fn in_path(path: &FolderPath) -> Option<String> {
    let segments = path
        .as_str()
        .split('/')
        .skip_while(|segment| !PARENTS.contains(segment))
        .skip(1);
    let names = Vec::from_iter(
        segments.take_while(|segment| !["flux-system", "base", "apps"].contains(segment)),
    );
    (!names.is_empty()).then(|| names.join("-"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_path_that_tells_clusters_apart_gives_a_name() {
        for (path, name) in [
            ("clusters/staging", Some("staging")),
            ("kubernetes/clusters/prod/eu/flux-system", Some("prod-eu")),
            ("bootstrap/overlays/edge", Some("edge")),
            ("cluster/base", None),
            ("apps", None),
        ] {
            assert_eq!(
                in_path(&FolderPath::new(path).unwrap()).as_deref(),
                name,
                "{path}"
            );
        }
    }
}
