//! The items about the operator's Deployment and its APIService. None of them needs the operator to run.

use std::time::Duration;

use serde_json::Value;

use super::conditions::condition;
use super::item::{Check, Item, Outcome};
use crate::cluster::{Cluster, code_of};
use crate::operator::{Operator, api_service_path};

const OWN_VERSION: &str = env!("CARGO_PKG_VERSION");
const ANSWER_TIMEOUT: Duration = Duration::from_secs(8);

pub(super) struct Installation {
    deployment: anyhow::Result<Option<Operator>>,
    api_service: anyhow::Result<Value>,
    /// The discovery of the views, which every user may ask for.
    answer: anyhow::Result<Value>,
    has_crds: bool,
}

impl Installation {
    pub(super) fn read(cluster: &Cluster) -> Self {
        let ask = || {
            let request = http::Request::get(format!(
                "/apis/{}/{}",
                model::VIEWS_GROUP,
                crate::views::VERSION
            ));
            cluster.request_within(request.body(Vec::new())?, ANSWER_TIMEOUT)
        };

        Self {
            deployment: Operator::find(cluster, None),
            api_service: cluster.get(&api_service_path()),
            answer: ask(),
            has_crds: cluster
                .get(&format!("/apis/{}/{}", crds::GROUP, crds::VERSION))
                .is_ok(),
        }
    }

    pub(super) fn answers(&self) -> bool {
        self.answer.is_ok()
    }

    /// CRDs stay after an uninstallation, so they count only if nothing else may be read.
    pub(super) fn exists(&self) -> bool {
        let is_registered = self.answer.as_ref().err().and_then(code_of) != Some(404);
        is_registered
            || self
                .deployment
                .as_ref()
                .map_or(self.has_crds, Option::is_some)
    }

    pub(super) fn operator(&self) -> Item {
        let check = Check("operator");
        let deployment = match &self.deployment {
            Ok(Some(Operator(deployment))) => deployment,
            _ if self.answers() => return check.passed("it answers"),
            Ok(None) => {
                return check.failed(
                    "it has no Deployment, and does not answer",
                    "install the chart",
                );
            }
            Err(error) => return check.unread("its Deployment", error),
        };

        let [namespace, name] = ["namespace", "name"]
            .map(|key| deployment["metadata"][key].as_str().unwrap_or_default());
        let wanted = deployment["spec"]["replicas"].as_u64().unwrap_or(1);
        let ready = deployment["status"]["readyReplicas"].as_u64().unwrap_or(0);
        let count =
            format!("Deployment {namespace}/{name} has {ready} of {wanted} replica(s) ready");
        let look = format!(
            "kubectl -n {namespace} describe pods; kubectl -n {namespace} logs deployment/{name}"
        );

        match (wanted, ready) {
            (0, _) => check.failed(
                format!("Deployment {namespace}/{name} is scaled to no replicas, so no edit is committed or kept live"),
                format!("kubectl -n {namespace} scale deployment/{name} --replicas=1"),
            ),
            (_, 0) if !self.answers() => check.failed(count, look),
            _ if ready < wanted => check.with(Outcome::Warning, count, look),
            _ => check.passed(count),
        }
    }

    pub(super) fn versions(&self) -> Item {
        let check = Check("versions");
        let labels = match &self.deployment {
            Ok(found) => found.as_ref().map(|Operator(it)| &it["metadata"]["labels"]),
            Err(error) => return check.unread("the operator's Deployment", error),
        };

        match labels.and_then(|it| it["app.kubernetes.io/version"].as_str()) {
            Some(version) if version.trim_start_matches('v') == OWN_VERSION => check.passed(format!("plugin and operator are {OWN_VERSION}")),
            Some(version) => check.with(
                Outcome::Warning,
                format!("the plugin is {OWN_VERSION}, and the operator {version}"),
                "upgrade the older one",
            ),
            None => check.with(
                Outcome::NotChecked,
                format!("the plugin is {OWN_VERSION}, and no Deployment has the label app.kubernetes.io/version"),
                "read the first line of the operator's log",
            ),
        }
    }

    pub(super) fn api_service(&self) -> Item {
        let check = Check("APIService");
        let Err(error) = &self.answer else {
            return check.passed("the views answer");
        };

        let available = self
            .api_service
            .as_ref()
            .ok()
            .and_then(|it| condition(it, "Available"));
        let cause = match available.filter(|it| it.is_false) {
            Some(unavailable) => format!(
                "it is not available ({}): {}",
                unavailable.reason, unavailable.message
            ),
            None if code_of(error) == Some(404) => {
                "it is not registered; the operator removes it while it cannot answer".to_owned()
            }
            None => format!("the operator does not answer: {error:#}"),
        };
        check.failed(cause, "start the operator; if it runs, let the API server reach the api port of its Pods through firewalls and network policies")
    }
}
