//! Plans edits and cleanups as the target of `init --apply` does, for the environment `production`.

use std::sync::Arc;

use anyhow::{Context as _, Result, anyhow, bail};
use helm::carrier::Settings;
use helm_runner::Runner;
use kustomize::PatchMode;
use manifests::folder::built_in_types;
use manifests::{FileContent, Folder, Intent, Mode, Policy, TypeCatalog};
use model::applications::Applications;
use model::capture::FolderKind;
use model::{
    ApplierBuild, ApplierOwner, Edit, FileTree, FilesInMemory, FolderPath, LiveObject, RepoPath,
    Sensitivity, Sharing,
};
use planning::overrides::{Cause, Found, Site, Survey, clean_up};
use planning::{Helm, Planner};
use serde_json::Value;

use super::layout::Files;

fn policy() -> Result<Policy> {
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
        builds: vec![ApplierBuild::new(owner, FolderPath::new("production")?)],
        applications: Some(applications.into()),
        ..Sharing::default()
    });
    (policy.kustomize.patches, policy.kustomize.cleans_overrides) = (PatchMode::Author, true);
    policy.edits_helm_values = true;
    Arc::make_mut(&mut policy.capture).edits_only = true;
    Ok(policy)
}

fn with_tree<T>(
    files: &Files,
    work: impl FnOnce(FileTree<'_>, &Policy, Helm<'_>) -> Result<T>,
) -> Result<T> {
    let in_memory = files.iter().map(|(path, text)| {
        (
            RepoPath::new(path.as_str()).unwrap(),
            text.clone().into_bytes(),
        )
    });
    let mut runner = Runner::new(helm_runner::Settings {
        program: Some(testkit::tools::helm::program()?),
        ..helm_runner::Settings::default()
    });
    let mut settings = Settings::default();
    let release = helm::ReleaseName {
        namespace: "default".to_owned(),
        name: "web".to_owned(),
    };
    settings
        .installed
        .insert(release, helm::Installed::default());
    let helm = Helm {
        program: &mut runner,
        settings: &settings,
        commits: None,
    };
    work(FilesInMemory::from_iter(in_memory).tree(), &policy()?, helm)
}

fn write(files: &mut Files, path: &RepoPath, content: Option<Vec<u8>>) -> Result<()> {
    match content {
        Some(bytes) => files.insert(path.to_string(), String::from_utf8(bytes)?),
        None => files.remove(path.as_str()),
    };
    Ok(())
}

/// Commits the edit from one state of a Deployment to another.
pub(super) fn fix(files: &mut Files, states: [&Value; 2]) -> Result<()> {
    let outcome = with_tree(files, |tree, policy, helm| {
        let served = built_in_types(&Sensitivity::default())
            .into_iter()
            .find(|it| it.kind == "Deployment");
        let served = Arc::new(served.context("no Deployments")?);
        let [before, after] = states.map(|value| {
            let live = LiveObject {
                served: Arc::clone(&served),
                value: value.as_object().cloned().unwrap_or_default(),
            };
            policy.capture.sanitize(&live, FolderKind::Owned).unwrap()
        });
        let mut folder = Folder::new(FolderPath::root());
        let planner = Planner {
            mode: |_| Mode::Apply,
            helm: Some(Helm {
                program: &mut *helm.program,
                ..helm
            }),
            ..Planner::new(&mut folder, tree)
        };
        let plan = planner.plan(
            &[Intent::Upsert(Arc::new(Edit::between(&before, &after)))],
            policy,
        );
        Ok(plan.map_err(|error| anyhow!("{error:?}"))?.outcome)
    })?;
    if let Some(refusal) = outcome.refusals().next() {
        bail!("{refusal}");
    }
    for edit in outcome.edits {
        let content = match edit.content {
            FileContent::Plain(bytes) => Some(bytes),
            FileContent::Encrypted(_) | FileContent::Removed => None,
        };
        write(files, &edit.path, content)?;
    }
    Ok(())
}

fn at_site<T>(files: &Files, work: impl FnOnce(&mut Site<'_, '_>) -> Result<T>) -> Result<T> {
    with_tree(files, |tree, policy, mut helm| {
        let mut folder = Folder::new(FolderPath::root());
        work(&mut Site::read(&mut folder, tree, policy, Some(&mut helm))?)
    })
}

pub(super) fn overrides(files: &Files) -> Result<Vec<Found>> {
    at_site(files, |site| Ok(Survey::default().update(site)?))
}

/// Commits the cleanup for the commit from `before` to `files`.
pub(super) fn clean_up_since(before: &Files, files: &mut Files) -> Result<()> {
    let (earlier, mut ended) = (overrides(before)?, overrides(files)?);
    ended.retain(|it| it.cause(&earlier) == Cause::Ended);
    let cleanup = at_site(files, |site| Ok(clean_up(site, &ended)?))?;
    let mut contents = cleanup.files.into_iter();
    contents.try_for_each(|(path, content)| write(files, &path, content))
}
