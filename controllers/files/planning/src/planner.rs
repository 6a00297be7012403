//! The sequence: select what may be written, plan, answer the questions, plan again.

use std::borrow::Cow;

use manifests::plan::{report_reset_accounts, report_unknown_scaling};
use manifests::{EncryptionContext, Folder, Intent, Mode, Outcome, Policy};
use model::{ApplierOwner, FileTree, ReadError};

use crate::compare::keep_users_changes;
use crate::guard::{SecretGuard, Withheld};
use crate::questions::{Cluster, Inputs, Question};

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
}

/// The meaning of the objects in the intents.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Input {
    /// Changes, which are written as they are.
    Changes,
    /// Objects as the cluster lists them. In a shared folder, only the fields that users changed are written.
    LiveObjects,
}

/// The result of planning.
pub struct Plan<'p> {
    pub outcome: Outcome,
    /// The policy of the last pass, which includes the answers.
    pub policy: Cow<'p, Policy>,
    /// The objects that the guard took out. The outcome does not name them, and their documents stay.
    pub withheld: Vec<Withheld>,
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
        }
    }

    /// Plans the intents. Blocks while a question is answered; a plan without questions takes one pass.
    ///
    /// # Errors
    /// Fails if file content cannot be read, or if [`Cluster::convert`] fails.
    pub fn plan<'p>(mut self, intents: &[Intent], policy: &'p Policy) -> Result<Plan<'p>, Error> {
        let mut inputs = Inputs {
            intents: Cow::Borrowed(intents),
            policy: Cow::Borrowed(policy),
            unlisted: Vec::new(),
        };
        let withheld = self.select(&mut inputs.intents, policy)?;
        let mut outcome = self.pass(&inputs)?;
        for question in Question::IN_ORDER {
            if question.answer(&mut self, &outcome, &mut inputs)? {
                outcome = self.pass(&inputs)?;
            }
        }
        // Changes without a cluster are replays, whose questions an earlier plan has asked.
        let is_offline = self.cluster.is_none() && self.input == Input::LiveObjects;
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
        if let Some(guard) = self.guard {
            guard.redact(&mut outcome);
        }
        Ok(Plan {
            outcome,
            policy: inputs.policy,
            withheld,
        })
    }

    /// Takes the objects and fields that must not be written out of the intents.
    fn select(
        &mut self,
        intents: &mut Cow<'_, [Intent]>,
        policy: &Policy,
    ) -> Result<Vec<Withheld>, ReadError> {
        // This needs the field managers, which the reduction drops.
        let mut withheld = match self.guard {
            Some(guard) => guard.withhold_by_applier(intents.to_mut()),
            None => Vec::new(),
        };
        if self.input == Input::LiveObjects && policy.sharing.is_some() {
            let is_verified =
                |owner: &ApplierOwner| self.guard.is_none_or(|it| it.is_verified(owner));
            keep_users_changes(
                intents.to_mut(),
                self.folder,
                self.tree,
                policy,
                is_verified,
            )?;
        }
        if let Some(guard) = self.guard {
            guard.distrust_patched_lists(intents.to_mut());
            withheld.extend(guard.withhold_by_value(
                intents.to_mut(),
                self.folder,
                self.tree,
                policy,
            )?);
        }
        Ok(withheld)
    }

    fn pass(&mut self, inputs: &Inputs<'_, '_>) -> Result<Outcome, ReadError> {
        let mode = (self.mode)(self.folder);
        let encryption = self.encryption.as_mut().map(|it| EncryptionContext {
            encryption: it.encryption,
            random: &mut *it.random,
            now: it.now,
        });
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
