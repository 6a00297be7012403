//! Planning cost in kustomize folders: one overlay over a growing base, and many overlays of which one changes.

use std::process::{Command, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use manifests::{Folder, Intent, Mode, Policy, TypeCatalog};
use model::sanitize::sanitize;
use model::{
    DesiredObject, FilesInMemory, FolderPath, LiveObject, RepoPath, Sensitivity, ServedType, TypeId,
};

/// How many edits of one object are averaged.
const EDITS: u32 = 5;
const SIZES: [usize; 3] = [50, 500, 5_000];
/// How long `kustomize build` may take; its cost grows with the square of the overlay.
const BUILD_TIMEOUT: Duration = Duration::from_secs(30);
/// How many objects each of many overlays has.
const OBJECTS_PER_OVERLAY: usize = 5;

/// Overlays over one base.
struct Repository {
    files: FilesInMemory,
    objects: usize,
}

pub(crate) fn run(sizes: &[usize]) -> Result<()> {
    println!("{:<44} {:>9} {:>10}", "kustomize", "objects", "ms");
    for objects in if sizes.is_empty() { &SIZES } else { sizes } {
        measure("one overlay", 1, *objects)?;
        Repository::new(1, *objects)?.build_with_kustomize()?;
    }
    measure("200 overlays", 200, OBJECTS_PER_OVERLAY)
}

fn measure(what: &str, overlays: usize, objects: usize) -> Result<()> {
    let mut repository = Repository::new(overlays, objects)?;
    let policy = policy()?;
    let mut folder = Folder::new(policy.folder.clone());
    let start = Instant::now();
    let inspected = manifests::plan(
        &mut folder,
        repository.files.tree(),
        &[],
        &policy,
        Mode::Inspect,
        None,
    )?;
    anyhow::ensure!(inspected.folder.is_accepted(), "the folder is refused");
    repository.line(&format!("{what}: first scan and build"), start, 1);
    let start = Instant::now();
    for round in 0..EDITS {
        repository.set_image(&mut folder, &policy, round)?;
    }
    repository.line(&format!("{what}: one image changes"), start, EDITS);
    Ok(())
}

pub(crate) fn policy() -> Result<Policy> {
    let types = manifests::folder::built_in_types(&Sensitivity::default());
    let catalog = types.iter().collect::<TypeCatalog>();
    Ok(Policy::new(FolderPath::new("overlays")?, catalog))
}

impl Repository {
    fn new(overlays: usize, objects: usize) -> Result<Self> {
        let mut files = FilesInMemory::default();
        let mut put = |path: String, text: String| -> Result<()> {
            files.put(&RepoPath::new(path)?, text.into_bytes());
            Ok(())
        };
        let names = (0..objects).map(|at| format!("app-{at:03}.yaml"));
        put(
            "base/kustomization.yaml".to_owned(),
            format!("resources: [{}]\n", names.collect::<Vec<_>>().join(", ")),
        )?;
        for at in 0..objects {
            put(format!("base/app-{at:03}.yaml"), deployment(at, None, "1"))?;
        }
        for overlay in 0..overlays {
            let images = (0..objects).map(|at| format!("- name: app-{at:03}\n  newTag: '1'\n"));
            let text = format!(
                "namespace: team-{overlay}\nresources: [../../base]\nlabels: [{{pairs: {{team: t}}}}]\nimages:\n{}",
                images.collect::<String>()
            );
            put(format!("overlays/{overlay}/kustomization.yaml"), text)?;
        }
        Ok(Self {
            files,
            objects: overlays * objects,
        })
    }

    /// Plans an image of another tag and commits it.
    fn set_image(&mut self, folder: &mut Folder, policy: &Policy, round: u32) -> Result<()> {
        let tag = (round + 2).to_string();
        let object = live(&deployment(OBJECTS_PER_OVERLAY - 1, Some("team-0"), &tag))?;
        let intents = [Intent::whole(object)];
        let tree = self.files.tree();
        let outcome = manifests::plan(folder, tree, &intents, policy, Mode::Apply, None)?;
        let edit = outcome.edits.first().context("nothing was edited")?;
        let manifests::FileContent::Plain(bytes) = &edit.content else {
            anyhow::bail!("the kustomization was not edited");
        };
        self.files.put(&edit.path, bytes.as_slice());
        Ok(())
    }

    /// Measures the real `kustomize build` of the first overlay.
    #[allow(clippy::disallowed_methods, reason = "the baseline is another program")]
    fn build_with_kustomize(&self) -> Result<()> {
        let directory = tempfile::tempdir()?;
        for path in self.files.files.paths() {
            let file = directory.path().join(path.as_str());
            std::fs::create_dir_all(file.parent().context("a directory")?)?;
            std::fs::write(file, self.files.bytes(&path).context("a file")?)?;
        }
        let tools = testkit::Tools::ensure(&[testkit::Tool::Kustomize])?;
        let mut command = Command::new(tools.path(testkit::Tool::Kustomize)?);
        command
            .arg("build")
            .arg(directory.path().join("overlays/0"))
            .stdout(Stdio::null());
        let start = Instant::now();
        let mut child = command.spawn()?;
        while start.elapsed() < BUILD_TIMEOUT {
            if let Some(status) = child.try_wait()? {
                anyhow::ensure!(status.success(), "kustomize build failed");
                self.line("one overlay: kustomize build", start, 1);
                return Ok(());
            }
            std::thread::sleep(Duration::from_millis(1));
        }
        child.kill()?;
        child.wait()?;
        self.line("one overlay: kustomize build, stopped after", start, 1);
        Ok(())
    }

    fn line(&self, what: &str, start: Instant, times: u32) {
        let ms = start.elapsed().as_secs_f64() * 1000.0 / f64::from(times);
        println!("{what:<44} {:>9} {ms:>10.2}", self.objects);
    }
}

pub(crate) fn deployment(at: usize, namespace: Option<&str>, tag: &str) -> String {
    let metadata = match namespace {
        Some(namespace) => {
            format!("{{name: app-{at:03}, namespace: {namespace}, labels: {{team: t}}}}")
        }
        None => format!("{{name: app-{at:03}}}"),
    };
    format!(
        "apiVersion: apps/v1\nkind: Deployment\nmetadata: {metadata}\nspec:\n  replicas: 2\n  selector:\n    matchLabels:\n      app: app-{at:03}\n  template:\n    metadata:\n      labels:\n        app: app-{at:03}\n    spec:\n      containers:\n        - name: app\n          image: app-{at:03}:{tag}\n          env:\n            - name: MODE\n              value: fast\n            - name: LEVEL\n              value: info\n          resources:\n            requests:\n              cpu: 100m\n              memory: 64Mi\n"
    )
}

pub(crate) fn live(text: &str) -> Result<Arc<DesiredObject>> {
    let mut values = yaml::values(text)?;
    let value = values.pop().context("a document")?;
    let served = ServedType {
        type_id: TypeId::new("apps", "deployments"),
        version: "v1".to_owned(),
        kind: "Deployment".to_owned(),
        namespaced: true,
        sensitive: false,
    };
    let live = LiveObject {
        served: Arc::new(served),
        value: value.as_object().context("a mapping")?.clone(),
    };
    let object = sanitize(&live).map_err(|_| anyhow::anyhow!("the object is left out"))?;
    Ok(Arc::new(object))
}
