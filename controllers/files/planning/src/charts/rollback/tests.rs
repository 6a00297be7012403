use std::sync::Arc;

use helm::carrier::{Release, Settings};
use helm::{Chart, ChartSource, DeployedValues, Installed, Past, ReleaseName, RenderRequest};
use manifests::folder::built_in_types;
use manifests::{Folder, Intent, Outcome, TypeCatalog};
use model::{CommitId, FileTree, FilesInMemory, FolderPath, LiveObject, RepoPath, Sensitivity};
use serde_json::{Value, json};

use super::*;
use crate::{Commits, Helm, Planner};

const KEY: &str = "shop/web";

fn restored() -> Value {
    json!({"tag": "one", "log": "info"})
}

fn failed() -> Value {
    json!({"tag": "two", "log": "info"})
}

fn config_map(values: &Value) -> Value {
    json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "web", "namespace": "shop"}, "data": values})
}

fn files(values: &Value) -> FilesInMemory {
    let entries = values.as_object().unwrap().iter();
    let lines = String::from_iter(entries.map(|(key, value)| format!("    {key}: {value}\n")));
    let text = format!(
        "apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\nmetadata: {{name: web, namespace: shop}}\nspec:\n  values:\n{lines}"
    );
    FilesInMemory::from_iter([(RepoPath::new("web.yaml").unwrap(), text.into_bytes())])
}

/// A chart whose values are the data of a ConfigMap. The restored ones are deployed.
struct Flux {
    failed: Option<Value>,
}

impl Program for Flux {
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
        Ok(format!(
            "{}\n---\neffectiveValues: {values}\n",
            config_map(&values)
        ))
    }

    fn installed(
        &mut self,
        _: &Release,
        _: &ReleaseName,
        _: FileTree<'_>,
        _: &mut Past<'_>,
    ) -> Result<Installed, Failure> {
        Ok(Installed {
            values: DeployedValues::Known {
                current: restored(),
                others: Vec::new(),
            },
            ..Installed::default()
        })
    }

    fn failed_upgrade(
        &mut self,
        _: &Release,
        _: &ReleaseName,
    ) -> Result<Option<FailedUpgrade>, Failure> {
        Ok(self.failed.clone().map(|values| FailedUpgrade {
            revision: 2,
            values,
            restored_values: restored(),
            changes_chart: false,
        }))
    }
}

/// The values of each commit, oldest first.
struct History(Vec<Value>);

fn commit(position: usize) -> Option<CommitId> {
    CommitId::new(position.to_string().repeat(40)).ok()
}

fn position(commit: &CommitId) -> usize {
    commit.as_str()[..1].parse().unwrap()
}

impl Commits for History {
    fn tip(&self) -> Option<CommitId> {
        commit(self.0.len())
    }

    fn parent(&self, child: &CommitId) -> Option<CommitId> {
        commit(position(child) - 1).filter(|_| position(child) > 1)
    }

    fn read(&self, commit: &CommitId, visit: &mut dyn FnMut(FileTree<'_>)) {
        visit(files(&self.0[position(commit) - 1]).tree());
    }
}

struct Case {
    /// The commits after the one with the restored values.
    commits: Vec<Value>,
    failed: Option<Value>,
    /// The key that an earlier edit has changed, which waits.
    waiting: Option<&'static str>,
    is_overruled: bool,
}

fn rolled_back() -> Case {
    Case {
        commits: vec![failed()],
        failed: Some(failed()),
        waiting: None,
        is_overruled: false,
    }
}

impl Case {
    fn plan(&self, key: &str, value: &str) -> Outcome {
        let mut edited = restored();
        edited[key] = value.into();
        let types = built_in_types(&Sensitivity::default());
        let [before, after] = [restored(), edited].map(|values| {
            let mut object = config_map(&values);
            object["metadata"]["annotations"] =
                json!({"meta.helm.sh/release-name": "web", "meta.helm.sh/release-namespace": "shop"});
            let served = types.iter().find(|served| served.kind == "ConfigMap");
            let live = LiveObject {
                served: served.unwrap().clone().into(),
                value: object.as_object().unwrap().clone(),
            };
            model::sanitize::sanitize(&live).unwrap()
        });
        let edit = Edit::between(&before, &after);

        let history = History([&[restored()], &self.commits[..]].concat());
        let mut live = Live::new(&history);
        if let Some(waiting) = self.waiting {
            let refusal = super::super::failed(edit.id(), &waits("earlier".to_owned()));
            live.waiting.insert(KEY.to_owned(), refusal);
            let field = FieldPath::of_keys(&["data", waiting]);
            live.waiting_fields.insert(edit.id().clone(), vec![field]);
        }
        live.overruled_rollbacks
            .extend(self.is_overruled.then(|| KEY.to_owned()));

        let mut policy = Policy::new(FolderPath::root(), TypeCatalog::from_iter(&types));
        policy.edits_helm_values = true;
        let (files, mut folder) = (
            files(history.0.last().unwrap()),
            Folder::new(FolderPath::root()),
        );
        let (settings, failed) = (Settings::default(), self.failed.clone());
        let mut program = Flux { failed };
        let planner = Planner {
            helm: Some(Helm {
                program: &mut program,
                settings: &settings,
                commits: None,
            }),
            live: Some(&live),
            ..Planner::new(&mut folder, files.tree())
        };
        planner
            .plan(&[Intent::Upsert(edit.into())], &policy)
            .unwrap()
            .outcome
    }

    /// Returns whether the edit waits. Otherwise it must be written.
    #[track_caller]
    fn waits(&self, key: &str, value: &str) -> bool {
        let outcome = self.plan(key, value);
        let refusal = outcome.refusals().next();
        assert_eq!(refusal.is_some(), outcome.edits.is_empty(), "{refusal:?}");
        let is_wait = |refusal: &Refusal| {
            refusal.waits && refusal.issue == Some(IssueKind::HelmReleaseFailed)
        };
        assert!(refusal.is_none_or(is_wait), "{refusal:?}");
        refusal.is_some()
    }
}

#[test]
fn an_unrelated_edit_waits_and_names_the_release() {
    assert!(rolled_back().waits("log", "debug"));
    let outcome = rolled_back().plan("log", "debug");
    let text = outcome.refusals().next().unwrap().to_string();
    assert!(
        text.contains("shop/web") && text.contains("--retry-failed-release"),
        "{text}"
    );
}

#[test]
fn it_is_written_after_a_success_or_a_save_that_asks_for_it() {
    let succeeded = Case {
        failed: None,
        ..rolled_back()
    };
    assert!(!succeeded.waits("log", "debug"));
    let overruled = Case {
        is_overruled: true,
        ..rolled_back()
    };
    assert!(!overruled.waits("log", "debug"));
}

#[test]
fn it_is_written_once_git_has_changed_added_or_removed_a_value() {
    let with_flag = json!({"tag": "one", "log": "info", "flag": "set"});
    for (failed, tip) in [
        (failed(), restored()),
        (failed(), json!({"tag": "three", "log": "info"})),
        (
            failed(),
            json!({"tag": "two", "log": "info", "flag": "set"}),
        ),
        (with_flag, restored()),
    ] {
        let case = Case {
            commits: vec![failed.clone(), tip.clone()],
            failed: Some(failed),
            ..rolled_back()
        };
        assert!(!case.waits("log", "debug"), "{tip}");
    }
}

#[test]
fn it_waits_for_a_failed_value_that_is_not_from_git() {
    let case = Case {
        commits: Vec::new(),
        failed: Some(json!({"tag": "one", "log": "info", "token": "from a Secret"})),
        ..rolled_back()
    };
    assert!(case.waits("log", "debug"));
}

#[test]
fn an_edit_of_the_failed_value_overtakes_only_edits_of_other_fields() {
    assert!(!rolled_back().waits("tag", "three"));
    let behind = |key| Case {
        waiting: Some(key),
        ..rolled_back()
    };
    assert!(!behind("log").waits("tag", "three"));
    assert!(behind("tag").waits("tag", "three"));
    assert!(behind("log").waits("tag", "two"), "Git has that already");

    let succeeded = Case {
        failed: None,
        ..behind("log")
    };
    assert!(
        succeeded.waits("tag", "three"),
        "the earlier edit goes first"
    );
}
