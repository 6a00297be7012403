//! Finds the appliers that descend from the roots, by inventories and generators. Labels can be forged.
//!
//! Outside of the roots' namespaces, tenants may change appliers and their sources. There only documents are evidence.

use std::collections::{BTreeMap, BTreeSet};

use deployed::spec::argocd::{APPLICATION, Application};
use deployed::spec::flux::{KUSTOMIZATION, Kustomization};
use deployed::spec::type_of;
use deployed::{Deployment, Entry, Reach, name_of};
use model::{ApplierKind, FileTree, ReadError};
use serde_json::Value;

use super::Rules;
use crate::census::{Census, Listed, Name, Shape, flux_scope};

/// How an applier gets its authority.
#[derive(Clone, PartialEq)]
pub(super) enum Descent {
    /// It is a root, or is as its parent has it.
    Proven,
    /// Its path is gone, so it reads nothing until its parent gives it the new one.
    Moving,
    /// Its live source, path or destination is not the one that this parent gives it.
    Differs(Name),
    /// Tenants may have changed it or its source, and no document shows otherwise.
    Undocumented,
}

/// The documents of appliers, by name.
type Documents = BTreeMap<String, Vec<Value>>;

/// Compares a live setting with that of a document.
type Comparison = fn(&str, &str) -> bool;

/// The evidence about the children of the roots.
struct Lineage<'a> {
    rules: &'a Rules<'a>,
    tree: FileTree<'a>,
    declared: &'a [Deployment],
    root_namespaces: BTreeSet<String>,
}

/// An applier or a generator whose descent is proven.
struct Parent<'a> {
    name: Name,
    shape: Option<&'a Shape>,
    at_tip: Documents,
    /// What it builds from the commit that it has applied.
    applied: Documents,
}

/// Returns the descent of each applier and generator that has one.
pub(super) fn descents(
    census: &Census,
    rules: &Rules<'_>,
    tree: FileTree<'_>,
    declared: &[Deployment],
) -> Result<BTreeMap<Name, Descent>, ReadError> {
    let appliers = BTreeMap::from_iter(
        census
            .appliers
            .iter()
            .map(|listed| (Name::from(&listed.shape.applier), listed)),
    );
    let sets = BTreeMap::from_iter(census.sets.iter().map(|set| (&set.name, &set.children)));

    let roots = appliers
        .keys()
        .chain(sets.keys().copied())
        .filter(|name| rules.is_root(name));
    let mut open = Vec::from_iter(roots.cloned());
    let mut found = BTreeMap::from_iter(open.iter().map(|root| (root.clone(), Descent::Proven)));
    let root_namespaces = open.iter().map(|root| root.namespace.clone()).collect();
    let lineage = Lineage {
        rules,
        tree,
        declared,
        root_namespaces,
    };

    while let Some(name) = open.pop() {
        let listed = appliers.get(&name).copied();
        let children = match listed.map(|listed| &listed.shape) {
            // Whoever may write another repository could give itself an applier for any folder of this one.
            Some(shape) if !rules.is_root(&name) && !rules.follows_branch(shape) => None,
            Some(shape) => rules
                .deploys_beside_appliers(shape)
                .then_some(&shape.contents.children),
            None => sets.get(&name).copied(),
        };
        let Some(children) = children.filter(|children| !children.is_empty()) else {
            continue;
        };

        let parent = lineage.parent(name, listed)?;
        for name in children {
            if found.get(name) != Some(&Descent::Proven) {
                let descent = appliers.get(name).map_or(Descent::Proven, |child| {
                    lineage.descent(&parent, &child.shape)
                });
                open.extend((descent == Descent::Proven).then(|| name.clone()));
                found.insert(name.clone(), descent);
            }
        }
    }
    Ok(found)
}

impl Lineage<'_> {
    fn parent<'c>(&self, name: Name, listed: Option<&'c Listed>) -> Result<Parent<'c>, ReadError> {
        let (mut at_tip, mut applied) = Default::default();
        if let Some(Listed {
            shape, readings, ..
        }) = listed
        {
            at_tip = self.rendered_appliers(shape, self.tree)?;

            // A tenant's parent could have applied a commit of another branch.
            let mut commits = readings.iter().flat_map(|reading| &reading.applied);
            if self.is_trusted(shape)
                && let Some(files) = commits.find_map(self.rules.files_at)
            {
                applied = self.rendered_appliers(
                    shape,
                    FileTree {
                        files: &files,
                        ..self.tree
                    },
                )?;
            }
        }
        Ok(Parent {
            name,
            shape: listed.map(|listed| &listed.shape),
            at_tip,
            applied,
        })
    }

    fn descent(&self, parent: &Parent<'_>, child: &Shape) -> Descent {
        let name = Name::from(&child.applier);
        // In place of a token, a tenant could name another team.
        let is_written_as: Comparison = if self.is_trusted(child) {
            matches_tokens
        } else {
            |live, written| live == written
        };
        let [at_tip, applied] = [&parent.at_tip, &parent.applied].map(|documents| {
            document_of(documents, &name)
                .map(|document| has_source_of(child, document, is_written_as))
        });
        let is_synced = parent
            .shape
            .is_some_and(|shape| shape.contents.synced.contains(&name));
        let is_vouched_for = self.root_namespaces.contains(&parent.name.namespace)
            && (is_synced || (self.is_trusted(child) && child.has_applied_source));

        let mut builds = self.rules.own_builds(child).peekable();
        let is_gone = builds.peek().is_some()
            && builds.all(|build| self.tree.files.folder(&build.path).is_none());

        if !self.has_documented_repository(child) {
            Descent::Undocumented
        } else if at_tip.unwrap_or(is_vouched_for) {
            Descent::Proven
        } else if is_gone {
            Descent::Moving
        } else if applied == Some(true) {
            Descent::Proven
        } else if at_tip.is_none() && !self.is_trusted(child) {
            Descent::Undocumented
        } else {
            Descent::Differs(parent.name.clone())
        }
    }

    fn is_trusted(&self, shape: &Shape) -> bool {
        self.root_namespaces.contains(&shape.applier.namespace)
    }

    /// Returns `false` if a tenant may have pointed the source of a Kustomization at this repository.
    fn has_documented_repository(&self, shape: &Shape) -> bool {
        if shape.applier.kind != ApplierKind::Flux
            || self.root_namespaces.contains(&shape.source_namespace)
        {
            return true;
        }

        self.rules.own_builds(shape).all(|live| {
            let is_its_document = |document: &&Deployment| {
                name_of(&document.owner) == shape.applier.name
                    && document
                        .build
                        .as_ref()
                        .is_ok_and(|build| live.path == build.path)
            };
            let mut documents = self.declared.iter().filter(is_its_document).peekable();
            documents.peek().is_some() && documents.all(|document| self.rules.is_own(document))
        })
    }

    /// Returns the appliers that a parent builds from these files; none if that is not known, as for a chart.
    fn rendered_appliers(
        &self,
        parent: &Shape,
        tree: FileTree<'_>,
    ) -> Result<Documents, ReadError> {
        let (mut documents, mut cache) = (Documents::new(), Default::default());
        for mut build in self
            .rules
            .own_builds(parent)
            .filter(|build| build.unmodelled.is_none())
            .cloned()
        {
            if !self.is_trusted(parent) {
                build.overrides = Default::default();
            }
            let reach = Reach::of(tree, build, &mut cache)?;
            let entry = match reach.is_kustomized() {
                true => Entry::Kustomization(reach.build.path.clone()),
                false => Entry::Directory,
            };

            let output = reach
                .render(tree, &entry, &mut Default::default())
                .filter(|output| output.is_complete);
            for document in output
                .iter()
                .flat_map(|output| output.objects_of(&[KUSTOMIZATION.1, APPLICATION.1]))
            {
                let name = document["metadata"]["name"]
                    .as_str()
                    .unwrap_or_default()
                    .to_owned();
                documents.entry(name).or_default().push(document);
            }
        }
        Ok(documents)
    }
}

/// Returns the appliers and generators that count, and that no other which counts lists or has generated.
pub(super) fn parentless(census: &Census, counts: impl Fn(&Name) -> bool) -> BTreeSet<Name> {
    let appliers = census.appliers.iter().map(|listed| {
        (
            Name::from(&listed.shape.applier),
            &listed.shape.contents.children,
        )
    });
    let mut all = Vec::from_iter(
        appliers.chain(
            census
                .sets
                .iter()
                .map(|set| (set.name.clone(), &set.children)),
        ),
    );

    all.retain(|(name, _)| counts(name));
    let generated = census
        .appliers
        .iter()
        .map(|listed| &listed.shape)
        .filter(|shape| shape.generator.is_some());
    let generated = BTreeSet::from_iter(generated.map(|shape| Name::from(&shape.applier)));

    let children = all
        .iter()
        .flat_map(|(parent, children)| children.iter().filter(move |child| *child != parent));
    let children = BTreeSet::from_iter(children);
    all.iter()
        .map(|(name, _)| name)
        .filter(|name| !children.contains(name) && !generated.contains(name))
        .cloned()
        .collect()
}

fn document_of<'a>(documents: &'a Documents, name: &Name) -> Option<&'a Value> {
    documents.get(&name.name)?.iter().find(|document| {
        let namespace = document["metadata"]["namespace"].as_str();
        type_of(document).1 == name.kind
            && namespace.is_none_or(|namespace| namespace == name.namespace)
    })
}

fn has_source_of(live: &Shape, document: &Value, is_written_as: Comparison) -> bool {
    let are_written_as = |live: &[String], written: &[String]| {
        live.len() == written.len()
            && live
                .iter()
                .zip(written)
                .all(|(live, written)| is_written_as(live, written))
    };

    match live.applier.kind {
        ApplierKind::Flux => are_written_as(
            &live.flux_scope,
            &flux_scope(&Kustomization::read(document)),
        ),
        ApplierKind::ArgoCd => {
            let document = Application::read(document);
            let written = document.deployments();
            let is_same =
                |(live, written)| are_written_as(&argo_cd_scope(live), &argo_cd_scope(written));

            let files = Vec::from_iter(document.values_files());
            let has_same_file =
                |(live, written): (
                    &deployed::spec::argocd::ValuesFile,
                    &deployed::spec::argocd::ValuesFile,
                )| is_written_as(live.path.as_str(), written.path.as_str());
            live.deployments.len() == written.len()
                && live.deployments.iter().zip(&written).all(is_same)
                && live.values_files.len() == files.len()
                && live.values_files.iter().zip(&files).all(has_same_file)
        }
    }
}

/// Returns the settings with which a source of an Application could reach another team's files or objects.
fn argo_cd_scope(deployment: &deployed::Deployment) -> Vec<String> {
    let mut scope = Vec::from_iter(deployment.source.iter().map(|source| source.url.clone()));
    if let Ok(build) = &deployment.build {
        scope.extend([
            build.path.to_string(),
            build.naming.namespace.clone(),
            build.naming.default_namespace.clone(),
        ]);
        scope.extend(build.components.iter().map(ToString::to_string));
    }
    scope
}

/// A `${…}` token stands for any text.
fn matches_tokens(live: &str, written: &str) -> bool {
    let mut parts = written.split("${");
    let start = parts.next().unwrap_or_default().to_owned();
    let pattern = parts.fold(start, |pattern, part| {
        pattern + "*" + part.split_once('}').map_or("", |(_, rest)| rest)
    });
    model::wildcard::matches(&pattern, live)
}
