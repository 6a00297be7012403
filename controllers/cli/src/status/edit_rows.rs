//! The table of edits. Pure.

use crds::views::change::FieldValues;
use serde_json::Value;

use super::edits::Edit;
use super::row::Row;
use super::table::{shortened, table_with_whole_columns};
use super::text::Layout;
use crate::field_names;
use crate::result::Whereabouts as _;

/// How many edits are listed without `--all`.
const MAX_EDITS: usize = 20;
const MAX_FIELDS: usize = 2;
const MAX_VALUE_WIDTH: usize = 30;

impl Layout {
    pub(super) fn edits(&self, edits: &[Edit], is_trial: bool) -> Vec<String> {
        let is_shortened = |position: usize| !self.lists_all && position + MAX_EDITS < edits.len();
        let shown = edits
            .iter()
            .enumerate()
            .filter(|(position, edit)| edit.needs_attention() || !is_shortened(*position));
        let shown = Vec::from_iter(shown.map(|(_, edit)| edit));
        if shown.is_empty() {
            return Vec::new();
        }

        let rows = shown
            .iter()
            .flat_map(|edit| edit.rows.iter().map(move |row| (edit, row)));
        let cells = rows.map(|(edit, row)| self.cells(edit, row, is_trial));
        let headings = ["OBJECT", "CHANGE", "AUTHOR", "RESULT", "AGE"];
        let mut table =
            table_with_whole_columns(headings, &["RESULT"], cells, self.width).into_iter();
        let (mut lines, mut last_explanation) = (Vec::from_iter(table.next()), String::new());
        for edit in &shown {
            let object = format!("{} -n {}", edit.subject.operand(), edit.subject.namespace());
            for row in &edit.rows {
                lines.extend(table.next());
                lines.extend(self.result(row).1.map(|url| format!("  {url}")));
                let explanation = row.notes(object.trim_end_matches(" -n ")).join("; ");
                if !explanation.is_empty() && explanation == last_explanation {
                    lines.push("  as above".to_owned());
                } else if !explanation.is_empty() {
                    lines.extend(self.wrapped(vec![format!("  {explanation}")]));
                }
                last_explanation = explanation;
            }
            if self.shows_diffs || is_trial {
                lines.extend(edit.diff.lines().map(|line| format!("    {line}")));
            }
        }

        let is_unwritten = |edit: &&Edit| edit.reason.is_some() && !edit.diff.is_empty();
        if !self.shows_diffs && !is_trial && shown.iter().any(is_unwritten) {
            lines.push("--diff shows what the edits have changed.".to_owned());
        }
        if shown.len() < edits.len() {
            lines.push(format!(
                "--all lists {} earlier edit(s).",
                edits.len() - shown.len()
            ));
        }
        lines
    }

    fn cells(&self, edit: &Edit, row: &Row, is_trial: bool) -> [String; 5] {
        let namespace =
            (is_trial || self.names_namespaces).then(|| format!("{} ", edit.subject.namespace()));
        [
            namespace.unwrap_or_default() + &edit.subject.operand(),
            self.change(edit, &row.part.fields),
            edit.author.clone().unwrap_or_else(|| "-".to_owned()),
            self.result(row).0,
            edit.age(self.now).map_or_else(|| "-".to_owned(), age),
        ]
    }

    /// On a terminal, a URL gets a line of its own, so that it is not shortened.
    fn result(&self, row: &Row) -> (String, Option<String>) {
        let result = row.part.status.words();
        match result.split_once(": ").filter(|_| self.width.is_some()) {
            Some((words, url)) => (words.to_owned(), Some(url.to_owned())),
            None => (result, None),
        }
    }

    fn change(&self, edit: &Edit, fields: &[String]) -> String {
        let count = if self.is_wide { usize::MAX } else { MAX_FIELDS };
        let describe = |field: &String| {
            let name = match self.is_wide {
                true => field.clone(),
                false => field_names::short(field),
            };
            match edit.values.iter().find(|it| it.field == *field) {
                Some(values) => self.with_value(name, values),
                None => name,
            }
        };
        let mut names = Vec::from_iter(fields.iter().take(count).map(describe));
        names.extend((fields.len() > count).then(|| "...".to_owned()));
        match (&edit.operation, names.is_empty()) {
            (Some(operation), true) => format!("({})", operation.to_lowercase()),
            (None, true) => "-".to_owned(),
            (_, false) => names.join(", "),
        }
    }

    fn with_value(&self, name: String, values: &FieldValues) -> String {
        let [_, new] = values.parsed();
        // A new variable is an item with its name.
        let new = new.map(|it| {
            it.get("value")
                .filter(|_| name.starts_with("env "))
                .cloned()
                .unwrap_or(it)
        });
        let text = match new {
            _ if values.is_reorder() => return format!("order of {name}"),
            None if values.new_masked != Some(true) => return format!("{name} removed"),
            Some(Value::String(text)) if !text.contains('\n') => text,
            Some(Value::Number(number)) => number.to_string(),
            Some(Value::Bool(is_set)) => is_set.to_string(),
            _ => return name,
        };
        match name.as_str() {
            _ if self.is_wide => format!("{name}={text}"),
            "image" => format!(
                "image={}",
                shortened(text.rsplit('/').next().unwrap_or(&text), MAX_VALUE_WIDTH)
            ),
            _ => format!("{name}={}", shortened(&text, MAX_VALUE_WIDTH)),
        }
    }
}

fn age(seconds: i64) -> String {
    match seconds.max(0) {
        seconds @ ..120 => format!("{seconds}s"),
        seconds @ ..7200 => format!("{}m", seconds / 60),
        seconds => format!("{}h", seconds / 3600),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::status::StatusReport;
    use crate::test_changes::{at, committed, edit, partly, refused, with};
    use jiff::Timestamp;

    fn terminal(width: usize, now: Timestamp) -> Layout {
        Layout {
            lists_all: false,
            shows_diffs: true,
            is_wide: false,
            names_namespaces: false,
            width: Some(width),
            now,
        }
    }

    fn report_of(fields: &[&str], status: &Value) -> StatusReport {
        StatusReport {
            edits: super::super::edits::join(&[edit(0, fields, status)], &[], at(5)),
            ..StatusReport::default()
        }
    }

    #[test]
    fn fields_share_a_row_only_if_they_share_a_result_and_its_reason() {
        let results = [
            (".memory", committed("abc")),
            (".replicas", refused("Autoscaled")),
            (".cpu", committed("abc")),
            (".url", refused("SuppliedByApplier")),
        ];
        let status = with(partly(&results), &json!({"keptUntil": "noon"}));
        let report = report_of(&[".memory", ".replicas", ".cpu", ".url"], &status);

        let expected = "\
OBJECT          CHANGE           AUTHOR  RESULT            AGE
deployment/web  memory=2, cpu=2  ann     committed as abc  5s
  kept live until noon at least; a sync does not remove it, so undo the edit to take it back
deployment/web  replicas=2       ann     not committed     5s
  because of Autoscaled; do this
deployment/web  url=2            ann     not committed     5s
  because of SuppliedByApplier; do this
";
        assert_eq!(terminal(100, at(5)).text(&report), expected);

        let edits = &json!(report)["edits"];
        assert_eq!(edits.as_array().unwrap().len(), 1);
        assert_eq!(edits[0]["result"], "PartlyCommitted");
        assert_eq!(
            edits[0]["fieldResults"][0],
            json!({"field": ".memory", "state": "Pushed", "result": "Committed", "commit": "abc", "deployed": false, "reverted": false, "lost": false})
        );
    }

    #[test]
    fn the_result_is_never_shortened() {
        let status = json!({"state": "NotWritten", "result": "Replaced", "commit": "6c2361a"});
        let field = format!(".{}", "long".repeat(20));
        for width in [100, 60] {
            let text = terminal(width, at(5)).text(&report_of(&[&field], &status));
            assert!(
                text.contains("replaced, partly committed as 6c2361a"),
                "{text}"
            );
            assert!(text.lines().all(|it| it.chars().count() <= 100), "{text}");
        }
    }

    #[test]
    fn an_editor_sees_each_result_with_its_remedy_within_the_width() {
        let change = |name: &str, field: &str, new: Value, status: Value| {
            json!({
                "metadata": {"creationTimestamp": "2027-01-01T00:00:00Z"},
                "spec": {"gitTarget": "shop", "operation": "Update", "resourceVersion": "1", "object": {"apiVersion": "apps/v1", "kind": "Deployment", "namespace": "shop", "name": name}, "author": "alice", "fields": [field], "values": [{"field": field, "new": new.to_string()}]},
                "status": status,
            })
        };
        let lost = json!({"state": "NotWritten", "lost": true, "reason": "Other", "message": "the operator cannot write it, for a reason that needs many words", "remedy": "make the change in Git", "diff": ".a\n+ 2\n"});
        let changes = json!([
            change(
                "web",
                ".spec.template.spec.containers[name=\"web\"].image",
                json!("registry.example.com/shop/web:1.4.2"),
                json!({"state": "Pushed", "commit": "4f2a9c1ffff", "deployed": true})
            ),
            change(
                "api",
                ".spec.template.spec.containers[name=\"api\"].env[name=\"MODE\"].value",
                json!("debug,verbose,trace,profil"),
                lost
            ),
        ]);
        let changes: Vec<_> = serde_json::from_value(changes).unwrap();
        let report = StatusReport {
            edits: super::super::edits::join(&changes, &[], Timestamp::UNIX_EPOCH),
            ..StatusReport::default()
        };
        let layout = terminal(80, "2027-01-01T00:00:40Z".parse().unwrap());

        let expected = "\
OBJECT          CHANGE                      AUTHOR  RESULT                   AGE
deployment/web  image=web:1.4.2             alice   deployed from 4f2a9c1    40s
deployment/api  env MODE=debu…trace,profil  alice   reverted, not committed  40s
  the operator cannot write it, for a reason that needs many words; make the
    change in Git
    .a
    + 2
";
        assert_eq!(layout.text(&report), expected);
    }
}
