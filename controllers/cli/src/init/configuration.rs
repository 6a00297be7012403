//! The printed objects and their names.

use model::{RepositoryUrl, Scheme};
use serde::Serialize;
use serde_json::{Value, json};

use super::folder::Target;
use super::rules;

const MAX_NAME_LENGTH: usize = 63;

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(super) struct Reference {
    pub(super) namespace: String,
    pub(super) name: String,
}

impl std::fmt::Display for Reference {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}/{}", self.namespace, self.name)
    }
}

/// The management cluster in which the appliers run.
pub(super) struct Hub {
    pub(super) provider: Reference,
    /// The namespaces of the appliers.
    pub(super) namespaces: std::collections::BTreeSet<String>,
    /// Whether one of them is an Application. Only those have their charts rendered and their edits kept live.
    pub(super) has_argocd: bool,
}

/// The configuration for mirroring into one folder.
pub(super) struct Configuration {
    /// The name of the GitTarget.
    pub(super) name: String,
    /// The start of the names of the GitProvider, the GitBranch and the Secrets.
    pub(super) prefix: String,
    pub(super) url: RepositoryUrl,
    /// The branch that is applied.
    pub(super) branch: String,
    /// The GitProvider's `spec.pullRequests`.
    pub(super) pull_requests: Option<Value>,
    /// Tells this cluster's commits and pull requests from those of others.
    pub(super) cluster_name: Option<String>,
    pub(super) committer: Option<model::Signature>,
    /// The Secret with the credential, if it has another name than `init` gives.
    pub(super) secret: Option<String>,
    /// The GitBranch of an existing target, and the branch of its pull requests.
    pub(super) existing_branch: Option<Reference>,
    pub(super) side_branch: Option<String>,
    pub(super) kube_provider: Reference,
    pub(super) hub: Option<Hub>,
    /// The namespaces in which `spec.keepLive` needs the grant for appliers, as a grant spells them.
    pub(super) applier_namespaces: std::collections::BTreeSet<String>,
    /// The namespace of the GitProvider, the GitBranch and the Secrets.
    pub(super) branch_namespace: String,
    pub(super) target: Target,
    /// The label requirements of every rule.
    pub(super) expressions: Vec<Value>,
}

impl Configuration {
    pub(super) fn namespace(&self) -> &str {
        self.target.namespace.as_str()
    }

    pub(super) fn written_branch(&self) -> String {
        match (&self.pull_requests, &self.side_branch, &self.cluster_name) {
            (None, ..) => self.branch.clone(),
            (_, Some(existing), _) => existing.clone(),
            (_, None, Some(cluster)) => format!("reverser/{}-{cluster}", self.name),
            (_, None, None) => format!("reverser/{}", self.name),
        }
    }

    /// Names the GitBranch and its GitProvider. A shared provider would lose its grant when the next is applied.
    pub(super) fn git_branch(&self) -> Reference {
        self.existing_branch.clone().unwrap_or_else(|| Reference {
            namespace: self.branch_namespace.clone(),
            name: slug(&format!("{}-{}", self.prefix, self.written_branch())),
        })
    }

    pub(super) fn git_secret(&self) -> String {
        match (&self.secret, self.url.scheme()) {
            (Some(name), _) => name.clone(),
            (None, Scheme::Ssh) => format!("{}-git-ssh", self.prefix),
            (None, Scheme::Https | Scheme::Http) => format!("{}-git-token", self.prefix),
        }
    }

    pub(super) fn token_secret(&self) -> String {
        match self.url.scheme() {
            Scheme::Ssh => format!("{}-git-token", self.prefix),
            Scheme::Https | Scheme::Http => self.git_secret(),
        }
    }

    pub(super) fn reference(&self) -> Reference {
        Reference {
            namespace: self.namespace().to_owned(),
            name: self.name.clone(),
        }
    }

    /// Returns the objects to apply. `owner` is another GitBranch that writes the branch already.
    pub(super) fn objects(&self, owner: Option<&Reference>) -> Vec<Value> {
        let mut objects = Vec::new();
        let mut spec = self.target.spec.clone();
        spec["suspend"] = true.into();
        spec["kubeProviderRef"] = json!(self.kube_provider);
        if let Some(hub) = &self.hub {
            spec["appliers"]["kubeProviderRef"] = json!(hub.provider);
        }

        spec["gitBranchRef"] = match owner {
            Some(owner) => json!(owner),
            None if self.branch_namespace != self.namespace() => json!(self.git_branch()),
            None => json!({"name": self.git_branch().name}),
        };
        if owner.is_none() {
            objects.extend(self.provider_and_branch());
        }
        objects.push(object("GitTarget", self.namespace(), &self.name, &spec));

        let entries = rules::entries(
            &self.target.watched,
            &self.target.namespace,
            &self.expressions,
        );
        for (index, entries) in entries.chunks(rules::MAX_ITEMS).enumerate() {
            let name = match index {
                0 => self.name.clone(),
                _ => format!("{}.{}", self.name, index + 1),
            };
            let spec = json!({"gitTargetRef": {"name": self.name}, "rules": entries});
            objects.push(object("WatchRule", self.namespace(), &name, &spec));
        }
        objects
    }

    pub(super) fn provider_and_branch(&self) -> [Value; 2] {
        let (name, written) = (self.git_branch().name, self.written_branch());
        let mut provider = json!({
            "url": self.url.as_str(),
            "secretRef": {"name": self.git_secret()},
            "allowedGitBranches": [{"consumerNamespaces": {"from": "Same"}, "branchPatterns": [written]}],
        });
        if let Some(model::Signature { name, email }) = &self.committer {
            // The operator knows its own commits by their committer.
            let name = self
                .cluster_name
                .as_ref()
                .map_or(name.clone(), |cluster| format!("{name} ({cluster})"));
            provider["commit"] = json!({"committer": {"name": name, "email": email}});
        } else if let (Some(cluster), None) = (&self.cluster_name, &self.existing_branch) {
            provider["commit"] =
                json!({"committer": {"email": format!("noreply+{cluster}@configbutler.ai")}});
        }
        let mut branch = json!({"gitProviderRef": {"name": name}, "branch": written});
        if let Some(settings) = &self.pull_requests {
            provider["pullRequests"] = settings.clone();
            if self.url.scheme() == Scheme::Ssh {
                provider["pullRequests"]["secretRef"] = json!({"name": self.token_secret()});
            }
            branch["parentBranch"] = json!(self.branch);
            branch["pullRequest"] = json!({});
        }
        if self.branch_namespace != self.namespace() {
            branch["allowedGitTargets"] = json!([{"consumerNamespaces": {"from": "Names", "names": [self.branch_namespace, self.namespace()]}}]);
        }
        [("GitProvider", provider), ("GitBranch", branch)]
            .map(|(kind, spec)| object(kind, &self.branch_namespace, &name, &spec))
    }
}

fn object(kind: &str, namespace: &str, name: &str, spec: &Value) -> Value {
    json!({
        "apiVersion": format!("{}/{}", crds::GROUP, crds::VERSION),
        "kind": kind,
        "metadata": {"name": name, "namespace": namespace},
        "spec": spec,
    })
}

pub(super) fn repository_name(url: &RepositoryUrl) -> String {
    slug(url.id().as_str().rsplit('/').next().unwrap_or_default())
}

/// Converts text to a DNS label. Of a long text it keeps the end, where paths differ.
pub(crate) fn slug(text: &str) -> String {
    let words = text.split(|c: char| !c.is_ascii_alphanumeric());
    let whole = words
        .filter(|word| !word.is_empty())
        .collect::<Vec<_>>()
        .join("-");
    match whole[whole.len().saturating_sub(MAX_NAME_LENGTH)..].trim_start_matches('-') {
        "" => "mirror".to_owned(),
        name => name.to_ascii_lowercase(),
    }
}

#[cfg(test)]
pub(super) mod tests {
    use model::Namespace;

    use super::*;

    pub(in crate::init) fn configuration_of_namespaces(count: usize) -> Configuration {
        let namespace = |number: usize| Namespace::new(format!("team-{number}")).unwrap();
        let url = RepositoryUrl::new("git@git.example.com:acme/Shop.git").unwrap();
        Configuration {
            name: "apps".to_owned(),
            prefix: repository_name(&url),
            url,
            branch: "main".to_owned(),
            pull_requests: Some(json!({})),
            cluster_name: None,
            committer: None,
            secret: None,
            existing_branch: None,
            side_branch: None,
            kube_provider: Reference {
                namespace: "operator".to_owned(),
                name: "local".to_owned(),
            },
            hub: None,
            applier_namespaces: Default::default(),
            branch_namespace: namespace(0).to_string(),
            target: Target {
                namespace: namespace(0),
                spec: json!({}),
                watched: (0..count)
                    .map(|it| (Some(namespace(it)), rules::secrets()))
                    .collect(),
            },
            expressions: Vec::new(),
        }
    }

    #[test]
    fn pull_requests_over_ssh_get_a_token_beside_the_key() {
        let [provider, _] = configuration_of_namespaces(1).provider_and_branch();
        assert_eq!(provider["spec"]["secretRef"]["name"], "shop-git-ssh");
        assert_eq!(
            provider["spec"]["pullRequests"]["secretRef"]["name"],
            "shop-git-token"
        );
    }

    #[test]
    fn entries_beyond_the_limit_go_to_another_watch_rule() {
        let last = configuration_of_namespaces(rules::MAX_ITEMS + 1)
            .objects(None)
            .pop()
            .unwrap();
        assert_eq!(last["metadata"]["name"], "apps.2");
        assert_eq!(last["spec"]["rules"].as_array().unwrap().len(), 1);
    }

    #[test]
    fn any_text_gives_a_valid_name() {
        assert_eq!(slug("_Apps/my  shop/"), "apps-my-shop");
        assert_eq!(slug("店"), "mirror");
        assert_eq!(slug(&format!("apps/{}", "x".repeat(62))), "x".repeat(62));
    }
}
