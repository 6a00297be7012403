//! Error statuses, rate limits and nonsense.

use std::time::Duration;

use pull_requests::HostErrorKind::{Failed, RateLimited, Unauthorized};
use pull_requests::HostKind::{AzureDevOps, BitbucketCloud, GitHub, GitLab, Gitea};
use serde_json::json;

use crate::support::{Script, TOKEN, ok, pull, reply};

#[tokio::test]
async fn an_error_has_the_status_and_the_message_without_the_token() {
    for (status, kind) in [
        (203, Unauthorized),
        (401, Unauthorized),
        (403, Unauthorized),
        (404, Failed),
        (500, Failed),
    ] {
        let script = Script::start(GitHub, &[reply(status, "", &format!("refused {TOKEN}"))]).await;
        let error = script.find(Some(7)).await.unwrap_err();
        assert_eq!(error.kind, kind, "{error}");
        assert!(error.message.contains(&format!("HTTP {status}: refused")));
        assert!(!error.message.contains(TOKEN));
    }
}

#[tokio::test]
async fn nothing_is_sent_during_a_rate_limit() {
    for (limit, wait) in [
        (reply(429, "retry-after: 600\r\n", ""), Some(600)),
        (reply(429, "", ""), Some(60)),
        (reply(403, "retry-after: 999999\r\n", ""), Some(3600)),
        (reply(403, "", "a secondary rate limit"), Some(60)),
        (
            reply(200, "retry-after: 600\r\n", &pull(GitHub, &[]).to_string()),
            None,
        ),
    ] {
        let script = Script::start(GitHub, &[limit]).await;
        let error = script.find(Some(7)).await.err();
        let expected = wait.map(|wait| (RateLimited, Some(Duration::from_secs(wait))));
        assert_eq!(error.map(|error| (error.kind, error.retry_after)), expected);
        assert_eq!(script.host.close(8).await.unwrap_err().kind, RateLimited);
        assert_eq!(script.requests().len(), 1);
    }
}

#[tokio::test]
async fn requests_resume_after_a_rate_limit() {
    let replies = [reply(429, "retry-after: 1\r\n", ""), ok(pull(GitHub, &[]))];
    let script = Script::start(GitHub, &replies).await;
    let error = script.find(Some(7)).await.unwrap_err();
    tokio::time::sleep(error.retry_after.unwrap()).await;
    assert_eq!(script.found(Some(7)).await.number, 7);
}

#[tokio::test]
async fn nonsense_is_an_error_in_every_call() {
    for kind in [GitHub, GitLab, Gitea, AzureDevOps, BitbucketCloud] {
        for body in ["<html>", "null", "{}", "[{}]"] {
            let script = Script::start(kind, &[reply(200, "", body)]).await;
            for error in [
                script.find(None).await.unwrap_err(),
                script.find(Some(7)).await.unwrap_err(),
                script.open_draft("t").await.unwrap_err(),
                script.host.update(7, None, "d").await.unwrap_err(),
                script.host.close(7).await.unwrap_err(),
            ] {
                assert!(
                    error.message.starts_with("unexpected response"),
                    "{kind:?} {body}: {error}"
                );
            }
        }
    }
}

#[tokio::test]
async fn an_invalid_field_is_named() {
    for (field, value) in [
        ("html_url", json!("javascript:alert(1)")),
        ("html_url", json!("https://me:password@git.test/")),
        ("html_url", json!("https://git.test/".repeat(200))),
        ("number", json!(u64::MAX)),
        ("state", json!("other")),
        ("body", json!(1)),
    ] {
        let script = Script::start(GitHub, &[ok(pull(GitHub, &[(field, value)]))]).await;
        let error = script.find(Some(7)).await.unwrap_err();
        assert!(error.message.contains(&format!("/{field} ")), "{error}");
    }
}

#[tokio::test]
async fn a_label_that_cannot_be_set_is_an_error() {
    for (kind, label) in [(BitbucketCloud, "a"), (GitLab, "a,b"), (GitHub, " ")] {
        let error = Script::with_labels(kind, &[label], &[]).await.err();
        assert!(error.unwrap().starts_with("spec.pullRequests.labels"));
    }
    for (kind, body) in [
        (Gitea, json!([{"name": "A"}])),
        (GitLab, json!({"labels": ["a"]})),
    ] {
        let script = Script::with_labels(kind, &["a", "b"], &[ok(body)])
            .await
            .unwrap();
        let refused = script.host.label(7).await.unwrap();
        assert!(
            matches!(&refused[..], [only] if only.name == "b"),
            "{refused:?}"
        );
    }
}

#[tokio::test]
async fn a_close_that_the_host_ignores_is_an_error() {
    let script = Script::start(GitLab, &[ok(pull(GitLab, &[]))]).await;
    let error = script.host.close(7).await.unwrap_err();
    assert!(error.message.contains("did not close"), "{error}");
}

#[tokio::test]
async fn an_html_page_is_not_quoted() {
    for (headers, body) in [("", "\n<html>"), ("content-type: text/html\r\n", "a<br>")] {
        let script = Script::start(GitHub, &[reply(502, headers, body)]).await;
        let error = script.find(Some(7)).await.unwrap_err();
        assert!(error.message.ends_with("returned HTTP 502"), "{error}");
    }
}
