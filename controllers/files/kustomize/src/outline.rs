//! Recognises two versions of a kustomization that differ only in the tags and digests of `images:`.

use std::ops::Range;

use sha2::{Digest, Sha256};

use super::parse::{ImageEntry, Located};

/// Stands for a tag in the hashed text. No text that has this byte, such as UTF-16, gets an outline.
const GAP: u8 = 0;

/// The text of a kustomization, apart from its image tags.
#[derive(Debug, Clone, Default)]
pub(crate) struct Outline {
    /// The hash of the text around the tags; `None` if a tag may be used elsewhere in the file.
    digest: Option<[u8; 32]>,
    /// Where the tags are, in order.
    tags: Vec<Range<usize>>,
}

impl Outline {
    pub(super) fn of(text: &[u8], images: &[ImageEntry]) -> Self {
        let may_have_alias = text.contains(&b'&') && text.contains(&b'*');
        if images.is_empty() || may_have_alias || text.contains(&GAP) {
            return Self::default();
        }
        let tags = images.iter().flat_map(|it| [&it.new_tag, &it.digest]);
        let mut tags: Vec<_> = tags.flatten().filter_map(|tag| span(text, tag)).collect();
        tags.sort_by_key(|tag| tag.start);
        let (mut hash, mut from) = (Sha256::new(), 0);
        for tag in &tags {
            let Some(between) = text.get(from..tag.start) else {
                return Self::default();
            };
            hash.update(between);
            hash.update([GAP]);
            from = tag.end;
        }
        hash.update(&text[from..]);
        let digest = Some(hash.finalize().into());
        Self { digest, tags }
    }

    /// Whether the two texts differ in nothing but tags.
    pub(super) fn matches(&self, other: &Self) -> bool {
        self.digest.is_some() && self.digest == other.digest
    }

    /// Returns the offset after which the values of a matching text are at other positions, if there is one.
    pub(super) fn shift(&self, other: &Self) -> Option<usize> {
        let mut pairs = self.tags.iter().zip(&other.tags);
        pairs.find(|(own, other)| own != other).map(|it| it.0.start)
    }
}

/// Returns the bytes of a tag with its quotes, if it is written as one word without escapes.
fn span(text: &[u8], tag: &Located<String>) -> Option<Range<usize>> {
    let is_word = |byte: u8| byte.is_ascii_alphanumeric() || b"._-:".contains(&byte);
    let start = usize::try_from(tag.at).ok()?;
    let rest = text
        .get(start..)
        .filter(|_| tag.value.bytes().all(is_word))?;
    let mut spellings = ["", "\"", "'"]
        .into_iter()
        .map(|quote| format!("{quote}{}{quote}", tag.value));
    let spelled = spellings.find(|it| !it.is_empty() && rest.starts_with(it.as_bytes()))?;
    Some(start..start + spelled.len())
}
