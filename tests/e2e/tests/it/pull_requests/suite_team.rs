//! Seeded actions of editors, colleagues and reviewers, on Gitea with a protected `main` that Flux applies.
//!
//! Every value is unique and starts with its writer. The test knows what `main` and the pull request must have.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};
use std::{env, fs, thread};

use anyhow::ensure;
use e2e::api;
use e2e::attribution::AuditSetup;
use serde_json::{Value, json};
use testkit::Gitea;
use testkit::appliers::Flux;
use testkit::pull_requests::{MergeMethod, State};

use super::case::{Case, Cluster, QUIET, document, file};
use super::flux::{self, REQUESTED_AT};
use super::suite_pull_requests::prepare;
use crate::rng::{Rng, from_environment};

const OBJECTS: [&str; 2] = ["web", "db"];
/// They are on adjacent lines.
const KEYS: [&str; 4] = ["a", "b", "c", "d"];

/// A ConfigMap and one of its keys.
type Field = (&'static str, &'static str);
type Values = BTreeMap<Field, String>;

struct Team<'a> {
    case: Case<'a>,
    rng: Rng,
    /// The paths of the GitRepository and the Kustomization.
    flux: [String; 2],
    main: Values,
    proposed: Values,
    /// The fields that somebody has decided in Git since the last check. A change of one could be a real conflict.
    contested: BTreeSet<Field>,
    written: usize,
}

#[test]
#[ignore = "suite team"]
fn with_a_protected_branch() {
    let (gitea, audit) = (Gitea::start().unwrap(), AuditSetup::new().unwrap());
    let mut env = prepare(&audit);
    let _flux = Flux::start(&env.control_plane).unwrap();
    env.chart.args.push("--leader-elect=false".to_owned());
    env.start_operator().unwrap();
    let cluster = Cluster::of(&env);
    let seeds = env::var("TEAM_SEEDS").unwrap_or_else(|_| "1,2,3,4,5".to_owned());
    let sites = Vec::from_iter(seeds.split(',').map(|seed| {
        let (name, data) = (
            format!("seed-{seed}"),
            KEYS.map(|key| format!("{key}: first")).join("\n  "),
        );
        let files = OBJECTS.map(|object| (file(object), document(&name, object, &data)));
        let files = files
            .each_ref()
            .map(|(path, text)| (path.as_str(), text.as_str()));
        (
            seed.parse().unwrap(),
            gitea.host(&name, &files).unwrap(),
            name,
        )
    }));
    let mut teams = Vec::from_iter(
        sites
            .iter()
            .map(|(seed, host, name)| Team::new(Case::new(name, &cluster, &**host), *seed)),
    );

    let end = Instant::now() + Duration::from_secs(from_environment("TEAM_SECONDS", 120));
    for round in (0..).take_while(|round| *round < 4 || Instant::now() < end) {
        teams.iter_mut().for_each(Team::work);
        teams.iter_mut().for_each(Team::check);
        // The Pod is replaced during a review, and just after another.
        if round % 4 == 1 {
            env.stop_operator().unwrap();
        }
        teams.iter_mut().for_each(Team::review);
        if round % 4 == 3 {
            env.kill_operator();
        }
        if round % 2 == 1 {
            eprintln!("a new Pod starts in round {round}");
            fs::remove_dir_all(env.data_folder()).unwrap();
            env.start_operator().unwrap();
            thread::sleep(QUIET);
        }
    }
    teams.iter_mut().for_each(Team::finish);
    thread::sleep(QUIET);
    for team in &teams {
        assert!(!team.case.states().contains(&State::Open));
        assert_eq!(team.values_at("main").unwrap(), team.main);
    }
}

fn fields() -> impl Iterator<Item = Field> {
    OBJECTS
        .into_iter()
        .flat_map(|object| KEYS.map(|key| (object, key)))
}

/// Acting.
impl<'a> Team<'a> {
    fn new(case: Case<'a>, seed: u64) -> Self {
        let flux = flux::apply_and_connect(&case);
        let repository = case.host.repository();
        repository
            .git(&["config", "receive.denyNonFastForwards", "false"])
            .unwrap();
        Self {
            case,
            flux,
            rng: Rng(seed),
            main: fields().map(|field| (field, "first".to_owned())).collect(),
            proposed: Values::new(),
            contested: BTreeSet::new(),
            written: 0,
        }
    }

    fn note(&self, what: &str) {
        eprintln!(
            "{} {}: {what}",
            jiff::Timestamp::now().strftime("%T%.3f"),
            self.case.name
        );
    }

    fn value(&mut self, writer: &str, field: Field) -> String {
        self.written += 1;
        let value = format!("{writer}-{}", self.written);
        self.note(&format!("{field:?} = {value}"));
        value
    }

    /// Edits in the cluster and pushes to `main`, whether or not the operator has seen the last review.
    fn work(&mut self) {
        for _ in 0..3 {
            let field = fields().nth(self.rng.below(8) as usize).unwrap();
            if self.contested.contains(&field) {
                continue;
            }
            if self.rng.below(4) == 0 && !self.proposed.contains_key(&field) {
                let value = self.push("main", "colleague", field);
                self.main.insert(field, value);
            } else {
                let value = self.value("alice", field);
                let path = api::config_map(self.case.name, field.0) + "?fieldManager=kubectl-edit";
                self.case.patch(&path, &json!({"data": {field.1: value}}));
                self.proposed.insert(field, value);
            }
        }
    }

    fn push(&mut self, branch: &str, writer: &str, field: Field) -> String {
        let (value, clone) = (
            self.value(writer, field),
            self.case.host.checkout().unwrap(),
        );
        clone.git(&["switch", branch]).unwrap();
        let [old, new] = [&self.values_at(branch).unwrap()[&field], &value]
            .map(|it| format!(" {}: {it}\n", field.1));
        let path = file(field.0);
        clone
            .write(&path, &clone.read(&path).unwrap().replace(&old, &new))
            .unwrap();
        clone.commit("Change the shop").unwrap();
        clone.push().unwrap();
        self.contested.insert(field);
        value
    }

    fn review(&mut self) {
        if self.rng.below(3) == 0 {
            self.deploy();
        }
        let Some(&field) = self.proposed.keys().next() else {
            return;
        };
        let preparation = self.rng.below(4);
        if preparation == 0 {
            let value = self.push(self.case.branch, "reviewer", field);
            self.proposed.insert(field, value);
        } else if preparation == 1 {
            self.note("rewrites the branch");
            let clone = self.case.host.checkout().unwrap();
            clone.git(&["switch", self.case.branch]).unwrap();
            clone.git(&["reset", "--soft", "origin/main"]).unwrap();
            clone.commit("Tidy the history").unwrap();
            clone.git(&["push", "--force"]).unwrap();
        }
        match self.rng.below(5) {
            0 => self.merge(MergeMethod::Merge),
            1 => self.merge(MergeMethod::Squash),
            2 | 3 => {
                self.note("closes");
                self.case.host.close(self.number()).unwrap();
                self.contested
                    .extend(std::mem::take(&mut self.proposed).into_keys());
            }
            _ => {}
        }
    }

    fn number(&self) -> u64 {
        self.case
            .host
            .pull_requests()
            .unwrap()
            .pop()
            .unwrap()
            .number
    }

    fn merge(&mut self, method: MergeMethod) {
        let deletes = self.rng.below(2) == 0;
        self.note(&format!("{method:?}, deleting the branch: {deletes}"));
        self.case
            .host
            .merge(self.number(), method, deletes)
            .unwrap();
        self.main.append(&mut self.proposed);
    }

    fn deploy(&self) {
        self.note("Flux applies");
        for path in &self.flux {
            self.case.request(path, REQUESTED_AT);
        }
    }
}

/// Checking.
impl Team<'_> {
    fn values_at(&self, branch: &str) -> anyhow::Result<Values> {
        let mut values = Values::new();
        for object in OBJECTS {
            let text = self.case.host.repository().file(branch, &file(object))?;
            let document: Value = serde_yaml::from_str(&text)?;
            values.extend(KEYS.map(|key| {
                (
                    (object, key),
                    document["data"][key].as_str().unwrap().to_owned(),
                )
            }));
        }
        Ok(values)
    }

    /// Waits until exactly the undecided edits are proposed, on top of `main`.
    fn check(&mut self) {
        let case = &self.case;
        assert_eq!(self.values_at("main").unwrap(), self.main);
        case.reconcile();
        case.wait(
            &format!("{} to propose {:?}", case.name, self.proposed),
            || {
                let is_open = case.states().contains(&State::Open);
                ensure!(is_open != self.proposed.is_empty(), "open: {is_open}");
                if is_open {
                    let mut found = self.values_at(case.branch)?;
                    found.retain(|field, value| self.main[field] != *value);
                    ensure!(found == self.proposed, "{found:?}");
                    case.git(&["merge-base", "--is-ancestor", "main", case.branch])?;
                }
                let status = &case.get(&case.path("gitbranches/main"))?["status"];
                ensure!(
                    (status["pullRequest"]["state"] == "Open") == is_open,
                    "{status}"
                );
                ensure!(
                    status["pullRequestBranch"]["commit"] == json!(case.tip()),
                    "{status}"
                );
                Ok(())
            },
        );
        self.contested.clear();
    }

    /// Merges the rest, and waits until the cluster has what `main` has.
    fn finish(&mut self) {
        self.check();
        if !self.proposed.is_empty() {
            self.merge(MergeMethod::Squash);
            self.check();
        }
        self.deploy();
        let case = &self.case;
        for ((object, key), value) in &self.main {
            case.wait_text(
                &api::config_map(case.name, object),
                &format!("/data/{key}"),
                value,
            );
        }
        let refusals = format!(
            "/apis/views.configbutler.ai/v1alpha1/namespaces/{}/refusalexplanations",
            case.name
        );
        case.wait("every report to end", || {
            let found = &case.get(&refusals)?["items"];
            ensure!(found[0].is_null(), "{found}");
            Ok(())
        });
    }
}
