//! Azure DevOps, after its SDK `azure-devops-node-api`.
//!
//! A refused token gets a sign-in page with the status 203. Branches are full ref names. Lists include forks, shorten
//! descriptions, and lack the repository's web page. There are no ETags.

use serde_json::{Value, json};

use super::Service;
use super::message::{Call, Reply};
use super::store::{Entry, Rejection, Store};
use crate::pull_requests::{PullRequest, State, text};

pub(super) const SERVICE: Service = Service {
    kind: "AzureDevOps",
    repository: "acme/platform/_git/shop",
    api: "/acme",
    page: "pullrequest",
    max_description: 4000,
    closes_with_branch: false,
    answer,
};

const DUPLICATE: &str =
    "TF401179: An active pull request for the source and target branch already exists.";

fn answer(store: &mut Store, call: &Call) -> Option<Reply> {
    if !store.accepts(call.password()) {
        return Some(Reply::new(
            203,
            "text/html",
            "<title>Sign In</title>".to_owned(),
        ));
    }
    if call.values("api-version").is_empty() {
        return Some(Reply::message(400, "No api-version was supplied"));
    }
    if store.is_too_long(&call.body["description"]) {
        return Some(Reply::message(400, "the description is too long"));
    }
    let path = call.below("/acme/platform/_apis/git/repositories/shop/")?;
    let (collection, path) = path.split_first()?;
    if !collection.eq_ignore_ascii_case("pullRequests") {
        return None;
    }
    Some(match (call.method.as_str(), path) {
        ("GET", []) => list(store, call),
        ("POST", []) => create(store, &call.body),
        ("GET", [id]) => Reply::json(200, &detailed(store.entry(id)?)),
        ("PATCH", [id]) => update(store.entry(id)?, &call.body),
        ("POST", [id, "labels"]) => {
            let name = call.body["name"].as_str()?;
            store.entry(id)?.add_label(name);
            Reply::json(200, &json!({"name": name, "active": true}))
        }
        _ => return None,
    })
}

fn list(store: &Store, call: &Call) -> Reply {
    let status = call.query("searchCriteria.status", "active");
    let found = store.entries.iter().rev().map(listed).filter(|item| {
        let matches =
            |field: &str| call.allows(&format!("searchCriteria.{field}"), &text(&item[field]));
        (status == "all" || item["status"] == status)
            && matches("sourceRefName")
            && matches("targetRefName")
    });
    let items: Vec<Value> = found
        .skip(call.number("$skip", 0))
        .take(call.number("$top", 101))
        .collect();
    Reply::json(200, &json!({"count": items.len(), "value": items}))
}

fn create(store: &mut Store, body: &Value) -> Reply {
    let branch = |field: &str| {
        let name = text(&body[field]);
        name.strip_prefix("refs/heads/")
            .unwrap_or_default()
            .to_owned()
    };
    let new = PullRequest {
        head: branch("sourceRefName"),
        base: branch("targetRefName"),
        title: text(&body["title"]),
        description: text(&body["description"]),
        is_draft: body["isDraft"] == true,
        ..PullRequest::default()
    };
    match store.open(&new) {
        Ok(entry) => Reply::json(201, &detailed(&entry)),
        Err(Rejection::Duplicate(_)) => Reply::message(409, DUPLICATE),
        Err(Rejection::Invalid(message)) => Reply::message(400, message),
    }
}

fn update(entry: &mut Entry, body: &Value) -> Reply {
    if entry.pull.state != State::Open {
        return Reply::message(400, "The pull request cannot be edited due to its state.");
    }
    if let Some(title) = body["title"].as_str() {
        entry.pull.title = title.to_owned();
    }
    if let Some(description) = body["description"].as_str() {
        entry.pull.description = description.to_owned();
    }
    if body["status"] == "abandoned" {
        entry.pull.state = State::Closed;
    }
    Reply::json(200, &detailed(entry))
}

fn listed(entry: &Entry) -> Value {
    let pull = &entry.pull;
    let status = match pull.state {
        State::Open => "active",
        State::Merged => "completed",
        State::Closed => "abandoned",
    };
    let description: String = pull.description.chars().take(400).collect();
    let mut item = json!({
        "pullRequestId": pull.number, "status": status, "title": pull.title, "description": description,
        "isDraft": pull.is_draft, "lastMergeSourceCommit": {"commitId": entry.commit},
        "sourceRefName": format!("refs/heads/{}", pull.head), "targetRefName": format!("refs/heads/{}", pull.base),
        "repository": {"name": "shop", "project": {"name": "platform"}},
    });
    if entry.is_fork {
        item["forkSource"] = json!({"repository": {"name": "fork"}});
    }
    item
}

fn detailed(entry: &Entry) -> Value {
    let mut item = listed(entry);
    item["description"] = json!(entry.pull.description);
    item["repository"]["webUrl"] = json!(entry.pull.url.split("/pullrequest/").next());
    item
}
