//! Running actors and their construction.

use std::path::Path;
use std::sync::{Arc, OnceLock};

use source::{SourceHandle, TypeCatalogView};
use status_store::{BranchView, Publisher, Reader, SourceView};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use writer::cycle::{GitContext, Inspection};
use writer::journal::{Backup, ExternalJournals, FileStore, Journal, JournalKey, Owner, Store};
use writer::shell::Dependencies;
use writer::{BranchActor, BranchHandle, HostLimiter, Proposal};

use crate::catalogs::CatalogsByTarget;
use crate::event_loop::Settings;
use crate::keyring::Keys;
use crate::order::{BranchOrder, SourceOrder};
use crate::placement::Incarnation;
use crate::running_targets::RunningTargets;
use crate::sink::BranchSink;
use crate::stores;
use crate::term::{Term, TermError};

/// Journal write timeout in milliseconds, after which changes are accepted without the journal.
const DISK_TIMEOUT: model::Millis = 30_000;

/// Maximum number of concurrent branch writer sessions with one Git host.
const MAX_SESSIONS_PER_HOST: usize = 16;

/// State shared by all branch writers: per-target lookups and the host limiter.
#[derive(Clone)]
pub(crate) struct Lookups {
    pub(crate) catalogs: CatalogsByTarget,
    pub(crate) keys: Keys,
    pub(crate) fence: Option<Arc<dyn writer::cycle::Fence>>,
    /// `None` keeps the journals in the data directory.
    pub(crate) external_journals: Option<ExternalJournals>,
    /// The copy of the journals in the data directory.
    pub(crate) backup: Option<Backup>,
    pub(crate) mirrors: RunningTargets,
    pub(crate) host_limiter: Arc<HostLimiter>,
    term: Arc<OnceLock<Term>>,
}

impl Lookups {
    pub(crate) fn journal_store(&self, term: &Term, uid: &model::Uid) -> Box<dyn Store> {
        let file = FileStore::new(&stores::journal_of(&term.directory, uid));
        match (&self.external_journals, &self.backup) {
            (Some(journals), _) => journals.open(uid),
            (None, Some(backup)) => backup.open(uid, file),
            (None, None) => Box::new(file),
        }
    }

    /// Returns this process's term, which begins on first use. A standby gets no orders, so it never begins one.
    pub(crate) fn term(&self, data_dir: &Path) -> Result<&Term, TermError> {
        if let Some(term) = self.term.get() {
            return Ok(term);
        }
        let term = match &self.fence {
            Some(fence) => Term::begin(data_dir, fence.as_ref())?,
            None => Term::newest(data_dir)?,
        };
        Ok(self.term.get_or_init(|| term))
    }
}

impl Default for Lookups {
    fn default() -> Self {
        Self {
            catalogs: CatalogsByTarget::default(),
            keys: Keys::default(),
            fence: None,
            external_journals: None,
            backup: None,
            mirrors: RunningTargets::default(),
            host_limiter: Arc::new(HostLimiter::new(
                MAX_SESSIONS_PER_HOST,
                writer::host_limiter::LONGEST,
            )),
            term: Arc::default(),
        }
    }
}

/// A branch writer that runs.
pub(crate) struct BranchSlot {
    pub(crate) order: BranchOrder,
    pub(crate) incarnation: Incarnation,
    pub(crate) handle: BranchHandle,
    /// The same sink for the writer's lifetime, so that sources can recognise the destination.
    pub(crate) sink: Arc<BranchSink>,
    pub(crate) view: Reader<BranchView>,
    pub(crate) inspection: Arc<Inspection>,
    pub(crate) proposal: Option<Arc<Proposal>>,
    pub(crate) cancel: CancellationToken,
    /// Aborts Git sessions immediately, unlike `cancel`.
    pub(crate) calls: CancellationToken,
    pub(crate) started: Instant,
    pub(crate) retiring: bool,
    /// Key for sensitive content in the journal.
    pub(crate) journal_key: Publisher<Option<JournalKey>>,
    /// The order to start once this writer has drained.
    pub(crate) successor: Option<BranchOrder>,
}

/// A source that runs.
pub(crate) struct SourceSlot {
    pub(crate) order: SourceOrder,
    pub(crate) incarnation: Incarnation,
    pub(crate) handle: SourceHandle,
    pub(crate) view: Reader<SourceView>,
    pub(crate) catalog: Reader<TypeCatalogView>,
    pub(crate) cancel: CancellationToken,
    pub(crate) started: Instant,
}

/// Creates a branch writer and returns the actor for the supervisor to run. `calls` aborts its Git sessions.
pub(crate) fn enlist_branch(
    order: &BranchOrder,
    incarnation: Incarnation,
    settings: &Settings,
    lookups: &Lookups,
    calls: CancellationToken,
) -> Result<(BranchActor, BranchSlot), String> {
    let term = lookups
        .term(&settings.data_dir)
        .map_err(|error| error.to_string())?;
    let store = stores::of(&term.directory, &order.uid);
    let git_context = git_context(order, &store, lookups, &calls)?;
    let inspection = Arc::new(Inspection::default());
    let proposal = order
        .pull_request
        .clone()
        .map(|it| Arc::new(Proposal::new(it)));
    let git_context = git_context
        .inspected_by(Arc::clone(&inspection))
        .proposed_by(proposal.clone());
    let spare = {
        let (inspection, proposal) = (Arc::clone(&inspection), proposal.clone());
        let (order, lookups, calls) = (order.clone(), lookups.clone(), calls.clone());
        move || {
            let spare = git_context_or_log(&order, &store, &lookups, &calls)?;
            Some(
                spare
                    .inspected_by(Arc::clone(&inspection))
                    .proposed_by(proposal.clone()),
            )
        }
    };
    let journal_key = Publisher::new(order.journal_key.clone());
    let around = Dependencies {
        clock: Arc::clone(&settings.clock),
        occurrences: settings.occurrences.clone(),
        metrics: settings
            .branch_metrics
            .of(&order.identity.key, &order.provider),
        recorder: settings.recorder.clone(),
        journal: Some(journal(order, term, lookups, journal_key.reader())),
        disk_timeout: DISK_TIMEOUT,
        sensitivity: settings.source.sensitivity.clone(),
        host_limiter: Arc::clone(&lookups.host_limiter),
        spare: Box::new(spare),
    };
    let (actor, handle, view) = BranchActor::new(
        order.identity.clone(),
        settings.branch.clone(),
        order.committer.clone(),
        git_context,
        around,
    );
    let sink = Arc::new(BranchSink(
        handle.clone(),
        view.clone(),
        Arc::clone(&inspection),
    ));
    let slot = BranchSlot {
        order: order.clone(),
        incarnation,
        handle,
        sink,
        view,
        inspection,
        proposal,
        cancel: CancellationToken::new(),
        calls,
        started: Instant::now(),
        retiring: false,
        journal_key,
        successor: None,
    };
    Ok((actor, slot))
}

fn journal(
    order: &BranchOrder,
    term: &Term,
    lookups: &Lookups,
    key: Reader<Option<JournalKey>>,
) -> Journal {
    let owner = Owner {
        uid: order.uid.clone(),
        provider_uid: order.provider_uid.clone(),
        repository: order.identity.repository.clone(),
        branch: order.identity.branch.clone(),
    };
    let store = lookups.journal_store(term, &order.uid);
    let parent = order
        .pull_request
        .as_ref()
        .and(order.identity.parent.clone());
    Journal::new(owner, key, store).inheriting_from(parent)
}

fn git_context(
    order: &BranchOrder,
    store: &Path,
    lookups: &Lookups,
    calls: &CancellationToken,
) -> Result<GitContext, String> {
    let remote = (order.remote)(calls.clone())?;
    let mut context = GitContext::new(
        order.identity.clone(),
        remote,
        Arc::new(lookups.catalogs.clone()),
        Arc::new(lookups.keys.on(&order.identity.key)),
        store,
    );
    if let Some(fence) = &lookups.fence {
        context.use_fence(Arc::clone(fence));
    }
    Ok(context)
}

fn git_context_or_log(
    order: &BranchOrder,
    store: &Path,
    lookups: &Lookups,
    calls: &CancellationToken,
) -> Option<GitContext> {
    git_context(order, store, lookups, calls)
        .inspect_err(|error| tracing::error!(branch = %order.identity.key, "cannot reach the remote: {error}"))
        .ok()
}

/// Prepares a source and everything that it is run with.
pub(crate) fn enlist_source(
    order: &SourceOrder,
    incarnation: Incarnation,
) -> (SourceSlot, source::Publishers, source::Inbox) {
    let (handle, inbox) = source::channel();
    let view = Publisher::new(SourceView::default());
    let catalog = Publisher::new(TypeCatalogView::default());
    let slot = SourceSlot {
        order: order.clone(),
        incarnation,
        handle,
        view: view.reader(),
        catalog: catalog.reader(),
        cancel: CancellationToken::new(),
        started: Instant::now(),
    };
    (slot, source::Publishers { view, catalog }, inbox)
}
