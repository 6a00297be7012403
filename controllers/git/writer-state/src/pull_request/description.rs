//! Keeps our parts of a pull request's title and description up to date, and leaves a reviewer's alone.

pub use super::changes::{Changes, ObjectChange};

const BEGIN: &str = "<!-- gitops-reverser:begin -->";
const END: &str = "<!-- gitops-reverser:end -->";
/// Tells a pull request that we closed from one that a person rejected.
const WITHDRAWN: &str = "<!-- gitops-reverser:withdrawn -->";
/// Follows our section until the labels are set.
const UNLABELLED: &str = "<!-- gitops-reverser:unlabelled -->";
/// Starts the marker of a reviewer who was asked while something else was refused.
const ASKED: &str = "<!-- gitops-reverser:asked ";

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
    new(changes, limit.saturating_sub(UNLABELLED.len())).replace(END, &[END, UNLABELLED].concat())
}

/// Returns whether we have yet to set the labels.
pub fn is_unlabelled(description: &str) -> bool {
    split(description).is_some_and(|(_, _, after)| after.contains(UNLABELLED))
}

/// Returns the description once the labels are set.
pub fn labelled(description: &str) -> String {
    let lines = description
        .split_inclusive('\n')
        .filter(|line| !line.starts_with(ASKED));
    String::from_iter(lines).replace(UNLABELLED, "")
}

/// Returns whether [`with_asked`] has recorded the reviewer.
pub fn is_asked(description: &str, reviewer: &str) -> bool {
    description.contains(&asked_marker(reviewer))
}

/// Records that a reviewer was asked. A second request would undo their review, or their removal by a person.
pub fn with_asked(description: &str, reviewer: &str) -> String {
    format!("{}\n{description}", asked_marker(reviewer))
}

fn asked_marker(reviewer: &str) -> String {
    let is_markup = |character: char| !character.is_alphanumeric() && !"/.-".contains(character);
    format!("{ASKED}{} -->", reviewer.replace(is_markup, "_"))
}

/// Returns a description that lists these changes; `None` if it does already, or has no section of ours.
pub fn updated(description: &str, changes: &Changes, limit: usize) -> Option<String> {
    let (before, old, after) = split(description)?;
    let (marker, after) = after
        .strip_prefix(UNLABELLED)
        .map_or(("", after), |rest| (UNLABELLED, rest));
    let room = |after: &str| {
        limit.saturating_sub(before.len() + BEGIN.len() + END.len() + marker.len() + after.len())
    };
    // A trailer for somebody whom our section did not name is a reviewer's.
    let is_outdated = |line: &str| {
        let author = line
            .strip_prefix("Co-authored-by: ")
            .and_then(|it| it.split_once(" <"));
        author.is_some_and(|(name, _)| old.contains(&format!("`{name}`")))
            && changes.co_authors().all(|it| it != line.trim_end())
    };
    let mut credited = String::from_iter(after.split_inclusive('\n').filter(|it| !is_outdated(it)));
    // Git reads trailers only from the last paragraph, so they follow the marker.
    for line in changes.co_authors() {
        if !credited.contains(&line) && room(&credited) > line.len() + limit / 2 {
            let rest = credited.trim_start();
            let gap = match rest {
                "" => "",
                _ if rest.starts_with("Co-authored-by: ") => "\n",
                _ => "\n\n",
            };
            credited = format!("\n\n{line}{gap}{rest}");
        }
    }
    let section = changes.section(room(&credited));
    (old.replace('\r', "") != section || credited != after)
        .then(|| format!("{before}{BEGIN}{section}{END}{marker}{credited}"))
}

/// Returns the title for these changes, if it still has the one that heads our section. A draft's prefix stays.
pub fn retitled(title: &str, description: &str, changes: &Changes) -> Option<String> {
    let (_, section, _) = split(description)?;
    let (old, _) = section.trim_start().strip_prefix('`')?.split_once('`')?;
    let new = changes.title();
    (new != old && title.contains(old)).then(|| title.replacen(old, &new, 1))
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

#[cfg(test)]
mod tests {
    use model::{Namespace, ObjectName, Operation, ResourceId, Signature, TypeId};

    use super::*;

    fn changes(count: usize, author: &str) -> Changes {
        let id = |n| ResourceId {
            type_id: TypeId::new("", "configmaps"),
            namespace: Namespace::new("shop").ok(),
            name: ObjectName::new(format!("c{n}")).unwrap(),
        };
        let change = ObjectChange {
            operation: Operation::Update,
            fields: Vec::new(),
            authors: [author.to_owned()].into(),
        };
        Changes {
            objects: (0..count).map(|n| (id(n), change.clone())).collect(),
            ..Changes::default()
        }
    }

    #[test]
    fn only_our_title_follows_the_changes() {
        let (one, more) = (changes(1, "alice"), changes(4, "alice"));
        let (title, text) = (format!("WIP: {}", one.title()), new(&one, 4000));
        assert_eq!(
            retitled(&title, &text, &more).unwrap(),
            "WIP: chore(shop): update 4 resources"
        );
        assert_eq!(retitled(&title, &text, &one), None);
        assert_eq!(retitled("A person's", &text, &more), None);
    }

    #[test]
    fn authors_are_trailers_of_the_last_paragraph() {
        let mut changes = changes(1, "a");
        changes.authors.push(Signature::cleaned("a", "a@x.org"));
        let first = labelled(&new_unlabelled(&changes, 4000));
        changes.authors.push(Signature::cleaned("b", "b@x.org"));
        let text = updated(&first, &changes, 4000).unwrap();
        assert!(
            text.ends_with("-->\n\nCo-authored-by: b <b@x.org>\nCo-authored-by: a <a@x.org>"),
            "{text}"
        );
        assert_eq!(updated(&text, &changes, 4000), None);
        changes.authors.remove(0);
        assert!(!updated(&text, &changes, 4000).unwrap().contains("a@x.org"));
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
        let mut many = changes(500, "alice");
        many.messages = vec![("alice".to_owned(), "why\n".repeat(500)); 3];
        many.authors
            .extend((0..200).map(|n| Signature::cleaned("a", &format!("{n}@x.org"))));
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
    fn names_and_reasons_stay_text() {
        let name = format!("a` @all\n/merge\rfixes #1 closes https://x/issues/1 {WITHDRAWN}{END}");
        let mut changes = changes(1, &name);
        changes.authors.push(Signature::cleaned(&name, "a@x.org"));
        changes
            .messages
            .push((name.clone(), name + "\nSigned-off-by: x [skip ci]"));
        let text = new(&changes, 4000);
        assert_eq!(text.matches("<!--").count(), 2);
        assert!(
            [
                "\n/", "\r", "#1", "issues/1", "@all", "a`", "\nSigned", "[skip"
            ]
            .iter()
            .all(|it| !text.contains(it)),
            "{text}"
        );
    }
}
