//! Computes the parameters that the generators of an ApplicationSet give.

use std::collections::BTreeSet;

use model::{FileTree, FolderPath, ReadError, RepoPath};
use regex::Regex;
use serde_json::{Value, json};

use super::helpers::{is_placeholder, normalize};
use super::template::{Input, Syntax, lookup, merge};
use super::unknown::{INSTANCE, UNKNOWN, directories_below, files_below, fixed_part};
use super::{MAX_DEPLOYMENTS, items, text};
use crate::{OwnSources, Source, read_text};

/// How many levels of `matrix` and `merge` are expanded. Argo CD itself allows two.
const MAX_DEPTH: usize = 3;

/// The work for one ApplicationSet, in elements.
pub(super) const MAX_STEPS: usize = 5 * MAX_DEPLOYMENTS;
/// How many comparisons of merge keys count as one step.
const COMPARISONS_PER_STEP: usize = 100;

/// The parameters of one Application.
#[derive(Clone)]
pub(super) struct Element {
    pub(super) parameters: Value,
    /// Whether it stands for any number of Applications, as for each cluster that Argo CD knows.
    pub(super) is_open: bool,
    /// The files whose content gives its parameters.
    pub(super) files: Vec<RepoPath>,
}

pub(super) struct Generators<'a> {
    pub(super) tree: FileTree<'a>,
    pub(super) sources: &'a OwnSources,
    pub(super) syntax: Syntax,
    /// Gains the files whose content gives parameters.
    pub(super) inputs: &'a mut BTreeSet<RepoPath>,
    /// The work so far, in elements. A selector can discard any number of them.
    pub(super) steps: &'a mut usize,
    /// Set once something else than a list of clusters is outside of Git, such as pull requests.
    pub(super) has_other_provider: &'a mut bool,
}

impl Generators<'_> {
    /// Returns none once the steps are past [`MAX_STEPS`].
    pub(super) fn elements(
        &mut self,
        generator: &Value,
        depth: usize,
    ) -> Result<Vec<Element>, ReadError> {
        let mut kinds = generator.as_object().into_iter().flatten();
        let Some((kind, spec)) = kinds.find(|(key, _)| *key != "selector") else {
            return Ok(Vec::new());
        };
        let mut elements = match kind.as_str() {
            "list" => list(spec),
            "git" => self.git(spec)?,
            "matrix" if depth < MAX_DEPTH => self.matrix(items(&spec["generators"]), depth + 1)?,
            "merge" if depth < MAX_DEPTH => self.merged(spec, depth + 1)?,
            _ => vec![outside_of_git(kind, spec)],
        };
        let combines = matches!(kind.as_str(), "matrix" | "merge") && depth < MAX_DEPTH;
        *self.has_other_provider |=
            !combines && kind != "clusters" && elements.iter().any(|it| it.is_open);

        *self.steps += 1 + elements.len();
        if elements.len() > MAX_DEPLOYMENTS || self.is_exhausted() {
            *self.steps = MAX_STEPS + 1;
            return Ok(Vec::new());
        }

        for Element { parameters, .. } in &mut elements {
            if spec["values"].is_object() {
                let values = Input::new(self.syntax, parameters).fill(&spec["values"]);
                merge(parameters, &json!({"values": values}));
            }
        }
        elements.retain(|element| may_select(&generator["selector"], &element.parameters));
        Ok(elements)
    }

    fn is_exhausted(&self) -> bool {
        *self.steps > MAX_STEPS
    }

    fn git(&mut self, spec: &Value) -> Result<Vec<Element>, ReadError> {
        let revision = Some(text(&spec["revision"])).filter(|it| !it.is_empty());
        let source = Source::new(text(&spec["repoURL"]), revision.unwrap_or("HEAD"));
        if !self.sources.is_followed_by(&source) {
            return Ok(vec![outside_of_git("git", spec)]);
        }

        let mut elements = Vec::new();
        let mut add = |mut parameters: Value, path: Value, file: Option<&RepoPath>| {
            let path = match text(&spec["pathParamPrefix"]) {
                "" => json!({"path": path}),
                prefix => json!({prefix: {"path": path}}),
            };
            merge(&mut parameters, &path);
            elements.push(Element {
                parameters,
                is_open: false,
                files: Vec::from_iter(file.cloned()),
            });
        };

        let patterns = Patterns::read(&spec["directories"], false);
        for top in patterns.tops() {
            let mut directories = directories_below(self.tree.files, &top);
            directories.retain(|directory| patterns.select(directory.as_str()));
            for directory in directories {
                add(
                    json!({}),
                    path_parameters(&patterns.with_instance(directory.as_str())),
                    None,
                );
            }
        }

        let patterns = Patterns::read(&spec["files"], true);
        let files = patterns
            .tops()
            .into_iter()
            .flat_map(|top| files_below(self.tree.files, &top));
        for file in files.filter(|file| patterns.select(file.as_str())) {
            let content = read_text(self.tree, &file)?.unwrap_or_default();
            let general = patterns.with_instance(file.as_str());
            let (directory, name) = general.rsplit_once('/').unwrap_or((".", &general));
            let mut path = path_parameters(directory);
            path["filename"] = name.into();
            path["filenameNormalized"] = normalized(name).into();
            match yaml::values(&content)
                .unwrap_or_default()
                .into_iter()
                .next()
            {
                Some(Value::Array(all)) => {
                    all.into_iter()
                        .for_each(|it| add(it, path.clone(), Some(&file)));
                }
                Some(one @ Value::Object(_)) => add(one, path, Some(&file)),
                _ => add(json!({}), path, Some(&file)),
            }
            self.inputs.insert(file);
        }
        Ok(elements)
    }

    fn matrix(&mut self, generators: &[Value], depth: usize) -> Result<Vec<Element>, ReadError> {
        let [first, second] = generators else {
            return Ok(Vec::new());
        };
        let mut elements = Vec::new();
        for outer in self.elements(first, depth)? {
            let second = Input::new(self.syntax, &outer.parameters).fill(second);
            for mut inner in self.elements(&second, depth)? {
                merge(&mut inner.parameters, &outer.parameters);
                inner.is_open |= outer.is_open;
                inner.files.extend_from_slice(&outer.files);
                elements.push(inner);
            }
            if elements.len() > MAX_DEPLOYMENTS || self.is_exhausted() {
                break;
            }
        }
        Ok(elements)
    }

    fn merged(&mut self, spec: &Value, depth: usize) -> Result<Vec<Element>, ReadError> {
        let Some((base, overrides)) = items(&spec["generators"]).split_first() else {
            return Ok(Vec::new());
        };
        let keys = Vec::from_iter(items(&spec["mergeKeys"]).iter().map(text));
        let key_of = |element: &Element| {
            let values = keys.iter().map(|key| lookup(&element.parameters, key));
            Vec::from_iter(values.map(Option::unwrap_or_default))
        };

        let mut elements = self.elements(base, depth)?;
        for generator in overrides {
            let higher = self.elements(generator, depth)?;
            let higher = Vec::from_iter(higher.iter().map(|it| (key_of(it), it)));
            *self.steps += elements.len() * higher.len() / COMPARISONS_PER_STEP;
            if self.is_exhausted() {
                break;
            }

            let mut variants = Vec::new();
            for element in &mut elements {
                let own = key_of(element);
                for (key, other) in higher.iter().filter(|(key, _)| may_be_equal(key, &own)) {
                    let mut variant = element.clone();
                    merge(&mut variant.parameters, &other.parameters);
                    variant.files.extend_from_slice(&other.files);
                    let names_instance = own.iter().any(|part| part == INSTANCE);
                    variant.is_open = other.is_open || (element.is_open && !names_instance);

                    // If the keys only may be equal, the element may also stay as it is.
                    match key.iter().chain(&own).any(|part| is_placeholder(part)) {
                        true if variants.len() <= MAX_DEPLOYMENTS => variants.push(variant),
                        true => {}
                        false => *element = variant,
                    }
                }
            }
            elements.append(&mut variants);
        }
        Ok(elements)
    }
}

fn may_be_equal(one: &[String], other: &[String]) -> bool {
    let mut pairs = one.iter().zip(other);
    pairs.all(|(one, other)| one == other || is_placeholder(one) || is_placeholder(other))
}

fn list(spec: &Value) -> Vec<Element> {
    let from_text = yaml::values(text(&spec["elementsYaml"])).unwrap_or_default();
    let all = items(&spec["elements"])
        .iter()
        .chain(from_text.iter().flat_map(items));
    let element = |parameters: &Value| Element {
        parameters: parameters.clone(),
        is_open: false,
        files: Vec::new(),
    };
    let mut elements = Vec::from_iter(all.filter(|it| it.is_object()).map(element));
    if text(&spec["elementsYaml"]).trim() == UNKNOWN {
        elements.push(outside_of_git("list", spec));
    }
    elements
}

/// Returns what is known of the parameters that a cluster, a Git host or a plugin gives.
fn outside_of_git(kind: &str, spec: &Value) -> Element {
    let (mut parameters, of_instance): (_, &[&str]) = match kind {
        "clusters" => {
            let mut labels = json!({UNKNOWN: UNKNOWN});
            for (key, value) in spec["selector"]["matchLabels"]
                .as_object()
                .into_iter()
                .flatten()
            {
                labels[key] = value.clone();
            }
            let metadata = json!({"labels": labels, "annotations": {UNKNOWN: UNKNOWN}});
            let parameters = json!({"metadata": metadata, "project": UNKNOWN});
            (parameters, &["name", "nameNormalized", "server"])
        }
        "clusterDecisionResource" => (json!({UNKNOWN: UNKNOWN}), &["name", "server"]),
        "pullRequest" => (
            json!({UNKNOWN: UNKNOWN}),
            &[
                "number",
                "branch",
                "branch_slug",
                "head_sha",
                "head_short_sha",
                "head_short_sha_7",
            ],
        ),
        "scmProvider" => (json!({UNKNOWN: UNKNOWN}), &["repository", "url", "sha"]),
        _ => (json!({UNKNOWN: UNKNOWN}), &[]),
    };
    for name in of_instance {
        parameters[name] = INSTANCE.into();
    }
    Element {
        parameters,
        is_open: true,
        files: Vec::new(),
    }
}

fn normalized(name: &str) -> String {
    if name == INSTANCE {
        name.to_owned()
    } else {
        normalize(name)
    }
}

fn path_parameters(directory: &str) -> Value {
    let segments = Vec::from_iter(directory.split('/'));
    let name = segments.last().copied().unwrap_or_default();
    json!({"path": directory, "basename": name, "basenameNormalized": normalized(name), "segments": segments})
}

/// Evaluates a generator's `selector`. An unknown parameter meets every requirement.
fn may_select(selector: &Value, parameters: &Value) -> bool {
    let meets = |key: &str, operator: &str, values: &[Value]| {
        let value = lookup(parameters, key);
        let is_among = value
            .as_ref()
            .is_some_and(|it| values.iter().any(|one| one == it));
        match operator {
            _ if value.as_deref().is_some_and(is_placeholder) => true,
            "In" => is_among,
            "NotIn" => !is_among,
            "Exists" => value.is_some(),
            _ => value.is_none(),
        }
    };
    let mut labels = selector["matchLabels"].as_object().into_iter().flatten();
    let mut expressions = items(&selector["matchExpressions"]).iter();
    labels.all(|(key, value)| meets(key, "In", std::slice::from_ref(value)))
        && expressions.all(|it| {
            meets(
                text(&it["key"]),
                text(&it["operator"]),
                items(&it["values"]),
            )
        })
}

/// The `directories` or `files` of a Git generator.
struct Patterns {
    included: Vec<(FolderPath, Regex)>,
    excluded: Vec<Regex>,
    /// The levels at which a pattern has the name of a cluster.
    instance_levels: BTreeSet<usize>,
}

impl Patterns {
    /// For files, Argo CD asks Git, whose `*` matches slashes too.
    fn read(entries: &Value, spans_levels: bool) -> Self {
        let (mut included, mut excluded) = (Vec::new(), Vec::new());
        let mut instance_levels = BTreeSet::new();
        for entry in items(entries) {
            let Some(written) = FolderPath::root().resolve(text(&entry["path"])) else {
                continue;
            };
            let levels = written.as_str().split('/').enumerate();
            instance_levels.extend(
                levels
                    .filter(|(_, it)| it.contains(INSTANCE))
                    .map(|(level, _)| level),
            );
            let Ok(pattern) = FolderPath::new(&written.as_str().replace(INSTANCE, UNKNOWN)) else {
                continue;
            };
            let Some(glob) = crate::filter::glob(pattern.as_str(), spans_levels) else {
                continue;
            };
            let above = pattern.ancestors().nth(1).unwrap_or_else(FolderPath::root);
            match entry["exclude"] == true {
                true => excluded.push(glob),
                false => included.push((fixed_part(&above), glob)),
            }
        }
        Self {
            included,
            excluded,
            instance_levels,
        }
    }

    /// Puts the placeholder for a cluster's name into a match. A path of its parameters is then that cluster's own.
    fn with_instance(&self, path: &str) -> String {
        let levels = path.split('/').enumerate();
        let general = levels.map(|(level, name)| {
            if self.instance_levels.contains(&level) {
                INSTANCE
            } else {
                name
            }
        });
        Vec::from_iter(general).join("/")
    }

    /// Returns the directories that have every match, of which none is in another.
    fn tops(&self) -> BTreeSet<FolderPath> {
        let all = || self.included.iter().map(|(top, _)| top);
        let is_outermost = |top: &&FolderPath| all().all(|it| it == *top || !top.is_in(it));
        all().filter(is_outermost).cloned().collect()
    }

    fn select(&self, path: &str) -> bool {
        self.included.iter().any(|(_, glob)| glob.is_match(path))
            && !self.excluded.iter().any(|glob| glob.is_match(path))
    }
}
