//! The lexer, which follows the rules of Go's `text/template`.

use super::OffsetError;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Token {
    /// Text between actions, with trim markers applied.
    Text(String),
    /// `{{`
    Open,
    /// `}}`
    Close,
    /// Space inside an action; it separates operands.
    Space,
    /// `.`
    Dot,
    /// `.Name`
    Field(String),
    /// `$name`, without the sign; `$` alone is the empty name.
    Variable(String),
    /// A keyword, function name or boolean.
    Word(String),
    /// A string literal, unquoted.
    Quoted(String),
    /// An integer literal.
    Integer(i64),
    /// `|`
    Pipe,
    /// `:=`
    Declare,
    /// `=`
    Assign,
    /// `,`
    Comma,
    /// `(`
    LeftParen,
    /// `)`
    RightParen,
}

/// A token and its byte offset.
pub(super) type Placed = (Token, usize);

/// Splits the source into tokens.
pub(super) fn tokens(source: &str) -> Result<Vec<Placed>, OffsetError> {
    let mut lexer = Lexer {
        source,
        at: 0,
        tokens: Vec::new(),
    };
    lexer.template()?;
    Ok(lexer.tokens)
}

struct Lexer<'a> {
    source: &'a str,
    at: usize,
    tokens: Vec<Placed>,
}

/// The closing delimiter of an action, and whether it has a trim marker.
struct End {
    length: usize,
    trims: bool,
}

fn is_space(c: char) -> bool {
    matches!(c, ' ' | '\t' | '\r' | '\n')
}

fn is_name(c: char) -> bool {
    c.is_ascii_alphanumeric() || c == '_'
}

impl<'a> Lexer<'a> {
    fn rest(&self) -> &'a str {
        &self.source[self.at..]
    }

    fn peek(&self) -> Option<char> {
        self.rest().chars().next()
    }

    fn push(&mut self, token: Token, from: usize) {
        self.tokens.push((token, from));
    }

    fn template(&mut self) -> Result<(), OffsetError> {
        let mut trim_start = false;
        loop {
            let from = self.at;
            let opening = self.rest().find("{{");
            let text = &self.rest()[..opening.unwrap_or(self.rest().len())];
            let trims = opening.is_some_and(|open| marks_left(&self.rest()[open + 2..]));
            let mut kept = text;
            if trim_start {
                kept = kept.trim_start_matches(is_space);
            }
            if trims {
                kept = kept.trim_end_matches(is_space);
            }
            if !kept.is_empty() {
                self.push(Token::Text(kept.to_owned()), from);
            }
            self.at += text.len();
            if opening.is_none() {
                return Ok(());
            }
            trim_start = self.action(trims)?;
        }
    }

    /// Scans one action including its braces, and returns whether it trims the following text.
    fn action(&mut self, trims_before: bool) -> Result<bool, OffsetError> {
        let from = self.at;
        self.at += if trims_before { 4 } else { 2 };
        if self.rest().starts_with("/*") {
            return self.comment(from);
        }
        self.push(Token::Open, from);
        let mut depth = 0_usize;
        loop {
            if let Some(end) = self.end() {
                if depth > 0 {
                    return Err(OffsetError::new(self.at, "a parenthesis is not closed"));
                }
                self.push(Token::Close, self.at);
                self.at += end.length;
                return Ok(end.trims);
            }
            let Some(next) = self.peek() else {
                return Err(OffsetError::new(from, "the action is not closed by }}"));
            };
            match next {
                '(' => depth += 1,
                ')' if depth == 0 => {
                    return Err(OffsetError::new(self.at, "unexpected closing parenthesis"));
                }
                ')' => depth -= 1,
                _ => {}
            }
            self.inside(next, from)?;
        }
    }

    fn comment(&mut self, from: usize) -> Result<bool, OffsetError> {
        let open = || OffsetError::new(from, "the comment is not closed by */ right before }}");
        let end = self.rest()[2..].find("*/").ok_or_else(open)?;
        self.at += 2 + end + 2;
        let end = self.end().ok_or_else(open)?;
        self.at += end.length;
        Ok(end.trims)
    }

    /// Returns the closing delimiter at this position, if there is one.
    fn end(&self) -> Option<End> {
        let rest = self.rest();
        if rest.starts_with("}}") {
            return Some(End {
                length: 2,
                trims: false,
            });
        }
        let marked = rest.strip_prefix(is_space)?.strip_prefix("-}}").is_some();
        marked.then_some(End {
            length: 4,
            trims: true,
        })
    }

    fn inside(&mut self, next: char, action: usize) -> Result<(), OffsetError> {
        let from = self.at;
        let single = |token| (token, 1);
        let (token, length) = match next {
            _ if is_space(next) => (Token::Space, self.space()),
            '|' => single(Token::Pipe),
            ',' => single(Token::Comma),
            '(' => single(Token::LeftParen),
            ')' => single(Token::RightParen),
            '=' => single(Token::Assign),
            ':' if self.rest().starts_with(":=") => (Token::Declare, 2),
            '"' => self.quoted()?,
            '`' => self.raw()?,
            '\'' => {
                return Err(OffsetError::new(
                    from,
                    "character constants are not supported",
                ));
            }
            '.' => self.dot()?,
            '$' => {
                let name = self.name(1);
                (Token::Variable(name.to_owned()), 1 + name.len())
            }
            '-' | '+' | '0'..='9' => self.number()?,
            _ if is_name(next) => {
                let name = self.name(0);
                (Token::Word(name.to_owned()), name.len())
            }
            '\0'..='\x7f' => {
                let problem = format!("unexpected {next:?} inside an action");
                return Err(OffsetError::new(from, problem));
            }
            _ => {
                let problem = "names inside an action may contain only ASCII letters and digits";
                return Err(OffsetError::new(from, problem));
            }
        };
        let named = matches!(
            token,
            Token::Field(_) | Token::Variable(_) | Token::Word(_) | Token::Integer(_)
        );
        self.push(token, from);
        self.at += length;
        if named && !self.at_terminator() {
            return Err(match self.peek() {
                None => OffsetError::new(action, "the action is not closed by }}"),
                Some(c) => OffsetError::new(self.at, format!("unexpected character {c:?}")),
            });
        }
        Ok(())
    }

    /// Returns the length of the whitespace. Its last character may belong to a trim marker.
    fn space(&self) -> usize {
        let rest = self.rest();
        let length = rest.len() - rest.trim_start_matches(is_space).len();
        if rest[length..].starts_with("-}}") && length > 1 {
            length - 1
        } else {
            length
        }
    }

    fn at_terminator(&self) -> bool {
        let rest = self.rest();
        rest.starts_with("}}")
            || rest.starts_with(|c| is_space(c) || matches!(c, '.' | ',' | '|' | ':' | ')' | '('))
    }

    fn name(&self, skip: usize) -> &'a str {
        let rest = &self.rest()[skip..];
        let end = rest.find(|c| !is_name(c)).unwrap_or(rest.len());
        &rest[..end]
    }

    fn dot(&self) -> Result<(Token, usize), OffsetError> {
        let name = self.name(1);
        if name.starts_with(|c: char| c.is_ascii_digit()) {
            return Err(OffsetError::new(
                self.at,
                "numbers with a fraction are not supported",
            ));
        }
        Ok(match name {
            "" => (Token::Dot, 1),
            name => (Token::Field(name.to_owned()), 1 + name.len()),
        })
    }

    fn number(&self) -> Result<(Token, usize), OffsetError> {
        let rest = self.rest();
        let is_part = |c: char| is_name(c) || matches!(c, '.' | '+' | '-');
        let end = rest.find(|c| !is_part(c)).unwrap_or(rest.len());
        let text = &rest[..end];
        let digits = text.strip_prefix('-').unwrap_or(text);
        let plain = digits == "0" || (!digits.starts_with('0') && !digits.is_empty());
        let plain = plain && digits.bytes().all(|byte| byte.is_ascii_digit());
        let value = plain.then(|| text.parse().ok()).flatten();
        match value {
            Some(value) => Ok((Token::Integer(value), text.len())),
            None => Err(OffsetError::new(
                self.at,
                format!("unsupported number {text:?}: only decimal integers are supported"),
            )),
        }
    }

    fn quoted(&self) -> Result<(Token, usize), OffsetError> {
        let open = || OffsetError::new(self.at, "unterminated quoted string");
        let mut text = String::new();
        let mut characters = self.rest().char_indices().skip(1);
        while let Some((offset, c)) = characters.next() {
            match c {
                '"' => return Ok((Token::Quoted(text), offset + 1)),
                '\n' => return Err(open()),
                '\\' => {
                    let (_, escaped) = characters.next().ok_or_else(open)?;
                    text.push(self.escape(escaped, offset, &mut characters)?);
                }
                _ => text.push(c),
            }
        }
        Err(open())
    }

    fn escape(
        &self,
        escaped: char,
        offset: usize,
        characters: &mut impl Iterator<Item = (usize, char)>,
    ) -> Result<char, OffsetError> {
        let digits = match escaped {
            'u' => 4,
            'U' => 8,
            _ => 0,
        };
        let unknown = || {
            let problem = format!("the escape \\{escaped} is not supported in a quoted string");
            OffsetError::new(self.at + offset, problem)
        };
        let code: String = characters.take(digits).map(|(_, digit)| digit).collect();
        let is_hex = code.len() == digits && code.bytes().all(|byte| byte.is_ascii_hexdigit());
        match escaped {
            'a' => Ok('\x07'),
            'b' => Ok('\x08'),
            'f' => Ok('\x0c'),
            'n' => Ok('\n'),
            'r' => Ok('\r'),
            't' => Ok('\t'),
            'v' => Ok('\x0b'),
            '\\' | '"' => Ok(escaped),
            'u' | 'U' if is_hex => u32::from_str_radix(&code, 16)
                .ok()
                .and_then(char::from_u32)
                .ok_or_else(unknown),
            _ => Err(unknown()),
        }
    }

    fn raw(&self) -> Result<(Token, usize), OffsetError> {
        let rest = &self.rest()[1..];
        let end = rest
            .find('`')
            .ok_or_else(|| OffsetError::new(self.at, "the raw string is not closed by `"))?;
        Ok((Token::Quoted(rest[..end].replace('\r', "")), end + 2))
    }
}

/// Returns whether a trim marker follows the opening braces.
fn marks_left(rest: &str) -> bool {
    rest.strip_prefix('-')
        .is_some_and(|rest| rest.starts_with(is_space))
}
