//! Finding a branch's pull request.

use pull_requests::HostKind::{AzureDevOps, BitbucketCloud, GitHub, GitLab, Gitea};
use serde_json::json;

use crate::support::{Script, branches, ok, page, pull, reply};

#[tokio::test]
async fn a_known_open_pull_request_takes_one_conditional_request() {
    let first = reply(200, "etag: W/\"1\"\r\n", &pull(GitHub, &[]).to_string());
    let script = Script::start(GitHub, &[first, reply(304, "", "")]).await;
    assert_eq!(script.found(Some(7)).await, script.found(Some(7)).await);
    let requests = script.requests();
    assert_eq!(requests.len(), 2);
    assert!(requests[1].head.contains("if-none-match: W/\"1\""));
}

#[tokio::test]
async fn the_open_one_is_found_when_the_known_one_is_gone_or_closed() {
    let closed = pull(GitHub, &[("number", json!(9)), ("state", json!("closed"))]);
    for known in [reply(404, "", ""), ok(closed)] {
        let script = Script::start(GitHub, &[known, page(GitHub, &[pull(GitHub, &[])])]).await;
        assert_eq!(script.found(Some(9)).await.number, 7);
    }
}

#[tokio::test]
async fn forks_and_other_branches_do_not_match() {
    for (kind, fields) in [
        (GitHub, "head/repo/id head/ref base/ref"),
        (Gitea, "head/repo_id head/label base/ref"),
        (GitLab, "source_project_id source_branch target_branch"),
        (AzureDevOps, "forkSource/name sourceRefName targetRefName"),
        (
            BitbucketCloud,
            "source/repository/full_name source/branch/name destination/branch/name",
        ),
    ] {
        for field in fields.split(' ') {
            let value = if field.ends_with("id") {
                json!(2)
            } else {
                json!("other")
            };
            let other = pull(kind, &[(field, value)]);
            let replies = [ok(other.clone()), page(kind, &[other]), page(kind, &[])];
            let script = Script::start(kind, &replies).await;
            assert_eq!(script.find(Some(7)).await, Ok(None), "{kind:?} {field}");
        }
    }
}

#[tokio::test]
async fn the_last_to_end_wins_over_the_newest() {
    let ended = [(8, "2026-01-01T10:00:00Z"), (7, "2026-01-02T10:00:00Z")].map(|(number, time)| {
        pull(
            GitLab,
            &[
                ("iid", json!(number)),
                ("state", json!("closed")),
                ("closed_at", json!(time)),
            ],
        )
    });
    let script = Script::start(GitLab, &[page(GitLab, &[]), page(GitLab, &ended)]).await;
    assert_eq!(script.found(None).await.number, 7);
}

#[tokio::test]
async fn paging_stays_on_the_origin() {
    let other = Script::start(Gitea, &[page(Gitea, &[])]).await;
    let link = format!(
        "link: <{0}?page=9>; rel=\"last\",<{0}?page=2>; rel=\"next\"\r\n",
        other.origin
    );
    let replies = [reply(200, &link, "[]"), page(Gitea, &[pull(Gitea, &[])])];
    let script = Script::start(Gitea, &replies).await;
    assert_eq!(script.found(None).await.number, 7);
    assert!(
        script.requests()[1]
            .head
            .starts_with("GET /repos/acme/app/pulls?page=2 ")
    );
    assert!(other.requests().is_empty());
}

#[tokio::test]
async fn an_endless_list_is_an_error_only_for_open_pull_requests() {
    let endless = || reply(200, "link: <?page=2>; rel=\"next\"\r\n", "[]");
    let script = Script::start(Gitea, &[endless()]).await;
    let error = script.find(None).await.unwrap_err();
    assert!(error.message.contains("more than 20 pages"), "{error}");

    let script = Script::start(Gitea, &[page(Gitea, &[]), endless()]).await;
    assert_eq!(script.find(None).await, Ok(None));
}

#[tokio::test]
async fn a_refused_creation_returns_the_open_one_or_else_the_refusal() {
    let refusal = || reply(422, "", "Validation Failed");
    let replies = [
        refusal(),
        page(GitHub, &[pull(GitHub, &[])]),
        refusal(),
        page(GitHub, &[]),
    ];
    let script = Script::start(GitHub, &replies).await;
    assert_eq!(script.open_draft("t").await.unwrap().number, 7);
    let error = script.open_draft("t").await.unwrap_err();
    assert!(error.message.contains("Validation Failed"), "{error}");
}

#[tokio::test]
async fn checking_a_closed_pull_request_takes_one_request() {
    for state in ["closed", "opened", "merged"] {
        let script = Script::start(GitLab, &[ok(pull(GitLab, &[("state", json!(state))]))]).await;
        assert_eq!(
            script.host.is_closed(&branches(), 7).await,
            Ok(state == "closed")
        );
        assert_eq!(script.requests().len(), 1);
    }
}
