//! Opening a pull request, and its text.

use anyhow::ensure;
use serde_json::json;
use testkit::pull_requests::{LABEL, State};

use super::case::{Case, QUIET};
use super::runner::Phase;

pub(super) fn edits_share_one_pull_request_across_a_restart_and_a_failover(case: &mut Case<'_>) {
    let pull = case.propose_red();
    // Longer than a description in a list of Azure DevOps.
    let (before, after) = ("Please review. ".repeat(30), "Approved by QA.");
    let ours = case.wait_described(&[("web", "alice")]);
    let edited = format!("{before}\n\n{ours}\n\n{after}");
    case.host.set_description(pull.number, &edited).unwrap();

    case.set_size("large");
    case.wait_proposed(1, &["color: red", "size: large"]);
    assert_eq!(case.authors(), ["alice", "bob"]);
    let description = case.wait_described(&[("web", "alice"), ("db", "bob")]);
    assert!(
        description.starts_with(&before) && description.ends_with(after),
        "{description}"
    );
    assert!(pull.title.ends_with("set web's color to red"), "{pull:?}");
    for part in [
        "change `data.size` from",
        "to `large`",
        "in the cluster `",
        "\nCo-authored-by: bob <",
    ] {
        assert!(description.contains(part), "{description}");
    }

    // Without the status, the pull request has to be found in the host's list.
    case.reach(Phase::Stopped);
    let lost = json!({"status": {"pullRequest": null, "pullRequestBranch": null}});
    case.patch(&case.path("gitbranches/main/status"), &lost);
    case.reach(Phase::Restarted);
    let found = case.wait_proposed(1, &["color: red", "size: large"]);
    assert_eq!(found.description, description);
    assert!(
        found
            .title
            .ends_with("update configmaps/db and configmaps/web"),
        "{found:?}"
    );

    case.reach(Phase::FailedOver);
    case.set_color("green");
    case.wait_proposed(1, &["color: green", "size: large"]);
    case.stay_quiet(QUIET, &[State::Open]);
}

pub(super) fn hostile_text_stays_text_in_a_labelled_draft(case: &mut Case<'_>) {
    let title = r#"Shop", "base": "x" \ <b> & $(id) %2F é"#;
    case.branch = r#"shop/a&state=x#1%2F+"é"#;
    let labels: &[&str] = if case.host.kind() == "BitbucketCloud" {
        &[]
    } else {
        &[LABEL]
    };
    case.connect_with(
        &json!({"labels": labels}),
        &json!({"title": title, "draft": true, "reviewers": case.host.reviewers()}),
    );
    let red = r#"{"data": {"color": "red"}}"#;
    let patch = ["patch", "configmap", "web", "-n", case.name, "-p", red];
    case.cluster.hostile.run(&patch).unwrap();

    let pull = case.wait_proposed(1, &["color: red"]);
    assert!(pull.is_draft && pull.title.ends_with(title), "{pull:?}");
    let text = &pull.description;
    assert!(
        text.contains("@\u{200b}all"),
        "the user is not named: {text}"
    );
    assert_eq!(
        text.matches("<!-- gitops-reverser:end -->").count(),
        1,
        "{text}"
    );
    for line in text.lines() {
        assert!(!line.starts_with('/'), "{text}");
        assert!(!line.contains("@all"), "{text}");
        assert!(!line.contains("#1"), "{text}");
    }
    case.wait("the labels and reviewers", || {
        let pulls = case.host.pull_requests()?;
        ensure!(pulls[0].labels == labels, "{pulls:?}");
        ensure!(pulls[0].reviewers == case.host.reviewers(), "{pulls:?}");
        Ok(())
    });

    // The search for it has the branch name in its URL.
    case.reach(Phase::Stopped);
    case.host.close(pull.number).unwrap();
    let lost = json!({"status": {"pullRequest": null}});
    case.patch(&case.path("gitbranches/main/status"), &lost);
    case.reach(Phase::Restarted);
    case.wait_reason(true, "PullRequestClosed");
}
