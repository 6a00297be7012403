//! Edits of build inputs: the position to change and its new value.

use model::RepoPath;
use serde_json::Value;

use super::delta::Steps;

/// An edit of one input.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct InputEdit {
    pub(super) target: Target,
    /// Its new value.
    pub(super) says: DesiredValue,
}

/// An input.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Target {
    pub(super) file: RepoPath,
    /// Where in the file.
    pub(super) place: FileLocation,
}

/// A place in a file.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum FileLocation {
    /// A value of YAML.
    Value(Written),
    /// The value in the line of an `envs:` file that starts at a byte.
    Line(u32),
    /// A new line to append to an `envs:` file, by key.
    NewLine(String),
    /// All of the file.
    Content,
}

/// An existing or new YAML value.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Written {
    /// The document, counted from 0.
    pub(super) document: usize,
    /// The path to the value.
    pub(super) way: Steps,
    /// Which part of the value.
    pub(super) part: Part,
}

/// A part of a value.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Part {
    /// The name in an image reference.
    Name,
    /// The tag in an image reference.
    Tag,
    /// The digest in an image reference.
    Digest,
    /// Which items a list has.
    Items,
    /// All of it.
    Whole,
    /// A new list entry, by name.
    Entry(String),
}

/// The new value of an input.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum DesiredValue {
    /// Set this value.
    Value(Value),
    /// Remove the value.
    Nothing,
    /// Set these list items.
    Items(Vec<Placed>),
}

/// An item of the desired list.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum Placed {
    /// The existing item at this index.
    Kept(usize),
    /// A new item.
    New(Value),
}
