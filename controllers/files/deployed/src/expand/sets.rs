//! Expands an ApplicationSet or a ResourceSet into the objects that it generates.

use std::collections::BTreeSet;

use model::{FileTree, ReadError, RepoPath};
use serde_json::{Value, json};

use super::generators::{Element, Generators, MAX_STEPS};
use super::template::{Input, Syntax, map_strings, merge};
use super::unknown::{INSTANCE, UNKNOWN, replace_between};
use super::{MAX_DEPLOYMENTS, items, text};
use crate::OwnSources;

/// What a set generates.
#[derive(Default)]
pub(crate) struct Expansion {
    pub(crate) objects: Vec<Generated>,
    /// Whether a template that may change the sources could not be evaluated.
    pub(crate) is_partial: bool,
    /// Whether any action could not be evaluated.
    pub(crate) has_unknown_value: bool,
    pub(crate) is_too_large: bool,
    /// Whether something else than a list of clusters is outside of Git.
    has_other_provider: bool,
    /// The files whose content gives parameters.
    pub(super) inputs: BTreeSet<RepoPath>,
}

impl Expansion {
    /// Whether Git gives all that the set generates.
    pub(crate) fn is_exact(&self) -> bool {
        let has_open = self.objects.iter().any(|it| it.is_open);
        !(self.is_partial || self.is_too_large || self.has_unknown_value || has_open)
    }

    /// Whether the clusters that Argo CD knows are its only input from outside of Git.
    pub(crate) fn lacks_only_clusters(&self) -> bool {
        !self.has_other_provider && !self.is_too_large && self.objects.iter().any(|it| it.is_open)
    }
}

/// One object of a set.
pub(crate) struct Generated {
    pub(crate) object: Value,
    /// Whether it stands for any number of them.
    pub(crate) is_open: bool,
    /// The files whose content gives its parameters.
    pub(crate) files: Vec<RepoPath>,
}

/// Whether a result has more placeholders than its inputs explain.
fn has_unknown_value(result: &Value, inputs: [&Value; 2]) -> bool {
    let count = |value: &Value| value.to_string().matches(UNKNOWN).count();
    let found = count(result);
    found > 0 && found > inputs.map(count).iter().sum()
}

/// Returns the objects of an ApplicationSet or a ResourceSet, apart from those that depend on more than Git.
///
/// # Errors
/// Fails if a file cannot be read.
pub fn generated_by(
    set: &Value,
    tree: FileTree<'_>,
    sources: &OwnSources,
) -> Result<Vec<Value>, ReadError> {
    let mut expansion = match text(&set["kind"]) {
        "ResourceSet" => of_resource_set(set),
        _ => of_application_set(set, tree, sources)?,
    };
    expansion.objects.retain(|it| !it.is_open);
    Ok(expansion.objects.into_iter().map(|it| it.object).collect())
}

pub(crate) fn of_application_set(
    set: &Value,
    tree: FileTree<'_>,
    sources: &OwnSources,
) -> Result<Expansion, ReadError> {
    let (spec, mut expansion) = (&set["spec"], Expansion::default());
    let syntax = if spec["goTemplate"] == true {
        Syntax::Go
    } else {
        Syntax::Names
    };

    let mut steps = 0;
    for generator in items(&spec["generators"]) {
        let mut template = spec["template"].clone();
        for own in generator.as_object().into_iter().flatten() {
            merge_set_fields(&mut template, &own.1["template"]);
        }
        let mut generators = Generators {
            tree,
            sources,
            syntax,
            inputs: &mut expansion.inputs,
            steps: &mut steps,
            has_other_provider: &mut expansion.has_other_provider,
        };

        for Element {
            parameters,
            is_open,
            files,
        } in generators.elements(generator, 0)?
        {
            if expansion.objects.len() > MAX_DEPLOYMENTS {
                return Ok(expansion);
            }
            let input = Input::new(syntax, &parameters);
            let mut application =
                json!({"apiVersion": "argoproj.io/v1alpha1", "kind": "Application"});
            merge_set_fields(&mut application, &input.fill(&template));

            let patch = text(&spec["templatePatch"]);
            let filled = match syntax {
                Syntax::Go => input.run(patch),
                Syntax::Names => Some(input.text(patch)),
            };
            match filled.and_then(|filled| yaml::values(&filled).ok()) {
                Some(patches) => patches
                    .iter()
                    .for_each(|it| merge_set_fields(&mut application, it)),
                None => {
                    expansion.is_partial |= patch.contains("source");
                    expansion.has_unknown_value = true;
                }
            }
            expansion.has_unknown_value |=
                has_unknown_value(&application, [&template, &parameters]);
            expansion.objects.push(Generated {
                object: application,
                is_open,
                files,
            });
        }
    }
    expansion.is_too_large = steps > MAX_STEPS;
    Ok(expansion)
}

/// Like [`merge`], but an empty field changes nothing. The schema demands some fields of every template.
fn merge_set_fields(lower: &mut Value, higher: &Value) {
    match higher {
        Value::Null => {}
        Value::String(text) if text.is_empty() => {}
        Value::Object(fields) => {
            merge(lower, &json!({}));
            for (key, value) in fields {
                merge_set_fields(&mut lower[key], value);
            }
        }
        _ => lower.clone_from(higher),
    }
}

pub(crate) fn of_resource_set(set: &Value) -> Expansion {
    let (spec, mut expansion) = (&set["spec"], Expansion::default());
    let mut inputs = Vec::from_iter(items(&spec["inputs"]).iter().map(|it| (it.clone(), false)));
    if !items(&spec["inputsFrom"]).is_empty() {
        let provided = json!({UNKNOWN: UNKNOWN, "id": INSTANCE, "sha": INSTANCE, "branch": INSTANCE, "tag": INSTANCE});
        inputs.push((provided, true));
        expansion.has_other_provider = true;
    }
    if inputs.is_empty() {
        inputs.push((json!({}), false));
    }

    let mut names = BTreeSet::new();
    for (parameters, is_open) in inputs {
        let parameters = json!({"inputs": parameters});
        let input = Input::new(Syntax::Go, &parameters);
        let mut objects = Vec::from_iter(items(&spec["resources"]).iter().map(|resource| {
            map_strings(resource, &mut |text| {
                unquoted(input.text(&as_go_template(text)))
            })
        }));
        let filled = input.run(&as_go_template(text(&spec["resourcesTemplate"])));
        match filled.and_then(|filled| yaml::values(&filled).ok()) {
            Some(more) => objects.extend(more),
            None => expansion.is_partial = true,
        }

        // Flux Operator keeps the first of the objects that several inputs give.
        objects.retain(|object| {
            let metadata = &object["metadata"];
            names.insert(
                json!([object["kind"], metadata["namespace"], metadata["name"]]).to_string(),
            )
        });
        for object in objects {
            expansion.has_unknown_value |= has_unknown_value(&object, [spec, &parameters]);
            expansion.objects.push(Generated {
                object,
                is_open,
                files: Vec::new(),
            });
        }
        if expansion.objects.len() > MAX_DEPLOYMENTS {
            break;
        }
    }
    expansion
}

/// A ResourceSet has other delimiters, and `inputs` as a function.
fn as_go_template(text: &str) -> String {
    replace_between(text, ["<<", ">>"], |action| {
        format!("{{{{{}}}}}", action.replace("inputs", "$.inputs"))
    })
}

/// Flux Operator fills in the YAML text of a resource, in which quotes are no part of a value.
fn unquoted(text: String) -> String {
    serde_json::from_str(&text).unwrap_or(text)
}
