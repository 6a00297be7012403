//! Objects during a build, and their identities.

use super::node::{FileId, Node};
use yaml::NodePath;

/// Kustomize's identity of an object at one stage of a build.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Id {
    /// The API group, empty for the core one.
    pub group: String,
    pub version: String,
    pub kind: String,
    pub name: String,
    /// The effective namespace of an object, as kustomize sees it.
    pub namespace: Home,
}

impl Id {
    /// Returns the id of an object or patch.
    pub(crate) fn of(node: &Node) -> Self {
        let metadata = |key: &str| text(node.get("metadata").and_then(|it| it.get(key)));
        let (api_version, kind) = (text(node.get("apiVersion")), text(node.get("kind")));
        let (group, version) = group_version(api_version);
        let namespace = match metadata("namespace") {
            _ if super::namespace::is_cluster_scoped(api_version, kind) => Home::Cluster,
            namespace => Home::named(namespace),
        };
        Self {
            group: group.to_owned(),
            version: version.to_owned(),
            kind: kind.to_owned(),
            name: metadata("name").to_owned(),
            namespace,
        }
    }

    pub(crate) fn type_of(&self) -> TypeOf<'_> {
        TypeOf {
            group: &self.group,
            version: &self.version,
            kind: &self.kind,
        }
    }

    /// Whether two ids are equal apart from the namespace.
    pub fn is_alike(&self, other: &Self) -> bool {
        self.name == other.name && self.type_of() == other.type_of()
    }
}

/// The namespace of an object that specifies none.
const DEFAULT_NAMESPACE: &str = "default";

/// The effective namespace of an object, as kustomize sees it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Home {
    /// In a namespace; an object without one is taken to live in `default`.
    Namespace(String),
    /// Cluster-scoped.
    Cluster,
}

impl Home {
    /// Returns the effective namespace for a possibly empty `metadata.namespace`.
    pub(crate) fn named(namespace: &str) -> Self {
        let namespace = match namespace {
            "" => DEFAULT_NAMESPACE,
            namespace => namespace,
        };
        Self::Namespace(namespace.to_owned())
    }

    /// Returns the namespace that a manifest has to name, where it has to name one.
    pub(crate) fn spelled(&self) -> Option<&str> {
        match self {
            Self::Namespace(namespace) => Some(namespace).filter(|it| *it != DEFAULT_NAMESPACE),
            Self::Cluster => None,
        }
        .map(String::as_str)
    }

    /// Returns what expressions are matched against.
    pub(crate) fn as_str(&self) -> &str {
        match self {
            Self::Namespace(namespace) => namespace,
            Self::Cluster => "_non_namespaceable_",
        }
    }
}

/// The document or generator entry that produced an object.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Origin {
    /// The file: of the document, or the kustomization of a generator's entry.
    pub file: FileId,
    /// The position of the document in the file, or of the entry in `configMapGenerator:` and then `secretGenerator:`.
    pub index: u32,
    /// The position of the item, if the document is a `List`.
    pub item: Option<u32>,
    /// Whether a generator made it.
    pub generated: bool,
}

impl Origin {
    /// Returns the position of the object's document in its file.
    pub fn position(self) -> yaml::position::Position {
        let widen = |index: u32| usize::try_from(index).unwrap_or(usize::MAX);
        yaml::position::Position {
            document: widen(self.index),
            item: self.item.map(widen),
        }
    }
}

/// A kustomization that an object has passed through.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Level {
    pub(crate) file: FileId,
    /// How many previous ids the object had when the patches of this kustomization began.
    pub(crate) before_patches: usize,
}

/// An object during a build.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Object {
    pub(crate) node: Node,
    pub(crate) origin: Origin,
    /// The line where its document or entry starts.
    pub(crate) line: u32,
    /// Its id before each change of name or namespace, oldest first.
    pub(crate) previous: Vec<Id>,
    /// The kustomizations and components that have transformed it, innermost first.
    pub(crate) levels: Vec<Level>,
    /// What was added to its name, innermost first.
    pub(crate) prefixes: Vec<String>,
    pub(crate) suffixes: Vec<String>,
    /// Whether its name gets a content hash at the end of the build.
    pub(crate) needs_hash: bool,
    /// Its name without that hash, once it has one.
    pub(crate) stem: Option<String>,
    /// The objects that refer to it by its hashed name.
    pub(crate) referrers: Vec<Id>,
    /// Whether a generator merged into it or replaced it.
    pub(crate) is_merged: bool,
    /// The vars that take their value from it.
    pub(crate) vars: Vec<String>,
    /// Fields that change together from now on, because kustomize wrote one value to all of them.
    pub(crate) ties: Vec<Vec<Way>>,
    /// The labels and annotations that it had before a kustomization set them.
    pub(crate) restated: Vec<NodePath>,
    pub(crate) dependencies: Dependencies,
}

/// What an object met during a build, apart from the transformers that apply to every object.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Dependencies {
    /// The files whose patches or `images:` entries were applied to it, in order.
    pub(crate) files: Vec<FileId>,
    /// The positions of the hashed objects that it refers to.
    pub(crate) hashed: Vec<usize>,
}

/// Path to a value in an object.
pub(crate) type Way = Vec<Step>;

/// The API type of an object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct TypeOf<'o> {
    pub(crate) group: &'o str,
    pub(crate) version: &'o str,
    pub(crate) kind: &'o str,
}

/// One segment of a path.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Step {
    /// Into the field of a mapping.
    Key(String),
    /// Into the item of a list.
    Item(usize),
}

/// Converts a path to the form that the planner uses.
pub(crate) fn field_path(way: &Way) -> NodePath {
    let steps = way.iter().map(|step| match step {
        Step::Key(key) => yaml::Step::Key(key.clone()),
        Step::Item(at) => yaml::Step::Item(*at),
    });
    NodePath::of_steps(steps.collect())
}

/// A borrowed path used during traversal; nothing is copied until it is stored.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Trail<'t> {
    /// The object itself.
    Start,
    /// Into the field of a mapping.
    Key(&'t Self, &'t str),
    /// Into the item of a list.
    Item(&'t Self, usize),
}

impl Trail<'_> {
    /// Returns the owned path.
    pub(crate) fn way(&self) -> Way {
        match self {
            Self::Start => Way::new(),
            Self::Key(before, key) => {
                let mut way = before.way();
                way.push(Step::Key((*key).to_owned()));
                way
            }
            Self::Item(before, index) => {
                let mut way = before.way();
                way.push(Step::Item(*index));
                way
            }
        }
    }
}

impl Object {
    pub(crate) fn new(node: Node, origin: Origin, line: u32) -> Self {
        Self {
            node,
            origin,
            line,
            previous: Vec::new(),
            levels: Vec::new(),
            prefixes: Vec::new(),
            suffixes: Vec::new(),
            needs_hash: false,
            stem: None,
            referrers: Vec::new(),
            is_merged: false,
            vars: Vec::new(),
            ties: Vec::new(),
            restated: Vec::new(),
            dependencies: Dependencies::default(),
        }
    }

    pub(crate) fn api_version(&self) -> &str {
        text(self.node.get("apiVersion"))
    }

    pub(crate) fn kind(&self) -> &str {
        text(self.node.get("kind"))
    }

    pub(crate) fn name(&self) -> &str {
        text(self.metadata("name"))
    }

    /// Returns the namespace that it names, empty where it names none.
    pub(crate) fn namespace(&self) -> &str {
        text(self.metadata("namespace"))
    }

    pub(crate) fn metadata(&self, key: &str) -> Option<&Node> {
        self.node.get("metadata")?.get(key)
    }

    pub(crate) fn group_version(&self) -> (&str, &str) {
        group_version(self.api_version())
    }

    pub(crate) fn type_of(&self) -> TypeOf<'_> {
        let (group, version) = self.group_version();
        TypeOf {
            group,
            version,
            kind: self.kind(),
        }
    }

    /// Whether kustomize knows that its kind is cluster-scoped.
    pub(crate) fn is_cluster_scoped(&self) -> bool {
        super::namespace::is_cluster_scoped(self.api_version(), self.kind())
    }

    /// Returns its current namespace, as patch targets match it.
    pub(crate) fn home(&self) -> &str {
        match self.namespace() {
            _ if self.is_cluster_scoped() => Home::Cluster.as_str(),
            "" => DEFAULT_NAMESPACE,
            namespace => namespace,
        }
    }

    /// The current id.
    pub(crate) fn id(&self) -> Id {
        Id::of(&self.node)
    }

    /// Returns its name for messages.
    pub(crate) fn title(&self) -> String {
        match self.namespace() {
            "" => format!("{} {}", self.kind(), self.name()),
            namespace => format!("{} {namespace}/{}", self.kind(), self.name()),
        }
    }
}

fn text(node: Option<&Node>) -> &str {
    node.and_then(Node::as_str).unwrap_or_default()
}

/// Splits an `apiVersion` into group and version.
pub(crate) fn group_version(api_version: &str) -> (&str, &str) {
    api_version.split_once('/').unwrap_or(("", api_version))
}
