//! The saves of a run. A save takes its author's open window, and nobody else's commit gets its message.

use std::sync::Arc;

use model::{Author, Uid};
use writer_state::save::{Save, SaveResult, SaveStatus, SaveWindow};

use crate::simulation::{Simulation, author};
use crate::target;

#[derive(Default)]
pub(super) struct Saves {
    /// The author of each, whose uid and message are its position.
    authors: Vec<&'static str>,
    failures: Vec<String>,
}

fn uid(index: usize) -> Uid {
    Uid::new(format!("save-{index}")).unwrap()
}

fn message(index: usize) -> String {
    format!("fix: reason {index}.")
}

/// Returns the authors of the open windows.
pub(super) fn collecting(sim: &Simulation) -> Vec<Author> {
    let windows = sim.process.state.open_windows().iter();
    windows.map(|window| window.author().clone()).collect()
}

impl Saves {
    pub(super) fn save(&mut self, sim: &mut Simulation, user: &'static str) {
        let (index, has_window) = (self.authors.len(), collecting(sim).contains(&author(user)));
        self.authors.push(user);
        let event = sim.process.accept_save(
            sim.now,
            Arc::new(Save {
                uid: uid(index),
                target: target::key(),
                author: author(user),
                message: Some(message(index)),
                window: SaveWindow {
                    next: false,
                    attach_timeout: 2_000,
                    idle_timeout: None,
                    max_duration: 2_000,
                },
                commit_empty: false,
                retries_failed_release: false,
                resume_only: false,
            }),
        );
        sim.feed(event);

        // It also waits for a removal of its author that may be the applier's.
        let view = sim.process.state.view();
        let status = sim.process.state.save_statuses().remove(&uid(index));
        if has_window && view.queued == 0 && status == Some(SaveStatus::WaitingForWindow) {
            self.failures
                .push(format!("save {index} of {user} has not taken its window"));
        }
    }

    /// Returns what is wrong with the saves, once nothing is pending.
    pub(super) fn check(&self, sim: &Simulation) -> Vec<String> {
        let (mut failures, statuses) = (self.failures.clone(), sim.process.state.save_statuses());
        for (index, user) in self.authors.iter().enumerate() {
            let commits = sim
                .git
                .commits
                .iter()
                .filter(|commit| commit.message.contains(&message(index)));
            let authors = Vec::from_iter(commits.map(|commit| commit.author.as_str()));
            let is_right = match statuses.get(&uid(index)) {
                Some(SaveStatus::Finished(outcome))
                    if matches!(outcome.result, SaveResult::Committed | SaveResult::CutShort) =>
                {
                    authors == [*user]
                }
                Some(SaveStatus::Finished(_)) | None => authors.iter().all(|author| author == user),
                Some(_) => false,
            };
            if !is_right {
                let status = statuses.get(&uid(index));
                failures.push(format!(
                    "save {index} of {user} is {status:?}, in commits of {authors:?}"
                ));
            }
        }
        failures
    }
}
