//! Change authors and their conversion to Git commit signatures.

use serde::{Deserialize, Serialize};

use crate::user_info::{AccessDetails, Groups, UserRole};

/// The author of a change. The three cases are explicit, never encoded as an empty name.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Author {
    /// Attribution was not attempted: the operator is the author.
    Operator,
    /// The person or service account that made the change.
    Actor(Identity),
    /// Attribution was attempted and found no author.
    Unresolved,
}

/// A Kubernetes user as the audit event names it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Identity {
    /// The username, such as `alice` or `system:serviceaccount:flux-system:kustomize-controller`.
    pub username: String,
    /// The display name from the identity provider.
    pub display_name: Option<String>,
    /// The email from the identity provider.
    pub email: Option<String>,
    /// The authenticated user, when the request impersonated this one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub impersonated_by: Option<String>,
    /// Whether the administrator's mapping gave the name or the email.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_mapped: bool,
    /// Empty in the records of earlier releases.
    #[serde(default, skip_serializing_if = "Groups::is_empty")]
    pub groups: Groups,
    #[serde(default, skip_serializing_if = "AccessDetails::is_empty")]
    pub access_details: AccessDetails,
    /// Set if the administrator has named the user as a program.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub role: Option<UserRole>,
}

/// A name and an email that are legal in a commit header.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Signature {
    /// The name: no `<`, `>` or control character, 1 to 256 characters.
    pub name: String,
    /// The email, cleaned in the same way; may be empty.
    pub email: String,
}

/// The group of an applier that runs with an administrator's certificate.
pub(crate) const MASTERS: &str = "system:masters";
/// The author name used when attribution finds no author.
const UNRESOLVED_NAME: &str = "unknown (attribution unresolved)";
/// The author email used when attribution finds no author.
const UNRESOLVED_USER: &str = "attribution-unresolved";
const UNRESOLVED_DOMAIN: &str = "gitops-reverser.invalid";
/// The domain of an email that is derived from a username.
const DERIVED_DOMAIN: &str = "noreply.cluster.local";
/// The longest name or email, in characters.
const MAX_CHARS: usize = 256;

impl Signature {
    /// Builds a signature that is valid in a commit header: removes `<`, `>` and control characters, trims as Git does,
    /// and truncates to 256 characters. An empty name becomes `unknown`.
    pub fn cleaned(name: &str, email: &str) -> Self {
        let name = clean(name);
        let name = if name.is_empty() {
            "unknown".to_owned()
        } else {
            name
        };
        Self {
            name,
            email: clean(email),
        }
    }
}

impl Default for Signature {
    /// Returns the operator's built-in identity.
    fn default() -> Self {
        Self {
            name: "GitOps Reverser".to_owned(),
            email: "noreply@configbutler.ai".to_owned(),
        }
    }
}

impl Author {
    /// Returns the author line of a commit whose committer is `committer`.
    pub fn signature(&self, committer: &Signature) -> Signature {
        self.signature_in(committer, None)
    }

    /// The same, with the domain for an author whose email is not known.
    pub fn signature_in(&self, committer: &Signature, domain: Option<&str>) -> Signature {
        match self {
            Self::Operator => committer.clone(),
            Self::Unresolved => {
                let email = format!("{UNRESOLVED_USER}@{}", domain.unwrap_or(UNRESOLVED_DOMAIN));
                Signature::cleaned(UNRESOLVED_NAME, &email)
            }
            Self::Actor(identity) => {
                Signature::cleaned(&identity.shown_name(), &identity.shown_email(domain))
            }
        }
    }

    /// Returns the author for a record that no access review needs.
    #[must_use]
    pub fn without_access_details(&self) -> Self {
        let mut author = self.clone();
        if let Self::Actor(identity) = &mut author {
            identity.access_details = AccessDetails::default();
        }
        author
    }

    /// Returns what the administrator has said it is.
    pub fn role(&self) -> Option<UserRole> {
        match self {
            Self::Actor(identity) => identity.role,
            Self::Operator | Self::Unresolved => None,
        }
    }

    /// Returns the commit message with trailers for a mapped author's username, and for an impersonator.
    pub fn with_trailer(&self, message: &str) -> String {
        let mut trailers = Vec::new();
        if let Self::Actor(identity) = self {
            if identity.is_mapped {
                trailers.push(format!(
                    "Kubernetes-user: {}",
                    identity.printable_username()
                ));
            }
            if let Some(impersonator) = &identity.impersonated_by {
                trailers.push(format!("Impersonated-by: {}", clean(impersonator)));
            }
        }
        if trailers.is_empty() {
            return message.to_owned();
        }
        let message = message.trim_end();
        // Git reads trailers from the last paragraph only, so an existing block is extended.
        let gap = if trailers_start(message).is_some() {
            "\n"
        } else {
            "\n\n"
        };
        format!("{message}{gap}{}\n", trailers.join("\n"))
    }

    /// Returns whether the author is known, and is no service account, system user or named program.
    pub fn is_person(&self) -> bool {
        matches!(self, Self::Actor(identity) if identity.role.is_none() && !identity.username.starts_with("system:"))
    }

    /// Returns whether the author has an administrator's certificate, with which an applier may run too.
    pub fn is_master(&self) -> bool {
        matches!(self, Self::Actor(identity) if identity.groups.names().iter().any(|group| group == MASTERS))
    }

    /// Returns the value of the `author_kind` metric label.
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Operator => "committer",
            Self::Unresolved => "unresolved",
            Self::Actor(identity) if identity.username.starts_with("system:serviceaccount:") => {
                "serviceaccount"
            }
            Self::Actor(_) => "user",
        }
    }
}

/// Returns where the blank line before the trailers of a commit message starts, if it has any.
pub fn trailers_start(message: &str) -> Option<usize> {
    let is_trailer = |line: &str| {
        let token = line.split_once(": ").map_or("", |(token, _)| token);
        !token.is_empty() && token.chars().all(|c| c.is_ascii_alphanumeric() || c == '-')
    };
    let (body, last) = message.trim_end().rsplit_once("\n\n")?;
    last.lines().all(is_trailer).then_some(body.len())
}

impl Identity {
    /// Returns a user without OIDC claims who was not impersonated.
    pub fn named(username: impl Into<String>) -> Self {
        Self {
            username: username.into(),
            display_name: None,
            email: None,
            impersonated_by: None,
            is_mapped: false,
            groups: Groups::default(),
            access_details: AccessDetails::default(),
            role: None,
        }
    }

    /// Compares usernames, and also names and emails where the mapping may tell the users of one username apart.
    pub fn is_same_user(&self, other: &Self) -> bool {
        let shows_same = self.display_name == other.display_name && self.email == other.email;
        self.username == other.username && (shows_same || !self.is_mapped || !other.is_mapped)
    }

    /// Returns whether a commit would show this text as an author's email.
    pub fn is_usable_email(text: &str) -> bool {
        is_address(text)
    }

    /// Returns the username on one line, for commit messages.
    pub fn printable_username(&self) -> String {
        self.username.replace(breaks_a_line, "")
    }

    fn shown_name(&self) -> String {
        let illegal = |c: char| breaks_a_line(c) || c == '<' || c == '>';
        let display = self.display_name.as_deref().map(str::trim);
        match display.filter(|name| !name.is_empty() && !name.contains(illegal)) {
            Some(name) => name.to_owned(),
            None => self.username.clone(),
        }
    }

    fn shown_email(&self, domain: Option<&str>) -> String {
        if let Some(email) = self
            .email
            .as_deref()
            .map(str::trim)
            .filter(|email| is_address(email))
        {
            return email.to_owned();
        }
        if is_address(&self.username) {
            return self.username.clone();
        }
        // A rule may have found a login where the username is an identifier.
        let login = self.display_name.as_deref().filter(|_| self.is_mapped);
        let of_login = login
            .zip(domain)
            .map(|(login, domain)| format!("{login}@{domain}"));
        if let Some(email) = of_login.filter(|it| is_address(it)) {
            return email;
        }

        let local: String = self
            .username
            .to_lowercase()
            .chars()
            .filter(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || *c == '.' || *c == '-')
            .collect();
        let local = if local.is_empty() {
            "unknown-user".to_owned()
        } else {
            local
        };
        format!("{local}@{}", domain.unwrap_or(DERIVED_DOMAIN))
    }
}

/// Recognises a plain address: `local@domain.tld` without quoting or comments.
fn is_address(text: &str) -> bool {
    let Some((local, domain)) = text.split_once('@') else {
        return false;
    };
    let Some((host, top)) = domain.rsplit_once('.') else {
        return false;
    };
    let local_ok = |c: char| c.is_ascii_alphanumeric() || "._%+-".contains(c);
    let host_ok = |c: char| c.is_ascii_alphanumeric() || ".-".contains(c);
    !local.is_empty()
        && local.chars().all(local_ok)
        && !host.is_empty()
        && host.chars().all(host_ok)
        && top.len() >= 2
        && top.chars().all(|c| c.is_ascii_alphabetic())
}

/// Recognises control characters, Unicode line separators, and marks that reorder how a line is displayed.
fn breaks_a_line(c: char) -> bool {
    c.is_control()
        || matches!(c, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// Strips what Git would strip or refuse in a name.
fn clean(text: &str) -> String {
    let kept: String = text
        .chars()
        .filter(|c| !breaks_a_line(*c) && *c != '<' && *c != '>')
        .collect();
    let at_ends = |c: char| c.is_whitespace() || ".,:;\"\\'".contains(c);
    let cut: String = kept.trim_matches(at_ends).chars().take(MAX_CHARS).collect();
    cut.trim_end_matches(at_ends).to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn actor(username: &str, display_name: Option<&str>, email: Option<&str>) -> Signature {
        Author::Actor(Identity {
            username: username.to_owned(),
            display_name: display_name.map(str::to_owned),
            email: email.map(str::to_owned),
            impersonated_by: None,
            is_mapped: false,
            ..Identity::named("")
        })
        .signature(&Signature::default())
    }

    #[test]
    fn the_author_comes_from_identity_claims_and_falls_back_to_the_username() {
        let full = actor("alice", Some("Alice Smith"), Some("alice@example.com"));
        assert_eq!(
            (full.name.as_str(), full.email.as_str()),
            ("Alice Smith", "alice@example.com")
        );
        let bad_claims = actor("alice", Some("Al<ice"), Some("not an address"));
        assert_eq!(
            (bad_claims.name.as_str(), bad_claims.email.as_str()),
            ("alice", "alice@noreply.cluster.local")
        );
        let account = actor(
            "system:serviceaccount:flux-system:kustomize-controller",
            None,
            None,
        );
        assert_eq!(
            account.email,
            "systemserviceaccountflux-systemkustomize-controller@noreply.cluster.local"
        );
        assert_eq!(
            actor("bob@example.com", None, None).email,
            "bob@example.com"
        );
    }

    #[test]
    fn no_name_can_break_the_commit_header() {
        let evil = actor("mallory> 0 +0000\ncommitter x <y", None, None);
        assert!(!evil.name.contains(['<', '>', '\n']), "{evil:?}");
        assert_eq!(Signature::cleaned(" .,:;\"' ", "").name, "unknown");
        assert_eq!(
            Signature::cleaned(&"x".repeat(999), "e@x.io").name.len(),
            256
        );
    }

    #[test]
    fn any_string_is_sanitized_to_a_valid_git_name_and_email() {
        let long = "é".repeat(300);
        for (name, email, expected) in [
            ("Alice <root>", "<a@b.io>", ("Alice root", "a@b.io")),
            ("a\nb\r\tc\u{7f}\u{85}d", "a\0b@c.io", ("abcd", "ab@c.io")),
            ("", "", ("unknown", "")),
            ("<>\n", "\n", ("unknown", "")),
            (
                " 'Zoë' 山田. ",
                " zoë@例え.jp ",
                ("Zoë' 山田", "zoë@例え.jp"),
            ),
            (&long, &long, (&long[..512], &long[..512])),
        ] {
            let cleaned = Signature::cleaned(name, email);
            assert_eq!((cleaned.name.as_str(), cleaned.email.as_str()), expected);
            let again = Signature::cleaned(&cleaned.name, &cleaned.email);
            assert_eq!(again, cleaned, "cleaning once is enough");
        }
    }

    #[test]
    fn any_username_yields_a_valid_author_with_an_email() {
        for username in [
            "<>",
            "\n",
            "Zoë",
            "a b",
            "x@y.io\ncommitter z",
            "\u{1b}[31m",
        ] {
            let who = actor(username, Some(username), Some(username));
            let illegal = |c: char| c.is_control() || c == '<' || c == '>';
            assert!(
                !who.name.is_empty() && !who.name.contains(illegal),
                "{who:?}"
            );
            assert!(
                !who.email.is_empty() && !who.email.contains(illegal),
                "{who:?}"
            );
            assert!(who.email.is_ascii(), "{who:?}");
        }
    }

    #[test]
    fn the_impersonator_is_one_trailer_line_whatever_the_name() {
        let author = Author::Actor(Identity {
            impersonated_by: Some("root\nSigned-off-by: \u{202e}Boss".to_owned()),
            ..Identity::named("ann")
        });
        let trailer = "Impersonated-by: rootSigned-off-by: Boss\n";
        let with = |message| author.with_trailer(message);
        assert_eq!(with("fix: a\n"), format!("fix: a\n\n{trailer}"));
        assert_eq!(with("a\n\nRef: 1"), format!("a\n\nRef: 1\n{trailer}"));
        assert_eq!(Author::Unresolved.with_trailer("a"), "a");
        assert_eq!(Identity::named("a\nb: c").printable_username(), "ab: c");
    }

    #[test]
    fn the_mapping_tells_the_users_of_one_username_apart() {
        let session = |name: &str| Identity {
            display_name: Some(name.to_owned()),
            is_mapped: true,
            ..Identity::named("admin")
        };
        assert!(!session("ann").is_same_user(&session("ben")));
        assert!(session("ann").is_same_user(&session("ann")));
        assert!(session("ann").is_same_user(&Identity::named("admin")));
    }

    #[test]
    fn groups_are_stored_and_do_not_make_another_author() {
        let member = Identity {
            groups: Groups::from_iter(["developers".to_owned()]),
            ..Identity::named("ann")
        };
        let [stored, earlier] = [&member, &Identity::named("ann")].map(|user| {
            serde_json::from_value::<Identity>(serde_json::to_value(user).unwrap()).unwrap()
        });
        assert_eq!(stored.groups.names(), ["developers"]);
        assert!(earlier.groups.is_empty());
        assert_eq!(stored, earlier);
    }

    #[test]
    fn operator_and_unresolved_authors_have_different_signatures() {
        let committer = Signature::default();
        assert_eq!(Author::Operator.signature(&committer), committer);
        assert_eq!(
            Author::Unresolved.signature(&committer).name,
            UNRESOLVED_NAME
        );
        assert_eq!(
            Author::Unresolved.signature(&committer).email,
            "attribution-unresolved@gitops-reverser.invalid"
        );
    }
}
