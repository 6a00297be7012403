//! Writes an edit of an object that its applier gets from a remote file or base, as a patch in an overlay.

use std::collections::BTreeSet;

use kustomize::change::{ObjectKey, RemoteEdit, RemoteOverride, override_remote};
use kustomize::overlay::Overlay;
use kustomize::{BuildError, PatchMode, stem_of};
use model::{Edit, FieldPath, FolderPath, ReadError, Refusal, ResourceId};
use serde_json::Value;

use super::scope::{OtherReaders, scope};
use crate::plan::appliers::applied::{edited_fields, is_edit};
use crate::plan::appliers::deployed::{comparable, differ};
use crate::plan::appliers::substitution::applier_substitutes;
use crate::plan::appliers::supplied::is_amount;
use crate::plan::outcome::Decision;
use crate::plan::pass::Pass;
use crate::plan::refuse;
use crate::plan::wanted::{wanted_whole, without_defaults};
use crate::text_check::{adds_template, all_text, scalars};

/// Whether the old value of a field is a text that may be secret. An image or a quantity is not.
fn had_text(field: &FieldPath, old: &Value) -> bool {
    let is_image =
        field.key() == Some("image") && field.parent().is_some_and(|it| it.key() != Some("data"));
    let value = field.get(old);
    !is_image
        && !is_amount(field, value)
        && value.is_some_and(|it| !it.is_boolean() && !scalars(it).is_empty())
}

impl<'a> Pass<'a, '_> {
    /// Returns `None` unless exactly one build of the object's applier can have it from a remote input.
    pub(in crate::plan) fn override_remote(
        &mut self,
        id: &ResourceId,
        object: &Edit,
    ) -> Result<Option<Decision>, ReadError> {
        let policy = self.policy;
        let is_possible = policy.takes_all_routes()
            && policy.kustomize.patches == PatchMode::Author
            && is_edit(object)
            && !object.is_whole()
            && object.other_applier().is_none()
            && !self.folder.contains(id)
            && !object.is_unlisted()
            && !object.is_sensitive()
            && object.served().kind != "Secret"
            // A patch cannot address a generated object by its live name.
            && stem_of(id.name.as_str()).is_none();
        if !is_possible {
            return Ok(None);
        }

        let mut found = Vec::new();
        for root in self.remote_builds(object) {
            found.extend(self.author_override(root, object)?.map(|it| (root, it)));
        }
        let Ok([(root, authored)]) = <[_; 1]>::try_from(found) else {
            return Ok(None);
        };

        if let Some(refusal) = self.yield_to_patch(object, &authored) {
            return Ok(Some(Decision::refused(refusal)));
        }
        let kustomization = self.kustomization_of(root);
        let files = match self.check_override(root, object, authored) {
            Ok(files) => files,
            Err(obstacle) => {
                let refusal = refuse::remote_object(id, &kustomization, &obstacle);
                return Ok(Some(Decision::refused(refusal)));
            }
        };
        let patch = files.keys().find(|it| {
            self.folder
                .graph()
                .get(&it.parent())
                .is_none_or(|reader| reader.path != **it)
        });
        let Some(path) = patch.or(files.keys().next()).cloned() else {
            return Ok(Some(Decision::NoChange));
        };

        let mut changed = self.changed.clone();
        changed.extend(files);
        let refusal = match self.hidden(&BTreeSet::from([id.clone()]), &changed) {
            None => self.check_other_deployments(std::slice::from_ref(root), &changed)?,
            hidden => hidden,
        };
        if let Some(refusal) = refusal {
            return Ok(Some(Decision::refused(refuse::of_object(id, refusal))));
        }
        self.set_changed(changed);
        Ok(Some(Decision::Edited { path }))
    }

    /// Returns the builds of the object's applier that have remote inputs. None, if it has others that are not rendered.
    fn remote_builds(&self, object: &Edit) -> Vec<&'a FolderPath> {
        let (folder, mut roots) = (self.folder, Vec::new());
        for (root, build) in folder.builds() {
            let (inputs, appliers) = (
                &build.render.unrendered.inputs,
                folder.appliers().of_kustomization(root),
            );
            let mut builds = appliers.iter().map(|(applier, _)| &applier.reach.build);
            let Some(own) = builds.find(|it| Some(&it.owner) == object.applier()) else {
                continue;
            };
            if own.unmodelled.is_some() || inputs.iter().any(|it| !it.kind.is_remote()) {
                return Vec::new();
            }
            roots.extend((!inputs.is_empty()).then_some(root));
        }
        roots
    }

    fn author_override(
        &mut self,
        root: &FolderPath,
        object: &Edit,
    ) -> Result<Option<RemoteOverride>, ReadError> {
        let (changed, defaults) = (self.changed.clone(), &self.policy.defaults);
        let Some(render) = self.render_on(root, &changed)? else {
            return Ok(None);
        };
        let mut before = without_defaults(&object.before(), defaults);
        // Then only the files can give the live value.
        let unknown = Vec::from_iter(
            edited_fields(object)
                .filter(|it| !object.knows_old(it))
                .cloned(),
        );
        model::fields::copy_fields(&mut before, &Value::Null, &unknown);

        let apply = |rendered: &Value| {
            let mut edited = rendered.clone();
            object.copy_changes(&mut edited, &wanted_whole(rendered, object, defaults));
            edited
        };
        let edit = RemoteEdit {
            object: ObjectKey {
                api_version: object.served().api_version(),
                kind: object.served().kind.clone(),
                namespace: object.id().namespace.as_ref().map(ToString::to_string),
                name: object.id().name.to_string(),
            },
            before,
            apply: &apply,
        };
        let read_only = self.read_only_files(root, &render, OtherReaders::Override);
        let scope = scope(self.policy, root, OtherReaders::Override, &read_only);
        let files = Overlay::new(self.tree, &changed);
        match override_remote(files.tree(), root, scope, &edit, self.cache) {
            Ok(authored) => Ok(authored),
            Err(BuildError::Refused(_)) => Ok(None),
            Err(BuildError::Unreadable(error)) => Err(error),
        }
    }

    /// Refuses an override that would replace the value which an unseen commit has put into a patch.
    fn yield_to_patch(&self, object: &Edit, authored: &RemoteOverride) -> Option<Refusal> {
        let (held, files) = (&authored.before, authored.files.as_ref().ok()?);
        let unseen = &self.policy.unseen_commits;
        let commit = unseen.last_changing(object, |file| files.contains_key(file))?;

        let states = [&object.before(), &**object]
            .map(|state| wanted_whole(held, state, &self.policy.defaults));
        let has_third_value =
            |field: &&FieldPath| states.iter().all(|state| differ(field, held, state));
        let field = edited_fields(object).find(has_third_value)?;
        Some(Refusal::yielded(object.id(), &field.to_string(), commit))
    }

    /// Returns the files of an override, or why it is not written.
    fn check_override(
        &mut self,
        root: &FolderPath,
        object: &Edit,
        authored: RemoteOverride,
    ) -> Result<super::built::Changes, String> {
        let defaults = &self.policy.defaults;
        let (held, fields) = (&authored.before, Vec::from_iter(edited_fields(object)));
        let [old, live] = [&object.before(), &**object].map(|it| wanted_whole(held, it, defaults));
        let mut edited = held.clone();
        object.copy_changes(&mut edited, &live);
        self.differences
            .of(object, self.policy)
            .differs(held, &edited, false);

        let is_lost = |it: &FieldPath| it.get(&live).is_none() || differ(it, held, &live);
        let has_variable = |it: &FieldPath| {
            it.get(&live)
                .is_some_and(|new| all_text(new).contains("$("))
        };
        // No token shows which part of a remote text the applier has filled in, perhaps from a Secret.
        let substitutes = applier_substitutes(self.folder, self.policy, object);
        let may_show_substitution = |edited: &FieldPath| {
            let changed = model::fields::diff_by_name(&old, &live);
            substitutes
                && changed
                    .iter()
                    .any(|it| it.overlaps(edited) && had_text(it, &old))
        };
        let is_ahead = |it: &FieldPath| differ(it, held, &old) && differ(it, held, &live);
        for field in &fields {
            let cause = if !object.knows_old(field) && is_lost(field) {
                "was not seen to change, and cannot be compared with the remote object"
            } else if object.reorders(field) {
                "has another order, which a patch cannot keep"
            } else if has_variable(field) {
                "refers to a variable, and a patch would move it in front of that"
            } else if may_show_substitution(field) {
                "had a text that the applier may have filled in, and a commit could show it"
            } else if object.timing.is_late() && is_ahead(field) {
                "has another value in a patch, which may be newer than the edit"
            } else {
                continue;
            };
            return Err(format!("{field} {cause}"));
        }
        if adds_template(held, &edited) {
            return Err(
                "the edit has a `{{`, a `${` or a secret reference, which something could fill in"
                    .to_owned(),
            );
        }
        let files = authored.files?;

        let appliers = self.folder.appliers().of_kustomization(root);
        let own = appliers.iter().filter(|(applier, route)| {
            Some(&applier.reach.build.owner) == object.applier()
                && applier.reach.changes_values(route)
        });
        for ((applier, route), (file, all)) in
            own.flat_map(|it| authored.stand_ins.iter().map(move |one| (it, one)))
        {
            let mut changed = self.changed.clone();
            changed.extend(all.clone());
            let output = applier.render(Overlay::new(self.tree, &changed).tree(), &route.entry);
            // A patch that cannot be applied here may be for this object.
            let deployed = output.filter(|it| it.is_complete).and_then(|output| {
                let provenance =
                    output.provenance_of(file, &object.served().kind, object.id().name.as_str())?;
                Some(comparable(
                    &output.object(&provenance, object.id())?,
                    object,
                ))
            });
            let survives = deployed.is_some_and(|deployed| {
                let live = wanted_whole(&deployed, object, defaults);
                !fields.iter().any(|it| differ(it, &deployed, &live))
            });
            if !survives {
                return Err(format!(
                    "the settings of {} would undo the edit",
                    applier.reach.build.owner
                ));
            }
        }
        Ok(files)
    }
}
