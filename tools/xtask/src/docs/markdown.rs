//! The title, the links and the sections of a Markdown page.

use std::ops::Range;
use std::path::{Component, Path, PathBuf};

use pulldown_cmark::{Event, HeadingLevel, LinkType, Options, Parser, Tag};

/// A link or an image that names a file by a relative path.
pub(super) struct Link {
    /// The path as it is written, without a fragment.
    pub(super) path: String,
    /// The bytes of the whole link in its page.
    pub(super) range: Range<usize>,
    pub(super) is_image: bool,
}

impl Link {
    /// Returns the file's path from the root of the repository, or nothing if it is outside.
    pub(super) fn target(&self, page: &Path) -> Option<PathBuf> {
        let mut target = page.parent()?.to_owned();
        for component in Path::new(&self.path).components() {
            match component {
                Component::Normal(name) => target.push(name),
                Component::CurDir => {}
                Component::ParentDir => target = target.parent()?.to_owned(),
                Component::RootDir | Component::Prefix(_) => return None,
            }
        }
        Some(target)
    }
}

/// The start of a section.
pub(super) struct Heading {
    pub(super) text: String,
    pub(super) offset: usize,
}

pub(super) fn links(page: &str) -> Vec<Link> {
    let link = |(event, range)| {
        let (kind, url, is_image) = match event {
            Event::Start(Tag::Link {
                link_type,
                dest_url,
                ..
            }) => (link_type, dest_url, false),
            Event::Start(Tag::Image {
                link_type,
                dest_url,
                ..
            }) => (link_type, dest_url, true),
            _ => return None,
        };
        let path = url.split('#').next()?.to_owned();
        let is_remote = kind == LinkType::Email || path.contains(':');
        (!is_remote && !path.is_empty()).then_some(Link {
            path,
            range,
            is_image,
        })
    };
    events(page).filter_map(link).collect()
}

/// Returns the first heading, as Markdown.
pub(super) fn title(page: &str) -> Option<String> {
    let titles = headings(page, HeadingLevel::H1);
    titles.into_iter().next().map(|title| title.text)
}

/// Returns the headings directly below the title.
pub(super) fn sections(page: &str) -> Vec<Heading> {
    headings(page, HeadingLevel::H2)
}

fn headings(page: &str, wanted: HeadingLevel) -> Vec<Heading> {
    events(page)
        .filter(|(event, _)| matches!(event, Event::Start(Tag::Heading { level, .. }) if *level == wanted))
        .map(|(_, range)| Heading {
            offset: range.start,
            text: page[range].trim_start_matches('#').trim().to_owned(),
        })
        .collect()
}

fn events(page: &str) -> impl Iterator<Item = (Event<'_>, Range<usize>)> {
    Parser::new_ext(page, Options::ENABLE_TABLES).into_offset_iter()
}
