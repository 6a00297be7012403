//! Collects the files of the site: the README, the manual's index, and all that their links reach.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};

use super::markdown::{self, Link};

pub(super) const FRONT_PAGE: &str = "README.md";
pub(super) const INDEX: &str = "docs/README.md";

/// The text of each page, by its path from the root of the repository.
pub(super) type Pages = BTreeMap<PathBuf, String>;

#[derive(Default)]
pub(super) struct Sources {
    pub(super) pages: Pages,
    /// Images, and linked files such as samples and source code.
    pub(super) attachments: BTreeMap<PathBuf, Vec<u8>>,
    /// One `PAGE: LINK` for each.
    pub(super) broken_links: Vec<String>,
}

impl Sources {
    pub(super) fn collect(root: &Path) -> Result<Self> {
        let mut sources = Self::default();
        let mut unread = vec![PathBuf::from(FRONT_PAGE), PathBuf::from(INDEX)];
        while let Some(page) = unread.pop() {
            if !sources.pages.contains_key(&page) {
                unread.extend(sources.add_page(root, page)?);
            }
        }
        Ok(sources)
    }

    /// Adds a page with its attachments, and returns the pages that it links to.
    fn add_page(&mut self, root: &Path, page: PathBuf) -> Result<Vec<PathBuf>> {
        let mut text = String::from_utf8(read(root, &page)?)
            .with_context(|| format!("{} is not UTF-8", page.display()))?;
        let mut linked_pages = Vec::new();
        // From the end, so that a replacement does not move the links that are still to do.
        for link in markdown::links(&text).iter().rev() {
            let Some(target) = link.target(&page).filter(|it| root.join(it).exists()) else {
                let broken = format!("{}: {}", page.display(), link.path);
                self.broken_links.push(broken);
                continue;
            };
            if root.join(&target).is_dir() {
                unlink(&mut text, link);
            } else if target.extension().is_some_and(|it| it == "md") {
                linked_pages.push(target);
            } else {
                let content = read(root, &target)?;
                // A browser shows `sample.yaml.txt`, but downloads `sample.yaml`.
                let is_text = !link.is_image && str::from_utf8(&content).is_ok();
                let name = match is_text && append_to_path(&mut text, link, ".txt") {
                    true => target.with_added_extension("txt"),
                    false => target,
                };
                self.attachments.insert(name, content);
            }
        }
        self.pages.insert(page, text);
        Ok(linked_pages)
    }
}

fn read(root: &Path, path: &Path) -> Result<Vec<u8>> {
    fs::read(root.join(path)).with_context(|| format!("cannot read {}", path.display()))
}

/// Leaves only the text of a link, because a site cannot list a directory.
fn unlink(page: &mut String, link: &Link) {
    if let Some((label, _)) = page[link.range.clone()].rsplit_once("](") {
        let label = label.replacen('[', "", 1);
        page.replace_range(link.range.clone(), &label);
    }
}

/// Returns false for a link whose path is defined elsewhere in the page.
fn append_to_path(page: &mut String, link: &Link, suffix: &str) -> bool {
    let written = format!("]({}", link.path);
    let Some(start) = page[link.range.clone()].rfind(&written) else {
        return false;
    };
    page.insert_str(link.range.start + start + written.len(), suffix);
    true
}

#[cfg(test)]
mod tests {
    use super::*;

    fn collect(index: &str) -> Sources {
        let root = tempfile::tempdir().unwrap();
        fs::create_dir(root.path().join("docs")).unwrap();
        for (path, text) in [
            (FRONT_PAGE, "![A run](docs/run.svg)"),
            (INDEX, index),
            ("docs/run.svg", "<svg/>"),
            ("CONTRIBUTING.md", "[Back](docs/README.md)"),
            ("sample.yaml", "kind: GitTarget"),
        ] {
            fs::write(root.path().join(path), text).unwrap();
        }
        Sources::collect(root.path()).unwrap()
    }

    #[test]
    fn a_link_that_leaves_the_manual_gives_a_page_a_text_file_or_plain_words() {
        let sources = collect("[a](../CONTRIBUTING.md#rules) [b](../sample.yaml#L1) [`c`](..)");
        assert_eq!(
            sources.pages[Path::new(INDEX)],
            "[a](../CONTRIBUTING.md#rules) [b](../sample.yaml.txt#L1) `c`"
        );
        assert!(sources.pages.contains_key(Path::new("CONTRIBUTING.md")));
        assert_eq!(
            Vec::from_iter(sources.attachments.keys()),
            ["docs/run.svg", "sample.yaml.txt"].map(Path::new)
        );
    }

    #[test]
    fn only_relative_links_outside_of_code_can_be_broken() {
        let sources = collect(
            "[a](gone.md) [b](../../above.md) `[c](code.md)` [d](https://example.com/d.md) [e](#here)",
        );
        assert_eq!(
            sources.broken_links,
            ["docs/README.md: ../../above.md", "docs/README.md: gone.md"]
        );
    }
}
