//! A target's placement configuration and its validation.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use model::{Sensitivity, TypeId};
use serde::{Deserialize, Serialize};

use super::template::Template;
use super::type_key::TypeKey;

/// A target's `spec.placement`. If nothing is configured, the folder's layout decides.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Placement {
    by_type: BTreeMap<TypeKey, Template>,
    default: Option<Template>,
    use_kustomize: Option<bool>,
}

/// A validation error in `spec.placement`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Problem {
    /// The field, such as `spec.placement.byType[apps/v1/deployments]`.
    pub field: String,
    /// What is wrong, and what to write instead.
    pub message: String,
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.field, self.message)
    }
}

impl Placement {
    /// Parses `spec.placement` and validates it against the sensitive types.
    ///
    /// # Errors
    /// Returns every error, with its field.
    pub fn read<'a>(
        by_type: impl IntoIterator<Item = (&'a str, &'a str)>,
        default: Option<&str>,
        use_kustomize: Option<bool>,
        sensitivity: &Sensitivity,
    ) -> Result<Self, Vec<Problem>> {
        let mut reading = Reading {
            sensitivity,
            problems: Vec::new(),
            routed: BTreeSet::new(),
        };
        let by_type = by_type
            .into_iter()
            .filter_map(|(key, text)| reading.route(key, text))
            .collect();
        let default = default.and_then(|text| reading.default(text));
        if reading.problems.is_empty() {
            Ok(Self {
                by_type,
                default,
                use_kustomize,
            })
        } else {
            Err(reading.problems)
        }
    }

    /// Returns the same declaration with another template for one type.
    pub(crate) fn with_template(&self, key: TypeKey, template: Template) -> Self {
        let mut placement = self.clone();
        placement.by_type.insert(key, template);
        placement
    }

    /// Returns the template that is declared for exactly this type.
    pub fn template_of(&self, key: &TypeKey) -> Option<&Template> {
        self.by_type.get(key)
    }

    /// Returns the template for every type that has none of its own.
    pub fn default_template(&self) -> Option<&Template> {
        self.default.as_ref()
    }

    /// Whether to create a kustomization when none governs a new document; `None` if unset.
    pub fn use_kustomize(&self) -> Option<bool> {
        self.use_kustomize
    }
}

struct Reading<'a> {
    sensitivity: &'a Sensitivity,
    problems: Vec<Problem>,
    /// The types that have their own template, valid or not.
    routed: BTreeSet<TypeId>,
}

impl Reading<'_> {
    fn route(&mut self, key: &str, text: &str) -> Option<(TypeKey, Template)> {
        let field = format!("spec.placement.byType[{key}]");
        let type_key = TypeKey::parse(key)
            .map_err(|error| self.note(&field, error.to_string()))
            .ok();
        let template = self.template(&field, text);
        let type_key = type_key?;
        self.routed.insert(type_key.type_id().clone());
        let template = template?;
        if self.sensitivity.is_sensitive(type_key.type_id()) && !template.distinguishes_objects() {
            let message = format!(
                "{} is sensitive, and {template:?} can give one file to several objects; write a path with both {{namespace}} and {{name}}",
                type_key.type_id()
            );
            self.note(&field, message);
        }
        Some((type_key, template))
    }

    fn default(&mut self, text: &str) -> Option<Template> {
        let field = "spec.placement.default";
        let template = self.template(field, text)?;
        if !template.distinguishes_types() {
            for id in self.sensitivity.types() {
                if self.routed.contains(&id) {
                    continue;
                }
                let message = format!(
                    "{template:?} can give one file to several objects, and {id}, which is sensitive, has no \
                     template of its own; add spec.placement.byType[{}] with {{namespace}} and {{name}}, or \
                     write a path with {{namespace}}, {{group}}, {{resource}} and {{name}}",
                    example_key(&id)
                );
                self.note(field, message);
            }
        }
        Some(template)
    }

    fn template(&mut self, field: &str, text: &str) -> Option<Template> {
        match Template::parse(text) {
            Ok(template) => Some(template),
            Err(errors) => {
                for error in errors {
                    self.note(field, format!("template {text:?}: {error}"));
                }
                None
            }
        }
    }

    fn note(&mut self, field: &str, message: String) {
        self.problems.push(Problem {
            field: field.to_owned(),
            message,
        });
    }
}

/// Formats the key of a type whose version is not known.
fn example_key(id: &TypeId) -> String {
    if id.group.is_empty() {
        format!("v1/{}", id.resource)
    } else {
        format!("{}/VERSION/{}", id.group, id.resource)
    }
}
