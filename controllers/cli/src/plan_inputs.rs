//! Reads and validates the inputs of `plan`: intents, target settings and keys.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use ::crds::GitTarget;
use anyhow::{Context as _, Result};
use manifests::{Encryption, Intent, Policy};
use model::edit::{Old, OldValue};
use model::fields::{Ownership, diff_by_name};
use model::{Applier, DesiredObject, Edit, FieldPath, FolderPath, LeftOut, Namespace, ResourceId};
use serde_json::{Map, Value, json};
use sops::Identities;

use super::Problem;
use super::arguments::Plan;
use super::objects::{
    Given, Types, read_live_objects, read_objects, read_snapshot, read_standard_input_once,
    read_text, title,
};
use super::report::{LeftOutReport, ObjectReport, RefusalReport};

/// The validated inputs of `plan`.
pub(super) struct PlanInputs {
    pub(super) intents: Vec<Intent>,
    pub(super) refused: Vec<RefusalReport>,
    pub(super) left_out: Vec<LeftOutReport>,
    /// How many live objects came without `managedFields` although those may matter.
    pub(super) without_managers: usize,
    pub(super) policy: Policy,
    pub(super) prune_limit: Option<u32>,
    applier: Option<Applier>,
    pub(super) encryption: Option<Encryption>,
    pub(super) types: Types,
}

/// Reads everything that the options name, but for the folder.
pub(super) fn read_inputs(arguments: &Plan) -> Result<PlanInputs, Problem> {
    read_standard_input_once([
        ("--upsert", &arguments.upsert[..]),
        ("--before", &arguments.before),
        ("--remove", &arguments.remove),
        ("--snapshot", &arguments.snapshot),
        ("--target", arguments.target.as_slice()),
        ("--crds", &arguments.crds),
        ("--age-identity", &arguments.age_identity),
    ])?;
    if arguments.snapshot.len() != arguments.collection.len() {
        return Err(format!(
            "--snapshot is given {} times and --collection {} times; they pair up in order",
            arguments.snapshot.len(),
            arguments.collection.len()
        )
        .into());
    }
    let types = Types::read(&arguments.crds, &arguments.sensitive)?;
    let (file, path) = (arguments.target.as_deref(), arguments.path.as_deref());
    let target = file.map(|file| target(file, path)).transpose()?;
    let policy = policy(arguments, target.as_ref(), &types)?;
    if !arguments.before.is_empty() && policy.sharing.is_none() && !policy.edits_helm_values {
        return Err(
            "--before needs --applier, --helm, or a --target with capture: Edits"
                .to_owned()
                .into(),
        );
    }
    if !policy.edits_helm_values
        && (arguments.kube_version.is_some() || !arguments.api_versions.is_empty())
    {
        return Err("--kube-version and --api-versions need --helm"
            .to_owned()
            .into());
    }
    let mut inputs = PlanInputs {
        intents: Vec::new(),
        refused: Vec::new(),
        left_out: Vec::new(),
        without_managers: 0,
        policy,
        prune_limit: target.as_ref().and_then(target_config::prune_limit),
        applier: applier(arguments)?,
        encryption: encryption(
            &arguments.age_recipient,
            &arguments.age_identity,
            target.as_ref(),
        )?,
        types,
    };
    if let Some(program) = &arguments.sops {
        crate::key_service::attach(inputs.encryption.get_or_insert_default(), Some(program))?;
    }
    let before = inputs.before(&arguments.before)?;
    let mut protected = BTreeSet::new();
    for file in &arguments.upsert {
        for object in read_live_objects(file)? {
            match inputs.given(object) {
                Given::Desired(object) => {
                    let has_managers = |before: &DesiredObject| {
                        !before
                            .ownership()
                            .managers(&FieldPath::default())
                            .is_empty()
                    };
                    let edit = match before.get(object.id()) {
                        None => Edit::from(object),
                        Some(before)
                            if inputs.policy.edits_helm_values && !has_managers(before) =>
                        {
                            as_edit_of_applied(before, &object)
                        }
                        Some(before) => Edit::between(before, &object),
                    };
                    inputs.intents.push(Intent::Upsert(Arc::new(edit)));
                }
                Given::LeftOut(id, object, why) if why.protects_document() => {
                    protected.extend(id.clone());
                    inputs.leave_out(id, object, reason(&why));
                }
                other => inputs.set_aside(other),
            }
        }
    }
    let mut problems = Vec::new();
    for file in &arguments.remove {
        for object in read_live_objects(file)? {
            match inputs.types.identity(&object) {
                // An existing object overrides its removal, even if it is left out.
                Ok(id) if protected.contains(&id) => {}
                Ok(id) => inputs.remove(id, object),
                Err(problem) => problems.push(format!("{}: {problem}", file.display())),
            }
        }
    }
    for (file, collection) in arguments.snapshot.iter().zip(&arguments.collection) {
        match inputs.types.collection(collection) {
            Ok(collection) => {
                let kind = inputs.types.kind(&collection.type_id);
                let objects = read_snapshot(file, kind)?;
                inputs.sweep(collection, objects, file)?;
            }
            Err(problem) => problems.push(problem),
        }
    }
    inputs.policy.defaults = inputs.types.defaults(&inputs.intents)?;
    if problems.is_empty() {
        Ok(inputs)
    } else {
        Err(Problem::Input(problems))
    }
}

/// Returns an edit of an object without field managers, all of whose fields count as applied.
fn as_edit_of_applied(before: &DesiredObject, after: &DesiredObject) -> Edit {
    let [old, new] = [before, after].map(DesiredObject::value_with_withheld);
    let fields = diff_by_name(&old, &new);
    let applied = |field: &FieldPath| OldValue {
        field: field.clone(),
        old: field.get(&old).cloned().map_or(Old::Absent, Old::Applied),
    };

    let old_values = fields.iter().map(applied).collect();
    Edit::between(before, after)
        .restricted_to(Some(fields))
        .with_old_values(old_values)
}

fn applier(arguments: &Plan) -> Result<Option<Applier>, String> {
    let parse = |text: &String| {
        Applier::parse(text)
            .map_err(|allowed| format!("--applier {text:?} is not valid: {allowed}"))
    };
    arguments.applier.as_ref().map(parse).transpose()
}

impl PlanInputs {
    /// Classifies an existing object.
    fn given(&mut self, object: Map<String, Value>) -> Given {
        let has = |key| {
            object
                .get("metadata")
                .is_some_and(|metadata| metadata.get(key).is_some())
        };
        // What a server sent has a uid, and the fields whose meaning depends on who wrote them are finalizers or in
        // `spec`.
        let mut ports = object
            .get("spec")
            .and_then(|it| it["ports"].as_array())
            .into_iter()
            .flatten();
        let has_node_port =
            self.policy.edits_helm_values && ports.any(|it| it.get("nodePort").is_some());
        let is_stripped = (has("uid") || has_node_port)
            && !has("managedFields")
            && (object.contains_key("spec") || has("finalizers"));
        self.without_managers += usize::from(is_stripped);
        self.classify(object)
    }

    fn classify(&mut self, object: Map<String, Value>) -> Given {
        let (has_sharing, has_helm) =
            (self.policy.sharing.is_some(), self.policy.edits_helm_values);
        if !has_sharing && !has_helm {
            return self.types.given(object, &self.policy);
        }
        let ownership = Ownership::of(&object);
        let ownership = if has_helm {
            ownership.with_helm()
        } else {
            ownership
        };
        match self.types.given(object, &self.policy) {
            Given::Desired(object) => {
                let is_other = has_sharing
                    && object
                        .applier()
                        .is_some_and(|mark| self.applier.as_ref().is_none_or(|it| !it.owns(mark)));
                let object = Arc::unwrap_or_clone(object).with_ownership(&ownership);
                Given::Desired(Arc::new(if is_other {
                    object.of_other_applier()
                } else {
                    object
                }))
            }
            given => given,
        }
    }

    /// Reads the states of objects before an edit.
    fn before(
        &mut self,
        files: &[PathBuf],
    ) -> Result<BTreeMap<ResourceId, Arc<DesiredObject>>, Problem> {
        let mut found = BTreeMap::new();
        for file in files {
            for object in read_live_objects(file)? {
                let name = title(&object);
                let has_managers = object
                    .get("metadata")
                    .is_some_and(|it| it["managedFields"].is_array());
                match self.classify(object) {
                    Given::Desired(object) if has_managers || self.policy.edits_helm_values => {
                        found.insert(object.id().clone(), object);
                    }
                    Given::Desired(_) => {
                        let file = file.display();
                        return Err(format!("--before {file}: {name} has no managedFields; use kubectl get --show-managed-fields").into());
                    }
                    // Its later state is reported.
                    _ => {}
                }
            }
        }
        Ok(found)
    }

    /// Records a deleted object. If it was left out while it existed, its document stays.
    fn remove(&mut self, id: ResourceId, mut object: Map<String, Value>) {
        if let Some(Value::Object(metadata)) = object.get_mut("metadata") {
            metadata.remove("deletionTimestamp");
        }
        match self.classify(object) {
            Given::Desired(object) => {
                self.intents.push(match object.other_applier() {
                    // The planner leaves it out, and says whose it is.
                    Some(_) => Intent::whole(object),
                    None => Intent::Remove { id },
                });
            }
            other => self.set_aside(other),
        }
    }

    /// Notes an object that is not mirrored.
    fn set_aside(&mut self, given: Given) {
        match given {
            Given::Desired(_) => {}
            Given::LeftOut(id, object, why) => self.leave_out(id, object, reason(&why)),
            Given::NeverMirrored(id, object) => {
                let reason = "objects of this type are never mirrored, whatever a rule selects";
                self.leave_out(id, object, reason.to_owned());
            }
            Given::UnknownType(object) => {
                self.refused
                    .push(RefusalReport::unknown_type(&title(&object)));
            }
        }
    }

    fn leave_out(&mut self, id: Option<ResourceId>, object: Map<String, Value>, reason: String) {
        let object = Value::Object(object);
        let text = |pointer: &str| {
            let text = object.pointer(pointer).and_then(Value::as_str);
            text.unwrap_or_default().to_owned()
        };
        self.left_out.push(LeftOutReport {
            object: id.as_ref().map(ObjectReport::of),
            kind: text("/kind"),
            name: text("/metadata/name"),
            reason,
        });
    }

    fn sweep(
        &mut self,
        collection: model::Collection,
        given: Vec<Map<String, Value>>,
        file: &Path,
    ) -> Result<(), Problem> {
        let mut objects = Vec::new();
        let mut protected = Vec::new();
        for object in given {
            let name = title(&object);
            // Absent objects count as deleted, so a file of another collection would sweep everything.
            let wrong = |problem| format!("--snapshot {}: {problem}", file.display());
            if !collection.holds(&self.types.identity(&object).map_err(wrong)?) {
                return Err(wrong(format!(
                    "{name} does not belong to the collection {collection}"
                ))
                .into());
            }
            match self.given(object) {
                Given::Desired(object) => objects.push(object),
                Given::LeftOut(id, object, why) => {
                    protected.extend(id.clone().filter(|_| why.protects_document()));
                    self.set_aside(Given::LeftOut(id, object, why));
                }
                other @ (Given::NeverMirrored(..) | Given::UnknownType(_)) => {
                    self.set_aside(other);
                }
            }
        }
        self.intents
            .push(Intent::sweep(collection, objects, protected));
        Ok(())
    }
}

pub(super) fn reason(left_out: &LeftOut) -> String {
    match left_out {
        LeftOut::ClusterGenerated { what, .. } => format!("it is generated by the cluster: {what}"),
        LeftOut::ControllerOwned { owner } => format!("{owner} owns it"),
        LeftOut::Excluded => "the GitTarget excludes it".to_owned(),
        LeftOut::Terminating => "it is being deleted".to_owned(),
        LeftOut::Malformed { problem } => problem.clone(),
    }
}

fn policy(arguments: &Plan, target: Option<&GitTarget>, types: &Types) -> Result<Policy, Problem> {
    let (option, path) = match (arguments.path.as_deref(), target) {
        (Some(path), _) => ("--path", path),
        (None, Some(target)) => ("--target: spec.path", &*target.spec.path),
        (None, None) => {
            return Err(
                "--path is missing; pass it, or a --target that sets spec.path"
                    .to_owned()
                    .into(),
            );
        }
    };
    let folder = FolderPath::new(path.trim_end_matches('/'))
        .map_err(|error| format!("{option}: {error}"))?;
    let mut policy = Policy::new(folder, types.catalog());
    policy.edits_helm_values = arguments.helm.is_on();
    policy.sharing = applier(arguments)?.map(|_| model::Sharing {
        substitutes: arguments.applier_substitutes,
        ..model::Sharing::default()
    });
    if let Some(target) = target {
        apply_target(&mut policy, target, types)?;
        if policy.capture.edits_only || policy.capture.helm.is_some() {
            policy.sharing.get_or_insert_with(|| model::Sharing {
                has_no_applier: true,
                ..model::Sharing::default()
            });
        }
        if let Some(namespace) = &target.metadata.namespace {
            let namespace = Namespace::new(namespace)
                .map_err(|error| format!("--target: metadata.namespace: {error}"))?;
            policy.source_namespaces.insert(Some(namespace));
        }
    }
    Ok(policy)
}

/// Takes the settings of a GitTarget that affect planning.
pub(super) fn apply_target(
    policy: &mut Policy,
    target: &GitTarget,
    types: &Types,
) -> Result<(), Problem> {
    let failed = |problems: Vec<manifests::placement::Problem>| {
        Problem::Input(problems.iter().map(ToString::to_string).collect())
    };
    policy.placement = target_config::placement(target, types.sensitivity()).map_err(failed)?;
    policy.capture = target_config::capture(target)
        .map_err(Problem::Input)?
        .into();
    policy.edits_helm_values |= policy.capture.helm.is_some();
    policy.prune = target_config::prune(target);
    policy.now = Some(crate::plan::now());
    policy.kustomize = target_config::kustomize(target);
    policy.serialize_namespace = target.spec.serialize_namespace;
    Ok(())
}

/// Reads the keys. A recipient alone is enough to encrypt sensitive objects.
pub(super) fn encryption(
    recipients: &[String],
    identity_files: &[PathBuf],
    target: Option<&GitTarget>,
) -> Result<Option<Encryption>, Problem> {
    let mut encryption = Encryption::default();
    let mut identities = Identities::default();
    let mut problems = Vec::new();
    let asked = target
        .and_then(|target| target.spec.encryption.as_ref()?.age.as_ref())
        .filter(|age| age.enabled == Some(true))
        .and_then(|age| age.recipients.as_ref());
    let written = asked
        .and_then(|asked| asked.public_keys.as_ref())
        .into_iter()
        .flatten();
    let written = written
        .filter(|key| !key.trim().is_empty())
        .map(|key| ("--target: spec.encryption.age.recipients.publicKeys", key));
    let given = recipients.iter().map(|key| ("--age-recipient", key));
    for (option, recipient) in written.chain(given) {
        match recipient.trim().parse() {
            Ok(recipient) => drop(encryption.recipients.insert(recipient)),
            Err(error) => problems.push(format!("{option}: {error}")),
        }
    }
    for file in identity_files {
        if file.to_string_lossy().contains("AGE-SECRET-KEY-") {
            problems.push("--age-identity takes the name of a file, not the key".to_owned());
            continue;
        }
        match Identities::parse(&read_text(file)?) {
            Ok(more) => identities.extend(more),
            Err(error) => problems.push(format!("--age-identity {}: {error}", file.display())),
        }
    }
    if !problems.is_empty() {
        return Err(Problem::Input(problems));
    }
    let extracts = asked.is_some_and(|asked| asked.extract_from_secret == Some(true));
    if extracts && identities.is_empty() && recipients.is_empty() {
        // The target's Secret is not available here, and its cluster could not decrypt a file encrypted only for the
        // other recipients.
        return Ok(None);
    }
    if extracts || encryption.recipients.is_empty() {
        encryption.recipients.extend(identities.recipients());
    }
    let is_wanted = !encryption.recipients.is_empty() || !identities.is_empty();
    encryption.identities = Arc::new(identities);
    Ok(is_wanted.then_some(encryption))
}

/// Reads a GitTarget. Irrelevant fields may be missing, but unknown fields are rejected: a misspelt setting would
/// silently get its default.
pub(super) fn target(file: &Path, path: Option<&str>) -> Result<GitTarget, Problem> {
    let wrong = |problem: String| Problem::from(format!("--target {}: {problem}", file.display()));
    let mut objects = read_objects(file)?;
    objects.retain(|object| object.get("kind").is_some_and(|kind| kind == "GitTarget"));
    let [given] = <[_; 1]>::try_from(objects)
        .map_err(|objects| wrong(format!("it contains {} GitTargets, not one", objects.len())))?;
    let given = Value::Object(given);
    let api_version = format!("{}/{}", ::crds::GROUP, ::crds::VERSION);
    match given.get("apiVersion") {
        Some(version) if *version != *api_version => {
            return Err(wrong(format!(
                "its apiVersion is {version}, and only {api_version} is known"
            )));
        }
        Some(_) | None => {}
    }
    let has_path = given
        .pointer("/spec/path")
        .is_some_and(|path| !path.is_null());
    if path.is_none() && !has_path {
        return Err(wrong(
            "spec.path is missing and --path is not given; set one of them (. is the repository root)"
                .to_owned(),
        ));
    }
    let mut target = given.clone();
    let fill = |map: &mut Value, key: &str, value: Value| {
        if let Value::Object(map) = map {
            map.entry(key).or_insert(value);
        }
    };
    fill(&mut target, "metadata", json!({"name": "target"}));
    fill(&mut target, "spec", json!({}));
    fill(
        &mut target["spec"],
        "gitBranchRef",
        json!({"name": "branch"}),
    );
    fill(
        &mut target["spec"],
        "kubeProviderRef",
        json!({"name": "provider"}),
    );
    fill(&mut target["spec"], "path", json!(path.unwrap_or(".")));
    let target: GitTarget =
        serde_json::from_value(target).map_err(|error| wrong(error.to_string()))?;
    let understood = serde_json::to_value(&target).context("cannot read the target")?;
    let mut unknown = Vec::new();
    for key in given.as_object().into_iter().flat_map(Map::keys) {
        if !["apiVersion", "kind", "metadata", "spec", "status"].contains(&key.as_str()) {
            unknown.push(key.clone());
        }
    }
    not_understood(&given["spec"], &understood["spec"], "spec", &mut unknown);
    if unknown.is_empty() {
        return Ok(target);
    }
    let problem = |field: String| {
        let file = file.display();
        format!(
            "--target {file}: {field} is not a field of a GitTarget; correct its name or remove it"
        )
    };
    Err(Problem::Input(unknown.into_iter().map(problem).collect()))
}

/// Collects the fields that reading leaves out.
fn not_understood(given: &Value, understood: &Value, at: &str, unknown: &mut Vec<String>) {
    match (given, understood) {
        (Value::Object(given), Value::Object(understood)) => {
            for (key, value) in given {
                let at = format!("{at}.{key}");
                match understood.get(key) {
                    Some(understood) => not_understood(value, understood, &at, unknown),
                    None if value.is_null() => {}
                    None => unknown.push(at),
                }
            }
        }
        (Value::Array(given), Value::Array(understood)) => {
            for (index, pair) in given.iter().zip(understood).enumerate() {
                not_understood(pair.0, pair.1, &format!("{at}[{index}]"), unknown);
            }
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_private_key_in_place_of_its_file_is_not_printed() {
        let key = PathBuf::from("# created today\nAGE-SECRET-KEY-1HERON");
        let problem = format!("{:?}", encryption(&[], &[key], None).err());
        assert!(
            problem.contains("not the key") && !problem.contains("HERON"),
            "{problem}"
        );
    }
}
