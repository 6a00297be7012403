//! Finds the names under which Argo CD has registered the user's cluster, for [`ClusterNames`].
//!
//! They are in Secrets, beside the credentials of every cluster. So only commands read them, with their user's rights,
//! and `init` stores the names for the operator. Marks on live objects are no evidence: a copy or a restored backup of
//! another cluster's object has them too.

use std::collections::{BTreeMap, BTreeSet};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use deployed::spec::argocd::{Application, Destination};
use deployed::spec::first;
use serde_json::Value;

use crate::client::{APPLICATION, Api, ApiError, CONFIG_MAP, Reference, text};
use crate::cluster_names::ClusterNames;

const CLUSTER_SECRETS: &str = "argocd.argoproj.io/secret-type=cluster";
/// Has the certificates with which Pods verify their own API server.
const ROOT_CA: &str = "kube-root-ca.crt";

/// The destinations other than `in-cluster` that Applications use, by the namespace of their Argo CD.
pub struct Destinations(BTreeMap<String, BTreeSet<String>>);

/// One cluster of one Argo CD, without its credential.
struct Registration {
    installation: String,
    name: String,
    server: String,
    authority: String,
}

/// How the user reaches the cluster in which Argo CD runs.
struct Address<'a> {
    server: &'a str,
    /// `None` if the cluster publishes none.
    authority: Option<String>,
}

impl Destinations {
    /// Lists them. There are none without the right to.
    pub async fn read(api: &Api) -> Self {
        let mut all = BTreeMap::<_, BTreeSet<_>>::new();
        let listed = api.list(APPLICATION, destination_of).await;
        for (installation, destination) in listed.unwrap_or_default() {
            all.entry(installation).or_default().insert(destination);
        }
        Self(all)
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the names and servers that mean the cluster at `server`, as far as the Secrets may be read.
    ///
    /// Only Secrets in the `trusted` namespaces count, because an Application's status can name any as its Argo CD's.
    pub async fn of_own_cluster(
        &self,
        api: &Api,
        server: &str,
        given: &ClusterNames,
        trusted: &BTreeSet<String>,
    ) -> Vec<String> {
        let registrations = self.registrations(api, trusted).await;
        let address = match registrations.first().filter(|_| !given.has_hub) {
            Some(cluster) => Address::read(api, server, &cluster.installation).await,
            None => None,
        };
        self.own_names(&registrations, address.as_ref(), given)
    }

    /// Returns the first of some names and servers that the Secrets show to be another cluster than that at `server`, in
    /// which Argo CD runs.
    pub async fn of_another_cluster<'n>(
        &self,
        api: &Api,
        server: &str,
        names: &'n [String],
        trusted: &BTreeSet<String>,
    ) -> Option<&'n String> {
        let registrations = self.registrations(api, trusted).await;
        let address = Address::read(api, server, &registrations.first()?.installation).await?;
        let mut names = names.iter();
        names.find(|name| address.rules_out(name, &registrations))
    }

    async fn registrations(&self, api: &Api, trusted: &BTreeSet<String>) -> Vec<Registration> {
        let mut registrations = Vec::new();
        for namespace in self.0.keys().filter(|name| trusted.contains(*name)) {
            let secrets = api.labelled_secrets(namespace, CLUSTER_SECRETS).await;
            registrations.extend(secrets.iter().flatten().map(Registration::of));
        }
        registrations
    }

    fn own_names(
        &self,
        registrations: &[Registration],
        address: Option<&Address<'_>>,
        given: &ClusterNames,
    ) -> Vec<String> {
        let is_own = |cluster: &&Registration| {
            given.names.iter().any(|name| cluster.is_called(name))
                || (!given.has_hub && cluster.is_local())
                || address.is_some_and(|address| address.leads_to(cluster))
        };
        let (own, others): (Vec<_>, Vec<_>) = registrations.iter().partition(is_own);

        // A target has one list of names for all installations.
        let is_unambiguous = |name: &&String| {
            let is_own_in = |installation: &String| {
                own.iter()
                    .any(|cluster| cluster.installation == *installation && cluster.is_called(name))
            };
            let mut users = self.0.iter().filter(|(_, used)| used.contains(*name));
            users.all(|(installation, _)| is_own_in(installation))
                && !others.iter().any(|cluster| cluster.is_called(name))
        };
        let is_used = |cluster: &&&Registration| {
            let mut used = self.0.get(&cluster.installation).into_iter().flatten();
            used.any(|destination| cluster.is_called(destination))
        };

        let spellings = own.iter().filter(is_used).flat_map(|it| it.spellings());
        spellings.filter(is_unambiguous).cloned().collect()
    }
}

fn destination_of(object: &Value) -> Option<(String, String)> {
    let Application {
        metadata,
        spec,
        status,
        ..
    } = Application::read(object);
    let installation = first(&[&status.controller_namespace, &metadata.namespace])?;
    let destination = spec.destination.remote_cluster()?;
    Some((installation.to_owned(), destination.to_owned()))
}

impl Registration {
    fn of(secret: &Value) -> Self {
        let [name, server, config] =
            ["name", "server", "config"].map(|key| decoded(&secret["data"][key]));
        let config: Value = serde_json::from_str(&config).unwrap_or_default();
        Self {
            installation: text(&secret["metadata"]["namespace"])
                .unwrap_or_default()
                .to_owned(),
            name,
            server,
            authority: decoded(&config["tlsClientConfig"]["caData"]),
        }
    }

    fn is_called(&self, destination: &str) -> bool {
        self.name == destination || is_same_server(&self.server, destination)
    }

    /// Returns whether it only renames the cluster in which Argo CD runs.
    fn is_local(&self) -> bool {
        let destination = Destination {
            server: self.server.clone(),
            ..Destination::default()
        };
        destination.remote_cluster().is_none()
    }

    /// Returns what an Application may call it, apart from the address that needs no explanation.
    fn spellings(&self) -> impl Iterator<Item = &String> {
        let server = (!self.is_local()).then_some(&self.server);
        let all = std::iter::once(&self.name).chain(server);
        all.filter(|spelling| !spelling.is_empty())
    }
}

impl<'a> Address<'a> {
    async fn read(api: &Api, server: &'a str, namespace: &str) -> Option<Self> {
        let published = Reference {
            resource: CONFIG_MAP,
            namespace: namespace.to_owned(),
            name: ROOT_CA.to_owned(),
        };
        let authority = match api.get(&published).await {
            Ok(map) => text(&map["data"]["ca.crt"]).map(str::to_owned),
            Err(ApiError::NotFound(_)) => None,
            Err(_) => return None,
        };
        Some(Self { server, authority })
    }

    /// The URL is not enough: an access proxy has one for all clusters, and a certificate of its own.
    fn leads_to(&self, cluster: &Registration) -> bool {
        let shares_authority =
            |own: &String| !certificates(own).is_disjoint(&certificates(&cluster.authority));
        is_same_server(self.server, &cluster.server)
            && self.authority.as_ref().is_none_or(shares_authority)
    }

    /// Returns whether a destination is another cluster: it has another server, and either another authority, or this
    /// cluster has a Secret of its own.
    fn rules_out(&self, destination: &str, all: &[Registration]) -> bool {
        let has_own_secret = all.iter().any(|it| it.is_local() || self.leads_to(it));
        let own_authority = certificates(self.authority.as_deref().unwrap_or_default());
        let is_another = |cluster: &Registration| {
            let authority = certificates(&cluster.authority);
            let are_both_known = !own_authority.is_empty() && !authority.is_empty();
            let has_other_authority = are_both_known && own_authority.is_disjoint(&authority);
            let has_other_server =
                !cluster.is_local() && !is_same_server(self.server, &cluster.server);
            has_other_server && (has_other_authority || has_own_secret)
        };
        all.iter()
            .any(|cluster| cluster.is_called(destination) && is_another(cluster))
    }
}

fn decoded(value: &Value) -> String {
    let bytes = text(value).and_then(|encoded| STANDARD.decode(encoded).ok());
    bytes
        .and_then(|bytes| String::from_utf8(bytes).ok())
        .unwrap_or_default()
}

fn is_same_server(one: &str, other: &str) -> bool {
    let [one, other] = [one, other].map(|url| url.trim_end_matches('/').trim_end_matches(":443"));
    !one.is_empty() && one.eq_ignore_ascii_case(other)
}

/// Returns the certificates of a PEM bundle, without white space.
fn certificates(bundle: &str) -> BTreeSet<String> {
    let blocks = bundle.split("-----BEGIN CERTIFICATE-----").skip(1);
    blocks
        .filter_map(|block| Some(block.split_once("-----")?.0.split_whitespace().collect()))
        .collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const HERE: &str = "https://api.example.com";
    const THERE: &str = "https://other.example.com";
    const LOCAL: &str = "https://kubernetes.default.svc";

    fn pem(body: &str) -> String {
        format!("-----BEGIN CERTIFICATE-----\n{body}\n-----END CERTIFICATE-----\n")
    }

    fn registration([namespace, name, server, authority]: &[&str; 4]) -> Registration {
        let config = json!({"tlsClientConfig": {"caData": STANDARD.encode(pem(authority))}});
        let data = json!({"name": STANDARD.encode(name), "server": STANDARD.encode(server), "config": STANDARD.encode(config.to_string())});
        Registration::of(&json!({"metadata": {"namespace": namespace}, "data": data}))
    }

    fn address() -> Address<'static> {
        Address {
            server: "https://api.example.com:443/",
            authority: Some(pem("older") + &pem("ours")),
        }
    }

    /// `used` has `INSTALLATION/DESTINATION`.
    fn own_names(used: &[&str], clusters: &[[&str; 4]], given: &ClusterNames) -> Vec<String> {
        let mut destinations = Destinations(BTreeMap::new());
        for (installation, destination) in used.iter().filter_map(|it| it.split_once('/')) {
            let all = destinations.0.entry(installation.to_owned()).or_default();
            all.insert(destination.to_owned());
        }
        let address = (!given.has_hub).then(address);
        let registrations = Vec::from_iter(clusters.iter().map(registration));
        destinations.own_names(&registrations, address.as_ref(), given)
    }

    #[test]
    fn a_name_is_ours_if_its_server_is_local_or_has_our_address_and_authority() {
        let cases: [(_, _, &[&str]); 4] = [
            (LOCAL, "", &["harbour"]),
            (HERE, "ours", &["harbour", HERE]),
            (HERE, "proxy", &[]),
            (THERE, "ours", &[]),
        ];
        for (server, authority, expected) in cases {
            let cluster = ["argocd", "harbour", server, authority];
            assert_eq!(
                own_names(&["argocd/harbour"], &[cluster], &ClusterNames::default()),
                expected,
                "{server} {authority}"
            );
        }
    }

    #[test]
    fn a_name_that_may_mean_another_cluster_elsewhere_is_not_ours() {
        let (ours, given) = (["argocd", "main", LOCAL, ""], ClusterNames::default());
        let theirs = ["second", "main", THERE, ""];
        assert!(own_names(&["argocd/main"], &[ours, theirs], &given).is_empty());
        assert!(own_names(&["argocd/main", "unread/main"], &[ours], &given).is_empty());
    }

    #[test]
    fn a_name_or_server_is_ruled_out_by_its_authority_or_by_a_secret_of_our_own() {
        let own = ["argocd", "harbour", LOCAL, ""];
        let cases: [(&[[&str; 4]], bool); 5] = [
            (&[["argocd", "other", THERE, "theirs"]], true),
            (&[["argocd", "other", THERE, "ours"], own], true),
            // A second address of this cluster, a proxy in front of it, and a Secret that cannot be read.
            (&[["argocd", "other", THERE, "ours"]], false),
            (&[["argocd", "other", HERE, "proxy"], own], false),
            (&[own], false),
        ];
        for (clusters, is_ruled_out) in cases {
            let all = Vec::from_iter(clusters.iter().map(registration));
            for given in ["other", THERE] {
                assert_eq!(
                    address().rules_out(given, &all),
                    is_ruled_out,
                    "{clusters:?}"
                );
            }
            assert!(!address().rules_out("harbour", &all));
        }
    }

    #[test]
    fn a_hub_gives_only_the_other_spelling_of_the_given_name() {
        let given = ClusterNames {
            has_hub: true,
            names: vec!["edge".to_owned()],
        };
        let clusters = [["argocd", "hub", LOCAL, ""], ["argocd", "edge", THERE, ""]];
        assert_eq!(
            own_names(&["argocd/hub", "argocd/edge"], &clusters, &given),
            ["edge", THERE]
        );
    }
}
