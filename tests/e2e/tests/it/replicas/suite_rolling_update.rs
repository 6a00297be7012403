//! A rolling update from an earlier build of the operator.

use std::path::{Path, PathBuf};
use std::{env, fs};

use super::suite_replicas::check_rollout_from;

#[test]
#[ignore = "suite rolling-update"]
fn discovery_and_namespace_deletion_work_during_an_update_from_an_earlier_build() {
    let built = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("../../target/previous/target/debug/gitops-reverser");
    let previous = env::var_os("PREVIOUS_OPERATOR").map_or(built, PathBuf::from);
    let current = e2e::operator::program().unwrap();
    assert!(
        fs::read(&previous).expect("no earlier binary: run the suite, or set PREVIOUS_OPERATOR")
            != fs::read(current).unwrap(),
        "PREVIOUS_OPERATOR is identical to the current binary"
    );
    check_rollout_from(previous);
}
