//! Decides which part of an edit stays out of Git with a credential.

use std::sync::Arc;

use manifests::Intent;
use manifests::text_check::{TextCheck, passwords};
use model::{FieldPath, Refusal, RefusalCode, ResourceId};
use serde_json::Value;

use crate::doubts::refusal;
use crate::guard::leave_out;

/// A write that must not be made.
pub(crate) struct Withholding {
    pub(crate) refusal: Refusal,
    /// The edited fields that are written all the same.
    pub(crate) rest: Vec<FieldPath>,
}

impl Withholding {
    pub(crate) fn of_password(
        check: &TextCheck,
        id: &ResourceId,
        edited: &[FieldPath],
        before: &Value,
        after: &Value,
    ) -> Option<Self> {
        check.finding(before, after)?;
        let (mut rest, withheld): (Vec<_>, Vec<_>) = edited.iter().cloned().partition(|field| {
            let mut alone = before.clone();
            model::fields::copy_fields(&mut alone, after, std::slice::from_ref(field));
            check.finding(before, &alone).is_none()
        });

        let mut message = match passwords::added(before, after).first() {
            Some((field, _)) => {
                format!("{} looks like a credential", field.trim_start_matches('.'))
            }
            None => {
                let field = withheld.first().map(ToString::to_string);
                let subject = field.as_deref().unwrap_or("the object");
                format!(
                    "{} repeats or refers to a credential, such as a value of a Secret that the object uses",
                    subject.trim_start_matches('.')
                )
            }
        } + ", and spec.passwords is Withhold";

        // What the edit removes may be the old form of the credential, such as `valueFrom`.
        let is_old_form = |field: &FieldPath| {
            field
                .get(before)
                .is_some_and(|old| passwords::names_secret(&format!("{field} {old}")))
                || withheld
                    .iter()
                    .any(|new| model::fields::may_replace(before, after, new, field))
        };
        rest.retain(|field| field.get(after).is_some() || !is_old_form(field));

        let settings = Vec::from_iter(withheld.iter().filter_map(passwords::settings_around));
        let is_beside = |field: &mut FieldPath| settings.iter().any(|it| field.starts_with(it));
        let beside = Vec::from_iter(rest.extract_if(.., is_beside));
        let mut remedy = passwords::REMEDY.to_owned();
        if let Some(first) = beside.first() {
            let more = match beside.len() - 1 {
                0 => String::new(),
                count => format!(" and {count} more"),
            };
            let first = first.to_string();
            message = format!(
                "{message}; the changes beside it are not written either, because they may need it: {}{more}",
                first.trim_start_matches('.')
            );
            remedy = format!("{remedy}; {}", passwords::REMEDY_BESIDE);
        }

        Some(Self {
            refusal: refusal(RefusalCode::PasswordWithheld, id, &message, &remedy),
            rest,
        })
    }

    /// A person who moves a withheld password into a Secret still has its new host in the cluster alone. Committing
    /// the new reference, or the removal of the old one, would deploy the old host without its password.
    pub(crate) fn of_lone_reference(
        id: &ResourceId,
        edited: &[FieldPath],
        states: [&Value; 3],
    ) -> Option<Self> {
        let (container, unwritten) = edited.iter().find_map(|field| {
            let container = container_of(field)?;
            let [before, after, live] = states.map(|it| container.get(it).unwrap_or(&Value::Null));
            if secret_references(before).eq(secret_references(after)) {
                return None;
            }

            let unwritten = items(&live["env"]).find(|variable| is_unwritten(variable, after))?;
            Some((container, unwritten["name"].as_str()?))
        })?;

        let message = format!(
            "the edit changes a reference to a Secret, but Git lacks the cluster's value of {unwritten} beside it, so it would get half of a change"
        );
        let rest = edited
            .iter()
            .filter(|field| container_of(field).as_ref() != Some(&container));
        Some(Self {
            refusal: refusal(
                RefusalCode::PasswordWithheld,
                id,
                &message,
                passwords::REMEDY_BESIDE,
            ),
            rest: rest.cloned().collect(),
        })
    }

    /// Takes it out of the intents: all of the object, if a part has been tried before. Returns the refusal of that.
    pub(crate) fn take_out(
        self,
        id: &ResourceId,
        intents: &mut Vec<Intent>,
        is_repeated: bool,
    ) -> Refusal {
        if is_repeated || self.rest.is_empty() {
            leave_out(intents, &[id].into());
            return self.refusal;
        }
        let mut withheld = Vec::new();
        for object in intents
            .iter_mut()
            .flat_map(Intent::objects_mut)
            .filter(|object| object.id() == id)
        {
            let changed = object.changed_fields().unwrap_or_default().iter();
            withheld.extend(changed.filter(|it| !self.rest.contains(it)).cloned());
            *object = Arc::new(object.only(self.rest.clone()));
        }
        self.refusal.of_fields(&withheld)
    }
}

/// Returns the container whose `env` or `envFrom` has a field.
fn container_of(field: &FieldPath) -> Option<FieldPath> {
    let mut outer = std::iter::successors(Some(field.clone()), FieldPath::parent);
    outer
        .find(|it| matches!(it.key(), Some("env" | "envFrom")))?
        .parent()
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn secret_references(container: &Value) -> impl Iterator<Item = &Value> {
    let variables =
        items(&container["env"]).filter(|it| it["valueFrom"]["secretKeyRef"].is_object());
    variables.chain(items(&container["envFrom"]).filter(|it| it["secretRef"].is_object()))
}

/// Whether a live variable is a literal that the container in Git lacks, or has with another value without tokens.
fn is_unwritten(variable: &Value, in_git: &Value) -> bool {
    let Some(live) = variable["value"].as_str() else {
        return false;
    };
    let same = items(&in_git["env"]).find(|other| other["name"] == variable["name"]);
    same.is_none_or(|same| {
        let text = same["value"].as_str();
        text.is_some_and(|text| text != live && !text.contains('$'))
    })
}
