//! Reduces the objects of a release to the fields that editors changed.

use std::cell::LazyCell;
use std::sync::Arc;

use helm::Program;
use helm::carrier::{Deployed, Settings};
use helm::search::{Manifest, manifests};
use manifests::Policy;
use manifests::plan::{Differences, as_stored, wanted_whole};
use model::capture::{Origin, unknown_editor};
use model::fields::{Ownership, diff, may_replace};
use model::{Author, DesiredObject, FieldPath, IssueKind, Refusal, RefusalCode};
use serde_json::{Value, json};

use super::{BY_HAND, Work, failed, refused};
use crate::Planner;
use crate::autoscalers::{self, Listed, has_count, replicas};
use crate::compare::distrust_lists;
use crate::doubts::refusal;

pub(super) struct Reducer<'a, 'p> {
    planner: &'a mut Planner<'p>,
    program: &'a mut dyn Program,
    policy: &'a Policy,
    differences: &'a mut Differences,
    has_hidden_values: bool,
    /// Whether Helm has stored the release. Argo CD's is rendered again, without its hidden values.
    is_stored: bool,
}

/// Whether an object may have an edit, as far as it shows without a manifest.
pub(super) fn may_be_edited(object: &DesiredObject, policy: &Policy) -> bool {
    if let Some(fields) = object.changed_fields() {
        return !fields.is_empty();
    }
    let owners = object.ownership();
    let is_editor = |name: &&str| {
        !matches!(*name, "helm" | "helm.exe")
            && matches!(
                policy.capture.writer(&Author::Operator, Some(name)),
                Origin::Editor | Origin::Unlisted(_)
            )
    };
    let managers = owners.managers(&FieldPath::default());
    managers.is_empty() || managers.iter().any(is_editor) || has_unknown_scaler(object)
}

/// One is also the default of a manifest without a count.
fn has_unknown_scaler(object: &DesiredObject) -> bool {
    object.has_unowned_replicas()
        && replicas()
            .get(&object.value().into())
            .is_some_and(|it| *it != 1)
}

/// Returns a value with nothing but the names of its list items, so that a comparison with it lists every field.
fn emptied(value: &Value) -> Value {
    match value {
        Value::Object(map) => map
            .iter()
            .map(|(key, it)| {
                (
                    key.clone(),
                    if key == "name" {
                        it.clone()
                    } else {
                        emptied(it)
                    },
                )
            })
            .collect(),
        Value::Array(items) => items.iter().map(emptied).collect(),
        _ => Value::Null,
    }
}

impl<'a, 'p> Reducer<'a, 'p> {
    pub(super) fn new(
        planner: &'a mut Planner<'p>,
        program: &'a mut dyn Program,
        policy: &'a Policy,
        differences: &'a mut Differences,
    ) -> Self {
        Self {
            planner,
            program,
            policy,
            differences,
            has_hidden_values: false,
            is_stored: false,
        }
    }

    /// Fills in the edits of a release, and refuses those that no render can prove.
    pub(super) fn reduce(&mut self, work: &mut Work<'_>, settings: &Settings) {
        let group = work.group;
        let (deployed, older) = match settings.deployed.get(&group.name) {
            Some(Deployed::Known { current, older }) => (
                Some(manifests(current).map_err(|it| it.message)),
                &older[..],
            ),
            Some(Deployed::Unreadable(reason)) => (Some(Err(reason.clone())), &[][..]),
            None => (None, &[][..]),
        };
        work.applied.extend(
            deployed
                .iter()
                .flatten()
                .flatten()
                .map(|it| it.value.clone()),
        );
        let older =
            LazyCell::new(|| Vec::from_iter(older.iter().flat_map(|it| manifests(it)).flatten()));
        self.has_hidden_values = group
            .release
            .has_hidden_values(settings.stored_values.get(&group.name));
        self.is_stored = settings.stored_values.contains_key(&group.name);
        let mut rendered = None;
        let tree = self.planner.tree;
        let render = |program: &mut dyn Program| {
            manifests(&group.release.render_as(program, tree, &group.name)?)
        };
        let may_differ = group
            .release
            .may_differ_from(settings.stored_values.get(&group.name));
        for object in &group.objects {
            let (id, owners) = (object.id(), object.ownership().with_helm());
            if self
                .planner
                .live
                .is_some_and(|it| !it.may_differ(object, self.policy))
            {
                continue;
            }
            let is_its = |it: &&Manifest| it.is(object, &group.name.namespace);
            let fields = match (object.changed_fields(), &deployed) {
                (Some(fields), _) => {
                    let is_edit = |it: &&FieldPath| {
                        self.origin(object, &Ownership::default(), it) != Origin::Controller
                    };
                    let mut fields = Vec::from_iter(fields.iter().filter(is_edit).cloned());
                    self.leave_out_rollback(object, &mut fields, settings, work);
                    Some(fields)
                }
                _ if owners.managers(&FieldPath::default()).is_empty() => None,
                (None, Some(Ok(deployed))) => {
                    let manifest = deployed.iter().find(is_its);
                    let mut fields = self.edited_fields(object, &owners, manifest, work);
                    let is_leftover = |field: &mut FieldPath| {
                        manifest.is_none_or(|it| field.get(&it.value).is_none())
                            && older
                                .iter()
                                .filter(is_its)
                                .any(|it| self.has_live_value(&it.value, object, field))
                    };
                    for field in Vec::from_iter(fields.extract_if(.., is_leftover)) {
                        if self.planner.live.is_some() && !self.is_in_git(object, &field, work) {
                            let message = format!(
                                "{} is left over from an earlier revision",
                                shown(object, &field)
                            );
                            self.omit(
                                object,
                                refusal(
                                    RefusalCode::GitMayBeAhead,
                                    id,
                                    &message,
                                    "remove it in the cluster, or set its value in Git",
                                ),
                            );
                        }
                        work.report.notes.push(format!(
                            "{id}: {} is left over from an earlier revision, and is not written",
                            shown(object, &field)
                        ));
                    }
                    if let Some(manifest) =
                        manifest.filter(|_| may_differ && may_be_edited(object, self.policy))
                    {
                        self.report_undone(object, manifest, &fields, work);
                    }
                    Some(fields)
                }
                _ if !may_be_edited(object, self.policy) => continue,
                (None, Some(Err(reason))) => {
                    let message =
                        format!("{id} cannot be compared with what was deployed: {reason}");
                    work.refusals.push(refusal(
                        RefusalCode::GitMayBeAhead,
                        id,
                        &message,
                        "get access to the deployed release, or make the change in Git",
                    ));
                    if self.planner.live.is_some()
                        && group.relies_on_refusals(settings)
                        && !object.is_sensitive()
                    {
                        let all = rendered.get_or_insert_with(|| render(self.program));
                        self.remember_unchecked(object, all.iter().flatten().find(is_its));
                    }
                    continue;
                }
                (None, None) => match rendered.get_or_insert_with(|| render(self.program)) {
                    Ok(all) => {
                        Some(self.edited_fields(object, &owners, all.iter().find(is_its), work))
                    }
                    Err(failure) => {
                        work.refusals.push(failed(id, failure));
                        work.report.output.clone_from(&failure.output);
                        continue;
                    }
                },
            };
            self.add_edit(object, fields, work);
        }
    }

    /// Remembers the editors' fields that differ from Git, so that their next edit is refused. They may repeat a hidden value.
    fn remember_unchecked(&mut self, object: &DesiredObject, in_git: Option<&Manifest>) {
        let owners = object.ownership().with_helm();
        let mut fields = vec![FieldPath::default()];
        if let Some(manifest) = in_git {
            let old = as_stored(&manifest.value, object.served());
            let live = wanted_whole(&old, object, &self.policy.defaults);
            fields = diff(&old, &live, &[&owners]).all();
            fields.retain(|it| {
                owners.other_owner(it).is_some()
                    && self.origin(object, &owners, it) == Origin::Editor
            });
        }
        let entries = fields.into_iter().map(|it| (object.id().clone(), it));
        self.differences.remembered.extend(entries);
    }

    /// Takes out the removals that the newest revision explains. Client-side, Helm also removes what only an editor owns.
    fn leave_out_rollback(
        &mut self,
        object: &DesiredObject,
        fields: &mut Vec<FieldPath>,
        settings: &Settings,
        work: &Work<'_>,
    ) {
        let (group, value) = (work.group, object.value_with_withheld());
        let Some(Deployed::Known { current, older }) = settings.deployed.get(&group.name) else {
            return;
        };
        if self.planner.live.is_none()
            || !super::is_installed(object)
            || fields.iter().all(|it| it.get(&value).is_some())
        {
            return;
        }
        // The newest revision is not the deployed one while Helm waits for the rollout.
        let newest = self
            .program
            .deployed_since(
                &group.release,
                &group.name,
                None,
                self.planner.tree,
                &mut |_, _| {},
            )
            .unwrap_or_default();
        let revisions = match newest.first().filter(|it| *it != current) {
            Some(pending) => [Some(current), Some(pending)],
            None => [older.first(), Some(current)],
        };
        let [before, after] = revisions.map(|text| {
            let mut all = text.into_iter().flat_map(|it| manifests(it)).flatten();
            all.find(|it| it.is(object, &group.name.namespace))
                .map(|it| it.value)
                .unwrap_or_default()
        });
        let is_explained = |it: &mut FieldPath| {
            it.get(&before).is_some() && it.get(&after).or(it.get(&value)).is_none()
        };
        for field in Vec::from_iter(fields.extract_if(.., is_explained)) {
            if !self.is_in_git(object, &field, work) {
                let message = format!(
                    "the newest revision of its release removes {}, and Git has it",
                    shown(object, &field)
                );
                self.omit(
                    object,
                    refusal(
                        RefusalCode::GitMayBeAhead,
                        object.id(),
                        &message,
                        "upgrade the release, or remove the field in its values",
                    ),
                );
            }
        }
    }

    /// Reports an editor's value that equals the deployed one and not Git's. It may undo an edit that was pulled.
    fn report_undone(
        &mut self,
        object: &DesiredObject,
        deployed: &Manifest,
        edited: &[FieldPath],
        work: &mut Work<'_>,
    ) {
        let group = work.group;
        let (owners, held) = (object.ownership().with_helm(), &deployed.value);

        let mut own = diff(&emptied(held), held, &[&owners]).fields;
        own.retain(|field| {
            !edited.iter().any(|it| it.overlaps(field))
                && owners.other_owner(field).is_some()
                && self.origin(object, &owners, field) == Origin::Editor
        });
        if own.is_empty() || object.is_sensitive() {
            return;
        }
        let rendered = group
            .release
            .render_as(self.program, self.planner.tree, &group.name)
            .and_then(|it| manifests(&it));
        let report = match rendered {
            Err(failure) => Some(failed(object.id(), &failure)),
            Ok(all) => {
                let mut in_git = all.iter().filter(|it| it.is(object, &group.name.namespace));
                let field = in_git.find_map(|it| {
                    own.iter()
                        .find(|field| !self.has_live_value(&it.value, object, field))
                });
                field.map(|field| {
                    refusal(
                        RefusalCode::GitMayBeAhead,
                        object.id(),
                        &format!(
                            "an editor set {field} to the deployed value, and Git has another"
                        ),
                        "upgrade the release, or revert that value in Git",
                    )
                })
            }
        };
        if let Some(report) = report {
            work.report.notes.push(format!(
                "{}: {}; {}",
                object.id(),
                report.message,
                report.remedy
            ));
            self.omit(object, report);
        }
    }

    fn origin(&self, object: &DesiredObject, owners: &Ownership, field: &FieldPath) -> Origin {
        self.policy
            .capture
            .origin(&Author::Operator, object, owners, field)
    }

    fn has_live_value(&self, manifest: &Value, object: &DesiredObject, field: &FieldPath) -> bool {
        field.get(manifest).is_some_and(|it| {
            Some(it) == field.get(&wanted_whole(manifest, object, &self.policy.defaults))
        })
    }

    /// Returns the fields that differ from a manifest and that only editors own.
    fn edited_fields(
        &mut self,
        object: &DesiredObject,
        owners: &Ownership,
        manifest: Option<&Manifest>,
        work: &Work<'_>,
    ) -> Vec<FieldPath> {
        let release = &work.group.release;
        let old = manifest.map_or(json!({}), |it| as_stored(&it.value, object.served()));
        let is_scaled = has_unknown_scaler(object);
        let counted = if is_scaled {
            &object.scaled_by_hand()
        } else {
            object
        };
        let live = wanted_whole(&old, counted, &self.policy.defaults);
        let (mut edits, mut missing) = (Vec::new(), Vec::new());
        for field in diff(&old, &live, &[owners]).all() {
            // Without an applier, `kubectl apply` is how the output of `helmCharts` gets into the cluster.
            let is_applied = !owners.has_applier()
                && owners.managers(&field).iter().any(|it| {
                    *it == "kubectl-client-side-apply" || (*it == "kubectl" && field != replicas())
                });
            if field.get(&live).is_none() {
                missing.extend((!owners.applier_lists(&field)).then_some(field));
            } else if is_scaled && field == replicas() {
                edits.push(field);
            } else if is_applied {
                // A kustomization may add labels and annotations, or rewrite the object.
                if field.get(&old).is_some()
                    && !object.is_sensitive()
                    && release.rewriter_of(object).is_none()
                {
                    let message = format!("kubectl applied another {field} than the values render");
                    self.omit(
                        object,
                        refusal(
                            RefusalCode::GitMayBeAhead,
                            object.id(),
                            &message,
                            "apply the folder",
                        ),
                    );
                }
            } else if owners.other_owner(&field).is_some() {
                match self.origin(object, owners, &field) {
                    Origin::Editor => edits.push(field),
                    Origin::Unlisted(entry) => {
                        self.omit(object, unknown_editor(object.id(), &entry));
                    }
                    Origin::Applier | Origin::Controller => {}
                }
            }
        }
        // An edit that replaces a field, as `valueFrom` does `value`, is wrong without that removal.
        let replaced = Vec::from_iter(missing.extract_if(.., |gone| {
            edits.iter().any(|it| may_replace(&old, &live, it, gone))
        }));
        // The files also lack what hidden values supply.
        let may_be_written = self
            .planner
            .live
            .is_some_and(|it| !(self.has_hidden_values && it.reported.contains(object.id())));
        missing.retain(|it| !may_be_written || !self.is_in_git(object, it, work));
        if let Some(field) = missing
            .first()
            .filter(|_| release.rewriter_of(object).is_none())
        {
            let named = (!object.is_sensitive()).then(|| field.clone());
            self.differences
                .remembered
                .insert((object.id().clone(), named.unwrap_or_default()));
            let message = format!(
                "its release has {} and the object lacks it",
                shown(object, field)
            );
            self.omit(
                object,
                refusal(
                    RefusalCode::MissingField,
                    object.id(),
                    &message,
                    "upgrade the release, or remove the field in its values or its chart",
                ),
            );
        }
        [edits, replaced].concat()
    }

    /// Returns whether the files render a field as it is live, or lack it too.
    fn is_in_git(&mut self, object: &DesiredObject, field: &FieldPath, work: &Work<'_>) -> bool {
        self.in_git(object, work).iter().any(|stored| {
            field.get(stored) == field.get(&wanted_whole(stored, object, &self.policy.defaults))
        })
    }

    /// Returns the object as the values in Git render it; nothing if that fails.
    fn in_git(&mut self, object: &DesiredObject, work: &Work<'_>) -> Vec<serde_json::Value> {
        let group = work.group;
        let rendered = group
            .release
            .render_as(self.program, self.planner.tree, &group.name)
            .and_then(|it| manifests(&it));
        let own = rendered
            .iter()
            .flatten()
            .filter(|it| it.is(object, &group.name.namespace));
        own.map(|manifest| as_stored(&manifest.value, object.served()))
            .collect()
    }

    fn omit(&mut self, object: &DesiredObject, refusal: Refusal) {
        self.differences
            .omitted
            .insert(object.id().clone(), refusal);
    }

    /// Adds an edit of some fields, or of an object of which it is not known who wrote what.
    fn add_edit(
        &mut self,
        object: &DesiredObject,
        mut fields: Option<Vec<FieldPath>>,
        work: &mut Work<'_>,
    ) {
        let (id, release) = (object.id(), &work.group.release);
        let mut edit = object.clone();
        if self.is_stored && self.planner.live.is_some() {
            // The stored release shows what supplied a field, so an earlier refusal does not count.
            let known = object.replaced().iter().filter(|it| it.value.is_some());
            edit = edit.with_replaced(known.cloned().collect());
        }
        if let Some(fields) = fields
            .as_mut()
            .filter(|fields| fields.contains(&replicas()))
        {
            match self.may_write_count(object, work) {
                true => edit = edit.scaled_by_hand(),
                false => fields.retain(|it| *it != replicas()),
            }
        }
        let has_no_old_values =
            object.changed_fields().is_none() && release.has_hidden_values(None);
        // A watched edit carries only an applier's old values.
        let may_replace_unread = object.applier().is_none() && release.has_unread_source();
        // An editor's value may repeat a hidden one, and nobody reviews what the operator writes.
        let live = self.planner.live.filter(|_| !self.is_stored);
        let is_unchecked = live.is_some() && (has_no_old_values || may_replace_unread);
        let is_reported = has_no_old_values && live.is_some_and(|it| it.reported.contains(id));
        if is_unchecked
            && !is_reported
            && let Some(fields) = &mut fields
        {
            fields.retain(|it| !self.is_in_git(&edit, it, work));
        }
        let mut edit = Arc::new(match fields {
            Some(fields) if fields.is_empty() => return,
            Some(fields) => edit.only(fields),
            None => edit,
        });
        let may_copy_secret = has_no_old_values && work.applied.is_empty();
        if may_copy_secret {
            distrust_lists(&mut edit);
        }
        work.refusals.push(if object.is_sensitive() {
            refused(
                id,
                IssueKind::HelmUnsupportedEdit,
                "it is sensitive, and values are plain text",
                BY_HAND,
            )
        } else if let Some(rewriter) = release.rewriter_of(object) {
            refusal(
                RefusalCode::SuppliedByApplier,
                id,
                &format!("{rewriter} may change it after Helm has rendered it"),
                BY_HAND,
            )
        } else if is_unchecked || (may_copy_secret && edit.changed_fields().is_none()) {
            let message =
                "some values of its release are not read, and nothing tells them from an edit";
            refusal(
                RefusalCode::SuppliedByApplier,
                id,
                message,
                "pass --before, or use kubectl get --show-managed-fields",
            )
        } else if self
            .planner
            .guard
            .is_some_and(|it| !it.secrets_in(&edit).is_empty())
            || self
                .planner
                .cluster
                .as_mut()
                .is_some_and(|it| super::live::repeats_secret(*it, &edit, self.policy))
        {
            refusal(
                RefusalCode::SubstitutedSecret,
                id,
                "the edit repeats a value that an applier takes from a Secret",
                BY_HAND,
            )
        } else {
            return work.edits.push(Arc::unwrap_or_clone(edit));
        });
    }

    /// A count that has no field manager, or that the chart does not render yet, is written only if no autoscaler targets
    /// the workload.
    fn may_write_count(&mut self, object: &DesiredObject, work: &Work<'_>) -> bool {
        let is_persons = !object.has_unowned_replicas();
        // The search ignores the count of a recorded autoscaler.
        let is_recorded = object.is_scaled_or_held(&replicas());
        if is_recorded || (is_persons && self.planner.cluster.is_none()) {
            return true;
        }
        let cluster = self.planner.cluster.as_deref_mut();
        let is_autoscaled = cluster.and_then(|cluster| Listed::default().targets(cluster, object));
        match is_autoscaled {
            Some(false) => return true,
            _ if is_persons && self.in_git(object, work).iter().all(has_count) => return true,
            Some(true) if is_persons => self.omit(object, autoscalers::autoscaled(object.id())),
            Some(true) => {}
            None => self.omit(object, autoscalers::unknown(object.id())),
        }
        false
    }
}

/// The keys of a sensitive object may be secret too.
fn shown(object: &DesiredObject, field: &FieldPath) -> String {
    if object.is_sensitive() {
        "a field".to_owned()
    } else {
        field.to_string()
    }
}
