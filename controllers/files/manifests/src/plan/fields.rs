//! Reads objects as a folder renders them, to compare commits with each other and with live objects field by field.

use model::fields::{Ownership, diff};
use model::{
    Content, DesiredObject, Edit, FieldPath, FileEntry, FileTree, Location, ReadError, ResourceId,
};
use serde_json::Value;

use super::appliers::deployed::DeployedBuilds;
use super::texts::Texts;
use super::unwritten::{finalizers, lacks_finalizers};
use super::wanted::{wanted_whole, without_namespace};
use super::{Decision, EncryptionContext, FileContent, FileEdit, Intent, Mode, Policy, plan};
use crate::field_changes::{DiffSides, FieldChanges, MAX_SEARCHED};
use crate::folder::{AcceptedFolder, Digest, Folder};
use kustomize::Rendered;
use kustomize::fidelity::{has_tokens, keep_known, keep_rendered, keep_tokens};

/// The objects of an accepted folder at one commit.
pub struct RenderedFolder<'a> {
    pub(super) folder: AcceptedFolder<'a>,
    pub(super) texts: Texts<'a>,
    pub(super) builds: DeployedBuilds<'a>,
    pub(super) policy: &'a Policy,
}

/// What a commit has for one object.
#[derive(Clone, PartialEq)]
pub enum Document {
    /// As it is rendered.
    Present(Value),
    Absent,
    /// A faulty file or build leaves it open.
    Unknown,
}

impl<'a> RenderedFolder<'a> {
    /// Updates the index to the tree. Returns `None` if the folder is refused.
    ///
    /// # Errors
    /// Fails if file content cannot be read.
    pub fn read(
        folder: &'a mut Folder,
        tree: FileTree<'a>,
        policy: &'a Policy,
    ) -> Result<Option<Self>, ReadError> {
        plan(folder, tree, &[], policy, Mode::Inspect, None)?;
        let folder: &'a Folder = folder;
        Ok(folder
            .accept()
            .ok()
            .map(|folder| Self::of(folder, tree, policy)))
    }

    /// Takes a folder that is up to date with the tree.
    pub fn of(folder: AcceptedFolder<'a>, tree: FileTree<'a>, policy: &'a Policy) -> Self {
        Self {
            folder,
            texts: Texts::new(tree),
            builds: DeployedBuilds::new(folder, tree),
            policy,
        }
    }

    /// Returns the object's document, or the kustomization that builds it without one.
    pub(super) fn location(&self, id: &ResourceId) -> Option<Location> {
        let id = self.rendered_id(id);
        self.folder
            .find(id)
            .map(super::refuse::at_document)
            .or_else(|| {
                Some(Location {
                    path: self
                        .folder
                        .kustomization_of(&self.folder.made(id).first()?.root),
                    line: None,
                    field: None,
                })
            })
    }

    /// Returns the settings that the folder was read with.
    pub fn policy(&self) -> &'a Policy {
        self.policy
    }

    /// Gives `value` the labels and annotations that the build adds, if the object has never been applied.
    pub fn keep_unapplied(&self, live: &DesiredObject, value: &mut Value) {
        if let Some(built) = self.built(live.id()) {
            super::builds::added_metadata::keep_unapplied(
                built,
                &live.clone().into(),
                || true,
                value,
            );
        }
    }

    /// Returns whether an object's encrypted document has all of its values, as far as the keys or a fingerprint show.
    ///
    /// # Errors
    /// Fails if file content cannot be read.
    pub fn has_encrypted(
        &self,
        object: &DesiredObject,
        keys: EncryptionContext<'_>,
    ) -> Result<bool, ReadError> {
        let intents = [Intent::Upsert(Edit::of(object, None).into())];
        let trial = plan(
            &mut self.folder.0.clone(),
            self.texts.tree,
            &intents,
            self.policy,
            Mode::Apply,
            Some(keys),
        )?;

        let mut decisions = trial.decisions.iter();
        Ok(decisions
            .any(|one| one.id == *object.id() && matches!(one.decision, Decision::NoChange)))
    }

    /// Returns whether an object's document may be among the files that its application cannot read.
    pub fn waits_for_build(&self, object: &DesiredObject) -> bool {
        self.folder
            .wait_for_build(object.id(), object.applier())
            .is_some()
    }

    /// Returns an object that names this applier as [`value`](Self::value) does, unless its files cannot be read.
    ///
    /// # Errors
    /// Fails if file content cannot be read.
    pub fn document(
        &mut self,
        id: &ResourceId,
        applier: Option<&model::ApplierOwner>,
    ) -> Result<Document, ReadError> {
        if self.is_unreadable(id, applier) {
            return Ok(Document::Unknown);
        }
        Ok(match self.value(id)? {
            Some(value) => Document::Present(value),
            // Its file may be readable, and still be left out of a build that fails.
            None if applier.is_some_and(|applier| self.folder.has_faulty_file(applier)) => {
                Document::Unknown
            }
            None => Document::Absent,
        })
    }

    /// Returns whether a faulty file or build leaves it open if the folder has an object. A missing path does not.
    pub fn is_unreadable(&self, id: &ResourceId, applier: Option<&model::ApplierOwner>) -> bool {
        self.folder
            .wait_for_build(id, applier)
            .is_some_and(|refusal| refusal.at.is_some())
    }

    /// Returns the applier that deploys an object's document.
    pub fn applier_of(&self, id: &ResourceId) -> Option<&'a model::ApplierOwner> {
        Some(self.builds.supply(id, None)?.owner())
    }

    /// Returns whether `prune.mode: Created` keeps an object's document after its deletion.
    pub fn is_kept_as_unmarked(&self, id: &ResourceId) -> bool {
        self.folder.is_kept_as_unmarked(self.policy.prune, id)
    }

    /// Returns the identities of the objects.
    pub fn objects(&self) -> Vec<ResourceId> {
        self.folder.objects().cloned().collect()
    }

    /// Returns whether the folder has the object.
    pub fn contains(&self, id: &ResourceId) -> bool {
        self.folder.contains(self.rendered_id(id))
    }

    /// Returns whether the folder has the object only with another content hash in its name.
    pub fn supersedes(&self, id: &ResourceId) -> bool {
        self.rendered_id(id) != id
    }

    /// Returns the identity under which the folder renders an object: a hashed one may have another hash here.
    pub fn rendered_id<'i>(&'i self, id: &'i ResourceId) -> &'i ResourceId {
        match self.folder.family(id) {
            [only] => only,
            _ => id,
        }
    }

    /// Returns whether several builds give the object, and none is known to be the cluster's.
    pub fn has_environments(&self, id: &ResourceId) -> bool {
        self.folder.made(id).len() > 1
    }

    pub(super) fn built(&self, id: &ResourceId) -> Option<&'a Rendered> {
        let mut made = self.folder.made(self.rendered_id(id)).iter();
        made.find_map(|made| Some(self.folder.object(made)?.1))
    }

    /// Returns whether both folders have the same document for the object and no build changes it. Reads no file.
    pub fn has_same_document(&self, other: &RenderedFolder<'_>, id: &ResourceId) -> bool {
        self.digest(id)
            .is_some_and(|digest| other.digest(id) == Some(digest))
    }

    fn digest(&self, id: &ResourceId) -> Option<Digest> {
        let document = self
            .folder
            .find(id)
            .filter(|_| self.folder.made(id).is_empty());
        document.map(|document| document.digest)
    }

    /// Returns the object as it is rendered, without its namespace. Encrypted values stay encrypted.
    ///
    /// # Errors
    /// Fails if file content cannot be read.
    pub fn value(&mut self, id: &ResourceId) -> Result<Option<Value>, ReadError> {
        let mut value = match (self.built(id), self.folder.find(id)) {
            (Some(rendered), _) => rendered.node.to_value(),
            (None, Some(document)) => self
                .texts
                .open(&document.path)?
                .value(document)
                .into_owned(),
            (None, None) => return Ok(None),
        };
        value["metadata"]["name"] = id.name.as_str().into();
        Ok(Some(without_namespace(value)))
    }

    /// Returns how strongly each new object belongs to the folder's objects in its namespace.
    ///
    /// # Errors
    /// Fails if file content cannot be read.
    pub fn affinities(
        &mut self,
        objects: &[&DesiredObject],
    ) -> Result<Vec<super::Affinity>, ReadError> {
        let mut neighbours = Vec::new();
        for id in self.objects() {
            if objects
                .iter()
                .any(|object| object.id().namespace == id.namespace)
            {
                neighbours.extend(self.value(&id)?.map(|value| (id.namespace, value)));
            }
        }

        let affinity = |object: &&DesiredObject| {
            let beside = neighbours
                .iter()
                .filter(|(namespace, _)| *namespace == object.id().namespace);
            super::Affinity::of(&object.value().into(), beside.map(|(_, value)| value))
        };
        Ok(objects.iter().map(affinity).collect())
    }

    /// Returns the fields in which a later commit changes an object; none if the object has a secret.
    ///
    /// # Errors
    /// Fails if file content cannot be read.
    pub fn field_changes(
        &mut self,
        later: &mut RenderedFolder<'_>,
        id: &ResourceId,
    ) -> Result<FieldChanges, ReadError> {
        let both = self.public_value(id)?.zip(later.public_value(id)?);
        Ok(both
            .map(|(old, new)| FieldChanges::between(&old, &new))
            .unwrap_or_default())
    }

    fn public_value(&mut self, id: &ResourceId) -> Result<Option<Value>, ReadError> {
        let is_secret = self.policy.catalog.is_sensitive(&id.type_id)
            || self.built(id).is_some_and(|it| it.node.is_opaque());
        Ok(self
            .value(id)?
            .filter(|it| !is_secret && it.get("sops").is_none()))
    }

    /// Returns the diff of the files that a later commit adds or changes.
    ///
    /// # Errors
    /// Fails if file content cannot be read.
    pub fn diff_sides(&self, later: &RenderedFolder<'_>) -> Result<DiffSides, ReadError> {
        let (old, new) = (self.texts.tree, later.texts.tree);
        let mut edits = Vec::new();
        for change in new
            .files
            .changes_since(old.files)
            .into_iter()
            .take(MAX_SEARCHED)
        {
            if let Some(FileEntry::Regular { content, .. }) = &change.entry
                && let Content::Bytes(bytes) = new.contents.read(content)?
            {
                edits.push(FileEdit {
                    held_secret: self.folder.holds_secret(&change.path)
                        || later.folder.holds_secret(&change.path),
                    content: FileContent::Plain(bytes.to_vec()),
                    path: change.path,
                });
            }
        }
        DiffSides::of(old, &edits, &self.policy.catalog)
    }

    /// Returns what a rendered value would have to be to match the whole live object. Defaults, notation, content
    /// hashes and tokens that are kept make no difference between the two.
    pub fn matching(&self, rendered: &Value, live: &DesiredObject) -> Value {
        self.matching_with(rendered, live, true)
    }

    /// Returns the fields that a user owns and that [`matching`](Self::matching) hides although they are not in Git:
    /// values in place of tokens, other content hashes, and a first finalizer. A plan that has them as changed fields reports them.
    pub fn hidden_edits(
        &self,
        rendered: &Value,
        live: &DesiredObject,
        owners: &Ownership,
    ) -> Vec<FieldPath> {
        let mut fields = Vec::new();
        let may_mask = (self.policy.keeps_tokens_of(rendered) && has_tokens(rendered))
            || self.built(live.id()).is_some_and(|it| it.node.is_opaque());
        if may_mask && owners.has_applier() {
            let masked = self.matching(rendered, live);
            fields = diff(&masked, &self.literal(rendered, live), &[owners]).fields;
            fields.retain(|field| field.get(&masked).is_some_and(Value::is_string));
        }
        if owners.has_applier()
            && self
                .built(live.id())
                .is_some_and(|built| built.node.any(&|node| node.derived().is_some()))
        {
            let whole = wanted_whole(rendered, live, &self.policy.defaults);
            let mut hashes = diff(&self.literal(rendered, live), &whole, &[owners]).fields;
            hashes.retain(|field| {
                owners.other_owner(field).is_some() && self.hides_generation(rendered, live, field)
            });
            fields.extend(hashes);
        }
        fields.extend(lacks_finalizers(rendered, live).then(finalizers));
        fields.retain(|field| owners.other_owner(field).is_some());
        fields
    }

    /// Returns whether a field has a content hash that the build computes, and the live object has another.
    pub(super) fn hides_generation(
        &self,
        rendered: &Value,
        live: &DesiredObject,
        field: &FieldPath,
    ) -> bool {
        let names = |state: &Value| {
            let texts = field
                .get(state)
                .into_iter()
                .flat_map(crate::text_check::scalars);
            Vec::from_iter(texts.filter(|text| kustomize::stem_of(text).is_some()))
        };
        field.keys().next() != Some("metadata")
            && names(&self.literal(rendered, live)) != names(&live.value().into())
    }

    /// Like [`matching`](Self::matching), with the live values in place of tokens and of what a build cannot know.
    pub(super) fn literal(&self, rendered: &Value, live: &DesiredObject) -> Value {
        self.matching_with(rendered, live, false)
    }

    fn matching_with(&self, rendered: &Value, live: &DesiredObject, masks: bool) -> Value {
        let keeps_tokens = masks && self.policy.keeps_tokens_of(rendered);
        let mut value = wanted_whole(rendered, live, &self.policy.defaults);
        if let Some(text) = self
            .folder
            .find(live.id())
            .and_then(|it| it.open_text.as_ref())
            && self.built(live.id()).is_none()
        {
            text.keep(rendered, &mut value);
        }
        if super::wanted::ignores_order(self.folder, live, self.policy) {
            kustomize::order::keep_order(rendered, &mut value);
        }
        let is_own = |built: &&Rendered| {
            let mut own = without_namespace(built.node.to_value());
            own["metadata"]["name"] = rendered["metadata"]["name"].clone();
            own == *rendered
        };
        match self.built(live.id()).filter(is_own) {
            Some(built) => {
                let name = value["metadata"]["name"].clone();
                match masks {
                    true => keep_rendered(&built.node, &mut value, keeps_tokens),
                    false => keep_known(&built.node, &mut value),
                }
                value["metadata"]["name"] = name;
            }
            None if keeps_tokens => keep_tokens(rendered, &mut value),
            None => {}
        }
        without_namespace(value)
    }
}

#[cfg(test)]
mod tests {
    use model::sanitize::sanitize;
    use model::{FieldPath, LiveObject, ServedType, TypeId};
    use serde_json::json;

    use crate::plan::Defaults;
    use crate::plan::encryption::sensitive::wanted_open;

    #[test]
    fn a_changed_key_of_a_secret_is_written_to_string_data_alone() {
        let served = ServedType {
            type_id: TypeId::new("", "secrets"),
            version: "v1".to_owned(),
            kind: "Secret".to_owned(),
            namespaced: true,
            sensitive: true,
        };
        let metadata = json!({"name": "db", "namespace": "team-a"});
        let value = json!({"metadata": metadata, "data": {"edited": "bmV3", "pushed": "b2xk"}});
        let live = LiveObject {
            served: served.into(),
            value: value.as_object().unwrap().clone(),
        };
        let fields = vec![FieldPath::of_keys(&["data", "edited"])];
        let object = model::Edit::of(&sanitize(&live).unwrap(), Some(fields));
        let document = |edited: &str| {
            let texts = json!({"edited": edited, "pushed": "unapplied"});
            json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": texts})
        };
        assert_eq!(
            wanted_open(&document("old"), &object, &Defaults::builtin()),
            document("new")
        );
    }
}
