//! A refusal test case and its assertions.

use manifests::{Decision, FolderVerdict, Intent, Mode, Outcome};
use model::{IssueKind, Refusal, RefusalCode, RefusalScope};

use crate::support::{TestRepo, line_of};

/// The names of the printed columns.
pub(crate) const TABLE_HEADER: &str =
    "code                          issue                     scope      what is refused, and where";

/// The object of most cases.
pub(crate) const CONF: &str = "\
apiVersion: v1
kind: ConfigMap
metadata:
  name: conf
  namespace: demo
data:
  a: two
";

type Change = Box<dyn Fn(&mut TestRepo)>;
type More = Box<dyn Fn() -> Intent>;

/// A setup that is refused, and a repair after which it is accepted.
pub(crate) struct Case {
    pub(crate) reason: String,
    pub(crate) code: RefusalCode,
    pub(crate) issue: Option<IssueKind>,
    scope: RefusalScope,
    given: Change,
    repaired: Change,
    live: Vec<String>,
    also: Option<More>,
    file: Option<&'static str>,
    file_begins: Option<&'static str>,
    /// A substring whose first occurrence is in the reported line.
    line: Option<&'static str>,
    field: Option<&'static str>,
    /// The prefix of the message.
    message_prefix: Option<String>,
}

impl Case {
    /// A case in which the whole folder is refused.
    pub(crate) fn folder(issue: IssueKind, reason: impl Into<String>) -> Self {
        Self {
            reason: reason.into(),
            code: RefusalCode::UnsupportedContent,
            issue: Some(issue),
            scope: RefusalScope::Folder,
            given: Box::new(|_| {}),
            repaired: Box::new(|_| {}),
            live: vec![CONF.to_owned()],
            also: None,
            file: None,
            file_begins: None,
            line: None,
            field: None,
            message_prefix: None,
        }
    }

    /// A case in which one object is refused.
    pub(crate) fn object(
        code: RefusalCode,
        issue: impl Into<Option<IssueKind>>,
        reason: impl Into<String>,
    ) -> Self {
        Self {
            code,
            issue: issue.into(),
            scope: RefusalScope::Object,
            ..Self::folder(IssueKind::ForeignFile, reason)
        }
    }

    /// A case in which a new object has no place.
    pub(crate) fn placement(code: RefusalCode, reason: impl Into<String>) -> Self {
        Self {
            scope: RefusalScope::Placement,
            ..Self::object(code, None, reason)
        }
    }

    pub(crate) fn code(self, code: RefusalCode) -> Self {
        Self { code, ..self }
    }

    pub(crate) fn scope(self, scope: RefusalScope) -> Self {
        Self { scope, ..self }
    }

    /// Sets up the repository and the target.
    pub(crate) fn given(self, given: impl Fn(&mut TestRepo) + 'static) -> Self {
        Self {
            given: Box::new(given),
            ..self
        }
    }

    /// Sets the smallest change after which the object is accepted.
    pub(crate) fn repaired(self, repaired: impl Fn(&mut TestRepo) + 'static) -> Self {
        Self {
            repaired: Box::new(repaired),
            ..self
        }
    }

    /// Sets the live objects. The default is `CONF`.
    pub(crate) fn live<const N: usize>(self, live: [&str; N]) -> Self {
        Self {
            live: live.map(str::to_owned).to_vec(),
            ..self
        }
    }

    /// Adds an intent to the batch.
    pub(crate) fn also(self, intent: impl Fn() -> Intent + 'static) -> Self {
        Self {
            also: Some(Box::new(intent)),
            ..self
        }
    }

    pub(crate) fn at(self, file: &'static str) -> Self {
        Self {
            file: Some(file),
            ..self
        }
    }

    /// Expects only a prefix of the reported path.
    pub(crate) fn at_part(self, start: &'static str) -> Self {
        Self {
            file_begins: Some(start),
            ..self
        }
    }

    pub(crate) fn line(self, words: &'static str) -> Self {
        Self {
            line: Some(words),
            ..self
        }
    }

    pub(crate) fn field(self, field: &'static str) -> Self {
        Self {
            field: Some(field),
            ..self
        }
    }

    pub(crate) fn message_prefix(self, start: impl Into<String>) -> Self {
        Self {
            message_prefix: Some(start.into()),
            ..self
        }
    }

    /// Checks the refusal and the repair, and returns a line for the printed table.
    pub(crate) fn check(&self) -> String {
        let mut repo = TestRepo::new();
        (self.given)(&mut repo);
        let refusal = self.refused(&mut repo);
        (self.repaired)(&mut repo);
        self.assert_accepted(&mut repo);
        let at = refusal.at.as_ref().map_or_else(String::new, |at| {
            let line = at.line.map_or(String::new(), |line| format!(":{line}"));
            let field = at
                .field
                .as_deref()
                .map_or(String::new(), |field| format!(" {field}"));
            format!(" ({}{line}{field})", at.path)
        });
        let issue = self.issue.map_or("", IssueKind::as_str);
        format!(
            "{:<29} {:<25} {:<10} {}{at}",
            self.code.as_str(),
            issue,
            self.scope.as_str(),
            self.reason
        )
    }

    fn refused(&self, repo: &mut TestRepo) -> Refusal {
        let outcome = self.plan(repo);
        let refusal = self.only_refusal(&outcome);
        let about = format!("{}: {refusal:#?}", self.reason);
        assert_eq!(refusal.code, self.code, "{about}");
        assert_eq!(refusal.issue, self.issue, "{about}");
        assert_eq!(refusal.scope, self.scope, "{about}");
        assert!(
            !refusal.message.is_empty() && !refusal.remedy.is_empty(),
            "{about}"
        );
        if let Some(start) = &self.message_prefix {
            assert!(refusal.message.starts_with(start), "{about}");
        }
        let at = refusal.at.as_ref();
        let file = at.map(|at| at.path.as_str());
        match self.file_begins {
            None => assert_eq!(file, self.file, "{about}"),
            Some(start) => assert!(file.unwrap().starts_with(start), "{about}"),
        }
        let line = self
            .line
            .map(|words| line_of(repo.text(self.file.unwrap()), words));
        assert_eq!(at.and_then(|at| at.line), line, "{about}");
        assert_eq!(at.and_then(|at| at.field.as_deref()), self.field, "{about}");
        refusal
    }

    /// Returns the only issue of a refused folder, or the only refusal of an object.
    fn only_refusal(&self, outcome: &Outcome) -> Refusal {
        let reported: Vec<Refusal> = outcome.refusals().cloned().collect();
        match &outcome.folder {
            FolderVerdict::Refused(issues) => {
                assert!(outcome.is_empty(), "{}", self.reason);
                assert_eq!(
                    reported.len(),
                    self.live.len(),
                    "{}: {reported:#?}",
                    self.reason
                );
                for refusal in &reported {
                    assert_eq!(refusal.code, issues[0].code, "{}", self.reason);
                    assert_eq!(refusal.scope, RefusalScope::Folder, "{}", self.reason);
                }
                let [issue] = &issues[..] else {
                    panic!("{}: {issues:#?}", self.reason);
                };
                issue.clone()
            }
            FolderVerdict::Accepted(_) => {
                let [refusal] = &reported[..] else {
                    panic!("{}: {reported:#?}", self.reason);
                };
                assert!(refusal.object.is_some(), "{}", self.reason);
                // Every other object of the batch is written.
                for decided in &outcome.decisions {
                    let is_written = matches!(
                        decided.decision,
                        Decision::Created { .. } | Decision::Edited { .. }
                    );
                    let is_refused = Some(&decided.id) == refusal.object.as_ref();
                    assert!(is_written != is_refused, "{}: {decided:?}", self.reason);
                }
                refusal.clone()
            }
        }
    }

    fn assert_accepted(&self, repo: &mut TestRepo) {
        let outcome = self.plan(repo);
        let refusals: Vec<_> = outcome.refusals().collect();
        assert!(
            outcome.folder.is_accepted() && refusals.is_empty(),
            "after repairing {}: {:#?} {refusals:#?}",
            self.reason,
            outcome.folder
        );
        assert!(!outcome.is_empty(), "after repairing {}", self.reason);
    }

    fn plan(&self, repo: &mut TestRepo) -> Outcome {
        let mut intents: Vec<_> = self.live.iter().map(|live| repo.upsert(live)).collect();
        intents.extend(self.also.as_ref().map(|also| also()));
        repo.plan(&intents, Mode::Apply)
    }
}
