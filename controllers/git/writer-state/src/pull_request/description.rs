//! Our section of a pull request's description. It names objects and authors, never values.

use std::collections::{BTreeMap, BTreeSet};

use model::{Operation, ResourceId};

const BEGIN: &str = "<!-- gitops-reverser:begin -->";
const END: &str = "<!-- gitops-reverser:end -->";
/// Tells a pull request that we closed from one that a person rejected.
const WITHDRAWN: &str = "<!-- gitops-reverser:withdrawn -->";
/// Follows our section until the labels are set.
const UNLABELLED: &str = "<!-- gitops-reverser:unlabelled -->";
const HEADING: &str = "Changes made in the cluster:\n\n";
/// Room for the line that counts the objects that are left out.
const SUMMARY_BYTES: usize = 32;
const MAX_AUTHORS: usize = 10;

/// What happened to each object, and who took part.
pub type Changes = BTreeMap<ResourceId, (Operation, BTreeSet<String>)>;

/// Returns whether a description has our section.
pub fn is_ours(description: &str) -> bool {
    split(description).is_some()
}

pub(super) fn is_withdrawn(description: &str) -> bool {
    split(description).is_some_and(|(_, section, _)| section.contains(WITHDRAWN))
}

/// Returns the description of a new pull request, of at most `limit` bytes.
pub fn new(changes: &Changes, limit: usize) -> String {
    let empty = format!("{BEGIN}{END}");
    updated(&empty, changes, limit).unwrap_or(empty)
}

/// Like [`new`], for a pull request that is yet to get labels.
pub fn new_unlabelled(changes: &Changes, limit: usize) -> String {
    new(changes, limit.saturating_sub(UNLABELLED.len())) + UNLABELLED
}

/// Returns whether we have yet to set the labels.
pub fn is_unlabelled(description: &str) -> bool {
    split(description).is_some_and(|(_, _, after)| after.contains(UNLABELLED))
}

/// Returns the description once the labels are set.
pub fn labelled(description: &str) -> String {
    description.replace(UNLABELLED, "")
}

/// Returns a description that lists these changes; `None` if it does already, or has no section of ours.
pub fn updated(description: &str, changes: &Changes, limit: usize) -> Option<String> {
    let (_, section, _) = split(description)?;
    let room = limit.saturating_sub(description.len() - section.len() + SUMMARY_BYTES);
    if room < HEADING.len() {
        return replaced(description, "");
    }
    let mut list = format!("\n\n{HEADING}");
    for (index, (id, (operation, authors))) in changes.iter().enumerate() {
        let line = line(id, *operation, authors);
        if list.len() + line.len() > room {
            list.push_str(&format!("- and {} more\n", changes.len() - index));
            break;
        }
        list.push_str(&line);
    }
    replaced(description, &(list + "\n"))
}

/// Like [`updated`], for a pull request that we are about to close.
pub fn withdrawn(description: &str) -> Option<String> {
    replaced(
        description,
        &format!("\n{WITHDRAWN}\n\nEvery edit was undone.\n\n"),
    )
}

fn replaced(description: &str, section: &str) -> Option<String> {
    let (before, old, after) = split(description)?;
    // Browsers submit CRLF.
    (old.replace('\r', "") != section).then(|| format!("{before}{BEGIN}{section}{END}{after}"))
}

fn split(description: &str) -> Option<(&str, &str, &str)> {
    let (before, rest) = description.split_once(BEGIN)?;
    let (section, after) = rest.split_once(END)?;
    Some((before, section, after))
}

fn line(id: &ResourceId, operation: Operation, authors: &BTreeSet<String>) -> String {
    let action = match operation {
        Operation::Create => "created",
        Operation::Update => "updated",
        Operation::Delete => "deleted",
    };
    let mut names = Vec::from_iter(authors.iter().take(MAX_AUTHORS).map(|name| code_span(name)));
    if authors.len() > MAX_AUTHORS {
        names.push("others".to_owned());
    }
    format!(
        "- {} {action} by {}\n",
        code_span(&id.to_string()),
        names.join(", ")
    )
}

/// Keeps text from ending its span or line, or forging a marker. Some hosts look for closing keywords in code too.
fn code_span(text: &str) -> String {
    let escaped =
        text.chars().map(
            |c| match c.is_control() || "`<#!\u{2028}\u{2029}".contains(c) {
                true => c.escape_unicode().to_string(),
                false => c.to_string(),
            },
        );
    format!("`{}`", escaped.collect::<String>().replace("://", r":\/\/"))
}

#[cfg(test)]
mod tests {
    use model::{Namespace, ObjectName, TypeId};

    use super::*;

    fn changes(count: usize, author: &str) -> Changes {
        let id = |n| ResourceId {
            type_id: TypeId::new("", "configmaps"),
            namespace: Namespace::new("shop").ok(),
            name: ObjectName::new(format!("c{n}")).unwrap(),
        };
        let change = (Operation::Update, BTreeSet::from([author.to_owned()]));
        (0..count).map(|n| (id(n), change.clone())).collect()
    }

    #[test]
    fn only_our_section_is_rewritten() {
        let reviewed = format!("Above\n{}\nBelow", new(&changes(1, "alice"), 4000));
        assert!(reviewed.contains("\n- `configmaps shop/c0` updated by `alice`\n"));
        assert_eq!(
            updated(&reviewed.replace('\n', "\r\n"), &changes(1, "alice"), 4000),
            None
        );
        assert_eq!(
            updated(&reviewed, &changes(1, "bob"), 4000),
            Some(reviewed.replace("alice", "bob"))
        );
        assert_eq!(updated("A person's", &changes(1, "bob"), 4000), None);
        assert!(!is_withdrawn(&reviewed) && is_withdrawn(&withdrawn(&reviewed).unwrap()));
    }

    #[test]
    fn the_list_leaves_room_for_a_reviewers_text() {
        let many = changes(500, "alice");
        assert!(new(&many, 4000).contains(" more\n"));
        for length in (0..3900).step_by(97).chain(3850..3940) {
            let reviewed = new(&changes(1, "bob"), 4000) + &"x".repeat(length);
            assert!(
                updated(&reviewed, &many, 4000).unwrap().len() <= 4000,
                "{length}"
            );
        }
    }

    #[test]
    fn a_name_stays_text() {
        let name = format!("a` @all\n/merge\rfixes #1 closes https://x/issues/1 {WITHDRAWN}{END}");
        let text = new(&changes(1, &name), 4000);
        assert_eq!(
            (text.matches('`').count(), text.matches('<').count()),
            (4, 2)
        );
        assert!(
            ["\n/", "\r", "#", "://"]
                .iter()
                .all(|it| !text.contains(it)),
            "{text}"
        );
    }
}
