use serde_json::{Value, json};

use super::*;

const URL: &str = "https://git.test/acme/live.git";

fn read(sender: Sender, event: &str, body: &Value) -> Result<Option<Push>, Rejection> {
    let names = [
        "x-github-event",
        "x-gitea-event",
        "x-gitlab-event",
        "x-event-key",
    ];
    let headers = names.map(|name| (name.parse().unwrap(), event.parse().unwrap()));
    let headers = HeaderMap::from_iter::<[(http::HeaderName, _); 4]>(headers);
    parse(sender, &headers, &mut body.to_string().into_bytes())
}

/// Checks that the event is a push to exactly these branches, for a GitProvider with any of the URLs.
fn check(sender: Sender, event: &str, body: &Value, urls: &[&str], branches: &[&str]) {
    let push = read(sender, event, body).unwrap().unwrap();
    let names: Vec<_> = push.branches.iter().map(BranchName::as_str).collect();
    assert_eq!(names, branches);
    let id = |url: &str| RepositoryUrl::new(url).unwrap().id();
    let branch = BranchName::new(branches[0]).unwrap();
    for url in urls {
        assert!(push.is_to_branch(&id(url), &branch), "{url}");
        assert!(!push.is_to_branch(&id(url), &BranchName::new("other").unwrap()));
        assert!(!push.is_to_branch(&id(&url.replace("live", "test")), &branch));
    }
}

fn bitbucket_cloud() -> Value {
    let state = |kind, name| json!({"type": kind, "name": name, "target": {"hash": "0c1d"}});
    json!({
        "actor": {"type": "user", "nickname": "ann"},
        "repository": {"full_name": "acme/live", "links": {
            "self": {"href": "https://api.bitbucket.org/2.0/repositories/acme/live"},
            "html": {"href": "https://bitbucket.org/acme/live"},
        }},
        "push": {"changes": [
            {"old": null, "new": state("tag", "v1"), "created": true},
            {"old": state("branch", "main"), "new": state("branch", "main")},
            {"old": state("branch", "team/a"), "new": null, "closed": true},
        ]},
    })
}

fn bitbucket_data_center() -> Value {
    let change = |id, kind| json!({"ref": {"id": id}, "refId": id, "type": kind});
    json!({
        "eventKey": "repo:refs_changed",
        "repository": {"slug": "live", "project": {"key": "ACME"}, "links": {
            "clone": [{"name": "http", "href": "https://git.test/bitbucket/scm/acme/live.git"}],
            "self": [{"href": "https://git.test/bitbucket/projects/ACME/repos/live/browse"}],
        }},
        "changes": [
            change("refs/tags/v1", "ADD"),
            change("refs/heads/main", "UPDATE"),
            change("refs/heads/team/a", "DELETE"),
        ],
    })
}

#[test]
fn github_gitea_and_gitlab_name_one_branch_and_several_urls() {
    let github = json!({"ref": "refs/heads/team/a", "after": "0".repeat(40), "repository": {
        "clone_url": URL,
        "ssh_url": "git@ssh.git.test:Acme/live.git",
        "git_url": "git://old.git.test/acme/live.git",
        "html_url": "https://git.test:443/acme/live",
    }});
    let urls = [
        URL,
        "ssh://ssh.git.test/acme/live",
        "https://old.git.test/acme/live",
    ];
    for sender in [Sender::GitHub, Sender::Gitea] {
        check(sender, "push", &github, &urls, &["team/a"]);
    }
    let gitlab = json!({
        "object_kind": "push", "ref": "refs/heads/main",
        "project": {"git_http_url": URL, "web_url": null},
    });
    for event in ["Push Hook", "System Hook"] {
        check(Sender::GitLab, event, &gitlab, &[URL], &["main"]);
    }
}

#[test]
fn bitbucket_names_changed_and_deleted_branches_for_either_transport() {
    let branches = ["main", "team/a"];
    let urls = [
        "https://ann@bitbucket.org/acme/live.git",
        "git@bitbucket.org:acme/live.git",
    ];
    check(
        Sender::BitbucketCloud,
        "repo:push",
        &bitbucket_cloud(),
        &urls,
        &branches,
    );
    let urls = [
        "https://git.test/bitbucket/scm/ACME/live.git",
        "ssh://git@git.test:7999/acme/live.git",
    ];
    let body = bitbucket_data_center();
    check(
        Sender::BitbucketDataCenter,
        "repo:refs_changed",
        &body,
        &urls,
        &branches,
    );
}

#[test]
fn azure_devops_names_one_url_that_matches_all_its_spellings() {
    let body = json!({"eventType": "git.push", "publisherId": "tfs", "resource": {
        "refUpdates": [{"name": "refs/heads/main"}, {"name": "refs/tags/v1"}, {"name": "refs/heads/next"}],
        "repository": {"name": "live", "remoteUrl": "https://dev.azure.com/acme/My%20Shop/_git/live"},
    }});
    let urls = [
        "https://acme@dev.azure.com/acme/My%20Shop/_git/live",
        "git@ssh.dev.azure.com:v3/acme/My%20Shop/live",
        "https://acme.visualstudio.com/My%20Shop/_git/live",
    ];
    check(Sender::AzureDevOps, "", &body, &urls, &["main", "next"]);
}

#[test]
fn a_relay_may_name_the_branch_or_its_ref() {
    for branch in ["main", "refs/heads/main"] {
        let body = json!({"repository": URL, "branch": branch});
        check(Sender::GenericHmac, "", &body, &[URL], &["main"]);
    }
}

#[test]
fn pings_tags_and_other_events_are_ignored() {
    let tag = json!({"ref": "refs/tags/main", "repository": {"clone_url": URL}});
    let cases = [
        (Sender::GitHub, "ping", json!({"zen": "no repository"})),
        (Sender::GitHub, "push", tag),
        (Sender::GitLab, "Tag Push Hook", json!({})),
        (Sender::GitLab, "System Hook", json!({"event_name": "x"})),
        (Sender::BitbucketCloud, "pullrequest:created", json!({})),
        (
            Sender::BitbucketDataCenter,
            "diagnostics:ping",
            json!({"test": true}),
        ),
        (
            Sender::AzureDevOps,
            "",
            json!({"eventType": "build.complete", "resource": {"repository": "x"}}),
        ),
        (
            Sender::GenericHmac,
            "",
            json!({"repository": URL, "branch": "refs/tags/main"}),
        ),
    ];
    for (sender, event, body) in cases {
        assert_eq!(read(sender, event, &body), Ok(None), "{body}");
    }
}

#[test]
fn unreadable_bodies_are_rejected_with_their_cause() {
    let long = json!({"repository": format!("{URL}{}", "a".repeat(4096)), "branch": "main"});
    for (sender, event, body) in [
        (Sender::Gitea, "push", json!({"ref": "refs/heads/main"})),
        (
            Sender::AzureDevOps,
            "",
            json!({"eventType": "git.push", "resource": {"pushId": 7}}),
        ),
        (Sender::GenericHmac, "", long),
    ] {
        assert_eq!(read(sender, event, &body), Err(Rejection::NoRepository));
    }
    for (sender, event, body) in [
        (Sender::GenericHmac, "", json!({"repository": URL})),
        (
            Sender::BitbucketCloud,
            "repo:refs_changed",
            bitbucket_data_center(),
        ),
        (Sender::BitbucketDataCenter, "repo:push", bitbucket_cloud()),
    ] {
        assert_eq!(read(sender, event, &body), Err(Rejection::Malformed));
    }
}
