//! What an override does: the values that differ between a render with it and one without.

use std::collections::BTreeSet;
use std::rc::Rc;

use kustomize::merge_keys;
use serde_json::Value;
use yaml::{self, Step};

/// The keys of a container's image, of its parts in Helm values, and of the version of a chart.
const VERSION_KEYS: [&str; 4] = ["image", "tag", "version", "targetrevision"];

/// What has a changed value.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Subject {
    /// A position among the members of the deployment.
    Object(usize),
    /// A position among its releases.
    Release(usize),
}

/// A key, or the value that identifies an item of a merged list.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Segment {
    Key(String),
    Item(String),
}

impl Segment {
    pub(super) fn name(&self) -> &str {
        let (Self::Key(name) | Self::Item(name)) = self;
        name
    }
}

/// One value that an override changes.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Effect {
    pub(super) subject: Subject,
    pub(super) path: Vec<Segment>,
    /// With the override.
    pub(super) value: Option<Value>,
    /// Without it.
    pub(super) hidden: Option<Value>,
    /// The same for the outermost list around it that has no merge key, and that a merge therefore replaces whole.
    pub(super) in_list: Option<Rc<Effect>>,
}

/// Returns a path for messages, such as `containers[app].image`.
pub(super) fn field(path: &[Segment]) -> String {
    let steps = path.iter().map(|segment| match segment {
        Segment::Key(key) => format!(".{key}"),
        Segment::Item(name) => format!("[{name}]"),
    });
    String::from_iter(steps).trim_start_matches('.').to_owned()
}

/// Returns what people call a value: its key, or the name of its variable.
pub(super) fn setting(path: &[Segment]) -> &str {
    let mut names = path.iter().rev().map(Segment::name);
    let name = names.find(|name| !["value", "valueFrom"].contains(name));
    name.unwrap_or_default()
}

impl Effect {
    /// Returns one that only names a field.
    pub(super) fn at(subject: Subject, path: Vec<Segment>) -> Self {
        Self {
            subject,
            path,
            value: None,
            hidden: None,
            in_list: None,
        }
    }

    pub(super) fn field(&self) -> String {
        field(&self.path)
    }

    pub(super) fn setting(&self) -> &str {
        setting(&self.path)
    }

    /// Returns the path of its `env` and the name of its variable, if it is about one.
    pub(super) fn variable(&self) -> Option<(&[Segment], &str)> {
        let at = self.path.iter().rposition(|it| it.name() == "env")?;
        Some((&self.path[..=at], self.path.get(at + 1)?.name()))
    }

    /// Whether it is about a whole list item. Helm values often have the variables in a map.
    pub(super) fn is_item(&self) -> bool {
        match (&self.path[..], self.subject) {
            ([.., Segment::Item(_)], _) => true,
            ([.., parent, _], Subject::Release(_)) => parent.name() == "env",
            _ => false,
        }
    }

    /// Returns it as it is if the value below the override is the same.
    pub(super) fn hiding_itself(self) -> Self {
        Self {
            hidden: self.value.clone(),
            ..self
        }
    }

    /// Returns it as a strategic merge has it.
    pub(super) fn of_merge(&self) -> &Self {
        self.in_list.as_deref().unwrap_or(self)
    }

    /// Whether its key stands for an image, its tag, or the version of a chart.
    pub(super) fn is_version(&self) -> bool {
        let keys = Vec::from_iter(self.path.iter().map(|it| it.name().to_lowercase()));
        let is_below = |key: &str| keys.iter().any(|it| it == key);
        let is_setting = match self.subject {
            Subject::Release(_) => true,
            Subject::Object(_) => is_below("values") || is_below("valuesobject"),
        };
        match keys.as_slice() {
            [.., parent, key] if key == "version" => {
                parent.ends_with("image") || (is_below("chart") && !is_setting)
            }
            [.., key] if is_setting => kustomize::automation::is_image_key(key),
            [top, .., key] => top == "spec" && VERSION_KEYS.contains(&key.as_str()),
            _ => false,
        }
    }

    pub(super) fn is_same_field(&self, other: &Self) -> bool {
        let mut pairs = self.path.iter().zip(&other.path);
        self.subject == other.subject && pairs.all(|(one, other)| one == other)
    }
}

pub(super) fn is_container_list(key: &str) -> bool {
    key == "containers" || key == "initContainers"
}

/// Returns the differences between two versions of an object or of a release's values. The order of a merged list is none.
pub(super) fn differences(subject: Subject, with: &Value, without: &Value) -> Vec<Effect> {
    let mut comparison = Comparison {
        subject,
        type_of: ["apiVersion", "kind"].map(|key| with[key].as_str().unwrap_or_default()),
        path: Vec::new(),
        steps: Vec::new(),
        found: Vec::new(),
    };
    let present = |value| Some(value).filter(|it: &&Value| !it.is_null());
    comparison.compare(present(with), present(without));
    comparison.found
}

struct Comparison<'v> {
    subject: Subject,
    type_of: [&'v str; 2],
    path: Vec<Segment>,
    /// The same path for the lookup of merge keys, which ignores positions.
    steps: Vec<Step>,
    found: Vec<Effect>,
}

impl Comparison<'_> {
    fn compare(&mut self, with: Option<&Value>, without: Option<&Value>) {
        match (with, without) {
            (None, None) => {}
            (Some(one), Some(other)) if yaml::same(one, other) => {}
            (Some(Value::Object(one)), Some(Value::Object(other))) => {
                for key in BTreeSet::from_iter(one.keys().chain(other.keys())) {
                    self.descend(Segment::Key(key.clone()), one.get(key), other.get(key));
                }
            }
            // A first tag has a record of its own, because it hides the chart's next image.
            (Some(Value::Object(one)), None) if self.is_release() && has_tag(one) => {
                for (key, value) in one {
                    self.descend(Segment::Key(key.clone()), Some(value), None);
                }
            }
            (Some(Value::Array(one)), Some(Value::Array(other)))
                if let Some(key) = self.merge_key() =>
            {
                self.compare_items(key, one, other);
            }
            (Some(Value::Array(one)), Some(Value::Array(other)))
                if !self.is_release()
                    && (has_distinct_names(other) || self.is_env())
                    && one.iter().all(|it| it["name"].is_string()) =>
            {
                let (whole, start) = (Rc::new(self.effect(with, without)), self.found.len());
                self.compare_items("name", one, other);
                for effect in &mut self.found[start..] {
                    effect.in_list = Some(Rc::clone(&whole));
                }
                let is_reordered = one
                    .iter()
                    .zip(other)
                    .any(|(one, other)| one["name"] != other["name"]);
                if is_reordered && self.found.len() == start {
                    self.found.push(Rc::unwrap_or_clone(whole));
                }
            }
            _ => self.found.push(self.effect(with, without)),
        }
    }

    fn compare_items(&mut self, key: &str, with: &[Value], without: &[Value]) {
        let name = |item: &Value| item[key].to_string().trim_matches('"').to_owned();
        for item in BTreeSet::from_iter(with.iter().chain(without).map(name)) {
            let [one, other] = [with, without].map(|it| it.iter().rfind(|it| name(it) == item));
            self.descend(Segment::Item(item), one, other);
        }
    }

    fn effect(&self, with: Option<&Value>, without: Option<&Value>) -> Effect {
        Effect {
            value: with.cloned(),
            hidden: without.cloned(),
            ..Effect::at(self.subject, self.path.clone())
        }
    }

    fn descend(&mut self, segment: Segment, with: Option<&Value>, without: Option<&Value>) {
        self.steps.push(match &segment {
            Segment::Key(key) => Step::Key(key.clone()),
            Segment::Item(_) => Step::Item(0),
        });
        self.path.push(segment);
        self.compare(with, without);
        self.path.pop();
        self.steps.pop();
    }

    /// Of two variables with one name, the last counts.
    fn is_env(&self) -> bool {
        self.path.last().is_some_and(|it| it.name() == "env")
    }

    fn is_release(&self) -> bool {
        matches!(self.subject, Subject::Release(_))
    }

    fn merge_key(&self) -> Option<&'static str> {
        let item = [&self.steps[..], &[Step::Item(0)]].concat();
        let keys = merge_keys(self.type_of[0], self.type_of[1], &item)?.pop()?;
        keys.first()
            .map(String::as_str)
            .filter(|_| !self.is_release())
    }
}

fn has_distinct_names(list: &[Value]) -> bool {
    let names = BTreeSet::from_iter(list.iter().filter_map(|it| it["name"].as_str()));
    names.len() == list.len()
}

fn has_tag(values: &serde_json::Map<String, Value>) -> bool {
    values.contains_key("tag") || values.values().filter_map(Value::as_object).any(has_tag)
}
