//! Gives a release the document that its parent renders, and writes a change of that there.
//!
//! That is a generated Application, or a HelmRelease with the patches and variables of its Kustomization.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::Arc;

use deployed::{Given, Readers, name_of, read_text};
use kustomize::change::marker;
use model::fields::{copy_fields, diff_by_name};
use model::{ApplierOwner, FileTree, IssueKind, ReadError, RepoPath};
use routes::verify::ObjectEdit;
use routes::{Helm, Route, Siblings, Site, lend};
use serde_json::Value;
use yaml::{self, Step};

use super::release::not_writable;
use super::repository::Object;
use super::write::{self, BY_HAND};
use super::{Settings, Stop, Workspace, Written, text};
use crate::Failure;

/// The document of a release in one commit. Not `Debug`, because values may hold passwords.
pub struct Routed {
    /// The Application or the HelmRelease.
    pub owner: ApplierOwner,
    /// From the Application, or from the Kustomization of the HelmRelease.
    pub route: Route,
    /// `None` if the commit does not give it.
    pub(super) document: Option<Document>,
}

pub(super) struct Document {
    pub(super) value: Value,
    /// An Application with what the live inline values of its parent give.
    pub(super) whole: Option<Value>,
    pub(super) file: RepoPath,
    pub(super) inputs: BTreeSet<RepoPath>,
    /// What gives a part of it, each with the paths that carry our comment.
    pub(super) parts: Vec<(Value, Vec<Vec<Step>>)>,
}

impl From<routes::Stop> for Stop {
    fn from(stop: routes::Stop) -> Self {
        match stop {
            routes::Stop::Read(error) => Self::Read(error),
            routes::Stop::Waits(reason) => Self::Refused(Failure {
                is_transient: true,
                ..not_writable(reason, "check the chart if this lasts")
            }),
            routes::Stop::Refused(obstacle) => {
                let line = obstacle.line.map(|it| format!(" (line {it})"));
                write::stop(
                    obstacle.reason + &line.unwrap_or_default(),
                    &obstacle.remedy,
                )
            }
        }
    }
}

impl Routed {
    fn read(
        owner: &ApplierOwner,
        route: &Route,
        tree: FileTree<'_>,
        helm: Helm<'_, '_>,
    ) -> Result<Self, Stop> {
        let document = match owner {
            ApplierOwner::HelmRelease { namespace, name } => {
                release(route, (namespace, name), tree, helm)
            }
            _ => application(route, tree, helm),
        };
        Ok(Self {
            owner: owner.clone(),
            route: route.clone(),
            document: match document {
                // The release is then read as it is without a route.
                Err(routes::Stop::Refused(_)) => None,
                document => document?,
            },
        })
    }

    /// Returns a generated Application as a render has it. That includes hidden values, so it is only compared.
    pub fn in_render(route: Route, given: &Given) -> Self {
        let child = given.position(&route.child).map(|at| &given.objects[at]);
        let document = child.and_then(|child| {
            Some(Document {
                value: child.value.clone(),
                whole: None,
                file: child.file.clone()?,
                inputs: BTreeSet::new(),
                parts: Vec::new(),
            })
        });
        Self {
            owner: route.child.clone(),
            route,
            document,
        }
    }

    pub(super) fn is_application(&self) -> bool {
        matches!(self.owner, ApplierOwner::ArgoCd { .. })
    }
}

fn application(
    route: &Route,
    tree: FileTree<'_>,
    helm: Helm<'_, '_>,
) -> Result<Option<Document>, routes::Stop> {
    let Some(declared) = route.declaration(tree, helm)?.filter(|it| it.is_generated) else {
        return Ok(None);
    };
    let marks = marks_of_parent(route, tree, &declared.document)?;
    Ok(Some(Document {
        parts: vec![(declared.document.clone(), marks)],
        whole: Some(declared.whole().clone()),
        value: declared.document,
        file: declared.file,
        inputs: declared.inputs,
    }))
}

/// Finds the inline values that have our comment in the parent's values, by their last keys and their value.
fn marks_of_parent(
    route: &Route,
    tree: FileTree<'_>,
    application: &Value,
) -> Result<Vec<Vec<Step>>, ReadError> {
    let key = |it: &str| Step::Key(it.to_owned());
    let sources = marker::children(&application["spec"]["sources"]).into_iter();
    let sources = sources
        .map(|(at, _)| vec![key("sources"), at])
        .chain([vec![key("source")]]);
    let roots = Vec::from_iter(sources.map(|it| {
        [
            vec![key("spec")],
            it,
            vec![key("helm"), key("valuesObject")],
        ]
        .concat()
    }));

    let mut found = Vec::new();
    for file in route.parent.values_files() {
        let text = read_text(tree, file)?.unwrap_or_default();
        let marks = marker::marked(file, &text);
        let documents = if marks.is_empty() {
            Value::Null
        } else {
            marker::expanded(file, &text)
        };
        for (mark, root) in marks
            .iter()
            .flat_map(|mark| roots.iter().map(move |root| (mark, root)))
        {
            let paths = (1..=mark.len()).map(|start| [root, &mark[start..]].concat());
            found.extend(
                paths.filter(|it| marker::at(application, it) == marker::at(&documents, mark)),
            );
        }
    }
    Ok(found)
}

fn release(
    route: &Route,
    (namespace, name): (&str, &str),
    tree: FileTree<'_>,
    helm: Helm<'_, '_>,
) -> Result<Option<Document>, routes::Stop> {
    let Some((file, applier)) = route.document(tree, helm)? else {
        return Ok(None);
    };
    let output = route.output(tree, Some(&applier))?;
    let Some(object) = output.and_then(|it| it.find("HelmRelease", Some(namespace), name)) else {
        return Ok(None);
    };

    let mut parts = Vec::new();
    for entry in route.patches_in(&applier) {
        let patch = text(&entry["patch"]);
        let value = yaml::values(patch)
            .unwrap_or_default()
            .into_iter()
            .next()
            .unwrap_or_default();
        let target = entry.get("target").unwrap_or(&value["metadata"]);
        if value["kind"] == "HelmRelease" && [name, ""].contains(&text(&target["name"])) {
            let marks = marker::marked(&file, patch)
                .into_iter()
                .map(|it| it[1..].to_vec());
            parts.push((
                value,
                marks
                    .chain(routes::is_own_patch(&entry).then(Vec::new))
                    .collect(),
            ));
        }
    }
    Ok(Some(Document {
        value: object.value,
        whole: None,
        inputs: [file.clone()].into(),
        file,
        parts,
    }))
}

impl Settings {
    /// Finds the routes of these Applications and HelmReleases.
    ///
    /// # Errors
    /// Fails if a file cannot be read, or for a transient reason.
    pub fn follow(
        &mut self,
        owners: &BTreeSet<ApplierOwner>,
        readers: &Readers,
        tree: FileTree<'_>,
        mut helm: Helm<'_, '_>,
    ) -> Result<(), Stop> {
        for owner in owners {
            let route = match owner {
                ApplierOwner::HelmRelease { .. } => readers
                    .applier_of(owner)
                    .and_then(|it| Route::of(readers, it)),
                // The planner edits a document that a build has.
                ApplierOwner::ArgoCd { .. } => Route::of(readers, owner)
                    .filter(|it| it.parent.known_document(owner, tree.files).is_none()),
                ApplierOwner::Flux { .. } | ApplierOwner::Manager { .. } => None,
            };
            if let Some(route) = route {
                let routed = Routed::read(owner, &route, tree, lend(&mut helm))?;
                self.routes
                    .extend(routed.document.is_some().then(|| Arc::new(routed)));
            }
        }
        Ok(())
    }

    /// Returns them with the document that other files give a release, and without the routes of other releases.
    ///
    /// # Errors
    /// Fails like [`follow`](Self::follow).
    pub fn at(
        &self,
        owner: Option<&ApplierOwner>,
        tree: FileTree<'_>,
        mut helm: Helm<'_, '_>,
    ) -> Result<Cow<'_, Self>, Stop> {
        if self.routes.is_empty() {
            return Ok(Cow::Borrowed(self));
        }
        let mut routes = Vec::new();
        for known in self
            .routes
            .iter()
            .filter(|it| is_same_owner(&it.owner, owner))
        {
            routes.push(Arc::new(Routed::read(
                &known.owner,
                &known.route,
                tree,
                lend(&mut helm),
            )?));
        }
        Ok(Cow::Owned(Self {
            routes,
            ..self.clone()
        }))
    }
}

/// The files may lack the namespace that a mark has.
fn is_same_owner(mark: &ApplierOwner, in_files: Option<&ApplierOwner>) -> bool {
    match (mark, in_files) {
        (ApplierOwner::ArgoCd { .. }, Some(other @ ApplierOwner::ArgoCd { .. })) => {
            name_of(mark) == name_of(other)
        }
        (_, other) => other == Some(mark),
    }
}

impl Workspace<'_> {
    /// Writes the new form of a document that has a route. Returns the file that takes it.
    pub(super) fn edit_routed(
        &self,
        (object, routed): (&Object, &Routed),
        (value, siblings): (Value, Siblings),
        helm: Helm<'_, '_>,
        written: &mut Written,
    ) -> Result<RepoPath, Stop> {
        let readers = self.policy.find_readers(self.tree, None)?;
        let site = Site {
            tree: self.tree,
            folder: self.folder,
            policy: self.policy,
            readers: &readers,
        };
        let files = match routed.is_application() {
            true => write_application(site, &routed.route, (value, siblings), helm)?,
            false => {
                let fields = diff_by_name(&object.value, &value);
                let in_files = object.in_files.as_ref();
                let is_supplied = |it: &model::FieldPath| {
                    in_files.is_none_or(|own| it.get(own) != it.get(&object.value))
                };
                if let Some(in_files) = in_files.filter(|_| !fields.iter().any(is_supplied)) {
                    let mut edited = in_files.clone();
                    copy_fields(&mut edited, &value, &fields);
                    match self.plan_object(object, in_files, edited)? {
                        Err(refusal) if refusal.issue == Some(IssueKind::WriteFanIn) => {}
                        planned => return self.take_planned(object, planned, written),
                    }
                }
                let edit = ObjectEdit {
                    kind: "HelmRelease".to_owned(),
                    namespace: Some(object.namespace().to_owned()),
                    name: object.name().to_owned(),
                    apply: Arc::new(move |rendered| {
                        let mut wanted = rendered.clone();
                        copy_fields(&mut wanted, &value, &fields);
                        wanted
                    }),
                };
                (routed.route).write_object(site, helm, (&edit, &|_| true), &mut |_| false)?
            }
        };
        let file = files.keys().next().cloned();
        written.files.extend(files);
        file.ok_or_else(|| write::stop("its parent gives that value already".to_owned(), BY_HAND))
    }
}

fn write_application(
    site: Site<'_>,
    route: &Route,
    wanted: (Value, Siblings),
    mut helm: Helm<'_, '_>,
) -> Result<routes::Files, Stop> {
    let declared = route.declaration(site.tree, lend(&mut helm))?;
    let declared = declared.ok_or_else(|| {
        write::stop(
            "its parent no longer gives its Application".to_owned(),
            BY_HAND,
        )
    })?;
    Ok(route.write_document(site, helm, &declared, wanted)?)
}
