//! A rolling update from an earlier build of the operator.

use std::{env, fs};

use super::suite_replicas::check_rollout_from;

#[test]
#[ignore = "needs PREVIOUS_OPERATOR"]
fn discovery_and_namespace_deletion_work_during_an_update_from_an_earlier_build() {
    let previous = env::var_os("PREVIOUS_OPERATOR")
        .expect("set PREVIOUS_OPERATOR to the absolute path of an earlier gitops-reverser binary");
    let current = e2e::operator::program().unwrap();
    assert!(
        fs::read(&previous).expect("cannot read PREVIOUS_OPERATOR") != fs::read(current).unwrap(),
        "PREVIOUS_OPERATOR is identical to the current binary"
    );
    check_rollout_from(previous.into());
}
