//! Redacts our credential from server messages, since a hook may print its input.
//!
//! [`text`] hides anything that looks like a credential. This module hides the one that was sent, in
//! every encoding that a server may echo. Messages may be truncated, so substrings are hidden too.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use model::Secret;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use crate::credential::Credential;
use crate::error::RemoteError;
use crate::remote::PushOutcome;
use crate::text::{self, HIDDEN};

/// A shorter password would be found in the middle of words.
const SHORTEST: usize = 4;
/// The minimum length of a substring that is hidden.
const PART: usize = 6;
/// How much of a response body is searched. Less than this is shown.
const MAX_TEXT_BYTES: usize = 8192;
/// The characters that are percent-encoded in a URL.
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'.')
    .remove(b'_')
    .remove(b'~');

/// The strings to redact from server messages.
#[derive(Debug, Clone, Default)]
pub(crate) struct Redactor {
    forms: Vec<Secret<String>>,
}

impl Redactor {
    /// Creates a redactor for the transmitted parts of a credential. A private key has none.
    pub(crate) fn over(credential: &Credential) -> Self {
        let mut forms = Vec::new();
        let mut hide = |secret: &str| {
            let percent = utf8_percent_encode(secret, RESERVED).to_string();
            forms.extend([secret.to_owned(), percent]);
        };
        match credential {
            Credential::Anonymous | Credential::SshKey(_) | Credential::GitHubApp(_) => {}
            Credential::Bearer(token) => hide(token.expose()),
            Credential::Basic { username, password } => {
                hide(password.expose());
                let pair = format!("{username}:{}", password.expose());
                forms.push(STANDARD_NO_PAD.encode(pair));
            }
        }
        forms.retain(|form| form.len() >= SHORTEST);
        Self {
            forms: forms.into_iter().map(Secret::new).collect(),
        }
    }

    /// Creates a redactor for several credentials.
    pub(crate) fn over_all<'a>(credentials: impl Iterator<Item = &'a Credential>) -> Self {
        let forms = credentials.flat_map(|credential| Self::over(credential).forms);
        Self {
            forms: forms.collect(),
        }
    }

    /// Returns a server's text as one short, redacted line.
    pub(crate) fn text(&self, bytes: &[u8]) -> String {
        self.hide(&text::shown(&bytes[..bytes.len().min(MAX_TEXT_BYTES)]))
    }

    /// Redacts the messages in an error.
    pub(crate) fn error(&self, mut error: RemoteError) -> RemoteError {
        if let Some(text) = error.text_of_the_server() {
            *text = self.hide(text);
        }
        error
    }

    /// Redacts the messages in a push outcome.
    pub(crate) fn push(&self, outcome: PushOutcome) -> PushOutcome {
        match outcome {
            PushOutcome::Refused { text } => PushOutcome::Refused {
                text: self.hide(&text),
            },
            PushOutcome::Transient(error) => PushOutcome::Transient(self.error(error)),
            PushOutcome::Failed(error) => PushOutcome::Failed(self.error(error)),
            PushOutcome::Ambiguous { sent, cause } => PushOutcome::Ambiguous {
                sent,
                cause: self.error(cause),
            },
            known @ (PushOutcome::Landed { .. } | PushOutcome::Moved { .. }) => known,
        }
    }

    /// Replaces every encoding of the credential, and every long enough substring of one.
    fn hide(&self, text: &str) -> String {
        let (mut shown, mut rest) = (String::with_capacity(text.len()), text);
        while let Some(next) = rest.chars().next() {
            let forms = self.forms.iter().map(Secret::expose);
            let hidden = forms.map(|form| hidden_at(rest, form)).max().unwrap_or(0);
            if hidden == 0 {
                shown.push(next);
                rest = &rest[next.len_utf8()..];
            } else {
                // Adjacent matches share one placeholder.
                if !shown.ends_with(HIDDEN) {
                    shown.push_str(HIDDEN);
                }
                rest = &rest[hidden..];
            }
        }
        shown
    }
}

/// Returns the length of the match at the start of the text. Hexadecimal digits match in either case.
fn hidden_at(text: &str, form: &str) -> usize {
    let wanted = PART.min(form.len());
    let starts = form.char_indices().map(|(start, _)| &form[start..]);
    let common = |part: &str| {
        let pairs = text.char_indices().zip(part.chars());
        let same = pairs.take_while(|((_, a), b)| a.eq_ignore_ascii_case(b));
        same.last()
            .map_or(0, |((at, last), _)| at + last.len_utf8())
    };
    let longest = starts.map(common).max().unwrap_or(0);
    if longest >= wanted { longest } else { 0 }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn basic(password: &str) -> Redactor {
        Redactor::over(&Credential::Basic {
            username: "bot".to_owned(),
            password: Secret::new(password.to_owned()),
        })
    }

    #[test]
    fn a_credential_echoed_by_the_server_is_redacted() {
        let redactor = basic("s@3/cr+et-7");
        let cases = [
            ("denied for s@3/cr+et-7", "denied for ***"),
            (
                "https://bot:s%403%2Fcr%2Bet-7@git.test/",
                "https://bot:***@git.test/",
            ),
            ("s%403%2fcr%2bet-7, twice", "***, twice"),
            ("got Ym90OnNAMy9jcitldC03 and left", "got *** and left"),
            // The remainder after a prefix was redacted as URL userinfo.
            ("https://***@3/cr+et-7@git.test/", "https://***@git.test/"),
            (
                "cut off in the middle: s@3/cr",
                "cut off in the middle: ***",
            ),
            ("too short to tell: s@3/c", "too short to tell: s@3/c"),
        ];
        for (said, shown) in cases {
            let outcome = redactor.push(PushOutcome::Refused {
                text: said.to_owned(),
            });
            let PushOutcome::Refused { text } = outcome else {
                unreachable!("because the kind of an outcome stays");
            };
            assert_eq!(text, shown);
        }
    }

    #[test]
    fn a_token_is_redacted_and_a_very_short_password_is_not() {
        let token = Redactor::over(&Credential::Bearer(Secret::new("0123abcd".to_owned())));
        let error = token.error(RemoteError::ServerError {
            status: 500,
            words: "no 0123abcd here".to_owned(),
            retry_after: None,
        });
        assert_eq!(
            error.to_string(),
            "the server answered HTTP 500: no *** here"
        );
        assert_eq!(basic("cat").hide("the cat"), "the cat");
        assert_eq!(basic("four").hide("all four"), "all ***");
    }
}
