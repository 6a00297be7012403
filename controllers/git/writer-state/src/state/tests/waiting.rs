//! When edits that wait for Helm are planned again.

use model::{IssueKind, RefusalCode};

use super::outcomes::refusal;
use super::*;

impl Simulation {
    /// Ends the running cycle. Its edits of these objects wait.
    fn hold(&mut self, names: &[&str], issue: IssueKind) {
        let request = CycleRequest {
            publish: false,
            ..self.running.take().unwrap()
        };
        let mut outcome = self.outcome(&request, End::Works);
        for draft in &mut outcome.drafts {
            let DraftResult::Classified(verdict) = &mut draft.result else {
                continue;
            };
            verdict.write = None;
            let planned = request.drafts.iter().find(|planned| planned.id == draft.id);
            for entry in planned.unwrap().entries() {
                let id = entry.object_id();
                assert!(names.contains(&id.name.as_str()), "{id}");
                let mut refusal = refusal(RefusalCode::HelmValues, id);
                (refusal.issue, refusal.waits) = (Some(issue), true);
                verdict.refused.insert(id.clone(), refusal);
            }
        }
        self.feed(Event::CycleDone(Box::new(outcome)));
    }

    /// Returns the seconds until an edit is planned.
    fn next_plan(&mut self) -> u64 {
        for seconds in 0..1_000 {
            match &self.running {
                Some(request) if !request.drafts.is_empty() => return seconds,
                Some(_) => self.end_cycle(End::Works),
                None => {}
            }
            self.advance(1_000);
        }
        panic!("nothing is planned");
    }
}

/// Returns a branch that plans Alice's edit of `web`.
fn planning() -> Simulation {
    let mut sim = Simulation::settled();
    sim.snapshot(None, &[]);
    sim.drain();
    sim.send(delivery("a", "web", 1, "alice"));
    sim.next_plan();
    sim
}

#[test]
fn retries_are_quick_for_five_minutes_and_again_for_a_new_edit() {
    let mut sim = planning();
    let delays = Vec::from_iter((0..23).map(|_| {
        sim.hold(&["web"], IssueKind::HelmTimeLimit);
        sim.next_plan()
    }));
    let expected = [&[5, 10][..], &[20; 15], &[35, 70, 140, 280, 300, 300]].concat();
    assert_eq!(delays, expected);

    sim.hold(&["web"], IssueKind::HelmTimeLimit);
    sim.send(delivery("a", "other", 2, "bob"));
    sim.next_plan();
    sim.hold(&["other"], IssueKind::HelmBusy);
    assert_eq!(sim.next_plan(), 5);
}

#[test]
fn an_edit_is_planned_as_soon_as_helm_is_free_also_if_that_was_during_its_plan() {
    let mut sim = planning();
    sim.hold(&["web"], IssueKind::HelmBusy);
    sim.feed(Event::HelmIsFree);
    assert_eq!(sim.next_plan(), 0);

    sim.feed(Event::HelmIsFree);
    sim.hold(&["web"], IssueKind::HelmBusy);
    assert_eq!(sim.next_plan(), 0);

    sim.hold(&["web"], IssueKind::HelmBusy);
    assert_eq!(sim.next_plan(), 5);
}

#[test]
fn a_save_can_take_an_edit_that_waits_for_a_failed_release_also_during_a_retry() {
    for is_retrying in [false, true] {
        let mut sim = planning();
        sim.hold(&["web"], IssueKind::HelmReleaseFailed);
        if is_retrying {
            sim.next_plan();
        }
        sim.save(crate::save::Save {
            retries_failed_release: true,
            ..super::saves::save("forced", "alice")
        });
        if is_retrying {
            sim.hold(&["web"], IssueKind::HelmReleaseFailed);
        }

        assert_eq!(sim.next_plan(), 0);
        let overruled =
            |sim: &Simulation| Vec::from_iter(sim.state.overruled_rollbacks(&target("a")));
        assert_eq!(overruled(&sim), ["team-a"]);
        sim.drain();
        assert_eq!(sim.result("forced").0, crate::save::SaveResult::Committed);
        assert!(overruled(&sim).is_empty() && sim.state.waiting_cause(&target("a")).is_none());
    }
}

#[test]
fn a_save_frees_no_release_that_only_others_have_edited() {
    let mut sim = planning();
    sim.hold(&["web"], IssueKind::HelmReleaseFailed);
    sim.save(crate::save::Save {
        retries_failed_release: true,
        ..super::saves::save("forced", "bob")
    });
    sim.next_plan();
    assert!(sim.state.overruled_rollbacks(&target("a")).is_empty());
}
