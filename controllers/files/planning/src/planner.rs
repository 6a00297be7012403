//! The sequence: select what may be written, ask each proposer, verify the files, and start again without what fails.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use helm::carrier::Settings;
use manifests::plan::{ObjectDecision, Rejected, report_reset_accounts, report_unknown_scaling};
use manifests::{Decision, EncryptionContext, Folder, Intent, Mode, Outcome, Policy};
use model::{FileTree, ReadError};
use routes::verify::{self, Goal, Proposal, Rejection};

use crate::autoscalers;
use crate::charts::{self, Helm, HelmReport, Live};
use crate::compare::{History, Overwritten, keep_edits};
use crate::doubts::{self, Doubt};
use crate::guard::{SecretGuard, Withheld, leave_out};
use crate::parents::Parents;
use crate::questions::{Cluster, Inputs, Question};
use crate::secrets::Secrets;
use crate::{appliers, automation, generated, overrides, pause, references, removals, settings};

/// The files and the options of one plan.
pub struct Planner<'a> {
    /// The parsed folder, which is brought up to date with `tree`.
    pub folder: &'a mut Folder,
    pub tree: FileTree<'a>,
    pub input: Input,
    /// Chooses the mode of each pass, given the folder as it was last read.
    pub mode: fn(&Folder) -> Mode,
    /// Without it, sensitive objects are refused.
    pub encryption: Option<EncryptionContext<'a>>,
    /// Without it, questions about live objects stay open.
    pub cluster: Option<&'a mut dyn Cluster>,
    pub guard: Option<&'a SecretGuard>,
    /// With it, edits of chart output become values. The policy must have `edits_helm_values`.
    pub helm: Option<Helm<'a>>,
    /// What the operator adds for charts, and for the settings of appliers.
    pub live: Option<&'a Live<'a>>,
    /// The commits of a working copy. With them, people own the folder even if it is not shared.
    pub history: Option<&'a dyn History>,
    /// What the reduction of a snapshot has left to report.
    pub doubts: Vec<Doubt>,
    /// The most documents that the plan may remove. The branch writer counts across plans instead.
    pub prune_limit: Option<u32>,
}

/// The meaning of the objects in the intents.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Input {
    /// Changes, which are written as they are.
    Changes,
    /// Objects as the cluster lists them. In a folder that people own, only editors' values are written.
    Snapshot,
    /// The same for the objects of sweeps. A person reviews the upserts, so those also remove fields.
    LiveObjects,
}

/// The result of planning.
pub struct Plan<'p> {
    pub outcome: Outcome,
    /// The policy of the last pass, which includes the answers.
    pub policy: Cow<'p, Policy>,
    /// The objects that the guard took out. The outcome does not name them, and their documents stay.
    pub withheld: Vec<Withheld>,
    /// One for each edited release.
    pub helm: Vec<HelmReport>,
}

/// Why there is no plan.
#[derive(Debug)]
pub enum Error {
    /// File content cannot be read.
    Read(ReadError),
    /// A required answer is missing. The message is safe to show.
    Unanswered(String),
}

impl From<ReadError> for Error {
    fn from(error: ReadError) -> Self {
        Self::Read(error)
    }
}

impl<'a> Planner<'a> {
    /// Returns a planner of changes that explains its refusals, and has no keys, cluster or guard.
    pub fn new(folder: &'a mut Folder, tree: FileTree<'a>) -> Self {
        Self {
            folder,
            tree,
            input: Input::Changes,
            mode: |_| Mode::Explain,
            encryption: None,
            cluster: None,
            guard: None,
            helm: None,
            live: None,
            history: None,
            doubts: Vec::new(),
            prune_limit: None,
        }
    }

    /// Plans the intents. Blocks while a question is answered; a plan without questions takes one pass.
    ///
    /// # Errors
    /// Fails if file content cannot be read, or if [`Cluster::convert`] fails.
    pub fn plan<'p>(mut self, intents: &[Intent], policy: &'p Policy) -> Result<Plan<'p>, Error> {
        let intents = &*sparing_added_items(intents);
        if policy.readers.is_some() || !policy.needs_readers() || intents.is_empty() {
            return self.plan_with(intents, policy);
        }

        // Only this caller has Helm, and every pass needs the same answer.
        let mut charts = self
            .helm
            .as_mut()
            .map(|helm| helm::ParentCharts(&mut *helm.program));
        let readers = policy.find_readers(self.tree, charts.as_mut().map(|it| it as _))?;
        let mut informed = policy.clone();
        informed.readers = Some(readers);

        let Plan {
            outcome,
            policy: answered,
            withheld,
            helm,
        } = self.plan_with(intents, &informed)?;
        let policy = match answered {
            Cow::Borrowed(_) => Cow::Borrowed(policy),
            Cow::Owned(mut answered) => {
                answered.readers = None;
                Cow::Owned(answered)
            }
        };
        Ok(Plan {
            outcome,
            policy,
            withheld,
            helm,
        })
    }

    fn plan_with<'p>(mut self, intents: &[Intent], policy: &'p Policy) -> Result<Plan<'p>, Error> {
        let (mut plan, found) = self.propose(intents, policy)?;
        let mut rejected = Rejected::default();
        if !verify::reject(found, &mut plan.outcome, &mut rejected) {
            return Ok(plan);
        }

        let mut narrowed = policy.clone();
        loop {
            narrowed.rejected.clone_from(&rejected);
            let (mut plan, found) = self.propose(intents, &narrowed)?;
            if !verify::reject(found, &mut plan.outcome, &mut rejected) {
                let mut answered = plan.policy.into_owned();
                answered.rejected = Rejected::default();
                return Ok(Plan {
                    outcome: plan.outcome,
                    policy: Cow::Owned(answered),
                    withheld: plan.withheld,
                    helm: plan.helm,
                });
            }
        }
    }

    /// Asks the proposers in their order: documents, the settings of appliers, charts. Returns their plan, and what the
    /// render of its final files rejects.
    fn propose<'p>(
        &mut self,
        intents: &[Intent],
        policy: &'p Policy,
    ) -> Result<(Plan<'p>, Vec<Rejection>), Error> {
        let mut inputs = Inputs {
            intents: Cow::Borrowed(intents),
            policy: Cow::Borrowed(policy),
            unlisted: Vec::new(),
            omitted_counts: BTreeMap::new(),
        };
        let carried = pause::withhold_carried(self, &mut inputs.intents, policy)?;
        let applier_edits = appliers::take_out(self, &mut inputs.intents, policy)?;
        let chart_output = charts::take_out(self, &mut inputs.intents, policy)?;
        let affinities = &chart_output.new_objects.affinities;
        if !affinities.is_empty() {
            inputs
                .policy
                .to_mut()
                .release_affinities
                .clone_from(affinities);
        }
        let (withheld, overwritten) = self.select(&mut inputs.intents, policy)?;
        let trial = self.try_doubts(policy)?;
        let mut outcome = self.pass(&inputs)?;
        for question in Question::IN_ORDER {
            if question.answer(self, &outcome, &mut inputs)? {
                outcome = self.pass(&inputs)?;
            }
        }
        let mut secrets = Secrets::new(self, &inputs);
        let reports = self.withhold_writes(&mut secrets, &mut inputs, &mut outcome)?;
        let mut goal = Goal::of_plan(&inputs.intents, &outcome, policy);
        settings::plan(self, &inputs, &mut secrets, (&mut outcome, &mut goal))?;
        autoscalers::report(self, &mut inputs, &mut outcome)?;
        if let Some(trial) = trial.filter(|_| outcome.folder.is_accepted()) {
            doubts::report(&self.doubts, trial, &mut outcome);
        }
        for report in reports.into_iter().chain(carried.into_values()) {
            let differences = &mut outcome.differences;
            let object = report.object.clone();
            let displaced = object.and_then(|id| differences.omitted.insert(id, report.clone()));
            differences.of_fields.push(report);
            differences.of_fields.extend(displaced);
        }
        outcome.differences.overwritten.extend(overwritten);
        // Changes without a cluster are replays, whose questions an earlier plan has asked.
        let is_offline = self.cluster.is_none() && self.input != Input::Changes;
        report_unknown_scaling(&inputs.intents, policy, &mut outcome, |namespace| {
            is_offline || inputs.unlisted.contains(namespace)
        });
        if let Some(cluster) = &mut self.cluster {
            report_reset_accounts(
                (self.folder, self.tree),
                intents,
                policy,
                &mut outcome,
                &mut |served, namespace, name| cluster.list(served, namespace, name),
            )?;
        }
        let settings = chart_output.settings.as_ref();
        let settings = settings
            .or(self.helm.as_ref().map(|helm| helm.settings))
            .cloned();
        let (mut helm, writes) =
            charts::plan(self, chart_output, policy, &mut outcome, &mut secrets)?;

        applier_edits.plan(self, policy, &mut secrets, &mut outcome)?;
        report_rejected(&policy.rejected, &mut outcome);

        let mut rejections = match policy.is_owned() {
            true => self.finish_files((policy, settings.as_ref()), &goal, &mut outcome)?,
            // A mirror has neither overrides nor an applier.
            false => Vec::new(),
        };
        if let Some(settings) = &settings {
            rejections.extend(writes.verify(self, &outcome, (policy, settings), &mut helm)?);
        }

        references::warn_of_missing(self, policy, &mut outcome)?;
        automation::warn(self.tree, intents, &mut outcome)?;
        secrets.mask(self, (intents, policy), &mut outcome)?;
        if let Some(guard) = self.guard {
            guard.redact(&mut outcome);
        }
        let plan = Plan {
            outcome,
            policy: inputs.policy,
            withheld,
            helm,
        };
        Ok((plan, rejections))
    }

    /// Writes into the comment of each override what it hides, changes the sources of generated files, and verifies the
    /// files that result.
    fn finish_files(
        &mut self,
        (policy, settings): (&Policy, Option<&Settings>),
        goal: &Goal,
        outcome: &mut Outcome,
    ) -> Result<Vec<Rejection>, ReadError> {
        let proven = outcome.contents();
        let readers = policy
            .readers
            .as_ref()
            .filter(|_| policy.takes_all_routes());
        let program = self.helm.as_mut().map(|it| &mut *it.program as _);
        overrides::annotate(
            self.folder,
            self.tree,
            readers,
            program.zip(settings),
            outcome,
        )?;

        generated::add_sources((self.folder, self.tree, policy), outcome)?;

        let proposal = Proposal {
            files: &outcome.contents(),
            proven: &proven,
            allows: &|_| false,
        };
        let mut parents = self
            .helm
            .as_mut()
            .map(|it| Parents::new(&mut *it.program, self.live));
        let parents = parents.as_mut().map(|it| it as _);
        verify::in_folder((self.folder, self.tree, policy), parents, goal, proposal)
    }

    /// Takes the objects and fields that must not be written out of the intents. Also returns the commits that edits overwrite.
    fn select(
        &mut self,
        intents: &mut Cow<'_, [Intent]>,
        policy: &Policy,
    ) -> Result<(Vec<Withheld>, Overwritten), ReadError> {
        // This needs the field managers, which the reduction drops.
        let withheld = match self.guard {
            Some(guard) => guard.withhold_by_applier(intents.to_mut()),
            None => Vec::new(),
        };
        let mut overwritten = BTreeSet::new();
        if self.input != Input::Changes && (policy.sharing.is_some() || self.history.is_some()) {
            let kept = keep_edits(self, intents.to_mut(), policy)?;
            (self.doubts, overwritten) = (kept.doubts, kept.overwritten);
            pause::doubt_paused(intents, &mut self.doubts);
        }
        if let Some(guard) = self.guard {
            guard.distrust_patched_lists(intents.to_mut());
        }
        Ok((withheld, overwritten))
    }

    /// Plans the doubted fields alone, because only a plan compares encrypted values.
    fn try_doubts(&mut self, policy: &Policy) -> Result<Option<Outcome>, ReadError> {
        if self.doubts.is_empty() {
            return Ok(None);
        }
        let doubted = self.doubts.iter().map(|it| Arc::clone(&it.object));
        let intents = Vec::from_iter(doubted.map(Intent::Upsert));
        let trial = verify::documents(
            (self.folder, self.tree, policy),
            &intents,
            |folder, policy| {
                let keys = self.encryption.as_mut().map(EncryptionContext::reborrow);
                let mode = (self.mode)(folder);
                manifests::plan(folder, self.tree, &intents, policy, mode, keys)
            },
        );
        trial.map(Some)
    }

    /// Plans again without the writes that reveal a secret or remove too much, and returns their reports.
    fn withhold_writes(
        &mut self,
        secrets: &mut Secrets,
        inputs: &mut Inputs<'_, '_>,
        outcome: &mut Outcome,
    ) -> Result<Vec<model::Refusal>, ReadError> {
        let (mut reports, mut withheld) = (Vec::new(), BTreeSet::new());
        loop {
            let revealing = secrets.revealing_writes(self, inputs, outcome)?;
            let mut removals = BTreeMap::new();
            if self.history.is_none() {
                removals.extend(removals::withheld(
                    self.folder,
                    outcome,
                    &inputs.policy,
                    self.prune_limit,
                ));
            }
            let is_done = revealing.is_empty() && removals.keys().all(|id| withheld.contains(id));

            if !is_done {
                leave_out(inputs.intents.to_mut(), &removals.keys().collect());
            }
            withheld.extend(removals.keys().cloned());
            reports.extend(removals.into_values());
            for (id, withholding) in revealing {
                let is_repeated = !withheld.insert(id.clone());
                reports.push(withholding.take_out(&id, inputs.intents.to_mut(), is_repeated));
            }
            if is_done {
                return Ok(reports);
            }
            *outcome = self.pass(inputs)?;
        }
    }

    fn pass(&mut self, inputs: &Inputs<'_, '_>) -> Result<Outcome, ReadError> {
        let mode = (self.mode)(self.folder);
        let encryption = self.encryption.as_mut().map(EncryptionContext::reborrow);
        manifests::plan(
            self.folder,
            self.tree,
            &inputs.intents,
            &inputs.policy,
            mode,
            encryption,
        )
    }
}

/// Keeps the items that a program has added to a list out of an edit of that list.
fn sparing_added_items(intents: &[Intent]) -> Cow<'_, [Intent]> {
    let mut spared = Cow::Borrowed(intents);
    for (position, intent) in intents.iter().enumerate() {
        if let Intent::Upsert(edit) = intent
            && let Some(edit) = edit.sparing_added_items()
        {
            spared.to_mut()[position] = Intent::Upsert(Arc::new(edit));
        }
    }
    spared
}

/// Refuses the rejected objects that no intent names, such as the chart output of a snapshot.
fn report_rejected(rejected: &Rejected, outcome: &mut Outcome) {
    for (id, refusal) in &rejected.objects {
        if let Err(at) = outcome.decisions.binary_search_by(|one| one.id.cmp(id)) {
            let (id, decision) = (id.clone(), Decision::refused(refusal.clone()));
            outcome
                .decisions
                .insert(at, ObjectDecision { id, decision });
        }
    }
}
