//! The named suites: tests that are ignored by default, and default tests with more cases or a longer duration.

use std::process::Command;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::{Context, Result, ensure};
use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use toolchain::Tool;
use toolchain::repository::{cargo, root};

use super::runner::{Run, TestBinary};
use super::tally::Tally;
use crate::build::{self, succeeds};
use crate::image;

/// How long one test of a suite may take before it fails.
const TIME_LIMIT: Duration = Duration::from_mins(90);
/// The commit that the suite `rolling-update` starts from.
const PREVIOUS_COMMIT: &str = "4a916c349df2b76035dfe0ed738da784373e7937";
/// The value of a variable that is replaced by a new seed in each run. The tests print it.
const NEW_SEED: &str = "<seed>";

#[derive(Debug)]
pub(super) struct Suite {
    pub(super) name: &'static str,
    about: &'static str,
    steps: &'static [Step],
}

#[derive(Debug)]
enum Step {
    /// The integration tests of the package in this directory whose names contain the filter, ignored ones included.
    Tests(&'static str, &'static str, Variables),
    /// The unit tests of every package.
    UnitTests(Variables),
    /// Like `Tests`, for unit tests.
    UnitTestsOf(&'static str, &'static str, Variables),
    /// A program of the machine and its Debian package, which is checked before anything is built.
    Program(&'static str, &'static str),
    Tools(&'static [Tool]),
    Call(fn() -> Result<()>),
}

type Variables = &'static [(&'static str, &'static str)];

use Step::{Call, Program, Tests, Tools, UnitTests, UnitTestsOf};

const FLUX: Step = Tools(&[
    Tool::SourceController,
    Tool::KustomizeController,
    Tool::HelmController,
]);
const GITEA: Step = Tools(&[Tool::Gitea]);
const KILL_SERIES: Step = Tests("e2e", "kills::", &[("SEED", NEW_SEED)]);
const KUSTOMIZE: Variables = &[("KUSTOMIZE_CASES", "5000"), ("KUSTOMIZE_SEED", NEW_SEED)];
const MANY_CASES: Variables = &[("PROPTEST_CASES", "10000")];
const PLANNER: Variables = &[("PLANNER_CASES", "1000"), ("PLANNER_SEED", NEW_SEED)];

#[rustfmt::skip]
pub(super) static ALL: &[Suite] = &[
    Suite { name: "node", about: "the image in real Pods: the manual's steps, then restarts and upgrades during edits", steps: &[
        Call(install_node), Call(image::build_for_tests), Tests("e2e", "suite_node::", &[]),
    ] },
    Suite { name: "gitea", about: "Gitea as the Git host", steps: &[
        GITEA, Tests("testkit", "gitea::", &[]), Tests("e2e", "gitea::", &[]),
    ] },
    Suite { name: "sops", about: "the commands with PGP, SSH, Vault, AWS KMS and key groups", steps: &[
        Program("ip", "iproute2"), Tests("e2e", "suite_sops::", &[]),
    ] },
    Suite { name: "helm", about: "edits that become Helm values, with Helm 3 and Helm 4", steps: &[
        Tests("e2e", "helm::", &[("HELM_MAJOR", "3"), ("HELM_CASES", "100"), ("HELM_SEED", NEW_SEED)]),
        Tests("e2e", "helm::", &[("HELM_MAJOR", "4"), ("HELM_RELEASES", "100"), ("HELM_CASES", "100"), ("HELM_SEED", NEW_SEED)]),
        UnitTestsOf("helm-runner", "download_tests::", &[("HELM_MAJOR", "4")]),
    ] },
    Suite { name: "pull-requests", about: "pull requests on Gitea and on stubs of four hosted services; prints API requests", steps: &[
        GITEA, FLUX, Tests("e2e", "suite_pull_requests::", &[]),
    ] },
    Suite { name: "flux", about: "shared folders, with and without a claim, against Flux's controllers", steps: &[
        FLUX, Tests("e2e", "examples::flux_deploys_staging", &[]), Tests("e2e", "suite_flux::", &[]),
    ] },
    Suite { name: "argocd", about: "shared folders, with and without a claim, against Argo CD's controller", steps: &[
        Program("ip", "iproute2"), Tools(&[Tool::ArgoCd, Tool::Kustomize]),
        Tests("e2e", "examples::argocd", &[]), Tests("e2e", "suite_argocd::", &[]),
    ] },
    Suite { name: "team", about: "random actions of people and controllers, and faults, beside Flux and Argo CD", steps: &[
        Program("ip", "iproute2"), FLUX, Tools(&[Tool::ArgoCd, Tool::Kustomize]),
        Tests("e2e", "suite_team::beside_flux", &[]), Tests("e2e", "suite_team::beside_argocd", &[]),
        Tests("e2e", "capture_costs::", &[]),
        GITEA, Tests("e2e", "suite_team::with_a_protected_branch", &[]),
    ] },
    Suite { name: "replicas", about: "ten failovers between two replicas, with and without the Redis journal", steps: &[
        Tests("e2e", "suite_replicas::", &[]),
    ] },
    Suite { name: "upgrade", about: "a Helm upgrade from the first release", steps: &[
        Tests("e2e", "suite_upgrade::", &[]),
    ] },
    Suite { name: "rolling-update", about: "upgrades from an earlier commit: a rolling one, and one with unpushed edits", steps: &[
        FLUX, Call(build_previous_operator), Tests("e2e", "suite_rolling_update::", &[]),
    ] },
    Suite { name: "admission", about: "authors from the admission webhook: under load, with lost reviews, controllers and audit", steps: &[
        Tests("e2e", "suite_admission::", &[("ADMISSION_SEED", NEW_SEED)]),
    ] },
    Suite { name: "attribution", about: "authors of 1,000 concurrent edits, and the audit endpoint under overload", steps: &[
        Tests("e2e", "suite_attribution::", &[]),
    ] },
    Suite { name: "kills", about: "four series of kill -9 of the operator", steps: &[
        KILL_SERIES, KILL_SERIES, KILL_SERIES, KILL_SERIES,
    ] },
    Suite { name: "journal", about: "200 kills of a branch writer, and its fsync calls under strace", steps: &[
        Program("strace", "strace"),
        Tests("writer", "writer::kills::", &[("JOURNAL_KILLS", "200"), ("JOURNAL_SEED", NEW_SEED)]),
        Tests("writer", "writer::trace::", &[]),
    ] },
    Suite { name: "wire", about: "corrupted requests and broken connections to the Git host", steps: &[
        Tests("e2e", "http_faults::", &[("HTTP_FAULTS", "40"), ("HTTP_FAULTS_SEED", NEW_SEED)]),
        Tests("e2e", "hosts::broken_connections", &[("HOSTS_ROUNDS", "10")]),
    ] },
    Suite { name: "contention", about: "two other writers push every second for two minutes", steps: &[
        Tests("e2e", "contention::", &[("CONTENTION_SECONDS", "120")]),
    ] },
    Suite { name: "branches", about: "writes to fifty branches for a minute", steps: &[
        Tests("e2e", "many_branches::", &[("MANY_BRANCHES_SECONDS", "60")]),
    ] },
    Suite { name: "sources", about: "a remote source cluster that fails and returns, and types that vanish", steps: &[
        Tests("e2e", "suite_sources::", &[]),
    ] },
    Suite { name: "soak", about: "ten minutes of steady use without growth", steps: &[
        Tests("e2e", "soak::", &[("SOAK_SECONDS", "600"), ("SOAK_SEED", NEW_SEED)]),
    ] },
    Suite { name: "views", about: "prints the time to list 5,000 previews, and delay and memory with 200 watchers", steps: &[
        Tests("e2e", "suite_views::", &[]),
    ] },
    Suite { name: "differential", about: "every generated case through both the branch writer and `plan`", steps: &[
        Tests("operator", "parity::", &[("PARITY_STEP", "1"), ("PLANNER_CASES", "200")]),
    ] },
    Suite { name: "properties", about: "10,000 cases of each property test", steps: &[
        UnitTests(MANY_CASES),
        Tests("manifests", "plan_properties::", MANY_CASES),
        Tests("manifests", "yaml_properties::", MANY_CASES),
        Tests("writer", "cycle::", &[("PROPTEST_CASES", "1000")]),
    ] },
    Suite { name: "planner", about: "1,000 generated cases for each rule of the planner", steps: &[
        Tests("differential", "plain_folders::", PLANNER), Tests("differential", "kustomize_folders::", PLANNER),
    ] },
    Suite { name: "kustomize", about: "5,000 generated folders against kustomize's library", steps: &[
        Tests("differential", "kustomize::", KUSTOMIZE),
        Tests("differential", "kustomize_undo::", KUSTOMIZE),
        Tests("differential", "reuse::", KUSTOMIZE),
    ] },
    Suite { name: "corpus", about: "edits of every YAML file in the pinned Go modules", steps: &[
        Tests("differential", "corpus::", &[]),
    ] },
    Suite { name: "fuzz", about: "ten minutes for each fuzz target", steps: &[
        Tests("differential", "fuzz::", &[("FUZZ_SECONDS", "600"), ("FUZZ_SEED", NEW_SEED)]),
        Tests("differential", "commit_templates::", &[("TEMPLATE_CASES", "20000")]),
    ] },
    Suite { name: "recorded", about: "the recorded kinds and defaults against the pinned API server, which it compiles", steps: &[
        UnitTestsOf("codegen", "match_the_pinned_api_server", &[]),
    ] },
    Suite { name: "licences", about: "licences, banned crates and sources, with cargo-deny", steps: &[
        Call(check_licences),
    ] },
];

pub(super) fn parser() -> impl TypedValueParser<Value = &'static Suite> {
    let names = ALL
        .iter()
        .map(|suite| PossibleValue::new(suite.name).help(suite.about));
    PossibleValuesParser::new(names).try_map(|name| {
        let suite = ALL.iter().find(|suite| suite.name == name);
        suite.ok_or("unknown suite")
    })
}

impl Suite {
    pub(super) fn programs(&self) -> impl Iterator<Item = (&'static str, &'static str)> {
        self.steps.iter().filter_map(|step| match *step {
            Program(name, package) => Some((name, package)),
            Tests(..) | UnitTests(_) | UnitTestsOf(..) | Tools(_) | Call(_) => None,
        })
    }

    pub(super) fn run(&self, binaries: &[TestBinary], tally: &mut Tally) -> Result<()> {
        for step in self.steps {
            let counted_before = tally.passed + tally.failed;
            let (arguments, variables) = match step {
                Call(call) => {
                    call()?;
                    continue;
                }
                Program(..) => continue,
                Tools(tools) => {
                    build::tools(tools)?;
                    continue;
                }
                Tests(_, filter, variables) | UnitTestsOf(_, filter, variables) => {
                    (vec![*filter, "--include-ignored", "--nocapture"], variables)
                }
                UnitTests(variables) => (Vec::new(), variables),
            };
            let seed = SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs();
            let environment = variables
                .iter()
                .map(|(name, value)| (*name, value.replace(NEW_SEED, &seed.to_string())));
            let run = Run {
                arguments: arguments.into_iter().map(str::to_owned).collect(),
                environment: environment.collect(),
                threads: 2,
                time_limit: TIME_LIMIT,
                streams: true,
            };
            for binary in binaries.iter().filter(|binary| step.runs(binary)) {
                binary.run(&run, tally)?;
            }
            let counted = tally.passed + tally.failed;
            ensure!(counted > counted_before, "no test matches {step:?}");
        }
        Ok(())
    }
}

impl Step {
    fn runs(&self, binary: &TestBinary) -> bool {
        match self {
            Tests(package, ..) => binary.package == *package && !binary.is_unit,
            UnitTests(_) => binary.is_unit,
            UnitTestsOf(package, ..) => binary.package == *package && binary.is_unit,
            Program(..) | Tools(_) | Call(_) => false,
        }
    }
}

/// Fails when a test is ignored by default and no suite runs it either.
pub(super) fn check_ignored_tests(binaries: &[TestBinary]) -> Result<()> {
    for binary in binaries {
        for name in binary.ignored_tests()? {
            let mut steps = ALL.iter().flat_map(|suite| suite.steps);
            ensure!(
                steps.any(|step| step.runs(binary)
                    && matches!(step, Tests(_, filter, _) | UnitTestsOf(_, filter, _) if name.contains(filter))),
                "{name} in {} is ignored and belongs to no suite: add it to {}",
                binary.package,
                file!()
            );
        }
    }
    Ok(())
}

fn install_node() -> Result<()> {
    toolchain::node::install().map(drop)
}

/// Checks [`PREVIOUS_COMMIT`] out in `target/previous`, and builds its operator unless `PREVIOUS_OPERATOR` names one.
fn build_previous_operator() -> Result<()> {
    let clone = root().join("target/previous");
    if !clone.exists() {
        succeeds(
            Command::new("git")
                .args(["clone", "--quiet", "--shared"])
                .arg(root())
                .arg(&clone),
        )?;
    }
    succeeds(
        Command::new("git")
            .args(["checkout", "--quiet", PREVIOUS_COMMIT])
            .current_dir(&clone),
    )?;
    if std::env::var_os("PREVIOUS_OPERATOR").is_some() {
        return Ok(());
    }
    let build = ["build", "--package=gitops-reverser", "--target-dir=target"];
    succeeds(cargo().args(build).current_dir(clone))
}

/// Checks licences, banned crates and sources. Advisories need the internet and are not checked.
fn check_licences() -> Result<()> {
    let tools = root().join("target/tools");
    let version = cargo().args(["deny", "--version"]).output();
    if !version.is_ok_and(|version| version.status.success()) {
        let install = ["install", "cargo-deny", "--locked", "--root"];
        succeeds(cargo().args(install).arg(&tools))?;
    }
    let inherited = std::env::var_os("PATH").unwrap_or_default();
    let path = std::iter::once(tools.join("bin")).chain(std::env::split_paths(&inherited));
    let path = std::env::join_paths(path).context("a directory of PATH has a colon in its name")?;
    let check = ["deny", "check", "bans", "licenses", "sources"];
    succeeds(cargo().args(check).env("PATH", path))
}
