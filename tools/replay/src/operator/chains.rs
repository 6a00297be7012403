//! Has the real programs judge the product's chains. A chain is made for the appliers of one commit, and renders the next.

use std::collections::BTreeMap;
use std::fmt;
use std::rc::Rc;

use anyhow::Result;
use manifests::plan::RenderedFolder;
use manifests::{Folder, Policy};
use model::{DesiredObject, FolderPath};
use planning::chain::{Chain, Deployed};
use planning::{Helm, Live, Releases};

use super::session::Charts;
use super::{Operator, Site, census, live, settings_of};
use crate::cluster::{Applier, Cluster};
use crate::difference::leaves;
use crate::object::{Id, Object};
use crate::render::Recipe;
use crate::tree::Tree;

/// The counts of objects, by their result.
#[derive(Default)]
pub(crate) struct Tally {
    agreeing: usize,
    /// The product says that it does not know them.
    unknown: usize,
    /// Each with its first field.
    differing: Vec<String>,
    /// What the chains give of the objects that the real programs have.
    pub(crate) objects: Vec<serde_json::Value>,
}

impl Operator<'_> {
    /// Judges the appliers whose inputs the next commit changes, or all of them.
    pub(crate) fn judge_chains(
        &mut self,
        site: &Site<'_>,
        (tree, next): (&Tree, &Cluster),
        takes_all: bool,
        tally: &mut Tally,
    ) -> Result<()> {
        let keys = |it: &Applier| Vec::from_iter(it.jobs.iter().map(|job| job.key));
        let pairs = site.cluster.appliers.iter();
        let pairs = pairs.filter_map(|(id, old)| Some((old, next.appliers.get(id)?)));
        let pairs = Vec::from_iter(pairs.filter(|(old, new)| {
            old.destination.as_deref() == site.destination && (takes_all || keys(old) != keys(new))
        }));
        if pairs.is_empty() {
            return Ok(());
        }

        let census = census::read(site, self.origin);
        let coverage = self.coverage(site, &census)?;
        let policy = self.policy(site, &census, &coverage);
        for (old, new) in pairs {
            let mut before = site.objects_of(old);
            let marked = before.find_map(|it| live::desired(&policy.capture, old, it, it));
            let expected = Vec::from_iter(site.objects_of(new).filter(|it| !it.is_hook()));
            let Some(marked) = marked.filter(|_| !expected.is_empty()) else {
                continue;
            };
            let is_chart = old
                .jobs
                .iter()
                .any(|it| matches!(it.recipe, Recipe::Helm(_)));
            match self.render(site, &policy, (&marked, is_chart), tree)? {
                Some(deployed) => tally.add(&old.object.id, &expected, &deployed),
                None => tally.unknown += expected.len(),
            }
        }
        Ok(())
    }

    /// Renders the chain of an object with the applied files, which fills its caches, and then with the others.
    fn render(
        &mut self,
        site: &Site<'_>,
        policy: &Policy,
        (object, is_chart): (&DesiredObject, bool),
        next: &Tree,
    ) -> Result<Option<Deployed>> {
        let (applied, mut charts) = (
            site.tree.as_file_tree(),
            Charts::new(&mut self.helm, site, self.origin),
        );
        let Some(owner) = object.applier() else {
            return Ok(None);
        };
        let render = |chain: Chain<'_>, charts: &mut Charts<'_>| {
            drop(chain.render(applied, Some(charts)));
            chain.render(next.as_file_tree(), Some(charts)).ok()
        };
        if !is_chart {
            let readers =
                policy.find_readers(applied, Some(&mut helm::ParentCharts(&mut charts)))?;
            return Ok(Chain::of_build(&readers, owner).and_then(|it| render(it, &mut charts)));
        }

        let key = (site.name.to_owned(), site.destination.map(String::from));
        let folder = self.folders.entry(key);
        let folder = folder.or_insert_with(|| Folder::new(FolderPath::root()));
        RenderedFolder::read(folder, applied, policy)?;
        let (live, settings) = (Live::new(site), settings_of(policy));
        let mut helm = Helm {
            program: &mut charts,
            settings: &settings,
            commits: None,
        };
        let place = (&*folder, applied, policy);
        let Ok(releases) = Releases::read(place, &[owner.clone()].into(), &mut helm, &live) else {
            return Ok(None);
        };
        let [only] = &releases.candidates(object)[..] else {
            return Ok(None);
        };
        let release = releases.installed(only, &mut charts).ok().flatten();
        Ok(release.and_then(|it| render(it.chain(), &mut charts)))
    }
}

impl Tally {
    fn add(&mut self, applier: &Id, expected: &[&Rc<Object>], deployed: &Deployed) {
        let mut ours = BTreeMap::<_, Vec<_>>::new();
        let rendered = deployed.objects().iter();
        let rendered = rendered.filter_map(|it| Object::new(it.clone(), ""));
        for object in rendered.filter(|it| !it.is_hook()) {
            let name = (object.id.kind.clone(), object.id.name.clone());
            ours.entry(name).or_default().push(object);
        }
        // A token may stand for a name too.
        let has_token = |it: &Object| it.id.to_string().contains("${");
        let may_lack = !deployed.is_exact() || ours.values().flatten().any(has_token);

        for object in expected {
            let id = &object.id;
            let named = ours.entry((id.kind.clone(), id.name.clone())).or_default();
            let is_it = |it: &mut Object| ["", &id.namespace].contains(&it.id.namespace.as_str());
            let own = named.extract_if(.., is_it).next();
            let own = own.and_then(|it| Object::new(it.value, &id.namespace));
            self.objects.extend(own.iter().map(|it| it.value.clone()));
            match own.map(|own| first_difference(&own, object)) {
                Some(None) => self.agreeing += 1,
                Some(Some(field)) if deployed.is_exact() => {
                    self.differing.push(format!("{applier}: {id} {field}"));
                }
                None if !may_lack => self.differing.push(format!("{applier}: {id} is missing")),
                Some(Some(_)) | None => self.unknown += 1,
            }
        }
        let surplus = ours.values().flatten().filter(|_| !may_lack);
        let surplus = surplus.map(|it| format!("{applier}: {} is surplus", it.id));
        self.differing.extend(surplus);
    }
}

/// A chain leaves the tokens whose values are not in the applier's document.
fn first_difference(ours: &Object, real: &Object) -> Option<String> {
    let mut all = leaves(&ours.value, &real.value).into_iter();
    let first = all.find(|leaf| !leaf.old.to_string().contains("${"))?;
    Some(first.path.join("."))
}

impl fmt::Display for Tally {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for difference in &self.differing {
            writeln!(f, "{difference}")?;
        }
        let (agreeing, differing, unknown) = (self.agreeing, self.differing.len(), self.unknown);
        writeln!(
            f,
            "{agreeing} objects agree, {differing} differ, {unknown} unknown"
        )
    }
}
