//! Asks the cluster about the side effects of a value: whether the live object has the change already, whether it is
//! paused, and whether the editor may change it.

use std::collections::BTreeMap;

use helm::carrier::installed_as;
use helm::search::{ChangedObject, Denial, Effect, Found, Request};
use helm::{Failure, Program};
use manifests::Policy;
use manifests::plan::wanted_whole;
use model::access::{Access, LookupError, Verb};
use model::capture::{FolderKind, SideEffects};
use model::{DesiredObject, Edit, IssueKind, ObjectName, ResourceId, ServedType};
use serde_json::Value;

use crate::{Cluster, Permission};

/// A change of a release that nobody made in the cluster.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct SideEffect {
    pub kind: String,
    pub name: String,
    /// Empty for a new or a removed object.
    pub field: String,
    pub is_removal: bool,
    /// The edited object that causes it, if both are in one namespace. Only then may its editor learn of it.
    pub in_namespace_of: Option<ResourceId>,
}

impl SideEffect {
    /// Names the object for an editor.
    pub fn object(&self) -> String {
        let suffix = match self.field.as_str() {
            "" if self.is_removal => " (removed)",
            "" => " (new)",
            _ => "",
        };
        format!("{}/{}{suffix}", self.kind, self.name)
    }
}

/// The objects that the values of one release change without an edit.
pub(super) struct OtherObjects<'c, 'p> {
    /// The planner's, which gets it back.
    pub(super) cluster: Option<&'c mut dyn Cluster>,
    policy: &'p Policy,
    live: BTreeMap<ResourceId, Live>,
    permissions: BTreeMap<ResourceId, Result<Permission, LookupError>>,
}

type Live = Result<Option<DesiredObject>, LookupError>;

impl<'c, 'p> OtherObjects<'c, 'p> {
    pub(super) fn new(cluster: Option<&'c mut dyn Cluster>, policy: &'p Policy) -> Self {
        Self {
            cluster,
            policy,
            live: BTreeMap::new(),
            permissions: BTreeMap::new(),
        }
    }

    /// Searches, and again as long as an answer of the cluster may change the result.
    pub(super) fn search(
        &mut self,
        program: &mut dyn Program,
        request: &mut Request,
        is_in_the_way: &dyn Fn() -> bool,
    ) -> Result<Found, Failure> {
        loop {
            let found = program.search(request, is_in_the_way)?;
            if !self.answer(&found, request)? {
                return Ok(found);
            }
        }
    }

    /// Returns those of the accepted effects that the live objects lack.
    pub(super) fn report(&mut self, effects: &[(ResourceId, Effect)]) -> Vec<SideEffect> {
        let mut reported = Vec::new();
        for (edited, effect) in effects {
            if self.is_live(edited, effect).unwrap_or(false) {
                continue;
            }
            let is_beside = self.identify(edited, &effect.object).is_some();
            reported.push(SideEffect {
                kind: effect.object.kind.clone(),
                name: effect.object.name.clone(),
                field: effect.field.to_string().trim_start_matches('.').to_owned(),
                is_removal: effect.is_removal,
                in_namespace_of: is_beside.then(|| edited.clone()),
            });
        }
        reported.sort();
        reported.dedup();
        reported
    }

    /// Adds answers to the request, and returns whether one of them contradicts the search's result.
    fn answer(&mut self, found: &Found, request: &mut Request) -> Result<bool, Failure> {
        let mut is_outdated = false;
        for (edited, effect) in &found.refused_effects {
            is_outdated |= self.is_live(edited, effect)? && request.answers.add_live(effect);
        }
        if request.side_effects != SideEffects::SameNamespace {
            return Ok(is_outdated);
        }

        for (edited, effect) in &found.side_effects {
            if self.is_live(edited, effect)? {
                request.answers.add_live(effect);
            } else if let Some(denial) = self.denial(edited, effect, &request.edits)? {
                is_outdated |= request.answers.deny(&effect.object, denial);
            }
        }
        Ok(is_outdated)
    }

    pub(super) fn is_live(
        &mut self,
        edited: &ResourceId,
        effect: &Effect,
    ) -> Result<bool, Failure> {
        let (Some([before, after]), Some((served, id))) = (
            effect.states.as_deref(),
            self.identify(edited, &effect.object),
        ) else {
            return Ok(false);
        };
        let defaults = &self.policy.defaults;
        let has = |live: &DesiredObject, manifest: &Value| {
            let wanted = wanted_whole(manifest, live, defaults);
            let [rendered, live] =
                [manifest, &wanted].map(|state| effect.field.get(state).unwrap_or(&Value::Null));
            yaml::same(rendered, live)
        };

        Ok(match self.read(&served, &id)? {
            Err(_) => false,
            Ok(None) => after.is_null(),
            // A value from a pause must not reach Git.
            Ok(Some(live)) if live.is_paused() || effect.is_whole() => false,
            // A field that is not compared, such as an excluded one, agrees with both.
            Ok(Some(live)) => has(live, after) && !has(live, before),
        })
    }

    pub(super) fn denial(
        &mut self,
        edited: &ResourceId,
        effect: &Effect,
        edits: &[Edit],
    ) -> Result<Option<Denial>, Failure> {
        if self.cluster.is_none() {
            return Ok(Some(Denial::UnknownEditor));
        }
        let Some((served, id)) = self.identify(edited, &effect.object) else {
            let reason = "the cluster does not serve its kind".to_owned();
            return Ok(Some(Denial::Unchecked(reason)));
        };
        // Without pruning, a release keeps an object that its chart no longer renders.
        let is_leftover = |live: &DesiredObject| {
            let marks = |it: &DesiredObject| (it.applier().cloned(), installed_as(it));
            marks(live) != (None, None)
                && edits
                    .iter()
                    .any(|it| it.id() == edited && marks(it) == marks(live))
        };
        let verb = match self.read(&served, &id)? {
            Ok(Some(live)) if live.is_paused() => return Ok(Some(Denial::Paused)),
            _ if effect.is_removal => Verb::Delete,
            Ok(Some(live))
                if effect.is_whole() && !effect.is_renamed_hook && !is_leftover(live) =>
            {
                return Ok(Some(Denial::Exists));
            }
            _ if effect.is_whole() => Verb::Create,
            Ok(_) | Err(_) => Verb::Patch,
        };

        let cluster = &mut self.cluster;
        let permission = self
            .permissions
            .entry(id.clone())
            .or_insert_with(|| match cluster {
                Some(cluster) => cluster.editor_may(&Access { verb, object: id }),
                None => Ok(Permission::UnknownEditor),
            });
        Ok(match permission {
            Ok(Permission::Granted) => None,
            Ok(Permission::Denied) => Some(Denial::Forbidden),
            Ok(Permission::UnknownEditor) => Some(Denial::UnknownEditor),
            Err(LookupError::Permanent(reason)) => Some(Denial::Unchecked(reason.clone())),
            Err(LookupError::Transient(reason)) => return Err(unanswered(reason)),
        })
    }

    /// Returns the type and identity of an object in the edited one's namespace. No other is read or shown.
    fn identify(
        &self,
        edited: &ResourceId,
        object: &ChangedObject,
    ) -> Option<(ServedType, ResourceId)> {
        let known = self.policy.catalog.find(object.group(), &object.kind)?;
        // The version comes from a chart and becomes part of a URL.
        let version = object.api_version.rsplit('/').next()?;
        let is_version = version.bytes().all(|byte| byte.is_ascii_alphanumeric());
        let id = ResourceId {
            type_id: known.type_id.clone(),
            namespace: edited.namespace.clone(),
            name: ObjectName::new(object.name.as_str()).ok()?,
        };
        let served = ServedType {
            type_id: known.type_id.clone(),
            version: version.to_owned(),
            kind: object.kind.clone(),
            namespaced: known.namespaced,
            sensitive: known.sensitive,
        };
        (is_version && known.namespaced && object.is_beside(edited)).then_some((served, id))
    }

    /// Fails if the edit has to wait. The inner error means that the object is never known.
    fn read(&mut self, served: &ServedType, id: &ResourceId) -> Result<&Live, Failure> {
        let (cluster, capture) = (self.cluster.as_mut(), &self.policy.capture);
        let live = self.live.entry(id.clone()).or_insert_with(|| {
            let unknown = || LookupError::Permanent("it cannot be compared".to_owned());
            let cluster = cluster.filter(|_| !served.sensitive).ok_or_else(unknown)?;
            let captured = |live| {
                capture
                    .sanitize(&live, FolderKind::Owned)
                    .map_err(|_| unknown())
            };
            cluster.object(served, id)?.map(captured).transpose()
        });
        match &*live {
            Err(LookupError::Transient(reason)) => Err(unanswered(reason)),
            known => Ok(known),
        }
    }
}

fn unanswered(reason: &str) -> Failure {
    Failure {
        issue: IssueKind::HelmSideEffects,
        message: format!("the side effects of its value cannot be checked: {reason}"),
        remedy: "check the API server".to_owned(),
        output: None,
        is_transient: true,
    }
}

#[cfg(test)]
mod tests;
