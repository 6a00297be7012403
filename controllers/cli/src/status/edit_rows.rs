//! The table of edits. Pure.

use crds::views::change::FieldValues;
use serde_json::Value;

use super::edits::Edit;
use super::table::{shortened, table};
use super::text::Layout;

/// How many edits are listed without `--all`.
const MAX_EDITS: usize = 20;
const MAX_FIELDS: usize = 2;
const MAX_VALUE_WIDTH: usize = 30;

impl Layout {
    pub(super) fn edits(&self, edits: &[Edit], is_trial: bool) -> Vec<String> {
        let is_shortened = |position: usize| !self.lists_all && position + MAX_EDITS < edits.len();
        let shown = edits.iter().enumerate().filter(|(position, edit)| {
            edit.differs || edit.awaits_return() || !is_shortened(*position)
        });
        let shown = Vec::from_iter(shown.map(|(_, edit)| edit));
        if shown.is_empty() {
            return Vec::new();
        }

        let cells = shown.iter().map(|edit| self.cells(edit, is_trial));
        let headings = ["OBJECT", "CHANGE", "AUTHOR", "RESULT", "AGE"];
        let mut rows = table(headings, cells, self.width).into_iter();
        let (mut lines, mut last_explanation) = (Vec::from_iter(rows.next()), String::new());
        for (row, edit) in rows.zip(&shown) {
            lines.push(row);
            lines.extend(self.result(edit).1.map(|url| format!("  {url}")));
            let scope = format!(" -n {}", edit.subject.namespace());
            let explanation = edit.notes(scope.trim_end_matches(" -n ")).join("; ");
            if !explanation.is_empty() && explanation == last_explanation {
                lines.push("  as above".to_owned());
            } else if !explanation.is_empty() {
                lines.extend(self.wrapped(vec![format!("  {explanation}")]));
            }
            last_explanation = explanation;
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

    fn cells(&self, edit: &Edit, is_trial: bool) -> [String; 5] {
        let namespace =
            (is_trial || self.names_namespaces).then(|| format!("{} ", edit.subject.namespace()));
        let seconds = edit
            .time
            .as_ref()
            .map(|it| self.now.as_second() - it.0.as_second());
        [
            namespace.unwrap_or_default() + &edit.subject.operand(),
            self.change(edit),
            edit.author.clone().unwrap_or_else(|| "-".to_owned()),
            self.result(edit).0,
            seconds.map_or_else(|| "-".to_owned(), age),
        ]
    }

    /// On a terminal, a URL gets a line of its own, so that it is not shortened.
    fn result(&self, edit: &Edit) -> (String, Option<String>) {
        let result = edit.result();
        match result.split_once(": ").filter(|_| self.width.is_some()) {
            Some((words, url)) => (words.to_owned(), Some(url.to_owned())),
            None => (result, None),
        }
    }

    fn change(&self, edit: &Edit) -> String {
        let count = if self.is_wide { usize::MAX } else { MAX_FIELDS };
        let describe = |field: &String| {
            let name = match self.is_wide {
                true => field.clone(),
                false => short_name(field),
            };
            match edit.values.iter().find(|it| it.field == *field) {
                Some(values) => self.with_value(name, values),
                None => name,
            }
        };
        let mut names = Vec::from_iter(edit.fields.iter().take(count).map(describe));
        names.extend((edit.fields.len() > count).then(|| "...".to_owned()));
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

/// Returns the last name of a path, or that of its variable.
fn short_name(field: &str) -> String {
    if let Some((_, rest)) = field.split_once(".env[name=") {
        let name = rest.split(']').next().unwrap_or_default();
        return format!("env {}", name.replace('"', ""));
    }
    if let Some((_, resource)) = field.split_once("].resources.") {
        return resource.to_owned();
    }
    let last = match field.strip_suffix("\"]") {
        Some(quoted) => quoted.rsplit('"').next(),
        None => field.rsplit('.').next(),
    };
    last.unwrap_or(field).to_owned()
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
    use jiff::Timestamp;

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
        let layout = Layout {
            lists_all: false,
            shows_diffs: true,
            is_wide: false,
            names_namespaces: false,
            width: Some(80),
            now: "2027-01-01T00:00:40Z".parse().unwrap(),
        };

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
