//! What the files of a commit must deploy.

use std::collections::BTreeMap;
use std::sync::Arc;

use deployed::{Output, OutputObject};
use kustomize::order;
use manifests::plan::differ;
use manifests::{DecidedActions, Decision, Intent, Outcome, Policy};
use model::fields::diff_by_name;
use model::{ApplierOwner, Edit, FieldPath, RepoPath, ResourceId};
use serde_json::Value;

/// The changed objects of one commit.
#[derive(Default)]
pub struct Goal(pub(super) Vec<Wanted>);

pub(super) struct Wanted {
    pub(super) id: ResourceId,
    pub(super) applier: Option<ApplierOwner>,
    pub(super) fields: Vec<FieldPath>,
    pub(super) write: Write,
}

/// Where a change goes.
pub(super) enum Write {
    /// The files have it already.
    Nowhere(Arc<Edit>),
    Document(Arc<Edit>),
    NewDocument(Arc<Edit>, RepoPath),
    Removal,
    Settings(ObjectEdit),
}

/// The edit of one deployed object.
#[derive(Clone)]
pub struct ObjectEdit {
    pub kind: String,
    pub namespace: Option<String>,
    pub name: String,
    /// Makes the edit in any render of the object.
    pub apply: Arc<dyn Fn(&Value) -> Value + Send + Sync>,
}

impl ObjectEdit {
    pub fn find_in(&self, output: &Output) -> Option<OutputObject> {
        output.find(&self.kind, self.namespace.as_deref(), &self.name)
    }

    /// Returns the fields that a render of the object lacks.
    pub fn open_in(&self, rendered: &Value) -> Vec<FieldPath> {
        let mut wanted = (self.apply)(rendered);
        order::keep_order(rendered, &mut wanted);
        let mut fields = diff_by_name(rendered, &wanted);
        fields.retain(|field| differ(field, rendered, &wanted));
        fields
    }
}

impl Goal {
    /// Takes the changes that a plan of documents has written, or found in the files.
    pub fn of_plan(intents: &[Intent], outcome: &Outcome, policy: &Policy) -> Self {
        if !policy.is_owned() {
            return Self::default();
        }
        let by_id = |edits: Vec<Arc<Edit>>| {
            BTreeMap::from_iter(edits.into_iter().map(|it| (it.id().clone(), it)))
        };
        let asked = by_id(DecidedActions::capturing(intents).upserts);
        let decided = by_id(outcome.decided.upserts.clone());

        let wanted = outcome.decisions.iter().filter_map(|one| {
            let (asked, decided) = (asked.get(&one.id), decided.get(&one.id));
            // The plan may have reduced a recreation to some fields.
            let edit = asked.filter(|it| !it.is_whole()).or(decided);
            let write = match (&one.decision, edit.cloned()) {
                (Decision::NoChange, Some(edit)) => Write::Nowhere(edit),
                (Decision::Edited { .. }, Some(edit)) => Write::Document(edit),
                (Decision::Created { path, .. }, Some(edit)) => {
                    Write::NewDocument(edit, path.clone())
                }
                (Decision::Removed { .. }, _) => Write::Removal,
                _ => return None,
            };

            let supplied = outcome.supplied.iter().filter(|(id, _)| *id == one.id);
            let rejected = policy.rejected.fields.get(&one.id).into_iter().flatten();
            let refused = Vec::from_iter(supplied.map(|(_, field)| field).chain(rejected));
            let mut fields = edit
                .and_then(|it| it.changed_fields())
                .unwrap_or_default()
                .to_vec();
            fields.retain(|field| !refused.iter().any(|it| it.overlaps(field)));

            let is_idle = matches!(write, Write::Nowhere(_)) && fields.is_empty();
            (!is_idle).then(|| Wanted {
                id: one.id.clone(),
                applier: asked.or(decided).and_then(|it| it.applier()).cloned(),
                fields,
                write,
            })
        });
        Self(wanted.collect())
    }

    /// Adds the fields of an edit that go to the settings of its applier.
    pub fn add_settings(&mut self, edit: &Edit, wanted: ObjectEdit) {
        let fields = edit.changed_fields().unwrap_or_default();
        for earlier in self.0.iter_mut().filter(|it| it.id == *edit.id()) {
            earlier.fields.retain(|field| !fields.contains(field));
        }
        self.0.push(Wanted {
            id: edit.id().clone(),
            applier: edit.applier().cloned(),
            fields: fields.to_vec(),
            write: Write::Settings(wanted),
        });
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl Wanted {
    /// Returns the live object of a change that the folder's files take.
    pub(super) fn edit(&self) -> Option<&Edit> {
        match &self.write {
            Write::Nowhere(edit) | Write::Document(edit) | Write::NewDocument(edit, _) => {
                Some(edit)
            }
            Write::Removal | Write::Settings(_) => None,
        }
    }

    pub(super) fn changes_files(&self) -> bool {
        !matches!(self.write, Write::Nowhere(_))
    }
}
