//! The types that `spec.appliers.watch` takes from the inventories of the covered appliers. Pure.
//!
//! The status keeps them, so that a restart begins with the same watches before the appliers are listed. A type stays
//! when its last object goes, since the first snapshot of a new watch would commit the objects that people have created
//! in the meantime, without their authors.

use std::collections::BTreeSet;

use applier::observer::{Coverage, OptIn};
use crds::git_target::{InventoryWatch, Sharing};
use model::{Millis, Namespace, ObjectName, RuleKey, Scope, Selector, ServedType, TypeId};
use policy::SourceScope;
use source::catalog::exclusion::is_excluded;
use source::{ItemDeclaration, RuleDeclaration};

use super::observe::Observed;
use super::{applications, last_known};

const APPLICATION: (&str, &str) = ("argoproj.io", "Application");

/// Each type with whether it is namespaced.
type Types = BTreeSet<(TypeId, bool)>;

fn settings(observed: &Observed) -> Option<&InventoryWatch> {
    observed
        .subject
        .object
        .spec
        .appliers
        .as_ref()?
        .watch
        .as_ref()
}

/// Returns the types of which only versions, images and existing Helm values are written.
pub(super) fn versions_only(observed: &Observed, coverage: &Coverage) -> BTreeSet<TypeId> {
    let is_limited =
        settings(observed).is_some_and(|it| it.versions == Some(true) && it.appliers != Some(true));
    let has_rule = |type_id: &TypeId| observed.rules.iter().any(|rule| rule.selects(type_id));
    coverage
        .with_versions()
        .filter(|it| is_limited && !has_rule(it))
        .collect()
}

/// Returns the types that the covered appliers deploy, and that can be mirrored at all.
fn deployed(observed: &Observed) -> Option<(&Coverage, Vec<&ServedType>)> {
    let coverage = observed.findings.coverage.as_deref()?;
    let mut kinds = BTreeSet::from_iter(
        coverage
            .deployed()
            .map(|it| (it.group.as_str(), it.kind.as_str())),
    );

    // The inventory of a parent has the set, and not its Applications.
    let edits_versions = settings(observed).is_some_and(|it| it.versions == Some(true));
    if edits_versions && !coverage.live.generated_by.is_empty() {
        kinds.insert(APPLICATION);
    }
    Some((coverage, served_types(observed, &kinds)?))
}

/// Returns the served types of these groups and kinds, as far as they can be mirrored.
fn served_types<'a>(
    observed: &'a Observed,
    kinds: &BTreeSet<(&str, &str)>,
) -> Option<Vec<&'a ServedType>> {
    let served = observed.types.as_deref()?.types.iter();
    let mut types = Vec::from_iter(served.filter(|served| {
        kinds.contains(&(&*served.type_id.group, served.kind.as_str()))
            && !is_excluded(&served.type_id, &[])
    }));
    types.dedup_by_key(|served| &served.type_id);
    Some(types)
}

/// Returns the types to watch: those in the status and those deployed now, without the ones that lack their opt-in.
/// Until the appliers and the served types are known, it returns those in the status.
fn followed(observed: &Observed) -> Types {
    let Some(settings) = settings(observed) else {
        return Types::new();
    };
    let status = observed.subject.object.status.as_ref();
    let mut types = status
        .and_then(|status| status.sharing.as_ref())
        .map(recorded)
        .unwrap_or_default();

    if let Some((coverage, deployed)) = deployed(observed) {
        let key = |served: &ServedType| (served.type_id.clone(), served.namespaced);
        types.extend(deployed.into_iter().map(key));
        for served in observed.types.iter().flat_map(|catalog| &catalog.types) {
            let is_wanted =
                match coverage.opt_in_for(&served.type_id.group, &served.kind, served.namespaced) {
                    // These need a rule, because they need encryption.
                    _ if served.sensitive => false,
                    Some(OptIn::Secrets) => false,
                    Some(OptIn::ClusterScoped) => settings.cluster_scoped == Some(true),
                    Some(OptIn::Appliers) => {
                        let has_versions = coverage.with_versions().any(|it| it == served.type_id);
                        settings.appliers == Some(true)
                            || (settings.versions == Some(true) && has_versions)
                    }
                    None => true,
                };
            if !is_wanted {
                types.remove(&key(served));
            }
        }
    }
    types
}

fn recorded(sharing: &Sharing) -> Types {
    let lists = [
        (&sharing.inventory_types, true),
        (&sharing.cluster_inventory_types, false),
    ];
    let names = lists
        .into_iter()
        .flat_map(|(names, is_namespaced)| names.iter().map(move |name| (name, is_namespaced)));
    Types::from_iter(names.map(|(name, is_namespaced)| {
        let (resource, group) = name.split_once('.').unwrap_or((name, ""));
        (TypeId::new(group, resource), is_namespaced)
    }))
}

/// How many notes `status.sharing.unresolved` has.
const MAX_UNRESOLVED: usize = 20;

pub(super) fn record(observed: &Observed, sharing: &mut Sharing) {
    let types = followed(observed);
    let names = |is_namespaced| {
        Vec::from_iter(
            types
                .iter()
                .filter(|it| it.1 == is_namespaced)
                .map(|it| it.0.to_string()),
        )
    };
    (sharing.inventory_types, sharing.cluster_inventory_types) = (names(true), names(false));
    // The types whose metadata watch fails, for example for lack of RBAC.
    sharing.unreported_types = Vec::from_iter(observed.unreported.iter().map(ToString::to_string));

    let unresolved = observed
        .findings
        .coverage
        .iter()
        .flat_map(|it| &it.unresolved);
    sharing.unresolved = unresolved.take(MAX_UNRESOLVED).cloned().collect();
}

/// Returns the granted namespaces among those that the settings name.
fn namespaces(settings: &InventoryWatch, grant: &SourceScope) -> Vec<Scope> {
    let granted = &grant.namespaces;
    match &settings.namespaces {
        None if granted.allows_every() => vec![Scope::AllNamespaces],
        None => granted.names().cloned().map(Scope::Namespace).collect(),
        Some(names) => {
            let names = BTreeSet::from_iter(
                names
                    .iter()
                    .filter_map(|name| Namespace::new(name.as_str()).ok()),
            );
            names
                .into_iter()
                .filter(|name| granted.allows(name))
                .map(Scope::Namespace)
                .collect()
        }
    }
}

/// Returns a rule for each type. It counts as the youngest, so a WatchRule that selects the type in another way wins.
pub(super) fn rules(observed: &Observed, grant: &SourceScope) -> Vec<RuleDeclaration> {
    let rule = |(type_id, is_namespaced): (TypeId, bool)| {
        let scopes = match is_namespaced {
            true => namespaces(settings(observed)?, grant),
            false => vec![
                grant
                    .cluster_resources
                    .allows(&type_id)
                    .then_some(Scope::Cluster)?,
            ],
        };
        let items = scopes.into_iter().map(|scope| ItemDeclaration {
            resources: vec![type_id.resource.to_string()],
            api_groups: Some(vec![type_id.group.to_string()]),
            api_versions: None,
            scope,
            selector: Selector::everything(),
        });
        // No WatchRule can have a colon in its name.
        let name = ObjectName::new(format!("inventory:{type_id}").as_str()).ok()?;
        Some(RuleDeclaration {
            rule: RuleKey::new(observed.key.namespace.clone(), name),
            created_at: Millis::MAX,
            items: items.collect(),
            cluster_grant: None,
        })
    };
    followed(observed).into_iter().filter_map(rule).collect()
}

/// Returns what is deployed and not watched, so that only its metadata shows an edit.
pub(super) fn unwatched(observed: &Observed, grant: &SourceScope) -> Vec<(ServedType, Scope)> {
    let deployed = match deployed(observed) {
        Some((_, types)) => Some(types),
        None => served_types(observed, &last_known::unwatched_kinds(observed)),
    };
    let (Some(settings), Some(deployed), Some(watches)) = (
        settings(observed),
        deployed,
        applications::watches(observed),
    ) else {
        return Vec::new();
    };
    let followed = followed(observed);
    let namespaces = namespaces(settings, grant);

    let mut unwatched = Vec::new();
    for served in deployed {
        let is_watched = watches.0.iter().any(|(group, kind, _)| {
            (*group, *kind) == (&*served.type_id.group, served.kind.as_str())
        });
        // A followed cluster-scoped type may lack its grant, and then never gets a watch.
        let is_about_to_be =
            served.namespaced && followed.contains(&(served.type_id.clone(), true));
        let scopes = match served.namespaced {
            _ if is_watched || is_about_to_be => &[][..],
            true => &namespaces,
            // A target for some namespaces says nothing about the rest of the cluster.
            false if namespaces == [Scope::AllNamespaces] => &[Scope::Cluster],
            false => &[],
        };
        unwatched.extend(scopes.iter().map(|scope| (served.clone(), scope.clone())));
    }
    unwatched
}
