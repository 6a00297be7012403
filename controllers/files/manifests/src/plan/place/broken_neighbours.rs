//! Decides whether a new object waits for a broken application in its namespace: only if that application could
//! deploy the object.

use kustomize::stem_of;
use model::{Edit, FileTree, ReadError, Refusal};
use serde_json::Value;

use super::affinity::APP_LABELS;
use crate::folder::{AcceptedFolder, Applier};
use crate::text_check::scalars;

impl AcceptedFolder<'_> {
    /// Like [`wait_for_build`](Self::wait_for_build), but a new object waits for a broken build only if that build's
    /// files mention its name.
    ///
    /// # Errors
    /// Fails if file content cannot be read.
    pub fn wait_for_edit(
        &self,
        tree: FileTree<'_>,
        edit: &Edit,
    ) -> Result<Option<Refusal>, ReadError> {
        let id = edit.id();
        let waiting = self.wait_for_build(id, edit.applier());
        let is_new = edit.applier().is_none() && edit.is_whole() && !self.contains(id);
        let (Some(applications), true) = (self.0.applications(), is_new && waiting.is_some())
        else {
            return Ok(waiting);
        };

        let (broken, names) = (self.0.broken_appliers(), names_of(edit));
        for applier in self.appliers().iter() {
            let owner = &applier.reach.build.owner;
            if broken.contains_key(owner)
                && applications.neighbours_of(id).contains(owner)
                && (self.has_unknown_names(applier) || mentions(tree, applier, &names)?)
            {
                return Ok(self.wait_for_build(id, Some(owner)));
            }
        }
        Ok(None)
    }

    /// Whether an applier may deploy objects under names that its readable files do not spell.
    fn has_unknown_names(&self, applier: &Applier) -> bool {
        let build = &applier.reach.build;
        let hides_names = |folder| {
            self.graph().get(folder).is_none_or(|reader| {
                let lists_nothing =
                    reader.resources.is_empty() && !self.graph().is_component(folder);
                lists_nothing || reader.naming().has_affixes() || !reader.opaque_inputs().is_empty()
            })
        };
        let applications = self.0.applications();

        self.files().folder(&build.path).is_none()
            || build.naming.has_affixes()
            || build.unmodelled.is_some()
            || applications.is_some_and(|it| it.substituting.contains(&build.owner))
            || applier.reach.kustomizations().any(hides_names)
    }
}

/// Returns the object's name, and those of the application that its labels and its selector name.
fn names_of(edit: &Edit) -> Vec<String> {
    let (name, value) = (edit.id().name.as_str(), Value::Object(edit.value()));
    let labels = APP_LABELS.map(|key| &value["metadata"]["labels"][key]);
    let selectors = ["selector", "podSelector"].map(|key| &value["spec"][key]);

    let given = labels.into_iter().chain(selectors);
    let mut names = Vec::from_iter(given.filter(|it| !it.is_null()).flat_map(scalars));
    names.push(stem_of(name).unwrap_or(name).to_owned());
    names
}

/// Searches the text of an applier's files, because some of them may not parse.
fn mentions(tree: FileTree<'_>, applier: &Applier, names: &[String]) -> Result<bool, ReadError> {
    let reach = &applier.reach;
    let plain = reach.plain_files(tree.files, &reach.build.path);
    for file in reach.inputs().chain(&plain) {
        let has_name = match deployed::read_text(tree, file)? {
            Some(text) => names.iter().any(|name| has_word(&text, name)),
            None => tree.files.get(file).is_some(),
        };
        if has_name {
            return Ok(true);
        }
    }
    Ok(false)
}

fn has_word(text: &str, word: &str) -> bool {
    let continues = |letter: char| letter.is_ascii_alphanumeric() || letter == '-';
    text.match_indices(word).any(|(at, _)| {
        !text[..at].ends_with(continues) && !text[at + word.len()..].starts_with(continues)
    })
}
