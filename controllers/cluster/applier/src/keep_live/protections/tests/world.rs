//! The protections around one ConfigMap, with its editor, its branch and its applier.

use super::*;

/// The protections, and the object that they protect.
pub(in crate::keep_live::protections) struct World {
    pub(in crate::keep_live::protections) protections: Protections,
    pub(in crate::keep_live::protections) now: Millis,
    pub(in crate::keep_live::protections) value: String,
    pub(in crate::keep_live::protections) version: u64,
    owner: ApplierOwner,
    /// The revision of the applier's last run.
    revision: Option<u64>,
    pub(super) upgraded_at: Option<Millis>,
    pub(super) failure: Option<Failure>,
    pub(super) is_rolled_back: bool,
    pub(in crate::keep_live::protections) effects: Vec<Effect>,
}

impl World {
    pub(in crate::keep_live::protections) fn beside_flux() -> Self {
        let (namespace, name) = ("flux-system".to_owned(), "web".to_owned());
        Self::beside(ApplierOwner::Flux { namespace, name })
    }

    /// It has no drift detection.
    pub(super) fn beside_helm() -> Self {
        let (namespace, name) = ("shop".to_owned(), "web".to_owned());
        Self {
            upgraded_at: Some(0),
            ..Self::beside(ApplierOwner::HelmRelease { namespace, name })
        }
    }

    fn beside(owner: ApplierOwner) -> Self {
        let mut protections = Protections::default();
        protections.configure(&target(), TIMEOUT);
        Self {
            protections,
            now: 1_000,
            value: "old".to_owned(),
            version: 1,
            owner,
            revision: None,
            upgraded_at: None,
            failure: None,
            is_rolled_back: false,
            effects: Vec::new(),
        }
    }

    fn object(&self, value: &str) -> Value {
        json!({"metadata": {"resourceVersion": self.version.to_string()}, "data": {"v": value}})
    }

    /// Returns the resourceVersion of the edit.
    pub(in crate::keep_live::protections) fn edit(&mut self, value: &str) -> u64 {
        self.review(value);
        (self.value, self.version) = (value.to_owned(), self.version + 1);
        self.report(self.version, Outcome::Pending);
        self.version
    }

    pub(super) fn review(&mut self, value: &str) {
        let [old, new] = [&*self.value, value].map(Value::from);
        let field = EditedField::new(FieldPath::of_keys(&["data", "v"]), Some(&old), Some(&new));
        let review = Review {
            object: id(),
            served: served(),
            applier: Some(self.owner.clone()),
            old_version: self.version,
            fields: vec![field],
            is_protected: true,
        };
        self.protections.note_review(self.now, &target(), review);
    }

    pub(in crate::keep_live::protections) fn report(&mut self, version: u64, outcome: Outcome) {
        self.report_refusing(version, outcome, Vec::new());
    }

    pub(super) fn report_refusing(
        &mut self,
        version: u64,
        outcome: Outcome,
        refused: Vec<FieldPath>,
    ) {
        let change = Change {
            object: id(),
            served: served(),
            uid: None,
            applier: Some(self.owner.clone()),
            version,
            operation: model::Operation::Update,
            refused,
            outcome,
        };
        self.protections.note_change(self.now, &target(), change);
        self.pass(1);
    }

    pub(super) fn report_commit(
        &mut self,
        version: u64,
        number: u64,
        proposal: Option<ProposedCommit>,
    ) {
        let outcome = Outcome::Committed {
            commit: commit(number),
            values_file: None,
            proposal,
        };
        self.report(version, outcome);
    }

    /// Pushes edits as the commit of this number, on a branch that counts from zero.
    pub(in crate::keep_live::protections) fn push(&mut self, versions: &[u64], number: u64) {
        for version in versions {
            self.report_commit(*version, number, None);
        }
        self.land(number, 0..number, number);
    }

    pub(super) fn propose(&mut self, version: u64, number: u64) {
        self.report_commit(version, number, Some(ProposedCommit::on(branch().into())));
    }

    pub(super) fn end_pull_request(&mut self, state: ProposalState) {
        let event = ProposalEvent::BranchGone(state);
        self.protections.note_proposal(&branch(), &event);
        self.pass(1);
    }

    pub(super) fn land(&mut self, number: u64, earlier: std::ops::Range<u64>, tip: u64) {
        let history = History {
            commit: commit(number),
            is_cut_off: earlier.start > 0,
            earlier: earlier.map(commit).collect(),
            later: [number, tip].map(commit).into(),
            tip: commit(tip),
        };
        self.protections.note_history(self.now, &target(), &history);
        self.pass(1);
    }

    fn run(&self) -> Run {
        let is_helm = matches!(self.owner, ApplierOwner::HelmRelease { .. });
        Run {
            owner: self.owner.clone(),
            revisions: Vec::from_iter(self.revision.map(commit).filter(|_| !is_helm)),
            values_files: Vec::new(),
            folders: Vec::new(),
        }
    }

    pub(in crate::keep_live::protections) fn start(&mut self, revision: u64) {
        self.start_unseen(revision);
        self.protections.note_start(self.now, self.run());
    }

    pub(in crate::keep_live::protections) fn start_unseen(&mut self, revision: u64) {
        self.revision = Some(revision);
        self.pass(1);
    }

    /// The applier writes a value, and the watch shows the result.
    pub(in crate::keep_live::protections) fn apply(&mut self, value: &str) -> &str {
        let (live, written) = (self.object(&self.value), self.object(value));
        let update = Update {
            requester: Requester {
                username: "system:serviceaccount:flux-system:kustomize-controller",
                groups: &[],
                field_manager: "kustomize-controller",
                is_named: false,
            },
            live: &live,
            written: &written,
        };
        let kept = self
            .protections
            .keep(self.now, (&id(), &self.owner), update, |_| true);
        let stored = kept.map_or(written, |(object, _)| object);
        if stored != live {
            self.value = stored["data"]["v"].as_str().unwrap().to_owned();
            self.version += 1;
            self.report(self.version, Outcome::Ignored);
            let live = self.object(&self.value);
            self.protections.note_live(&target(), &id(), &live);
        }
        self.pass(1);
        &self.value
    }

    /// The keeper reads the idle applier.
    pub(in crate::keep_live::protections) fn read(&mut self) {
        let resource = match self.owner {
            ApplierOwner::Flux { .. } => KUSTOMIZATION,
            ApplierOwner::HelmRelease { .. } => HELM_RELEASE,
            _ => APPLICATION,
        };
        let status = Status {
            is_ready: true,
            is_rolled_back: self.is_rolled_back,
            applier: Reference {
                resource,
                namespace: "shop".to_owned(),
                name: "web".to_owned(),
            },
            run: self.run(),
            is_idle: true,
            is_synced: false,
            failure: self.failure.clone(),
            upgraded_at: self.upgraded_at,
            objects: Objects::Namespace("shop".to_owned()),
        };
        self.protections.note_status(&target(), self.now, &status);
        self.pass(1);
    }

    /// The last fetch ends, and the keeper reads the applier afterwards.
    pub(super) fn finish_fetch(&mut self) {
        let order = self.effects.iter().rev().find_map(|effect| match effect {
            Effect::Fetch(order) => Some(order.clone()),
            _ => None,
        });
        let order = order.unwrap();
        self.protections.note_fetched(&target(), &order);
        self.protections.note_confirmed(self.now, &target(), &order);
        self.pass(SETTLE_TIME);
        self.read();
    }

    pub(in crate::keep_live::protections) fn pass(&mut self, time: Millis) {
        self.now += time;
        let effects = self.protections.advance(self.now);
        self.effects.extend(effects.into_iter().map(|(_, it)| it));
    }

    pub(in crate::keep_live::protections) fn restart(&mut self) {
        let texts = self.texts();
        self.protections = Protections::default();
        self.take_over(Stored::of_texts(&texts).unwrap()).unwrap();
        self.protections.configure(&target(), TIMEOUT);
        self.pass(1);
    }

    pub(super) fn restore(
        &mut self,
        plain: &[u8],
        digests: Option<&[u8]>,
    ) -> Result<(), &'static str> {
        self.take_over(Stored::decode(plain, digests)?)
    }

    pub(super) fn snapshot(&self, format: Format) -> Snapshot {
        self.protections.snapshot(format, &Snapshot::default())
    }

    pub(super) fn texts(&self) -> Texts {
        let snapshot = self.snapshot(Format::Layers);
        TextEncoder::default().encode(&snapshot, &key(1)).0
    }

    pub(super) fn take_over(&mut self, mut stored: Stored) -> Result<(), &'static str> {
        if stored.needs_key() {
            stored.unlock(&key(1))?;
        }
        self.protections.restore(self.now, stored);
        Ok(())
    }

    /// Returns whether each run that was requested since the last call is forced.
    pub(in crate::keep_live::protections) fn take_requests(&mut self) -> Vec<bool> {
        let requests = self
            .effects
            .extract_if(.., |it| matches!(it, Effect::Job(Job::RequestRun { .. })));
        requests
            .map(|it| {
                matches!(
                    it,
                    Effect::Job(Job::RequestRun {
                        is_forced: true,
                        ..
                    })
                )
            })
            .collect()
    }

    pub(super) fn notices(&self) -> Vec<Notice> {
        let notice = |effect: &Effect| match effect {
            Effect::Job(Job::Notify(notice, ..)) => Some(*notice),
            _ => None,
        };
        self.effects.iter().filter_map(notice).collect()
    }

    pub(super) fn liveness(&self) -> Vec<Liveness> {
        let objects = self.protections.liveness(self.now);
        objects.flat_map(|(.., rows)| rows.into_values()).collect()
    }
}
