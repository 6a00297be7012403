//! Reads the Helm sources of an Application as Argo CD does.

use std::sync::Arc;

use deployed::spec::argocd::{Application, ApplicationSource, Helm};
use deployed::spec::first;
use deployed::{OwnSources, Source, glob_matches};
use kustomize::FILE_NAMES;
use manifests::folder::helm::resolve;
use model::{ApplierOwner, FileTree, ReadError, RepoPath};
use yaml::Step;

use super::layer::{Field, ParameterPlace, Place};
use super::repository::{Object, chart_at};
use super::{Release, source_file};
use crate::{ChartSource, Parameter};

pub(super) fn releases(
    object: &Arc<Object>,
    own: &Arc<OwnSources>,
    tree: FileTree<'_>,
) -> Result<Vec<Release>, ReadError> {
    let application = Application::read(&object.value);
    let all = Vec::from_iter(application.sources().map(|(_, source)| source.source()));
    let is_ours = |source: &Source| own.has_files_of(source, &all);

    let mut found = Vec::new();
    for (index, source) in application.sources() {
        let Some(chart) = chart(source, is_ours(&source.source()).then_some(tree)) else {
            continue;
        };
        let helm = source.helm.clone().unwrap_or_default();
        let namespace = first(&[&helm.namespace, &application.spec.destination.namespace]);
        let name = first(&[&helm.release_name]).unwrap_or(object.name());

        let mut release = Release::new(namespace.unwrap_or_default(), name, chart);
        release.sources = Arc::clone(own);
        release.set_carrier(
            object,
            ApplierOwner::ArgoCd {
                instance: object.name().to_owned(),
            },
        );

        let own_file = |name: &str| {
            Some(
                application
                    .values_file(index, name)
                    .filter(|file| is_ours(&file.source))?
                    .path,
            )
        };
        add_files(&mut release, &helm, own_file, tree)?;

        let field = match index {
            Some(index) => Field::new(object, &["spec", "sources"]).below(Step::Item(index)),
            None => Field::new(object, &["spec", "source"]),
        };
        add_inline(&mut release, &helm, &field.key("helm"));
        let existing = |name: &str| own_file(name).filter(|path| tree.files.get(path).is_some());
        if let Some(file) = existing(".argocd-source.yaml") {
            release.refuse(&source_file::overrides(&file), "make the change in Git");
        }
        if let Some(file) = existing(&format!(".argocd-source-{}.yaml", object.name())) {
            release.add_source_file(tree, &file)?;
        }
        release.hide_live_parameters();
        release.options.skips_schema = helm.skips_schema;
        found.push(release);
    }
    Ok(found)
}

/// Returns `None` for a source that Helm does not render. A source in another repository or branch has no tree.
fn chart(source: &ApplicationSource, tree: Option<FileTree<'_>>) -> Option<ChartSource> {
    if source.plugin.is_some() || source.kustomize.is_some() || source.directory.is_some() {
        return None;
    }

    let (url, has_options) = (source.repo_url.as_str(), source.helm.is_some());
    let named = first(&[&source.chart]).map(|name| (url, name));
    let artifact = url
        .rsplit_once('/')
        .filter(|_| url.starts_with("oci://") && has_options);
    if let Some((repository, name)) = named.or(artifact) {
        return Some(ChartSource::Remote {
            repository: repository.to_owned(),
            name: name.to_owned(),
            version: first(&[&source.target_revision]).map(str::to_owned),
        });
    }

    let path = source.path.as_deref()?;
    let Some(tree) = tree else {
        return has_options.then(|| {
            ChartSource::OtherRepository(crate::GitChart {
                url: url.to_owned(),
                revision: source.target_revision.clone(),
                path: path.to_owned(),
                place: source.source().to_string(),
            })
        });
    };
    let is_kustomized = FILE_NAMES
        .iter()
        .filter_map(|name| resolve(path, name))
        .any(|file| tree.files.get(&file).is_some());
    match chart_at(tree, path) {
        Some(chart) => (has_options || !is_kustomized).then_some(ChartSource::Git(chart)),
        None => has_options
            .then(|| ChartSource::Unknown(format!("this repository has no chart at {path}"))),
    }
}

fn add_files(
    release: &mut Release,
    helm: &Helm,
    own_file: impl Fn(&str) -> Option<RepoPath>,
    tree: FileTree<'_>,
) -> Result<(), ReadError> {
    release.add_defaults(tree, true)?;

    let is_in_git = matches!(release.chart, ChartSource::Git(_));
    let listed = Vec::from_iter(helm.value_files.iter().filter_map(|it| own_file(it)));

    for (at, name) in helm.value_files.iter().enumerate() {
        // A variable that is left changes with each commit.
        let is_known =
            |path: &RepoPath| !path.as_str().contains('$') && (is_in_git || name.starts_with('$'));
        let written = own_file(name).filter(is_known);
        let Some((written, paths)) =
            written.and_then(|it| glob_matches(tree.files, &it).map(|all| (it, all)))
        else {
            // The chart's own file changes nothing as the first layer.
            if at > 0 || name != "values.yaml" {
                release.add_hidden(unread(at));
            }
            continue;
        };

        for path in paths {
            // A glob leaves out the files that have a place in the list already.
            let is_repeated =
                path != written && (listed.contains(&path) || release.files().contains(&&path));
            match tree.files.get(&path) {
                _ if is_repeated || (at == 0 && release.files() == [&path]) => {}
                Some(_) => release.add_file(tree, &path)?,
                None if helm.ignores_missing_files => {}
                None => release.add_hidden(unread(at)),
            }
        }
    }
    Ok(())
}

/// Does not quote the entry, because a URL may have a password.
fn unread(position: usize) -> String {
    format!("entry {} of valueFiles", position + 1)
}

fn add_inline(release: &mut Release, helm: &Helm, field: &Field) {
    match helm
        .values
        .as_ref()
        .filter(|_| helm.values_object.is_null())
    {
        Some(text) => release.add_text(Place::Text(field.key("values")), "helm.values", text),
        None => release.add(Place::Map(field.key("valuesObject")), &helm.values_object),
    }

    for (at, entry) in helm.parameters.iter().cloned().enumerate() {
        // Argo CD substitutes its build environment.
        let is_writable = field.object.is_own && !entry.value.contains('$');
        let place = is_writable.then(|| field.key("parameters").below(Step::Item(at)).key("value"));
        release.parameters.push((
            Parameter {
                name: entry.name,
                value: entry.value,
                is_string: entry.is_string,
            },
            place.map(ParameterPlace::Object),
        ));
    }

    for entry in &helm.file_parameters {
        release
            .hidden_paths
            .push((entry.name.clone(), "an entry of fileParameters".to_owned()));
    }
}
