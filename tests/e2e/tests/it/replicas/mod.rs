//! Two replicas behind one Service.

mod certificates;
mod deployment;
mod protections;
mod replacement;
mod service;
mod stores;
mod suite_replicas;
mod suite_rolling_update;
mod suite_upgrade_of_edits;

use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::ensure;
use e2e::api::Api;
use e2e::env::{REPOSITORY, TEAM};
use serde_json::json;
use testkit::{ControlPlane, Workbench, wait};

use crate::push_receiver::{TOKEN, apply_receiver, apply_token, wait_path};
use deployment::{Deployment, Journal, USERS, request};

#[test]
fn a_standby_forwards_to_the_leader_and_publishes_its_accepted_writes_after_a_kill() {
    let deployment = Deployment::prepare(ControlPlane::builder(), Journal::Redis, &["app"]);
    let env = &deployment.env;
    apply_token(env, &json!({"token": TOKEN}));
    apply_receiver(env, "gitlab");
    let mut first = deployment.start("first");
    deployment.wait_working(&first);
    let mut second = deployment.start("second");
    // From here on, audit events and requests for views reach only the standby.
    deployment.disconnect(&first);
    let registration = deployment.api_service_uid().unwrap();
    let list = ["get", "branchstatuses", "-n", TEAM];
    let wait_views = || {
        wait::until_ok("the views", wait::GENEROUS, || {
            let rows = env.admin.run(&list)?;
            ensure!(rows.contains("\nmain "), "{rows}");
            Ok(())
        })
        .unwrap();
    };
    wait_views();

    // The leader learns of this push only by a forwarded delivery, and we see that only by a forwarded watch.
    let workbench = Workbench::new("watch").unwrap();
    let mut watch = env.admin.command();
    watch.args(list).args(["--watch", "-o", "json"]);
    let watch = workbench.start("watch", &mut watch).unwrap();
    let wait_watch = |text: &str| {
        let seen = wait::until(text, wait::GENEROUS, || {
            watch.log().contains(text).then_some(())
        });
        seen.unwrap_or_else(|error| panic!("{error}: {}", watch.log_tail()));
    };
    wait_watch("BranchStatus");
    env.wait_file("team-a/configmaps/app.yaml", |_| true)
        .unwrap();
    let clone = env.git.clone(REPOSITORY).unwrap();
    clone.write("NOTES.md", "by a person\n").unwrap();
    let commit = clone.commit("Add notes").unwrap();
    clone.push().unwrap();
    let target = format!("POST {}", wait_path(env, "gitlab", ""));
    let push =
        json!({"ref": "refs/heads/main", "project": {"git_http_url": env.git.url(REPOSITORY)}});
    let deliver = |token: &str| {
        let header = format!("X-Gitlab-Token: {token}");
        request(second.ports.receiver, &target, &header, &push.to_string()).unwrap()
    };
    assert_eq!([deliver("wrong"), deliver(TOKEN)], ["404", "202"]);
    wait_watch(&commit);

    deployment.hold_pushes();
    let numbers = [0, 1, 2, 3];
    for number in numbers {
        deployment.edit("app", number);
    }
    deployment.wait_accepted(&first, &numbers);
    first.process.kill();
    deployment.release_pushes();
    deployment.wait_published(&second, 3);
    let history = deployment.history();
    let history: Vec<_> = history
        .iter()
        .map(|change| (change.number, change.author.as_str()))
        .collect();
    assert_eq!(history, numbers.map(|number| (number, USERS[number % 2])));
    wait_views();

    // A rolling update fails no request for views, and shows no incomplete list.
    deployment.restart(&mut first);
    let (api, is_over) = (Api::start(&env.admin).unwrap(), AtomicBool::new(false));
    let path = format!("/apis/views.configbutler.ai/v1alpha1/namespaces/{TEAM}/branchstatuses");
    std::thread::scope(|scope| {
        let _over = wait::SetOnDrop(&is_over);
        scope.spawn(|| {
            while !is_over.load(Ordering::SeqCst) {
                let list = api.request("GET", &path, "*/*", "").unwrap();
                assert!(list.contains(r#""name":"main""#), "{list}");
                std::thread::sleep(std::time::Duration::from_millis(20));
            }
        });
        deployment.begin_deletion(&second);
        assert_eq!(second.wait_exit(), Some(0));
        deployment.wait_working(&first);
    });

    // The journal goes with its GitBranch.
    let journals = || {
        deployment
            .redis
            .run(&["KEYS", deployment::BRANCH_JOURNALS])
            .unwrap()
    };
    assert!(journals().contains(":journal:v1:"));
    let delete = ["delete", "gitbranch", "main", "-n", TEAM];
    env.admin.run(&delete).unwrap();
    wait::until("the journal's removal", wait::GENEROUS, || {
        journals().trim().is_empty().then_some(())
    })
    .unwrap();

    // The APIService goes with the last replica, and no sooner.
    assert_eq!(deployment.api_service_uid().unwrap(), registration);
    deployment.begin_deletion(&first);
    assert_eq!(first.wait_exit(), Some(0));
    let gone = deployment.api_service_uid().unwrap_err().to_string();
    assert!(gone.contains("NotFound"), "{gone}");
}
