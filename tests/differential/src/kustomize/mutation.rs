//! Mutation test of supplier tracking: changing one input must change, in kustomize's output, exactly the values that
//! we attribute to it.

use std::collections::{BTreeMap, BTreeSet};

use kustomize::Render;
use kustomize::node::{
    Content, Derived, FileId, ImagePart, ImageParts, Node, Piece, PieceSource, Site, Supplier,
};
use serde_json::Value;

use super::archive::Files;

/// A rendered value: the index of its object and a JSON pointer.
pub type Leaf = (usize, String);

/// A change of one input.
#[derive(Debug, Clone)]
pub struct Mutation {
    pub title: String,
    /// The files with the change.
    pub files: Files,
    /// The values that name the input as their supplier.
    pub supplied: BTreeSet<Leaf>,
    /// The values that contain a content hash, which follows any input of its object.
    pub hashed: BTreeSet<Leaf>,
}

impl Mutation {
    /// Whether the input is an object's namespace, which also decides which references find the object.
    pub fn moves_an_object(&self) -> bool {
        self.supplied
            .iter()
            .any(|(_, pointer)| pointer == "/metadata/namespace")
    }
}

/// An input that can change without moving any value.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Input {
    /// A scalar in a line of YAML.
    Scalar(Site),
    /// The value of a literal or an env line.
    Pair(Site),
    /// A whole file.
    Content(FileId),
}

/// Merge keys and identity fields, which are not mutated.
const IDENTIFYING: [&str; 15] = [
    "apiVersion",
    "kind",
    "name",
    "namespace",
    "containerPort",
    "port",
    "protocol",
    "mountPath",
    "ip",
    "topologyKey",
    "whenUnsatisfiable",
    "finalizers",
    "image",
    "volumeClaimTemplates",
    "devicePath",
];

/// Returns one mutation for each input that can be changed.
pub fn mutations(files: &Files, render: &Render) -> Vec<Mutation> {
    let mut suppliers: BTreeMap<Input, BTreeSet<Leaf>> = BTreeMap::new();
    let mut kept: BTreeSet<Input> = BTreeSet::new();
    let mut hashed = BTreeSet::new();
    for (index, object) in render.objects.iter().enumerate() {
        visit(&object.node, String::new(), &mut |pointer, supplier| {
            if matches!(supplier, Supplier::Derived(derived) if derived.pieces.iter().any(|it| it.source == PieceSource::Hash))
            {
                hashed.insert((index, pointer.to_owned()));
            }
            if let Supplier::Derived(derived) = supplier {
                // The overwritten value may determine what the transformer matches.
                kept.extend(inputs(&derived.over));
            }
            for input in inputs(supplier) {
                let leaf = (index, pointer.to_owned());
                suppliers.entry(input).or_default().insert(leaf);
                if is_identifying(pointer, supplier) {
                    kept.insert(input);
                }
            }
        });
    }
    suppliers.retain(|input, _| !kept.contains(input));
    let mutations = suppliers
        .into_iter()
        .filter_map(|(input, supplied)| mutation(files, render, input, (supplied, hashed.clone())));
    mutations.collect()
}

fn mutation(
    files: &Files,
    render: &Render,
    input: Input,
    (supplied, hashed): (BTreeSet<Leaf>, BTreeSet<Leaf>),
) -> Option<Mutation> {
    let file = match input {
        Input::Scalar(site) | Input::Pair(site) => site.file,
        Input::Content(file) => file,
    };
    let path = render.files.get(usize::try_from(file.0).ok()?)?.as_str();
    let content = files.get(path)?;
    let changed = match input {
        // The name of a Namespace identifies it even where the build shows it only as a copy.
        Input::Scalar(site)
            if content[..usize::try_from(site.at).ok()?]
                .ends_with(b"kind: Namespace\nmetadata:\n  name: ") =>
        {
            return None;
        }
        Input::Scalar(site) => with_other_scalar(content, usize::try_from(site.at).ok()?)?,
        Input::Pair(site) => {
            let at = usize::try_from(site.at).ok()?;
            let equals = content[at..].iter().position(|byte| *byte == b'=')?;
            let (before, behind) = content.split_at(at + equals + 1);
            [before, b"m", behind].concat()
        }
        Input::Content(_) => [content, b"m\n".as_slice()].concat(),
    };
    let mut files = files.clone();
    files.insert(path.to_owned(), changed);
    Some(Mutation {
        title: format!("{input:?} in {path}"),
        files,
        supplied,
        hashed,
    })
}

/// Returns the values in which two builds differ.
pub fn changed(before: &[Value], after: &[Value]) -> BTreeSet<Leaf> {
    let [before, after] = [before, after].map(leaves);
    let keys: BTreeSet<&Leaf> = before.keys().chain(after.keys()).collect();
    let differ = keys
        .into_iter()
        .filter(|leaf| before.get(*leaf) != after.get(*leaf));
    differ.cloned().collect()
}

fn leaves(objects: &[Value]) -> BTreeMap<Leaf, Value> {
    let mut found = BTreeMap::new();
    for (index, object) in objects.iter().enumerate() {
        gather(object, index, String::new(), &mut found);
    }
    found
}

fn gather(value: &Value, index: usize, pointer: String, found: &mut BTreeMap<Leaf, Value>) {
    match value {
        Value::Array(items) => {
            for (at, item) in items.iter().enumerate() {
                gather(item, index, format!("{pointer}/{at}"), found);
            }
        }
        Value::Object(fields) => {
            for (key, value) in fields {
                gather(value, index, below(&pointer, key), found);
            }
        }
        scalar => {
            found.insert((index, pointer), scalar.clone());
        }
    }
}

fn visit(node: &Node, pointer: String, found: &mut impl FnMut(&str, &Supplier)) {
    match &node.content {
        Content::Scalar(_) => found(&pointer, &node.supplier),
        Content::Sequence(items) => {
            for (at, item) in items.iter().enumerate() {
                visit(item, format!("{pointer}/{at}"), found);
            }
        }
        Content::Mapping(fields) => {
            for (key, value) in fields {
                visit(value, below(&pointer, key), found);
            }
        }
    }
}

fn below(pointer: &str, key: &str) -> String {
    format!("{pointer}/{}", key.replace('~', "~0").replace('/', "~1"))
}

fn inputs(supplier: &Supplier) -> Vec<Input> {
    match supplier {
        Supplier::Document(site)
        | Supplier::Patch(site)
        | Supplier::Replicas(site)
        | Supplier::Namespace(site)
        | Supplier::Label(site)
        | Supplier::Annotation(site)
        | Supplier::Entry(site) => vec![Input::Scalar(*site)],
        Supplier::Literal(site) | Supplier::EnvLine(site) => vec![Input::Pair(*site)],
        Supplier::Content(file) => vec![Input::Content(*file)],
        Supplier::Image(parts) => of_parts(parts),
        Supplier::Derived(derived) => {
            let of_piece = |piece: &Piece| match &piece.source {
                PieceSource::Input(input) => inputs(&input.supplier),
                _ => Vec::new(),
            };
            derived.pieces.iter().flat_map(of_piece).collect()
        }
        Supplier::Synthesised => Vec::new(),
    }
}

fn of_parts(parts: &ImageParts) -> Vec<Input> {
    let parts = [Some(&parts.name), parts.tag.as_ref(), parts.digest.as_ref()];
    let of_part = |part: &ImagePart| match part {
        ImagePart::Entry(site) => vec![Input::Scalar(*site)],
        ImagePart::Before(supplier) => inputs(supplier),
    };
    parts.into_iter().flatten().flat_map(of_part).collect()
}

/// Whether changing the value could select another object, list item or entry.
fn is_identifying(pointer: &str, supplier: &Supplier) -> bool {
    match supplier {
        // The transformer changes all namespace fields consistently.
        Supplier::Namespace(_) => false,
        // Another text would lack the var or the delimiter.
        Supplier::Derived(derived) if derived.pieces.len() > 1 || is_part(derived) => true,
        _ => pointer.split('/').any(|key| IDENTIFYING.contains(&key)),
    }
}

/// Whether a derived value is only a part of its input.
fn is_part(derived: &Derived) -> bool {
    let mut sources = derived.pieces.iter().map(|piece| &piece.source);
    sources.any(|source| matches!(source, PieceSource::Input(input) if !input.before.is_empty() || !input.after.is_empty()))
}

/// Replaces the scalar at an offset with another of the same type.
fn with_other_scalar(content: &[u8], at: usize) -> Option<Vec<u8>> {
    let (before, from) = content.split_at_checked(at)?;
    let is_end = |byte: &u8| match from.first() {
        Some(quote @ (b'"' | b'\'')) => byte == quote,
        _ => b",]}#\n".contains(byte),
    };
    let is_quoted = matches!(from.first(), Some(b'"' | b'\''));
    let start = usize::from(is_quoted);
    let end = from[start..].iter().position(is_end)?;
    let (written, behind) = from.split_at(start + end);
    let other: &[u8] = match written {
        [b'"', ..] => b"\"mutant",
        [b'\'', ..] => b"'mutant",
        // Block scalars, aliases, tags and collections have no scalar at this offset.
        [b'|' | b'>' | b'*' | b'&' | b'!' | b'{' | b'[', ..] => return None,
        b"true" => b"false",
        [b'0'..=b'9', ..] => b"97531",
        b"null" | b"~" => return None,
        blank if blank.trim_ascii().is_empty() => return None,
        _ => b"mutant",
    };
    Some([before, other, behind].concat())
}
