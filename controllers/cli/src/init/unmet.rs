//! Finds the flags that an existing target does not fulfil. Pure.
//!
//! A later run ignores no flag. `update` makes the changes that it can; if a flag is not true of the result, `init`
//! changes nothing and says what to do. So a flag that `update` forgets is refused.

use model::{Namespace, RepositoryUrl, Scheme};
use serde_json::Value;

use super::configuration::Configuration;
use super::installation::{Installation, referenced};
use super::objects::{items, text};
use super::{Arguments, prune, remote, rules};

const REPLACE: &str =
    "that cannot change. To replace the target, delete it first; for a second one, pass --name";
const EDIT_RULES: &str = "edit the WatchRules of the target";
const EDIT_TARGET: &str = "init cannot set that for this target; edit its spec";
const EDIT_PROVIDER: &str = "edit the GitProvider of its GitBranch";
const NO_WATCH: &str = "that needs spec.appliers.watch, which ignores label selectors; add a WatchRule for those kinds instead";
const NO_TOKEN: &str = "it uses no token; with an SSH URL, only --pull-request needs one";
const UNREAD: &str =
    "its GitBranch or GitProvider cannot be read; leave the flag out, or ask their owner";

/// A flag that was given, and is not true of the objects.
pub(super) struct Unmet {
    pub(super) flag: &'static str,
    /// What to do, if a change by `init` cannot fulfil it.
    pub(super) remedy: &'static str,
}

/// A flag, whether it is given, whether it is true of the objects, and the remedy.
type Check = (&'static str, bool, bool, &'static str);

/// Compares each given flag with the objects. `configuration` has what a first run would create.
///
/// The flags that are missing here choose the target, or say how the command runs. A test goes through all.
pub(super) fn flags(
    arguments: &Arguments,
    configuration: &Configuration,
    installation: &Installation,
) -> Vec<Unmet> {
    let checks = [
        of_appliers(arguments, installation),
        of_watches(arguments, configuration, installation),
        of_settings(arguments, &installation.target["spec"]),
        of_repository(arguments, configuration, installation),
    ];
    let unmet = checks
        .into_iter()
        .flatten()
        .filter(|(_, is_given, is_true, _)| *is_given && !is_true);
    unmet
        .map(|(flag, _, _, remedy)| Unmet { flag, remedy })
        .collect()
}

#[rustfmt::skip]
fn of_appliers(arguments: &Arguments, installation: &Installation) -> Vec<Check> {
    let Arguments { kube_provider, applier_provider, root, .. } = arguments;
    let (flags, hub) = (&arguments.cluster.appliers, installation.hub());
    let provider = Some(referenced(&installation.target, "kubeProviderRef"));

    let stored = &installation.target["spec"]["appliers"];
    let lists = |key: &str, names: &[String]| {
        names.iter().all(|name| items(&stored[key]).iter().any(|it| text(it) == name))
    };
    let edits_source = |(file, _): &(model::RepoPath, _)| {
items(&stored["generatedFiles"]).iter().any(|it| it["path"] == file.as_str() && it["editSource"] == true)
};

    // For one folder, these two only say how `init` reads the appliers.
    let names_hub = flags.applier_context.is_some() && !stored.is_null();
    let names_cluster = !flags.applier_cluster.is_empty() && !stored.is_null();
    vec![
        ("--kube-provider", kube_provider.is_some(), *kube_provider == provider, REPLACE),
        ("--applier-context", names_hub, hub.is_some(), REPLACE),
        ("--applier-provider", applier_provider.is_some(), *applier_provider == hub, REPLACE),
        ("--applier-cluster", names_cluster, lists("cluster", &flags.applier_cluster), EDIT_TARGET),
        ("--root", !root.is_empty(), lists("roots", root), EDIT_TARGET),
        ("--shared-with", !arguments.shared_with.is_empty(), lists("sharedWith", &arguments.shared_with), EDIT_TARGET),
        ("--edit-source", !arguments.edit_source.is_empty(), arguments.edit_source.iter().all(edits_source), EDIT_TARGET),
        ("--all-routes", arguments.all_routes, stored["routes"] == "All", EDIT_TARGET),
        ("--basic-routes", arguments.basic_routes, stored["routes"] != "All", EDIT_TARGET),
    ]
}

#[rustfmt::skip]
fn of_watches(arguments: &Arguments, configuration: &Configuration, installation: &Installation) -> Vec<Check> {
    let watch = &installation.target["spec"]["appliers"]["watch"];
    let limited_to = Vec::from_iter(items(&watch["namespaces"]).iter().map(text));
    let of_rules = Vec::from_iter(installation.entries().filter_map(|it| it["sourceNamespace"].as_str()));
    let given = Vec::from_iter(arguments.only_namespace.iter().map(Namespace::as_str));

    let watches_all = limited_to.is_empty() && of_rules.contains(&"*");
    let watches_given = given.iter().all(|name| of_rules.contains(name));
    let watches_no_other = limited_to.iter().chain(&of_rules).all(|name| given.contains(name));
    vec![
        ("--selector", arguments.cluster.selector.is_some(), has_selector(configuration, installation), EDIT_RULES),
        ("--only-namespace", !given.is_empty(), watches_given && watches_no_other, EDIT_RULES),
        ("--all-namespaces", arguments.all_namespaces, watches_all, EDIT_RULES),
        ("--age-recipient", !arguments.age_recipient.is_empty(), mirrors_secrets(configuration, installation), EDIT_RULES),
        ("--cluster-scoped", arguments.cluster_scoped, watch["clusterScoped"] == true, NO_WATCH),
        ("--appliers", arguments.appliers, watch["appliers"] == true, NO_WATCH),
    ]
}

#[rustfmt::skip]
fn of_settings(arguments: &Arguments, spec: &Value) -> Vec<Check> {
    let prune_mode = spec["prune"]["mode"].as_str().unwrap_or(prune::ON_EVENT);
    let (keeps_live, edits_values) = (!spec["keepLive"].is_null(), spec["helm"]["values"] == "Edit");
    let cleans = spec["overrides"]["cleanup"] == "Auto";
    vec![
        ("--trial", arguments.trial, spec["suspend"] == true, EDIT_TARGET),
        of_text("--cluster-name", arguments.cluster_name.as_deref(), &spec["clusterName"], EDIT_TARGET),
        of_text("--email-domain", arguments.email_domain.as_deref(), &spec["commit"]["emailDomain"], EDIT_TARGET),
        ("--prune", arguments.prune, prune_mode == prune::ON_EVENT, EDIT_TARGET),
        ("--prune-created", arguments.prune_created, prune_mode == prune::CREATED, EDIT_TARGET),
        ("--keep-live", arguments.keep_live, keeps_live, EDIT_TARGET),
        ("--no-keep-live", arguments.no_keep_live, !keeps_live, EDIT_TARGET),
        ("--clean-overrides", arguments.clean_overrides, cleans, EDIT_TARGET),
        ("--no-clean-overrides", arguments.no_clean_overrides, !cleans, EDIT_TARGET),
        ("--shared", arguments.shared, spec["kustomize"]["sharedFiles"] == "Edit", EDIT_TARGET),
        ("--helm", arguments.helm, edits_values, EDIT_TARGET),
        ("--no-helm", arguments.no_helm, !edits_values, EDIT_TARGET),
        of_text("--side-effects", arguments.side_effects.as_deref(), &spec["helm"]["sideEffects"], "add --helm, because it needs Helm values"),
    ]
}

#[rustfmt::skip]
fn of_repository(arguments: &Arguments, configuration: &Configuration, installation: &Installation) -> Vec<Check> {
    let provider = installation.provider.as_ref().map_or(&Value::Null, |it| &it["spec"]);
    let (url, api) = (installation.url(), &provider["pullRequests"]);
    let remedy = |usual| if provider.is_null() { UNREAD } else { usual };

    let has_url = arguments.url.as_deref().zip(url.as_ref()).is_some_and(is_same_way);
    let has_ssh = url.is_some_and(|url| url.scheme() == Scheme::Ssh);
    // A pull request without a parent goes to the default branch, which may be any.
    let has_branch = installation.branch.is_some()
        && installation.applied_branch().is_none_or(|it| Some(it) == arguments.branch.as_deref());
    let token = configuration.token_secret();
    let uses_token = [provider, api].iter().any(|it| text(&it["secretRef"]["name"]) == token);
    vec![
        ("--url", arguments.url.is_some(), has_url, remedy(REPLACE)),
        ("--ssh", arguments.ssh, has_ssh, remedy(REPLACE)),
        ("--branch", arguments.branch.is_some(), has_branch, remedy(REPLACE)),
        of_text("--secret", arguments.secret.as_deref(), &provider["secretRef"]["name"], remedy(EDIT_PROVIDER)),
        of_text("--committer", arguments.committer.as_ref().map(|it| &*it.email), &provider["commit"]["committer"]["email"], remedy(EDIT_PROVIDER)),
        ("--replace-token", arguments.replace_token, uses_token, remedy(NO_TOKEN)),
        ("--ca-file", arguments.ca_file.is_some(), uses_token, remedy(NO_TOKEN)),
        ("--pull-request", arguments.pull_request, installation.has_pull_requests(), remedy(EDIT_PROVIDER)),
        of_text("--git-host", arguments.git_host.as_deref(), &api["host"], remedy(EDIT_PROVIDER)),
        of_text("--api-url", arguments.api_url.as_deref(), &api["apiURL"], remedy(EDIT_PROVIDER)),
    ]
}

fn of_text(flag: &'static str, given: Option<&str>, stored: &Value, remedy: &'static str) -> Check {
    (flag, given.is_some(), stored.as_str() == given, remedy)
}

/// A trailing `.git` makes no difference, but another transport does.
fn is_same_way((given, stored): (&str, &RepositoryUrl)) -> bool {
    remote::without_credential(given)
        .is_ok_and(|given| (given.id(), given.scheme()) == (stored.id(), stored.scheme()))
}

fn has_selector(configuration: &Configuration, installation: &Installation) -> bool {
    installation.entries().all(|entry| {
        let stored = rules::expressions_of(&entry["objectSelector"]);
        configuration
            .expressions
            .iter()
            .all(|it| stored.contains(it))
    })
}

fn mirrors_secrets(configuration: &Configuration, installation: &Installation) -> bool {
    let [stored, wanted] = [&installation.target["spec"], &configuration.target.spec]
        .map(|spec| items(&spec["encryption"]["age"]["recipients"]["publicKeys"]));
    let entries = installation.entries();
    let mut resources = entries.flat_map(|entry| items(&entry["resources"]));
    wanted.iter().all(|key| stored.contains(key))
        && resources.any(|name| name == "secrets" || name == "*")
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use clap::{CommandFactory as _, Parser};
    use model::TypeId;
    use serde_json::json;

    use super::*;
    use crate::init::configuration::tests::configuration_of_namespaces;
    use crate::init::update::{self, Change};

    #[derive(Parser)]
    struct Command {
        #[command(flatten)]
        arguments: Arguments,
    }

    #[derive(Debug)]
    enum Effect {
        /// It changes the objects, which shows as this text.
        Changes(&'static str),
        Refused,
        /// It chooses the target, or says how the command runs.
        OfTheRun,
    }
    use Effect::{Changes, OfTheRun, Refused};

    /// Each flag with a value that the target does not have. The first word is the flag that is tested.
    #[rustfmt::skip]
    const CASES: &[(&str, Effect)] = &[
        ("--kubeconfig=other", OfTheRun),
        ("--context=other", OfTheRun),
        ("--as=other", OfTheRun),
        ("--as-group=other --as=other", OfTheRun),
        ("--namespace=other", OfTheRun),
        ("--name=other", OfTheRun),
        ("--apply", OfTheRun),
        ("--export", OfTheRun),
        ("--yes", OfTheRun),
        ("--timeout=1s", OfTheRun),
        ("--upgrade", Changes("+ spec.appliers.cluster[]: \"harbour\"")),
        ("--applier-cluster=harbour", Changes("+ spec.appliers.cluster[]: \"harbour\"")),
        ("--applier-context=hub --applier-cluster=harbour", Refused),
        ("--applier-provider=operator/hub --applier-context=hub --applier-cluster=harbour", Refused),
        ("--kube-provider=operator/other", Refused),
        ("--root=team-*/*", Changes("+ spec.appliers.roots[]: \"team-*/*\"")),
        ("--selector=app=web", Refused),
        ("--only-namespace=data", Changes("\"sourceNamespace\":\"data\"")),
        ("--all-namespaces", Changes("\"sourceNamespace\":\"*\"")),
        ("--cluster-scoped", Changes("+ spec.appliers.watch.clusterScoped")),
        ("--appliers", Changes("+ spec.appliers.watch.appliers")),
        ("--age-recipient=age1", Changes("publicKeys[]: \"age1\"")),
        ("--trial", Changes("+ spec.suspend")),
        ("--cluster-name=edge", Changes("+ spec.clusterName: \"edge\"")),
        ("--prune", Changes("+ spec.prune.mode: \"OnEvent\"")),
        ("--prune-created", Changes("+ spec.prune.mode: \"Created\"")),
        ("--keep-live", Changes("+ spec.keepLive")),
        ("--no-keep-live", Changes("- spec.keepLive")),
        ("--clean-overrides", Changes("+ spec.overrides.cleanup")),
        ("--no-clean-overrides", Changes("- spec.overrides")),
        ("--all-routes", Changes("+ spec.appliers.routes")),
        ("--basic-routes", Changes("- spec.appliers.routes")),
        ("--shared", Changes("+ spec.kustomize.sharedFiles")),
        ("--shared-with=./clusters/b/", Changes("+ spec.appliers.sharedWith[]: \"clusters/b\"")),
        ("--edit-source=values.yaml=values.tpl", Changes("+ spec.appliers.generatedFiles[]")),
        ("--helm", Changes("+ spec.helm.values")),
        ("--no-helm", Changes("- spec.helm.values")),
        ("--side-effects=SameNamespace --helm", Changes("+ spec.helm.sideEffects: \"SameNamespace\"")),
        ("--url=https://git.example.com/acme/Shop.git", Refused),
        ("--branch=other", Refused),
        ("--committer=Bot<bot@example.com>", Changes("+ spec.commit")),
        ("--email-domain=example.com", Changes("+ spec.commit")),
        ("--secret=login", Changes("+ spec.secretRef.name: \"login\"")),
        // The target has a deploy key.
        ("--replace-token", Refused),
        ("--ca-file=ca.crt", Refused),
        ("--ssh", Refused),
        ("--pull-request --git-host=Gitea", Changes("+ spec.parentBranch")),
        ("--git-host=Gitea --pull-request", Changes("+ spec.pullRequests.host")),
        ("--api-url=https://api.test --pull-request --git-host=Gitea", Changes("+ spec.pullRequests.apiURL")),
    ];

    fn flag_of(case: &str) -> &str {
        case.split(['=', ' ']).next().unwrap()
    }

    /// Returns a target of one namespace that has the opposite of what a flag asks for.
    fn existing(flag: &str) -> Installation {
        let mut first = configuration_of_namespaces(0);
        first.pull_requests = None;
        first.target.watched = [(Namespace::new("shop").ok(), TypeId::new("", "services"))].into();
        first.target.spec = json!({"prune": {"mode": "Never"}, "appliers": {"roots": ["argocd/root"], "watch": {"namespaces": ["shop"]}}});
        match flag {
            "--no-keep-live" => first.target.spec["keepLive"] = json!({"timeout": "2m"}),
            "--no-clean-overrides" => first.target.spec["overrides"] = json!({"cleanup": "Auto"}),
            "--basic-routes" => first.target.spec["appliers"]["routes"] = json!("All"),
            "--no-helm" => first.target.spec["helm"] = json!({"values": "Edit"}),
            "--ssh" => first.url = RepositoryUrl::new("https://git.example.com/acme/Shop").unwrap(),
            _ => {}
        }

        let [provider, branch, mut target, rule] = first.objects(None).try_into().unwrap();
        target["spec"]["suspend"] = false.into();
        Installation {
            target,
            branch: Some(branch),
            provider: Some(provider),
            rules: vec![rule],
        }
    }

    /// Returns what a first run with the flags of the cases would create.
    fn wanted(arguments: &Arguments) -> Configuration {
        let mut configuration = configuration_of_namespaces(1);
        configuration.secret.clone_from(&arguments.secret);
        configuration.pull_requests = remote::pull_requests(arguments, &configuration.url).unwrap();
        configuration.expressions = rules::expressions("app=web").unwrap();

        let mut watch = json!({"clusterScoped": true, "appliers": true});
        if !arguments.all_namespaces {
            watch["namespaces"] = json!(["data"]);
        }
        configuration.target.spec = json!({
            "appliers": {"roots": arguments.root, "cluster": ["harbour"], "watch": watch,
                "generatedFiles": [{"path": "values.yaml", "source": "values.tpl", "editSource": true}]},
            "clusterName": "edge",
            "prune": {"mode": "Created"},
            "kustomize": {"sharedFiles": "Edit"},
            "encryption": {"provider": "sops", "age": {"recipients": {"publicKeys": ["age1"]}}},
        });
        if arguments.all_routes {
            configuration.target.spec["appliers"]["routes"] = json!("All");
        }
        if arguments.clean_overrides {
            configuration.target.spec["overrides"] = json!({"cleanup": "Auto"});
        }
        if arguments.keep_live {
            configuration.target.spec["keepLive"] = json!({"timeout": "2m"});
        }
        configuration.committer.clone_from(&arguments.committer);
        if let Some(domain) = &arguments.email_domain {
            configuration.target.spec["commit"] = json!({"emailDomain": domain});
        }
        configuration
    }

    #[test]
    fn every_flag_has_a_case() {
        let command = Command::command();
        let all = command.get_arguments().filter_map(clap::Arg::get_long);
        assert_eq!(
            BTreeSet::from_iter(all),
            BTreeSet::from_iter(CASES.iter().map(|(case, _)| &flag_of(case)[2..]))
        );
    }

    #[test]
    fn a_later_run_carries_out_or_refuses_each_flag() {
        for (case, effect) in CASES
            .iter()
            .filter(|(_, effect)| !matches!(effect, OfTheRun))
        {
            let words = ["init", "--apply"].into_iter().chain(case.split(' '));
            let (arguments, flag) = (Command::parse_from(words).arguments, flag_of(case));
            let (configuration, before) = (wanted(&arguments), existing(flag));
            let is_unmet = |installation: &Installation| {
                let unmet = flags(&arguments, &configuration, installation);
                unmet.iter().any(|unmet| unmet.flag == flag)
            };

            let changes = update::changes(&arguments, arguments.upgrade, &configuration, &before);
            let shown = Vec::from_iter(changes.iter().flat_map(Change::describe)).join("\n");
            let is_refused = is_unmet(&before.after(&changes, &[]));
            let is_expected = match effect {
                Changes(text) => shown.contains(text) && !is_refused,
                Refused | OfTheRun => is_refused,
            };
            assert!(is_expected, "{case} should be {effect:?}:\n{shown}");
            assert!(
                is_unmet(&before) || arguments.upgrade,
                "{case} is not checked"
            );
        }
    }
}
