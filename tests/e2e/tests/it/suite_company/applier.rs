//! Has Flux or Argo CD fetch and apply, in place of their polls, and reads the results.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use anyhow::{Result, ensure};
use serde_json::Value;
use testkit::wait;

use super::action::{Action, Application};
use super::cluster::{items, text};
use super::site::Site;

const REQUESTED_AT: &str = "reconcile.fluxcd.io/requestedAt";
const REFRESH: &str = "argocd.argoproj.io/refresh";
const REFRESH_SET: &str = "argocd.argoproj.io/application-set-refresh";
/// Longer than Argo CD's longest delay of a self-heal.
pub(super) const APPLY_TIMEOUT: Duration = Duration::from_mins(6);

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Applier {
    Flux,
    ArgoCd,
}

impl fmt::Display for Applier {
    /// Prints the name of its folder in the example.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Flux => "flux",
            Self::ArgoCd => "argocd",
        })
    }
}

#[derive(Debug, PartialEq)]
enum Run {
    Unfinished,
    Applied,
    Failed(String),
}

impl Site {
    /// Waits until every applier has tried the tip, and those of these actions have corrected drift.
    pub(super) fn deploy(&self, actions: &[&Action]) -> Result<()> {
        let mut fetched = String::new();
        self.wait_for_runs(&mut fetched)?;
        self.end_intervals(actions)?;
        self.wait_for_runs(&mut fetched)
    }

    /// Ends the interval at which the applier fetches.
    pub(super) fn poll(&self) -> Result<()> {
        if self.applier == Applier::Flux {
            return self.request("gitrepositories --all -n flux-system");
        }
        self.company.run(&format!(
            "kubectl annotate --overwrite applicationsets --all -n argocd {REFRESH_SET}=true --field-manager=argocd-server"
        ))?;
        wait::until_ok("the generators", APPLY_TIMEOUT, || {
            let sets = self
                .cluster
                .list("/apis/argoproj.io/v1alpha1/applicationsets")?;
            let is_done = |set: &Value| set["metadata"]["annotations"][REFRESH_SET].is_null();
            ensure!(sets.iter().all(is_done), "a set has not been refreshed");
            Ok(())
        })?;
        self.request("applications --all -n argocd")
    }

    /// Has Flux apply what it has fetched. Argo CD's self-heal needs no request.
    pub(super) fn end_intervals(&self, actions: &[&Action]) -> Result<()> {
        if self.applier == Applier::ArgoCd || actions.is_empty() {
            return Ok(());
        }
        let names = Vec::from_iter(actions.iter().map(|action| action.applier_name()));
        self.request(&format!(
            "kustomizations -n flux-system {}",
            names.join(" ")
        ))?;
        for action in actions {
            if matches!(action.application, Application::Cache | Application::Search) {
                self.request(&format!("helmreleases --all -n {}", action.name))?;
            }
        }
        Ok(())
    }

    /// Returns the appliers that have not applied the tip, each with its state.
    pub(super) fn failing_appliers(&self) -> Result<BTreeMap<String, String>> {
        let failing = self
            .runs(&self.tip()?)?
            .into_iter()
            .filter(|(_, run)| *run != Run::Applied);
        Ok(failing
            .map(|(name, run)| (name, format!("{run:?}")))
            .collect())
    }

    pub(super) fn has_unfinished_run(&self) -> Result<bool> {
        let runs = self.runs(&self.tip()?)?;
        Ok(runs.iter().any(|(_, run)| *run == Run::Unfinished))
    }

    fn request(&self, objects: &str) -> Result<()> {
        let annotation = match self.applier {
            Applier::Flux => format!("{REQUESTED_AT}=$(date +%s%N) --field-manager=flux"),
            Applier::ArgoCd => format!("{REFRESH}=normal --field-manager=argocd-server"),
        };
        self.company
            .run(&format!(
                "kubectl annotate --overwrite {objects} {annotation}"
            ))
            .map(drop)
    }

    /// Requests a fetch whenever the tip is not the `fetched` one.
    fn wait_for_runs(&self, fetched: &mut String) -> Result<()> {
        wait::until_ok("the appliers", APPLY_TIMEOUT, || {
            let tip = self.tip()?;
            if tip != *fetched {
                self.poll()?;
                *fetched = tip;
            }
            let mut runs = self.runs(fetched)?;
            runs.retain(|(_, run)| *run == Run::Unfinished);
            ensure!(runs.is_empty(), "{runs:?}");
            Ok(())
        })
    }

    fn runs(&self, commit: &str) -> Result<Vec<(String, Run)>> {
        let (paths, run): (&[_], fn(&Value, &str) -> Run) = match self.applier {
            Applier::Flux => (
                &[
                    "/apis/kustomize.toolkit.fluxcd.io/v1/kustomizations",
                    "/apis/helm.toolkit.fluxcd.io/v2/helmreleases",
                ],
                flux_run,
            ),
            Applier::ArgoCd => (&["/apis/argoproj.io/v1alpha1/applications"], argocd_run),
        };
        let mut runs = Vec::new();
        for path in paths {
            for object in self.cluster.list(path)? {
                runs.push((text(&object["metadata"]["name"]), run(&object, commit)));
            }
        }
        Ok(runs)
    }
}

fn flux_run(object: &Value, commit: &str) -> Run {
    let (metadata, status) = (&object["metadata"], &object["status"]);
    let Some(ready) = items(&status["conditions"]).find(|condition| condition["type"] == "Ready")
    else {
        return Run::Unfinished;
    };
    let request = &metadata["annotations"][REQUESTED_AT];
    let has_input = match object["kind"] == "HelmRelease" {
        true => status["lastAttemptedGeneration"] == metadata["generation"],
        false => text(&status["lastAttemptedRevision"]).ends_with(commit),
    };
    let is_current = has_input
        && ready["observedGeneration"] == metadata["generation"]
        && (request.is_null() || *request == status["lastHandledReconcileAt"]);

    match ready["status"].as_str() {
        Some("True") if is_current => Run::Applied,
        Some("False") if is_current => Run::Failed(text(&ready["message"])),
        _ => Run::Unfinished,
    }
}

fn argocd_run(application: &Value, commit: &str) -> Run {
    let status = &application["status"];
    let (compared, operation) = (&status["sync"], &status["operationState"]);
    if !application["metadata"]["annotations"][REFRESH].is_null()
        || compared["comparedTo"]["source"] != application["spec"]["source"]
    {
        return Run::Unfinished;
    }
    if let Some(error) =
        items(&status["conditions"]).find(|condition| condition["type"] == "ComparisonError")
    {
        return Run::Failed(text(&error["message"]));
    }

    let has_failed = matches!(operation["phase"].as_str(), Some("Failed" | "Error"));
    match compared["revision"] == commit && application["operation"].is_null() {
        true if compared["status"] == "Synced" => Run::Applied,
        true if has_failed && operation["syncResult"]["revision"] == commit => {
            Run::Failed(text(&operation["message"]))
        }
        _ => Run::Unfinished,
    }
}
