//! Decides which values of an edit may be shown and stored.

use std::collections::HashSet;

use manifests::text_check::{TextCheck, all_text, passwords};
use model::fields::MIN_SECRET_LENGTH;
use model::{Edit, FieldPath};
use serde_json::{Value, json};
use status_store::{EditedValue, Kept};

const MAX_DIFF_BYTES: usize = 8 << 10;
/// The limits for the values of one edit.
const MAX_VALUE_BYTES: usize = 32 << 10;
const MAX_FIELDS: usize = 100;
const HIDDEN: &str = "(hidden)";
const ELLIPSIS: char = '…';

/// Which texts are known to have no secret that an applier has filled in. A credential is never kept.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Trust {
    All,
    /// The new ones, apart from what they repeat of the old object.
    NewText,
    NoText,
}

/// The states around an edit.
pub(super) struct Values<'e> {
    edit: &'e Edit,
    /// The first of its fields, in the same order and possibly masked.
    names: &'e [String],
    trust: Trust,
    after: Value,
    check: TextCheck,
    credentials: Vec<String>,
    /// The text of the old object, unless that is trusted.
    old_text: String,
}

impl<'e> Values<'e> {
    pub(super) fn of(edit: &'e Edit, names: &'e [String], trust: Trust) -> Self {
        let (before, after) = (
            Value::from(edit.before().value()),
            edit.value_with_withheld(),
        );
        let (mut check, mut credentials) = (TextCheck::default(), Vec::new());
        for state in [&before, &after] {
            for (_, credential) in passwords::added(&json!({}), state) {
                check.add_credential(credential);
                credentials.push(credential.to_owned());
            }
        }
        Self {
            old_text: match trust {
                Trust::All => String::new(),
                Trust::NewText | Trust::NoText => all_text(&before),
            },
            edit,
            names,
            trust,
            after,
            check,
            credentials,
        }
    }

    fn fields(&self) -> impl Iterator<Item = &'e FieldPath> {
        let fields = self.edit.changed_fields().unwrap_or_default().iter();
        fields.filter(|field| **field != FieldPath::default())
    }

    fn old_runs(&self) -> HashSet<&[u8]> {
        HashSet::from_iter(self.old_text.as_bytes().windows(MIN_SECRET_LENGTH))
    }

    fn has_credential(&self, text: &str) -> bool {
        self.check.is_secret_in(text) || self.credentials.iter().any(|it| text.contains(it))
    }

    /// Returns the fields whose names may be kept, and whether those are all.
    pub(super) fn kept(&self) -> (Vec<EditedValue>, bool) {
        let (old_runs, mut room) = (self.old_runs(), MAX_VALUE_BYTES);
        let mut keep = |field: &FieldPath, value: &Value, is_old: bool| {
            let text = all_text(value);
            let repeats_old = || {
                let mut runs = text.as_bytes().windows(MIN_SECRET_LENGTH);
                runs.any(|run| old_runs.contains(run))
            };
            let is_trusted = match self.trust {
                Trust::All => true,
                _ if is_public(field, value) => true,
                Trust::NewText => !is_old && !repeats_old(),
                Trust::NoText => false,
            };
            if !is_trusted || text.len() > room || self.has_credential(&text) {
                return Kept::Masked;
            }
            room -= text.len();
            Kept::Value(value.clone())
        };

        let (mut values, mut has_all) = (Vec::new(), true);
        for (position, field) in self.fields().enumerate() {
            // It goes into the commit's message, so the applier's removal of it takes nothing back.
            if Some(field) == self.edit.change_cause_field() {
                continue;
            }
            let name = field.to_string();
            let is_named = match self.names.get(position) {
                Some(shown) => *shown == name,
                None => self.trust == Trust::All && position < MAX_FIELDS,
            };
            if !is_named || self.has_credential(&name) {
                has_all = false;
                continue;
            }
            let old = match self.edit.old_value(field) {
                Some(old) => keep(field, old, true),
                None if self.edit.adds(field) => Kept::Absent,
                None => Kept::Masked,
            };
            let new = field.get(&self.after);
            values.push(EditedValue {
                field: field.clone(),
                place: self.edit.place_of(field),
                old,
                new: new.map_or(Kept::Absent, |new| keep(field, new, false)),
            });
        }
        (values, has_all)
    }

    /// Returns the changed lines below the name of each field. Old lines that are not trusted are left out, and what
    /// the new ones repeat of them is hidden. If no text is trusted, all lines are.
    pub(super) fn diff(&self) -> String {
        let (old_runs, mut text) = (self.old_runs(), String::new());
        for (field, name) in self.fields().zip(self.names) {
            let values = [self.edit.old_value(field), field.get(&self.after)];
            let hides_old =
                self.trust != Trust::All && !values.iter().flatten().all(|it| is_public(field, it));
            let name = if self.has_credential(name) {
                HIDDEN
            } else {
                name
            };
            text += &format!("{name}\n");

            // The check finds where a credential begins, but not how many lines it has.
            let mut present = values.iter().flatten();
            let has_credential = present.any(|it| self.has_credential(&all_text(it)));
            if has_credential || (hides_old && self.trust == Trust::NoText) {
                for (sign, _) in ['-', '+'].iter().zip(values).filter(|it| it.1.is_some()) {
                    text += &format!("{sign} {HIDDEN}\n");
                }
                continue;
            }

            let [old, new] = values.map(lines);
            let removed = old.iter().filter(|line| !hides_old && !new.contains(line));
            let added = new.iter().filter(|line| !old.contains(line));
            let changed = removed
                .map(|line| ('-', line))
                .chain(added.map(|line| ('+', line)));
            for (sign, line) in changed {
                let line = match hides_old {
                    true => without_runs(line, &old_runs),
                    false => line.clone(),
                };
                text += &format!("{sign} {line}\n");
                if text.len() > MAX_DIFF_BYTES {
                    text.truncate(text.floor_char_boundary(MAX_DIFF_BYTES));
                    return text + "\n(the rest is left out)\n";
                }
            }
        }
        text
    }
}

/// Whether a value is a container's image or resources, a replica count or a switch.
fn is_public(field: &FieldPath, value: &Value) -> bool {
    let keys = Vec::from_iter(field.keys());
    let is_in_item = field.item_above().is_some();
    match keys[..] {
        [.., "image"] => is_in_item && value.is_string(),
        [.., "limits" | "requests", _] => is_in_item,
        [.., "replicas" | "minReplicas" | "maxReplicas"] => value.is_number(),
        _ => value.is_boolean(),
    }
}

/// Replaces each run of a secret's length that the old object has too. That hides any secret of it, wherever it ends.
fn without_runs(line: &str, old_runs: &HashSet<&[u8]>) -> String {
    let mut is_old = vec![false; line.len()];
    for (at, run) in line.as_bytes().windows(MIN_SECRET_LENGTH).enumerate() {
        if old_runs.contains(run) {
            is_old[at..at + MIN_SECRET_LENGTH].fill(true);
        }
    }

    let mut shown = String::new();
    for (at, letter) in line.char_indices() {
        match is_old[at] {
            false => shown.push(letter),
            true if !shown.ends_with(ELLIPSIS) => shown.push(ELLIPSIS),
            true => {}
        }
    }
    shown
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

    fn edit(old: Value, new: Value) -> (Edit, Vec<String>) {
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
        (edit, names)
    }

    fn diff_of(old: Value, new: Value, may_have_secrets: bool) -> String {
        let (edit, names) = edit(old, new);
        let trust = if may_have_secrets {
            Trust::NewText
        } else {
            Trust::All
        };
        Values::of(&edit, &names, trust).diff()
    }

    #[test]
    fn a_value_is_kept_only_if_it_cannot_be_secret() {
        let (edit, names) = edit(
            json!({"DB_PASSWORD": "q7Lm2-example-Vx9", "a": "one:kettle/orchard", "b": "red"}),
            json!({"DB_PASSWORD": "z8Kp4-example-Wy1", "a": "two:kettle/orchard", "b": "blue", "c": "new"}),
        );
        for (trust, expected) in [
            (
                Trust::All,
                "* *, one:kettle/orchard two:kettle/orchard, red blue, - new",
            ),
            (Trust::NewText, "* *, * *, * blue, - new"),
            (Trust::NoText, "* *, * *, * *, - *"),
        ] {
            let (values, has_all_fields) = Values::of(&edit, &names, trust).kept();
            let shown = |kept: &Kept| match kept {
                Kept::Absent => "-".to_owned(),
                Kept::Value(value) => value.as_str().unwrap().to_owned(),
                Kept::Masked => "*".to_owned(),
            };
            let all = values
                .iter()
                .map(|it| format!("{} {}", shown(&it.old), shown(&it.new)));
            assert_eq!(
                (Vec::from_iter(all).join(", ").as_str(), has_all_fields),
                (expected, true)
            );
        }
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
    fn without_trust_a_diff_has_no_text() {
        let (edit, names) = edit(json!({"a": "other"}), json!({"a": "kettle/orchard"}));
        let diff = Values::of(&edit, &names, Trust::NoText).diff();
        assert_eq!(diff, ".data.a\n- (hidden)\n+ (hidden)\n");
    }

    #[test]
    fn no_line_of_a_private_key_is_shown() {
        let body = "ZXhhbXBsZS1leGFtcGxlLWV4YW1wbGUtZXhhbXBsZS1leGFtcGxlLWV4YW1wbGUt";
        let key =
            format!("-----BEGIN PRIVATE KEY-----\n{body}\n{body}\n-----END PRIVATE KEY-----\n");
        let diff = diff_of(json!({"tls": key, "a": "1"}), json!({"a": "2"}), false);
        assert_eq!(diff, ".data.a\n- 1\n+ 2\n.data.tls\n- (hidden)\n");

        // The same in base64, of which the check finds only the first line.
        let wrapped = format!(
            "LS0tLS1CRUdJTiBQUklWQVRFIEtFWS0tLS0tCk1JSUV2UUlCQURBTkJna3Foa2lHOXcwQkFRRUZB\n{body}\n"
        );
        let diff = diff_of(json!({"tls": wrapped}), json!({"tls": "gone"}), false);
        assert_eq!(diff, ".data.tls\n- (hidden)\n+ (hidden)\n");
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
            json!({"a": "one:kettle/orchard", "b": "red"}),
            json!({"a": "two:kettle/orchard", "b": "blue"}),
            true,
        );
        assert_eq!(diff, ".data.a\n+ two…\n.data.b\n+ blue\n");
    }
}
