//! Makes up the edit that a watch would show after `kubectl set image`. Pure.

use std::sync::Arc;

use model::capture::FolderKind;
use model::fields::classify_change;
use model::{Capture, Edit, LiveObject};
use serde_json::{Value, json};

/// By group and kind, in the order in which they are chosen.
pub(super) const WORKLOADS: [(&str, &str); 5] = [
    ("apps", "Deployment"),
    ("apps", "StatefulSet"),
    ("apps", "DaemonSet"),
    ("argoproj.io", "Rollout"),
    ("batch", "CronJob"),
];

pub(super) struct NewTag {
    pub(super) edit: Arc<Edit>,
    /// The tag that it replaces, or the image if that has none.
    pub(super) old: String,
}

impl NewTag {
    /// Changes the first container. Returns `None` if the target would not capture that.
    pub(super) fn of(live: LiveObject, capture: &Capture) -> Option<Self> {
        let pod = match live.served.kind.as_str() {
            "CronJob" => "/spec/jobTemplate/spec/template/spec",
            _ => "/spec/template/spec",
        };
        let mut value = Value::from(live.value.clone());
        let container = value.pointer_mut(&format!("{pod}/containers/0"))?;
        let (old, new) = next_image(container["image"].as_str()?);
        container["image"] = new.into();

        let item = format!("k:{}", json!({"name": container["name"]}));
        take_image(
            &mut value,
            &format!("{}/f:containers", pod.replace('/', "/f:")),
            &item,
        )?;
        let edited = LiveObject {
            value: value.as_object()?.clone(),
            served: Arc::clone(&live.served),
        };

        let [before, after] = [live, edited].map(|live| {
            let object = capture.sanitize(&live, FolderKind::Owned).ok()?;
            Some(object.with_ownership(&capture.ownership(&live)))
        });
        let (_, edit) = classify_change(Some(&before?), &after?)?;
        Some(Self {
            edit: edit.into(),
            old,
        })
    }
}

/// Returns the tag of an image, and the image with another one.
fn next_image(image: &str) -> (String, String) {
    let (tagged, digest) = image
        .split_once('@')
        .map_or((image, None), |(tagged, it)| (tagged, Some(it)));
    let digest = digest.map(|it| format!("@{}", with_next_digit(it)));

    match (
        tagged
            .rsplit_once(':')
            .filter(|(_, tag)| !tag.contains('/')),
        digest,
    ) {
        (Some((name, tag)), digest) => (
            tag.to_owned(),
            format!(
                "{name}:{}{}",
                with_next_digit(tag),
                digest.unwrap_or_default()
            ),
        ),
        (None, digest) => (
            image.to_owned(),
            format!("{tagged}{}", digest.unwrap_or_else(|| ":1".to_owned())),
        ),
    }
}

/// Keeps the form of a version, which a chart may compare.
fn with_next_digit(text: &str) -> String {
    match text.rfind(|letter: char| letter.is_ascii_digit()) {
        Some(at) => format!(
            "{}{}{}",
            &text[..at],
            (text.as_bytes()[at] - b'0' + 1) % 10,
            &text[at + 1..]
        ),
        None => format!("{text}-1"),
    }
}

/// Gives the image of a container to kubectl's field manager. A custom kind may have one manager for the whole list.
fn take_image(object: &mut Value, containers: &str, item: &str) -> Option<()> {
    let api_version = object["apiVersion"].clone();
    let managers = object
        .pointer_mut("/metadata/managedFields")?
        .as_array_mut()?;
    let (parent, list) = containers.rsplit_once('/')?;

    let mut owned = json!({item: {"f:image": {}}});
    let pods = managers
        .iter_mut()
        .filter_map(|it| it.get_mut("fieldsV1")?.pointer_mut(parent)?.as_object_mut());
    for pod in pods {
        if pod.get(list).is_some_and(|it| *it == json!({})) {
            owned = pod.remove(list)?;
        } else if let Some(container) = pod
            .get_mut(list)
            .and_then(|it| it.get_mut(item)?.as_object_mut())
        {
            container.remove("f:image");
        }
    }

    let fields = containers[1..]
        .rsplit('/')
        .fold(owned, |below, key| json!({key: below}));
    managers.push(json!({"manager": "kubectl-set", "operation": "Update", "time": "9999-01-01T00:00:00Z", "apiVersion": api_version, "fieldsV1": fields}));
    Some(())
}

#[test]
fn a_new_tag_has_the_form_of_the_old_one() {
    for (image, tag, next) in [
        ("web:1.2.9-alpine", "1.2.9-alpine", "web:1.2.0-alpine"),
        ("host:5000/web", "host:5000/web", "host:5000/web:1"),
        ("web:latest", "latest", "web:latest-1"),
        ("web:v1@sha256:ab3f", "v1", "web:v2@sha256:ab4f"),
        ("web@sha256:ab3f", "web@sha256:ab3f", "web@sha256:ab4f"),
    ] {
        assert_eq!(next_image(image), (tag.to_owned(), next.to_owned()));
    }
}
