//! Builds kustomize folders in random YAML styles.

use std::collections::BTreeMap;
use std::sync::Arc;

use manifests::plan::Policy;
use model::FolderPath;
use serde_json::{Map, Value, json};

use super::case::Case;
use crate::kustomize::archive::Files;
use crate::kustomize::ours;
use crate::plain_folders::objects::{Kind, TEAM, catalog, object, word};
use crate::plain_folders::yaml_writer::{self, Style};
use crate::rng::Rng;

/// The folder that is written and built.
pub const ROOT: &str = "live";
/// A read-only base outside the target's folder.
pub const BASE: &str = "base";

pub const OTHER_TEAM: &str = "team-b";

/// A document and the file that contains it.
#[derive(Debug, Clone)]
pub struct Document {
    pub path: String,
    pub value: Value,
}

pub struct CaseBuilder<'d> {
    pub rng: &'d mut Rng,
    pub policy: Policy,
    /// Whether a kustomization gives the namespace, so that documents may leave it out.
    pub gives_namespace: bool,
    /// The folder that documents are put into, below the root or outside of it.
    pub home: String,
    roots: Vec<&'static str>,
    is_plain: bool,
    documents: BTreeMap<String, Vec<Value>>,
    kustomizations: BTreeMap<String, Map<String, Value>>,
    names: BTreeMap<String, &'static str>,
    raw: Files,
    comments: usize,
    count: usize,
}

impl<'d> CaseBuilder<'d> {
    /// Starts with an empty root, which at random sets the namespace and has a nested kustomization.
    pub fn new(rng: &'d mut Rng) -> Self {
        let mut builder = Self::bare(rng);
        builder.gives_namespace = builder.rng.once_in(2);
        if builder.gives_namespace {
            builder.set(ROOT, "namespace", TEAM.into());
        }
        if builder.rng.once_in(4) {
            builder.home = format!("{ROOT}/inner");
            builder.list(ROOT, "inner");
            builder.set(&format!("{ROOT}/inner"), "resources", json!([]));
        }
        builder
    }

    /// Starts with a root that has only an empty `resources:`.
    pub fn bare(rng: &'d mut Rng) -> Self {
        let folder = FolderPath::new(ROOT).expect("the name of a folder is a path");
        let mut builder = Self {
            rng,
            policy: Policy::new(folder, Arc::new(catalog())),
            gives_namespace: false,
            home: ROOT.to_owned(),
            roots: vec![ROOT],
            is_plain: false,
            documents: BTreeMap::new(),
            kustomizations: BTreeMap::new(),
            names: BTreeMap::new(),
            raw: Files::new(),
            comments: 0,
            count: 0,
        };
        builder.set(ROOT, "resources", json!([]));
        builder
    }

    /// Starts with a root that reads a base outside of it, where the objects are kept.
    pub fn overlay(rng: &'d mut Rng) -> Self {
        let mut builder = Self::bare(rng);
        builder.gives_namespace = builder.rng.once_in(2);
        if builder.gives_namespace {
            let giver = builder.rng.one(&[ROOT, BASE]);
            builder.set(giver, "namespace", TEAM.into());
        }
        let list = builder.rng.one(&["resources", "resources", "bases"]);
        builder.entry(ROOT, list, "../base".into());
        builder.set(BASE, "resources", json!([]));
        builder.home = BASE.to_owned();
        builder
    }

    /// Starts with a folder without a kustomization.
    pub fn plain(rng: &'d mut Rng) -> Self {
        let mut builder = Self::bare(rng);
        builder.is_plain = true;
        builder
    }

    /// Starts with two roots for two namespaces that read one folder, where the objects are kept.
    pub fn two_roots(rng: &'d mut Rng) -> Self {
        let mut builder = Self::bare(rng);
        builder.kustomizations.clear();
        builder.gives_namespace = true;
        builder.roots = vec!["live/dev", "live/prod"];
        builder.home = format!("{ROOT}/shared");
        builder.set("live/shared", "resources", json!([]));
        for (root, namespace) in [("live/dev", TEAM), ("live/prod", OTHER_TEAM)] {
            builder.set(root, "namespace", namespace.into());
            builder.list(root, "../shared");
        }
        builder
    }

    /// Makes another directory the only root.
    pub fn move_root(&mut self, to: &'static str) {
        self.kustomizations.clear();
        self.roots = vec![to];
        self.home = to.to_owned();
        self.set(to, "resources", json!([]));
    }

    /// Returns a unique name.
    pub fn name(&mut self, stem: &str) -> String {
        self.count += 1;
        format!("{stem}-{}", self.count)
    }

    /// Returns a random object count. Several objects share the cost of one build.
    pub fn many(&mut self) -> usize {
        1 + self.rng.below(8)
    }

    /// Sets a field of the kustomization of a folder.
    pub fn set(&mut self, folder: &str, key: &str, value: Value) {
        let fields = self.kustomizations.entry(folder.to_owned()).or_default();
        fields.insert(key.to_owned(), value);
        if !self.names.contains_key(folder) {
            const NAMES: [&str; 5] = [
                "kustomization.yaml",
                "kustomization.yaml",
                "kustomization.yaml",
                "kustomization.yml",
                "Kustomization",
            ];
            self.names.insert(folder.to_owned(), self.rng.one(&NAMES));
            if self.rng.once_in(2) {
                let version = json!("kustomize.config.k8s.io/v1beta1");
                self.set(folder, "apiVersion", version);
                self.set(folder, "kind", json!("Kustomization"));
            }
        }
    }

    pub fn clear(&mut self, folder: &str, key: &str) {
        if let Some(fields) = self.kustomizations.get_mut(folder) {
            fields.remove(key);
        }
    }

    /// Appends an entry to a list in a kustomization.
    pub fn entry(&mut self, folder: &str, key: &str, entry: Value) {
        let present = self.kustomizations.get(folder).and_then(|it| it.get(key));
        let mut list = present.cloned().unwrap_or_else(|| json!([]));
        if let Some(list) = list.as_array_mut() {
            list.push(entry);
        }
        self.set(folder, key, list);
    }

    /// Whether the root gives every object its namespace.
    pub fn root_gives_namespace(&self) -> bool {
        let root = self.kustomizations.get(ROOT);
        root.is_some_and(|fields| fields.contains_key("namespace"))
    }

    /// Lists something among the resources of a folder.
    pub fn list(&mut self, folder: &str, entry: &str) {
        self.entry(folder, "resources", entry.into());
    }

    /// Returns the path of the kustomization of a folder.
    pub fn kustomization(&self, folder: &str) -> String {
        let name = self.names.get(folder).copied();
        format!("{folder}/{}", name.unwrap_or("kustomization.yaml"))
    }

    /// Makes an object with a unique name.
    pub fn object(&mut self, kind: Kind) -> Value {
        let name = self.name("one");
        object(kind, &name, self.rng)
    }

    /// Adds a document to a new or an existing file in `home`.
    pub fn put(&mut self, value: Value) -> Document {
        let home = self.home.clone();
        let mut known = self.documents.keys();
        let known =
            known.find(|path| path.starts_with(&format!("{home}/")) && !path.contains("patch"));
        match known.cloned() {
            Some(path) if self.rng.once_in(4) => self.put_into(&path, value),
            _ => self.put_alone(value),
        }
    }

    /// Puts a document into a file of its own, and lists that.
    pub fn put_alone(&mut self, value: Value) -> Document {
        let home = self.home.clone();
        let folder = self.rng.one(&["", "", "apps/", "x.y/"]);
        let name = self.name("file");
        let end = self.rng.one(&["yaml", "yaml", "yml"]);
        let name = format!("{folder}{name}.{end}");
        self.list(&home, &name);
        self.put_into(&format!("{home}/{name}"), value)
    }

    /// Appends a document to a file.
    pub fn put_into(&mut self, path: &str, value: Value) -> Document {
        let mut value = value;
        if self.gives_namespace
            && self.rng.once_in(2)
            && let Some(metadata) = value["metadata"].as_object_mut()
        {
            metadata.remove("namespace");
        }
        let documents = self.documents.entry(path.to_owned()).or_default();
        documents.push(value.clone());
        let path = path.to_owned();
        Document { path, value }
    }

    /// Puts a patch of a document into a folder and lists it; returns its path.
    pub fn patch(&mut self, folder: &str, put: &Document, body: &Value) -> String {
        let mut patch = json!({
            "apiVersion": put.value["apiVersion"],
            "kind": put.value["kind"],
            "metadata": {"name": put.value["metadata"]["name"]},
        });
        let namespace = self.namespace_below(folder, put);
        if let Some(namespace) = namespace {
            patch["metadata"]["namespace"] = namespace;
        }
        merge(&mut patch, body);
        let name = format!("{}.yaml", self.name("patch"));
        self.entry(folder, "patches", json!({"path": name}));
        let path = format!("{folder}/{name}");
        self.documents.insert(path.clone(), vec![patch]);
        path
    }

    /// Returns the namespace that an object has where a folder patches it.
    fn namespace_below(&self, folder: &str, put: &Document) -> Option<Value> {
        let written = put.value["metadata"].get("namespace").cloned();
        let of_home = self.kustomizations.get(&self.home);
        let given = of_home.and_then(|it| it.get("namespace")).cloned();
        written.or(given.filter(|_| folder != self.home))
    }

    /// Adds a file verbatim.
    pub fn file(&mut self, path: &str, text: &str) {
        self.raw.insert(path.to_owned(), text.as_bytes().to_vec());
    }

    /// Calls [`Self::unrelated_documents`] and may add common labels and annotations.
    pub fn unrelated_files(&mut self) {
        self.unrelated_documents();
        if self.rng.once_in(4) {
            let pairs = json!({"example.com/of": word(self.rng)});
            let entry = json!({"pairs": pairs, "includeTemplates": self.rng.once_in(2)});
            self.entry(ROOT, "labels", entry);
        }
        if self.rng.once_in(5) {
            let pairs = json!({"example.com/by": word(self.rng)});
            self.set(ROOT, "commonAnnotations", pairs);
        }
    }

    /// Adds documents, a patch and a README that must not change.
    pub fn unrelated_documents(&mut self) {
        for _ in 0..self.rng.below(3) {
            let kind = Kind::draw(self.rng);
            let name = self.name("bystander");
            let value = object(kind, &name, self.rng);
            self.put(value);
        }
        if self.rng.once_in(4) {
            let name = self.name("patched");
            let value = object(Kind::Deployment, &name, self.rng);
            let put = self.put(value);
            let body = json!({"spec": {"minReadySeconds": 7}});
            let root = self.roots[0];
            self.patch(root, &put, &body);
        }
        if self.rng.once_in(5) {
            self.file("live/README.md", "# Ours\n");
        }
    }

    /// Writes and renders the files; `None` if the build fails.
    pub fn finish(mut self) -> Option<Case> {
        let mut files = std::mem::take(&mut self.raw);
        let mut all = Vec::new();
        for (path, documents) in std::mem::take(&mut self.documents) {
            let text = self.documents_text(&documents);
            files.insert(path, text.into_bytes());
            all.extend(documents);
        }
        if self.is_plain {
            return self.finish_plain(files, all);
        }
        for (folder, fields) in std::mem::take(&mut self.kustomizations) {
            let path = self.kustomization(&folder);
            let text = self.kustomization_text(fields);
            files.insert(path, text.into_bytes());
        }
        let built = self.roots.iter().map(|root| ours::objects(&files, root));
        let built: Result<Vec<_>, _> = built.collect();
        let objects = built.map(|objects| objects.concat());
        Case::new(files, self.roots, objects, self.policy)
    }

    /// Uses the documents as the live objects, since there is no build.
    fn finish_plain(self, files: Files, documents: Vec<Value>) -> Option<Case> {
        let mut case = Case::new(files, self.roots, Ok(documents), self.policy)?;
        case.is_plain = true;
        Some(case)
    }

    fn documents_text(&mut self, documents: &[Value]) -> String {
        let mut text = String::new();
        for (index, document) in documents.iter().enumerate() {
            if index > 0 || self.rng.once_in(6) {
                text.push_str("---\n");
            }
            // Kustomize reads `yes` and `off` as strings, which the API server rejects for boolean fields.
            let odd = false;
            let style = Style {
                odd,
                ..Style::draw(self.rng)
            };
            text.push_str(&self.write(document, style));
        }
        // Plain folders are compared with the original values, so a final block scalar must keep its newline.
        match self.is_plain {
            true => text,
            false => self.ended(text),
        }
    }

    /// Randomly drops the final newline and converts to CRLF.
    fn ended(&mut self, mut text: String) -> String {
        if self.rng.once_in(10) {
            text.truncate(text.trim_end_matches('\n').len());
        }
        match self.rng.once_in(12) {
            true => text.replace('\n', "\r\n"),
            false => text,
        }
    }

    fn write(&mut self, value: &Value, style: Style) -> String {
        let fields = value.as_object().cloned().unwrap_or_default();
        let written = yaml_writer::write(&fields, style, self.comments, self.rng);
        self.comments += written.comments.len();
        written.text
    }

    /// Writes a kustomization, with at most one top-level list forced into flow style.
    fn kustomization_text(&mut self, mut fields: Map<String, Value>) -> String {
        let style = Style {
            odd: false,
            folded: false,
            ..Style::draw(self.rng)
        };
        let lists: Vec<String> = fields
            .iter()
            .filter(|(_, value)| value.as_array().is_some_and(|items| !items.is_empty()))
            .map(|(key, _)| key.clone())
            .collect();
        let flat = self.rng.pick(&lists).filter(|_| style.flow).cloned();
        let flat = flat.and_then(|key| Some((key.clone(), fields.remove(&key)?)));
        let mut text = match fields.is_empty() {
            true => String::new(),
            false => self.write(&fields.into(), style),
        };
        if let Some((key, value)) = flat {
            text.push_str(&format!("{key}: {}\n", flow(&value, style)));
        }
        self.ended(text)
    }
}

/// Writes a value in flow style.
fn flow(value: &Value, style: Style) -> String {
    let parts: Vec<String> = match value {
        Value::Array(items) => items.iter().map(|item| flow(item, style)).collect(),
        Value::Object(fields) => {
            let fields = fields.iter();
            fields
                .map(|(key, value)| format!("{}: {}", plain(key, style), flow(value, style)))
                .collect()
        }
        Value::String(text) => return plain(text, style),
        other => return other.to_string(),
    };
    match value {
        Value::Array(_) => format!("[{}]", parts.join(", ")),
        _ => format!("{{{}}}", parts.join(", ")),
    }
}

fn plain(text: &str, style: Style) -> String {
    match yaml_writer::is_plain(text, true) {
        true => text.to_owned(),
        false => yaml_writer::quoted(text, style.quote),
    }
}

/// Puts the fields of one mapping into another.
pub fn merge(into: &mut Value, from: &Value) {
    match (into, from) {
        (Value::Object(into), Value::Object(from)) => {
            for (key, value) in from {
                merge(into.entry(key).or_insert(Value::Null), value);
            }
        }
        (into, from) => *into = from.clone(),
    }
}
