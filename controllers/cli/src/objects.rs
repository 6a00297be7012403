//! Reads objects and type definitions from the files given on the command line.

use std::io::Read as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context as _, Result};
use manifests::folder::{TypeCatalog, built_in_types, custom_type};
use manifests::plan::{DecidedActions, Defaults};
use manifests::{Intent, Policy};
use model::capture::FolderKind;
use model::sanitize::identity;
use model::{
    Collection, DesiredObject, LeftOut, LiveObject, Namespace, ResourceId, Scope, Selector,
    Sensitivity, ServedType, TypeId,
};
use serde_json::{Map, Value};
use source::catalog::exclusion::is_excluded;

use super::Problem;

/// The kinds that are known.
pub(super) struct Types {
    served: Vec<ServedType>,
    definitions: Vec<Value>,
    sensitivity: Sensitivity,
}

/// An input object.
pub(super) enum Given {
    /// It is mirrored.
    Desired(Arc<DesiredObject>),
    /// It is not.
    LeftOut(Option<ResourceId>, Map<String, Value>, LeftOut),
    /// Its type is never mirrored.
    NeverMirrored(Option<ResourceId>, Map<String, Value>),
    /// Its kind is not known.
    UnknownType(Map<String, Value>),
}

impl Types {
    /// Reads the kinds of Kubernetes, ours, and those of the files.
    pub(super) fn read(crds: &[impl AsRef<Path>], sensitive: &[String]) -> Result<Self, Problem> {
        let sensitivity = parse_sensitivity(sensitive)?;
        let mut served = built_in_types(&sensitivity);
        served.extend(::crds::kinds().map(|kind| own_type(kind, &sensitivity)));
        let mut definitions = Vec::new();
        for file in crds {
            for crd in read_objects(file.as_ref())? {
                let name = crd
                    .get("metadata")
                    .and_then(|metadata| metadata.get("name"))
                    .cloned()
                    .unwrap_or_default();
                let crd = Value::Object(crd);
                if crd["kind"] != "CustomResourceDefinition" {
                    continue;
                }
                let custom = custom_type(&crd, &sensitivity).map_err(|field| {
                    format!(
                        "--crds {}: the CustomResourceDefinition {name} lacks {field}",
                        file.as_ref().display()
                    )
                })?;
                served.push(custom);
                definitions.push(crd);
            }
        }
        let types = Self {
            served,
            definitions,
            sensitivity,
        };
        types.check_sensitivity()?;
        Ok(types)
    }

    /// Takes the kinds that a cluster serves.
    pub(super) fn discovered(
        served: Vec<ServedType>,
        sensitivity: Sensitivity,
    ) -> Result<Self, Problem> {
        if let Some(id) = sensitivity
            .unserved(served.iter().map(|it| &it.type_id))
            .first()
        {
            return Err(format!(
                "--sensitive: the cluster has no type {id}; see kubectl api-resources"
            )
            .into());
        }
        Ok(Self {
            served,
            definitions: Vec::new(),
            sensitivity,
        })
    }

    /// Rejects an unknown sensitive type, since the intended type would be written in plain text. Types of an undefined
    /// group cannot be validated, unless a non-sensitive type has the same name: then the group may be misspelt.
    fn check_sensitivity(&self) -> Result<(), Problem> {
        let misnamed = self.sensitivity.misnamed(&self.served);
        let is_of_known_group =
            |id: &TypeId| self.served.iter().any(|it| it.type_id.group == id.group);
        let has_plain_namesake = |id: &TypeId| {
            let mut plain = self.served.iter().filter(|it| !it.sensitive);
            plain.any(|it| it.type_id.resource == id.resource)
        };
        let problems: Vec<String> = self
            .sensitivity
            .unserved(self.served.iter().map(|it| &it.type_id))
            .into_iter()
            .filter(|id| is_of_known_group(id) || has_plain_namesake(id))
            .map(|id| {
                let meant = misnamed.iter().find(|(written, _)| *written == id);
                let advice = match meant {
                    Some((_, meant)) => format!("the resource is called {meant}"),
                    None => "a custom one needs --crds".to_owned(),
                };
                format!("--sensitive: the type {id} is not known; {advice}")
            })
            .collect();
        if problems.is_empty() {
            Ok(())
        } else {
            Err(Problem::Input(problems))
        }
    }

    /// Returns the defaults that a plan of these intents needs. Our own schemas take longer to make than most plans.
    pub(super) fn defaults(&self, intents: &[Intent]) -> Result<Defaults> {
        let mut defaults = Defaults::builtin();
        let objects = DecidedActions::capturing(intents).upserts;
        if objects
            .iter()
            .any(|object| &*object.id().type_id.group == ::crds::GROUP)
        {
            for crd in ::crds::all() {
                defaults.add_crd(
                    &serde_json::to_value(crd)
                        .context("cannot read the operator's own CRD types")?,
                );
            }
        }
        for crd in &self.definitions {
            defaults.add_crd(crd);
        }
        Ok(defaults)
    }

    pub(super) fn sensitivity(&self) -> &Sensitivity {
        &self.sensitivity
    }

    pub(super) fn catalog(&self) -> TypeCatalog {
        self.served.iter().collect()
    }

    fn of_object(&self, object: &Map<String, Value>) -> Option<ServedType> {
        let api_version = object.get("apiVersion")?.as_str()?;
        let kind = object.get("kind")?.as_str()?;
        let (group, version) = api_version.split_once('/').unwrap_or(("", api_version));
        let known = self
            .served
            .iter()
            .find(|served| *served.type_id.group == *group && served.kind == kind)?;
        Some(ServedType {
            version: version.to_owned(),
            ..known.clone()
        })
    }

    /// Reads an object as the operator would.
    pub(super) fn given(&self, object: Map<String, Value>, policy: &Policy) -> Given {
        let Some(served) = self.of_object(&object) else {
            return Given::UnknownType(object);
        };
        let live = LiveObject {
            served: Arc::new(served),
            value: object,
        };
        if is_never_mirrored(&live.served.type_id) {
            return Given::NeverMirrored(identity(&live).ok(), live.value);
        }
        match policy.capture.sanitize(
            &live,
            FolderKind::owned_if(policy.sharing.is_some() || policy.edits_helm_values),
        ) {
            Ok(desired) => Given::Desired(Arc::new(desired)),
            Err(left_out) => Given::LeftOut(identity(&live).ok(), live.value, left_out),
        }
    }

    /// Returns the kind of a type.
    pub(super) fn kind(&self, type_id: &TypeId) -> Option<&str> {
        let served = self.served.iter().find(|it| it.type_id == *type_id)?;
        Some(&served.kind)
    }

    /// Reads the identity of an object.
    pub(super) fn identity(&self, object: &Map<String, Value>) -> Result<ResourceId, String> {
        let served = self
            .of_object(object)
            .ok_or_else(|| format!("the kind of {} is not known", title(object)))?;
        let live = LiveObject {
            served: Arc::new(served),
            value: object.clone(),
        };
        identity(&live).map_err(|left_out| match left_out {
            LeftOut::Malformed { problem } => format!("{}: {problem}", title(object)),
            _ => format!("{} has no identity", title(object)),
        })
    }

    /// Reads `RESOURCE[.GROUP][@NAMESPACE]`.
    pub(super) fn collection(&self, text: &str) -> Result<Collection, String> {
        let (kind, namespace) = match text.split_once('@') {
            Some((kind, namespace)) => (kind, Some(namespace)),
            None => (text, None),
        };
        let (resource, group) = kind.split_once('.').unwrap_or((kind, ""));
        let type_id = TypeId::new(group, resource);
        let served = self
            .served
            .iter()
            .find(|served| served.type_id == type_id)
            .ok_or_else(|| {
                format!("--collection {text:?}: the type {type_id} is not known; a custom one needs --crds")
            })?;
        if is_never_mirrored(&type_id) {
            return Err(format!(
                "--collection {text:?}: the type {type_id} is never mirrored, so its documents are never pruned"
            ));
        }
        let scope = match (served.namespaced, namespace) {
            (true, Some(namespace)) => Scope::Namespace(
                Namespace::new(namespace)
                    .map_err(|error| format!("--collection {text:?}: {error}"))?,
            ),
            (true, None) => Scope::AllNamespaces,
            (false, None) => Scope::Cluster,
            (false, Some(_)) => {
                return Err(format!(
                    "--collection {text:?}: {type_id} is cluster-scoped; leave @NAMESPACE out"
                ));
            }
        };
        Ok(Collection {
            type_id,
            scope,
            selector: Selector::everything(),
        })
    }
}

/// Parses the values of `--sensitive`.
pub(super) fn parse_sensitivity(sensitive: &[String]) -> Result<Sensitivity, Problem> {
    let words = sensitive.iter().flat_map(|words| words.split(','));
    Sensitivity::parse(words.filter(|word| !word.trim().is_empty())).map_err(|bad| {
        let problem = |entry: String| {
            format!("--sensitive {entry:?} is not valid: write RESOURCE or GROUP/RESOURCE")
        };
        Problem::Input(bad.into_iter().map(problem).collect())
    })
}

fn own_type(kind: ::crds::Kind, sensitivity: &Sensitivity) -> ServedType {
    let type_id = TypeId::new(::crds::GROUP, kind.plural);
    ServedType {
        sensitive: sensitivity.is_sensitive(&type_id),
        type_id,
        version: ::crds::VERSION.to_owned(),
        kind: kind.name,
        namespaced: kind.namespaced,
    }
}

/// Says whether a type is never mirrored, as the operator does.
pub(super) fn is_never_mirrored(type_id: &TypeId) -> bool {
    is_excluded(type_id, &[model::VIEWS_GROUP.to_owned()])
}

/// Names an object for a message.
pub(super) fn title(object: &Map<String, Value>) -> String {
    let text = |value: Option<&Value>| value.and_then(Value::as_str).unwrap_or("?").to_owned();
    let metadata = object.get("metadata");
    let of = |key: &str| metadata.and_then(|metadata| metadata.get(key));
    let kind = text(object.get("kind"));
    match of("namespace") {
        Some(namespace) => format!("{kind} {}/{}", text(Some(namespace)), text(of("name"))),
        None => format!("{kind} {}", text(of("name"))),
    }
}

/// Reads the objects of a file: documents of YAML, or JSON, each an object or a list of objects.
pub(super) fn read_objects(file: &Path) -> Result<Vec<Map<String, Value>>, Problem> {
    Ok(GivenFile::read(file)?.objects)
}

/// Reads live or deleted objects. Anything that is not an object is invalid input.
pub(super) fn read_live_objects(file: &Path) -> Result<Vec<Map<String, Value>>, Problem> {
    let objects = read_objects(file)?;
    check_all(file, &objects)?;
    Ok(objects)
}

/// Reads a snapshot of a collection. Absent objects count as deleted, so it must be complete, and a list of the
/// collection's kind.
pub(super) fn read_snapshot(
    file: &Path,
    kind: Option<&str>,
) -> Result<Vec<Map<String, Value>>, Problem> {
    let given = GivenFile::read(file)?;
    let name = spoken(file);
    if given.documents == 0 {
        return Err(format!(
            "--snapshot {name} contains no document, which does not prove that the collection is empty; pass \
             kubectl's output, which is a List even when there are no objects"
        )
        .into());
    }
    if given.is_cut {
        return Err(format!(
            "--snapshot {name} contains only part of a list: metadata.continue is set; request the whole list, as \
             kubectl does without --chunk-size"
        )
        .into());
    }
    if let Some(other) = given.kinds.iter().find(|it| Some(it.as_str()) != kind) {
        let kind = kind.unwrap_or_default();
        return Err(format!(
            "--snapshot {name} contains a {other}List, but the collection has {kind} objects"
        )
        .into());
    }
    check_all(file, &given.objects)?;
    Ok(given.objects)
}

fn check_all(file: &Path, objects: &[Map<String, Value>]) -> Result<(), Problem> {
    let problems = objects.iter().filter_map(|object| {
        let problem = problem_of(object)?;
        Some(format!("{}: {problem}", spoken(file)))
    });
    match problems.collect::<Vec<_>>() {
        problems if problems.is_empty() => Ok(()),
        problems => Err(Problem::Input(problems)),
    }
}

/// Says what keeps a document from being a Kubernetes object that has a name.
fn problem_of(object: &Map<String, Value>) -> Option<String> {
    let is_text = |key: &str| {
        let text = object.get(key).and_then(Value::as_str);
        text.is_some_and(|text| !text.is_empty())
    };
    if let Some(missing) = ["apiVersion", "kind"].into_iter().find(|key| !is_text(key)) {
        return Some(match object.get(missing) {
            None | Some(Value::Null) => {
                format!("a document is not a Kubernetes object: it has no {missing}")
            }
            Some(_) => {
                format!("a document is not a Kubernetes object: its {missing} is not a string")
            }
        });
    }
    let metadata = match object.get("metadata") {
        Some(Value::Object(metadata)) => metadata,
        None | Some(Value::Null) => return Some(format!("{} has no metadata", title(object))),
        Some(_) => return Some(format!("the metadata of {} is not a map", title(object))),
    };
    let what_else = |key: &str| match metadata.get(key) {
        None | Some(Value::Null | Value::String(_)) => None,
        Some(Value::Bool(_)) => Some("true or false"),
        Some(Value::Number(_)) => Some("a number"),
        Some(Value::Array(_) | Value::Object(_)) => Some("a list or a map"),
    };
    for key in ["name", "namespace"] {
        if let Some(what) = what_else(key) {
            return Some(format!(
                "metadata.{key} of {} is {what}, not a string; put quotes around it",
                title(object)
            ));
        }
    }
    if metadata.get("name").is_none_or(Value::is_null) {
        return Some(format!("a {} has no metadata.name", title(object)));
    }
    None
}

/// The content of an input file.
#[derive(Default)]
struct GivenFile {
    objects: Vec<Map<String, Value>>,
    /// How many documents there are, those that hold no object included.
    documents: usize,
    /// Whether a list has a continue token.
    is_cut: bool,
    /// The kinds of the lists that are for one kind only.
    kinds: Vec<String>,
}

impl GivenFile {
    fn read(file: &Path) -> Result<Self, Problem> {
        let text = read_text(file)?;
        let name = spoken(file);
        let values = match serde_json::Deserializer::from_str(&text)
            .into_iter()
            .collect()
        {
            Ok(values) => values,
            Err(_) => yaml::values(&text)
                .map_err(|error| format!("{name}: line {}: {}", error.line, error.problem))?,
        };
        let mut given = Self::default();
        for value in values {
            given.documents += usize::from(!value.is_null());
            given
                .take(value)
                .map_err(|problem| format!("{name}: {problem}"))?;
        }
        Ok(given)
    }

    fn take(&mut self, value: Value) -> Result<(), String> {
        match value {
            Value::Null => Ok(()),
            Value::Object(mut map) => {
                let kind = map.get("kind").and_then(Value::as_str);
                let of_items = kind
                    .and_then(|kind| kind.strip_suffix("List"))
                    .map(str::to_owned);
                match (map.remove("items"), of_items) {
                    (Some(Value::Array(items)), Some(kind)) => self.take_items(&map, &kind, items),
                    (items, Some(kind)) if is_list(&map, &kind, items.as_ref()) => {
                        Err(format!("the items field of a {kind}List is not a list"))
                    }
                    (items, _) => {
                        if let Some(items) = items {
                            map.insert("items".to_owned(), items);
                        }
                        self.objects.push(map);
                        Ok(())
                    }
                }
            }
            Value::Bool(_) | Value::Number(_) | Value::String(_) | Value::Array(_) => {
                Err("a document is not a Kubernetes object".to_owned())
            }
        }
    }

    /// Takes the items of a list of objects of one kind, or of any where the kind is empty.
    fn take_items(
        &mut self,
        list: &Map<String, Value>,
        kind: &str,
        items: Vec<Value>,
    ) -> Result<(), String> {
        if !kind.is_empty() {
            self.kinds.push(kind.to_owned());
        }
        let metadata = list.get("metadata");
        let token = metadata.and_then(|metadata| metadata.get("continue"));
        self.is_cut |= token.is_some_and(|token| !token.is_null() && token != "");
        for mut item in items {
            // A list of one kind need not repeat it in each item.
            if let (Value::Object(item), false) = (&mut item, kind.is_empty()) {
                item.entry("kind").or_insert_with(|| kind.into());
                let api_version = list.get("apiVersion").cloned().unwrap_or_default();
                item.entry("apiVersion").or_insert(api_version);
            }
            self.take(item)?;
        }
        Ok(())
    }
}

/// Whether a value without items is meant as a list: a custom kind may end in `List` too, but its objects have names.
fn is_list(map: &Map<String, Value>, kind: &str, items: Option<&Value>) -> bool {
    let has_name = map
        .get("metadata")
        .is_some_and(|metadata| metadata.get("name").is_some());
    kind.is_empty() || (items.is_some() && !has_name)
}

/// Names a file for a message.
fn spoken(file: &Path) -> String {
    if is_standard_input(file) {
        "standard input".to_owned()
    } else {
        file.display().to_string()
    }
}

fn is_standard_input(file: &Path) -> bool {
    ["-", "/dev/stdin", "/dev/fd/0", "/proc/self/fd/0"]
        .into_iter()
        .any(|name| file == Path::new(name))
}

/// Refuses options that name standard input more than once: the second one would read nothing.
pub(super) fn read_standard_input_once<'a>(
    files: impl IntoIterator<Item = (&'static str, &'a [PathBuf])>,
) -> Result<(), Problem> {
    let mut named = Vec::new();
    for (option, files) in files {
        let here = files.iter().filter(|file| is_standard_input(file)).count();
        named.extend(std::iter::repeat_n(option, here));
    }
    if named.len() < 2 {
        return Ok(());
    }
    Err(format!(
        "standard input is named {} times, by {}, and can be read once; put the others into files",
        named.len(),
        named.join(" and ")
    )
    .into())
}

/// Reads a file, or standard input where it is called `-`.
pub(super) fn read_text(file: &Path) -> Result<String, Problem> {
    let (name, bytes) = if is_standard_input(file) {
        let mut bytes = Vec::new();
        let read = std::io::stdin().lock().read_to_end(&mut bytes);
        ("standard input".to_owned(), read.map(|_| bytes))
    } else {
        (file.display().to_string(), std::fs::read(file))
    };
    let bytes = bytes.map_err(|error| format!("{name} cannot be read: {error}"))?;
    let text = yaml::encoding::decode(&bytes).ok_or_else(|| {
        format!("{name} cannot be read: it is neither UTF-8 nor UTF-16 with a byte order mark")
    })?;
    Ok(text.trim_start_matches('\u{feff}').to_owned())
}
