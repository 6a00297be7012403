//! The kinds of folder: the files that hold some objects, and the objects that some files render.

use std::collections::BTreeMap;

use manifests::plan::RenderedFolder;
use manifests::{Folder, Policy};
use model::{FilesInMemory, RepoPath};
use serde_json::{Value, json};

use crate::chart;
use crate::objects::{APP, Data, NAMESPACE, Objects, WEB, data, data_of, document, served};
use crate::target::{catalog, folder};

pub(crate) type Files = BTreeMap<String, String>;

const KUSTOMIZATION: &str = "a/kustomization.yaml";
const RELEASE: &str = "a/release.yaml";
const APPLIER: &str = "a/cluster/apps.yaml";

/// How the folder holds [`APP`] and [`WEB`]. Other objects are always plain documents.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub(crate) enum Layout {
    #[default]
    Plain,
    /// As patches of a base outside the folder.
    Overlay,
    /// As the values of a HelmRelease.
    Helm,
    /// As patches in the document of their Kustomization, which a parent applies.
    Settings,
}

impl Layout {
    /// Those that random runs draw from.
    pub(crate) const ALL: [Self; 3] = [Self::Plain, Self::Overlay, Self::Helm];

    pub(crate) fn files(self, objects: &Objects) -> Files {
        let is_plain = |name: &str| self == Self::Plain || ![APP, WEB].contains(&name);
        let plain = objects.iter().filter(|(name, _)| is_plain(name));
        let mut files = BTreeMap::from_iter(plain.map(|(name, data)| {
            let resource = &served(name).type_id.resource;
            (
                format!("a/{NAMESPACE}/{resource}/{name}.yaml"),
                document(name, data),
            )
        }));

        match self {
            Self::Plain => {}
            Self::Overlay => add_overlay(&mut files, objects),
            Self::Helm => files.extend([(RELEASE.to_owned(), chart::release(objects))]),
            Self::Settings => add_applier(&mut files, objects),
        }
        let text = |document: Value| yaml::canonical(document.as_object().unwrap());
        files
            .into_iter()
            .map(|(path, document)| (path, text(document)))
            .collect()
    }

    /// Returns the file whose fault stops every write.
    pub(crate) fn breakable(self) -> &'static str {
        match self {
            Self::Settings => "a/team-a/kustomization.yaml",
            _ => KUSTOMIZATION,
        }
    }

    /// Returns `None` if the folder is refused.
    pub(crate) fn render(self, files: &Files) -> Option<Objects> {
        let entries = files.iter();
        let tree = FilesInMemory::from_iter(
            entries.map(|(path, text)| (RepoPath::new(path).unwrap(), text.clone().into_bytes())),
        );
        let (mut parsed, policy) = (Folder::new(folder()), Policy::new(folder(), catalog()));
        let mut rendered = RenderedFolder::read(&mut parsed, tree.tree(), &policy).unwrap()?;

        let mut objects = Objects::new();
        for id in rendered.objects() {
            let document = rendered.value(&id).unwrap().unwrap();
            objects.insert(id.name.to_string(), data_of(&document));
        }
        if self == Self::Helm {
            let release = yaml::values(&files[RELEASE]).unwrap().remove(0);
            objects.remove(chart::NAME);
            objects.extend(chart::render(&release["spec"]["values"]));
        }
        if self == Self::Settings {
            for entry in patches(files) {
                let patch = yaml::values(entry["patch"].as_str().unwrap()).unwrap();
                let name = patch[0]["metadata"]["name"].as_str().unwrap();
                objects.get_mut(name).unwrap().extend(data_of(&patch[0]));
            }
        }
        Some(objects)
    }
}

/// Returns the patches of the Kustomization in [`Layout::Settings`].
pub(crate) fn patches(files: &Files) -> Vec<Value> {
    let applier = yaml::values(&files[APPLIER]).unwrap().remove(0);
    applier["spec"]["patches"].as_array().unwrap().clone()
}

/// The documents have none of the keys.
fn add_applier(files: &mut BTreeMap<String, Value>, objects: &Objects) {
    let mut patches = Vec::new();
    for name in [APP, WEB] {
        let resource = &served(name).type_id.resource;
        let path = format!("a/{NAMESPACE}/{resource}/{name}.yaml");
        files.insert(path, document(name, &Data::new()));

        let patch = yaml::canonical(document(name, &objects[name]).as_object().unwrap());
        patches.push(json!({"patch": patch, "target": {"kind": served(name).kind, "name": name}}));
    }
    let spec = json!({"path": format!("./a/{NAMESPACE}"), "sourceRef": {"kind": "GitRepository", "name": "flux-system"}, "patches": patches});
    let applier = json!({"apiVersion": "kustomize.toolkit.fluxcd.io/v1", "kind": "Kustomization",
        "metadata": {"name": "apps", "namespace": "flux-system"}, "spec": spec});
    files.insert(APPLIER.to_owned(), applier);
}

/// The base has the keys that nobody removes, so an edit of one may need a new entry in a patch.
fn add_overlay(files: &mut BTreeMap<String, Value>, objects: &Objects) {
    let kustomization = |resources: Vec<&str>| json!({"apiVersion": "kustomize.config.k8s.io/v1beta1", "kind": "Kustomization", "resources": resources});
    let documents = files.keys().map(|path| path.strip_prefix("a/").unwrap());
    let mut overlay = kustomization(["../base"].into_iter().chain(documents).collect());
    overlay["patches"] = json!([{"path": "app.yaml"}, {"path": "web.yaml"}]);
    files.insert(KUSTOMIZATION.to_owned(), overlay);
    files.insert(
        "base/kustomization.yaml".to_owned(),
        kustomization(vec!["app.yaml", "web.yaml"]),
    );

    for (name, base) in [
        (APP, data(&[("x", "one")])),
        (WEB, data(&[("image", "web:one")])),
    ] {
        let mut patch: Data = objects[name].clone();
        patch.retain(|key, value| base.get(key) != Some(value));
        files.insert(format!("base/{name}.yaml"), document(name, &base));
        files.insert(format!("a/{name}.yaml"), document(name, &patch));
    }
}
