//! Changes that the field managers give to the applier: those of a container that has a variable twice, and others.

use anyhow::{Result, ensure};
use e2e::env::{OPERATOR_NAMESPACE, REPOSITORY};
use serde_json::json;
use testkit::wait;

use super::company::{Company, TARGET};
use super::recorded::{self, recolor};

const ENV: &str =
    "-o 'jsonpath={range .spec.template.spec.containers[0].env[*]}{.name}={.value} {end}'";

/// A Deployment with the variable `ZONE` twice.
struct Workload {
    application: &'static str,
    /// The folder of the application that has its document.
    folder: &'static str,
}

/// The edits of the second go to its overlay, because staging reads the base too.
const WORKLOADS: [Workload; 2] = [
    Workload {
        application: "app-1",
        folder: "production",
    },
    Workload {
        application: "app-2",
        folder: "base",
    },
];

impl Workload {
    fn deploy(&self, company: &Company) -> Result<()> {
        let Self {
            application: name,
            folder,
        } = self;
        let env = [("ZONE", "north"), ("ZONE", "south"), ("MODE", "fast")]
            .map(|(name, value)| json!({"name": name, "value": value}));
        let pod = json!({"metadata": {"labels": {"app": name}}, "spec": {"containers": [{"name": "web", "image": "web:1", "env": env}]}});
        let mut deployment = json!({
            "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name},
            "spec": {"selector": {"matchLabels": {"app": name}}, "template": pod},
        });
        let home = &company.terminal.home;
        home.write("web.yaml", serde_yaml::to_string(&deployment)?)?;
        company.push(&format!(
            "cp ~/web.yaml apps/{name}/{folder}/; echo '  - web.yaml' >> apps/{name}/{folder}/kustomization.yaml"
        ))?;

        deployment["metadata"]["labels"] = json!({"kustomize.toolkit.fluxcd.io/name": name, "kustomize.toolkit.fluxcd.io/namespace": "flux-system"});
        home.write("web.json", deployment.to_string())?;
        let inventory = [
            format!("shop_{name}__ConfigMap"),
            format!("shop_{name}_apps_Deployment"),
        ];
        let commit = company.run("git rev-parse HEAD")?;
        let applied = recorded::applied(json!({}), commit.trim(), inventory.into_iter());
        company
            .run(&format!(
                "kubectl create -n shop --field-manager=kustomize-controller -f ~/web.json
            kubectl patch kustomization {name} -n flux-system --type=merge -p '{applied}'"
            ))
            .map(drop)
    }

    /// Has Ada run kubectl, and waits until both the cluster and Git have these variables.
    fn edit(&self, company: &Company, command: &str, expected: &str) -> Result<()> {
        let name = self.application;
        company.run_as(
            "ada",
            &format!(
                "kubectl {} -n shop",
                command.replace("WEB", &format!("deployment/{name}"))
            ),
        )?;
        let live = company.run(&format!("kubectl get deployment {name} -n shop {ENV}"))?;
        ensure!(live.trim() == expected, "{command}: {live}");

        wait::until_ok(format!("{command} in {name}"), wait::GENEROUS, || {
            let rendered = company.run(&format!(
                "git pull --quiet; kubectl kustomize apps/{name}/production | sed -n '/^apiVersion: apps/,$p' | kubectl label --local -f - a=b {ENV}"
            ))?;
            ensure!(rendered.trim() == expected, "{rendered}");
            Ok(())
        })?;
        let last = company.run("git log -1 --format=%an --name-only")?;
        ensure!(
            last.starts_with("ada") && !last.contains("/base/"),
            "{last}"
        );
        Ok(())
    }

    fn each_edit_is_committed(&self, company: &Company) -> Result<()> {
        let second = r#"patch WEB --type=json -p '[{"op":"replace","path":"/spec/template/spec/containers/0/env/1/value","value":"west"}]'"#;
        let first = r#"patch WEB --type=json -p '[{"op":"remove","path":"/spec/template/spec/containers/0/env/0"}]'"#;
        for (command, expected) in [
            (
                "set env WEB TRACE=deep",
                "ZONE=north ZONE=south MODE=fast TRACE=deep",
            ),
            (second, "ZONE=north ZONE=west MODE=fast TRACE=deep"),
            (
                "reverser undo WEB --yes",
                "ZONE=north ZONE=south MODE=fast TRACE=deep",
            ),
            (
                "set env WEB MODE=slow",
                "ZONE=north ZONE=south MODE=slow TRACE=deep",
            ),
            (first, "ZONE=south MODE=slow TRACE=deep"),
        ] {
            self.edit(company, command, expected)?;
        }
        Ok(())
    }
}

fn only_a_person_gets_a_row_for_a_write_as_the_applier(company: &Company) -> Result<()> {
    let as_flux = |number, color| {
        format!(
            "kubectl {} --field-manager=kustomize-controller",
            recolor(number, color)
        )
    };
    company.run(&as_flux(1, "applied"))?;
    company.run_as("ada", &as_flux(2, "disguised"))?;

    let rows = "kubectl get gitchanges -A -o 'jsonpath={range .items[?(@.spec.object.kind==\"ConfigMap\")]}{.spec.object.name} {.spec.author} {.status.reason};{end}'";
    let expected = "app-2 ada WrittenAsApplier;";
    let printed = company.wait_to_read(None, rows, expected)?;
    ensure!(printed == expected, "{printed}");
    company.wait_to_read(
        Some("ada"),
        "kubectl reverser status -n shop",
        "cannot be told from",
    )?;
    company.assert_unwritten("disguised")
}

#[test]
fn no_change_by_a_person_is_hidden_by_the_field_managers() -> Result<()> {
    let mut company = Company::with_webhook()?;
    recorded::deploy(&company.terminal, &company.env.git.url(REPOSITORY), 3)?;
    company.run("kubectl create rolebinding ada -n shop --clusterrole=edit --user=ada")?;
    WORKLOADS
        .iter()
        .try_for_each(|workload| workload.deploy(&company))?;
    company.env.start_operator()?;
    company.init("")?;
    company.wait_for_reviews()?;
    company.shorten_window(OPERATOR_NAMESPACE, TARGET)?;

    let result = WORKLOADS
        .iter()
        .try_for_each(|workload| workload.each_edit_is_committed(&company))
        .and_then(|()| only_a_person_gets_a_row_for_a_write_as_the_applier(&company));
    company.explain(result)
}
