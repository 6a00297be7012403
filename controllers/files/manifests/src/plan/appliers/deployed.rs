//! What the appliers make of a folder's objects.
//!
//! Files are edited against a render that lacks the appliers' values, so that none of those can be written. The render
//! with them only answers questions: which fields an applier changes, and whether an edit would survive an apply.

use std::cell::{OnceCell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;

use deployed::{Entry, EntryPath, Output, Provenance, Reach};
use kustomize::Cache;
use model::{
    ApplierBuild, ApplierOwner, DesiredObject, FieldPath, FileTree, FolderPath, ReadError,
    RepoPath, ResourceId,
};
use serde_json::Value;

use crate::folder::{AcceptedFolder, Applier};
use crate::plan::as_stored;
use crate::plan::wanted::without_namespace;

/// Renders each part of a build when it is first asked about.
pub struct DeployedBuilds<'a> {
    folder: AcceptedFolder<'a>,
    /// The files of the index, or those with a plan's edits.
    tree: FileTree<'a>,
    /// The builds that are rendered with other settings than their live appliers have.
    settings: BTreeMap<ApplierOwner, Rc<Reach>>,
    outputs: RefCell<BTreeMap<Part, Option<Rc<Output>>>>,
    component_objects: OnceCell<BTreeMap<ResourceId, Value>>,
    /// The parsed plain files.
    documents: RefCell<BTreeMap<model::RepoPath, Option<Vec<Value>>>>,
}

/// What can be rendered alone: an applier, its path, and an entry of that build.
pub type Part = (ApplierOwner, FolderPath, Entry);

/// How one object gets into the cluster.
#[derive(Clone)]
pub struct Supply<'a> {
    applier: &'a Applier,
    route: EntryPath,
    provenance: Provenance,
    /// The folder's build that gives it.
    root: Option<&'a FolderPath>,
}

impl<'a> Supply<'a> {
    pub fn owner(&self) -> &'a ApplierOwner {
        &self.applier.reach.build.owner
    }

    pub fn part(&self) -> Part {
        let build = &self.applier.reach.build;
        (
            build.owner.clone(),
            build.path.clone(),
            self.route.entry.clone(),
        )
    }

    pub fn provenance(&self) -> &Provenance {
        &self.provenance
    }

    /// Names the applier for messages.
    pub fn title(&self) -> String {
        let owner = &self.applier.reach.build.owner;
        match (&self.route.entry, owner.kind()) {
            (Entry::Kustomization(root), None) => format!("the build {root}"),
            (Entry::Kustomization(root), _) if !self.route.is_direct => {
                format!("the build {root} of {owner}")
            }
            _ => owner.to_string(),
        }
    }

    pub(in crate::plan) fn ignores(&self, object: &DesiredObject, field: &FieldPath) -> bool {
        self.applier
            .reach
            .build
            .ignores(object.id(), &object.served().kind, field)
    }
}

impl<'a> DeployedBuilds<'a> {
    pub fn new(folder: AcceptedFolder<'a>, tree: FileTree<'a>) -> Self {
        Self {
            folder,
            tree,
            settings: BTreeMap::new(),
            outputs: RefCell::default(),
            documents: RefCell::default(),
            component_objects: OnceCell::new(),
        }
    }

    /// Gives the applier of a supply the settings of a build, from its next render on.
    ///
    /// # Errors
    /// Fails if a file cannot be read.
    pub fn set_settings(
        &mut self,
        supply: &Supply<'_>,
        build: ApplierBuild,
    ) -> Result<(), ReadError> {
        if build.overrides != supply.applier.reach.build.overrides {
            let reach = Reach::of(self.tree, build, &mut Cache::default())?;
            self.settings.insert(supply.owner().clone(), Rc::new(reach));
        }
        Ok(())
    }

    /// Returns the same builds, with the same settings, in other files.
    #[must_use]
    pub fn in_tree(&self, tree: FileTree<'a>) -> Self {
        Self {
            settings: self.settings.clone(),
            ..Self::new(self.folder, tree)
        }
    }

    fn reach<'s>(&'s self, supply: &Supply<'s>) -> &'s Reach {
        let other = self.settings.get(supply.owner());
        other.map_or(&supply.applier.reach, |reach| reach)
    }

    /// Returns whether an applier may deploy other values than the folder's own render has, with these settings or its live ones.
    pub fn changes_values(&self, supply: &Supply<'_>) -> bool {
        let both = [self.reach(supply), &supply.applier.reach];
        both.iter().any(|it| it.changes_values(&supply.route))
    }

    /// Finds the appliers that read a plain file, or a build of the folder.
    pub fn supplies(&self, file: &RepoPath, root: Option<&'a FolderPath>) -> Vec<Supply<'a>> {
        let appliers = self.folder.appliers();
        let routes = root.map_or_else(
            || appliers.of_file(file),
            |root| appliers.of_kustomization(root),
        );
        let supply = |(applier, route)| Supply {
            applier,
            route,
            provenance: Provenance {
                file: file.clone(),
                kind: String::new(),
                name: String::new(),
            },
            root,
        };
        routes.into_iter().map(supply).collect()
    }

    /// Finds the applier that reads an object's document. Of several, `owner` is preferred.
    pub fn supply(&self, id: &ResourceId, owner: Option<&ApplierOwner>) -> Option<Supply<'a>> {
        let (folder, appliers) = (self.folder, self.folder.appliers());
        if appliers.is_empty() {
            return None;
        }

        let id = folder.family(id).first().unwrap_or(id);
        let (routes, provenance, root) = if let Some(made) = folder.made(id).first() {
            let (render, object) = folder.object(made)?;
            (
                appliers.of_kustomization(&made.root),
                Provenance::of(render, object)?,
                Some(&made.root),
            )
        } else {
            let document = folder.find(id)?;
            let provenance = Provenance {
                file: document.path.clone(),
                kind: document.kind().to_owned(),
                name: document.name().to_string(),
            };
            (appliers.of_file(&document.path), provenance, None)
        };

        let rank = |(applier, route): &(&Applier, EntryPath)| {
            (Some(&applier.reach.build.owner) == owner, route.is_direct)
        };
        let (applier, route) = routes.into_iter().max_by_key(rank)?;
        Some(Supply {
            applier,
            route,
            provenance,
            root,
        })
    }

    /// Finds the applier that would read a new file.
    pub fn supply_of_new(&self, file: &model::RepoPath) -> Option<Supply<'a>> {
        let all = self.supplies(file, self.folder.only_build_of(file));
        all.into_iter().next()
    }

    /// Narrows the supply of a new file to one of its objects. `None` if the applier does not deploy that.
    pub fn narrow_to(&self, supply: Supply<'a>, object: &DesiredObject) -> Option<Supply<'a>> {
        let (file, kind) = (&supply.provenance.file, &object.served().kind);
        let output = self.output(&supply)?;
        let provenance = output.provenance_of(file, kind, object.id().name.as_str())?;
        Some(Supply {
            provenance,
            ..supply
        })
    }

    /// Renders the part of a build that has a supply. `None` if it does not build.
    pub fn output(&self, supply: &Supply<'_>) -> Option<Rc<Output>> {
        let render = |cache: &mut Cache| {
            self.reach(supply)
                .render(self.tree, &supply.route.entry, cache)
        };
        let mut outputs = self.outputs.borrow_mut();
        let output = outputs.entry(supply.part());
        output
            .or_insert_with(|| supply.applier.with_cache(render).map(Rc::new))
            .clone()
    }

    /// Returns the deployed form of an object, unless that is unknown or the same as the folder's.
    pub fn value(&self, supply: &Supply<'a>, object: &DesiredObject) -> Option<Value> {
        let output = self.changes_values(supply).then(|| self.output(supply))??;
        Some(comparable(
            &output.object(&supply.provenance, object.id())?,
            object,
        ))
    }

    /// Returns what the files give for an object without the applier's values.
    pub fn value_in_files(
        &self,
        supply: &Supply<'_>,
        object: &DesiredObject,
        cache: &mut Cache,
    ) -> Option<Value> {
        let Provenance { file, kind, name } = &supply.provenance;
        let candidates: Vec<Value> = if let Some(root) = supply.root {
            let render = kustomize::build_with(self.tree, root, cache).ok()?;
            let named = render
                .objects
                .iter()
                .filter(|built| built.first().name == *name && built.first().kind == *kind);
            named.map(|built| built.node.to_value()).collect()
        } else {
            let mut parsed = self.documents.borrow_mut();
            let parse = || yaml::values(&deployed::read_text(self.tree, file).ok()??).ok();
            let documents = parsed.entry(file.clone()).or_insert_with(parse).as_ref()?;
            let objects = documents.iter().flat_map(|document| {
                yaml::position::list_items(document)
                    .map_or(std::slice::from_ref(document), |items| items)
            });
            objects
                .filter(|document| {
                    document["kind"] == *kind && document["metadata"]["name"] == *name
                })
                .cloned()
                .collect()
        };

        let ResourceId {
            namespace, name, ..
        } = object.id();
        let closest = candidates.iter().max_by_key(|candidate| {
            let metadata = &candidate["metadata"];
            (
                metadata["namespace"].as_str()
                    == namespace.as_ref().map(|namespace| namespace.as_str()),
                metadata["name"] == name.as_str(),
            )
        });
        Some(comparable(closest?, object))
    }

    /// Names what keeps us from knowing all of the applier's output.
    pub fn unmodelled(&self, supply: &Supply<'a>) -> Option<&'a str> {
        let build = &supply.applier.reach.build;
        let needs_render = self.changes_values(supply) || !build.components.is_empty();
        let fails = || needs_render && self.output(supply).is_none_or(|output| !output.is_complete);
        build.unmodelled.as_deref().or_else(|| {
            fails().then_some("a patch, a component or a kustomization that does not build")
        })
    }

    /// Returns whether the folder has an object that no deployed build gives.
    pub(in crate::plan) fn lacks(&self, id: &ResourceId) -> bool {
        let builds = self.folder.made(id);
        if !builds.is_empty()
            && !builds
                .iter()
                .any(|made| self.folder.is_deployed_build(&made.root))
        {
            return true;
        }

        self.supply(id, None)
            .filter(|supply| self.changes_values(supply))
            .is_some_and(|supply| {
                self.output(&supply)
                    .is_some_and(|output| output.object(&supply.provenance, id).is_none())
            })
    }

    /// Returns the objects that the appliers' components add to plain directories.
    pub(in crate::plan) fn component_objects(&self) -> &BTreeMap<ResourceId, Value> {
        self.component_objects.get_or_init(|| {
            let appliers = self.folder.appliers().iter();
            let objects = appliers.flat_map(|applier| {
                applier.with_cache(|cache| applier.reach.component_objects(self.tree, cache))
            });
            objects
                .filter_map(|object| {
                    Some((
                        self.folder.identify_value(&object)?,
                        without_namespace(object),
                    ))
                })
                .collect()
        })
    }
}

/// Gives a rendered object the form in which it is compared with the live one.
pub fn comparable(value: &Value, object: &DesiredObject) -> Value {
    let mut value = without_namespace(as_stored(value, object.served()));
    value["metadata"]["name"] = object.id().name.as_str().into();
    value
}

/// Returns whether two states of an object differ in a field.
pub fn differ(field: &FieldPath, one: &Value, other: &Value) -> bool {
    match (field.get(one), field.get(other)) {
        (Some(one), Some(other)) => !yaml::same(one, other),
        (one, other) => one.is_some() != other.is_some(),
    }
}
