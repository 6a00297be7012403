//! Answers admission reviews from published state; only a [`scale`] causes a read. No request is denied.
//!
//! The validating webhook records authors, [`edits`] and runs, and may add a [`warning`]. For [`unwatched`] objects it
//! only warns. The mutating one gets the [`updates`] of appliers.

mod edits;
mod rollback;
mod scale;
mod unprotected;
mod unwatched;
mod updates;
mod warning;

use aggregation::server::{Answer, ReviewSink};
use applier::keep_live::{KeepLive, Run};
use attribution::AdmissionSource;
use attribution::admission::Write;
use model::capture::Origin;
use model::fields::Ownership;
use model::{Author, Namespace, ServedType};
use supervisor::{RunningTarget, RunningTargets};

pub(crate) use self::unwatched::UnwatchedSink;
pub(crate) use self::updates::UpdateSink;

/// Takes the reviews of the validating webhook.
pub(crate) struct Reviewer {
    pub(crate) source: AdmissionSource,
    pub(crate) mirrors: RunningTargets,
    pub(crate) keep_live: KeepLive,
    pub(crate) rollbacks: applier::Rollbacks,
    pub(crate) own_namespace: Namespace,
}

impl ReviewSink for Reviewer {
    fn receive(&self, body: &[u8]) -> Result<(String, Answer), String> {
        let (uid, write) = self
            .source
            .receive(body)
            .map_err(|error| error.to_string())?;
        Ok((uid, write.map_or(Answer::Allow, |write| self.answer(write))))
    }

    fn refused(&self, outcome: &str, is_from_api_server: bool) {
        self.source.refused(outcome, is_from_api_server);
    }

    fn answers_without_leader(&self) -> bool {
        false
    }

    fn remember(&self, body: &[u8]) {
        let _malformed = self.source.receive(body);
    }
}

impl Reviewer {
    fn answer(&self, write: Write) -> Answer {
        if let Some(run) = started_run(&write) {
            self.keep_live.review_run(run);
        }
        self.note_unkept_write(&write);
        let promise = self.record_edit(&write);
        let promise = self.warn_of_rollback(&write).or(promise);
        if write.sub_resource == "scale" {
            return scale::answer(&self.mirrors, write, warning::warning, promise);
        }
        let for_helm = warning::for_helm(&self.mirrors, &write);
        let warning = warning::warning(&self.mirrors, &write)
            .or(for_helm)
            .or(promise)
            .or_else(|| self.warn_of_revert(&write));
        warning.map_or(Answer::Allow, Answer::Warn)
    }
}

fn started_run(write: &Write) -> Option<Run> {
    if !Run::is_applier(&write.type_id) {
        return None;
    }
    let (old, new) = (write.old_object.clone()?, write.object.clone()?);
    Run::started_by(&write.type_id, &old.into(), &new.into())
}

fn is_by_editor(mirror: &RunningTarget, write: &Write) -> bool {
    let manager = Some(write.manager.as_str()).filter(|name| !name.is_empty());
    let author = Author::Actor(write.user.clone());
    let owners = write.object.as_ref().map(Ownership::of).unwrap_or_default();
    mirror
        .config
        .capture
        .writer_among(&author, manager, &owners)
        == Origin::Editor
}

/// Returns a type as a target's cluster serves it, whether or not it is watched.
fn served_type(mirror: &RunningTarget, write: &Write) -> Option<ServedType> {
    let catalog = mirror.types.now();
    let mut types = catalog.types.iter();
    types
        .find(|served| served.type_id == write.type_id)
        .cloned()
}

/// Returns the type under which a target watches the written object. A Scale has no labels, so any selector may match.
fn watched_as(mirror: &RunningTarget, write: &Write) -> Option<ServedType> {
    let object = write.object.as_ref().or(write.old_object.as_ref())?;
    let metadata = object
        .get("metadata")
        .filter(|_| mirror.connection.is_own_cluster())?;
    let namespace = metadata["namespace"]
        .as_str()
        .and_then(|it| Namespace::new(it).ok());

    let view = mirror.source.now();
    let (_, served) = view
        .targets
        .get(&mirror.config.key)?
        .served
        .iter()
        .find(|(it, _)| {
            it.type_id == write.type_id
                && it.scope.covers(namespace.as_ref())
                && (write.sub_resource == "scale"
                    || it.selector.matches(|key| metadata["labels"][key].as_str()))
        })?;
    Some(served.clone())
}
