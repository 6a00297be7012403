//! The overrides that edits have left in Git, from their views.

use crds::views::{GitOverride, ObjectRef, View};
use model::overrides::OverrideState;
use schemars::JsonSchema;
use serde::Serialize;

use crate::cluster::Rejection;

/// One override of a field or a Helm value.
#[derive(Serialize, JsonSchema)]
pub(super) struct Override {
    #[serde(skip)]
    pub(super) subject: ObjectRef,
    /// As KIND NAMESPACE/NAME. The kind of a Helm release is release.
    object: String,
    pub(super) field: String,
    /// The state of its GitOverride.
    pub(super) state: String,
    /// Whether it keeps a later commit from being deployed, or its applier fails.
    pub(super) blocking: bool,
    pub(super) file: String,
    pub(super) line: u32,
    pub(super) message: String,
    pub(super) remedy: String,
}

impl Override {
    /// Whether what runs is not what an editor would expect.
    pub(super) fn is_failure(&self) -> bool {
        self.blocking || self.state == OverrideState::Dropped.as_str()
    }

    /// A lapsed one goes by itself.
    pub(super) fn needs_attention(&self) -> bool {
        self.blocking || !["Needed", "Lapsed"].contains(&self.state.as_str())
    }
}

/// Takes the answer of an operator. A role may lack the right to read it.
pub(super) fn from_views(views: anyhow::Result<Vec<GitOverride>>) -> anyhow::Result<Vec<Override>> {
    let views = match views {
        Err(error) => match error.downcast_ref() {
            Some(Rejection(status)) if status.code == 403 => {
                crate::complain("overrides are not shown, because you may not list gitoverrides");
                Vec::new()
            }
            _ => return Err(error),
        },
        Ok(views) => views,
    };
    let overrides = views.into_iter().map(|View { spec, status, .. }| {
        let subject = ObjectRef {
            kind: spec.object.kind,
            namespace: spec.object.namespace,
            name: spec.object.name,
            ..ObjectRef::default()
        };
        Override {
            object: subject.to_string(),
            subject,
            field: spec.field,
            state: status.state,
            blocking: status.blocking,
            file: status.file,
            line: status.line,
            message: status.message,
            remedy: status.remedy,
        }
    });
    let mut overrides = Vec::from_iter(overrides);
    overrides.sort_by(|one, other| (&one.file, one.line).cmp(&(&other.file, other.line)));
    Ok(overrides)
}
