//! Refuses a new document of which the applier would not make the live object.
//!
//! The applier may add to the object, as it does with labels. It must not replace or remove what the person has set,
//! nor add to a field that cannot change: the API server would reject that, and the whole apply would fail.

use kustomize::Cache;
use manifests::plan::{DeployedBuilds, RenderedFolder, Supply, differ};
use model::fields::diff_by_name;
use model::{Actor, Edit, FieldPath, Location, Refusal, RefusalCode, RefusalScope, RepoPath};

use super::Rejection;

/// The keys of the fields in which an added label selects other Pods, or is rejected.
const FIXED_KEYS: [&str; 4] = [
    "selector",
    "podSelector",
    "labelSelector",
    "volumeClaimTemplates",
];

/// What an applier does to a new object. It has no values, because the applier's may be secret.
enum Effect {
    Omits,
    Overrides(FieldPath),
    AddsTo(FieldPath),
}

/// Rejects a new object that does not arrive as it is.
pub(super) fn verify<'a>(
    folder: &RenderedFolder<'_>,
    (after, supply): (&DeployedBuilds<'a>, &Supply<'a>),
    (object, file): (&Edit, &RepoPath),
    cache: &mut Cache,
) -> Option<Rejection> {
    let effect = effect(folder, (after, supply), object, cache)?;
    let refusal = refusal(object, file, &supply.title(), effect);
    Some(Rejection::Object(object.id().clone(), Box::new(refusal)))
}

fn effect<'a>(
    folder: &RenderedFolder<'_>,
    (after, supply): (&DeployedBuilds<'a>, &Supply<'a>),
    object: &Edit,
    cache: &mut Cache,
) -> Option<Effect> {
    let is_known = after.unmodelled(supply).is_none();
    let Some(supply) = after.narrow_to(supply.clone(), object) else {
        return is_known.then_some(Effect::Omits);
    };
    let deployed = after.value(&supply, object)?;
    let in_files = after.value_in_files(&supply, object, cache)?;
    let live = folder.matching(&deployed, object);

    let mut changed = diff_by_name(&in_files, &deployed).into_iter();
    changed.find_map(|field| {
        if !differ(&field, &deployed, &live) {
            None
        } else if field.get(&in_files).is_some() {
            Some(Effect::Overrides(field))
        } else {
            fixed_part(&field, object).map(Effect::AddsTo)
        }
    })
}

/// Returns the selector or immutable template that contains a field.
fn fixed_part(field: &FieldPath, object: &Edit) -> Option<FieldPath> {
    let is_job = &*object.id().type_id.group == "batch" && object.served().kind == "Job";
    let job_template = FieldPath::of_keys(&["spec", "template"]);
    std::iter::successors(Some(field.clone()), FieldPath::parent).find(|part| {
        part.key().is_some_and(|key| FIXED_KEYS.contains(&key)) || (is_job && *part == job_template)
    })
}

fn refusal(object: &Edit, path: &RepoPath, applier: &str, effect: Effect) -> Refusal {
    let name = |field: &FieldPath| field.to_string().trim_start_matches('.').to_owned();
    let (cause, remedy) = match effect {
        Effect::Omits => (
            "would remove or rename it".to_owned(),
            "change the applier's patches, or give the object another name",
        ),
        Effect::Overrides(field) => (
            match object.is_sensitive() {
                true => "would override one of its values".to_owned(),
                false => format!("would override its {}", name(&field)),
            },
            "give the object the value that the applier sets, or change the applier's settings",
        ),
        Effect::AddsTo(field) => (
            format!(
                "would add to its {}, which would fail the apply or select other Pods",
                name(&field)
            ),
            "create the object again with the applier's common labels in that field, or create it in Git",
        ),
    };

    let id = object.id();
    Refusal {
        code: RefusalCode::SuppliedByApplier,
        issue: None,
        scope: RefusalScope::Object,
        object: Some(id.clone()),
        at: Some(Location {
            path: path.clone(),
            line: None,
            field: None,
        }),
        actor: Actor::Author,
        message: format!("{id} gets no document, because {applier} {cause}"),
        remedy: remedy.to_owned(),
        waits: false,
        yields_to: None,
        fields: Vec::new(),
    }
}
