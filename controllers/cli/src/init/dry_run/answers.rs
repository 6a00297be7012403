//! Answers the planner with the user's `helm` and credentials. No chart is downloaded, and no Secret is read.

use std::collections::BTreeSet;
use std::sync::Arc;

use anyhow::Context as _;
use helm::{Chart, ChartSource, Failure, Program, ReleaseName, RenderRequest};
use helm_runner::{Capabilities, Runner, Settings, application};
use model::access::{Access, LookupError};
use model::{ApplierOwner, DesiredObject, FileTree, LiveObject, Namespace, ResourceId, ServedType};
use planning::Permission;
use serde_json::Value;

use crate::cluster::Cluster;
use crate::pull::lists::Lists;

pub(super) struct Charts<'a> {
    runner: Runner,
    applications: &'a [Value],
}

impl<'a> Charts<'a> {
    pub(super) fn new(cluster: &Cluster, applications: &'a [Value]) -> anyhow::Result<Self> {
        let version = cluster.block_on(cluster.client.apiserver_version());
        let version = version.context("cannot read the version of the cluster")?;
        let runner = Runner::new(Settings {
            capabilities: Capabilities::of(
                version.git_version,
                &cluster.discovery.catalog.view().types,
            ),
            ..Settings::default()
        });
        Ok(Self {
            runner,
            applications,
        })
    }
}

impl Program for Charts<'_> {
    fn load(
        &mut self,
        release: &ReleaseName,
        source: &ChartSource,
        tree: FileTree<'_>,
    ) -> Result<Arc<Chart>, Failure> {
        self.runner.load(release, source, tree)
    }

    fn load_from(
        &mut self,
        release: &ReleaseName,
        source: &ChartSource,
        tree: FileTree<'_>,
    ) -> Result<Arc<Chart>, Failure> {
        self.runner.load_from(release, source, tree)
    }

    fn render(&mut self, chart: &Chart, request: &RenderRequest<'_>) -> Result<String, Failure> {
        self.runner.render(chart, request)
    }

    fn cluster_objects(&mut self, owners: &BTreeSet<ApplierOwner>) -> Result<Vec<Value>, Failure> {
        let names = BTreeSet::from_iter(owners.iter().filter_map(application::name));
        let is_named = |it: &&Value| {
            it["metadata"]["name"]
                .as_str()
                .is_some_and(|name| names.contains(name))
        };
        Ok(self.applications.iter().filter(is_named).cloned().collect())
    }
}

pub(super) struct Objects<'a> {
    pub(super) cluster: &'a Cluster,
    pub(super) lists: &'a Lists<'a>,
}

impl planning::Cluster for Objects<'_> {
    fn list(
        &mut self,
        served: &ServedType,
        namespace: Option<&Namespace>,
        name: Option<&str>,
    ) -> Result<Vec<DesiredObject>, String> {
        self.lists.look_up(served, namespace, name)
    }

    fn object(
        &mut self,
        served: &ServedType,
        id: &ResourceId,
    ) -> Result<Option<LiveObject>, LookupError> {
        let cluster = self.cluster;
        cluster.block_on(cluster.connection.object(served, id, &cluster.settings))
    }

    /// The planner asks only about the editor's namespace, in which a developer has the role `edit`.
    fn editor_may(&mut self, _: &Access) -> Result<Permission, LookupError> {
        Ok(Permission::Granted)
    }

    fn convert(
        &mut self,
        object: &DesiredObject,
        version: &str,
    ) -> Result<Option<DesiredObject>, String> {
        let cluster = self.cluster;
        cluster.block_on(
            cluster
                .connection
                .read_as(object, version, &cluster.settings),
        )
    }
}
