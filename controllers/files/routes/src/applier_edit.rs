//! Reads an edit of an Application or an OCIRepository as the versions, images and values that it sets.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use crate::path::{Change, Step, below, changes, get, set};
use crate::route::normalize;
use crate::{Declaration, Files, Helm, Route, Siblings, Site, Stop};

/// What an edit changes. Not `Debug`, because a value may be a password.
#[derive(Default)]
pub struct ApplierEdit {
    /// A version, an image, or a value that the object had.
    settings: Vec<Change>,
    pub new_parameters: Vec<NewParameter>,
    /// Whether it changes anything else, such as a source, a destination or a new value.
    pub has_more: bool,
}

/// An item that an Application's `helm.parameters` has gained.
pub struct NewParameter {
    pub name: String,
    pub value: String,
    pub is_string: bool,
}

/// An empty text is the place for a value that stays out of Git.
fn is_set(value: Option<&Value>) -> bool {
    value.is_some_and(|it| {
        it.as_str().is_some_and(|it| !it.is_empty()) || it.is_number() || it.is_boolean()
    })
}

/// Returns the sources of an Application, or the spec of an OCIRepository.
fn sources(object: &Value) -> impl Iterator<Item = &Value> {
    let spec = &object["spec"];
    [spec, &spec["source"]]
        .into_iter()
        .chain(spec["sources"].as_array().into_iter().flatten())
}

/// Returns the comments in the texts of `helm.values`, which may be anything.
fn comments(application: &Value) -> BTreeSet<&str> {
    let texts = sources(application).filter_map(|it| it["helm"]["values"].as_str());
    texts
        .flat_map(str::lines)
        .filter_map(|it| Some(it.split_once('#')?.1))
        .collect()
}

impl ApplierEdit {
    /// Whether an object has another chart or repository than its document. Its versions and values then belong to that.
    pub fn has_other_source(document: &Value, live: &Value) -> bool {
        let differs = |(written, live): (&Value, &Value)| {
            let is_other = |key: &&str| {
                written[key]
                    .as_str()
                    .is_some_and(|it| !it.contains("${") && !it.is_empty() && live[key] != it)
            };
            ["repoURL", "chart", "path", "url"].iter().any(is_other)
        };
        sources(document).zip(sources(live)).any(differs)
    }

    pub fn between(before: &Value, after: &Value) -> Self {
        let has_new_comment = !comments(after).is_subset(&comments(before));
        let [mut before, mut after] = [before, after].map(Value::clone);
        normalize(&mut before);
        normalize(&mut after);

        let mut edit = Self {
            has_more: has_new_comment,
            ..Self::default()
        };
        for change in changes(&before, &after) {
            edit.add(&after, change);
        }
        edit
    }

    pub fn has_settings(&self) -> bool {
        !self.settings.is_empty()
    }

    /// Whether it only replaces what the object had, or sets an image. No new text can be a secret or widen a right.
    pub fn only_replaces(&self) -> bool {
        !self.has_more && self.new_parameters.is_empty()
    }

    fn add(&mut self, object: &Value, change: Change) {
        // A first `helm` or `kustomize` stands for its content.
        if let (None, Some(Value::Object(fields))) = (&change.old, &change.new)
            && matches!(change.keys().last(), Some("helm" | "kustomize"))
        {
            for (key, new) in fields {
                let path = below(&change.path, Step::Key(key.clone()));
                self.add(
                    object,
                    Change {
                        path,
                        old: None,
                        new: Some(new.clone()),
                    },
                );
            }
            return;
        }

        let replaces = is_set(change.old.as_ref()) && is_set(change.new.as_ref());
        let keys = Vec::from_iter(change.keys());
        let is_setting = match (object["kind"].as_str(), &keys[..]) {
            (Some("OCIRepository"), ["spec", "ref", "tag" | "semver" | "digest"]) => true,
            (Some("Application"), ["spec", "source" | "sources", rest @ ..]) => match rest {
                ["targetRevision"] => replaces && has_packaged_chart(object, &change.path),
                ["kustomize", "images"] => change.new.is_some(),
                ["helm", "valuesObject", ..] | ["helm", "parameters", "value"] => replaces,
                ["helm", "parameters"] => return self.add_parameters(&change),
                _ => false,
            },
            _ => false,
        };

        match is_setting {
            true => self.settings.push(change),
            false => self.has_more = true,
        }
    }

    /// Argo CD's UI sends the whole list, in its own order.
    fn add_parameters(&mut self, change: &Change) {
        let [old, new] = [&change.old, &change.new].map(|it| {
            it.as_ref()
                .and_then(Value::as_array)
                .map_or(&[][..], Vec::as_slice)
        });
        let named =
            |list: &[Value], item: &Value| list.iter().position(|it| it["name"] == item["name"]);
        self.has_more |= old.iter().any(|it| named(new, it).is_none());

        for item in new {
            let text = |key: &str| item[key].as_str().unwrap_or_default().to_owned();
            match named(old, item) {
                Some(at) if old[at]["value"] == item["value"] => {}
                Some(at) if !is_set(old[at].get("value")) => self.has_more = true,
                Some(at) => self.settings.push(Change {
                    path: [
                        &change.path[..],
                        &[Step::Item(at), Step::Key("value".to_owned())],
                    ]
                    .concat(),
                    old: Some(old[at]["value"].clone()),
                    new: Some(json!(text("value"))),
                }),
                None => self.new_parameters.push(NewParameter {
                    name: text("name"),
                    value: text("value"),
                    is_string: item["forceString"] == true,
                }),
            }
        }
    }

    /// Whether Git has neither the old nor the new value of a setting, because a commit has changed that meanwhile.
    pub fn conflicts_with(&self, declared: &Declaration) -> bool {
        self.settings.iter().any(|it| {
            let old = Change {
                new: it.old.clone(),
                ..it.clone()
            };
            !it.is_made_in(&declared.document) && !old.is_made_in(&declared.document)
        })
    }

    /// Returns the files with which a set gives its Application the new settings.
    ///
    /// # Errors
    /// Fails with the reason if there are none that may be written.
    pub fn write_settings(
        &self,
        (route, declared): (&Route, &Declaration),
        site: Site<'_>,
        helm: Helm<'_, '_>,
    ) -> Result<Files, Stop> {
        let mut wanted = declared.document.clone();
        for change in &self.settings {
            let done = set(&mut wanted, &change.path, change.new.as_ref());
            done.ok_or_else(|| Stop::refused("Git gives its Application other sources"))?;
        }
        route.write_document(site, helm, declared, (wanted, Siblings::Stay))
    }
}

/// Another revision of a Git source would deploy other files.
fn has_packaged_chart(application: &Value, revision: &[Step]) -> bool {
    get(application, &revision[..revision.len() - 1]).is_some_and(|source| {
        source["chart"].is_string()
            || source["repoURL"]
                .as_str()
                .is_some_and(|it| it.starts_with("oci://"))
    })
}

#[test]
fn only_versions_images_and_existing_values_are_replacements() {
    let application = |source: &Value| json!({"kind": "Application", "spec": {"source": source}});
    let chart = json!({"chart": "web", "targetRevision": "1.0.0", "helm": {"valuesObject": {"tag": "v1", "key": ""}, "parameters": [{"name": "a", "value": "1"}]}});
    let folder =
        json!({"path": "web", "targetRevision": "main", "kustomize": {"images": ["web:1"]}});

    let text = json!({"chart": "web", "helm": {"values": "tag: v1 # pinned\n"}});

    for (source, pointer, value, is_replacement) in [
        (&text, "/helm/values", json!("tag: v2 # pinned\n"), true),
        (&text, "/helm/values", json!("tag: v2 # private\n"), false),
        (&chart, "/targetRevision", json!("1.1.0"), true),
        (&chart, "/helm/valuesObject/tag", json!("v2"), true),
        (&chart, "/helm/parameters/0/value", json!("2"), true),
        (&folder, "/kustomize/images/0", json!("web:2"), true),
        (&folder, "/targetRevision", json!("mine"), false),
        (&folder, "/path", json!("other"), false),
        (&chart, "/chart", json!("other"), false),
        (&chart, "/helm/valuesObject/key", json!("private"), false),
        (
            &chart,
            "/helm/valuesObject",
            json!({"tag": "v1", "key": "", "token": "new"}),
            false,
        ),
        (
            &chart,
            "/helm/valuesObject/tag",
            json!({"token": "new"}),
            false,
        ),
        (
            &chart,
            "/helm/parameters",
            json!([{"name": "token", "value": "new"}, {"name": "a", "value": "1"}]),
            false,
        ),
        (&chart, "/helm/parameters", json!([]), false),
    ] {
        let mut edited = source.clone();
        *edited.pointer_mut(pointer).unwrap() = value;
        let edit = ApplierEdit::between(&application(source), &application(&edited));
        assert_eq!(edit.only_replaces(), is_replacement, "{edited}");

        let has_other_source =
            ApplierEdit::has_other_source(&application(source), &application(&edited));
        assert_eq!(
            has_other_source,
            ["/chart", "/path"].contains(&pointer),
            "{edited}"
        );
    }
}
