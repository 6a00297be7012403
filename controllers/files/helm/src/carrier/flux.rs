//! Reads a HelmRelease as helm-controller does.

use std::sync::Arc;

use manifests::folder::helm::resolve;
use model::{ApplierOwner, ReadError};
use serde_json::Value;

use super::layer::{Field, Place};
use super::release::known;
use super::repository::{Object, Repository, chart_at};
use super::{Release, first_text, items, rewrite, text};
use crate::{ChartSource, Parameter};

pub(super) fn release(
    object: &Arc<Object>,
    repository: &Repository<'_>,
) -> Result<Release, ReadError> {
    let (spec, tree) = (&object.value["spec"], repository.tree);
    let or_own = |namespace: &Value| known(first_text(&[namespace]).unwrap_or(object.namespace()));
    let name = match (text(&spec["releaseName"]), text(&spec["targetNamespace"])) {
        ("", "") => object.name().to_owned(),
        ("", target) => format!("{target}-{}", object.name()),
        (name, _) => name.to_owned(),
    };
    let template = match text(&spec["chartRef"]["kind"]) {
        "" => spec["chart"]["spec"].clone(),
        _ => repository.source(&spec["chartRef"], object.namespace())?,
    };
    let chart = chart(
        &template,
        &or_own(&spec["chartRef"]["namespace"]),
        repository,
    )?
    .unwrap_or_else(|| {
        let source = spec.get("chartRef").unwrap_or(&template["sourceRef"]);
        ChartSource::Unknown(format!(
            "it comes from {} {}, which the repository does not have",
            text(&source["kind"]),
            text(&source["name"])
        ))
    });
    let mut release = Release::new(&or_own(&spec["targetNamespace"]), &name, chart);
    release.storage_namespace = Some(or_own(&spec["storageNamespace"]));
    release.set_carrier(
        object,
        ApplierOwner::HelmRelease {
            namespace: known(object.namespace()),
            name: object.name().to_owned(),
        },
    );

    for name in template
        .get("valuesFile")
        .into_iter()
        .chain(items(&template["valuesFiles"]))
        .map(text)
    {
        match resolve("", name).filter(|_| matches!(release.chart, ChartSource::Git(_))) {
            Some(path)
                if tree.files.get(&path).is_none()
                    && template["ignoreMissingValuesFiles"] == true => {}
            Some(path) => release.add_file(tree, &path)?,
            None => release.add_hidden(format!("{name} of the chart's source")),
        }
    }
    release.replaces_defaults = !release.layers.is_empty();
    if !release.replaces_defaults {
        // By default, Flux ignores a change of the chart until its version changes.
        release.add_defaults(tree, false)?;
    }
    for reference in items(&spec["valuesFrom"]) {
        add_reference(&mut release, reference, object.namespace(), repository);
    }
    release.add(
        Place::Map(Field::new(object, &["spec", "values"])),
        &spec["values"],
    );
    for renderer in items(&spec["postRenderers"]) {
        release
            .rewrites
            .extend(rewrite::read(&renderer["kustomize"], None, tree)?);
    }
    Ok(release)
}

/// Reads the spec of a HelmChart or an OCIRepository.
fn chart(
    spec: &Value,
    namespace: &str,
    repository: &Repository<'_>,
) -> Result<Option<ChartSource>, ReadError> {
    let remote = |url: &str, name: &str, versions: &[&Value]| ChartSource::Remote {
        repository: url.to_owned(),
        name: name.to_owned(),
        version: first_text(versions).map(str::to_owned),
    };
    if let Some((url, name)) = text(&spec["url"]).rsplit_once('/') {
        return Ok(Some(remote(
            url,
            name,
            &["digest", "semver", "tag"].map(|key| &spec["ref"][key]),
        )));
    }
    Ok(match text(&spec["sourceRef"]["kind"]) {
        "GitRepository" => chart_at(repository.tree, text(&spec["chart"])).map(ChartSource::Git),
        "HelmRepository" => {
            let source = repository.source(&spec["sourceRef"], namespace)?;
            source["url"]
                .as_str()
                .map(|url| remote(url, text(&spec["chart"]), &[&spec["version"]]))
        }
        _ => None,
    })
}

/// Adds an entry of `valuesFrom`.
fn add_reference(
    release: &mut Release,
    reference: &Value,
    namespace: &str,
    repository: &Repository<'_>,
) {
    let (kind, name) = (text(&reference["kind"]), text(&reference["name"]));
    let description = format!("{kind} {name}");
    let key = first_text(&[&reference["valuesKey"]]).unwrap_or("values.yaml");
    let mut named = repository
        .own
        .iter()
        .filter(|it| it.is(kind, namespace, name));
    let object = named
        .next()
        .filter(|it| named.next().is_none() && it.value.get("sops").is_none());
    let field = object
        .map(|it| Field::new(it, &["data", key]))
        .filter(|it| it.get().is_string());
    match (field, text(&reference["targetPath"])) {
        (None, "") => release.add_hidden(description),
        (Some(field), "") => {
            release.add_text(Place::Text(field.clone()), &description, text(field.get()));
        }
        (None, path) => release.hidden_paths.push((path.to_owned(), description)),
        (Some(field), path) => {
            let value = text(field.get());
            let quoted = ['"', '\'']
                .iter()
                .find_map(|it| value.strip_prefix(*it)?.strip_suffix(*it));
            let parameter = Parameter {
                name: path.to_owned(),
                value: quoted.unwrap_or(value).to_owned(),
                is_string: quoted.is_some(),
            };
            // Flux splits the value at commas and our renders do not, so they would prove nothing about a new one.
            release.parameters.push((parameter, None));
        }
    }
}
