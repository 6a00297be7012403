//! Describes the sources of an Application.

use kustomize::ImageReference;
use model::applier_build::{Decryption, FileSelection, IgnoredFields, Overrides};
use model::{ApplierBuild, Naming};
use serde_json::{Value, json};

use super::{Deployment, Renderer, add_components, directory, literal, pointer_keys};
use crate::spec::argocd::{Application, ApplicationSource, IgnoreDifference, Kustomize, Replicas};
use crate::spec::first;

impl Application {
    /// Returns one description for each source.
    pub fn deployments(&self) -> Vec<Deployment> {
        let describe = |index, source: &ApplicationSource| Deployment {
            owner: self.owner(),
            source: source.chart.is_empty().then(|| source.source()),
            index,
            build: self.build(index, source),
            remote_cluster: self.spec.destination.remote_cluster().map(str::to_owned),
            renderer: self.renderer(index, source),
            substitutes: false,
            decrypts: false,
            has_plugin: self.source_type(index) == "Plugin",
            has_plain_type: matches!(self.source_type(index), "Directory" | "Kustomize"),
        };

        match &self.spec.hydrator {
            Some(hydrator) => {
                let urls = [
                    &*hydrator.sync_source.repo_url,
                    &hydrator.dry_source.repo_url,
                ];
                let synced = ApplicationSource {
                    repo_url: first(&urls).unwrap_or_default().to_owned(),
                    target_revision: hydrator.sync_source.target_branch.clone(),
                    path: hydrator.sync_source.path.clone(),
                    ..ApplicationSource::default()
                };
                vec![describe(None, &synced)]
            }
            None => self
                .sources()
                .map(|(index, source)| describe(index, source))
                .collect(),
        }
    }

    fn build(
        &self,
        index: Option<usize>,
        source: &ApplicationSource,
    ) -> Result<ApplierBuild, &'static str> {
        let path = source.path.as_deref().unwrap_or_default();
        if !source.chart.is_empty() || (!source.reference.is_empty() && path.is_empty()) {
            return Err(Deployment::HELM_SOURCE);
        }

        let has_plugin = self.source_type(index) == "Plugin" || source.plugin.is_some();
        let has_chart = self.source_type(index) == "Helm" || source.helm.is_some();
        let unmodelled = match self.renderer(index, source) {
            Some(hydrator @ Renderer::Hydrator { .. }) => Some(hydrator.setting().to_owned()),
            _ if has_plugin => Some("a plugin".to_owned()),
            _ if has_chart => Some(ApplierBuild::CHART.to_owned()),
            Some(kargo @ Renderer::Kargo { .. }) => Some(kargo.setting().to_owned()),
            None => self
                .unmodelled
                .clone()
                .filter(|field| !field.contains(".helm.")),
        };
        let files = source.directory.clone().unwrap_or_default();
        let kustomize = source.kustomize.clone().unwrap_or_default();
        let unmodelled = unmodelled.or_else(|| setting_with_variable(&kustomize));

        let mut build = ApplierBuild {
            files: FileSelection {
                is_recursive: files.recurse,
                include: files.include,
                exclude: files.exclude,
                ..FileSelection::default()
            },
            overrides: overrides(&kustomize),
            naming: Naming {
                namespace: kustomize.namespace,
                default_namespace: self.spec.destination.namespace.clone(),
                prefix: kustomize.name_prefix,
                suffix: kustomize.name_suffix,
            },
            ignored: self
                .spec
                .ignore_differences
                .iter()
                .flat_map(ignored_fields)
                .collect(),
            unmodelled,
            decryption: if has_plugin {
                Decryption::Unknown
            } else {
                Decryption::Off
            },
            ..ApplierBuild::new(self.owner(), directory(path)?)
        };
        add_components(&mut build, &kustomize.components);
        Ok(build)
    }
}

impl Deployment {
    /// Why a packaged chart has no build, and neither has a source that only lends values files to one.
    pub const HELM_SOURCE: &'static str = "it is a chart";
}

/// Argo CD substitutes its build environment in these. They still show which fields it supplies, but not their values.
pub(crate) fn setting_with_variable(kustomize: &Kustomize) -> Option<String> {
    let has_variable = |text: &String| text.contains('$');
    let field = if kustomize.images.iter().any(has_variable) {
        "images"
    } else if kustomize.common_labels.values().any(has_variable) {
        "commonLabels"
    } else {
        return None;
    };
    Some(format!("a variable in kustomize.{field}"))
}

pub(crate) fn overrides(kustomize: &Kustomize) -> Overrides {
    let mut overrides = Overrides {
        images: kustomize
            .images
            .iter()
            .map(|image| image_entry(image))
            .collect(),
        replicas: kustomize.replicas.iter().map(replicas_entry).collect(),
        patches: kustomize.patches.clone(),
        common_annotations: kustomize.common_annotations.clone(),
        ..Overrides::default()
    };

    let labels = &kustomize.common_labels;
    if kustomize.label_without_selector && !labels.is_empty() {
        overrides
            .labels
            .push(json!({"pairs": labels, "includeTemplates": kustomize.label_include_templates}));
    } else {
        overrides.common_labels.clone_from(labels);
    }
    overrides
}

/// Reads `[NAME=]IMAGE`.
fn image_entry(text: &str) -> Value {
    let renamed = text.split_once('=');
    let image = ImageReference::read(renamed.map_or(text, |(_, image)| image));
    let fields = [
        ("name", Some(renamed.map_or(&*image.name, |(name, _)| name))),
        ("newName", renamed.and(Some(&*image.name))),
        ("newTag", image.tag.as_deref()),
        ("digest", image.digest.as_deref()),
    ];
    fields
        .into_iter()
        .filter_map(|(key, text)| Some((key, text?)))
        .collect()
}

fn replicas_entry(replicas: &Replicas) -> Value {
    let count = replicas
        .count
        .as_u64()
        .or_else(|| replicas.count.as_str()?.parse().ok());
    json!({"name": replicas.name, "count": count})
}

fn ignored_fields(rule: &IgnoreDifference) -> Vec<IgnoredFields> {
    let of_pointers = IgnoredFields {
        group: literal(&rule.group),
        kind: literal(&rule.kind),
        namespace: first(&[&rule.namespace]).and_then(literal),
        name: first(&[&rule.name]).and_then(literal),
        paths: rule
            .json_pointers
            .iter()
            .map(|pointer| pointer_keys(pointer))
            .collect(),
        item: None,
    };
    let of_expressions = rule.jq_paths.iter().map(|expression| IgnoredFields {
        paths: vec![jq_keys(expression)],
        item: jq_item(expression),
        ..of_pointers.clone()
    });
    of_expressions.chain([of_pointers.clone()]).collect()
}

/// Returns the name in `select(.name == "NAME")`.
fn jq_item(expression: &str) -> Option<String> {
    let compact = expression.replace(' ', "");
    let (_, rest) = compact.split_once("select(.name==\"")?;
    literal(rest.split_once("\")")?.0).filter(|_| !compact.contains(','))
}

/// Returns the keys with which a jq expression begins. Whatever it selects lies below them.
fn jq_keys(expression: &str) -> Vec<String> {
    if expression.contains(',') || !expression.starts_with('.') {
        return Vec::new();
    }

    let plain = expression.replace("[]", "").replace('?', "");
    let start = plain
        .split(|letter: char| !letter.is_ascii_alphanumeric() && !"._".contains(letter))
        .next();
    let keys = start.unwrap_or_default().split('.').skip(1);
    keys.take_while(|key| !key.is_empty())
        .map(str::to_owned)
        .collect()
}
