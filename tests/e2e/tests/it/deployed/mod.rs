//! Real Flux and Argo CD judge our description of what they deploy.
//!
//! `case` draws folders, settings and edits from `DEPLOYED_SEED`. One run applies `DEPLOYED_CASES` of them. `expansion`
//! has the appliers that other appliers generate.

mod case;
mod expansion;
mod history;
mod schemas;

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use testkit::appliers::{ArgoCd, Flux};
use testkit::{ControlPlane, GitClone, GitServer, Kubectl, wait};

use self::case::{Applier, Case, Edit, SUPPLIED_TEXT};
use crate::pull::Cli;
use crate::rng::{Rng, from_environment};

const REPOSITORY: &str = "platform";

#[test]
#[ignore = "suite flux"]
fn flux_deploys_what_we_compare() -> Result<()> {
    let control_plane = ControlPlane::start()?;
    let _flux = Flux::start(&control_plane)?;
    prove(Applier::Flux, &control_plane)
}

#[test]
#[ignore = "suite argocd"]
fn argocd_deploys_what_we_compare() -> Result<()> {
    ArgoCd::prepare_and_isolate()?;

    let control_plane = ControlPlane::start()?;
    let _argocd = ArgoCd::start(&control_plane)?;
    prove(Applier::ArgoCd, &control_plane)
}

fn prove(applier: Applier, control_plane: &ControlPlane) -> Result<()> {
    let mut rng = Rng(from_environment("DEPLOYED_SEED", 1));
    let numbers = 0..from_environment("DEPLOYED_CASES", 40);
    let git = GitServer::builder().start()?;
    git.create_repository(REPOSITORY)?;
    let clone = git.clone(REPOSITORY)?;
    let site = Site {
        applier,
        cases: numbers
            .map(|number| Case::draw(applier, number, &mut rng))
            .collect(),
        admin: control_plane.as_admin()?,
        cli: Cli::install(control_plane.admin(), clone.path()),
        url: git.url(REPOSITORY),
        clone,
    };

    for (path, text) in site.cases.iter().flat_map(Case::files) {
        site.clone.write(&path, &text)?;
    }
    site.commit_and_apply()?;
    site.assert_clean()?;

    site.edit_and_pull()?;
    site.commit_and_apply()?;
    for (case, edit) in site.edits() {
        let live = site
            .admin
            .json(&["get", &edit.object, "-n", &case.name, "-o=json"])?;
        assert_eq!(edit.is_in(&live), !edit.is_supplied, "{edit:?} of {case:?}");
    }
    site.assert_clean()
}

struct Site {
    applier: Applier,
    cases: Vec<Case>,
    admin: Kubectl,
    cli: Cli,
    clone: GitClone,
    url: String,
}

impl Site {
    fn edits(&self) -> impl Iterator<Item = (&Case, &Edit)> {
        self.cases
            .iter()
            .flat_map(|case| case.edits.iter().map(move |edit| (case, edit)))
    }

    fn commit_and_apply(&self) -> Result<()> {
        self.clone.commit("Change the applications")?;
        self.clone.push()?;
        let commit = self.clone.head()?;
        let objects = self
            .cases
            .iter()
            .flat_map(|case| case.objects(&self.url, &commit));
        self.admin.apply_all(&Vec::from_iter(objects))?;

        for case in &self.cases {
            wait::until_ok(format!("the apply of {case:?}"), wait::GENEROUS, || {
                let status = self.status_of(case)?;
                let operation = &status["operationState"];
                let is_applied = match self.applier {
                    Applier::Flux => status["lastAppliedRevision"] == format!("main@sha1:{commit}"),
                    Applier::ArgoCd => {
                        operation["phase"] == "Succeeded"
                            && operation["syncResult"]["revision"] == commit
                            && status["sync"]["revision"] == commit
                    }
                };
                ensure!(is_applied, "{status}");
                Ok(())
            })?;
        }
        Ok(())
    }

    fn status_of(&self, case: &Case) -> Result<Value> {
        let (kind, namespace) = match self.applier {
            Applier::Flux => ("kustomization", Flux::NAMESPACE),
            Applier::ArgoCd => ("application", ArgoCd::NAMESPACE),
        };
        Ok(self
            .admin
            .json(&["get", kind, &case.name, "-n", namespace, "-o=json"])?["status"]
            .take())
    }

    /// Asserts that exactly the applied objects are compared, that none differs, and that nothing is pruned.
    fn assert_clean(&self) -> Result<()> {
        let mut applied = 0;
        for case in &self.cases {
            let status = self.status_of(case)?;
            let inventory = status
                .get("resources")
                .unwrap_or(&status["inventory"]["entries"]);
            applied += inventory.as_array().map_or(0, Vec::len);

            self.cli.run(&format!("pull {} --prune", case.path()), 0);
            assert_eq!(self.clone.git(&["status", "--short"])?, "", "{case:?}");
        }

        let (_, summary) = self.cli.run("diff --strict", 0);
        assert!(
            summary.contains(&format!(" {applied} object(s) unchanged")),
            "{applied}: {summary}"
        );

        self.cli.run("pull --prune", 0);
        assert_eq!(self.clone.git(&["status", "--short"])?, "");
        Ok(())
    }

    /// Asserts that exactly the edits of supplied values are refused, each with the name of its applier.
    fn edit_and_pull(&self) -> Result<()> {
        for (case, edit) in self.edits() {
            let patch = edit.patch().to_string();
            self.admin.run(&[
                "patch",
                &edit.object,
                "-n",
                &case.name,
                "--type=json",
                "-p",
                &patch,
            ])?;
        }

        let has_refusals = self.edits().any(|(_, edit)| edit.is_supplied);
        let (output, _) = self
            .cli
            .run("pull -o json", if has_refusals { 3 } else { 0 });
        assert!(!output.contains(SUPPLIED_TEXT), "{output}");

        let report: Value = serde_json::from_str(&output)?;
        for (case, edit) in self.edits() {
            let name = edit.object.rsplit('/').next();
            let refusal = report["refusals"]
                .as_array()
                .into_iter()
                .flatten()
                .find(|refusal| {
                    refusal["object"]["namespace"] == case.name
                        && refusal["object"]["name"] == json!(name)
                });
            let names_applier =
                refusal.map(|refusal| refusal["message"].to_string().contains(&case.title()));
            assert_eq!(
                names_applier,
                edit.is_supplied.then_some(true),
                "{refusal:?}: {edit:?} of {case:?}"
            );
        }
        Ok(())
    }
}
