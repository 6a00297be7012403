//! GitHub, after its OpenAPI description (`@octokit/openapi`).
//!
//! A merged pull request is `closed`, and lists lack `merged`. The filter `head` needs the owner.

use serde_json::{Value, json};

use super::Service;
use super::message::{Call, Reply};
use super::store::{Entry, Rejection, Store};
use crate::pull_requests::{PullRequest, State, text};

pub(super) const SERVICE: Service = Service {
    kind: "GitHub",
    repository: "acme/shop",
    api: "/api/v3",
    page: "pull",
    max_description: 65_536,
    closes_with_branch: true,
    answer,
};

fn answer(store: &mut Store, call: &Call) -> Option<Reply> {
    if call.header("user-agent").is_none() {
        return Some(Reply::message(403, "a User-Agent header is required"));
    }
    if !store.accepts(call.bearer().or_else(|| call.password())) {
        return Some(Reply::message(401, "Bad credentials"));
    }
    if store.is_too_long(&call.body["body"]) {
        return Some(invalid("body is too long"));
    }
    let path = call.below("/api/v3/repos/acme/shop/")?;
    let reply = match (call.method.as_str(), path.as_slice()) {
        ("GET", ["pulls"]) => list(store, call),
        ("POST", ["pulls"]) => create(store, &call.body),
        ("GET", ["pulls", number]) => Reply::json(200, &detailed(store.entry(number)?)),
        ("PATCH", ["pulls", number]) => update(store.entry(number)?, &call.body),
        ("GET", ["git", "ref", "pull", number, "head"]) => {
            let entry = store.entry(number)?;
            let object = json!({"type": "commit", "sha": entry.commit});
            let name = format!("refs/pull/{number}/head");
            Reply::json(200, &json!({"ref": name, "object": object}))
        }
        ("POST", ["issues", number, "labels"]) => {
            let entry = store.entry(number)?;
            for label in call.body["labels"].as_array()? {
                entry.add_label(label.as_str()?);
            }
            Reply::json(200, &listed(entry)["labels"])
        }
        _ => return None,
    };
    Some(reply.conditional(call))
}

fn list(store: &Store, call: &Call) -> Reply {
    let (state, head) = (call.query("state", "open"), call.query("head", ""));
    let mut items = Vec::new();
    for entry in &store.entries {
        if (state == "all" || state == state_of(entry))
            && (!head.contains(':') || head == format!("{}:{}", owner(entry), entry.pull.head))
            && call.allows("base", &entry.pull.base)
        {
            items.push(listed(entry));
        }
    }
    let default = if call.allows("sort", "created") {
        "desc"
    } else {
        "asc"
    };
    if call.query("direction", default) == "desc" {
        items.reverse();
    }
    Reply::linked_page(call, &items, 30)
}

fn create(store: &mut Store, body: &Value) -> Reply {
    let new = PullRequest {
        head: text(&body["head"]).trim_start_matches("acme:").to_owned(),
        base: text(&body["base"]),
        title: text(&body["title"]),
        description: text(&body["body"]),
        is_draft: body["draft"] == true,
        ..PullRequest::default()
    };
    if store.has_no_commits(&new) {
        return invalid(&format!("No commits between {} and {}", new.base, new.head));
    }
    match store.open(&new) {
        Ok(entry) => Reply::json(201, &detailed(&entry)),
        Err(Rejection::Duplicate(_)) => invalid(&format!(
            "A pull request already exists for acme:{}.",
            new.head
        )),
        Err(Rejection::Invalid(message)) => invalid(message),
    }
}

fn update(entry: &mut Entry, body: &Value) -> Reply {
    if let Some(title) = body["title"].as_str() {
        entry.pull.title = title.to_owned();
    }
    if let Some(description) = body["body"].as_str() {
        entry.pull.description = description.to_owned();
    }
    if body["state"] == "closed" && entry.pull.state == State::Open {
        entry.pull.state = State::Closed;
    }
    Reply::json(200, &detailed(entry))
}

fn invalid(message: &str) -> Reply {
    let error = json!({"resource": "PullRequest", "code": "custom", "message": message});
    Reply::json(
        422,
        &json!({"message": "Validation Failed", "errors": [error]}),
    )
}

fn owner(entry: &Entry) -> &'static str {
    if entry.is_fork { "stranger" } else { "acme" }
}

fn state_of(entry: &Entry) -> &'static str {
    match entry.pull.state {
        State::Open => "open",
        State::Merged | State::Closed => "closed",
    }
}

fn listed(entry: &Entry) -> Value {
    let pull = &entry.pull;
    let labels: Vec<Value> = pull
        .labels
        .iter()
        .map(|name| json!({"name": name}))
        .collect();
    let source =
        json!({"id": 1 + u8::from(entry.is_fork), "full_name": format!("{}/shop", owner(entry))});
    json!({
        "id": 9000 + pull.number, "number": pull.number, "html_url": pull.url, "state": state_of(entry),
        "title": pull.title, "body": pull.description, "draft": pull.is_draft, "labels": labels,
        "merged_at": (pull.state == State::Merged).then_some("2026-01-01T00:00:00Z"),
        "head": {"ref": pull.head, "sha": entry.commit, "repo": source},
        "base": {"ref": pull.base, "repo": {"id": 1, "full_name": "acme/shop"}},
    })
}

fn detailed(entry: &Entry) -> Value {
    let mut item = listed(entry);
    item["merged"] = json!(entry.pull.state == State::Merged);
    item
}
