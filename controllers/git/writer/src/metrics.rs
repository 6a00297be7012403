//! Branch writer metrics. Each stage is counted once, with a closed set of outcomes.

use std::collections::BTreeMap;
use std::time::Duration;

use model::{GitBranchKey, GitProviderKey, PullRequestState, Refusal, TargetKey, TypeId};
use prometheus::{Histogram, IntCounter};
use status_store::metrics::{Family, FamilySpec, RegisterError, Registrar};
use status_store::{BranchView, DirectoryReader, IntakeState, JournalState, Publication};

use crate::cycle::tally::placement_refusal;
use crate::cycle::{CycleOutcome, DraftPlan, DraftResult, Replay};
use crate::effect::DropReason;
use crate::state::{Draft, PendingWrite, WriteSource};

/// The labels that name a branch writer.
const WRITER: [&str; 4] = [
    "gitbranch_namespace",
    "gitbranch_name",
    "provider_namespace",
    "provider_name",
];

const COMMITS: FamilySpec<6> = FamilySpec {
    name: "git_commits_total",
    labels: [
        "gitbranch_namespace",
        "gitbranch_name",
        "provider_namespace",
        "provider_name",
        "author_kind",
        "message_source",
    ],
    meaning: "Commits created, by kind of author and message source: live, reconcile or commit_request, with _fallback \
              where a template failed and the default message was used.",
    act: "Fallbacks increase: see the template error in the log. Unresolved authors increase: check audit delivery.",
};
const PUSHES: FamilySpec<5> = FamilySpec {
    name: "git_pushes_total",
    labels: with(WRITER, "outcome"),
    meaning: "Cycles with writes to publish: pushed (including a push whose response was lost but that landed) or failed.",
    act: "Failures persist for minutes: read the Ready condition of the GitBranch.",
};
const PUSH_RETRIES: FamilySpec<5> = FamilySpec {
    name: "git_push_retries_total",
    labels: with(WRITER, "reason"),
    meaning: "Pushes retried because the branch had moved: remote_moved.",
    act: "Many per hour: two writers share the branch; give one of them a branch of its own.",
};
const CYCLE_SECONDS: FamilySpec<4> = FamilySpec {
    name: "git_push_duration_seconds",
    labels: WRITER,
    meaning: "Duration in seconds of cycles that were allowed to push: ls-remote, plan, commit and push.",
    act: "High percentiles rise: the Git server or the network is slow.",
};
const DOCUMENTS: FamilySpec<5> = FamilySpec {
    name: "git_documents_total",
    labels: [
        "gittarget_namespace",
        "gittarget_name",
        "group",
        "resource",
        "outcome",
    ],
    meaning: "Planned documents by outcome: written, deleted_live (the delete was observed), deleted_sweep (a \
              snapshot lacks it), unchanged, refused, retained or left_out (the previews say why).",
    act: "Refusals increase: kubectl describe the GitTarget says why and what to do.",
};
const PLACEMENTS: FamilySpec<5> = FamilySpec {
    name: "placements_total",
    labels: [
        "gittarget_namespace",
        "gittarget_name",
        "group",
        "resource",
        "source",
    ],
    meaning: "New documents by the rule that chose their path: by_type, default, kustomize_root or builtin.",
    act: "builtin increases although you have your own layout: declare it in spec.placement.",
};
const PLACEMENT_REFUSALS: FamilySpec<5> = FamilySpec {
    name: "placement_refusals_total",
    labels: [
        "gittarget_namespace",
        "gittarget_name",
        "group",
        "resource",
        "reason",
    ],
    meaning: "Objects that were not written because they have no valid path, by reason.",
    act: "It increases: kubectl describe the GitTarget says which object and what to change.",
};
const LISTINGS: FamilySpec<3> = FamilySpec {
    name: "placement_kustomization_entries_total",
    labels: ["gittarget_namespace", "gittarget_name", "outcome"],
    meaning: "New files of kustomize folders by the outcome for their entry in resources: added, no_change (listed \
              already) or failed (the list could not be changed, and the file was not written).",
    act: "failed increases: kubectl describe the GitTarget names the kustomization; change its list by hand.",
};
const LOST_EDITS: FamilySpec<3> = FamilySpec {
    name: "git_lost_edits_total",
    labels: ["gittarget_namespace", "gittarget_name", "reason"],
    meaning: "Edits that were reverted before they reached Git, or whose object is not watched, by the reason why they \
              were not written.",
    act: "It increases: kubectl reverser status names each edit; make those that are still wanted in Git.",
};
const COMMIT_FAILURES: FamilySpec<6> = FamilySpec {
    name: "git_commit_failures_total",
    labels: [
        "gitbranch_namespace",
        "gitbranch_name",
        "provider_namespace",
        "provider_name",
        "kind",
        "reason",
    ],
    meaning: "Commit windows and snapshots (kind window or resync) of which nothing could be written (reason \
              refused).",
    act: "It increases: kubectl describe the GitTarget says why and what to do.",
};
const RESYNC_FAILURES: FamilySpec<2> = FamilySpec {
    name: "git_resync_failures_total",
    labels: ["gittarget_namespace", "gittarget_name"],
    meaning: "Snapshots of a collection of which nothing could be written.",
    act: "It increases: the folder is out of sync with the cluster; kubectl describe the GitTarget says why and what to do.",
};
const FETCHES: FamilySpec<5> = FamilySpec {
    name: "git_fetches_total",
    labels: with(WRITER, "reason"),
    meaning: "Fetches by reason: initial, refresh (ls-remote found new commits), moved (a push lost its race), \
              renewal (the local store had grown) or unanswered (history was deepened to find a push).",
    act: "initial increases without a restart: the local store is repeatedly lost or damaged; check the disk.",
};
const ENCRYPTIONS: FamilySpec<3> = FamilySpec {
    name: "secret_encryptions_total",
    labels: ["gittarget_namespace", "gittarget_name", "reason"],
    meaning: "Documents that were encrypted, by reason: new, changed, replaced (it was plain text) or unproven \
              (it could not be verified as up to date).",
    act: "unproven keeps increasing: give the target a private key, or find out who rewrites the files.",
};
const ANNOUNCEMENTS_DROPPED: FamilySpec<4> = FamilySpec {
    name: "git_announcements_dropped_total",
    labels: WRITER,
    meaning: "Events about commits and refusals that were dropped because the queue was full.",
    act: "It increases: the API server accepts Events too slowly; commits are not affected.",
};
const JOURNALLED: FamilySpec<3> = FamilySpec {
    name: "journal_writes_total",
    labels: ["gitbranch_namespace", "gitbranch_name", "outcome"],
    meaning: "Changes that were accepted: kept in the journal, or unprotected because the disk failed or there is no key \
              for a sensitive one.",
    act: "unprotected increases: after a crash their authors would be lost; the JournalWritten condition says why.",
};
const JOURNAL_RECOVERED: FamilySpec<3> = FamilySpec {
    name: "journal_recovered_total",
    labels: ["gitbranch_namespace", "gitbranch_name", "outcome"],
    meaning: "Journal records found at startup: unsettled writes and lost records.",
    act: "Records are lost: the log names each; the disk may be failing.",
};
const WRITES_DROPPED: FamilySpec<3> = FamilySpec {
    name: "git_writes_dropped_total",
    labels: ["gitbranch_namespace", "gitbranch_name", "reason"],
    meaning: "Accepted changes that were dropped: target_gone (the target had left the branch), suspended, \
              folder_changed or target_missing (an earlier process accepted them, and their target has another folder \
              or did not come back within an hour), branch_given_up (their GitBranch was deleted, or gave its branch \
              up, with changes in its journal), push_refused (the host refused them, and their target was deleted or \
              lost its grant). A resync restores their state without their authors.",
    act: "The last four increase without a deletion or a change of folder: the log names the branch and how many.",
};
const HOST_CALLS: FamilySpec<4> = FamilySpec {
    name: "pull_request_calls_total",
    labels: ["gitbranch_namespace", "gitbranch_name", "call", "outcome"],
    meaning: "Calls to the pull request API of the Git host (find, open, label, update or close) by outcome: ok, \
              unauthorized, rate_limited or failed. One call can take several HTTP requests.",
    act: "Failures persist: read the PullRequestReady condition of the GitBranch; commits are pushed meanwhile.",
};
const PULL_REQUEST_OPEN: FamilySpec<4> = FamilySpec {
    name: "pull_request_open",
    labels: WRITER,
    meaning: "1 while the branch is known to have an open pull request, else 0; absent without spec.pullRequest.",
    act: "It stays 1 for days: live changes wait for a review.",
};
const JOURNAL_FAILING: FamilySpec<4> = FamilySpec {
    name: "journal_failing",
    labels: WRITER,
    meaning: "1 while the journal of the branch cannot be written, else 0, read at scrape time.",
    act: "It is 1: free space under --data-dir or repair the disk; changes are mirrored meanwhile.",
};
const QUEUE_DEPTH: FamilySpec<4> = FamilySpec {
    name: "git_queue_depth",
    labels: WRITER,
    meaning: "Objects in closed commit windows that wait to be planned, read at scrape time.",
    act: "It stays above 0 for minutes: the branch's Git job is stuck; read the Ready condition of the GitBranch.",
};
const RETAINED_WRITES: FamilySpec<4> = FamilySpec {
    name: "git_retained_writes",
    labels: WRITER,
    meaning: "Closed or planned writes that are not pushed yet, read at scrape time.",
    act: "It grows for minutes: the branch cannot publish.",
};
const RETAINED_BYTES: FamilySpec<4> = FamilySpec {
    name: "git_retained_bytes",
    labels: WRITER,
    meaning: "Bytes that count against the branch buffer, read at scrape time.",
    act: "It nears --branch-buffer-max-size: intake is about to pause.",
};
const RETAINED_SINCE: FamilySpec<4> = FamilySpec {
    name: "git_retained_oldest_timestamp_seconds",
    labels: WRITER,
    meaning: "When the oldest unpublished write was closed; absent when there is none.",
    act: "time() minus it is more than a few minutes: the branch cannot publish.",
};
const INTAKE_PAUSED: FamilySpec<4> = FamilySpec {
    name: "git_intake_paused",
    labels: WRITER,
    meaning: "1 while intake is paused because the branch buffer is full, else 0.",
    act: "It is 1: restore access to the remote; watches wait and lose nothing.",
};
const NEXT_RETRY: FamilySpec<4> = FamilySpec {
    name: "git_next_retry_timestamp_seconds",
    labels: WRITER,
    meaning: "When the next attempt is made after a failure; absent while publishing works.",
    act: "Never by itself; it shows when a fix will take effect.",
};
const UNWRITTEN: FamilySpec<3> = FamilySpec {
    name: "git_unwritten_changes",
    labels: ["gittarget_namespace", "gittarget_name", "reason"],
    meaning: "Changes that differ from Git and are not written, read at scrape time; absent when there are none.",
    act: "It is present: `kubectl get refusals` names the objects and the remedies.",
};
const TARGETS: FamilySpec<6> = FamilySpec {
    name: "git_branch_targets",
    labels: [
        "gitbranch_namespace",
        "gitbranch_name",
        "provider_namespace",
        "provider_name",
        "gittarget_namespace",
        "gittarget_name",
    ],
    meaning: "Always 1; joins the targets to the branch that writes for them.",
    act: "Never; join it to other series.",
};

/// Upper bounds of the buckets, in seconds.
const SECONDS: &[f64] = &[
    0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0, 30.0, 120.0, 300.0,
];

/// The families of all branch writers, registered once.
#[derive(Clone)]
pub struct Metrics {
    commits: Family<IntCounter, 6>,
    pushes: Family<IntCounter, 5>,
    push_retries: Family<IntCounter, 5>,
    cycle_seconds: Family<Histogram, 4>,
    documents: Family<IntCounter, 5>,
    placements: Family<IntCounter, 5>,
    placement_refusals: Family<IntCounter, 5>,
    listings: Family<IntCounter, 3>,
    lost_edits: Family<IntCounter, 3>,
    commit_failures: Family<IntCounter, 6>,
    resync_failures: Family<IntCounter, 2>,
    fetches: Family<IntCounter, 5>,
    encryptions: Family<IntCounter, 3>,
    announcements_dropped: Family<IntCounter, 4>,
    journalled: Family<IntCounter, 3>,
    journal_recovered: Family<IntCounter, 3>,
    writes_dropped: Family<IntCounter, 3>,
    host_calls: Family<IntCounter, 4>,
}

/// The families as one branch writer uses them.
#[derive(Clone)]
pub struct BranchMetrics {
    families: Metrics,
    branch: GitBranchKey,
    provider: GitProviderKey,
}

impl Metrics {
    /// Registers the families. Writer gauges are computed from the directory at scrape time.
    ///
    /// # Errors
    /// Fails if a name is already registered or invalid.
    pub fn register(
        registrar: &mut Registrar,
        directory: &DirectoryReader,
    ) -> Result<Self, RegisterError> {
        gauges(registrar, directory)?;
        Ok(Self {
            commits: registrar.counter(COMMITS)?,
            pushes: registrar.counter(PUSHES)?,
            push_retries: registrar.counter(PUSH_RETRIES)?,
            cycle_seconds: registrar.histogram(CYCLE_SECONDS, SECONDS)?,
            documents: registrar.counter(DOCUMENTS)?,
            placements: registrar.counter(PLACEMENTS)?,
            placement_refusals: registrar.counter(PLACEMENT_REFUSALS)?,
            listings: registrar.counter(LISTINGS)?,
            lost_edits: registrar.counter(LOST_EDITS)?,
            commit_failures: registrar.counter(COMMIT_FAILURES)?,
            resync_failures: registrar.counter(RESYNC_FAILURES)?,
            fetches: registrar.counter(FETCHES)?,
            encryptions: registrar.counter(ENCRYPTIONS)?,
            announcements_dropped: registrar.counter(ANNOUNCEMENTS_DROPPED)?,
            journalled: registrar.counter(JOURNALLED)?,
            journal_recovered: registrar.counter(JOURNAL_RECOVERED)?,
            writes_dropped: registrar.counter(WRITES_DROPPED)?,
            host_calls: registrar.counter(HOST_CALLS)?,
        })
    }

    /// Counts accepted changes that were dropped with their `GitBranch`, whose name may no longer be known.
    pub fn note_given_up(&self, branch: Option<&GitBranchKey>, count: u64) {
        let namespace = branch.map_or("", |branch| branch.namespace.as_str());
        let name = branch.map_or("", |branch| branch.name.as_str());
        let reason = DropReason::BranchGivenUp.as_str();
        self.writes_dropped
            .with([namespace, name, reason])
            .inc_by(count);
    }

    /// Returns the families for one branch writer.
    pub fn of(&self, branch: &GitBranchKey, provider: &GitProviderKey) -> BranchMetrics {
        BranchMetrics {
            families: self.clone(),
            branch: branch.clone(),
            provider: provider.clone(),
        }
    }
}

fn gauges(registrar: &mut Registrar, directory: &DirectoryReader) -> Result<(), RegisterError> {
    let mut gauge = |spec: FamilySpec<4>, read: fn(&BranchView) -> Option<f64>| {
        let directory = directory.clone();
        registrar.observe(spec, move |observations| {
            for (key, entry) in &directory.now().branches {
                if let Some(value) = read(&entry.view.now()) {
                    observations.add(writer(key, &entry.provider), value);
                }
            }
        })
    };
    gauge(QUEUE_DEPTH, |view| Some(count(view.queued)))?;
    gauge(RETAINED_WRITES, |view| Some(count(view.pending.len())))?;
    gauge(RETAINED_BYTES, |view| Some(count(view.buffered_bytes)))?;
    gauge(RETAINED_SINCE, |view| {
        view.pending
            .iter()
            .map(|write| write.since)
            .min()
            .map(seconds)
    })?;
    gauge(INTAKE_PAUSED, |view| {
        Some(if view.intake == IntakeState::Paused {
            1.0
        } else {
            0.0
        })
    })?;
    gauge(JOURNAL_FAILING, |view| match view.journal {
        JournalState::Off | JournalState::Healthy | JournalState::Unkeyed => Some(0.0),
        JournalState::Unread { .. } | JournalState::Failing { .. } => Some(1.0),
    })?;
    gauge(PULL_REQUEST_OPEN, |view| {
        let latest = view.pull_request.as_ref()?.latest.as_ref();
        Some(f64::from(
            latest.is_some_and(|it| it.state == PullRequestState::Open),
        ))
    })?;
    gauge(NEXT_RETRY, |view| match view.publication {
        Publication::Healthy | Publication::Waiting { .. } => None,
        Publication::Failing { retry_at, .. } => Some(seconds(retry_at)),
    })?;
    target_gauges(registrar, directory)
}

fn target_gauges(
    registrar: &mut Registrar,
    directory: &DirectoryReader,
) -> Result<(), RegisterError> {
    let reader = directory.clone();
    registrar.observe(UNWRITTEN, move |observations| {
        // A reason can have entries of several kinds, and a recreated target can still be on its old branch.
        let mut totals = BTreeMap::<_, usize>::new();
        for entry in reader.now().branches.values() {
            for (target, view) in &entry.view.now().targets {
                for (reason, entries) in view.unwritten.differences() {
                    *totals.entry((target.clone(), reason)).or_default() += entries;
                }
            }
        }
        for ((target, reason), total) in totals {
            let labels = [
                target.namespace.as_str(),
                target.name.as_str(),
                reason.as_str(),
            ];
            observations.add(labels, count(total));
        }
    })?;
    let directory = directory.clone();
    registrar.observe(TARGETS, move |observations| {
        for (key, entry) in &directory.now().branches {
            for target in entry.view.now().targets.keys() {
                let labels = [
                    key.namespace.as_str(),
                    key.name.as_str(),
                    entry.provider.namespace.as_str(),
                    entry.provider.name.as_str(),
                    target.namespace.as_str(),
                    target.name.as_str(),
                ];
                observations.add(labels, 1.0);
            }
        }
    })
}

/// Returns the values of the labels [`WRITER`].
fn writer<'a>(branch: &'a GitBranchKey, provider: &'a GitProviderKey) -> [&'a str; 4] {
    [
        branch.namespace.as_str(),
        branch.name.as_str(),
        provider.namespace.as_str(),
        provider.name.as_str(),
    ]
}

/// Adds a label to those of a writer.
const fn with<'a>(writer: [&'a str; 4], label: &'a str) -> [&'a str; 5] {
    [writer[0], writer[1], writer[2], writer[3], label]
}

/// Converts a timestamp to seconds for Prometheus.
fn seconds(at: model::Millis) -> f64 {
    Duration::from_millis(at).as_secs_f64()
}

/// Converts a count; beyond 2^32 it is a full buffer anyway.
fn count(value: usize) -> f64 {
    f64::from(u32::try_from(value).unwrap_or(u32::MAX))
}

impl BranchMetrics {
    /// Records the outcome of a cycle; `may_push` means that it had writes and was allowed to publish them.
    pub fn note_cycle(&self, outcome: &CycleOutcome, may_push: bool, took: Duration) {
        let writer = self.worker();
        if may_push {
            let family = &self.families.cycle_seconds;
            family.with(writer).observe(took.as_secs_f64());
        }
        let result = match (&outcome.published, &outcome.cycle_error) {
            (Some(_), _) => Some("pushed"),
            (None, Some(_)) if may_push => Some("failed"),
            _ => None,
        };
        if let Some(result) = result {
            self.families.pushes.with(with(writer, result)).inc();
        }
        for reason in &outcome.fetches {
            let labels = with(writer, reason.as_str());
            self.families.fetches.with(labels).inc();
        }
        let labels = with(writer, "remote_moved");
        let retries = self.families.push_retries.with(labels);
        retries.inc_by(u64::from(outcome.lost_races));
    }

    /// Records the outcome of a draft.
    pub fn note_draft(&self, draft: &Draft, result: &DraftResult, is_worded_by_save: bool) {
        let nothing_landed = match result {
            DraftResult::FolderRefused(_) => true,
            DraftResult::Suspended => false,
            DraftResult::Classified(verdict) => {
                verdict.write.is_none() && !verdict.refused.is_empty()
            }
        };
        if nothing_landed {
            self.note_failure(draft.target_key(), draft.source());
        }
        let DraftResult::Classified(verdict) = result else {
            return;
        };
        self.note_verdict(draft.target_key(), verdict);
        if let Some(write) = &verdict.write {
            let source = match (write.source, write.message_fell_back) {
                (_, false) if is_worded_by_save => "commit_request",
                (_, true) if is_worded_by_save => "commit_request_fallback",
                (WriteSource::Live, false) => "live",
                (WriteSource::Live, true) => "live_fallback",
                (WriteSource::Resync, false) => "reconcile",
                (WriteSource::Resync, true) => "reconcile_fallback",
            };
            let [branch_namespace, branch, provider_namespace, provider] = self.worker();
            let author = write.author.kind();
            let labels = [
                branch_namespace,
                branch,
                provider_namespace,
                provider,
                author,
                source,
            ];
            self.families.commits.with(labels).inc();
        }
    }

    /// Counts the parts of a write that were refused on a newer tip. The rest was counted when it was planned.
    pub fn note_replay(&self, before: &PendingWrite, replay: &Replay) {
        let target = &before.target.key;
        if replay.write.is_none() && !replay.refusals.is_empty() {
            self.note_failure(target, before.source);
        }
        for refusal in &replay.refusals {
            if let Some(object) = &refusal.object {
                self.note_refused(target, &object.type_id, refusal);
            }
        }
    }

    /// Counts a commit window or a snapshot of which nothing is written.
    fn note_failure(&self, target: &TargetKey, source: WriteSource) {
        let kind = match source {
            WriteSource::Live => "window",
            WriteSource::Resync => "resync",
        };
        let [branch_namespace, branch, provider_namespace, provider] = self.worker();
        let labels = [
            branch_namespace,
            branch,
            provider_namespace,
            provider,
            kind,
            "refused",
        ];
        self.families.commit_failures.with(labels).inc();
        if source == WriteSource::Resync {
            let labels = [target.namespace.as_str(), target.name.as_str()];
            self.families.resync_failures.with(labels).inc();
        }
    }

    fn note_refused(&self, target: &TargetKey, of: &TypeId, refusal: &Refusal) {
        let count = |family: &Family<IntCounter, 5>, label: &str| {
            let labels = [
                target.namespace.as_str(),
                target.name.as_str(),
                &*of.group,
                &*of.resource,
                label,
            ];
            family.with(labels).inc();
        };
        count(&self.families.documents, "refused");
        if let Some(reason) = placement_refusal(refusal) {
            count(&self.families.placement_refusals, reason);
        }
    }

    fn note_verdict(&self, target: &TargetKey, verdict: &DraftPlan) {
        let of_type = |family: &Family<IntCounter, 5>, of: &TypeId, label: &str, count: u64| {
            let labels = [
                target.namespace.as_str(),
                target.name.as_str(),
                &*of.group,
                &*of.resource,
                label,
            ];
            family.with(labels).inc_by(count);
        };
        let of_target = |family: &Family<IntCounter, 3>, label: &str, count: u64| {
            let labels = [target.namespace.as_str(), target.name.as_str(), label];
            family.with(labels).inc_by(count);
        };
        let Metrics {
            documents,
            placements,
            listings,
            encryptions,
            ..
        } = &self.families;
        for (id, refusal) in &verdict.refused {
            self.note_refused(target, &id.type_id, refusal);
        }
        for id in &verdict.retained {
            of_type(documents, &id.type_id, "retained", 1);
        }
        for ((of, became), count) in &verdict.tally.documents {
            of_type(documents, of, became.as_str(), *count);
        }
        for ((of, source), count) in &verdict.tally.placements {
            of_type(placements, of, source.as_str(), *count);
        }
        for (listing, count) in &verdict.tally.listings {
            of_target(listings, listing.as_str(), *count);
        }
        for (reason, count) in &verdict.tally.encrypted {
            of_target(encryptions, reason.as_str(), *count);
        }
    }

    pub(crate) fn note_host_call(&self, call: &str, outcome: &str) {
        let [branch_namespace, branch, ..] = self.worker();
        let labels = [branch_namespace, branch, call, outcome];
        self.families.host_calls.with(labels).inc();
    }

    pub(crate) fn note_dropped_announcement(&self) {
        self.families
            .announcements_dropped
            .with(self.worker())
            .inc();
    }

    pub(crate) fn note_lost(&self, target: &TargetKey, reason: model::RefusalCode) {
        let labels = [
            target.namespace.as_str(),
            target.name.as_str(),
            reason.as_str(),
        ];
        self.families.lost_edits.with(labels).inc();
    }

    pub(crate) fn note_dropped(&self, why: DropReason, count: u64) {
        self.count(&self.families.writes_dropped, why.as_str(), count);
    }

    pub(crate) fn note_journalled(&self, kept: u64, unprotected: u64) {
        let family = &self.families.journalled;
        self.count(family, "kept", kept);
        self.count(family, "unprotected", unprotected);
    }

    pub(crate) fn note_recovered(&self, unsettled: usize, lost: usize) {
        let as_u64 = |number| u64::try_from(number).unwrap_or(u64::MAX);
        let family = &self.families.journal_recovered;
        self.count(family, "unsettled", as_u64(unsettled));
        self.count(family, "lost", as_u64(lost));
    }

    fn count(&self, family: &Family<IntCounter, 3>, outcome: &str, by: u64) {
        if by > 0 {
            let [branch_namespace, branch, ..] = self.worker();
            family.with([branch_namespace, branch, outcome]).inc_by(by);
        }
    }

    fn worker(&self) -> [&str; 4] {
        writer(&self.branch, &self.provider)
    }
}
