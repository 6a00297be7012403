//! Applies a batch's actions to one file.
//!
//! Edits come first, in one pass, then removals, then new documents ordered by identity, so the result does not depend
//! on the order of the intents. A failed action is refused without affecting the others.

use std::borrow::{Borrow, Cow};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use model::{Edit, LARGEST_FILE, Location, Refusal, RepoPath, ResourceId};
use serde_json::{Map, Value};

use super::refuse;
use super::texts::OpenFile;
use super::wanted::leave_namespace_out;
use crate::folder::{Document, ITEMS, Position, RemovalMark, list_items};
use crate::placement::Unplaced;

/// The actions on one file.
#[derive(Default)]
pub(crate) struct FileWork {
    /// Documents that get another value, by their position.
    pub(crate) edits: BTreeMap<Position, DocumentEdit>,
    /// Documents to remove, by position; one document can be rendered to several objects.
    pub(crate) removals: BTreeMap<Position, BTreeSet<ResourceId>>,
    /// Documents to add, ordered by identity and without duplicates.
    pub(crate) additions: Vec<Addition>,
}

impl FileWork {
    /// Returns the part of the work that is for some objects.
    pub(crate) fn only(&self, ids: &BTreeSet<ResourceId>) -> Self {
        let edits = self.edits.iter().filter(|(_, edit)| ids.contains(&edit.id));
        let removals = self.removals.iter().filter_map(|(at, gone)| {
            let gone: BTreeSet<ResourceId> = gone.intersection(ids).cloned().collect();
            (!gone.is_empty()).then_some((*at, gone))
        });
        let additions = self.additions.iter();
        let additions = additions.filter(|addition| ids.contains(addition.object.id()));
        Self {
            edits: edits.map(|(at, edit)| (*at, edit.clone())).collect(),
            removals: removals.collect(),
            additions: additions.cloned().collect(),
        }
    }

    /// Whether there is nothing to do.
    pub(crate) fn is_empty(&self) -> bool {
        self.edits.is_empty() && self.removals.is_empty() && self.additions.is_empty()
    }

    /// Returns the YAML documents that the work edits, with their new values.
    pub(crate) fn edited<'w>(&'w self, values: &[Value]) -> BTreeMap<usize, Cow<'w, Value>> {
        edited(values, &self.edits)
    }

    /// Returns the YAML documents that the work removes, and the new values of the lists that only lose items.
    pub(crate) fn removed(&self, values: &[Value]) -> (BTreeSet<usize>, BTreeMap<usize, Value>) {
        let (mut removed, mut lists) = (BTreeSet::new(), BTreeMap::new());
        let mut edited = self.edited(values);
        for position in self.removals.keys().rev() {
            let document = position.document;
            let Some(item) = position.item else {
                removed.insert(document);
                continue;
            };
            let list = lists
                .entry(document)
                .or_insert_with(|| match edited.remove(&document) {
                    Some(list) => list.into_owned(),
                    None => values.get(document).cloned().unwrap_or_default(),
                });
            if let Some(Value::Array(items)) = list.get_mut(ITEMS)
                && item < items.len()
            {
                items.remove(item);
            }
        }
        let is_empty = |list: &Value| list_items(list).is_some_and(<[Value]>::is_empty);
        removed.extend(
            lists
                .extract_if(.., |_, list| is_empty(list))
                .map(|(at, _)| at),
        );
        (removed, lists)
    }

    /// Returns the objects that the work is for.
    pub(crate) fn ids(&self) -> impl Iterator<Item = &ResourceId> {
        let edits = self.edits.values().map(|edit| &edit.id);
        edits
            .chain(self.removals.values().flatten())
            .chain(self.additions.iter().map(|one| one.object.id()))
    }
}

/// A document to add. Its content is parsed only when it is written, so that only one is in memory in parsed form.
#[derive(Clone)]
pub(crate) struct Addition {
    pub(crate) object: Arc<Edit>,
    /// Whether it names no namespace.
    pub(crate) is_bare: bool,
    /// Its content, if that omits defaults or what a build adds to names and metadata.
    pub(crate) unrenamed: Option<Map<String, Value>>,
    /// Whether the object lacks labels or annotations that its build adds.
    pub(crate) lacks_added_metadata: bool,
    pub(crate) removal_mark: Option<RemovalMark>,
}

impl Addition {
    /// Returns what the document says.
    pub(crate) fn value(&self) -> Map<String, Value> {
        let mut value = self
            .unrenamed
            .clone()
            .unwrap_or_else(|| self.object.new_document());
        if self.is_bare {
            leave_namespace_out(&mut value);
        }
        value
    }
}

/// A document and its desired content.
#[derive(Clone)]
pub(crate) struct DocumentEdit {
    pub(crate) id: ResourceId,
    pub(crate) wanted: Value,
}

/// The text that a file gets.
#[derive(Clone, PartialEq, Eq)]
pub(crate) enum NewText {
    Text(String),
    Removed,
}

/// The result of the actions on one file.
pub(crate) struct Done {
    pub(crate) text: NewText,
    /// The work without what was refused.
    pub(crate) work: FileWork,
    /// The refused objects, with the reason.
    pub(crate) refused: BTreeMap<ResourceId, Refusal>,
}

/// Does the work on a large file without parsing all of it, if it consists of edits that allow this.
pub(super) fn apply_in_sections(
    open: &OpenFile,
    documents: &[Document],
    work: &FileWork,
) -> Option<String> {
    if work.edits.is_empty() || !work.removals.is_empty() || !work.additions.is_empty() {
        return None;
    }
    let edits = work
        .edits
        .iter()
        .map(|(position, edit)| (document_at(documents, *position), &edit.wanted));
    open.sections
        .edit(open.text.as_deref()?, edits)
        .filter(|text| fits(text))
}

/// Does the work on one file.
pub(crate) fn apply(
    path: &RepoPath,
    open: &OpenFile,
    documents: &[Document],
    mut work: FileWork,
) -> Done {
    let mut refused = BTreeMap::new();
    let (before, values) = (open.text.as_deref().unwrap_or_default(), open.values());
    let edited = edit(before, values, documents, &mut work, &mut refused);
    let (removed, _) = work.removed(values);
    let is_gone = |(at, value): (usize, &Value)| value.is_null() || removed.contains(&at);
    let all_go = !removed.is_empty() && values.iter().enumerate().all(is_gone);
    let kept = if all_go {
        yaml::only_header(before)
    } else {
        remove(edited, values, documents, &mut work, &mut refused)
    };
    let added = add(path, kept, &mut work, &mut refused);
    let gone = all_go && work.additions.is_empty();
    Done {
        text: if gone {
            NewText::Removed
        } else {
            NewText::Text(added)
        },
        work,
        refused,
    }
}

/// Returns the document at a position of the work.
pub(crate) fn document_at(documents: &[Document], position: Position) -> &Document {
    let found = documents.binary_search_by_key(&position, Document::position);
    &documents[found.expect("because work is only planned for documents of the file")]
}

fn edited<'e>(
    values: &[Value],
    edits: impl IntoIterator<Item = (&'e Position, &'e DocumentEdit)>,
) -> BTreeMap<usize, Cow<'e, Value>> {
    let mut documents = BTreeMap::new();
    for (position, edit) in edits {
        let at = position.document;
        if position.item.is_none() {
            documents.insert(at, Cow::Borrowed(&edit.wanted));
            continue;
        }
        let list = || Cow::Owned(values.get(at).cloned().unwrap_or_default());
        position.put(
            documents.entry(at).or_insert_with(list).to_mut(),
            edit.wanted.clone(),
        );
    }
    documents
}

fn edit_text(
    text: &str,
    documents: &BTreeMap<usize, impl Borrow<Value>>,
) -> Result<String, yaml::EditError> {
    let changes: Vec<(usize, &Value)> = documents
        .iter()
        .map(|(at, value)| (*at, value.borrow()))
        .collect();
    yaml::edit(text, &changes)
}

/// Edits all documents at once, and one by one where that fails, to find the ones that cannot be.
fn edit(
    text: &str,
    values: &[Value],
    documents: &[Document],
    work: &mut FileWork,
    refused: &mut BTreeMap<ResourceId, Refusal>,
) -> String {
    match edit_text(text, &work.edited(values)) {
        Ok(edited) if fits(&edited) => return edited,
        Ok(_) | Err(_) => {}
    }
    let mut current = text.to_owned();
    let mut values = values.to_vec();
    work.edits.retain(|position, edit| {
        let document = document_at(documents, *position);
        let wanted = edited(&values, [(position, &*edit)]);
        let refusal = match edit_text(&current, &wanted) {
            Ok(edited) if fits(&edited) => {
                current = edited;
                position.put(&mut values[position.document], edit.wanted.clone());
                return true;
            }
            Ok(_) => refuse::too_large(&edit.id, refuse::at_document(document)),
            Err(error) => refuse::not_expressible(&edit.id, document, &error),
        };
        refused.insert(edit.id.clone(), refusal);
        false
    });
    current
}

fn remove(
    text: String,
    values: &[Value],
    documents: &[Document],
    work: &mut FileWork,
    refused: &mut BTreeMap<ResourceId, Refusal>,
) -> String {
    if documents.iter().filter(|one| one.encrypted).count() > 1 {
        work.removals.retain(|index, gone| {
            let document = document_at(documents, *index);
            for id in gone.iter().filter(|_| document.encrypted) {
                refused.insert(
                    id.clone(),
                    refuse::encrypted_file_of_several_documents(id, document),
                );
            }
            !document.encrypted
        });
    }
    if work.removals.is_empty() {
        return text;
    }
    let (removed, lists) = work.removed(values);
    let removed: Vec<usize> = removed.into_iter().collect();
    let shortened = if lists.is_empty() {
        Ok(text.clone())
    } else {
        edit_text(&text, &lists)
    };
    match shortened.and_then(|text| yaml::remove(&text, &removed)) {
        Ok(kept) => kept,
        Err(error) => {
            for (index, gone) in std::mem::take(&mut work.removals) {
                for id in gone {
                    let refusal =
                        refuse::not_expressible(&id, document_at(documents, index), &error);
                    refused.insert(id, refusal);
                }
            }
            text
        }
    }
}

fn add(
    path: &RepoPath,
    mut text: String,
    work: &mut FileWork,
    refused: &mut BTreeMap<ResourceId, Refusal>,
) -> String {
    work.additions.retain(|addition| {
        let (id, path) = (addition.object.id(), path.clone());
        let mut document = yaml::canonical(&addition.value());
        if addition.lacks_added_metadata {
            document = super::builds::added_metadata::marked(&document);
        }
        if let Some(mark) = &addition.removal_mark {
            document = mark.add_to(document);
        }
        let refusal = match yaml::append(&text, &document) {
            Ok(longer) if fits(&longer) => {
                text = longer;
                return true;
            }
            Ok(_) => {
                let (line, field) = (None, None);
                refuse::too_large(id, Location { path, line, field })
            }
            Err(_) => Unplaced::MultiDocumentTarget { path }.refusal(id),
        };
        refused.insert(id.clone(), refusal);
        false
    });
    text
}

/// Whether a file with this text is within the size limit.
fn fits(text: &str) -> bool {
    text.len() as u64 <= LARGEST_FILE
}
