//! The operator's Deployment, and the role that its chart has for editors.

use serde_json::Value;

use crate::cluster::Cluster;
use crate::init::quote;

/// With the chart's usual release name.
const EDITOR_ROLE: &str = "gitops-reverser-editor";
const SELECTOR: &str = "labelSelector=app.kubernetes.io%2Fname%3Dgitops-reverser";

pub(crate) struct Operator(pub(crate) Value);

impl Operator {
    /// Looks in one namespace, or in all. The APIService names it also if the chart's names are overridden.
    pub(crate) fn find(cluster: &Cluster, namespace: Option<&str>) -> anyhow::Result<Option<Self>> {
        let registered = || {
            let registration = cluster.get(&api_service_path()).ok()?;
            let service = &registration["spec"]["service"];
            let (namespace, name) = (service["namespace"].as_str()?, service["name"].as_str()?);
            cluster
                .get(&format!(
                    "/apis/apps/v1/namespaces/{namespace}/deployments/{name}"
                ))
                .ok()
        };
        if let Some(deployment) = registered() {
            return Ok(Some(Self(deployment)));
        }

        let scope = namespace
            .map(|name| format!("namespaces/{name}/"))
            .unwrap_or_default();
        let list = cluster.get(&format!("/apis/apps/v1/{scope}deployments?{SELECTOR}"))?;
        Ok(list["items"].get(0).cloned().map(Self))
    }

    /// Returns the value of one of its flags.
    pub(crate) fn flag(&self, name: &str) -> Option<&str> {
        let arguments = self.0["spec"]["template"]["spec"]["containers"][0]["args"].as_array()?;
        arguments.iter().rev().find_map(|it| {
            it.as_str()?
                .strip_prefix("--")?
                .strip_prefix(name)?
                .strip_prefix('=')
        })
    }
}

pub(crate) fn api_service_path() -> String {
    format!(
        "/apis/apiregistration.k8s.io/v1/apiservices/{}.{}",
        crate::views::VERSION,
        model::VIEWS_GROUP
    )
}

/// The roles of a cloud provider are fixed lists, to which the chart's aggregated roles add nothing.
pub(crate) fn how_to_get_role(namespace: &str, user: Option<&str>) -> String {
    let user = user.unwrap_or("USER").replace(char::is_control, "");
    let binding = format!("reverser-{}", crate::init::slug(&user));
    format!(
        "If your role is the cloud provider's, you lack the ClusterRole {EDITOR_ROLE}. An administrator binds it with:\n  kubectl create rolebinding {binding} -n {namespace} --clusterrole={EDITOR_ROLE} --user={}",
        quote(&user)
    )
}
