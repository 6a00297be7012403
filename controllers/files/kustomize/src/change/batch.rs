//! Routes the changes of several objects to their existing inputs, and verifies them together.

use std::collections::{BTreeMap, BTreeSet};

use model::{FileTree, FolderPath, IssueKind, Refusal, RepoPath};
use serde_json::Value;

use super::route::Router;
use super::target::{self, DesiredValue, InputEdit};
use super::trial::{Expected, Trial};
use super::{Changed, DesiredChange, Scope, delta, in_place, marker, position, refuse, text};
use crate::load::Loader;
use crate::node::Supplier;
use crate::{BuildError, Cache, PatchMode, Render, Rendered};

/// Sends each difference to the existing input that supplies the value.
pub(super) fn route_changes(
    tree: FileTree<'_>,
    of: (&FolderPath, &Render),
    scope: Scope<'_>,
    desired_changes: &[DesiredChange],
    cache: &mut Cache,
) -> Result<Changed, BuildError> {
    route_or_retry(tree, of, scope, (desired_changes, BTreeSet::new()), cache)
}

/// Routes changes, and again without the preferred edits that fail. `in_documents` are the positions of the sorted
/// changes whose new image names do not go to an entry.
fn route_or_retry(
    tree: FileTree<'_>,
    (root, render): (&FolderPath, &Render),
    scope: Scope<'_>,
    (desired_changes, mut in_documents): (&[DesiredChange], BTreeSet<usize>),
    cache: &mut Cache,
) -> Result<Changed, BuildError> {
    // The result must not depend on the order of the changes.
    let mut desired_changes: Vec<DesiredChange> = desired_changes.to_vec();
    desired_changes.sort_by(|one, other| one.object.cmp(&other.object));
    let mut router = Router::new(tree, root, scope, render, cache)?;
    let Routed {
        mut refused,
        expected,
        mut routes,
        respelled,
        mut in_entries,
    } = route_all(&mut router, render, &desired_changes, &in_documents)?;
    for (index, edit) in conflicts(&routes) {
        let text = router.bytes(&edit.target.file)?;
        routes.remove(&index);
        refused.insert(index, refuse::disagreement(text::place(&edit, &text)));
    }
    let readers = router
        .graph
        .folders()
        .filter_map(|folder| router.graph.get(folder));
    let patches = readers
        .flat_map(|reader| &reader.patches)
        .filter(|_| scope.patches == PatchMode::Edit);
    let patch_files: BTreeSet<RepoPath> = patches.map(|patch| patch.path.clone()).collect();
    let mut trial = Trial {
        tree,
        root,
        render,
        expected: &expected,
        routes: &routes,
        cache,
    };
    let mut settled = trial.settle(components(&routes))?;
    for (path, after) in &mut settled.files {
        if marker::is_kustomization(path) {
            marker::mark_entries(
                &Loader::new(tree, cache).bytes(path)?.unwrap_or_default(),
                after,
            );
        }
    }
    refused.extend(settled.refused);
    in_entries.retain(|index| refused.contains_key(index));
    if !in_entries.is_empty() {
        in_documents.extend(in_entries);
        return route_or_retry(
            tree,
            (root, render),
            scope,
            (&desired_changes, in_documents),
            cache,
        );
    }
    let stuck: Vec<usize> = respelled
        .into_iter()
        .filter(|wish| refused.contains_key(wish))
        .collect();
    if !stuck.is_empty() {
        // A patch may select the object by its current namespace, so retry without the namespace edit.
        for wish in stuck {
            desired_changes[wish].names_namespace = None;
        }
        return route_or_retry(
            tree,
            (root, render),
            scope,
            (&desired_changes, in_documents),
            cache,
        );
    }
    for (index, refusal) in &mut refused {
        // A patch of the root overrides a base, and a patch that other objects share.
        let edits_patch = routes.get(index).is_some_and(|edits| {
            edits
                .iter()
                .any(|edit| patch_files.contains(&edit.target.file))
        });
        if edits_patch || refusal.issue == Some(IssueKind::WriteEscapesScope) {
            refuse::suggest(refusal, PatchMode::Author, scope.patches);
        }
    }
    let landed = routes
        .iter()
        .filter(|(index, edits)| !edits.is_empty() && !refused.contains_key(index));
    let landed = landed.map(|(index, edits)| {
        let files = edits.iter().map(|edit| edit.target.file.clone());
        (desired_changes[*index].object.clone(), files.collect())
    });
    Ok(Changed {
        files: settled.files,
        removed: BTreeSet::new(),
        landed: landed.collect(),
        refused: refused
            .into_iter()
            .map(|(index, refusal)| (desired_changes[index].object.clone(), refusal))
            .collect(),
    })
}

/// The result of routing the desired changes.
#[derive(Default)]
struct Routed {
    refused: BTreeMap<usize, Refusal>,
    expected: BTreeMap<usize, Expected>,
    routes: BTreeMap<usize, Vec<InputEdit>>,
    /// The changes whose documents gain or lose their namespace field.
    respelled: Vec<usize>,
    /// The changes whose new image name goes to an entry.
    in_entries: Vec<usize>,
}

fn route_all(
    router: &mut Router<'_>,
    render: &Render,
    desired_changes: &[DesiredChange],
    in_documents: &BTreeSet<usize>,
) -> Result<Routed, BuildError> {
    let mut routed = Routed::default();
    for (index, wish) in desired_changes.iter().enumerate() {
        let Some(at) = position(render, &wish.object) else {
            let refusal = refuse::not_rendered(router.root_path());
            routed.refused.insert(index, refusal);
            continue;
        };
        let object = &render.objects[at];
        let mut wanted = in_place(&wish.wanted, object, &wish.object);
        router.renames_in_entry = !in_documents.contains(&index);
        let route = router.route(at, &wanted)?;
        if std::mem::take(&mut router.has_renamed_in_entry) {
            routed.in_entries.push(index);
        }
        let mut edits = match route {
            Ok(edits) => edits,
            Err(refusal) => {
                routed.refused.insert(index, *refusal);
                continue;
            }
        };
        if let Some(names_it) = wish.names_namespace
            && let Some(edit) = router.namespace(at, &edits, &wish.object, names_it)?
        {
            respell(&mut wanted, object, &edit);
            edits.push(edit);
            routed.respelled.push(index);
        }
        // The trial verifies only edits. A reference can be written as desired, and yet build to another name.
        if edits.is_empty() && !object.agrees_with(&wanted) {
            let differences = delta::deltas(&object.node, &wanted);
            let field = differences.first().map(|it| delta::spelled(&it.way));
            routed
                .refused
                .insert(index, refuse::overridden(router.root_path(), field));
            continue;
        }
        routed.routes.insert(index, edits);
        routed.expected.insert(index, Expected { at, wanted });
    }
    Ok(routed)
}

/// Adjusts the desired value after the document gains or loses its namespace. A namespace set by a kustomization stays.
fn respell(wanted: &mut Value, object: &Rendered, edit: &InputEdit) {
    let metadata = object.node.get("metadata");
    let rendered = metadata.and_then(|metadata| metadata.get("namespace"));
    let is_given = rendered.is_some_and(|node| !matches!(node.supplier, Supplier::Document(_)));
    let Some(metadata) = wanted.get_mut("metadata").and_then(Value::as_object_mut) else {
        return;
    };
    match &edit.says {
        _ if is_given => {}
        DesiredValue::Value(namespace) => {
            metadata.insert("namespace".to_owned(), namespace.clone());
        }
        DesiredValue::Nothing | DesiredValue::Items(_) => {
            metadata.remove("namespace");
        }
    }
}

/// Finds changes that need different values in the same input.
fn conflicts(routes: &BTreeMap<usize, Vec<InputEdit>>) -> Vec<(usize, InputEdit)> {
    let mut said: BTreeMap<_, Vec<(usize, &InputEdit)>> = BTreeMap::new();
    for (index, edit) in routes
        .iter()
        .flat_map(|(index, edits)| edits.iter().map(|edit| (*index, edit)))
    {
        said.entry(&edit.target).or_default().push((index, edit));
    }
    let disagree = |edits: &&Vec<(usize, &InputEdit)>| {
        edits.iter().any(|(_, edit)| edit.says != edits[0].1.says)
    };
    let edits = said.values().filter(disagree).flatten();
    edits
        .map(|(index, edit)| (*index, (*edit).clone()))
        .collect()
}

/// Groups changes that share an input, ordered by the first of each group.
fn components(routes: &BTreeMap<usize, Vec<InputEdit>>) -> Vec<BTreeSet<usize>> {
    let mut groups: Vec<(BTreeSet<usize>, BTreeSet<&target::Target>)> = Vec::new();
    for (index, edits) in routes.iter().filter(|(_, edits)| !edits.is_empty()) {
        let mut members = BTreeSet::from([*index]);
        let mut targets: BTreeSet<&target::Target> =
            edits.iter().map(|edit| &edit.target).collect();
        let (sharing, apart): (Vec<_>, Vec<_>) = groups
            .into_iter()
            .partition(|(_, others)| !others.is_disjoint(&targets));
        for (others, common) in sharing {
            members.extend(others);
            targets.extend(common);
        }
        groups = apart;
        groups.push((members, targets));
    }
    let mut groups: Vec<BTreeSet<usize>> = groups.into_iter().map(|(members, _)| members).collect();
    groups.sort();
    groups
}
