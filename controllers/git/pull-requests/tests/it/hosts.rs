//! The differences between hosts.

use model::PullRequestState::{Closed, Merged, Open};
use pull_requests::HostKind::{AzureDevOps, BitbucketCloud, GitHub, GitLab, Gitea};
use serde_json::json;

use crate::support::{HEAD, Script, commit, ok, page, pull, reply};

#[tokio::test]
async fn a_branch_name_stays_text_in_a_query() {
    let condition =
        r#"source.branch.name = "live/a#b%2F&c=\"d\"+é" AND destination.branch.name = "main""#;
    for (kind, key, expected) in [
        (GitHub, "head", format!("acme:{HEAD}")),
        (GitLab, "source_branch", HEAD.to_owned()),
        (
            AzureDevOps,
            "searchCriteria.sourceRefName",
            format!("refs/heads/{HEAD}"),
        ),
        (BitbucketCloud, "q", condition.to_owned()),
    ] {
        let script = Script::start(kind, &[page(kind, &[])]).await;
        assert_eq!(script.find(None).await, Ok(None));
        assert_eq!(script.requests()[1].query(key), expected);
    }
}

#[tokio::test]
async fn a_draft_is_marked_by_a_field_or_within_the_title_limit() {
    for (kind, key, expected) in [
        (GitHub, "draft", json!(true)),
        (
            GitLab,
            "title",
            json!(format!("Draft: {}", "é".repeat(248))),
        ),
        (Gitea, "title", json!(format!("WIP: {}", "é".repeat(250)))),
        (AzureDevOps, "isDraft", json!(true)),
        (BitbucketCloud, "draft", json!(true)),
    ] {
        let mut replies = vec![ok(pull(kind, &[]))];
        if kind == BitbucketCloud {
            replies.insert(0, page(kind, &[]));
        }
        let script = Script::start(kind, &replies).await;
        script.open_draft(&"é".repeat(255)).await.unwrap();
        assert_eq!(script.requests().last().unwrap().body[key], expected);
    }
}

#[tokio::test]
async fn the_final_head_comes_from_the_ref_of_the_pull_request() {
    let head = json!({"ref": "refs/pull/7/head", "object": {"sha": commit("b")}});
    let merged = ("merged_at", json!("2026-01-01T10:00:00Z"));
    let deleted = ("head/ref", json!("refs/pull/7/head"));
    for (kind, change, refs, expected) in [
        (Gitea, deleted, json!([head]), Closed(commit("b"))),
        (GitHub, merged, head, Merged(commit("b"))),
    ] {
        let ended = pull(kind, &[("state", json!("closed")), change]);
        let script = Script::start(kind, &[page(kind, &[]), page(kind, &[ended]), ok(refs)]).await;
        assert_eq!(script.found(None).await.state, expected);
    }
}

#[tokio::test]
async fn a_merge_in_progress_is_open() {
    let locked = pull(GitLab, &[("state", json!("locked"))]);
    let script = Script::start(GitLab, &[page(GitLab, &[]), page(GitLab, &[locked])]).await;
    assert_eq!(script.found(None).await.state, Open);
}

#[tokio::test]
async fn azure_pages_by_offset_and_returns_the_whole_description() {
    let kind = AzureDevOps;
    let fork = || page(kind, &[pull(kind, &[("forkSource", json!({}))])]);
    let described = |length| pull(kind, &[("description", json!("d".repeat(length)))]);
    let replies = [
        fork(),
        fork(),
        page(kind, &[described(400)]),
        ok(described(900)),
    ];
    let script = Script::start(kind, &replies).await;
    assert_eq!(script.found(None).await.description.len(), 900);
    assert_eq!(script.requests()[2].query("$skip"), "2");
}

#[tokio::test]
async fn bitbucket_expands_a_hash_only_to_a_commit_that_starts_with_it() {
    let kind = BitbucketCloud;
    for (short, full, expected) in [
        ("aaaaaaaaaaaa", "a", Some(Merged(commit("a")))),
        ("aaaaaaaaaaaa", "b", None),
        ("", "a", None),
    ] {
        let merged = pull(
            kind,
            &[
                ("state", json!("MERGED")),
                ("source/commit/hash", json!(short)),
            ],
        );
        let replies = [
            ok(merged),
            page(kind, &[]),
            page(kind, &[]),
            ok(json!({"hash": commit(full)})),
        ];
        let script = Script::start(kind, &replies).await;
        let found = script.find(Some(7)).await.ok();
        assert_eq!(found.map(|found| found.unwrap().state), expected);
    }
}

#[tokio::test]
async fn bitbucket_keeps_the_title_and_reviewers_of_an_open_pull_request() {
    let kind = BitbucketCloud;
    let open = || pull(kind, &[("reviewers", json!([{"uuid": "1"}]))]);
    let script = Script::start(kind, &[page(kind, &[open()]), ok(open())]).await;
    script.open_draft("Ours").await.unwrap();
    script.host.update(7, None, "d").await.unwrap();
    let mut writes = script.requests();
    writes.retain(|request| !request.head.starts_with("GET"));
    assert_eq!(writes.len(), 1);
    let expected = json!({"title": "Theirs", "description": "d", "reviewers": [{"uuid": "1"}]});
    assert_eq!(writes[0].body, expected);
}

#[tokio::test]
async fn an_ended_pull_request_without_a_head_counts_as_none() {
    let closed = || ("state", json!("closed"));
    let hash = ("source/commit/hash", json!("aaaaaaaaaaaa"));
    for (kind, changes, status, expected) in [
        (Gitea, vec![closed()], 404, Some(None)),
        (
            GitHub,
            vec![closed(), ("head/sha", json!(null))],
            404,
            Some(None),
        ),
        (GitHub, vec![closed()], 500, None),
        (
            GitLab,
            vec![closed(), ("sha", json!(null))],
            404,
            Some(None),
        ),
        (
            BitbucketCloud,
            vec![("state", json!("MERGED")), hash],
            404,
            Some(None),
        ),
    ] {
        let replies = [
            ok(pull(kind, &changes)),
            page(kind, &[]),
            page(kind, &[]),
            reply(status, "", ""),
        ];
        let script = Script::start(kind, &replies).await;
        assert_eq!(script.find(Some(7)).await.ok(), expected, "{kind:?}");
    }
}

#[tokio::test]
async fn bitbucket_drops_only_the_reviewers_that_it_rejects() {
    let open = pull(BitbucketCloud, &[("reviewers", json!(["a", "b", "c"]))]);
    let error = json!({"error": {"fields": {"reviewers": ["Malformed reviewers list"]}}});
    for (statuses, kept) in [
        (vec![200, 400, 400, 200], json!(["a", "c"])),
        (
            vec![200, 400, 400, 400, 400, 200, 400, 400, 200],
            json!(["c"]),
        ),
    ] {
        let replies = Vec::from_iter(statuses.into_iter().map(|status| match status {
            200 => ok(open.clone()),
            _ => reply(status, "", &error.to_string()),
        }));
        let script = Script::start(BitbucketCloud, &replies).await;
        script.host.update(7, None, "d").await.unwrap();
        assert_eq!(script.requests().last().unwrap().body["reviewers"], kept);
    }
}

#[tokio::test]
async fn github_without_the_ref_takes_the_head_of_the_pull_request() {
    let closed = pull(GitHub, &[("state", json!("closed"))]);
    let replies = [
        page(GitHub, &[]),
        page(GitHub, &[closed]),
        reply(404, "", ""),
    ];
    let script = Script::start(GitHub, &replies).await;
    assert_eq!(script.found(None).await.state, Closed(commit("a")));
}

#[tokio::test]
async fn gitlab_squashes_as_the_project_says() {
    for (option, squashes) in [
        ("always", true),
        ("default_on", true),
        ("default_off", false),
    ] {
        let replies = [ok(json!({"squash_option": option})), ok(pull(GitLab, &[]))];
        let script = Script::start(GitLab, &replies).await;
        script.open_draft("t").await.unwrap();
        assert_eq!(script.requests()[1].body["squash"], squashes);
    }
}

#[tokio::test]
async fn bitbucket_says_which_username_a_token_takes() {
    let script = Script::start(BitbucketCloud, &[reply(401, "", "")]).await;
    let error = script.find(None).await.unwrap_err();
    assert!(error.message.contains("the account's email"), "{error}");
}

#[tokio::test]
async fn an_update_can_replace_the_title() {
    for kind in [GitHub, GitLab, Gitea, AzureDevOps, BitbucketCloud] {
        let script = Script::start(kind, &[ok(pull(kind, &[]))]).await;
        script.host.update(7, Some("New"), "d").await.unwrap();
        assert_eq!(script.requests().last().unwrap().body["title"], "New");
    }
}
