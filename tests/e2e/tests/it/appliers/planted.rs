//! Secrets that are planted in Flux's `valuesFrom`, substitutions and patches, and in Argo CD's live parameters.

use anyhow::{Result, ensure};
use serde_json::json;

use super::client::{Resource, SECRET};
use super::folder::{Folder, Options};
use super::releases::Release;
use super::suite::Suite;
use super::tree::PATH;
use crate::leak_scanner::LeakScanner;
use crate::planted::{self, CHART, NAME, Site};

const HELM_RELEASE: Resource =
    Resource::new("helm.toolkit.fluxcd.io/v2", "HelmRelease", "helmreleases");

struct Applied(Folder);

pub(super) fn planted_secrets_leak_nowhere_and_other_edits_land(suite: &'static Suite) {
    let options = Options::alone()
        .editing_values()
        .target("capture", json!("Edits"))
        .target("substitutions", json!("Keep"));
    let mut site = Applied(Folder::committed(suite, options));
    site.install();
    planted::check(&mut site).unwrap();
}

impl Applied {
    fn is_flux(&self) -> bool {
        self.0.suite.applier.kinds().tool == "Flux"
    }

    fn install(&self) {
        let (folder, suite) = (&self.0, self.0.suite);
        let release = Release {
            name: NAME,
            chart: CHART,
            values: json!({"replicaCount": 2}),
            corrects_drift: false,
            ..Release::default()
        };
        let mut document = suite.applier.release(folder, &release);
        let spec = &mut document["spec"];
        if self.is_flux() {
            spec["maxHistory"] = json!(99);
            spec["valuesFrom"] = json!([{"kind": "Secret", "name": NAME}]);
            spec["values"]["env"] = json!({"SUBSTITUTED": "${VALUE}", "KEY_${KEY}": "set"});
            suite.client.create(
                SECRET,
                &folder.name,
                NAME,
                json!({"stringData": {"values.yaml": "{}"}}),
            );
            suite.client.create(
                SECRET,
                suite.applier.kinds().namespace,
                &self.own_name(),
                json!({}),
            );
        } else {
            spec["revisionHistoryLimit"] = json!(99);
        }

        planted::write_chart(&folder.colleague.lock().unwrap()).unwrap();
        folder.push_files(&[(&format!("{PATH}/{NAME}.yaml"), document)]);
        folder.apply(PATH, &[]);
    }

    /// Names the Secret with the variables, or the Application.
    fn own_name(&self) -> String {
        format!("{}-{NAME}", self.0.name)
    }

    fn deploy_with_flux(&self, revision: u64, secret: &mut dyn FnMut() -> String) {
        let (folder, client) = (&self.0, &self.0.suite.client);
        let values = json!({"env": {format!("FROM_{revision}"): secret()}});
        client.patch(
            &SECRET.path(&folder.name, NAME),
            json!({"stringData": {"values.yaml": values.to_string()}}),
        );
        let variables =
            json!({"stringData": {"VALUE": secret(), "KEY": planted::lasting_secret()}});
        client.patch(
            &SECRET.path(folder.suite.applier.kinds().namespace, &self.own_name()),
            variables,
        );

        let patched = secret();
        let patch = json!([{"op": "add", "path": format!("/spec/values/env/PATCHED_{revision}"), "value": patched}]);
        let spec = json!({
            "postBuild": {"substituteFrom": [{"kind": "Secret", "name": self.own_name()}]},
            "patches": [{"target": {"kind": "HelmRelease"}, "patch": patch.to_string()}],
        });
        client.patch(&folder.applier_path(), json!({"spec": spec}));
        folder.fetch_and_apply();

        folder.wait("the upgrade", || {
            let release = client.get(&HELM_RELEASE.path(&folder.name, NAME))?;
            ensure!(release["spec"].to_string().contains(&patched));
            ensure!(
                release["status"]["observedGeneration"] == release["metadata"]["generation"],
                "{}",
                release["status"]
            );
            Ok(())
        });
    }

    fn deploy_with_argo_cd(&self, revision: u64, secret: &mut dyn FnMut() -> String) {
        let (folder, kinds) = (&self.0, self.0.suite.applier.kinds());
        let (client, path) = (
            &folder.suite.client,
            kinds.applier.path(kinds.namespace, &self.own_name()),
        );
        folder.fetch_and_apply();

        let names = [
            format!("env.URL_{revision}"),
            format!("env.KEY_{revision}"),
            "env.ROTATED".to_owned(),
        ];
        let parameters = json!(names.map(|name| json!({"name": name, "value": secret()})));
        client.patch(
            &path,
            json!({"spec": {"source": {"helm": {"parameters": parameters}}}}),
        );

        folder.wait("the sync", || {
            let status = &client.get(&path)?["status"];
            let last = status["history"]
                .as_array()
                .and_then(|history| history.last());
            ensure!(
                last.is_some_and(|entry| entry["source"]["helm"]["parameters"] == parameters),
                "{status}"
            );
            Ok(())
        });
    }
}

impl Site for Applied {
    fn kubectl(&self, arguments: &[&str]) -> Result<String> {
        self.0
            .suite
            .client
            .kubectl
            .run(&[arguments, &["-n", &self.0.name]].concat())
    }

    fn deploy(&mut self, revision: u64, secret: &mut dyn FnMut() -> String) -> Result<()> {
        match self.is_flux() {
            true => self.deploy_with_flux(revision, secret),
            false => self.deploy_with_argo_cd(revision, secret),
        }
        Ok(())
    }

    fn create_target(&mut self) -> Result<()> {
        self.0.observe();
        Ok(())
    }

    fn restart_operator(&mut self) -> Result<()> {
        self.0.suite.env().stop_operator()?;
        self.0.start_operator(true);
        self.0.wait_quiet();
        Ok(())
    }

    fn values(&self) -> Result<String> {
        self.0
            .repository
            .file("main", &format!("{PATH}/{NAME}.yaml"))
    }

    fn search_files(&self, scanner: &LeakScanner) {
        scanner.check_objects(self.0.repository.path());
        scanner.check_folder(self.0.suite.env().logs());
    }
}
