//! Lists the live objects of a build's releases, and finds what was deployed for the edited ones.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;

use helm::carrier::Release;
use helm::search::manifests;
use helm::{ChartSource, Failure};
use helm::{DeployedValues, Installed};
use model::capture::{FolderKind, Origin};
use model::fields::Ownership;
use model::{Author, Collection, DesiredObject, FieldPath, Namespace, ResourceId, Scope, Selector};
use serde_json::Value;

use super::homes::is_carrier;
use super::stored::Revisions;
use super::{Releases, application};
use crate::charts::title;
use crate::complain;
use crate::pull::builds::Document;
use crate::pull::live::{Live, left_out};
use crate::pull::output::listed;
use crate::pull::sharing::Appliers;
use crate::pull::unwanted::label;
use crate::pull::{Run, history};
use crate::report::ObjectReport;

/// What the cluster has of some releases.
#[derive(Default)]
pub(in crate::pull) struct Released {
    pub(in crate::pull) objects: BTreeMap<ResourceId, Arc<DesiredObject>>,
    /// The releases that are not compared, by reason.
    skipped: BTreeMap<String, BTreeSet<String>>,
    /// Whether one of those is skipped although it may be deployed, or a flag names it.
    pub(in crate::pull) has_failed: bool,
    /// The releases that Helm itself applies on the server side.
    pub(in crate::pull) server_side: BTreeSet<String>,
}

impl Released {
    /// Lists the objects of the releases, and takes them out of `live`.
    pub(in crate::pull) fn read(
        run: &Run<'_>,
        all: Vec<Release>,
        appliers: &Appliers,
        live: &mut Live,
    ) -> Self {
        let mut released = Self::default();
        for release in all {
            let carrier = live
                .appliers
                .iter()
                .find(|(id, _)| is_carrier(id, &release));
            let other = carrier
                .map(|(_, owner)| owner)
                .filter(|owner| owner.kind().is_some() && !appliers.applies_folder(owner));

            let is_unlisted = release.owner.is_some()
                && live
                    .unlisted
                    .iter()
                    .any(|unlisted| unlisted.resource.as_deref() == Some("helmreleases"));
            let result = match (run.releases, other) {
                (Some(_), Some(other)) if !run.flags.ignore_appliers => Err(format!(
                    "{other} applies it from another folder; pass that folder, or --ignore-appliers"
                )),
                (Some(_), None) if is_unlisted && !run.flags.ignore_appliers => Err(
                    "it is not known which folder applies it; pass --ignore-appliers".to_owned(),
                ),
                (Some(releases), _) => released.add(run, releases, &release, live),
                (None, _) => Err("pass --helm".to_owned()),
            };

            if let Err(reason) = result {
                released
                    .skipped
                    .entry(reason)
                    .or_default()
                    .insert(title(&release.name));
            }
        }

        let reported: BTreeSet<_> = released
            .objects
            .keys()
            .map(|id| Some(ObjectReport::of(id)))
            .collect();
        live.objects
            .retain(|object| !released.objects.contains_key(object.id()));
        live.new.retain(|id| !released.objects.contains_key(id));
        live.undocumented
            .retain(|report| !reported.contains(&report.object));
        released
    }

    fn add(
        &mut self,
        run: &Run<'_>,
        releases: &Releases,
        release: &Release,
        live: &mut Live,
    ) -> Result<(), String> {
        let name = &release.name;
        let application = releases.application(release);
        let is_other = application
            .map(|application| helm::carrier::is_other_environment(application, release, run.tree));
        if is_other
            .transpose()
            .map_err(|error| error.source.to_string())?
            == Some(true)
        {
            self.has_failed = true;
            return Err(
                "the live Application has another environment's values; check the path and --context"
                    .to_owned(),
            );
        }

        let stored = match release.storage_namespace.as_deref() {
            Some("") => Revisions::read(run, &name.namespace, &name.name),
            Some(namespace) => Revisions::read(run, namespace, &name.name),
            None => Ok(None),
        };
        let version = match (&stored, application, &release.chart) {
            (Ok(Some(stored)), ..) => Some(stored.current.version_of(release)),
            (_, Some(application), ChartSource::Remote { name, .. }) => {
                application::chart_version(application, name)
            }
            _ => None,
        };
        releases
            .program
            .borrow_mut()
            .versions
            .extend(version.map(|version| (name.clone(), version.to_owned())));

        let expected = match (&stored, application.and_then(application::resources)) {
            (Ok(Some(stored)), _) => without_hooks(&stored.current.manifest),
            (_, Some(resources)) => Ok(resources),
            _ => release
                .render(&mut *releases.program.borrow_mut(), run.tree)
                .and_then(|output| without_hooks(&output)),
        };
        let expected = expected.map_err(|failure| {
            self.has_failed = true;
            failure.output.inspect(|output| {
                complain(&format!("release {}: helm: {}", title(name), output.trim()));
            });
            format!("{}; {}", failure.message, failure.remedy)
        })?;
        let objects = self.list(run, release, expected, live)?;

        let installed = match (stored, application) {
            (Err(problem), _) => unreadable(problem),
            (Ok(Some(stored)), _) => stored.installed(),
            (Ok(None), Some(application))
                if objects.iter().any(|object| has_editor(run, object)) =>
            {
                installed(run, releases, application, release)
            }
            (Ok(None), None) if release.owner.as_ref().and_then(application::name).is_some() => {
                unreadable("its Application cannot be read".to_owned())
            }
            (Ok(None), _) if release.storage_namespace.is_some() => Installed {
                deployed: None,
                parameters: Vec::new(),
                values: DeployedValues::Unknown(Failure::not_stored()),
            },
            (Ok(None), _) => Installed::default(),
        };
        releases
            .settings
            .borrow_mut()
            .installed
            .insert(name.clone(), installed);

        self.objects.extend(
            objects
                .into_iter()
                .map(|object| (object.id().clone(), Arc::new(object))),
        );
        Ok(())
    }

    /// Returns the selected objects among the expected ones, and reports the missing ones. Fails if all are missing.
    fn list(
        &mut self,
        run: &Run<'_>,
        release: &Release,
        expected: Vec<Value>,
        live: &mut Live,
    ) -> Result<Vec<DesiredObject>, String> {
        let flags = &run.flags.cluster;
        let namespace =
            Namespace::new(&release.name.namespace).map_err(|error| error.to_string())?;
        let documents = expected.into_iter().filter_map(|mut manifest| {
            *manifest.pointer_mut("/metadata/name")? = release.live_name(&manifest).into();
            Document::of(manifest, run.kinds)
        });

        let mut wanted = Vec::from_iter(
            documents.filter_map(|document| Some((document.id(&namespace)?, document.served))),
        );
        wanted.retain(|(id, _)| run.objects.select(id, run.flags));
        if wanted.is_empty() && !run.objects.is_empty() {
            return Ok(Vec::new());
        }
        // As with `helm -n`, the namespace of a release stands for all its objects.
        if flags
            .namespace
            .as_ref()
            .is_some_and(|only| *only != namespace)
        {
            wanted.retain(|(id, _)| id.namespace == flags.namespace);
            if wanted.is_empty() {
                return Err("-n names another namespace".to_owned());
            }
        }

        let scope = |id: &ResourceId| {
            id.namespace
                .clone()
                .map_or(Scope::Cluster, Scope::Namespace)
        };
        let lists = run
            .lists
            .get(wanted.iter().map(|(id, served)| (*served, scope(id))));

        let (mut objects, mut missing) = (Vec::new(), Vec::new());
        for ((id, served), list) in wanted.iter().zip(lists) {
            let mut miss = |why| {
                missing.push(left_out(
                    id,
                    &served.kind,
                    format!("release {} has it, but {why}", title(&release.name)),
                ));
            };
            let entry = match list.map(|objects| objects.get(id).map(Rc::clone)) {
                Ok(Some(entry)) => entry,
                Ok(None) => {
                    miss("the cluster does not");
                    continue;
                }
                Err(problem) => {
                    let collection = Collection {
                        type_id: id.type_id.clone(),
                        scope: scope(id),
                        selector: Selector::everything(),
                    };
                    live.finish(&collection, Err(problem));
                    continue;
                }
            };

            let found = entry.object();
            let is_selected = flags
                .selector
                .as_ref()
                .is_none_or(|selector| selector.matches(|key| label(&found, key)));
            let Some(object) = run
                .sanitize(&found, FolderKind::Owned)
                .ok()
                .filter(|_| is_selected)
            else {
                continue;
            };
            let object = object.with_ownership(&Ownership::of(&found.value));
            if !release.is_inflated() && !release.marks(&object) {
                miss("something else has deployed it");
                continue;
            }

            let mut managers = found.value["metadata"]["managedFields"]
                .as_array()
                .into_iter()
                .flatten();
            if managers.any(|entry| entry["manager"] == "helm" && entry["operation"] == "Apply") {
                self.server_side.insert(title(&release.name));
            }
            live.listed.insert(id.clone(), entry);
            objects.push(object);
        }

        if !wanted.is_empty() && missing.len() == wanted.len() {
            self.has_failed |= release.owner.is_none();
            return Err("not installed; check --context and -n".to_owned());
        }
        live.left_out.extend(missing);
        Ok(objects)
    }

    pub(in crate::pull) fn skipped_count(&self) -> usize {
        self.skipped.values().map(BTreeSet::len).sum()
    }

    pub(in crate::pull) fn has_skipped(&self) -> bool {
        !self.skipped.is_empty()
    }

    /// Adds what the report shows of another build's releases.
    pub(in crate::pull) fn extend(&mut self, other: Self) {
        self.server_side.extend(other.server_side);
        for (reason, names) in other.skipped {
            self.skipped.entry(reason).or_default().extend(names);
        }
    }

    pub(in crate::pull) fn notes(&self) -> impl Iterator<Item = String> {
        self.skipped.iter().map(|(reason, names)| {
            let subject = if names.len() == 1 {
                "release was"
            } else {
                "releases were"
            };
            format!(
                "{} {subject} not compared ({}): {reason}",
                names.len(),
                listed(names)
            )
        })
    }
}

/// Renders a release as Argo CD has applied it.
fn installed(run: &Run<'_>, releases: &Releases, live: &Value, release: &Release) -> Installed {
    let program = &mut *releases.past_program.borrow_mut();
    let mut missing = None;
    let rendered = application::installed(live, release, program, run.tree, &mut |commit, read| {
        let commit = commit.to_string();
        missing = run
            .checkout
            .git(&["cat-file", "-e", &commit])
            .is_err()
            .then(|| commit.clone());
        if missing.is_none() {
            history::at_commit(&run.checkout, &commit, read);
        }
    });
    match (rendered, missing) {
        (Ok(installed), _) => installed,
        (_, Some(commit)) => unreadable(format!(
            "the working copy lacks the applied commit {commit}; run git pull"
        )),
        (Err(failure), None) => Installed::unreadable(failure),
    }
}

fn unreadable(reason: String) -> Installed {
    Installed::unreadable(Failure::unknown_values(
        reason,
        "get access to the deployed release, or make the change in Git",
    ))
}

fn without_hooks(text: &str) -> Result<Vec<Value>, Failure> {
    Ok(manifests(text)?
        .into_iter()
        .filter(|manifest| !manifest.is_hook())
        .map(|manifest| manifest.value)
        .collect())
}

fn has_editor(run: &Run<'_>, object: &DesiredObject) -> bool {
    let is_editor = |manager: &&str| {
        run.policy.capture.writer(&Author::Operator, Some(manager)) == Origin::Editor
    };
    object
        .ownership()
        .managers(&FieldPath::default())
        .iter()
        .any(is_editor)
}
