//! Renders the chart of `chart.yaml`, edits its objects, and runs `plan --write`.
//!
//! In every case, planning again changes nothing, no report shows the planted password, no temporary file stays, and
//! the server that `SERVER` stands for gets no connection.

use std::collections::BTreeMap;
use std::net::TcpListener;
use std::path::Path;
use std::process::Command;
use std::{env, fs};

use serde::Deserialize;
use serde_json::{Value, json};
use testkit::Workbench;

const VALUES: &str = "apps/values.yaml";
const PLAIN: &str = "--path apps --helm-chart web=charts/web --helm-values web=apps/values.yaml";

type Files = BTreeMap<String, String>;
/// By name.
type Objects = serde_json::Map<String, Value>;

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Case {
    applier: Applier,
    /// Replaces [`PLAIN`].
    flags: Option<String>,
    more_flags: String,
    files: Files,
    /// Written after the objects are rendered.
    later_files: Files,
    links: Files,
    /// The values of the running release, if not those of [`VALUES`].
    deployed: Option<Value>,
    /// New values by object name and JSON pointer. A null removes the field.
    edit: BTreeMap<String, Value>,
    /// The removed and then the added lines of each file, without indentation and our comment.
    changes: BTreeMap<String, Vec<String>>,
    /// Instead of `changes`: prefixes of the written values. Helm must then render exactly the edited objects.
    values: Vec<String>,
    /// Words in the only refusal.
    refused: Vec<String>,
    /// How many refusals there are besides the first.
    more_refusals: usize,
    /// Words anywhere in the output.
    says: Vec<String>,
    /// Whether to check that the opposite edit restores the files.
    undo: bool,
}

#[derive(Default, Deserialize)]
enum Applier {
    #[default]
    Helm,
    Flux,
    ArgoCd,
    Kustomize,
}

pub(super) fn run_all(cases: &str) {
    for (name, case) in serde_yaml::from_str::<BTreeMap<String, Case>>(cases).unwrap() {
        eprintln!("case: {name}");
        case.run(Workbench::new("helm-values").unwrap().folder());
    }
}

impl Case {
    fn run(&self, home: &Path) {
        let server = TcpListener::bind("127.0.0.1:0").unwrap();
        server.set_nonblocking(true).unwrap();
        let url = format!("http://{}", server.local_addr().unwrap());
        let repository = home.join("repository");
        let read = |path: &str| fs::read_to_string(repository.join(path)).unwrap();
        fs::create_dir(home.join("tmp")).unwrap();

        let mut files: Files = serde_yaml::from_str(include_str!("chart.yaml")).unwrap();
        files.extend(self.files.clone());
        for (path, text) in &files {
            write(
                &home.join(path.replace("charts/store", "charts/web/charts/store")),
                text,
            );
        }
        let before = self.render(
            home,
            &self
                .deployed
                .as_ref()
                .map_or_else(|| files[VALUES].clone(), Value::to_string),
        );
        let after = self.edited(&before);
        files.extend(
            self.later_files
                .iter()
                .map(|(path, text)| (path.clone(), text.replace("SERVER", &url))),
        );
        for (path, text) in &files {
            write(&repository.join(path), text);
        }
        for (path, target) in &self.links {
            std::os::unix::fs::symlink(target, repository.join(path)).unwrap();
        }

        let (report, output) = self.plan(home, &before, &after);
        self.check(&report, &output);
        if self.values.is_empty() {
            let paths = report["edits"]
                .as_array()
                .unwrap()
                .iter()
                .map(|it| it["path"].as_str().unwrap());
            let changes =
                paths.map(|path| (path.to_owned(), changed_lines(&files[path], &read(path))));
            assert_eq!(changes.collect::<BTreeMap<_, _>>(), self.changes);
        } else {
            assert_eq!(self.render(home, &read(VALUES)), after);
        }
        if report["edits"] != json!([]) {
            assert_eq!(self.plan(home, &before, &after).0["edits"], json!([]));
        }
        if self.undo {
            self.plan(home, &after, &before);
            for (path, text) in &files {
                assert_eq!(read(path), *text);
            }
        }
        assert!(server.accept().is_err());
        assert_eq!(fs::read_dir(home.join("tmp")).unwrap().count(), 0);
    }

    fn check(&self, report: &Value, output: &str) {
        let refusals = &report["refusals"];
        assert_eq!(
            refusals.as_array().unwrap().len(),
            self.refused.len().min(1) + self.more_refusals,
            "{output}"
        );
        assert!(
            self.refused
                .iter()
                .all(|it| refusals.to_string().contains(it)),
            "{output}"
        );
        assert!(self.says.iter().all(|it| output.contains(it)), "{output}");
        assert!(!output.contains("planted-password"), "{output}");
        for prefix in &self.values {
            assert!(
                report["helm"][0]["values"]
                    .to_string()
                    .contains(&format!("\"{prefix}")),
                "{output}"
            );
        }
    }

    /// Returns the objects as the applier creates them.
    fn render(&self, home: &Path, values: &str) -> Objects {
        write(&home.join("values.yaml"), values);
        let mut helm = command(&testkit::tools::helm::program().unwrap(), home);
        let output = helm
            .args("template web charts/web -n shop -f values.yaml".split(' '))
            .output()
            .unwrap();
        assert!(output.status.success(), "{output:?}");
        let mut objects = Objects::new();
        for document in serde_yaml::Deserializer::from_slice(&output.stdout) {
            let mut object = Value::deserialize(document).unwrap();
            let text = |pointer| {
                object
                    .pointer(pointer)
                    .unwrap()
                    .as_str()
                    .unwrap()
                    .to_owned()
            };
            let (name, kind) = (
                text("/metadata/name"),
                text("/apiVersion").replace("v1", &text("/kind")),
            );
            let metadata = &mut object["metadata"];
            metadata["namespace"] = json!("shop");
            match self.applier {
                Applier::Helm => {
                    metadata["annotations"] = json!({"meta.helm.sh/release-name": "web", "meta.helm.sh/release-namespace": "shop"});
                }
                Applier::Flux => {
                    metadata["labels"] = json!({"helm.toolkit.fluxcd.io/name": "web", "helm.toolkit.fluxcd.io/namespace": "shop"});
                }
                Applier::ArgoCd => {
                    metadata["annotations"] = json!({"argocd.argoproj.io/tracking-id": format!("web:{kind}:shop/{name}")});
                }
                Applier::Kustomize => {}
            }
            objects.insert(name, object);
        }
        objects
    }

    fn edited(&self, objects: &Objects) -> Objects {
        let mut objects = Value::Object(objects.clone());
        for (path, value) in &self.edit {
            let path = format!("/{path}")
                .replace("CONTAINER", "POD/containers/0")
                .replace("POD", "spec/template/spec");
            let (parent, key) = path.rsplit_once('/').unwrap();
            match objects.pointer_mut(parent).unwrap() {
                Value::Array(items) => items.push(value.clone()),
                Value::Object(entries) if value.is_null() => drop(entries.remove(key)),
                parent => parent[key] = value.clone(),
            }
        }
        serde_json::from_value(objects).unwrap()
    }

    /// Returns the report, and all output except the diffs, which quote the user's own file.
    fn plan(&self, home: &Path, before: &Objects, after: &Objects) -> (Value, String) {
        for (file, objects) in [("before.json", before), ("after.json", after)] {
            let edited = objects
                .iter()
                .filter(|(name, _)| before[*name] != after[*name]);
            let items: Vec<_> = edited.map(|(_, object)| object).collect();
            write(
                &home.join(file),
                &json!({"apiVersion": "v1", "kind": "List", "items": items}).to_string(),
            );
        }
        let output = command(
            &e2e::operator::program()
                .unwrap()
                .with_file_name("kubectl-reverser"),
            home,
        )
        .current_dir(home.join("repository"))
        .args("plan --write -o json --before ../before.json --upsert ../after.json".split(' '))
        .args(self.flags.as_deref().unwrap_or(PLAIN).split(' '))
        .args(self.more_flags.split_whitespace())
        .output()
        .unwrap();
        assert_eq!(
            output.status.code(),
            Some(if self.refused.is_empty() { 0 } else { 3 }),
            "{output:?}"
        );
        let report: Value = serde_json::from_slice(&output.stdout).unwrap();
        let mut rest = report.clone();
        rest["edits"] = Value::Null;
        (
            report,
            format!("{rest}{}", String::from_utf8_lossy(&output.stderr)),
        )
    }
}

pub(super) fn command(program: &Path, home: &Path) -> Command {
    let helm = testkit::tools::helm::program().unwrap();
    let path = format!(
        "{}:{}",
        helm.parent().unwrap().display(),
        env::var("PATH").unwrap()
    );
    let mut command = Command::new(program);
    command
        .current_dir(home)
        .env_clear()
        .env("PATH", path)
        .env("HOME", home)
        .env("TMPDIR", home.join("tmp"));
    command
}

pub(super) fn write(path: &Path, text: &str) {
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, text).unwrap();
}

fn changed_lines(old: &str, new: &str) -> Vec<String> {
    let mut changed = Vec::new();
    for (sign, text, other) in [('-', old, new), ('+', new, old)] {
        for line in text
            .lines()
            .filter(|line| other.lines().all(|it| it != *line))
        {
            changed.push(format!(
                "{sign}{}",
                line.split(" # GitOps Reverser").next().unwrap().trim()
            ));
        }
    }
    changed
}
