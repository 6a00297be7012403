//! The users and controllers of managed clusters. Stand-ins have their names and field managers.

use anyhow::{Result, ensure};
use e2e::env::{OPERATOR_NAMESPACE, REPOSITORY};
use serde_json::json;
use testkit::Person;

use super::company::{Company, TARGET};
use super::recorded::{self, recolor};

const ROLES: &str = "arn:aws:sts::111122223333:assumed-role";
const DANA: Option<&str> = Some("dana");
const SESSION_KEY: &str = "key-of-the-session";

/// Runs kubectl with an IAM role.
fn as_role(company: &Company, role: &str, manager: &str, command: &str) -> Result<String> {
    company.run(&format!(
        "kubectl {command} --as={ROLES}/{role}/1 --as-group=programs --field-manager={manager}"
    ))
}

fn an_editor_is_told_her_role_and_gets_her_name(company: &Company) -> Result<()> {
    let dana = Person::named(&format!("{ROLES}/AWSReservedSSO_Dev_1/dana-example.com"))
        .group("developers")
        .extra("sessionName", &["dana@example.com"])
        .extra("accessKeyId", &[SESSION_KEY]);
    company
        .terminal
        .home
        .write("dana", company.env.control_plane.person(&dana)?.text()?)?;
    company.run("kubectl create role provider -n shop --verb=get,patch --resource=configmaps,serviceaccounts
        kubectl create rolebinding provider -n shop --role=provider --group=developers")?;

    company.run_as(
        "dana",
        &format!("kubectl {} --field-manager=k9s", recolor(1, "of-dana")),
    )?;
    company.wait_for(
        "git pull --quiet; git log -S of-dana --format='%an <%ae>, %ce'",
        "dana@example.com <dana@example.com>, bot@example.com",
    )?;

    let said = company.wait_to_read(
        DANA,
        "kubectl reverser status -n shop",
        "you lack the ClusterRole gitops-reverser-editor",
    )?;
    company.run(
        said.lines()
            .find(|it| it.trim_start().starts_with("kubectl create"))
            .unwrap_or("false"),
    )?;
    company.wait_to_read(DANA, "kubectl reverser status -n shop", "configmap/app-1")?;

    let shown = company.run("git log; kubectl get gitchanges,events -A -o yaml")?
        + &company.env.operator()?.log_tail();
    ensure!(!shown.contains(SESSION_KEY));
    Ok(())
}

fn what_a_program_adds_is_only_listed(company: &Company) -> Result<()> {
    let as_program = "--as=system:controller:glbc --as-group=programs --field-manager=glbc";
    for state in ["starting", "healthy"] {
        company.run(&format!(
            "kubectl annotate configmap app-2 -n shop --overwrite backends={state} {as_program}"
        ))?;
    }
    company.wait_to_read(
        None,
        "kubectl reverser status",
        "For information: ConfigMap shop/app-2",
    )?;
    company.wait_for("kubectl reverser status > /dev/null; kubectl reverser status -n shop > /dev/null; echo fine", "fine")?;

    company.run(&format!(
        "kubectl {} {as_program}",
        recolor(2, "of-a-program")
    ))?;
    company.wait_to_read(
        None,
        "kubectl reverser status",
        "Not written: ConfigMap shop/app-2",
    )?;
    company.run(&format!("kubectl {} {as_program}", recolor(2, "blue")))?;
    company.wait_to_read(None, "kubectl reverser status", "is in sync")?;

    as_role(
        company,
        "queues",
        "controller",
        "annotate configmap app-2 -n shop queue=of-a-controller",
    )
    .map(drop)
}

fn its_items_stay_out_of_an_edited_list(company: &Company) -> Result<()> {
    let set = |names: &[&str]| {
        let secrets = Vec::from_iter(names.iter().map(|name| json!({"name": name})));
        format!(
            "patch serviceaccount web -n shop --type=merge -p '{}'",
            json!({"imagePullSecrets": secrets})
        )
    };
    let as_program = "--as=system:serviceaccount:openshift-infra:pull --as-group=programs --field-manager=pull-secrets";
    company.run(&format!(
        "kubectl {} {as_program}; kubectl annotate serviceaccount web -n shop pull-secret=generated {as_program}",
        set(&["of-git", "generated"])
    ))?;

    company.edit(
        &set(&["of-git", "generated", "first"]),
        "first",
        "apps/app-1/",
    )?;
    company.edit(
        &set(&["of-git", "generated", "first", "second"]),
        "second",
        "apps/app-1/",
    )?;
    company.wait_for("git pull --quiet; kubectl kustomize apps/app-1/production | sed -n 's/^- name: //p' | xargs", "of-git first second")?;
    company.assert_unwritten("generated")
}

fn only_a_named_applier_keeps_an_edit_live(company: &Company) -> Result<()> {
    company.env.git.stop();
    let heal = |role, number| {
        as_role(
            company,
            role,
            "argocd-controller",
            &format!("{} -o jsonpath={{.data.color}}", recolor(number, "blue")),
        )
    };
    for number in [1, 2] {
        company.run_as("ada", &format!("kubectl {}", recolor(number, "fixed")))?;
    }

    ensure!(heal("argocd", 2)? == "fixed" && company.condition("KeepLiveReady")? == "True");
    let revert = format!("{} -o jsonpath={{.data.color}}", recolor(1, "of-dana"));
    ensure!(as_role(company, "unnamed", "argocd-controller", &revert)? == "of-dana");
    let said = company.wait_to_read(
        None,
        "kubectl reverser status",
        "assumed-role/unnamed/1\" has reverted",
    )?;
    ensure!(said.contains("attribution.appliers"), "{said}");
    company.env.git.resume()
}

/// Gives `app-1` a ServiceAccount, as Flux would.
fn deploy_account(company: &Company) -> Result<()> {
    let account = "apiVersion: v1\nkind: ServiceAccount\nmetadata:\n  name: web\nimagePullSecrets:\n  - name: of-git\n";
    company
        .terminal
        .home
        .write("repository/apps/app-1/production/account.yaml", account)?;
    company.push("echo '  - account.yaml' >> apps/app-1/production/kustomization.yaml")?;

    let entries = ["shop_app-1__ConfigMap", "shop_web__ServiceAccount"].map(str::to_owned);
    let commit = company.run("git rev-parse HEAD")?;
    let status = recorded::applied(json!({}), commit.trim(), entries.into_iter());
    company.run(&format!(
        "kubectl label --local -f apps/app-1/production/account.yaml -o yaml kustomize.toolkit.fluxcd.io/name=app-1 kustomize.toolkit.fluxcd.io/namespace=flux-system |
            kubectl apply -n shop --server-side --field-manager=kustomize-controller -f -
        kubectl patch kustomization app-1 -n flux-system --type=merge -p '{status}'"
    )).map(drop)
}

#[test]
fn no_role_is_inferred_from_the_shape_of_a_name() -> Result<()> {
    let mut company = Company::with_webhook_and(&json!({
        "rbac": {"keepLive": true, "kubeSystemBinding": false},
        "attribution": {"appliers": [format!("{ROLES}/argocd/*")], "controllers": [format!("{ROLES}/queues/*")]},
    }))?;
    recorded::deploy(&company.terminal, &company.env.git.url(REPOSITORY), 3)?;
    deploy_account(&company)?;
    company.run(
        "kubectl create rolebinding editors -n shop --clusterrole=edit --user=ada --group=programs",
    )?;
    company.env.start_operator()?;

    let scenario = || {
        let said =
            company.init("--committer='Bot <bot@example.com>' --email-domain=example.com")?;
        ensure!(
            said.contains("Your edits get the author administrator <administrator@example.com>"),
            "{said}"
        );
        company.shorten_window(OPERATOR_NAMESPACE, TARGET)?;
        company.wait_for_reviews()?;

        what_a_program_adds_is_only_listed(&company)?;
        an_editor_is_told_her_role_and_gets_her_name(&company)?;
        its_items_stay_out_of_an_edited_list(&company)?;
        company.wait_for("git log -S second --format=%ae", "ada@example.com")?;
        company.assert_unwritten("of-a-")?;
        only_a_named_applier_keeps_an_edit_live(&company)
    };
    company.explain(scenario())
}
