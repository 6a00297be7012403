//! Finds the values that Flux's image automation updates. An override of one would hide every later release.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use model::{FileEntry, FileTree, Location, ReadError, RepoPath};
use yaml::{NodePath, Step};

use crate::cache::index;
use crate::change::counterpart;
use crate::node::{Content, ImagePart, Node, Site, Supplier};
use crate::{Render, Rendered};

const MARKER: &str = "\"$imagepolicy\"";

/// Whether a key of Helm values has an image or its tag. The next release ends an override of such a value.
pub fn is_image_key(key: &str) -> bool {
    let key = key.to_lowercase();
    key.ends_with("image") || key == "tag" || key == "imagetag"
}

/// The values of a rendered object that come from lines with a marker.
pub struct AutomatedValues<'r> {
    object: &'r Rendered,
    values: Vec<AutomatedValue>,
}

struct AutomatedValue {
    path: Vec<Step>,
    at: Location,
    /// The rest of the marker's line, which is the same for a tag and a digest.
    policy: String,
    /// The rendered value as JSON, up to the version if it is an image.
    text: String,
}

impl<'r> AutomatedValues<'r> {
    /// Finds them.
    ///
    /// # Errors
    /// Fails if a file of the build cannot be read.
    pub fn of(
        tree: FileTree<'_>,
        render: &Render,
        object: &'r Rendered,
    ) -> Result<Self, ReadError> {
        let mut sites = Vec::new();
        gather_sites(&object.node, &mut Vec::new(), &mut sites);

        let (mut texts, mut values) = (BTreeMap::new(), Vec::new());
        for (path, site, node) in sites {
            let Some(file) = render.files.get(index(site.file)) else {
                continue;
            };
            let text = match texts.entry(file) {
                Entry::Occupied(known) => known.into_mut(),
                Entry::Vacant(new) => new.insert(text_with_marker(tree, file)?),
            };
            if let Some((above, rest)) = text
                .as_ref()
                .and_then(|text| text.split_at_checked(site.at as usize))
                && let Some((_, policy)) =
                    rest.lines().next().and_then(|line| line.split_once(MARKER))
            {
                let at = Location {
                    path: file.clone(),
                    line: u32::try_from(above.matches('\n').count() + 1).ok(),
                    field: Some(NodePath::of_steps(path.clone()).to_string()),
                };
                values.push(AutomatedValue {
                    text: without_version(node.to_value().to_string()),
                    path,
                    at,
                    policy: policy.trim().replace(":digest", ":tag"),
                });
            }
        }
        Ok(Self { object, values })
    }

    pub fn is_empty(&self) -> bool {
        self.values.is_empty()
    }

    /// Returns a marked line whose field a later render of the object takes from a line without that marker.
    pub fn overridden_in(&self, later: &AutomatedValues<'_>) -> Option<&Location> {
        self.overridden(later).first().map(|value| &value.at)
    }

    /// Returns the image of each such field; `None` for a field that is no image. The images in the values of a
    /// HelmRelease are left out.
    pub fn overridden_images(&self, later: &AutomatedValues<'_>) -> Vec<Option<&str>> {
        let is_image_value = |value: &AutomatedValue| match &value.path[..] {
            [
                Step::Key(spec),
                Step::Key(values),
                rest @ ..,
                Step::Key(key),
            ] => {
                (&**spec, &**values) == ("spec", "values")
                    && is_image_key(key)
                    && rest.iter().all(|it| matches!(it, Step::Key(_)))
            }
            _ => false,
        };

        let mut overridden = self.overridden(later);
        overridden.retain(|it| self.object.id.kind != "HelmRelease" || !is_image_value(it));
        overridden.into_iter().map(|it| self.image(it)).collect()
    }

    /// Returns each such image that a later render of the object has changed, as it was and as it is.
    pub fn changed_images(&self, later: &Rendered) -> Vec<[String; 2]> {
        let later = later.node.to_value();
        let changed = self.values.iter().filter_map(|value| {
            let old = self.image(value)?;
            let new = counterpart(&self.object.node, &later, &value.path)?.as_str()?;
            (old != new).then(|| [old, new].map(str::to_owned))
        });
        changed.collect()
    }

    fn image(&self, value: &AutomatedValue) -> Option<&str> {
        let mut steps = value.path.iter();
        let node = steps.try_fold(&self.object.node, |node, step| match step {
            Step::Key(key) => node.get(key),
            Step::Item(at) => node.items()?.get(*at),
        });
        let is_image = matches!(value.path.last(), Some(Step::Key(key)) if key == "image");
        node?.as_str().filter(|_| is_image)
    }

    fn overridden(&self, later: &AutomatedValues<'_>) -> Vec<&AutomatedValue> {
        let mut overridden = Vec::new();
        let [object, later_object] =
            [self.object, later.object].map(|object| object.node.to_value());
        let mut unmatched = Vec::from_iter(later.values.iter().map(|value| &value.policy));
        for value in &self.values {
            // The image of a renamed container is still there, under another path.
            let [count, later_count] = [&object, &later_object]
                .map(|object| object.to_string().matches(&value.text).count());
            if later_count < count
                && counterpart(&self.object.node, &later_object, &value.path).is_none()
            {
                continue;
            }
            match unmatched.iter().position(|policy| **policy == value.policy) {
                Some(found) => drop(unmatched.swap_remove(found)),
                None => overridden.push(value),
            }
        }
        overridden
    }
}

/// A line with a marker that an edit has changed, and that the automation will therefore set again.
pub struct ChangedLine<'t> {
    pub old: &'t str,
    pub new: &'t str,
}

impl<'t> ChangedLine<'t> {
    /// Finds them in two versions of a file.
    pub fn all(before: &'t str, after: &'t str) -> Vec<Self> {
        let marked = |text: &'t str| Vec::from_iter(text.lines().filter(|it| it.contains(MARKER)));
        let (old, new) = (marked(before), marked(after));
        let is_paired = old.len() == new.len();
        let lines = old.into_iter().zip(new).map(|(old, new)| Self { old, new });
        lines.filter(|it| is_paired && it.old != it.new).collect()
    }

    /// Returns the new value. A line whose key is gone has none.
    pub fn value(&self) -> Option<&'t str> {
        let (_, value) = self.new.split('#').next()?.split_once(": ")?;
        Some(value.trim().trim_matches(['"', '\''])).filter(|it| !it.is_empty())
    }

    /// Returns the ImagePolicy, as `NAMESPACE/NAME`.
    pub fn policy(&self) -> Option<String> {
        let (_, rest) = self.new.split_once(MARKER)?;
        let mut parts = rest.split('"').nth(1)?.split(':');
        Some(format!("{}/{}", parts.next()?, parts.next()?))
    }
}

fn without_version(mut image: String) -> String {
    let name_and_tag = image.split('@').next().unwrap_or_default();
    image.truncate(name_and_tag.rfind(':').unwrap_or(name_and_tag.len()));
    image
}

fn gather_sites<'n>(
    node: &'n Node,
    path: &mut Vec<Step>,
    sites: &mut Vec<(Vec<Step>, Site, &'n Node)>,
) {
    let mut descend = |step: Step, node: &'n Node| {
        path.push(step);
        gather_sites(node, path, sites);
        path.pop();
    };
    match &node.content {
        Content::Sequence(items) => items
            .iter()
            .enumerate()
            .for_each(|(at, item)| descend(Step::Item(at), item)),
        Content::Mapping(fields) => fields
            .iter()
            .for_each(|(key, field)| descend(Step::Key(key.clone()), field)),
        Content::Scalar(_) => {
            sites.extend(version_site(&node.supplier).map(|site| (path.clone(), site, node)));
        }
    }
}

/// Of an image only the version counts, because a new name lets later releases through. A digest wins over a tag.
fn version_site(supplier: &Supplier) -> Option<Site> {
    let Supplier::Image(parts) = supplier else {
        return crate::supplier::site(supplier).map(|(_, site)| site);
    };
    match parts
        .digest
        .as_ref()
        .or(parts.tag.as_ref())
        .unwrap_or(&parts.name)
    {
        ImagePart::Entry(site) => Some(*site),
        ImagePart::Before(supplier) => version_site(supplier),
    }
}

fn text_with_marker(tree: FileTree<'_>, file: &RepoPath) -> Result<Option<String>, ReadError> {
    let Some(FileEntry::Regular { content, .. }) = tree.files.get(file) else {
        return Ok(None);
    };
    let model::Content::Bytes(bytes) = tree.contents.read(content)? else {
        return Ok(None);
    };
    Ok(yaml::encoding::decode(&bytes)
        .filter(|text| text.contains(MARKER))
        .map(String::from))
}
