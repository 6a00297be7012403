//! Adds to the report of an edit what its editor needs: the lines that were not written, and whether it is deployed.

use std::collections::VecDeque;

use manifests::text_check::{TextCheck, passwords};
use model::{ApplierOwner, Edit, FieldPath, RefusalCode, TargetKey};
use serde_json::{Value, json};
use status_store::{ChangeReport, ChangeState, ChangeSubject};

use super::BranchState;
use crate::message::TargetConfig;

/// How many pushed edits wait for their applier. The change log lists no more.
const MAX_UNDEPLOYED: usize = 200;
const MAX_DIFF_BYTES: usize = 8 << 10;
const HIDDEN: &str = "(hidden)";

/// The pushed edits whose applier does not have their commit yet, oldest first.
#[derive(Debug, Clone, Default)]
pub(super) struct Undeployed(VecDeque<Pushed>);

#[derive(Debug, Clone)]
struct Pushed {
    target: TargetKey,
    id: u64,
    applier: ApplierOwner,
    /// The position of the tip that its push has made.
    tip: u64,
}

impl BranchState {
    /// Returns the reports about changes since the last call, in order.
    pub fn take_change_reports(&mut self) -> Vec<ChangeReport> {
        let config = |target: &TargetKey| self.targets.get(target).map(|state| &state.config);
        let taken = self
            .changes
            .take_reports(|target| config(target).is_none_or(|it| it.may_name_secrets()));

        let mut reports = Vec::new();
        for (mut report, edit) in taken {
            complete(&mut report, edit.as_deref(), config);
            let applier = report.applier.as_ref().filter(|it| it.kind().is_some());
            if let (ChangeState::Pushed(_), Some(applier), Some(_)) =
                (&report.state, applier, &report.edit)
            {
                self.undeployed.0.push_back(Pushed {
                    target: report.target.clone(),
                    id: report.id,
                    applier: applier.clone(),
                    tip: self.applies.newest_tip(),
                });
            }
            reports.push(report);
        }
        let waiting = &mut self.undeployed.0;
        waiting.drain(..waiting.len().saturating_sub(MAX_UNDEPLOYED));
        reports
    }

    /// Returns the target and the report's id of each edit that its applier has applied since the last call.
    pub fn take_deployed(&mut self) -> Vec<(TargetKey, u64)> {
        let mut deployed = Vec::new();
        self.undeployed.0.retain(|edit| {
            let is_deployed =
                self.applies.applied_tip(&edit.target, &edit.applier) >= Some(edit.tip);
            deployed.extend(is_deployed.then(|| (edit.target.clone(), edit.id)));
            !is_deployed
        });
        deployed
    }
}

fn complete<'a, C: std::ops::Deref<Target = TargetConfig> + 'a>(
    report: &mut ChangeReport,
    edit: Option<&Edit>,
    config: impl Fn(&TargetKey) -> Option<&'a C>,
) {
    let config = config(&report.target).filter(|config| config.capture.edits_only);
    let (Some(config), Some(details), ChangeSubject::Object(id, _)) =
        (config, &mut report.edit, &report.subject)
    else {
        report.edit = None;
        return;
    };
    details.is_unrelated = config
        .applications()
        .is_some_and(|all| !all.concerns(id, report.applier.as_ref()));

    let secret_reasons = [
        RefusalCode::PasswordWithheld,
        RefusalCode::SubstitutedSecret,
    ];
    if let (ChangeState::NotWritten { cause, .. }, Some(edit)) = (&report.state, edit)
        && !edit.is_sensitive()
        && !details.is_unrelated
        && secret_reasons
            .iter()
            .all(|code| code.as_str() != cause.reason)
    {
        let may_have_secrets = config.may_name_secrets() || edit.other_applier().is_some();
        details.diff = diff(edit, &report.fields, may_have_secrets);
    }
}

/// Returns the changed lines below the name of each field. If an applier may have put a secret into the old values,
/// they are left out, and what the new ones repeat of them is hidden.
fn diff(edit: &Edit, names: &[String], may_have_secrets: bool) -> String {
    let (before, after) = (
        Value::from(edit.before().value()),
        Value::from(edit.value()),
    );
    let mut check = TextCheck::default();
    for state in [&before, &after] {
        for (_, credential) in passwords::added(&json!({}), state) {
            check.add_credential(credential);
        }
    }

    let mut text = String::new();
    let fields = edit.changed_fields().unwrap_or_default().iter();
    for (field, name) in fields
        .filter(|field| **field != FieldPath::default())
        .zip(names)
    {
        let [old, new] = [edit.old_value(field), field.get(&after)].map(lines);
        let mut check = check.clone();
        let mut removed = Vec::from_iter(old.iter().filter(|line| !new.contains(line)));
        if may_have_secrets {
            removed.drain(..).for_each(|line| check.add_hidden(line));
        }
        let shown = |line: &str| {
            if check.is_secret_in(line) {
                HIDDEN.to_owned()
            } else {
                line.to_owned()
            }
        };

        text += &format!("{}\n", shown(name));
        let added = new.iter().filter(|line| !old.contains(line));
        let changed = removed
            .into_iter()
            .map(|line| ('-', line))
            .chain(added.map(|line| ('+', line)));
        for (sign, line) in changed {
            text += &format!("{sign} {}\n", shown(line));
            if text.len() > MAX_DIFF_BYTES {
                text.truncate(text.floor_char_boundary(MAX_DIFF_BYTES));
                return text + "\n(the rest is left out)\n";
            }
        }
    }
    text
}

/// Bounded, because each line is looked for among the others.
fn lines(value: Option<&Value>) -> Vec<String> {
    const MAX_LINES: usize = 2000;
    match value {
        None => Vec::new(),
        Some(Value::String(text)) => text.lines().take(MAX_LINES).map(str::to_owned).collect(),
        Some(other) => vec![other.to_string()],
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use model::{LiveObject, ServedType, TypeId};

    use super::*;

    fn diff_of(old: Value, new: Value, may_have_secrets: bool) -> String {
        let served = Arc::new(ServedType {
            type_id: TypeId::new("", "configmaps"),
            version: "v1".to_owned(),
            kind: "ConfigMap".to_owned(),
            namespaced: true,
            sensitive: false,
        });
        let [old, new] = [old, new].map(|data| {
            let value = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "web", "namespace": "shop"}, "data": data});
            let live = LiveObject { served: Arc::clone(&served), value: value.as_object().unwrap().clone() };
            model::sanitize::sanitize(&live).unwrap()
        });
        let edit = Edit::between(&old, &new);
        let names = Vec::from_iter(
            edit.changed_fields()
                .unwrap()
                .iter()
                .map(ToString::to_string),
        );
        diff(&edit, &names, may_have_secrets)
    }

    #[test]
    fn only_the_changed_lines_are_kept() {
        let diff = diff_of(
            json!({"ini": "a=1\nb=2\n"}),
            json!({"ini": "a=1\nb=3\n"}),
            false,
        );
        assert_eq!(diff, ".data.ini\n- b=2\n+ b=3\n");
    }

    #[test]
    fn a_credential_is_hidden_whether_it_comes_or_goes() {
        let diff = diff_of(
            json!({"DB_PASSWORD": "q7Lm2-example-Vx9"}),
            json!({"DB_PASSWORD": "z8Kp4-example-Wy1"}),
            false,
        );
        assert!(!diff.contains("example") && diff.contains(HIDDEN), "{diff}");
    }

    #[test]
    fn what_an_applier_may_have_substituted_is_not_repeated() {
        let diff = diff_of(
            json!({"a": "one k3j4h5g6f7d8", "b": "red"}),
            json!({"a": "two k3j4h5g6f7d8", "b": "blue"}),
            true,
        );
        assert_eq!(diff, ".data.a\n+ (hidden)\n.data.b\n+ blue\n");
    }
}
