//! A repository in memory, in which an editor makes fixes and a colleague commits below them.

mod exact;
mod overlays;
mod stored;
mod values;

use std::sync::Arc;

use helm::carrier::Settings;
use helm::{Chart, ChartSource, Failure, Program, ReleaseName, RenderRequest};
use kustomize::PatchMode;
use manifests::folder::built_in_types;
use manifests::{FileContent, Folder, Intent, Mode, Policy, TypeCatalog};
use model::applications::Applications;
use model::capture::FolderKind;
use model::overrides::OverrideState;
use model::{
    ApplierBuild, ApplierOwner, Edit, FileTree, FilesInMemory, FolderPath, LiveObject, RepoPath,
    Sensitivity, Sharing,
};
use serde_json::{Value, json};

use super::{Cause, CleanupDiff, Found, Restoration, Site, Survey, clean_up};
use crate::{Helm, Planner};

const OVERLAY: &str = "production/kustomization.yaml";
const RESOURCES: &str = "resources:\n- ../base\n";

/// A chart with one Deployment.
struct WebChart;

impl WebChart {
    fn deployment(values: &Value) -> Value {
        let image = &values["image"];
        let text = |key: &str, before: &str| match image[key].as_str() {
            None | Some("") => String::new(),
            Some(text) => format!("{before}{text}"),
        };
        let tag = Some(text("tag", ":"))
            .filter(|it| !it.is_empty())
            .unwrap_or(":v1".to_owned());
        let image = [text("repository", ""), tag, text("digest", "@")].concat();
        json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web", "namespace": "shop"},
            "spec": {"replicas": values["replicas"], "template": {"spec": {"containers": [{"name": "app", "image": image, "args": values["args"]}]}}}})
    }
}

impl Program for WebChart {
    fn load(
        &mut self,
        _: &ReleaseName,
        _: &ChartSource,
        _: FileTree<'_>,
    ) -> Result<Arc<Chart>, Failure> {
        Ok(Arc::default())
    }

    fn render(&mut self, _: &Chart, request: &RenderRequest<'_>) -> Result<String, Failure> {
        let values = request.values.merged();
        let printed = request
            .prints_values
            .then(|| format!("---\neffectiveValues: {values}\n"));
        Ok(format!(
            "---\n{}\n{}",
            Self::deployment(&values),
            printed.unwrap_or_default()
        ))
    }
}

/// This cluster deploys `production`. `staging` reads the same base.
struct Repository {
    files: FilesInMemory,
    policy: Policy,
    folder: Folder,
    survey: Survey,
    /// The edited object.
    live: String,
    /// Those that will undo the last edit.
    image_policies: Vec<String>,
}

impl Repository {
    fn new(files: &[(&str, &str)], live: &str) -> Self {
        let catalog = TypeCatalog::from_iter(&built_in_types(&Sensitivity::default()));
        let mut policy = Policy::new(FolderPath::root(), catalog);
        let owner = ApplierOwner::Flux {
            namespace: "flux-system".to_owned(),
            name: "production".to_owned(),
        };
        let applications = Applications {
            are_known: true,
            ..Applications::default()
        };
        policy.sharing = Some(Sharing {
            builds: vec![ApplierBuild::new(
                owner,
                FolderPath::new("production").unwrap(),
            )],
            applications: Some(applications.into()),
            ..Sharing::default()
        });
        (policy.kustomize.patches, policy.kustomize.cleans_overrides) = (PatchMode::Author, true);
        policy.edits_helm_values = true;
        Arc::make_mut(&mut policy.capture).edits_only = true;

        let mut repository = Self {
            files: FilesInMemory::default(),
            folder: Folder::new(FolderPath::root()),
            survey: Survey::default(),
            live: live.to_owned(),
            image_policies: Vec::new(),
            policy,
        };
        let common = [
            (OVERLAY, RESOURCES),
            ("staging/kustomization.yaml", RESOURCES),
        ];
        for (path, text) in common.iter().chain(files) {
            repository.put(path, text);
        }
        repository
    }

    fn put(&mut self, path: &str, text: &str) {
        self.files
            .put(&RepoPath::new(path).unwrap(), text.as_bytes());
    }

    fn text(&self, path: &str) -> String {
        let bytes = self.files.bytes(&RepoPath::new(path).unwrap());
        String::from_utf8(bytes.unwrap().to_vec()).unwrap()
    }

    /// Returns the files of production.
    fn own_files(&self) -> String {
        let all = self.files.tree().files.changes_since_below(
            &model::Files::default(),
            &FolderPath::new("production").unwrap(),
        );
        String::from_iter(
            all.iter()
                .map(|it| format!("# {}\n{}", it.path, self.text(it.path.as_str()))),
        )
    }

    fn write(&mut self, path: &RepoPath, content: Option<&[u8]>) {
        match content {
            Some(bytes) => self.files.put(path, bytes),
            None => self.files.remove(path),
        };
    }

    /// Commits an edit of the live object. Returns the notes for its message, or its refusal.
    fn try_fix(&mut self, old: &str, new: &str) -> Result<Vec<String>, String> {
        assert!(self.live.contains(old), "{}", self.live);
        let after = self.live.replace(old, new);
        let [before, captured] = [&self.live, &after].map(|text| {
            let value = yaml::values(text).unwrap().remove(0);
            let mut types = built_in_types(&Sensitivity::default()).into_iter();
            let live = LiveObject {
                served: types.find(|it| value["kind"] == it.kind).unwrap().into(),
                value: value.as_object().unwrap().clone(),
            };
            self.policy
                .capture
                .sanitize(&live, FolderKind::Owned)
                .unwrap()
        });

        let (mut program, mut settings) = (WebChart, Settings::default());
        let release = ReleaseName {
            namespace: "shop".to_owned(),
            name: "web".to_owned(),
        };
        settings
            .installed
            .insert(release, helm::Installed::default());
        let planner = Planner {
            mode: |_| Mode::Apply,
            helm: Some(Helm {
                program: &mut program,
                settings: &settings,
                commits: None,
            }),
            ..Planner::new(&mut self.folder, self.files.tree())
        };
        let edit = Intent::Upsert(Arc::new(Edit::between(&before, &captured)));
        let outcome = planner.plan(&[edit], &self.policy).unwrap().outcome;
        if let Some(refusal) = outcome.refusals().next() {
            return Err(refusal.to_string());
        }
        for edit in &outcome.edits {
            match &edit.content {
                FileContent::Plain(bytes) => self.write(&edit.path, Some(bytes)),
                FileContent::Encrypted(_) | FileContent::Removed => self.write(&edit.path, None),
            }
        }
        self.live = after;
        self.image_policies = outcome.differences.image_policies.into_values().collect();
        Ok(outcome.differences.override_notes)
    }

    #[track_caller]
    fn fix(&mut self, old: &str, new: &str) -> Vec<String> {
        self.try_fix(old, new).unwrap()
    }

    fn at_site<T>(&mut self, work: impl FnOnce(&mut Site<'_, '_>, &mut Survey) -> T) -> T {
        let (mut program, settings) = (WebChart, Settings::default());
        let mut helm = Helm {
            program: &mut program,
            settings: &settings,
            commits: None,
        };
        let site = Site::read(
            &mut self.folder,
            self.files.tree(),
            &self.policy,
            Some(&mut helm),
        );
        work(&mut site.unwrap(), &mut self.survey)
    }

    fn found(&mut self) -> Vec<Found> {
        self.at_site(|site, survey| survey.update(site).unwrap())
    }

    fn states(&mut self) -> Vec<OverrideState> {
        self.found().iter().map(|it| it.state).collect()
    }

    /// A colleague's commit, without a cleanup.
    #[track_caller]
    fn push(&mut self, path: &str, old: &str, new: &str) {
        let text = self.text(path);
        assert!(text.contains(old), "{text}");
        self.put(path, &text.replace(old, new));
    }

    /// A colleague's commit, and the cleanup that it causes. Returns the states before the cleanup.
    #[track_caller]
    fn release(&mut self, path: &str, old: &str, new: &str) -> Vec<OverrideState> {
        let before = self.found();
        self.push(path, old, new);
        let states = self.states();
        self.clean_up_since(&before);
        states
    }

    fn clean_up_since(&mut self, before: &[Found]) -> CleanupDiff {
        let mut ended = self.found();
        ended.retain(|it| it.cause(before) == Cause::Ended);
        let cleanup = self.at_site(|site, _| clean_up(site, &ended).unwrap());
        let mut diff = CleanupDiff::default();
        for (path, content) in &cleanup.files {
            let before = self.files.tree().utf8_text(path).unwrap();
            self.write(path, content.as_deref());
            let after = self.files.tree().utf8_text(path).unwrap();
            diff.0.insert(path.clone(), [before, after]);
        }
        diff
    }

    /// Undoes a cleanup. `earlier` are the overrides before its cause.
    #[track_caller]
    fn restore(&mut self, diff: &CleanupDiff, earlier: &[Found]) {
        let now = self.found();
        let restoration = self.at_site(|site, _| diff.restore(site, earlier, &now).unwrap());
        let Restoration::Planned(plan) = restoration else {
            panic!("{restoration:?} for {}", self.own_files());
        };
        for (file, content) in &plan.files {
            self.write(file, content.as_deref());
        }
    }

    #[track_caller]
    fn assert_clean(&self) {
        let files = self.own_files();
        assert!(!files.contains("GitOps Reverser"), "{files}");
    }
}
