//! Setting up and observing a shared folder without a claim. The operator gets no push notices.

use anyhow::{Context, Result, ensure};
use e2e::metrics::Scrape;
use serde_json::{Value, json};

use super::Override;
use super::client::{BRANCH_STATUS, CONFIG_MAP, EVENT, condition};
use super::folder::{Folder, Options, QUIET, mirrored_types};
use super::suite::Suite;
use super::tree::PATH;

const REQUESTED_AT: &str = "reconcile.configbutler.ai/requestedAt";

impl Options {
    pub(super) fn kustomized() -> Self {
        Self {
            kustomize: true,
            ..Self::default()
        }
    }

    pub(super) fn window(self, idle_timeout: &str) -> Self {
        self.target("commit", json!({"window": {"idleTimeout": idle_timeout}}))
    }

    /// The target also removes documents whose objects are missing from a snapshot.
    pub(super) fn sweeping(self) -> Self {
        self.target("prune", json!({"mode": "Always"}))
    }
}

/// Setting up.
impl Folder {
    /// Returns a folder that is mirrored while its applier corrects drift.
    pub(super) fn unclaimed(suite: &'static Suite, options: Options) -> Self {
        let folder = Self::committed(suite, options);
        folder.apply(PATH, &[]);
        folder.observe();
        folder
    }

    /// Creates the folder's applier, and waits until it has applied the tip.
    pub(super) fn apply(&self, path: &str, overrides: &[Override]) {
        self.add_applier(&self.name, path, overrides);
        self.wait_applied();
    }

    pub(super) fn add_applier(&self, name: &str, path: &str, overrides: &[Override]) {
        let (applier, kinds) = (&self.suite.applier, self.suite.applier.kinds());
        applier.create_correcting(self, name, path, overrides);
        let path = kinds.applier.path(kinds.namespace, name);
        self.correcting.lock().unwrap().push(path);
    }

    /// Creates a target without a claim, and waits until it has detected the applier.
    pub(super) fn observe(&self) {
        self.observe_with(mirrored_types());
    }

    pub(super) fn observe_with(&self, rules: Value) {
        self.connect(&self.url);
        self.create_target_with(&self.name, PATH, rules, Value::Null);
        self.wait_applied_by(self.suite.applier.kinds().tool);
    }
}

/// Acting.
impl Folder {
    /// Pushes a commit that writes files anywhere in the repository.
    pub(super) fn push_files(&self, files: &[(&str, Value)]) {
        let clone = self.colleague.lock().unwrap();
        clone.pull().unwrap();
        for (path, document) in files {
            let text = serde_yaml::to_string(document).unwrap();
            clone.write(path, &text).unwrap();
        }
        clone.commit("Add to the shop").unwrap();
        clone.push().unwrap();
    }

    /// Returns a ConfigMap of the folder's namespace with `size: small`.
    pub(super) fn small(&self, name: &str) -> Value {
        CONFIG_MAP.object(&self.name, name, json!({"data": {"size": "small"}}))
    }

    /// Turns the applier's own schedule on or off.
    pub(super) fn correct_drift(&self, is_on: bool) {
        let switch = self.suite.applier.switch(is_on);
        self.suite.client.patch(&self.applier_path(), switch);
        if !is_on {
            // A run that had begun before may still revert an edit.
            self.wait_quiet();
        }
    }

    /// Has the target list its objects again, and waits until it has taken up the request.
    pub(super) fn resync(&self) {
        let (client, path) = (&self.suite.client, self.target_path());
        client.request(&path, REQUESTED_AT);
        self.wait("the resync", || {
            let target = client.get(&path)?;
            let requested = &target["metadata"]["annotations"][REQUESTED_AT];
            ensure!(target["status"]["lastHandledReconcileAt"] == *requested);
            Ok(())
        });
    }

    /// Starts the operator again, and waits until the target's watches run.
    pub(super) fn start_operator(&self, attribution: bool) {
        self.suite.start_operator(attribution).unwrap();
        let port = self.suite.env().metrics_port;
        let label = format!("gittarget_namespace=\"{}\"", self.name);
        // The status may be that of the process before.
        self.wait("the watches of the new process", || {
            let total = self.target()["status"]["streams"]["total"].as_f64();
            let open = Scrape::of(port)?.sum("watch_streams_open", &[&label]);
            ensure!(
                open >= total.context("no streams")?.max(1.0),
                "{open} are open"
            );
            Ok(())
        });
    }

    /// Asks the applier to fetch until it has applied the tip.
    #[track_caller]
    pub(super) fn fetch_and_apply(&self) {
        let mut announced = String::new();
        self.wait("the tip to be fetched and applied", || {
            let tip = self.tip();
            if tip != announced {
                self.suite.applier.refresh(self);
                announced.clone_from(&tip);
            }
            let applier = self.applier();
            let applied = self.suite.applier.applied(&applier);
            ensure!(applied == Some(&tip), "{}", applier["status"]);
            Ok(())
        });
    }
}

/// Observing.
impl Folder {
    pub(super) fn target(&self) -> Value {
        self.suite.client.get(&self.target_path()).unwrap()
    }

    /// Waits until the target is Ready with that `status.appliedBy`.
    #[track_caller]
    pub(super) fn wait_applied_by(&self, tool: &str) {
        self.wait(format!("a Ready target that is applied by {tool}"), || {
            let target = self.target();
            let (status, ready) = (&target["status"], condition(&target, "Ready"));
            ensure!(
                status["appliedBy"] == tool && ready["status"] == "True",
                "{status}"
            );
            Ok(())
        });
    }

    /// Waits until the applier has applied the tip, the cluster equals Git, and a quiet period has passed.
    #[track_caller]
    pub(super) fn converge(&self) {
        self.wait("the folder to converge", || {
            self.fetch_and_apply();
            self.check_no_commit()?;
            self.git().compare(self.cluster(), &self.name)
        });
    }

    /// Fails if a commit happens within [`QUIET`], or if something is still unpublished then.
    fn check_no_commit(&self) -> Result<()> {
        let tip = self.tip();
        std::thread::sleep(QUIET);
        let branch = self.suite.client.get(&self.path(BRANCH_STATUS))?;
        let published = condition(&branch, "Published");
        ensure!(published["status"] == "True", "{}", branch["status"]);
        ensure!(self.tip() == tip, "there was another commit");
        Ok(())
    }

    /// Waits for a period without a commit, after which nothing is pending. A removal is pending while an apply runs.
    #[track_caller]
    pub(super) fn wait_quiet(&self) {
        self.wait("a quiet period", || self.check_no_commit());
    }

    /// Waits for a quiet period, and asserts that the operator has made no commit at all.
    #[track_caller]
    pub(super) fn assert_no_commits(&self) {
        self.wait_quiet();
        assert_eq!(self.our_commits(), [""; 0]);
    }

    /// Returns the target's Warning Events, each as `REASON: MESSAGE`.
    pub(super) fn warnings(&self) -> Result<Vec<String>> {
        let selector = "fieldSelector=type=Warning,involvedObject.kind=GitTarget";
        let path = format!("{}?{selector}", EVENT.collection(&self.name));
        let list = self.suite.client.get(&path)?;
        let events = list["items"].as_array().context("no list")?.iter();
        let line = |event: &Value| {
            let (reason, message) = (event["reason"].as_str()?, event["message"].as_str()?);
            Some(format!("{reason}: {message}"))
        };
        Ok(events.filter_map(line).collect())
    }

    /// Waits for a Warning Event of the target whose message has all of these words.
    #[track_caller]
    pub(super) fn wait_warning(&self, reason: &str, words: &[&str]) {
        self.wait(format!("{reason} with {words:?}"), || {
            let warnings = self.warnings()?;
            let matches = |line: &String| {
                line.starts_with(reason) && words.iter().all(|word| line.contains(word))
            };
            ensure!(warnings.iter().any(matches), "{warnings:#?}");
            Ok(())
        });
    }

    /// Waits until `status.sharing.leftOut` has exactly the objects of these names.
    #[track_caller]
    pub(super) fn wait_left_out(&self, names: &[&str]) {
        self.wait(format!("{names:?} to be left out"), || {
            let left_out = &self.target()["status"]["sharing"]["leftOut"];
            let objects = left_out["objects"].to_string();
            let has_all = names.iter().all(|name| objects.contains(name));
            ensure!(has_all && left_out["count"] == names.len(), "{left_out}");
            Ok(())
        });
    }

    /// Returns the present resourceVersion of the ConfigMaps.
    pub(super) fn resource_version(&self) -> String {
        let list = self.suite.client.get(&CONFIG_MAP.collection(&self.name));
        let version = list.unwrap()["metadata"]["resourceVersion"].take();
        version.as_str().unwrap().to_owned()
    }

    /// Waits for a watch event of a ConfigMap after that resourceVersion. Argo CD fetches after each sync, so polling
    /// could miss what a self-heal wrote.
    #[track_caller]
    pub(super) fn wait_event(&self, name: &str, since: &str, matches: impl Fn(&Value) -> bool) {
        let collection = CONFIG_MAP.collection(&self.name);
        let query = format!("resourceVersion={since}&fieldSelector=metadata.name={name}");
        let watch = format!("{collection}?watch=true&timeoutSeconds=1&{query}");
        self.wait(format!("the applier's write of {name}"), || {
            let events = self.suite.client.kubectl.get_raw(&watch)?;
            let is_match = |line| matches(&serde_json::from_str(line).unwrap());
            ensure!(events.lines().any(is_match), "{events}");
            Ok(())
        });
    }

    #[track_caller]
    pub(super) fn wait_gone(&self, path: &str) {
        self.wait(format!("{path} to be gone"), || {
            ensure!(self.suite.client.lacks(path));
            Ok(())
        });
    }
}
