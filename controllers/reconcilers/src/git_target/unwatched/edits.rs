//! Finds an edit in the field managers of an object. Pure.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use model::capture::Origin;
use model::{Author, Capture, ResourceId};
use serde_json::Value;

/// The annotations that are no edit: those with which people ask Flux or Argo CD for a run, and those of kubectl.
const TRIGGERS: [&str; 4] = [
    "f:reconcile.fluxcd.io/",
    "f:argocd.argoproj.io/refresh",
    "f:argocd.argoproj.io/application-set-refresh",
    "f:kubectl.kubernetes.io/",
];
const MAX_FIELDS: usize = 10;

/// The edits that one watch has found, as long as their editors own a field.
pub(super) struct Edits {
    /// What is older was there before the watch.
    since: Timestamp,
    found: BTreeMap<ResourceId, Written>,
}

/// What editors have written.
#[derive(Default, PartialEq)]
struct Written {
    fields: BTreeSet<String>,
    /// When their managers last wrote. A new time shows a second edit of the same field. A manager has one time for all
    /// of its fields, so it is left out if the manager also owns a trigger: a request for a run would look like an
    /// edit.
    times: BTreeSet<Timestamp>,
}

impl Edits {
    pub(super) fn since(since: Timestamp) -> Self {
        Self {
            since,
            found: BTreeMap::new(),
        }
    }

    pub(super) fn forget(&mut self, id: &ResourceId) {
        self.found.remove(id);
    }

    /// Takes a new state of an object. Returns the names of the fields if it has a new edit.
    pub(super) fn take(
        &mut self,
        id: &ResourceId,
        managed_fields: &Value,
        capture: &Capture,
    ) -> Option<Vec<String>> {
        let mut written = Written::default();
        for entry in managed_fields.as_array().into_iter().flatten() {
            // `Author::Operator` stands for "no author known", so the field manager decides.
            let is_editor =
                capture.writer(&Author::Operator, entry["manager"].as_str()) == Origin::Editor;
            let time = entry["time"]
                .as_str()
                .and_then(|time| time.parse::<Timestamp>().ok());
            if let Some(time) = time.filter(|time| is_editor && *time >= self.since) {
                let (fields, has_trigger) = fields(&entry["fieldsV1"]);
                written
                    .times
                    .extend((!has_trigger && !fields.is_empty()).then_some(time));
                written.fields.extend(fields);
            }
        }

        let before = self.found.remove(id).unwrap_or_default();
        let is_new =
            !written.fields.is_subset(&before.fields) || !written.times.is_subset(&before.times);
        let names = Vec::from_iter(written.fields.iter().take(MAX_FIELDS).cloned());
        if !names.is_empty() {
            self.found.insert(id.clone(), written);
        }
        is_new.then_some(names)
    }
}

/// Returns the outermost names, which come from a schema and so hold no secret, and whether there is a trigger besides.
fn fields(managed: &Value) -> (Vec<String>, bool) {
    let keys = |value: &Value| {
        Vec::from_iter(
            value
                .as_object()
                .into_iter()
                .flatten()
                .filter(|(key, _)| key.starts_with("f:"))
                .map(|(key, _)| key.clone()),
        )
    };
    let (triggers, annotations): (Vec<_>, Vec<_>) = keys(&managed["f:metadata"]["f:annotations"])
        .into_iter()
        .partition(|key| TRIGGERS.iter().any(|trigger| key.starts_with(trigger)));

    let mut names = Vec::new();
    for key in keys(managed) {
        match key.as_str() {
            // `operation` is how people ask an Argo CD Application for a sync.
            "f:status" | "f:operation" => {}
            "f:metadata" => {
                names.extend((!annotations.is_empty()).then(|| ".metadata.annotations".to_owned()));
                names.extend(
                    (!keys(&managed[&key]["f:labels"]).is_empty())
                        .then(|| ".metadata.labels".to_owned()),
                );
            }
            "f:spec" => names.extend(
                keys(&managed[&key])
                    .iter()
                    .map(|inner| format!(".spec.{}", &inner[2..])),
            ),
            _ => names.push(format!(".{}", &key[2..])),
        }
    }
    // kubectl's annotations are no trigger: `last-applied-configuration` changes with each real edit by `kubectl
    // apply`.
    let has_trigger = triggers.iter().any(|key| !key.starts_with("f:kubectl"))
        || !managed["f:operation"].is_null();
    (names, has_trigger)
}

#[cfg(test)]
mod tests {
    use model::{ObjectName, TypeId};
    use serde_json::json;

    use super::*;

    #[test]
    fn each_edit_is_found_once_and_a_request_for_a_run_is_none() {
        let id = ResourceId {
            type_id: TypeId::new("", "secrets"),
            namespace: None,
            name: ObjectName::new("web").unwrap(),
        };
        let capture = Capture {
            edits_only: true,
            ..Capture::default()
        };
        let mut edits = Edits::since("2027-01-01T00:00:10Z".parse().unwrap());
        let data = json!({"f:data": {"f:token": {}}});
        let trigger = json!({"f:metadata": {"f:annotations": {".": {}, "f:reconcile.fluxcd.io/requestedAt": {}}}});

        for (manager, second, fields, found) in [
            ("kubectl-edit", 5, &data, None),
            ("kustomize-controller", 11, &data, None),
            ("kubectl-annotate", 12, &trigger, None),
            ("kubectl-edit", 13, &data, Some(".data")),
            ("kubectl-edit", 13, &data, None),
            ("kubectl-edit", 14, &data, Some(".data")),
        ] {
            let entries = json!([{"manager": manager, "time": format!("2027-01-01T00:00:{second:02}Z"), "fieldsV1": fields}]);
            let names = edits
                .take(&id, &entries, &capture)
                .map(|names| names.join(" "));
            assert_eq!(names.as_deref(), found, "{manager} at {second}");
        }
    }
}
