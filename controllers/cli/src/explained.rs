//! Explanations of refusals in the output of the offline commands.

use anyhow::Result;
use manifests::plan::{Change, Difference, Explanation, Fix, ShownValue, Supplier};
use manifests::preview;
use model::FileTree;
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::Value;

use super::disk::unread;

/// Placeholder for a value that is or may be secret.
const WITHHELD: &str = "(withheld)";

/// The details of a refusal; part of its report.
#[derive(Debug, Clone, Default, Serialize, JsonSchema)]
pub(super) struct ExplanationReport {
    /// The field's value in the folder, if any.
    expected: Option<Value>,
    /// The field's value in the object.
    live: Option<Value>,
    /// The current supplier of the field.
    supplier: Option<SupplierReport>,
    /// Every field that the refusal concerns; the first is detailed above.
    differences: Vec<DifferenceReport>,
    /// The smallest change that lifts the refusal.
    fix: Option<FixReport>,
}

/// The line that gives a field its value.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub(super) struct SupplierReport {
    pub(super) kind: &'static str,
    pub(super) file: String,
    pub(super) line: u32,
    pub(super) field: Option<String>,
}

/// One field in which folder and object differ.
#[derive(Debug, Clone, Serialize, JsonSchema)]
struct DifferenceReport {
    field: Option<String>,
    file: Option<String>,
    line: Option<u32>,
    expected: Option<Value>,
    live: Option<Value>,
}

/// A change of a file or of a setting.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub(super) struct FixReport {
    /// What to do.
    action: String,
    /// The file that changes.
    file: Option<String>,
    /// How it changes.
    diff: Option<String>,
    /// The setting that changes.
    setting: Option<String>,
    /// Its new value; nothing where the setting is to be left out.
    value: Option<String>,
}

impl ExplanationReport {
    pub(super) fn of(explanation: &Explanation, tree: FileTree<'_>) -> Result<Self> {
        let differences: Vec<_> = explanation
            .differences
            .iter()
            .map(DifferenceReport::of)
            .collect();
        let first = differences.first();
        Ok(Self {
            expected: first.and_then(|one| one.expected.clone()),
            live: first.and_then(|one| one.live.clone()),
            supplier: explanation.supplier.as_ref().map(SupplierReport::of),
            fix: FixReport::of(explanation, tree)?,
            differences,
        })
    }

    /// Prints human-readable lines to follow the refusal.
    pub(super) fn lines(&self) -> Vec<String> {
        let file = self
            .supplier
            .as_ref()
            .map(|supplier| supplier.file.as_str());
        let differences = self.differences.iter().map(|one| one.line(file));
        let pattern = self
            .supplier
            .iter()
            .filter(|_| self.differences.is_empty())
            .map(|supplier| format!("  cause: {}:{}", supplier.file, supplier.line));
        let fix = self.fix.iter().flat_map(FixReport::lines);
        differences.chain(pattern).chain(fix).collect()
    }
}

impl SupplierReport {
    fn of(supplier: &Supplier) -> Self {
        Self {
            kind: supplier.kind.as_str(),
            file: supplier.path.to_string(),
            line: supplier.line,
            field: supplier.field.clone(),
        }
    }
}

impl DifferenceReport {
    fn of(difference: &Difference) -> Self {
        let show = |shown: &ShownValue| match shown {
            ShownValue::Absent => None,
            ShownValue::Value(value) => Some(value.clone()),
            ShownValue::Withheld => Some(Value::from(WITHHELD)),
        };
        Self {
            field: difference.field.clone(),
            file: difference.path.as_ref().map(ToString::to_string),
            line: difference.line,
            expected: show(&difference.expected),
            live: show(&difference.live),
        }
    }

    fn line(&self, file: Option<&str>) -> String {
        let show = |value: &Option<Value>| {
            let text = value.as_ref().map(Value::to_string);
            text.unwrap_or_else(|| "nothing".to_owned())
        };
        let at = match (self.file.as_deref().or(file), self.line) {
            (Some(file), Some(line)) => format!(" ({file}:{line})"),
            _ => String::new(),
        };
        let (expected, live) = (show(&self.expected), show(&self.live));
        let field = self.field.as_deref().unwrap_or("the content");
        format!("  {field}{at}: the folder has {expected}, the object has {live}")
    }
}

impl FixReport {
    pub(super) fn of(explanation: &Explanation, tree: FileTree<'_>) -> Result<Option<Self>> {
        let Some(Fix { action, change }) = &explanation.fix else {
            return Ok(None);
        };
        let mut report = Self {
            action: action.clone(),
            file: None,
            diff: None,
            setting: None,
            value: None,
        };
        match change {
            Change::File(edit) => {
                report.file = Some(edit.path.to_string());
                report.diff = Some(preview::diff_file(tree, edit).map_err(unread)?);
            }
            Change::Setting { name, value } => {
                report.setting = Some(name.clone());
                report.value.clone_from(value);
            }
        }
        Ok(Some(report))
    }

    pub(super) fn lines(&self) -> Vec<String> {
        let diff = self.diff.as_deref().unwrap_or_default();
        let first = format!("  fix: {}", self.action);
        let diff = diff.lines().map(|line| format!("    {line}"));
        std::iter::once(first).chain(diff).collect()
    }
}
