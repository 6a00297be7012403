//! The wording of the differences that have no note, and the names of their fields.

use std::collections::BTreeMap;

use manifests::Policy;
use manifests::text_check::mask_unchecked;
use model::capture::{added_by_program, unknown_editor};
use model::fields::cut_secrets;
use model::{DesiredObject, FieldName, FieldPath, Refusal, RefusalCode, ResourceId};
use serde_json::Value;

use super::NAMED_FIELDS;
use crate::compare::SnapshotBase;
use crate::doubts::{Reason, refusal};

#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Cause {
    /// An editor owns a value, and Git has another.
    OtherValue,
    Leftover,
    /// This entry of `spec.editors` would admit the owner.
    Unlisted(String),
    /// The same, for what Git does not set.
    Added(String),
    Paused,
    Missing,
    /// The applier deploys an object that does not exist.
    Gone,
}

/// Returns one report for each reason.
pub(super) fn of(
    id: &ResourceId,
    differing: BTreeMap<Cause, Vec<FieldPath>>,
    name: impl Fn(&FieldPath) -> FieldName,
) -> Vec<(Refusal, Vec<FieldName>)> {
    let mut reports = BTreeMap::<_, (_, Vec<_>)>::new();
    for (cause, fields) in differing {
        let report = cause.refusal(id, fields == [FieldPath::default()]);
        let (_, known) = reports.entry(report.code).or_insert((report, Vec::new()));
        known.extend(fields);
    }
    let named = |(report, fields): (_, Vec<_>)| (report, names(&fields, &name));
    reports.into_values().map(named).collect()
}

impl Cause {
    fn refusal(self, id: &ResourceId, is_whole: bool) -> Refusal {
        match self {
            Self::OtherValue => SnapshotBase::report(id),
            Self::Unlisted(entry) => unknown_editor(id, &entry),
            Self::Added(entry) => added_by_program(id, &entry),
            Self::Paused => Reason::Paused.refusal(id),
            Self::Missing => Reason::Missing.refusal(id),
            Self::Leftover if is_whole => refusal(
                RefusalCode::Leftover,
                id,
                "the object was removed in Git and is still in the cluster",
                "make the same removal in the cluster, or undo it in Git",
            ),
            Self::Leftover => refusal(
                RefusalCode::Leftover,
                id,
                "the object has fields that Git has removed or never had, and an apply may leave them",
                "remove them in the cluster or, to keep them, use kubectl reverser pull",
            ),
            Self::Gone => refusal(
                RefusalCode::MissingField,
                id,
                "the object is gone and Git still has it, so its applier will create it again",
                "to delete it for good, remove its document in Git",
            ),
        }
    }
}

pub(super) fn names<'f>(
    fields: impl IntoIterator<Item = &'f FieldPath>,
    name: impl Fn(&FieldPath) -> FieldName,
) -> Vec<FieldName> {
    let mut names = Vec::new();
    for name in fields.into_iter().map(name) {
        if !name.is_empty() && !names.contains(&name) && names.len() < NAMED_FIELDS {
            names.push(name);
        }
    }
    names
}

/// Returns the name of a field. A name that Git does not have may be a secret that the applier has filled in.
pub(super) fn name(
    field: &FieldPath,
    document: &Value,
    live: &DesiredObject,
    policy: &Policy,
) -> FieldName {
    let mut field = field.clone();
    if live.is_sensitive() {
        let fields = std::slice::from_mut(&mut field);
        cut_secrets(fields, live.served(), &live.value().into());
    }
    field.cut_substituted_key(document);

    let mut name = field.to_string();
    let mut sharing = policy.sharing.iter();
    let substitutes = sharing.any(|sharing| sharing.substitutes_in(live.id(), live.applier()));
    if substitutes && field.get(document).is_none() {
        mask_unchecked(&mut name);
    }
    name.into()
}
