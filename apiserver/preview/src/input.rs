//! Collects the intents for a preview or review request, as a write would.

use std::collections::BTreeMap;
use std::sync::Arc;

use manifests::plan::{DecidedRemoval, RemovalCause};
use manifests::{DecidedActions, Intent};

use model::sanitize::{identity, left_out_by_wildcard};
use model::{
    Collection, DesiredObject, Edit, FieldPath, LeftOut, LiveObject, ResourceId, Scope, ServedType,
    TypeId,
};
use serde_json::{Map, Value};
use status_store::{ApiHealth, RuleResolution, TargetStreams};
use supervisor::RunningTarget;
use views::plan_source::{PlanError, PlanRequest};

use crate::sharing::{sanitize, with_owners};
use crate::unavailable;

/// The most bytes of objects that one plan holds.
const MAX_BYTES: usize = 128 << 20;

/// What is to be planned.
#[derive(Default)]
pub(crate) struct Input {
    pub(crate) intents: Vec<Intent>,
    /// The objects that are not mirrored on purpose.
    pub(crate) left_out: BTreeMap<ResourceId, LeftOut>,
    /// The type of every object that the answer can name.
    pub(crate) types: BTreeMap<TypeId, Arc<ServedType>>,
    /// Whether the request is about one object, so that the answer has a diff and details.
    pub(crate) is_single: bool,
    /// Whether the object was submitted by the caller and not read from the cluster.
    pub(crate) is_submitted: bool,
    /// Whether the submitted object was compared with the live one.
    pub(crate) compares_live: bool,
    /// The applier of an object whose deletion is reviewed.
    pub(crate) deleted: BTreeMap<ResourceId, model::ApplierOwner>,
    bytes: usize,
}

/// Reads what the request needs. Blocks while it asks the cluster.
pub(crate) fn gather(mirror: &RunningTarget, request: &PlanRequest) -> Result<Input, PlanError> {
    let mut input = Input {
        is_single: !matches!(request, PlanRequest::All),
        is_submitted: matches!(request, PlanRequest::Upsert(_) | PlanRequest::Delete(_)),
        ..Input::default()
    };
    match request {
        PlanRequest::All => {
            for (collection, served) in collections(mirror)? {
                let objects = input.read(mirror, &collection, served, None)?;
                let protected = input.protected(&collection).collect();
                input
                    .intents
                    .push(Intent::sweep(collection, objects, protected));
            }
        }
        PlanRequest::Live(id) => input.read_one(mirror, id)?,
        PlanRequest::Upsert(manifest) => {
            let (live, id) = input.submitted(mirror, manifest)?;
            match sanitize(mirror, &live) {
                Ok(object) => {
                    let object = input.as_change(mirror, object, &live)?;
                    input.intents.push(Intent::Upsert(Arc::new(object)));
                }
                Err(why) => drop(input.left_out.insert(id, why)),
            }
        }
        PlanRequest::Delete(manifest) => {
            let (live, id) = input.submitted(mirror, manifest)?;
            if mirror.config.capture.exclude.excludes_object(&id) {
                input.left_out.insert(id, LeftOut::Excluded);
                return Ok(input);
            }
            let object = shared_object(mirror, &id, &live.served)?;
            input.deleted.extend(
                object
                    .as_ref()
                    .and_then(|it| Some((id.clone(), it.applier()?.clone()))),
            );
            input.intents.push(match object {
                // The planner leaves it out, and names its applier.
                Some(object) if object.other_applier().is_some() => Intent::whole(object),
                _ => Intent::Remove { id },
            });
        }
    }
    Ok(input)
}

/// Returns what the target watches. Fails at once if its cluster is known not to answer.
fn collections(mirror: &RunningTarget) -> Result<BTreeMap<Collection, ServedType>, PlanError> {
    let source = mirror.source.now();
    if let ApiHealth::Unreachable { message, .. } = &source.api {
        return Err(unavailable(format!(
            "its source cluster does not answer: {message}"
        )));
    }
    let streams = source.targets.get(&mirror.config.key);
    let streams = streams.ok_or_else(not_discovered)?;
    match &source.api {
        _ if !streams.served.is_empty() => Ok(streams.served.clone()),
        ApiHealth::Reachable { .. } => Ok(BTreeMap::new()),
        ApiHealth::AwaitingDiscovery | ApiHealth::Unreachable { .. } => Err(not_discovered()),
        ApiHealth::AuthenticationFailed { message } | ApiHealth::AccessDenied { message } => Err(
            unavailable(format!("its source cluster refuses access: {message}")),
        ),
    }
}

/// Says why a target watches nothing, or less than its rules name.
pub(crate) fn omissions(streams: &TargetStreams) -> Vec<String> {
    let mut omissions = Vec::new();
    for resolution in streams.rules.values() {
        match resolution {
            RuleResolution::Resolved { unresolved, .. } => omissions.extend_from_slice(unresolved),
            RuleResolution::Overlaps { message } | RuleResolution::NotAllowed { message } => {
                omissions.push(message.clone());
            }
        }
    }
    if streams.served.is_empty() {
        omissions.push("no rule selects anything for it yet; see its WatchRules".to_owned());
    }
    omissions
}

/// Reads the live object of a submitted manifest, if the folder is shared and the target selects the object.
fn shared_object(
    mirror: &RunningTarget,
    id: &ResourceId,
    served: &ServedType,
) -> Result<Option<Arc<DesiredObject>>, PlanError> {
    if mirror.config.coordination.is_none() {
        return Ok(None);
    }
    for collection in collections(mirror)?.keys().filter(|one| one.holds(id)) {
        let found = Input::default()
            .read(mirror, collection, served.clone(), Some(id))?
            .pop();
        if found.is_some() {
            return Ok(found);
        }
    }
    Ok(None)
}

fn not_discovered() -> PlanError {
    unavailable("the types of its source cluster are not known yet; see the KubeProvider")
}

impl Input {
    fn read(
        &mut self,
        mirror: &RunningTarget,
        collection: &Collection,
        served: ServedType,
        only: Option<&ResourceId>,
    ) -> Result<Vec<Arc<DesiredObject>>, PlanError> {
        let served = Arc::new(served);
        self.types
            .insert(served.type_id.clone(), Arc::clone(&served));
        let source = mirror.source.now();
        let streams = source.targets.get(&mirror.config.key);
        let by_wildcard = streams.is_some_and(|one| one.wildcard_only.contains(collection));
        let mut collection = collection.clone();
        if let Some(namespace) = only.and_then(|id| id.namespace.clone()) {
            collection.scope = Scope::Namespace(namespace);
        }
        let mut objects = Vec::new();
        let take = |live: LiveObject| {
            let sanitized = sanitize(mirror, &live).and_then(|object| {
                let left_out = by_wildcard.then(|| left_out_by_wildcard(&live));
                left_out.flatten().map_or(Ok(object), Err)
            });
            match sanitized {
                Ok(object) => {
                    self.bytes += object.size();
                    objects.push(Arc::new(with_owners(mirror, object, &live)));
                }
                Err(why) => self.left_out.extend(identity(&live).map(|id| (id, why))),
            }
            if self.bytes > MAX_BYTES {
                let limit = MAX_BYTES >> 20;
                return Err(format!(
                    "its objects take more than {limit} MiB; get single previews by name"
                ));
            }
            Ok(())
        };
        let (connection, name) = (&mirror.connection, only.map(|id| &id.name));
        let reading = connection.list(&collection, &served, name, &mirror.settings, take);
        let read = tokio::runtime::Handle::current().block_on(reading);
        read.map_err(unavailable)?;
        Ok(objects)
    }

    /// In a shared folder, returns a submitted object as a user's edit of the live one, or as a user's create.
    fn as_change(
        &mut self,
        mirror: &RunningTarget,
        object: DesiredObject,
        manifest: &LiveObject,
    ) -> Result<Edit, PlanError> {
        let object = with_owners(mirror, object, manifest);
        Ok(match shared_object(mirror, object.id(), object.served())? {
            Some(live) => {
                self.compares_live = true;
                Edit::between(&live, &object)
            }
            None if object.has_ownership() && object.applier().is_some() => {
                Edit::of(&object, Some(vec![FieldPath::default()]))
            }
            None => Edit::of(&object, None),
        })
    }

    /// Gives one object the intent that a sweep of its collection would give it.
    fn read_one(&mut self, mirror: &RunningTarget, id: &ResourceId) -> Result<(), PlanError> {
        let mut collections = collections(mirror)?.into_iter();
        let Some((collection, served)) = collections.find(|(one, _)| one.holds(id)) else {
            return Ok(());
        };
        if let Some(object) = self.read(mirror, &collection, served, Some(id))?.pop() {
            self.intents.push(Intent::whole(object));
        } else if self.protected(&collection).next().is_none() {
            let removal = DecidedRemoval {
                id: id.clone(),
                cause: RemovalCause::Sweep,
            };
            self.intents.push(Intent::Replay(DecidedActions {
                removals: vec![removal],
                ..DecidedActions::default()
            }));
        }
        Ok(())
    }

    /// Returns the objects of a collection that are left out and keep their documents.
    fn protected(&self, collection: &Collection) -> impl Iterator<Item = ResourceId> {
        let left_out = self.left_out.iter();
        left_out
            .filter(|(id, why)| collection.holds(id) && why.protects_document())
            .map(|(id, _)| id.clone())
    }

    /// Reads a manifest as if the API server had sent it.
    fn submitted(
        &mut self,
        mirror: &RunningTarget,
        manifest: &Map<String, Value>,
    ) -> Result<(LiveObject, ResourceId), PlanError> {
        let text = |key: &str| {
            let missing = || PlanError::InvalidManifest(format!("{key} is required"));
            let text = manifest.get(key).and_then(Value::as_str);
            text.ok_or_else(missing)
        };
        let (api_version, kind) = (text("apiVersion")?, text("kind")?);
        let catalog = mirror.types.now();
        if catalog.types.is_empty() {
            return Err(not_discovered());
        }
        let mut types = catalog.types.iter();
        let served = types.find(|one| one.kind == kind && one.api_version() == api_version);
        let served = Arc::new(served.cloned().ok_or_else(|| {
            PlanError::InvalidManifest(format!(
                "the source cluster does not serve kind {kind} in {api_version}"
            ))
        })?);
        self.types
            .insert(served.type_id.clone(), Arc::clone(&served));
        let mut value = manifest.clone();
        if let Some(Value::Object(metadata)) = value.get_mut("metadata") {
            // An object that is created from the manifest is not older than the target.
            metadata.remove("creationTimestamp");
            if served.namespaced {
                let own = mirror.config.key.namespace.as_str();
                metadata.entry("namespace").or_insert_with(|| own.into());
            } else {
                metadata.remove("namespace");
            }
        }
        let live = LiveObject { served, value };
        let id = identity(&live);
        let id = id.map_err(|why| PlanError::InvalidManifest(crate::answer::left_out(&why).1))?;
        Ok((live, id))
    }
}
