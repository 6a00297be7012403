//! Reuse of planned commits after a lost race. A reused commit must equal a replanned one.

use model::{Change, CommitId};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use writer::cycle::{CycleOutcome, DraftResult};

use crate::cycle::support::{Fixture, document, draft, remove, request, target, upsert};

const FOLDER: &str = "apps/team-a/configmaps";
/// Objects with a file each, and two that share one.
const ALONE: [&str; 3] = ["a", "b", "c"];
const SHARED: [&str; 2] = ["p", "q"];

fn file(name: &str) -> String {
    match SHARED.contains(&name) {
        true => format!("{FOLDER}/shared.yaml"),
        false => format!("{FOLDER}/{name}.yaml"),
    }
}

fn content(name: &str, value: &str) -> String {
    match SHARED.contains(&name) {
        true => SHARED
            .map(|one| document(one, if one == name { value } else { "0" }, "# shared"))
            .join("---\n"),
        false => document(name, value, "# alone"),
    }
}

/// Returns a fixture whose branch contains all these objects.
fn fixture() -> Fixture {
    let fixture = Fixture::new(None);
    fixture.server(|server| {
        for name in ALONE {
            server.commit(&file(name), &content(name, "0"));
        }
        server.commit(&file("p"), &content("p", "0"));
    });
    fixture
}

/// A concurrent commit by somebody else.
#[derive(Debug, Clone)]
enum Foreign {
    /// Changes a value and a comment in an object's document.
    Edits(&'static str),
    /// Changes a file outside the folder.
    Elsewhere,
    /// Adds the document of an unrelated object.
    Adds,
    /// Removes an object's file.
    Removes(&'static str),
    /// Moves an object's document to another file.
    Moves(&'static str),
    /// A second document of an object, so that the folder is refused.
    Doubles(&'static str),
    /// The file of an object is hidden.
    Ignores(&'static str),
    /// A kustomization builds the folder.
    Builds,
    /// A kustomization elsewhere reads a file of the folder.
    Reads(&'static str),
}

impl Foreign {
    fn commit_to(&self, fixture: &Fixture) {
        let of = |name: &str| file(name);
        fixture.server(|server| match self {
            Self::Edits(name) => {
                let content = content(name, "peer").replace("# ", "# peer: ");
                drop(server.commit(&of(name), &content));
            }
            Self::Elsewhere => drop(server.commit("notes.txt", "mine\n")),
            Self::Adds => {
                let path = format!("{FOLDER}/new.yaml");
                drop(server.commit(&path, &document("new", "1", "# peer")));
            }
            Self::Removes(name) => server.remove(&of(name)),
            Self::Moves(name) => {
                server.remove(&of(name));
                server.commit(&format!("{FOLDER}/moved-{name}.yaml"), &content(name, "0"));
            }
            Self::Doubles(name) => {
                let path = format!("{FOLDER}/double-{name}.yaml");
                drop(server.commit(&path, &document(name, "2", "# double")));
            }
            Self::Ignores(name) => {
                let rule = format!("{}\n", of(name).trim_start_matches("apps/"));
                drop(server.commit("apps/.gittargetignore", &rule));
            }
            Self::Builds => {
                let resources = "resources: [team-a/configmaps/a.yaml]\n";
                drop(server.commit("apps/kustomization.yaml", resources));
            }
            Self::Reads(name) => {
                let base = "resources: [../apps-base]\n";
                server.commit("other/kustomization.yaml", base);
                let resources = format!("resources: [../{}]\n", of(name));
                drop(server.commit("apps-base/kustomization.yaml", &resources));
            }
        });
    }
}

fn foreign() -> impl Strategy<Value = Foreign> {
    let name = prop::sample::select(["a", "b", "c", "p", "q"].as_slice());
    prop_oneof![
        name.clone().prop_map(Foreign::Edits),
        Just(Foreign::Elsewhere),
        Just(Foreign::Adds),
        name.clone().prop_map(Foreign::Removes),
        name.clone().prop_map(Foreign::Moves),
        name.clone().prop_map(Foreign::Doubles),
        name.clone().prop_map(Foreign::Ignores),
        Just(Foreign::Builds),
        name.prop_map(Foreign::Reads),
    ]
}

fn change() -> impl Strategy<Value = Change> {
    let name = prop::sample::select(["a", "b", "c", "p", "q", "made"].as_slice());
    (name, 0..8_u8).prop_map(|(name, value)| match value {
        0 => remove(name),
        value => upsert(name, &value.to_string()),
    })
}

/// Plans the changes, pushes the foreign commits and publishes. With `replans_all`, a new context must replan everything.
/// Returns the outcome and the number of plans.
fn race(changes: &[Change], foreign: &[Foreign], replans_all: bool) -> (CycleOutcome, usize) {
    let mut fixture = fixture();
    let apps = target("apps");
    let drafts = (1..).zip(changes);
    let drafts = drafts.map(|(id, change)| draft(id, &apps, change.clone()));
    let mut decide = request(&[&apps], drafts.collect());
    decide.publish = false;
    let decided = fixture.run(decide);
    assert_eq!(decided.cycle_error, None);
    for draft in &decided.drafts {
        assert!(
            matches!(draft.result, DraftResult::Classified(_)),
            "{draft:?}"
        );
    }
    for one in foreign {
        one.commit_to(&fixture);
    }
    if replans_all {
        fixture.restart_empty();
    }
    let mut publish = request(&[&apps], Vec::new());
    publish.pending = writes(&decided);
    let before = fixture.keyring.plans();
    let mut published = fixture.run(publish);
    // A new job has not seen the foreign commits arrive, so it cannot name them.
    for replay in &mut published.replayed {
        if let Some(write) = &mut replay.write {
            write.overwritten.clear();
        }
    }
    // The scans after the fetch and after the push ask for keys too.
    let scans = 1 + usize::from(published.published.is_some());
    let asked = fixture.keyring.plans() - before;
    (published, asked.saturating_sub(scans))
}

fn writes(outcome: &CycleOutcome) -> Vec<std::sync::Arc<writer::state::PendingWrite>> {
    let write = |result: &DraftResult| match result {
        DraftResult::Classified(verdict) => verdict.write.clone().map(std::sync::Arc::new),
        DraftResult::FolderRefused(_) | DraftResult::Suspended => None,
    };
    let results = outcome.drafts.iter().map(|draft| &draft.result);
    results.filter_map(write).collect()
}

/// Asserts that both outcomes have the same commits.
fn assert_same(one: &CycleOutcome, other: &CycleOutcome) {
    assert_eq!(tip(one), tip(other));
    assert_eq!(one.replayed, other.replayed);
}

fn tip(outcome: &CycleOutcome) -> Option<&CommitId> {
    outcome.published.as_ref().map(|published| &published.tip)
}

#[test]
fn a_lost_race_replans_only_writes_that_share_a_file_with_the_foreign_commit() {
    let changes = ["a", "b", "c", "p"].map(|name| upsert(name, "1"));
    let (kept, plans) = race(&changes, &[Foreign::Elsewhere], false);
    assert_eq!(plans, 0, "nothing was planned again");
    let (planned, plans) = race(&changes, &[Foreign::Elsewhere], true);
    assert_eq!(plans, 4);
    assert_same(&kept, &planned);

    let (kept, plans) = race(&changes, &[Foreign::Edits("b")], false);
    assert_eq!(plans, 1, "the one whose file was changed");
    let (planned, _) = race(&changes, &[Foreign::Edits("b")], true);
    assert_same(&kept, &planned);

    let (kept, plans) = race(&changes, &[Foreign::Edits("q")], false);
    assert_eq!(plans, 1, "the one that shares the file");
    let (planned, _) = race(&changes, &[Foreign::Edits("q")], true);
    assert_same(&kept, &planned);
}

#[test]
fn a_write_on_top_of_a_replanned_one_is_replanned() {
    let changes = [upsert("a", "1"), upsert("b", "1"), upsert("a", "2")];
    let (kept, plans) = race(&changes, &[Foreign::Edits("a")], false);
    assert_eq!(plans, 2);
    let (planned, _) = race(&changes, &[Foreign::Edits("a")], true);
    assert_same(&kept, &planned);
}

#[test]
fn writes_to_files_that_a_kustomization_uses_are_replanned() {
    let changes = [upsert("a", "1"), upsert("b", "1")];
    for foreign in [Foreign::Builds, Foreign::Reads("a")] {
        let (_, plans) = race(&changes, std::slice::from_ref(&foreign), false);
        assert_eq!(plans, 2, "{foreign:?}");
    }
}

proptest! {
    #![proptest_config(config())]

    #[test]
    fn a_reused_commit_equals_a_replanned_one(
        changes in prop::collection::vec(change(), 1..7),
        foreign in prop::collection::vec(foreign(), 1..4),
    ) {
        let (kept, some) = race(&changes, &foreign, false);
        let (planned, all) = race(&changes, &foreign, true);
        prop_assert_eq!(tip(&kept), tip(&planned));
        prop_assert_eq!(&kept.replayed, &planned.replayed);
        prop_assert_eq!(&kept.cycle_error, &planned.cycle_error);
        prop_assert!(some <= all);
    }
}

/// The same few cases in every run; `PROPTEST_CASES` asks for more and others.
fn config() -> ProptestConfig {
    let asked = ProptestConfig::default();
    let more = asked.cases > 400;
    ProptestConfig {
        cases: if more { asked.cases } else { 60 },
        rng_seed: if more {
            asked.rng_seed
        } else {
            RngSeed::Fixed(1)
        },
        failure_persistence: None,
        ..asked
    }
}
