//! The Git job on a real object store, against a fake remote with injected faults.

#![allow(
    clippy::unwrap_used,
    clippy::panic,
    reason = "a test and its helpers report a failure by panicking"
)]

mod eviction;
mod keep;
mod messages;
mod others;
mod recovered;
mod removal_marks;
mod saves;
mod server;
mod shared;
mod support;
mod unmerged;

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Arc, Mutex};

use manifests::Encryption;
use model::sanitize::sanitize;
use model::{
    Change, CommitId, FolderPath, GitBranchKey, Layout, LiveObject, ObjectName, Operation,
    RefusalCode, RepoPath, ServedType, Signature, Snapshot, TypeId,
};
use repository::SigningKey;
use sops::{EncryptedDocument, NewIdentity};
use status_store::{FolderState, ProvedBy, PublicationErrorKind};
use support::*;
use writer::TargetConfig;
use writer::cycle::{
    CycleOutcome, CycleRequest, DraftResult, FetchReason, PushLog, PushLogClosed, Unanswered,
};
use writer::journal::{DeliveryNumber, Sent};
use writer::state::{Draft, DraftKind, WriteId};

#[test]
fn a_refused_commit_is_recreated_when_the_committer_changes() {
    let mut fixture = Fixture::with_document();
    let apps = target("apps");
    fixture.server(|server| server.next = Push::Refuses);
    let first = fixture.run(request(&[&apps], vec![draft(1, &apps, upsert("x", "2"))]));
    assert_eq!(
        first.cycle_error.unwrap().kind,
        PublicationErrorKind::PushRefused
    );
    let DraftResult::Classified(verdict) = &first.drafts[0].result else {
        panic!("{:?}", first.drafts);
    };
    let write = Arc::new(verdict.write.clone().unwrap());
    let pending = |committer| CycleRequest {
        committer,
        pending: vec![Arc::clone(&write)],
        ..request(&[&apps], Vec::new())
    };
    fixture.server(|server| server.next = Push::Refuses);
    let same = fixture.run(pending(Signature::default()));
    assert_eq!(same.replayed, Vec::new(), "nothing changed");
    let other = fixture.run(pending(Signature::cleaned("Ops", "ops@example.com")));
    let made = other.replayed[0].write.as_ref().unwrap();
    assert_ne!(made.commit, write.commit);
    assert_eq!(other.published.unwrap().tip, made.commit);
}

#[test]
fn a_branch_that_is_hidden_from_pushes_is_refused_and_not_pushed_to_again() {
    let mut fixture = Fixture::with_document();
    fixture.server(|server| server.next = Push::Hides);
    let apps = target("apps");
    let drafts = vec![draft(1, &apps, upsert("x", "2"))];
    let cycle_error = fixture.run(request(&[&apps], drafts)).cycle_error.unwrap();
    assert_eq!(cycle_error.kind, PublicationErrorKind::PushRefused);
    assert!(
        cycle_error
            .message
            .contains("advertises branch main for fetch"),
        "{}",
        cycle_error.message
    );
    assert_eq!(fixture.server(|server| server.pushes), 1);
}

#[test]
fn no_commit_is_created_without_the_required_signing_key() {
    let mut fixture = Fixture::with_document();
    let apps = target("apps");
    let asked = || request(&[&apps], vec![draft(1, &apps, upsert("x", "2"))]);
    let no_key = "the Secret is gone".to_owned();
    *fixture.keyring.1.lock().unwrap() = Some(Err(no_key.clone()));
    let held = fixture.run(asked());
    let cycle_error = held.cycle_error.unwrap();
    assert_eq!(
        (cycle_error.kind, cycle_error.message),
        (PublicationErrorKind::Signing, no_key)
    );
    assert!(held.drafts.is_empty() && held.published.is_none());
    assert_eq!(fixture.server(|server| server.pushes), 0);

    // With a key, the same draft is committed and signed.
    let key = SigningKey::generate(&mut rand::rng(), None).unwrap().key;
    *fixture.keyring.1.lock().unwrap() = Some(Ok(Arc::new(key)));
    let signed = fixture.run(asked()).published.unwrap().tip;
    *fixture.keyring.1.lock().unwrap() = None;
    let mut without = Fixture::with_document();
    let unsigned = without.run(asked()).published.unwrap().tip;
    assert_ne!(signed, unsigned, "all but the signature is the same");
}

#[test]
fn a_peer_that_moves_the_branch_keeps_its_change_beside_ours() {
    let mut fixture = Fixture::with_document();
    let apps = target("apps");
    fixture.server(|server| server.next = Push::Loses("peer.txt", "hello\n"));
    let outcome = fixture.run(request(&[&apps], vec![draft(1, &apps, upsert("x", "2"))]));
    assert_eq!(outcome.cycle_error, None);
    assert_eq!(outcome.published.unwrap().through, WriteId(1));
    fixture.server(|server| {
        assert_eq!(
            server.file("apps/team-a/configmaps/x.yaml"),
            document("x", "2", "# note")
        );
        assert_eq!(server.file("peer.txt"), "hello\n");
    });
}

#[test]
fn the_cycle_deadline_applies_after_a_lost_race_and_is_reset_for_the_next_cycle() {
    let mut fixture = Fixture::with_document();
    let apps = target("apps");
    fixture.server(|server| server.next = Push::Loses("peer.txt", "hello\n"));
    for value in ["2", "3"] {
        let outcome = fixture.run(request(&[&apps], vec![draft(1, &apps, upsert("x", value))]));
        assert_eq!(outcome.cycle_error, None);
    }
    fixture.server(|server| assert_eq!(server.ends, [false, true, false]));
}

#[test]
fn only_a_foreign_tip_is_recorded_as_foreign() {
    let mut fixture = Fixture::with_document();
    let apps = target("apps");
    let run = |fixture: &mut Fixture, known: Option<CommitId>, value: &str| {
        let mut request = request(&[&apps], vec![draft(1, &apps, upsert("x", value))]);
        request.known_tip = known;
        fixture.run(request)
    };
    let first = run(&mut fixture, None, "2");
    let ours = first.published.unwrap().tip;
    let second = run(&mut fixture, Some(ours), "3");
    assert_eq!(second.foreign, None);
    let theirs = fixture.server(|server| server.commit("peer.txt", "hello\n"));
    let third = run(&mut fixture, Some(second.published.unwrap().tip), "4");
    assert_eq!(third.foreign, Some(theirs));
}

#[test]
fn a_write_is_refused_if_a_peer_makes_the_folder_unwritable_before_the_push() {
    let mut fixture = Fixture::with_document();
    let apps = target("apps");
    fixture.server(|server| {
        server.next = Push::Loses("apps/kustomization.yaml", "resources: []\ncrds: [x]\n");
    });
    let outcome = fixture.run(request(&[&apps], vec![draft(1, &apps, upsert("x", "2"))]));
    let DraftResult::FolderRefused(issues) = &outcome.drafts[0].result else {
        panic!("{:?}", outcome.drafts[0].result)
    };
    assert!(
        issues[0].to_string().contains("apps/kustomization.yaml"),
        "{issues:?}"
    );
    assert_eq!(outcome.published, None);
}

#[test]
fn a_path_that_is_a_file_refuses_its_target_and_no_other() {
    let mut fixture = Fixture::with_document();
    fixture.server(|server| server.commit("broken", "a file\n"));
    let (apps, broken) = (target("apps"), target("broken"));
    let drafts = vec![
        draft(1, &broken, upsert("y", "1")),
        draft(2, &apps, upsert("x", "2")),
    ];
    let outcome = fixture.run(request(&[&apps, &broken], drafts));
    assert_eq!(outcome.cycle_error, None);
    assert!(matches!(
        outcome.drafts[0].result,
        DraftResult::FolderRefused(_)
    ));
    assert_eq!(outcome.published.unwrap().through, WriteId(2));
    let states: BTreeMap<_, _> = outcome
        .folders
        .iter()
        .map(|scan| (scan.target.name.as_str(), &scan.state))
        .collect();
    assert_eq!(states["apps"], &FolderState::Accepted);
    assert!(matches!(states["broken"], FolderState::Refused(_)));
}

#[test]
fn a_folder_scan_reports_its_commit_also_after_our_push() {
    let mut fixture = Fixture::with_document();
    fixture.server(|server| server.commit("broken", "a file\n"));
    let (apps, other, broken) = (target("apps"), target("other"), target("broken"));
    let tip = |fixture: &Fixture| fixture.server(|server| server.branches[&main()].clone());
    let seen = |outcome: &CycleOutcome| -> BTreeMap<_, _> {
        let scans = outcome.folders.iter();
        scans
            .map(|scan| {
                let name = scan.target.name.to_string();
                (name, (scan.commit.clone().unwrap(), scan.layout.clone()))
            })
            .collect()
    };
    let before = tip(&fixture);
    let targets = [&apps, &other, &broken];
    let ls_remote = seen(&fixture.run(request(&targets, Vec::new())));
    assert_eq!(ls_remote["apps"], (before.clone(), Some(Layout::Plain)));
    assert_eq!(ls_remote["broken"], (before.clone(), None));

    let outcome = fixture.run(request(&targets, vec![draft(1, &apps, upsert("x", "2"))]));
    assert_eq!(outcome.cycle_error, None);
    assert_eq!(outcome.published.as_ref().unwrap().tip, tip(&fixture));
    let written = seen(&outcome);
    assert_eq!(written["apps"], (tip(&fixture), Some(Layout::Plain)));
    assert!(!written.contains_key("other"), "nothing was written there");
}

#[test]
fn an_unanswered_push_that_landed_below_a_peers_commit_is_found_and_not_made_again() {
    let mut fixture = Fixture::with_document();
    let apps = target("apps");
    let tip = fixture.server(|server| server.branches[&main()].clone());
    fixture.server(|server| server.next = Push::LosesResponse);
    let first = fixture.run(request(&[&apps], vec![draft(1, &apps, upsert("x", "2"))]));
    let unanswered = first.cycle_error.unwrap().unanswered.unwrap();
    assert_eq!(unanswered.on, Some(tip));
    let DraftResult::Classified(verdict) = &first.drafts[0].result else {
        panic!("{first:?}", first = first.drafts)
    };
    let pending = vec![Arc::new(verdict.write.clone().unwrap())];
    fixture.server(|server| {
        server.commit(
            "apps/team-a/configmaps/x.yaml",
            &document("x", "3", "# the peer"),
        )
    });
    let next = CycleRequest {
        unanswered: vec![unanswered],
        pending,
        ..request(&[&apps], Vec::new())
    };
    let second = fixture.run(next);
    assert_eq!(second.cycle_error, None);
    let published = second.published.unwrap();
    assert_eq!(
        (published.through, published.by),
        (WriteId(1), ProvedBy::Fetch)
    );
    fixture.server(|server| {
        assert_eq!(server.pushes, 1);
        assert_eq!(
            server.file("apps/team-a/configmaps/x.yaml"),
            document("x", "3", "# the peer")
        );
    });
}

#[test]
fn the_first_of_two_unanswered_pushes_may_be_the_one_that_landed() {
    let mut fixture = Fixture::with_document();
    let apps = target("apps");
    let mut pending = Vec::new();
    let mut unanswered = Vec::new();
    for (id, name) in [(1, "x"), (2, "y")] {
        fixture.server(|server| server.next = Push::AcceptsLate);
        let outcome = fixture.run(CycleRequest {
            unanswered: unanswered.clone(),
            pending: pending.clone(),
            ..request(&[&apps], vec![draft(id, &apps, upsert(name, "2"))])
        });
        unanswered.push(outcome.cycle_error.unwrap().unanswered.unwrap());
        let DraftResult::Classified(verdict) = &outcome.drafts[0].result else {
            panic!("{:?}", outcome.drafts)
        };
        pending.push(Arc::new(verdict.write.clone().unwrap()));
    }
    // The slow server takes the first and refuses the second, and a peer goes on from there.
    const PATH: &str = "apps/team-a/configmaps/x.yaml";
    fixture.server(|server| {
        server.catch_up();
        server.commit(PATH, &document("x", "3", "# the peer"));
    });
    let outcome = fixture.run(CycleRequest {
        unanswered,
        pending,
        ..request(&[&apps], Vec::new())
    });
    assert_eq!(outcome.cycle_error, None);
    assert_eq!(outcome.published.unwrap().through, WriteId(2));
    fixture.server(|server| {
        assert_eq!(server.file(PATH), document("x", "3", "# the peer"));
        assert!(server.file("apps/team-a/configmaps/y.yaml").contains("2"));
    });
}

/// A push log that records each push with the server's push count, and can be closed.
struct RecordingPushLog {
    fake_remote: FakeRemote,
    noted: Arc<Mutex<Vec<(Sent, usize)>>>,
    ended: bool,
}

impl PushLog for RecordingPushLog {
    fn note(&self, sent: &Sent) -> Result<(), PushLogClosed> {
        let pushes = self.fake_remote.0.lock().unwrap().pushes;
        self.noted.lock().unwrap().push((sent.clone(), pushes));
        if self.ended {
            Err(PushLogClosed)
        } else {
            Ok(())
        }
    }
}

#[test]
fn a_push_is_journaled_before_it_is_sent_and_not_sent_if_the_push_log_is_closed() {
    let mut fixture = Fixture::with_document();
    let apps = target("apps");
    let tip = fixture.server(|server| server.branches[&main()].clone());
    let noted = Arc::new(Mutex::new(Vec::new()));
    for ended in [true, false] {
        let notes = RecordingPushLog {
            fake_remote: fixture.fake_remote.clone(),
            noted: Arc::clone(&noted),
            ended,
        };
        fixture.git_context.use_push_log(Box::new(notes));
        let drafts = vec![
            draft(1, &apps, upsert("x", "2")),
            draft(2, &apps, upsert("y", "1")),
        ];
        let outcome = fixture.run(request(&[&apps], drafts));
        assert_eq!(
            outcome.cycle_error.is_some(),
            ended,
            "{:?}",
            outcome.cycle_error
        );
    }
    let now = fixture.server(|server| server.branches[&main()].clone());
    let noted = noted.lock().unwrap();
    let [(_, 0), (sent, 0)] = noted.as_slice() else {
        panic!("{noted:?}")
    };
    assert_eq!((&sent.commit, &sent.on), (&now, &Some(tip)));
    let numbers = [1, 2].map(DeliveryNumber);
    assert_eq!(sent.numbers.iter().collect::<Vec<_>>(), numbers);
}

#[test]
fn a_push_of_an_earlier_writer_is_found_below_a_peers_commit() {
    let mut fixture = Fixture::with_document();
    let apps = target("apps");
    let tip = fixture.server(|server| server.branches[&main()].clone());
    fixture.run(request(&[&apps], vec![draft(1, &apps, upsert("x", "2"))]));
    let ours = fixture.server(|server| server.branches[&main()].clone());
    fixture.server(|server| server.commit("peer.txt", "hello\n"));
    let doubtful = |commit: &CommitId, on: &CommitId| Unanswered {
        commit: commit.clone(),
        on: Some(on.clone()),
        through: None,
    };
    let never = CommitId::new("1".repeat(40)).unwrap();
    let outcome = fixture.run(CycleRequest {
        doubtful: vec![doubtful(&never, &tip), doubtful(&ours, &tip)],
        ..request(&[], Vec::new())
    });
    assert_eq!(outcome.cycle_error, None);
    assert_eq!(outcome.landed.into_iter().collect::<Vec<_>>(), [ours]);
}

#[test]
fn an_incomplete_or_non_directory_store_is_recreated() {
    let spoil: [fn(&Path); 3] = [
        |store| {
            std::fs::remove_dir_all(store).unwrap();
            std::fs::create_dir(store).unwrap();
        },
        |store| {
            std::fs::remove_dir_all(store).unwrap();
            std::fs::write(store, "in the way").unwrap();
        },
        |store| std::fs::write(store.join("HEAD"), "").unwrap(),
    ];
    for spoil in spoil {
        let mut fixture = Fixture::with_document();
        let apps = target("apps");
        assert_eq!(fixture.run(request(&[&apps], Vec::new())).cycle_error, None);
        fixture.restart();
        spoil(&fixture.folder.path().join("store"));
        let drafts = vec![draft(1, &apps, upsert("x", "2"))];
        let outcome = fixture.run(request(&[&apps], drafts));
        assert_eq!(outcome.cycle_error, None);
        assert!(outcome.published.is_some());
    }
}

#[test]
fn an_oversized_store_is_replaced_and_kept_if_that_fails() {
    let mut fixture = Fixture::with_document();
    let apps = target("apps");
    let ls_remote = || CycleRequest {
        ls_remote: true,
        ..request(&[&target("apps")], Vec::new())
    };
    assert_eq!(fixture.run(ls_remote()).cycle_error, None);
    let folder = fixture.folder.path().join("store");
    let mark = folder.join("mark");
    std::fs::write(&mark, "of the first store").unwrap();
    let grow = |fixture: &Fixture, fetches| {
        fixture.server(|server| {
            for round in 0..120 {
                server.commit("peer.txt", &format!("{round} {fetches:?}\n"));
            }
            server.fetches = fetches;
        });
    };
    grow(&fixture, None);
    let outcome = fixture.run(request(&[&apps], vec![draft(1, &apps, upsert("x", "2"))]));
    assert_eq!(outcome.cycle_error, None);
    assert_eq!(outcome.published.unwrap().through, WriteId(1));
    assert!(outcome.fetches.contains(&FetchReason::Renewal));
    assert!(!mark.exists(), "the first store is gone");
    let entries = std::fs::read_dir(fixture.folder.path()).unwrap();
    assert_eq!(entries.count(), 1, "and nothing is left beside the new one");

    // Only the poll's own fetch succeeds.
    std::fs::write(&mark, "of the second store").unwrap();
    grow(&fixture, Some(1));
    assert_eq!(fixture.run(ls_remote()).cycle_error, None);
    assert!(mark.exists(), "the second store stays");
    fixture.server(|server| server.fetches = None);

    let outcome = fixture.run(request(&[&apps], vec![draft(2, &apps, upsert("x", "3"))]));
    assert_eq!(outcome.published.unwrap().through, WriteId(2));
    fixture.server(|server| {
        assert_eq!(
            server.file("apps/team-a/configmaps/x.yaml"),
            document("x", "3", "# note")
        );
        assert_eq!(server.file("peer.txt"), "119 Some(1)\n");
    });
}

#[test]
fn a_removal_finds_its_document_without_discovery_data() {
    let mut fixture = Fixture::with_document();
    let apps = target("apps");
    fixture.server(|server| server.commit("apps/keep.txt", "stays\n"));
    let outcome = fixture.run(request(&[&apps], vec![draft(1, &apps, remove("x"))]));
    assert_eq!(outcome.published.unwrap().through, WriteId(1));
    fixture.server(|server| {
        let tip = server.branches[&main()].clone();
        let files = server.store.snapshot(&tip, &FolderPath::root()).unwrap();
        let kept = RepoPath::new("apps/keep.txt").unwrap();
        assert_eq!(files.files.paths(), [kept]);
    });
}

#[test]
fn a_draft_of_a_recreated_target_is_not_written_to_its_new_folder() {
    let mut fixture = Fixture::with_document();
    let old = target("apps");
    let moved = Arc::new(TargetConfig {
        folder: FolderPath::new("elsewhere").unwrap(),
        ..TargetConfig::clone(&old)
    });
    let outcome = fixture.run(request(&[&moved], vec![draft(1, &old, upsert("x", "2"))]));
    assert_eq!(outcome.cycle_error, None);
    fixture.server(|server| {
        assert_eq!(
            server.file("apps/team-a/configmaps/x.yaml"),
            document("x", "2", "# note")
        );
    });
}

#[test]
fn nothing_is_written_while_the_parent_is_missing() {
    let mut fixture = Fixture::new(Some("develop"));
    let apps = target("apps");
    let outcome = fixture.run(request(&[&apps], vec![draft(1, &apps, upsert("x", "2"))]));
    assert_eq!(
        outcome.cycle_error.unwrap().kind,
        PublicationErrorKind::ParentMissing
    );
    assert!(outcome.drafts.is_empty(), "the draft waits");
    fixture.server(|server| assert!(server.branches.is_empty()));
}

#[test]
fn a_no_op_change_creates_no_commit_and_is_verified_by_a_fetch() {
    let mut fixture = Fixture::with_document();
    let apps = target("apps");
    let outcome = fixture.run(request(&[&apps], vec![draft(1, &apps, upsert("x", "1"))]));
    assert_eq!((outcome.cycle_error, outcome.published), (None, None));
    assert_eq!(outcome.base.unwrap().by, ProvedBy::Fetch);
    fixture.server(|server| assert_eq!(server.pushes, 0));
}

#[test]
fn an_edit_that_undoes_an_unfetched_commit_is_written() {
    const X: &str = "apps/team-a/configmaps/x.yaml";
    let apps = target("apps");
    let undo = draft(2, &apps, upsert("x", "1"));
    let other = |id| draft(id, &apps, upsert("y", "1"));
    let cases = [
        vec![undo.clone()],
        vec![other(1), undo.clone()],
        vec![undo.clone(), other(3)],
        vec![with_change(&undo, upsert("y", "1"))],
    ];
    for (case, drafts) in cases.into_iter().enumerate() {
        let mut fixture = Fixture::with_document();
        fixture.run(request(&[&apps], Vec::new()));
        fixture.server(|server| server.commit(X, &document("x", "bad", "")));
        let trusting = || CycleRequest {
            trusted: true,
            ..request(&[&apps], drafts.clone())
        };

        fixture.server(|server| server.fetches = Some(0));
        let failed = fixture.run(trusting());
        assert!(failed.cycle_error.is_some(), "case {case}");
        assert!(
            failed.drafts.iter().all(|it| it.id != undo.id),
            "case {case}"
        );

        fixture.server(|server| server.fetches = None);
        assert_eq!(fixture.run(trusting()).cycle_error, None, "case {case}");
        fixture.server(|server| {
            assert_eq!(server.file(X), document("x", "1", ""), "case {case}");
            assert_eq!(server.has_file("apps/team-a/configmaps/y.yaml"), case > 0);
        });
    }
}

/// The cycle metrics and their previous values.
struct Counters {
    metrics: writer::metrics::BranchMetrics,
    registry: prometheus::Registry,
    known: BTreeMap<String, f64>,
}

impl Counters {
    fn new() -> Self {
        let mut registrar = status_store::metrics::Registrar::new("test");
        let directory = status_store::DirectoryWriter::new().reader();
        let metrics = writer::metrics::Metrics::register(&mut registrar, &directory).unwrap();
        let branch = GitBranchKey::new(namespace(), ObjectName::new("main").unwrap());
        let provider = model::GitProviderKey::new(namespace(), ObjectName::new("host").unwrap());
        Self {
            metrics: metrics.of(&branch, &provider),
            registry: registrar.finish().0,
            known: BTreeMap::new(),
        }
    }

    /// Counts a cycle as the shell does, and returns the series that grew with their last label.
    fn of(&mut self, request: &CycleRequest, outcome: &CycleOutcome) -> Vec<String> {
        self.metrics
            .note_cycle(outcome, request.publish, std::time::Duration::ZERO);
        for decided in &outcome.drafts {
            let draft = request.drafts.iter().find(|draft| draft.id == decided.id);
            self.metrics
                .note_draft(draft.unwrap(), &decided.result, false);
        }
        for replay in &outcome.replayed {
            let before = request.pending.iter().find(|one| one.id == replay.id);
            self.metrics.note_replay(before.unwrap(), replay);
        }
        let mut grown = Vec::new();
        for family in self.registry.gather() {
            for series in family.get_metric() {
                let labels = series.get_label().iter();
                let name = family.name().trim_start_matches("test_").to_owned();
                let of = |name: &str| labels.clone().find(|label| label.name() == name);
                let telling = [
                    "outcome",
                    "source",
                    "reason",
                    "author_kind",
                    "gittarget_name",
                ];
                let label = telling.iter().find_map(|name| of(name));
                let Some(label) = label.filter(|_| name.ends_with("_total")) else {
                    continue;
                };
                let key = format!("{name} {}", label.value());
                let value = series.get_counter().get_value();
                let before = self.known.insert(key.clone(), value).unwrap_or_default();
                if value > before {
                    grown.push(format!("{key} +{}", value - before));
                }
            }
        }
        grown
    }
}

#[test]
fn each_change_lost_race_and_refusal_increments_only_its_own_counters() {
    let mut fixture = Fixture::with_document();
    let apps = target("apps");
    let mut counters = Counters::new();
    let mut id = 0;
    let mut run = |fixture: &mut Fixture, change: Change| {
        id += 1;
        let request = request(&[&apps], vec![draft(id, &apps, change)]);
        let outcome = fixture.run(request.clone());
        counters.of(&request, &outcome)
    };
    const COMMITTED: [&str; 2] = [
        "git_commits_total committer +1",
        "git_pushes_total pushed +1",
    ];
    let with = |more: &[&str]| -> Vec<String> {
        let mut all: Vec<String> = COMMITTED
            .iter()
            .chain(more)
            .map(|it| (*it).to_owned())
            .collect();
        all.sort();
        all
    };
    assert_eq!(
        run(&mut fixture, upsert("x", "2")),
        with(&[
            "git_documents_total written +1",
            "git_fetches_total initial +1"
        ])
    );
    assert_eq!(
        run(&mut fixture, upsert("x", "2")),
        ["git_documents_total unchanged +1"]
    );
    assert_eq!(
        run(&mut fixture, upsert("new", "1")),
        with(&[
            "git_documents_total written +1",
            "placements_total builtin +1"
        ])
    );
    assert_eq!(
        run(&mut fixture, remove("new")),
        with(&["git_documents_total deleted_live +1"])
    );
    fixture.server(|server| server.next = Push::Loses("peer.txt", "1"));
    assert_eq!(
        run(&mut fixture, upsert("x", "3")),
        with(&[
            "git_documents_total written +1",
            "git_fetches_total moved +1",
            "git_push_retries_total remote_moved +1"
        ])
    );
    assert_eq!(
        run(&mut fixture, secret("b3JjaGlk")),
        [
            "git_commit_failures_total refused +1",
            "git_documents_total refused +1"
        ]
    );
    fixture.server(|server| server.next = Push::LosesResponse);
    let silent = run(&mut fixture, upsert("x", "4"));
    assert_eq!(
        silent,
        [
            "git_commits_total committer +1",
            "git_documents_total written +1",
            "git_pushes_total failed +1"
        ]
    );
    // The unanswered push is not in this request, so its commit counts as foreign.
    fixture.server(|server| server.commit("apps/kustomization.yaml", "crds: [x]\n"));
    assert_eq!(
        run(&mut fixture, upsert("x", "5")),
        [
            "git_commit_failures_total refused +1",
            "git_fetches_total refresh +1"
        ]
    );
    let request = request(&[&apps], vec![empty_snapshot(99, &apps)]);
    let outcome = fixture.run(request.clone());
    assert_eq!(
        counters.of(&request, &outcome),
        [
            "git_commit_failures_total refused +1",
            "git_resync_failures_total apps +1"
        ]
    );
}

#[test]
fn placement_metrics_count_new_files_entries_and_refusals() {
    let mut fixture = Fixture::with_document();
    let (apps, mut counters) = (target("apps"), Counters::new());
    let mut create = |(file, text): (&str, &str), id, name| {
        fixture.server(|server| server.commit(file, text));
        let request = request(&[&apps], vec![draft(id, &apps, upsert(name, "1"))]);
        let mut grown = counters.of(&request, &fixture.run(request.clone()));
        grown.retain(|series| series.starts_with("placement"));
        grown
    };
    let in_the_way = ("apps/team-a/configmaps/blocked.yaml/note.txt", "a folder");
    assert_eq!(
        create(in_the_way, 1, "blocked"),
        ["placement_refusals_total invalid_path +1"]
    );
    let listing = (
        "apps/kustomization.yaml",
        "resources:\n- team-a/configmaps/x.yaml\n",
    );
    assert_eq!(
        create(listing, 2, "listed"),
        [
            "placement_kustomization_entries_total added +1",
            "placements_total kustomize_root +1"
        ]
    );
}

/// Returns a snapshot of an empty collection.
fn empty_snapshot(id: u64, target: &Arc<TargetConfig>) -> Arc<Draft> {
    let window = draft(id, target, upsert("x", "1"));
    let DraftKind::Window { entries, .. } = &window.kind else {
        unreachable!("a window was asked for")
    };
    let kind = DraftKind::Resync(Snapshot {
        target: target.key.clone(),
        collection: entries[0].collection.clone(),
        served: served(),
        objects: Vec::new(),
        protected: Vec::new(),
        resource_version: "9".to_owned(),
        gap: None,
        has_complete_history: false,
    });
    Arc::new(Draft {
        kind,
        ..(*window).clone()
    })
}

/// A Secret that was changed.
fn secret(value: &str) -> Change {
    let object = serde_json::json!({
        "apiVersion": "v1", "kind": "Secret", "type": "Opaque",
        "metadata": {"name": "db", "namespace": "team-a"}, "data": {"password": value},
    });
    let live = LiveObject {
        served: Arc::new(ServedType {
            type_id: TypeId::new("", "secrets"),
            version: "v1".to_owned(),
            kind: "Secret".to_owned(),
            namespaced: true,
            sensitive: true,
        }),
        value: object.as_object().unwrap().clone(),
    };
    Change::Upsert {
        object: Arc::new(sanitize(&live).unwrap().into()),
        operation: Operation::Update,
    }
}

#[test]
fn a_secret_is_encrypted_also_on_the_commit_of_somebody_else_and_refused_without_keys() {
    const PATH: &str = "apps/team-a/secrets/db.sops.yaml";
    let mut fixture = Fixture::with_document();
    let apps = target("apps");
    let ours = NewIdentity::generate();
    let encryption = Encryption {
        recipients: [ours.recipient()].into(),
        identities: Arc::new(ours.identities()),
        fingerprint_key: None,
        key_service: None,
    };
    *fixture.keyring.0.lock().unwrap() = Some(Arc::new(encryption));
    fixture.server(|server| server.next = Push::Loses("other/x.txt", "theirs"));
    let outcome = fixture.run(request(&[&apps], vec![draft(1, &apps, secret("b3JjaGlk"))]));
    assert_eq!(outcome.cycle_error, None);
    let text = fixture.server(|server| server.file(PATH));
    assert!(
        text.contains("ENC[AES256_GCM") && !text.contains("b3JjaGlk"),
        "{text}"
    );
    assert!(
        text.contains("2023-11-14T22:13:20Z"),
        "the moment of the write: {text}"
    );
    let document = EncryptedDocument::read(&text).unwrap();
    let open = document.open(&ours.identities()).unwrap();
    assert_eq!(open.plaintext().expose()["data"]["password"], "b3JjaGlk");

    *fixture.keyring.0.lock().unwrap() = None;
    let outcome = fixture.run(request(&[&apps], vec![draft(2, &apps, secret("bmV3"))]));
    let DraftResult::Classified(verdict) = &outcome.drafts[0].result else {
        panic!("{:?}", outcome.drafts);
    };
    assert!(verdict.write.is_none());
    let codes: Vec<_> = verdict
        .refused
        .values()
        .map(|refusal| refusal.code)
        .collect();
    assert_eq!(codes, [RefusalCode::EncryptionNotConfigured]);
    assert_eq!(fixture.server(|server| server.file(PATH)), text);
}

#[test]
fn a_refusal_after_one_lost_race_is_still_reported_after_a_second() {
    let mut fixture = Fixture::with_document();
    let other = "apps/team-a/configmaps/other.yaml";
    fixture.server(|server| server.commit(other, &document("other", "1", "# note")));
    let apps = target("apps");
    let mut both = (*draft(1, &apps, upsert("x", "2"))).clone();
    let more = draft(2, &apps, upsert("other", "2"));
    if let (
        DraftKind::Window { entries, .. },
        DraftKind::Window {
            entries: others, ..
        },
    ) = (&mut both.kind, &more.kind)
    {
        entries.extend(others.iter().cloned());
    }
    let mut decide = request(&[&apps], vec![Arc::new(both)]);
    decide.publish = false;
    let decided = fixture.run(decide);
    let DraftResult::Classified(verdict) = &decided.drafts[0].result else {
        panic!("{decided:?}");
    };
    let write = verdict.write.clone().unwrap();

    // Another version of the kind, which is not edited; then somebody pushes once more before we do.
    let changed = document("other", "1", "# note").replace("apiVersion: v1", "apiVersion: v2");
    fixture.server(|server| {
        server.commit(other, &changed);
        server.next = Push::Loses("peer.txt", "hello\n");
    });
    let mut publish = request(&[&apps], Vec::new());
    publish.pending = vec![Arc::new(write)];
    let mut counters = Counters::new();
    let outcome = fixture.run(publish.clone());
    assert_eq!(outcome.cycle_error, None);
    let grown = counters.of(&publish, &outcome);
    assert!(
        grown.contains(&"git_documents_total refused +1".to_owned()),
        "{grown:?}"
    );
    assert!(
        !grown.iter().any(|one| one.contains("git_commit_failures")),
        "the rest of it was written: {grown:?}"
    );
    let [replay] = outcome.replayed.as_slice() else {
        panic!("{outcome:?}");
    };
    let refused: Vec<_> = replay.refusals.iter().map(|it| it.object.clone()).collect();
    assert_eq!(refused.len(), 1, "{replay:?}");
    assert_eq!(refused[0].as_ref().unwrap().name.as_str(), "other");
    assert_eq!(replay.write.as_ref().unwrap().objects.len(), 1);
    fixture.server(|server| assert_eq!(server.file(other), changed));
}

#[test]
fn a_refusal_on_replay_is_counted_like_a_first_refusal() {
    let mut fixture = Fixture::with_document();
    let apps = target("apps");
    let mut decide = request(&[&apps], vec![draft(1, &apps, upsert("x", "2"))]);
    decide.publish = false;
    let decided = fixture.run(decide);
    let DraftResult::Classified(verdict) = &decided.drafts[0].result else {
        panic!("{decided:?}");
    };
    let write = verdict.write.clone().unwrap();
    // Another version of the kind, which is not edited.
    let changed = document("x", "1", "# note").replace("apiVersion: v1", "apiVersion: v2");
    fixture.server(|server| server.commit("apps/team-a/configmaps/x.yaml", &changed));
    let mut publish = request(&[&apps], Vec::new());
    publish.pending = vec![Arc::new(write)];
    publish.ls_remote = true;
    let outcome = fixture.run(publish.clone());
    assert!(outcome.replayed[0].write.is_none(), "{outcome:?}");
    let grown = Counters::new().of(&publish, &outcome);
    for counted in [
        "git_commit_failures_total refused +1",
        "git_documents_total refused +1",
    ] {
        assert!(grown.iter().any(|one| one == counted), "{grown:?}");
    }
}
