//! Judges a changed line of a parent or of a chart, by the documents that those render with it.
//!
//! Exactly one document may change, in this render and in that of every other parent that reads the file.

use deployed::{Given, GivenObject, Parent};
use model::{FileTree, RepoPath};
use serde_json::Value;

use crate::document::without;
use crate::path::{Change, Step, changes, get, set};
use crate::text::text_of;
use crate::{Declaration, Helm, Obstacle, Route, Siblings, Site, Stop, lend};

/// More Applications with one line of an image are a default for all, and no variants of one program.
const MAX_SIBLINGS: usize = 3;

/// One value of a document that a line has to change.
pub(crate) struct LineGoal<'a> {
    pub(crate) change: &'a Change,
    /// All changes that are still to be made.
    pub(crate) open: &'a [Change],
    pub(crate) wanted: &'a Value,
}

pub(crate) enum Verdict {
    /// With the document that results.
    Verified(Value),
    /// The line sets the value, and may not be written.
    Blocked(Obstacle),
    Missed,
}

/// Judges a tree in which one file has changed.
pub(crate) type Verify<'a> =
    dyn FnMut(&LineGoal<'_>, &RepoPath, FileTree<'_>) -> Result<Verdict, Stop> + 'a;

impl LineGoal<'_> {
    /// Returns the value's key, or the name of the parameter that has it.
    fn name(&self) -> String {
        let parameter = match &self.change.path[..] {
            [item @ .., Step::Key(key)] if key == "value" => get(self.wanted, item),
            _ => None,
        };
        let name = parameter.as_ref().and_then(|it| it["name"].as_str());
        name.or(self.change.keys().last())
            .unwrap_or_default()
            .to_owned()
    }

    pub(crate) fn is_image(&self) -> bool {
        let key = self.name().to_lowercase();
        self.change.old.is_some()
            && ["image", "tag", "digest", "version"]
                .iter()
                .any(|it| key.ends_with(it))
    }

    pub(crate) fn judge(&self, file: &RepoPath, document: Value, do_others_stay: bool) -> Verdict {
        let blocked = |effect| {
            Verdict::Blocked(Obstacle::new(format!(
                "{file} sets it in a line that {effect}"
            )))
        };
        let mut left = changes(&document, self.wanted).into_iter();
        if !self.change.is_made_in(&document) {
            Verdict::Missed
        } else if !do_others_stay {
            blocked("something else depends on too")
        } else if left.any(|it| !self.open.contains(&it)) {
            blocked("also gives another value")
        } else {
            Verdict::Verified(document)
        }
    }
}

/// The parent that gives one child its document.
pub(crate) struct Parents<'a, 'h> {
    pub(crate) route: &'a Route,
    pub(crate) site: Site<'a>,
    pub(crate) helm: Helm<'a, 'h>,
    pub(crate) declared: &'a Declaration,
    /// All that the edit changes in that document.
    pub(crate) changes: &'a [Change],
    pub(crate) siblings: Siblings,
}

impl Parents<'_, '_> {
    pub(crate) fn verify(
        &mut self,
        goal: &LineGoal<'_>,
        file: &RepoPath,
        after: FileTree<'_>,
    ) -> Result<Verdict, Stop> {
        let given = self.render(&self.route.parent, after)?;
        let position = given.as_ref().and_then(|it| it.position(&self.route.child));
        let Some((given, position)) = given.zip(position) else {
            return Ok(Verdict::Missed);
        };
        let (before, document) = (self.declared.whole(), &given.objects[position].value);
        let private = &self.declared.private;
        let do_others_stay = private
            .iter()
            .all(|it| get(before, it) == get(document, it))
            && position == self.declared.position
            && self.do_siblings_stay(goal, &given);

        let document = without(&self.without_echoes(before, document.clone()), private);
        Ok(match goal.judge(file, document, do_others_stay) {
            verified @ Verdict::Verified(_) => self
                .other_reader(file, after)?
                .map_or(verified, Verdict::Blocked),
            verdict => verdict,
        })
    }

    /// Takes back the annotations that only repeat a changed value, such as the tag for a dashboard.
    fn without_echoes(&self, before: &Value, mut document: Value) -> Value {
        let replaced = self
            .changes
            .iter()
            .filter_map(|it| text_of(it.old.as_ref()?).zip(text_of(it.new.as_ref()?)));
        let replaced = Vec::from_iter(replaced);
        for change in changes(before, &document) {
            let keys = Vec::from_iter(change.keys());
            let texts = [&change.old, &change.new].map(|it| it.as_ref().and_then(Value::as_str));
            if let (["metadata", "annotations", key], [Some(was), Some(is)]) = (&keys[..], texts)
                && !key.contains("argoproj.io")
                && !key.contains("fluxcd.io")
                && replaced
                    .iter()
                    .any(|(old, new)| was.replace(old, new) == is)
            {
                set(&mut document, &change.path, change.old.as_ref());
            }
        }
        document
    }

    /// Whether nothing else than the child has changed, apart from what may change with it.
    fn do_siblings_stay(&self, goal: &LineGoal<'_>, given: &Given) -> bool {
        let (before, child) = (&self.declared.given.objects, self.declared.child());
        let shares_set = self.site.readers.shares_set(&self.declared.file);

        let mut with_same_image = 0;
        for (at, (old, new)) in before.iter().zip(&given.objects).enumerate() {
            let is_other_cluster =
                child.element.is_some() && (old.set, old.element) == (child.set, child.element);
            if at == self.declared.position
                || old.value == new.value
                || (is_other_cluster && shares_set)
            {
                continue;
            }

            if Some(at) == child.set && !new.is_inexact && self.only_generates(old, new) {
                continue;
            }
            if is_other_cluster || !self.shares_image(goal, old, new) {
                return false;
            }
            with_same_image += 1;
        }
        before.len() == given.objects.len() && with_same_image <= MAX_SIBLINGS
    }

    /// Whether the child's set has changed only in what it generates. The template of a cluster generator is also for
    /// the clusters that come later, so there only an element may change.
    fn only_generates(&self, old: &GivenObject, new: &GivenObject) -> bool {
        let is_for_clusters = self.declared.child().element.is_some();
        changes(&old.value, &new.value)
            .iter()
            .all(|it| match Vec::from_iter(it.keys().take(2))[..] {
                ["spec", "generators"] if is_for_clusters => it.keys().any(|key| key == "elements"),
                ["spec", "generators" | "template" | "inputs" | "resources"] => !is_for_clusters,
                _ => false,
            })
    }

    /// Whether another Application of the child's cluster gets the same new image, and nothing else.
    fn shares_image(&self, goal: &LineGoal<'_>, old: &GivenObject, new: &GivenObject) -> bool {
        let cluster =
            |it: &Value| ["name", "server"].map(|key| it["spec"]["destination"][key].clone());
        let is_same = |it: &Change| {
            it.keys().any(|key| key == "helm")
                && (&it.old, &it.new) == (&goal.change.old, &goal.change.new)
        };

        self.siblings == Siblings::MayShareImage
            && goal.is_image()
            && cluster(&old.value) == cluster(self.declared.whole())
            && changes(
                &old.value,
                &self.without_echoes(&old.value, new.value.clone()),
            )
            .iter()
            .all(is_same)
    }

    /// Returns why the file may not be written, as when the parent of another environment would change with it.
    fn other_reader(
        &mut self,
        file: &RepoPath,
        after: FileTree<'_>,
    ) -> Result<Option<Obstacle>, Stop> {
        if let Some(obstacle) = self.site.obstacle_to(file) {
            return Ok(Some(obstacle));
        }
        let own = (&self.route.parent, &self.declared.given);
        let others = match self.site.readers.others_of_input(own, file) {
            Ok(others) => others,
            Err(obstacle) => return Ok(Some(obstacle.into())),
        };
        for (other, obstacle) in others {
            // A chart that reads the file of one environment by its name is not followed.
            if self.route.parent.values_files().contains(file)
                && !other.values_files().contains(file)
                && file.file_name() != "values.yaml"
            {
                continue;
            }
            let both = self
                .render(&other, self.site.tree)?
                .zip(self.render(&other, after)?);
            if both.is_none_or(|(old, new)| old.objects != new.objects) {
                return Ok(Some(obstacle.into()));
            }
        }
        Ok(None)
    }

    /// Returns `None` if it cannot be rendered.
    fn render(&mut self, parent: &Parent, tree: FileTree<'_>) -> Result<Option<Given>, Stop> {
        match self.route.render(parent, tree, lend(&mut self.helm)) {
            Err(Stop::Refused(_)) => Ok(None),
            rendered => rendered.map(Some),
        }
    }
}

/// Judges the output of a chart with a changed template, in which the object at a position has to change.
pub(crate) fn verify_output(
    goal: &LineGoal<'_>,
    file: &RepoPath,
    (before, position): (&[Value], usize),
    after: Vec<Value>,
) -> Verdict {
    if after.len() != before.len() {
        return Verdict::Missed;
    }
    let pairs = before.iter().zip(after);
    let mut after = Vec::from_iter(pairs.map(|(old, new)| without_checksums(old, new)));
    let document = std::mem::replace(&mut after[position], before[position].clone());
    goal.judge(file, document, after == before)
}

/// Takes back the checksums with which a chart restarts its Pods.
fn without_checksums(before: &Value, mut after: Value) -> Value {
    let is_hash = |value: &Option<Value>| {
        let text = value.as_ref().and_then(Value::as_str).unwrap_or_default();
        text.len() >= 32 && text.chars().all(|it| it.is_ascii_hexdigit())
    };
    let is_checksum = |it: &Change| {
        it.keys().any(|key| key == "annotations") && is_hash(&it.old) && is_hash(&it.new)
    };
    for change in changes(before, &after).into_iter().filter(is_checksum) {
        set(&mut after, &change.path, change.old.as_ref());
    }
    after
}
