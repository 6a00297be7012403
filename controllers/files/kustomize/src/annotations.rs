//! The fields that `commonAnnotations:` writes.

use super::field_spec::FieldSpec;

const TEMPLATE: &str = "spec/template/metadata/annotations";

/// Where kustomize 5.8.1 writes annotations.
pub(crate) fn builtin() -> Vec<FieldSpec> {
    vec![
        FieldSpec::made("", "", "", "metadata/annotations"),
        FieldSpec::made("", "v1", "ReplicationController", TEMPLATE),
        FieldSpec::made("", "", "Deployment", TEMPLATE),
        FieldSpec::made("", "", "ReplicaSet", TEMPLATE),
        FieldSpec::made("", "", "DaemonSet", TEMPLATE),
        FieldSpec::made("", "", "StatefulSet", TEMPLATE),
        FieldSpec::made("batch", "", "Job", TEMPLATE),
        FieldSpec::made(
            "batch",
            "",
            "CronJob",
            "spec/jobTemplate/metadata/annotations",
        ),
        FieldSpec::made(
            "batch",
            "",
            "CronJob",
            "spec/jobTemplate/spec/template/metadata/annotations",
        ),
    ]
}
