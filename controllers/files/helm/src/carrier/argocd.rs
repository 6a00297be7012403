//! Reads the Helm sources of an Application as Argo CD does.

use std::sync::Arc;

use manifests::folder::helm::{of_source, resolve};
use manifests::kustomize::FILE_NAMES;
use manifests::yaml::Step;
use model::{ApplierOwner, FileTree, ReadError};
use serde_json::Value;

use super::layer::{Field, Place};
use super::repository::{Object, chart_at};
use super::{Release, first_text, items, text};
use crate::{ChartSource, Parameter};

pub(super) fn releases(
    object: &Arc<Object>,
    tree: FileTree<'_>,
) -> Result<Vec<Release>, ReadError> {
    let spec = Field::new(object, &["spec"]);
    let sources = match items(&spec.get()["sources"]).len() {
        0 => vec![spec.key("source")],
        count => (0..count)
            .map(|at| spec.key("sources").below(Step::Item(at)))
            .collect(),
    };
    let mut found = Vec::new();
    for source in sources {
        let Some(chart) = chart(source.get(), tree) else {
            continue;
        };
        let helm = source.key("helm");
        let namespace = first_text(&[
            &helm.get()["namespace"],
            &spec.get()["destination"]["namespace"],
        ]);
        let name = first_text(&[&helm.get()["releaseName"]]).unwrap_or(object.name());
        let mut release = Release::new(namespace.unwrap_or_default(), name, chart);
        release.set_carrier(
            object,
            ApplierOwner::ArgoCd {
                instance: object.name().to_owned(),
            },
        );
        add_files(&mut release, source.get(), tree)?;
        add_inline(&mut release, &helm);
        for name in [
            ".argocd-source.yaml".to_owned(),
            format!(".argocd-source-{}.yaml", object.name()),
        ] {
            let path = source.get()["path"]
                .as_str()
                .and_then(|it| resolve(it, &name));
            if let Some(path) = path.filter(|it| tree.files.get(it).is_some()) {
                release.refuse(
                    &format!("{path} overrides its Application"),
                    "make the change in Git",
                );
            }
        }
        found.push(release);
    }
    Ok(found)
}

/// Returns `None` for a source that Helm does not render.
fn chart(source: &Value, tree: FileTree<'_>) -> Option<ChartSource> {
    let url = text(&source["repoURL"]);
    let has_options = source["helm"].is_object();
    let named = first_text(&[&source["chart"]]).map(|name| (url, name));
    let artifact = url
        .rsplit_once('/')
        .filter(|_| url.starts_with("oci://") && has_options);
    if ["plugin", "kustomize", "directory"]
        .iter()
        .any(|key| source[key].is_object())
    {
        return None;
    }
    if let Some((repository, name)) = named.or(artifact) {
        return Some(ChartSource::Remote {
            repository: repository.to_owned(),
            name: name.to_owned(),
            version: first_text(&[&source["targetRevision"]]).map(str::to_owned),
        });
    }
    let path = source["path"].as_str()?;
    let is_kustomized = FILE_NAMES
        .iter()
        .filter_map(|it| resolve(path, it))
        .any(|it| tree.files.get(&it).is_some());
    match chart_at(tree, path) {
        Some(chart) => (has_options || !is_kustomized).then_some(ChartSource::Git(chart)),
        None => has_options
            .then(|| ChartSource::Unknown(format!("this repository has no chart at {path}"))),
    }
}

fn add_files(release: &mut Release, source: &Value, tree: FileTree<'_>) -> Result<(), ReadError> {
    release.add_defaults(tree, true)?;
    let is_in_git = matches!(release.chart, ChartSource::Git(_));
    for (at, name) in items(&source["helm"]["valueFiles"])
        .iter()
        .map(text)
        .enumerate()
    {
        let is_pattern = name.contains(['*', '?', '[']) || name.contains("ARGOCD_");
        match of_source(source, name)
            .filter(|_| !is_pattern && (is_in_git || name.starts_with('$')))
        {
            // The chart's own file changes nothing as the first layer.
            None if at == 0 && name == "values.yaml" => {}
            Some(path) if at == 0 && release.files() == [&path] => {}
            Some(path) if tree.files.get(&path).is_some() => release.add_file(tree, &path)?,
            Some(_) if source["helm"]["ignoreMissingValueFiles"] == true => {}
            // A URL may have a password.
            _ => release.add_hidden(format!("entry {} of valueFiles", at + 1)),
        }
    }
    Ok(())
}

fn add_inline(release: &mut Release, helm: &Field) {
    let (map, string) = (helm.key("valuesObject"), helm.key("values"));
    match string.get().as_str().filter(|_| map.get().is_null()) {
        Some(text) => release.add_text(Place::Text(string.clone()), "helm.values", text),
        None => release.add(Place::Map(map.clone()), map.get()),
    }
    for (at, entry) in items(&helm.get()["parameters"]).iter().enumerate() {
        let parameter = Parameter {
            name: text(&entry["name"]).to_owned(),
            value: text(&entry["value"]).to_owned(),
            is_string: entry["forceString"] == true,
        };
        // Argo CD substitutes its build environment.
        let is_writable = helm.object.is_own && !parameter.value.contains('$');
        let field = is_writable.then(|| helm.key("parameters").below(Step::Item(at)).key("value"));
        release.parameters.push((parameter, field));
    }
    for entry in items(&helm.get()["fileParameters"]) {
        release.hidden_paths.push((
            text(&entry["name"]).to_owned(),
            "an entry of fileParameters".to_owned(),
        ));
    }
}
