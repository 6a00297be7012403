//! Previews, reviews and refusal explanations, with real clients behind the real aggregation layer.

mod changes;
mod clients;
mod import;
mod omitted;
mod refusals;
mod suite_views;

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread;

use anyhow::{Context, Result, ensure};
use e2e::api::Api;
use e2e::env::{EnvOptions, TEAM, TestEnv};
use kube::api::{ApiResource, DynamicObject, GroupVersionKind};
use serde_json::{Value, json};
use testkit::{GitClone, Kubectl, Person, wait};

const VIEWS: &str = "/apis/views.configbutler.ai/v1alpha1";

/// Selects labelled Secrets, which are refused because the target has no encryption.
const SECRETS: &str = "
apiVersion: configbutler.ai/v1alpha3
kind: WatchRule
metadata: {name: secrets, namespace: team-a}
spec:
  gitTargetRef: {name: demo}
  rules: [{apiGroups: [''], resources: [secrets], objectSelector: {matchLabels: {mirrored: 'true'}}}]
";

/// Starts an environment whose target `demo` has this patch from the beginning.
fn start(options: &EnvOptions, patch: &Value) -> Result<TestEnv> {
    let mut env = TestEnv::prepare(options, options.control_plane.clone().start()?)?;
    env.apply_mirror(options)?;
    patch_target(&env, "demo", patch)?;
    env.start_operator_with(&["--git-refresh-interval=1s".to_owned()])?;
    wait_served(&env)?;
    Ok(env)
}

fn wait_served(env: &TestEnv) -> Result<()> {
    wait::until_ok("the views to be served", wait::GENEROUS, || {
        let wait = "wait branchstatus/main --for=condition=Ready --timeout=5s";
        run(&env.admin, wait).map(drop)
    })
    .with_context(|| {
        let service = get(&env.admin, "apiservice v1alpha1.views.configbutler.ai");
        let status = service.map(|it| it["status"].to_string());
        let files = std::fs::read_dir(env.logs())
            .into_iter()
            .flatten()
            .flatten();
        let logs = files
            .filter(|it| it.file_name().to_string_lossy().starts_with("operator-"))
            .filter_map(|it| std::fs::read_to_string(it.path()).ok());
        format!(
            "the APIService has {status:?}, and the operator logged:\n{}",
            String::from_iter(logs)
        )
    })
}

/// Runs kubectl in the team's namespace; the arguments are separated by spaces.
fn run(kubectl: &Kubectl, arguments: &str) -> Result<String> {
    kubectl.run(&words(arguments))
}

fn get(kubectl: &Kubectl, what: &str) -> Result<Value> {
    kubectl.json(&words(&format!("get {what}")))
}

fn words(arguments: &str) -> Vec<&str> {
    arguments.split(' ').chain(["-n", TEAM]).collect()
}

/// Returns what kubectl prints on both streams, whether it succeeds or not.
fn printed(kubectl: &Kubectl, arguments: &str, input: &str) -> Result<String> {
    let output = kubectl.output_with_input(&words(arguments), input)?;
    Ok(String::from_utf8([output.stdout, output.stderr].concat())?)
}

fn items(list: &Value) -> &[Value] {
    list["items"].as_array().map_or(&[], Vec::as_slice)
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn patch_target(env: &TestEnv, name: &str, spec: &Value) -> Result<()> {
    let patch = json!({"spec": spec}).to_string();
    let command = format!("patch gittarget {name} --type=merge -p");
    let mut arguments = words(&command);
    arguments.insert(5, &patch);
    env.admin.run(&arguments).map(drop)
}

fn apply_diff(clone: &GitClone, diff: &str) -> Result<()> {
    clone.write(".git/view.diff", diff)?;
    let applied = clone.git(&["apply", "--unidiff-zero", ".git/view.diff"]);
    applied.map(drop).with_context(|| diff.to_owned())
}

fn config_map(name: &str, key: &str, value: &str) -> String {
    format!(
        "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: {name}\n  namespace: {TEAM}\ndata:\n  {key}: {value}\n"
    )
}

/// Returns kubectl for somebody who has the chart's roles for the views and may get these ConfigMaps.
fn reader(env: &TestEnv, name: &str, config_maps: &str) -> Result<Kubectl> {
    for role in ["view", "edit"] {
        let role = format!("gitops-reverser-views-{role}");
        let bind = format!("create rolebinding {name}-{role} --clusterrole={role} --user={name}");
        run(&env.admin, &bind)?;
    }
    let rule = format!("--verb=get --resource=configmaps --resource-name={config_maps}");
    run(&env.admin, &format!("create role {name} {rule}"))?;
    let bind = format!("create rolebinding {name} --role={name} --user={name}");
    run(&env.admin, &bind)?;
    let kubeconfig = env.control_plane.person(&Person::named(name))?;
    let kubectl = env.control_plane.kubectl(&kubeconfig)?;
    wait::until_ok("the roles to take effect", wait::GENEROUS, || {
        run(
            &kubectl,
            &format!("auth can-i get configmaps/{config_maps}"),
        )
    })?;
    Ok(kubectl)
}

fn create_config_maps(api: &Api, count: usize) -> Result<()> {
    api.in_parallel(count, |number| {
        api.create(&json!({
            "apiVersion": "v1", "kind": "ConfigMap",
            "metadata": {"name": format!("many-{number}"), "namespace": TEAM},
            "data": {"number": number.to_string()},
        }))
    })
}

/// Runs `work` while twenty readers list previews in a loop. Their only permitted error is 429.
fn while_listing<T>(api: &Api, work: impl FnOnce() -> Result<T>) -> Result<T> {
    let (is_over, answered) = (AtomicBool::new(false), AtomicUsize::new(0));
    let path = format!("{VIEWS}/namespaces/{TEAM}/placementpreviews?limit=500");
    let list = || {
        while !is_over.load(Ordering::SeqCst) {
            match api.request("GET", &path, "", "") {
                Ok(_) => drop(answered.fetch_add(1, Ordering::SeqCst)),
                Err(error) => {
                    ensure!(error.to_string().contains("TooManyRequests"), "{error}");
                    thread::sleep(std::time::Duration::from_millis(100));
                }
            }
        }
        Ok(())
    };
    thread::scope(|scope| {
        let stop = wait::SetOnDrop(&is_over);
        let readers: Vec<_> = (0..20).map(|_| scope.spawn(list)).collect();
        let done = wait::until("a first list", wait::GENEROUS, || {
            (answered.load(Ordering::SeqCst) > 0).then_some(())
        })
        .and_then(|()| work());
        drop(stop);
        for reader in readers {
            reader.join().unwrap()?;
        }
        done
    })
}

async fn kube_api(kubeconfig: &str, kind: &str, plural: &str) -> Result<kube::Api<DynamicObject>> {
    tls_provider::install();
    let kubeconfig = kube::config::Kubeconfig::from_yaml(kubeconfig)?;
    let config = kube::Config::from_custom_kubeconfig(kubeconfig, &Default::default()).await?;
    let kind = GroupVersionKind::gvk("views.configbutler.ai", "v1alpha1", kind);
    let resource = ApiResource::from_gvk_with_plural(&kind, plural);
    let client = kube::Client::try_from(config)?;
    Ok(kube::Api::namespaced_with(client, TEAM, &resource))
}
