//! Takes secrets out of messages and field names. An applier can substitute one into a key or an item's name.

use std::cmp::Reverse;

use model::Refusal;
use model::fields::MIN_SECRET_LENGTH;
use serde_json::Value;

use super::{TextCheck, all_text};
use crate::plan::{Difference, ShownValue};
use crate::{Decision, Outcome};

/// The long names that most paths lead through.
const KNOWN_NAMES: [&str; 16] = [
    "annotations",
    "binaryData",
    "containerPort",
    "containers",
    "initContainers",
    "jobTemplate",
    "livenessProbe",
    "metadata",
    "nodeSelector",
    "protocol",
    "readinessProbe",
    "replicas",
    "requests",
    "resources",
    "template",
    "volumeMounts",
];

impl TextCheck {
    pub fn mask(&self, text: &mut String) {
        self.mask_except(text, "");
    }

    fn mask_except(&self, text: &mut String, public: &str) {
        let mut found = Vec::new();
        for secret in self
            .secrets
            .keys()
            .filter(|secret| !public.contains(*secret))
        {
            // Paths quote their keys, and those of Helm values escape dots.
            let quoted = Value::from(secret.as_str()).to_string();
            let forms = [
                secret.clone(),
                quoted[1..quoted.len() - 1].to_owned(),
                secret.replace('.', "\\."),
            ];
            found.extend(forms.into_iter().filter(|form| text.contains(form)));
        }

        found.sort_by_key(|form| Reverse(form.len()));
        for form in found {
            *text = text.replace(&form, &stars(&form));
        }
    }

    pub fn mask_refusal(&self, refusal: &mut Refusal) {
        let object = refusal
            .object
            .as_ref()
            .map(ToString::to_string)
            .unwrap_or_default();
        let field = refusal.at.as_mut().and_then(|at| at.field.as_mut());
        for text in field.into_iter().chain([&mut refusal.message]) {
            self.mask_except(text, &object);
        }
        for field in &mut refusal.fields {
            field.name.mask(|text| self.mask(text));
            if let Some(model::Culprit::Label(key)) = &mut field.culprit {
                self.mask(key);
            }
        }
    }

    /// Masks what an outcome reports, and leaves the check with it for the names that its caller adds.
    pub fn mask_outcome(self, outcome: &mut Outcome) {
        if !self.has_secrets() {
            return;
        }
        let differences = &mut outcome.differences;

        let refused = outcome
            .decisions
            .iter_mut()
            .filter_map(|one| match &mut one.decision {
                Decision::Refused(refusal) => Some(&mut **refusal),
                _ => None,
            });
        let opaque = differences
            .opaque
            .values_mut()
            .map(|values| &mut values.refusal);
        for refusal in refused
            .chain(opaque)
            .chain(outcome.partly_refused.values_mut())
            .chain(differences.omitted.values_mut())
            .chain(&mut differences.of_fields)
        {
            self.mask_refusal(refusal);
        }

        differences
            .fields
            .values_mut()
            .flatten()
            .chain(&mut differences.missing_references)
            .for_each(|name| self.mask(name));
        differences
            .changes
            .values_mut()
            .for_each(|changes| changes.mask(&self));
        outcome.explanations.objects.retain(|_, explanation| {
            !explanation
                .differences
                .iter()
                .any(|difference| self.is_shown_by(difference))
        });
        differences.secrets = self;
    }

    fn is_shown_by(&self, difference: &Difference) -> bool {
        difference
            .field
            .as_ref()
            .is_some_and(|name| self.is_secret_in(name))
            || matches!(&difference.live, ShownValue::Value(live) if self.is_secret_in(&all_text(live)))
    }
}

/// Masks whatever may be a secret, in the display form of a path that no plan has checked.
pub fn mask_unchecked(path: &mut String) {
    let (mut masked, mut name) = (String::new(), String::new());
    let (mut is_in_brackets, mut is_quoted, mut is_escaped) = (false, false, false);
    for letter in path.chars().chain(['.']) {
        let separators = match (is_quoted, is_in_brackets) {
            (true, _) if is_escaped => "",
            (true, _) => "\"",
            (false, true) => "\"=,]",
            (false, false) => ".[",
        };
        is_escaped = letter == '\\' && !is_escaped;
        if !separators.contains(letter) {
            name.push(letter);
            continue;
        }

        masked += &if is_conventional(&name) {
            name.clone()
        } else {
            stars(&name)
        };
        masked.push(letter);
        name.clear();
        is_quoted ^= letter == '"';
        is_in_brackets ^= matches!(letter, '[' | ']');
    }
    masked.pop();
    *path = masked;
}

/// Returns whether a name is short, well known, or has the usual form of a variable or an annotation.
fn is_conventional(name: &str) -> bool {
    let is_variable = name.contains('_')
        && name
            .chars()
            .all(|letter| letter.is_ascii_uppercase() || letter == '_');
    let is_annotation = name.contains(".io/") && !name.contains(char::is_numeric);
    name.len() < MIN_SECRET_LENGTH || KNOWN_NAMES.contains(&name) || is_variable || is_annotation
}

/// Keeps the length, so that a remembered name still tells its field from the others.
fn stars(text: &str) -> String {
    "*".repeat(text.len())
}
