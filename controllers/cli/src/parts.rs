//! Splits an edit into the groups of fields that share a result. Pure.

use crds::views::GitChange;
use crds::views::change::{FieldStatus, State, Status};

use crate::field_names;

/// The fields of one edit that have the same result for the same reason.
#[derive(Clone, Default)]
pub(crate) struct Part {
    /// Empty for a whole object, or if the names are hidden.
    pub(crate) fields: Vec<String>,
    /// The status that an edit of only these fields would have.
    pub(crate) status: Status,
}

impl Part {
    /// Returns the parts in the order of their first fields. Without results for each field, the edit is one part.
    ///
    /// The annotation `kubernetes.io/change-cause` has no result of its own, so only such a single part names it.
    pub(crate) fn all_of(change: &GitChange) -> Vec<Self> {
        let edit = &change.status;
        let is_whole_update = change.spec.operation == "Update"
            && matches!(edit.fields.as_slice(), [only] if only.field.is_empty());
        if edit.fields.is_empty() || is_whole_update {
            return vec![Self {
                fields: change.spec.fields.clone(),
                status: edit.clone(),
            }];
        }

        let mut groups = Vec::<Vec<&FieldStatus>>::new();
        for field in &edit.fields {
            match groups.iter_mut().find(|it| has_same_result(it[0], field)) {
                Some(group) => group.push(field),
                None => groups.push(vec![field]),
            }
        }
        let part = |group: &Vec<&FieldStatus>| {
            let names = group.iter().map(|it| it.field.clone());
            Self {
                fields: names.filter(|name| !name.is_empty()).collect(),
                status: status_of(group[0], edit, groups.len() == 1),
            }
        };
        groups.iter().map(part).collect()
    }

    /// Returns whether these later parts of its object have set each of its fields again.
    pub(crate) fn is_superseded_by(&self, later: &[&Self]) -> bool {
        let is_set_again = |field: &String| later.iter().any(|part| part.touches(field));
        !later.is_empty() && self.fields.iter().all(is_set_again)
    }

    pub(crate) fn touches(&self, field: &str) -> bool {
        let mut fields = self.fields.iter();
        self.fields.is_empty() || fields.any(|own| field_names::overlap(own, field))
    }
}

fn has_same_result(one: &FieldStatus, other: &FieldStatus) -> bool {
    let [one, other] = [one, other].map(|it| {
        (
            (it.state, it.result, &it.commit),
            (it.deployed, it.reverted, it.lost),
            (&it.reason, &it.issue, &it.message, &it.remedy),
        )
    });
    one == other
}

fn status_of(field: &FieldStatus, edit: &Status, is_whole_edit: bool) -> Status {
    let has_commit = field.commit.is_some();
    // A refused field loses its protection alone.
    let is_protected = is_whole_edit || field.state != State::NotWritten;
    Status {
        state: field.state,
        result: Some(field.result),
        commit: field.commit.clone(),
        deployed: field.deployed,
        reverted: field.reverted,
        lost: field.lost,
        reason: field.reason.clone(),
        issue: field.issue.clone(),
        message: field.message.clone(),
        remedy: field.remedy.clone(),
        kept_until: edit.kept_until.clone().filter(|_| is_protected),
        pull_request_url: edit.pull_request_url.clone().filter(|_| has_commit),
        image_policy: edit.image_policy.clone().filter(|_| has_commit),
        side_effects: match has_commit {
            true => edit.side_effects.clone(),
            false => Vec::new(),
        },
        ..Status::default()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::test_changes::{edit, refused, with};

    #[test]
    fn an_update_of_the_whole_object_keeps_its_names_and_its_loss() {
        let whole = with(refused("Autoscaled"), &json!({"field": ""}));
        let status = with(
            refused("Autoscaled"),
            &json!({"lost": true, "fields": [whole]}),
        );
        let parts = Part::all_of(&edit(0, &[".a", ".b"], &status));
        assert_eq!(parts.len(), 1);
        assert_eq!(parts[0].fields, [".a", ".b"]);
        assert_eq!(parts[0].status.lost, Some(true));
    }
}
