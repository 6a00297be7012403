//! Label selectors in Kubernetes' string syntax.

use std::collections::BTreeMap;
use std::iter::Peekable;
use std::str::Chars;

/// A parsed label selector: all requirements must hold. Empty selects everything.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct LabelSelector(pub Vec<LabelRequirement>);

/// One requirement on a label.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct LabelRequirement {
    /// The label's key.
    pub key: String,
    /// The condition on the label.
    pub operator: LabelOperator,
}

/// The operator of a label requirement.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum LabelOperator {
    /// The label is there and has one of these values.
    In(Vec<String>),
    /// The label is absent or has none of these values.
    NotIn(Vec<String>),
    /// The label is there.
    Exists,
    /// The label is absent.
    DoesNotExist,
    /// The label is a whole number above this one.
    GreaterThan(i64),
    /// The label is a whole number below this one.
    LessThan(i64),
}

impl LabelSelector {
    /// Parses `=`, `==`, `!=`, `in`, `notin`, `<`, `>`, `key` and `!key`. An error never quotes the input.
    pub fn parse(text: &str) -> Result<Self, &'static str> {
        let mut tokens = Tokens(text.chars().peekable());
        let mut requirements = Vec::new();
        if tokens.peek_kind() == Kind::End {
            return Ok(Self::default());
        }
        loop {
            requirements.push(requirement(&mut tokens)?);
            match tokens.next() {
                Token::End => return Ok(Self(requirements)),
                Token::Sign(',') => {}
                Token::Sign(_) | Token::Word(_) => return Err("a comma is missing"),
            }
        }
    }

    /// Returns whether an object with these labels is selected.
    pub fn matches(&self, labels: &BTreeMap<String, String>) -> bool {
        self.matches_with(|key| labels.get(key))
    }

    /// Like [`Self::matches`], with a function that looks up a label.
    pub fn matches_with<V: AsRef<str>>(&self, label: impl Fn(&str) -> Option<V>) -> bool {
        self.0.iter().all(|requirement| {
            let value = label(&requirement.key);
            let value = value.as_ref().map(V::as_ref);
            let is_in = |values: &[String]| values.iter().any(|it| Some(it.as_str()) == value);
            let number = || value?.parse::<i64>().ok();
            match &requirement.operator {
                LabelOperator::In(values) => is_in(values),
                LabelOperator::NotIn(values) => !is_in(values),
                LabelOperator::Exists => value.is_some(),
                LabelOperator::DoesNotExist => value.is_none(),
                LabelOperator::GreaterThan(bound) => number().is_some_and(|it| it > *bound),
                LabelOperator::LessThan(bound) => number().is_some_and(|it| it < *bound),
            }
        })
    }
}

fn requirement(tokens: &mut Tokens<'_>) -> Result<LabelRequirement, &'static str> {
    match tokens.next() {
        Token::Sign('!') => Ok(LabelRequirement {
            key: key(tokens.next())?,
            operator: LabelOperator::DoesNotExist,
        }),
        first => {
            let key = key(first)?;
            let operator = operator(tokens)?;
            Ok(LabelRequirement { key, operator })
        }
    }
}

fn key(token: Token) -> Result<String, &'static str> {
    match token {
        Token::Word(key) if is_label_key(&key) => Ok(key),
        Token::Word(_) => Err("a key is not a valid label key"),
        Token::Sign(_) | Token::End => Err("a key is missing"),
    }
}

fn operator(tokens: &mut Tokens<'_>) -> Result<LabelOperator, &'static str> {
    match tokens.peek_kind() {
        Kind::End | Kind::Sign(',') => return Ok(LabelOperator::Exists),
        Kind::Sign(_) | Kind::Word => {}
    }
    match tokens.next() {
        Token::Sign('=') => {
            tokens.skip('=');
            Ok(LabelOperator::In(vec![value(tokens)?]))
        }
        Token::Sign('!') if tokens.skip('=') => Ok(LabelOperator::NotIn(vec![value(tokens)?])),
        Token::Sign('>') => limit(tokens).map(LabelOperator::GreaterThan),
        Token::Sign('<') => limit(tokens).map(LabelOperator::LessThan),
        Token::Word(word) if word == "in" => values(tokens).map(LabelOperator::In),
        Token::Word(word) if word == "notin" => values(tokens).map(LabelOperator::NotIn),
        Token::Word(_) | Token::Sign(_) | Token::End => Err("an operator is not known"),
    }
}

fn limit(tokens: &mut Tokens<'_>) -> Result<i64, &'static str> {
    let value = value(tokens)?;
    value.parse().map_err(|_| "a limit is not a whole number")
}

fn value(tokens: &mut Tokens<'_>) -> Result<String, &'static str> {
    match tokens.peek_kind() {
        Kind::Word => match tokens.next() {
            Token::Word(word) if is_label_value(&word) => Ok(word),
            _ => Err("a value is not a valid label value"),
        },
        Kind::End | Kind::Sign(',' | ')') => Ok(String::new()),
        Kind::Sign(_) => Err("a value is missing"),
    }
}

fn values(tokens: &mut Tokens<'_>) -> Result<Vec<String>, &'static str> {
    if tokens.next() != Token::Sign('(') {
        return Err("a parenthesis is missing");
    }
    let mut values = Vec::new();
    loop {
        values.push(value(tokens)?);
        match tokens.next() {
            Token::Sign(')') => return Ok(values),
            Token::Sign(',') => {}
            Token::Sign(_) | Token::Word(_) | Token::End => {
                return Err("a parenthesis is missing");
            }
        }
    }
}

/// Returns whether Kubernetes takes the text as the key of a label.
pub fn is_label_key(key: &str) -> bool {
    let (prefix, name) = match key.split_once('/') {
        Some((prefix, name)) => (Some(prefix), name),
        None => (None, key),
    };
    let prefix_ok = prefix.is_none_or(|prefix| {
        !prefix.is_empty()
            && prefix.len() <= 253
            && prefix.split('.').all(|label| {
                !label.is_empty()
                    && !label.starts_with('-')
                    && !label.ends_with('-')
                    && label
                        .bytes()
                        .all(|b| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'-')
            })
    });
    prefix_ok && !name.is_empty() && is_label_value(name)
}

/// Returns whether Kubernetes takes the text as the value of a label.
pub fn is_label_value(text: &str) -> bool {
    let edge = |c: Option<char>| c.is_none_or(|c| c.is_ascii_alphanumeric());
    text.len() <= 63
        && edge(text.chars().next())
        && edge(text.chars().last())
        && text
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.'))
}

#[derive(Debug, PartialEq, Eq)]
enum Token {
    Word(String),
    Sign(char),
    End,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Word,
    Sign(char),
    End,
}

struct Tokens<'a>(Peekable<Chars<'a>>);

impl Tokens<'_> {
    fn peek_kind(&mut self) -> Kind {
        while self.0.next_if(char::is_ascii_whitespace).is_some() {}
        match self.0.peek() {
            None => Kind::End,
            Some(sign) if is_sign(*sign) => Kind::Sign(*sign),
            Some(_) => Kind::Word,
        }
    }

    fn next(&mut self) -> Token {
        match self.peek_kind() {
            Kind::End => Token::End,
            Kind::Sign(sign) => {
                self.0.next();
                Token::Sign(sign)
            }
            Kind::Word => {
                let mut word = String::new();
                while let Some(c) = self.0.next_if(|c| !is_sign(*c) && !c.is_ascii_whitespace()) {
                    word.push(c);
                }
                Token::Word(word)
            }
        }
    }

    /// Consumes a symbol if it comes next.
    fn skip(&mut self, sign: char) -> bool {
        self.0.next_if_eq(&sign).is_some()
    }
}

fn is_sign(c: char) -> bool {
    matches!(c, '(' | ')' | ',' | '!' | '=' | '<' | '>')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn selectors_select_what_kubernetes_selects() {
        let labels: BTreeMap<String, String> = [("app", "web"), ("tier", "5"), ("empty", "")]
            .into_iter()
            .map(|(key, value)| (key.to_owned(), value.to_owned()))
            .collect();
        for (text, expected) in [
            ("", true),
            ("app", true),
            ("!app", false),
            ("!other", true),
            ("app=web", true),
            ("app == web , tier = 5", true),
            ("app!=web", false),
            ("other != web", true),
            ("app in (x, web)", true),
            ("app notin (x,web)", false),
            ("other notin (x)", true),
            ("tier > 4", true),
            ("tier<5", false),
            ("app>1", false),
            ("empty=", true),
            ("empty in (a,)", true),
            ("example.com/app", false),
        ] {
            let selector = LabelSelector::parse(text).unwrap();
            assert_eq!(selector.matches(&labels), expected, "{text}");
        }
        for text in [
            ",",
            "a,",
            "a b",
            "a in x",
            "a in (x",
            "a=b c",
            "a=-b",
            "a/b/c",
            "a>b",
            "a~b",
            "=b",
            "!",
            "a like (b)",
        ] {
            assert!(LabelSelector::parse(text).is_err(), "{text}");
        }
    }
}
