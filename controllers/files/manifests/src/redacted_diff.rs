//! Diffs of a file that also holds a secret. They have only the lines that are known to be no part of it.

use std::ops::Range;

use model::{Content, FileEntry, FileTree, ReadError};
use serde_json::Value;
use similar::ChangeTag;
use yaml::encoding::as_utf8;
use yaml::{Document, Entry, Kind};

use crate::folder::TypeCatalog;
use crate::object_diff::{Line, compare, visible_hunks};
use crate::plan::{FileContent, FileEdit};

/// Returns the diff of a plain-text edit of a file with a secret, and `None` for any other edit.
///
/// # Errors
/// Fails if file content cannot be read.
pub fn diff_file(
    tree: FileTree<'_>,
    edit: &FileEdit,
    catalog: &TypeCatalog,
) -> Result<Option<String>, ReadError> {
    let path = &edit.path;
    let (true, Some(FileEntry::Regular { content, .. }), FileContent::Plain(new)) =
        (edit.held_secret, tree.files.get(path), &edit.content)
    else {
        return Ok(None);
    };
    let Content::Bytes(old) = tree.contents.read(content)? else {
        return Ok(None);
    };
    let text = |bytes: &[u8]| String::from_utf8_lossy(&as_utf8(bytes)).into_owned();
    let redactor = Redactor {
        catalog,
        is_kustomization: kustomize::FILE_NAMES.contains(&path.file_name()),
    };
    let hunks = redactor.hunks(&text(&old), &text(new));
    Ok(Some(format!("--- a/{path}\n+++ b/{path}\n{hunks}")))
}

/// A document, or a field of a kustomization.
struct Section {
    bytes: Range<usize>,
    is_public: bool,
}

struct Redactor<'a> {
    catalog: &'a TypeCatalog,
    is_kustomization: bool,
}

impl Redactor<'_> {
    fn hunks(&self, old: &str, new: &str) -> String {
        let [in_old, in_new] = [old, new].map(|text| self.public_lines(text).unwrap_or_default());
        let is_visible = |line: &Line<'_>| {
            (line.tag == ChangeTag::Insert || in_old.get(line.old) == Some(&true))
                && (line.tag == ChangeTag::Delete || in_new.get(line.new) == Some(&true))
        };
        let [old, new] = [old, new].map(|text| text.split_inclusive('\n').collect::<Vec<_>>());
        let lines = compare(&old, &new);
        let mut text = visible_hunks(&lines, is_visible);
        if lines
            .iter()
            .any(|line| line.tag != ChangeTag::Equal && !is_visible(line))
        {
            text.push_str("Content with a secret differs\n");
        }
        text
    }

    /// Returns whether each line may be shown. A comment between sections may not: it can be an old password.
    fn public_lines(&self, text: &str) -> Option<Vec<bool>> {
        let composed = yaml::compose(text).ok()?;
        let mut sections = Vec::new();
        for document in composed.documents.iter().filter(|it| !it.is_empty()) {
            sections.extend(self.sections(document, &composed.body)?);
        }
        let mut end = 0;
        let is_public = |line: &str| {
            let start = end;
            end += line.len();
            let rest = &sections[sections.partition_point(|it| it.bytes.end <= start)..];
            match &rest[..rest.partition_point(|it| it.bytes.start < end)] {
                [] => ["", "---"].contains(&line.trim()),
                touched => touched.iter().all(|it| it.is_public),
            }
        };
        Some(composed.body.split_inclusive('\n').map(is_public).collect())
    }

    /// Returns `None` if the sections cannot be told apart, as when an alias connects them.
    fn sections(&self, document: &Document, text: &str) -> Option<Vec<Section>> {
        let root = &document.root;
        let (Kind::Mapping { entries, .. }, None) = (&root.kind, &document.problem) else {
            return None;
        };
        if !self.is_kustomization {
            return Some(vec![Section {
                bytes: root.outer_start()..root.outer_end(),
                is_public: self.is_public_object(&root.to_value()),
            }]);
        }
        let section = |entry: &Entry| Section {
            bytes: entry.start()..entry.end(),
            is_public: self.is_public_field(entry)
                && !kustomize::has_credentials(&text[entry.start()..entry.end()]),
        };
        (!root.has_alias).then(|| entries.iter().map(section).collect())
    }

    fn is_public_object(&self, object: &Value) -> bool {
        let text = |key| object[key].as_str().unwrap_or_default();
        let (group, _) = text("apiVersion").split_once('/').unwrap_or_default();
        object.get("sops").is_none() && self.is_public_kind(group, text("kind"))
    }

    fn is_public_field(&self, entry: &Entry) -> bool {
        match entry.name() {
            "images" | "replicas" | "resources" => true,
            "configMapGenerator" => self.is_public_kind("", "ConfigMap"),
            // An inline patch may be that of a Secret.
            "patches" => (entry.value.to_value().as_array()).is_some_and(|patches| {
                patches
                    .iter()
                    .all(|it| it["path"].as_str().is_some_and(|path| !path.is_empty()))
            }),
            _ => false,
        }
    }

    fn is_public_kind(&self, group: &str, kind: &str) -> bool {
        self.catalog
            .find(group, kind)
            .is_some_and(|known| !known.sensitive)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HIDDEN: &str = "Content with a secret differs\n";
    const GENERATOR: &str =
        "secretGenerator:\n- name: login\n  literals:\n  - password=swordfish\n";
    const IMAGES: &str = "images:\n- name: web\n  newTag: one\n";

    /// Returns the diff of replacing each `one` by `two`.
    fn diff(is_kustomization: bool, old: &str) -> String {
        let redactor = Redactor {
            catalog: &crate::plan::tests::policy().catalog,
            is_kustomization,
        };
        redactor.hunks(old, &old.replace("one", "two"))
    }

    #[test]
    fn an_image_is_shown_without_the_literals_and_comments_around_it() {
        let old = format!("{GENERATOR}# - password=older\n{IMAGES}");
        let expected = "@@ -6,3 +6,3 @@\n images:\n - name: web\n-  newTag: one\n+  newTag: two\n";
        assert_eq!(diff(true, &old), expected);
        let windows = format!("\u{feff}{}", old.replace('\n', "\r\n"));
        assert_eq!(diff(true, &windows).replace('\r', ""), expected);
        let both = old.replace("swordfish", "one");
        assert_eq!(diff(true, &both), format!("{expected}{HIDDEN}"));
    }

    #[test]
    fn a_line_that_may_have_a_secret_is_hidden() {
        for old in [
            "{images: [{newTag: one}], secretGenerator: [{literals: [a=swordfish]}]}\n",
            "configMapGenerator:\n- literals: [&a a=one]\nsecretGenerator:\n- literals: [*a]\n",
            "resources: [one.yaml, 'https://me:swordfish@example.com/base']\n",
            "patches:\n- patch: '{kind: Secret, stringData: {a: one}}'\n",
            &format!("{GENERATOR}{IMAGES}").replace('\n', "\r"),
        ] {
            assert_eq!(diff(true, old), HIDDEN, "{old}");
        }
        for old in [
            "password=one\n",
            "password: one\n",
            "apiVersion: v1\nkind: List\nitems:\n- {kind: Secret, stringData: {a: one}}\n",
        ] {
            assert_eq!(diff(false, old), HIDDEN, "{old}");
        }
    }

    #[test]
    fn a_document_is_shown_without_the_secret_beside_it() {
        let old = "apiVersion: v1\nkind: ConfigMap\ndata: {a: one}\n---\nstringData: {a: swordfish}\napiVersion: v1\nkind: Secret\n";
        assert_eq!(
            diff(false, old),
            "@@ -1,4 +1,4 @@\n apiVersion: v1\n kind: ConfigMap\n-data: {a: one}\n+data: {a: two}\n ---\n"
        );
    }
}
