//! Branch patterns: literal text, `*`, and the two consumer variables.

use std::fmt;

use model::BranchName;

use crate::consumer::Consumer;

/// A pattern that is matched against the whole name of a branch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BranchPattern {
    parts: Vec<Part>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Part {
    Literal(String),
    /// `*`: any characters, slashes and none included.
    Anything,
    ConsumerNamespace,
    ConsumerName,
}

/// An invalid branch pattern.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidPattern {
    /// The pattern is empty.
    #[error("branch pattern is empty; write \"*\" for every branch")]
    Empty,
    /// A variable other than the two supported ones.
    #[error(
        "branch pattern {pattern} references unknown variable {variable}; the variables are \
         {{consumer.namespace}} and {{consumer.name}}"
    )]
    UnknownVariable {
        /// The pattern as it was written.
        pattern: String,
        /// The variable with its braces.
        variable: String,
    },
    /// A closing brace without an opening one.
    #[error("branch pattern {pattern} has a closing brace without a variable")]
    StrayBrace {
        /// The pattern as it was written.
        pattern: String,
    },
    /// A variable is not a whole path segment, so it could match another namespace's branches.
    #[error(
        "branch pattern {pattern} has {variable} next to other characters; a variable must be a whole \
         path segment"
    )]
    NotWholeSegment {
        /// The pattern as it was written.
        pattern: String,
        /// The variable with its braces.
        variable: &'static str,
    },
    /// `{consumer.name}` without `{consumer.namespace}`. Anyone can choose a name, so it restricts nothing.
    #[error(
        "branch pattern {pattern} needs {{consumer.namespace}} as well as {{consumer.name}}; a name alone is not unique across namespaces"
    )]
    NameWithoutNamespace {
        /// The pattern as it was written.
        pattern: String,
    },
    /// `?`, classes and escapes of other pattern languages.
    #[error("branch pattern {pattern} contains {character:?}; the only wildcard is *")]
    OtherWildcard {
        /// The pattern as it was written.
        pattern: String,
        /// The character that has no meaning here.
        character: char,
    },
}

const NAMESPACE: &str = "{consumer.namespace}";
const NAME: &str = "{consumer.name}";

impl BranchPattern {
    /// Parses a pattern.
    ///
    /// # Errors
    /// Returns the first problem.
    pub fn parse(text: &str) -> Result<Self, InvalidPattern> {
        let pattern = || text.to_owned();
        if text.is_empty() {
            return Err(InvalidPattern::Empty);
        }
        if let Some(character) = text.chars().find(|c| "?[\\".contains(*c)) {
            return Err(InvalidPattern::OtherWildcard {
                pattern: pattern(),
                character,
            });
        }
        let mut parts = Vec::new();
        let mut rest = text;
        while let Some(next) = rest.chars().next() {
            let (part, used) = match next {
                '*' => (Part::Anything, 1),
                '{' => variable(rest).ok_or_else(|| InvalidPattern::UnknownVariable {
                    pattern: pattern(),
                    variable: shown_variable(rest),
                })?,
                '}' => return Err(InvalidPattern::StrayBrace { pattern: pattern() }),
                _ => {
                    let end = rest.find(['*', '{', '}']).unwrap_or(rest.len());
                    (Part::Literal(rest[..end].to_owned()), end)
                }
            };
            parts.push(part);
            rest = &rest[used..];
        }
        check_segments(&parts).map_err(|variable| InvalidPattern::NotWholeSegment {
            pattern: pattern(),
            variable,
        })?;
        if parts.contains(&Part::ConsumerName) && !parts.contains(&Part::ConsumerNamespace) {
            return Err(InvalidPattern::NameWithoutNamespace { pattern: pattern() });
        }
        Ok(Self { parts })
    }

    /// Returns whether the pattern matches the branch for this consumer.
    pub fn matches(&self, branch: &BranchName, consumer: &Consumer) -> bool {
        let literals = self.literals(consumer);
        model::wildcard::matches_literals(literals.iter().map(String::as_str), branch.as_str())
    }

    /// Returns the pattern with the consumer's values in place of the variables.
    pub fn expand(&self, consumer: &Consumer) -> String {
        self.literals(consumer).join("*")
    }

    /// Returns the texts between the wildcards. A variable's value never acts as a wildcard.
    fn literals(&self, consumer: &Consumer) -> Vec<String> {
        let runs = self.parts.split(|part| *part == Part::Anything);
        runs.map(|run| run.iter().map(|part| part.text(consumer)).collect())
            .collect()
    }
}

impl fmt::Display for BranchPattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for part in &self.parts {
            f.write_str(match part {
                Part::Literal(text) => text,
                Part::Anything => "*",
                Part::ConsumerNamespace => NAMESPACE,
                Part::ConsumerName => NAME,
            })?;
        }
        Ok(())
    }
}

impl Part {
    fn text<'a>(&'a self, consumer: &'a Consumer) -> &'a str {
        match self {
            Self::Literal(text) => text,
            Self::Anything => "*",
            Self::ConsumerNamespace => consumer.namespace.as_str(),
            Self::ConsumerName => consumer.name.as_str(),
        }
    }

    fn variable(&self) -> Option<&'static str> {
        match self {
            Self::ConsumerNamespace => Some(NAMESPACE),
            Self::ConsumerName => Some(NAME),
            Self::Literal(_) | Self::Anything => None,
        }
    }
}

fn variable(rest: &str) -> Option<(Part, usize)> {
    if rest.starts_with(NAMESPACE) {
        Some((Part::ConsumerNamespace, NAMESPACE.len()))
    } else if rest.starts_with(NAME) {
        Some((Part::ConsumerName, NAME.len()))
    } else {
        None
    }
}

/// Returns `{...}` as it was written, or all that follows an opening brace that is never closed.
fn shown_variable(rest: &str) -> String {
    let end = rest.find('}').map_or(rest.len(), |brace| brace + 1);
    rest[..end].to_owned()
}

fn check_segments(parts: &[Part]) -> Result<(), &'static str> {
    for (index, part) in parts.iter().enumerate() {
        let Some(variable) = part.variable() else {
            continue;
        };
        let before = index.checked_sub(1).and_then(|before| parts.get(before));
        let opens = before
            .is_none_or(|before| matches!(before, Part::Literal(text) if text.ends_with('/')));
        let after = parts.get(index + 1);
        let closes =
            after.is_none_or(|after| matches!(after, Part::Literal(text) if text.starts_with('/')));
        if !opens || !closes {
            return Err(variable);
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use model::{Namespace, ObjectName};
    use proptest::prelude::*;

    use super::*;

    fn consumer(namespace: &str, name: &str) -> Consumer {
        Consumer {
            namespace: Namespace::new(namespace).unwrap(),
            name: ObjectName::new(name).unwrap(),
            namespace_labels: Default::default(),
        }
    }

    fn matches(pattern: &str, branch: &str) -> bool {
        let branch = BranchName::new(branch).unwrap();
        BranchPattern::parse(pattern)
            .unwrap()
            .matches(&branch, &consumer("team-a", "live"))
    }

    #[test]
    fn a_star_matches_slashes_and_the_empty_string() {
        for (pattern, branch, expected) in [
            ("feature/*", "feature/checkout/v2", true),
            ("*", "any/thing", true),
            ("main", "main", true),
            ("main", "main-old", false),
            ("main*", "main", true),
            ("*/live", "a/b/live", true),
            ("*-v*-x", "a-v1-v2-x", true),
            ("*a*b", "aabab", true),
            ("*a*b", "aaba", false),
            ("release/**", "release/1", true),
            ("teams/{consumer.namespace}/*", "teams/team-a/live", true),
            ("teams/{consumer.namespace}/*", "teams/team-ab/live", false),
            ("teams/{consumer.namespace}/*", "teams/team-a", false),
            (
                "teams/{consumer.namespace}/{consumer.name}",
                "teams/team-a/live",
                true,
            ),
            (
                "teams/{consumer.namespace}/{consumer.name}",
                "teams/team-a/other",
                false,
            ),
            ("{consumer.namespace}", "team-a", true),
        ] {
            assert_eq!(matches(pattern, branch), expected, "{pattern} on {branch}");
        }
    }

    #[test]
    fn partial_segment_variables_and_other_special_syntax_are_rejected() {
        for (pattern, message) in [
            (
                "teams/{namespace}/*",
                "branch pattern teams/{namespace}/* references unknown variable {namespace}; the \
                 variables are {consumer.namespace} and {consumer.name}",
            ),
            (
                "teams/{consumer.namespace}*",
                "branch pattern teams/{consumer.namespace}* has {consumer.namespace} next to other \
                 characters; a variable must be a whole path segment",
            ),
            (
                "env/{consumer.name}",
                "branch pattern env/{consumer.name} needs {consumer.namespace} as well as {consumer.name}; \
                 a name alone is not unique across namespaces",
            ),
            (
                "a}b",
                "branch pattern a}b has a closing brace without a variable",
            ),
            (
                "a?",
                "branch pattern a? contains '?'; the only wildcard is *",
            ),
            ("", "branch pattern is empty; write \"*\" for every branch"),
        ] {
            assert_eq!(
                BranchPattern::parse(pattern).unwrap_err().to_string(),
                message
            );
        }
        for bad in [
            "{consumer.namespace}-{consumer.name}",
            "x{consumer.namespace}",
            "{oops",
            "a[b]",
            "a\\*",
        ] {
            assert!(BranchPattern::parse(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn a_value_never_becomes_a_wildcard() {
        let pattern = BranchPattern::parse("{consumer.namespace}/{consumer.name}").unwrap();
        let odd = consumer("team-a", "*");
        assert!(!pattern.matches(&BranchName::new("team-a/main").unwrap(), &odd));
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

        /// The matcher agrees with the obvious recursive definition.
        #[test]
        fn matching_agrees_with_a_recursive_reference_matcher(pattern in "[ab/*]{1,8}", branch in "[ab]{1,3}(/[ab]{1,3}){0,2}") {
            fn defined(pattern: &[u8], text: &[u8]) -> bool {
                match pattern.split_first() {
                    None => text.is_empty(),
                    Some((b'*', rest)) => (0..=text.len()).any(|skip| defined(rest, &text[skip..])),
                    Some((byte, rest)) => text.split_first().is_some_and(|(t, more)| t == byte && defined(rest, more)),
                }
            }
            prop_assert_eq!(matches(&pattern, &branch), defined(pattern.as_bytes(), branch.as_bytes()));
        }

        #[test]
        fn a_parsed_pattern_prints_as_it_was_written(pattern in "[a-c/*]{1,12}") {
            prop_assert_eq!(BranchPattern::parse(&pattern).unwrap().to_string(), pattern);
        }
    }
}
