//! What is reported to an editor about an edit that is not written.
//!
//! The planner's own message may name files, appliers and objects of other namespaces. So these texts are made of the
//! typed reason alone, of the id of a commit, and of the name of what sets her field: its HelmRelease, or a
//! [`Culprit`].

use model::{ApplierOwner, Culprit, IssueKind, Refusal};

use crate::Cause;
use crate::cause::{is_about_secrets, is_unplaced};

const IN_GIT: &str = "make the change in Git";
const ASK: &str = "make the change in Git, or ask an administrator to run kubectl reverser status";
const ROLLED_BACK: &str =
    "Flux has rolled its release back after a failed upgrade, and a commit would deploy that again";
const IS_RETRIED: &str =
    "it is tried again; if that lasts, ask an administrator to run kubectl reverser status";

impl Cause {
    /// Returns the cause for a reason, in words that suit a reader with rights in the object's namespace only.
    pub fn for_editor(reason: &str, issue: Option<IssueKind>) -> Self {
        let of_issue = issue
            .and_then(texts_of_issue)
            .filter(|_| !is_about_secrets(reason));
        let (message, remedy) = of_issue.unwrap_or_else(|| texts(reason));
        Self {
            reason: reason.to_owned(),
            issue,
            culprit: None,
            yields_to: None,
            message: message.to_owned(),
            remedy: remedy.to_owned(),
        }
    }

    /// Returns this cause in those words.
    #[must_use]
    pub fn in_editors_words(&self) -> Self {
        let mut cause = Self::for_editor(&self.reason, self.issue);
        if let Some(commit) = &self.yields_to {
            cause.message = format!(
                "commit {:.7} has changed the same field, and stays in Git",
                commit.as_str()
            );
            Refusal::REPEAT_ONCE_DEPLOYED.clone_into(&mut cause.remedy);
        } else if let Some(culprit) = self.culprit.as_ref().filter(|_| !self.is_about_secrets()) {
            (cause.message, cause.remedy) = texts_of_culprit(culprit);
        }
        cause
    }

    /// The same, for an edit that may still wait. It names the object's HelmRelease, if that has failed.
    pub fn of_edit(&self, applier: Option<&ApplierOwner>, waits: bool) -> Self {
        let mut cause = self.in_editors_words();
        let names_its_wait = matches!(
            self.issue,
            Some(
                IssueKind::HelmBusy
                    | IssueKind::HelmReleaseFailed
                    | IssueKind::HelmSearchRunning
                    | IssueKind::HelmTimeLimit
            )
        );
        if waits && self.reason == "HelmValues" && !names_its_wait {
            "its chart cannot be fetched or rendered at the moment".clone_into(&mut cause.message);
            "if that lasts, ask an administrator to run kubectl reverser status"
                .clone_into(&mut cause.remedy);
        }
        if let (Some(IssueKind::HelmReleaseFailed), Some(release)) = (self.issue, applier) {
            cause.message = cause.message.replace("its release", &release.to_string());
        }
        cause
    }
}

/// Returns the message and the remedy.
pub(crate) fn texts_of_culprit(culprit: &Culprit) -> (String, String) {
    match culprit {
        Culprit::Autoscaler(name) => (
            format!("the HorizontalPodAutoscaler {name} sets the replica count"),
            format!("change its minimum or maximum with kubectl edit hpa {name}"),
        ),
        Culprit::Variable { name, sources } => {
            let place = match sources.is_empty() {
                true => "where it is defined".to_owned(),
                false => format!("in {}", sources.join(" or ")),
            };
            (
                format!("Git has the variable ${{{name}}} there, which Flux substitutes"),
                format!(
                    "have an administrator change {name} {place}, or replace the variable in Git"
                ),
            )
        }
        Culprit::Label(key) => (
            format!("a kustomization or the applier sets the label {key}"),
            "change it there, in Git".to_owned(),
        ),
    }
}

#[rustfmt::skip]
fn texts_of_issue(issue: IssueKind) -> Option<(&'static str, &'static str)> {
    Some(match issue {
        IssueKind::HelmNoValue => ("no value of the chart gives this field", "change the chart's template in Git"),
        IssueKind::HelmSideEffects => ("the Helm value that gives it changes other fields or objects too", "make all of those changes in one command, or set the value in Git"),
        IssueKind::HelmValuesNotWritable => ("a Helm value gives it, and no file takes that value for this environment alone", ASK),
        IssueKind::HelmChartUnavailable => ("its chart cannot be fetched", ASK),
        IssueKind::HelmRenderFailed => ("its chart cannot be rendered", ASK),
        IssueKind::HelmBusy => ("Helm is busy with other releases", IS_RETRIED),
        IssueKind::HelmSearchRunning => ("Helm is still searching for the value that gives it", IS_RETRIED),
        IssueKind::HelmTimeLimit => ("Helm has not finished rendering its chart within the time limit", IS_RETRIED),
        IssueKind::HelmReleaseFailed => (ROLLED_BACK, "fix or revert that upgrade in Git, or commit all the same with kubectl reverser save --retry-failed-release"),
        IssueKind::HelmValuesUnknown => ("the deployed values of its release cannot be read, so it may repeat a secret", ASK),
        IssueKind::HelmUnsupportedEdit => ("such a change of a chart's output cannot become a value", "change the values or the chart in Git"),
        IssueKind::WriteFanIn => ("its file is also deployed elsewhere, which would change too", ASK),
        IssueKind::WriteEscapesScope => ("its file is outside of the folder that the operator may write", IN_GIT),
        IssueKind::OrphansBuildEntry => ("a patch or an entry of its kustomization still names the object", "remove both in Git"),
        IssueKind::NameNotBuildable => ("its name lacks the prefix or suffix that its kustomization adds", "create it with a name like those of its neighbours"),
        IssueKind::AmbiguousGeneration => ("it is not clear which of its generated versions is in use", IN_GIT),
        IssueKind::NonEditableDocument | IssueKind::InvalidYaml => ("its document cannot be edited without risk", IN_GIT),
        _ => return None,
    })
}

#[rustfmt::skip]
fn texts(reason: &str) -> (&'static str, &'static str) {
    match reason {
        "PasswordWithheld" => ("it, or a value that is changed with it, looks like a credential", "put that into a Secret and refer to it, then set the others again; if it is none, commit it yourself"),
        "SubstitutedSecret" => ("it may contain a value that comes from a Secret", "refer to the Secret, or make the change in Git"),
        "SubstitutedValue" | "RenderDoesNotMatchLive" | "TokenInName" => ("Git has a variable or a reference in place of the value", "change the value where it is defined"),
        "NewSubstitutionToken" => ("the applier would substitute its ${…} token", "escape the token, and commit it yourself"),
        "SuppliedByApplier" => ("its value does not come from a line of its own: an applier's setting, a variable or a generator gives it", "change it there"),
        "AppliedElsewhere" => ("the object comes from a chart, a ResourceSet or a source that is not covered", "change it in its values, its template or its source"),
        "NotWatched" => ("edits of this object are not watched, as is usual for Secrets, cluster-scoped objects and appliers", IN_GIT),
        "HelmValues" => ("it could not be written to the values of the chart", "change the values or the chart in Git"),
        "WriteBoundaryRefused" => ("no file takes it without changing something else, such as another cluster or the updates by image automation", IN_GIT),
        _ if is_unplaced(reason) => ("it is not clear which application the object belongs to", "give it the app label of its application, or add it in Git"),
        "NoDocument" | "ControllerOwned" | "ClusterGenerated" => ("Git has no document for the object", "add it with kubectl reverser pull --new, if it belongs there"),
        "EncryptionNotConfigured" | "ApplierCannotDecrypt" | "EncryptedInput" | "EncryptedBase" => ("the object has to be encrypted in a way that the operator cannot provide", "make the change in Git, with sops"),
        "ApplierCredential" => ("Flux or Argo CD needs this Secret to read Git", "keep a copy outside of Git"),
        "SecretInAnnotation" => ("an annotation repeats a secret value, and is left out", "remove the annotation"),
        "Autoscaled" => ("an autoscaler sets the replica count", "edit the autoscaler"),
        "Paused" => ("the object was paused", "if it still is, undo the edit, then run kubectl reverser resume"),
        "Suspended" => ("commits are suspended, as during a trial", "it is committed without your name if it is still live when they resume; otherwise make it in Git"),
        "Excluded" => ("the object is excluded from commits", IN_GIT),
        "PruneNever" | "PruneLimitExceeded" | "RemovalWithheld" => ("the removal stays out of Git, so the applier can undo it", "remove it in Git"),
        "DocumentChanged" => ("somebody has changed the same thing in Git meanwhile, and that commit stays", "repeat the change if it is still wanted"),
        "Leftover" => ("Git no longer has it, and it is still live", "remove it from the cluster, or restore it in Git"),
        "GitMayBeAhead" | "MissingField" | "ParentNotMerged" => ("Git has another value, which may be newer", "compare them with kubectl reverser diff, and commit the right one"),
        "UnknownEditor" => ("it was made by a program that is not known as an editor", ASK),
        "AddedByProgram" => ("a program that is not known as an editor has added it", "nothing, unless it is your change; then make it in Git"),
        "WrittenAsApplier" => ("it cannot be told from a write of Flux, Argo CD or Helm", IN_GIT),
        "NotApplied" => ("it is in Git, and applying that did not bring it back", "ask an administrator whether the applier overrides it"),
        "BuildFailed" | "UnreadableFile" | "AppliersUnknown" => ("the application's files cannot be built or read at the moment", "repair them in Git"),
        "PushRefused" => ("the Git host refuses the commit", ASK),
        "PushFailing" => ("the operator cannot push at the moment; unless the edit is kept live, the applier may revert it meanwhile", "ask an administrator to run kubectl reverser status"),
        "WriterStopped" => ("the operator stopped before it confirmed the push", "check again in a minute; if this stays and Git lacks it, run kubectl reverser repeat"),
        _ => ("the operator cannot write it", ASK),
    }
}

#[cfg(test)]
mod tests {
    use model::RefusalCode;

    #[test]
    fn a_variable_is_named_with_its_source_and_nothing_else_of_the_refusal() {
        let cause = crate::Cause {
            reason: RefusalCode::SuppliedByApplier.to_string(),
            message: "clusters/prod/apps.yaml does not give it".to_owned(),
            culprit: Some(model::Culprit::Variable {
                name: "DOMAIN".to_owned(),
                sources: vec!["ConfigMap cluster-vars".to_owned()],
            }),
            ..Default::default()
        };
        let told = cause.of_edit(None, false);
        assert_eq!(
            [told.message, told.remedy],
            [
                "Git has the variable ${DOMAIN} there, which Flux substitutes",
                "have an administrator change DOMAIN in ConfigMap cluster-vars, or replace the variable in Git"
            ]
        );
    }

    #[test]
    fn every_reason_in_the_table_exists() {
        let table = include_str!("for_editor.rs").lines();
        let patterns = table.filter_map(|line| line.split_once(" => (\""));
        for reason in patterns.flat_map(|(pattern, _)| pattern.split('"').skip(1).step_by(2)) {
            let is_code = RefusalCode::ALL.iter().any(|code| code.as_str() == reason);
            assert!(
                is_code
                    || ["Excluded", "PruneNever", "PushFailing", "WriterStopped"].contains(&reason),
                "{reason}"
            );
        }
    }
}
