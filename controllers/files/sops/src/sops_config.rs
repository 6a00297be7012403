//! Reads a repository's `.sops.yaml` to choose the recipients of a new document.
//!
//! It does not affect which values are encrypted; that follows from the object's type.

use std::collections::BTreeSet;
use std::str::FromStr as _;

use model::RepoPath;
use regex::Regex;
use serde_json::Value;

use crate::age_keys::{InvalidRecipient, Recipient};
use crate::keys::{AGE, groups, is_age_name, key_names, other_type};
use crate::reader::{Anchors, SyntaxError, read};

/// The name of the configuration file.
pub const CONFIG_NAME: &str = ".sops.yaml";

/// The recipients and MAC mode for a new document.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Creation {
    /// The recipients.
    pub recipients: BTreeSet<Recipient>,
    /// Whether the message authentication code covers encrypted values only.
    pub mac_only_encrypted: bool,
    /// The rule without its pattern, if it has keys that need the `sops` program.
    pub rule_for_sops: Option<Value>,
}

impl Creation {
    /// Returns the default settings for these recipients.
    pub fn for_recipients(recipients: BTreeSet<Recipient>) -> Self {
        Self {
            recipients,
            mac_only_encrypted: false,
            rule_for_sops: None,
        }
    }
}

/// A parsed `.sops.yaml`.
#[derive(Debug, Clone, PartialEq)]
pub struct SopsConfig {
    path: RepoPath,
    rules: Vec<Value>,
    ours: bool,
}

/// An invalid or unsupported `.sops.yaml`.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ConfigError {
    /// The text is not one plain YAML document.
    #[error("{path}: {source}")]
    Syntax {
        /// The path of the configuration file.
        path: RepoPath,
        /// What is wrong.
        source: SyntaxError,
    },
    /// The rules are no list.
    #[error("{path}: creation_rules is not a list")]
    Rules {
        /// The path of the configuration file.
        path: RepoPath,
    },
    /// A field has another form than sops reads.
    #[error("{path}: creation rule {rule}: {field} is not in the format that sops expects")]
    Form {
        /// The path of the configuration file.
        path: RepoPath,
        /// The number of the rule, counted from 1.
        rule: usize,
        /// The field.
        field: &'static str,
    },
    /// The rule has keys that need the `sops` program.
    #[error("{path}: creation rule {rule} encrypts with {keeper}, which needs the sops program")]
    OtherKeeper {
        /// The path of the configuration file.
        path: RepoPath,
        /// The number of the rule, counted from 1.
        rule: usize,
        /// The name of the key provider.
        keeper: &'static str,
    },
    /// A recipient of the rule cannot be used.
    #[error("{path}: creation rule {rule}: {source}")]
    Recipient {
        /// The path of the configuration file.
        path: RepoPath,
        /// The number of the rule, counted from 1.
        rule: usize,
        /// What is wrong.
        source: InvalidRecipient,
    },
    /// The rule lacks one of the target's recipients.
    #[error("{path}: creation rule {rule} lacks {recipient}, a recipient of the target")]
    LacksRecipient {
        /// The path of the configuration file.
        path: RepoPath,
        /// The number of the rule, counted from 1.
        rule: usize,
        /// The first recipient that is missing.
        recipient: Recipient,
    },
}

impl ConfigError {
    /// Returns the path of the configuration file.
    pub fn path(&self) -> &RepoPath {
        match self {
            Self::Syntax { path, .. }
            | Self::Rules { path }
            | Self::Form { path, .. }
            | Self::OtherKeeper { path, .. }
            | Self::Recipient { path, .. }
            | Self::LacksRecipient { path, .. } => path,
        }
    }

    /// Returns the remedy for the user.
    pub fn remedy(&self) -> &'static str {
        match self {
            Self::Syntax { .. } | Self::Rules { .. } | Self::Form { .. } => "repair the file",
            Self::OtherKeeper { .. } => {
                "install sops and use `kubectl reverser pull` or `plan --sops`, or add an age rule before it"
            }
            Self::Recipient { .. } => {
                "add a rule before it that matches the document and names X25519 recipients in one key group"
            }
            Self::LacksRecipient { .. } => {
                "add the recipient to the rule, or remove it from the target"
            }
        }
    }
}

impl SopsConfig {
    /// Parses the configuration at this path. It applies to its directory and below, unless a nearer one exists.
    ///
    /// # Errors
    /// Fails if the text is not YAML or the rules are not a list.
    pub fn read(path: &RepoPath, text: &str) -> Result<Self, ConfigError> {
        let root = read(text, Anchors::Expanded).map_err(|source| ConfigError::Syntax {
            path: path.clone(),
            source,
        })?;
        let rules = root.get("creation_rules").map(crate::tree::Node::to_json);
        Ok(Self {
            path: path.clone(),
            rules: match rules {
                Some(Value::Array(rules)) => rules,
                None | Some(Value::Null) => Vec::new(),
                Some(_) => return Err(ConfigError::Rules { path: path.clone() }),
            },
            ours: bootstrapped_for(text).is_some(),
        })
    }

    /// Returns the recipients for a new document at this path: those of the first matching rule, or the target's if
    /// no rule matches or we generated the file.
    ///
    /// # Errors
    /// Fails if the rule is unsupported or lacks one of the target's recipients.
    pub fn creation(
        &self,
        document: &RepoPath,
        target: &BTreeSet<Recipient>,
        has_sops: bool,
    ) -> Result<Creation, ConfigError> {
        let Some((index, rule)) = self.first_match(document)? else {
            return Ok(Creation::for_recipients(target.clone()));
        };
        if self.ours {
            return Ok(Creation::for_recipients(target.clone()));
        }
        let number = index + 1;
        let creation = self.follow(number, rule, has_sops)?;
        if let Some(missing) = target.difference(&creation.recipients).next() {
            return Err(ConfigError::LacksRecipient {
                path: self.path.clone(),
                rule: number,
                recipient: missing.clone(),
            });
        }
        Ok(creation)
    }

    /// Returns the [`key_names`] that a file with the keys `current` should have, or `None` if no rule that can be
    /// followed names any. Our own file says nothing about a file with other keys than age.
    pub fn expected_keys(
        &self,
        document: &RepoPath,
        current: &BTreeSet<String>,
        target: &BTreeSet<Recipient>,
        has_sops: bool,
    ) -> Option<BTreeSet<String>> {
        let (index, rule) = self.first_match(document).ok()??;
        let names: BTreeSet<String> = if self.ours {
            let is_age = current.iter().all(|it| is_age_name(it));
            is_age.then(|| target.iter().map(ToString::to_string).collect())?
        } else {
            self.follow(index + 1, rule, has_sops).ok()?;
            key_names(rule)
        };
        (!names.is_empty()).then_some(names)
    }

    /// Returns the recipients that the matching creation rule names for a document, or `None` if no rule matches. Our
    /// own file names those of the target.
    ///
    /// # Errors
    /// Returns the rule and why it cannot be followed.
    pub fn rule_recipients(
        &self,
        document: &RepoPath,
        target: &BTreeSet<Recipient>,
    ) -> Result<Option<BTreeSet<Recipient>>, ConfigError> {
        match self.first_match(document)? {
            None => Ok(None),
            Some(_) if self.ours => Ok(Some(target.clone())),
            Some((index, rule)) => Ok(Some(self.follow(index + 1, rule, false)?.recipients)),
        }
    }

    /// Says whether a rule counts for a document at this path.
    ///
    /// # Errors
    /// Returns the rule whose pattern cannot be read.
    pub fn covers(&self, document: &RepoPath) -> Result<bool, ConfigError> {
        Ok(self.first_match(document)?.is_some())
    }

    /// Returns whether the file is as [`bootstrap`] writes it, so that it may be written again for other recipients.
    pub fn is_ours(&self) -> bool {
        self.ours
    }

    /// Finds the first rule whose pattern matches the path as seen from the configuration.
    fn first_match(&self, document: &RepoPath) -> Result<Option<(usize, &Value)>, ConfigError> {
        let folder = self.path.parent();
        let relative = folder.strip(document).unwrap_or(document.as_str());
        for (index, rule) in self.rules.iter().enumerate() {
            let wrong = || self.form(index + 1, "path_regex");
            let matches = match rule.get("path_regex") {
                None | Some(Value::Null) => true,
                Some(Value::String(pattern)) if pattern.is_empty() => true,
                Some(Value::String(pattern)) => {
                    Regex::new(pattern).map_err(|_| wrong())?.is_match(relative)
                }
                Some(_) => return Err(wrong()),
            };
            if matches {
                return Ok(Some((index, rule)));
            }
        }
        Ok(None)
    }

    fn follow(&self, number: usize, rule: &Value, has_sops: bool) -> Result<Creation, ConfigError> {
        let groups = groups(rule).map_err(|field| self.form(number, field))?;
        let (path, mut other) = (self.path.clone(), other_type(&groups));
        let mut recipients = BTreeSet::new();
        for (_, name) in groups.iter().flatten().filter(|key| key.0 == AGE) {
            match Recipient::from_str(name) {
                Ok(recipient) => drop(recipients.insert(recipient)),
                Err(InvalidRecipient::Unsupported { .. }) => {
                    other = other.or(Some("an SSH, plugin or post-quantum key"));
                }
                Err(source) => {
                    return Err(ConfigError::Recipient {
                        path,
                        rule: number,
                        source,
                    });
                }
            }
        }
        if let Some(keeper) = other.filter(|_| !has_sops) {
            return Err(ConfigError::OtherKeeper {
                path,
                rule: number,
                keeper,
            });
        }
        Ok(Creation {
            recipients,
            mac_only_encrypted: rule["mac_only_encrypted"] == true,
            rule_for_sops: other.and(rule.as_object()).cloned().map(|mut rule| {
                rule.remove("path_regex");
                Value::Object(rule)
            }),
        })
    }

    fn form(&self, rule: usize, field: &'static str) -> ConfigError {
        ConfigError::Form {
            path: self.path.clone(),
            rule,
            field,
        }
    }
}

const BOOTSTRAP_HEAD: &str = "\
# Written by GitOps Reverser, and kept up to date with the recipients of its target as long as nobody edits it.
creation_rules:
  - path_regex: '\\.sops\\.ya?ml$'
    encrypted_regex: ^(data|stringData)$
    key_groups:
      - age:
";

/// Returns the `.sops.yaml` that is written with the first encrypted document that no rule covers.
pub fn bootstrap(recipients: &BTreeSet<Recipient>) -> String {
    let list: String = recipients
        .iter()
        .map(|recipient| format!("          - \"{recipient}\"\n"))
        .collect();
    format!("{BOOTSTRAP_HEAD}{list}")
}

/// Returns the recipients of a file that is to the byte what [`bootstrap`] writes.
pub fn bootstrapped_for(text: &str) -> Option<BTreeSet<Recipient>> {
    let recipients: BTreeSet<Recipient> = text
        .strip_prefix(BOOTSTRAP_HEAD)?
        .lines()
        .map(|line| {
            let quoted = line.trim_start().strip_prefix("- \"")?.strip_suffix('"')?;
            quoted.parse().ok()
        })
        .collect::<Option<_>>()?;
    (bootstrap(&recipients) == text).then_some(recipients)
}

/// Returns the possible configuration paths for a document, nearest first. Only the nearest existing file applies,
/// even if none of its rules matches.
pub fn config_paths(document: &RepoPath) -> Vec<RepoPath> {
    let mut found = Vec::new();
    let mut folder = document.parent();
    loop {
        found.extend(folder.join(CONFIG_NAME).ok());
        match folder.as_repo_path() {
            Some(path) => folder = path.parent(),
            None => return found,
        }
    }
}
