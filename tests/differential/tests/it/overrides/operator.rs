//! Plans edits, cleanups and their reverts as the target of `init --apply` does, for the environment `production`.

use std::sync::Arc;

use anyhow::{Result, anyhow, bail};
use deployed::FluxSource;
use deployed::spec::flux::Kustomization;
use helm::carrier::Settings;
use helm::{Chart, ChartSource, Failure, Program, ReleaseName, RenderRequest};
use kustomize::PatchMode;
use manifests::folder::built_in_types;
use manifests::{Folder, Intent, Mode, Policy, TypeCatalog};
use model::applications::Applications;
use model::capture::FolderKind;
use model::live_appliers::LiveAppliers;
use model::overrides::Override;
use model::{
    ApplierBuild, Edit, FileTree, FolderPath, LiveObject, Sensitivity, ServedType, Sharing, TypeId,
};
use planning::overrides::{
    Cause, CleanupDiff, Contents, Found, Restoration, Site, Survey, clean_up,
};
use planning::{Helm, Planner};
use serde_json::{Value, json};

use super::layout::{Files, Layout, Route, applier, chart_output};
use super::render::{Programs, in_memory, merge};

/// A stub of Helm, for the histories that run without the real programs.
#[derive(Default)]
struct ChartAsFunction {
    defaults: Value,
}

impl Program for ChartAsFunction {
    fn load(
        &mut self,
        _: &ReleaseName,
        _: &ChartSource,
        _: FileTree<'_>,
    ) -> Result<Arc<Chart>, Failure> {
        Ok(Arc::default())
    }

    fn render(&mut self, _: &Chart, request: &RenderRequest<'_>) -> Result<String, Failure> {
        let mut values = self.defaults.clone();
        merge(&mut values, &request.values.merged());
        let printed = request
            .prints_values
            .then(|| format!("---\neffectiveValues: {values}\n"));
        Ok(format!(
            "---\n{}\n{}",
            chart_output(&values),
            printed.unwrap_or_default()
        ))
    }
}

pub(super) struct Operator<'p> {
    layout: Layout,
    programs: &'p Programs,
    /// The overrides of the last commit that it has seen.
    found: Vec<Found>,
}

/// One commit of the operator that has answered another.
pub(super) struct Cleanup {
    diff: CleanupDiff,
    /// The overrides before its cause.
    earlier: Vec<Found>,
}

fn rollouts() -> ServedType {
    ServedType {
        type_id: TypeId::new("argoproj.io", "rollouts"),
        version: "v1alpha1".to_owned(),
        kind: "Rollout".to_owned(),
        namespaced: true,
        sensitive: false,
    }
}

fn types() -> Vec<ServedType> {
    built_in_types(&Sensitivity::default())
        .into_iter()
        .chain([rollouts()])
        .collect()
}

fn build_of(applier: &Value) -> ApplierBuild {
    Kustomization::read(applier)
        .deployment(&FluxSource::default())
        .build
        .unwrap()
}

impl<'p> Operator<'p> {
    pub(super) fn new(layout: Layout, programs: &'p Programs) -> Self {
        Self {
            layout,
            programs,
            found: Vec::new(),
        }
    }

    /// Returns the builds of the live appliers, which have applied the files. The last one deploys the workloads.
    fn builds(files: &Files) -> Vec<ApplierBuild> {
        let child = files
            .get("production/shop.yaml")
            .map(|it| serde_yaml::from_str(it).unwrap());
        let appliers = std::iter::once(applier("production", "production")).chain(child);
        appliers.map(|it| build_of(&it)).collect()
    }

    fn policy(&self, files: &Files) -> Policy {
        let builds = Self::builds(files);
        let mut applications = Applications {
            are_known: true,
            ..Applications::default()
        };
        if self.layout.route == Route::Applier {
            let [parent, child] = [0, 1].map(|at| builds[at].owner.clone());
            applications.namespaces = [("shop".to_owned(), vec![child.clone()])].into();
            applications.live = Some(Arc::new(LiveAppliers {
                builds: builds.clone(),
                parents: [parent.clone()].into(),
                parent_of: [(child, parent)].into(),
                is_complete: true,
                takes_all_routes: true,
                ..LiveAppliers::default()
            }));
        }

        let mut policy = Policy::new(FolderPath::root(), TypeCatalog::from_iter(&types()));
        policy.sharing = Some(Sharing {
            builds,
            applications: Some(applications.into()),
            ..Sharing::default()
        });
        (policy.kustomize.patches, policy.kustomize.cleans_overrides) = (PatchMode::Author, true);
        policy.edits_helm_values = true;
        Arc::make_mut(&mut policy.capture).edits_only = true;
        policy
    }

    fn with_tree<T>(
        &self,
        files: &Files,
        work: impl FnOnce(FileTree<'_>, &Policy, Helm<'_>) -> Result<T>,
    ) -> Result<T> {
        let mut program: Box<dyn Program> = match self.programs {
            Programs::Real { helm, .. } => {
                Box::new(helm_runner::Runner::new(helm_runner::Settings {
                    program: Some(helm.clone()),
                    ..helm_runner::Settings::default()
                }))
            }
            Programs::Ours => Box::new(ChartAsFunction {
                defaults: serde_yaml::from_str(
                    files.get("chart/values.yaml").map_or("{}", |it| it),
                )?,
            }),
        };
        let mut settings = Settings::default();
        let release = ReleaseName {
            namespace: "shop".to_owned(),
            name: "web".to_owned(),
        };
        settings
            .installed
            .insert(release, helm::Installed::default());
        let helm = Helm {
            program: &mut *program,
            settings: &settings,
            commits: None,
        };
        work(in_memory(files).tree(), &self.policy(files), helm)
    }

    fn at_site<T>(
        &self,
        files: &Files,
        work: impl FnOnce(&mut Site<'_, '_>) -> Result<T>,
    ) -> Result<T> {
        self.with_tree(files, |tree, policy, mut helm| {
            let mut folder = Folder::new(FolderPath::root());
            work(&mut Site::read(&mut folder, tree, policy, Some(&mut helm))?)
        })
    }

    /// Commits the edit from one state of a workload to another.
    pub(super) fn commit_edit(&mut self, files: &mut Files, states: [&Value; 2]) -> Result<()> {
        let owner = Self::builds(files).pop().map(|it| it.owner);
        let outcome = self.with_tree(files, |tree, policy, helm| {
            let [before, after] = states.map(|state| {
                let mut value = state.clone();
                if self.layout.is_chart() {
                    value["metadata"]["labels"] = json!({"helm.toolkit.fluxcd.io/name": "web", "helm.toolkit.fluxcd.io/namespace": "shop"});
                }
                let fields = json!({"f:spec": field_set(&state["spec"], !self.layout.is_custom)});
                value["metadata"]["managedFields"] = json!([{"manager": "kustomize-controller", "operation": "Apply", "fieldsV1": fields}]);
                let live = LiveObject {
                    served: types().into_iter().find(|it| value["kind"] == it.kind).unwrap().into(),
                    value: value.as_object().unwrap().clone(),
                };
                let object = policy.capture.sanitize(&live, FolderKind::Owned).unwrap();
                match self.layout.route {
                    Route::Applier => object.with_applier(owner.clone()).with_ownership(&policy.capture.ownership(&live)),
                    _ => object,
                }
            });
            let mut folder = Folder::new(FolderPath::root());
            let planner = Planner {
                mode: |_| Mode::Apply,
                helm: Some(Helm {
                    program: &mut *helm.program,
                    ..helm
                }),
                ..Planner::new(&mut folder, tree)
            };
            let plan = planner.plan(&[Intent::Upsert(Arc::new(Edit::between(&before, &after)))], policy);
            Ok(plan.map_err(|error| anyhow!("{error:?}"))?.outcome)
        })?;
        if let Some(refusal) = outcome.refusals().next() {
            bail!("the edit is refused: {refusal}");
        }
        write(files, outcome.contents());
        Ok(())
    }

    /// Looks at a commit, and cleans up after it. `reverted` is the cleanup that has answered the commit which it reverts.
    /// Returns its own cleanup, and the overrides whose editors it warns.
    pub(super) fn follow(
        &mut self,
        files: &mut Files,
        reverted: Option<&Cleanup>,
    ) -> Result<(Option<Cleanup>, Vec<Override>)> {
        let earlier = self.survey(files)?;
        let mut ended = self.found.clone();
        ended.retain(|it| it.cause(&earlier) == Cause::Ended);

        let mut warned = Vec::new();
        if let Some(cleanup) = reverted {
            match self.at_site(files, |site| {
                Ok(cleanup.diff.restore(site, &cleanup.earlier, &self.found)?)
            })? {
                Restoration::Needless => {}
                Restoration::Impossible(reports) => warned = reports,
                Restoration::Planned(plan) => {
                    write(files, plan.files);
                    self.survey(files)?;
                }
            }
        }

        // What a failing build has hidden shows once that is repaired.
        let before = files.clone();
        while !ended.is_empty() {
            let cleanup = self.at_site(files, |site| Ok(clean_up(site, &ended)?))?;
            if cleanup.overrides.is_empty() {
                break;
            }
            let reports = cleanup.overrides.into_iter().flat_map(|it| it.reports);
            warned.extend(reports.filter(|it| it.loss().is_some()));
            write(files, cleanup.files);

            let failing = self.survey(files)?;
            ended.clone_from(&self.found);
            ended.retain(|it| {
                it.cause(&failing) == Cause::Repairs && it.cause(&earlier) == Cause::Ended
            });
        }

        let changed = before
            .iter()
            .filter(|(path, text)| files.get(*path) != Some(text));
        let diff = changed.map(|(path, text)| {
            (
                model::RepoPath::new(path.as_str()).unwrap(),
                [Some(text.clone()), files.get(path).cloned()],
            )
        });
        let diff = CleanupDiff(diff.collect());
        Ok((
            (!diff.0.is_empty()).then_some(Cleanup { diff, earlier }),
            warned,
        ))
    }

    /// Finds the overrides of the files, and returns those that it had before.
    fn survey(&mut self, files: &Files) -> Result<Vec<Found>> {
        let found = self.at_site(files, |site| Ok(Survey::default().update(site)?))?;
        Ok(std::mem::replace(&mut self.found, found))
    }

    /// Returns what `status` tells an editor.
    pub(super) fn reports(&self) -> Vec<&Override> {
        self.found.iter().flat_map(|it| &it.reports).collect()
    }
}

/// Returns the managed fields of a value. The lists of a custom kind are atomic.
fn field_set(value: &Value, has_keyed_lists: bool) -> Value {
    let below = |it| field_set(it, has_keyed_lists);
    match value {
        Value::Object(fields) => fields
            .iter()
            .map(|(key, it)| (format!("f:{key}"), below(it)))
            .collect(),
        Value::Array(items) if has_keyed_lists => items
            .iter()
            .map(|it| (format!("k:{}", json!({"name": it["name"]})), below(it)))
            .collect(),
        _ => json!({}),
    }
}

fn write(files: &mut Files, contents: Contents) {
    for (path, content) in contents {
        match content {
            Some(bytes) => files.insert(path.to_string(), String::from_utf8(bytes).unwrap()),
            None => files.remove(path.as_str()),
        };
    }
}
