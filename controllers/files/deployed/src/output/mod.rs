//! Renders a build as its applier does: writes the settings into the kustomization, in memory, and builds that.
//!
//! The result has the applier's values, which may be secret. It is only compared, and its errors are not kept.

mod objects;

use std::collections::{BTreeMap, HashMap};

use kustomize::overlay::Overlay;
use kustomize::{Additions, Cache, Render, Rendered, spell_folder};
use model::applier_build::Overrides;
use model::{FileTree, RepoPath, ResourceId};
use serde_json::{Map, Value, json};

pub use self::objects::{Change, OutputObject};
use crate::reach::kustomization_in;
use crate::spec::Pairs;
use crate::{Entry, EntryPath, Reach, read_text};

/// The objects that an applier deploys for one [`Entry`].
pub struct Output {
    render: Render,
    positions: HashMap<Provenance, Vec<usize>>,
    metadata: [(&'static str, Pairs); 2],
    /// Those that a Kustomization's document spells out.
    variables: Pairs,
    /// Whether its patches and components could be applied.
    pub is_complete: bool,
}

/// Identifies a document or a generator, whatever a build makes of its name.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Provenance {
    pub file: RepoPath,
    pub kind: String,
    pub name: String,
}

impl Provenance {
    pub fn of(render: &Render, object: &Rendered) -> Option<Self> {
        let written = object.first();
        Some(Self {
            file: render.source(object)?.clone(),
            kind: written.kind.clone(),
            name: written.name.clone(),
        })
    }
}

impl Reach {
    /// Returns whether more than [names and components](Self::additions) can differ from the files at a route's end.
    pub fn changes_values(&self, route: &EntryPath) -> bool {
        !route.is_direct
            || route.entry == Entry::Directory
            || !Overrides::default().builds_like(&self.build.overrides)
    }

    /// Returns `None` if the entry does not build, or a file cannot be read.
    pub fn render(&self, tree: FileTree<'_>, entry: &Entry, cache: &mut Cache) -> Option<Output> {
        let (build, all) = (&self.build, &self.build.overrides);
        let mut additions = Additions {
            replacing: build.naming.clone(),
            components: build.components.clone(),
            is_partial: !self.is_kustomized(),
            ..Additions::default()
        };
        let complete = self.build_with(tree, entry, all, additions.clone(), cache);

        let is_complete = complete.is_some();
        let render = complete.or_else(|| {
            (additions.components, additions.is_partial) = (Vec::new(), true);
            self.build_with(
                tree,
                entry,
                &Overrides {
                    patches: Vec::new(),
                    ..all.clone()
                },
                additions,
                cache,
            )
        })?;

        let metadata = [
            ("labels", all.object_labels.clone()),
            ("annotations", all.object_annotations.clone()),
        ];
        Some(Output {
            metadata,
            variables: all.variables.clone(),
            is_complete,
            ..Output::of(render)?
        })
    }

    /// Renders all of the build. Returns `None` unless every setting could be applied.
    pub fn render_whole(&self, tree: FileTree<'_>, cache: &mut Cache) -> Option<Output> {
        let entry = match self.is_kustomized() {
            true => Entry::Kustomization(self.build.path.clone()),
            false => Entry::Directory,
        };
        self.render(tree, &entry, cache).filter(|it| it.is_complete)
    }

    /// Returns the objects that components add to a plain directory. No kustomization could take a patch for them.
    pub fn component_objects(&self, tree: FileTree<'_>, cache: &mut Cache) -> Vec<Value> {
        if self.is_kustomized() || self.build.components.is_empty() {
            return Vec::new();
        }
        let Some(output) = self.render(tree, &Entry::Directory, cache) else {
            return Vec::new();
        };

        let render = &output.render;
        let is_added = |object: &&Rendered| {
            render
                .source(object)
                .is_some_and(|file| self.component_inputs.contains(file))
        };
        render
            .objects
            .iter()
            .filter(is_added)
            .map(|object| output.value_of(object))
            .collect()
    }

    fn build_with(
        &self,
        tree: FileTree<'_>,
        entry: &Entry,
        overrides: &Overrides,
        additions: Additions,
        cache: &mut Cache,
    ) -> Option<Render> {
        let root = &self.build.path;
        let file = kustomization_in(tree.files, root).unwrap_or_else(|| kustomize::file_in(root));
        let mut kustomization = match self.is_kustomized() {
            true => yaml::values(&read_text(tree, &file).ok()??)
                .ok()?
                .into_iter()
                .find(Value::is_object)?,
            false => json!({"resources": self.resources_of(tree, entry)}),
        };

        let fields = kustomization.as_object_mut()?;
        add_overrides(fields, overrides);
        let changed = BTreeMap::from([(file, Some(yaml::canonical(fields).into_bytes()))]);

        cache.set_additions([(root.clone(), additions)]);
        kustomize::build_with(Overlay::new(tree, &changed).tree(), root, cache).ok()
    }

    /// Returns what the kustomization that Flux generates for a plain directory lists of an entry.
    fn resources_of(&self, tree: FileTree<'_>, entry: &Entry) -> Vec<String> {
        let root = &self.build.path;
        let (files, folders) = match entry {
            Entry::File(file) => (vec![file.clone()], Vec::new()),
            Entry::Kustomization(folder) => (Vec::new(), vec![folder]),
            Entry::Directory => (
                self.plain_files(tree.files, root),
                self.entries.iter().collect(),
            ),
        };

        let files = files.iter().filter(|file| tree.files.get(file).is_some());
        let files = files.filter_map(|file| root.strip(file)).map(str::to_owned);
        let folders = folders.into_iter().map(|folder| spell_folder(root, folder));
        files
            .chain(folders)
            .map(|path| format!("./{path}"))
            .collect()
    }
}

impl Output {
    /// Takes a build as it is, without an applier. `None` if the file of an object is not known.
    pub fn of(render: Render) -> Option<Self> {
        let mut positions = HashMap::<_, Vec<_>>::new();
        for (position, object) in render.objects.iter().enumerate() {
            positions
                .entry(Provenance::of(&render, object)?)
                .or_default()
                .push(position);
        }
        Some(Self {
            render,
            positions,
            metadata: Default::default(),
            variables: Pairs::new(),
            is_complete: true,
        })
    }

    /// Returns what is deployed for a document. `id` chooses among the objects of one that is included several times.
    pub fn object(&self, provenance: &Provenance, id: &ResourceId) -> Option<Value> {
        let namespace = id.namespace.as_ref().map(|namespace| namespace.as_str());
        let objects = self
            .positions
            .get(provenance)?
            .iter()
            .map(|position| &self.render.objects[*position]);
        let closest = objects.max_by_key(|object| {
            (
                object.namespace() == namespace,
                object.id.name == id.name.as_str(),
            )
        });
        closest.map(|object| self.value_of(object))
    }

    /// Returns the document of a file that is deployed with this kind and name.
    pub fn provenance_of(&self, file: &RepoPath, kind: &str, name: &str) -> Option<Provenance> {
        let found = self.render.objects.iter().find(|object| {
            object.id.name == name
                && object.id.kind == kind
                && self.render.source(object) == Some(file)
        });
        Provenance::of(&self.render, found?)
    }

    /// Returns the deployed objects of some kinds.
    pub fn objects_of<'a>(&'a self, kinds: &'a [&str]) -> impl Iterator<Item = Value> + 'a {
        let objects = self.render.objects.iter();
        objects
            .filter(|object| kinds.contains(&object.id.kind.as_str()))
            .map(Rendered::applied_value)
    }

    /// The same, each with its document.
    pub(crate) fn documents_of<'a>(
        &'a self,
        kinds: &'a [&str],
    ) -> impl Iterator<Item = (Option<Provenance>, Value)> + 'a {
        let objects = self
            .render
            .objects
            .iter()
            .filter(|object| kinds.contains(&object.id.kind.as_str()));
        objects.map(|object| (Provenance::of(&self.render, object), object.applied_value()))
    }

    /// Returns every deployed object with its document.
    pub fn objects(&self) -> impl Iterator<Item = (Option<Provenance>, Value)> + '_ {
        self.render
            .objects
            .iter()
            .map(|object| (Provenance::of(&self.render, object), self.written(object)))
    }

    /// Whether it has a remote or an encrypted input, whose content is not known.
    pub fn has_unread_input(&self) -> bool {
        let mut objects = self.render.objects.iter();
        !self.render.unrendered.inputs.is_empty()
            || objects.any(|it| it.node.is_opaque() || it.node.get("sops").is_some())
    }

    /// Returns the files that it has read.
    pub fn inputs(&self) -> &[RepoPath] {
        &self.render.files
    }

    pub fn into_render(self) -> Render {
        self.render
    }

    /// Returns whether the applier could build these files, and cannot build the changed ones.
    pub fn is_broken_in(&self, after: Option<&Self>) -> bool {
        self.is_complete
            && after.is_none_or(|after| {
                !after.is_complete
                    || after.render.unrendered.assumed > self.render.unrendered.assumed
            })
    }

    fn value_of(&self, object: &Rendered) -> Value {
        let mut value = object.node.to_value();
        if let Some(metadata) = value["metadata"].as_object_mut() {
            for (key, pairs) in &self.metadata {
                add_pairs(metadata, key, pairs);
            }
        }
        value
    }
}

fn add_overrides(kustomization: &mut Map<String, Value>, overrides: &Overrides) {
    let lists = [
        ("images", &overrides.images),
        ("replicas", &overrides.replicas),
        ("patches", &overrides.patches),
        ("labels", &overrides.labels),
    ];
    for (key, added) in lists.into_iter().filter(|(_, added)| !added.is_empty()) {
        let mut entries = kustomization
            .get(key)
            .and_then(Value::as_array)
            .cloned()
            .unwrap_or_default();
        for entry in added {
            let is_replaced =
                |own: &&mut Value| entry["name"].is_string() && own["name"] == entry["name"];
            match entries.iter_mut().find(is_replaced) {
                Some(own) => own.clone_from(entry),
                None => entries.push(entry.clone()),
            }
        }
        kustomization.insert(key.to_owned(), entries.into());
    }

    add_pairs(kustomization, "commonLabels", &overrides.common_labels);
    add_pairs(
        kustomization,
        "commonAnnotations",
        &overrides.common_annotations,
    );
}

fn add_pairs(parent: &mut Map<String, Value>, key: &str, added: &Pairs) {
    if !added.is_empty() {
        let mut pairs = parent
            .get(key)
            .and_then(Value::as_object)
            .cloned()
            .unwrap_or_default();
        pairs.extend(
            added
                .iter()
                .map(|(name, text)| (name.clone(), text.as_str().into())),
        );
        parent.insert(key.to_owned(), pairs.into());
    }
}
