//! What the scenarios and the benchmark do on a site.

use anyhow::{Result, ensure};
use e2e::env::OPERATOR_NAMESPACE;
use e2e::metrics::Scrape;
use serde_json::{Value, json};
use testkit::wait;

use crate::applications::company::TARGET;
use crate::suite_company::action::{Action, Application, Effect, Outcome, row};
use crate::suite_company::applier::{APPLY_TIMEOUT, Applier};
use crate::suite_company::cluster::{items, text};
use crate::suite_company::site::Site;

/// Returns a row that only stands for its copy of an application.
pub(in crate::suite_company) const fn application(
    name: &'static str,
    original: Application,
) -> Action {
    row(name, original, &[], Outcome::Kept, Effect::Gone(""))
}

impl Site {
    pub(in crate::suite_company) fn configure(&self, timeout: &str, window: &str) -> Result<()> {
        let window = json!({"idleTimeout": window, "maxDuration": "10m"});
        let spec = json!({"keepLive": {"timeout": timeout}, "commit": {"window": window}});
        self.patch_target(&spec, true)?;
        self.company.wait_for(
            &format!(r#"kubectl get gittarget {TARGET} -n {OPERATOR_NAMESPACE} -o jsonpath='{{.status.conditions[?(@.type=="KeepLiveReady")].status}}'"#),
            "True",
        )
    }

    /// With `waits`, it returns once the watches run with the new settings.
    pub(super) fn patch_target(&self, spec: &Value, waits: bool) -> Result<()> {
        let target = format!("gittarget/{TARGET} -n {OPERATOR_NAMESPACE}");
        let patch = json!({"spec": spec});
        self.company
            .run(&format!("kubectl patch {target} --type=merge -p '{patch}'"))?;
        if waits {
            self.company.run(&format!(
                "kubectl wait {target} --for=condition=Ready --timeout=2m"
            ))?;
        }
        Ok(())
    }

    /// Has one person scale them all, and returns what kubectl says.
    pub(super) fn scale_all(&self, actions: &[&Action], count: u32) -> Result<String> {
        let scale = |action: &&Action| {
            format!(
                "kubectl scale deploy/web -n {} --replicas={count} 2>&1\n",
                action.name
            )
        };
        self.company
            .run(&String::from_iter(actions.iter().map(scale)))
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
        self.wait_for_pushes()
    }

    /// A colleague gives the applications another image, and they deploy it.
    pub(super) fn release_images(&self, actions: &[&Action], tag: &str) -> Result<()> {
        let folders = String::from_iter(
            actions
                .iter()
                .map(|it| format!(" apps/{}/production/*.yaml", it.name)),
        );
        self.company.push(&format!(
            r#"sed -i -E 's/(newTag| tag): .*/\1: "{tag}"/'{folders}"#
        ))?;
        // Argo CD stays OutOfSync while a field is kept.
        match self.applier {
            Applier::Flux => self.deploy(actions)?,
            Applier::ArgoCd => self.poll()?,
        }
        for action in actions {
            let image = format!(
                "kubectl get deploy/web -n {} -o jsonpath={{..image}} | cut -d: -f2",
                action.name
            );
            self.company.wait_for(&image, tag)?;
        }
        Ok(())
    }

    /// Does what `flux reconcile` or `argocd app sync` does.
    pub(super) fn sync_by_hand(&self, action: &Action) -> Result<()> {
        if self.applier == Applier::Flux {
            return self.deploy(&[action]);
        }
        let application = format!("application/{} -n argocd", action.name);
        let operation = json!({"operation": {"initiatedBy": {"username": "ada"}, "sync": {"revision": self.tip()?}}});
        self.company.run(&format!(
            "kubectl patch {application} --type=merge -p '{operation}'"
        ))?;
        self.company.wait_for(
            &format!("kubectl get {application} -o jsonpath={{.operation}}"),
            "",
        )
    }

    pub(super) fn wait_for_replicas(&self, actions: &[&Action], count: u32) -> Result<()> {
        for action in actions {
            let script = format!(
                "kubectl get deploy/web -n {} -o jsonpath={{.spec.replicas}}",
                action.name
            );
            wait::until_ok(&script, APPLY_TIMEOUT, || {
                let printed = self.company.run(&script)?;
                ensure!(
                    printed == count.to_string(),
                    "it prints {printed}, not {count}"
                );
                Ok(())
            })?;
        }
        Ok(())
    }

    /// Waits until the editor's own `status` has this text.
    pub(super) fn wait_to_tell(&self, action: &Action, text: &str) -> Result<()> {
        let script = format!("kubectl reverser status deploy/web -n {}", action.name);
        self.company
            .wait_to_read(Some(&action.editor()), &script, text)
            .map(drop)
    }

    pub(super) fn wait_for_event(&self, reason: &str) -> Result<()> {
        let script = format!("kubectl get events -A --field-selector reason={reason}");
        self.company
            .wait_to_read(None, &script, "Warning")
            .map(drop)
    }

    pub(super) fn expect_no_forced_upgrade(&self) -> Result<()> {
        if self.applier == Applier::Flux {
            let releases = self.company.run("kubectl get helmreleases -A -o yaml")?;
            ensure!(!releases.contains("forceAt"), "{releases}");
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

    pub(super) fn wait_until_kept(&self, actions: &[&Action]) -> Result<()> {
        wait::until_ok("the kept writes", wait::GENEROUS, || {
            let holds = self.holds()?;
            let is_kept = |action: &&Action| {
                let name = format!("/{}", action.name);
                holds.iter().any(|hold| {
                    text(&hold["applier"]).ends_with(&name) && hold["deadline"].is_string()
                })
            };
            ensure!(actions.iter().all(is_kept), "{holds:?}");
            Ok(())
        })
    }

    pub(super) fn wait_for_no_holds(&self) -> Result<()> {
        wait::until_ok("the end of the protections", APPLY_TIMEOUT, || {
            let holds = self.holds()?;
            ensure!(holds.is_empty(), "{holds:?}");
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

    /// Returns the replica counts that the Deployment has had.
    pub(super) fn counts(&self, action: &Action, since: u64) -> Result<Vec<u32>> {
        let history = self.cluster.history()?.into_iter();
        let own = history.filter(|event| {
            event.version > since
                && event.namespace == action.name
                && event.object == "Deployment/web"
        });
        let count = |field: String| field.strip_prefix(".spec.replicas=")?.parse().ok();
        Ok(own
            .flat_map(|event| event.fields)
            .flatten()
            .filter_map(count)
            .collect())
    }

    /// Returns whether the Deployment has had another count after this one.
    pub(super) fn was_reverted(&self, action: &Action, count: u32, since: u64) -> Result<bool> {
        let counts = self.counts(action, since)?.into_iter();
        let since_the_fix = Vec::from_iter(counts.skip_while(|it| *it != count));
        ensure!(
            !since_the_fix.is_empty(),
            "the watch has not seen the fix of {}",
            action.name
        );
        Ok(since_the_fix.iter().any(|it| *it != count))
    }

    pub(super) fn metric(&self, family: &str, labels: &[&str]) -> Result<f64> {
        Ok(Scrape::of(self.company.env.metrics_port)?.sum(family, labels))
    }
}
