//! Interactive mode after the scenario: everything keeps running, and new commits are printed.

use anyhow::Result;
use e2e::cluster::Cluster;
use e2e::env::{GIT_PASSWORD, GIT_USER, REPOSITORY, TEAM, TestEnv};

use super::interrupt::Interrupt;
use super::scenario::{Editor, show_commits, tip};
use super::terminal::{entry, heading, say};

/// Calls of [`Interrupt::pause`] between two polls of the branch.
const PAUSES_PER_POLL: usize = 10;

/// Prints instructions, and runs until interrupted.
pub(super) fn stay_up<C: Cluster>(
    env: &mut TestEnv<C>,
    editors: &[Editor; 2],
    views: bool,
    interrupt: &Interrupt,
) -> Result<()> {
    show_exports(env, editors);
    show_suggestions(env, views);
    heading("Up until Ctrl-C; each commit is shown here");
    let mut known = tip(env)?;
    for pause in 1_usize.. {
        if interrupt.pause().is_err() {
            break;
        }
        if !pause.is_multiple_of(PAUSES_PER_POLL) {
            continue;
        }
        env.check_operator()?;
        let new = tip(env)?;
        if new != known {
            show_commits(env, &known, &new)?;
            known = new;
        }
    }
    Ok(())
}

fn show_exports<C: Cluster>(env: &TestEnv<C>, editors: &[Editor; 2]) {
    heading("Play with it");
    if let Some(folder) = env.admin.program().parent() {
        say(&format!("export PATH={}:$PATH", folder.display()));
    }
    let export = |path: &std::path::Path, who: &str| {
        say(&format!("export KUBECONFIG={}   # {who}", path.display()));
    };
    export(
        env.control_plane.administrator().path(),
        "the administrator",
    );
    for editor in editors {
        let who = format!("{}, who may edit ConfigMaps of {TEAM}", editor.name);
        export(editor.kubeconfig.path(), &who);
    }
    let url = env
        .git
        .url(REPOSITORY)
        .replacen("://", &format!("://{GIT_USER}:{GIT_PASSWORD}@"), 1);
    say("");
    say(&format!("git clone {url}"));
}

fn show_suggestions<C: Cluster>(env: &TestEnv<C>, views: bool) {
    heading("Things to try");
    let suggestions = [
        (
            "as alice or bob",
            format!("kubectl edit configmap web -n {TEAM}"),
        ),
        (
            "",
            format!("kubectl create configmap mine -n {TEAM} --from-literal=colour=green"),
        ),
        (
            "in the clone",
            "move a document into another file, commit, push, then edit the object again"
                .to_owned(),
        ),
        (
            "as admin",
            format!("kubectl describe gittarget demo -n {TEAM}   # an Event for each commit"),
        ),
        ("", format!("kubectl get gittargets -n {TEAM} -o wide")),
    ];
    for (who, what) in &suggestions {
        entry(who, what);
    }
    if views {
        entry("", "kubectl get branchstatuses -A -o wide");
    }
    let metrics = format!("curl http://127.0.0.1:{}/metrics", env.metrics_port);
    entry("anybody", &metrics);
    let log = env.logs().join("operator-1.log");
    entry("", &format!("tail -f {}", log.display()));
}
