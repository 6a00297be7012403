//! Reduces the objects of a release to the fields that editors changed.

use std::cell::LazyCell;

use helm::carrier::Deployed;
use helm::search::{Manifest, manifests};
use helm::{Failure, Program, RecentRevisions};
use manifests::Policy;
use manifests::plan::{Differences, as_stored, wanted_whole};
use model::capture::{Origin, is_addition, unknown_editor};
use model::fields::{Ownership, diff, may_replace};
use model::{Author, DesiredObject, Edit, FieldPath, Refusal, RefusalCode};
use serde_json::{Value, json};

use super::{BY_HAND, Work, failed};
use crate::Planner;
use crate::autoscalers::{self, Listed, has_count, replicas};
use crate::doubts::refusal;

pub(super) struct Reducer<'a, 'p> {
    pub(super) planner: &'a mut Planner<'p>,
    program: &'a mut dyn Program,
    policy: &'a Policy,
    differences: &'a mut Differences,
    /// Why Git's values were not rendered, if a later plan may succeed.
    interrupted: Option<Failure>,
}

/// Whether an object may have an edit, as far as it shows without a manifest.
pub(super) fn may_be_edited(object: &Edit, policy: &Policy) -> bool {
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
    object.has_unmanaged_replicas()
        && replicas()
            .get(&object.value().into())
            .is_some_and(|count| *count != 1)
}

/// Returns a value with nothing but the names of its list items, so that a comparison with it lists every field.
pub(crate) fn emptied(value: &Value) -> Value {
    match value {
        Value::Object(map) => map
            .iter()
            .map(|(key, child)| {
                (
                    key.clone(),
                    if key == "name" {
                        child.clone()
                    } else {
                        emptied(child)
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
            interrupted: None,
        }
    }

    /// Fills in the edits of a release, and refuses those that no render can prove.
    pub(super) fn reduce(&mut self, work: &mut Work<'_>) {
        let group = work.group;
        if group.has_items() {
            return self.add_items(work);
        }
        let (deployed, older) = match &group.installed.deployed {
            Some(Deployed::Known { current, older }) => (
                Some(manifests(current).map_err(|failure| failure.message)),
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
                .map(|manifest| manifest.value.clone()),
        );

        let older = LazyCell::new(|| {
            Vec::from_iter(older.iter().flat_map(|text| manifests(text)).flatten())
        });
        let mut rendered = None;
        let tree = self.planner.tree;
        let render = |program: &mut dyn Program| {
            manifests(&group.release.render_as(program, tree, &group.name)?)
        };
        let may_differ = group.installed.values.current() != Some(&group.release.all_values());

        for object in &group.objects {
            let (id, owners) = (object.id(), object.ownership().with_helm());
            if self
                .planner
                .live
                .is_some_and(|live| !live.may_differ(object, self.policy))
            {
                continue;
            }

            let is_its = |manifest: &&Manifest| manifest.is(object, &group.name.namespace);
            let fields = match (object.changed_fields(), &deployed) {
                (Some(fields), _) => {
                    let is_edit = |field: &&FieldPath| {
                        self.origin(object, &Ownership::default(), field) != Origin::Controller
                    };
                    let mut fields = Vec::from_iter(fields.iter().filter(is_edit).cloned());
                    self.leave_out_rollback(object, &mut fields, work);
                    Some(fields)
                }
                _ if owners.managers(&FieldPath::default()).is_empty() => None,
                (None, Some(Ok(deployed))) => {
                    let manifest = deployed.iter().find(is_its);
                    let mut fields = self.edited_fields(object, &owners, manifest, work);

                    // An upgrade removes no field that an editor has changed, so a late edit may precede it.
                    let had_field = |old: &Manifest, field: &FieldPath| match self.planner.live {
                        Some(_) => field.get(&old.value).is_some(),
                        None => self.has_live_value(&old.value, object, field),
                    };
                    let is_leftover = |field: &mut FieldPath| {
                        manifest.is_none_or(|current| field.get(&current.value).is_none())
                            && older.iter().filter(is_its).any(|old| had_field(old, field))
                    };
                    for field in Vec::from_iter(fields.extract_if(.., is_leftover)) {
                        if self.planner.live.is_some() && !self.is_in_git(object, &field, work) {
                            let message = format!(
                                "{} may be left over from an earlier revision",
                                shown(object, &field)
                            );
                            self.omit(
                                object,
                                refusal(
                                    RefusalCode::GitMayBeAhead,
                                    id,
                                    &message,
                                    "set its value in Git, or remove it in the cluster if it is not wanted",
                                ),
                            );
                        }
                        work.report.notes.push(format!(
                            "{id}: {} is left over from an earlier revision, and is not written",
                            shown(object, &field)
                        ));
                    }

                    if let Some(manifest) = manifest {
                        let is_upgraded = |field: &FieldPath| {
                            let mut revisions = older.iter().filter(is_its);
                            revisions.any(|old| field.get(&old.value) != field.get(&manifest.value))
                        };
                        self.leave_out_upgraded(object, &mut fields, is_upgraded);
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
                    let unknown = group.unknown_values();
                    let remedy = unknown.as_ref().map_or(BY_HAND, |failure| &failure.remedy);
                    work.refusals.push(match &unknown {
                        Some(failure) if failure.is_transient => failed(id, failure),
                        _ => refusal(RefusalCode::GitMayBeAhead, id, &message, remedy),
                    });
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
        self.restore_line_breaks(work);

        // What was concluded without that render must not refuse an edit.
        if let Some(failure) = self.interrupted.take() {
            work.wait(&failure, self.planner.live, self.policy);
            for object in &group.objects {
                self.differences.omitted.remove(object.id());
            }
        }
    }

    /// Takes out the fields that an upgrade may have replaced while the snapshot waited. They differ from the deployed
    /// manifest only because it is newer.
    fn leave_out_upgraded(
        &mut self,
        object: &Edit,
        fields: &mut Vec<FieldPath>,
        is_upgraded: impl Fn(&FieldPath) -> bool,
    ) {
        let cluster = self.planner.live.and(self.planner.cluster.as_deref_mut());
        let Some(cluster) = cluster.filter(|_| fields.iter().any(&is_upgraded)) else {
            return;
        };

        let id = object.id();
        let found = cluster.list(
            object.served(),
            id.namespace.as_ref(),
            Some(id.name.as_str()),
        );
        let now = found
            .iter()
            .flatten()
            .next()
            .map(|live| Value::from(live.value()));
        let listed = Value::from(object.value());
        let has_changed = |field: &mut FieldPath| {
            is_upgraded(field)
                && now
                    .as_ref()
                    .is_none_or(|now| field.get(now) != field.get(&listed))
        };

        for field in Vec::from_iter(fields.extract_if(.., has_changed)) {
            let message = format!(
                "an upgrade may have replaced {} since it was listed",
                shown(object, &field)
            );
            self.omit(
                object,
                refusal(
                    RefusalCode::GitMayBeAhead,
                    id,
                    &message,
                    "make the edit again if it is still wanted",
                ),
            );
        }
    }

    /// Takes out the removals that the newest revision explains or, if they have waited, any.
    /// Client-side, Helm also removes what only an editor owns.
    fn leave_out_rollback(&mut self, object: &Edit, fields: &mut Vec<FieldPath>, work: &Work<'_>) {
        let (group, value) = (work.group, object.value_with_withheld());
        let Some(Deployed::Known { current, older }) = &group.installed.deployed else {
            return;
        };
        if self.planner.live.is_none()
            || !super::is_installed(object)
            || fields.iter().all(|field| field.get(&value).is_some())
        {
            return;
        }

        // The newest revision is not the deployed one while Helm waits for the rollout.
        let recent = self
            .program
            .deployed_since(
                &group.release,
                &group.name,
                None,
                self.planner.tree,
                &mut |_, _| {},
            )
            .unwrap_or_default();
        let newest = match &recent {
            // An uninstall removes every object, like a revision that renders nothing.
            RecentRevisions::Uninstalled => Some(""),
            RecentRevisions::Manifests(all) => all.first().map(String::as_str),
        };
        let revisions = newest
            .filter(|pending| *pending != current.as_str())
            .into_iter()
            .chain([current.as_str()])
            .chain(older.iter().map(String::as_str));
        let is_late = object.timing.is_late();
        let states = Vec::from_iter(revisions.take(if is_late { usize::MAX } else { 2 }).map(
            |text| {
                let own = manifests(text)
                    .into_iter()
                    .flatten()
                    .find(|manifest| manifest.is(object, &group.name.namespace));
                own.map(|manifest| manifest.value).unwrap_or_default()
            },
        ));

        let is_explained = |field: &mut FieldPath| {
            field.get(&value).is_none()
                && states
                    .windows(2)
                    .any(|pair| field.get(&pair[0]).is_none() && field.get(&pair[1]).is_some())
        };
        for field in Vec::from_iter(fields.extract_if(.., is_explained)) {
            if !self.is_in_git(object, &field, work) {
                let message = format!(
                    "a revision of its release removes {}, and Git has it",
                    shown(object, &field)
                );
                self.omit(
                    object,
                    refusal(
                        RefusalCode::GitMayBeAhead,
                        object.id(),
                        &message,
                        "upgrade the release, or remove the field in its values",
                    )
                    .of_fields([&field]),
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
            !edited.iter().any(|other| other.overlaps(field))
                && owners.other_owner(field).is_some()
                && self.origin(object, &owners, field) == Origin::Editor
        });
        if own.is_empty() || object.is_sensitive() {
            return;
        }
        let rendered = group
            .release
            .render_as(self.program, self.planner.tree, &group.name)
            .and_then(|output| manifests(&output));
        let report = match rendered {
            Err(failure) if failure.is_transient => {
                self.interrupted = Some(failure);
                None
            }
            Err(failure) => Some(failed(object.id(), &failure)),
            Ok(all) => {
                let mut in_git = all
                    .iter()
                    .filter(|manifest| manifest.is(object, &group.name.namespace));
                let field = in_git.find_map(|manifest| {
                    own.iter()
                        .find(|field| !self.has_live_value(&manifest.value, object, field))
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
        field.get(manifest).is_some_and(|value| {
            Some(value) == field.get(&wanted_whole(manifest, object, &self.policy.defaults))
        })
    }

    /// Returns the fields that differ from a manifest and that only editors own.
    fn edited_fields(
        &mut self,
        object: &Edit,
        owners: &Ownership,
        manifest: Option<&Manifest>,
        work: &Work<'_>,
    ) -> Vec<FieldPath> {
        let release = &work.group.release;
        let old = manifest.map_or(json!({}), |manifest| {
            as_stored(&manifest.value, object.served())
        });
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
                && owners.managers(&field).iter().any(|manager| {
                    *manager == "kubectl-client-side-apply"
                        || (*manager == "kubectl" && field != replicas())
                });
            if field.get(&live).is_none() {
                missing.extend((!owners.applier_lists(&field)).then_some(field));
            } else if is_scaled && field == replicas() {
                edits.push(field);
            } else if is_applied {
                // A kustomization may add labels and annotations, or rewrite the object.
                if field.get(&old).is_some()
                    && !object.is_sensitive()
                    && release.rewriter_of(object, &field).is_none()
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
                    // The comparison lists it, and it must not displace the report of another field.
                    Origin::Unlisted(_) if is_addition(field.get(&old), field.get(&live)) => {}
                    Origin::Unlisted(entry) => {
                        self.omit(object, unknown_editor(object.id(), &entry));
                    }
                    Origin::Applier | Origin::Controller => {}
                }
            }
        }

        // An edit that replaces a field, as `valueFrom` does `value`, is wrong without that removal.
        let replaced = Vec::from_iter(missing.extract_if(.., |gone| {
            edits
                .iter()
                .any(|edit| may_replace(&old, &live, edit, gone))
        }));
        // The files also lack what unknown values supply.
        let may_be_written = self.planner.live.is_some() && work.group.unknown_values().is_none();
        missing.retain(|field| !may_be_written || !self.is_in_git(object, field, work));
        // Only a stored manifest has passed the post-renderer.
        missing.retain(|field| {
            !work.applied.is_empty() || release.rewriter_of(object, field).is_none()
        });

        let lost = Vec::from_iter(missing.iter().filter_map(|field| field.get(&old)));
        let may_be_renamed = |field: &FieldPath| {
            field.get(&old).is_none()
                && field
                    .get(&live)
                    .is_some_and(|added| work.group.may_be_renamed(added, &lost))
        };

        if let Some(field) = Vec::from_iter(edits.extract_if(.., |field| {
            may_be_renamed(field) && !self.is_in_git(object, field, work)
        }))
        .first()
        {
            let message = format!(
                "{} may be a field of its release under a new name",
                shown(object, field)
            );
            self.omit(
                object,
                refusal(
                    RefusalCode::SuppliedByApplier,
                    object.id(),
                    &message,
                    BY_HAND,
                ),
            );
            return edits;
        }

        if let Some(field) = missing.first() {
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
    pub(super) fn is_in_git(
        &mut self,
        object: &DesiredObject,
        field: &FieldPath,
        work: &Work<'_>,
    ) -> bool {
        self.in_git(object, work).iter().any(|stored| {
            field.get(stored) == field.get(&wanted_whole(stored, object, &self.policy.defaults))
        })
    }

    /// Returns the object as the values in Git render it; nothing if that fails.
    pub(super) fn in_git(
        &mut self,
        object: &DesiredObject,
        work: &Work<'_>,
    ) -> Vec<serde_json::Value> {
        let group = work.group;
        let rendered = group
            .release
            .render_as(self.program, self.planner.tree, &group.name)
            .and_then(|output| manifests(&output));
        if let Some(failure) = rendered
            .as_ref()
            .err()
            .filter(|failure| failure.is_transient)
        {
            self.interrupted = Some(failure.clone());
        }
        let own = rendered
            .iter()
            .flatten()
            .filter(|manifest| manifest.is(object, &group.name.namespace));
        own.map(|manifest| as_stored(&manifest.value, object.served()))
            .collect()
    }

    fn omit(&mut self, object: &DesiredObject, refusal: Refusal) {
        self.differences.of_fields.push(refusal.clone());
        self.differences
            .omitted
            .insert(object.id().clone(), refusal);
    }

    /// A count that has no field manager, or that the chart does not render yet, is written only if no autoscaler targets
    /// the workload.
    pub(super) fn may_write_count(&mut self, object: &DesiredObject, work: &Work<'_>) -> bool {
        let is_persons = !object.has_unmanaged_replicas();
        // The search ignores the count of a recorded autoscaler.
        let is_recorded = object.is_scaled_or_held(&replicas());
        if is_recorded || (is_persons && self.planner.cluster.is_none()) {
            return true;
        }
        let cluster = self.planner.cluster.as_deref_mut();
        let mut listed = Listed::default();
        let is_autoscaled = cluster.and_then(|cluster| listed.targets(cluster, object));
        match is_autoscaled {
            Some(false) => return true,
            _ if is_persons && self.in_git(object, work).iter().all(has_count) => return true,
            Some(true) if is_persons => {
                let report = autoscalers::autoscaled(object.id(), listed.name_of(object));
                self.omit(object, report);
            }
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
