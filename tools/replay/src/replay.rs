//! Replays one commit.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::rc::Rc;

use anyhow::Result;
use model::wildcard;
use similar::TextDiff;

use crate::cluster::{Cluster, Follower, Origin};
use crate::difference::{Change, Difference, Obstacle, Unrendered};
use crate::history::Commit;
use crate::operator::{Operator, Options, Planned, Site, Tally};
use crate::render::Renderer;
use crate::roots::Root;
use crate::tree::{Tree, is_yaml};
use crate::verdict::{self, Agreement, Class, Reason};

pub(crate) struct Replay<'a> {
    pub(crate) renderer: &'a Renderer,
    pub(crate) origin: &'a Origin,
    pub(crate) roots: &'a [Root],
    /// The values of `--shared-with`.
    pub(crate) groups: &'a [String],
    pub(crate) options: Options,
    pub(crate) operator: Operator<'a>,
    /// The state in which each root was last needed. It keeps that root's renders for the next commit.
    pub(crate) last: Vec<(Rc<Tree>, Rc<Cluster>)>,
}

/// The result for one commit.
pub(crate) struct Replayed {
    pub(crate) class: Class,
    pub(crate) reason: Option<Reason>,
    /// The cluster that it was replayed for, and what was left out.
    pub(crate) scope: String,
    pub(crate) is_only_version: bool,
    /// The edited fields, the refusals and the planner's diff.
    pub(crate) details: String,
}

/// The part of a commit that is replayed.
struct Task<'a> {
    root: usize,
    destination: Option<&'a str>,
    changes: Vec<&'a Change>,
    unrendered: &'a [Unrendered],
}

impl Replay<'_> {
    /// Replays a commit for the first cluster in which it changes an existing object.
    pub(crate) fn commit(&mut self, commit: &Commit, trees: &[Rc<Tree>; 2]) -> Result<Replayed> {
        let (mut unrendered, mut other) = (None, None);
        for root in 0..self.roots.len() {
            let before = self.cluster(root, &trees[0])?;
            let after = self.derived(root, &before, trees)?;
            let difference = Difference::between(self.renderer, &before, &after);
            let difference = self.visible(difference.without_new_versions());

            let edits = difference.changes.iter().filter(|it| it.edit().is_some());
            let replayed = edits
                .map(|it| it.destination.as_deref())
                .min()
                .map(|destination| {
                    let changes = difference.changes.iter();
                    let task = Task {
                        root,
                        destination,
                        changes: changes
                            .filter(|it| it.destination.as_deref() == destination)
                            .collect(),
                        unrendered: &difference.unrendered,
                    };
                    self.task(&task, commit, trees)
                });
            self.last[root] = (Rc::clone(&trees[1]), after);
            if let Some(replayed) = replayed {
                return replayed;
            }
            let first = difference.changes.first();
            other = other.or(first.map(|it| Reason::new("only new or removed objects", &it.id)));
            let first = difference.unrendered.first();
            unrendered = unrendered.or(first.map(|it| (root, reason_of(it))));
        }

        let (class, scope, reason) = match unrendered {
            Some((root, reason)) => (Class::Unrendered, self.roots[root].name.clone(), reason),
            None => (
                Class::NoEdit,
                String::new(),
                other.unwrap_or_else(|| self.without_effect(trees)),
            ),
        };
        Ok(Replayed {
            class,
            reason: Some(reason),
            scope,
            is_only_version: false,
            details: String::new(),
        })
    }

    /// Compares the chains of every cluster with the real programs, as far as a commit changes them, or wholly.
    pub(crate) fn chains(
        &mut self,
        commit: &Commit,
        trees: &[Rc<Tree>; 2],
        takes_all: bool,
        tally: &mut Tally,
    ) -> Result<()> {
        for root in 0..self.roots.len() {
            let before = self.cluster(root, &trees[0])?;
            let after = self.derived(root, &before, trees)?;
            let appliers = before.appliers.values();
            for destination in BTreeSet::from_iter(appliers.map(|it| it.destination.as_deref())) {
                let site = Site {
                    renderer: self.renderer,
                    name: &self.roots[root].name,
                    cluster: &before,
                    destination,
                    shared_with: &[],
                    commit: &commit.parent,
                    tree: &trees[0],
                };
                let next = (&*trees[1], &*after);
                self.operator.judge_chains(&site, next, takes_all, tally)?;
            }
            self.last[root] = (Rc::clone(&trees[1]), after);
        }
        Ok(())
    }

    /// Says why a commit changes no object. Many files without a reader point to a missing root.
    fn without_effect(&self, [before, after]: &[Rc<Tree>; 2]) -> Reason {
        let changes = after.files().changes_since(before.files());
        let files = || changes.iter().map(|change| &change.path);
        let jobs = || self.last.iter().flat_map(|(_, cluster)| cluster.jobs());
        match files().find(|file| jobs().any(|job| job.reads(file))) {
            Some(file) => Reason::new("the objects stay the same", file),
            None => {
                let shown = files().find(|file| is_yaml(file)).or(files().next());
                Reason::new(
                    "no deployment reads its files",
                    shown.map_or("", |it| it.as_str()),
                )
            }
        }
    }

    fn task(
        &mut self,
        task: &Task<'_>,
        commit: &Commit,
        trees: &[Rc<Tree>; 2],
    ) -> Result<Replayed> {
        let (name, cluster) = (
            &self.roots[task.root].name,
            self.cluster(task.root, &trees[0])?,
        );
        let shared = self.shared_with(name);
        let site = Site {
            renderer: self.renderer,
            name,
            cluster: &cluster,
            destination: task.destination,
            shared_with: &shared,
            commit: &commit.parent,
            tree: &trees[0],
        };
        let planned = self.operator.plan(&site, &task.changes)?;
        let (class, reason) = self.judge(task, &planned, &shared, trees)?;

        let mut scope = name.clone();
        scope.extend(task.destination.into_iter().flat_map(|it| [" to ", it]));
        if task.changes.iter().any(|it| it.edit().is_none()) {
            scope.push_str(", without new and removed objects");
        }
        if !task.unrendered.is_empty() {
            scope.push_str(", without what cannot be rendered");
        }
        Ok(Replayed {
            class,
            reason,
            scope,
            is_only_version: verdict::is_only_version(&task.changes),
            details: details(task, &planned, &trees[0])?,
        })
    }

    fn judge(
        &mut self,
        task: &Task<'_>,
        planned: &Planned,
        shared: &[String],
        [before, after]: &[Rc<Tree>; 2],
    ) -> Result<(Class, Option<Reason>)> {
        let trees = [Rc::clone(before), Rc::clone(&planned.tree)];
        let (mut own, mut unknown) = (Vec::new(), None);
        for root in (0..self.roots.len()).filter(|_| !planned.files.is_empty()) {
            let name = &self.roots[root].name;
            let old = self.cluster(root, before)?;
            let new = self.derived(root, &old, &trees)?;
            let difference = self.visible(Difference::between(self.renderer, &old, &new));

            for it in &difference.unrendered {
                let is_theirs = root == task.root
                    && task
                        .unrendered
                        .iter()
                        .any(|theirs| theirs.applier == it.applier);
                let message = format!("{} of {name}: {}", it.applier, it.reason);
                let cause = match it.kind {
                    Obstacle::Broken => "a deployment no longer renders",
                    _ if is_theirs || shared.contains(name) => continue,
                    Obstacle::Remote => "another deployment changes",
                    Obstacle::Unknown => {
                        unknown = Some(Reason::new("another reader of our files", message));
                        continue;
                    }
                };
                return Ok((Class::Wrong, Some(Reason::new(cause, message))));
            }
            for change in difference.changes {
                if root == task.root && change.destination.as_deref() == task.destination {
                    own.push(change);
                } else if !shared.contains(name) {
                    let message = format!("{} of {} in {name}", change.id, change.applier);
                    return Ok((
                        Class::Wrong,
                        Some(Reason::new("another cluster changes", message)),
                    ));
                }
            }
        }

        Ok(
            match verdict::compare(&task.changes, &Vec::from_iter(&own)) {
                Agreement::Differs(reason) => (Class::Wrong, Some(reason)),
                Agreement::Lacks(field) => match planned.refusals.first() {
                    Some(refusal) => (Class::Refused, Some(refusal.clone())),
                    None => (
                        Class::Wrong,
                        Some(Reason::new("an edit is neither written nor refused", field)),
                    ),
                },
                Agreement::Complete if unknown.is_some() => (Class::Unrendered, unknown),
                Agreement::Complete => {
                    match verdict::has_our_lines([before, after], &planned.tree, &planned.files) {
                        true => (Class::SameLines, None),
                        false => (Class::SameRender, None),
                    }
                }
            },
        )
    }

    /// An applier that cannot be rendered is the edited object itself, if the operator watches it.
    fn visible(&self, mut difference: Difference) -> Difference {
        let Difference {
            changes,
            unrendered,
        } = &mut difference;
        unrendered.retain(|it| {
            let is_edited = changes.iter().any(|change| change.id == it.applier);
            it.kind == Obstacle::Broken || !is_edited || self.options.gap(&it.applier).is_some()
        });
        changes.retain(|change| unrendered.iter().all(|it| it.applier != change.id));
        difference
    }

    fn shared_with(&self, root: &str) -> Vec<String> {
        let has = |group: &str, root: &str| group.split(',').any(|it| wildcard::matches(it, root));
        let groups = self.groups.iter().filter(|group| has(group, root));
        let names = self.roots.iter().map(|other| other.name.clone());
        let shared = names.filter(|other| other != root && groups.clone().any(|it| has(it, other)));
        shared.collect()
    }

    fn cluster(&mut self, root: usize, tree: &Rc<Tree>) -> Result<Rc<Cluster>> {
        let cluster = match self.last.get(root) {
            Some((known, cluster)) => self.derived(root, cluster, &[known, tree].map(Rc::clone))?,
            None => self.follow(root, tree)?,
        };
        let state = (Rc::clone(tree), Rc::clone(&cluster));
        // Roots are first needed in their order.
        match self.last.get_mut(root) {
            Some(last) => *last = state,
            None => self.last.push(state),
        }
        Ok(cluster)
    }

    /// Returns a root's state in the second tree, given that in the first.
    fn derived(
        &self,
        root: usize,
        known: &Rc<Cluster>,
        [old, new]: &[Rc<Tree>; 2],
    ) -> Result<Rc<Cluster>> {
        let changes = new.files().changes_since(old.files());
        match changes.iter().any(|it| known.may_read(it, old)) {
            true => self.follow(root, new),
            false => Ok(Rc::clone(known)),
        }
    }

    fn follow(&self, root: usize, tree: &Rc<Tree>) -> Result<Rc<Cluster>> {
        let follower = Follower {
            renderer: self.renderer,
            origin: self.origin,
            tree,
        };
        follower.cluster(&self.roots[root]).map(Rc::new)
    }
}

fn reason_of(unrendered: &Unrendered) -> Reason {
    let cause = unrendered.reason.split(':').next().unwrap_or_default();
    Reason::new(
        cause,
        format!("{}: {}", unrendered.applier, unrendered.reason),
    )
}

fn details(task: &Task<'_>, planned: &Planned, before: &Tree) -> Result<String> {
    let mut text = String::new();
    for change in task.changes.iter().filter(|it| it.edit().is_some()) {
        for leaf in verdict::changed_leaves(change) {
            writeln!(text, "    edit: {}", verdict::describe(change, &leaf))?;
        }
    }
    for refusal in &planned.refusals {
        writeln!(text, "    refusal: {}", refusal.message)?;
    }
    for file in &planned.files {
        let diff = TextDiff::from_lines(before.text(file), planned.tree.text(file));
        let diff = diff
            .unified_diff()
            .header(file.as_str(), file.as_str())
            .to_string();
        diff.lines()
            .try_for_each(|line| writeln!(text, "    {line}"))?;
    }
    Ok(text)
}
