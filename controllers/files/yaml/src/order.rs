//! The order in which new keys are written.

use std::cmp::Ordering;

use serde_json::{Map, Value};

/// The fields of a kustomization in their usual order.
const KUSTOMIZATION: [&str; 20] = [
    "apiVersion",
    "kind",
    "metadata",
    "namespace",
    "namePrefix",
    "nameSuffix",
    "commonLabels",
    "labels",
    "commonAnnotations",
    "bases",
    "resources",
    "components",
    "generatorOptions",
    "configMapGenerator",
    "secretGenerator",
    "patchesStrategicMerge",
    "patchesJson6902",
    "patches",
    "images",
    "replicas",
];

/// Which keys of a mapping come first. The others follow, sorted by byte.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum KeyOrder {
    /// The top of an object.
    Root,
    /// The top of a kustomization.
    Kustomization,
    /// The metadata of an object.
    Metadata,
    /// A list item or a reference.
    Named,
    /// Any other mapping.
    Sorted,
}

impl KeyOrder {
    /// Returns the order at the top of a document.
    pub(crate) fn of_root(map: &Map<String, Value>) -> Self {
        let is_kustomization = match map.get("kind") {
            Some(kind) => {
                (kind == "Kustomization" || kind == "Component") && !map.contains_key("spec")
            }
            None => [
                "bases",
                "resources",
                "components",
                "configMapGenerator",
                "patches",
                "images",
            ]
            .iter()
            .any(|key| map.contains_key(*key)),
        };
        if is_kustomization {
            Self::Kustomization
        } else {
            Self::Root
        }
    }

    pub(crate) fn sorted(self, map: &Map<String, Value>) -> Vec<&String> {
        // People write the kind before the name, as sorting does.
        let order = match self {
            Self::Named if map.contains_key("kind") => Self::Sorted,
            order => order,
        };
        let mut keys: Vec<&String> = map.keys().collect();
        keys.sort_by(|a, b| order.compare(a, b));
        keys
    }

    pub(crate) fn compare(self, a: &str, b: &str) -> Ordering {
        self.rank(a).cmp(&self.rank(b)).then_with(|| a.cmp(b))
    }

    /// Returns the order of the mapping below a key of this one.
    pub(crate) fn below(self, key: &str) -> Self {
        match self {
            Self::Root if key == "metadata" => Self::Metadata,
            _ if key.ends_with("Ref") => Self::Named,
            _ => Self::Sorted,
        }
    }

    fn rank(self, key: &str) -> usize {
        let first: &[&str] = match self {
            Self::Root => &["apiVersion", "kind", "metadata"],
            Self::Kustomization => &KUSTOMIZATION,
            Self::Metadata => &["name", "namespace", "labels", "annotations"],
            Self::Named => &["name", "image", "newName", "newTag"],
            Self::Sorted => &[],
        };
        let rank = first.iter().position(|known| *known == key);
        rank.unwrap_or(first.len())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use crate::{edit, values};

    #[test]
    fn a_new_field_of_a_kustomization_goes_to_its_usual_place() {
        let images = (
            "images",
            json!([{"digest": "d", "name": "a", "newTag": "t"}]),
        );
        let entry = "images:\n- name: a\n  newTag: t\n  digest: d\n";
        let resources = ("resources", json!(["a"]));
        for (before, (key, value), after) in [
            (
                "kind: Kustomization\nresources:\n- b\n",
                &images,
                format!("kind: Kustomization\nresources:\n- b\n{entry}"),
            ),
            (
                "resources:\n- b\nnamespace: x\n",
                &images,
                format!("resources:\n- b\nnamespace: x\n{entry}"),
            ),
            (
                "bases:\n- b\nvars: []\n",
                &images,
                format!("bases:\n- b\n{entry}vars: []\n"),
            ),
            (entry, &resources, format!("resources:\n- a\n{entry}")),
        ] {
            let mut wanted = values(before).unwrap().remove(0);
            wanted[key] = value.clone();
            assert_eq!(edit(before, &[(0, &wanted)]).unwrap(), after);
        }
    }

    #[test]
    fn a_new_replica_count_goes_above_the_template_and_its_comment() {
        let wanted = json!({"spec": {"replicas": 2, "selector": 1, "template": 1}});
        let rest = "  # Pods\n  template: 1\n  selector: 1\n";
        let edited = edit(&format!("spec:\n{rest}"), &[(0, &wanted)]);
        assert_eq!(edited.unwrap(), format!("spec:\n  replicas: 2\n{rest}"));
    }

    #[test]
    fn a_new_list_item_starts_with_its_name_or_kind() {
        let items =
            json!({"list": [{"args": "a", "image": "i", "name": "b"}, {"kind": "k", "name": "c"}]});
        assert_eq!(
            crate::canonical(items.as_object().unwrap()),
            "list:\n  - name: b\n    image: i\n    args: a\n  - kind: k\n    name: c\n"
        );
    }
}
