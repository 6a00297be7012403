//! Small copies of layouts that public repositories have, beside real appliers and after `init --apply`.

mod argocd;
mod flux;

use anyhow::{Result, ensure};

use super::company::Company;

/// Ends with the containers of its Pods.
fn deployment(name: &str, image: &str) -> String {
    format!(
        "apiVersion: apps/v1
kind: Deployment
metadata:
  name: {name}
spec:
  replicas: 2
  selector:
    matchLabels: {{app: {name}}}
  template:
    metadata:
      labels: {{app: {name}}}
    spec:
      containers:
        - name: app
          image: example.com/{name}:{image}
"
    )
}

/// Writes a chart with one template.
fn write_chart(company: &Company, name: &str, values: &str, template: &str) -> Result<()> {
    let metadata = format!("apiVersion: v2\nname: {name}\nversion: 1.0.0\n");
    write(
        company,
        &[
            (&format!("charts/{name}/Chart.yaml"), &metadata),
            (&format!("charts/{name}/values.yaml"), values),
            (&format!("charts/{name}/templates/workload.yaml"), template),
        ],
    )
}

/// Has the applier fetch the branch until a Deployment has this tag.
fn expect_deployed(company: &Company, fetch: &str, name: &str, tag: &str) -> Result<()> {
    let image = format!("kubectl get deploy/{name} -n shop -o jsonpath={{..image}} | cut -d: -f2");
    company.wait_for(&format!("{fetch} > /dev/null; sleep 1; {image}"), tag)
}

/// Pushes a release that gives a Deployment the tag `released`, and then reverts it.
fn release_and_revert(
    company: &Company,
    (fetch, script): (&str, &str),
    name: &str,
    fix: &str,
) -> Result<()> {
    company.push(script)?;
    let release = company.run("git rev-parse HEAD")?;
    expect_deployed(company, fetch, name, "released")?;

    company.run(&format!(
        "git pull --quiet; git revert --no-edit {}; git push --quiet",
        release.trim()
    ))?;
    expect_deployed(company, fetch, name, fix)
}

fn write(company: &Company, files: &[(&str, &str)]) -> Result<()> {
    for (path, text) in files {
        let text = text.replace("@URL@", &company.remote.url);
        company
            .terminal
            .home
            .write(&format!("repository/{path}"), text)?;
    }
    Ok(())
}

/// Waits for the commit that adds a text, and compares the lines that it adds and removes in each file.
fn expect_commit(company: &Company, text: &str, changes: &str) -> Result<()> {
    let log =
        format!("git pull --quiet; git log --format= --numstat --pickaxe-all -S '{text}' | xargs");
    company.wait_for(&log, changes)
}

fn expect_refusal(company: &Company, command: &str, reason: &str) -> Result<()> {
    let before = company.our_commits()?;
    company.run_as("ada", &format!("kubectl {command}"))?;
    company.wait_to_read(
        None,
        "kubectl get gitchanges -n gitops-reverser -o jsonpath={..message}",
        reason,
    )?;
    ensure!(company.our_commits()? == before);
    Ok(())
}
