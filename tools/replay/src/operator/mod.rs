//! Calls the planner as the branch writer does, for a target that `init --apply` has just created.
//!
//! No cluster runs. `census` makes up the live appliers, `live` the edited objects, and `session` answers the planner's
//! questions, all from the rendered state. `chains` compares the product's renders with that state.

mod census;
mod chains;
mod live;
mod session;

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use anyhow::{Result, anyhow};
use applier_api::census::Census;
use applier_api::coverage::{ClusterNames, Coverage, OptIn, Rules};
use deployed::Index;
use helm::carrier::Settings;
use kustomize::PatchMode;
use kustomize::fidelity::divergences;
use manifests::{Decision, FileContent, Folder, FolderVerdict, Intent, Mode, Policy, TypeCatalog};
use model::applications::Applications;
use model::capture::HelmValues;
use model::live_appliers::RepositoryLayout;
use model::{Capture, CommitId, FolderPath, Refusal, RepoPath};
use planning::{Helm, Live, Plan, Planner};
use serde_json::Value;
use toolchain::{Tool, Tools};

pub(crate) use self::chains::Tally;
use self::session::{Charts, Objects};
use crate::cluster::{Applier, Cluster, Origin};
use crate::difference::Change;
use crate::object::{BUILT_IN, Id, Object, Role};
use crate::render::{Job, Recipe, Renderer};
use crate::tree::Tree;
use crate::verdict::Reason;

/// How the target differs from the one that `init` creates without flags.
#[derive(Clone, Copy, clap::Args)]
pub(crate) struct Options {
    /// Also replay edits of cluster-scoped kinds, as after init --cluster-scoped.
    #[arg(long)]
    cluster_scoped: bool,
    /// Also replay edits of Kustomizations, their sources, and Applications, as after init --appliers.
    #[arg(long)]
    appliers: bool,
    /// Plan as a target with spec.appliers.routes: Basic does.
    #[arg(long)]
    basic_routes: bool,
}

/// What the operator keeps from one commit to the next.
pub(crate) struct Operator<'a> {
    origin: &'a Origin,
    options: Options,
    layout: RepositoryLayout,
    index: Index,
    /// By root and destination.
    folders: BTreeMap<(String, Option<String>), Folder>,
    helm: helm_runner::Renderer,
}

/// The cluster of one target, with everything of a commit applied.
pub(crate) struct Site<'a> {
    pub(crate) renderer: &'a Renderer,
    pub(crate) name: &'a str,
    pub(crate) cluster: &'a Cluster,
    /// Set if the root is a hub.
    pub(crate) destination: Option<&'a str>,
    pub(crate) shared_with: &'a [String],
    pub(crate) commit: &'a CommitId,
    pub(crate) tree: &'a Rc<Tree>,
}

/// What the operator would commit and report.
pub(crate) struct Planned {
    pub(crate) tree: Rc<Tree>,
    pub(crate) files: Vec<RepoPath>,
    pub(crate) refusals: Vec<Reason>,
}

impl Options {
    /// Returns why the edits of an object are not watched.
    pub(crate) fn gap(self, id: &Id) -> Option<&'static str> {
        match Coverage::default().opt_in_for(&id.group, &id.kind, !id.namespace.is_empty())? {
            OptIn::Secrets => Some("Secrets"),
            OptIn::ClusterScoped => (!self.cluster_scoped).then_some("cluster-scoped kinds"),
            // The planner refuses all but its versions.
            OptIn::Appliers if id.role() == Some(Role::Application) => None,
            OptIn::Appliers => (!self.appliers).then_some("appliers"),
        }
    }
}

impl<'a> Operator<'a> {
    pub(crate) fn new(
        origin: &'a Origin,
        options: Options,
        layout: RepositoryLayout,
    ) -> Result<Self> {
        let helm = Tools::ensure(&[Tool::Helm])?.path(Tool::Helm)?.to_owned();
        Ok(Self {
            origin,
            options,
            layout,
            index: Index::default(),
            folders: BTreeMap::new(),
            helm: helm_runner::Renderer::confined(helm),
        })
    }

    /// Plans the changes of existing objects as the edits of one commit window.
    pub(crate) fn plan(&mut self, site: &Site<'_>, changes: &[&Change]) -> Result<Planned> {
        let census = census::read(site, self.origin);
        let coverage = self.coverage(site, &census)?;
        let policy = self.policy(site, &census, &coverage);

        let (mut intents, mut refusals) = (Vec::new(), Vec::new());
        for change in changes.iter().filter(|it| it.edit().is_some()) {
            let edit = match self.obstacle(site, &coverage, change) {
                Some(reason) => Err(reason),
                None => live::edit(site, &policy.capture, change),
            };
            match edit {
                Ok(edit) => intents.push(Intent::Upsert(Arc::new(edit))),
                Err(reason) => refusals.push(reason),
            }
        }

        let settings = settings_of(&policy);
        let mut charts = Charts::new(&mut self.helm, site, self.origin);
        let mut objects = Objects::new(site, &policy.capture, changes);
        let key = (site.name.to_owned(), site.destination.map(String::from));
        let folder = self
            .folders
            .entry(key)
            .or_insert_with(|| Folder::new(FolderPath::root()));
        let live = Live::new(site);
        let planner = Planner {
            mode: |folder| folder.accept().map_or(Mode::Apply, |_| Mode::Explain),
            cluster: Some(&mut objects),
            helm: Some(Helm {
                program: &mut charts,
                settings: &settings,
                commits: None,
            }),
            live: Some(&live),
            ..Planner::new(folder, site.tree.as_file_tree())
        };
        let plan = planner.plan(&intents, &policy);
        let plan = plan.map_err(|error| anyhow!("the planner fails: {error:?}"))?;
        refusals.splice(..0, refusals_of(&plan));
        refusals.dedup();

        let mut tree = Tree::clone(site.tree);
        for edit in &plan.outcome.edits {
            match &edit.content {
                FileContent::Plain(bytes) => tree.put(&edit.path, bytes.clone()),
                FileContent::Encrypted(text) => tree.put(&edit.path, text.as_bytes().to_vec()),
                FileContent::Removed => tree.remove(&edit.path),
            }
        }
        Ok(Planned {
            tree: Rc::new(tree),
            files: plan
                .outcome
                .edits
                .iter()
                .map(|it| it.path.clone())
                .collect(),
            refusals,
        })
    }

    fn coverage(&mut self, site: &Site<'_>, census: &Census) -> Result<Coverage> {
        let roots = site.cluster.roots.iter();
        let rules = Rules {
            roots: &Vec::from_iter(roots.map(|it| format!("{}/{}", it.namespace, it.name))),
            cluster: &ClusterNames {
                has_hub: site.destination.is_some(),
                names: Vec::from_iter(site.destination.map(String::from)),
            },
            folder: &FolderPath::root(),
            held: &[],
            edits_helm_values: true,
            edits_shared_files: false,
            takes_all_routes: !self.options.basic_routes,
            shared_with: site.shared_with,
            layout: &self.layout,
            sources: &self.origin.sources(),
            is_own_source: &{
                let origin = self.origin;
                move |source| origin.is(source)
            },
            files_at: &|_| None,
        };
        let mut charts = Charts::new(&mut self.helm, site, self.origin);
        let mut parents = helm::ParentCharts(&mut charts);
        let tree = site.tree.as_file_tree();
        Ok(Coverage::decide(
            census,
            &rules,
            tree,
            &self.index,
            Some(&mut parents),
        )?)
    }

    /// Keep this in step with what `init` writes, and with what the reconciler and the branch writer make of that.
    fn policy(&self, site: &Site<'_>, census: &Census, coverage: &Coverage) -> Policy {
        let applications = Applications {
            versions_only: coverage
                .with_versions()
                .filter(|_| !self.options.appliers)
                .collect(),
            ..coverage.applications()
        };
        let sharing = coverage.sharing(census, applications);
        let substitutes = sharing.substitutes;

        let mut catalog = TypeCatalog::from_iter(BUILT_IN.iter());
        for (_, object) in site.objects() {
            if catalog.find(&object.id.group, &object.id.kind).is_none() {
                catalog.insert(&object.served());
            }
        }
        let mut policy = Policy::new(FolderPath::root(), catalog);
        policy.sharing = Some(sharing);
        policy.capture = Arc::new(Capture {
            edits_only: true,
            withholds_passwords: true,
            edits_applications: true,
            helm: Some(helm_values()),
            ..Capture::default()
        });
        policy.edits_helm_values = true;
        policy.kustomize.patches = PatchMode::Author;
        policy.kustomize.cleans_overrides = true;
        policy.kustomize.keep_substitutions = substitutes || site.has_tokens();
        policy.index = self.index.clone();
        policy.sources = Arc::new(self.origin.sources());
        policy
    }

    /// Returns why an edit does not get to the planner.
    fn obstacle(&self, site: &Site<'_>, coverage: &Coverage, change: &Change) -> Option<Reason> {
        if let Some(kinds) = self.options.gap(&change.id) {
            return Some(Reason::new(format!("{kinds} are not watched"), &change.id));
        }
        // The objects of a HelmRelease are covered with its document.
        let applier = match change.applier.role() {
            Some(Role::HelmRelease) => site.cluster.appliers[&change.applier].parent.as_ref()?,
            _ => &change.applier,
        };
        let mut rows = coverage.rows.iter();
        let row = rows.find(|row| {
            row.applier.namespace == applier.namespace && row.applier.name == applier.name
        });
        let problem = row.filter(|row| !row.is_covered)?.problem.as_deref()?;
        let cause = problem.split(';').next().unwrap_or_default();
        Some(Reason::new(
            format!("not covered: {cause}"),
            format!("{applier}: {problem}"),
        ))
    }
}

impl<'a> Site<'a> {
    /// Returns what an applier has deployed. One that cannot be rendered has nothing.
    fn objects_of(&self, applier: &'a Applier) -> impl Iterator<Item = &'a Rc<Object>> + use<'a> {
        let renderer = self.renderer;
        let outputs = applier
            .jobs
            .iter()
            .flat_map(move |job| renderer.output(job));
        outputs.flat_map(BTreeMap::values)
    }

    /// Returns whether a document has a `${…}` token.
    fn has_tokens(&self) -> bool {
        let is_chart = |job: &Job| matches!(job.recipe, Recipe::Helm(_));
        let mut documents = self
            .objects()
            .filter(|(applier, _)| !applier.jobs.iter().any(is_chart));
        documents.any(|(_, object)| !divergences(&object.value, &Value::Null).is_empty())
    }

    /// Returns the objects of the cluster, each with its applier.
    fn objects(&self) -> impl Iterator<Item = (&'a Applier, &'a Rc<Object>)> {
        let appliers = self.cluster.appliers.values();
        let here = appliers.filter(|it| it.destination.as_deref() == self.destination);
        here.flat_map(|applier| self.objects_of(applier).map(move |it| (applier, it)))
    }
}

fn settings_of(policy: &Policy) -> Settings {
    Settings {
        index: policy.index.clone(),
        sources: Arc::clone(&policy.sources),
        ..Settings::from(&helm_values())
    }
}

fn helm_values() -> HelmValues {
    HelmValues {
        allows_side_effects_in_namespace: true,
        ..HelmValues::default()
    }
}

fn refusals_of(plan: &Plan<'_>) -> Vec<Reason> {
    let reason = |refusal: &Refusal| {
        let cause = refusal
            .issue
            .map_or(refusal.code.as_str(), |it| it.as_str());
        // One code has many causes, and each has its own advice. Words with a slash are names.
        let advice = refusal.remedy.split([';', ',']).next().unwrap_or_default();
        let words = advice
            .split(' ')
            .map(|it| if it.contains('/') { "…" } else { it });
        let cause = format!("{cause} ({})", Vec::from_iter(words).join(" "));
        Reason::new(cause, format!("{}; {}", refusal.message, refusal.remedy))
    };
    let outcome = &plan.outcome;
    let mut reasons = Vec::new();
    if let FolderVerdict::Refused(refusals) = &outcome.folder {
        reasons.extend(refusals.iter().map(reason));
    }
    reasons.extend(outcome.refusals().map(reason));
    reasons.extend(outcome.differences.omitted.values().map(reason));
    reasons.extend(
        plan.helm
            .iter()
            .flat_map(|it| &it.more_refusals)
            .map(reason),
    );
    for one in &outcome.decisions {
        if let Decision::LeftOut { why } = &one.decision {
            reasons.push(Reason::new("left out", format!("{}: {why}", one.id)));
        }
    }
    reasons
}
