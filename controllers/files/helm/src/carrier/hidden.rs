//! The deployed values of a release that Git does not give: those of Secrets, `--set`, substitutions, an applier's
//! patches and live parameters alike.

use manifests::text_check::all_text;
use model::fields::MIN_SECRET_LENGTH;
use serde_json::{Map, Value, json};

use super::Release;
use super::layer::Place;
use crate::{ChartSource, Failure};

impl Release {
    /// Returns what it passes to Helm, in the form that Helm stores.
    pub fn all_values(&self) -> Value {
        self.values(false).all()
    }

    /// Returns the part of that which files give.
    pub fn values_in_git(&self) -> Value {
        let mut values = self.values(false);
        if self.is_live() {
            // An Application's inline values are its last layer.
            values.layers.pop();
            values.parameters.clear();
        }
        values.without_hidden()
    }

    /// Returns whether it is read from a live Application instead of a document.
    fn is_live(&self) -> bool {
        self.object
            .as_ref()
            .is_some_and(|object| object.file.is_none())
    }

    /// Returns the keys and values of its files.
    pub fn text_in_git(&self) -> String {
        let is_read = |place: &Place| {
            !self.is_live() || matches!(place, Place::File(_) | Place::Defaults { .. })
        };
        let layers = self
            .layers
            .iter()
            .filter(|layer| is_read(&layer.place))
            .map(|layer| &layer.value);
        let document = self
            .object
            .iter()
            .filter(|_| !self.is_live())
            .map(|object| &object.value);
        layers.chain(document).map(all_text).collect()
    }

    /// Hides the deployed values that none of these versions of its files has.
    pub fn hide(&mut self, deployed: &Value, versions: &[Value]) {
        self.hidden = beyond(deployed, &Vec::from_iter(versions))
            .filter(Value::is_object)
            .unwrap_or_default();
    }

    /// Hides the live parameters that its document lacks. They override the files even where those agree with them.
    pub fn hide_parameters(&mut self, live: &[crate::Parameter]) {
        let is_declared =
            |name: &str| !self.is_live() && self.parameters.iter().any(|(own, _)| own.name == name);
        let (mut all, mut paths) = (self.all_values(), self.hidden.clone());
        for parameter in live
            .iter()
            .filter(|parameter| !is_declared(&parameter.name))
        {
            parameter.apply(&mut all);
            parameter.apply(&mut paths);
        }
        if paths.is_object() {
            self.hidden = part_of(&all, &paths);
        }
    }

    /// Has it rendered with its own version of the chart's `values.yaml`, since a command reads charts from the working copy.
    pub fn keep_defaults(&mut self) {
        if let Some(layer) = self.layers.first_mut()
            && let Place::Defaults {
                path,
                is_writable: true,
            } = &layer.place
        {
            (layer.place, self.replaces_defaults) = (Place::File(path.clone()), true);
        }
    }

    /// Takes the parameters of a live Application off Helm's command line. A small number stays, because a file would
    /// turn it into a float.
    pub(super) fn hide_live_parameters(&mut self) {
        if self.is_live() {
            self.live_parameters = self.values(false).parameters;
            self.hide(&self.all_values(), &[self.values_in_git()]);
            self.hide_parameters(&self.live_parameters.clone());
            self.parameters.retain(|(parameter, _)| {
                parameter.is_number() && parameter.value.len() < MIN_SECRET_LENGTH
            });
        }
    }

    /// Returns whether all values of its files are among those that were deployed.
    pub fn is_within(&self, deployed: &Value) -> bool {
        is_within(&self.values_in_git(), deployed)
    }

    /// Returns whether a generated Application was deployed with what its parent gives now, hidden values included.
    pub fn is_deployed_as_given(&self, deployed: &Value, tree: model::FileTree<'_>) -> bool {
        let whole = self
            .routed()
            .and_then(|it| it.document.as_ref()?.whole.as_ref());
        let given = whole.and_then(|it| super::of_application(it, self, tree).ok());
        let mut own = given
            .iter()
            .flatten()
            .filter(|it| it.name.name == self.name.name);
        own.any(|it| beyond(deployed, &[&it.all_values()]).is_none())
    }

    /// Returns it with exactly the deployed values.
    #[must_use]
    pub fn as_deployed(&self, deployed: &Value) -> Self {
        let mut release = Self {
            hidden: deployed.clone(),
            parameters: Vec::new(),
            ..self.clone()
        };
        release
            .layers
            .retain(|layer| self.replaces_defaults && matches!(layer.place, Place::File(_)));
        release
    }

    /// Names a source of values that is not read, such as a Secret or a URL.
    pub fn unread_source(&self) -> Option<Failure> {
        let layers = self.layers.iter().filter_map(|layer| match &layer.place {
            Place::Hidden(description) => Some(description),
            _ => None,
        });
        let source = layers
            .chain(self.hidden_paths.iter().map(|(_, description)| description))
            .next()?;
        Some(Failure::unknown_values(
            format!("{source} is not read"),
            "move those values into this repository, or make the change in Git",
        ))
    }

    /// Returns whether a render may lack values that the applier had.
    pub fn may_lack_values(&self, deployed: Option<&Value>) -> bool {
        match deployed {
            // Flux puts `valuesFiles` into the chart, so Helm does not store them.
            Some(_) => self.replaces_defaults && !matches!(self.chart, ChartSource::Git(_)),
            None => self.unread_source().is_some() || has_token(&self.values_in_git()),
        }
    }

    /// Returns whether anything but the chart's own file gives it values.
    pub(super) fn has_own_values(&self) -> bool {
        self.files().len() > 1 || self.all_values() != json!({})
    }
}

/// Returns the part of a value that no version has at that path. A list is one value.
pub(super) fn beyond(deployed: &Value, versions: &[&Value]) -> Option<Value> {
    let Value::Object(entries) = deployed else {
        return versions
            .iter()
            .all(|version| !is_same(version, deployed))
            .then(|| deployed.clone());
    };
    let hidden = Map::from_iter(entries.iter().filter_map(|(key, value)| {
        let below = Vec::from_iter(versions.iter().filter_map(|version| version.get(key)));
        Some((key.clone(), beyond(value, &below)?))
    }));
    (!hidden.is_empty()).then(|| hidden.into())
}

fn part_of(all: &Value, paths: &Value) -> Value {
    match paths {
        Value::Object(entries) => entries
            .iter()
            .map(|(key, below)| (key.clone(), part_of(&all[key], below)))
            .collect(),
        _ => all.clone(),
    }
}

/// Helm stores numbers as floats.
pub(super) fn is_same(in_git: &Value, deployed: &Value) -> bool {
    yaml::same(in_git, deployed) || (in_git.is_number() && in_git.as_f64() == deployed.as_f64())
}

pub(super) fn is_within(in_git: &Value, deployed: &Value) -> bool {
    match in_git {
        Value::Object(entries) => entries
            .iter()
            .all(|(key, value)| key.contains("${") || is_within(value, &deployed[key])),
        _ => {
            in_git.is_null()
                || is_same(in_git, deployed)
                || (has_token(in_git) && !deployed.is_null())
        }
    }
}

fn has_token(value: &Value) -> bool {
    all_text(value).contains("${")
}
