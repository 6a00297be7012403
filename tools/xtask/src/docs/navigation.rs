//! Derives mdBook's `SUMMARY.md` from the sections and links of the manual's index. Pure.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use super::markdown;
use super::sources::{FRONT_PAGE, INDEX, Pages};

/// The section of the pages that only other pages link to. mdBook renders no page that the summary lacks.
const REMAINDER: &str = "More";

/// A page, at the index's first link to it.
struct Entry {
    section: String,
    path: PathBuf,
}

pub(super) fn summary(pages: &Pages) -> String {
    let first = [FRONT_PAGE, INDEX].map(Path::new);
    let mut unlisted: BTreeSet<&Path> = pages.keys().map(PathBuf::as_path).collect();
    unlisted.retain(|path| !first.contains(path));
    let entries = take_listed(&pages[Path::new(INDEX)], &mut unlisted);
    let link = |path: &Path| {
        let title = markdown::title(&pages[path]).unwrap_or_else(|| path.display().to_string());
        format!("[{title}]({})", path.display())
    };

    let mut lines = first.map(link).to_vec();
    for section in entries.chunk_by(|a, b| a.section == b.section) {
        lines.push(format!("\n# {}\n", section[0].section));
        for Entry { path, .. } in section {
            lines.push(format!("- {}", link(path)));
            // A README is the index of its directory, such as that of the decision records.
            let is_child = |it: &&Path| path.ends_with("README.md") && it.parent() == path.parent();
            let children = unlisted.extract_if(.., is_child);
            lines.extend(children.map(|child| format!("  - {}", link(child))));
        }
    }
    if !unlisted.is_empty() {
        lines.push(format!("\n# {REMAINDER}\n"));
        lines.extend(unlisted.iter().map(|path| format!("- {}", link(path))));
    }
    lines.join("\n") + "\n"
}

/// Moves the pages that a section of the index links to out of `unlisted`.
fn take_listed(index: &str, unlisted: &mut BTreeSet<&Path>) -> Vec<Entry> {
    let sections = markdown::sections(index);
    let entry = |link: markdown::Link| {
        let section = sections.iter().rfind(|it| it.offset < link.range.start)?;
        let path = link.target(Path::new(INDEX))?;
        unlisted.remove(path.as_path()).then(|| Entry {
            section: section.text.clone(),
            path,
        })
    };
    let links = markdown::links(index);
    links.into_iter().filter_map(entry).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const EXPECTED: &str = "\
[Product](README.md)
[Manual](docs/README.md)

# Start

- [The `init` command](docs/init.md)

# Design

- [Decisions](docs/decisions/README.md)
  - [One](docs/decisions/1.md)

# More

- [SECURITY.md](SECURITY.md)
";

    fn summary_of(index: &str) -> String {
        let pages = [
            (FRONT_PAGE, "# Product"),
            (INDEX, index),
            ("docs/init.md", "# The `init` command"),
            ("docs/decisions/README.md", "# Decisions"),
            ("docs/decisions/1.md", "# One"),
            ("SECURITY.md", "No title"),
        ];
        summary(&pages.map(|(path, text)| (path.into(), text.into())).into())
    }

    #[test]
    fn headings_are_sections_and_each_page_is_listed_once() {
        let index = "# Manual\nSee [why](decisions/README.md).\n\
                     ## Start\n[a](init.md#flags)\n\
                     ## Design\n[b](decisions/README.md), [a again](init.md), [gone](gone.md)";
        assert_eq!(summary_of(index), EXPECTED);
    }
}
