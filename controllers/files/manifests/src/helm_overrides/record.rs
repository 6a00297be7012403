//! The comment that names an overridden Helm value and its file.

use deployed::read_text;
use kustomize::change::record::{is_recorded, record_of, split_record, with_record};
use model::{FileTree, ReadError, RepoPath};
use serde_json::Value;

use super::outline::VALUES_FIELDS;

/// What an override hides: `overrides image.tag=v1 in common.yaml`.
#[derive(Debug, Clone)]
pub struct Record {
    /// The keys of the value, with dots between them.
    pub(super) name: String,
    /// An image or a part of one, or a digest of anything else.
    value: String,
    pub(super) file: RepoPath,
}

impl Record {
    /// Creates the record of a value that a file has.
    pub fn new(keys: &[String], value: &Value, file: RepoPath) -> Self {
        Self {
            name: keys.join("."),
            value: record_of([value]).unwrap_or_default(),
            file,
        }
    }

    /// Reads the record of a line.
    pub fn parse(line: &str) -> Option<Self> {
        let (value, file) = split_record(line).1?.split_once(" in ")?;
        let (name, value) = value.rsplit_once('=')?;
        Some(Self {
            name: name.to_owned(),
            value: value.to_owned(),
            file: RepoPath::new(file.split(" #").next()?).ok()?,
        })
    }

    /// Returns a line with this record in the place of any other.
    pub fn added_to(&self, line: &str) -> String {
        let Self { name, value, file } = self;
        with_record(line, Some(&format!("{name}={value} in {file}")))
    }

    /// Whether its file has the recorded value.
    ///
    /// # Errors
    /// Fails if the file cannot be read.
    pub fn is_current(&self, tree: FileTree<'_>) -> Result<bool, ReadError> {
        let values = self.values_in(tree, &self.file)?;
        Ok(values.iter().any(|value| is_recorded(value, &self.value)))
    }

    /// Returns it with the value that its file has now, if there is one.
    ///
    /// # Errors
    /// Fails if the file cannot be read.
    pub fn renewed(self, tree: FileTree<'_>) -> Result<Option<Self>, ReadError> {
        if self.is_current(tree)? {
            return Ok(Some(self));
        }
        let value = record_of(self.values_in(tree, &self.file)?.first());
        Ok(value.map(|value| Self { value, ..self }))
    }

    /// Returns each value that a file has under its name.
    pub(super) fn values_in(
        &self,
        tree: FileTree<'_>,
        file: &RepoPath,
    ) -> Result<Vec<Value>, ReadError> {
        let text = read_text(tree, file)?.unwrap_or_default();
        let mut found = Vec::new();
        for document in yaml::values(&text).unwrap_or_default() {
            find_in(&document, Some(Vec::new()), &self.name, &mut found);
        }
        Ok(found)
    }
}

/// Finds a value in a values file, or in the values that a document, a patch or a string holds. `keys` lead from the
/// nearest such start to `value`, unless a list is in between.
fn find_in(value: &Value, keys: Option<Vec<String>>, name: &str, found: &mut Vec<Value>) {
    if keys.as_ref().is_some_and(|keys| keys.join(".") == name) {
        return found.push(value.clone());
    }
    match value {
        Value::Object(entries) => {
            for (key, below) in entries {
                if VALUES_FIELDS.contains(&key.as_str()) && below.is_object() {
                    find_in(below, Some(Vec::new()), name, found);
                } else {
                    let keys = keys.as_deref();
                    let keys = keys.map(|keys| [keys, std::slice::from_ref(key)].concat());
                    find_in(below, keys, name, found);
                }
            }
        }
        Value::Array(items) => {
            for item in items {
                find_in(item, None, name, found);
            }
        }
        Value::String(text) if text.contains('\n') => {
            let documents = yaml::values(text).unwrap_or_default();
            for document in documents.iter().filter(|document| document.is_object()) {
                find_in(document, Some(Vec::new()), name, found);
            }
        }
        _ => {}
    }
}
