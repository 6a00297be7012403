//! Decides the exit code and the text of a save. Pure.

use std::cmp::Reverse;

use anyhow::anyhow;
use crds::CommitRequest;
use crds::conditions::{ConditionType, Reason};
use crds::views::change::{EditResult, State};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::ResourceExt;

use super::changes::{ChangeList, Earlier, Entry, of_this_save};
use crate::result::{Whereabouts as _, sequence};
use crate::{Exit, Problem};

const MAX_LISTED: usize = 10;

/// What is known about a save.
pub(super) struct Outcome {
    pub(super) request: CommitRequest,
    /// The target's conditions after the request finished. Empty if this user or cluster cannot have them, and `None`
    /// without an answer.
    pub(super) target: Option<Vec<Condition>>,
    /// `None` if the view cannot be read.
    pub(super) changes: Option<ChangeList>,
    /// Whether those are the copies in the request's namespace, because the target's own may not be read.
    pub(super) has_only_copies: bool,
    /// Without `--all`, the changes that were listed before the request.
    pub(super) earlier: Option<Earlier>,
    pub(super) waits_for_rollout: bool,
}

impl Outcome {
    pub(super) fn is_finished(&self) -> bool {
        self.ready().is_some_and(|ready| ready.status != "Unknown")
    }

    /// Returns whether the request ended without looking for edits.
    pub(super) fn is_rejected(&self) -> bool {
        self.is_finished()
            && !self.has_saved()
            && !self.found_no_window()
            && self.reason() != Some(Reason::FinalizeFailed)
    }

    /// Returns whether waiting longer would add nothing.
    pub(super) fn is_settled(&self) -> bool {
        !self.awaits_pull_request() && !matches!(self.verdict(), Ok(Exit::Unconfirmed))
    }

    pub(super) fn verdict(&self) -> Result<Exit, Problem> {
        if let Some(ready) = self.ready().filter(|_| self.is_rejected()) {
            return Err(anyhow!("nothing was saved: {}", ready.message).into());
        }
        let counted = self.counted();
        // A change without an author may be an autoscaler's, which must not fail every save. An edit of an unwatched
        // object never has one.
        let is_missing = |it: &Entry<'_>| {
            let is_unwatched =
                it.status().reason.as_deref() == Some(model::RefusalCode::NotWatched.as_str());
            it.is_missing()
                && (it.change.spec.author.is_some() || is_unwatched || !self.has_saved())
        };
        // Without the changes, only the target can tell of a refusal. The other reasons are about commits that the cluster lacks.
        let lag = self.in_sync().filter(|it| {
            (self.earlier.is_none() || self.changes.is_none())
                && !matches!(
                    Reason::from_word(&it.reason),
                    Some(Reason::Succeeded | Reason::GitAhead | Reason::ApplyFailed)
                )
        });
        let is_unwritten = self.reason() == Some(Reason::FinalizeFailed)
            || lag.is_some_and(|it| {
                it.status == "False" && it.reason != Reason::Progressing.as_str()
            })
            || counted.iter().any(is_missing)
            || counted
                .iter()
                .any(|it| it.status().waits_for_failed_release())
            || self
                .followed()
                .any(|it| it.status().is(EditResult::NotDeployed));
        let is_open = self.target.is_none()
            || lag.is_some()
            || self.awaits_rollout()
            || counted.iter().any(|it| it.status().state == State::Pending);
        Ok(if is_unwritten {
            Exit::Refused
        } else if is_open || !self.is_finished() {
            Exit::Unconfirmed
        } else if self.has_saved() || self.commit().is_some() {
            Exit::Fine
        } else {
            Exit::NothingPending
        })
    }

    /// With `--wait`, returns whether the applier has yet to try the commit.
    pub(super) fn awaits_rollout(&self) -> bool {
        let is_open = |it: Entry<'_>| {
            let at = it.status();
            let is_on_its_way = matches!(at.state, State::Pushed | State::Proposed);
            is_on_its_way && !at.is_deployed() && !at.is(EditResult::NotDeployed) && !at.has_ended()
        };
        let is_unknown =
            self.waits_for_rollout && self.commit().is_some() && self.changes.is_none();
        is_unknown || self.followed().any(is_open)
    }

    /// Returns the edits whose rollout counts.
    fn followed(&self) -> impl Iterator<Item = Entry<'_>> {
        // Without a commit of its own, the commit window has closed before the request.
        let is_saved = |it: &Entry<'_>| {
            self.commit().is_none() || it.status().commit.as_deref() == self.commit()
        };
        let saved = self.counted().into_iter().filter(is_saved);
        saved.filter(|it| self.waits_for_rollout && it.status().commit.is_some())
    }

    /// Returns the text for scripts.
    pub(super) fn output(&self) -> String {
        let lines = [self.commit(), self.url()].into_iter().flatten();
        lines.flat_map(|line| [line, "\n"]).collect()
    }

    /// Returns the lines for people.
    pub(super) fn report(&self) -> Vec<String> {
        let (name, namespace) = (
            self.request.name_any(),
            self.request.namespace().unwrap_or_default(),
        );
        let follow = format!("see kubectl get commitrequest {name} -n {namespace}");
        let Some(ready) = self.ready() else {
            return vec![format!(
                "timed out: no operator has answered; check that it runs, and that the target mirrors this cluster; {follow}"
            )];
        };
        if !self.is_finished() {
            return vec![format!(
                "timed out: {}; the save continues, {follow}",
                ready.message
            )];
        }
        if self.is_rejected() {
            return Vec::new();
        }
        let mut lines = vec![self.headline(ready)];
        if self.awaits_pull_request() {
            lines.push(format!(
                "the commit is not merged, and its pull request is not known yet; {follow}"
            ));
        }
        if self.awaits_rollout() {
            lines.push("timed out: the commit is not known to be deployed yet".to_owned());
        }
        lines.extend(self.change_lines());
        let target = &self.request.spec.git_target_ref.name;
        match self.in_sync() {
            Some(it) if it.status == "True" => {}
            Some(it) => lines.push(format!("GitTarget {target} has InSync={}: {}", it.status, it.message)),
            None if self.has_only_copies => {}
            None => lines.push(format!("earlier edits may be missing from Git: cannot read the condition InSync of GitTarget {target}")),
        }
        lines
    }

    fn headline(&self, ready: &Condition) -> String {
        let branch = self
            .request
            .status
            .as_ref()
            .and_then(|it| it.branch.as_ref());
        match (self.reason(), self.commit().zip(branch)) {
            (Some(Reason::Committed), Some((commit, branch))) => {
                format!("pushed {commit:.7} to {branch}")
            }
            (Some(Reason::AlreadyPresent), None) => {
                "no commit: Git already has the pending edits".to_owned()
            }
            (Some(Reason::NoWindow), Some((commit, branch))) => format!(
                "no edit of yours was pending; pushed the empty commit {commit:.7} to {branch}"
            ),
            // Only a target's own namespace may ask for an empty commit.
            (Some(Reason::NoWindow), None) if self.has_only_copies => {
                "no commit: no edit of yours was pending".to_owned()
            }
            (Some(Reason::NoWindow), None) => {
                "no commit: no edit of yours was pending; --allow-empty records a message anyway"
                    .to_owned()
            }
            (_, None) => format!("no commit: {}", ready.message),
            (_, Some(_)) => ready.message.clone(),
        }
    }

    fn change_lines(&self) -> Vec<String> {
        let mut recent = self.recent();
        recent.sort_by_key(|it| Reverse((it.is_missing(), sequence(it.change))));
        let heading = match (&self.changes, recent.len()) {
            (None, _) => "cannot list GitChanges; check the Git log for your edits".to_owned(),
            (_, 0) => "the operator knows no change of yours in the last five minutes; check that a rule selects the object".to_owned(),
            (_, 1..=MAX_LISTED) => "recent changes (an edit that is not listed may not be in Git):".to_owned(),
            (_, count) => format!("{MAX_LISTED} of {count} recent changes (see kubectl get gitchanges):"),
        };
        let listed = recent.iter().take(MAX_LISTED).map(|it| format!("  {it}"));
        std::iter::once(heading).chain(listed).collect()
    }

    /// Returns the changes that are listed, oldest first.
    fn recent(&self) -> Vec<Entry<'_>> {
        let lists = self.changes.iter();
        lists
            .flat_map(|it| it.before(&self.request, self.earlier.as_ref()))
            .collect()
    }

    /// Returns those that decide the exit code.
    fn counted(&self) -> Vec<Entry<'_>> {
        let recent = self.recent();
        match &self.earlier {
            Some(earlier) => of_this_save(recent, &earlier.ended),
            None => recent
                .into_iter()
                .filter(|it| it.is_last_of_object)
                .collect(),
        }
    }

    fn awaits_pull_request(&self) -> bool {
        let mut changes = self.changes.iter().flat_map(|it| &it.items);
        self.url().is_none()
            && changes.any(|it| {
                it.status.state == State::Proposed && it.status.commit.as_deref() == self.commit()
            })
    }

    fn has_saved(&self) -> bool {
        matches!(
            self.reason(),
            Some(Reason::Committed | Reason::CutShort | Reason::AlreadyPresent)
        )
    }

    fn found_no_window(&self) -> bool {
        matches!(
            self.reason(),
            Some(Reason::NoWindow | Reason::WindowMismatch)
        )
    }

    fn commit(&self) -> Option<&str> {
        self.request.status.as_ref()?.commit.as_deref()
    }

    fn url(&self) -> Option<&str> {
        self.request.status.as_ref()?.pull_request_url.as_deref()
    }

    fn reason(&self) -> Option<Reason> {
        Reason::from_word(&self.ready()?.reason)
    }

    fn ready(&self) -> Option<&Condition> {
        find(
            &self.request.status.as_ref()?.conditions,
            ConditionType::Ready,
        )
    }

    fn in_sync(&self) -> Option<&Condition> {
        find(self.target.as_ref()?, ConditionType::InSync)
    }
}

fn find(conditions: &[Condition], type_: ConditionType) -> Option<&Condition> {
    conditions.iter().find(|it| it.type_ == type_.as_str())
}
