//! Tries guesses against a render, for one changed value after the other.

use std::collections::BTreeSet;

use kustomize::overlay::Overlay;
use model::{FileTree, RepoPath};
use serde_json::Value;

use crate::guess::{Guess, Subject};
use crate::path::{Change, changes};
use crate::source::Source;
use crate::{Files, Obstacle, Stop, evaluated};

/// How many guesses of each kind are rendered for one value.
const MAX_TRIALS: usize = 3;
/// How many values one edit may change.
const MAX_CHANGES: usize = 20;

/// What renders a document from files.
pub(crate) trait Producer {
    /// Returns the files that may have the line.
    fn sources(&self, tree: FileTree<'_>, subject: &Subject<'_>) -> Result<Vec<Source>, Stop>;

    /// Returns `None` if these files give no such document.
    fn render(&mut self, tree: FileTree<'_>) -> Result<Option<Rendered>, Stop>;

    /// Returns why a change of a file is not allowed, although it renders as it should.
    fn obstacle(&mut self, file: &RepoPath, after: FileTree<'_>) -> Result<Option<Obstacle>, Stop>;

    /// Returns the guess that would override another, in a file that fewer deployments read.
    fn override_of(&self, _guess: &Guess, _sources: &[Source]) -> Option<Guess> {
        None
    }

    /// Whether a new key in a file gets our comment.
    fn marks_keys_in(&self, _file: &RepoPath) -> bool {
        false
    }
}

pub(crate) struct Rendered {
    pub(crate) document: Value,
    /// Whether another document has changed too.
    pub(crate) changes_others: bool,
}

/// Returns the files with which the producer renders `after` in place of `before`, and nothing else changes.
pub(crate) fn search(
    producer: &mut dyn Producer,
    tree: FileTree<'_>,
    [before, after]: [&Value; 2],
    siblings: &BTreeSet<String>,
) -> Result<Files, Stop> {
    let all = changes(before, after);
    if all.len() > MAX_CHANGES {
        return Err(Stop::refused(format!(
            "it changes more than {MAX_CHANGES} values"
        )));
    }
    // A parent would evaluate such text as a template, a variable or a reference to a secret.
    let adds_evaluated_text = |it: &Change| {
        let [old, new] = [&it.old, &it.new].map(|it| it.as_ref().unwrap_or(&Value::Null));
        let is_new_key_evaluated =
            it.old.is_none() && evaluated::gains_action("", it.keys().last().unwrap_or_default());
        is_new_key_evaluated || evaluated::has_new_action(old, new)
    };
    if all.iter().any(adds_evaluated_text) {
        return Err(Stop::refused(evaluated::REASON));
    }

    let (mut files, mut current) = (Files::new(), before.clone());
    loop {
        let open = changes(&current, after);
        let Some(change) = open.first() else {
            return Ok(files);
        };
        let overlay = Overlay::new(tree, &files);
        let step = Step {
            tree: overlay.tree(),
            change,
            open: &open,
            wanted: after,
        };
        let (file, content, document) = step.find(producer, &Subject::new(&current, siblings))?;
        files.insert(file, Some(content));
        current = document;
    }
}

/// The search for one value.
struct Step<'a> {
    tree: FileTree<'a>,
    change: &'a Change,
    /// All changes that are still to be made.
    open: &'a [Change],
    wanted: &'a Value,
}

/// A file, its new content, and the document that it gives.
type Found = (RepoPath, Vec<u8>, Value);

enum Trial {
    Found(Found),
    /// The line sets the value, and may not be written.
    Blocked(Obstacle),
    Missed,
}

impl Step<'_> {
    fn find(&self, producer: &mut dyn Producer, subject: &Subject<'_>) -> Result<Found, Stop> {
        let sources = producer.sources(self.tree, subject)?;
        let guesses = subject.guesses(&sources, self.change);
        let (mut tried, mut blocked) = (Vec::new(), None);

        for kind in [guesses.lines, guesses.maps] {
            let limit = tried.len() + MAX_TRIALS;
            for guess in kind {
                // A further guess would override the line that sets the image, and hide the pipeline's next release.
                let is_image_line_blocked = blocked.is_some() && self.is_image();
                if tried.len() >= limit || is_image_line_blocked {
                    break;
                }
                // A line of the values sets it, and a template would only work around that.
                if blocked.is_some() && sources[guess.source].is_template {
                    continue;
                }
                let own = producer.override_of(&guess, &sources);
                let guess = own.unwrap_or(guess);
                // An override goes if the line below it has the wanted value. Otherwise it would hide the next release.
                let is_override = guess.new.is_some()
                    && sources[guess.source].is_own(guess.document, &guess.path);
                let removal = is_override.then(|| guess.as_removal());
                for guess in removal.iter().chain([&guess]) {
                    match self.trial(producer, &sources[guess.source], guess, &mut tried)? {
                        Trial::Found(found) => return Ok(found),
                        Trial::Blocked(obstacle) => drop(blocked.get_or_insert(obstacle)),
                        Trial::Missed => {}
                    }
                }
            }
        }
        let missing = || {
            let key = self.change.keys().last().unwrap_or_default();
            Obstacle::new(format!("no line was found that sets {key} for it alone"))
        };
        Err(Stop::Refused(blocked.unwrap_or_else(missing)))
    }

    fn trial(
        &self,
        producer: &mut dyn Producer,
        source: &Source,
        guess: &Guess,
        tried: &mut Vec<(RepoPath, Vec<u8>)>,
    ) -> Result<Trial, Stop> {
        let (file, place) = (&source.file, (guess.document, &guess.path[..]));
        let content = source.edit(place, guess.new.as_ref(), producer.marks_keys_in(file));
        let Some(content) =
            content.filter(|it| !tried.iter().any(|known| (&known.0, &known.1) == (file, it)))
        else {
            return Ok(Trial::Missed);
        };
        tried.push((file.clone(), content.clone()));

        let after = Overlay::new(
            self.tree,
            &Files::from([(file.clone(), Some(content.clone()))]),
        );
        let rendered = producer.render(after.tree())?;
        let Some(rendered) = rendered.filter(|it| self.change.is_made_in(&it.document)) else {
            return Ok(Trial::Missed);
        };
        let mut left = changes(&rendered.document, self.wanted).into_iter();
        let obstacle = if rendered.changes_others {
            Some(Obstacle::new(format!(
                "{file} sets it in a line that something else depends on too"
            )))
        } else if left.any(|it| !self.open.contains(&it)) {
            Some(Obstacle::new(format!(
                "{file} sets it in a line that also gives another value"
            )))
        } else {
            producer.obstacle(file, after.tree())?
        };
        Ok(match obstacle {
            None => Trial::Found((file.clone(), content, rendered.document)),
            Some(obstacle) => Trial::Blocked(Obstacle {
                file: Some(file.clone()),
                line: source.line(guess.document, &guess.path),
                ..obstacle
            }),
        })
    }

    fn is_image(&self) -> bool {
        let key = self.change.keys().last().unwrap_or_default().to_lowercase();
        self.change.old.is_some()
            && ["image", "tag", "digest", "version"]
                .iter()
                .any(|it| key.ends_with(it))
    }
}
