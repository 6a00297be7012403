//! The way from a live applier to what gives it its document.

use std::sync::{Arc, Mutex, PoisonError};

use deployed::{Given, Parent, Readers};
use kustomize::Cache;
use model::{ApplierBuild, ApplierOwner, FileTree, RepoPath};
use serde_json::{Value, json};

use crate::{Helm, Stop};

#[derive(Clone)]
pub struct Route {
    pub child: ApplierOwner,
    pub parent: Parent,
    /// The live build of the child, if it has exactly one.
    pub(crate) build: Option<ApplierBuild>,
    /// The name and the file of each ConfigMap in Git that it substitutes from, lowest first.
    pub(crate) variable_sources: Vec<(String, RepoPath)>,
    /// Of the parent's builds, and of the child's.
    caches: Arc<Mutex<[Cache; 2]>>,
}

impl Route {
    /// Returns `None` unless a parent on the branch gives the applier.
    pub fn of(readers: &Readers, child: &ApplierOwner) -> Option<Self> {
        let mut builds = readers.builds_of(child);
        let build = builds.next().filter(|_| builds.next().is_none());
        Some(Self {
            parent: readers.parent(child)?,
            variable_sources: build
                .map(|it| readers.variable_sources(it))
                .unwrap_or_default(),
            build: build.filter(|it| it.unmodelled.is_none()).cloned(),
            child: child.clone(),
            caches: Arc::default(),
        })
    }

    pub(crate) fn with_child_cache<T>(&self, work: impl FnOnce(&mut Cache) -> T) -> T {
        work(&mut self.caches.lock().unwrap_or_else(PoisonError::into_inner)[1])
    }

    /// Renders the parent, with the inline values of each Application as a map.
    ///
    /// # Errors
    /// Fails if it cannot be rendered.
    pub fn given(&self, tree: FileTree<'_>, helm: Helm<'_, '_>) -> Result<Given, Stop> {
        self.render(&self.parent, tree, helm)
    }

    pub(crate) fn render(
        &self,
        parent: &Parent,
        tree: FileTree<'_>,
        helm: Helm<'_, '_>,
    ) -> Result<Given, Stop> {
        let mut caches = self.caches.lock().unwrap_or_else(PoisonError::into_inner);
        let mut given = parent.render(tree, helm.map(|it| it as _), &mut caches[0])??;
        given
            .objects
            .iter_mut()
            .for_each(|it| normalize(&mut it.value));
        Ok(given)
    }

    /// Returns the document of the child with its file, or with that of its set or chart.
    ///
    /// # Errors
    /// Fails if the parent cannot be rendered.
    pub fn document(
        &self,
        tree: FileTree<'_>,
        helm: Helm<'_, '_>,
    ) -> Result<Option<(RepoPath, Value)>, Stop> {
        if let Some((file, document)) = self.parent.known_document(&self.child, tree.files) {
            return Ok(Some((file.clone(), document.clone())));
        }
        let mut given = self.given(tree, helm)?;
        let found = given
            .position(&self.child)
            .map(|at| given.objects.swap_remove(at));
        Ok(found.and_then(|it| it.file.zip(Some(it.value))))
    }
}

/// Gives an Application's inline values one form. Their text may repeat a key, which only a parser resolves.
pub(crate) fn normalize(object: &mut Value) {
    if object["kind"] != "Application" {
        return;
    }
    let Some(spec) = object.get_mut("spec").and_then(Value::as_object_mut) else {
        return;
    };
    let sources = spec
        .iter_mut()
        .flat_map(|(key, value)| match (key.as_str(), value) {
            ("source", source) => std::slice::from_mut(source),
            ("sources", Value::Array(all)) => all,
            _ => &mut [],
        });
    for source in sources.filter_map(Value::as_object_mut) {
        let Some(helm) = source.get_mut("helm").and_then(Value::as_object_mut) else {
            continue;
        };
        let parsed = helm.get("values").and_then(Value::as_str).map(yaml::values);
        if let Some(Ok(documents)) = parsed
            && documents.len() <= 1
        {
            helm.remove("values");
            if helm.get("valuesObject").is_none_or(Value::is_null) {
                helm.insert(
                    "valuesObject".to_owned(),
                    documents.into_iter().next().into(),
                );
            }
        }
        helm.retain(|key, it| key != "valuesObject" || !(it.is_null() || *it == json!({})));
        if helm.is_empty() {
            source.remove("helm");
        }
    }
}
