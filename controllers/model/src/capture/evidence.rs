//! The rule of evidence: who wrote a value, and so whether it is an edit.

use super::Capture;
use super::controllers::{is_controller, is_listed, matches_any};
use crate::fields::{APPLIERS, FieldPath, HELM, Ownership};
use crate::{
    Actor, Author, DesiredObject, Refusal, RefusalCode, RefusalScope, ResourceId, UserRole,
};

/// Field managers of the tools that people edit with. Browsers are recorded as `Mozilla`.
pub(super) const TOOLS: &[&str] = &[
    "kubectl*",
    "oc",
    "oc.exe",
    "k9s",
    "k9s.exe",
    "Mozilla",
    "argocd-server",
];
/// Argo CD's UI, which a removal shows only by its account, and the administrator of k3s and OpenShift.
const TOOL_USERS: &[&str] = &["system:serviceaccount:*argocd-server", "system:admin"];
const ARGO_CD_USERS: &[&str] = &["system:serviceaccount:*argocd-application-controller"];

/// The writer of a value in a folder that people own.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Origin {
    Applier,
    Editor,
    /// A well-known controller, or Kubernetes itself.
    Controller,
    /// Under `capture: Edits`, a writer that this entry of `spec.editors` would admit.
    Unlisted(String),
}

impl Capture {
    /// Reads the field managers of a live object.
    pub fn ownership(&self, live: &crate::LiveObject) -> Ownership {
        let ownership = Ownership::of(&live.value);
        match self.helm {
            Some(_) => ownership.with_helm(),
            None => ownership,
        }
    }

    /// Returns who made a write. One with neither an author nor a field manager counts as an editor's.
    pub fn writer(&self, author: &Author, manager: Option<&str>) -> Origin {
        let user = username(author);
        if manager
            .is_some_and(|it| APPLIERS.contains(&it) || (self.helm.is_some() && HELM.contains(&it)))
        {
            Origin::Applier
        } else if self.is_editor(author) || manager.is_some_and(|it| self.lists(it)) {
            Origin::Editor
        } else if author.role() == Some(UserRole::Controller)
            || user.is_some_and(is_controller)
            || manager.is_some_and(|name| is_listed(|it| it.managers, name))
        {
            Origin::Controller
        } else if !self.edits_only || manager.is_some_and(|it| matches_any(TOOLS, it)) {
            Origin::Editor
        } else {
            // The manager is the better entry, because snapshots know no users.
            manager
                .or(user)
                .map_or(Origin::Editor, |it| Origin::Unlisted(it.to_owned()))
        }
    }

    /// Like [`Self::writer`], for an object with these field managers.
    pub fn writer_among(
        &self,
        author: &Author,
        manager: Option<&str>,
        owners: &Ownership,
    ) -> Origin {
        self.writer_with(
            author,
            manager,
            manager.is_some_and(|it| owners.writes_status(it)),
        )
    }

    /// A program that writes an object's status is its controller, whatever its username looks like.
    pub(super) fn writer_with(
        &self,
        author: &Author,
        manager: Option<&str>,
        writes_status: bool,
    ) -> Origin {
        match self.writer(author, manager) {
            Origin::Editor if writes_status && !self.names(author) => {
                self.writer(&Author::Operator, manager)
            }
            origin => origin,
        }
    }

    /// Returns who gave a field its live value. The empty path asks who created the object. `author` is the operator
    /// where none is known, as in a snapshot.
    pub fn origin(
        &self,
        author: &Author,
        object: &DesiredObject,
        owners: &Ownership,
        field: &FieldPath,
    ) -> Origin {
        if *field == FieldPath::default() {
            let recorded = object
                .creation
                .as_ref()
                .and_then(|it| it.manager.as_deref());
            return self.writer(author, recorded.or(owners.creator()));
        }
        if object.keeps(field) || object.is_scaled_or_held(field) {
            return Origin::Controller;
        }
        let origins = owners
            .managers(field)
            .into_iter()
            .map(|it| self.writer_among(author, Some(it), owners));
        let strongest = origins.min_by_key(|origin| match origin {
            Origin::Applier => 0,
            Origin::Editor => 1,
            Origin::Unlisted(_) => 2,
            Origin::Controller => 3,
        });
        strongest.unwrap_or_else(|| match owners.applier_manager() {
            None if object.is_injected(owners, field, &object.value().into()) => Origin::Controller,
            manager => self.writer(author, manager),
        })
    }

    /// Returns whether the author is an editor whichever field manager it uses.
    pub fn is_editor(&self, author: &Author) -> bool {
        author.is_person()
            || username(author).is_some_and(|it| self.lists(it) || matches_any(TOOL_USERS, it))
    }

    /// Returns whether `spec.editors` names the author.
    pub fn names(&self, author: &Author) -> bool {
        username(author).is_some_and(|name| self.lists(name))
    }

    pub(super) fn lists(&self, name: &str) -> bool {
        matches_any(&self.editors, name)
    }
}

impl Author {
    /// Returns whether it is the service account of Argo CD's controller, or a named applier. The account of a remote
    /// cluster serves the UI too.
    pub fn is_argo_cd(&self) -> bool {
        self.role() == Some(UserRole::Applier)
            || username(self).is_some_and(|it| matches_any(ARGO_CD_USERS, it))
    }
}

pub(super) fn username(author: &Author) -> Option<&str> {
    match author {
        Author::Actor(identity) => Some(&identity.username),
        Author::Operator | Author::Unresolved => None,
    }
}

/// Returns the refusal of a change that this entry of `spec.editors` would admit.
pub fn unknown_editor(id: &ResourceId, entry: &str) -> Refusal {
    Refusal {
        code: RefusalCode::UnknownEditor,
        issue: None,
        scope: RefusalScope::Object,
        object: Some(id.clone()),
        at: None,
        actor: Actor::Platform,
        message: format!("{id} was changed by a program that is not a known editor"),
        remedy: format!(
            "add {entry:?} to spec.editors to commit its changes, or list them in spec.exclude"
        ),
        waits: false,
        yields_to: None,
        fields: Vec::new(),
    }
}

/// Returns the report of fields that such a writer has added, and that Git does not set.
pub fn added_by_program(id: &ResourceId, entry: &str) -> Refusal {
    Refusal {
        code: RefusalCode::AddedByProgram,
        message: format!("{entry:?} is not a known editor, so what it adds stays out of Git"),
        remedy: format!("nothing, unless it acts for people; then add {entry:?} to spec.editors"),
        ..unknown_editor(id, entry)
    }
}
