//! The flags of `init`.

use std::path::PathBuf;

use clap::Args;
use model::{Identity, Namespace, RepoPath, Signature};

use super::configuration::{Reference, slug};
use crate::cluster::ClusterFlags;

const AFTER_HELP: &str = "Without a folder, or above several builds, one target covers every application that Flux or Argo CD deploys from there.

Without --apply, nothing is changed. Standard output has the objects, for `kubectl apply -f -`. Standard error has the
commands for the credential and for missing grants.

A later run with --apply shows what its flags would change, and asks. What no flag names stays, and a flag
that cannot change the target is an error.

Examples:
  kubectl reverser init --apply                          every application of this clone
  kubectl reverser init --apply --trial                  only show what edits would commit
  kubectl reverser init --apply --only-namespace shop    start with one team
  kubectl reverser init --apply --pull-request           for a protected branch

Exit codes:
  0  the objects are printed, or the target runs or is on trial
  1  failed
  2  invalid input, or the folder cannot have a target
  4  with --apply, the target stays suspended or unchanged, or exists without one of the roots";

/// Arguments of `init`.
#[derive(Debug, Clone, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Arguments {
    /// The root of a clone of the repository, or one folder in it, which need not exist yet. Without it, the target
    /// covers every application in the current directory.
    #[arg(value_name = "PATH")]
    pub(super) path: Option<PathBuf>,
    #[command(flatten)]
    pub(super) cluster: ClusterFlags,
    /// Check and store the token from GIT_TOKEN or a prompt, add the grants, create the objects, show the preview, and ask to resume.
    #[arg(long)]
    pub(super) apply: bool,
    /// Leave the target suspended, so that status shows what each edit would commit. The token need not be able to push.
    #[arg(long, requires = "apply")]
    pub(super) trial: bool,
    /// Print the objects that run, fit to keep in Git.
    #[arg(long, conflicts_with = "apply")]
    pub(super) export: bool,
    /// Give an existing target the settings and kinds that a new one gets, where it has none.
    #[arg(long, requires = "apply")]
    pub(super) upgrade: bool,
    /// Resume, and change an existing target, without asking.
    #[arg(long, requires = "apply")]
    pub(super) yes: bool,
    /// How long to wait for the target.
    #[arg(long, value_name = "DURATION", default_value = "2m", value_parser = crate::save::timeout, requires = "apply")]
    pub(super) timeout: std::time::Duration,
    /// A root applier, ApplicationSet or ResourceSet; * matches any text. Defaults to the topmost ones of this
    /// repository that are in the namespace of Flux or Argo CD, or that an applier there deploys directly.
    #[arg(long, value_name = "NAMESPACE/NAME", value_parser = root, conflicts_with = "namespace")]
    #[arg(help_heading = "What is covered")]
    pub(super) root: Vec<String>,
    /// Watch only this namespace, to start with one team. May be repeated.
    #[arg(long, value_name = "NAME", value_parser = |name: &str| Namespace::new(name), conflicts_with = "namespace")]
    #[arg(help_heading = "What is covered")]
    pub(super) only_namespace: Vec<Namespace>,
    /// End --only-namespace for an existing target.
    #[arg(long, conflicts_with_all = ["only_namespace", "namespace"])]
    #[arg(help_heading = "What is covered")]
    pub(super) all_namespaces: bool,
    /// Also commit edits of the cluster-scoped kinds that are deployed, such as Namespaces and ClusterRoles.
    #[arg(long, conflicts_with_all = ["namespace", "selector"])]
    #[arg(help_heading = "What is covered")]
    pub(super) cluster_scoped: bool,
    /// Also commit edits of Kustomizations, their sources, and Applications.
    #[arg(long, conflicts_with_all = ["namespace", "selector"])]
    #[arg(help_heading = "What is covered")]
    pub(super) appliers: bool,
    /// This cluster's name in pull requests and in the committer's email. Defaults to the one in the root's path.
    #[arg(long, value_name = "NAME", value_parser = dns_label)]
    #[arg(help_heading = "Names")]
    pub(super) cluster_name: Option<String>,
    /// Remove the documents of deleted objects. That is the default for a folder that you name.
    #[arg(long)]
    #[arg(help_heading = "How edits are written")]
    pub(super) prune: bool,
    /// Remove a document that the operator has added, if its object is deleted within seven days. That is the default
    /// for a new target of several applications. With --apply, this sets it for an existing target.
    #[arg(long, conflicts_with = "prune")]
    #[arg(help_heading = "How edits are written")]
    pub(super) prune_created: bool,
    /// Keep Flux or Argo CD from reverting an edit before it has the commit. That is the default for a new target of
    /// several applications. With --apply, this adds it to an existing target.
    #[arg(long)]
    #[arg(help_heading = "How edits are written")]
    pub(super) keep_live: bool,
    /// Leave the schedule of Flux or Argo CD alone. With --apply, this removes keepLive from an existing target.
    #[arg(long, conflicts_with = "keep_live")]
    #[arg(help_heading = "How edits are written")]
    pub(super) no_keep_live: bool,
    /// Remove an override from a fix once a release or the base has replaced it. That is the default for a new target.
    /// With --apply, this sets it for an existing target.
    #[arg(long)]
    #[arg(help_heading = "How edits are written")]
    pub(super) clean_overrides: bool,
    /// Only report such an override. With --apply, this sets it for an existing target.
    #[arg(long, conflicts_with = "clean_overrides")]
    #[arg(help_heading = "How edits are written")]
    pub(super) no_clean_overrides: bool,
    /// The KubeProvider of the cluster of --applier-context. Defaults to hub, beside that of this cluster.
    #[arg(long, value_name = "NAMESPACE/NAME", value_parser = reference, requires = "applier_context")]
    #[arg(help_heading = "Names")]
    pub(super) applier_provider: Option<Reference>,
    /// The name of the GitTarget and the WatchRule. Defaults to the folder's path.
    #[arg(long, value_name = "NAME", value_parser = dns_label)]
    #[arg(help_heading = "Names")]
    pub(super) name: Option<String>,
    /// The URL at which the operator reaches the repository. Defaults to that of the current branch's remote.
    #[arg(long, value_name = "URL")]
    #[arg(help_heading = "Git")]
    pub(super) url: Option<String>,
    /// Keep an SSH URL, and create a deploy key.
    #[arg(long, requires = "apply", conflicts_with = "secret")]
    #[arg(help_heading = "Git")]
    pub(super) ssh: bool,
    /// An existing Secret with the credential, such as that of a GitHub App. With --apply, it is in the KubeProvider's namespace.
    #[arg(long, value_name = "NAME", value_parser = secret_name)]
    #[arg(help_heading = "Git")]
    pub(super) secret: Option<String>,
    /// The committer, if the Git host accepts only known addresses. The cluster's name is added to the name.
    #[arg(long, value_name = "'NAME <EMAIL>'", value_parser = committer)]
    #[arg(help_heading = "Git")]
    pub(super) committer: Option<Signature>,

    /// The domain of the email of an author whose login gives none.
    #[arg(long, value_name = "DOMAIN", value_parser = email_domain)]
    #[arg(help_heading = "Git")]
    pub(super) email_domain: Option<String>,

    /// Replace the stored token with the one from GIT_TOKEN or a prompt.
    #[arg(long, requires = "apply", conflicts_with = "secret")]
    #[arg(help_heading = "Git")]
    pub(super) replace_token: bool,
    /// The certificates of a private CA for the Git host, in PEM.
    #[arg(
        long,
        value_name = "FILE",
        requires = "apply",
        conflicts_with = "secret"
    )]
    #[arg(help_heading = "Git")]
    pub(super) ca_file: Option<PathBuf>,
    /// The branch that gets the changes. Defaults to the upstream of the current branch.
    #[arg(long, value_name = "NAME")]
    #[arg(help_heading = "Git")]
    pub(super) branch: Option<String>,
    /// Write to the side branch reverser/NAME-CLUSTER, and propose its commits in pull requests. An existing target keeps
    /// its unpushed edits.
    #[arg(long)]
    #[arg(help_heading = "Git")]
    pub(super) pull_request: bool,
    /// Commit to a folder although it is deployed several times, and to files that several builds read. An edit that
    /// no overlay can take then changes the shared file, and so every other cluster. Prefer --shared-with.
    #[arg(long)]
    #[arg(help_heading = "How edits are written")]
    pub(super) shared: bool,
    /// Another cluster that may change along with this one: the directory, document or values file of its root, as
    /// init lists it. May be repeated.
    #[arg(long, value_name = "ROOT", value_parser = path_in_repository, conflicts_with = "namespace")]
    #[arg(help_heading = "How edits are written")]
    pub(super) shared_with: Vec<String>,
    /// Let an edit change a tag or a number both in a generated file and in its source, which a pipeline runs. SOURCE
    /// defaults to the one that init finds in the history. May be repeated.
    #[arg(long, value_name = "FILE[=SOURCE]", value_parser = generated_file, conflicts_with = "namespace")]
    #[arg(help_heading = "How edits are written")]
    pub(super) edit_source: Vec<(RepoPath, Option<RepoPath>)>,
    /// Also write an edit to what gives its applier its settings, such as a Kustomization's patches or a parent chart's
    /// values. That is the default for a new target. With --apply, this sets it for an existing target.
    #[arg(long, conflicts_with = "namespace")]
    #[arg(help_heading = "How edits are written")]
    pub(super) all_routes: bool,
    /// Write only documents, overlays and Helm values. With --apply, this sets it for an existing target.
    #[arg(long, conflicts_with = "all_routes")]
    #[arg(help_heading = "How edits are written")]
    pub(super) basic_routes: bool,
    /// The kind of a self-hosted Git server; Gitea also stands for Forgejo.
    #[arg(long, value_name = "KIND", requires = "pull_request")]
    #[arg(value_parser = ["GitHub", "GitLab", "Gitea", "AzureDevOps", "BitbucketCloud"])]
    #[arg(help_heading = "Git")]
    pub(super) git_host: Option<String>,
    /// The base URL of the Git host's API, if it does not follow from the repository's URL.
    #[arg(long, value_name = "URL", requires = "pull_request")]
    #[arg(help_heading = "Git")]
    pub(super) api_url: Option<String>,
    /// Treat HelmReleases and Applications as plain documents, and leave the output of their charts alone.
    #[arg(long)]
    #[arg(help_heading = "What is covered")]
    pub(super) no_helm: bool,
    /// End --no-helm for an existing target.
    #[arg(long, conflicts_with = "no_helm", requires = "apply")]
    #[arg(help_heading = "What is covered")]
    pub(super) helm: bool,
    /// What a Helm value may change besides the edited field. A new target gets SameNamespace: its release's other
    /// workloads in that namespace, if the editor may change them. With --apply, this sets it for an existing target.
    #[arg(long, value_name = "MODE", conflicts_with = "no_helm")]
    #[arg(value_parser = ["Refuse", "SameNamespace", "Allow"])]
    #[arg(help_heading = "How edits are written")]
    pub(super) side_effects: Option<String>,
    /// The KubeProvider of this cluster. Defaults to gitops-reverser/local, or to that of an existing target.
    #[arg(long, value_name = "NAMESPACE/NAME", value_parser = reference)]
    #[arg(help_heading = "Names")]
    pub(super) kube_provider: Option<Reference>,
    /// Commit Secrets, encrypted for this age recipient (age1…). For one folder, defaults to those that .sops.yaml names for its Secrets.
    #[arg(long, value_name = "KEY")]
    #[arg(help_heading = "What is covered")]
    pub(super) age_recipient: Vec<String>,
}

impl Arguments {
    /// Returns the KubeProvider for a new target.
    pub(super) fn kube_provider(&self) -> Reference {
        self.kube_provider.clone().unwrap_or_else(|| Reference {
            namespace: "gitops-reverser".to_owned(),
            name: "local".to_owned(),
        })
    }
}

fn dns_label(text: &str) -> Result<String, String> {
    match slug(text) {
        label if label == text => Ok(label),
        label => Err(format!(
            "use up to 63 lower-case letters, digits and single dashes, as in {label}"
        )),
    }
}

fn path_in_repository(text: &str) -> Result<String, String> {
    let path = model::FolderPath::root()
        .resolve(text)
        .filter(|_| !text.is_empty());
    path.map(|path| path.to_string())
        .ok_or_else(|| "write a path from the top of the repository".to_owned())
}

fn generated_file(text: &str) -> Result<(RepoPath, Option<RepoPath>), String> {
    let path = |text| RepoPath::new(path_in_repository(text)?).map_err(|error| error.to_string());
    match text.split_once('=') {
        Some((file, source)) => Ok((path(file)?, Some(path(source)?))),
        None => Ok((path(text)?, None)),
    }
}

fn committer(text: &str) -> Result<Signature, String> {
    let parts = text
        .trim()
        .strip_suffix('>')
        .and_then(|it| it.split_once('<'));
    match parts {
        Some((name, email)) if !name.trim().is_empty() && Identity::is_usable_email(email) => {
            Ok(Signature::cleaned(name, email))
        }
        _ => Err("write a name and an address, as in 'Reverser <reverser@example.com>'".to_owned()),
    }
}

fn email_domain(text: &str) -> Result<String, String> {
    let has_labels = text.split('.').all(|label| !label.is_empty());
    match has_labels && Identity::is_usable_email(&format!("name@{text}")) {
        true => Ok(text.to_lowercase()),
        false => Err("write a domain, as in example.com".to_owned()),
    }
}

fn secret_name(text: &str) -> Result<String, String> {
    reference(&format!("default/{text}")).map(|secret| secret.name)
}

/// Accepts what `spec.appliers.roots` does.
fn root(text: &str) -> Result<String, String> {
    let literal = reference(&text.replace('*', "x"))?;
    Namespace::new(literal.namespace).map_err(|error| error.rule)?;
    Ok(text.to_owned())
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_root_may_have_wildcards() {
        for text in ["flux-system/*", "team-*/apps.*", "*/*", "argocd/root"] {
            assert_eq!(root(text).as_deref(), Ok(text));
        }
        for text in ["*", "/*", "flux-system/", "Team/*", "a/b/*"] {
            assert!(root(text).is_err(), "{text}");
        }
    }
}
