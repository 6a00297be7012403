//! Decides which values of an edit may be shown and stored.

use std::collections::HashSet;

use manifests::text_check::{TextCheck, all_text, passwords};
use model::fields::MIN_SECRET_LENGTH;
use model::{Edit, FieldPath};
use serde_json::{Value, json};
use status_store::ledger::{Digests, FieldEdit, Held, Kept, Mask, Tracking};

const MAX_DIFF_BYTES: usize = 8 << 10;
/// How many fields a diff shows.
const MAX_DIFF_FIELDS: usize = 10;
/// The limit for the values of one edit.
const MAX_VALUE_BYTES: usize = 32 << 10;
const HIDDEN: &str = "(hidden)";
const ELLIPSIS: char = '…';

/// Which texts of a field are known to have no secret that an applier has filled in. A credential is never kept.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Trust {
    All,
    /// A later edit in its commit window has replaced the new one.
    OnlyOld,
    /// An earlier edit in its commit window has set the old one.
    OnlyNew,
    /// The new one, apart from what it repeats of the old object.
    NewText,
    NoText(Mask),
}

/// Gives the fields of an edit the digests of their values, and nothing that a view could show.
pub(super) fn conceal(
    edit: &Edit,
    paths: &[FieldPath],
    fields: &mut [FieldEdit],
    digests: Digests<'_>,
) {
    let after = edit.value_with_withheld();
    let masked = |value: &Value| Held::masked(value, Mask::MayBeSecret, digests);
    for (field, path) in fields.iter_mut().zip(paths) {
        field.old = old_value(edit, path, masked);
        field.new = path.get(&after).map_or(Held::of(Kept::Absent), masked);
    }
}

fn old_value(edit: &Edit, path: &FieldPath, hold: impl FnOnce(&Value) -> Held) -> Held {
    match edit.old_value(path) {
        Some(old) => hold(old),
        None if edit.adds(path) => Held::of(Kept::Absent),
        None => Held::UNKNOWN,
    }
}

/// The states around an edit.
pub(super) struct Values<'e> {
    edit: &'e Edit,
    /// One for each of its first fields.
    trusts: Vec<Trust>,
    after: Value,
    check: TextCheck,
    credentials: Vec<String>,
    /// The text of the old object, unless all of it is trusted.
    old_text: String,
}

impl<'e> Values<'e> {
    pub(super) fn of(edit: &'e Edit, trusts: Vec<Trust>) -> Self {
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
            old_text: match trusts.iter().all(|trust| *trust == Trust::All) {
                true => String::new(),
                false => all_text(&before),
            },
            edit,
            trusts,
            after,
            check,
            credentials,
        }
    }

    fn paths(&self) -> impl Iterator<Item = (&'e FieldPath, Trust)> {
        let paths = self.edit.changed_fields().unwrap_or_default().iter();
        paths.zip(self.trusts.iter().copied())
    }

    fn old_runs(&self) -> HashSet<&[u8]> {
        HashSet::from_iter(self.old_text.as_bytes().windows(MIN_SECRET_LENGTH))
    }

    fn has_credential(&self, text: &str) -> bool {
        self.check.is_secret_in(text) || self.credentials.iter().any(|it| text.contains(it))
    }

    /// Gives the edit's fields their values. Returns whether a view may list them all, if only as masked.
    pub(super) fn keep(&self, fields: &mut [FieldEdit], digests: Digests<'_>) -> bool {
        let (old_runs, mut room) = (self.old_runs(), MAX_VALUE_BYTES);
        let mut hold = |path: &FieldPath, trust: Trust, value: &Value, is_old: bool| {
            let text = all_text(value);
            let repeats_old = || {
                let mut runs = text.as_bytes().windows(MIN_SECRET_LENGTH);
                runs.any(|run| old_runs.contains(run))
            };
            let mask = match trust {
                _ if self.has_credential(&text) => Some(Mask::Credential),
                Trust::NoText(why) if !is_public(path, value) => Some(why),
                Trust::OnlyOld if !is_old && !is_public(path, value) => Some(Mask::Intermediate),
                Trust::OnlyNew if is_old && !is_public(path, value) => Some(Mask::Intermediate),
                Trust::NewText if !is_public(path, value) && (is_old || repeats_old()) => {
                    Some(Mask::MayBeSecret)
                }
                _ => (text.len() > room).then_some(Mask::TooLarge),
            };
            if let Some(why) = mask {
                return Held::masked(value, why, digests);
            }
            room -= text.len();
            Held::of(Kept::Value(value.clone()))
        };

        let mut has_all = true;
        for (field, (path, trust)) in fields.iter_mut().zip(self.paths()) {
            if field.tracking == Tracking::Ignored {
                continue;
            }
            if self.has_credential(field.name.as_str()) {
                field.mask_name(|name| self.check.mask(name), digests);
            }
            field.has_values =
                field.name.path().is_some() && !self.has_credential(field.name.as_str());
            has_all &= field.has_values;
            if !field.has_values {
                conceal(
                    self.edit,
                    std::slice::from_ref(path),
                    std::slice::from_mut(field),
                    digests,
                );
                continue;
            }
            field.place = self.edit.place_of(path);
            field.old = old_value(self.edit, path, |old| hold(path, trust, old, true));
            let new = path.get(&self.after);
            field.new = new.map_or(Held::of(Kept::Absent), |new| hold(path, trust, new, false));
        }
        has_all
    }

    /// Returns the changed lines below the name of each field. Old lines that are not trusted are left out, and what
    /// the new ones repeat of them is hidden. If no text is trusted, all lines are.
    pub(super) fn diff(&self, fields: &[FieldEdit]) -> String {
        let (old_runs, mut text) = (self.old_runs(), String::new());
        for ((path, trust), field) in self.paths().zip(fields).take(MAX_DIFF_FIELDS) {
            let values = [self.edit.old_value(path), path.get(&self.after)];
            let hides_old =
                trust != Trust::All && !values.iter().flatten().all(|it| is_public(path, it));
            let name = match self.has_credential(field.name.as_str()) {
                true => HIDDEN,
                false => field.name.as_str(),
            };
            text += &format!("{name}\n");

            // The check finds where a credential begins, but not how many lines it has.
            let mut present = values.iter().flatten();
            let has_credential = present.any(|it| self.has_credential(&all_text(it)));
            if has_credential || (hides_old && trust != Trust::NewText) {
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

    fn edit(old: Value, new: Value) -> (Edit, Vec<FieldEdit>) {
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
        let paths = edit.changed_fields().unwrap().iter();
        let fields = paths.map(|path| FieldEdit::new(path.into())).collect();
        (edit, fields)
    }

    const NO_TEXT: Trust = Trust::NoText(Mask::NotChecked);

    fn diff_of(old: Value, new: Value, may_have_secrets: bool) -> String {
        let (edit, fields) = edit(old, new);
        let trust = if may_have_secrets {
            Trust::NewText
        } else {
            Trust::All
        };
        Values::of(&edit, vec![trust; fields.len()]).diff(&fields)
    }

    #[test]
    fn a_value_is_kept_only_if_it_cannot_be_secret() {
        let (edit, mut fields) = edit(
            json!({"DB_PASSWORD": "q7Lm2-example-Vx9", "a": "one:kettle/orchard", "b": "red"}),
            json!({"DB_PASSWORD": "z8Kp4-example-Wy1", "a": "two:kettle/orchard", "b": "blue", "c": "new"}),
        );
        for (trust, expected) in [
            (
                Trust::All,
                "* *, one:kettle/orchard two:kettle/orchard, red blue, - new",
            ),
            (Trust::OnlyOld, "* *, one:kettle/orchard *, red *, - *"),
            (Trust::OnlyNew, "* *, * two:kettle/orchard, * blue, - new"),
            (Trust::NewText, "* *, * *, * blue, - new"),
            (NO_TEXT, "* *, * *, * *, - *"),
        ] {
            let ledger = status_store::ledger::Ledger::default();
            let values = Values::of(&edit, vec![trust; fields.len()]);
            let has_all_fields = values.keep(&mut fields, ledger.digests(edit.id()));
            let shown = |held: &Held| match &held.shown {
                Kept::Absent => "-".to_owned(),
                Kept::Value(value) => value.as_str().unwrap().to_owned(),
                Kept::Masked(_) => "*".to_owned(),
            };
            let all = fields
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
        let (edit, fields) = edit(json!({"a": "other"}), json!({"a": "kettle/orchard"}));
        for trust in [NO_TEXT, Trust::OnlyOld, Trust::OnlyNew] {
            let diff = Values::of(&edit, vec![trust]).diff(&fields);
            assert_eq!(diff, ".data.a\n- (hidden)\n+ (hidden)\n");
        }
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
