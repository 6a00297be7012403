//! Plans a new image tag for a workload of each application, as the operator would, and writes nothing.
//!
//! `edit` makes up that edit, `answers` runs Helm and reads the cluster for the planner, and `result` reads the plan.

mod answers;
mod edit;
mod result;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use applier_api::census::Census;
use applier_api::coverage::{Coverage, Rules};
use crds::GitTarget;
use deployed::{Index, OwnSources, Source};
use helm::carrier::Settings;
use manifests::{Folder, Intent, Mode, Policy};
use model::applications::Applications;
use model::{ApplierOwner, FolderPath, Scope, Sensitivity};
use planning::{Helm, Live, Planner};
use serde_json::Value;

use self::answers::{Charts, Objects};
use self::edit::NewTag;
use crate::Problem;
use crate::checkout::Checkout;
use crate::cluster::Cluster;
use crate::coverage::{Entry, Sample};
use crate::disk::{Disk, unread};
use crate::objects::Types;
use crate::progress::Progress;
use crate::pull::history::FirstParents;
use crate::pull::lists::Lists;

/// After this, the remaining applications are listed as not tried.
const TIME_LIMIT: Duration = Duration::from_mins(1);

/// What `init` has read already.
pub(super) struct DryRun {
    pub(super) checkout: Checkout,
    pub(super) disk: Disk,
    pub(super) census: Census,
    pub(super) index: Index,
    pub(super) sources: Arc<OwnSources>,
    /// The live Applications that read the repository.
    pub(super) applications: Vec<Value>,
    pub(super) held: Vec<(FolderPath, String)>,
    /// What a new target would cover.
    pub(super) entries: Vec<Entry>,
}

impl DryRun {
    /// Gives the covered applications their samples.
    pub(super) fn add_to(
        &self,
        mut entries: Vec<Entry>,
        cluster: &Cluster,
        target: &GitTarget,
    ) -> Vec<Entry> {
        let mut samples = self.run(cluster, target);
        for entry in entries.iter_mut().filter(|it| it.has_target) {
            entry.samples = match &mut samples {
                Ok(samples) => samples.remove(&entry.name).unwrap_or_default(),
                Err(Problem::Input(lines)) => vec![Sample::NotTried(lines.join("; "))],
                Err(Problem::Failure(error)) => vec![Sample::NotTried(format!("{error:#}"))],
            };
        }
        entries
    }

    /// Returns the samples of each application: one for its own workloads, and one for each of its HelmReleases.
    fn run(
        &self,
        cluster: &Cluster,
        target: &GitTarget,
    ) -> Result<BTreeMap<String, Vec<Sample>>, Problem> {
        let progress = Progress::start("trying an edit of each application".to_owned());
        let (started, tree) = (Instant::now(), self.disk.tree());
        let mut charts = Charts::new(cluster, &self.applications)?;
        let (coverage, policy) = self.policy(cluster, target, &mut charts)?;

        let lists = Lists::new(cluster, &progress);
        let edits = edits(cluster, &lists, &policy)?;
        let covered = coverage
            .covered()
            .flat_map(|row| row.marks().map(move |mark| (row, mark)));
        let wanted =
            Vec::from_iter(covered.filter_map(|(row, mark)| Some((row, edits.get(mark)?))));

        let commits = FirstParents::new(&self.checkout, &|_| false);
        let live = Live::new(&commits);
        let settings = policy.capture.helm.as_ref().map(|values| Settings {
            index: self.index.clone(),
            sources: Arc::clone(&self.sources),
            ..Settings::from(values)
        });
        let mut folder = Folder::new(policy.folder.clone());

        let mut samples = BTreeMap::<_, Vec<_>>::new();
        for (position, (row, new_tag)) in wanted.iter().enumerate() {
            progress.set(format!(
                "trying an edit of {} ({} of {})",
                row.applier,
                position + 1,
                wanted.len()
            ));
            let samples = samples.entry(row.applier.to_string()).or_default();
            if started.elapsed() > TIME_LIMIT {
                samples.push(Sample::NotTried(
                    "init tries edits for one minute at most".to_owned(),
                ));
                continue;
            }

            let Some(new_tag) = new_tag else {
                samples.push(Sample::NotTried(
                    "its workloads are excluded, or have no container or no field managers"
                        .to_owned(),
                ));
                continue;
            };

            let planner = Planner {
                mode: |folder| folder.accept().map_or(Mode::Apply, |_| Mode::Explain),
                cluster: Some(&mut Objects {
                    cluster,
                    lists: &lists,
                }),
                helm: settings.as_ref().map(|settings| Helm {
                    program: &mut charts,
                    settings,
                    commits: None,
                }),
                live: Some(&live),
                ..Planner::new(&mut folder, tree)
            };
            samples.push(
                match planner.plan(&[Intent::Upsert(Arc::clone(&new_tag.edit))], &policy) {
                    Ok(plan) => result::of(&plan, new_tag, tree).map_err(unread)?,
                    Err(planning::Error::Unanswered(reason)) => Sample::NotTried(reason),
                    Err(planning::Error::Read(error)) => return Err(unread(error).into()),
                },
            );
        }
        Ok(samples)
    }

    fn policy(
        &self,
        cluster: &Cluster,
        target: &GitTarget,
        charts: &mut Charts<'_>,
    ) -> Result<(Coverage, Policy), Problem> {
        let appliers = target.spec.appliers.clone().unwrap_or_default();
        let types = Types::discovered(
            cluster.discovery.catalog.view().types,
            Sensitivity::default(),
        )?;
        let mut policy = Policy::new(self.checkout.folder.clone(), cluster.catalog());
        crate::plan_inputs::apply_target(&mut policy, target, &types)?;

        let sources = &*self.sources;
        let rules = Rules {
            roots: &appliers.roots,
            cluster: &cluster.names,
            folder: &policy.folder,
            held: &self.held,
            edits_helm_values: policy.edits_helm_values,
            edits_shared_files: policy.kustomize.edit_shared_files,
            shared_with: appliers.shared_with.as_deref().unwrap_or_default(),
            layout: &target_config::layout(&appliers),
            takes_all_routes: appliers.routes == Some(crds::git_target::Routes::All),
            sources,
            is_own_source: &|source: &Source| {
                sources.contains(source) && sources.followed.contains(&source.branch)
            },
            files_at: &|_| None,
        };
        let mut parents = helm::ParentCharts(charts);
        let helm = policy.edits_helm_values.then_some(&mut parents as _);
        let coverage = Coverage::decide(&self.census, &rules, self.disk.tree(), &self.index, helm)
            .map_err(unread)?;

        let applications = Applications {
            held: self.held.iter().map(|(folder, _)| folder.clone()).collect(),
            ..coverage.applications()
        };
        policy.sharing = Some(coverage.sharing(&self.census, applications));
        policy.index = self.index.clone();
        policy.sources = Arc::clone(&self.sources);
        Ok((coverage, policy))
    }
}

/// Returns an edit of the first workload with each mark.
fn edits(
    cluster: &Cluster,
    lists: &Lists<'_>,
    policy: &Policy,
) -> Result<BTreeMap<ApplierOwner, Option<NewTag>>, Problem> {
    let types = cluster.discovery.catalog.view().types;
    let served = edit::WORKLOADS.iter().filter_map(|(group, kind)| {
        types
            .iter()
            .find(|it| *it.type_id.group == **group && it.kind == *kind)
    });

    let mut edits = BTreeMap::new();
    for list in lists.get(served.map(|it| (it, Scope::AllNamespaces))) {
        let list =
            list.map_err(|error| anyhow::anyhow!("the workloads cannot be listed: {error}"))?;
        for (mark, workload) in list.values().filter_map(|it| Some((it.applier()?, it))) {
            let edit: &mut Option<_> = edits.entry(mark.clone()).or_default();
            *edit = edit
                .take()
                .or_else(|| NewTag::of(workload.object(), &policy.capture));
        }
    }
    Ok(edits)
}
