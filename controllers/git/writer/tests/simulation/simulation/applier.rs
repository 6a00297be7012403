//! The steps of the applier and its dispatcher.

use std::sync::Arc;

use model::observation::Inventory;
use status_store::ApplyPhase;
use writer::applier::{AppliedRevision, ApplierReport, OperationFacts};

use super::{Operation, Simulation};
use crate::layout::Layout;
use crate::objects::{APP, NAMESPACE, Objects, WEB, served};
use crate::{chart, target};

impl Simulation {
    /// Does the dispatcher's next step. Like Flux's source, it offers the newest commit of the branch.
    pub(crate) fn dispatch(&mut self) {
        self.observe_now();
        let view = self.view();
        self.report(ApplierReport::Read(view.read_request));
        let ApplyPhase::Preparing {
            attempt, reason, ..
        } = view.phase
        else {
            return;
        };
        assert!(self.operation.is_none(), "two operations at once");
        let commit = self.git.tip();
        self.report(ApplierReport::Confirm {
            attempt,
            commit: self.git.id(commit),
        });
        while matches!(self.view().phase, ApplyPhase::Preparing { attempt: current, .. } if current == attempt)
        {
            self.end_cycle();
        }
        if self.view().phase
            == (ApplyPhase::Applying {
                attempt: Some(attempt),
            })
        {
            let unflushed = self.to_flush.iter().find(|number| {
                self.process
                    .outcomes
                    .undecided()
                    .any(|open| open == **number)
            });
            let unflushed = unflushed.filter(|_| !self.view().repair_pending || !self.has_outages);
            assert_eq!(unflushed, None, "an apply before its flush");
            self.applies.push(reason);
            self.begin(commit);
        }
    }

    /// Records an operation and starts it.
    pub(crate) fn begin(&mut self, commit: usize) {
        if self.setup.is_claimed {
            (self.status.applied, self.status.attempted) = (None, vec![self.git.id(commit)]);
        }
        (self.applier.is_running, self.applier.attempt.commits) = (true, vec![self.git.id(commit)]);
        let mut names = self.git.objects(commit);
        names.extend(self.cluster.state());
        let left = names.into_keys().rev().collect();
        self.operation = Some(Operation { commit, left });
    }

    /// Applies the next object, or completes the operation.
    pub(crate) fn apply(&mut self) {
        let Some(operation) = &mut self.operation else {
            return;
        };
        let (index, commit) = (operation.commit, self.git.id(operation.commit));
        match operation.left.pop() {
            Some(name) => self.apply_object(index, &name),
            None => self.complete(Ok(AppliedRevision {
                revision: format!("main@sha1:{commit}"),
                commit,
            })),
        }
    }

    /// Counts a commit as applied and skips every object, as `ignoreDifferences` may.
    pub(crate) fn apply_without_effect(&mut self, commit: usize) {
        self.begin(commit);
        self.operation = Some(Operation {
            commit,
            left: Vec::new(),
        });
        self.apply();
    }

    /// Returns the objects of a commit, with what the applier adds to them.
    pub(crate) fn deployed_by(&self, commit: usize) -> Objects {
        let mut objects = self.git.objects(commit);
        for data in objects.values_mut().filter(|_| self.transforms) {
            data.insert("patched".to_owned(), self.git.id(commit).to_string());
        }
        if let Some((key, secret)) = self.setup.hidden {
            let value = objects
                .get_mut(WEB)
                .unwrap()
                .entry(key.to_owned())
                .or_default();
            *value = format!("{value} {secret}").trim_start().to_owned();
        }
        objects
    }

    /// Applies or prunes one object.
    pub(crate) fn apply_object(&mut self, commit: usize, name: &str) {
        let mut objects = self.deployed_by(commit);
        let kept = (self.setup.skipped)
            .and_then(|key| self.cluster.state().get_mut(APP)?.remove_entry(key));
        if let Some(data) = objects.get_mut(APP) {
            data.extend(kept);
        }

        if self.setup.layout == Layout::Helm && chart::OUTPUT.contains(&name) {
            self.api.helm.upgrade(&objects);
        }
        self.cluster
            .apply(name, objects.get(name), self.setup.takes_over);
    }

    pub(crate) fn complete(&mut self, result: Result<AppliedRevision, String>) {
        let Some(operation) = self.operation.take() else {
            return;
        };
        (self.applier.is_running, self.applier.is_incomplete) = (false, result.is_err());
        if result.is_ok() {
            self.record_apply(operation.commit);
        }
        if !self.setup.is_claimed {
            return;
        }
        self.status.applied = result.as_ref().ok().map(|applied| applied.commit.clone());
        self.report(ApplierReport::Completed {
            result,
            facts: OperationFacts {
                attempted: vec![self.git.id(operation.commit)],
                force: false,
            },
            fences: self
                .fences()
                .map(|(collection, version)| (target::key(), collection, version))
                .collect(),
        });
    }

    pub(super) fn record_apply(&mut self, commit: usize) {
        let names = self.git.objects(commit).into_keys();
        let inventory = names.map(|name| {
            let served = served(&name);
            Inventory::entry(&served.type_id.group, &served.kind, NAMESPACE, &name)
        });
        (self.applier.applied, self.applier.inventory) = (
            Some(self.git.id(commit)),
            Some(Arc::new(inventory.collect())),
        );
    }

    /// Has an applier without a claim apply what it has fetched, which also corrects drift.
    pub(crate) fn reconcile(&mut self) {
        if !self.setup.is_claimed && self.operation.is_none() {
            self.begin(self.artifact);
        }
    }
}
