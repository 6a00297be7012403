//! The name of a field in a report: its path, in which keys that may be secret are masked.

use std::fmt;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{FieldPath, ItemKey, Step};

/// A secret is longer, and hardly any key has this.
const MASK: &str = "***";

/// A field as reports, the status and the stored records name it. The default is the whole object.
///
/// A mask has one `*` for each byte of the secret, so the name still tells its field from most others.
#[derive(Clone, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub struct FieldName {
    text: String,
    /// With the masks. If a mask covers a separator, the path ends before it, and so stands for more fields.
    path: FieldPath,
    /// Whether that is the path of the field itself.
    is_exact: bool,
}

impl FieldName {
    pub const WHOLE: Self = Self {
        text: String::new(),
        path: FieldPath(Vec::new()),
        is_exact: true,
    };

    /// Names a field without a key that may be the substituted form of one in `document`, and so may be secret.
    ///
    /// It still tells the field from its neighbours. Once it has been stored, it stands for them too.
    pub fn without_substituted_key(field: &FieldPath, document: &Value) -> Self {
        let mut public = field.clone();
        public.cut_substituted_key(document);
        Self {
            text: public.to_string(),
            path: field.clone(),
            is_exact: public == *field,
        }
    }

    pub fn as_str(&self) -> &str {
        &self.text
    }

    /// Returns whether it is the whole object.
    pub fn is_empty(&self) -> bool {
        self.text.is_empty()
    }

    /// Returns the path, unless a part of it is masked.
    pub fn path(&self) -> Option<&FieldPath> {
        self.is_exact.then_some(&self.path)
    }

    /// Lets a check of texts mask its secrets.
    pub fn mask(&mut self, mask: impl FnOnce(&mut String)) {
        let mut text = self.text.clone();
        mask(&mut text);
        if text != self.text {
            *self = text.into();
        }
    }

    /// Returns whether one of the two contains the other. A mask stands for any text of its length.
    pub fn overlaps(&self, field: &FieldPath) -> bool {
        let mut pairs = self.path.0.iter().zip(&field.0);
        pairs.all(|(own, other)| own.may_be(other))
    }

    /// Returns whether it is that field or a part of it.
    pub fn is_within(&self, field: &FieldPath) -> bool {
        field.0.len() <= self.path.0.len() && self.overlaps(field)
    }

    /// The same, where a mask matches nothing. It could stand for any key of its length.
    pub fn is_surely_within(&self, field: &FieldPath) -> bool {
        self.is_within(field) && self.text.starts_with(&field.to_string())
    }

    /// Returns whether it is that field.
    pub fn names(&self, field: &FieldPath) -> bool {
        field.0.len() == self.path.0.len() && self.overlaps(field)
    }

    /// Like [`overlaps`](Self::overlaps), if it may tell the items of a list apart by their names. A plan does that,
    /// where managed fields have the number of a port.
    pub fn may_name(&self, field: &FieldPath) -> bool {
        let is_by_name = |key: &ItemKey| key.names().all(|name| name == "name");
        self.path.0.iter().zip(&field.0).all(|pair| match pair {
            (Step::Item(own), Step::Item(other)) if is_by_name(own) && !is_by_name(other) => true,
            (own, other) => own.may_be(other),
        })
    }
}

impl Step {
    fn may_be(&self, other: &Self) -> bool {
        match (self, other) {
            // A path shows some keys with escapes, and a mask has their length.
            (Self::Key(own), Self::Key(other)) => {
                may_be(own, other) || (own.contains(MASK) && may_be(own, &escaped(other)))
            }
            // The display form leaves out the key fields that an item lacks.
            (Self::Item(own), Self::Item(other)) => may_be(&own.to_string(), &other.to_string()),
            _ => false,
        }
    }
}

fn escaped(key: &str) -> String {
    let quoted = format!("{key:?}");
    quoted[1..quoted.len() - 1].to_owned()
}

fn may_be(masked: &str, text: &str) -> bool {
    let matches_mask = || {
        let mut pairs = masked.bytes().zip(text.bytes());
        masked.len() == text.len() && pairs.all(|(own, other)| own == other || own == b'*')
    };
    masked == text || (masked.contains(MASK) && matches_mask())
}

impl Default for FieldName {
    fn default() -> Self {
        Self::WHOLE
    }
}

impl From<&FieldPath> for FieldName {
    fn from(path: &FieldPath) -> Self {
        Self {
            text: path.to_string(),
            path: path.clone(),
            is_exact: true,
        }
    }
}

impl From<String> for FieldName {
    fn from(text: String) -> Self {
        let (path, unread) = FieldPath::parse_start(&text);
        let is_exact = unread.is_empty() && !text.contains(MASK);
        Self {
            text,
            path,
            is_exact,
        }
    }
}

impl From<&str> for FieldName {
    fn from(text: &str) -> Self {
        text.to_owned().into()
    }
}

impl From<FieldName> for String {
    fn from(name: FieldName) -> Self {
        name.text
    }
}

impl PartialEq for FieldName {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text
    }
}

impl Eq for FieldName {}

impl PartialEq<&str> for FieldName {
    fn eq(&self, other: &&str) -> bool {
        self.text == *other
    }
}

impl PartialOrd for FieldName {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for FieldName {
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        self.text.cmp(&other.text)
    }
}

impl std::hash::Hash for FieldName {
    fn hash<H: std::hash::Hasher>(&self, state: &mut H) {
        self.text.hash(state);
    }
}

impl fmt::Display for FieldName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl fmt::Debug for FieldName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", self.text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn path(text: &str) -> FieldPath {
        text.parse().unwrap()
    }

    #[test]
    fn a_name_overlaps_the_fields_above_and_below_it() {
        for (name, field, overlaps) in [
            ("", ".data.a", true),
            (".data", ".data.a", true),
            (".data.a.b", ".data.a", true),
            (".data.ab", ".data.a", false),
            (r#".env[name="A"]"#, r#".env[name="A"].value"#, true),
            (r#".env[name="A"]"#, r##".env[name="A"#2]"##, false),
        ] {
            let name = FieldName::from(name);
            assert_eq!(name.overlaps(&path(field)), overlaps, "{name} {field}");
        }
    }

    #[test]
    fn a_mask_stands_for_any_key_of_its_length() {
        for (name, field, overlaps) in [
            (".data.x-********", ".data.x-12345678", true),
            (".data.x-********", ".data.y-12345678", false),
            (".data.********", ".data.1234567", false),
            (r#".data["********"]"#, r#".data["1234.678"]"#, true),
            (r#".data["*********"]"#, r#".data["12\"4.678"]"#, true),
            (
                r#".env[name="********"].value"#,
                r#".env[name="12345678"]"#,
                true,
            ),
            (".data.*", ".data.a", false),
        ] {
            let name = FieldName::from(name);
            assert_eq!(name.overlaps(&path(field)), overlaps, "{name} {field}");
            assert_eq!(name.path().is_none(), name.as_str().contains(MASK));
        }
    }

    #[test]
    fn a_mask_over_a_separator_stands_for_everything_below_what_is_left() {
        let name = FieldName::from(".spec.ports[port=********]");
        assert!(name.overlaps(&path(".spec.ports[port=12345678]")));
        assert!(!name.overlaps(&path(".spec.replicas")));
    }

    #[test]
    fn a_substituted_key_is_not_shown_and_still_told_from_its_neighbours() {
        let document = serde_json::json!({"data": {"k": "a", "${KEY}": "b"}});
        let name = FieldName::without_substituted_key(&path(".data.hunter2"), &document);
        assert_eq!((name.as_str(), name.path()), (".data", None));
        assert!(name.names(&path(".data.hunter2")) && !name.overlaps(&path(".data.k")));
    }

    #[test]
    fn a_key_of_the_same_length_is_not_surely_a_masked_one() {
        let mark = FieldName::from(".data.********");
        assert!(!mark.is_surely_within(&FieldPath::of_keys(&["data", "currency"])));
        assert!(mark.is_surely_within(&FieldPath::of_keys(&["data"])));
    }

    #[test]
    fn a_port_may_be_named_by_its_name() {
        let name = FieldName::from(r#".ports[name="http"].targetPort"#);
        assert!(name.may_name(&path(r#".ports[port=80,protocol="TCP"].targetPort"#)));
        assert!(!name.may_name(&path(r#".ports[port=80,protocol="TCP"].nodePort"#)));
        assert!(!name.may_name(&path(r#".ports[name="grpc"].targetPort"#)));
    }
}
