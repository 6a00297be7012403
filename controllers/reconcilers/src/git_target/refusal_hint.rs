//! Points from the conditions and Events of a target to the command that explains its refusals.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use model::TargetKey;
use status_store::{FolderState, MAX_EXPLAINED, TargetView, UnwrittenKind};

/// Kubernetes rejects a longer message of a condition.
const MAX_MESSAGE: usize = 32_768;

/// Returns the text to append to a message about a refusal.
pub(crate) fn of(target: &TargetKey) -> String {
    format!(
        "; see kubectl get refusal -n {} --field-selector spec.gitTarget={} -o yaml",
        target.namespace, target.name
    )
}

/// Appends the hint to each condition that reports a refusal.
pub(super) fn add(conditions: &mut [Condition], target: &TargetKey, view: &TargetView) {
    let issues = match &view.folder {
        FolderState::Refused(issues) => issues.as_slice(),
        FolderState::NotChecked | FolderState::Accepted => &[],
    };
    let refused = view
        .unwritten
        .entries
        .iter()
        .filter(|it| it.kind == UnwrittenKind::Refused);
    let refusals = || issues.iter().chain(refused.clone().map(|it| &it.refusal));
    let mut hint = of(target);
    if let omitted @ 1.. = (issues.len() + view.unwritten.total()).saturating_sub(MAX_EXPLAINED) {
        hint += &format!(" (it shows the first {MAX_EXPLAINED} and omits {omitted})");
    }
    for condition in conditions {
        // Ready stays True while single objects are refused, and its message names them.
        let is_ready = condition.type_ == "Ready" && condition.reason == "Succeeded";
        let reports_one = refusals().any(|one| is_ready || one.code.as_str() == condition.reason);
        if reports_one && condition.message.len() + hint.len() <= MAX_MESSAGE {
            condition.message += &hint;
        }
    }
}
