//! A rolling update from an earlier build of the operator.

use super::suite_replicas::check_rollout_from;
use crate::previous;

#[test]
#[ignore = "suite rolling-update"]
fn discovery_and_namespace_deletion_work_during_an_update_from_an_earlier_build() {
    check_rollout_from(previous::operator());
}
