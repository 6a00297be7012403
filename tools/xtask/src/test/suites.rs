//! The slow suites and their shards: tests that are ignored by default, and default tests with more cases or a longer duration.

use std::process::Command;

use anyhow::Result;
use toolchain::repository::{cargo, root};
use toolchain::{RustProgram, Tool};

use super::steps::Setting::{Fixed, OwnSeed, Seed, Sizes};
use super::steps::Step::{
    self, Benchmark, Call, Program, Properties, Scenarios, Tests, Tools, UnitTestsOf,
};
use super::steps::Tier::{Due, Gate};
use super::steps::{Measurement, Setting, Shard, Variables};
use crate::build::succeeds;
use crate::image;

/// The commit that the suite `rolling-update` starts from.
const PREVIOUS_COMMIT: &str = "6c82ef129284f20ca72c873dd79477dfed64161f";

/// The same for `upgrade-of-edits`.
const COMMIT_BEFORE_THE_LEDGER: &str = "a607bd7149c65f026c78fd415080e0676e4c6619";

/// Filters for the end-to-end tests that the default run leaves to the suite `end-to-end`. It keeps a path through each feature.
#[rustfmt::skip]
pub(super) const SLOW_END_TO_END: &[&str] = &[
    "admission::a_broken", "admission::deletions::", "admission::entries", "admission::failed",
    "admission::shared_folder::", "admission::warnings::", "adopted_folder::", "attribution::a_waiting",
    "applications::outage::", "applications::platforms::",
    "attribution::authors_survive", "bursts::", "chart::admission::an_upgrade", "chart::cluster::an_installation",
    "chart::cluster::the_api_server", "chart::cluster::the_journal", "chart::lifetime::", "claims::", "defaults::",
    "encrypted::an_unusable", "front_proxy::no_request", "github_app::", "guides::the_guide_to",
    "helm::operator::an_edit_in", "helm::removals::", "hosts::access::", "hosts::branch_conflicts::",
    "hosts::broken_connections::", "hosts::evictions::", "hosts::missing_refs::", "hosts::refusals::",
    "hosts::shutdown::", "hosts::stores::", "hosts::timeouts::", "http_faults::", "informer::",
    "journal::an_unwritable", "journal::on_a_shared", "kubectl_edits_of_other", "leader_election::a_leader",
    "leader_election::a_partitioned", "leader_election::shutdown", "namespaces::a_running", "namespaces::deleting",
    "namespaces::the_namespace", "nothing_ignored::changing_any_value", "overrides::each_cluster", "previews::clients::", "previews::omitted::",
    "previews::refusals::applying", "recovery::", "replicas::certificates::", "replicas::replacement::", "restarts::a_narrowed",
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
const FIRST_ROUNDS: Variables = &[("COMPANY_HALF", Fixed(1))];
const LAST_ROUNDS: Variables = &[("COMPANY_HALF", Fixed(2))];

/// Variables with which the caller leaves cases out or changes them, although no step sets them.
#[rustfmt::skip]
pub(super) const SELECTORS: &[&str] = &[
    "APPLIER_ROUNDS", "COMPANY_ACTIONS", "COMPANY_HALF", "DEPLOYED_CASES", "DEPLOYED_SEED", "NODE_CONFIGURATIONS", "NODE_EVENTS",
    "PULL_REQUEST_CASES", "READERS_LAYOUTS", "READERS_MODES", "READERS_PERMISSIONS", "SIMULATION_SEED", "TEAM_CAPTURE",
    "TEAM_SEEDS",
];

const APPLIERS: &[&str] = &["deployed", "applier-api", "applier", "cli"];
const AUTHORS: &[&str] = &["attribution", "audit", "apiservice"];
#[rustfmt::skip]
const COMPANY: &[&str] = &[
    "kustomize", "manifests", "planning", "routes", "helm", "helm-runner", "helm-service", "deployed", "applier-api", "applier", "cli",
    "source", "writer-state", "writer", "status-store", "views", "reconcilers", "e2e", "tests",
];
const GIT_HOSTS: &[&str] = &["repository", "pull-requests", "receiver"];
const PACKAGING: &[&str] = &["operator", "supervisor", "charts", "image"];
const PLANNING: &[&str] = &["kustomize", "manifests", "planning"];
const STORED_STATE: &[&str] = &["writer-state", "writer", "status-store", "layered-secrets"];

#[rustfmt::skip]
pub(super) static ALL: &[Shard] = &[
    Shard { name: "end-to-end", tier: Gate, minutes: 8, crates: &[],
        about: "the slower end-to-end tests: outages, restarts and faults of the Git host", steps: &[
        Scenarios(SLOW_END_TO_END, &[]), Tests("conformance", "every_documented_field_is_explained", &[]),
    ] },
    Shard { name: "simulation", tier: Gate, minutes: 2, crates: &[],
        about: "more seeds of conflicts and waits in the simulated branch writer", steps: &[
        Tests("writer", "conflicts::random::more_seeds", &[("SIMULATION_SEEDS", Sizes(300, 4500)), ("SIMULATION_FIRST_SEED", Seed(1000))]),
    ] },
    Shard { name: "company/gate", tier: Gate, minutes: 5, crates: &[],
        about: "six everyday actions beside Argo CD", steps: &[
        Program("ip", "iproute2"), ARGO_CD, Tests("e2e", "suite_company::a_few_actions_with_argocd", &[]),
    ] },
    Shard { name: "company/flux-1", tier: Due, minutes: 8, crates: COMPANY,
        about: "the first two rounds of everyday actions after init --apply, beside Flux; prints a score", steps: &[
        Program("ip", "iproute2"), FLUX, Tests("e2e", "suite_company::beside_flux", FIRST_ROUNDS),
    ] },
    Shard { name: "company/flux-2", tier: Due, minutes: 8, crates: COMPANY,
        about: "the other rounds of everyday actions after init --apply, beside Flux; prints a score", steps: &[
        Program("ip", "iproute2"), FLUX, Tests("e2e", "suite_company::beside_flux", LAST_ROUNDS),
    ] },
    Shard { name: "company/argocd-1", tier: Due, minutes: 8, crates: COMPANY,
        about: "the first two rounds of everyday actions after init --apply, beside Argo CD; prints a score", steps: &[
        Program("ip", "iproute2"), ARGO_CD, Tests("e2e", "suite_company::beside_argocd", FIRST_ROUNDS),
    ] },
    Shard { name: "company/argocd-2", tier: Due, minutes: 8, crates: COMPANY,
        about: "the other rounds of everyday actions after init --apply, beside Argo CD; prints a score", steps: &[
        Program("ip", "iproute2"), ARGO_CD, Tests("e2e", "suite_company::beside_argocd", LAST_ROUNDS),
    ] },
    Shard { name: "company/reviews-1", tier: Due, minutes: 8, crates: COMPANY,
        about: "the first two rounds of everyday actions after init --apply, with pull requests on Gitea; prints a score", steps: &[
        Program("ip", "iproute2"), FLUX, GITEA, Tests("e2e", "suite_company::with_pull_requests", FIRST_ROUNDS),
    ] },
    Shard { name: "company/reviews-2", tier: Due, minutes: 8, crates: COMPANY,
        about: "the other rounds of everyday actions after init --apply, with pull requests on Gitea; prints a score", steps: &[
        Program("ip", "iproute2"), FLUX, GITEA, Tests("e2e", "suite_company::with_pull_requests", LAST_ROUNDS),
    ] },
    Shard { name: "company/commands", tier: Due, minutes: 12, crates: COMPANY,
        about: "special characters in every place, `pull` and `undo`", steps: &[
        Program("ip", "iproute2"), FLUX, ARGO_CD,
        Tests("e2e", "suite_company::texts::", &[("TEXTS_SEED", Seed(1))]),
        Tests("e2e", "suite_company::pull::", &[]), Tests("e2e", "suite_company::undo::", &[]),
    ] },
    Shard { name: "company/chains", tier: Due, minutes: 5, crates: COMPANY,
        about: "what Flux and Argo CD deploy, against the product's own render", steps: &[
        Program("ip", "iproute2"), FLUX, ARGO_CD, Tests("e2e", "suite_company::chains::", &[]),
    ] },
    Shard { name: "flux/applications", tier: Due, minutes: 12, crates: APPLIERS,
        about: "the examples, the guides and one target for many applications, beside Flux", steps: &[
        Program("ip", "iproute2"), FLUX,
        Tests("e2e", "examples::flux_deploys_staging", &[]), Tests("e2e", "applications::flux::", &[]),
        Tests("e2e", "applications::recorded::edits_", &[]), Tests("e2e", "applications::rollback::", &[]),
        Tests("e2e", "applications::helm_by_hand::", &[]), Tests("e2e", "applications::layouts::flux::", &[]),
        Tests("e2e", "guides::after_init::every_guide_", &[]), Tests("demo", "the_recording_", &[]),
    ] },
    Shard { name: "flux/renders", tier: Due, minutes: 10, crates: APPLIERS,
        about: "our renders and the readers of a file, against Flux", steps: &[
        Program("ip", "iproute2"), FLUX,
        Tests("e2e", "deployed::flux", &[]), Tests("e2e", "deployed::expansion::flux", &[]),
        Tests("e2e", "readers::flux_edits_stay_", &[]), Tests("e2e", "readers::flux_edits_reach_", &[]),
    ] },
    Shard { name: "flux/folders", tier: Due, minutes: 10, crates: APPLIERS,
        about: "shared folders, with and without a claim, against Flux's controllers", steps: &[
        Program("ip", "iproute2"), FLUX, Scenarios(&["suite_flux::"], APPLIER),
    ] },
    Shard { name: "argocd/applications", tier: Due, minutes: 12, crates: APPLIERS,
        about: "the examples, the guide and one target for many applications, beside Argo CD", steps: &[
        Program("ip", "iproute2"), ARGO_CD,
        Tests("e2e", "examples::argocd", &[]), Tests("e2e", "guides::after_init::the_guide_works_beside_argocd", &[]),
        Tests("e2e", "applications::argocd::one_command_covers_an_app", &[]), Tests("e2e", "applications::argocd::one_command_covers_what", &[]),
        Tests("e2e", "applications::argocd::a_chart_in_another_repository", &[]), Tests("e2e", "applications::layouts::argocd::", &[]),
    ] },
    Shard { name: "argocd/renders", tier: Due, minutes: 10, crates: APPLIERS,
        about: "our renders and the readers of a file, against Argo CD", steps: &[
        Program("ip", "iproute2"), ARGO_CD,
        Tests("e2e", "deployed::argocd", &[]), Tests("e2e", "deployed::expansion::argocd", &[]),
        Tests("e2e", "readers::argocd_edits_stay_", &[]), Tests("e2e", "readers::argocd_edits_reach_", &[]),
        Tests("e2e", "deployed::schemas::every_field_of_argocd", &[]),
    ] },
    Shard { name: "argocd/folders", tier: Due, minutes: 10, crates: APPLIERS,
        about: "shared folders, with and without a claim, against Argo CD's controller", steps: &[
        Program("ip", "iproute2"), ARGO_CD, Scenarios(&["suite_argocd::"], APPLIER),
    ] },
    Shard { name: "keep-live/pushes", tier: Due, minutes: 15, crates: &["deployed", "applier-api", "applier"],
        about: "fixes beside releases, rollbacks, an outage and a dead operator, with Flux and Argo CD", steps: &[
        Program("ip", "iproute2"), FLUX, ARGO_CD,
        Tests("e2e", "keep_live::pushes_beside_flux", &[]), Tests("e2e", "keep_live::pushes_beside_argocd", &[]),
    ] },
    Shard { name: "keep-live/rows", tier: Due, minutes: 5, crates: &["status-store", "applier"],
        about: "the rows of fixes whose commits were reverted, with Flux and Argo CD", steps: &[
        Program("ip", "iproute2"), FLUX, ARGO_CD, Tests("e2e", "keep_live::rows_beside_", &[]),
    ] },
    Shard { name: "keep-live/reviews", tier: Due, minutes: 10, crates: &["deployed", "applier-api", "applier"],
        about: "fixes that wait for a review, with Flux and Argo CD", steps: &[
        Program("ip", "iproute2"), FLUX, ARGO_CD, GITEA,
        Tests("e2e", "keep_live::reviews::reviews_beside_flux", &[]), Tests("e2e", "keep_live::reviews::reviews_beside_argocd", &[]),
    ] },
    Shard { name: "team", tier: Due, minutes: 11, crates: &["deployed", "applier-api", "applier", "writer-state", "writer", "status-store", "source", "client"],
        about: "random actions of people and controllers, and faults, beside Flux and Argo CD", steps: &[
        Program("ip", "iproute2"), FLUX, ARGO_CD,
        Tests("e2e", "suite_team::beside_flux", TEAM), Tests("e2e", "suite_team::beside_argocd", TEAM),
        GITEA, Tests("e2e", "suite_team::with_a_protected_branch", TEAM),
    ] },
    Shard { name: "node/events", tier: Due, minutes: 15, crates: PACKAGING,
        about: "restarts and upgrades of real Pods during edits", steps: &[
        Call(install_node), Call(image::build_for_tests), Tests("e2e", "suite_node::the_manual_", &[]),
    ] },
    Shard { name: "node/features", tier: Due, minutes: 10, crates: PACKAGING,
        about: "authors, applications and Helm values, in real Pods", steps: &[
        Call(install_node), Call(image::build_for_tests), Tests("e2e", "suite_node::authors::", &[]),
        Tests("e2e", "suite_node::applications::", &[]), Tests("e2e", "suite_node::charts::", &[]),
    ] },
    Shard { name: "node/tasks", tier: Due, minutes: 15, crates: PACKAGING,
        about: "the README and the task guides, in real Pods", steps: &[
        Call(install_node), Call(image::build_for_tests), Tests("e2e", "suite_node::tasks::", &[]),
    ] },
    Shard { name: "gitea", tier: Due, minutes: 3, crates: GIT_HOSTS,
        about: "Gitea as the Git host", steps: &[
        GITEA, Tests("testkit", "gitea::", &[]), Tests("e2e", "gitea::", &[]),
    ] },
    Shard { name: "pull-requests", tier: Due, minutes: 10, crates: GIT_HOSTS,
        about: "pull requests on Gitea and on stubs of four hosted services", steps: &[
        GITEA, FLUX, Tests("e2e", "suite_pull_requests::", &[]),
    ] },
    Shard { name: "wire", tier: Due, minutes: 5, crates: GIT_HOSTS,
        about: "corrupted requests and broken connections to the Git host", steps: &[
        Tests("e2e", "http_faults::", &[("HTTP_FAULTS", Sizes(20, 40)), ("HTTP_FAULTS_SEED", Seed(1))]),
        Tests("e2e", "hosts::broken_connections", &[("HOSTS_ROUNDS", Sizes(4, 10)), ("HOSTS_SEED", Seed(1))]),
        Tests("e2e", "ssh::each_edit", &[("SSH_SEED", Seed(1))]),
        Tests("repository", "ssh_faults::a_broken_connection", &[("SSH_WIRE_SEED", Seed(1))]),
    ] },
    Shard { name: "sops", tier: Due, minutes: 3, crates: &["sops"],
        about: "the commands with PGP, SSH, Vault, AWS KMS and key groups", steps: &[
        Program("ip", "iproute2"), Tests("e2e", "suite_sops::", &[]),
    ] },
    Shard { name: "helm", tier: Due, minutes: 4, crates: &["helm", "helm-runner", "helm-service"],
        about: "edits that become Helm values, with Helm 3 and Helm 4", steps: &[
        Tests("e2e", "helm::", &[("HELM_MAJOR", Fixed(3)), ("HELM_CASES", Sizes(20, 100)), ("HELM_SEED", Seed(1))]),
        UnitTestsOf("helm-runner", "download_tests::", &[("HELM_MAJOR", Fixed(3))]),
        Tests("e2e", "chart::cluster::", &[("HELM_MAJOR", Fixed(3))]),
        Tests("e2e", "chart::admission::", &[("HELM_MAJOR", Fixed(3))]),
        Scenarios(&["helm::limits::", "helm::planted::", "helm::property::", "helm::operator::edits_become_values"], &[
            ("PLANTED_ROUNDS", Sizes(2, 4)),
            ("HELM_MAJOR", Fixed(4)), ("HELM_RELEASES", Sizes(20, 100)), ("HELM_CASES", Sizes(20, 100)), ("HELM_SEED", Seed(1)),
        ]),
    ] },
    Shard { name: "replicas", tier: Due, minutes: 6, crates: PACKAGING,
        about: "ten failovers between two replicas, with and without the Redis journal", steps: &[
        Tests("e2e", "suite_replicas::", &[]),
    ] },
    Shard { name: "upgrade", tier: Due, minutes: 2, crates: &["crds", "charts"],
        about: "a Helm upgrade from the first release", steps: &[
        Tests("e2e", "suite_upgrade::", &[]),
    ] },
    Shard { name: "rolling-update", tier: Due, minutes: 15, crates: &["operator", "supervisor", "charts", "writer-state", "writer", "status-store"],
        about: "upgrades from an earlier commit: a rolling one, and others with unpushed edits, pauses and pull requests", steps: &[
        FLUX, GITEA, Call(build_previous_operator), Tests("e2e", "suite_rolling_update::", &[("HELM_MAJOR", Fixed(3))]),
    ] },
    Shard { name: "upgrade-of-edits", tier: Due, minutes: 12, crates: &["operator", "supervisor", "applier", "writer-state", "writer", "status-store"],
        about: "a rolling update from the last build without a ledger, with refused, lost, waiting and protected edits", steps: &[
        Call(build_operator_before_the_ledger), Tests("e2e", "suite_upgrade_of_edits::", &[]),
    ] },
    Shard { name: "admission", tier: Due, minutes: 3, crates: AUTHORS,
        about: "authors from the admission webhook: under load, with lost reviews, controllers and audit", steps: &[
        Tests("e2e", "suite_admission::", &[("ADMISSION_SEED", Seed(1))]),
    ] },
    Shard { name: "attribution", tier: Due, minutes: 3, crates: AUTHORS,
        about: "authors of 1,000 concurrent edits, and the audit endpoint under overload", steps: &[
        Tests("e2e", "suite_attribution::", &[]),
    ] },
    Shard { name: "kills", tier: Due, minutes: 5, crates: STORED_STATE,
        about: "four series of kill -9 of the operator", steps: &[
        Tests("e2e", "kills::", &[("SEED", Seed(1))]), Tests("e2e", "kills::", &[("SEED", Seed(2))]),
        Tests("e2e", "kills::", &[("SEED", Seed(3))]), Tests("e2e", "kills::", &[("SEED", Seed(4))]),
    ] },
    Shard { name: "journal", tier: Due, minutes: 2, crates: STORED_STATE,
        about: "kills of a branch writer, and its fsync calls under strace", steps: &[
        Program("strace", "strace"),
        Tests("writer", "writer::kills::", &[("JOURNAL_KILLS", Sizes(50, 200)), ("JOURNAL_SEED", Seed(1))]),
        Tests("writer", "writer::trace::", &[]),
    ] },
    Shard { name: "contention", tier: Due, minutes: 2, crates: &[],
        about: "two other writers push every second", steps: &[
        Tests("e2e", "contention::", &[("CONTENTION_SECONDS", Sizes(40, 120))]),
    ] },
    Shard { name: "branches", tier: Due, minutes: 2, crates: &[],
        about: "writes to fifty branches", steps: &[
        Tests("e2e", "many_branches::", &[("MANY_BRANCHES_SECONDS", Sizes(30, 60))]),
    ] },
    Shard { name: "sources", tier: Due, minutes: 4, crates: &["source", "client"],
        about: "a remote source cluster that fails and returns, and types that vanish", steps: &[
        Tests("e2e", "suite_sources::", &[]),
    ] },
    Shard { name: "soak", tier: Due, minutes: 4, crates: &[],
        about: "minutes of steady use without growth", steps: &[
        Tests("e2e", "soak::", &[("SOAK_SECONDS", Sizes(180, 600)), ("SOAK_SEED", Seed(1))]),
    ] },
    Shard { name: "differential", tier: Due, minutes: 5, crates: PLANNING,
        about: "every generated case through both the branch writer and `plan`", steps: &[
        Tests("operator", "parity::", &[("PARITY_STEP", Fixed(1)), ("PLANNER_CASES", Sizes(40, 200))]),
    ] },
    Shard { name: "properties", tier: Due, minutes: 10, crates: &["yaml", "sops"],
        about: "more cases of each property test", steps: &[
        Properties(MANY_CASES),
        Tests("crds", "decode::", MANY_CASES),
        Tests("manifests", "plan_properties::", MANY_CASES),
        Tests("manifests", "yaml_properties::", MANY_CASES),
        Tests("writer", "cycle::", &[("PROPTEST_CASES", Sizes(200, 1000)), PROPTEST_SEED]),
        Tests("writer", "applies::", &[("PROPTEST_CASES", Sizes(1000, 4000)), PROPTEST_SEED]),
    ] },
    Shard { name: "planner/plain", tier: Due, minutes: 5, crates: PLANNING,
        about: "more generated plain folders for each rule of the planner", steps: &[
        Tests("differential", "plain_folders::", PLANNER),
    ] },
    Shard { name: "planner/kustomize", tier: Due, minutes: 8, crates: PLANNING,
        about: "the same for kustomize folders", steps: &[
        Tests("differential", "kustomize_folders::", PLANNER),
    ] },
    Shard { name: "planner/overrides", tier: Due, minutes: 6, crates: PLANNING,
        about: "more histories for the judge of overrides", steps: &[
        Tests("differential", "overrides::", &[
            ("OVERRIDES_CASES", Sizes(500, 2000)), ("OVERRIDES_REAL_CASES", Sizes(45, 180)), ("OVERRIDES_SEED", Seed(1000)),
        ]),
    ] },
    Shard { name: "kustomize", tier: Due, minutes: 10, crates: PLANNING,
        about: "more generated folders against kustomize's library", steps: &[
        Tests("differential", "kustomize::", KUSTOMIZE),
        Tests("differential", "kustomize_undo::", KUSTOMIZE),
        Tests("differential", "kustomize_releases::", KUSTOMIZE),
        Tests("differential", "kustomize_base_changes::", KUSTOMIZE),
        Tests("differential", "reuse::", KUSTOMIZE),
    ] },
    Shard { name: "limits", tier: Due, minutes: 2, crates: &[],
        about: "files and folders at their size limits", steps: &[
        Tests("operator", "above_the_read_limit", &[]), Tests("manifests", "a_folder_that_is_too_large", &[]),
    ] },
    Shard { name: "corpus", tier: Due, minutes: 5, crates: &["yaml"],
        about: "edits of every YAML file in the pinned Go modules", steps: &[
        Tests("differential", "corpus::", &[]),
    ] },
    Shard { name: "fuzz", tier: Due, minutes: 5, crates: &["yaml"],
        about: "random input for each fuzz target", steps: &[
        Tests("differential", "fuzz::", &[("FUZZ_SECONDS", Sizes(60, 600)), ("FUZZ_SEED", Seed(1))]),
        Tests("differential", "commit_templates::", &[("TEMPLATE_CASES", Sizes(5000, 20_000)), ("TEMPLATE_SEED", Seed(1))]),
    ] },
    Shard { name: "recorded", tier: Due, minutes: 2, crates: &["codegen"],
        about: "the recorded kinds and defaults against the pinned API server, which it compiles", steps: &[
        UnitTestsOf("codegen", "match_the_pinned_api_server", &[]),
    ] },
    Shard { name: "licences", tier: Due, minutes: 1, crates: &["Cargo.lock"],
        about: "licences, banned crates and sources, with cargo-deny", steps: &[
        Call(check_licences),
    ] },
];

/// The measurements of `cargo xtask bench --suite`.
#[rustfmt::skip]
pub(super) static BENCHMARKS: &[Measurement] = &[
    Measurement { name: "flux", about: "how long Flux leaves an edit reverted, and how much a claim delays an apply", steps: &[
        FLUX, Benchmark("suite_flux::alone::benchmark_"), Benchmark("suite_flux::unclaimed::benchmark_"),
    ] },
    Measurement { name: "argocd", about: "the same for Argo CD", steps: &[
        Program("ip", "iproute2"), ARGO_CD,
        Benchmark("suite_argocd::alone::benchmark_"), Benchmark("suite_argocd::unclaimed::benchmark_"),
    ] },
    Measurement { name: "keep-live", about: "reverted fixes and the time of a release, with and without spec.keepLive", steps: &[
        Program("ip", "iproute2"), FLUX, ARGO_CD,
        Benchmark("keep_live::benchmark::benchmark_flux"), Benchmark("keep_live::benchmark::benchmark_argocd"),
    ] },
    Measurement { name: "applications", about: "one target for 10 and for 300 applications", steps: &[
        Benchmark("applications::recorded::benchmark_"),
    ] },
    Measurement { name: "edits", about: "the bytes written to Secrets and the CPU for an edit, among few and many records", steps: &[
        Benchmark("applications::edit_costs::benchmark_"),
    ] },
    Measurement { name: "renders", about: "the CPU and the runs of Helm for an edit of an overlay, a chart and a parent chart", steps: &[
        Program("ip", "iproute2"), ARGO_CD, Benchmark("render_costs::benchmark_"),
    ] },
    Measurement { name: "authors", about: "commits and CPU for ten authors who edit in turn", steps: &[
        Benchmark("author_windows::"),
    ] },
    Measurement { name: "capture", about: "the requests that busy controllers and restarts cause", steps: &[
        Benchmark("capture_costs::"),
    ] },
    Measurement { name: "pull-requests", about: "the API requests for one edit, and for 200 idle pull requests", steps: &[
        Benchmark("suite_pull_requests::benchmark_"),
    ] },
    Measurement { name: "views", about: "the time to list 5,000 previews, and delay and memory with 200 watchers", steps: &[
        Benchmark("suite_views::"),
    ] },
];

fn install_node() -> Result<()> {
    toolchain::node::install().map(drop)
}

/// Checks [`PREVIOUS_COMMIT`] out in `target/previous`, and builds its operator and plugin unless `PREVIOUS_OPERATOR` is set.
fn build_previous_operator() -> Result<()> {
    let clone = check_out(PREVIOUS_COMMIT, "previous")?;
    match std::env::var_os("PREVIOUS_OPERATOR") {
        Some(_) => Ok(()),
        None => build_in(&clone, &["gitops-reverser", "kubectl-reverser"]),
    }
}

fn build_operator_before_the_ledger() -> Result<()> {
    let clone = check_out(COMMIT_BEFORE_THE_LEDGER, "before-the-ledger")?;
    build_in(&clone, &["gitops-reverser"])
}

/// Returns a clone at a commit, in a folder below `target`.
fn check_out(commit: &str, folder: &str) -> Result<std::path::PathBuf> {
    let clone = root().join("target").join(folder);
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
            .args(["checkout", "--quiet", commit])
            .current_dir(&clone),
    )?;
    Ok(clone)
}

fn build_in(clone: &std::path::Path, packages: &[&str]) -> Result<()> {
    let packages = packages.iter().map(|name| format!("--package={name}"));
    let mut build = cargo();
    build.args(["build", "--target-dir=target"]).args(packages);
    succeeds(build.current_dir(clone))
}

/// Checks licences, banned crates and sources. Advisories need the internet and are not checked.
fn check_licences() -> Result<()> {
    let mut deny = Command::new(RustProgram::CARGO_DENY.ensure()?);
    deny.args(["check", "bans", "licenses", "sources"]);
    succeeds(deny.current_dir(root()))
}

#[test]
fn no_shard_is_meant_to_take_more_than_15_minutes() {
    for shard in ALL {
        assert!(shard.minutes <= 15, "split {}", shard.name);
    }
}
