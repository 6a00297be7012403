//! Bitbucket Cloud, after its REST reference.
//!
//! Commits are abbreviated, a page has at most 50 items, and lists include forks. A second create overwrites the open
//! pull request. An update without `reviewers` removes them there, and is refused here so that a test notices.

use serde_json::{Value, json};

use super::Service;
use super::message::{Call, Reply};
use super::store::{Entry, Rejection, Store};
use crate::pull_requests::{PullRequest, State, text};

pub(super) const SERVICE: Service = Service {
    kind: "BitbucketCloud",
    repository: "acme/shop",
    api: "/2.0",
    page: "pull-requests",
    max_description: 32_768,
    closes_with_branch: false,
    answer,
};

/// The reviewer of every pull request.
const REVIEWER: &str = "{00000000-0000-4000-8000-000000000001}";

fn answer(store: &mut Store, call: &Call) -> Option<Reply> {
    if !store.accepts(call.password()) {
        return Some(error(401, "Unauthorized"));
    }
    if store.is_too_long(&call.body["description"]) {
        return Some(error(400, "the description is too long"));
    }
    let path = call.below("/2.0/repositories/acme/shop/")?;
    let reply = match (call.method.as_str(), path.as_slice()) {
        ("GET", ["effective-default-reviewers"]) => {
            Reply::json(200, &json!({"values": [{"user": {"uuid": REVIEWER}}]}))
        }
        ("GET", ["pullrequests"]) => list(store, call),
        ("POST", ["pullrequests"]) => create(store, &call.body)?,
        ("GET", ["pullrequests", id]) => Reply::json(200, &detailed(store.entry(id)?)),
        (_, ["pullrequests", id, ..]) if store.entry(id)?.pull.state != State::Open => {
            error(400, "the pull request is not open")
        }
        ("PUT", ["pullrequests", id]) => update(store.entry(id)?, &call.body),
        ("POST", ["pullrequests", id, "decline"]) => {
            let entry = store.entry(id)?;
            entry.pull.state = State::Closed;
            Reply::json(200, &detailed(entry))
        }
        ("GET", ["commit", prefix]) => {
            let entry = store
                .entries
                .iter()
                .find(|entry| entry.commit.starts_with(*prefix))?;
            Reply::json(200, &json!({"type": "commit", "hash": entry.commit}))
        }
        _ => return None,
    };
    Some(reply.conditional(call))
}

fn list(store: &Store, call: &Call) -> Reply {
    let size = call.number("pagelen", 10);
    if size > 50 {
        return error(400, "Invalid pagelen");
    }
    let Some(mut filters) = parse_query(&call.query("q", "")) else {
        return error(400, "Invalid filter query expression");
    };
    if !filters.iter().flatten().any(|(field, _)| field == "/state") {
        let mut states = call.values("state");
        if states.is_empty() {
            states.push("OPEN".to_owned());
        }
        filters.push(
            states
                .into_iter()
                .map(|state| ("/state".to_owned(), json!(state)))
                .collect(),
        );
    }
    let mut items: Vec<Value> = store.entries.iter().map(listed).collect();
    for alternatives in &filters {
        items.retain(|item| {
            alternatives
                .iter()
                .any(|(field, value)| item.pointer(field) == Some(value))
        });
    }
    if call.query("sort", "-updated_on").starts_with('-') {
        items.reverse();
    }
    let (values, next) = call.page(&items, size);
    let mut page = json!({"values": values, "pagelen": size, "size": items.len()});
    if let Some(next) = next {
        page["next"] = json!(next);
    }
    Reply::json(200, &page)
}

/// Parses `a.b = "x" AND (c = "y" OR c = "z")` into alternatives of JSON pointers and values.
fn parse_query(query: &str) -> Option<Vec<Vec<(String, Value)>>> {
    fn comparison(term: &str) -> Option<(String, Value)> {
        let (field, value) = term.trim_matches(['(', ')']).split_once('=')?;
        let pointer = format!("/{}", field.trim().replace('.', "/"));
        Some((pointer, serde_json::from_str(value).ok()?))
    }
    let clauses = query.split_terminator(" AND ");
    clauses
        .map(|clause| {
            clause
                .split(" OR ")
                .map(comparison)
                .collect::<Option<Vec<_>>>()
        })
        .collect()
}

fn create(store: &mut Store, body: &Value) -> Option<Reply> {
    let new = PullRequest {
        head: text(&body["source"]["branch"]["name"]),
        base: text(&body["destination"]["branch"]["name"]),
        title: text(&body["title"]),
        description: text(&body["description"]),
        is_draft: body["draft"] == true,
        ..PullRequest::default()
    };
    if store.has_no_commits(&new) {
        return Some(error(400, "There are no changes to be pulled"));
    }
    Some(match store.open(&new) {
        Ok(entry) => Reply::json(201, &detailed(&entry)),
        Err(Rejection::Duplicate(id)) => {
            let entry = store.open_entry(id).ok()?;
            entry.pull.title = new.title;
            entry.pull.description = new.description;
            Reply::json(201, &detailed(entry))
        }
        Err(Rejection::Invalid(message)) => error(400, message),
    })
}

fn update(entry: &mut Entry, body: &Value) -> Reply {
    if !body["title"].is_string() || body["reviewers"][0]["uuid"] != REVIEWER {
        return error(400, "an update must repeat the title and the reviewers");
    }
    entry.pull.title = text(&body["title"]);
    entry.pull.description = text(&body["description"]);
    Reply::json(200, &detailed(entry))
}

fn error(status: u16, message: &str) -> Reply {
    Reply::json(
        status,
        &json!({"type": "error", "error": {"message": message}}),
    )
}

fn listed(entry: &Entry) -> Value {
    let pull = &entry.pull;
    let state = match pull.state {
        State::Open => "OPEN",
        State::Merged => "MERGED",
        State::Closed => "DECLINED",
    };
    let repository =
        |owner: &str| json!({"full_name": format!("{owner}/shop"), "uuid": format!("{{{owner}}}")});
    let source = repository(if entry.is_fork { "stranger" } else { "acme" });
    json!({
        "type": "pullrequest", "id": pull.number, "state": state, "links": {"html": {"href": pull.url}},
        "title": pull.title, "description": pull.description, "summary": {"raw": pull.description},
        "draft": pull.is_draft, "close_source_branch": false,
        "source": {"branch": {"name": pull.head}, "commit": {"hash": entry.commit[..12]}, "repository": source},
        "destination": {"branch": {"name": pull.base}, "repository": repository("acme")},
    })
}

fn detailed(entry: &Entry) -> Value {
    let mut item = listed(entry);
    item["reviewers"] = json!([{"type": "user", "uuid": REVIEWER}]);
    item
}
