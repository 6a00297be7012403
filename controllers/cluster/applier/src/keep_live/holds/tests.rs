use applier_api::client::Resource;
use applier_api::run::Objects;
use model::observation::Inventory;
use model::{Namespace, ObjectName, TypeId};

use super::edits::{SETTLE_TIME, UNSEEN_TIMEOUT};
use super::*;

pub(super) const TIMEOUT: Millis = 120_000;

pub(super) fn target(name: &str) -> TargetKey {
    TargetKey::new(
        Namespace::new("operator").unwrap(),
        ObjectName::new(name).unwrap(),
    )
}

pub(super) fn commit(number: u64) -> CommitId {
    CommitId::new(format!("{number:040}")).unwrap()
}

/// Each applier has one ConfigMap of its own name.
pub(super) fn object(name: &str) -> ResourceId {
    ResourceId {
        type_id: TypeId::new("", "configmaps"),
        namespace: Namespace::new("shop").ok(),
        name: ObjectName::new(name).unwrap(),
    }
}

fn owner(name: &str) -> ApplierOwner {
    ApplierOwner::Flux {
        namespace: "shop".to_owned(),
        name: name.to_owned(),
    }
}

pub(super) fn applier(resource: Resource, name: &str) -> Reference {
    Reference {
        resource,
        namespace: "shop".to_owned(),
        name: name.to_owned(),
    }
}

pub(super) fn run(name: &str, revision: u64) -> Run {
    let entry = Inventory::entry("", "ConfigMap", "shop", name);
    Run {
        applier: applier(KUSTOMIZATION, name),
        owner: owner(name),
        objects: Objects::Inventory(Inventory::from_iter([entry])),
        revisions: vec![commit(revision)],
        dependencies: Vec::new(),
    }
}

pub(super) fn review(name: &str, old_version: u64) -> Review {
    Review {
        object: object(name),
        kind: "ConfigMap".to_owned(),
        applier: None,
        old_version,
    }
}

pub(super) fn change(name: &str, version: u64, outcome: Outcome) -> Change {
    Change {
        object: object(name),
        kind: "ConfigMap".to_owned(),
        applier: Some(owner(name)),
        version,
        outcome,
    }
}

struct Fixture {
    holds: Holds,
    now: Now,
}

impl Fixture {
    fn new() -> Self {
        let mut holds = Holds::default();
        holds.configure(&target("t"), TIMEOUT);
        Self {
            holds,
            now: Now::default(),
        }
    }

    fn edit(&mut self, name: &str, version: u64) {
        self.holds
            .note_review(self.now, &target("t"), review(name, version - 1));
        self.report(name, version, Outcome::Pending);
    }

    fn report(&mut self, name: &str, version: u64, outcome: Outcome) {
        self.holds
            .note_change(self.now, &target("t"), change(name, version, outcome));
    }

    fn push(&mut self, name: &str, version: u64, values_file: Option<&str>) -> FetchOrder {
        let file = values_file.map(|file| RepoPath::new(file).unwrap());
        self.report(name, version, Outcome::Pushed(commit(version), file));
        match &self.pass(1)[..] {
            [Effect::Fetch(order)] => order.clone(),
            other => panic!("{other:?}"),
        }
    }

    fn denies(&mut self, run: Run) -> bool {
        self.holds.review_run(self.now, run, |_| true).is_some()
    }

    fn pass(&mut self, time: Millis) -> Vec<Effect> {
        self.now = self.now.after(time);
        self.holds.advance(self.now)
    }
}

fn request_run(name: &str) -> Effect {
    Effect::RequestRun(target("t"), applier(KUSTOMIZATION, name))
}

fn close_window(name: &str) -> Effect {
    Effect::CloseWindows(target("t"), vec![object(name)])
}

#[test]
fn an_edit_holds_only_the_applier_that_has_its_object_and_that_its_target_may_hold() {
    let mut fixture = Fixture::new();
    let mut forged = change("web", 2, Outcome::Pending);
    forged.applier = Some(owner("neighbour"));
    fixture
        .holds
        .note_review(fixture.now, &target("t"), review("web", 1));
    fixture.holds.note_change(fixture.now, &target("t"), forged);

    assert!(!fixture.denies(run("neighbour", 0)));
    assert_eq!(
        fixture
            .holds
            .review_run(fixture.now, run("web", 0), |_| false),
        None
    );
    assert!(fixture.denies(run("web", 0)));
}

#[test]
fn a_run_of_our_commit_or_of_a_later_one_of_ours_passes_before_the_fetch_is_confirmed() {
    let mut fixture = Fixture::new();
    for (name, version) in [("web", 2), ("mail", 3)] {
        fixture.edit(name, version);
        fixture.push(name, version, None);
    }
    assert!(fixture.denies(run("mail", 2)));
    assert!(!fixture.denies(run("mail", 3)));
    assert!(!fixture.denies(run("web", 3)));
}

#[test]
fn a_run_that_chose_its_revision_before_the_fetch_is_still_denied() {
    let mut fixture = Fixture::new();
    fixture.edit("web", 2);
    let order = fixture.push("web", 2, None);
    assert!(
        fixture.denies(run("web", 7)),
        "a colleague's commit is not known to have ours"
    );

    let fetched = (applier(KUSTOMIZATION, "web"), vec![commit(7)]);
    fixture
        .holds
        .note_fetched(fixture.now, &order, Some(fetched));
    assert_eq!(fixture.pass(1), [request_run("web")]);
    assert!(fixture.denies(run("web", 0)));
    assert_eq!(fixture.pass(SETTLE_TIME), [request_run("web")]);
}

#[test]
fn values_count_only_once_they_are_delivered_and_then_the_release_is_asked_to_run() {
    let mut fixture = Fixture::new();
    fixture.edit("web", 2);
    let order = fixture.push("web", 2, Some("values.yaml"));
    assert!(fixture.denies(run("web", 2)));

    let release = applier(HELM_RELEASE, "web");
    fixture
        .holds
        .note_fetched(fixture.now, &order, Some((release.clone(), Vec::new())));
    assert!(
        fixture
            .pass(1)
            .contains(&Effect::RequestRun(target("t"), release))
    );
}

#[test]
fn a_hold_ends_with_an_edit_that_gets_no_commit_or_was_never_stored() {
    let mut fixture = Fixture::new();
    fixture.edit("web", 2);
    fixture
        .holds
        .note_review(fixture.now, &target("t"), review("mail", 1));
    assert!(fixture.denies(run("web", 0)) && fixture.denies(run("mail", 0)));

    fixture.report("web", 2, Outcome::NoCommit);
    assert_eq!(fixture.pass(1), [request_run("web")]);
    assert_eq!(fixture.pass(UNSEEN_TIMEOUT), [request_run("mail")]);
    assert_eq!(fixture.holds.of_target(&target("t")), []);
}

#[test]
fn edits_are_committed_before_the_deadline_and_a_dependant_shares_the_respite() {
    let mut fixture = Fixture::new();
    fixture.edit("infra", 2);
    assert!(fixture.denies(run("infra", 0)));
    assert_eq!(
        fixture.pass(TIMEOUT - COMMIT_AHEAD),
        [close_window("infra")]
    );
    assert!(matches!(
        &fixture.pass(COMMIT_AHEAD)[..],
        [Effect::RequestRun(..), Effect::Expired(..)]
    ));
    assert!(fixture.holds.of_target(&target("t"))[0].is_expired);

    // The respite counts from the run, however late that comes.
    fixture.pass(3 * TIMEOUT);
    assert!(!fixture.denies(run("infra", 0)));
    fixture.pass(TIMEOUT - 1);
    fixture.edit("infra", 3);
    fixture.edit("web", 4);
    assert!(fixture.denies(run("web", 0)));
    let dependant = Run {
        dependencies: vec![applier(KUSTOMIZATION, "infra")],
        ..run("web", 0)
    };
    assert!(!fixture.denies(dependant));

    fixture.pass(1);
    assert!(fixture.denies(run("infra", 0)));
}

#[test]
fn an_applier_that_ignored_the_end_of_its_hold_can_be_held_again() {
    let mut fixture = Fixture::new();
    fixture.edit("web", 2);
    assert!(fixture.denies(run("web", 0)));
    fixture.report("web", 2, Outcome::NoCommit);
    fixture.pass(TIMEOUT);

    fixture.edit("web", 3);
    assert!(fixture.holds.of_target(&target("t"))[0].is_expired);
    fixture.pass(MIN_RESPITE);
    assert!(fixture.denies(run("web", 0)));
}

#[test]
fn the_source_rests_during_a_respite_after_one_fetch() {
    let mut fixture = Fixture::new();
    fixture.edit("infra", 2);
    assert!(fixture.denies(run("infra", 0)));
    fixture.pass(TIMEOUT);
    assert!(!fixture.denies(run("infra", 0)));
    fixture.pass(1);
    fixture.push("infra", 2, None);

    fixture.report("infra", 3, Outcome::Pushed(commit(3), None));
    assert_eq!(fixture.pass(TIMEOUT / 2), []);
    assert!(
        matches!(&fixture.pass(TIMEOUT / 2)[..], [Effect::Fetch(order)] if order.commit == commit(3))
    );
}

#[test]
fn an_application_that_needs_no_sync_starts_a_new_deadline() {
    let mut fixture = Fixture::new();
    let sync = || Run {
        applier: applier(APPLICATION, "web"),
        ..run("web", 0)
    };
    for version in 2..6 {
        fixture.edit("web", version);
        assert!(fixture.denies(sync()));
        fixture.pass(TIMEOUT / 2);
        let order = fixture.push("web", version, None);
        fixture
            .holds
            .note_fetched(fixture.now, &order, Some((sync().applier, Vec::new())));
    }
}

#[test]
fn a_timeout_of_zero_ends_the_holds_and_still_fetches_and_commits_what_is_reverted() {
    let mut fixture = Fixture::new();
    fixture.edit("web", 2);
    assert!(fixture.denies(run("web", 0)));
    fixture.holds.configure(&target("t"), 0);
    assert_eq!(fixture.pass(1), [request_run("web")]);

    fixture.edit("mail", 3);
    assert_eq!(fixture.holds.of_target(&target("t")), []);
    fixture.report("mail", 4, Outcome::Ignored);
    assert_eq!(fixture.pass(1), [close_window("mail")]);
    assert_eq!(fixture.push("mail", 3, None).commit, commit(3));
}
