//! What the scenarios and the benchmark do on a site.

use anyhow::{Result, ensure};
use e2e::env::OPERATOR_NAMESPACE;
use e2e::metrics::Scrape;
use serde_json::{Value, json};
use testkit::wait;

use crate::applications::company::TARGET;
use crate::suite_company::action::{Action, Application, Effect, Outcome, row};
use crate::suite_company::cluster::{items, text};
use crate::suite_company::site::Site;

/// Returns a row that only stands for its copy of an application.
pub(super) const fn application(name: &'static str, original: Application) -> Action {
    row(name, original, &[], Outcome::Kept, Effect::Gone(""))
}

impl Site {
    pub(super) fn configure(&self, timeout: &str, window: &str) -> Result<()> {
        let window = json!({"idleTimeout": window, "maxDuration": "10m"});
        self.patch_target(
            &json!({"keepLive": {"timeout": timeout}, "commit": {"window": window}}),
        )?;
        self.company.wait_for(
            &format!(r#"kubectl get gittarget {TARGET} -n {OPERATOR_NAMESPACE} -o jsonpath='{{.status.conditions[?(@.type=="KeepLiveReady")].status}}'"#),
            "True",
        )
    }

    /// Returns once the watches run with the new settings.
    pub(super) fn patch_target(&self, spec: &Value) -> Result<()> {
        let target = format!("gittarget/{TARGET} -n {OPERATOR_NAMESPACE}");
        let patch = json!({"spec": spec});
        self.company.run(&format!(
            "kubectl patch {target} --type=merge -p '{patch}'; kubectl wait {target} --for=condition=Ready --timeout=2m"
        ))?;
        Ok(())
    }

    pub(super) fn scale(&self, action: &Action, count: u32) -> Result<()> {
        let script = format!("kubectl scale deploy/web --replicas={count}");
        self.run(action, Some(&action.editor()), &script).map(drop)
    }

    /// Has each editor save.
    pub(super) fn close_windows(&self, actions: &[&Action]) -> Result<()> {
        for action in actions {
            let editor = action.editor();
            self.company.run(&format!(
                "kubectl create clusterrolebinding {editor} --clusterrole=saver --user={editor} --dry-run=client -o yaml | kubectl apply -f -
                kubectl create clusterrole saver --verb=create --resource=commitrequests --dry-run=client -o yaml | kubectl apply -f -"
            ))?;
            let request = json!({
                "apiVersion": "configbutler.ai/v1alpha3", "kind": "CommitRequest",
                "metadata": {"generateName": "save-", "namespace": OPERATOR_NAMESPACE},
                "spec": {"gitTargetRef": {"name": TARGET}},
            });
            self.company
                .run_as(&editor, &format!("echo '{request}' | kubectl create -f -"))?;
        }
        Ok(())
    }

    /// A colleague changes the application's ConfigMap in Git.
    pub(super) fn push_release(&self, action: &Action, name: &str) -> Result<()> {
        let file = format!("apps/{}/production/flags.yaml", action.name);
        self.company.push(&format!(
            "sed -i '/^  release:/d; s/^data:/&\\n  release: {name}/' {file}"
        ))
    }

    /// The same, and the applier fetches it.
    pub(super) fn release(&self, action: &Action, name: &str) -> Result<()> {
        self.push_release(action, name)?;
        self.poll()
    }

    pub(super) fn wait_for_release(&self, action: &Action, name: &str) -> Result<()> {
        let script = format!(
            "kubectl get configmap/flags -n {} -o jsonpath={{.data.release}}",
            action.name
        );
        self.company.wait_for(&script, name)
    }

    pub(super) fn wait_until_denied(&self, actions: &[&Action]) -> Result<()> {
        wait::until_ok("the denials", wait::GENEROUS, || {
            let holds = self.holds()?;
            let is_denied = |action: &&Action| {
                let name = format!("/{}", action.name);
                holds.iter().any(|hold| {
                    text(&hold["applier"]).ends_with(&name) && hold["deadline"].is_string()
                })
            };
            ensure!(actions.iter().all(is_denied), "{holds:?}");
            Ok(())
        })
    }

    pub(super) fn wait_for_no_holds(&self) -> Result<()> {
        wait::until_ok("the end of the holds", wait::GENEROUS, || {
            let holds = self.holds()?;
            ensure!(
                holds.iter().all(|hold| hold["expired"] == true),
                "{holds:?}"
            );
            Ok(())
        })
    }

    fn holds(&self) -> Result<Vec<Value>> {
        let target =
            self.company
                .env
                .admin
                .json(&["get", "gittarget", TARGET, "-n", OPERATOR_NAMESPACE])?;
        Ok(items(&target["status"]["holds"]).cloned().collect())
    }

    /// Returns whether the Deployment has had another count after this one.
    pub(super) fn was_reverted(&self, action: &Action, count: u32, since: u64) -> Result<bool> {
        let (field, history) = (format!(".spec.replicas={count}"), self.cluster.history()?);
        let own = history.iter().filter(|event| {
            event.version > since
                && event.namespace == action.name
                && event.object == "Deployment/web"
        });
        let has_count = own.map(|event| {
            event
                .fields
                .as_ref()
                .is_some_and(|fields| fields.contains(&field))
        });
        let since_the_fix = Vec::from_iter(has_count.skip_while(|has| !has));
        ensure!(
            !since_the_fix.is_empty(),
            "the watch has not seen the fix of {}",
            action.name
        );
        Ok(since_the_fix.contains(&false))
    }

    pub(super) fn metric(&self, family: &str, labels: &[&str]) -> Result<f64> {
        Ok(Scrape::of(self.company.env.metrics_port)?.sum(family, labels))
    }
}
