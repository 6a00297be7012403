//! Helpers for asserting the changed lines of a commit.

use e2e::env::TestEnv;
use testkit::wait;

/// Returns what the newest commit changed, without context.
pub(crate) fn last_change(env: &TestEnv) -> Vec<String> {
    let shown = env
        .repository
        .git(&["show", "--unified=0", "--format=", "main"])
        .unwrap();
    shown
        .lines()
        .filter(|line| {
            line.starts_with(['+', '-']) && !line.starts_with("+++") && !line.starts_with("---")
        })
        .map(str::to_owned)
        .collect()
}

/// Waits for a further commit, proves that it is the only one, and returns what it changed.
pub(crate) fn next_change(env: &TestEnv, commits: usize) -> Vec<String> {
    wait::until("a commit", wait::GENEROUS, || {
        (env.repository.commits("main").ok()?.len() > commits).then_some(())
    })
    .unwrap_or_else(|error| panic!("{error}: {}", env.explain("demo")));
    let changed = last_change(env);
    let now = env.repository.commits("main").unwrap().len();
    assert_eq!(now, commits + 1, "the last one: {changed:#?}");
    changed
}
