//! Removes marked overrides that an edit has made unnecessary, so that later changes of the base reach the folder.
//!
//! An override is unnecessary if the build without it gives the same objects. So is a mapping that the edit has emptied,
//! if the build creates it anyway.

use model::{FileTree, FolderPath, RepoPath};
use serde_json::{Map, Value};

use super::delta::Steps;
use super::marker::{self, IDENTITY, at, children};
use super::target::{DesiredValue, FileLocation, InputEdit, Part, Target, Written};
use super::{Changed, DesiredChange, in_place, position, text};
use crate::load::Loader;
use crate::overlay::Overlay;
use crate::{BuildError, Cache, Render, build_with};
use yaml::Step;
use yaml::encoding;

/// Removes what is no longer needed from the changed files.
pub(super) fn remove(
    tree: FileTree<'_>,
    (root, render): (&FolderPath, &Render),
    desired_changes: &[DesiredChange],
    mut changed: Changed,
    cache: &mut Cache,
) -> Result<Changed, BuildError> {
    let has_landed =
        |desired: &&DesiredChange| changed.landed.iter().any(|(key, _)| *key == desired.object);
    let landed = desired_changes.iter().filter(has_landed);
    let landed = landed.filter_map(|desired| Some((position(render, &desired.object)?, desired)));
    let check = Check {
        tree,
        root,
        render,
        landed: landed.collect(),
    };
    for file in changed.files.keys().cloned().collect::<Vec<_>>() {
        let before = Loader::new(tree, cache).bytes(&file)?.unwrap_or_default();
        let after = &changed.files[&file];
        let overrides = candidates(&file, &before, after)
            .into_iter()
            .map(|chain| (chain, true));
        let emptied = emptied(&file, &before, after)
            .into_iter()
            .map(|chain| (chain, false));
        for (chain, is_override) in overrides.chain(emptied).collect::<Vec<_>>() {
            'chain: for path in chain {
                let longer = changed.files[&file].clone();
                for shorter in removals(&file, &longer, &path) {
                    changed.files.insert(file.clone(), shorter);
                    if check.holds(&changed, is_override, cache)? {
                        continue 'chain;
                    }
                }
                changed.files.insert(file.clone(), longer);
                break;
            }
        }
    }
    Ok(changed)
}

/// Returns what to try removing, from the end of the file so that positions stay valid. Each chain leads from a changed
/// value up to its marker, and ends at the first value that is needed.
fn candidates(file: &RepoPath, before: &[u8], after: &[u8]) -> Vec<Vec<Steps>> {
    let (Some(before), Some(after)) = (encoding::decode(before), encoding::decode(after)) else {
        return Vec::new();
    };
    let mut marked = marker::marked(file, &after);
    if marked.is_empty() {
        return Vec::new();
    }
    marked.sort();
    let was_marked = marker::marked(file, &before);
    let (old, new) = (
        marker::expanded(file, &before),
        marker::expanded(file, &after),
    );
    let mut chains = Vec::new();
    for own in marked.into_iter().rev() {
        let Some(value) = at(&new, &own) else {
            continue;
        };
        // A new key of an entry may replace another of ours, as a tag does a digest.
        let replaces = own.len() == 4 && was_marked.iter().any(|it| it.starts_with(&own[..3]));
        let Some(old) = at(&old, &own).or(replaces.then_some(&Value::Null)) else {
            continue;
        };
        let mut paths = Vec::new();
        changes(old, value, &mut own.clone(), &mut paths);
        // An item that only names something keeps the order for another one.
        if paths.is_empty() && !is_scaffolding(value, own.last()) {
            continue;
        }
        let inner = paths.into_iter().rev().filter(|path| *path != own);
        chains.extend(inner.map(|path| {
            (own.len() + 1..=path.len())
                .rev()
                .map(|length| path[..length].to_vec())
                .collect()
        }));
        chains.push(vec![own]);
    }
    chains
}

/// Returns a chain for each mapping that an edit has emptied: it, and the parents that hold nothing else.
fn emptied(file: &RepoPath, before: &[u8], after: &[u8]) -> Vec<Vec<Steps>> {
    let count = |bytes: &[u8]| {
        bytes
            .windows(2)
            .filter(|pair| pair == b"{}" || pair == b"[]")
            .count()
    };
    let texts = (count(after) > count(before))
        .then(|| encoding::decode(before).zip(encoding::decode(after)));
    let Some((before, after)) = texts.flatten() else {
        return Vec::new();
    };
    let new = marker::expanded(file, &after);
    let mut paths = Vec::new();
    changes(
        &marker::expanded(file, &before),
        &new,
        &mut Steps::new(),
        &mut paths,
    );
    paths.retain(|path| {
        // The last variable of a patch leaves an empty list, which reads as if it cleared the base's.
        let is_env = matches!(path.last(), Some(Step::Key(key)) if key == "env");
        at(&new, path).is_some_and(|it| {
            it.as_object().is_some_and(Map::is_empty)
                || (is_env && it.as_array().is_some_and(Vec::is_empty))
        })
    });
    let holds_little = |path: &Steps| {
        matches!(path.last(), Some(Step::Key(_)))
            && at(&new, path).is_some_and(|it| children(it).len() < 2)
    };
    let chain = |path: Steps| {
        (1..=path.len())
            .rev()
            .map(|length| path[..length].to_vec())
            .take_while(holds_little)
            .collect()
    };
    paths.into_iter().map(chain).collect()
}

/// Whether a value is overridden as a whole: a scalar, or a list without a merge key.
fn is_atomic(value: &Value) -> bool {
    let has_identity = |item: &Value| IDENTITY.iter().any(|key| item.get(key).is_some());
    match value {
        Value::Object(_) => false,
        Value::Array(items) => !items.iter().all(has_identity),
        _ => true,
    }
}

/// Whether a value at a step sets nothing: it only has keys and names that lead to where values were.
fn is_scaffolding(value: &Value, step: Option<&Step>) -> bool {
    let is_item = matches!(step, Some(Step::Item(_)));
    !is_atomic(value)
        && children(value).iter().all(|(step, child)| {
            matches!(step, Step::Key(key) if is_item && (IDENTITY.contains(&key.as_str()) || is_unused_source(key, child)))
                || is_scaffolding(child, Some(step))
        })
}

/// The null beside the `value` or `valueFrom` of a variable goes with that.
fn is_unused_source(key: &str, value: &Value) -> bool {
    ["value", "valueFrom"].contains(&key) && value.is_null()
}

/// Collects the paths of the values that changed, and of those that lost a part.
fn changes(old: &Value, new: &Value, path: &mut Steps, found: &mut Vec<Steps>) {
    if old == new {
        return;
    }
    // The literals of a generator are overridden one by one.
    let is_whole = !path.is_empty()
        && is_atomic(new)
        && !matches!(&path[..], [_, _, _, Step::Key(key)] if key == "literals");
    let below = if is_whole { Vec::new() } else { children(new) };
    if below.is_empty() || below.len() < children(old).len() {
        found.push(path.clone());
    }
    for (step, value) in below {
        let old = at(old, std::slice::from_ref(&step)).unwrap_or(&Value::Null);
        path.push(step);
        changes(old, value, path, found);
        path.pop();
    }
}

/// Returns the ways to remove a value. Our tag and digest may have to go together, as either alone drops the base's other.
fn removals(file: &RepoPath, content: &[u8], path: &[Step]) -> Vec<Vec<u8>> {
    let alone = without(file, content, path);
    let both = alone.as_deref().and_then(|rest| {
        let (other, entry) = match path.split_last()? {
            (Step::Key(key), entry) if key == "newTag" => ("digest", entry),
            (Step::Key(key), entry) if key == "digest" => ("newTag", entry),
            _ => return None,
        };
        let other = [entry, &[Step::Key(other.to_owned())]].concat();
        let marked = marker::marked(file, &encoding::decode(rest)?);
        let is_ours = marked.iter().any(|own| other.starts_with(own));
        without(file, rest, &other).filter(|_| is_ours)
    });
    alone.into_iter().chain(both).collect()
}

/// Returns the file without a value, unless that holds other values or a person's comment. A list of a kustomization goes
/// with its last entry.
fn without(file: &RepoPath, content: &[u8], path: &[Step]) -> Option<Vec<u8>> {
    let before = encoding::decode(content)?;
    let all = marker::expanded(file, &before);
    let value = at(&all, path)?;
    let is_entry = path.len() == 3 && marker::is_kustomization(file);
    if !is_entry && !is_atomic(value) && !is_scaffolding(value, path.last()) {
        return None;
    }
    let is_last_entry = is_entry && children(at(&all, &path[..2])?).len() == 1;
    // Every `#` that is in no value belongs to a comment.
    let comments_in = |text: &str| {
        let in_values = marker::expanded(file, text)
            .to_string()
            .matches('#')
            .count();
        marker::without_marks(text)
            .matches('#')
            .count()
            .wrapping_sub(in_values)
    };
    let mut paths = is_last_entry.then(|| &path[..2]).into_iter().chain([path]);
    paths.find_map(|path| {
        let [Step::Item(document), way @ ..] = path else {
            return None;
        };
        let written = Written {
            document: *document,
            way: way.to_vec(),
            part: Part::Whole,
        };
        let target = Target {
            file: file.clone(),
            place: FileLocation::Value(written),
        };
        let after = text::edited(
            file,
            content,
            &[&InputEdit {
                target,
                says: DesiredValue::Nothing,
            }],
        )
        .ok()?;
        (comments_in(&encoding::decode(&after)?) == comments_in(&before)).then_some(after)
    })
}

/// What a build has to give.
struct Check<'c> {
    tree: FileTree<'c>,
    root: &'c FolderPath,
    /// The build before the edit.
    render: &'c Render,
    /// The changed objects, with their positions in it.
    landed: Vec<(usize, &'c DesiredChange)>,
}

impl Check<'_> {
    /// With `is_normalized`, values may differ from the desired ones if they mean the same to the API server.
    fn holds(
        &self,
        changed: &Changed,
        is_normalized: bool,
        cache: &mut Cache,
    ) -> Result<bool, BuildError> {
        let overlay = Overlay::new(self.tree, &changed.contents());
        let after = match build_with(overlay.tree(), self.root, cache) {
            Ok(after) => after,
            Err(BuildError::Refused(_)) => return Ok(false),
            Err(error) => return Err(error),
        };
        let mut pairs = self.render.objects.iter().zip(&after.objects).enumerate();
        Ok(self.render.objects.len() == after.objects.len()
            && self
                .render
                .unrendered
                .difference(&after.unrendered)
                .is_none()
            && pairs.all(|(at, (old, new))| {
                match self.landed.iter().find(|(landed, _)| *landed == at) {
                    Some((_, desired)) if !is_normalized => {
                        new.agrees_with(&in_place(&desired.wanted, new, &desired.object))
                    }
                    Some((_, desired)) => new.agrees_with(&in_place(
                        &desired.relative_to(new).wanted,
                        new,
                        &desired.object,
                    )),
                    None => old.stable_id() == new.stable_id() && new.is_unchanged_since(old),
                }
            }))
    }
}
