//! Renders what the overrides of some files are part of: an overlay, the values of releases, or both.
//!
//! An overlay is built alone, so that the cost does not depend on the build that lists it.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use helm::Program;
use helm::carrier::{Release, ValuesField};
use kustomize::node::{Node, Supplier};
use kustomize::{self, BuildError, Cache, Render, Rendered, stem_of};
use manifests::Folder;
use model::{ApplierOwner, FileTree, FolderPath, ReadError, RepoPath, ResourceId};
use routes::PostRenderers;
use serde_json::Value;

use super::children::Children;
use super::effect::{Effect, Segment, Subject, differences, is_container_list};
use super::post_rendered::PostRendered;

/// Identifies a deployment.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Key {
    /// The kustomization that names the file.
    Overlay(FolderPath),
    /// A values file, or a plain document with values.
    File(RepoPath),
}

/// Returns the deployments of each file. Only the kustomizations that are deployed count.
pub(super) fn keys_of<'f>(
    folder: &Folder,
    files: impl IntoIterator<Item = &'f RepoPath>,
) -> BTreeMap<Key, BTreeSet<RepoPath>> {
    let files = BTreeSet::from_iter(files);
    let mut keys: BTreeMap<Key, BTreeSet<RepoPath>> = BTreeMap::new();
    let mut unlisted = files.clone();
    if files.is_empty() {
        return keys;
    }

    let graph = folder.graph();
    let roots = folder.deployed_roots();
    let overlays = BTreeSet::from_iter(roots.iter().flat_map(|root| graph.reached_from(root)));
    for (overlay, reader) in overlays
        .into_iter()
        .filter_map(|it| Some((it, graph.get(it)?)))
    {
        let named = std::iter::once(&reader.path).chain(reader.files());
        for file in named.filter(|file| files.contains(file)) {
            let of_overlay = keys.entry(Key::Overlay(overlay.clone())).or_default();
            of_overlay.insert(file.clone());
            unlisted.remove(file);
        }
    }
    for file in unlisted {
        keys.insert(Key::File(file.clone()), BTreeSet::from([file.clone()]));
    }
    keys
}

/// What identifies an object in each build that has it: the position of its render in a view, its file, its kind and
/// its first name.
type Origin = (usize, Option<RepoPath>, String, String);

fn origin((position, render): (usize, &Render), object: &Rendered) -> Origin {
    let name = &object.first().name;
    let stem = stem_of(name).filter(|_| object.stem.is_some());
    let file = render.source(object).cloned();
    (
        position,
        file,
        object.id.kind.clone(),
        stem.unwrap_or(name).to_owned(),
    )
}

/// An object of the overlay, as the cluster gets it.
pub(super) struct Member {
    origin: Origin,
    pub(super) kind: String,
    pub(super) namespace: Option<String>,
    pub(super) name: String,
    /// `None` while its build fails, or its kind is not served.
    pub(super) id: Option<ResourceId>,
}

impl Member {
    pub(super) fn is(&self, provenance: &deployed::Provenance) -> bool {
        let (_, file, kind, name) = &self.origin;
        (file.as_ref(), kind, name) == (Some(&provenance.file), &provenance.kind, &provenance.name)
    }

    fn new(render: (usize, &Render), object: &Rendered, folder: &Folder) -> Self {
        Self {
            origin: origin(render, object),
            kind: object.id.kind.clone(),
            namespace: object.applied_namespace().map(str::to_owned),
            name: object.id.name.clone(),
            id: folder.id_of(object),
        }
    }
}

pub(super) struct Deployment<'h> {
    pub(super) key: Key,
    pub(super) children: Children<'h>,
    pub(super) members: Vec<Member>,
    pub(super) releases: Vec<Release>,
    post_rendered: Vec<PostRendered>,
    /// The builds of the folder that have the overlay.
    pub(super) roots: Vec<FolderPath>,
    /// Whether those can be rendered.
    pub(super) is_built: bool,
    /// The Kustomization or Application of those builds, if there is only one.
    pub(super) applier: Option<ApplierOwner>,
    /// Its namespace, if there is only one.
    pub(super) namespace: Option<String>,
}

/// A deployment in one version of the files.
pub(super) struct View {
    /// That of the overlay, if there is one, then those of the children, and then the post-rendered objects.
    renders: Vec<Render>,
    /// The values of each release, and the `appVersion` of its chart.
    values: Vec<(Value, Option<Value>)>,
    /// Those of each release.
    post_renderers: Vec<PostRenderers>,
}

impl<'h> Deployment<'h> {
    /// Finds the objects of an overlay in the builds of the folder.
    pub(super) fn new(key: Key, folder: &Folder) -> Self {
        let mut deployment = Self {
            key,
            children: Children::default(),
            members: Vec::new(),
            releases: Vec::new(),
            post_rendered: Vec::new(),
            roots: Vec::new(),
            is_built: false,
            applier: None,
            namespace: None,
        };
        let Key::Overlay(overlay) = &deployment.key else {
            return deployment;
        };

        let graph = folder.graph();
        deployment.roots = folder.deployed_roots();
        deployment
            .roots
            .retain(|root| graph.reached_from(root).contains(&overlay));
        for (_, render) in folder
            .renders()
            .filter(|(root, _)| deployment.roots.contains(root))
        {
            deployment.is_built = true;
            let passes_overlay = |object: &&Rendered| {
                let overlays = graph.overlays_of(render, object);
                overlays.iter().any(|it| it.path.parent() == *overlay)
            };
            let members = render
                .objects
                .iter()
                .filter(passes_overlay)
                .map(|object| Member::new((0, render), object, folder));
            deployment.members.extend(members);
        }
        deployment
    }

    /// Adds the objects of the appliers that get settings from its files.
    pub(super) fn add_children(
        &mut self,
        children: Children<'h>,
        folder: &Folder,
        tree: FileTree<'_>,
    ) -> Result<(), ReadError> {
        if !children.built.is_empty() {
            let (renders, has_overlay) =
                (children.renders(tree)?, matches!(self.key, Key::Overlay(_)));
            self.is_built = renders.is_some() && (self.is_built || !has_overlay);
            for render in (usize::from(has_overlay)..).zip(renders.iter().flatten()) {
                let objects = render.1.objects.iter();
                self.members
                    .extend(objects.map(|it| Member::new(render, it, folder)));
            }
        }
        self.children = children;
        Ok(())
    }

    /// Whether nothing shows what the lines of its files do.
    pub(super) fn is_unread(&self) -> bool {
        matches!(self.key, Key::File(_))
            && self.releases.is_empty()
            && self.children.built.is_empty()
    }

    /// Whether it is worth finding the folder's releases.
    pub(super) fn may_have_values(&self, folder: &Folder, files: &BTreeSet<RepoPath>) -> bool {
        let Key::Overlay(overlay) = &self.key else {
            return true;
        };
        let has_values = folder.graph().get(overlay).is_some_and(|reader| {
            let mut generated = reader.generators.iter().flat_map(|it| &it.files);
            !reader.opaque_inputs().is_empty() || generated.any(|it| files.contains(it))
        });
        let mut kinds = self.members.iter().map(|it| it.kind.as_str());
        has_values || kinds.any(|kind| ["HelmRelease", "Application"].contains(&kind))
    }

    /// Keeps those of the folder's releases that get values from it.
    pub(super) fn add_releases(&mut self, all: &[Release], files: &BTreeSet<RepoPath>) {
        let takes_values = |release: &&Release| {
            let mut direct = release.files().into_iter().chain(&release.file);
            let mut fields = release.values_fields().into_iter();
            let has_file = direct.any(|it| files.contains(it));
            match self.key {
                _ if release.is_generated() => true,
                Key::File(_) => {
                    has_file || fields.any(|it| it.file.is_some_and(|it| files.contains(it)))
                }
                Key::Overlay(_) => {
                    (has_file && release.is_inflated())
                        || fields.any(|it| self.member_with(&it).is_some())
                }
            }
        };
        self.releases = all.iter().filter(takes_values).cloned().collect();
    }

    /// Adds the objects that our patches among the post-renderers of its releases override.
    pub(super) fn add_post_rendered(
        &mut self,
        program: &RefCell<&mut dyn Program>,
        folder: &Folder,
        (tree, files): (FileTree<'_>, &BTreeSet<RepoPath>),
    ) -> Result<(), ReadError> {
        let mut may_have_any = false;
        for file in files {
            may_have_any |= tree
                .utf8_text(file)?
                .is_some_and(|it| it.contains("postRenderers"));
        }
        let view = may_have_any.then(|| self.view(tree, &mut Cache::default()));
        let Some(view) = view.transpose()?.flatten() else {
            return Ok(());
        };

        for (release, renderers) in self.releases.iter().enumerate().zip(view.post_renderers) {
            let output = renderers.has_own_patch().then(|| {
                PostRendered::new(
                    release,
                    renderers.clone(),
                    &mut **program.borrow_mut(),
                    tree,
                )
            });
            let rendered = output
                .flatten()
                .and_then(|it| Some((it.render(&renderers)?, it)));
            if let Some((render, output)) = rendered {
                let position = view.renders.len() + self.post_rendered.len();
                let objects = render.objects.iter();
                self.members
                    .extend(objects.map(|it| Member::new((position, &render), it, folder)));
                self.post_rendered.push(output);
            }
        }
        Ok(())
    }

    fn member_with(&self, field: &ValuesField<'_>) -> Option<usize> {
        self.members.iter().position(|it| {
            let namespace = it.namespace.as_deref().unwrap_or_default();
            (it.kind.as_str(), namespace, it.name.as_str())
                == (field.kind, field.namespace, field.name)
        })
    }

    /// Renders it. Returns `None` if that fails.
    pub(super) fn view(
        &self,
        tree: FileTree<'_>,
        cache: &mut Cache,
    ) -> Result<Option<View>, ReadError> {
        let mut renders = match &self.key {
            _ if self.is_unread() => return Ok(None),
            Key::File(_) => Vec::new(),
            Key::Overlay(overlay) => match kustomize::build_with(tree, overlay, cache) {
                Ok(render) => vec![render],
                Err(BuildError::Refused(_)) => return Ok(None),
                Err(BuildError::Unreadable(error)) => return Err(error),
            },
        };

        let given = self.children.given(tree);
        match (self.children.renders(tree)?, &given) {
            (None, _) | (_, Some(None)) => return Ok(None),
            (Some(more), _) => renders.extend(more),
        }

        let built = |field: &ValuesField<'_>| {
            let mut generated = given.iter().flatten().flat_map(|it| &it.objects);
            let is_its =
                |it: &Value| it["kind"] == field.kind && it["metadata"]["name"] == field.name;
            if let Some(application) = generated.find(|it| is_its(&it.value)) {
                return Some(application.value.clone());
            }
            let wanted = &self.members[self.member_with(field)?].origin;
            let render = renders.get(wanted.0)?;
            let mut objects = render.objects.iter();
            let object = objects.find(|it| origin((wanted.0, render), it) == *wanted)?;
            Some(object.node.to_value())
        };
        let (mut values, mut post_renderers) = (Vec::new(), Vec::new());
        for release in &self.releases {
            let Some(merged) = release.values_in(tree, &built)? else {
                return Ok(None);
            };
            values.push((with_digests_in_tags(merged), release.app_version(tree)?));
            post_renderers.push(release.post_renderers_in(tree, &built)?);
        }
        for output in &self.post_rendered {
            let Some(render) = output.render(&post_renderers[output.release]) else {
                return Ok(None);
            };
            renders.push(render);
        }
        Ok(Some(View {
            renders,
            values,
            post_renderers,
        }))
    }

    /// Returns what differs between two views. `None` if that is not plain text in Git, or not in a known object.
    pub(super) fn effects(&self, with: &View, without: &View) -> Option<Vec<Effect>> {
        let mut effects = Vec::new();
        for (at, (one, other)) in with.values.iter().zip(&without.values).enumerate() {
            let mut found = differences(Subject::Release(at), &one.0, &other.0);
            // Without a tag, a chart runs the image of its `appVersion`.
            for effect in found.iter_mut().filter(|it| it.setting() == "tag") {
                if effect.hidden.as_ref().is_none_or(is_unset) && other.1.is_some() {
                    effect.hidden.clone_from(&other.1);
                }
            }
            effects.extend(found.into_iter().filter(|it| it.value != it.hidden));
        }

        // A value that a parent chart passes on is judged where it arrives.
        let release_of = |effect: &Effect| match effect.subject {
            Subject::Release(at) => self.releases.get(at),
            Subject::Object(_) => None,
        };
        let changed = Vec::from_iter(effects.iter().filter_map(release_of));
        effects.retain(|it| {
            release_of(it).is_none_or(|own| changed.iter().all(|child| !own.is_parent_of(child)))
        });

        // Only a render of the chart shows what a patch of its output does.
        let renderers = with.post_renderers.iter().zip(&without.post_renderers);
        for (at, (one, other)) in renderers.enumerate() {
            let is_rendered = self.post_rendered.iter().any(|it| it.release == at);
            if !is_rendered && one.own_patches() != other.own_patches() {
                return None;
            }
        }

        let renders = with.renders.iter().zip(&without.renders);
        if renders
            .clone()
            .any(|(one, other)| one.objects.len() != other.objects.len())
        {
            return None;
        }
        let others = without.renders.iter().flat_map(|it| &it.objects);
        for ((render, object), before) in with.objects().zip(others) {
            if object.is_unchanged_since(before) {
                continue;
            }
            let wanted = origin(render, object);
            let member = self.members.iter().position(|it| it.origin == wanted)?;
            let [value, hidden] = [object, before].map(|it| self.without_values(member, it));
            let found = differences(Subject::Object(member), &value, &hidden);
            let is_secret = object.id.kind == "Secret" || object.node.get("sops").is_some();
            if is_secret
                || found
                    .iter()
                    .any(|it| is_opaque(before.written(), &it.of_merge().path))
            {
                return None;
            }
            effects.extend(found);
        }
        Some(effects)
    }

    /// Returns an object without its content hash, and without the values and our patches of releases, whose effects are compared.
    fn without_values(&self, member: usize, object: &Rendered) -> Value {
        let mut value = object.written().to_value();
        value["metadata"]["name"] = object.stable_id().name.clone().into();
        for field in self.releases.iter().flat_map(Release::values_fields) {
            if self.member_with(&field) == Some(member) {
                field.remove_from(&mut value);
                PostRenderers::of(&value)
                    .without_own_patches()
                    .put_into(&mut value);
            }
        }
        self.children.remove_settings(&mut value);
        value
    }

    /// Returns the containers that have no image or the name of another, which the API server rejects.
    pub(super) fn rejected_containers(&self, view: &View) -> Vec<Effect> {
        self.containers(view, &|container, earlier| {
            let has_its_name = |it: &Node| name_of(it) == name_of(container);
            container.get("image").is_none() || earlier.iter().any(has_its_name)
        })
    }

    /// Whether the variable that an effect is about comes after one that refers to it.
    pub(super) fn has_variable_after_its_use(&self, view: &View, effect: &Effect) -> bool {
        let check = || {
            let (Subject::Object(member), (list, name)) = (effect.subject, effect.variable()?)
            else {
                return None;
            };
            let mut objects = view.objects();
            let (_, object) =
                objects.find(|(render, it)| origin(*render, it) == self.members[member].origin)?;
            let variables = node_at(&object.node, list)?.to_value();
            Some(kustomize::env::follows_its_use(variables.as_array()?, name))
        };
        check().unwrap_or(false)
    }

    /// Returns the containers that no document has.
    pub(super) fn containers_of_patches(&self, view: &View) -> Vec<Effect> {
        self.containers(view, &|it, _| matches!(it.supplier, Supplier::Patch(_)))
    }

    fn containers(&self, view: &View, is_wanted: IsWanted<'_>) -> Vec<Effect> {
        let mut found = Vec::new();
        for (render, object) in view.objects() {
            let mut paths = Vec::new();
            // A custom resource has its own schema, and no merge reaches into its lists.
            if ["", "apps", "batch"].contains(&object.id.group.as_str()) {
                find_containers(&object.node, is_wanted, &mut Vec::new(), &mut paths);
            }
            for path in paths {
                let wanted = origin(render, object);
                let member = self.members.iter().position(|it| it.origin == wanted);
                found.extend(member.map(|it| Effect::at(Subject::Object(it), path)));
            }
        }
        found
    }

    /// Returns the files that a view depends on, also absent ones.
    pub(super) fn inputs(&self, folder: &Folder, view: Option<&View>) -> BTreeSet<RepoPath> {
        let mut inputs = BTreeSet::from_iter(self.releases.iter().flat_map(Release::inputs));
        if let Key::Overlay(overlay) = &self.key {
            inputs.extend(folder.graph().inputs(overlay).cloned());
        }
        let renders = view.iter().flat_map(|view| &view.renders);
        inputs.extend(renders.flat_map(|it| it.reads.files()).cloned());
        inputs
    }
}

impl View {
    /// Returns each object with its render and the position of that.
    fn objects(&self) -> impl Iterator<Item = ((usize, &Render), &Rendered)> {
        let renders = self.renders.iter().enumerate();
        renders.flat_map(|render| render.1.objects.iter().map(move |it| (render, it)))
    }

    /// Returns the object that a target selects.
    pub(super) fn object(&self, (kind, name): (&str, &str)) -> Option<Value> {
        let name = name.replace('\\', "");
        let has_name =
            |it: &Rendered| it.id.name == name || it.previous.iter().any(|it| it.name == name);
        let mut objects = self.objects().map(|(_, it)| it);
        Some(
            objects
                .find(|it| it.id.kind == kind && has_name(it))?
                .node
                .to_value(),
        )
    }

    /// Whether it has objects that are not rendered, which an override may be about.
    pub(super) fn has_remote_input(&self) -> bool {
        let mut inputs = self.renders.iter().flat_map(|it| &it.unrendered.inputs);
        inputs.next().is_some()
    }
}

fn is_unset(value: &Value) -> bool {
    value.is_null() || value == ""
}

/// A digest makes the tag beside it meaningless, so an override of the digest hides the tag.
fn with_digests_in_tags(mut values: Value) -> Value {
    if let Value::Object(fields) = &mut values {
        if let Some(digest) = fields.remove("digest").filter(|it| !is_unset(it)) {
            let text = |value: &Value| value.to_string().trim_matches('"').to_owned();
            let tag = fields.get("tag").filter(|it| !is_unset(it)).map(text);
            let both = format!("{}@{}", tag.unwrap_or_default(), text(&digest));
            fields.insert("tag".to_owned(), both.into());
        }
        for value in fields.values_mut() {
            *value = with_digests_in_tags(value.take());
        }
    }
    values
}

/// Whether a value is not known, or owes something to a Secret.
fn is_opaque(object: &Node, path: &[Segment]) -> bool {
    node_at(object, path).is_some_and(|node| node.any(&Node::is_opaque))
}

fn node_at<'n>(object: &'n Node, path: &[Segment]) -> Option<&'n Node> {
    path.iter().try_fold(object, |node, segment| match segment {
        Segment::Key(key) => node.get(key),
        Segment::Item(name) => node.items()?.iter().find(|item| {
            let mut fields = item.fields().into_iter().flatten();
            fields.any(|(_, it)| yaml::same(&it.to_value(), &name.as_str().into()))
        }),
    })
}

/// Judges a container, given those before it.
type IsWanted<'w> = &'w dyn Fn(&Node, &[Node]) -> bool;

fn name_of(container: &Node) -> &str {
    container
        .get("name")
        .and_then(Node::as_str)
        .unwrap_or_default()
}

fn find_containers(
    node: &Node,
    is_wanted: IsWanted<'_>,
    path: &mut Vec<Segment>,
    found: &mut Vec<Vec<Segment>>,
) {
    for (key, child) in node.fields().into_iter().flatten() {
        path.push(Segment::Key(key.clone()));
        let containers = child
            .items()
            .filter(|_| is_container_list(key))
            .unwrap_or_default();
        for (at, container) in containers.iter().enumerate() {
            if is_wanted(container, &containers[..at]) {
                found.push([&path[..], &[Segment::Item(name_of(container).to_owned())]].concat());
            }
        }
        find_containers(child, is_wanted, path, found);
        path.pop();
    }
}
