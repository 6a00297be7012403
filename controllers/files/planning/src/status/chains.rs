//! Compares objects with what their chains deploy, where no document of the folder says that.
//!
//! The output of a chart has no document. And the settings of an applier get a commit one sync after their parent.

use std::collections::BTreeMap;

use helm::carrier::Stop;
use manifests::Policy;
use manifests::plan::{RenderedFolder, as_stored, differ, wanted_whole};
use model::capture::Origin;
use model::{ApplierOwner, Author, Capture, DesiredObject, FieldPath, FileTree, ReadError};
use serde_json::Value;

use super::releases::{self, Output, Rendered};
use super::sides::{Case, Chart, Earlier, Fields, Sides, is_comparable};
use super::{Subject, Tip};
use crate::chain::{Chain, Deployed};
use crate::charts::is_installed;
use crate::compare::evidence::MISSING;
use crate::{Helm, Live};

/// Ends the differences that the patches and images in Git explain. The folder was rendered with the live ones.
pub(super) fn compare_builds(
    objects: &mut [Sides<'_>],
    tree: FileTree<'_>,
    policy: &Policy,
) -> Result<(), ReadError> {
    let mut by_applier = BTreeMap::<_, Vec<_>>::new();
    for sides in objects.iter_mut().filter(|it| it.differs()) {
        if let (Case::Both(fields), Some(live)) = (&mut sides.case, sides.subject.live.as_deref())
            && let Some(applier) = live.applier()
        {
            by_applier.entry(applier).or_default().push((fields, live));
        }
    }
    if by_applier.is_empty() || !policy.takes_all_routes() {
        return Ok(());
    }

    let readers = policy.find_readers(tree, None)?;
    for (applier, differing) in by_applier {
        let Some(chain) = Chain::of_build(&readers, applier) else {
            continue;
        };
        let deployed = match with_pending_settings(&chain, tree) {
            Ok(Some(deployed)) => deployed,
            Ok(None) | Err(Stop::Refused(_)) => continue,
            Err(Stop::Read(error)) => return Err(error),
        };
        for (fields, live) in differing {
            if let Some(object) = deployed.find(live) {
                let wanted = wanted_whole(object, live, &policy.defaults);
                (fields.differing).retain(|(field, _)| differ(field, object, &wanted));
            }
        }
    }
    Ok(())
}

/// With the live settings, the folder has rendered the affected part of the build already.
fn with_pending_settings(chain: &Chain<'_>, tree: FileTree<'_>) -> Result<Option<Deployed>, Stop> {
    match chain.has_pending_settings(tree)? {
        true => chain.render(tree, None).map(Some),
        false => Ok(None),
    }
}

/// Returns whether an object without a document needs a render of its chart. What nobody has edited is its applier's.
pub(super) fn needs_chart(subject: &Subject, capture: &Capture) -> bool {
    let Some(object) = subject.live.as_deref().filter(|_| capture.helm.is_some()) else {
        return false;
    };
    let may_be_output = match object.applier() {
        Some(ApplierOwner::Flux { .. }) => false,
        Some(_) => true,
        None => is_installed(object),
    };
    let has_editor = || {
        let owners = object.ownership();
        let mut managers = owners.managers(&FieldPath::default()).into_iter();
        managers.any(|it| capture.writer(&Author::Operator, Some(it)) == Origin::Editor)
    };
    // No edit of a chart's Secret is written, and its values are often random.
    may_be_output
        && object.other_applier().is_none()
        && !object.is_sensitive()
        && (!subject.notes.is_empty() || !subject.written.is_empty() || has_editor())
}

/// Gives the output of charts a document: what its release renders at the tip.
pub(super) fn compare_charts(
    objects: &mut [Sides<'_>],
    tip: Tip<'_>,
    policy: &Policy,
    (helm, live): (&mut Helm<'_>, &Live<'_>),
) -> Result<(), ReadError> {
    let outputs = objects.iter_mut().filter(|it| it.is_output());
    let mut outputs =
        Vec::from_iter(outputs.filter_map(|it| Some((it.subject.live.as_deref()?, it))));
    let listed = Vec::from_iter(
        outputs
            .iter()
            .map(|(object, sides)| (*object, sides.applied_commit)),
    );
    let found = releases::render(&listed, (tip.folder, tip.tree, policy), helm, live)?;

    let Some(folder) = RenderedFolder::read(tip.folder, tip.tree, policy)? else {
        return Ok(());
    };
    for ((object, sides), output) in outputs.iter_mut().zip(found) {
        sides.chart = Some(match &output {
            Output::Waits => Chart::Waits,
            Output::Fails => Chart::Fails,
            Output::Upgrading => Chart::IsUpgraded,
            Output::Postponed => Chart::Postponed,
            Output::Rendered(it) if it.has_hidden_values => Chart::HasHiddenValues,
            Output::Rendered(_) | Output::Absent | Output::Unknown => Chart::Other,
        });
        sides.case = match output {
            Output::Rendered(it) if is_comparable(&folder, &it.at_tip, object) => {
                Case::Both(compare_output(sides, object, it, &folder))
            }
            Output::Absent => Case::OnlyLive,
            // That Git has removed its document is known without a render.
            _ if sides.subject.had_document == Some(true) => Case::OnlyLive,
            _ => Case::Unreadable,
        };
    }
    Ok(())
}

fn compare_output(
    sides: &mut Sides<'_>,
    object: &DesiredObject,
    rendered: Rendered,
    folder: &RenderedFolder<'_>,
) -> Fields {
    let last_deployed = rendered.last_deployed.map(|it| as_document(it, object));
    let at_tip = as_document(rendered.at_tip, object);
    let mut fields = Fields::of(folder, &at_tip, object, sides.subject);
    let capture = &folder.policy().capture;
    keep_edited(&mut fields, sides.subject, last_deployed.as_ref(), capture);
    if let Some(manifest) = last_deployed {
        sides.applied = Earlier::of_release(manifest);
    }
    fields
}

/// Gives a manifest the form of a rendered document.
fn as_document(manifest: Value, object: &DesiredObject) -> Value {
    if manifest.is_null() {
        return manifest;
    }
    let mut document = as_stored(&manifest, object.served());
    if let Some(metadata) = document["metadata"].as_object_mut() {
        metadata.remove("namespace");
    }

    // An install with a post-renderer can lose the final line break of a file, which `helm template` always has.
    let is_config_map = object.served().kind == "ConfigMap";
    let files = document.get_mut("data").filter(|_| is_config_map);
    let live = Value::from(object.value());
    for (name, file) in files.and_then(Value::as_object_mut).into_iter().flatten() {
        if let (Value::String(text), Some(live)) = (file, live["data"][name].as_str())
            && text.ends_with('\n')
            && !live.ends_with('\n')
        {
            text.pop();
        }
    }
    document
}

/// Keeps the differences that somebody may have made. Any other can be random, or the result of a `lookup`.
fn keep_edited(
    fields: &mut Fields,
    subject: &Subject,
    last_deployed: Option<&Value>,
    capture: &Capture,
) {
    let owners = subject.live.as_ref().map(|it| it.ownership());
    let has_editor = |field: &FieldPath| {
        let mut managers = owners.iter().flat_map(|it| it.managers(field));
        managers.any(|manager| {
            let origin = capture.writer(&Author::Operator, Some(manager));
            matches!(origin, Origin::Editor | Origin::Unlisted(_))
        })
    };
    let is_named = |field: &FieldPath| {
        let noted = subject.notes.iter().flat_map(|note| &note.fields);
        noted.chain(&subject.written).any(|it| it.may_name(field))
    };
    fields.differing.retain(|(field, evidence)| {
        let was_deployed = last_deployed.is_none_or(|it| field.get(it).is_some());
        has_editor(field) || is_named(field) || (*evidence == MISSING && was_deployed)
    });
}
