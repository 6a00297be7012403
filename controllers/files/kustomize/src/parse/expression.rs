//! Regular expressions for names, limited to the syntax on which Go and Rust agree.
//!
//! Kustomize uses Go's dialect. Syntax that the two read differently is refused, so that an expression always means the
//! same here as in kustomize.

use regex::bytes::{Regex, RegexBuilder};

/// A compiled expression.
#[derive(Debug, Clone)]
pub(crate) struct Expression(Kind);

#[derive(Debug, Clone)]
enum Kind {
    /// An image name whose only special characters are dots, as most are. Matching it directly is a hundred times
    /// faster than compiling it.
    Image(Box<[u8]>),
    /// A text without special characters.
    Literal(Box<[u8]>),
    /// Anything else.
    Regex(Regex),
}

/// The optional suffix of an image name.
const TAG_AND_DIGEST: &str = "(:[a-zA-Z0-9_.{}-]*)?(@sha256:[a-zA-Z0-9_.{}-]*)?$";

impl Expression {
    /// Reads the name of an `images:` entry: it has to match a whole reference, but for tag and digest.
    pub(crate) fn of_image(name: &str) -> Result<Self, String> {
        if is_plain(name) {
            return Ok(Self(Kind::Image(name.as_bytes().into())));
        }
        check(name)?;
        // Validate it alone first, so that an extra parenthesis cannot close the group that is added.
        compile(name)?;
        compile(&format!("^{name}{TAG_AND_DIGEST}")).map(|regex| Self(Kind::Regex(regex)))
    }

    /// Reads an expression that has to match all of a text.
    pub(crate) fn of_whole(text: &str) -> Result<Self, String> {
        if is_plain(text) && !text.contains('.') {
            return Ok(Self(Kind::Literal(text.as_bytes().into())));
        }
        check(text)?;
        compile(text)?;
        compile(&format!("^(?:{text})$")).map(|regex| Self(Kind::Regex(regex)))
    }

    /// Reads an expression that may match anywhere in a text.
    pub(crate) fn of_part(text: &str) -> Result<Self, String> {
        check(text)?;
        compile(text).map(|regex| Self(Kind::Regex(regex)))
    }

    /// Returns the name of an image, if dots are its only special characters.
    pub(crate) fn plain(&self) -> Option<&[u8]> {
        match &self.0 {
            Kind::Image(name) => Some(name),
            Kind::Literal(_) | Kind::Regex(_) => None,
        }
    }

    /// Whether an expression for a whole text spells out one name.
    pub(crate) fn is_name(&self) -> bool {
        match &self.0 {
            Kind::Image(_) | Kind::Literal(_) => true,
            Kind::Regex(regex) => {
                let text = regex
                    .as_str()
                    .strip_prefix("^(?:")
                    .and_then(|text| text.strip_suffix(")$"));
                text.is_some_and(|text| is_plain(&text.replace(r"\.", ".")))
            }
        }
    }

    pub(crate) fn is_match(&self, text: &str) -> bool {
        match &self.0 {
            Kind::Image(name) => is_image(name, text.as_bytes()),
            Kind::Literal(literal) => **literal == *text.as_bytes(),
            Kind::Regex(regex) => regex.is_match(text.as_bytes()),
        }
    }
}

/// Says whether every byte of a name stands for one byte: itself, or any but a line break where it is a dot.
fn is_plain(name: &str) -> bool {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"./_-:@".contains(&byte);
    name.bytes().all(is_plain)
}

/// Says whether a text is an image of a plain name, as [`TAG_AND_DIGEST`] has it.
fn is_image(name: &[u8], text: &[u8]) -> bool {
    let Some((start, rest)) = text.split_at_checked(name.len()) else {
        return false;
    };
    let valid_for = |(name, byte): (&u8, &u8)| name == byte || (*name == b'.' && *byte != b'\n');
    if !name.iter().zip(start).all(valid_for) {
        return false;
    }
    let rest = rest.strip_prefix(b":").map_or(rest, without_word);
    let rest = rest.strip_prefix(b"@sha256:").map_or(rest, without_word);
    rest.is_empty()
}

/// Strips the characters of a tag or digest.
fn without_word(text: &[u8]) -> &[u8] {
    let is_part = |byte: &u8| byte.is_ascii_alphanumeric() || b"_.{}-".contains(byte);
    let end = text.iter().position(|byte| !is_part(byte));
    &text[end.unwrap_or(text.len())..]
}

fn compile(pattern: &str) -> Result<Regex, String> {
    // Classes are those of ASCII in Go.
    let built = RegexBuilder::new(pattern).unicode(false).build();
    built.map_err(|error| {
        let text = error.to_string();
        let last = text.lines().last().unwrap_or_default();
        last.trim_start_matches("error: ").to_owned()
    })
}

/// Refuses what the dialects read differently, or one of them not at all.
fn check(pattern: &str) -> Result<(), String> {
    let bytes = pattern.as_bytes();
    let mut in_class = false;
    let mut repeated = 0;
    let mut at = 0;
    while let Some(byte) = bytes.get(at) {
        let next = bytes.get(at + 1).copied();
        let repeats = !in_class && matches!(byte, b'*' | b'+' | b'?' | b'}');
        match (byte, next) {
            (b'\\', Some(escaped)) => {
                let known = b"dDwWsSbBnrtfv".contains(&escaped) || escaped.is_ascii_punctuation();
                if !known || matches!(escaped, b'<' | b'>') {
                    return Err("it has an unsupported escape sequence".to_owned());
                }
                at += 1;
            }
            (b'[', _) if in_class => {
                return Err("it has a bracket inside of brackets".to_owned());
            }
            (b'[', _) => {
                in_class = true;
                // A bracket in the first place stands for itself.
                let negated = usize::from(next == Some(b'^'));
                at += negated;
                at += usize::from(bytes.get(at + 1) == Some(&b']'));
            }
            (b']', _) => in_class = false,
            (b'&' | b'-' | b'~', Some(next)) if in_class && *byte == next => {
                return Err("it has an operator inside of brackets".to_owned());
            }
            (b'(', Some(b'?')) if !in_class && bytes.get(at + 2) != Some(&b':') => {
                return Err("it has a group with options".to_owned());
            }
            (b'(', Some(b'?')) if !in_class => at += 2,
            _ => {}
        }
        repeated = if repeats { repeated + 1 } else { 0 };
        if repeated > 2 || (repeated == 2 && *byte != b'?') {
            return Err("it repeats a repetition".to_owned());
        }
        at += 1;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_plain_name_matches_what_its_expression_does() {
        let names = ["a", "a.b/c", "host:5000/a", "a@b", "", ".", "a-b_c"];
        let ends = [
            "",
            ":",
            ":1",
            ":1.2-{x}",
            "@sha256:",
            "@sha256:ab",
            ":1@sha256:ab",
            "@sha256:ab:1",
            ":1:2",
            "/x",
            " ",
            ":\n",
            "\n",
            ":1\n",
            ":é",
            "@sha512:ab",
        ];
        for name in names {
            let expression = compile(&format!("^{name}{TAG_AND_DIGEST}")).unwrap();
            let plain = Expression::of_image(name).unwrap();
            assert!(matches!(plain.0, Kind::Image(_)), "{name}");
            for other in names.iter().chain(&["axb/c", "a\nb/c", "aéb/c", "xa"]) {
                for end in ends {
                    let text = format!("{other}{end}");
                    let matches = expression.is_match(text.as_bytes());
                    assert_eq!(plain.is_match(&text), matches, "{name:?} {text:?}");
                }
            }
        }
        assert!(matches!(
            Expression::of_image("a*").unwrap().0,
            Kind::Regex(_)
        ));
    }
}
