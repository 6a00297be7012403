//! Random layers of values: after an edit, a change of the value where it was set before is still deployed, unless
//! another deployment reads that file. That deployment never changes.
//!
//! `HELM_SEED` is the first seed, and `HELM_CASES` the number of seeds.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};
use testkit::Workbench;

use super::case::{command, write};
use crate::rng::{Rng, from_environment};

const TEMPLATE: &str = "apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: shop}
spec:
  replicas: {{ .Values.replicaCount }}
  template:
    spec:
      containers:
        - name: web
          image: example.com/web:{{ .Values.image.tag }}
          env: {{ toJson .Values.env }}
          resources: {{ toJson .Values.resources }}
";

/// A value of the chart, and the field that it gives.
struct Setting {
    keys: &'static [&'static str],
    pointer: &'static str,
    /// Makes a different value of each number.
    value: fn(u64) -> Value,
    field: fn(u64) -> Value,
}

const SETTINGS: [Setting; 4] = [
    Setting {
        keys: &["image", "tag"],
        pointer: "/spec/template/spec/containers/0/image",
        value: |number| json!(format!("v{number}")),
        field: |number| json!(format!("example.com/web:v{number}")),
    },
    Setting {
        keys: &["replicaCount"],
        pointer: "/spec/replicas",
        value: Value::from,
        field: Value::from,
    },
    Setting {
        keys: &["env"],
        pointer: "/spec/template/spec/containers/0/env",
        value: variables,
        field: variables,
    },
    Setting {
        keys: &["resources", "limits", "memory"],
        pointer: "/spec/template/spec/containers/0/resources/limits/memory",
        value: memory,
        field: memory,
    },
];
const EDITED: u64 = 20;
const RELEASED: u64 = 30;

fn variables(number: u64) -> Value {
    json!([{"name": "MODE", "value": format!("mode-{number}")}])
}

fn memory(number: u64) -> Value {
    json!(format!("{number}Mi"))
}

impl Setting {
    fn is_in(&self, values: &Value) -> bool {
        values
            .pointer(&format!("/{}", self.keys.join("/")))
            .is_some()
    }

    fn set(&self, values: &mut Value, number: u64) {
        *self.keys.iter().fold(values, |map, key| &mut map[key]) = (self.value)(number);
    }
}

/// One source of values.
#[derive(Debug)]
struct Layer {
    file: PathBuf,
    /// Leads to a map, or to a string of YAML.
    pointer: &'static str,
    is_shared: bool,
    /// Whether Flux keeps what it has read, because the chart's version stays.
    is_cached: bool,
}

impl Layer {
    fn read(&self) -> Value {
        match read_yaml(&self.file).pointer(self.pointer) {
            Some(Value::String(text)) => serde_yaml::from_str(text).unwrap(),
            Some(map) => map.clone(),
            None => json!({}),
        }
    }

    /// Changes it as a pipeline does, which keeps no comments.
    fn change(&self, setting: &Setting, number: u64) {
        let (mut document, mut values) = (read_yaml(&self.file), self.read());
        setting.set(&mut values, number);
        let held = document.pointer_mut(self.pointer).unwrap();
        *held = match held {
            Value::String(_) => to_yaml(&values).into(),
            _ => values,
        };
        write(&self.file, &to_yaml(&document));
    }
}

fn read_yaml(file: &Path) -> Value {
    serde_yaml::from_slice(&fs::read(file).unwrap()).unwrap()
}

fn to_yaml(value: &Value) -> String {
    serde_yaml::to_string(value).unwrap()
}

#[test]
fn the_next_change_of_an_edited_value_is_deployed() {
    let first = from_environment("HELM_SEED", 1);
    for seed in (first..).take(from_environment("HELM_CASES", 8) as usize) {
        eprintln!("HELM_SEED={seed}");
        let bench = Workbench::new("helm-layers").unwrap();
        check(&mut Rng(seed), seed % 2 == 0, bench.folder());
    }
}

fn check(rng: &mut Rng, is_flux: bool, home: &Path) {
    fs::create_dir(home.join("tmp")).unwrap();
    let mut repository = Repository {
        rng,
        root: home.join("repository"),
        layers: Vec::new(),
    };
    let marks = repository.draw(is_flux);
    let layers = repository.layers;
    let values = || Vec::from_iter(layers.iter().map(Layer::read));
    let context = || format!("{layers:#?}\n{:#?}", values());

    let original = values();
    let mut before = render(home, &original);
    before["metadata"][marks.0] = marks.1;
    let mut live = before.clone();
    let edited = Vec::from_iter(SETTINGS.iter().filter(|_| rng.below(3) > 0));
    for setting in &edited {
        *live.pointer_mut(setting.pointer).unwrap() = (setting.field)(EDITED);
    }
    let defaults = || read_yaml(&home.join("repository/chart/values.yaml"));
    let original_defaults = defaults();
    plan(home, &before, &live);
    assert_eq!(defaults(), original_defaults, "{}", context());

    let written = values();
    assert_eq!(
        render(home, &written)["spec"],
        live["spec"],
        "{}",
        context()
    );
    for (at, layer) in layers.iter().enumerate() {
        let is_kept = written[at] == original[at];
        assert!(
            is_kept || !(layer.is_shared || layer.is_cached),
            "{}",
            context()
        );
    }

    // The value is set nowhere but in the chart, which is for every release, or in the highest layer that has it.
    let mut expected = live["spec"].clone();
    for setting in edited {
        let setter = original.iter().rposition(|values| setting.is_in(values));
        if let Some(layer) = setter.map(|at| &layers[at])
            && !(layer.is_shared || layer.is_cached)
        {
            layer.change(setting, RELEASED);
            let field = setting.pointer.trim_start_matches("/spec");
            *expected.pointer_mut(field).unwrap() = (setting.field)(RELEASED);
        }
    }
    assert_eq!(render(home, &values())["spec"], expected, "{}", context());
}

/// Has the releases `web` and `other`, of one chart.
struct Repository<'a> {
    rng: &'a mut Rng,
    root: PathBuf,
    /// Those of `web`, lowest first.
    layers: Vec<Layer>,
}

impl Repository<'_> {
    /// Writes the files. Returns the metadata by which the applier marks the objects of `web`.
    fn draw(&mut self, is_flux: bool) -> (&'static str, Value) {
        let mut defaults = json!({});
        SETTINGS.iter().for_each(|it| it.set(&mut defaults, 1));
        let chart = json!({"apiVersion": "v2", "name": "web", "version": "1.0.0"});
        self.write("chart/Chart.yaml", &chart);
        self.write("chart/values.yaml", &defaults);
        write(&self.root.join("chart/templates/web.yaml"), TEMPLATE);

        if is_flux {
            self.draw_flux();
            let group = "helm.toolkit.fluxcd.io";
            let labels =
                json!({format!("{group}/name"): "web", format!("{group}/namespace"): "shop"});
            ("labels", labels)
        } else {
            self.draw_argocd();
            let id = "web:apps/Deployment:shop/web";
            ("annotations", json!({"argocd.argoproj.io/tracking-id": id}))
        }
    }

    fn write(&self, file: &str, document: &Value) {
        write(&self.root.join(file), &to_yaml(document));
    }

    /// Adds a layer. Returns its values, and whether `other` reads it too.
    fn add_layer(&mut self, file: &str, pointer: &'static str, may_share: bool) -> (Value, bool) {
        let mut values = json!({"unused": true});
        for setting in &SETTINGS {
            if self.rng.below(5) < 2 {
                setting.set(&mut values, 2 + self.layers.len() as u64);
            }
        }
        let is_shared = may_share && self.rng.below(3) == 0;
        self.layers.push(Layer {
            file: self.root.join(file),
            pointer,
            is_shared,
            is_cached: false,
        });
        (values, is_shared)
    }

    /// Returns the values files of `web` and of `other`.
    fn draw_files(&mut self, count: u64) -> [Vec<String>; 2] {
        let (mut own, mut other) = (Vec::new(), Vec::new());
        for number in 0..count {
            let file = format!("apps/values/{number}.yaml");
            let (values, is_shared) = self.add_layer(&file, "", true);
            self.write(&file, &values);
            other.extend(is_shared.then(|| file.clone()));
            own.push(file);
        }
        [own, other]
    }

    fn draw_argocd(&mut self) {
        let count = 1 + self.rng.below(3);
        let files = self.draw_files(count);
        let application = |name: &str, files: &[String]| {
            let files = Vec::from_iter(files.iter().map(|file| format!("/{file}")));
            json!({
                "apiVersion": "argoproj.io/v1alpha1",
                "kind": "Application",
                "metadata": {"name": name, "namespace": "argocd"},
                "spec": {
                    "destination": {"namespace": "shop"},
                    "source": {"repoURL": "https://git.example/shop", "path": "chart", "helm": {"valueFiles": files}},
                },
            })
        };

        let mut web = application("web", &files[0]);
        let (helm, form) = (&mut web["spec"]["source"]["helm"], self.rng.below(3));
        let pointer = match form {
            0 => "/spec/source/helm/values",
            _ => "/spec/source/helm/valuesObject",
        };
        let (inline, _) = self.add_layer("apps/web.yaml", pointer, false);
        match form {
            0 => helm["values"] = to_yaml(&inline).into(),
            1 => helm["valuesObject"] = inline,
            _ => {}
        }
        self.write("apps/web.yaml", &web);
        self.write("apps/other.yaml", &application("other", &files[1]));
    }

    fn draw_flux(&mut self) {
        let (count, is_cached) = (self.rng.below(3), self.rng.below(3) == 0);
        let files = self.draw_files(count);
        for layer in &mut self.layers {
            layer.is_cached = is_cached;
        }

        let (mut own, mut other) = (Vec::new(), Vec::new());
        for number in 0..self.rng.below(3) {
            let (name, file) = (
                format!("values-{number}"),
                format!("apps/map-{number}.yaml"),
            );
            let (values, is_shared) = self.add_layer(&file, "/data/values.yaml", true);
            let map = json!({
                "apiVersion": "v1",
                "kind": "ConfigMap",
                "metadata": {"name": name, "namespace": "shop"},
                "data": {"values.yaml": to_yaml(&values)},
            });
            self.write(&file, &map);
            let reference = json!({"kind": "ConfigMap", "name": name});
            other.extend(is_shared.then(|| reference.clone()));
            own.push(reference);
        }

        let release = |name: &str, files: &[String], from: &[Value]| {
            let files = [&["chart/values.yaml".to_owned()], files].concat();
            json!({
                "apiVersion": "helm.toolkit.fluxcd.io/v2",
                "kind": "HelmRelease",
                "metadata": {"name": name, "namespace": "shop"},
                "spec": {
                    "chart": {"spec": {
                        "chart": "chart",
                        "sourceRef": {"kind": "GitRepository", "name": "shop"},
                        "reconcileStrategy": if is_cached { "ChartVersion" } else { "Revision" },
                        "valuesFiles": files,
                    }},
                    "valuesFrom": from,
                },
            })
        };
        let mut web = release("web", &files[0], &own);
        let (inline, _) = self.add_layer("apps/web.yaml", "/spec/values", false);
        if self.rng.below(2) == 0 {
            web["spec"]["values"] = inline;
        }
        self.write("apps/web.yaml", &web);
        self.write("apps/other.yaml", &release("other", &files[1], &other));
    }
}

fn render(home: &Path, layers: &[Value]) -> Value {
    let mut helm = command(&testkit::tools::helm::program().unwrap(), home);
    helm.args(["template", "web", "repository/chart"]);
    for (at, values) in layers.iter().enumerate() {
        let file = home.join(format!("layer-{at}.yaml"));
        write(&file, &to_yaml(values));
        helm.arg("-f").arg(file);
    }
    let output = helm.output().unwrap();
    assert!(output.status.success(), "{output:?}");
    serde_yaml::from_slice(&output.stdout).unwrap()
}

/// Writes the edit, of which nothing may be refused.
fn plan(home: &Path, before: &Value, live: &Value) {
    write(&home.join("before.json"), &before.to_string());
    write(&home.join("live.json"), &live.to_string());
    let program = e2e::operator::program().unwrap();
    let output = command(&program.with_file_name("kubectl-reverser"), home)
        .current_dir(home.join("repository"))
        .args(
            "plan --write --helm --path apps --before ../before.json --upsert ../live.json"
                .split(' '),
        )
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
}
