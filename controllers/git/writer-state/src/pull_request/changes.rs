//! What a pull request changes, and how its title and description say that.

use std::collections::{BTreeMap, BTreeSet};

use manifests::field_changes::FieldChange;
use model::{Operation, ResourceId, Signature};

use crate::commit_message::{LISTED_FIELDS, inert, summary};

const MAX_AUTHORS: usize = 10;
/// The chart's KubeProvider, whose name tells no cluster from another.
const UNNAMED_CLUSTER: &str = "local";
const MAX_CLUSTER_NAME: usize = 63;
/// Room for the line that counts what is left out.
const COUNT_BYTES: usize = 32;

/// What a branch changes. It follows from the commits and the targets alone.
#[derive(Clone, Default, PartialEq)]
pub struct Changes {
    pub objects: BTreeMap<ResourceId, ObjectChange>,
    /// The names of the source clusters.
    pub clusters: BTreeSet<String>,
    /// Whether people own a folder, so that an applier may revert the edits until they are merged.
    pub is_owned: bool,
    /// The commit messages that say more than `objects`, oldest first, each with the name of its author.
    pub messages: Vec<(String, String)>,
    /// The subjects of our commits whose objects have no document, such as the output of a chart. Oldest first.
    pub other_subjects: Vec<String>,
    /// The authors of the commits, except for the operator.
    pub authors: Vec<Signature>,
}

/// What happened to one object, and who took part.
#[derive(Clone, PartialEq)]
pub struct ObjectChange {
    pub operation: Operation,
    pub fields: Vec<FieldChange>,
    pub authors: BTreeSet<String>,
}

impl Changes {
    /// Returns the default title, which is fit to be the subject of a squash.
    pub fn title(&self) -> String {
        let objects = Vec::from_iter(self.objects.iter().map(|(id, change)| summary::Changed {
            id,
            operation: change.operation,
            fields: &change.fields,
            kind: None,
            is_rollback: false,
        }));
        let own = (!objects.is_empty()).then(|| summary::subject(&objects));
        let mut subjects = own
            .into_iter()
            .chain(self.other_subjects.iter().rev().map(|it| inert::text(it)));
        let title = subjects
            .next()
            .map(|first| first + subjects.next().map_or("", |_| ", and more"));
        let title = title
            .filter(|it| it.len() <= summary::MAX_LINE)
            .unwrap_or_else(|| "chore: sync live changes".to_owned());

        match Vec::from_iter(&self.clusters)[..] {
            [cluster] if cluster != UNNAMED_CLUSTER && cluster.len() <= MAX_CLUSTER_NAME => {
                format!("{title} ({cluster})")
            }
            _ => title,
        }
    }

    /// Returns our section of the description, in at most `room` bytes. Its first line is the title.
    pub(super) fn section(&self, room: usize) -> String {
        let clusters = Vec::from_iter(self.clusters.iter().map(|it| format!(" {}", code_span(it))));
        let plural = if clusters.len() > 1 { "s" } else { "" };
        let heading = format!(
            "\n\n`{}`\n\nChanges made in the cluster{plural}{}:\n\n",
            self.title(),
            clusters.join(",")
        );
        let note = match self.is_owned {
            true => {
                "Flux or Argo CD may revert these edits in the cluster until they are merged.\n\n"
            }
            false => "",
        };
        let Some(room) = room.checked_sub(heading.len() + note.len() + 2 * COUNT_BYTES) else {
            return String::new();
        };
        let messages = fitted(
            self.messages
                .iter()
                .map(|(author, text)| quotation(author, text, room / 2)),
            room / 2,
        );
        let objects = self.objects.iter().map(|(id, it)| item(id, it));
        let objects = fitted(objects, room.saturating_sub(messages.len()));
        format!("{heading}{objects}\n{messages}{note}")
    }

    /// Returns a trailer for each author. Hosts go by the address, so the name can do without Markdown's characters.
    pub(super) fn co_authors(&self) -> impl Iterator<Item = String> {
        let is_plain = |c: char| c.is_alphanumeric() || ".-_+@':".contains(c);
        self.authors.iter().filter_map(move |author| {
            let email = Some(author.email.as_str()).filter(|it| {
                inert::text(it) == *it && it.contains('@') && it.chars().all(is_plain)
            })?;
            let name = author.name.replace(|c| !is_plain(c), " ");
            Some(format!(
                "Co-authored-by: {} <{email}>",
                inert::text(name.trim())
            ))
        })
    }
}

/// Joins the items that fit, and counts the rest.
fn fitted(items: impl ExactSizeIterator<Item = String>, room: usize) -> String {
    let (count, mut text) = (items.len(), String::new());
    for (index, item) in items.enumerate() {
        if text.len() + item.len() > room {
            return format!("{text}- and {} more\n\n", count - index);
        }
        text.push_str(&item);
    }
    text
}

fn item(id: &ResourceId, change: &ObjectChange) -> String {
    let action = match change.operation {
        Operation::Create => "created",
        Operation::Update => "updated",
        Operation::Delete => "deleted",
    };
    let mut names = Vec::from_iter(
        change
            .authors
            .iter()
            .take(MAX_AUTHORS)
            .map(|name| code_span(name)),
    );
    if change.authors.len() > MAX_AUTHORS {
        names.push("others".to_owned());
    }
    let mut text = format!(
        "- {} {action} by {}\n",
        code_span(&id.to_string()),
        names.join(", ")
    );
    for field in change.fields.iter().take(LISTED_FIELDS) {
        text += &format!(
            "    - {}\n",
            summary::field_parts(field, code_span).join(" ")
        );
    }
    if change.fields.len() > LISTED_FIELDS {
        text += &format!("    - and {} more\n", change.fields.len() - LISTED_FIELDS);
    }
    text
}

/// Quotes each line, so that none is a trailer or a command.
fn quotation(author: &str, message: &str, room: usize) -> String {
    let heading = format!("Commit by {}:\n\n", code_span(author));
    let lines = message.lines().map(str::trim).filter(|it| !it.is_empty());
    let lines = Vec::from_iter(lines.map(|it| format!("> {}\n", code_span(it))));
    let lines = fitted(
        lines.into_iter(),
        room.saturating_sub(heading.len() + COUNT_BYTES),
    );
    format!("{heading}{lines}\n")
}

fn code_span(text: &str) -> String {
    format!("`{}`", inert::text(text))
}
