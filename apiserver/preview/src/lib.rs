//! Plans what a target would write, for `PlacementPreview` and `PlacementReview`.
//!
//! A preview calls the same `planning::Planner` as a write, on the last known commit of the branch and on
//! objects that it reads from the source cluster. It never contacts the Git host, writes nothing and
//! does not wait for the branch writer.
//!
//! `input` gathers the objects, `plan` plans, and `answer` turns the outcome into what the views show.

mod answer;
mod input;
mod plan;
mod sharing;

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use manifests::Folder;
use model::{Collection, ResourceId, ServedType, TargetKey, TypeId};
use status_store::Explanations;
use supervisor::{RunningTarget, RunningTargets};
use views::PlanSource;
use views::plan_source::{Plan, PlanError, PlanRequest};

/// How many parsed folders are kept, so that several requests in a row parse a folder once.
const KEPT_FOLDERS: usize = 2;
/// How long a folder is kept after its last use.
const KEPT_FOR: Duration = Duration::from_secs(60);

/// Plans previews and reviews for the supervisor's targets.
pub struct Previewer {
    mirrors: RunningTargets,
    /// The most recently used first.
    folders: Mutex<Vec<(TargetKey, Folder, Instant)>>,
}

impl Previewer {
    /// Returns a planner for these targets.
    pub fn new(mirrors: RunningTargets) -> Self {
        Self {
            mirrors,
            folders: Mutex::default(),
        }
    }

    fn mirror(&self, target: &TargetKey) -> Option<Arc<RunningTarget>> {
        let mirror = self.mirrors.now().get(target).cloned();
        mirror.filter(|mirror| !mirror.is_paused)
    }

    fn folders(&self) -> MutexGuard<'_, Vec<(TargetKey, Folder, Instant)>> {
        self.folders.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn take_folder(&self, target: &TargetKey) -> Option<Folder> {
        let mut folders = self.folders();
        let index = folders.iter().position(|(key, ..)| key == target)?;
        Some(folders.remove(index).1)
    }
}

impl PlanSource for Previewer {
    fn targets(&self) -> Vec<TargetKey> {
        self.mirrors.targets()
    }

    fn collections(&self, target: &TargetKey) -> Option<Vec<Collection>> {
        let source = self.mirror(target)?.source.now();
        let streams = source.targets.get(target).into_iter();
        Some(streams.flat_map(|one| one.served.keys().cloned()).collect())
    }

    fn omissions(&self, target: &TargetKey) -> Vec<String> {
        let source = self.mirror(target).map(|mirror| mirror.source.now());
        let streams = source.as_ref().and_then(|it| it.targets.get(target));
        streams.map(|it| input::omissions(it)).unwrap_or_default()
    }

    fn mirrors_own_cluster(&self, target: &TargetKey) -> bool {
        let mirror = self.mirror(target);
        mirror.is_some_and(|mirror| mirror.connection.is_own_cluster())
    }

    fn has_local_editors(&self, target: &TargetKey) -> bool {
        let mirror = self.mirror(target);
        mirror.is_some_and(|mirror| {
            mirror.connection.is_own_cluster() && mirror.config.capture.edits_only
        })
    }

    fn is_granted(&self, target: &TargetKey, id: &ResourceId) -> bool {
        let mirror = self.mirror(target);
        mirror.is_some_and(|mirror| mirror.grant.covers(id))
    }

    fn served(&self, target: &TargetKey, type_id: &TypeId) -> Option<ServedType> {
        let types = self.mirror(target)?.types.now();
        let found = types.types.iter().find(|one| one.type_id == *type_id);
        found.cloned()
    }

    fn explanations(&self, target: &TargetKey) -> Option<Arc<Explanations>> {
        self.mirror(target)?.branch.explanations(target)
    }

    fn plan(&self, target: &TargetKey, request: &PlanRequest) -> Result<Plan, PlanError> {
        let mirror = self.mirror(target);
        let mirror = mirror.ok_or_else(|| {
            let TargetKey { namespace, name } = target;
            unavailable(format!(
                "it is not active; see kubectl describe gittarget {name} -n {namespace}"
            ))
        })?;
        let input = input::gather(&mirror, request)?;
        let new_folder = || Folder::new(mirror.config.folder.clone());
        let mut folder = self.take_folder(target).unwrap_or_else(new_folder);
        let mut plan = plan::run(&mirror, &input, &mut folder);
        if plan.is_err() {
            // The local store may have been replaced meanwhile; its successor is published with it.
            folder = new_folder();
            plan = plan::run(&mirror, &input, &mut folder);
        }
        if plan.is_ok() {
            let mut folders = self.folders();
            folders.insert(0, (target.clone(), folder, Instant::now()));
            folders.truncate(KEPT_FOLDERS);
        }
        plan
    }

    fn expire(&self) {
        self.folders().retain(|(.., at)| at.elapsed() < KEPT_FOR);
    }
}

fn unavailable(why: impl Into<String>) -> PlanError {
    PlanError::Unavailable(why.into())
}
