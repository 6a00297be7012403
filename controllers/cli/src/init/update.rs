//! Turns the flags of a later run into changes of the existing objects. What no flag names stays. Pure.

use std::collections::BTreeSet;

use model::Namespace;
use serde_json::{Value, json};

use super::configuration::Configuration;
use super::installation::Installation;
use super::objects::{self, items, text};
use super::{Arguments, rules};

/// The settings of a target that can change without a snapshot committing old differences. For any other, `init`
/// suspends the target and shows its preview first.
const SETTINGS_WITHOUT_WRITE: [&str; 5] = ["commit", "keepLive", "prune", "clusterName", "suspend"];

/// One object's spec, before and after.
pub(super) struct Change {
    pub(super) object: Value,
    pub(super) spec: Value,
}

/// Returns the changes in the order in which to make them: the GitProvider has to grant a branch before the GitBranch
/// uses it. `configuration` has what a first run would create, and `installation` what exists. With `upgrades` (`--upgrade`),
/// the target also gets the settings and kinds that it lacks.
pub(super) fn changes(
    arguments: &Arguments,
    upgrades: bool,
    configuration: &Configuration,
    installation: &Installation,
) -> Vec<Change> {
    let change = |object: &Value, edit: &dyn Fn(&mut Value)| {
        let mut spec = object["spec"].clone();
        edit(&mut spec);
        (spec != object["spec"]).then(|| Change {
            object: object.clone(),
            spec,
        })
    };
    let [provider, branch] = configuration
        .provider_and_branch()
        .map(|mut wanted| wanted["spec"].take());
    let starts_pull_requests = arguments.pull_request && !installation.has_pull_requests();

    let mut changes = Vec::new();
    changes.extend(installation.provider.as_ref().and_then(|stored| change(stored, &|spec| {
        if arguments.secret.is_some() {
            spec["secretRef"] = provider["secretRef"].clone();
        }
        if arguments.committer.is_some() {
                spec["commit"]["committer"] = provider["commit"]["committer"].clone();
            }
            if arguments.pull_request {
            merge(&mut spec["pullRequests"], &provider["pullRequests"]);
        }
        if starts_pull_requests {
            let namespace = &configuration.git_branch().namespace;
            let grant = json!({"consumerNamespaces": {"from": "Names", "names": [namespace]}, "branchPatterns": [branch["branch"]]});
            add_items(&mut spec["allowedGitBranches"], &[grant]);
        }
    })));
    changes.extend(
        installation
            .branch
            .as_ref()
            .filter(|_| starts_pull_requests)
            .and_then(|stored| {
                change(stored, &|spec| {
                    for key in ["branch", "parentBranch", "pullRequest"] {
                        spec[key] = branch[key].clone();
                    }
                })
            }),
    );
    changes.extend(change(&installation.target, &|spec| {
        // The branch of a pull request has the cluster's name, so that two clusters do not share one.
        if upgrades || starts_pull_requests {
            fill(spec, &configuration.target.spec, "/clusterName");
        }
        // A missing `helm` means --no-helm, or a target from an older `init`. `allowSaves` tells them apart, because
        // both defaults came in the same version. A target for one folder never has `allowSaves`.
        if upgrades && spec.pointer("/appliers/allowSaves").is_none() {
            fill(spec, &configuration.target.spec, "/helm");
        }
        if upgrades {
            renew_branches(&configuration.target.spec, spec);
            for pointer in [
                "/appliers/watch",
                "/appliers/watch/versions",
                "/appliers/allowSaves",
            ] {
                fill(spec, &configuration.target.spec, pointer);
            }
        }
        if upgrades || !arguments.cluster.appliers.applier_cluster.is_empty() {
            add_cluster_names(&configuration.target.spec, spec);
        }
        add_generated_files(arguments, upgrades, &configuration.target.spec, spec);
        edit_target(arguments, &configuration.target.spec, spec);
    }));

    let own_rule = installation
        .rules
        .iter()
        .find(|rule| rule["metadata"]["name"] == configuration.name.as_str());
    changes.extend(own_rule.and_then(|stored| {
        change(stored, &|spec| {
            edit_rule(arguments, upgrades, configuration, installation, spec);
        })
    }));
    changes
}

/// Adds the names by which the appliers know this cluster. A target for one folder needs none: its objects name their
/// applier.
fn add_cluster_names(wanted: &Value, spec: &mut Value) {
    let names = items(&wanted["appliers"]["cluster"]);
    if !names.is_empty() {
        add_items(&mut spec["appliers"]["cluster"], names);
    }
}

/// Only adds readers. A target with `watch.versions` has had its separate branches once, so somebody has removed one
/// that it lacks.
fn renew_branches(wanted: &Value, spec: &mut Value) {
    let promoted = items(&wanted["appliers"]["promotedBranches"]);
    if !promoted.is_empty() && !spec["appliers"].is_null() {
        add_items(&mut spec["appliers"]["promotedBranches"], promoted);
    }

    let mut separate = items(&wanted["appliers"]["separateBranches"]).to_vec();
    if spec.pointer("/appliers/watch/versions").is_some() {
        separate.retain(|it| items(&spec["appliers"]["separateBranches"]).contains(it));
    }

    let separate =
        (!separate.is_empty() && !spec["appliers"].is_null()).then(|| Value::from(separate));
    set(spec, "/appliers/separateBranches", separate.as_ref());
}

/// Replaces the entries that `--edit-source` names. With `upgrades`, it also adds the files that are not listed yet.
fn add_generated_files(arguments: &Arguments, upgrades: bool, wanted: &Value, spec: &mut Value) {
    let mut all = items(&spec["appliers"]["generatedFiles"]).to_vec();
    for entry in items(&wanted["appliers"]["generatedFiles"]) {
        let is_named = arguments
            .edit_source
            .iter()
            .any(|(file, _)| entry["path"] == file.as_str());
        match all.iter_mut().find(|it| it["path"] == entry["path"]) {
            Some(stored) if is_named => *stored = entry.clone(),
            None if is_named || upgrades => all.push(entry.clone()),
            _ => {}
        }
    }

    if !all.is_empty() && !spec["appliers"].is_null() {
        spec["appliers"]["generatedFiles"] = all.into();
    }
}

fn edit_target(arguments: &Arguments, wanted: &Value, spec: &mut Value) {
    // These take the value that a new target would get. If it would get none, as with --no-helm, the setting is
    // removed.
    let copied = [
        (arguments.keep_live || arguments.no_keep_live, "/keepLive"),
        (
            arguments.clean_overrides || arguments.no_clean_overrides,
            "/overrides",
        ),
        (
            arguments.all_routes || arguments.basic_routes,
            "/appliers/routes",
        ),
        (arguments.prune_created, "/prune/mode"),
        (arguments.shared, "/kustomize/sharedFiles"),
        (arguments.cluster_name.is_some(), "/clusterName"),
        (arguments.email_domain.is_some(), "/commit/emailDomain"),
        (arguments.no_helm, "/helm"),
        (arguments.cluster_scoped, "/appliers/watch/clusterScoped"),
        (arguments.appliers, "/appliers/watch/appliers"),
        (
            !arguments.only_namespace.is_empty() || arguments.all_namespaces,
            "/appliers/watch/namespaces",
        ),
    ];
    for (_, pointer) in copied.into_iter().filter(|(is_named, _)| *is_named) {
        set(spec, pointer, wanted.pointer(pointer));
    }

    let fixed = [
        (
            arguments.prune,
            "/prune/mode",
            json!(super::prune::ON_EVENT),
        ),
        (arguments.helm, "/helm/values", json!("Edit")),
        (arguments.trial, "/suspend", json!(true)),
    ];
    for (_, pointer, value) in fixed.into_iter().filter(|(is_named, ..)| *is_named) {
        set(spec, pointer, Some(&value));
    }

    if let Some(mode) = &arguments.side_effects
        && spec["helm"]["values"] == "Edit"
    {
        spec["helm"]["sideEffects"] = mode.as_str().into();
    }
    if !arguments.root.is_empty() {
        add_items(
            &mut spec["appliers"]["roots"],
            items(&wanted["appliers"]["roots"]),
        );
    }
    if !arguments.shared_with.is_empty() && !spec["appliers"].is_null() {
        add_items(
            &mut spec["appliers"]["sharedWith"],
            items(&json!(arguments.shared_with)),
        );
    }
    if !arguments.age_recipient.is_empty() {
        let (stored, wanted) = (&mut spec["encryption"], &wanted["encryption"]);
        (stored["provider"], stored["age"]["enabled"]) = (wanted["provider"].clone(), true.into());
        add_items(
            &mut stored["age"]["recipients"]["publicKeys"],
            items(&wanted["age"]["recipients"]["publicKeys"]),
        );
    }
}

fn edit_rule(
    arguments: &Arguments,
    upgrades: bool,
    configuration: &Configuration,
    installation: &Installation,
    spec: &mut Value,
) {
    let entries = installation.entries();
    let named = BTreeSet::from_iter(
        entries
            .flat_map(|entry| items(&entry["resources"]))
            .map(text),
    );
    let mut missing = configuration.target.watched.clone();
    missing.retain(|(_, type_id)| {
        let is_asked_for = if *type_id == rules::secrets() {
            !arguments.age_recipient.is_empty()
        } else {
            upgrades
        };
        is_asked_for && !named.contains(&*type_id.resource) && !named.contains("*")
    });
    let added = rules::entries(
        &missing,
        &configuration.target.namespace,
        &configuration.expressions,
    );

    let stored_namespaces = items(&installation.target["spec"]["appliers"]["watch"]["namespaces"]);
    let (mut entries, mut namespaces) = (
        items(&spec["rules"]).to_vec(),
        Vec::from_iter(arguments.only_namespace.iter().map(Namespace::as_str)),
    );
    if arguments.all_namespaces {
        namespaces.push("*");
    }
    // Without a flag for namespaces, only the added entries get the stored ones. With one, all entries move to them.
    if namespaces.is_empty() {
        entries.extend(in_namespaces(
            added,
            &Vec::from_iter(stored_namespaces.iter().map(text)),
        ));
    } else {
        entries.extend(added);
        entries = in_namespaces(entries, &namespaces);
    }
    spec["rules"] = entries.into();
}

/// Repeats each selection for these namespaces, if there are any.
fn in_namespaces(entries: Vec<Value>, namespaces: &[&str]) -> Vec<Value> {
    if namespaces.is_empty() {
        return entries;
    }
    let mut repeated = Value::Null;
    for namespace in BTreeSet::from_iter(namespaces) {
        for mut entry in entries.clone() {
            entry["sourceNamespace"] = (*namespace).into();
            add_items(&mut repeated, &[entry]);
        }
    }
    items(&repeated).to_vec()
}

fn set(spec: &mut Value, pointer: &str, value: Option<&Value>) {
    let (parent, key) = pointer.rsplit_once('/').unwrap_or_default();
    match value {
        Some(value) => {
            *pointer
                .split('/')
                .skip(1)
                .fold(spec, |object, key| &mut object[key]) = value.clone();
        }
        None => drop(
            spec.pointer_mut(parent)
                .and_then(Value::as_object_mut)
                .and_then(|object| object.remove(key)),
        ),
    }
}

fn fill(spec: &mut Value, wanted: &Value, pointer: &str) {
    if spec.pointer(pointer).is_none() {
        set(spec, pointer, wanted.pointer(pointer));
    }
}

fn merge(stored: &mut Value, wanted: &Value) {
    let mut merged = stored.as_object().cloned().unwrap_or_default();
    merged.extend(wanted.as_object().cloned().unwrap_or_default());
    *stored = merged.into();
}

fn add_items(list: &mut Value, new: &[Value]) {
    let mut all = items(list).to_vec();
    all.extend(Vec::from_iter(
        new.iter().filter(|item| !all.contains(item)).cloned(),
    ));
    *list = all.into();
}

impl Change {
    pub(super) fn kind(&self) -> &str {
        text(&self.object["kind"])
    }

    /// Returns the merge patch of the spec.
    pub(super) fn patch(&self) -> Value {
        merge_patch(&self.object["spec"], &self.spec)
    }

    /// Returns whether the operator then commits differences that it has left alone so far.
    pub(super) fn may_write(&self) -> bool {
        let has_writing_setting = || {
            self.patch()
                .as_object()
                .into_iter()
                .flatten()
                .any(|(key, _)| !SETTINGS_WITHOUT_WRITE.contains(&key.as_str()))
        };
        self.kind() == "WatchRule" || (self.kind() == "GitTarget" && has_writing_setting())
    }

    /// Returns whether it needs no confirmation. That is so for --keep-live, --no-keep-live and --prune-created.
    pub(super) fn is_unasked(&self) -> bool {
        let is_unasked = |(key, value): (&String, &Value)| {
            key == "keepLive" || *value == json!({"mode": super::prune::CREATED})
        };
        self.kind() == "GitTarget"
            && self
                .patch()
                .as_object()
                .into_iter()
                .flatten()
                .all(is_unasked)
    }

    pub(super) fn describe(&self) -> Vec<String> {
        let mut lines = vec![format!("{}:", objects::title(&self.object))];
        describe("spec", &self.object["spec"], &self.spec, &mut lines);
        lines
    }
}

fn keys<'a>(before: &'a Value, after: &'a Value) -> BTreeSet<&'a String> {
    let keys = [before, after]
        .into_iter()
        .filter_map(Value::as_object)
        .flat_map(|object| object.keys());
    keys.filter(|key| before[key] != after[key]).collect()
}

fn merge_patch(before: &Value, after: &Value) -> Value {
    match before.is_object() && after.is_object() {
        true => Value::from_iter(
            keys(before, after)
                .into_iter()
                .map(|key| (key.clone(), merge_patch(&before[key], &after[key]))),
        ),
        false => after.clone(),
    }
}

fn describe(path: &str, before: &Value, after: &Value, lines: &mut Vec<String>) {
    let keys = keys(before, after);
    if !keys.is_empty() {
        return keys
            .into_iter()
            .for_each(|key| describe(&format!("{path}.{key}"), &before[key], &after[key], lines));
    }
    for (sign, one, other) in [('-', before, after), ('+', after, before)] {
        match one {
            Value::Null => {}
            Value::Array(own) => lines.extend(
                own.iter()
                    .filter(|item| !items(other).contains(item))
                    .map(|item| format!("  {sign} {path}[]: {item}")),
            ),
            value => lines.push(format!("  {sign} {path}: {value}")),
        }
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;
    use crate::init::configuration::tests::configuration_of_namespaces;

    #[derive(Parser)]
    struct Command {
        #[command(flatten)]
        arguments: Arguments,
    }

    /// Returns the changes of a target that has manual settings and watches one namespace.
    fn described(flags: &str) -> String {
        let object = |kind: &str, spec: Value| json!({"kind": kind, "metadata": {"namespace": "team-0", "name": "apps"}, "spec": spec});
        let installation = Installation {
            target: object(
                "GitTarget",
                json!({"prune": {"limit": 3}, "helm": {"values": "Edit"}, "appliers": {"watch": {"namespaces": ["shop"]}}}),
            ),
            branch: Some(object("GitBranch", json!({"branch": "main"}))),
            provider: None,
            rules: vec![object(
                "WatchRule",
                json!({"rules": [{"resources": ["services"], "sourceNamespace": "shop"}]}),
            )],
        };
        let mut configuration = configuration_of_namespaces(1);
        configuration.target.spec = json!({"prune": {"limit": 10}, "encryption": {"provider": "sops", "age": {"recipients": {"publicKeys": ["age1"]}}}});

        let arguments = Command::parse_from(
            ["init", "--apply"]
                .into_iter()
                .chain(flags.split_whitespace()),
        )
        .arguments;
        let changes = changes(&arguments, arguments.upgrade, &configuration, &installation);
        Vec::from_iter(changes.iter().flat_map(Change::describe)).join("\n")
    }

    #[test]
    fn only_what_a_flag_names_changes() {
        assert_eq!(described(""), "");
        assert_eq!(
            described("--no-helm"),
            "GitTarget team-0/apps:\n  - spec.helm.values: \"Edit\""
        );
        assert!(described("--pull-request").contains("+ spec.parentBranch: \"main\""));
    }

    #[test]
    fn secrets_are_watched_where_the_rest_is() {
        let changes = described("--age-recipient=age1");
        let added = changes.lines().last().unwrap();
        assert!(
            changes.contains("publicKeys[]: \"age1\"")
                && added.contains("secrets")
                && added.contains("\"sourceNamespace\":\"shop\""),
            "{changes}"
        );
    }

    #[test]
    fn a_trial_of_one_namespace_can_be_widened() {
        let changes = described("--all-namespaces");
        assert!(
            changes.contains("- spec.appliers.watch.namespaces[]: \"shop\"")
                && changes.ends_with("\"sourceNamespace\":\"*\"}"),
            "{changes}"
        );
    }
}
