//! The named suites: tests that are ignored by default, and default tests with more cases or a longer duration.

use std::process::Command;

use anyhow::Result;
use toolchain::repository::{cargo, root};
use toolchain::{RustProgram, Tool};

use super::steps::Setting::{Fixed, OwnSeed, Seed, Sizes};
use super::steps::Step::{
    self, Benchmark, Call, Program, Properties, Scenarios, Tests, Tools, UnitTestsOf,
};
use super::steps::{Setting, Suite, Variables};
use crate::build::succeeds;
use crate::image;

/// The commit that the suite `rolling-update` starts from.
const PREVIOUS_COMMIT: &str = "6c82ef129284f20ca72c873dd79477dfed64161f";

/// Filters for the end-to-end tests that the default run leaves to the suite `end-to-end`. It keeps a path through each feature.
#[rustfmt::skip]
pub(super) const SLOW_END_TO_END: &[&str] = &[
    "admission::a_broken", "admission::deletions::", "admission::entries", "admission::failed",
    "admission::shared_folder::", "admission::warnings::", "adopted_folder::", "attribution::a_waiting",
    "applications::outage::",
    "attribution::authors_survive", "bursts::", "chart::admission::an_upgrade", "chart::cluster::an_installation",
    "chart::cluster::the_api_server", "chart::cluster::the_journal", "chart::lifetime::", "claims::", "defaults::",
    "encrypted::an_unusable", "front_proxy::no_request", "github_app::", "guides::the_guide_to",
    "helm::operator::an_edit_in", "helm::removals::", "hosts::access::", "hosts::branch_conflicts::",
    "hosts::broken_connections::", "hosts::evictions::", "hosts::missing_refs::", "hosts::refusals::",
    "hosts::shutdown::", "hosts::stores::", "hosts::timeouts::", "http_faults::", "informer::",
    "journal::an_unwritable", "journal::on_a_shared", "kubectl_edits_of_other", "leader_election::a_leader",
    "leader_election::a_partitioned", "leader_election::shutdown", "namespaces::a_running", "namespaces::deleting",
    "namespaces::the_namespace", "nothing_ignored::changing_any_value", "overrides::operator::", "previews::clients::", "previews::omitted::",
    "previews::refusals::applying", "recovery::", "replicas::certificates::", "restarts::a_narrowed",
    "restarts::documents", "restarts::git_follows", "saves::a_commit_request", "saves::every_outcome",
    "signing_and_templates::commits_wait", "signing_and_templates::message", "sources::deleting_a_watched",
    "sources::rules_report", "ssh::each_edit", "status::a_deletion", "status::delet", "status::warnings",
    "suite_team::without_an_applier", "two_operators::", "unreachable_api::", "views::pending", "watch_requests::",
];

pub(super) const FLUX_TOOLS: [Tool; 3] = [
    Tool::SourceController,
    Tool::KustomizeController,
    Tool::HelmController,
];
const FLUX: Step = Tools(&FLUX_TOOLS);
const ARGO_CD: Step = Tools(&[Tool::ArgoCd, Tool::Kustomize, Tool::Helm3]);
const APPLIER: Variables = &[("APPLIER_SECONDS", Sizes(60, 300)), ("HELM_SEED", Seed(1))];
const TEAM: Variables = &[("TEAM_SECONDS", Sizes(120, 300))];
const GITEA: Step = Tools(&[Tool::Gitea]);
const KUSTOMIZE: Variables = &[
    ("KUSTOMIZE_CASES", Sizes(1500, 5000)),
    ("KUSTOMIZE_SEED", Seed(1)),
];
const MANY_CASES: Variables = &[("PROPTEST_CASES", Sizes(2000, 10_000)), PROPTEST_SEED];
const PROPTEST_SEED: (&str, Setting) = ("PROPTEST_RNG_SEED", OwnSeed);
const PLANNER: Variables = &[
    ("PLANNER_CASES", Sizes(200, 1000)),
    ("PLANNER_SEED", Seed(1)),
];

#[rustfmt::skip]
pub(super) static ALL: &[Suite] = &[
    Suite { name: "end-to-end", about: "the slower end-to-end tests: outages, restarts and faults of the Git host", steps: &[
        Scenarios(SLOW_END_TO_END, &[]), Tests("conformance", "every_documented_field_is_explained", &[]),
    ] },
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
        Tests("e2e", "helm::", &[("HELM_MAJOR", Fixed(3)), ("HELM_CASES", Sizes(20, 100)), ("HELM_SEED", Seed(1))]),
        UnitTestsOf("helm-runner", "download_tests::", &[("HELM_MAJOR", Fixed(3))]),
        Tests("e2e", "chart::cluster::", &[("HELM_MAJOR", Fixed(3))]),
        Tests("e2e", "chart::admission::", &[("HELM_MAJOR", Fixed(3))]),
        Scenarios(&["helm::limits::", "helm::planted::", "helm::property::", "helm::operator::edits_become_values"], &[
            ("PLANTED_ROUNDS", Sizes(2, 4)),
            ("HELM_MAJOR", Fixed(4)), ("HELM_RELEASES", Sizes(20, 100)), ("HELM_CASES", Sizes(20, 100)), ("HELM_SEED", Seed(1)),
        ]),
    ] },
    Suite { name: "pull-requests", about: "pull requests on Gitea and on stubs of four hosted services", steps: &[
        GITEA, FLUX, Tests("e2e", "suite_pull_requests::", &[]),
    ] },
    Suite { name: "flux", about: "shared folders, with and without a claim, against Flux's controllers", steps: &[
        FLUX, Tests("e2e", "examples::flux_deploys_staging", &[]), Tests("e2e", "deployed::flux", &[]),
        Tests("e2e", "applications::flux::", &[]), Tests("e2e", "applications::recorded::edits_", &[]),
        Tests("e2e", "applications::rollback::", &[]), Tests("e2e", "guides::after_init::every_guide_", &[]),
        Program("ip", "iproute2"), Tools(&[Tool::Kustomize]),
        Tests("e2e", "deployed::expansion::flux", &[]),
        Tests("e2e", "readers::flux_edits_stay_", &[]), Tests("e2e", "readers::flux_edits_reach_", &[]),
        Tests("demo", "the_recording_", &[]), Scenarios(&["suite_flux::"], APPLIER),
    ] },
    Suite { name: "argocd", about: "shared folders, with and without a claim, against Argo CD's controller", steps: &[
        Program("ip", "iproute2"), ARGO_CD,
        Tests("e2e", "examples::argocd", &[]), Tests("e2e", "deployed::argocd", &[]),
        Tests("e2e", "guides::after_init::the_guide_works_beside_argocd", &[]),
        Tests("e2e", "applications::argocd::one_command_covers_an_app", &[]), Tests("e2e", "applications::argocd::one_command_covers_what", &[]),
        Tests("e2e", "applications::argocd::a_chart_in_another_repository", &[]),
        Tests("e2e", "deployed::expansion::argocd", &[]),
        Tests("e2e", "readers::argocd_edits_stay_", &[]), Tests("e2e", "readers::argocd_edits_reach_", &[]),
        Tests("e2e", "deployed::schemas::every_field_of_argocd", &[]), Scenarios(&["suite_argocd::"], APPLIER),
    ] },
    Suite { name: "team", about: "random actions of people and controllers, and faults, beside Flux and Argo CD", steps: &[
        Program("ip", "iproute2"), FLUX, ARGO_CD,
        Tests("e2e", "suite_team::beside_flux", TEAM), Tests("e2e", "suite_team::beside_argocd", TEAM),
        GITEA, Tests("e2e", "suite_team::with_a_protected_branch", TEAM),
    ] },
    Suite { name: "company", about: "everyday actions after init --apply, beside Flux and Argo CD; prints a score", steps: &[
        Program("ip", "iproute2"), FLUX, ARGO_CD,
        Tests("e2e", "suite_company::beside_flux", &[]), Tests("e2e", "suite_company::beside_argocd", &[]),
        Tests("e2e", "suite_company::texts::", &[("TEXTS_SEED", Seed(1))]), Tests("e2e", "suite_company::pull::", &[]), Tests("e2e", "suite_company::undo::", &[]),
        GITEA, Tests("e2e", "suite_company::with_pull_requests", &[]),
    ] },
    Suite { name: "keep-live", about: "fixes beside releases, rollbacks, reviews, an outage and a dead operator, with Flux and Argo CD", steps: &[
        Program("ip", "iproute2"), FLUX, ARGO_CD,
        Tests("e2e", "keep_live::pushes_beside_flux", &[]), Tests("e2e", "keep_live::pushes_beside_argocd", &[]),
        GITEA, Tests("e2e", "keep_live::reviews::reviews_beside_flux", &[]), Tests("e2e", "keep_live::reviews::reviews_beside_argocd", &[]),
    ] },
    Suite { name: "simulation", about: "more seeds of conflicts and waits in the simulated branch writer", steps: &[
        Tests("writer", "conflicts::random::more_seeds", &[("SIMULATION_SEEDS", Sizes(300, 4500)), ("SIMULATION_FIRST_SEED", Seed(1000))]),
    ] },
    Suite { name: "replicas", about: "ten failovers between two replicas, with and without the Redis journal", steps: &[
        Tests("e2e", "suite_replicas::", &[]),
    ] },
    Suite { name: "upgrade", about: "a Helm upgrade from the first release", steps: &[
        Tests("e2e", "suite_upgrade::", &[]),
    ] },
    Suite { name: "rolling-update", about: "upgrades from an earlier commit: a rolling one, and others with unpushed edits, pauses and pull requests", steps: &[
        FLUX, GITEA, Call(build_previous_operator), Tests("e2e", "suite_rolling_update::", &[("HELM_MAJOR", Fixed(3))]),
    ] },
    Suite { name: "admission", about: "authors from the admission webhook: under load, with lost reviews, controllers and audit", steps: &[
        Tests("e2e", "suite_admission::", &[("ADMISSION_SEED", Seed(1))]),
    ] },
    Suite { name: "attribution", about: "authors of 1,000 concurrent edits, and the audit endpoint under overload", steps: &[
        Tests("e2e", "suite_attribution::", &[]),
    ] },
    Suite { name: "kills", about: "four series of kill -9 of the operator", steps: &[
        Tests("e2e", "kills::", &[("SEED", Seed(1))]), Tests("e2e", "kills::", &[("SEED", Seed(2))]),
        Tests("e2e", "kills::", &[("SEED", Seed(3))]), Tests("e2e", "kills::", &[("SEED", Seed(4))]),
    ] },
    Suite { name: "journal", about: "kills of a branch writer, and its fsync calls under strace", steps: &[
        Program("strace", "strace"),
        Tests("writer", "writer::kills::", &[("JOURNAL_KILLS", Sizes(50, 200)), ("JOURNAL_SEED", Seed(1))]),
        Tests("writer", "writer::trace::", &[]),
    ] },
    Suite { name: "wire", about: "corrupted requests and broken connections to the Git host", steps: &[
        Tests("e2e", "http_faults::", &[("HTTP_FAULTS", Sizes(20, 40)), ("HTTP_FAULTS_SEED", Seed(1))]),
        Tests("e2e", "hosts::broken_connections", &[("HOSTS_ROUNDS", Sizes(4, 10)), ("HOSTS_SEED", Seed(1))]),
        Tests("e2e", "ssh::each_edit", &[("SSH_SEED", Seed(1))]),
        Tests("repository", "ssh_faults::a_broken_connection", &[("SSH_WIRE_SEED", Seed(1))]),
    ] },
    Suite { name: "contention", about: "two other writers push every second", steps: &[
        Tests("e2e", "contention::", &[("CONTENTION_SECONDS", Sizes(40, 120))]),
    ] },
    Suite { name: "branches", about: "writes to fifty branches", steps: &[
        Tests("e2e", "many_branches::", &[("MANY_BRANCHES_SECONDS", Sizes(30, 60))]),
    ] },
    Suite { name: "sources", about: "a remote source cluster that fails and returns, and types that vanish", steps: &[
        Tests("e2e", "suite_sources::", &[]),
    ] },
    Suite { name: "soak", about: "minutes of steady use without growth", steps: &[
        Tests("e2e", "soak::", &[("SOAK_SECONDS", Sizes(180, 600)), ("SOAK_SEED", Seed(1))]),
    ] },
    Suite { name: "differential", about: "every generated case through both the branch writer and `plan`", steps: &[
        Tests("operator", "parity::", &[("PARITY_STEP", Fixed(1)), ("PLANNER_CASES", Sizes(40, 200))]),
    ] },
    Suite { name: "properties", about: "more cases of each property test", steps: &[
        Properties(MANY_CASES),
        Tests("crds", "decode::", MANY_CASES),
        Tests("manifests", "plan_properties::", MANY_CASES),
        Tests("manifests", "yaml_properties::", MANY_CASES),
        Tests("writer", "cycle::", &[("PROPTEST_CASES", Sizes(200, 1000)), PROPTEST_SEED]),
        Tests("writer", "applies::", &[("PROPTEST_CASES", Sizes(1000, 4000)), PROPTEST_SEED]),
    ] },
    Suite { name: "planner", about: "more generated cases for each rule of the planner", steps: &[
        Tests("differential", "plain_folders::", PLANNER), Tests("differential", "kustomize_folders::", PLANNER),
        Tests("e2e", "overrides::property::", &[("OVERRIDES_CASES", Sizes(200, 1000)), ("OVERRIDES_SEED", Seed(1000))]),
    ] },
    Suite { name: "kustomize", about: "more generated folders against kustomize's library", steps: &[
        Tests("differential", "kustomize::", KUSTOMIZE),
        Tests("differential", "kustomize_undo::", KUSTOMIZE),
        Tests("differential", "kustomize_releases::", KUSTOMIZE),
        Tests("differential", "kustomize_base_changes::", KUSTOMIZE),
        Tests("differential", "reuse::", KUSTOMIZE),
    ] },
    Suite { name: "limits", about: "files and folders at their size limits", steps: &[
        Tests("operator", "above_the_read_limit", &[]), Tests("manifests", "a_folder_that_is_too_large", &[]),
    ] },
    Suite { name: "corpus", about: "edits of every YAML file in the pinned Go modules", steps: &[
        Tests("differential", "corpus::", &[]),
    ] },
    Suite { name: "fuzz", about: "random input for each fuzz target", steps: &[
        Tests("differential", "fuzz::", &[("FUZZ_SECONDS", Sizes(60, 600)), ("FUZZ_SEED", Seed(1))]),
        Tests("differential", "commit_templates::", &[("TEMPLATE_CASES", Sizes(5000, 20_000)), ("TEMPLATE_SEED", Seed(1))]),
    ] },
    Suite { name: "recorded", about: "the recorded kinds and defaults against the pinned API server, which it compiles", steps: &[
        UnitTestsOf("codegen", "match_the_pinned_api_server", &[]),
    ] },
    Suite { name: "licences", about: "licences, banned crates and sources, with cargo-deny", steps: &[
        Call(check_licences),
    ] },
];

/// The measurements of `cargo xtask bench --suite`.
#[rustfmt::skip]
pub(super) static BENCHMARKS: &[Suite] = &[
    Suite { name: "flux", about: "how long Flux leaves an edit reverted, and how much a claim delays an apply", steps: &[
        FLUX, Benchmark("suite_flux::alone::benchmark_"), Benchmark("suite_flux::unclaimed::benchmark_"),
    ] },
    Suite { name: "argocd", about: "the same for Argo CD", steps: &[
        Program("ip", "iproute2"), ARGO_CD,
        Benchmark("suite_argocd::alone::benchmark_"), Benchmark("suite_argocd::unclaimed::benchmark_"),
    ] },
    Suite { name: "keep-live", about: "reverted fixes and the time of a release, with and without spec.keepLive", steps: &[
        Program("ip", "iproute2"), FLUX, ARGO_CD,
        Benchmark("keep_live::benchmark::benchmark_flux"), Benchmark("keep_live::benchmark::benchmark_argocd"),
    ] },
    Suite { name: "applications", about: "one target for 30 and for 300 applications", steps: &[
        Benchmark("applications::recorded::benchmark_"),
    ] },
    Suite { name: "authors", about: "commits and CPU for ten authors who edit in turn", steps: &[
        Benchmark("author_windows::"),
    ] },
    Suite { name: "capture", about: "the requests that busy controllers and restarts cause", steps: &[
        Benchmark("capture_costs::"),
    ] },
    Suite { name: "pull-requests", about: "the API requests for one edit, and for 200 idle pull requests", steps: &[
        Benchmark("suite_pull_requests::benchmark_"),
    ] },
    Suite { name: "views", about: "the time to list 5,000 previews, and delay and memory with 200 watchers", steps: &[
        Benchmark("suite_views::"),
    ] },
];

fn install_node() -> Result<()> {
    toolchain::node::install().map(drop)
}

/// Checks [`PREVIOUS_COMMIT`] out in `target/previous`, and builds its operator and plugin unless `PREVIOUS_OPERATOR` is set.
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
    let build = [
        "build",
        "--package=gitops-reverser",
        "--package=kubectl-reverser",
        "--target-dir=target",
    ];
    succeeds(cargo().args(build).current_dir(clone))
}

/// Checks licences, banned crates and sources. Advisories need the internet and are not checked.
fn check_licences() -> Result<()> {
    let mut deny = Command::new(RustProgram::CARGO_DENY.ensure()?);
    deny.args(["check", "bans", "licenses", "sources"]);
    succeeds(deny.current_dir(root()))
}
