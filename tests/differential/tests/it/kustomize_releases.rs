//! After a hot fix in nested overlays, kustomize deploys the next release, or the lines that hide it are reported.

use std::process::Command;
use std::sync::Arc;

use anyhow::{Context, Result, anyhow, bail, ensure};
use differential::kustomize::archive::{self, Files};
use differential::kustomize::effort::Effort;
use differential::kustomize::oracle::{Oracle, Version};
use differential::kustomize::ours;
use differential::rng::Rng;
use kustomize::PatchMode;
use manifests::{FileContent, Folder, Intent, Mode, Outcome, Policy, TypeCatalog};
use model::applications::Applications;
use model::capture::FolderKind;
use model::overrides::Override;
use model::{
    ApplierBuild, ApplierOwner, Edit, FolderPath, LiveObject, ServedType, Sharing, TypeId,
};
use planning::Planner;
use planning::overrides::{Site, Survey};
use serde_json::{Value, json};
use testkit::{Tool, Tools};

const CLUSTER: &str = "clusters/production";
const CONTAINER: &str = "/spec/template/spec/containers/0";
/// Each layer sets a field to its own number. These two are those of the hot fix and of the release.
const FIX: usize = 77;
const RELEASE: usize = 99;

#[derive(Debug, Clone, Copy, PartialEq)]
enum Field {
    Image,
    Replicas,
    Variable,
    Arguments,
}
use Field::{Arguments, Image, Replicas, Variable};

const FIELDS: [Field; 4] = [Image, Replicas, Variable, Arguments];

impl Field {
    /// Returns a text that nothing else in the files has.
    fn token(self, number: usize) -> String {
        match self {
            Image => format!("v{number}x"),
            Replicas => format!("{}", 500 + number),
            Variable => format!("mode{number}x"),
            Arguments => format!("--queue{number}x"),
        }
    }

    fn set(self, workload: &mut Value, number: usize) -> Result<()> {
        let token = self.token(number);
        let container = workload.pointer_mut(CONTAINER).context("no container")?;
        match self {
            Image => container["image"] = format!("example.com/web:{token}").into(),
            Variable => container["env"] = json!([{"name": "MODE", "value": token}]),
            Arguments => container["args"] = json!([token]),
            Replicas => workload["spec"]["replicas"] = (500 + number).into(),
        }
        Ok(())
    }
}

fn workload(name: &str) -> Value {
    json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name},
        "spec": {"template": {"spec": {"containers": [{"name": "app"}]}}}})
}

/// One cluster's list of two applications. `web` has a base and up to three overlays, each above the one before.
struct Repository {
    files: Files,
    /// For each field, the layer and the file that set it last.
    setters: [(usize, String); 4],
    /// How many of the innermost layers staging reads too.
    shared_layers: usize,
    live: Value,
}

impl Repository {
    fn draw(rng: &mut Rng) -> Result<Self> {
        let overlays = 1 + rng.below(3);
        let mut repository = Self {
            files: Files::new(),
            setters: FIELDS.map(|_| (0, "web/0/web.yaml".to_owned())),
            shared_layers: rng.below(overlays + 1),
            live: workload("web"),
        };
        for field in FIELDS {
            field.set(&mut repository.live, 0)?;
        }
        repository.put("web/0/web.yaml", &repository.live.clone())?;
        repository.put(
            "web/0/kustomization.yaml",
            &json!({"resources": ["web.yaml"]}),
        )?;

        let (namespace_layer, prefix_layer) = (1 + rng.below(overlays), rng.below(8));
        for layer in 1..=overlays {
            let mut kustomization = json!({"resources": [format!("../{}", layer - 1)]});
            repository.draw_settings(rng, layer, &mut kustomization)?;
            if layer == namespace_layer {
                kustomization["namespace"] = "shop".into();
            }
            if layer == prefix_layer {
                kustomization["namePrefix"] = "eu-".into();
                repository.live["metadata"]["name"] = "eu-web".into();
            }
            repository.put(&format!("web/{layer}/kustomization.yaml"), &kustomization)?;
        }
        repository.live["metadata"]["namespace"] = "shop".into();

        let mut mail = workload("mail");
        mail["metadata"]["namespace"] = "mail".into();
        repository.put("mail/mail.yaml", &mail)?;
        repository.put(
            "mail/kustomization.yaml",
            &json!({"resources": ["mail.yaml"]}),
        )?;
        let list = json!({"resources": ["../../mail", format!("../../web/{overlays}")]});
        repository.put(&format!("{CLUSTER}/kustomization.yaml"), &list)?;
        if let Some(layer) = repository.shared_layers.checked_sub(1) {
            let staging = json!({"resources": [format!("../../web/{layer}")]});
            repository.put("clusters/staging/kustomization.yaml", &staging)?;
        }
        Ok(repository)
    }

    /// Lets an overlay set some fields, with entries or with a patch that is a file or inline.
    fn draw_settings(
        &mut self,
        rng: &mut Rng,
        layer: usize,
        kustomization: &mut Value,
    ) -> Result<()> {
        let own_file = format!("web/{layer}/kustomization.yaml");
        let is_inline = rng.once_in(2);
        let patch_file = match is_inline {
            true => own_file.clone(),
            false => format!("web/{layer}/patch.yaml"),
        };
        let mut patch = workload("web");
        for (field, setter) in FIELDS.into_iter().zip(&mut self.setters) {
            if !rng.once_in(4) {
                continue;
            }
            field.set(&mut self.live, layer)?;
            *setter = (layer, own_file.clone());
            match (field, rng.once_in(3)) {
                (Image, false) => {
                    let entry = json!({"name": "example.com/web", "newTag": field.token(layer)});
                    kustomization["images"] = json!([entry]);
                }
                (Replicas, false) => {
                    kustomization["replicas"] = json!([{"name": "web", "count": 500 + layer}]);
                }
                _ => {
                    field.set(&mut patch, layer)?;
                    setter.1.clone_from(&patch_file);
                }
            }
        }

        if patch != workload("web") && is_inline {
            kustomization["patches"] = json!([{"patch": serde_yaml::to_string(&patch)?}]);
        } else if patch != workload("web") {
            kustomization["patches"] = json!([{"path": "patch.yaml"}]);
            self.put(&patch_file, &patch)?;
        }
        Ok(())
    }

    fn put(&mut self, path: &str, value: &Value) -> Result<()> {
        let text = serde_yaml::to_string(value)?;
        self.files.insert(path.to_owned(), text.into());
        Ok(())
    }

    /// Commits one edit of some fields, as the target of `init --apply` does.
    fn fix(&mut self, fields: &[Field]) -> Result<()> {
        let (served, policy) = target()?;
        let capture = |value: &Value| {
            let live = LiveObject {
                served: Arc::clone(&served),
                value: serde_json::from_value(value.clone())?,
            };
            let captured = policy.capture.sanitize(&live, FolderKind::Owned);
            captured.map_err(|why| anyhow!("{why:?}"))
        };
        let before = capture(&self.live)?;
        for field in fields {
            field.set(&mut self.live, FIX)?;
        }
        let edit = Edit::between(&before, &capture(&self.live)?);

        let (outcome, _) = plan(&self.files, &[Intent::Upsert(Arc::new(edit))])?;
        if let Some(refusal) = outcome.refusals().next() {
            bail!("{fields:?}: {refusal}");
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
        Ok(())
    }
}

fn target() -> Result<(Arc<ServedType>, Policy)> {
    let served = ServedType {
        type_id: TypeId::new("apps", "deployments"),
        version: "v1".to_owned(),
        kind: "Deployment".to_owned(),
        namespaced: true,
        sensitive: false,
    };
    let owner = ApplierOwner::ArgoCd {
        instance: "production".to_owned(),
    };
    let applications = Applications {
        are_known: true,
        ..Applications::default()
    };

    let mut policy = Policy::new(FolderPath::root(), TypeCatalog::from_iter([&served]));
    policy.kustomize.patches = PatchMode::Author;
    Arc::make_mut(&mut policy.capture).edits_only = true;
    policy.sharing = Some(Sharing {
        builds: vec![ApplierBuild::new(owner, FolderPath::new(CLUSTER)?)],
        applications: Some(applications.into()),
        ..Sharing::default()
    });
    Ok((Arc::new(served), policy))
}

fn plan(files: &Files, intents: &[Intent]) -> Result<(Outcome, Vec<Override>)> {
    let (_, policy) = target()?;
    let tree = ours::tree(files).map_err(|error| anyhow!(error))?;
    let mut folder = Folder::new(policy.folder.clone());
    let planner = Planner {
        mode: |_| Mode::Apply,
        ..Planner::new(&mut folder, tree.tree())
    };
    let plan = planner
        .plan(intents, &policy)
        .map_err(|error| anyhow!("{error:?}"))?;
    let found =
        Survey::default().update(&mut Site::read(&mut folder, tree.tree(), &policy, None)?)?;
    let reports = found.into_iter().flat_map(|it| it.reports);
    Ok((
        plan.outcome,
        reports.filter(Override::is_in_the_way).collect(),
    ))
}

fn rewrite(files: &mut Files, path: &str, change: impl FnOnce(&str) -> String) -> Result<()> {
    let file = files.get_mut(path).with_context(|| format!("no {path}"))?;
    *file = change(std::str::from_utf8(file)?).into();
    Ok(())
}

fn build(oracle: &mut Oracle, files: &Files, folder: &str) -> Result<Vec<Value>> {
    let answer = oracle.build([(files, folder)])?.remove(0);
    answer.map_err(|error| anyhow!("{error}\n{}", archive::text(files)))
}

/// Changes a field where it was set before the fix. Returns whether that had to be reported.
fn check_release(oracle: &mut Oracle, repository: &Repository, field: Field) -> Result<bool> {
    let (layer, file) = &repository.setters[field as usize];
    let mut files = repository.files.clone();
    rewrite(&mut files, file, |text| {
        let release = field.token(RELEASE);
        text.replace(&field.token(*layer), &release)
            .replace(&field.token(FIX), &release)
    })?;

    let is_reported = *layer < repository.shared_layers;
    let (_, stale) = plan(&files, &[])?;
    ensure!(
        stale.len() == usize::from(is_reported),
        "{field:?}: {stale:?}"
    );
    for lines in stale.iter().flat_map(|it| it.lines.iter().rev()) {
        let Some((first, last)) = lines.range else {
            files.remove(lines.file.as_str());
            continue;
        };
        rewrite(&mut files, lines.file.as_str(), |text| {
            let numbered = (1..).zip(text.split_inclusive('\n'));
            let kept = numbered.filter(|(number, _)| !(first..=last).contains(number));
            kept.map(|(_, line)| line).collect()
        })?;
    }

    let mut expected = repository.live.clone();
    field.set(&mut expected, RELEASE)?;
    let built = build(oracle, &files, CLUSTER)?;
    ensure!(built.contains(&expected), "{field:?}: {built:?}");
    Ok(is_reported)
}

/// Returns how many releases were reported.
fn check(oracle: &mut Oracle, rng: &mut Rng, repository: &mut Repository) -> Result<usize> {
    let before = repository.files.clone();
    let mut fields = Vec::from_iter(FIELDS.into_iter().filter(|_| rng.once_in(2)));
    fields.extend(fields.is_empty().then_some(Image));
    for window in fields.chunks(1 + rng.below(3)) {
        repository.fix(window)?;
    }

    let files = &repository.files;
    ensure!(build(oracle, files, CLUSTER)?.contains(&repository.live));
    ensure!(plan(files, &[])?.1.is_empty(), "a new override is stale");
    if repository.shared_layers > 0 {
        let staging = "clusters/staging";
        ensure!(build(oracle, files, staging)? == build(oracle, &before, staging)?);
    }

    let mut retired = files.clone();
    rewrite(
        &mut retired,
        &format!("{CLUSTER}/kustomization.yaml"),
        |text| {
            let lines = text.split_inclusive('\n');
            lines.filter(|line| !line.contains("../../web/")).collect()
        },
    )?;
    ensure!(build(oracle, &retired, CLUSTER)?.len() == 1);

    let mut reported = 0;
    for field in fields {
        reported += usize::from(check_release(oracle, repository, field)?);
    }
    Ok(reported)
}

#[test]
fn the_release_after_a_hot_fix_is_deployed_or_reported() -> Result<()> {
    let effort = Effort::from_environment()?;
    let (mut rng, mut oracle) = (effort.rng(), Oracle::start(Version::Followed)?);
    let mut reported = 0;
    for _ in 0..effort.cases.div_ceil(3) {
        let mut repository = Repository::draw(&mut rng)?;
        let checked = check(&mut oracle, &mut rng, &mut repository);
        reported += checked.with_context(|| {
            format!("seed {}\n{}", effort.seed, archive::text(&repository.files))
        })?;
    }
    ensure!(reported > 0, "no case had a shared value");
    Ok(())
}

/// Runs a pipeline's `kustomize edit set image`, which sorts the entries and drops their comments.
fn set_image(files: &mut Files, kustomization: &str, image: &str) -> Result<()> {
    let (tools, directory) = (Tools::ensure(&[Tool::Kustomize])?, tempfile::tempdir()?);
    let copy = directory.path().join("kustomization.yaml");
    std::fs::write(&copy, &files[kustomization])?;

    #[allow(clippy::disallowed_methods, reason = "kustomize is the reference")]
    let status = Command::new(tools.path(Tool::Kustomize)?)
        .args(["edit", "set", "image", image])
        .current_dir(&directory)
        .status()?;
    ensure!(status.success());
    files.insert(kustomization.to_owned(), std::fs::read(copy)?);
    Ok(())
}

#[test]
fn a_fix_of_one_workload_outlasts_a_pipeline_and_its_next_tag_is_reported() -> Result<()> {
    let overlay = "web/1/kustomization.yaml";
    let mut repository = Repository {
        files: Files::new(),
        setters: FIELDS.map(|_| (1, overlay.to_owned())),
        shared_layers: 0,
        live: workload("web"),
    };
    for name in ["worker", "web"] {
        repository.live = workload(name);
        repository.live["metadata"]["namespace"] = "shop".into();
        Image.set(&mut repository.live, 1)?;
        repository.put(&format!("web/1/{name}.yaml"), &repository.live.clone())?;
    }
    let entry = json!({"name": "example.com/web", "newTag": Image.token(1)});
    repository.put(
        overlay,
        &json!({"resources": ["web.yaml", "worker.yaml"], "images": [entry]}),
    )?;
    repository.put(
        &format!("{CLUSTER}/kustomization.yaml"),
        &json!({"resources": ["../../web/1"]}),
    )?;
    repository.fix(&[Image])?;

    let (files, mut oracle) = (&mut repository.files, Oracle::start(Version::Followed)?);
    set_image(files, overlay, "registry.example.com/other:2")?;
    assert!(build(&mut oracle, files, CLUSTER)?.contains(&repository.live));
    assert_eq!(plan(files, &[])?.1, []);

    set_image(files, overlay, "example.com/web:next")?;
    let (_, stale) = plan(files, &[])?;
    assert_eq!(stale.len(), 1, "{}", archive::text(files));
    Ok(())
}

#[test]
fn an_entry_with_a_version_in_its_name_matches_only_that_version() -> Result<()> {
    let mut oracle = Oracle::start(Version::Followed)?;
    let [with_digest, with_other_digest] =
        ["a", "b"].map(|it| format!("example.com/web:1.4@sha256:{}", it.repeat(64)));
    for (fixed, deployed, matches) in [
        ("example.com/web:1.4", "example.com/web:1.4", true),
        ("example.com/web:1.4", "example.com/web:104", false),
        ("example.com/web:1.4", "example.com/web:1.4.1", false),
        ("example.com/web:1.4", "example.com/web:1.5", false),
        (&with_digest, &with_digest, true),
        (&with_digest, &with_other_digest, false),
    ] {
        let mut web = workload("web");
        *web.pointer_mut(CONTAINER).context("no container")? =
            json!({"name": "app", "image": deployed});
        let entry = json!({"name": kustomize::lapsing::name_for(fixed), "newTag": "fix"});
        let kustomization = json!({"resources": ["web.yaml"], "images": [entry]});
        let files = Files::from(
            [("web.yaml", web), ("kustomization.yaml", kustomization)]
                .map(|(name, value)| (format!("web/{name}"), value.to_string().into_bytes())),
        );

        let expected = if matches {
            "example.com/web:fix"
        } else {
            deployed
        };
        let image = format!("{CONTAINER}/image");
        let tree = ours::tree(&files).map_err(|error| anyhow!(error))?;
        let own = kustomize::build(tree.tree(), &FolderPath::new("web")?)
            .map_err(|error| anyhow!("{error:?}"))?;
        for built in [
            build(&mut oracle, &files, "web")?.remove(0),
            own.objects[0].node.to_value(),
        ] {
            assert_eq!(
                built.pointer(&image),
                Some(&json!(expected)),
                "{fixed} on {deployed}"
            );
        }
    }
    Ok(())
}
