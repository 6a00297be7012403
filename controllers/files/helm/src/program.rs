//! What planning asks of Helm.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::task::Waker;

use manifests::text_check::passwords::possible_secrets;
use model::{ApplierOwner, CommitId, FileTree, FolderPath, IssueKind};
use serde_json::Value;

use crate::Values;
use crate::carrier::{Deployed, FailedUpgrade, Release};
use crate::search::{Found, Request, search};

const UNSHOWN: &str = ", which is not shown because it may quote a secret value";
/// In characters. A status has room for few such messages.
const MAX_ERROR_LENGTH: usize = 400;
/// How many of its first characters count as a quote of a secret.
const QUOTED_LENGTH: usize = 6;

/// Runs Helm. Every method may block.
pub trait Program {
    /// Gets the chart of a release, with its dependencies.
    ///
    /// # Errors
    /// Fails if the chart cannot be had, or exceeds a limit.
    fn load(
        &mut self,
        release: &ReleaseName,
        source: &ChartSource,
        tree: FileTree<'_>,
    ) -> Result<Arc<Chart>, Failure>;

    /// Like [`load`](Self::load), for a chart in Git whose files are exactly those of the tree, which may have edits.
    ///
    /// # Errors
    /// Fails if the chart cannot be had, or exceeds a limit.
    fn load_from(
        &mut self,
        release: &ReleaseName,
        source: &ChartSource,
        tree: FileTree<'_>,
    ) -> Result<Arc<Chart>, Failure> {
        self.load(release, source, tree)
    }

    /// Returns the output of `helm template`, with hooks and without tests.
    ///
    /// # Errors
    /// Fails if Helm is missing, rejects the values or exceeds a limit.
    fn render(&mut self, chart: &Chart, request: &RenderRequest<'_>) -> Result<String, Failure>;

    /// Finds the values for some edits. `is_in_the_way` says whether other edits wait for it.
    ///
    /// # Errors
    /// Fails like [`search`], or for a transient reason if it goes on in the background.
    fn search(
        &mut self,
        request: &Request,
        _is_in_the_way: &dyn Fn() -> bool,
    ) -> Result<Found, Failure> {
        search(&mut |render| self.render(&request.chart, render), request)
    }

    /// Returns why a release should wait, if the plan has kept other edits waiting for too long.
    fn step_aside(&self) -> Option<Failure> {
        None
    }

    /// Takes what to wake when Helm can go on with an edit that it has made wait.
    fn set_waker(&mut self, _waker: Waker) {}

    /// Names the release that the next chart and its renders are for.
    fn select(&mut self, _release: &Release, _name: &ReleaseName) {}

    /// Reads what was deployed for a release.
    ///
    /// # Errors
    /// Fails only for a transient reason.
    fn installed(
        &mut self,
        _release: &Release,
        _name: &ReleaseName,
        _tree: FileTree<'_>,
        _past: &mut Past<'_>,
    ) -> Result<Installed, Failure> {
        Ok(Installed::default())
    }

    /// Returns the upgrade that Flux has rolled back, unless the release has succeeded since.
    ///
    /// # Errors
    /// Fails only for a transient reason.
    fn failed_upgrade(
        &mut self,
        _release: &Release,
        _name: &ReleaseName,
    ) -> Result<Option<FailedUpgrade>, Failure> {
        Ok(None)
    }

    /// Returns the newest revision, also an unfinished one, and those since an RFC 3339 time.
    ///
    /// # Errors
    /// Fails if they cannot be read.
    fn deployed_since(
        &mut self,
        _release: &Release,
        _name: &ReleaseName,
        _since: Option<&str>,
        _tree: FileTree<'_>,
        _past: &mut Past<'_>,
    ) -> Result<RecentRevisions, Failure> {
        Ok(RecentRevisions::default())
    }

    /// Reads the live Applications among these appliers, and the chart sources of the HelmReleases.
    ///
    /// # Errors
    /// Fails only for a transient reason.
    fn cluster_objects(&mut self, _owners: &BTreeSet<ApplierOwner>) -> Result<Vec<Value>, Failure> {
        Ok(Vec::new())
    }
}

/// Calls back with the files of a commit, if it can be read.
pub type Past<'a> = dyn FnMut(&CommitId, &mut dyn FnMut(FileTree<'_>)) + 'a;

/// What the cluster knows about a release.
#[derive(Clone, Default)]
pub struct Installed {
    /// Without it, the release is compared with its render.
    pub deployed: Option<Deployed>,
    pub values: DeployedValues,
    /// The parameters of a live Application, synced or not.
    pub parameters: Vec<crate::Parameter>,
}

/// The values that a release was deployed with. Not `Debug`, because they may hold passwords.
#[derive(Clone, Default)]
pub enum DeployedValues {
    /// Nothing records them, so they are those of its files, if each can be read.
    #[default]
    OfFiles,
    Known {
        current: Value,
        /// Those of the other revisions.
        others: Vec<Value>,
    },
    Unknown(Failure),
}

/// The latest revisions of a release. Not `Debug`, because manifests may hold passwords.
pub enum RecentRevisions {
    /// The release is uninstalled, or is being uninstalled.
    Uninstalled,
    /// The manifest of each revision. A release without Secrets has none.
    Manifests(Vec<String>),
}

impl Default for RecentRevisions {
    fn default() -> Self {
        Self::Manifests(Vec::new())
    }
}

impl Installed {
    /// Returns a release of which nothing can be read.
    pub fn unreadable(failure: Failure) -> Self {
        Self {
            deployed: Some(Deployed::Unreadable(failure.message.clone())),
            values: DeployedValues::Unknown(failure),
            parameters: Vec::new(),
        }
    }
}

impl DeployedValues {
    pub fn current(&self) -> Option<&Value> {
        match self {
            Self::Known { current, .. } => Some(current),
            Self::OfFiles | Self::Unknown(_) => None,
        }
    }
}

/// A release as its templates see it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ReleaseName {
    pub namespace: String,
    pub name: String,
}

/// Where a carrier says that its chart is.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum ChartSource {
    /// A directory of the repository.
    Git(FolderPath),
    /// The same without its own `values.yaml`, which the lowest layer replaces.
    GitTemplates(FolderPath),
    /// A chart repository or an OCI registry.
    Remote {
        repository: String,
        name: String,
        version: Option<String>,
    },
    OtherRepository(crate::GitChart),
    /// Only the user can name it, for this reason.
    Unknown(String),
}

/// A chart that is ready to render.
#[derive(Debug, Clone, Default)]
pub struct Chart {
    /// Identifies its content.
    pub digest: String,
    pub name: String,
    pub version: String,
    pub templates: Vec<Template>,
    /// The text of its `values.yaml` and `Chart.yaml`, and those of its subcharts.
    pub defaults: String,
    /// What the user should know, such as that a schema is skipped.
    pub notes: Vec<String>,
}

/// A template of a chart or a subchart.
#[derive(Debug, Clone)]
pub struct Template {
    /// The keys below which its subchart's values are.
    pub keys: Vec<String>,
    /// Its file in that subchart.
    pub path: String,
    pub text: String,
}

/// What a render leaves out.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub struct RenderOptions {
    pub skips_crds: bool,
    pub skips_schema: bool,
}

/// One run of Helm.
pub struct RenderRequest<'a> {
    pub release: &'a ReleaseName,
    pub values: &'a Values,
    pub options: RenderOptions,
    /// Adds a document whose only key is `effectiveValues`, with `.Values` as JSON. Such a render is never cached.
    pub prints_values: bool,
    /// Whether the chart and all values but the hidden ones are those of a commit, without any text of an edit.
    pub is_as_in_git: bool,
}

impl RenderRequest<'_> {
    /// Takes Helm's error out of a failure, and adds it to the message unless it may quote a secret.
    pub fn explain(&self, chart: &Chart, failure: &mut Failure) {
        let Some(error) = failure.output.as_mut().map(std::mem::take) else {
            return;
        };
        if !self.is_as_in_git || error.is_empty() {
            return;
        }
        // A template can encode a value, so no search of the error would find it.
        let has_secret =
            !self.values.hidden.is_null() || !possible_secrets(&self.values.all()).is_empty();
        // Most charts have a placeholder among their defaults. Helm may cut it short, or escape its end.
        let defaults = yaml::values(&chart.defaults).unwrap_or_default();
        let mut placeholders = defaults.iter().flat_map(possible_secrets);
        if has_secret || placeholders.any(|it| error.contains(&format!("{it:.QUOTED_LENGTH$}"))) {
            return failure.message.push_str(UNSHOWN);
        }
        let lines = error.lines().map(str::trim);
        let lines = lines.filter(|it| !it.is_empty() && !it.starts_with("Use --debug"));
        let mut error = Vec::from_iter(lines).join(" ");
        error.retain(|letter| !letter.is_control());
        let error = error.trim_start_matches("Error: ");
        failure.message = format!("{}: {error:.MAX_ERROR_LENGTH$}", failure.message);
    }
}

/// Why there is no chart or no render.
#[derive(Clone)]
pub struct Failure {
    pub issue: IssueKind,
    /// Safe to show.
    pub message: String,
    pub remedy: String,
    /// Helm's own error, which may repeat a password. Only the commands print it.
    pub output: Option<String>,
    /// Whether a later attempt may succeed, so that the edit should wait.
    pub is_transient: bool,
}

impl Failure {
    /// Says why the values that were deployed cannot be read.
    pub fn unknown_values(reason: impl Into<String>, remedy: &str) -> Self {
        Self {
            issue: IssueKind::HelmValuesUnknown,
            message: reason.into(),
            remedy: remedy.to_owned(),
            output: None,
            is_transient: false,
        }
    }

    /// Says why some files give no objects.
    pub fn not_rendered(reason: String, remedy: &str) -> Self {
        Self {
            issue: IssueKind::HelmRenderFailed,
            ..Self::unknown_values(reason, remedy)
        }
    }

    pub fn not_stored() -> Self {
        Self::unknown_values(
            "the release has no Secret",
            "let Helm store the release in Secrets, or make the change in Git",
        )
    }
}

#[test]
fn helms_error_is_shown_only_if_it_cannot_quote_a_secret() {
    use serde_json::json;
    let explained = |error: &str, [layer, hidden]: [Value; 2], is_as_in_git| {
        let request = RenderRequest {
            release: &ReleaseName {
                namespace: "shop".to_owned(),
                name: "web".to_owned(),
            },
            values: &Values {
                layers: vec![layer],
                parameters: Vec::new(),
                hidden,
            },
            options: RenderOptions::default(),
            prints_values: false,
            is_as_in_git,
        };
        let mut failure = Failure {
            output: Some(error.to_owned()),
            ..Failure::not_rendered("it fails".to_owned(), "")
        };
        let chart = Chart {
            defaults: "adminPassword: battery-staple\n".to_owned(),
            ..Chart::default()
        };
        request.explain(&chart, &mut failure);
        assert_eq!(failure.output.as_deref(), Some(""));
        failure.message
    };

    let error =
        "Error: at web.yaml:3\n  a host is required\n\nUse --debug flag to render out invalid YAML";
    let unshown = format!("it fails{UNSHOWN}");
    let plain = || [json!({"replicas": 2}), Value::Null];
    assert_eq!(
        explained(error, plain(), true),
        "it fails: at web.yaml:3 a host is required"
    );
    assert_eq!(explained(error, plain(), false), "it fails");
    assert_eq!(
        explained("Error: 'batter…' is weak", plain(), true),
        unshown
    );
    for values in [
        [json!({}), json!({"host": "db"})],
        [json!({"password": "correct-horse"}), Value::Null],
    ] {
        assert_eq!(explained(error, values, true), unshown);
    }
}
