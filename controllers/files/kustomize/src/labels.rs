//! The fields that `labels:` and `commonLabels:` write.

use super::field_spec::FieldSpec;
use super::parse::LabelEntry;
use super::tables::{Conflict, Table, Tables, extend};

const TEMPLATE: &str = "spec/template/metadata/labels";
const SELECTOR: &str = "spec/selector/matchLabels";

/// Where kustomize 5.8.1 writes labels of metadata.
fn metadata() -> Vec<FieldSpec> {
    vec![FieldSpec::made("", "", "", "metadata/labels")]
}

/// Where it writes labels of templates.
fn templates() -> Vec<FieldSpec> {
    vec![
        FieldSpec::made("", "v1", "ReplicationController", TEMPLATE),
        FieldSpec::made("", "", "Deployment", TEMPLATE),
        FieldSpec::made("", "", "ReplicaSet", TEMPLATE),
        FieldSpec::made("", "", "DaemonSet", TEMPLATE),
        FieldSpec::made("apps", "", "StatefulSet", TEMPLATE),
        FieldSpec::made(
            "apps",
            "",
            "StatefulSet",
            "spec/volumeClaimTemplates[]/metadata/labels",
        ),
        FieldSpec::made("batch", "", "Job", TEMPLATE),
        FieldSpec::made("batch", "", "CronJob", "spec/jobTemplate/metadata/labels"),
        FieldSpec::made(
            "batch",
            "",
            "CronJob",
            "spec/jobTemplate/spec/template/metadata/labels",
        ),
    ]
}

/// Where it writes selectors: some are created, others only extended.
fn selectors() -> Vec<FieldSpec> {
    vec![
        FieldSpec::made("", "v1", "Service", "spec/selector"),
        FieldSpec::made("", "v1", "ReplicationController", "spec/selector"),
        FieldSpec::made("", "", "Deployment", SELECTOR),
        FieldSpec::made("", "", "ReplicaSet", SELECTOR),
        FieldSpec::made("", "", "DaemonSet", SELECTOR),
        FieldSpec::made("apps", "", "StatefulSet", SELECTOR),
        FieldSpec::found("batch", "Job", SELECTOR),
        FieldSpec::found(
            "batch",
            "CronJob",
            "spec/jobTemplate/spec/selector/matchLabels",
        ),
        FieldSpec::found("policy", "PodDisruptionBudget", SELECTOR),
        FieldSpec::found(
            "networking.k8s.io",
            "NetworkPolicy",
            "spec/podSelector/matchLabels",
        ),
        FieldSpec::found(
            "networking.k8s.io",
            "NetworkPolicy",
            "spec/ingress/from/podSelector/matchLabels",
        ),
        FieldSpec::found(
            "networking.k8s.io",
            "NetworkPolicy",
            "spec/egress/to/podSelector/matchLabels",
        ),
    ]
}

/// The selectors in the scheduling of a pod, of Deployments and StatefulSets only.
fn scheduling() -> Vec<FieldSpec> {
    vec![
        FieldSpec::found(
            "apps",
            "Deployment",
            "spec/template/spec/affinity/podAffinity/preferredDuringSchedulingIgnoredDuringExecution/podAffinityTerm/labelSelector/matchLabels",
        ),
        FieldSpec::found(
            "apps",
            "Deployment",
            "spec/template/spec/affinity/podAffinity/requiredDuringSchedulingIgnoredDuringExecution/labelSelector/matchLabels",
        ),
        FieldSpec::found(
            "apps",
            "Deployment",
            "spec/template/spec/affinity/podAntiAffinity/preferredDuringSchedulingIgnoredDuringExecution/podAffinityTerm/labelSelector/matchLabels",
        ),
        FieldSpec::found(
            "apps",
            "Deployment",
            "spec/template/spec/affinity/podAntiAffinity/requiredDuringSchedulingIgnoredDuringExecution/labelSelector/matchLabels",
        ),
        FieldSpec::found(
            "apps",
            "Deployment",
            "spec/template/spec/topologySpreadConstraints/labelSelector/matchLabels",
        ),
        FieldSpec::found(
            "apps",
            "StatefulSet",
            "spec/template/spec/affinity/podAffinity/preferredDuringSchedulingIgnoredDuringExecution/podAffinityTerm/labelSelector/matchLabels",
        ),
        FieldSpec::found(
            "apps",
            "StatefulSet",
            "spec/template/spec/affinity/podAffinity/requiredDuringSchedulingIgnoredDuringExecution/labelSelector/matchLabels",
        ),
        FieldSpec::found(
            "apps",
            "StatefulSet",
            "spec/template/spec/affinity/podAntiAffinity/preferredDuringSchedulingIgnoredDuringExecution/podAffinityTerm/labelSelector/matchLabels",
        ),
        FieldSpec::found(
            "apps",
            "StatefulSet",
            "spec/template/spec/affinity/podAntiAffinity/requiredDuringSchedulingIgnoredDuringExecution/labelSelector/matchLabels",
        ),
        FieldSpec::found(
            "apps",
            "StatefulSet",
            "spec/template/spec/topologySpreadConstraints/labelSelector/matchLabels",
        ),
    ]
}

/// Returns the fields of `includeTemplates`.
pub(crate) fn with_templates() -> Vec<FieldSpec> {
    [metadata(), templates()].concat()
}

/// Returns the fields of `commonLabels` and `includeSelectors`.
pub(crate) fn with_selectors() -> Vec<FieldSpec> {
    [with_templates(), selectors(), scheduling()].concat()
}

/// Returns the fields that an entry of `labels:` writes.
pub(crate) fn fields(entry: &LabelEntry, tables: &Tables) -> Result<Vec<FieldSpec>, Conflict> {
    let mut fields = entry.fields.clone();
    extend(&mut fields, tables.get(Table::Labels))?;
    if entry.include_selectors {
        extend(&mut fields, tables.get(Table::CommonLabels))?;
    } else {
        if entry.include_templates {
            extend(&mut fields, tables.get(Table::TemplateLabels))?;
        }
        extend(&mut fields, &metadata())?;
    }
    Ok(fields)
}
