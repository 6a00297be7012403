//! The rule on the history of one ConfigMap. The simulation in `writer` runs it on every way that an edit can take.

use std::convert::Infallible;
use std::sync::Arc;

use manifests::plan::{Defaults, wanted_whole};
use model::edit::OldValue;
use model::sanitize::sanitize;
use model::{CommitId, Delay, Edit, FieldPath, LiveObject, ServedType, Timing, TypeId};
use serde_json::{Value, json};

use super::{Committer, FieldDecision, History, Range, Rendering, Step, Subject, resolve};

/// The value of the key in each commit, from the base on. `-` has no document, `!` does not build, and a commit of ours
/// ends in `*`.
pub(crate) struct Commits<'a> {
    pub(crate) values: Vec<&'a str>,
    pub(crate) edit: &'a Edit,
}

fn document(value: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "web", "namespace": "shop"}, "data": {"a": value}})
}

fn id(index: usize) -> CommitId {
    CommitId::new(format!("{index:040}")).unwrap()
}

impl Commits<'_> {
    fn at(&self, index: usize) -> Option<Rendering> {
        let value = self.values[index].trim_end_matches('*');
        let rendered = (value != "-").then(|| document(value));
        (value != "!")
            .then(|| Rendering::new(rendered, Some(self.edit), |_, state| state.value().into()))
    }

    pub(crate) fn resolve(&mut self, yields_to_commits: bool) -> super::Resolution {
        let (edit, tip) = (self.edit, self.at(self.values.len() - 1).unwrap());
        let subject = Subject {
            is_applied_by_hand: true,
            ..Subject::of(edit, yields_to_commits)
        };
        let Ok(mut resolutions) = resolve(vec![(subject, tip)], self);
        resolutions.remove(0)
    }
}

impl History for Commits<'_> {
    type Error = Infallible;

    fn render(
        &mut self,
        commit: &CommitId,
        _: &[Subject<'_>],
    ) -> Result<Vec<Option<Rendering>>, Infallible> {
        Ok(vec![self.at(commit.as_str().parse().unwrap())])
    }

    fn since_base(&mut self, change: Subject<'_>) -> Result<Range, Infallible> {
        let mut steps = self.recent(change)?;
        steps.retain(|step| step.made_by != Committer::Us);
        Ok(Range {
            steps,
            has_gap: false,
        })
    }

    fn recent(&mut self, _: Subject<'_>) -> Result<Vec<Step>, Infallible> {
        let is_ours = |value: &&str| value.ends_with('*');
        let step = |index: usize| Step {
            from: Some(id(index - 1)),
            to: Some(id(index)),
            made_by: match self.values[..=index].iter().rposition(is_ours) {
                Some(ours) if ours == index => Committer::Us,
                Some(_) => Committer::Other,
                None => Committer::OtherFirst,
            },
        };
        Ok((1..self.values.len()).rev().map(step).collect())
    }
}

fn edit(old: &str, new: &str, delay: Delay) -> Edit {
    let live = LiveObject {
        served: Arc::new(ServedType {
            type_id: TypeId::new("", "configmaps"),
            version: "v1".to_owned(),
            kind: "ConfigMap".to_owned(),
            namespaced: true,
            sensitive: false,
        }),
        value: document(new).as_object().unwrap().clone(),
    };
    let field = FieldPath::of_keys(&["data", "a"]);
    let old = Vec::from_iter((old != "?").then(|| OldValue::of(&field, &document(old))));

    let mut edit = Edit::of(&sanitize(&live).unwrap(), Some(vec![field])).with_old_values(old);
    edit.timing = Timing { base: None, delay };
    edit
}

fn verdict(history: &str, edit: &Edit) -> String {
    let values = history.split(' ').collect();
    let resolution = Commits { values, edit }.resolve(false);
    let number = |commit: &Option<CommitId>| {
        let number = commit
            .as_ref()
            .map(|commit| format!(" {}", commit.as_str().trim_start_matches('0')));
        number.unwrap_or_default()
    };

    match &resolution.verdicts()[0].1 {
        FieldDecision::NotFromGit => "refused".to_owned(),
        FieldDecision::Superseded => "superseded".to_owned(),
        FieldDecision::Unchanged(_) => "unchanged".to_owned(),
        FieldDecision::EarlierCommit => "earlier".to_owned(),
        FieldDecision::Reverted => "reverted".to_owned(),
        FieldDecision::Written(_) => "written".to_owned(),
        FieldDecision::Merged(text) => format!("merged {text}"),
        FieldDecision::GitStays => "stays".to_owned(),
        FieldDecision::Overwrites(commit) => format!("overwrites{}", number(commit)),
    }
}

#[test]
fn a_scale_to_zero_is_compared_although_its_count_has_no_manager() {
    let deployment = |count: u32| {
        let metadata = json!({"name": "web", "namespace": "shop"});
        json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata, "spec": {"replicas": count}})
    };
    let mut stopped = deployment(0);
    stopped["metadata"]["managedFields"] =
        json!([{"manager": "kustomize-controller", "fieldsV1": {"f:spec": {"f:template": {}}}}]);
    let live = LiveObject {
        served: Arc::new(ServedType {
            type_id: TypeId::new("apps", "deployments"),
            version: "v1".to_owned(),
            kind: "Deployment".to_owned(),
            namespaced: true,
            sensitive: false,
        }),
        value: stopped.as_object().unwrap().clone(),
    };
    let field = FieldPath::of_keys(&["spec", "replicas"]);
    let edit = Edit::of(&sanitize(&live).unwrap(), Some(vec![field.clone()]))
        .with_old_values(vec![OldValue::of(&field, &deployment(3))]);
    assert!(edit.has_unmanaged_replicas());

    for (count, expected) in [(3, [true, false]), (0, [false, true]), (2, [false, false])] {
        let commit = Rendering::new(Some(deployment(count)), Some(&edit), |rendered, state| {
            wanted_whole(rendered, state, &Defaults::default())
        });
        let sides = [Rendering::has_old, Rendering::has_new];
        assert_eq!(sides.map(|has| has(&commit, Some(&edit), &field)), expected);
    }
}

#[test]
fn a_fresh_and_a_late_edit_differ_only_where_a_commit_may_be_newer() {
    for (history, old, new, fresh, late) in [
        ("1", "1", "2", "written", "written"),
        ("1 2", "1", "2", "unchanged", "unchanged"),
        ("1 3", "1", "2", "overwrites 1", "stays"),
        ("1 3", "3", "2", "written", "written"),
        ("1 3 1", "1", "2", "written", "written"),
        ("1 3*", "1", "2", "written", "written"),
        // The applier has undone our commit, which followed theirs.
        ("1 3 4*", "3", "2", "written", "written"),
        // The commit is older than the edit, and not applied.
        ("3", "1", "2", "written", "written"),
        ("1 2* 1", "1", "2", "written", "reverted"),
        ("1 2 1", "1", "2", "written", "reverted"),
        // A rollback of their commit.
        ("1 2", "2", "1", "written", "written"),
        ("1 -", "1", "2", "overwrites 1", "stays"),
        ("1 ! ! 1", "?", "2", "written", "written"),
        ("1 ! 3", "?", "2", "overwrites", "stays"),
        ("1 3", "?", "2", "overwrites", "stays"),
        (
            "a\nb\n a\nB\n",
            "a\nb\n",
            "A\nb\n",
            "merged A\nB\n",
            "merged A\nB\n",
        ),
        (
            "a\nb\n A\nB\n",
            "a\nb\n",
            "A\nb\n",
            "unchanged",
            "unchanged",
        ),
        ("a\nb\n x\nb\n", "a\nb\n", "A\nb\n", "overwrites 1", "stays"),
    ] {
        let found =
            [Delay::Fresh, Delay::Late].map(|delay| verdict(history, &edit(old, new, delay)));
        assert_eq!(found, [fresh, late], "{history:?}, from {old:?} to {new:?}");
    }
}

#[test]
fn with_keep_live_an_edit_yields_to_an_unseen_commit_and_names_it() {
    for (history, old, new, winner) in [
        ("1 3", "1", "2", Some(1)),
        ("1 3 3", "1", "2", Some(1)),
        ("1 3 4", "1", "2", Some(2)),
        ("1 -", "1", "2", Some(1)),
        ("1 3", "?", "2", Some(1)),
        ("a\nb\n x\nb\n", "a\nb\n", "A\nb\n", Some(1)),
        // The tip has the value that the edit has replaced, or its new one.
        ("1 3", "3", "2", None),
        ("1 3 1", "1", "2", None),
        ("1 3 1", "?", "2", None),
        ("1 2", "1", "2", None),
        // The commit is of another field or line, is ours, or was seen before the edit.
        ("1 1", "1", "2", None),
        ("a\nb\n a\nB\n", "a\nb\n", "A\nb\n", None),
        ("1 3*", "1", "2", None),
        ("3", "1", "2", None),
    ] {
        let (values, edit) = (history.split(' ').collect(), &edit(old, new, Delay::Fresh));
        let report = Commits { values, edit }.resolve(true).report(edit.id());
        assert_eq!(
            report.map(|report| report.yields_to),
            winner.map(|index| Some(id(index))),
            "{history:?}, from {old:?} to {new:?}"
        );
    }
}

#[test]
fn kubectl_applying_an_earlier_commit_is_no_edit() {
    for (history, expected) in [
        ("1 2 3", "earlier"),
        ("1 2* 3*", "earlier"),
        ("1 4 3", "overwrites 2"),
    ] {
        let edit = edit("1", "2", Delay::Fresh);
        let fields = edit.changed_fields().unwrap().to_vec();
        assert_eq!(
            verdict(history, &edit.with_applied_by_kubectl(fields)),
            expected,
            "{history}"
        );
    }
}
