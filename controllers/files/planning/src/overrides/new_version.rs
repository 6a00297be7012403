//! Decides whether a new hidden value is a release, which ends an override.
//!
//! A limit that production needed must not go because staging got a new one, and a version must not drop because the
//! base got a patch.

use model::image::Image;
use model::version::Version;
use serde_json::Value;

use super::effect::Effect;
use super::record::Record;

/// Another version of the image or chart that an override hides.
pub(super) struct NewVersion {
    /// The tag, the digest or the version of the chart, as it is written.
    pub(super) text: String,
    /// Whether it is a semantic version above both the recorded one and the override's.
    is_above_both: bool,
    /// Whether it is a semantic version below the override's.
    is_lower: bool,
}

/// Who has written a version.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Origin {
    /// Somebody, into a file that only this environment reads.
    OwnFile,
    /// Flux's image automation, into any file.
    Automation,
    FileOfSeveral,
}

impl NewVersion {
    /// Returns `None` unless the override, its record and the hidden value are versions of the same thing.
    pub(super) fn of(effect: &Effect, record: &Record) -> Option<Self> {
        let is_reference = effect.setting().to_lowercase().ends_with("image");
        let split = |text: &str| {
            let whole = if is_reference {
                text.to_owned()
            } else {
                format!(":{text}")
            };
            let Image { name, tag, digest } = Image::parse(&whole);
            [name, tag, digest].map(str::to_owned)
        };
        let text = |value: &Option<Value>| match value.as_ref()? {
            Value::String(text) => Some(text.clone()),
            Value::Number(number) => Some(number.to_string()),
            _ => None,
        };
        let [name, own, _] = split(&text(&effect.value)?);
        let [new_name, new, digest] = split(&text(&effect.hidden)?);
        let recorded = Vec::from_iter(record.hidden.iter().map(|it| split(it)));
        let is_same_image = new_name == name && recorded.iter().all(|[it, ..]| *it == name);
        if !effect.is_version() || !is_same_image {
            return None;
        }

        // An override of the digest alone stands for the tag that it was written beside.
        let own = match recorded.first() {
            Some([_, tag, _]) if own == new => tag.clone(),
            _ => own,
        };
        let (new_version, own_version) = (Version::parse(&new), Version::parse(&own));
        let is_above = |other: Option<Version<'_>>| {
            let pair = new_version.zip(other);
            pair.is_some_and(|(new, other)| new.is_above(other))
        };
        Some(Self {
            is_above_both: is_above(own_version)
                && recorded
                    .iter()
                    .all(|[_, tag, _]| is_above(Version::parse(tag))),
            is_lower: new_version.is_some() && own_version.is_some() && !is_above(own_version),
            text: if new.is_empty() { digest } else { new.clone() },
        })
        .filter(|it| !it.text.is_empty())
    }

    /// Whether it is a release whoever has written it.
    pub(super) fn is_above_both(&self) -> bool {
        self.is_above_both
    }

    pub(super) fn is_lower(&self) -> bool {
        self.is_lower
    }

    pub(super) fn is_release(&self, origin: Origin) -> bool {
        match origin {
            Origin::OwnFile => true,
            Origin::Automation => !self.is_lower,
            Origin::FileOfSeveral => self.is_above_both,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::effect::{Segment, Subject};
    use super::*;

    #[test]
    fn only_a_deliberate_or_higher_version_of_the_same_image_is_a_release() {
        use Origin::{Automation, FileOfSeveral, OwnFile};
        for (recorded, own, hidden, releasing) in [
            (
                "web:1.0",
                "web:1.1",
                "web:1.2",
                &[OwnFile, Automation, FileOfSeveral][..],
            ),
            (
                "web:v1",
                "web:v1.1-fix",
                "web:v2@sha256:aa",
                &[OwnFile, Automation, FileOfSeveral],
            ),
            ("web:1.0.0", "web:2.0.0", "web:1.0.1", &[OwnFile]),
            ("web:3.0", "web:1.0", "web:2.0", &[OwnFile, Automation]),
            ("web:1.0", "web:fix", "web:2.0", &[OwnFile, Automation]),
            (
                "web:1234567",
                "web:2345678",
                "web:3456789",
                &[OwnFile, Automation],
            ),
            ("web:1.0", "mirror/web:1.0", "web:2.0", &[]),
            ("web:1.0", "web:1.1", "other:2.0", &[]),
        ] {
            let effect = Effect {
                subject: Subject::Object(0),
                path: ["spec", "image"]
                    .map(|it| Segment::Key(it.to_owned()))
                    .into(),
                value: Some(own.into()),
                hidden: Some(hidden.into()),
                in_list: None,
            };
            let version = NewVersion::of(&effect, &Record::parse(recorded));
            let mut origins = vec![OwnFile, Automation, FileOfSeveral];
            origins.retain(|origin| version.as_ref().is_some_and(|it| it.is_release(*origin)));
            assert!(origins == releasing, "{recorded}, {own}, {hidden}");
        }
    }
}
