//! Test cases for plain folders. [`CaseBuilder`] records the expected result for each document, independently of the
//! planner.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use manifests::plan::Policy;
use manifests::{Intent, Placement};
use model::{
    DesiredObject, FilesInMemory, FolderPath, RefusalCode, RepoPath, ResourceId, Sensitivity,
};
use serde_json::Value;

use super::objects::{Kind, catalog, filled, id_of, kept, live, object};
use super::yaml_writer::{Comment, Style, write};
use crate::rng::Rng;

/// The folder that is written.
pub const FOLDER: &str = "live";

/// A folder, intents and the expected outcome.
#[derive(Debug)]
pub struct Case {
    pub number: u64,
    pub before: FilesInMemory,
    pub intents: Vec<Intent>,
    pub policy: Policy,
    pub keys: Keys,
    /// Expected results by file. Other files must not change.
    pub after: BTreeMap<RepoPath, After>,
    /// The objects that must be refused, with the code.
    pub refused: BTreeMap<ResourceId, RefusalCode>,
    /// Whether the whole folder must be refused.
    pub folder_refused: bool,
    /// Deleted objects whose documents must be reported as retained.
    pub retained: BTreeSet<ResourceId>,
    /// The comments in each document of each file.
    pub comments: BTreeMap<(RepoPath, usize), Vec<Comment>>,
    /// The initial value of each document.
    pub values: BTreeMap<(RepoPath, usize), Value>,
    /// A multiplier for the number of lines that may change in a document.
    pub spread: BTreeMap<(RepoPath, usize), usize>,
}

impl Case {
    /// Makes a case without expectations.
    pub fn of(before: FilesInMemory, intents: Vec<Intent>, policy: Policy) -> Self {
        Self {
            number: 0,
            before,
            intents,
            policy,
            keys: Keys::None,
            after: BTreeMap::new(),
            refused: BTreeMap::new(),
            folder_refused: false,
            retained: BTreeSet::new(),
            comments: BTreeMap::new(),
            values: BTreeMap::new(),
            spread: BTreeMap::new(),
        }
    }
}

/// The available encryption keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Keys {
    None,
    /// A recipient and its private key.
    Both,
    /// A recipient and a fingerprint key, without the private key.
    Fingerprint,
}

/// The expected state of a file.
#[derive(Debug, Clone)]
pub enum After {
    /// These documents in order. The file is deleted if none is left.
    Documents(Vec<Expected>),
    /// An encrypted document with this plaintext.
    Encrypted(Value),
    /// The file exists, with any content.
    Exists,
    /// The file is deleted.
    Deleted,
}

/// The expected state of a document. Indexes refer to the original file.
#[derive(Debug, Clone)]
pub enum Expected {
    Kept(usize),
    Edited(usize, Value),
    Removed(usize, ResourceId),
    New(Value),
}

/// The file and index of a document.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct At {
    pub path: RepoPath,
    pub index: usize,
}

/// A document of the initial folder.
#[derive(Debug, Clone)]
pub struct Document {
    pub value: Value,
    /// Verbatim YAML, used instead of generated text.
    pub text: Option<String>,
    /// The style; random if `None`.
    pub style: Option<Style>,
    /// A multiplier for the number of lines that may change.
    pub spread: usize,
}

impl Document {
    pub fn of(value: Value) -> Self {
        Self {
            value,
            text: None,
            style: None,
            spread: 1,
        }
    }

    pub fn styled(value: Value, style: Option<Style>) -> Self {
        Self {
            style,
            ..Self::of(value)
        }
    }

    pub fn written(value: Value, text: String) -> Self {
        Self {
            text: Some(text),
            ..Self::of(value)
        }
    }
}

/// How the documents of a file are put together.
#[derive(Debug, Clone, Copy, Default)]
pub struct Framing {
    /// The first document starts with `---`.
    pub marked: bool,
    /// The file starts with a comment.
    pub headed: bool,
    pub bom: bool,
    pub crlf: bool,
    /// There is no final newline.
    pub open: bool,
    /// The last document ends with `...`.
    pub closed: bool,
    /// Blank lines around separators.
    pub loose: bool,
}

pub struct CaseBuilder<'d> {
    pub rng: &'d mut Rng,
    pub policy: Policy,
    pub keys: Keys,
    files: BTreeMap<RepoPath, Vec<Document>>,
    framings: BTreeMap<RepoPath, Framing>,
    raw: BTreeMap<RepoPath, Vec<u8>>,
    intents: Vec<Intent>,
    docs: BTreeMap<(RepoPath, usize), Expected>,
    created: BTreeMap<RepoPath, Vec<Value>>,
    after: BTreeMap<RepoPath, After>,
    refused: BTreeMap<ResourceId, RefusalCode>,
    folder_refused: bool,
    retained: BTreeSet<ResourceId>,
    count: usize,
}

impl Framing {
    pub fn draw(rng: &mut Rng) -> Self {
        Self {
            marked: rng.once_in(4),
            headed: rng.once_in(5),
            bom: rng.once_in(12),
            crlf: rng.once_in(8),
            open: rng.once_in(6),
            closed: rng.once_in(16),
            loose: rng.once_in(6),
        }
    }
}

impl<'d> CaseBuilder<'d> {
    /// Starts with an empty repository and a target without settings.
    pub fn new(rng: &'d mut Rng) -> Self {
        let folder = FolderPath::new(FOLDER).expect("the name of a folder is a path");
        Self {
            rng,
            policy: Policy::new(folder, Arc::new(catalog())),
            keys: Keys::None,
            files: BTreeMap::new(),
            framings: BTreeMap::new(),
            raw: BTreeMap::new(),
            intents: Vec::new(),
            docs: BTreeMap::new(),
            created: BTreeMap::new(),
            after: BTreeMap::new(),
            refused: BTreeMap::new(),
            folder_refused: false,
            retained: BTreeSet::new(),
            count: 0,
        }
    }

    /// Declares where new documents go.
    ///
    /// # Panics
    /// When the templates are not valid.
    pub fn place(&mut self, by_type: &[(&str, &str)], default: Option<&str>) {
        let sensitivity = Sensitivity::default();
        let placement = Placement::read(by_type.iter().copied(), default, None, &sensitivity);
        self.policy.placement = placement.expect("the templates of a case are valid");
    }

    /// Returns a unique name.
    pub fn name(&mut self, stem: &str) -> String {
        self.count += 1;
        format!("{stem}-{}", self.count)
    }

    /// Makes an object with a unique name.
    pub fn object(&mut self, kind: Kind) -> Value {
        let name = self.name("one");
        object(kind, &name, self.rng)
    }

    /// Draws the path of a file below the folder.
    pub fn path(&mut self) -> RepoPath {
        let folder = self.rng.one(&["", "apps/", "team-a/", "base/v2/", "x.y/"]);
        let name = self.name("file");
        let end = self.rng.one(&["yaml", "yaml", "yml"]);
        path(&format!("{folder}{name}.{end}"))
    }

    /// Appends a document to a file.
    pub fn put(&mut self, path: &RepoPath, value: Value) -> At {
        self.put_document(path, Document::of(value))
    }

    pub fn put_document(&mut self, path: &RepoPath, document: Document) -> At {
        let documents = self.files.entry(path.clone()).or_default();
        documents.push(document);
        let index = documents.len() - 1;
        self.framing(path);
        At {
            path: path.clone(),
            index,
        }
    }

    /// Puts a document somewhere, with others around it.
    pub fn put_anywhere(&mut self, value: Value) -> At {
        self.put_document_anywhere(Document::of(value))
    }

    /// Puts a document into a file of its own.
    pub fn put_alone(&mut self, value: Value) -> At {
        let path = self.path();
        self.put(&path, value)
    }

    /// Puts a document of a given form somewhere, with others around it.
    pub fn put_document_anywhere(&mut self, document: Document) -> At {
        let path = self.path();
        let (before, behind) = match self.rng.below(4) {
            0 => (self.rng.below(3), self.rng.below(3)),
            _ => (0, 0),
        };
        self.unrelated_documents(&path, before);
        let at = self.put_document(&path, document);
        self.unrelated_documents(&path, behind);
        at
    }

    /// Appends documents that must not change.
    pub fn unrelated_documents(&mut self, path: &RepoPath, count: usize) {
        for _ in 0..count {
            let kind = Kind::draw(self.rng);
            let name = self.name("bystander");
            let value = object(kind, &name, self.rng);
            self.put(path, value);
        }
    }

    /// Adds files that must not change.
    pub fn unrelated_files(&mut self) {
        if self.rng.once_in(2) {
            let path = self.path();
            let count = 1 + self.rng.below(2);
            self.unrelated_documents(&path, count);
        }
        if self.rng.once_in(3) {
            let text = "# Ours\n\nDo not touch.\n";
            self.file("README.md", text);
        }
        if self.rng.once_in(4) {
            self.file("apps/notes.txt", "apiVersion: no\n");
        }
        if self.rng.once_in(6) {
            self.file("only-remarks.yaml", "# to be filled in\n");
        }
    }

    /// Adds a verbatim file to the folder.
    pub fn file(&mut self, name: &str, text: &str) {
        self.raw.insert(path(name), text.as_bytes().to_vec());
    }

    /// Adds a verbatim file anywhere in the repository.
    pub fn file_at(&mut self, path: &RepoPath, bytes: &[u8]) {
        self.raw.insert(path.clone(), bytes.to_vec());
    }

    /// Returns the framing of a file, to be changed.
    pub fn framing(&mut self, path: &RepoPath) -> &mut Framing {
        if !self.framings.contains_key(path) {
            let framing = Framing::draw(self.rng);
            self.framings.insert(path.clone(), framing);
        }
        self.framings.entry(path.clone()).or_default()
    }

    pub fn upsert(&mut self, value: &Value) -> Arc<DesiredObject> {
        let object = live(value, self.rng);
        self.intents.push(Intent::whole(Arc::clone(&object)));
        object
    }

    /// Upserts a new object and returns its expected document, including server defaults.
    pub fn upsert_new(&mut self, value: &Value) -> Value {
        let value = if self.rng.once_in(2) {
            filled(value)
        } else {
            value.clone()
        };
        let object = kept(&value, self.rng);
        self.intents.push(Intent::whole(object));
        value
    }

    pub fn push_intent(&mut self, intent: Intent) {
        self.intents.push(intent);
    }

    pub fn delete(&mut self, value: &Value) {
        self.intents.push(Intent::Remove { id: id_of(value) });
    }

    pub fn expect_document(&mut self, at: &At, doc: Expected) {
        self.docs.insert((at.path.clone(), at.index), doc);
    }

    /// Expects a new document at the end of a file.
    pub fn expect_new(&mut self, path: &RepoPath, value: Value) {
        self.created.entry(path.clone()).or_default().push(value);
    }

    pub fn expect_file(&mut self, path: &RepoPath, after: After) {
        self.after.insert(path.clone(), after);
    }

    /// Upserts an object and expects its document to be edited accordingly.
    pub fn edit(&mut self, at: &At, wanted: Value) {
        self.upsert(&wanted);
        self.expect_document(at, Expected::Edited(at.index, wanted));
    }

    pub fn expect_refusal(&mut self, value: &Value, code: RefusalCode) {
        self.refused.insert(id_of(value), code);
    }

    pub fn expect_folder_refusal(&mut self) {
        self.folder_refused = true;
    }

    pub fn expect_retained(&mut self, value: &Value) {
        self.retained.insert(id_of(value));
    }

    /// Collects the expected state of every changed file.
    fn after(&mut self) -> BTreeMap<RepoPath, After> {
        let mut after = std::mem::take(&mut self.after);
        let changed = self.docs.keys().map(|(path, _)| path);
        let paths: BTreeSet<RepoPath> = changed.chain(self.created.keys()).cloned().collect();
        for path in paths {
            let count = self.files.get(&path).map_or(0, Vec::len);
            let existing = (0..count).map(|index| {
                let doc = self.docs.get(&(path.clone(), index)).cloned();
                doc.unwrap_or(Expected::Kept(index))
            });
            let created = self.created.get(&path).into_iter().flatten().cloned();
            let docs = existing.chain(created.map(Expected::New)).collect();
            after.insert(path, After::Documents(docs));
        }
        after
    }

    /// Writes the files.
    pub fn finish(mut self) -> Case {
        let after = self.after();
        let mut before = FilesInMemory::default();
        let mut comments = BTreeMap::new();
        let mut values = BTreeMap::new();
        let mut spread = BTreeMap::new();
        for (path, bytes) in self.raw {
            before.put(&path, bytes);
        }
        let mut first = 0;
        for (path, documents) in self.files {
            let framing = self.framings.get(&path).copied().unwrap_or_default();
            let mut docs = Vec::new();
            let mut ends_in_block = false;
            for (index, document) in documents.iter().enumerate() {
                let style = document.style.unwrap_or_else(|| Style::draw(self.rng));
                let value = document.value.as_object().cloned().unwrap_or_default();
                let written = write(&value, style, first, self.rng);
                first += written.comments.len();
                ends_in_block = written.ends_in_block || document.text.is_some();
                let key = (path.clone(), index);
                match &document.text {
                    Some(text) => docs.push(text.clone()),
                    None => {
                        comments.insert(key.clone(), written.comments);
                        docs.push(written.text);
                    }
                }
                values.insert(key.clone(), document.value.clone());
                spread.insert(key, document.spread);
            }
            before.put(&path, frame(&docs, framing, ends_in_block).into_bytes());
        }
        Case {
            number: 0,
            before,
            intents: self.intents,
            policy: self.policy,
            keys: self.keys,
            after,
            refused: self.refused,
            folder_refused: self.folder_refused,
            retained: self.retained,
            comments,
            values,
            spread,
        }
    }
}

/// Returns a path in the target's folder.
pub fn path(below: &str) -> RepoPath {
    RepoPath::new(format!("{FOLDER}/{below}")).expect("generated paths are valid")
}

/// Joins documents into a file.
fn frame(docs: &[String], framing: Framing, ends_in_block: bool) -> String {
    let mut text = String::new();
    if framing.headed {
        text.push_str("# Copyright: the people\n");
    }
    for (index, doc) in docs.iter().enumerate() {
        if index > 0 || framing.marked {
            text.push_str("---\n");
            if framing.loose {
                text.push('\n');
            }
        }
        text.push_str(doc);
    }
    if framing.closed {
        text.push_str("...\n");
    } else if framing.open && !ends_in_block {
        text.truncate(text.trim_end_matches('\n').len());
    }
    if framing.crlf {
        text = text.replace('\n', "\r\n");
    }
    if framing.bom {
        text.insert(0, '\u{feff}');
    }
    text
}
