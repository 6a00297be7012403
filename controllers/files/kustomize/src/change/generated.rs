//! Writes changes of generated objects back to the generator's inputs.

use model::{Location, RepoPath};
use serde_json::{Map, Value, json};

use super::delta::Difference;
use super::entry::in_overlay;
use super::refuse;
use super::route::{Route, Stop};
use super::source::below;
use super::target::{DesiredValue, FileLocation, Part};
use crate::cache::index;
use crate::generator::edit::{
    content_with_value, env_with_new_line, env_with_value, literal_with_value, new_literal,
};
use crate::node::{FileId, Node, Site, Supplier};
use crate::parse::ConfigMapEntry;
use crate::remove::alone;
use crate::{PatchMode, supplier};
use yaml::Step;

impl Route<'_, '_> {
    pub(super) fn generated(
        &mut self,
        way: &[Step],
        difference: &Difference<'_>,
    ) -> Result<(), Stop> {
        match (way, difference) {
            ([Step::Key(data), Step::Key(_)], Difference::Other(node, wanted))
                if data == "data" =>
            {
                self.value(way, node, Some(wanted))
            }
            ([Step::Key(data), Step::Key(_)], Difference::Removed(node)) if data == "data" => {
                self.value(way, node, None)
            }
            ([Step::Key(data), Step::Key(key)], Difference::Added(value)) if data == "data" => {
                self.new_key(way, key, value)
            }
            // A generator without keys writes no `data`, so an empty `data` has another supplier.
            ([Step::Key(data)], Difference::Removed(node))
                if data == "data" && node.fields().is_some_and(|keys| !keys.is_empty()) =>
            {
                for (key, node) in node.fields().into_iter().flatten() {
                    self.value(&[way, &[Step::Key(key.clone())]].concat(), node, None)?;
                }
                Ok(())
            }
            ([Step::Key(data)], Difference::Added(Value::Object(fields))) if data == "data" => {
                self.new_keys(way, fields)
            }
            _ => {
                let supplier = below(self.object.written(), way).map(|node| node.supplier.clone());
                let supplier = supplier.unwrap_or(Supplier::Entry(self.entry_site()));
                Err(self.foreign(&supplier, way)?)
            }
        }
    }

    fn new_keys(&mut self, way: &[Step], fields: &Map<String, Value>) -> Result<(), Stop> {
        for (key, value) in fields {
            self.new_key(&[way, &[Step::Key(key.clone())]].concat(), key, value)?;
        }
        Ok(())
    }

    /// Changes or removes the value of a key.
    fn value(&mut self, way: &[Step], node: &Node, wanted: Option<&Value>) -> Result<(), Stop> {
        let site = supplier::site(&node.supplier).map(|(_, site)| site);
        match (wanted, &node.supplier) {
            (Some(wanted), _)
                if site.is_some_and(|site| !self.router.is_writable(site))
                    && self.merge_key(way, wanted)? =>
            {
                Ok(())
            }
            (Some(wanted), Supplier::Document(_)) => {
                self.document_value(way, &node.supplier, wanted.clone())
            }
            _ => self.generator_value(way, &node.supplier, wanted),
        }
    }

    /// Sets a key of a base's ConfigMap by a `merge` entry of the overlay. Returns whether the target allows that and a
    /// literal suits the value.
    fn merge_key(&mut self, way: &[Step], value: &Value) -> Result<bool, Stop> {
        let overlay = self
            .overlay()
            .filter(|_| self.router.scope.patches == PatchMode::Author);
        let (Some(Step::Key(key)), Some(text), Some(overlay)) =
            (way.last(), value.as_str(), overlay)
        else {
            return Ok(false);
        };
        let literal = new_literal(key, text).filter(|_| !text.contains('\n'));
        let (Some(literal), Some(id)) = (literal, alone(self.object, self.router.render, overlay))
        else {
            return Ok(false);
        };
        let overlay = overlay.path.clone();
        let mut list = vec![Step::Key("configMapGenerator".to_owned())];
        if self.router.path(self.object.origin.file).as_ref() == Some(&overlay) {
            if !matches!(&self.envs()[..], [path] if self.router.scope.contains(path)) {
                return self.new_key(way, key, value).map(|()| true);
            }
            // A line of an `envs:` file cannot carry the marker, so an undo would leave it as a pin.
            let entry = Step::Item(index(FileId(self.object.origin.index)));
            list.extend([entry, Step::Key("literals".to_owned())]);
            let target = in_overlay(&overlay, list, Part::Entry(key.clone()));
            self.say(target, DesiredValue::Value(literal.into()));
            return Ok(true);
        }
        let (file, written) = in_overlay(
            &overlay,
            list,
            Part::Entry(format!("{}/{}", id.namespace.as_str(), id.name)),
        );
        let place = FileLocation::Value(written);
        let mut edits = self.edits.iter_mut();
        if let Some(edit) = edits.find(|edit| edit.target.place == place)
            && let DesiredValue::Value(entry) = &mut edit.says
            && let Some(literals) = entry["literals"].as_array_mut()
        {
            literals.push(literal.into());
            return Ok(true);
        }
        let mut entry = json!({"name": id.name, "behavior": "merge", "literals": [literal]});
        if let Some(namespace) = id.namespace.spelled() {
            entry["namespace"] = namespace.into();
        }
        self.note(file, place, DesiredValue::Value(entry));
        Ok(true)
    }

    /// Changes or removes a value in the input of any generator of the build.
    pub(super) fn generator_value(
        &mut self,
        way: &[Step],
        supplier: &Supplier,
        wanted: Option<&Value>,
    ) -> Result<(), Stop> {
        let says = |text: &str| DesiredValue::Value(Value::from(text));
        let text = match wanted {
            None => None,
            Some(Value::String(text)) => Some(text.as_str()),
            Some(_) => return Err(self.foreign(supplier, way)?),
        };
        match (supplier, text) {
            (Supplier::Literal(site), None) => {
                let target = self.value_at(*site, way)?;
                self.say(target, DesiredValue::Nothing);
            }
            (Supplier::Literal(site), Some(text)) => {
                let at = self.own_location(*site, way)?;
                let reader = self.router.graph.get(&at.path.parent());
                let entries = reader
                    .into_iter()
                    .flat_map(|reader| &reader.kustomization.config_maps);
                let mut literals = entries.flat_map(|entry| &entry.literals);
                let old = literals
                    .find(|literal| literal.at == site.at)
                    .map(|literal| literal.value.clone());
                let Some(new) = old.and_then(|old| literal_with_value(&old, text)) else {
                    return Err(refuse::not_sayable(at, "a literal of a generator").into());
                };
                let target = self.value_at(*site, way)?;
                self.say(target, says(&new));
            }
            (Supplier::EnvLine(site), text) => {
                let at = self.own_location(*site, way)?;
                let content = self.router.bytes(&at.path)?;
                let is_sayable =
                    text.is_none_or(|text| env_with_value(&content, site.at, text).is_some());
                if !is_sayable {
                    return Err(refuse::not_sayable(at, "a line that a generator reads").into());
                }
                let says = text.map_or(DesiredValue::Nothing, says);
                self.note(at.path, FileLocation::Line(site.at), says);
            }
            (Supplier::Content(file), Some(text)) => {
                let at = self.own_location(Site { file: *file, at: 0 }, way)?;
                if content_with_value(text).is_none() {
                    return Err(refuse::not_sayable(at, "a file that a generator reads").into());
                }
                self.note(at.path, FileLocation::Content, says(text));
            }
            (supplier, _) => return Err(self.foreign(supplier, way)?),
        }
        Ok(())
    }

    /// Adds a key to the only `envs:` file, or else to the literals.
    fn new_key(&mut self, way: &[Step], key: &str, value: &Value) -> Result<(), Stop> {
        let site = self.entry_site();
        if !self.router.is_writable(site) && self.merge_key(way, value)? {
            return Ok(());
        }
        let at = self.own_location(site, way)?;
        let Some(text) = value.as_str() else {
            return Err(refuse::not_sayable(at, "a generator").into());
        };
        let file = self.object.origin.file;
        let literal = self.entry(|entry| entry.literals.first().map(|literal| literal.at));
        match (&self.envs()[..], literal) {
            ([path], _) => {
                let path = path.clone();
                if !self.router.scope.contains(&path) {
                    let at = Location { path, ..at };
                    return Err(refuse::read_only(at, self.router.scope.folder).into());
                }
                let content = self.router.bytes(&path)?;
                if env_with_new_line(&content, key, text).is_none() {
                    return Err(refuse::not_sayable(at, "the lines of a generator").into());
                }
                let place = FileLocation::NewLine(key.to_owned());
                self.note(path, place, DesiredValue::Value(value.clone()));
                Ok(())
            }
            ([], Some(first)) => {
                let Some(literal) = new_literal(key, text) else {
                    return Err(refuse::not_sayable(at, "the literals of a generator").into());
                };
                let (path, mut written) = self.value_at(Site { file, at: first }, way)?;
                written.way.pop();
                written.part = Part::Entry(key.to_owned());
                self.say((path, written), DesiredValue::Value(Value::from(literal)));
                Ok(())
            }
            _ => Err(refuse::no_input(at).into()),
        }
    }

    /// Returns the location of the entry that generates the object.
    fn entry_site(&self) -> Site {
        let file = self.object.origin.file;
        let at = self.entry(|entry| Some(entry.at));
        Site {
            file,
            at: at.unwrap_or(0),
        }
    }

    /// Reads from the entry that generates the object.
    fn entry<T>(&self, ask: impl FnOnce(&ConfigMapEntry) -> Option<T>) -> Option<T> {
        let folder = self.router.path(self.object.origin.file)?.parent();
        let reader = self.router.graph.get(&folder)?;
        let at = index(FileId(self.object.origin.index));
        ask(reader.kustomization.config_maps.get(at)?)
    }

    fn envs(&self) -> Vec<RepoPath> {
        let path = self.router.path(self.object.origin.file);
        let reader = path.and_then(|path| self.router.graph.get(&path.parent()));
        let at = index(FileId(self.object.origin.index));
        let generator = reader.and_then(|reader| reader.generators.get(at));
        generator
            .map(|generator| generator.envs.clone())
            .unwrap_or_default()
    }
}
