//! A property: secrets that a release takes from outside of Git reach no commit, Event, status, view or log, whatever
//! people do to its Deployment, and their other edits land.
#![allow(
    clippy::print_stdout,
    reason = "a failure shows its seed and its steps"
)]

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use testkit::{GitClone, wait};

use crate::leak_scanner::LeakScanner;
use crate::rng::{Rng, from_environment};

/// The name of the release and of its Deployment.
pub(crate) const NAME: &str = "planted";
pub(crate) const CHART: &str = "charts/planted";
const VARIABLES: &str = "/spec/template/spec/containers/0/env";
/// Begins every secret.
const MARK: &str = "planted-secret-";

const DEPLOYMENT: &str = "apiVersion: apps/v1
kind: Deployment
metadata:
  name: planted
spec:
  replicas: {{ .Values.replicaCount }}
  selector:
    matchLabels: {app: planted}
  template:
    metadata:
      labels: {app: planted}
    spec:
      containers:
      - name: main
        image: server:v1
        env:
        - {name: FIXED, value: always}
        {{- range $name, $value := .Values.env }}
        - {name: {{ quote $name }}, value: {{ quote $value }}}
        {{- end }}
";

/// One way to deploy the release, with an operator beside it.
pub(crate) trait Site {
    /// Runs kubectl as a person, in the namespace of the release and its target.
    fn kubectl(&self, arguments: &[&str]) -> Result<String>;
    /// Starts to deploy the tip, with a new secret in each hidden source. Variables may have the revision in their name.
    fn deploy(&mut self, revision: u64, secret: &mut dyn FnMut() -> String) -> Result<()>;
    fn create_target(&mut self) -> Result<()>;
    fn restart_operator(&mut self) -> Result<()>;
    /// Returns the file with the values, as the tip has it.
    fn values(&self) -> Result<String>;
    /// Searches the repository and the logs.
    fn search_files(&self, scanner: &LeakScanner);
}

#[derive(Debug, Clone, Copy)]
enum Step {
    Overwrite,
    ChangePart,
    Rename,
    RenameAndChangePart,
    Copy,
    Remove,
    Undo,
    Upgrade,
    Restart,
}

const STEPS: [Step; 9] = [
    Step::Overwrite,
    Step::ChangePart,
    Step::Rename,
    Step::RenameAndChangePart,
    Step::Copy,
    Step::Remove,
    Step::Undo,
    Step::Upgrade,
    Step::Restart,
];

pub(crate) fn write_chart(clone: &GitClone) -> Result<()> {
    let files = [
        (
            "Chart.yaml",
            "apiVersion: v2\nname: planted\nversion: 1.0.0\n",
        ),
        ("values.yaml", "replicaCount: 1\nenv: {}\n"),
        ("templates/deployment.yaml", DEPLOYMENT),
    ];
    files
        .iter()
        .try_for_each(|(file, text)| clone.write(&format!("{CHART}/{file}"), text))
}

/// Returns a secret that stays the same in every revision.
pub(crate) fn lasting_secret() -> String {
    format!("{MARK}4lasting7")
}

/// Runs every kind of step once in each round, in a random order.
pub(crate) fn check(site: &mut dyn Site) -> Result<()> {
    let seed = from_environment("HELM_SEED", 1);
    println!("HELM_SEED={seed}");
    let mut run = Run {
        site,
        rng: Rng(seed),
        scanner: LeakScanner::default(),
        states: Vec::new(),
        count: 0,
    };
    run.scanner.add(&lasting_secret());
    run.upgrade()?;
    run.site.create_target()?;

    for _ in 0..from_environment("PLANTED_ROUNDS", 1) {
        let mut steps = STEPS.to_vec();
        while !steps.is_empty() {
            let step = steps.remove(run.index_below(steps.len()));
            run.count += 1;
            println!("{}: {step:?}", run.count);
            run.take(step)?;

            let landed = run.land_other_edits();
            run.search()?;
            landed?;
        }
    }
    Ok(())
}

struct Run<'a> {
    site: &'a mut dyn Site,
    rng: Rng,
    scanner: LeakScanner,
    /// The variables that the Deployment has had.
    states: Vec<Vec<Value>>,
    count: u64,
}

impl Run<'_> {
    fn index_below(&mut self, length: usize) -> usize {
        usize::try_from(self.rng.below(length as u64)).unwrap()
    }

    fn variables(&self) -> Result<Vec<Value>> {
        let live: Value = self
            .site
            .kubectl(&["get", "deployment", NAME, "-o", "json"])?
            .parse()?;
        live.pointer(VARIABLES)
            .and_then(Value::as_array)
            .cloned()
            .context("no variables")
    }

    fn take(&mut self, step: Step) -> Result<()> {
        let mut variables = self.variables()?;
        let hidden = Vec::from_iter(
            (0..variables.len()).filter(|at| variables[*at].to_string().contains(MARK)),
        );
        if hidden.is_empty() {
            self.upgrade()?;
            return self.take(step);
        }
        self.states.push(variables.clone());

        let (at, count) = (hidden[self.index_below(hidden.len())], self.count);
        let value = variables[at]["value"].as_str().unwrap().to_owned();
        let (name, changed) = (
            format!("MOVED_{count}"),
            format!("{}@db-{count}", value.split('@').next().unwrap()),
        );
        match step {
            Step::Overwrite => variables[at]["value"] = json!(format!("typed-{count}")),
            Step::ChangePart => variables[at]["value"] = json!(changed),
            Step::Rename => variables[at]["name"] = json!(name),
            Step::RenameAndChangePart => variables[at] = json!({"name": name, "value": changed}),
            Step::Copy => variables.push(json!({"name": name, "value": value})),
            Step::Remove => drop(variables.remove(at)),
            // This is the request of `kubectl rollout undo`, which needs ReplicaSets.
            Step::Undo => {
                let earlier = self.index_below(self.states.len());
                variables.clone_from(&self.states[earlier]);
            }
            Step::Upgrade => return self.upgrade(),
            Step::Restart => return self.site.restart_operator(),
        }

        let patch = json!([{"op": "replace", "path": VARIABLES, "value": variables}]).to_string();
        self.site
            .kubectl(&["patch", "deployment", NAME, "--type=json", "-p", &patch])
            .map(drop)
    }

    fn upgrade(&mut self) -> Result<()> {
        let mut planted = Vec::new();
        self.site.deploy(self.count, &mut || {
            let secret = format!("{MARK}{:09}", self.rng.below(1 << 29));
            self.scanner.add(&secret);
            planted.push(secret.clone());
            if planted.len() % 2 == 0 {
                secret
            } else {
                format!("sql://app:{secret}@db/orders")
            }
        })?;

        wait::until_ok("the new secrets to be deployed", wait::GENEROUS, || {
            let live = Value::from(self.variables()?).to_string();
            ensure!(planted.iter().all(|secret| live.contains(secret)), "{live}");
            Ok(())
        })
    }

    /// Changes are decided in order, so these commits also show that the step was.
    fn land_other_edits(&self) -> Result<()> {
        let count = self.count + 10;
        for (command, line) in [
            (
                format!("scale deployment/{NAME} --replicas={count}"),
                format!("replicaCount: {count}"),
            ),
            (
                format!("set env deployment/{NAME} NOTE_{count}=harmless-text"),
                format!("NOTE_{count}: harmless-text"),
            ),
        ] {
            self.site.kubectl(&Vec::from_iter(command.split(' ')))?;
            let written = wait::until_ok(&line, wait::GENEROUS, || {
                let values = self.site.values()?;
                ensure!(values.contains(&line), "{values}");
                Ok(())
            });
            written.with_context(|| self.site.kubectl(&["get", "events"]).unwrap_or_default())?;
        }
        Ok(())
    }

    fn search(&self) -> Result<()> {
        self.site.search_files(&self.scanner);
        for kind in [
            "gittargets",
            "gitchanges",
            "refusalexplanations",
            "placementpreviews",
            "branchstatuses",
            "events",
        ] {
            let shown = wait::until_ok(kind, wait::GENEROUS, || {
                self.site.kubectl(&["get", kind, "-o", "json"])
            })?;
            self.scanner.check(kind, shown.as_bytes());
        }
        Ok(())
    }
}
