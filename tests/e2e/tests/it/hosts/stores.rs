//! Local stores that are damaged, or vanish, while writes wait.

use std::fs;
use std::path::{Path, PathBuf};

use e2e::env::TestEnv;
use testkit::wait;

use super::{Tenant, cases, run_concurrently, start_env};
use crate::journal::term_directory;

#[test]
fn a_store_that_is_lost_or_damaged_is_fetched_again_and_no_write_is_dropped() {
    let mut env = start_env(&[]);
    run_concurrently(&env, cases![a_store_is_lost, a_store_is_damaged]);
    the_whole_data_folder_is_lost(&env);
    env.stop_operator().unwrap();
}

const REFUSES: &str = "#!/bin/sh\necho 'not now' >&2\nexit 1\n";

fn a_store_is_lost(env: &TestEnv, case: &str) {
    check_recovers_from(env, case, |store| fs::remove_dir_all(store).unwrap());
}

fn a_store_is_damaged(env: &TestEnv, case: &str) {
    check_recovers_from(env, case, |store| {
        for file in files_below(store) {
            fs::write(file, "not of Git").unwrap();
        }
    });
}

/// Damages the store while a write is pending, then makes another write.
fn check_recovers_from(env: &TestEnv, case: &str, damage: impl FnOnce(&Path)) {
    let tenant = Tenant::seeded(env, case);
    tenant.start(&tenant.mirror());
    tenant.publish("settings", "first");
    let before = tenant.tip("main");
    tenant
        .repository
        .install_hook("pre-receive", REFUSES)
        .unwrap();
    tenant.edit("settings", "second");
    tenant.wait_branch(["False", "PushRefused", "not now"]);
    damage(&store_of(&tenant));
    tenant.edit("settings", "third");
    tenant.repository.remove_hook("pre-receive").unwrap();
    tenant.wait("settings", "third");
    let oracle = tenant.oracle("main", &[&before]);
    tenant.check_edits(&oracle, "settings", &["first", "second", "third"]);
}

/// This also removes the journals, so pending writes exist only in memory.
fn the_whole_data_folder_is_lost(env: &TestEnv) {
    let tenant = Tenant::seeded(env, "everything-is-lost");
    tenant.start(&tenant.mirror());
    tenant.publish("settings", "first");
    tenant.wait_ready();
    let before = tenant.tip("main");
    env.git.stop();
    tenant.edit("settings", "second");
    tenant.wait_branch(["False", "PushSessionFailed", "cannot be reached"]);
    // In one step, because the operator keeps writing to it.
    let lost = env.data_folder().with_extension("lost");
    fs::rename(env.data_folder(), &lost).unwrap();
    fs::remove_dir_all(lost).unwrap();
    wait::until(
        "the waiting write to be on the disk again",
        wait::GENEROUS,
        || {
            let journals = fs::read_dir(term_directory(env).join("journals")).ok()?;
            let mut journals = journals.filter_map(|entry| fs::read(entry.ok()?.path()).ok());
            journals.find(|bytes| String::from_utf8_lossy(bytes).contains("second"))
        },
    )
    .unwrap();
    tenant.edit("settings", "third");
    let conditions = env.conditions(&tenant.name, "gitbranch/main");
    let view = ["get", "branchstatus", "main", "-n", &tenant.name];
    wait::until("both edits to wait", wait::GENEROUS, || {
        let view = env.admin.json(&view).ok()?;
        (view["status"]["pendingObjects"] == 2).then_some(())
    })
    .unwrap_or_else(|error| panic!("{error}: {}", tenant.explain()));
    env.git.resume().unwrap();
    tenant.wait("settings", "third");
    let oracle = tenant.oracle("main", &[&before]);
    tenant.check_edits(&oracle, "settings", &["first", "second", "third"]);
    conditions
        .wait_for("JournalWritten", ["True", "Succeeded", ""])
        .unwrap_or_else(|error| panic!("{error:#}"));
    assert!(store_of(&tenant).is_dir(), "the store is there again");
}

/// Returns the directory of the tenant's local Git store.
pub(super) fn store_of(tenant: &Tenant<'_>) -> PathBuf {
    let path = "jsonpath={.metadata.uid}";
    let arguments = ["get", "gitbranch", "main", "-n", &tenant.name, "-o", path];
    let uid = tenant.env.admin.run(&arguments).unwrap();
    term_directory(tenant.env).join("branches").join(uid)
}

pub(super) fn files_below(folder: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        match path.is_dir() {
            true => files.extend(files_below(&path)),
            false => files.push(path),
        }
    }
    files
}
