//! Test cases for kustomize folders.

use std::collections::BTreeSet;

use manifests::Intent;
use manifests::plan::Policy;
use model::IssueKind;
use serde_json::{Value, json};

use crate::kustomize::archive::Files;
use crate::kustomize::oracle::Answer;
use crate::kustomize::ours;
use crate::plain_folders;
use crate::plain_folders::objects::{Kind, TEAM, id_of, kept, live};
use crate::rng::Rng;

/// A folder, changes to its live objects, and the files that may change.
#[derive(Debug)]
pub struct Case {
    pub number: u64,
    pub files: Files,
    /// The folders that are built.
    pub roots: Vec<&'static str>,
    /// The rendered objects as the cluster would store them.
    pub before: Vec<Value>,
    pub policy: Policy,
    pub events: Vec<Event>,
    /// The files that may change; the others keep their bytes.
    pub may_change: BTreeSet<String>,
    /// Whether every file may change, except existing patches.
    pub allows_any_file: bool,
    /// Whether the folder starts without a kustomization.
    pub is_plain: bool,
    /// A substring, and whether each new document must contain it or lack it.
    pub new_text: Option<(&'static str, bool)>,
}

/// A change of one live object and its expected outcome.
#[derive(Debug, Clone)]
pub struct Event {
    pub change: LiveChange,
    pub expect: Expect,
    pub intent: Intent,
}

#[derive(Debug, Clone)]
pub enum LiveChange {
    Update { was: Value, is: Value },
    Create(Value),
    Delete(Value),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Expect {
    /// The change is written to this kind of input.
    Written(Supplier),
    /// The change is refused, with this issue if one is given.
    Refused(Option<IssueKind>),
    /// The change may be written or refused.
    WrittenOrRefused(Supplier),
}

/// The kind of input that a change is written to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Supplier {
    Document,
    /// An entry of `images:`.
    Images,
    /// An entry of `replicas:`.
    Replicas,
    /// A new entry in an overlay.
    NewEntry,
    /// A literal of a generator.
    Literal,
    /// A line of an env file.
    EnvLine,
    /// A file that a generator reads.
    Content,
    /// A created or removed document and its `resources:` entry.
    List,
    /// A patch that takes an object away.
    DeletePatch,
    Mixed,
}

impl Case {
    /// Returns `None` if the folder does not build.
    pub fn new(
        files: Files,
        roots: Vec<&'static str>,
        built: Answer,
        policy: Policy,
    ) -> Option<Self> {
        let mut before = built.ok()?;
        before.iter_mut().for_each(as_live);
        Some(Self {
            number: 0,
            files,
            roots,
            before,
            policy,
            events: Vec::new(),
            may_change: BTreeSet::new(),
            allows_any_file: false,
            is_plain: false,
            new_text: None,
        })
    }

    /// Returns the files, intents and policy without the expectations.
    pub fn into_inputs(self) -> Result<plain_folders::case::Case, String> {
        let before = ours::tree(&self.files)?;
        let intents = self.events.into_iter().map(|it| it.intent);
        Ok(plain_folders::case::Case::of(
            before,
            intents.collect(),
            self.policy,
        ))
    }

    /// Returns a rendered object. Panics if there is none.
    pub fn rendered(&self, kind: Kind, name: &str) -> Value {
        let kind = kind.served().kind;
        let is_it =
            |object: &&Value| object["kind"] == kind.as_str() && object["metadata"]["name"] == name;
        let found = self.before.iter().find(is_it);
        found
            .expect("the folder builds what was put into it")
            .clone()
    }

    pub fn may_edit(&mut self, path: &str) {
        self.may_change.insert(path.to_owned());
    }

    pub fn update(&mut self, was: &Value, is: Value, expect: Expect, rng: &mut Rng) {
        let intent = Intent::whole(live(&is, rng));
        let was = was.clone();
        let expect = match expect {
            Expect::Written(supplier) if may_be_dropped(&is) => Expect::WrittenOrRefused(supplier),
            expect => expect,
        };
        self.record(LiveChange::Update { was, is }, expect, intent);
    }

    pub fn create(&mut self, value: Value, expect: Expect, rng: &mut Rng) {
        let intent = Intent::whole(kept(&value, rng));
        self.record(LiveChange::Create(value), expect, intent);
    }

    pub fn delete(&mut self, value: &Value, expect: Expect) {
        let intent = Intent::Remove { id: id_of(value) };
        self.record(LiveChange::Delete(value.clone()), expect, intent);
    }

    fn record(&mut self, change: LiveChange, expect: Expect, intent: Intent) {
        self.events.push(Event {
            change,
            expect,
            intent,
        });
    }
}

impl LiveChange {
    pub fn object(&self) -> &Value {
        match self {
            Self::Update { is, .. } => is,
            Self::Create(value) | Self::Delete(value) => value,
        }
    }
}

impl Expect {
    pub fn supplier(self) -> Option<Supplier> {
        match self {
            Self::Written(supplier) | Self::WrittenOrRefused(supplier) => Some(supplier),
            Self::Refused(_) => None,
        }
    }
}

impl Supplier {
    /// Returns its name in the table.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Document => "document",
            Self::Images => "images entry",
            Self::Replicas => "replicas entry",
            Self::NewEntry => "new entry",
            Self::Literal => "literal",
            Self::EnvLine => "env line",
            Self::Content => "file",
            Self::List => "document and list",
            Self::DeletePatch => "delete patch",
            Self::Mixed => "any of them",
        }
    }
}

/// Whether kustomize may drop a part of the value: trailing blank lines of a block scalar, or a `<<` key.
fn may_be_dropped(value: &Value) -> bool {
    match value {
        Value::String(text) => text.ends_with("\n\n"),
        Value::Array(items) => items.iter().any(may_be_dropped),
        Value::Object(fields) => fields.contains_key("<<") || fields.values().any(may_be_dropped),
        _ => false,
    }
}

/// Adds or removes the namespace according to the kind's scope, as the API server does.
pub fn as_live(object: &mut Value) {
    let is_namespaced = Kind::of(object).is_namespaced();
    let Some(metadata) = object["metadata"].as_object_mut() else {
        return;
    };
    match is_namespaced {
        true => drop(metadata.entry("namespace").or_insert(json!(TEAM))),
        false => drop(metadata.remove("namespace")),
    }
}
