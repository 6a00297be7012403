//! Runs and edits the `postRenderers` of a HelmRelease.

use kustomize::change::Normalizer;
use kustomize::{self, Cache, Render};
use model::FolderPath;
use model::fields::{copy_fields, diff_by_name};
use serde_json::{Value, json};

use crate::is_own_patch;
use crate::memory::with_tree;
use crate::patches::{is_for, with_patch};

/// The items of `spec.postRenderers`. Not `Debug`, because a patch may have a password.
#[derive(Clone, Default, PartialEq, Hash)]
pub struct PostRenderers(Vec<Value>);

fn patches(renderer: &Value) -> &[Value] {
    let list = renderer["kustomize"]["patches"].as_array();
    list.map_or(&[], Vec::as_slice)
}

fn has_own_patch(renderer: &Value) -> bool {
    patches(renderer).iter().any(is_own_patch)
}

/// Returns `None` if the renderer is left without anything to do.
fn with_patches(mut renderer: Value, entries: Vec<Value>) -> Option<Value> {
    let settings = renderer.get_mut("kustomize")?.as_object_mut()?;
    if entries.is_empty() {
        settings.remove("patches");
    } else {
        settings.insert("patches".to_owned(), entries.into());
    }
    (!settings.is_empty()).then_some(renderer)
}

impl PostRenderers {
    pub fn of(helm_release: &Value) -> Self {
        let list = helm_release["spec"]["postRenderers"].as_array();
        Self(list.cloned().unwrap_or_default())
    }

    /// Gives them to a HelmRelease. An empty list is left out.
    pub fn put_into(&self, helm_release: &mut Value) {
        let Some(spec) = helm_release.get_mut("spec").and_then(Value::as_object_mut) else {
            return;
        };
        if self.0.is_empty() {
            spec.remove("postRenderers");
        } else {
            spec.insert("postRenderers".to_owned(), self.0.clone().into());
        }
    }

    /// Whether both differ only in comments.
    pub fn say_the_same(&self, other: &Self) -> bool {
        crate::verify::says_the_same(&self.0.clone().into(), &other.0.clone().into())
    }

    /// Returns the `kustomize` of each.
    pub fn settings(&self) -> impl Iterator<Item = &Value> {
        self.0.iter().map(|it| &it["kustomize"])
    }

    pub fn has_own_patch(&self) -> bool {
        self.0.iter().any(has_own_patch)
    }

    /// Returns the documents of our patches, as a list.
    pub fn own_patches(&self) -> Value {
        let own = self
            .0
            .iter()
            .flat_map(patches)
            .filter(|it| is_own_patch(it));
        let texts = own.filter_map(|it| it["patch"].as_str());
        texts
            .flat_map(|it| yaml::values(it).unwrap_or_default())
            .collect()
    }

    /// Whether a patch of ours is for this object.
    pub fn overrides(&self, object: &Value) -> bool {
        let [kind, name] = [&object["kind"], &object["metadata"]["name"]]
            .map(|it| it.as_str().unwrap_or_default());
        let mut entries = self.0.iter().flat_map(patches);
        entries.any(|it| is_own_patch(it) && is_for(it, kind, &[name]))
    }

    /// Returns those that people have written.
    #[must_use]
    pub fn without_own_patches(&self) -> Self {
        let of_people = |renderer: &Value| {
            if !has_own_patch(renderer) {
                return Some(renderer.clone());
            }
            let entries = patches(renderer).iter().filter(|it| !is_own_patch(it));
            with_patches(renderer.clone(), entries.cloned().collect())
        };
        Self(self.0.iter().filter_map(of_people).collect())
    }

    /// Runs them on the objects of a chart. Returns `None` if that fails, or if it adds or removes an object.
    pub fn run(&self, objects: &[Value]) -> Option<Render> {
        let names = Vec::from_iter((0..objects.len()).map(|at| format!("{at}.yaml")));
        let paths = names.iter().map(|name| format!("0/{name}"));
        let mut documents = Vec::from_iter(paths.zip(objects.iter().cloned()));
        documents.push((
            "0/kustomization.yaml".to_owned(),
            json!({"resources": names}),
        ));

        // Each one gets the output of the one before it.
        for (at, settings) in self.settings().enumerate() {
            let mut kustomization = settings.as_object().cloned().unwrap_or_default();
            kustomization.insert("resources".to_owned(), json!([format!("../{at}")]));
            documents.push((
                format!("{}/kustomization.yaml", at + 1),
                kustomization.into(),
            ));
        }
        let last = FolderPath::new(&self.0.len().to_string()).ok()?;
        let render = with_tree(documents, |tree| {
            kustomize::build_with(tree, &last, &mut Cache::default()).ok()
        });
        render.filter(|it| it.objects.len() == objects.len())
    }

    /// Like [`run`](Self::run), and returns the objects in their order.
    pub fn apply(&self, objects: &[Value]) -> Option<Vec<Value>> {
        let (render, mut results) = (self.run(objects)?, objects.to_vec());
        for object in &render.objects {
            let name = render.source(object)?.file_name().strip_suffix(".yaml")?;
            *results.get_mut(name.parse::<usize>().ok()?)? = object.node.to_value();
        }
        Some(results)
    }

    /// Returns the post-renderers with which one object is edited, and nothing else changes.
    ///
    /// `edit` makes the change in any render of that object. Our patches are a renderer of their own, after people's.
    pub fn with_edit(
        &self,
        (objects, position): (&[Value], usize),
        edit: impl Fn(&Value) -> Value + Clone + Send + Sync + 'static,
    ) -> Option<Self> {
        let at = self.0.iter().rposition(has_own_patch);
        let renderer = at.map_or(json!({"kustomize": {}}), |at| self.0[at].clone());
        let with_entries = |entries: &[Value]| {
            let (mut all, end) = (self.0.clone(), self.0.len());
            let place = at.map_or(end..end, |at| at..at + 1);
            all.splice(place, with_patches(renderer.clone(), entries.to_vec()));
            Self(all)
        };

        let mut before = self.apply(objects)?;
        let unedited = before.remove(position);
        let wanted = edit(&unedited);
        let fields = diff_by_name(&unedited, &wanted);
        let [kind, name] = [&wanted["kind"], &wanted["metadata"]["name"]].map(Value::as_str);
        let candidates = with_patch(
            patches(&renderer),
            (kind?, [name?; 2]),
            &mut |entries| Some(with_entries(entries).apply(objects)?.swap_remove(position)),
            &Normalizer::new(move |rendered, wanted| copy_fields(wanted, &edit(rendered), &fields)),
        );
        candidates.iter().map(|it| with_entries(it)).find(|it| {
            it.apply(objects).is_some_and(|mut after| {
                let edited = after.remove(position);
                after == before && kustomize::order::is_wanted(&edited, &wanted)
            })
        })
    }
}
