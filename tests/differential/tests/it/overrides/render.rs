//! The workloads that an environment gets from some files.
#![allow(
    clippy::disallowed_methods,
    reason = "kustomize and Helm are the reference"
)]

use std::path::PathBuf;
use std::process::Command;

use anyhow::{Result, anyhow, ensure};
use model::{FilesInMemory, FolderPath, RepoPath};
use serde::Deserialize as _;
use serde_json::{Value, json};
use testkit::{Tool, Tools, Workbench};

use super::layout::{Files, chart_output};

pub(super) enum Programs {
    /// Our renderer, and the chart as a function.
    Ours,
    Real {
        kustomize: PathBuf,
        helm: PathBuf,
    },
}

pub(super) fn in_memory(files: &Files) -> FilesInMemory {
    let files = files.iter();
    FilesInMemory::from_iter(files.map(|(path, text)| {
        (
            RepoPath::new(path.as_str()).unwrap(),
            text.clone().into_bytes(),
        )
    }))
}

impl Programs {
    pub(super) fn real() -> Result<Self> {
        let tools = Tools::ensure(&[Tool::Kustomize, Tool::Helm])?;
        Ok(Self::Real {
            kustomize: tools.path(Tool::Kustomize)?.to_owned(),
            helm: tools.path(Tool::Helm)?.to_owned(),
        })
    }

    pub(super) fn workloads(&self, files: &Files, environment: &str) -> Result<Vec<Value>> {
        let mut files = files.clone();
        // Flux puts its settings into a kustomization.
        if let Some(applier) = files.get(&format!("{environment}/shop.yaml")) {
            let spec = serde_yaml::from_str::<Value>(applier)?["spec"].take();
            let list = |key: &str| spec.get(key).cloned().unwrap_or(json!([]));
            let kustomization = json!({"resources": ["../base"], "patches": list("patches"), "images": list("images")});
            files.insert(
                format!("{environment}/kustomization.yaml"),
                serde_yaml::to_string(&kustomization)?,
            );
        }

        let mut objects = self.build(&files, environment)?;
        if let Some(release) = objects.iter().find(|it| it["kind"] == "HelmRelease") {
            ensure!(
                release["spec"]["postRenderers"].is_null(),
                "a value has become a post-renderer"
            );
            objects = self.template(files, &release["spec"]["values"])?;
        }
        objects.retain(|it| it["spec"]["template"].is_object());
        Ok(objects)
    }

    fn build(&self, files: &Files, folder: &str) -> Result<Vec<Value>> {
        if let Self::Real { kustomize, .. } = self {
            return run(Command::new(kustomize).args(["build", folder]), files);
        }
        let render = kustomize::build(in_memory(files).tree(), &FolderPath::new(folder)?);
        let render = render.map_err(|error| anyhow!("the build fails: {error:?}"))?;
        Ok(render.objects.iter().map(|it| it.node.to_value()).collect())
    }

    fn template(&self, mut files: Files, values: &Value) -> Result<Vec<Value>> {
        if let Self::Real { helm, .. } = self {
            files.insert("values.json".to_owned(), values.to_string());
            return run(
                Command::new(helm).args(["template", "web", "chart", "--values=values.json"]),
                &files,
            );
        }
        let mut merged = serde_yaml::from_str(&files["chart/values.yaml"])?;
        merge(&mut merged, values);
        Ok(vec![chart_output(&merged)])
    }
}

pub(super) fn merge(lower: &mut Value, upper: &Value) {
    match upper.as_object().filter(|_| lower.is_object()) {
        Some(fields) => fields
            .iter()
            .for_each(|(key, it)| merge(&mut lower[key], it)),
        None => lower.clone_from(upper),
    }
}

fn run(command: &mut Command, files: &Files) -> Result<Vec<Value>> {
    let bench = Workbench::new("overrides")?;
    for (path, text) in files {
        bench.write(path, text)?;
    }
    let output = command.current_dir(bench.folder()).output()?;
    ensure!(
        output.status.success(),
        "the build fails: {}",
        String::from_utf8_lossy(&output.stderr)
    );
    let documents = serde_yaml::Deserializer::from_slice(&output.stdout).map(Value::deserialize);
    Ok(documents.collect::<Result<_, _>>()?)
}
