//! After our edits of a workload, kustomize builds an unrelated change of the base, and the result has both. It also
//! builds a base that has dropped what we have patched.

use std::sync::Arc;

use anyhow::{Context, Result, anyhow, bail, ensure};
use differential::kustomize::archive::{self, Files};
use differential::kustomize::effort::Effort;
use differential::kustomize::oracle::{Oracle, Version};
use differential::kustomize::ours;
use differential::rng::Rng;
use kustomize::PatchMode;
use manifests::{FileContent, Folder, Intent, Mode, Policy, TypeCatalog};
use model::{DesiredObject, FolderPath, LiveObject, ServedType, TypeId};
use serde_json::{Value, json};

/// Each list of a Pod, the container that has it, and the field of an item that edits change.
const LISTS: [(&str, Option<&str>, &str); 10] = [
    ("env", Some("app"), "/value"),
    ("env", Some("proxy"), "/value"),
    ("args", Some("app"), ""),
    ("args", Some("proxy"), ""),
    ("envFrom", Some("app"), "/prefix"),
    ("ports", Some("app"), "/containerPort"),
    ("volumeMounts", Some("app"), "/subPath"),
    ("volumeMounts", Some("proxy"), "/mountPath"),
    ("volumes", None, "/hostPath/path"),
    ("tolerations", None, "/value"),
];
const UNKEYED: [&str; 3] = ["args", "envFrom", "tolerations"];

fn item(list: &str, number: usize) -> Value {
    let (name, path) = (format!("n{number}"), format!("/p{number}"));
    match list {
        "env" => json!({"name": name, "value": path}),
        "args" => json!(name),
        "envFrom" => json!({"configMapRef": {"name": name}, "prefix": name}),
        "ports" if number.is_multiple_of(3) => {
            json!({"name": name, "containerPort": 1000 + number, "protocol": "UDP"})
        }
        "ports" => json!({"name": name, "containerPort": 1000 + number}),
        "volumeMounts" => json!({"name": name, "mountPath": path, "subPath": name}),
        "volumes" => json!({"name": name, "hostPath": {"path": path}}),
        "tolerations" => json!({"key": name, "value": name}),
        _ => json!({"name": name, "image": "other:1"}),
    }
}

fn items<'p>(
    pod: &'p mut Value,
    list: &str,
    container: Option<&str>,
) -> Result<&'p mut Vec<Value>> {
    let parent = match container {
        Some(name) => items(pod, "containers", None)?
            .iter_mut()
            .find(|one| one["name"] == name),
        None => Some(pod),
    };
    let fields = parent
        .and_then(Value::as_object_mut)
        .context("no such container")?;
    fields
        .entry(list)
        .or_insert(json!([]))
        .as_array_mut()
        .context("no list")
}

/// Sorts the lists in which a merge may put the base's new item elsewhere.
fn sorted(mut pod: Value) -> Result<Value> {
    for (list, container, _) in LISTS.into_iter().chain([("containers", None, "")]) {
        if !UNKEYED.contains(&list) {
            items(&mut pod, list, container)?.sort_by_key(|item| item["name"].to_string());
        }
    }
    Ok(pod)
}

#[derive(Clone)]
struct Overlay {
    served: Arc<ServedType>,
    files: Files,
}

impl Overlay {
    fn new((group, kind): (&str, &str)) -> Self {
        let served = ServedType {
            type_id: TypeId::new(group, format!("{}s", kind.to_lowercase()).as_str()),
            version: "v1".to_owned(),
            kind: kind.to_owned(),
            namespaced: true,
            sensitive: false,
        };
        let files = [
            ("base/kustomization.yaml", "resources: [web.yaml]\n"),
            ("prod/kustomization.yaml", "resources:\n- ../base\n"),
        ];
        Self {
            served: Arc::new(served),
            files: files.map(|(path, text)| (path.into(), text.into())).into(),
        }
    }

    fn workload(&self, pod: &Value) -> Value {
        let mut spec = json!({"template": {"spec": pod}});
        if self.served.kind == "CronJob" {
            spec = json!({"jobTemplate": {"spec": spec}});
        }
        json!({"apiVersion": self.served.api_version(), "kind": self.served.kind, "metadata": {"name": "web", "namespace": "shop"}, "spec": spec})
    }

    fn set_base(&mut self, pod: &Value) -> Result<()> {
        let text = serde_yaml::to_string(&self.workload(pod))?;
        self.files.insert("base/web.yaml".to_owned(), text.into());
        Ok(())
    }

    /// Writes a live Pod template, and returns whether that changed a file.
    fn write(&mut self, pod: &Value) -> Result<bool> {
        self.apply(Intent::whole(self.object(self.workload(pod))?))
    }

    fn object(&self, value: Value) -> Result<DesiredObject> {
        let live = LiveObject {
            served: Arc::clone(&self.served),
            value: serde_json::from_value(value)?,
        };
        model::sanitize::sanitize(&live).map_err(|why| anyhow!("{why:?}"))
    }

    fn apply(&mut self, intent: Intent) -> Result<bool> {
        let mut policy = Policy::new(
            FolderPath::new("prod")?,
            TypeCatalog::from_iter([&*self.served]),
        );
        (policy.is_working_copy, policy.kustomize.patches) = (true, PatchMode::Author);

        let tree = ours::tree(&self.files).map_err(|error| anyhow!(error))?;
        let (mut folder, intents) = (Folder::new(policy.folder.clone()), [intent]);
        let outcome = manifests::plan(
            &mut folder,
            tree.tree(),
            &intents,
            &policy,
            Mode::Apply,
            None,
        )?;
        if let Some(refusal) = outcome.refusals().next() {
            bail!("{refusal}\n{intents:?}\n{}", archive::text(&self.files));
        }
        for edit in &outcome.edits {
            match &edit.content {
                FileContent::Plain(bytes) => {
                    self.files.insert(edit.path.to_string(), bytes.clone())
                }
                FileContent::Encrypted(_) | FileContent::Removed => {
                    self.files.remove(edit.path.as_str())
                }
            };
        }
        Ok(!outcome.is_empty())
    }
}

/// Returns the files after some edits and a change of the base, and the Pod template that they must build.
fn draw(rng: &mut Rng) -> Result<(Files, Value)> {
    let mut overlay = Overlay::new(rng.one(&[
        ("apps", "Deployment"),
        ("apps", "StatefulSet"),
        ("apps", "DaemonSet"),
        ("batch", "CronJob"),
    ]));
    let mut base = json!({"containers": [{"name": "app", "image": "app:1"}, {"name": "proxy", "image": "proxy:1"}]});
    for (list, container, _) in LISTS {
        items(&mut base, list, container)?.extend((0..5).map(|number| item(list, number)));
    }
    overlay.set_base(&base)?;

    let mut live = base.clone();
    for number in 10..=10 + rng.below(4) {
        let (list, container, field) = rng.one(&LISTS);
        let (edited, new) = (items(&mut live, list, container)?, item(list, number));
        let at = rng.below(edited.len());
        match rng.below(7) {
            0 => edited.push(new),
            1 => edited.insert(at, new),
            2 => drop(edited.remove(at)),
            3 => items(&mut live, "containers", None)?.push(item("containers", number)),
            _ => {
                *edited[at].pointer_mut(field).context(field)? =
                    new.pointer(field).context(field)?.clone();
            }
        }
        ensure!(
            overlay.write(&live)? && !overlay.write(&live)?,
            "not written exactly once: {live}"
        );
    }

    for (list, container, _) in LISTS.into_iter().chain([("containers", None, "")]) {
        let (old, new) = (
            items(&mut base, list, container)?,
            items(&mut live, list, container)?,
        );
        let is_gone = |port: &Value| {
            new.iter()
                .all(|kept| kept["containerPort"] != port["containerPort"])
        };
        let lost_port = list == "ports"
            && old
                .iter()
                .any(|port| port["protocol"].is_null() && is_gone(port));
        // Only an index addresses a port without a protocol, so the base may only append.
        if lost_port {
            old.push(item(list, 99));
            new.push(item(list, 99));
            continue;
        }
        // Our patch replaces such a list.
        if UNKEYED.contains(&list) && old != new {
            continue;
        }
        let untouched = old
            .iter()
            .find(|item| list != "containers" && new.contains(item))
            .cloned();
        let dropped = untouched.filter(|_| rng.once_in(3));
        for side in [old, new] {
            side.retain(|item| Some(item) != dropped.as_ref());
            side.splice(..0, [item(list, 98), item(list, 99)]);
        }
    }
    overlay.set_base(&base)?;
    Ok((overlay.files, live))
}

#[test]
fn our_patches_survive_unrelated_changes_of_the_base() -> Result<()> {
    let effort = Effort::from_environment()?;
    let mut rng = effort.rng();
    let cases: Result<Vec<_>> = (0..effort.cases.div_ceil(3))
        .map(|_| draw(&mut rng))
        .collect();
    let cases = cases.with_context(|| format!("seed {}", effort.seed))?;
    let answers =
        Oracle::start(Version::Followed)?.build(cases.iter().map(|(files, _)| (files, "prod")))?;

    for ((files, expected), built) in cases.into_iter().zip(answers) {
        let case = format!("seed {}\n{}", effort.seed, archive::text(&files));
        let built = built.map_err(|error| anyhow!("{error}\n{case}"))?;
        let job_or_workload = built[0]["spec"].get("jobTemplate").unwrap_or(&built[0]);
        let pod = job_or_workload["spec"]["template"]["spec"].clone();
        assert_eq!(sorted(pod)?, sorted(expected)?, "{case}");
    }
    Ok(())
}

#[test]
fn the_base_can_drop_what_we_have_patched() -> Result<()> {
    let pod =
        |host: &str| json!({"hostname": host, "containers": [{"name": "app", "image": "app:1"}]});
    let mut start = Overlay::new(("apps", "Deployment"));
    let bare = start.workload(&pod("one"));
    let with = |labels: Value, annotations: Value| {
        let mut workload = bare.clone();
        for (field, pairs) in [("labels", labels), ("annotations", annotations)] {
            if !pairs.is_null() {
                workload["metadata"][field] = pairs;
            }
        }
        workload
    };
    let (both, one) = (json!({"a/b": "1", "c": "2"}), json!({"c": "2"}));
    let base = with(both.clone(), both.clone());
    let mut other_host = base.clone();
    other_host["spec"]["template"]["spec"] = pod("two");

    start
        .files
        .insert("base/web.yaml".to_owned(), base.to_string().into());
    let mut oracles = [
        Oracle::start(Version::Followed)?,
        Oracle::start(Version::Older)?,
    ];
    let mut build = |files: &Files| {
        let [followed, older] = oracles.each_mut().map(|it| it.build([(files, "prod")]));
        let (followed, older) = (followed?.remove(0), older?.remove(0));
        ensure!(followed == older, "{followed:?}\n{older:?}");
        followed.map_err(|error| anyhow!("{error}\n{}", archive::text(files)))
    };

    for live in [
        Some(other_host),
        Some(with(one.clone(), both.clone())),
        Some(with(both.clone(), one)),
        Some(bare.clone()),
        None,
    ] {
        let mut overlay = start.clone();
        overlay.apply(match &live {
            Some(live) => Intent::whole(overlay.object(live.clone())?),
            None => Intent::Remove {
                id: overlay.object(base.clone())?.id().clone(),
            },
        })?;
        assert_eq!(build(&overlay.files)?, Vec::from_iter(live));

        overlay.set_base(&pod("one"))?;
        build(&overlay.files)?;

        let retired = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: rest}\n";
        overlay
            .files
            .insert("base/web.yaml".to_owned(), retired.into());
        assert_eq!(build(&overlay.files)?.len(), 1);
    }
    Ok(())
}

/// Reduced from `KUSTOMIZE_SEED=1798991794`.
#[test]
#[ignore = "an expected failure; suite kustomize"]
fn our_comment_in_a_persons_patch_leaves_a_base_in_flow_style_buildable() -> Result<()> {
    let mut overlay = Overlay::new(("apps", "Deployment"));
    overlay.files = archive::files(
        "== base/kustomization.yaml
resources: [web.yaml]
== base/web.yaml
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: shop}
spec: {replicas: 2}
== prod/kustomization.yaml
resources: [../base]
patches: [{path: web.yaml}]
labels: [{pairs: {team: a}, includeSelectors: true}]
== prod/web.yaml
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: shop}
spec:
  selector: null
  $patch: replace
",
    );
    let mut live = ours::objects(&overlay.files, "prod").map_err(|it| anyhow!(it))?;
    live[0]["spec"]["selector"]["matchLabels"]["live"] = json!("new");
    overlay.apply(Intent::whole(overlay.object(live[0].clone())?))?;

    let mut built = Oracle::start(Version::Followed)?.build([(&overlay.files, "prod")])?;
    assert_eq!(
        built.remove(0),
        Ok(live),
        "{}",
        archive::text(&overlay.files)
    );
    Ok(())
}

#[test]
#[ignore = "an expected failure; suite kustomize"]
fn the_base_can_drop_a_workload_that_we_have_scaled() -> Result<()> {
    let mut overlay = Overlay::new(("apps", "Deployment"));
    let pod = json!({"containers": [{"name": "app", "image": "app:1"}]});
    overlay.set_base(&pod)?;
    let mut live = overlay.workload(&pod);
    live["spec"]["replicas"] = 5.into();
    ensure!(overlay.apply(Intent::whole(overlay.object(live)?))?);

    let retired = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: rest}\n";
    overlay
        .files
        .insert("base/web.yaml".to_owned(), retired.into());
    let mut built = Oracle::start(Version::Followed)?.build([(&overlay.files, "prod")])?;
    built.remove(0).map(drop).map_err(|error| anyhow!(error))
}
