//! Command-line arguments.

use std::path::PathBuf;

use clap::{Args, ValueEnum};

use super::charts::HelmFlags;
use super::cluster::ClusterFlags;

/// The exit codes in `analyze --help`.
const ANALYZE_CODES: &str = "Exit codes:
  0  the folder is accepted
  1  failed
  2  invalid input
  3  the folder is refused";

/// The exit codes in `plan --help`.
const PLAN_CODES: &str = "Exit codes:
  0  everything is planned, also when nothing changes
  1  failed
  2  invalid input; nothing was planned
  3  something is refused; the rest is planned, and written with --write";

/// The end of `diff --help`.
const DIFF_HELP: &str = "Examples:
  # Compare everything that this cluster deploys from the current directory
  kubectl reverser diff

  # Compare two applications, or one object
  kubectl reverser diff apps/web apps/worker
  kubectl reverser diff deploy/web -n shop

  # Fail a pipeline unless every document is compared and equal
  kubectl reverser diff --strict --helm

Exit codes:
  0  no differences
  1  differences
  2  invalid input or kubeconfig
  3  the folder is refused
  4  failed
  5  a type or a build was not read, no build is deployed, or --strict found a skipped document; the rest is compared";

/// The end of `pull --help`.
const PULL_HELP: &str = "Examples:
  # Write every edit into the files below the current directory
  kubectl reverser pull

  # Write the edits of one object
  kubectl reverser pull deploy/web -n shop

  # Also add and remove the documents of one application
  kubectl reverser pull apps/web --new --prune

  # Export a namespace into a new folder
  kubectl reverser pull exports/shop -n shop

Exit codes:
  0  everything is written, also when nothing changes
  2  invalid input or kubeconfig
  3  something is refused, or a file has uncommitted changes
  4  failed
  5  a type or a build was not read, no build is deployed, or --strict found a skipped document; the rest is written";

/// Arguments of `diff`.
#[derive(Debug, Clone, Args)]
#[command(after_help = DIFF_HELP)]
pub struct Diff {
    #[command(flatten)]
    pub(crate) comparison: ComparisonFlags,
}

/// Arguments of `pull`.
#[derive(Debug, Clone, Args)]
#[command(after_help = PULL_HELP)]
pub struct Pull {
    #[command(flatten)]
    pub(crate) comparison: ComparisonFlags,
    /// Also change files that have uncommitted changes.
    #[arg(long)]
    pub(crate) force: bool,
}

/// The arguments that `diff` and `pull` share.
#[derive(Debug, Clone, Args)]
pub(crate) struct ComparisonFlags {
    /// Files, folders or directories above several builds, and objects to limit them to. An empty folder gets the whole
    /// namespace. Defaults to the current directory or, with an object, to the repository.
    #[arg(value_name = "PATH | TYPE/NAME", value_hint = clap::ValueHint::AnyPath)]
    pub(crate) operands: Vec<PathBuf>,
    #[command(flatten)]
    pub(crate) cluster: ClusterFlags,
    /// With an empty folder or --new: every namespace and the cluster-scoped objects, except what Kubernetes installs.
    #[arg(short = 'A', long, conflicts_with = "namespace")]
    pub(crate) all_namespaces: bool,
    /// Add objects that have no document: those of the folder's kinds or, with --namespace, of every kind.
    #[arg(long)]
    pub(crate) new: bool,
    /// Remove the documents of objects that the cluster lacks.
    #[arg(long, conflicts_with = "selector")]
    pub(crate) prune: bool,
    /// Exit with 5 if a document or a Helm release is not compared, or an object is not in the cluster.
    #[arg(long, conflicts_with = "selector")]
    pub(crate) strict: bool,
    /// Also take what Flux or Argo CD wrote, except where they are known to substitute values.
    #[arg(long)]
    pub(crate) ignore_appliers: bool,
    /// A GitTarget manifest whose settings apply, except for its path and prune mode.
    #[arg(long, value_name = "FILE")]
    pub(crate) target: Option<PathBuf>,
    /// A type whose objects must be encrypted, in addition to Secrets, as RESOURCE or GROUP/RESOURCE.
    #[arg(
        long,
        visible_alias = "additional-sensitive-resources",
        value_name = "TYPE"
    )]
    pub(crate) sensitive: Vec<String>,
    /// An age recipient (age1…) for new encrypted files that no .sops.yaml covers.
    #[arg(long, value_name = "KEY")]
    pub(crate) age_recipient: Vec<String>,
    /// Private keys for comparing encrypted files. Defaults to the age keys that sops uses.
    #[arg(long, value_name = "FILE")]
    pub(crate) age_identity: Vec<PathBuf>,
    /// The sops program, for PGP, KMS, Vault, SSH keys and key groups. Defaults to the one on PATH.
    #[arg(long, value_name = "PROGRAM")]
    pub(crate) sops: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) helm: HelmFlags,
    /// List every build and note, also if nothing differs.
    #[arg(short, long)]
    pub(crate) verbose: bool,
    /// Output format.
    #[arg(short, long, value_enum, default_value_t = ComparisonOutput::Text)]
    pub(crate) output: ComparisonOutput,
}

/// Output formats of `diff` and `pull`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum ComparisonOutput {
    /// The edits on standard output; everything else on standard error.
    Text,
    /// The complete report, machine-readable.
    Json,
}

/// Arguments of `analyze`.
#[derive(Debug, Clone, Args)]
#[command(after_help = ANALYZE_CODES)]
pub struct Analyze {
    /// The directory to check, usually a clone of a repository or a folder in it.
    #[arg(value_name = "DIR")]
    pub folder: PathBuf,
    /// CustomResourceDefinitions of custom kinds; - reads standard input.
    #[arg(long, value_name = "FILE")]
    pub crds: Vec<PathBuf>,
    /// A type whose objects must be encrypted, in addition to Secrets, as RESOURCE or GROUP/RESOURCE.
    #[arg(
        long,
        visible_alias = "additional-sensitive-resources",
        value_name = "TYPE"
    )]
    pub sensitive: Vec<String>,
    /// Output format.
    #[arg(short, long, value_enum, default_value_t = AnalyzeOutput::Text)]
    pub output: AnalyzeOutput,
}

/// Output formats of `analyze`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum AnalyzeOutput {
    /// Human-readable text.
    Text,
    /// Machine-readable report.
    Json,
    /// Machine-readable report.
    Yaml,
}

/// Arguments of `plan`.
#[derive(Debug, Clone, Args)]
#[command(after_help = PLAN_CODES)]
pub struct Plan {
    /// The root of the repository on disk.
    #[arg(long, value_name = "DIR", default_value = ".")]
    pub repository: PathBuf,
    /// The folder to write to, relative to the repository root; . is the root. Defaults to the path of --target.
    #[arg(long, value_name = "PATH")]
    pub path: Option<String>,
    /// Objects that exist, as kubectl prints them: YAML or JSON, several documents or a List; - reads standard input.
    #[arg(long, value_name = "FILE")]
    pub upsert: Vec<PathBuf>,
    /// Deleted objects, in their last known state.
    #[arg(long, value_name = "FILE")]
    pub remove: Vec<PathBuf>,
    /// All objects of a collection; documents of other objects are removed as the prune mode allows. Pairs up with
    /// --collection, in order.
    #[arg(long, value_name = "FILE")]
    pub snapshot: Vec<PathBuf>,
    /// The collection of a --snapshot.
    #[arg(long, value_name = "RESOURCE[.GROUP][@NAMESPACE]")]
    pub collection: Vec<String>,
    /// A GitTarget manifest whose settings apply instead of the defaults.
    #[arg(long, value_name = "FILE")]
    pub target: Option<PathBuf>,
    /// CustomResourceDefinitions of custom kinds.
    #[arg(long, value_name = "FILE")]
    pub crds: Vec<PathBuf>,
    /// A type whose objects must be encrypted, in addition to Secrets, as RESOURCE or GROUP/RESOURCE.
    #[arg(
        long,
        visible_alias = "additional-sensitive-resources",
        value_name = "TYPE"
    )]
    pub sensitive: Vec<String>,
    /// The applier that shares the folder. What it takes from elsewhere, and objects of other appliers, are not written.
    #[arg(long, value_name = "KIND/NAMESPACE/NAME")]
    pub applier: Option<String>,
    /// The applier substitutes ${…} tokens, as a Kustomization with postBuild does, so a new token is refused.
    #[arg(long, requires = "applier")]
    pub applier_substitutes: bool,
    /// Objects before a user's edit, with managedFields. The same objects under --upsert are planned as that edit.
    #[arg(long, value_name = "FILE", requires = "upsert")]
    pub before: Vec<PathBuf>,
    /// An age recipient (age1…) for new encrypted files; with it, sensitive objects are encrypted.
    #[arg(long, value_name = "KEY")]
    pub age_recipient: Vec<String>,
    /// Private keys that decrypt existing files, so that only changed values are re-encrypted; - reads standard input.
    #[arg(long, value_name = "FILE")]
    pub age_identity: Vec<PathBuf>,
    /// The sops program, for PGP, KMS, Vault, SSH keys and key groups. It may use the network; by default none is run.
    #[arg(long, value_name = "PROGRAM")]
    pub sops: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) helm: HelmFlags,
    /// With --helm: the Kubernetes version that charts see. Defaults to Helm's.
    #[arg(long, value_name = "VERSION")]
    pub kube_version: Option<String>,
    /// With --helm: further APIs that charts see, as GROUP/VERSION or GROUP/VERSION/KIND.
    #[arg(long, value_name = "API", value_delimiter = ',')]
    pub api_versions: Vec<String>,
    /// Change the files instead of only printing what would change.
    #[arg(long)]
    pub write: bool,
    /// Output format.
    #[arg(short, long, value_enum, default_value_t = PlanOutput::Diff)]
    pub output: PlanOutput,
}

/// Output formats of `plan`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum PlanOutput {
    /// The change as a diff on standard output; everything else on standard error.
    Diff,
    /// The complete report, machine-readable.
    Json,
}
