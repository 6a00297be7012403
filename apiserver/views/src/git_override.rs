//! `GitOverride`: one override that an edit has left in Git, and what has become of it.

use std::sync::Arc;

use aggregation::openapi::schema_of;
use aggregation::{Column, Definition, Object, Resource, Scope, Snapshot, Verb};
use crds::views::overrides::{Hidden, Owner, Spec, Status};
use futures::future::BoxFuture;
use jiff::Timestamp;
use model::overrides::{APPLIER_FAILS, Override};
use model::{ApplierOwner, Namespace, TargetKey};
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::{Value, json};
use status_store::TargetView;

use crate::fields::{column, subject_name, text_at};
use crate::{PlanSource, Views, names};

const KIND: &str = "GitOverride";

const COLUMNS: &[Column] = &[
    column("Target", "The GitTarget.", 0),
    column("Object", "The object or the Helm release.", 0),
    column("Field", "The overridden field or value.", 0),
    column("State", "What has become of it.", 0),
    column("File", "The file with the override.", 0),
    column("Remedy", "What to do.", 1),
];

/// The `GitOverride` resource.
pub struct GitOverrides {
    definition: Definition,
    views: Views,
}

#[derive(Serialize, JsonSchema)]
struct Body {
    /// What is overridden.
    spec: Spec,
    /// Where the override is, and what has become of it.
    status: Status,
}

impl GitOverrides {
    /// Serves what the projector publishes.
    pub fn new(views: Views) -> Self {
        let definition = Definition {
            kind: KIND,
            plural: "gitoverrides",
            singular: "gitoverride",
            short_names: &[],
            categories: &["gitops"],
            scope: Scope::Namespaced,
            verbs: &[Verb::Get, Verb::List, Verb::Watch],
            description: "GitOverride is an override that an edit has left in an overlay or in Helm values. It \
                          disappears with its comment, or a day later if its fix is dropped.",
            columns: COLUMNS,
            selectable_fields: &[
                "spec.gitTarget",
                "spec.object.kind",
                "spec.object.namespace",
                "spec.object.name",
                "status.state",
            ],
            schema: schema_of::<Body>(),
        };
        Self { definition, views }
    }
}

impl Resource for GitOverrides {
    fn definition(&self) -> &Definition {
        &self.definition
    }

    fn refresh(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.views.refresh())
    }

    fn snapshot(&self) -> Arc<Snapshot> {
        self.views.overrides.now()
    }

    fn newer_than(&self, revision: u64) -> BoxFuture<'_, ()> {
        Box::pin(self.views.follow(&self.views.overrides, revision))
    }

    fn cells(&self, object: &Object, _now: Timestamp) -> Vec<Value> {
        let subject = format!(
            "{} {}",
            text_at(object, "spec.object.kind"),
            subject_name(object)
        );
        vec![
            json!(text_at(object, "spec.gitTarget")),
            json!(subject),
            json!(text_at(object, "spec.field")),
            json!(text_at(object, "status.state")),
            json!(text_at(object, "status.file")),
            json!(text_at(object, "status.remedy")),
        ]
    }

    fn field(&self, object: &Object, label: &str) -> Option<String> {
        Some(text_at(object, label).to_owned())
    }
}

/// Projects the overrides of a target, each with a copy for the editors of its namespace.
pub(crate) fn project(
    planner: &dyn PlanSource,
    target: &TargetKey,
    view: &TargetView,
) -> Vec<Object> {
    let (mut taken, mut objects) = (std::collections::BTreeSet::new(), Vec::new());
    for found in view.overrides.iter() {
        let mut name = names::variant(
            target.name.as_str(),
            &format!("{} {}", found.file, found.subject()),
        );
        while !taken.insert(name.clone()) {
            name = names::variant(target.name.as_str(), &name);
        }
        let fails = found.is_deployed_by(&view.failing_appliers);
        let object = |is_copy| {
            names::view(
                KIND,
                target,
                name.clone(),
                &body(target, found, fails, is_copy),
            )
        };

        let namespace = found
            .namespace
            .as_deref()
            .and_then(|it| Namespace::new(it).ok());
        if let Some(namespace) =
            namespace.filter(|it| *it != target.namespace && planner.has_local_editors(target))
        {
            objects.push(names::into_copy(object(true), target, &namespace));
        }
        objects.push(object(false));
    }
    objects
}

fn body(target: &TargetKey, found: &Override, applier_fails: bool, is_copy: bool) -> Body {
    Body {
        spec: Spec {
            git_target: target.name.to_string(),
            git_target_namespace: is_copy.then(|| target.namespace.to_string()),
            object: Owner {
                kind: found.kind.clone(),
                namespace: found.namespace.clone(),
                name: found.name.clone(),
            },
            application: match &found.release {
                Some(ApplierOwner::ArgoCd { instance }) => Some(instance.clone()),
                _ => None,
            },
            field: found.field.clone(),
        },
        status: Status {
            state: found.state.as_str().to_owned(),
            blocking: applier_fails || found.is_in_the_way(),
            file: found.file.to_string(),
            line: found.line,
            hidden: found.hidden.clone().map(|it| Hidden {
                recorded: it.recorded,
                current: it.current,
                own: it.own,
            }),
            message: found.message(),
            remedy: match applier_fails && !found.is_in_the_way() {
                true => APPLIER_FAILS.to_owned(),
                false => found.remedy(),
            },
        },
    }
}
