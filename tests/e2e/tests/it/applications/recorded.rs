//! Many Kustomizations whose status is written by hand, as Flux would leave it.
#![allow(clippy::print_stdout, reason = "the benchmark prints its figures")]

use std::collections::BTreeSet;
use std::time::Instant;

use anyhow::{Result, ensure};
use e2e::env::{OPERATOR_NAMESPACE, REPOSITORY};
use serde_json::{Value, json};
use testkit::wait;

use super::company::{Company, TARGET};
use crate::manual::Terminal;

const KUSTOMIZE: &str = "kustomize.toolkit.fluxcd.io";
const SOURCE: &str = "source.toolkit.fluxcd.io";

pub(crate) fn crd(group: &str, kind: &str, plural: &str) -> Value {
    let schema = json!({"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}});
    let version = json!({"name": "v1", "served": true, "storage": true, "schema": schema});
    json!({
        "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": {"name": format!("{plural}.{group}")},
        "spec": {"group": group, "scope": "Namespaced", "names": {"kind": kind, "plural": plural}, "versions": [version]},
    })
}

pub(crate) fn kustomization(name: &str, path: &str) -> Value {
    json!({
        "apiVersion": format!("{KUSTOMIZE}/v1"), "kind": "Kustomization", "metadata": {"name": name, "namespace": "flux-system"},
        "spec": {"path": path, "prune": true, "sourceRef": {"kind": "GitRepository", "name": "flux-system"}},
    })
}

pub(crate) fn applied(
    mut applier: Value,
    commit: &str,
    inventory: impl Iterator<Item = String>,
) -> Value {
    let entries = Vec::from_iter(inventory.map(|id| json!({"id": id, "v": "v1"})));
    let revision = format!("main@sha1:{commit}");
    applier["status"] = json!({"lastAppliedRevision": revision, "lastAttemptedRevision": revision, "inventory": {"entries": entries}});
    applier
}

/// Pushes so many applications from the clone `repository`, and creates what Flux would. The first is suspended.
///
/// Each is a ConfigMap `app-N` in `shop`, from a base and two overlays of which one is deployed.
pub(crate) fn deploy(terminal: &Terminal, url: &str, count: usize) -> Result<()> {
    deploy_in(terminal, url, count, |_| "shop".to_owned())
}

/// The same, with a namespace for each number.
pub(super) fn deploy_in(
    terminal: &Terminal,
    url: &str,
    count: usize,
    namespace_of: fn(usize) -> String,
) -> Result<()> {
    let namespaces = Vec::from_iter((0..count).map(namespace_of));
    let names = Vec::from_iter((0..count).map(|number| format!("app-{number}")));
    let child = |name: &String| kustomization(name, &format!("./apps/{name}/production"));
    for (name, namespace) in names.iter().zip(&namespaces) {
        let document = format!(
            "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: {name}\ndata:\n  color: blue\n"
        );
        let overlay = format!("namespace: {namespace}\nresources:\n  - ../base\n");
        for (path, text) in [
            (format!("apps/{name}/base/settings.yaml"), document),
            (
                format!("apps/{name}/base/kustomization.yaml"),
                "resources:\n  - settings.yaml\n".to_owned(),
            ),
            (
                format!("apps/{name}/production/kustomization.yaml"),
                overlay.clone(),
            ),
            (format!("apps/{name}/staging/kustomization.yaml"), overlay),
            (
                format!("cluster/{name}.yaml"),
                serde_yaml::to_string(&child(name))?,
            ),
        ] {
            terminal.home.write(&format!("repository/{path}"), text)?;
        }
    }
    let commit = terminal.run("cd repository; git add .; git commit --quiet -m 'Add the applications'; git push --quiet; git rev-parse HEAD")?;

    let children = names
        .iter()
        .map(|name| format!("flux-system_{name}_{KUSTOMIZE}_Kustomization"));
    let mut objects = vec![
        json!({"apiVersion": format!("{SOURCE}/v1"), "kind": "GitRepository", "metadata": {"name": "flux-system", "namespace": "flux-system"}, "spec": {"url": url, "ref": {"branch": "main"}}}),
        applied(
            kustomization("flux-system", "./cluster"),
            commit.trim(),
            children,
        ),
    ];
    for (name, namespace) in names.iter().zip(&namespaces) {
        let labels = json!({format!("{KUSTOMIZE}/name"): name, format!("{KUSTOMIZE}/namespace"): "flux-system"});
        objects.push(applied(
            child(name),
            commit.trim(),
            [format!("{namespace}_{name}__ConfigMap")].into_iter(),
        ));
        objects.push(json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name, "namespace": namespace, "labels": labels}, "data": {"color": "blue"}}));
    }
    objects[2]["spec"]["suspend"] = true.into();

    let list =
        |items: Vec<Value>| json!({"apiVersion": "v1", "kind": "List", "items": items}).to_string();
    terminal.home.write(
        "crds.json",
        list(vec![
            crd(KUSTOMIZE, "Kustomization", "kustomizations"),
            crd(SOURCE, "GitRepository", "gitrepositories"),
        ]),
    )?;
    terminal.home.write("objects.json", list(objects))?;
    for namespace in BTreeSet::from_iter(namespaces) {
        terminal.run(&format!("kubectl create namespace {namespace}"))?;
    }
    terminal.run("kubectl create namespace flux-system; kubectl apply -f crds.json")?;
    wait::until_ok("the CRDs", wait::GENEROUS, || {
        // It fails instead of waiting while a CRD has no conditions.
        terminal.run("kubectl wait --for=condition=Established -f crds.json")
    })?;
    let apply = "kubectl apply --server-side --field-manager=kustomize-controller -f objects.json";
    terminal.run(apply).map(drop)
}

fn start(count: usize) -> Result<Company> {
    let mut company = Company::start(&json!({}))?;
    deploy(&company.terminal, &company.env.git.url(REPOSITORY), count)?;
    company.env.start_operator()?;
    Ok(company)
}

pub(crate) fn recolor(number: usize, color: &str) -> String {
    format!(r#"patch configmap app-{number} -n shop -p '{{"data":{{"color":"{color}"}}}}'"#)
}

fn edits_survive_downtime(company: &mut Company) -> Result<()> {
    company.shorten_window(OPERATOR_NAMESPACE, TARGET)?;
    company.edit(
        &recolor(1, "before-downtime"),
        "before-downtime",
        "apps/app-1/production/",
    )?;
    company.wait_for_row("app-1", "lastCommit")?;

    // Only the third application gets a colleague's commit.
    company.push("sed -i s/blue/released/ apps/app-2/base/settings.yaml")?;
    company.run(
        r#"kubectl kustomize apps/app-2/production | kubectl label --local -f - -o yaml kustomize.toolkit.fluxcd.io/name=app-2 kustomize.toolkit.fluxcd.io/namespace=flux-system |
          kubectl apply --server-side --field-manager=kustomize-controller -f -
        revision="main@sha1:$(git rev-parse HEAD)"
        kubectl patch kustomization app-2 -n flux-system --type=merge -p "{\"status\":{\"lastAppliedRevision\":\"$revision\",\"lastAttemptedRevision\":\"$revision\"}}""#,
    )?;
    company.edit(
        &recolor(1, "after-the-release"),
        "after-the-release",
        "apps/app-1/production/",
    )?;

    company.env.kill_operator();
    company.wait_for("kubectl reverser status > /dev/null || echo $?", "3")?;
    company.run_as(
        "ada",
        &format!(
            "kubectl {}; kubectl {}",
            recolor(0, "while-suspended"),
            recolor(2, "during-downtime")
        ),
    )?;
    company.env.start_operator()?;
    company.wait_for(
        "git pull --quiet; git grep -l 'while-suspended\\|during-downtime' | cut -d/ -f2,3 | xargs",
        "app-0/production app-2/production",
    )
}

fn each_step_of_apply_can_be_repeated(company: &Company) -> Result<()> {
    let said = company.run("kubectl reverser init --apply 2>&1 || echo exit $?")?;
    ensure!(
        said.contains("set GIT_TOKEN") && said.ends_with("exit 2\n"),
        "{said}"
    );

    let said = company.run("GIT_TOKEN=wrong kubectl reverser init --apply 2>&1 || echo exit $?")?;
    ensure!(
        said.contains("does not accept the token") && said.ends_with("exit 1\n"),
        "{said}"
    );
    company.wait_for(
        &format!("kubectl get gitproviders,gittargets -n {OPERATOR_NAMESPACE} -o name"),
        "",
    )?;

    let login = format!(
        "GIT_USERNAME={} GIT_TOKEN={}",
        e2e::env::GIT_USER,
        e2e::env::GIT_PASSWORD
    );
    let said = company.run(&format!(
        "{login} kubectl reverser init --apply 2>&1 || echo exit $?"
    ))?;
    ensure!(
        said.contains("Preview: 3 object(s) match Git") && said.ends_with("exit 4\n"),
        "{said}"
    );
    company.init("")?;

    let generations = format!(
        "kubectl get kubeproviders,gitproviders,gitbranches,gittargets,watchrules -n {OPERATOR_NAMESPACE} -o jsonpath={{..generation}}"
    );
    let before = company.run(&generations)?;
    let said = company.run("kubectl reverser init --apply 2>&1")?;
    ensure!(
        said.contains("is running") && company.run(&generations)? == before,
        "{said}"
    );

    let said = company.run(
        "kubectl reverser init --apply --pull-request --git-host=Gitea 2>&1 || echo exit $?",
    )?;
    ensure!(
        said.contains("+ spec.parentBranch")
            && said.ends_with("exit 4\n")
            && company.run(&generations)? == before,
        "{said}"
    );
    Ok(())
}

/// The chart is rendered as Argo CD would, so the operator has neither the webhook nor the right to annotate.
fn only_a_flag_changes_keep_live_of_an_existing_target(company: &Company) -> Result<()> {
    let timeout = format!(
        "kubectl get gittarget {TARGET} -n {OPERATOR_NAMESPACE} -o jsonpath={{.spec.keepLive.timeout}}"
    );
    for (flag, expected) in [
        ("", "1h"),
        ("--no-keep-live", ""),
        ("", ""),
        ("--keep-live", "1h"),
    ] {
        let said = company.init(flag)?;
        ensure!(company.run(&timeout)? == expected, "{flag}: {said}");

        for printed in [said, company.run("kubectl reverser status")?] {
            let names_values = printed.contains("rbac.keepLive=true")
                && printed.contains("attribution.admission.enabled=true");
            ensure!(names_values != expected.is_empty(), "{flag}: {printed}");
        }
    }
    Ok(())
}

fn only_a_flag_changes_the_prune_mode_of_an_existing_target(company: &Company) -> Result<()> {
    let target = format!("gittarget {TARGET} -n {OPERATOR_NAMESPACE}");
    let mode = || {
        company.run(&format!(
            "kubectl get {target} -o jsonpath={{.spec.prune.mode}}"
        ))
    };
    ensure!(mode()? == "Created");

    let never = json!({"spec": {"prune": {"mode": "Never"}}});
    company.run(&format!("kubectl patch {target} --type=merge -p '{never}'"))?;
    let said = company.init("")?;
    ensure!(
        mode()? == "Never" && said.contains("--prune-created"),
        "{said}"
    );

    let said = company.init("--prune-created")?;
    ensure!(mode()? == "Created", "{said}");
    Ok(())
}

fn a_generated_artifact_is_traced_to_its_folder(company: &Company) -> Result<()> {
    let mut generators = crd(
        "source.extensions.fluxcd.io",
        "ArtifactGenerator",
        "artifactgenerators",
    );
    generators["spec"]["versions"][0]["name"] = "v1beta1".into();
    company.env.admin.apply_all(&[
        generators,
        crd(SOURCE, "ExternalArtifact", "externalartifacts"),
    ])?;
    company.env.admin.wait_for_crds()?;

    let mut applier = kustomization("app-1", "./production");
    applier["spec"]["sourceRef"] = json!({"kind": "ExternalArtifact", "name": "app-1"});
    let copy = json!({"from": "@git/apps/generated/**", "to": "@artifact/"});
    let generator = json!({
        "apiVersion": "source.extensions.fluxcd.io/v1beta1", "kind": "ArtifactGenerator", "metadata": applier["metadata"],
        "spec": {"sources": [{"alias": "git", "kind": "GitRepository", "name": "flux-system"}], "artifacts": [{"name": "app-1", "copy": [copy]}]},
    });
    let artifact = json!({
        "apiVersion": format!("{SOURCE}/v1"), "kind": "ExternalArtifact", "metadata": applier["metadata"],
        "spec": {"sourceRef": {"kind": "ArtifactGenerator", "name": "app-1"}},
    });
    company.push(&format!(
        "git mv apps/app-1 apps/generated; echo '{applier}' > cluster/app-1.yaml"
    ))?;
    company.edit(
        &recolor(2, "fetches-the-move"),
        "fetches-the-move",
        "apps/app-2/",
    )?;
    company.env.admin.apply_all(&[generator, artifact])?;
    company.run(&format!(
        "kubectl patch kustomization app-1 -n flux-system --type=merge -p '{applier}'"
    ))?;

    company.wait_for_row("app-1", "apps/generated/production")?;
    company.edit(
        &recolor(1, "of-the-artifact"),
        "of-the-artifact",
        "apps/generated/production/",
    )
}

#[test]
fn init_applies_step_by_step_and_edits_survive_downtime() -> Result<()> {
    let mut company = start(3)?;
    let result = each_step_of_apply_can_be_repeated(&company)
        .and_then(|()| only_a_flag_changes_keep_live_of_an_existing_target(&company))
        .and_then(|()| only_a_flag_changes_the_prune_mode_of_an_existing_target(&company))
        .and_then(|()| edits_survive_downtime(&mut company));
    company.explain(result)
}

#[test]
#[ignore = "suite flux"]
fn edits_of_300_applications_survive_downtime() -> Result<()> {
    let mut company = start(300)?;
    let result = company
        .init("")
        .and_then(|_| edits_survive_downtime(&mut company))
        .and_then(|()| a_generated_artifact_is_traced_to_its_folder(&company));
    company.explain(result)
}

/// Returns the watches, the seconds to Ready, the milliseconds of CPU for an edit, and the peak memory in MiB.
fn measure(count: usize) -> Result<[f64; 4]> {
    const EDITS: u32 = 20;
    let company = start(count)?;
    let started = Instant::now();
    company.init("--timeout=5m")?;
    let ready = started.elapsed();
    company.shorten_window(OPERATOR_NAMESPACE, TARGET)?;
    company.edit(&recolor(0, "first-edit"), "first-edit", "apps/app-0/")?;

    let before = company.env.operator()?.usage()?;
    for number in 1..=EDITS as usize {
        let color = format!("color-{number}-");
        company.edit(&recolor(number % count, &color), &color, "apps/")?;
    }
    let after = company.env.operator()?.usage()?;
    let per_edit = after.cpu_time.saturating_sub(before.cpu_time) / EDITS;
    Ok([
        company.streams()?.parse()?,
        ready.as_secs_f64(),
        per_edit.as_secs_f64() * 1000.0,
        f64::from(u32::try_from(after.peak / 1024)?),
    ])
}

#[test]
#[ignore = "bench applications"]
fn benchmark_10_and_300_applications() -> Result<()> {
    let (few, many) = (measure(10)?, measure(300)?);
    let names = [
        "watches",
        "seconds to Ready",
        "ms of CPU for an edit",
        "MiB at the peak",
    ];
    for ((name, few), many) in names.iter().zip(few).zip(many) {
        println!(
            "{name}: {few:.1} with 10 applications, {many:.1} with 300 ({:.1} times)",
            many / few
        );
    }
    Ok(())
}

/// Three other environments each get 100 Applications from one chart.
const PARENT_CHART: &str = r#"mkdir -p fleet/templates
printf 'apiVersion: v2\nname: fleet\nversion: 1.0.0\n' > fleet/Chart.yaml
for stage in a b c; do echo "stage: $stage" > fleet/values-$stage.yaml; done
cat > fleet/templates/members.yaml <<END
{{- range until 100 }}
---
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: {name: "app-{{ . }}"}
spec:
  source: {repoURL: "$(git remote get-url origin)", path: "apps/app-{{ . }}/staging"}
{{- end }}
END"#;

#[test]
#[ignore = "bench applications"]
fn benchmark_the_first_edit_after_a_parent_chart_changes() -> Result<()> {
    let mut company = Company::start(&json!({"helmValues": {"enabled": true}}))?;
    deploy(&company.terminal, &company.env.git.url(REPOSITORY), 100)?;
    company.push(PARENT_CHART)?;
    company.env.start_operator()?;
    company.init("--timeout=5m")?;
    company.shorten_window(OPERATOR_NAMESPACE, TARGET)?;
    company.edit(&recolor(1, "first-edit"), "first-edit", "apps/app-1/")?;

    let seconds_after = |number: usize, script: &str| {
        company.push(script)?;
        company.run("kubectl annotate gitbranch --all -A --overwrite reconcile.configbutler.ai/requestedAt=$(date +%s%N)")?;
        let (color, started) = (format!("color-{number}-"), Instant::now());
        company.edit(&recolor(number, &color), &color, "apps/")?;
        anyhow::Ok(started.elapsed().as_secs_f64())
    };
    let usual = seconds_after(2, "echo one > README.md")?;
    let first = seconds_after(3, "echo '# changed' >> fleet/templates/members.yaml")?;
    println!(
        "seconds from an edit to its commit: {usual:.1} after another commit, {first:.1} after one of the parent chart ({:.1} times)",
        first / usual
    );
    Ok(())
}
