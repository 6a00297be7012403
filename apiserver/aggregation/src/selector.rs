//! Label and field selectors: parsing and matching.
//!
//! Nothing is ever ignored: a selector that cannot be read, or a field that cannot be selected by, is
//! refused, because ignoring it would return more than was asked for.

pub use label_selector::{LabelOperator, LabelSelector};

/// A parsed field selector: all requirements must hold. Empty selects everything.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct FieldSelector(pub Vec<FieldRequirement>);

/// One requirement on a field.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct FieldRequirement {
    /// The field's label, such as `metadata.name`.
    pub field: String,
    /// The value it is compared with.
    pub value: String,
    /// Whether it must be equal, or must not be.
    pub equal: bool,
}

/// A selector that cannot be read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("unable to parse selector {text:?}: {problem}")]
pub struct SelectorError {
    text: String,
    problem: String,
}

/// Parses the parameter `labelSelector`.
pub(crate) fn parse_labels(text: &str) -> Result<LabelSelector, SelectorError> {
    LabelSelector::parse(text).map_err(|problem| SelectorError {
        text: text.to_owned(),
        problem: problem.to_owned(),
    })
}

impl FieldSelector {
    /// Parses comma-separated `field=value`, `field==value` and `field!=value`, with `\` escaping
    /// `\`, `,` and `=`.
    pub fn parse(text: &str) -> Result<Self, SelectorError> {
        let fail = |problem: String| SelectorError {
            text: text.to_owned(),
            problem,
        };
        split_escaped(text)
            .into_iter()
            .filter(|term| !term.is_empty())
            .map(|term| parse_field_requirement(&term).map_err(fail))
            .collect::<Result<_, _>>()
            .map(Self)
    }

    /// Returns the one value that a field must equal, if the selector demands one.
    pub fn required(&self, field: &str) -> Option<&str> {
        self.0
            .iter()
            .find(|term| term.equal && term.field == field)
            .map(|term| &*term.value)
    }

    /// Tells whether an object is selected, given the values of its fields.
    pub fn matches(&self, value_of: impl Fn(&str) -> String) -> bool {
        self.0
            .iter()
            .all(|term| (value_of(&term.field) == term.value) == term.equal)
    }
}

fn split_escaped(text: &str) -> Vec<String> {
    let (mut terms, mut term, mut escaped) = (Vec::new(), String::new(), false);
    for character in text.chars() {
        if !escaped && character == ',' {
            terms.push(std::mem::take(&mut term));
            continue;
        }
        escaped = !escaped && character == '\\';
        term.push(character);
    }
    terms.push(term);
    terms
}

fn parse_field_requirement(term: &str) -> Result<FieldRequirement, String> {
    let bytes = term.as_bytes();
    let mut at = 0;
    while at < bytes.len() {
        let (operator, equal) = match &bytes[at..] {
            [b'\\', ..] => {
                at += 2;
                continue;
            }
            [b'!', b'=', ..] => ("!=", false),
            [b'=', b'=', ..] => ("==", true),
            [b'=', ..] => ("=", true),
            _ => {
                at += 1;
                continue;
            }
        };
        let value = unescape(&term[at + operator.len()..])?;
        return Ok(FieldRequirement {
            field: term[..at].trim().to_owned(),
            value,
            equal,
        });
    }
    Err(format!("{term:?} compares nothing"))
}

fn unescape(text: &str) -> Result<String, String> {
    let mut result = String::new();
    let mut characters = text.chars();
    while let Some(character) = characters.next() {
        match character {
            '\\' => match characters.next() {
                Some(escaped @ ('\\' | ',' | '=')) => result.push(escaped),
                _ => return Err(format!("{text:?} has an invalid escape sequence")),
            },
            '=' | ',' => return Err(format!("{text:?} has an unescaped {character:?}")),
            other => result.push(other),
        }
    }
    Ok(result)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn field_selectors_are_parsed_and_matched() {
        let value_of = |field: &str| match field {
            "metadata.name" => "main".to_owned(),
            "spec.path" => "a,b=c".to_owned(),
            _ => String::new(),
        };
        for (selector, selected) in [
            ("", true),
            ("metadata.name=main", true),
            ("metadata.name==main", true),
            ("metadata.name!=main", false),
            ("metadata.name=other", false),
            (r"spec.path=a\,b\=c", true),
            (r"metadata.name=main,spec.path!=a\,b\=c", false),
        ] {
            let parsed = FieldSelector::parse(selector).unwrap();
            assert_eq!(parsed.matches(value_of), selected, "{selector}");
        }
        assert!(FieldSelector::parse("metadata.name").is_err());
        assert!(FieldSelector::parse("a=b=c").is_err());
        let named = FieldSelector::parse("spec.x!=y,metadata.name=main").unwrap();
        assert_eq!(named.required("metadata.name"), Some("main"));
        assert_eq!(named.required("spec.x"), None);
    }
}
