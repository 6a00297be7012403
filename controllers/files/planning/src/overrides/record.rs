//! The text of the comment that records what an override hides, such as `nginx:1.0 (3f9a1c)`.

use std::collections::BTreeSet;
use std::fmt;

use manifests::text_check::passwords;
use serde_json::Value;
use sha2::{Digest, Sha256};

use super::effect::Effect;

const SEPARATOR: &str = ", ";
/// No value is spelled with a space.
const NO_VALUE: &str = "no value";
/// A longer value is recorded as a digest, unless it is a version.
const MAX_SPELLED: usize = 32;

/// What an override hid when it was written.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Record {
    /// Each value as it is written, or as a digest.
    pub(super) hidden: BTreeSet<String>,
    /// Of the override's own value, which shows whether a person has changed it. Older records have none.
    pub(super) checksum: Option<String>,
}

impl Record {
    pub(super) fn new(effects: &[Effect], checksum: Option<String>) -> Self {
        Self {
            hidden: effects.iter().map(spelled).collect(),
            checksum,
        }
    }

    /// Returns the record of an override whose object is not rendered.
    pub(super) fn of_remote_value(checksum: Option<String>) -> Self {
        let hidden = BTreeSet::from(["a remote value".to_owned()]);
        Self { hidden, checksum }
    }

    pub(super) fn parse(text: &str) -> Self {
        let text = text.split(" #").next().unwrap_or_default();
        let with_checksum = text.strip_suffix(')').and_then(|it| it.rsplit_once(" ("));
        let (values, checksum) = match (text.split_once(" in "), with_checksum) {
            // An older record of a Helm value is `KEY=VALUE in FILE`.
            (Some((setting, _)), _) => (setting.rsplit('=').next().unwrap_or_default(), None),
            (None, Some((values, checksum))) => (values, Some(checksum.to_owned())),
            (None, None) => (text, None),
        };
        Self {
            hidden: values.split(SEPARATOR).map(str::to_owned).collect(),
            checksum,
        }
    }

    /// Whether it names what an effect hides.
    pub(super) fn has(&self, effect: &Effect) -> bool {
        let mut forms = match &effect.hidden {
            Some(value) => vec![digest(value), scalar_text(value).unwrap_or_default()],
            None => vec![NO_VALUE.to_owned()],
        };
        // An older record of a custom kind is that of the whole list.
        forms.extend(
            effect
                .in_list
                .iter()
                .filter_map(|it| it.hidden.as_ref().map(digest)),
        );
        forms
            .iter()
            .any(|form| !form.is_empty() && self.hidden.contains(form))
    }
}

impl fmt::Display for Record {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let hidden = Vec::from_iter(self.hidden.iter().map(String::as_str));
        f.write_str(&hidden.join(SEPARATOR))?;
        self.checksum.iter().try_for_each(|it| write!(f, " ({it})"))
    }
}

pub(super) fn checksum(value: &Value) -> String {
    hex(value, 3)
}

/// A comment must not keep a password after it is removed from the base.
fn spelled(effect: &Effect) -> String {
    let Some(value) = &effect.hidden else {
        return NO_VALUE.to_owned();
    };
    let field = effect.field();
    let may_be_shown = |text: &String| {
        effect.is_version()
            || (text.len() <= MAX_SPELLED
                && !passwords::names_secret(&field)
                && !passwords::is_in(effect.setting(), text))
    };
    let text = scalar_text(value).filter(may_be_shown);
    text.unwrap_or_else(|| digest(value))
}

/// Returns a scalar that fits into a comment.
fn scalar_text(value: &Value) -> Option<String> {
    let text = match value {
        Value::String(text) => text.clone(),
        Value::Number(_) | Value::Bool(_) => value.to_string(),
        _ => return None,
    };
    let is_safe = |c: char| c.is_ascii_alphanumeric() || "./:@_+-".contains(c);
    (!text.is_empty() && text.chars().all(is_safe)).then_some(text)
}

fn digest(value: &Value) -> String {
    format!("sha256:{}", hex(value, 4))
}

fn hex(value: &Value, bytes: usize) -> String {
    let mut sorted = value.clone();
    sorted.sort_all_objects();
    let digest = Sha256::digest(sorted.to_string());
    let start = digest[..bytes]
        .iter()
        .fold(0, |sum, byte| sum << 8 | u32::from(*byte));
    format!("{start:0width$x}", width = 2 * bytes)
}
