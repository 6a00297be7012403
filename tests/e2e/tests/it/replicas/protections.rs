//! Pending edits pass between this release and one that reads the protections only with their values.
//!
//! `EARLIER_OPERATOR` names the operator of such a release. Without it, this build is listed as one on the APIService.

use anyhow::{Result, ensure};
use e2e::env::{OPERATOR_NAMESPACE, REPOSITORY};
use serde_json::json;
use testkit::wait;

use super::replacement::{Pod, Site};
use super::service::Service;
use crate::applications::company::{Company, TARGET};
use crate::applications::recorded::{self, recolor};

/// Prints the entries of the earlier formats, and the text in each layer.
const STORED: &str = r#"get="kubectl get -n gitops-reverser --ignore-not-found secret/gitops-reverser-protections"
    $get -o 'go-template={{range $key, $data := .data}}{{if ne $key "layer"}}{{base64decode $data}}{{end}}{{end}}'
    for end in '' -1 -2; do $get$end -o jsonpath={.data.layer} | base64 -d | gunzip -f | tr -cd '[:print:]'; done"#;
const DIGESTS: &str = "kubectl get secret gitops-reverser-protections -n gitops-reverser -o jsonpath={.data.digests} | base64 -d";
const API_SERVICE: &str = "apiservice v1alpha1.views.configbutler.ai";

impl Site {
    fn start_earlier_pod(&self) -> Result<Pod> {
        if let Some(program) = std::env::var_os("EARLIER_OPERATOR") {
            return self.start_program(program.as_ref(), "earlier");
        }
        let pod = self.start_pod("earlier")?;
        self.list_as_earlier(&pod, "")?;
        Ok(pod)
    }

    /// Adds the entry that an earlier release has, whose key ends with `version`.
    fn list_as_earlier(&self, pod: &Pod, version: &str) -> Result<()> {
        let entry = format!("replicas.configbutler.ai/at-127.0.0.1-{}", pod.port);
        let company = &self.company;
        company.wait_to_read(None, &format!("kubectl get {API_SERVICE} -o yaml"), &entry)?;
        let address = format!("127.0.0.1:{}", pod.port);
        let annotate = format!("kubectl annotate {API_SERVICE} {entry}{version}={address}");
        company.run(&annotate).map(drop)
    }

    /// Makes an edit that cannot be pushed, and waits until it is stored.
    pub(super) fn edit_in_outage(&self, number: usize, color: &str) -> Result<()> {
        let company = &self.company;
        let target = format!("gittarget/{TARGET}");
        let ready = company.env.conditions(OPERATOR_NAMESPACE, &target);
        ready.wait_for("KeepLiveReady", ["True", "Succeeded", ""])?;
        company.env.git.set_read_only(true);
        company.run_as("ada", &format!("kubectl {}", recolor(number, color)))?;
        self.wait_for_journal(color)
    }

    fn wait_for_store(&self, number: usize, color: &str, has_value: bool) -> Result<()> {
        wait::until_ok("the stored protections", wait::GENEROUS, || {
            let stored = self.company.run(STORED)?;
            let has_object = stored.contains(&format!(r#""name":"app-{number}"}},"object""#));
            ensure!(
                has_object && stored.contains(color) == has_value,
                "{stored}"
            );
            Ok(())
        })
    }

    /// Checks that the edit is kept in a write of Flux, and then committed with its author.
    pub(super) fn edit_survives(&self, number: usize, color: &str) -> Result<()> {
        let company = &self.company;
        let revert = format!(
            "kubectl {} --field-manager=kustomize-controller --dry-run=server -o jsonpath={{.data.color}}",
            recolor(number, "blue")
        );
        company.wait_to_read(None, &revert, color)?;
        company.env.git.set_read_only(false);
        company.wait_for_commit(color, &format!("apps/app-{number}/"))
    }
}

#[test]
fn values_are_stored_only_while_an_earlier_replica_runs() -> Result<()> {
    let mut company = Company::with_webhook_and(&json!({"rbac": {"keepLive": true}}))?;
    company.use_journal_secrets();
    recorded::deploy(&company.terminal, &company.env.git.url(REPOSITORY), 4)?;
    company.run("kubectl create rolebinding ada -n shop --clusterrole=edit --user=ada")?;
    let service = Service::listen(company.env.api_port);
    let site = Site { company, service };
    let first = site.start_pod("first")?;
    site.company.init("")?;
    site.company.wait_for_reviews()?;
    site.company.shorten_window(OPERATOR_NAMESPACE, TARGET)?;

    site.edit_in_outage(1, "crimson")?;
    site.wait_for_store(1, "crimson", false)?;

    // A release that reads digests, but no layers.
    let standby = site.start_pod("standby")?;
    ensure!(!site.company.run(DIGESTS)?.contains("app-1"));
    site.list_as_earlier(&standby, ".v2")?;
    site.company.wait_to_read(None, DIGESTS, "app-1")?;
    site.wait_for_store(1, "crimson", false)?;
    site.kill(standby);

    let earlier = site.start_earlier_pod()?;
    site.wait_for_store(1, "crimson", true)?;
    site.kill(first);
    site.edit_survives(1, "crimson")?;

    site.edit_in_outage(2, "saffron")?;
    site.company
        .wait_to_read(None, STORED, r#""name":"app-2"},"object""#)?;
    let second = site.start_pod("second")?;
    site.kill(earlier);
    site.wait_for_store(2, "saffron", false)?;
    site.wait_for_store(2, "blue", false)?;

    site.kill(second);
    let _third = site.start_pod("third")?;
    site.edit_survives(2, "saffron")
}
