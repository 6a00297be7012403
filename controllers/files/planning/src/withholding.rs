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
    /// the reference would deploy the new password with the old host.
    pub(crate) fn of_lone_reference(
        id: &ResourceId,
        edited: &[FieldPath],
        states: [&Value; 3],
    ) -> Option<Self> {
        let mut settings = edited.iter().filter_map(passwords::settings_around);
        let (env, unwritten) = settings.find_map(|env| {
            let [before, after, live] = states.map(|state| {
                let variables = env.get(state).and_then(Value::as_array);
                variables.map_or(&[][..], Vec::as_slice)
            });
            let is_new_credential = |variable: &Value| {
                variable["valueFrom"]["secretKeyRef"].is_object()
                    && passwords::may_be_credential(variable["name"].as_str().unwrap_or_default())
                    && !before.contains(variable)
            };
            after.iter().find(|it| is_new_credential(it))?;
            let unwritten = after.iter().find(|it| has_other_live_value(it, live))?;
            Some((env, unwritten["name"].as_str()?))
        })?;

        let message = format!(
            "the edit refers to a new credential, but {unwritten} beside it has another value in Git than in the cluster, so Git would get half of a change"
        );
        let rest = edited.iter().filter(|field| !field.starts_with(&env));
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

    /// Takes it out of the intents: all of the object, if a part has been tried before.
    pub(crate) fn take_out(&self, id: &ResourceId, intents: &mut Vec<Intent>, is_repeated: bool) {
        if is_repeated || self.rest.is_empty() {
            return leave_out(intents, &[id].into());
        }
        for object in intents
            .iter_mut()
            .flat_map(Intent::objects_mut)
            .filter(|object| object.id() == id)
        {
            *object = Arc::new(object.only(self.rest.clone()));
        }
    }
}

/// Whether a variable of a document is a literal without tokens that the cluster has with another value.
fn has_other_live_value(variable: &Value, live: &[Value]) -> bool {
    let in_git = variable["value"]
        .as_str()
        .filter(|text| !text.contains('$'));
    let same = live.iter().find(|other| other["name"] == variable["name"]);
    let live = same.and_then(|other| other["value"].as_str());
    in_git
        .zip(live)
        .is_some_and(|(in_git, live)| in_git != live)
}
