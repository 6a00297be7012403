//! Answers the planner as the operator's Helm service, source cluster and local store do.

use std::collections::BTreeSet;
use std::sync::Arc;

use deployed::spec::argocd::Application;
use helm::carrier::{Deployed, Release};
use helm::{
    Chart, ChartSource, DeployedValues, Failure, Installed, Past, Program, ReleaseName,
    RenderRequest,
};
use helm_runner::{Capabilities, application};
use model::access::{Access, LookupError};
use model::{
    ApplierOwner, Capture, CommitId, DesiredObject, FileTree, IssueKind, LiveObject, Namespace,
    ResourceId, ServedType,
};
use planning::Permission;
use serde_json::Value;

use super::{Site, census, live};
use crate::cluster::{Applier, Origin};
use crate::difference::Change;
use crate::object::{Object, Role, digest, first_document};
use crate::render::{KUBERNETES_VERSION, Recipe};

/// Runs Helm for the charts in Git.
pub(super) struct Charts<'a> {
    helm: &'a mut helm_runner::Renderer,
    site: &'a Site<'a>,
    origin: &'a Origin,
}

/// The live objects, after the edits.
pub(super) struct Objects<'a> {
    site: &'a Site<'a>,
    capture: &'a Capture,
    changes: &'a [&'a Change],
}

impl<'a> Charts<'a> {
    pub(super) fn new(
        helm: &'a mut helm_runner::Renderer,
        site: &'a Site<'a>,
        origin: &'a Origin,
    ) -> Self {
        Self { helm, site, origin }
    }

    fn applier(&self, owner: &ApplierOwner) -> Option<&'a Applier> {
        let mut appliers = self.site.cluster.appliers.iter();
        let found = appliers.find(|(id, _)| match owner {
            ApplierOwner::ArgoCd { instance } => {
                id.role() == Some(Role::Application) && id.name == *instance
            }
            ApplierOwner::HelmRelease { namespace, name } => {
                id.role() == Some(Role::HelmRelease)
                    && id.name == *name
                    && (namespace.is_empty() || id.namespace == *namespace)
            }
            ApplierOwner::Flux { .. } | ApplierOwner::Manager { .. } => false,
        });
        found.map(|(_, applier)| applier)
    }

    /// Returns what the Secret of a HelmRelease has.
    fn stored(&self, applier: &Applier) -> Option<Installed> {
        let job = applier.jobs.first()?;
        let Recipe::Helm(release) = &job.recipe else {
            return None;
        };
        Some(Installed {
            deployed: Some(Deployed::Known {
                current: self.site.renderer.text(job).ok()?,
                older: Vec::new(),
            }),
            values: DeployedValues::Known {
                current: first_document(&release.values),
                others: Vec::new(),
            },
            parameters: Vec::new(),
        })
    }
}

impl Program for Charts<'_> {
    fn load(
        &mut self,
        _: &ReleaseName,
        source: &ChartSource,
        tree: FileTree<'_>,
    ) -> Result<Arc<Chart>, Failure> {
        let unavailable = |chart: &str| Failure {
            issue: IssueKind::HelmChartUnavailable,
            message: format!("the benchmark downloads no chart: {chart}"),
            remedy: String::new(),
            output: None,
            is_transient: false,
        };
        let (folder, lacks_defaults) = match source {
            ChartSource::Git(folder) => (folder, false),
            ChartSource::GitTemplates(folder) => (folder, true),
            ChartSource::OtherRepository(_) => {
                return Err(unavailable("it is in another repository"));
            }
            ChartSource::Remote { name: chart, .. } | ChartSource::Unknown(chart) => {
                return Err(unavailable(chart));
            }
        };
        self.helm.load_folder(
            tree,
            folder,
            &|_, name, _| Err(unavailable(name)),
            lacks_defaults,
        )
    }

    fn render(&mut self, chart: &Chart, request: &RenderRequest<'_>) -> Result<String, Failure> {
        let capabilities = Capabilities::of(KUBERNETES_VERSION.to_owned(), &[]);
        let RenderRequest {
            release,
            values,
            options,
            prints_values,
            ..
        } = request;
        let key = digest(&(&chart.digest, release, values, options, prints_values));
        self.site
            .renderer
            .remembered(key, || self.helm.render(chart, request, &capabilities))
    }

    fn installed(
        &mut self,
        release: &Release,
        _: &ReleaseName,
        tree: FileTree<'_>,
        past: &mut Past<'_>,
    ) -> Result<Installed, Failure> {
        let Some(applier) = release.owner.as_ref().and_then(|it| self.applier(it)) else {
            return Ok(Installed::default());
        };
        let read = match applier.object.id.role() {
            Some(Role::Application) => {
                let live = census::application(self.site, applier);
                application::installed(&live, release, self, tree, past)
            }
            _ => self.stored(applier).ok_or_else(Failure::not_stored),
        };
        Ok(read.unwrap_or_else(Installed::unreadable))
    }

    fn cluster_objects(&mut self, owners: &BTreeSet<ApplierOwner>) -> Result<Vec<Value>, Failure> {
        let appliers = owners.iter().filter_map(|owner| self.applier(owner));
        let applications = appliers.filter(|it| it.object.id.role() == Some(Role::Application));
        let live = applications.map(|applier| census::application(self.site, applier));
        let sources = self.origin.sources();
        Ok(live
            .filter(|it| sources.is_read_by(&Application::read(it)))
            .collect())
    }
}

impl<'a> Objects<'a> {
    pub(super) fn new(site: &'a Site<'a>, capture: &'a Capture, changes: &'a [&'a Change]) -> Self {
        Self {
            site,
            capture,
            changes,
        }
    }

    /// Returns each object of a list with its applier, as it was applied and as it is now.
    fn states(
        &self,
        served: &ServedType,
        namespace: Option<&Namespace>,
        name: Option<&str>,
    ) -> Vec<(&'a Applier, &'a Object, &'a Object)> {
        let listed = self.site.objects().filter(|(_, object)| {
            let id = &object.id;
            (id.kind == served.kind && id.group == *served.type_id.group)
                && namespace.is_none_or(|it| it.as_str() == id.namespace)
                && name.is_none_or(|it| it == id.name)
        });
        let states = listed.map(|(applier, applied)| {
            let change = self.changes.iter().find(|it| it.id == applied.id);
            let now = change.and_then(|it| it.new.as_ref()).unwrap_or(applied);
            (applier, &**applied, &**now)
        });
        states.collect()
    }
}

impl planning::Cluster for Objects<'_> {
    fn list(
        &mut self,
        served: &ServedType,
        namespace: Option<&Namespace>,
        name: Option<&str>,
    ) -> Result<Vec<DesiredObject>, String> {
        let states = self.states(served, namespace, name).into_iter();
        let live = states.filter_map(|(applier, applied, now)| {
            live::desired(self.capture, applier, applied, now)
        });
        Ok(live.collect())
    }

    fn object(
        &mut self,
        served: &ServedType,
        id: &ResourceId,
    ) -> Result<Option<LiveObject>, LookupError> {
        let found = self.states(served, id.namespace.as_ref(), Some(id.name.as_str()));
        Ok(found
            .into_iter()
            .next()
            .map(|(applier, applied, now)| LiveObject {
                served: Arc::new(now.served()),
                value: live::state(applier, applied, now)
                    .as_object()
                    .cloned()
                    .unwrap_or_default(),
            }))
    }

    /// The editor has every right in her namespace, and the planner asks about no other.
    fn editor_may(&mut self, _: &Access) -> Result<Permission, LookupError> {
        Ok(Permission::Granted)
    }

    fn convert(&mut self, _: &DesiredObject, _: &str) -> Result<Option<DesiredObject>, String> {
        Ok(None)
    }
}

/// The store has only the applied commit, as after a first fetch.
impl planning::Commits for Site<'_> {
    fn tip(&self) -> Option<CommitId> {
        Some(self.commit.clone())
    }

    fn parent(&self, _: &CommitId) -> Option<CommitId> {
        None
    }

    fn read(&self, commit: &CommitId, visit: &mut dyn FnMut(FileTree<'_>)) {
        if commit == self.commit {
            visit(self.tree.as_file_tree());
        }
    }
}
