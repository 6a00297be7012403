//! Compares the rows of an editor's `status` with the cluster and Git.

use anyhow::Result;
use model::FieldPath;
use serde_json::Value;
use testkit::wait;

use super::action::Action;
use super::cluster::{items, text};
use super::site::Site;

/// Returns the rows that have a record, oldest first.
pub(super) fn rows(site: &Site, action: &Action) -> Result<Vec<Value>> {
    let script = "kubectl reverser status -o json 2>/dev/null || true";
    let printed = site.run(action, Some(&action.editor()), script)?;
    let report: Value = serde_json::from_str(&printed).unwrap_or_default();
    let rows = items(&report["edits"]).filter(|row| row["result"].is_string());
    Ok(rows.cloned().collect())
}

/// Returns what a restart must not change.
pub(super) fn summary(site: &Site, action: &Action) -> Result<Vec<String>> {
    let line = |row: &Value| {
        [
            "object",
            "fields",
            "values",
            "author",
            "commit",
            "result",
            "fieldResults",
        ]
        .map(|key| row[key].to_string())
    };
    Ok(rows(site, action)?
        .iter()
        .map(|row| line(row).join(" "))
        .collect())
}

/// Describes the first row whose result is not true. The applier has tried the tip, and `is_failing` on it.
pub(super) fn wrong_row(site: &Site, action: &Action, is_failing: bool) -> Result<Option<String>> {
    let mut problem = None;
    // A row says "deployed" only once its protection has ended, which the barrier does not cover.
    let _lasting = wait::until("true rows", wait::GENEROUS, || {
        let found = rows(site, action).and_then(|rows| {
            let problems =
                rows.iter().map(|row| {
                    Ok(contradiction(site, action, row, is_failing)?
                        .map(|why| format!("{why}: {row}")))
                });
            problems.filter_map(Result::transpose).next().transpose()
        });
        let is_true = matches!(found, Ok(None));
        problem = Some(found);
        is_true.then_some(())
    });
    problem.transpose().map(Option::flatten)
}

fn contradiction(
    site: &Site,
    action: &Action,
    row: &Value,
    is_failing: bool,
) -> Result<Option<&'static str>> {
    let result = text(&row["result"]);
    let commit = row["commit"].as_str();
    let repository = &site.company.remote.repository;
    // A merge may have squashed it.
    let is_on_branch = |commit| {
        row["pullRequestURL"].is_string()
            || repository
                .git(&["merge-base", "--is-ancestor", commit, "main"])
                .is_ok()
    };
    let of_git = match (result.as_str(), commit) {
        ("Waits" | "WaitsForReview", _) => Some("nothing is pending"),
        (_, Some(commit)) if !is_on_branch(commit) => Some("the branch lacks its commit"),
        ("Committed", Some(_)) => Some("its applier has tried the commit"),
        ("NotDeployed", _) if !is_failing => Some("its applier does not fail"),
        ("NotCommitted", Some(_)) | ("Deployed" | "PartlyCommitted", None) => {
            Some("its commit says otherwise")
        }
        _ => None,
    };

    let (kind, name) = text(&row["object"])
        .split_once(' ')
        .map(|(kind, name)| (kind.to_owned(), name.to_owned()))
        .unwrap_or_default();
    let name = name.rsplit('/').next().unwrap_or_default();
    let printed = site.run(
        action,
        None,
        &format!("kubectl get {kind}/{name} --ignore-not-found -o json"),
    )?;
    let live: Value = serde_json::from_str(&printed).unwrap_or_default();
    let has = |key: &str| {
        let known = items(&row["values"]).filter(|it| it[format!("{key}Masked")] != true);
        Vec::from_iter(known.map(|it| {
            let field = text(&it["field"]).parse::<FieldPath>().ok();
            let value = it[key]
                .as_str()
                .and_then(|it| serde_json::from_str::<Value>(it).ok());
            field.is_some_and(|field| field.get(&live) == value.as_ref())
        }))
    };
    let (new, old) = match text(&row["operation"]).as_str() {
        "Create" => (vec![!live.is_null()], vec![live.is_null()]),
        "Delete" => (vec![live.is_null()], vec![!live.is_null()]),
        _ => (has("new"), has("old")),
    };
    let of_cluster = match result.as_str() {
        _ if new.is_empty() => None,
        "Reverted" | "Replaced" | "Undone" if !new.contains(&false) => Some("its values are live"),
        "Undone" if old.contains(&false) => Some("its old values are not live"),
        "Reverted" | "Replaced" | "Undone" => None,
        _ => (!new.contains(&true)).then_some("none of its values is live"),
    };
    Ok(of_git.or(of_cluster))
}
