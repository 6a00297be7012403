//! The administrator's rules that give users a name, an email and a role. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::str::FromStr;

use model::{Identity, UserRole, Usernames};
use regex::Regex;
use serde::Deserialize;

use crate::user::bounded;

/// Rules of which the first that matches a user applies. It is parsed from a JSON list.
#[derive(Debug, Clone, Default)]
pub struct AuthorMapping {
    rules: Vec<Rule<Regex>>,
    appliers: Usernames,
    controllers: Usernames,
}

#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
struct Rule<P> {
    username: P,
    #[serde(default = "BTreeMap::new")]
    extra: BTreeMap<String, P>,
    name: Option<String>,
    email: Option<String>,
}

impl FromStr for AuthorMapping {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let rules: Vec<Rule<String>> =
            serde_json::from_str(text).map_err(|error| error.to_string())?;
        let rules = (1..).zip(rules).map(|(number, rule)| {
            rule.compile()
                .map_err(|error| format!("rule {number}: {error}"))
        });
        Ok(Self {
            rules: rules.collect::<Result<_, _>>()?,
            ..Self::default()
        })
    }
}

impl AuthorMapping {
    pub fn is_empty(&self) -> bool {
        self.rules.is_empty()
    }

    /// Adds the users that are programs, although their names may look like a person's.
    #[must_use]
    pub fn with_roles(self, appliers: Usernames, controllers: Usernames) -> Self {
        Self {
            appliers,
            controllers,
            ..self
        }
    }

    pub fn appliers(&self) -> &Usernames {
        &self.appliers
    }

    /// Returns the author for a `UserInfo` in JSON, unless it has no usable name.
    pub fn identity_of(&self, user_info: &str) -> Option<Identity> {
        crate::user::identity(crate::json::Json(user_info), self)
    }

    /// `extra` returns the user's value for a key. The username stays as it is.
    pub(crate) fn apply(
        &self,
        mut user: Identity,
        extra: &dyn Fn(&str) -> Option<String>,
    ) -> Identity {
        let roles = [
            (&self.appliers, UserRole::Applier),
            (&self.controllers, UserRole::Controller),
        ];
        user.role = roles
            .into_iter()
            .find_map(|(names, role)| names.contains(&user.username).then_some(role));

        let by_rule = self.rules.iter().find_map(|rule| rule.apply(&user, extra));
        by_rule
            .or_else(|| of_identity_center(&user, extra))
            .unwrap_or(user)
    }
}

/// Gives a user of AWS IAM Identity Center the name of her session. Whoever assumes another role can choose that name.
fn of_identity_center(user: &Identity, extra: &dyn Fn(&str) -> Option<String>) -> Option<Identity> {
    let ["arn", _, "sts", "", _, resource] = Vec::from_iter(user.username.splitn(6, ':'))[..]
    else {
        return None;
    };
    let (_, in_username) = resource
        .strip_prefix("assumed-role/AWSReservedSSO_")?
        .split_once('/')?;

    // The username has a dash in place of an `@`.
    let session = extra("sessionName").or_else(|| extra("sessionname"));
    let session = session.unwrap_or_else(|| in_username.to_owned());
    let has_claims = user.display_name.is_some() || user.email.is_some();
    (!has_claims).then(|| Identity {
        email: Some(session.clone()).filter(|it| Identity::is_usable_email(it)),
        display_name: Some(session),
        is_mapped: true,
        ..user.clone()
    })
}

impl Rule<String> {
    fn compile(self) -> Result<Rule<Regex>, String> {
        let Self { name, email, .. } = self;
        let username = whole(&self.username)?;
        let mut extra = BTreeMap::new();
        for (key, pattern) in self.extra {
            extra.insert(key, whole(&pattern)?);
        }
        let mut groups = BTreeSet::new();
        for group in extra
            .values()
            .chain([&username])
            .flat_map(Regex::capture_names)
            .flatten()
        {
            if !groups.insert(group) {
                return Err(format!("two groups are named {group}"));
            }
        }
        for template in name.iter().chain(&email) {
            if expand(template, |group| groups.contains(group).then_some("x")).is_none() {
                return Err(format!(
                    "{template:?} is empty, or has a {{GROUP}} that no (?<GROUP>...) defines"
                ));
            }
        }
        match &email {
            None if name.is_none() => Err("it has neither name nor email".to_owned()),
            Some(text) if !text.contains('{') && !Identity::is_usable_email(text) => {
                Err(format!("{text:?} is not an email address"))
            }
            _ => Ok(Rule {
                username,
                extra,
                name,
                email,
            }),
        }
    }
}

impl Rule<Regex> {
    /// Returns `None` unless every pattern matches and the results are usable.
    fn apply(&self, user: &Identity, extra: &dyn Fn(&str) -> Option<String>) -> Option<Identity> {
        let mut groups = captures(&self.username, &user.username)?;
        for (key, pattern) in &self.extra {
            // Impersonation and authenticating proxies pass keys in headers, which lose their case.
            let value = extra(key).or_else(|| extra(&key.to_lowercase()))?;
            groups.extend(captures(pattern, &value)?);
        }
        let fill = |template: &str| expand(template, |group| groups.get(group).map(String::as_str));
        let mut mapped = Identity {
            is_mapped: true,
            ..user.clone()
        };
        if let Some(name) = &self.name {
            mapped.display_name = Some(fill(name)?);
        }
        if let Some(email) = &self.email {
            mapped.email = Some(fill(email).filter(|it| Identity::is_usable_email(it))?);
        }
        Some(mapped)
    }
}

/// Compiles a pattern for a whole value. It is checked alone first, since `a)|(b` would escape the anchors.
fn whole(pattern: &str) -> Result<Regex, String> {
    let compiled = Regex::new(pattern).and_then(|_| Regex::new(&format!("^(?:{pattern})$")));
    compiled.map_err(|error| {
        let error = error.to_string();
        let cause = error.rsplit("error: ").next().unwrap_or_default();
        format!("{pattern:?} is not a regular expression: {cause}")
    })
}

fn captures<'a>(pattern: &'a Regex, text: &str) -> Option<BTreeMap<&'a str, String>> {
    let found = pattern.captures(text)?;
    let value = |group: &str| found.name(group).map_or("", |it| it.as_str()).to_owned();
    Some(
        pattern
            .capture_names()
            .flatten()
            .map(|group| (group, value(group)))
            .collect(),
    )
}

/// Replaces each `{GROUP}`. Returns `None` for an unknown group, and for a blank or overlong result.
fn expand<'a>(template: &str, value: impl Fn(&str) -> Option<&'a str>) -> Option<String> {
    let mut parts = template.split('{');
    let mut text = parts.next()?.to_owned();
    for part in parts {
        let (group, rest) = part.split_once('}')?;
        text.extend([value(group)?, rest]);
    }
    bounded(text).filter(|text| !text.trim().is_empty())
}

#[cfg(test)]
mod tests {
    use model::{Author, Signature};
    use serde_json::json;

    use super::*;
    use crate::json::Json;

    #[test]
    fn the_first_rule_that_matches_wholly_names_the_author_and_keeps_the_username() {
        let rules = json!([
            {"username": "sso/.+", "extra": {"sessionName": "(?<user>.+)@a\\.org"}, "name": "{user}", "email": "{user}@a.org"},
            {"username": "(?<role>sso|ci)/.+", "name": "Role {role}", "email": "roles@a.org"},
        ]);
        let mapping: AuthorMapping = rules.to_string().parse().unwrap();
        for (username, sessions, expected) in [
            ("sso/jo", vec!["jo@a.org"], Some("jo jo@a.org")),
            (
                "sso/jo",
                vec!["jo@a.org.test"],
                Some("Role sso roles@a.org"),
            ),
            ("sso/jo", vec!["j o@a.org"], Some("Role sso roles@a.org")),
            ("sso/jo", vec![], Some("Role sso roles@a.org")),
            ("ci/jo", vec!["jo@a.org"], Some("Role ci roles@a.org")),
            ("not-sso/jo", vec!["jo@a.org"], None),
        ] {
            let user =
                json!({"username": username, "extra": {"sessionName": sessions}}).to_string();
            let author = Author::Actor(crate::user::identity(Json(&user), &mapping).unwrap());
            let Some(expected) = expected else {
                assert_eq!(author, Author::Actor(Identity::named(username)));
                continue;
            };
            let Signature { name, email } = author.signature(&Signature::default());
            assert_eq!(format!("{name} {email}"), expected);
            assert_eq!(
                author.with_trailer("a"),
                format!("a\n\nKubernetes-user: {username}\n")
            );
        }
    }

    #[test]
    fn only_identity_center_vouches_for_the_name_of_a_session() {
        let own_rule = r#"[{"username": ".*Admin.*", "name": "Admins", "email": "admins@a.org"}]"#;
        let mapping: AuthorMapping = own_rule.parse().unwrap();
        for (role, session, expected) in [
            ("AWSReservedSSO_Dev_1", "jo@a.org", "jo@a.org jo@a.org"),
            ("AWSReservedSSO_Dev_1", "jo", "jo jo@b.org"),
            ("AWSReservedSSO_Admin_1", "jo@a.org", "Admins admins@a.org"),
            (
                "dev",
                "jo@a.org",
                "arn:aws:sts::1:assumed-role/dev/s arnawssts1assumed-roledevs@b.org",
            ),
        ] {
            let user = json!({"username": format!("arn:aws:sts::1:assumed-role/{role}/s"), "extra": {"sessionName": [session]}});
            let author = Author::Actor(mapping.identity_of(&user.to_string()).unwrap());
            let Signature { name, email } =
                author.signature_in(&Signature::default(), Some("b.org"));
            assert_eq!(format!("{name} {email}"), expected);
        }
    }

    #[test]
    fn a_key_also_matches_in_lower_case() {
        let rules = r#"[{"username": "a", "extra": {"sessionName": "jo"}, "name": "Jo"}]"#;
        let mapping: AuthorMapping = rules.parse().unwrap();
        let user = Json(r#"{"username": "a", "extra": {"sessionname": ["jo"]}}"#);
        assert!(crate::user::identity(user, &mapping).unwrap().is_mapped);
    }

    #[test]
    fn a_rule_that_cannot_work_is_refused() {
        for (rule, expected) in [
            (json!({"name": "a"}), "missing field `username`"),
            (
                json!({"username": "a", "mail": "a"}),
                "unknown field `mail`",
            ),
            (json!({"username": "a"}), "rule 1: it has neither"),
            (
                json!({"username": "a)|(b", "name": "a"}),
                "expression: unopened group",
            ),
            (json!({"username": "a", "name": "{b}"}), "{GROUP}"),
            (json!({"username": "a", "email": "a"}), "not an email"),
            (
                json!({"username": "(?<a>.)", "extra": {"k": "(?<a>.)"}}),
                "two groups",
            ),
        ] {
            let error = json!([rule])
                .to_string()
                .parse::<AuthorMapping>()
                .unwrap_err();
            assert!(error.contains(expected), "{error}");
        }
    }
}
