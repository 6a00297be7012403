//! Keeps `undo` from pinning a value that Git has left. Pure.
//!
//! The operator removes an override when its field gets the value that Git has below it. If that value has changed since
//! the fix, the old one would become a new override.

use crds::views::GitOverride;
use model::fields::put;
use model::overrides::Override;
use serde_json::Value;

use super::change::Step;

/// The overrides that hide a later commit, and may be those of one object.
pub(super) struct Outdated(Vec<GitOverride>);

impl Outdated {
    pub(super) fn of(mut all: Vec<GitOverride>, live: &Value) -> Self {
        let metadata = &live["metadata"];
        all.retain(|it| {
            let owner = &it.spec.object;
            let is_its_own = live["kind"] == owner.kind && metadata["name"] == owner.name;
            let release = metadata["annotations"].get("meta.helm.sh/release-name");
            // Argo CD names no release on its objects.
            let is_of_its_release = is_release(it) && release.is_none_or(|it| *it == owner.name);
            ["Stale", "Superseded"].contains(&it.status.state.as_str())
                && (is_its_own || is_of_its_release)
        });
        Self(all)
    }

    /// Has the steps lead to Git's values instead of the old ones. Returns what to say first, or why that is impossible.
    pub(super) fn follow_git(
        &self,
        object: &mut Value,
        steps: &mut [Step],
    ) -> Result<Vec<String>, String> {
        let mut notes = Vec::new();
        for step in steps {
            let field = step.field.to_string();
            let Some(found) = self.0.iter().find(|it| is_about(it, step)) else {
                continue;
            };
            let Some(value) = value_in_git(found, step) else {
                return Err(format!(
                    "Git has changed {field} since the fix, so its old value would become a new override; \
                     to follow Git, {}",
                    found.status.remedy
                ));
            };
            notes.push(format!(
                "Git has changed {field} since the fix. Without the override, it gets that value instead of the old one."
            ));
            put(object, &step.field, value.clone());
            step.to = Some(value);
        }
        Ok(notes)
    }
}

fn is_release(found: &GitOverride) -> bool {
    found.spec.object.kind == Override::RELEASE
}

fn is_about(found: &GitOverride, step: &Step) -> bool {
    if is_release(found) {
        return value_in_git(found, step).is_some();
    }
    let [one, other] = [&found.spec.field, &step.field.to_string()].map(|it| names(it));
    one.iter().zip(&other).all(|(one, other)| one == other)
}

/// Returns the keys and the names of items in a path, however it is spelled.
fn names(field: &str) -> Vec<String> {
    let parts = field.split(['.', '[', ']']).filter(|it| !it.is_empty());
    let names = parts.map(|it| it.split_once("=\"").map_or(it, |(_, name)| name));
    names.map(|it| it.replace('"', "")).collect()
}

/// A Helm value is known by its recorded text, which is all of the old value or its tag.
fn value_in_git(found: &GitOverride, step: &Step) -> Option<Value> {
    let hidden = found.status.hidden.as_ref()?;
    let current: Value = serde_json::from_str(&hidden.current).ok()?;
    let field = names(&step.field.to_string());
    if !is_release(found) {
        return (names(&found.spec.field) == field).then_some(current);
    }

    let text = |value: &Value| {
        value
            .as_str()
            .map_or_else(|| value.to_string(), str::to_owned)
    };
    let (old, key) = (text(step.to.as_ref()?), field.last()?);
    let has_same_key = names(&found.spec.field)
        .last()?
        .starts_with(key.trim_end_matches('s'));
    match old.strip_suffix(&hidden.recorded)? {
        "" if has_same_key => Some(current),
        image if image.ends_with(':') && key == "image" => {
            Some(format!("{image}{}", text(&current)).into())
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const IMAGE: &str = r#".containers[name="app"].image"#;

    /// Returns the image after the undo of a fix of `web:1.4`.
    fn undone(kind: &str, field: &str, state: &str, hidden: &Value) -> Result<Value, String> {
        let found = json!({
            "metadata": {"name": "one"},
            "spec": {"gitTarget": "prod", "object": {"kind": kind, "name": "web"}, "field": field},
            "status": {"state": state, "blocking": true, "file": "a.yaml", "line": 1, "hidden": hidden, "message": "", "remedy": "remove a.yaml"},
        });
        let mut object = json!({"kind": "Pod", "metadata": {"name": "web"}, "containers": [{"name": "app", "image": "web:1.4"}]});
        let step = Step {
            field: IMAGE.parse().unwrap(),
            from: Some("web:2.0".into()),
            to: Some("web:1.4".into()),
        };
        let outdated = Outdated::of(vec![serde_json::from_value(found).unwrap()], &object);
        outdated.follow_git(&mut object, &mut [step])?;
        Ok(object["containers"][0]["image"].take())
    }

    #[test]
    fn undo_follows_a_base_that_has_moved_on_or_stops() {
        let image = json!({"recorded": "web:1.4", "current": "\"web:1.6\""});
        let tag = json!({"recorded": "1.4", "current": "\"1.6\""});
        for (kind, field, state, hidden, expected) in [
            ("Pod", "containers[app].image", "Stale", &image, "web:1.6"),
            (
                "Pod",
                "containers[app].image",
                "Needed",
                &Value::Null,
                "web:1.4",
            ),
            ("Pod", "containers[proxy].image", "Stale", &image, "web:1.4"),
            ("Job", "containers[app].image", "Stale", &image, "web:1.4"),
            ("release", "image.tag", "Stale", &tag, "web:1.6"),
        ] {
            assert_eq!(
                undone(kind, field, state, hidden),
                Ok(expected.into()),
                "{kind} {field}"
            );
        }
        let stopped = undone("Pod", "containers[app].image", "Stale", &Value::Null);
        assert!(stopped.unwrap_err().ends_with("remove a.yaml"));
    }
}
