//! GitLab, after `doc/api/merge_requests.md` and its Go client.
//!
//! The project is in a subgroup, routes take `iid` and not `id`, and basic authentication is refused. Lists include
//! forks. A draft is a prefix of the title, and a line `/close` in a description is a command.

use serde_json::{Value, json};

use super::Service;
use super::message::{Call, Reply};
use super::store::{Entry, Rejection, Store};
use crate::pull_requests::{PullRequest, State, text};

pub(super) const SERVICE: Service = Service {
    kind: "GitLab",
    repository: "acme/platform/shop",
    api: "/api/v4",
    page: "-/merge_requests",
    max_description: 1_048_576,
    closes_with_branch: true,
    answer,
};

fn answer(store: &mut Store, call: &Call) -> Option<Reply> {
    if !store.accepts(call.bearer()) {
        return Some(Reply::message(401, "401 Unauthorized"));
    }
    if store.is_too_long(&call.body["description"]) {
        return Some(Reply::message(400, "description is too long"));
    }
    if call.url.path() == "/api/v4/projects/acme%2Fplatform%2Fshop" {
        return Some(Reply::json(200, &json!({"squash_option": "default_off"})));
    }
    let path = call.below("/api/v4/projects/acme%2Fplatform%2Fshop/")?;
    let reply = match (call.method.as_str(), path.as_slice()) {
        ("GET", ["merge_requests"]) => list(store, call),
        ("POST", ["merge_requests"]) => create(store, &call.body),
        ("GET", ["merge_requests", iid]) => Reply::json(200, &render(store.entry(iid)?)),
        ("PUT", ["merge_requests", iid]) => update(store.entry(iid)?, &call.body),
        _ => return None,
    };
    Some(reply.conditional(call))
}

fn list(store: &Store, call: &Call) -> Reply {
    let mut items: Vec<Value> = store.entries.iter().map(render).collect();
    items.retain(|item| {
        let matches = |field: &str| call.allows(field, &text(&item[field]));
        (call.allows("state", "all") || matches("state"))
            && matches("source_branch")
            && matches("target_branch")
    });
    if call.allows("sort", "desc") {
        items.reverse();
    }
    Reply::linked_page(call, &items, 20)
}

fn create(store: &mut Store, body: &Value) -> Reply {
    let new = PullRequest {
        head: text(&body["source_branch"]),
        base: text(&body["target_branch"]),
        title: text(&body["title"]),
        description: text(&body["description"]),
        is_draft: text(&body["title"]).starts_with("Draft:"),
        state: if closes(body) {
            State::Closed
        } else {
            State::Open
        },
        ..PullRequest::default()
    };
    match store.open(&new) {
        Ok(entry) => Reply::json(201, &render(&entry)),
        Err(Rejection::Duplicate(iid)) => {
            let message =
                format!("Another open merge request already exists for this source branch: !{iid}");
            Reply::json(409, &json!({"message": [message]}))
        }
        Err(Rejection::Invalid(message)) => Reply::message(400, message),
    }
}

fn update(entry: &mut Entry, body: &Value) -> Reply {
    if let Some(title) = body["title"].as_str() {
        entry.pull.title = title.to_owned();
    }
    if let Some(description) = body["description"].as_str() {
        entry.pull.description = description.to_owned();
    }
    for label in text(&body["add_labels"]).split_terminator(',') {
        entry.add_label(label);
    }
    if closes(body) && entry.pull.state == State::Open {
        entry.pull.state = State::Closed;
    }
    Reply::json(200, &render(entry))
}

fn closes(body: &Value) -> bool {
    let description = text(&body["description"]);
    body["state_event"] == "close" || description.lines().any(|line| line.starts_with("/close"))
}

fn render(entry: &Entry) -> Value {
    let pull = &entry.pull;
    let state = match pull.state {
        State::Open => "opened",
        State::Merged => "merged",
        State::Closed => "closed",
    };
    json!({
        "id": 9000 + pull.number, "iid": pull.number, "web_url": pull.url, "state": state, "sha": entry.commit,
        "title": pull.title, "description": pull.description, "draft": pull.is_draft, "labels": pull.labels,
        "source_branch": pull.head, "target_branch": pull.base,
        "project_id": 1, "target_project_id": 1, "source_project_id": 1 + u8::from(entry.is_fork),
    })
}
