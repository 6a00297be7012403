//! Explains why a field is not written. Messages name paths, never values.

use manifests::text_check::{Finding, passwords};
use model::{Actor, DesiredObject, FieldPath, IssueKind, Refusal, RefusalCode, RefusalScope};

use super::allowed::Denial;
use super::effects::{ChangedObject, Effect};
use super::render::field_name;
use super::{FieldOutcome, Obstacle, Verdict};

pub(super) enum Reason {
    Unsupported(&'static str),
    Supplied,
    Hidden {
        value: String,
    },
    Text(Finding),
    NoValue {
        template: String,
        tried: Vec<String>,
    },
    /// No list of the values takes a new object.
    NoList {
        tried: Vec<String>,
    },
    /// It is in the same `env` or `data` as a withheld credential.
    BesidePassword,
    Rejected {
        template: String,
        value: String,
    },
    SideEffects {
        value: String,
        effects: Vec<Effect>,
        /// `None` if no setting would allow them.
        denied: Option<Box<(ChangedObject, Denial)>>,
    },
    NoLayer {
        value: String,
        obstacle: Obstacle,
    },
}

impl Reason {
    pub(super) fn may_depend_on_other_fields(&self) -> bool {
        match self {
            Self::SideEffects { denied, .. } => denied.is_none(),
            other => matches!(other, Self::Unsupported(_)),
        }
    }

    pub(super) fn refuse(&self, object: &DesiredObject, field: &FieldPath) -> FieldOutcome {
        let id = object.id();
        let (issue, why, remedy) = self.explain();
        let what = match field_name(field) {
            name if name.is_empty() => id.to_string(),
            name => format!("{name} of {id}"),
        };
        let refusal = Refusal {
            code: match (self, issue) {
                (Self::Text(Finding::Substituted), _) => RefusalCode::SubstitutedSecret,
                (Self::Text(Finding::Password) | Self::BesidePassword, _) => {
                    RefusalCode::PasswordWithheld
                }
                (_, None) => RefusalCode::SuppliedByApplier,
                (_, Some(_)) => RefusalCode::HelmValues,
            },
            issue,
            scope: RefusalScope::Object,
            object: Some(id.clone()),
            at: None,
            actor: Actor::Author,
            message: format!("the change of {what} is not written, because {why}"),
            remedy: format!("{remedy}, or undo the change in the cluster"),
            waits: false,
            yields_to: None,
            fields: Vec::new(),
        };
        FieldOutcome {
            id: id.clone(),
            field: field.clone(),
            verdict: Verdict::Refused(Box::new(refusal)),
        }
    }

    fn explain(&self) -> (Option<IssueKind>, String, &str) {
        let by_hand = "change the values by hand";
        match self {
            Self::Unsupported(why) => (
                Some(IssueKind::HelmUnsupportedEdit),
                (*why).to_owned(),
                by_hand,
            ),
            Self::Supplied => (
                None,
                "the chart and the values in Git do not render what was applied there".to_owned(),
                "apply what Git has, change what else supplies it, such as a Secret with values or `--set`",
            ),
            Self::Hidden { value } => (
                None,
                format!("the deployed value of {value} is not from Git, or Git has removed it"),
                "change it at its source, such as a Secret, `--set`, a substitution or the applier",
            ),
            Self::Text(Finding::Substituted) => (
                None,
                "it repeats a value that an applier takes from a Secret".to_owned(),
                by_hand,
            ),
            Self::Text(Finding::HiddenValue) => (
                None,
                "it repeats a value that was deployed and is not from Git".to_owned(),
                by_hand,
            ),
            Self::Text(Finding::Password) => (
                None,
                "it looks like a credential, or repeats one".to_owned(),
                passwords::REMEDY,
            ),
            Self::BesidePassword => (
                None,
                "it may need the credential that is withheld beside it".to_owned(),
                passwords::REMEDY_BESIDE,
            ),
            Self::NoList { tried } => (
                Some(IssueKind::HelmNoValue),
                format!(
                    "it is new, and no list in the values of its chart renders it as it is{}",
                    attempts(tried)
                ),
                "add it in Git, give the chart a list such as extraObjects",
            ),
            Self::NoValue { template, tried } => {
                let tried = attempts(tried);
                (
                    Some(IssueKind::HelmNoValue),
                    format!("no value was found that makes {template} render it{tried}"),
                    "set the value by hand if the template has one, add one to the chart",
                )
            }
            Self::Rejected { template, value } => (
                Some(IssueKind::HelmRenderFailed),
                format!(
                    "Helm rejects it as {value}, and no other value makes {template} render it"
                ),
                "choose a value that the chart and its schema accept",
            ),
            Self::SideEffects {
                value,
                effects,
                denied,
            } => {
                let (why, remedy) = match denied.as_deref() {
                    Some((object, denial)) => explain_denial(object, denial),
                    None => (String::new(), by_hand),
                };
                (
                    Some(IssueKind::HelmSideEffects),
                    format!("the value {value} also changes {}{why}", listed(effects)),
                    remedy,
                )
            }
            Self::NoLayer { value, obstacle } => (
                Some(IssueKind::HelmValuesNotWritable),
                format!("its value {value} cannot be set: {}", obstacle.reason),
                &obstacle.remedy,
            ),
        }
    }
}

fn listed(effects: &[Effect]) -> String {
    let name = |Effect { object, field, .. }: &Effect| match field_name(field).as_str() {
        "" => format!("whether {} {} exists", object.kind, object.name),
        field => format!("{field} of {} {}", object.kind, object.name),
    };
    let mut names = Vec::from_iter(effects.iter().take(5).map(name));
    if effects.len() > names.len() {
        names.push(format!("and {} more", effects.len() - names.len()));
    }
    names.join(", ")
}

/// Returns the end of the message, and the remedy.
fn explain_denial(
    ChangedObject { kind, name, .. }: &ChangedObject,
    denial: &Denial,
) -> (String, &'static str) {
    const ACCEPT: &str = "make those changes too, accept them with --helm-side-effects";
    const BY_HAND: &str = "change the values by hand";
    match denial {
        Denial::Setting => (String::new(), ACCEPT),
        Denial::OtherNamespace => (format!("; {kind} {name} is in another namespace"), ACCEPT),
        Denial::Kind => (
            format!(
                "; {kind} {name} is no existing workload, and no ConfigMap, autoscaler or disruption budget"
            ),
            ACCEPT,
        ),
        Denial::Paused => (
            format!("; {kind} {name} is paused"),
            "resume it and repeat the edit",
        ),
        Denial::Exists => (format!("; {kind} {name} exists already"), BY_HAND),
        Denial::UnknownEditor => (
            "; the editor, whose rights that needs, is not known".to_owned(),
            ACCEPT,
        ),
        Denial::Forbidden => (
            format!("; the editor may not change {kind} {name}"),
            BY_HAND,
        ),
        Denial::Unchecked(reason) => (
            format!("; it cannot be checked whether the editor may change {kind} {name}: {reason}"),
            BY_HAND,
        ),
    }
}

fn attempts(tried: &[String]) -> String {
    match tried {
        [] => String::new(),
        _ => format!(" (tried {})", tried.join(", ")),
    }
}
