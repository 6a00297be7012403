//! Keeps `undo` from pinning a value that Git has left. Pure.
//!
//! The operator removes an override when its field gets the value that Git has below it. If that value has changed since
//! the fix, the old one would become a new override.

use crds::views::GitOverride;
use model::fields::put;
use model::overrides::Override;
use serde_json::Value;

use super::change::Step;

/// The overrides of one object, and of its Helm release.
pub(super) struct Overrides(Vec<GitOverride>);

impl Overrides {
    pub(super) fn of(mut all: Vec<GitOverride>, live: &Value) -> Self {
        all.retain(|it| match is_release(it) {
            true => is_of_release(live, it),
            false => {
                let owner = &it.spec.object;
                live["kind"] == owner.kind && live["metadata"]["name"] == owner.name
            }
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
            let about = Vec::from_iter(self.0.iter().filter(|it| may_be_about(it, step)));
            let Some(found) = about.iter().find(|it| hides_later_commit(it)) else {
                let remaining = about.iter().find(|it| outlasts(it, step));
                notes.extend(remaining.map(|it| {
                    format!(
                        "The old value of {field} stays as an override in {}, because Git has another one below it.",
                        it.status.file
                    )
                }));
                continue;
            };
            let value = value_in_git(found, step).ok_or_else(|| why_it_stops(found, &field))?;
            notes.push(format!(
                "Git has changed {field} since the fix. Without the override, it gets that value instead of the old one."
            ));
            put(object, &step.field, value.clone());
            step.to = Some(value);
        }
        Ok(notes)
    }
}

fn why_it_stops(found: &GitOverride, field: &str) -> String {
    let remedy = &found.status.remedy;
    match is_release(found) {
        true => format!(
            "Git has changed the Helm value {} below a fix; if that sets {field}, its old value would become a new \
             override; to follow Git, {remedy}; otherwise use kubectl edit",
            found.spec.field
        ),
        false => format!(
            "Git has changed {field} since the fix, so its old value would become a new override; to follow Git, {remedy}"
        ),
    }
}

fn is_release(found: &GitOverride) -> bool {
    found.spec.object.kind == Override::RELEASE
}

fn is_of_release(live: &Value, found: &GitOverride) -> bool {
    let mark = |map: &str, key: &str| live["metadata"][map][key].as_str();
    let Some(application) = &found.spec.application else {
        return mark("annotations", "meta.helm.sh/release-name") == Some(&found.spec.object.name);
    };
    let tracked = mark("annotations", "argocd.argoproj.io/tracking-id")
        .and_then(|it| it.split(':').next())
        .or(mark("labels", "argocd.argoproj.io/instance"))
        .or(mark("labels", "app.kubernetes.io/instance"));
    tracked == Some(application)
}

fn hides_later_commit(found: &GitOverride) -> bool {
    ["Stale", "Superseded"].contains(&found.status.state.as_str())
}

/// Whether the override of an image stays after a step. The old image was a fix too, or an edit of another workload has
/// changed Git's.
fn outlasts(found: &GitOverride, step: &Step) -> bool {
    step.field.key() == Some("image")
        && !is_release(found)
        && value_in_git(found, step).is_some_and(|it| step.to != Some(it))
}

/// Only a render would show which field a Helm value sets. One whose values are shown is known by its key and its own
/// value, and any other may set any other field.
fn may_be_about(found: &GitOverride, step: &Step) -> bool {
    let field = names(&step.field.to_string());
    match (is_release(found), &found.status.hidden) {
        (true, Some(_)) => before_the_fix(found, step).is_some(),
        (true, None) => !has_shown_values(&field),
        (false, _) => {
            let own = names(&found.spec.field);
            own.iter().zip(&field).all(|(one, other)| one == other)
        }
    }
}

/// If a step takes away the value of a release's override, returns the text before it: that of an image, or none.
fn before_the_fix(found: &GitOverride, step: &Step) -> Option<String> {
    let fix = serde_json::from_str(&found.status.hidden.as_ref()?.own).ok()?;
    let live = text(step.from.as_ref()?);
    let start = live.strip_suffix(&text(&fix))?;

    let key = step.field.key()?;
    let own_key = names(&found.spec.field).pop()?;
    let has_same_key = own_key.starts_with(key.trim_end_matches('s'));
    let is_tag = key == "image" && (start.ends_with(':') || start.ends_with(":v"));
    (is_tag || (start.is_empty() && has_same_key)).then(|| start.to_owned())
}

fn text(value: &Value) -> String {
    value
        .as_str()
        .map_or_else(|| value.to_string(), str::to_owned)
}

fn has_shown_values(field: &[String]) -> bool {
    matches!(
        Vec::from_iter(field.iter().map(String::as_str))[..],
        [.., "image" | "replicas"] | [.., "limits" | "requests", _]
    )
}

/// Returns the keys and the names of items in a path, however it is spelled.
fn names(field: &str) -> Vec<String> {
    let parts = field.split(['.', '[', ']']).filter(|it| !it.is_empty());
    let names = parts.map(|it| it.split_once("=\"").map_or(it, |(_, name)| name));
    names.map(|it| it.replace('"', "")).collect()
}

/// A Helm value certainly sets a step's field only if it has both of the step's values.
fn value_in_git(found: &GitOverride, step: &Step) -> Option<Value> {
    let hidden = found.status.hidden.as_ref()?;
    let current: Value = serde_json::from_str(&hidden.current).ok()?;
    if !is_release(found) {
        return (names(&found.spec.field) == names(&step.field.to_string())).then_some(current);
    }

    let start = before_the_fix(found, step)?;
    let has_old_value = text(step.to.as_ref()?) == format!("{start}{}", hidden.recorded);
    has_old_value.then(|| match start.is_empty() {
        true => current,
        false => format!("{start}{}", text(&current)).into(),
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const IMAGE: &str = r#".containers[name="app"].image"#;
    const COMMAND: &str = r#".containers[name="app"].command"#;

    fn hiding(recorded: &str, current: &str, own: &str) -> Value {
        json!({"recorded": recorded, "current": json!(current).to_string(), "own": json!(own).to_string()})
    }

    /// `owner` is KIND/NAME, and then the Application of a release.
    fn found(owner: &str, field: &str, state: &str, hidden: &Value) -> GitOverride {
        let owner = Vec::from_iter(owner.split('/'));
        let spec = json!({"gitTarget": "prod", "object": {"kind": owner[0], "name": owner[1]}, "application": owner.get(2), "field": field});
        let status = json!({"state": state, "blocking": true, "file": "a.yaml", "line": 1, "hidden": hidden, "message": "", "remedy": "remove a.yaml"});
        serde_json::from_value(json!({"metadata": {"name": "one"}, "spec": spec, "status": status}))
            .unwrap()
    }

    /// Undoes a fix from `web:1.4` to `web:2.0`. Returns the value of its field, and the notes.
    fn undone(found: GitOverride, field: &str) -> Result<(Value, String), String> {
        let marks = json!({"meta.helm.sh/release-name": "shop", "argocd.argoproj.io/tracking-id": "store:/Pod:shop/web"});
        let mut object = json!({"kind": "Pod", "metadata": {"name": "web", "annotations": marks}, "containers": [{"name": "app"}]});
        let mut steps = [Step {
            field: field.parse().unwrap(),
            from: Some("web:2.0".into()),
            to: Some("web:1.4".into()),
        }];
        put(&mut object, &steps[0].field, "web:1.4".into());
        let notes = Overrides::of(vec![found], &object).follow_git(&mut object, &mut steps)?;
        Ok((steps[0].field.get(&object).unwrap().clone(), notes.concat()))
    }

    #[test]
    #[rustfmt::skip]
    fn undo_follows_a_base_that_has_moved_on_below_its_own_fix() {
        let (image, tag) = (hiding("web:1.4", "web:1.6", "web:2.0"), hiding("1.4", "1.6", "2.0"));
        for (owner, field, hidden, expected) in [
            ("Pod/web", "containers[app].image", &image, "web:1.6"),
            ("Pod/web", "containers[proxy].image", &image, "web:1.4"),
            ("Job/web", "containers[app].image", &image, "web:1.4"),
            ("release/shop", "image.tag", &tag, "web:1.6"),
            ("release/any/store", "image.tag", &tag, "web:1.6"),
            ("release/cache", "image.tag", &tag, "web:1.4"),
            ("release/shop/blog", "image.tag", &tag, "web:1.4"),
            ("release/shop", "worker.tag", &hiding("1.4", "1.6", "1.5"), "web:1.4"),
            ("release/shop", "logLevel", &Value::Null, "web:1.4"),
        ] {
            let (value, _) = undone(found(owner, field, "Stale", hidden), IMAGE).unwrap();
            assert_eq!(value, expected, "{owner} {field}");
        }
    }

    #[test]
    fn undo_stops_if_the_value_in_git_is_not_shown() {
        for (owner, field) in [
            ("Pod/web", "containers[app].command"),
            ("release/shop", "command"),
        ] {
            let stopped = undone(found(owner, field, "Stale", &Value::Null), COMMAND);
            assert!(stopped.unwrap_err().contains("remove a.yaml"), "{owner}");
        }
    }

    #[test]
    fn undo_of_a_second_fix_stops_at_a_stale_helm_value() {
        let stale = found(
            "release/shop",
            "image.tag",
            "Stale",
            &hiding("1.3", "1.6", "2.0"),
        );
        assert!(undone(stale, IMAGE).unwrap_err().contains("remove a.yaml"));
    }

    #[test]
    fn undo_says_that_an_override_stays() {
        for (below, stays) in [("web:1.4", false), ("web:1.3", true)] {
            let hidden = hiding(below, below, "web:2.0");
            let needed = found("Pod/web", "containers[app].image", "Needed", &hidden);
            let (value, notes) = undone(needed, IMAGE).unwrap();
            assert_eq!((value, notes.contains("stays")), (json!("web:1.4"), stays));
        }
    }
}
