//! The fake Git server behind faults that last.

use std::num::NonZeroU32;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Instant;

use model::{CommitId, Content, Contents, FileEntry, FolderPath};
use repository::{Advertisement, PushOutcome, PushRequest, Remote, RemoteError, Store};
use tempfile::TempDir;

use crate::layout::Files;
use crate::server::{FakeRemote, Server};

/// The server and its faults. Clones share both.
#[derive(Clone)]
pub(crate) struct Host {
    remote: FakeRemote,
    faults: Arc<Mutex<Faults>>,
}

#[derive(Default)]
pub(crate) struct Faults {
    /// Every request fails, as with an expired token.
    pub(crate) is_down: bool,
    pub(crate) fails_pushes: bool,
    /// A hook refuses each push that adds this text to a file.
    pub(crate) banned: Option<String>,
}

/// Returns a directory for a store, in memory if the system has such a file system.
pub(crate) fn scratch() -> TempDir {
    tempfile::tempdir_in("/dev/shm")
        .or_else(|_| tempfile::tempdir())
        .unwrap()
}

impl Host {
    pub(crate) fn new() -> Self {
        Self {
            remote: FakeRemote(Arc::new(Mutex::new(Server::new(scratch())))),
            faults: Arc::default(),
        }
    }

    pub(crate) fn server(&self) -> MutexGuard<'_, Server> {
        self.remote.0.lock().unwrap()
    }

    pub(crate) fn faults(&self) -> MutexGuard<'_, Faults> {
        self.faults.lock().unwrap()
    }

    pub(crate) fn files(&self, commit: &CommitId) -> Files {
        let store = &mut self.server().store;
        let snapshot = store.snapshot(commit, &FolderPath::root()).unwrap();

        let mut files = Files::new();
        snapshot.files.visit(|path, entry| {
            if let FileEntry::Regular { content, .. } = entry
                && let Content::Bytes(bytes) = store.read(content).unwrap()
            {
                files.insert(path.to_string(), String::from_utf8(bytes.to_vec()).unwrap());
            }
        });
        files
    }

    /// Returns the commits from `tip` back to the first known one, newest first.
    pub(crate) fn commits_until(
        &self,
        tip: &CommitId,
        is_known: impl Fn(&CommitId) -> bool,
    ) -> Vec<CommitId> {
        let server = self.server();
        let parent = |commit: &CommitId| server.store.header(commit).unwrap().parents.pop();
        let commits = std::iter::successors(Some(tip.clone()), parent);
        commits.take_while(|commit| !is_known(commit)).collect()
    }

    fn connect(&self) -> Result<(), RemoteError> {
        match self.faults().is_down {
            true => Err(RemoteError::Unauthorized),
            false => Ok(()),
        }
    }

    fn adds_banned_text(&self, request: &PushRequest) -> bool {
        let (Some(banned), Some(base)) = (self.faults().banned.clone(), &request.expected) else {
            return false;
        };
        self.server().store.take_pack(&request.pack).unwrap();

        let count = |commit: &CommitId| -> usize {
            let files = self.files(commit).into_values();
            files.map(|text| text.matches(&banned).count()).sum()
        };
        let commits = self.commits_until(&request.new, |commit| commit == base);
        commits.iter().any(|commit| count(commit) > count(base))
    }
}

impl Remote for Host {
    fn ls_remote(&mut self) -> Result<Advertisement, RemoteError> {
        self.connect()?;
        self.remote.ls_remote()
    }

    fn prove_push(&mut self) -> Result<Advertisement, RemoteError> {
        self.ls_remote()
    }

    /// Sends one pack of the missing commits. The fake remote would send every pack again, which takes most of a run.
    fn fetch(
        &mut self,
        store: &mut Store,
        tip: &CommitId,
        _: Option<&CommitId>,
    ) -> Result<(), RemoteError> {
        self.connect()?;
        store.write_accepted().map_err(RemoteError::Store)?;

        let missing = self.commits_until(tip, |commit| store.has(commit).unwrap());
        if missing.is_empty() {
            return Ok(());
        }
        let pack = self.server().store.pack_of(&missing).unwrap();
        store.take_pack(&pack).map_err(RemoteError::Store)
    }

    fn end_by(&mut self, moment: Option<Instant>) {
        self.remote.end_by(moment);
    }

    fn deepen(
        &mut self,
        store: &mut Store,
        tip: &CommitId,
        _: NonZeroU32,
    ) -> Result<(), RemoteError> {
        self.fetch(store, tip, None)
    }

    fn push(&mut self, request: &PushRequest) -> PushOutcome {
        if self.connect().is_err() || self.faults().fails_pushes {
            return PushOutcome::Transient(RemoteError::Unauthorized);
        }
        self.server().store.write_accepted().unwrap();

        // A server checks the expected tip before it runs its hooks.
        let is_current = self.server().branches.get(&request.branch) == request.expected.as_ref();
        if is_current && self.adds_banned_text(request) {
            let text = "push protection has found a secret".to_owned();
            return PushOutcome::Refused { text };
        }
        self.remote.push(request)
    }
}
