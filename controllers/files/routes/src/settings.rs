//! Turns the edit of an object into a change of its applier's variables, images or patches.

use std::sync::Arc;

use deployed::spec::argocd::Application;
use deployed::spec::flux::Kustomization;
use deployed::{Change, Output, OutputObject, Reach, read_text};
use kustomize::change::Normalizer;
use kustomize::overlay::Overlay;
use kustomize::{Cache, ImageReference};
use manifests::has_token_at;
use model::applier_build::Overrides;
use model::fields::copy_fields;
use model::{ApplierBuild, ApplierOwner, FieldPath, FileTree, ReadError};
use serde_json::Value;

use crate::images::{Images, Notation, mark_entry};
use crate::patches::with_patch;
use crate::path::{Step, below, changes, get, set};
use crate::text::{carry, text_of};
use crate::variables::Variable;
use crate::verify::ObjectEdit;
use crate::verify::settings::{Verdict, verify};
use crate::{Files, Helm, Route, Siblings, Site, Stop, evaluated, lend};

/// How many variables are tried for one field.
const MAX_VARIABLES: usize = 6;

impl Route {
    /// Returns the path of the map with `patches` and `images` in the child's document, and what they set.
    fn settings_in(&self, document: &Value) -> Option<(Vec<Step>, Overrides)> {
        let (key, live) = (|it: &str| Step::Key(it.to_owned()), self.build.as_ref()?);
        if matches!(self.child, ApplierOwner::Flux { .. }) {
            return Some((vec![key("spec")], Kustomization::read(document).overrides()));
        }
        let mut deployments = Application::read(document).deployments().into_iter();
        deployments.find_map(|deployment| {
            let build = deployment.build.ok().filter(|it| it.path == live.path)?;
            let source = match deployment.index {
                Some(at) => vec![key("sources"), Step::Item(at)],
                None => vec![key("source")],
            };
            Some((
                [&[key("spec")], &source[..], &[key("kustomize")]].concat(),
                build.overrides,
            ))
        })
    }

    /// Returns the child's build with the settings of a document, and the variables of its ConfigMaps in these files.
    ///
    /// # Errors
    /// Fails if a file cannot be read.
    pub fn build_in(
        &self,
        tree: FileTree<'_>,
        document: &Value,
    ) -> Result<Option<ApplierBuild>, ReadError> {
        let (Some((_, mut overrides)), Some(live)) = (self.settings_in(document), &self.build)
        else {
            return Ok(None);
        };
        for (name, variable) in self.config_map_variables(tree)? {
            overrides.variables.entry(name).or_insert(variable.value);
        }
        Ok(Some(ApplierBuild {
            overrides,
            ..live.clone()
        }))
    }

    /// Returns the entries of a document's `patches`.
    pub fn patches_in(&self, document: &Value) -> Vec<Value> {
        self.settings_in(document)
            .map(|(_, it)| it.patches)
            .unwrap_or_default()
    }

    /// Builds the child with the settings of a document, or without any.
    ///
    /// # Errors
    /// Fails if a file cannot be read.
    pub fn output(
        &self,
        tree: FileTree<'_>,
        document: Option<&Value>,
    ) -> Result<Option<Output>, ReadError> {
        let bare = || {
            Some(ApplierBuild {
                overrides: Overrides::default(),
                ..self.build.clone()?
            })
        };
        let in_document = document.map(|it| self.build_in(tree, it)).transpose()?;
        let Some(build) = in_document.unwrap_or_else(bare) else {
            return Ok(None);
        };
        let reach = Reach::of(tree, build, &mut Cache::default())?;
        // Argo CD reads a directory in another way once it has kustomize options.
        let takes_settings =
            reach.is_kustomized() || matches!(self.child, ApplierOwner::Flux { .. });
        Ok(self
            .with_child_cache(|cache| takes_settings.then(|| reach.render_whole(tree, cache))?))
    }

    /// Returns the files with which the child deploys an edited object, and changes only what `allows` says besides.
    ///
    /// `may_override` says whether a field may get a new override, as opposed to a change of a line that sets it.
    ///
    /// # Errors
    /// Fails with the reason if there are none that may be written.
    pub fn write_object(
        &self,
        site: Site<'_>,
        mut helm: Helm<'_, '_>,
        (edit, may_override): (&ObjectEdit, &dyn Fn(&FieldPath) -> bool),
        allows: &mut dyn FnMut(&Change) -> bool,
    ) -> Result<Files, Stop> {
        let unknown = || Stop::refused("Git does not give the document of its applier");
        let declared = self
            .declaration(site.tree, lend(&mut helm))?
            .ok_or_else(unknown)?;
        let (settings, _) = self.settings_in(&declared.document).ok_or_else(unknown)?;
        let output = self
            .output(site.tree, Some(&declared.document))?
            .ok_or_else(unknown)?;
        let object = edit.find_in(&output).ok_or_else(unknown)?;

        let mut search = Search {
            route: self,
            site,
            text: read_text(site.tree, &declared.file)?.unwrap_or_default(),
            document: declared.document.clone(),
            settings,
            output,
            object,
            edit,
            may_override,
            allows,
            new_images: Vec::new(),
            config_maps: Files::new(),
            is_generated: declared.is_generated,
        };
        search.run()?;

        let mut files =
            self.write_document(site, helm, &declared, (search.document, Siblings::Stay))?;
        for (file, content) in search.config_maps {
            if files.insert(file, content).is_some() {
                return Err(Stop::refused(
                    "it changes a ConfigMap and its applier, which are in one file",
                ));
            }
        }
        for (file, name) in files
            .clone()
            .keys()
            .flat_map(|file| search.new_images.iter().map(move |it| (file, it)))
        {
            let before = read_text(site.tree, file)?.unwrap_or_default();
            let after =
                read_text(Overlay::new(site.tree, &files).tree(), file)?.unwrap_or_default();
            let is_plain_text = files[file].as_deref() == Some(after.as_bytes())
                && !yaml::encoding::is_json(&after);
            let marked = mark_entry(&before, &after, name);
            if is_plain_text && yaml::values(&marked).ok() == yaml::values(&after).ok() {
                files.insert(file.clone(), Some(marked.into_bytes()));
            }
        }
        Ok(files)
    }
}

/// Changes the document of an applier until it deploys the edit.
struct Search<'a, 'w> {
    route: &'a Route,
    site: Site<'a>,
    /// The file that has the document.
    text: String,
    document: Value,
    settings: Vec<Step>,
    /// What the applier deploys with that document, and the edited object in it.
    output: Output,
    object: OutputObject,
    edit: &'a ObjectEdit,
    may_override: &'a dyn Fn(&FieldPath) -> bool,
    allows: &'a mut (dyn FnMut(&Change) -> bool + 'w),
    /// The images that have got an entry.
    new_images: Vec<String>,
    /// The files in which a variable of a ConfigMap has changed.
    config_maps: Files,
    /// Whether a chart or a set gives the document. Nothing would end an override there.
    is_generated: bool,
}

impl Search<'_, '_> {
    fn run(&mut self) -> Result<(), Stop> {
        let before = self.object.value.clone();
        let wanted = (self.edit.apply)(&before);
        if evaluated::has_new_action(&before, &wanted) {
            return Err(Stop::refused(evaluated::REASON));
        }

        for field in self.edit.open_in(&before) {
            if !self.edit.open_in(&self.object.value).contains(&field) {
                continue;
            }
            let [old, new] = [&before, &wanted].map(|it| field.get(it).unwrap_or(&Value::Null));
            if has_token_at(&self.object.written, &field) {
                self.set_variable(&field, old, new)?;
            } else if let (Some("image"), Some(old), Some(new)) =
                (field.key(), old.as_str(), new.as_str())
            {
                self.set_image(&field, old, new)?;
            } else if field == FieldPath::of_keys(&["spec", "replicas"]) {
                self.set_count(&field, new)?;
            }
        }
        let open = self.edit.open_in(&self.object.value);
        match open.is_empty() {
            true => Ok(()),
            false => self.set_patch(open),
        }
    }

    /// Takes a document if it verifies for these fields.
    fn propose(&mut self, document: Value, fields: &[FieldPath]) -> Result<Verdict, Stop> {
        let files = Overlay::new(self.site.tree, &self.config_maps);
        let output = self.route.output(files.tree(), Some(&document))?;
        let object = output.as_ref().and_then(|it| self.edit.find_in(it));
        let Some((output, object)) = output.zip(object) else {
            return Ok(Verdict::Missed);
        };
        let verdict = verify((self.edit, fields), [&self.output, &output], self.allows);
        if verdict == Verdict::Verified {
            (self.document, self.output, self.object) = (document, output, object);
        }
        Ok(verdict)
    }

    fn list(&self, key: &str) -> Vec<Value> {
        let list = get(
            &self.document,
            &below(&self.settings, Step::Key(key.to_owned())),
        );
        list.and_then(|it| it.as_array().cloned())
            .unwrap_or_default()
    }

    /// Returns the document with another list. An empty one is left out, and so is a `kustomize` that it leaves empty.
    fn with_list(&self, key: &str, entries: &[Value]) -> Value {
        let (mut document, path) = (
            self.document.clone(),
            below(&self.settings, Step::Key(key.to_owned())),
        );
        set(
            &mut document,
            &path,
            (!entries.is_empty()).then(|| entries.into()).as_ref(),
        );
        if get(&document, &self.settings).is_some_and(|it| *it == serde_json::json!({})) {
            set(&mut document, &self.settings, None);
        }
        document
    }

    fn set_variable(&mut self, field: &FieldPath, old: &Value, new: &Value) -> Result<(), Stop> {
        let written = field
            .get(&self.object.written)
            .map(Value::to_string)
            .unwrap_or_default();
        let variables = self.route.variables(
            Overlay::new(self.site.tree, &self.config_maps).tree(),
            &self.document,
        )?;
        let used = variables
            .iter()
            .filter(|(name, _)| written.contains(&format!("${{{name}")));

        // Of a list or a map, one text has changed.
        let changed = changes(old, new)
            .into_iter()
            .find_map(|it| text_of(&it.old?).zip(text_of(&it.new?)));
        let guesses = used.filter_map(|(name, held)| {
            let (old, new) = changed.as_ref()?;
            Some((name, held, carry(&held.value, old, new)?))
        });

        let mut reason =
            "it has a variable, and its Kustomization has no line for the changed part".to_owned();
        for (name, held, value) in guesses.take(MAX_VARIABLES) {
            if !evaluated::is_plain_word(&value) {
                reason = format!("the variable {name} takes only letters, digits and ._:/@+-");
            } else if self.output.has_unread_input() {
                reason = format!("an encrypted or remote file may use the variable {name} too");
            } else {
                match self.propose_variable((name, held), &value, field)? {
                    Verdict::Verified => return Ok(()),
                    Verdict::ChangesMore => {
                        reason = format!("the variable {name} also sets another field");
                    }
                    Verdict::Missed => {
                        reason =
                            format!("Flux would not read that value of {name} as the same text");
                    }
                }
            }
        }
        Err(Stop::refused(reason))
    }

    /// Changes the line that gives a variable: in the document, or in a ConfigMap.
    fn propose_variable(
        &mut self,
        (name, held): (&str, &Variable),
        value: &str,
        field: &FieldPath,
    ) -> Result<Verdict, Stop> {
        let (mut document, before) = (self.document.clone(), self.config_maps.clone());
        match &held.config_map {
            None => document["spec"]["postBuild"]["substitute"][name] = value.into(),
            Some(config_map) => {
                let files = Overlay::new(self.site.tree, &before);
                let site = Site {
                    tree: files.tree(),
                    ..self.site
                };
                self.config_maps.extend(self.route.write_variable(
                    site,
                    config_map,
                    (name, value),
                )?);
            }
        }

        let verdict = self.propose(document, std::slice::from_ref(field))?;
        if verdict != Verdict::Verified {
            self.config_maps = before;
        }
        Ok(verdict)
    }

    /// Leaves the field to a patch, unless an entry of `images` sets it or can.
    fn set_image(&mut self, field: &FieldPath, old: &str, new: &str) -> Result<(), Stop> {
        let (entries, fields) = (self.list("images"), std::slice::from_ref(field));
        let images = Images {
            entries: &entries,
            notation: if self.settings.len() == 1 {
                Notation::Flux
            } else {
                Notation::ArgoCd
            },
            old: ImageReference::read(old),
            new: ImageReference::read(new),
        };
        if let Some(without) = images.without_own(&self.text)
            && self.propose(self.with_list("images", &without), fields)? == Verdict::Verified
        {
            return Ok(());
        }
        if images.notation == Notation::ArgoCd && new.contains('$') {
            return Err(Stop::refused(evaluated::REASON));
        }

        // A version in such an entry could not be removed alone, so a patch overrides it.
        let is_only_renamed = images.is_only_renamed();
        let has_entry = images.position().is_some() && !is_only_renamed;
        if !has_entry
            && !self.site.policy.kustomize.cleans_overrides
            && self.is_automated(&images.old)?
        {
            return Err(Stop::refused(
                "an override would hide a line that is marked $imagepolicy, and spec.overrides.cleanup is not Auto",
            ));
        }
        let patches = Value::from(self.list("patches")).to_string();
        if !has_entry
            && (is_only_renamed
                || self.is_generated
                || patches.contains(old)
                || !(self.may_override)(field))
        {
            return Ok(());
        }
        match self.propose(self.with_list("images", &images.edited()), fields)? {
            Verdict::Verified => self
                .new_images
                .extend((!has_entry).then_some(images.old.name)),
            Verdict::ChangesMore if has_entry => {
                return Err(Stop::refused(
                    "the entry of its applier's images also sets another image",
                ));
            }
            Verdict::ChangesMore | Verdict::Missed => {}
        }
        Ok(())
    }

    /// Whether Flux's image automation updates the tag in the files of the build.
    fn is_automated(&self, image: &ImageReference) -> Result<bool, ReadError> {
        let tag = image.tag.as_deref().unwrap_or(&image.name);
        for file in self.output.inputs() {
            let text = read_text(self.site.tree, file)?.unwrap_or_default();
            if text
                .lines()
                .any(|it| it.contains("$imagepolicy") && it.contains(tag))
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Changes an entry of an Application's `replicas`.
    fn set_count(&mut self, field: &FieldPath, new: &Value) -> Result<(), Stop> {
        let mut entries = self.list("replicas");
        let names = [&self.object.first_name, &self.edit.name];
        if let Some(entry) = entries
            .iter_mut()
            .find(|it| names.iter().any(|name| it["name"] == **name))
        {
            entry["count"] = new.clone();
            self.propose(
                self.with_list("replicas", &entries),
                std::slice::from_ref(field),
            )?;
        }
        Ok(())
    }

    fn set_patch(&mut self, fields: Vec<FieldPath>) -> Result<(), Stop> {
        if !fields.iter().all(self.may_override) {
            return Err(Stop::refused("no setting of its applier has the value"));
        }
        let (edit, open) = (Arc::clone(&self.edit.apply), fields.clone());
        let normalizer =
            Normalizer::new(move |rendered, wanted| copy_fields(wanted, &edit(rendered), &open));

        let mut render = |entries: &[Value]| {
            let document = self.with_list("patches", entries);
            let output = self.route.output(self.site.tree, Some(&document)).ok()??;
            Some(self.edit.find_in(&output)?.written)
        };
        let object = (
            &*self.edit.kind,
            [&*self.object.first_name, &self.edit.name],
        );
        let entries = self.list("patches");
        let mut lists = with_patch(&entries, object, &mut render, &normalizer);
        lists.retain(|it| !self.is_generated || it.len() <= entries.len());
        for list in lists {
            if self.propose(self.with_list("patches", &list), &fields)? == Verdict::Verified {
                return Ok(());
            }
        }
        Err(Stop::refused(
            "no patch of its applier gives exactly this change",
        ))
    }
}
