//! Charts that the operator must stop or refuse. The suite `node` runs the same check in a Pod.

use anyhow::{Result, ensure};
use e2e::env::{FOLDER, REPOSITORY, TEAM};
use e2e::helm::Helm;
use e2e::releases::{self, PANEL, TARGET};
use serde_json::json;
use testkit::{GitClone, GitServer, Kubectl, wait};

use super::operator::{kubectl, prepare, wait_refusal};

/// Harmless until an edit chooses one of these colors.
const TEMPLATE: &str = r#"{{ if eq .Values.data.color "endless" }}
{{- $many := until 100000 }}{{ range $many }}{{ range $many }}{{ end }}{{ end }}
{{- else if eq .Values.data.color "hungry" }}
{{- $kept := list }}{{ range until 1000 }}{{ $kept = append $kept (repeat 1000000 "x") }}{{ end }}
{{- else if .Values.isBroken }}{{ fail "a host is required" }}
{{- end }}
"#;
const VALUES: &str = "data:\n  color: yellow\n";

/// An installation that may run Helm, and has the usual mirror.
pub(crate) struct Installation<'a> {
    pub(crate) admin: &'a Kubectl,
    pub(crate) git: &'a GitServer,
    /// Where the operator would reach that server, without a path.
    pub(crate) url: &'a str,
    pub(crate) clone: GitClone,
    pub(crate) helm: &'a dyn Fn(&[String]) -> Result<String>,
}

#[test]
#[ignore = "suite helm"]
fn an_endless_template_waits_alone_and_a_hungry_one_or_an_unlisted_source_is_refused() -> Result<()>
{
    let (mut env, helm) = (prepare()?, Helm::new()?);
    env.start_operator()?;
    check(&Installation {
        admin: &env.admin,
        git: &env.git,
        url: &format!("http://{}", env.git.address()),
        clone: env.git.clone_directly(REPOSITORY)?,
        helm: &|arguments| helm.run(Some(env.control_plane.admin()), arguments),
    })
}

pub(crate) fn check(installation: &Installation) -> Result<()> {
    let Installation {
        admin, git, clone, ..
    } = installation;
    install(installation)?;
    let paint = |name: &str| {
        kubectl(
            admin,
            &format!(
                "patch configmap {name} -p {}",
                json!({"data": {"color": name}})
            ),
        )
    };
    let wait_file = |path: &str, word: &str| {
        wait::until_ok(format!("{word} in {path}"), wait::GENEROUS, || {
            clone.pull()?;
            ensure!(clone.read(path)?.contains(word));
            Ok(())
        })
    };
    for (name, words) in [
        ("endless", ["helm-time-limit", "the edit waits"]),
        ("hungry", ["helm-render-failed", "memory"]),
        ("unlisted", ["helm-chart-unavailable", "chartSources"]),
    ] {
        paint(name)?;
        wait_file(
            &format!("{FOLDER}/{TEAM}/configmaps/{name}.yaml"),
            &format!("color: {name}"),
        )?;
        wait_refusal(admin, name, &words)?;
        clone.pull()?;
        ensure!(clone.read(&releases::values_file(name))? == VALUES);
    }
    // Helm's own error is shown, because only Git has given the values of that render.
    paint("broken")?;
    wait_refusal(
        admin,
        "broken",
        &["helm-render-failed", "a host is required"],
    )?;

    paint("modest")?;
    wait_file(&releases::values_file("modest"), "modest")?;
    wait_refusal(admin, "endless", &["helm-time-limit", "seconds"])?;
    let requests = git.requests();
    ensure!(
        !requests.iter().any(|it| it.path.contains("unlisted")),
        "{requests:?}"
    );
    Ok(())
}

fn install(
    Installation {
        admin,
        url,
        clone,
        helm,
        ..
    }: &Installation,
) -> Result<()> {
    releases::write_charts(clone)?;
    clone.write(&format!("{PANEL}/templates/costly.yaml"), TEMPLATE)?;
    let names = ["unlisted", "endless", "hungry", "broken", "modest"];
    for name in names {
        clone.write(&releases::values_file(name), VALUES)?;
        helm(&releases::upgrade(clone, name, PANEL))?;
    }
    let broken = format!("{VALUES}isBroken: true\n");
    clone.write(&releases::values_file("broken"), &broken)?;
    clone.commit("Add the releases")?;
    clone.pull_and_push()?;
    let mut entries = names.map(|name| releases::entry(name, PANEL));
    let remote =
        json!({"repository": format!("{url}/unlisted"), "chart": "panel", "version": "1.0.0"});
    entries[0] = e2e::chart::overlay(entries[0].take(), &remote);
    admin.apply_all(&releases::target(&entries, &["configmaps"]))?;
    kubectl(
        admin,
        &format!("wait gittarget/{TARGET} --for=condition=Ready --timeout=2m"),
    )
    .map(drop)
}
