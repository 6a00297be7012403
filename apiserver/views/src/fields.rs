//! Fields that several kinds share. Their comments are what `kubectl explain` prints.

use aggregation::{Column, ColumnType, Object};
use model::{Author, CommitId, ResourceId, ServedType};
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::Value;
use status_store::Explanation;

use crate::plan_source::{Action, FileAction, Planned};

/// Whether a body is for readers who may see the content of objects.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Content {
    Shown,
    Hidden,
}

/// The target and object that the view describes.
#[derive(Clone, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Subject {
    /// The name of the GitTarget.
    pub(crate) git_target: String,
    /// The object in the source cluster; absent for a refusal of the whole folder.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) object: Option<ObjectRef>,
}

/// An object in the source cluster.
#[derive(Clone, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct ObjectRef {
    /// Its API group and version, such as apps/v1; empty if the cluster no longer serves the type.
    api_version: String,
    /// Its kind, such as Deployment.
    kind: String,
    /// Its namespace; absent if it is cluster-scoped.
    #[serde(skip_serializing_if = "Option::is_none")]
    namespace: Option<String>,
    /// Its name.
    name: String,
}

/// What the target would do.
#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct PlacementStatus {
    /// What happens to the object's document: Create, Update, Delete, None (Git already matches), Refused,
    /// LeftOut (not mirrored, wholly or in part) or Retained (the object is gone and the prune mode keeps the
    /// document). Unknown means that some values cannot be compared or, in a review, that you may not see the content.
    action: Action,
    /// The commit that the result is based on; absent in an empty repository.
    #[serde(skip_serializing_if = "Option::is_none")]
    commit: Option<String>,
    /// The main file, from the root of the repository.
    #[serde(skip_serializing_if = "Option::is_none")]
    path: Option<String>,
    /// The files that change. A list shows only the main file.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    files: Vec<File>,
    /// The rule that chose the path of a new document.
    #[serde(skip_serializing_if = "Option::is_none")]
    placement: Option<Placement>,
    /// The machine-readable reason why nothing is written.
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<&'static str>,
    /// A human-readable explanation of why nothing is written.
    #[serde(skip_serializing_if = "Option::is_none")]
    message: Option<String>,
    /// The unified diff for this object alone. Not in lists, and never with the content of a sensitive object.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    diff: String,
    /// The details of a refusal. Not in lists.
    #[serde(skip_serializing_if = "Option::is_none")]
    refusal: Option<RefusalStatus>,
    /// True if fields are left out because you may not see the content of the object.
    #[serde(skip_serializing_if = "Option::is_none")]
    content_hidden: Option<bool>,
}

/// A file that changes.
#[derive(Serialize, JsonSchema)]
struct File {
    /// The path from the root of the repository.
    path: String,
    /// What happens to it: create, modify or delete.
    action: FileAction,
}

/// The rule that chose a path.
#[derive(Serialize, JsonSchema)]
struct Placement {
    /// One of by_type, default, kustomize_root and builtin.
    source: &'static str,
    /// The template from spec.placement of the GitTarget, if one was used.
    #[serde(skip_serializing_if = "Option::is_none")]
    template: Option<String>,
}

/// Why something is not written, and what to do.
#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct RefusalStatus {
    /// The reason, as in conditions and Events.
    reason: &'static str,
    /// The exact problem, such as invalid-yaml.
    #[serde(skip_serializing_if = "Option::is_none")]
    issue: Option<&'static str>,
    /// What is refused: folder, object, placement or target.
    scope: &'static str,
    /// Who can fix it: author (in Git), platform (in the configuration) or nobody.
    actor: &'static str,
    /// The file with the cause, from the root of the repository.
    #[serde(skip_serializing_if = "Option::is_none")]
    file: Option<String>,
    /// The line in that file, counted from 1.
    #[serde(skip_serializing_if = "Option::is_none")]
    line: Option<u32>,
    /// The field, such as spec.replicas.
    #[serde(skip_serializing_if = "Option::is_none")]
    field: Option<String>,
    /// The value in Git of the first field that differs. Anything but a string is shown as JSON.
    #[serde(skip_serializing_if = "Option::is_none")]
    expected: Option<String>,
    /// The value in the cluster of the first field that differs.
    #[serde(skip_serializing_if = "Option::is_none")]
    live: Option<String>,
    /// The first ten fields that differ, if there are several.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    differences: Vec<Difference>,
    /// The line in Git that gives the field its value.
    #[serde(skip_serializing_if = "Option::is_none")]
    supplier: Option<Supplier>,
    /// A human-readable description of the refusal.
    message: String,
    /// How to resolve the refusal.
    remedy: String,
    /// A change that ends the refusal, if one is known.
    #[serde(skip_serializing_if = "Option::is_none")]
    fix: Option<Fix>,
}

/// A field that differs between Git and the cluster.
#[derive(Serialize, JsonSchema)]
struct Difference {
    /// The field.
    #[serde(skip_serializing_if = "Option::is_none")]
    field: Option<String>,
    /// The file that sets it, if that is not the object's document.
    #[serde(skip_serializing_if = "Option::is_none")]
    file: Option<String>,
    /// The line, counted from 1.
    #[serde(skip_serializing_if = "Option::is_none")]
    line: Option<u32>,
    /// The value in Git.
    #[serde(skip_serializing_if = "Option::is_none")]
    expected: Option<String>,
    /// The value in the cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    live: Option<String>,
}

/// The line that supplies a value.
#[derive(Serialize, JsonSchema)]
struct Supplier {
    /// What it is: a document, an ignore rule or a part of a kustomization.
    kind: &'static str,
    /// The file, from the root of the repository.
    file: String,
    /// The line, counted from 1.
    line: u32,
    /// The field that it sets.
    #[serde(skip_serializing_if = "Option::is_none")]
    field: Option<String>,
}

/// A change of a file or a setting.
#[derive(Serialize, JsonSchema)]
struct Fix {
    /// A description of the change.
    action: String,
    /// The file to change.
    #[serde(skip_serializing_if = "Option::is_none")]
    file: Option<String>,
    /// The change of that file, for git apply --unidiff-zero.
    #[serde(skip_serializing_if = "Option::is_none")]
    diff: Option<String>,
    /// The field of the GitTarget or the flag to change.
    #[serde(skip_serializing_if = "Option::is_none")]
    setting: Option<String>,
    /// The new value of that setting; absent if it is to be removed.
    #[serde(skip_serializing_if = "Option::is_none")]
    value: Option<String>,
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
    pub(crate) fn field_names(self, names: &[String], served: Option<&ServedType>) -> Vec<String> {
        if self == Self::Shown || served.is_some_and(|it| !it.sensitive) {
            names.to_vec()
        } else {
            Vec::new()
        }
    }
}

impl ObjectRef {
    pub(crate) fn new(id: &ResourceId, served: Option<&ServedType>) -> Self {
        Self {
            api_version: served.map(ServedType::api_version).unwrap_or_default(),
            kind: served.map_or_else(|| id.type_id.to_string(), |served| served.kind.clone()),
            namespace: id.namespace.as_ref().map(ToString::to_string),
            name: id.name.to_string(),
        }
    }
}

impl PlacementStatus {
    /// Marks an answer whose content no reader may see.
    pub(crate) fn with_content_hidden(self) -> Self {
        Self {
            content_hidden: Some(true),
            ..self
        }
    }

    pub(crate) fn new(planned: &Planned, commit: Option<&CommitId>, content: Content) -> Self {
        let files = planned.files.iter().map(|(path, action)| File {
            path: path.to_string(),
            action: *action,
        });
        let placement = planned.placement.clone();
        let refusal = planned.refusal.as_deref();
        Self {
            action: planned.action,
            commit: commit.map(ToString::to_string),
            path: planned.path.as_ref().map(ToString::to_string),
            files: files.collect(),
            placement: placement.map(|(source, template)| Placement { source, template }),
            reason: planned.why.as_ref().map(|(reason, _)| *reason),
            message: planned.why.as_ref().map(|(_, message)| message.clone()),
            diff: match content {
                Content::Shown => planned.diff.clone(),
                Content::Hidden => String::new(),
            },
            refusal: refusal.map(|explanation| RefusalStatus::new(explanation, content)),
            content_hidden: None,
        }
    }
}

impl RefusalStatus {
    pub(crate) fn new(explanation: &Explanation, content: Content) -> Self {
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
        Self {
            reason: refusal.code.as_str(),
            issue: refusal.issue.map(|issue| issue.as_str()),
            scope: refusal.scope.as_str(),
            actor: refusal.actor.as_str(),
            file: at.map(|at| at.path.to_string()),
            line: at.and_then(|at| at.line),
            field: at
                .and_then(|at| at.field.clone())
                .or_else(|| first?.field.clone()),
            expected: first.and_then(|one| value(&one.expected)),
            live: first.and_then(|one| value(&one.live)),
            differences: differences.filter(|_| are_several).collect(),
            supplier: explanation.supplier.as_ref().map(|supplier| Supplier {
                kind: supplier.kind,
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
