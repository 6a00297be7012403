//! One result of `check`, and the report of all. Pure.

use schemars::JsonSchema;
use serde::Serialize;

use crate::cluster::code_of;

/// The output of `check -o json`.
#[derive(Serialize, JsonSchema)]
pub(crate) struct Report {
    /// Whether the operator is installed. If not, the items are what an installation needs.
    installed: bool,
    /// Whether no item has failed.
    pub(super) passed: bool,
    items: Vec<Item>,
}

#[derive(Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub(super) struct Item {
    name: &'static str,
    /// The object that it is about, as KIND NAMESPACE/NAME, if there is an item for each.
    #[serde(skip_serializing_if = "Option::is_none")]
    object: Option<String>,
    pub(super) result: Outcome,
    pub(super) message: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    remedy: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, JsonSchema)]
pub(super) enum Outcome {
    Passed,
    Warning,
    Failed,
    NotChecked,
}

/// What an item is about.
#[derive(Clone, Copy)]
pub(super) struct Check(pub(super) &'static str);

impl Check {
    pub(super) fn passed(self, message: impl Into<String>) -> Item {
        Item {
            name: self.0,
            object: None,
            result: Outcome::Passed,
            message: message.into(),
            remedy: None,
        }
    }

    pub(super) fn failed(self, message: impl Into<String>, remedy: impl Into<String>) -> Item {
        self.with(Outcome::Failed, message, remedy)
    }

    pub(super) fn with(
        self,
        result: Outcome,
        message: impl Into<String>,
        remedy: impl Into<String>,
    ) -> Item {
        Item {
            result,
            remedy: Some(remedy.into()),
            ..self.passed(message)
        }
    }

    /// A missing right says nothing about the item. Any other error does.
    pub(super) fn unread(self, what: &str, error: &anyhow::Error) -> Item {
        match code_of(error) {
            Some(403) => self.forbidden(what),
            _ => self.failed(
                format!("cannot read {what}: {error:#}"),
                "check the API server, and try again",
            ),
        }
    }

    pub(super) fn forbidden(self, what: &str) -> Item {
        self.with(
            Outcome::NotChecked,
            format!("you may not read {what}"),
            "ask an administrator to run this command",
        )
    }
}

impl Item {
    pub(super) fn of(self, object: String) -> Self {
        Self {
            object: Some(object),
            ..self
        }
    }

    fn line(&self) -> String {
        let result = match self.result {
            Outcome::Passed => "ok",
            Outcome::Warning => "warning",
            Outcome::Failed => "FAILED",
            Outcome::NotChecked => "not checked",
        };
        let object = self
            .object
            .as_ref()
            .map(|it| format!(" of {it}"))
            .unwrap_or_default();
        let remedy = self
            .remedy
            .as_ref()
            .map(|it| format!(". Remedy: {it}"))
            .unwrap_or_default();

        // Other users and the Git host choose parts of the text.
        format!(
            "{result:<12} {}{object}: {}{remedy}",
            self.name, self.message
        )
        .replace(char::is_control, " ")
            + "\n"
    }
}

impl Report {
    pub(super) fn new(installed: bool, items: Vec<Item>) -> Self {
        let passed = items.iter().all(|it| it.result != Outcome::Failed);
        Self {
            installed,
            passed,
            items,
        }
    }

    pub(super) fn text(&self) -> String {
        let count = |result| self.items.iter().filter(|it| it.result == result).count();
        let state = match self.installed {
            true => "",
            false => "The operator is not installed. ",
        };

        let (failed, unchecked) = (count(Outcome::Failed), count(Outcome::NotChecked));
        String::from_iter(self.items.iter().map(Item::line))
            + &format!("\n{state}{failed} item(s) failed, and {unchecked} could not be checked.\n")
    }
}
