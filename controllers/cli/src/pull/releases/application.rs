//! Reads what Argo CD has deployed from the status of an Application.

use helm::carrier::{Deployed, Release};
use model::{ApplierOwner, CommitId, FileTree};
use serde_json::{Value, json};

use super::Releases;
use crate::pull::{Run, history};

/// Returns the name of an Application, without its namespace.
pub(super) fn name(owner: &ApplierOwner) -> Option<&str> {
    match owner {
        ApplierOwner::ArgoCd { instance } => instance.rsplit('_').next(),
        _ => None,
    }
}

fn one_or_many<'a>(parent: &'a Value, key: &str) -> &'a [Value] {
    match parent[format!("{key}s")].as_array() {
        Some(many) if !many.is_empty() => many,
        _ => std::slice::from_ref(&parent[key]),
    }
}

pub(super) fn sources(parent: &Value) -> &[Value] {
    one_or_many(parent, "source")
}

/// Returns the applied sources, each with its commit or chart version.
fn applied(application: &Value) -> impl Iterator<Item = (&Value, &str)> {
    let status = &application["status"];
    let last = status["history"]
        .as_array()
        .and_then(|it| it.last())
        .unwrap_or(&Value::Null);
    // Argo CD does not sync a commit that the cluster matches already.
    let (specs, revisions) = match status["sync"]["status"] == "Synced" {
        true => (&status["sync"]["comparedTo"], &status["sync"]),
        false => (last, last),
    };
    let pairs = sources(specs)
        .iter()
        .zip(one_or_many(revisions, "revision"));
    pairs.filter_map(|(source, revision)| Some((source, revision.as_str()?)))
}

pub(super) fn chart_version<'a>(application: &'a Value, chart: &str) -> Option<&'a str> {
    applied(application)
        .find(|it| it.0["chart"] == chart)
        .map(|it| it.1)
}

/// Returns the objects of an Application, as manifests without content.
pub(super) fn resources(application: &Value) -> Option<Vec<Value>> {
    let resources = application["status"]["resources"].as_array()?.iter();
    let stub = |it: &Value| {
        let [group, version] = ["group", "version"].map(|key| it[key].as_str().unwrap_or_default());
        json!({"apiVersion": format!("{group}/{version}"), "kind": it["kind"], "metadata": {"namespace": it["namespace"], "name": it["name"]}})
    };
    Some(
        resources
            .filter(|it| it["hook"] != true && it["requiresPruning"] != true)
            .map(stub)
            .collect(),
    )
}

/// Renders a release as Argo CD has applied it.
pub(super) fn deployed(
    run: &Run<'_>,
    releases: &Releases,
    application: &Value,
    release: &Release,
) -> Option<Deployed> {
    applied(application).next()?;
    let mut past = application.clone();
    past["spec"]["sources"] = Value::from_iter(applied(application).map(|(source, revision)| {
        let mut source = source.clone();
        source["targetRevision"] = revision.into();
        source
    }));
    let render = |tree: FileTree<'_>| {
        let all = helm::carrier::of_application(&past, tree).ok()?;
        let same = all.iter().find(|it| it.name.name == release.name.name)?;
        same.render(&mut *releases.past_program.borrow_mut(), tree)
            .ok()
    };
    let commits = applied(application)
        .map(|it| it.1)
        .filter(|it| CommitId::new(*it).is_ok());
    let rendered = match &Vec::from_iter(commits)[..] {
        [] => render(run.tree),
        commits => match commits
            .iter()
            .find(|it| run.checkout.git(&["cat-file", "-e", it]).is_ok())
        {
            Some(commit) => history::at_commit(run.checkout, commit, render),
            None => {
                return Some(Deployed::Unreadable(format!(
                    "the working copy lacks the applied commit {}; run git pull",
                    commits[0]
                )));
            }
        },
    };
    Some(match rendered {
        Some(current) => Deployed::Known {
            current,
            older: Vec::new(),
        },
        None => Deployed::Unreadable("the applied revision cannot be rendered".to_owned()),
    })
}
