//! The README's set-up with a real applier, and then the guides that assume it, one after the other.
//!
//! Every `sh` and `console` block of a page runs in order, unless a comment `<!-- not run: REASON -->` precedes it.
//! The output that a `console` block shows must appear, apart from commits, times and ages.

use std::fs;

use anyhow::{Context as _, Result, ensure};
use e2e::env::{EnvOptions, GIT_PASSWORD, GIT_USER, REPOSITORY, TestEnv};
use serde_json::json;
use testkit::appliers::{ArgoCd, Flux};
use testkit::{ControlPlane, Controllers, wait};

use crate::applications::company::Company;

/// The administrator who follows the pages.
const READER: &str = "alice";

const BESIDE_FLUX: &[&str] = &[
    "flux",
    "outcomes",
    "commit-requests",
    "keep-live",
    "temporary-edits",
    "kustomize",
    "shared-folders",
    "edits",
    "exclusions",
    "diff-and-pull",
    "views",
    "placement",
    "attribution",
    "commit-messages",
    "commit-signing",
];

/// Commands that only read. They are repeated until they print what the page shows, as a reader would.
const QUERIES: &[&str] = &[
    "kubectl reverser status",
    "kubectl reverser diff",
    "kubectl get",
    "kubectl events",
    "git pull",
];

/// A command of a page, or a whole `sh` block, with the lines that the page shows for it.
#[derive(Debug, PartialEq)]
struct Step<'a> {
    script: String,
    shown: Vec<&'a str>,
}

fn steps(page: &str) -> Vec<Step<'_>> {
    let parts = Vec::from_iter(page.split("```"));
    let mut steps: Vec<Step> = Vec::new();
    for pair in parts.as_chunks::<2>().0 {
        let lead_in = pair[0].trim_end().lines().last().unwrap_or_default();
        if lead_in.starts_with("<!-- not run: ") {
            continue;
        }
        let step = |script: &str| Step {
            script: script.to_owned(),
            shown: Vec::new(),
        };
        match pair[1].split_once('\n') {
            Some(("sh", script)) => steps.push(step(script)),
            Some(("console", session)) => {
                for line in session.lines() {
                    match (line.strip_prefix("$ "), steps.last_mut()) {
                        (Some(command), _) => steps.push(step(command)),
                        (None, Some(last)) if last.script.ends_with('\\') => {
                            last.script.extend(["\n", line]);
                        }
                        (None, Some(last)) if line != "..." => last.shown.push(line),
                        _ => {}
                    }
                }
            }
            _ => {}
        }
    }
    steps
}

/// Collapses spaces, and replaces what differs between runs: ages, times, commits and generated names.
fn normalized(line: &str) -> String {
    let varies = |word: &str| {
        let has_digit = word.contains(|it: char| it.is_ascii_digit());
        let is_age = word.starts_with(|it: char| it.is_ascii_digit()) && word.ends_with(['s', 'm']);
        let is_time = has_digit && word.ends_with('Z');
        let is_commit = word.len() >= 7 && word.chars().all(|it| it.is_ascii_hexdigit());
        let is_generated = word.starts_with("save-") || has_digit && word.starts_with("platform.");
        is_age || is_time || is_commit || is_generated
    };
    let words = line.split_whitespace();
    Vec::from_iter(
        words.map(|word| match varies(word.trim_end_matches([',', ':'])) {
            true => "*",
            false => word,
        }),
    )
    .join(" ")
}

fn run(company: &Company, step: &Step) -> Result<()> {
    // `diff` and `status` exit with 1 or 3 when they have something to report, which the shown lines then check.
    let tolerance = if step.shown.is_empty() { "" } else { "|| true" };
    let printed = company.run_as(READER, &format!("{{\n{}\n}} 2>&1 {tolerance}", step.script))?;
    let lines = Vec::from_iter(printed.lines().map(normalized));
    for shown in &step.shown {
        ensure!(
            lines.contains(&normalized(shown)),
            "$ {}\n{printed}lacks the line {shown:?}",
            step.script
        );
    }
    Ok(())
}

/// Waits until Flux, if there is one, has applied the tip.
///
/// A script is faster than a reader. Its next edit would meet the run that its last commit has caused, and be reverted.
fn wait_for_flux(company: &Company) -> Result<()> {
    let behind = r#"tip=$(git ls-remote origin main | cut -f1)
        kubectl get kustomizations -A -o jsonpath='{range .items[*]}{.status.lastAppliedRevision}{"\n"}{end}' | grep -v "$tip" || true"#;
    if company.run(behind)?.is_empty() {
        return Ok(());
    }
    // After a commit of the reader's own, Flux would fetch only a minute later.
    company.run("kubectl annotate --overwrite gitrepository flux-system -n flux-system reconcile.fluxcd.io/requestedAt=$(date +%s%N)")?;
    company.wait_for(behind, "")
}

fn follow(company: &Company, page: &str) -> Result<()> {
    for step in steps(page) {
        let only_reads = QUERIES.iter().any(|query| step.script.starts_with(query));
        if only_reads && !step.shown.is_empty() {
            wait::until_ok("the output", wait::GENEROUS, || run(company, &step))?;
            continue;
        }
        // A save belongs to the edit before it, whose window would close during the wait.
        if !step.script.starts_with("kubectl reverser save") {
            wait_for_flux(company)?;
        }
        run(company, &step)?;
        // The end of a pause closes the commit window, which must not be that of the next edit.
        if step.script.starts_with("kubectl reverser resume") {
            std::thread::sleep(std::time::Duration::from_secs(3));
        }
    }
    Ok(())
}

fn read(path: &str) -> Result<String> {
    fs::read_to_string(testkit::tools::repository::root().join(path)).context(path.to_owned())
}

fn follow_guides(company: &Company, guides: &[&str]) -> Result<()> {
    let followed = guides.iter().try_for_each(|guide| {
        let path = format!("docs/guides/{guide}.md");
        follow(company, &read(&path)?).context(path)
    });
    company.explain(followed)
}

/// Installs the chart with the values of the README's `helm install`, and copies an example into the clone.
fn install(example: &str) -> Result<Company> {
    let options = EnvOptions {
        values: json!({
            "helmValues": {"enabled": true},
            "kubeProvider": {"allowedGitTargets": null},
            // The chart is rendered without a cluster, where these are off by default.
            "attribution": {"admission": {"enabled": true}},
            "rbac": {"userRoles": true, "keepLive": true},
        }),
        ..EnvOptions::default()
    };
    let control_plane = ControlPlane::builder()
        .controllers(Controllers::Cluster)
        .start()?;
    let company = Company::on(TestEnv::prepare(&options, control_plane)?)?;
    company.add_user(READER)?;
    company.run(&format!(
        "kubectl create clusterrolebinding reader --clusterrole=cluster-admin --user={READER}"
    ))?;
    company.copy_example(example)?;
    Ok(company)
}

fn init(company: &mut Company) -> Result<()> {
    company.env.start_operator()?;
    company.init("")?;
    company.wait_for_reviews()
}

#[test]
fn the_readme_and_the_first_guides_work_beside_flux() -> Result<()> {
    follow_beside_flux(&["flux", "outcomes", "temporary-edits"])
}

#[test]
#[ignore = "suite flux"]
fn every_guide_works_beside_flux() -> Result<()> {
    follow_beside_flux(BESIDE_FLUX)
}

fn follow_beside_flux(guides: &[&str]) -> Result<()> {
    let mut company = install("flux")?;
    let _flux = Flux::start(&company.env.control_plane)?;
    company.push(
        r"sed -i 's/^  interval: 1m/&\n  secretRef: {name: git}/' clusters/staging/sync.yaml",
    )?;
    company.run(&format!(
        "kubectl create secret generic git -n flux-system --from-literal=username={GIT_USER} --from-literal=password={GIT_PASSWORD}
        kubectl apply -f clusters/staging/sync.yaml"
    ))?;
    company.wait_for(
        r#"kubectl get kustomizations,helmreleases -A -o jsonpath='{.items[*].status.conditions[?(@.type=="Ready")].status}'"#,
        &["True"; 6].join(" "),
    )?;
    init(&mut company)?;

    let readme = read("README.md")?;
    let (_, after_init) = readme
        .split_once("kubectl reverser init --apply\n```")
        .context("the README has no block that ends with init")?;
    company.explain(follow(&company, after_init).context("README.md"))?;
    follow_guides(&company, guides)
}

#[test]
#[ignore = "suite argocd"]
fn the_guide_works_beside_argocd() -> Result<()> {
    ArgoCd::prepare_and_isolate()?;
    let mut company = install("argocd")?;
    let argocd = ArgoCd::start(&company.env.control_plane)?;
    let _application_sets = argocd.start_application_sets(&company.env.admin)?;
    company.push("")?;
    company.run(&format!(
        "kubectl create secret generic git -n argocd --from-literal=url={} --from-literal=username={GIT_USER} --from-literal=password={GIT_PASSWORD}
        kubectl label secret git -n argocd argocd.argoproj.io/secret-type=repository
        kubectl apply -f root.yaml",
        company.env.git.url(REPOSITORY)
    ))?;
    company.wait_for(
        "kubectl get applications -n argocd -o jsonpath='{.items[*].status.sync.status}'",
        &["Synced"; 7].join(" "),
    )?;
    init(&mut company)?;
    follow_guides(&company, &["argocd"])
}

#[test]
fn a_page_is_split_into_commands_and_their_output() {
    let page = "```console\n$ one \\\n  two\nshown\n...\n```\n<!-- not run: no host -->\n```sh\nthree\n```\n```yaml\nfour\n```\n```sh\nfive\n```\n";
    let step = |script: &str, shown: &[&'static str]| Step {
        script: script.to_owned(),
        shown: shown.to_vec(),
    };
    assert_eq!(
        steps(page),
        [step("one \\\n  two", &["shown"]), step("five\n", &[])]
    );
}
