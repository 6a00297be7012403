//! A stub of Helm with one chart, whose values `app` and `web` are the keys of those objects.

use std::sync::{Arc, Mutex};

use helm::carrier::{Deployed, Release};
use helm::{
    Chart, ChartSource, DeployedValues, Failure, Installed, Past, Program, RecentRevisions,
    ReleaseName, RenderRequest,
};
use model::{FileTree, IssueKind};
use serde_json::{Value, json};

use crate::objects::{APP, NAMESPACE, Objects, WEB, document, texts};

pub(crate) const NAME: &str = "shop";
/// The objects that the chart renders.
pub(crate) const OUTPUT: [&str; 2] = [APP, WEB];

/// A value of `x` with which the chart fails.
pub(crate) const INVALID: &str = "invalid";

/// Helm, and the release that it has stored. Clones share both.
#[derive(Clone, Default)]
pub(crate) struct Helm(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    is_unavailable: bool,
    /// The values of each revision, oldest first.
    revisions: Vec<Value>,
}

/// Returns the HelmRelease that renders these objects.
pub(crate) fn release(objects: &Objects) -> Value {
    json!({
        "apiVersion": "helm.toolkit.fluxcd.io/v2", "kind": "HelmRelease",
        "metadata": {"name": NAME, "namespace": NAMESPACE}, "spec": {"values": values(objects)},
    })
}

pub(crate) fn render(values: &Value) -> Objects {
    let variables = texts(&values[WEB]["env"]).map(|(name, value)| (format!("env.{name}"), value));
    let web = texts(&values[WEB]).filter(|(key, _)| key == "image" || key == "args");
    Objects::from([
        (APP.to_owned(), texts(&values[APP]).collect()),
        (WEB.to_owned(), web.chain(variables).collect()),
    ])
}

fn values(objects: &Objects) -> Value {
    let mut values = json!({APP: objects[APP]});
    for (key, value) in &objects[WEB] {
        match key.strip_prefix("env.") {
            Some(name) => values[WEB]["env"][name] = json!(value),
            None if key == "args" => values[WEB][key] = value.split(' ').collect(),
            None => values[WEB][key] = json!(value),
        }
    }
    values
}

fn manifest(values: &Value) -> String {
    let objects = render(values).into_iter();
    objects
        .map(|(name, data)| format!("---\n{}\n", document(&name, &data)))
        .collect()
}

impl Helm {
    pub(crate) fn set_unavailable(&self, is_unavailable: bool) {
        self.0.lock().unwrap().is_unavailable = is_unavailable;
    }

    /// Stores a revision, unless the last one has these objects.
    pub(crate) fn upgrade(&self, objects: &Objects) {
        let revisions = &mut self.0.lock().unwrap().revisions;
        revisions.push(values(objects));
        revisions.dedup();
    }
}

impl Program for Helm {
    fn load(
        &mut self,
        _: &ReleaseName,
        _: &ChartSource,
        _: FileTree<'_>,
    ) -> Result<Arc<Chart>, Failure> {
        if self.0.lock().unwrap().is_unavailable {
            return Err(Failure {
                issue: IssueKind::HelmChartUnavailable,
                message: "the chart repository is down".to_owned(),
                remedy: "repair it".to_owned(),
                output: None,
                is_transient: true,
            });
        }
        Ok(Arc::default())
    }

    fn render(&mut self, _: &Chart, request: &RenderRequest<'_>) -> Result<String, Failure> {
        let values = request.values.merged();
        if values[APP]["x"] == INVALID {
            return Err(Failure::not_rendered(
                "the chart rejects x".to_owned(),
                "change it",
            ));
        }
        let printed = request
            .prints_values
            .then(|| format!("---\neffectiveValues: {values}\n"));
        Ok(manifest(&values) + &printed.unwrap_or_default())
    }

    fn installed(
        &mut self,
        _: &Release,
        _: &ReleaseName,
        _: FileTree<'_>,
        _: &mut Past<'_>,
    ) -> Result<Installed, Failure> {
        let mut others = self.0.lock().unwrap().revisions.clone();
        let current = others.pop().unwrap();
        others.reverse();

        Ok(Installed {
            deployed: Some(Deployed::Known {
                current: manifest(&current),
                older: others.iter().map(manifest).collect(),
            }),
            values: DeployedValues::Known { current, others },
            parameters: Vec::new(),
        })
    }

    fn deployed_since(
        &mut self,
        _: &Release,
        _: &ReleaseName,
        _: Option<&str>,
        _: FileTree<'_>,
        _: &mut Past<'_>,
    ) -> Result<RecentRevisions, Failure> {
        let state = self.0.lock().unwrap();
        let newest = state.revisions.last().map(manifest);
        Ok(RecentRevisions::Manifests(newest.into_iter().collect()))
    }
}
