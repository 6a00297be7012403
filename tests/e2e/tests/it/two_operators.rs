//! Two operators in separate clusters that write the same folder of the same branch.

use e2e::env::{EnvOptions, FOLDER, REPOSITORY, TEAM, TestEnv};
use e2e::mirror::Mirror;
use serde_json::json;
use testkit::relay::{Fate, Relay};
use testkit::{Repository, wait};

/// Both poll the branch while idle.
const FAST_POLLING: &str = "--git-refresh-interval=1s";

/// An operator in a cluster of its own.
struct Installation(TestEnv);

impl Installation {
    fn new() -> Self {
        let options = EnvOptions::default();
        let control_plane = options.control_plane.clone().start().unwrap();
        let env = TestEnv::prepare(&options, control_plane).unwrap();
        env.admin.run(&["create", "namespace", TEAM]).unwrap();
        Self(env)
    }

    fn start(&mut self) {
        self.0
            .start_operator_with(&[FAST_POLLING.to_owned()])
            .unwrap();
    }

    fn mirror(&self, url: &str) {
        let mirror = Mirror {
            idle_timeout: "100ms".to_owned(),
            ..Mirror::at(url)
        };
        self.0.start_mirror(&mirror).unwrap();
        self.0.wait_ready("demo").unwrap();
    }

    fn apply(&self, object: &str, value: &str) {
        let object = json!({
            "apiVersion": "v1", "kind": "ConfigMap",
            "metadata": {"name": object, "namespace": TEAM}, "data": {"is": value},
        });
        self.0.admin.apply(&object.to_string()).unwrap();
    }
}

fn wait_value(repository: &Repository, object: &str, value: &str) {
    let path = format!("{FOLDER}/{TEAM}/configmaps/{object}.yaml");
    let line = format!("is: {value}\n");
    wait::until(format!("{line:?} in {path}"), wait::GENEROUS, || {
        let text = repository.file("main", &path).ok()?;
        text.contains(&line).then_some(())
    })
    .unwrap();
}

#[test]
fn two_operators_on_one_folder_do_not_start_a_commit_loop() {
    let mut installations = [Installation::new(), Installation::new()];
    let [one, other] = &mut installations;
    one.start();
    other.start();
    let url = one.0.git.url(REPOSITORY);
    // A relay, to count the second operator's polls.
    let relay = Relay::start(one.0.git.address(), |_| Fate::Pass);
    let repository = one.0.git.repository(REPOSITORY).unwrap();
    one.apply("shared", "one's");
    other.apply("shared", "other's");
    one.mirror(&url);
    wait_value(&repository, "shared", "one's");
    other.mirror(&relay.url(&format!("{REPOSITORY}.git")));
    wait_value(&repository, "shared", "other's");
    // Seeing the other operator's commit must not cause a write.
    let quiet = |one: &Installation| {
        let commits = repository.commits("main").unwrap();
        let polls = || {
            let others = relay.seen().len();
            (one.0.git.requests().len().saturating_sub(others), others)
        };
        let before = polls();
        wait::until("both to poll several times", wait::GENEROUS, || {
            let now = polls();
            (now.0 >= before.0 + 4 && now.1 >= before.1 + 4).then_some(())
        })
        .unwrap();
        assert_eq!(repository.commits("main").unwrap(), commits);
    };
    quiet(one);
    one.0
        .conditions(TEAM, "gittarget/demo")
        .wait_for("InSync", ["Unknown", "GitAhead", "shared"])
        .unwrap();
    // An edit of something else leaves the document as it is.
    one.apply("own", "first");
    wait_value(&repository, "own", "first");
    wait_value(&repository, "shared", "other's");
    // A restarted operator writes its cluster's state once.
    one.0.stop_operator().unwrap();
    one.start();
    wait_value(&repository, "shared", "one's");
    quiet(one);
    let commits = repository.commits("main").unwrap();
    assert_eq!(
        commits.len(),
        5,
        "the seed, two adoptions, an edit, a start"
    );
    // Both end before the Git host of the first one does.
    for installation in &mut installations {
        installation.0.stop_operator().unwrap();
    }
}
