//! Removes overrides from their files, with everything that is only there for them.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use model::RepoPath;
use model::overrides::Lines;

use super::effect::is_container_list;
use super::marks::{Marks, Place, is_persons_comment};
use super::operations::{below, item_of};
use super::renumber::NewLines;

/// What the `{}` of a values file becomes while it has values.
const WAS_EMPTY_MAP: &str = "# {}";

/// The new content of files; `None` removes one.
pub type Contents = BTreeMap<RepoPath, Option<Vec<u8>>>;

/// The nodes and files that go.
pub(super) struct Removal<'m> {
    marks: &'m Marks,
    nodes: BTreeSet<Place>,
    files: BTreeSet<usize>,
    /// The containers that the base no longer has.
    gone: &'m [String],
    /// The lines that stay with another text.
    new_lines: NewLines,
}

impl<'m> Removal<'m> {
    pub(super) fn new(marks: &'m Marks, overrides: &[Place], gone: &'m [String]) -> Self {
        let mut removal = Self {
            marks,
            nodes: BTreeSet::new(),
            files: BTreeSet::new(),
            gone,
            new_lines: NewLines::new(),
        };
        for place in overrides {
            removal.nodes.insert(*place);
            removal.nodes.extend(marks.companions(*place));
        }
        while removal.widen() {}
        removal
    }

    /// Returns it with new texts for some of the lines that stay.
    pub(super) fn with_lines(self, new_lines: &NewLines) -> Self {
        Self {
            new_lines: new_lines.clone(),
            ..self
        }
    }

    /// Adds what the removed nodes leave without a purpose. Returns whether there was anything.
    fn widen(&mut self) -> bool {
        let count = self.nodes.len() + self.files.len();
        for place in self.nodes.clone() {
            let moves = self
                .marks
                .subtree(place)
                .filter_map(|it| self.marks.moves.get(&it));
            self.nodes.extend(moves);

            let rest = self.marks.siblings(place).into_iter();
            let rest = Vec::from_iter(rest.filter(|it| !self.nodes.contains(it)));
            let is_idle = rest.iter().all(|it| self.is_idle(*it));

            match self.marks.parent(place) {
                parent if self.marks.is_top_of_own_patch(place) && is_idle => {
                    self.files.extend(parent.is_none().then_some(place.file));
                    self.nodes.extend(self.marks.entry(place));
                }
                _ if self.marks.is_top_of_own_patch(place) => {
                    let unused = rest.iter().filter(|it| self.is_unused_test(**it, &rest));
                    self.nodes.extend(Vec::from_iter(unused.copied()));
                }
                Some(parent) if is_idle && self.goes_with_its_content(parent, &rest) => {
                    self.nodes.insert(parent);
                }
                // The patch's `metadata` stays for its name, unless that is all that is left of the patch.
                Some(parent) if is_idle && self.marks.is_top_of_own_patch(parent) => {
                    let mut tops = self.marks.outline(place).siblings(parent.node).into_iter();
                    if tops.all(|it| self.is_idle(place.at(it))) {
                        self.nodes.insert(parent);
                    }
                }
                _ => {}
            }
        }
        self.nodes.len() + self.files.len() > count
    }

    /// Whether a node sets nothing any more.
    fn is_idle(&self, place: Place) -> bool {
        let marks = self.marks;
        let is_named_only = marks.is_own(place)
            && (marks.node(place).key.is_none() || marks.node(place).is("metadata"))
            && !marks.node(place).children.is_empty()
            && marks.children(place).all(|it| self.is_idle(it));
        self.nodes.contains(&place) || marks.is_address(place) || is_named_only
    }

    /// A key without children would be a null, which deletes the field. So that goes even if it is a person's.
    fn goes_with_its_content(&self, place: Place, rest: &[Place]) -> bool {
        let (marks, node) = (self.marks, self.marks.node(place));
        match node.key {
            Some(_) if rest.is_empty() => marks.is_own(place) || !node.is_block_scalar(),
            Some(_) => marks.is_own(place) && !node.is("metadata"),
            None if rest.is_empty() && marks.is_post_renderer(place) => true,
            None => marks.is_own(place) && !self.is_needed_for_order(place),
        }
    }

    /// Kustomize moves patched containers to the front, so a patch names those before them.
    fn is_needed_for_order(&self, item: Place) -> bool {
        let Some(list) = self.marks.parent(item) else {
            return false;
        };
        let mut later = self.marks.children(list).filter(|it| *it > item);
        is_container_list(self.marks.name(list))
            && self.gone.iter().all(|it| it != self.marks.name(item))
            && later.any(|it| !self.is_idle(it))
    }

    /// Whether an operation tests a list item that none of the others changes.
    fn is_unused_test(&self, test: Place, operations: &[Place]) -> bool {
        let marks = self.marks;
        let item = item_of(marks.pointer(test));
        let list = item.rsplit_once('/').unwrap_or_default().0;
        let needs_it = |it: &Place| match marks.operation(*it) {
            Some("move") => below(marks.pointer(*it), list).is_some(),
            _ => below(marks.pointer(*it), item).is_some(),
        };
        let mut changes = operations.iter().filter(|it| marks.is_change(**it));
        marks.operation(test) == Some("test") && !changes.any(needs_it)
    }

    fn outermost(&self) -> impl Iterator<Item = Place> + '_ {
        self.nodes.iter().copied().filter(|place| {
            let mut outer = self.marks.upwards(*place).skip(1);
            !self.files.contains(&place.file) && outer.all(|it| !self.nodes.contains(&it))
        })
    }

    /// Returns the lines that go, for a person.
    pub(super) fn lines(&self) -> Vec<Lines> {
        let number = |index: &usize| u32::try_from(index + 1).unwrap_or(u32::MAX);
        let files = self.files.iter().map(|file| Lines {
            file: self.marks.files[*file].0.clone(),
            range: None,
        });
        let ranges = self.outermost().map(|place| {
            let lines = &self.marks.node(place).lines;
            Lines {
                file: self.marks.path(place).clone(),
                range: Some((number(lines.start()), number(lines.end()))),
            }
        });
        files.chain(ranges).collect()
    }

    /// Whether one of the lines has a comment of a person.
    pub(super) fn takes_a_comment(&self) -> bool {
        let files = self.files.iter().map(|file| &self.marks.files[*file].1);
        // A comment above a person's key may be about anything that follows.
        let has_comment = |place: Place| match self.marks.is_own(place) {
            true => self.marks.has_persons_comment(place),
            false => {
                let mut children = self.marks.children(place);
                is_persons_comment(self.marks.line(place))
                    || children.any(|it| self.marks.has_persons_comment(it))
            }
        };
        let mut tops = self
            .marks
            .places()
            .filter(|it| self.files.contains(&it.file) && self.marks.node(*it).parent.is_none());
        let mut margins = files
            .flat_map(|it| &it.lines)
            .filter(|it| it.starts_with('#'));
        self.outermost().any(has_comment)
            || tops.any(has_comment)
            || margins.any(|line| is_persons_comment(line))
    }

    /// Returns the lines of our operations with new positions, for the containers behind one that goes.
    fn renumbered(&self) -> NewLines {
        let marks = self.marks;
        let is_gone = |it: &&Place| {
            marks.node(**it).key.is_none() && self.gone.iter().any(|name| name == marks.name(**it))
        };
        let mut lines = self.new_lines.clone();
        // From the end, so that each position is still that of the patch. It names every container before a patched one.
        for item in self.nodes.iter().filter(is_gone).rev() {
            let Some(list) = marks
                .parent(*item)
                .filter(|it| is_container_list(marks.name(*it)))
            else {
                continue;
            };
            let position = marks.children(list).take_while(|it| it != item).count();
            let is_path = |it: &Place| {
                (marks.node(*it).is("path") || marks.is_move(*it))
                    && marks.is_own(*it)
                    && marks.have_same_object(*it, *item)
            };
            for path in marks.places().filter(is_path) {
                let line = lines
                    .entry((path.file, marks.node(path).first_line()))
                    .or_insert_with(|| marks.line(path).to_owned());
                *line = moved_up(line, marks.name(list), position).unwrap_or_else(|| line.clone());
            }
        }
        lines
    }

    /// Returns the changed files.
    pub(super) fn contents(&self) -> Contents {
        let mut ranges: BTreeMap<usize, Vec<&RangeInclusive<usize>>> = BTreeMap::new();
        for place in self.outermost() {
            let of_file = ranges.entry(place.file).or_default();
            of_file.push(&self.marks.node(place).lines);
        }

        let renumbered = self.renumbered();
        for (file, _) in renumbered
            .keys()
            .filter(|(file, _)| !self.files.contains(file))
        {
            ranges.entry(*file).or_default();
        }

        let edited = ranges.into_iter().map(|(file, ranges)| {
            let (path, outline) = &self.marks.files[file];
            let lines = outline.lines.iter().enumerate();
            let kept = lines.filter(|(at, _)| !ranges.iter().any(|it| it.contains(at)));
            let mut text = String::from_iter(
                kept.map(|(at, line)| renumbered.get(&(file, at)).unwrap_or(line).as_str()),
            );
            let has_nothing_left = outline
                .tops()
                .all(|node| self.nodes.contains(&Place { file, node }));
            if has_nothing_left && let Some(at) = text.rfind(WAS_EMPTY_MAP) {
                text.replace_range(at..at + WAS_EMPTY_MAP.len(), "{}");
            }
            (path.clone(), Some(text.into_bytes()))
        });
        let removed = self
            .files
            .iter()
            .map(|file| (self.marks.files[*file].0.clone(), None));
        edited.chain(removed).collect()
    }
}

/// Returns a line with the preceding index, if its paths lead to an item behind `position` of a list.
fn moved_up(line: &str, list: &str, position: usize) -> Option<String> {
    let (_, rest) = line.split_once(&format!("/{list}/"))?;
    let digits = rest.split(|it: char| !it.is_ascii_digit()).next()?;
    let index = digits.parse::<usize>().ok().filter(|it| *it > position)?;
    let [old, new] = [index, index - 1].map(|it| format!("/{list}/{it}"));
    Some(line.replace(&old, &new))
}
