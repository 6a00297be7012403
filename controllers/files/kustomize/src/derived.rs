//! Values that kustomize computes from others: changed names, references, replacements and vars.
//!
//! Such a value is a sequence of pieces, each with its own source. That tells which input an edit of one piece goes to,
//! and which pieces may differ in a live object without being a change.

use std::ops::Range;
use std::sync::Arc;

use serde_json::Value;

use super::node::{Content, Node, Site, Supplier};

/// How a value was computed.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Derived {
    /// The step that computed it.
    pub by: Derivation,
    /// The supplier of what stood in its place.
    pub over: Supplier,
    /// Its text, piece by piece.
    pub pieces: Vec<Piece>,
}

/// The steps that compute values.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Derivation {
    /// A prefix or suffix.
    Affix(Site),
    /// The content hash of a generated object.
    Hash,
    /// A reference follows the object that it names.
    Reference {
        /// The name as it is written.
        written: String,
        /// What it becomes if it names an object of an input that is not rendered.
        aliases: Vec<Alias>,
    },
    /// An entry of `replacements:`.
    Replacement(Site),
    /// An entry of `vars:`.
    Var(Site),
}

/// A name that an object of an input that is not rendered may have.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Alias {
    pub name: String,
    /// Whether a content hash may follow.
    pub may_be_hashed: bool,
}

/// A part of the text of a derived value.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Piece {
    pub text: String,
    pub source: PieceSource,
}

/// Where a piece comes from.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum PieceSource {
    /// A scalar of an input.
    Input(Input),
    /// Something that is never edited, such as a prefix or a delimiter.
    Fixed,
    /// The content hash of a generated object.
    Hash,
    /// A Secret or an encrypted document; it is never edited or shown.
    Secret,
    /// An object of an input that is not rendered; the text is a stand-in.
    Unknown,
}

/// The scalar that holds a piece.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Input {
    pub supplier: Supplier,
    /// The text of the scalar before and after the piece.
    pub before: String,
    pub after: String,
    /// Whether the scalar is a string, as opposed to a number or boolean.
    pub is_text: bool,
    /// Whether it appears in another field.
    pub is_copy: bool,
}

impl Piece {
    pub(crate) fn new(text: impl Into<String>, source: PieceSource) -> Self {
        let text = text.into();
        Self { text, source }
    }
}

/// Returns a scalar as text; `None` for a null, a list or a mapping.
pub(crate) fn scalar_text(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()),
        Value::Number(_) | Value::Bool(_) => Some(value.to_string()),
        Value::Null | Value::Array(_) | Value::Object(_) => None,
    }
}

/// Joins the texts of pieces.
pub(crate) fn joined(pieces: &[Piece]) -> String {
    pieces.iter().map(|piece| piece.text.as_str()).collect()
}

/// Returns the pieces within a range of their joined text.
pub(crate) fn slice(pieces: &[Piece], range: Range<usize>) -> Vec<Piece> {
    let mut found = Vec::new();
    let mut offset = 0;
    for piece in pieces {
        let inside = |at: usize| at.saturating_sub(offset).min(piece.text.len());
        let (start, end) = (inside(range.start), inside(range.end));
        offset += piece.text.len();
        if start >= end {
            continue;
        }
        let mut source = piece.source.clone();
        match &mut source {
            PieceSource::Input(input) => {
                input.before.push_str(&piece.text[..start]);
                input.after.insert_str(0, &piece.text[end..]);
            }
            PieceSource::Hash if end - start < piece.text.len() => source = PieceSource::Fixed,
            _ => {}
        }
        found.push(Piece::new(&piece.text[start..end], source));
    }
    found
}

impl Node {
    /// Returns how the value was computed, if it was.
    pub fn derived(&self) -> Option<&Derived> {
        match &self.supplier {
            Supplier::Derived(derived) => Some(derived),
            _ => None,
        }
    }

    /// Returns a scalar as text; `None` for a null, a list or a mapping.
    pub(crate) fn text(&self) -> Option<String> {
        match &self.content {
            Content::Scalar(value) => scalar_text(value),
            Content::Sequence(_) | Content::Mapping(_) => None,
        }
    }

    /// Returns the text of a scalar with its sources.
    pub(crate) fn pieces(&self) -> Vec<Piece> {
        if let Some(derived) = self.derived() {
            return derived.pieces.clone();
        }
        let input = Input {
            supplier: self.supplier.clone(),
            before: String::new(),
            after: String::new(),
            is_text: self.as_str().is_some(),
            is_copy: false,
        };
        let text = self.text().unwrap_or_default();
        vec![Piece::new(text, PieceSource::Input(input))]
    }

    /// Returns the pieces of a scalar that is copied to another field.
    pub(crate) fn copied_pieces(&self, is_secret: bool) -> Vec<Piece> {
        let mut pieces = self.pieces();
        for piece in &mut pieces {
            match &mut piece.source {
                PieceSource::Input(_) if is_secret => piece.source = PieceSource::Secret,
                PieceSource::Input(input) => input.is_copy = true,
                _ => {}
            }
        }
        pieces
    }

    /// Records how the current content was computed.
    pub(crate) fn derive(&mut self, by: Derivation, pieces: Vec<Piece>) {
        let over = self.supplier.underlying().clone();
        self.supplier = Supplier::Derived(Arc::new(Derived { by, over, pieces }));
    }

    /// Replaces the content with the string that some pieces make.
    pub(crate) fn derive_text(&mut self, by: Derivation, pieces: Vec<Piece>) {
        self.content = Content::Scalar(joined(&pieces).into());
        self.derive(by, pieces);
    }

    /// Whether a piece of this value, or of one below it, has this source.
    pub fn has_piece(&self, source: &PieceSource) -> bool {
        self.any(&|node| {
            let mut pieces = node.derived().into_iter().flat_map(|it| &it.pieces);
            pieces.any(|piece| piece.source == *source)
        })
    }

    /// Whether some of it must never be written out: it is secret, or not known.
    pub fn is_opaque(&self) -> bool {
        self.has_piece(&PieceSource::Secret) || self.has_piece(&PieceSource::Unknown)
    }
}
