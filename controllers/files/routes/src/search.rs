//! Takes the first guess that verifies, for one changed value after the other.

use std::collections::BTreeSet;

use kustomize::overlay::Overlay;
use model::{FileTree, RepoPath};
use serde_json::Value;

use crate::guess::{Guess, Subject};
use crate::path::{Change, changes};
use crate::source::Source;
use crate::verify::lines::{LineGoal, Verdict, Verify};
use crate::{Files, Obstacle, Stop, evaluated};

/// How many guesses of each kind are rendered for one value.
const MAX_TRIALS: usize = 3;
/// How many values one edit may change.
const MAX_CHANGES: usize = 20;

/// Where the lines of a document may be.
pub(crate) trait Lines {
    /// Returns the files that may have the line.
    fn sources(&self, tree: FileTree<'_>, subject: &Subject<'_>) -> Result<Vec<Source>, Stop>;

    /// Returns the guess that would override another, in a file that fewer deployments read.
    fn override_of(&self, _guess: &Guess, _sources: &[Source]) -> Option<Guess> {
        None
    }

    /// Whether a new key in a file gets our comment.
    fn marks_keys_in(&self, _file: &RepoPath) -> bool {
        false
    }
}

/// Returns the files that render `after` in place of `before`, and change nothing else.
pub(crate) fn search(
    (lines, verify): (&dyn Lines, &mut Verify<'_>),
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
        let mut step = Step {
            tree: overlay.tree(),
            goal: LineGoal {
                change,
                open: &open,
                wanted: after,
            },
            lines,
            verify,
        };
        let (file, content, document) = step.find(&Subject::new(&current, siblings))?;
        files.insert(file, Some(content));
        current = document;
    }
}

/// The search for one value.
struct Step<'a, 'v> {
    tree: FileTree<'a>,
    goal: LineGoal<'a>,
    lines: &'a dyn Lines,
    verify: &'a mut Verify<'v>,
}

/// A file, its new content, and the document that it gives.
type Found = (RepoPath, Vec<u8>, Value);

enum Trial {
    Found(Found),
    /// The line sets the value, and may not be written.
    Blocked(Obstacle),
    Missed,
}

impl Step<'_, '_> {
    fn find(&mut self, subject: &Subject<'_>) -> Result<Found, Stop> {
        let sources = self.lines.sources(self.tree, subject)?;
        let guesses = subject.guesses(&sources, self.goal.change);
        let (mut tried, mut blocked) = (Vec::new(), None);

        for kind in [guesses.lines, guesses.maps] {
            let limit = tried.len() + MAX_TRIALS;
            for guess in kind {
                // A further guess would override the line that sets the image, and hide the pipeline's next release.
                let is_image_line_blocked = blocked.is_some() && self.goal.is_image();
                if tried.len() >= limit || is_image_line_blocked {
                    break;
                }
                // A line of the values sets it, and a template would only work around that.
                if blocked.is_some() && sources[guess.source].is_template {
                    continue;
                }
                let own = self.lines.override_of(&guess, &sources);
                let guess = own.unwrap_or(guess);
                // An override goes if the line below it has the wanted value. Otherwise it would hide the next release.
                let is_override = guess.new.is_some()
                    && sources[guess.source].is_own(guess.document, &guess.path);
                let removal = is_override.then(|| guess.as_removal());
                for guess in removal.iter().chain([&guess]) {
                    match self.trial(&sources[guess.source], guess, &mut tried)? {
                        Trial::Found(found) => return Ok(found),
                        Trial::Blocked(obstacle) => drop(blocked.get_or_insert(obstacle)),
                        Trial::Missed => {}
                    }
                }
            }
        }
        let missing = || {
            let key = self.goal.change.keys().last().unwrap_or_default();
            Obstacle::new(format!("no line was found that sets {key} for it alone"))
        };
        Err(Stop::Refused(blocked.unwrap_or_else(missing)))
    }

    fn trial(
        &mut self,
        source: &Source,
        guess: &Guess,
        tried: &mut Vec<(RepoPath, Vec<u8>)>,
    ) -> Result<Trial, Stop> {
        let (file, place) = (&source.file, (guess.document, &guess.path[..]));
        let content = source.edit(place, guess.new.as_ref(), self.lines.marks_keys_in(file));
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
        Ok(match (self.verify)(&self.goal, file, after.tree())? {
            Verdict::Verified(document) => Trial::Found((file.clone(), content, document)),
            Verdict::Blocked(obstacle) => Trial::Blocked(Obstacle {
                file: Some(file.clone()),
                line: source.line(guess.document, &guess.path),
                ..obstacle
            }),
            Verdict::Missed => Trial::Missed,
        })
    }
}
