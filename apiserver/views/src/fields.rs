//! Builds the fields that several kinds share.

use aggregation::{Column, ColumnType, Object};
use crds::views::ObjectRef;
use crds::views::placement::{File, Placement, PlacementStatus};
use crds::views::refusal::{Difference, Fix, RefusalStatus, Supplier};
use model::{Author, CommitId, ResourceId, ServedType};
use serde_json::Value;
use status_store::Explanation;

use crate::plan_source::Planned;

/// Whether a body is for readers who may see the content of objects.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Content {
    Shown,
    Hidden,
}

impl Content {
    /// Returns the username of an author, which counts as content.
    pub(crate) fn author(self, author: &Author) -> Option<String> {
        match author {
            Author::Actor(identity) if self == Self::Shown => Some(identity.username.clone()),
            Author::Actor(_) | Author::Operator | Author::Unresolved => None,
        }
    }

    /// Returns names of fields. They count as content if the type may be sensitive, since they list a Secret's keys.
    pub(crate) fn field_names(
        self,
        names: &[impl ToString],
        served: Option<&ServedType>,
    ) -> Vec<String> {
        if self == Self::Shown || served.is_some_and(|it| !it.sensitive) {
            names.iter().map(ToString::to_string).collect()
        } else {
            Vec::new()
        }
    }
}

pub(crate) fn object_ref(id: &ResourceId, served: Option<&ServedType>) -> ObjectRef {
    ObjectRef {
        api_version: served.map(ServedType::api_version).unwrap_or_default(),
        kind: served.map_or_else(|| id.type_id.to_string(), |served| served.kind.clone()),
        namespace: id.namespace.as_ref().map(ToString::to_string),
        name: id.name.to_string(),
    }
}

pub(crate) fn placement_status(
    planned: &Planned,
    commit: Option<&CommitId>,
    content: Content,
) -> PlacementStatus {
    let files = planned.files.iter().map(|(path, action)| File {
        path: path.to_string(),
        action: *action,
    });
    let placement = planned.placement.clone();
    let refusal = planned.refusal.as_deref();
    PlacementStatus {
        action: planned.action,
        commit: commit.map(ToString::to_string),
        path: planned.path.as_ref().map(ToString::to_string),
        files: files.collect(),
        placement: placement.map(|(source, template)| Placement {
            source: source.to_owned(),
            template,
        }),
        reason: planned.why.as_ref().map(|(reason, _)| (*reason).to_owned()),
        message: planned.why.as_ref().map(|(_, message)| message.clone()),
        diff: match content {
            Content::Shown => planned.diff.clone(),
            Content::Hidden => String::new(),
        },
        refusal: refusal.map(|explanation| refusal_status(explanation, content)),
        content_hidden: None,
    }
}

pub(crate) fn refusal_status(explanation: &Explanation, content: Content) -> RefusalStatus {
    let value = |text: &Option<String>| text.clone().filter(|_| content == Content::Shown);
    let (refusal, first) = (&explanation.refusal, explanation.differences.first());
    let at = refusal.at.as_ref();
    let differences = explanation.differences.iter().map(|one| Difference {
        field: one.field.clone(),
        file: one.file.as_ref().map(ToString::to_string),
        line: one.line,
        expected: value(&one.expected),
        live: value(&one.live),
    });
    let are_several = explanation.differences.len() > 1;
    RefusalStatus {
        reason: refusal.code.as_str().to_owned(),
        issue: refusal.issue.map(|issue| issue.as_str().to_owned()),
        scope: refusal.scope.as_str().to_owned(),
        actor: refusal.actor.as_str().to_owned(),
        file: at.map(|at| at.path.to_string()),
        line: at.and_then(|at| at.line),
        field: at
            .and_then(|at| at.field.clone())
            .or_else(|| first?.field.clone()),
        expected: first.and_then(|one| value(&one.expected)),
        live: first.and_then(|one| value(&one.live)),
        differences: differences.filter(|_| are_several).collect(),
        supplier: explanation.supplier.as_ref().map(|supplier| Supplier {
            kind: supplier.kind.to_owned(),
            file: supplier.file.to_string(),
            line: supplier.line,
            field: supplier.field.clone(),
        }),
        message: refusal.message.clone(),
        remedy: refusal.remedy.clone(),
        fix: explanation.fix.as_ref().map(|fix| Fix {
            action: fix.action.clone(),
            file: fix.file.as_ref().map(ToString::to_string),
            diff: value(&fix.diff),
            setting: fix.setting.clone(),
            value: fix.value.clone(),
        }),
    }
}

/// Returns a column of text; priority 1 is shown only with `-o wide`.
pub(crate) const fn column(name: &'static str, description: &'static str, priority: u8) -> Column {
    Column {
        name,
        column_type: ColumnType::String,
        description,
        priority,
    }
}

/// Returns the value at a dotted path of a body, or null.
pub(crate) fn at<'a>(object: &'a Object, path: &str) -> &'a Value {
    let mut steps = path.split('.');
    let first = steps.next().and_then(|step| object.body.get(step));
    steps.fold(first.unwrap_or(&Value::Null), |value, step| &value[step])
}

/// Returns the text at a dotted path of a body, or an empty one.
pub(crate) fn text_at<'a>(object: &'a Object, path: &str) -> &'a str {
    at(object, path).as_str().unwrap_or_default()
}

/// Returns `NAMESPACE/NAME` of the object that a view is about.
pub(crate) fn subject_name(object: &Object) -> String {
    let name = text_at(object, "spec.object.name");
    match text_at(object, "spec.object.namespace") {
        "" => name.to_owned(),
        namespace => format!("{namespace}/{name}"),
    }
}
