//! Reads objects as a folder renders them, to compare commits with each other and with live objects field by field.

use model::{DesiredObject, FileTree, ReadError, ResourceId};
use serde_json::Value;

use super::texts::Texts;
use super::wanted::{wanted_whole, without_namespace};
use super::{Mode, Policy, plan};
use crate::folder::{AcceptedFolder, Digest, Folder};

/// The objects of an accepted folder at one commit.
pub struct RenderedFolder<'a> {
    folder: AcceptedFolder<'a>,
    texts: Texts<'a>,
    policy: &'a Policy,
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
        Ok(folder.accept().ok().map(|folder| Self {
            folder,
            texts: Texts::new(tree),
            policy,
        }))
    }

    /// Returns the identities of the objects.
    pub fn objects(&self) -> Vec<ResourceId> {
        self.folder.objects().cloned().collect()
    }

    /// Returns whether the folder has the object.
    pub fn contains(&self, id: &ResourceId) -> bool {
        self.folder.contains(id)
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
        let built = self
            .folder
            .made(id)
            .iter()
            .find_map(|made| self.folder.object(made));
        let value = match (built, self.folder.find(id)) {
            (Some((_, rendered)), _) => rendered.node.to_value(),
            (None, Some(document)) => self
                .texts
                .open(&document.path)?
                .value(document)
                .into_owned(),
            (None, None) => return Ok(None),
        };
        Ok(Some(without_namespace(value)))
    }

    /// Returns what a rendered value would have to be to match the whole live object. Defaults and notation make no
    /// difference between the two.
    pub fn matching(&self, rendered: &Value, live: &DesiredObject) -> Value {
        without_namespace(wanted_whole(rendered, live, &self.policy.defaults))
    }
}

#[cfg(test)]
mod tests {
    use model::sanitize::sanitize;
    use model::{FieldPath, LiveObject, ServedType, TypeId};
    use serde_json::json;

    use crate::plan::Defaults;
    use crate::plan::sensitive::wanted_open;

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
        let object = sanitize(&live).unwrap().restricted_to(Some(fields));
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
