//! Asking for reviews.

use pull_requests::HostKind::{self, AzureDevOps, BitbucketCloud, GitHub, GitLab, Gitea};
use serde_json::{Value, json};

use crate::support::{Script, ok, pull, reply};

/// Returns the body of the last request, or the first refused name.
async fn request(kind: HostKind, names: &[&str], replies: &[Value]) -> Result<Value, String> {
    let script = Script::start(kind, &Vec::from_iter(replies.iter().cloned().map(ok))).await;
    let names = Vec::from_iter(names.iter().map(|&name| name.to_owned()));
    if let Some(refused) = script
        .host
        .request_reviews(7, &names)
        .await
        .unwrap()
        .first()
    {
        return Err(refused.name.clone());
    }
    Ok(script.requests().pop().unwrap().body)
}

#[tokio::test]
async fn users_and_teams_are_sent_apart() {
    for kind in [GitHub, Gitea] {
        let mut replies = vec![json!({"requested_reviewers": [{"login": "Ann"}]})];
        let mut names = vec!["ann", "acme/shop"];
        if kind == Gitea {
            replies.insert(0, json!([{"user": {"login": "Asked"}}]));
            names.push("asked");
        }
        let sent = request(kind, &names, &replies).await;
        assert_eq!(
            sent,
            Ok(json!({"reviewers": ["ann"], "team_reviewers": ["shop"]}))
        );
    }
}

#[tokio::test]
async fn gitlab_adds_the_user_of_exactly_that_name_after_the_present_reviewers() {
    let replies = [
        json!({"reviewers": [{"id": 9}]}),
        json!([{"id": 2, "username": "anna"}, {"id": 3, "username": "ann"}]),
        json!({"reviewers": [{"username": "ann"}]}),
    ];
    assert_eq!(
        request(GitLab, &["ann"], &replies).await,
        Ok(json!({"reviewer_ids": [9, 3]}))
    );
}

#[tokio::test]
async fn bitbucket_adds_the_default_reviewers_except_the_author() {
    let all = json!([{"uuid": "present"}, {"uuid": "default"}, {"uuid": "ann"}]);
    let fields = [
        ("author/uuid", json!("bot")),
        ("reviewers", json!([{"uuid": "present"}])),
        ("description", json!("d")),
    ];
    let replies = [
        json!({"values": [{"user": {"uuid": "bot"}}, {"user": {"uuid": "default"}}]}),
        pull(BitbucketCloud, &fields),
        json!({"reviewers": all}),
    ];
    let sent = request(BitbucketCloud, &["ann"], &replies).await;
    assert_eq!(
        sent,
        Ok(json!({"title": "Theirs", "description": "d", "reviewers": all}))
    );
}

#[tokio::test]
async fn a_reviewer_that_the_host_skips_is_refused() {
    let replies = [json!({"value": [{"id": "a"}]})];
    let error = request(AzureDevOps, &["a", "b"], &replies)
        .await
        .unwrap_err();
    assert_eq!(error, "b");
}

#[tokio::test]
async fn a_departed_reviewer_keeps_nobody_out_and_an_outage_is_no_refusal() {
    let names = ["departed", "ann"].map(str::to_owned);
    let asked = ok(json!({"requested_reviewers": [{"login": "ann"}]}));
    let script = Script::start(
        GitHub,
        &[
            reply(422, "", ""),
            reply(422, "", ""),
            asked,
            reply(503, "", ""),
        ],
    )
    .await;

    let refused = script.host.request_reviews(7, &names).await.unwrap();
    assert!(
        matches!(&refused[..], [only] if only.name == "departed"),
        "{refused:?}"
    );
    assert_eq!(script.requests()[2].body["reviewers"], json!(["ann"]));

    script.host.request_reviews(7, &names).await.unwrap_err();
}
