//! A fake Git server with injected faults. The simulation uses it too.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Instant;

use model::{BranchName, CommitId, Content, Contents, FileEntry, FolderPath, RepoPath, Signature};
use repository::{
    Advertisement, Attempt, CommitText, Head, ObjectFormat, Pack, PushOutcome, PushRequest, Remote,
    RemoteError, Store, TreeEdit,
};
use tempfile::TempDir;

/// The server's handling of the next push.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Push {
    Accepts,
    /// The peer's file arrives first.
    Loses(&'static str, &'static str),
    /// Applies the push and loses the response.
    LosesResponse,
    /// Applies the push only in [`Server::catch_up`], and never responds.
    AcceptsLate,
    /// Rejects the ref update.
    Refuses,
    /// Advertises the branch for fetch but not for push.
    Hides,
}

/// A fake Git server.
pub(crate) struct Server {
    pub store: Store,
    packs: Vec<Pack>,
    pub branches: BTreeMap<BranchName, CommitId>,
    pub next: Push,
    pub pushes: usize,
    /// A peer wins the race against every push of more Git objects than this.
    pub outruns: usize,
    /// It refuses every push whose tip has this file.
    pub banned: Option<&'static str>,
    /// Pushes that wait for [`Server::catch_up`].
    late: Vec<PushRequest>,
    /// Whether each push had a cycle deadline.
    pub ends: Vec<bool>,
    /// The current cycle deadline.
    end_by: Option<Instant>,
    /// The number of fetches that still succeed; `None` for no limit.
    pub fetches: Option<usize>,
    _folder: TempDir,
}

impl Server {
    pub(crate) fn new(folder: TempDir) -> Self {
        Self {
            store: Store::create(&folder.path().join("server"), ObjectFormat::Sha1).unwrap(),
            packs: Vec::new(),
            branches: BTreeMap::new(),
            next: Push::Accepts,
            pushes: 0,
            outruns: usize::MAX,
            banned: None,
            late: Vec::new(),
            ends: Vec::new(),
            end_by: None,
            fetches: None,
            _folder: folder,
        }
    }

    pub(crate) fn commit(&mut self, path: &str, content: &str) -> CommitId {
        self.change(path, Some(content))
    }

    /// Commits the removal of a file, if it exists.
    pub(crate) fn remove(&mut self, path: &str) {
        let tip = self.branches.get(&main()).cloned();
        let snapshot = tip.map(|tip| self.store.snapshot(&tip, &FolderPath::root()).unwrap());
        let path = RepoPath::new(path).unwrap();
        if snapshot.is_some_and(|snapshot| snapshot.files.get(&path).is_some()) {
            self.change(path.as_str(), None);
        }
    }

    fn change(&mut self, path: &str, content: Option<&str>) -> CommitId {
        self.commit_edits(&[TreeEdit {
            path: RepoPath::new(path).unwrap(),
            content: content.map(|content| content.as_bytes().to_vec()),
        }])
    }

    pub(crate) fn commit_edits(&mut self, edits: &[TreeEdit]) -> CommitId {
        let tip = self.branches.get(&main()).cloned();
        let mut attempt = Attempt::new(&self.store, tip.as_ref()).unwrap();
        let peer = Signature::cleaned("peer", "peer@example.com");
        let text = CommitText {
            message: "peer".to_owned(),
            author: peer.clone(),
            committer: peer,
            time_ms: 1_000,
        };
        let Some(commit) = attempt.commit(edits, &text).unwrap() else {
            return tip.unwrap();
        };
        self.packs.push(attempt.pack().unwrap());
        self.store.accept(attempt).unwrap();
        self.branches.insert(main(), commit.clone());
        commit
    }

    /// Applies the delayed pushes whose expected tip still matches.
    pub(crate) fn catch_up(&mut self) {
        for request in std::mem::take(&mut self.late) {
            if self.branches.get(&request.branch) == request.expected.as_ref() {
                self.take(&request);
            }
        }
    }

    pub(crate) fn take(&mut self, request: &PushRequest) {
        self.store.take_pack(&request.pack).unwrap();
        self.packs.push(request.pack.clone());
        self.branches
            .insert(request.branch.clone(), request.new.clone());
    }

    fn is_banned(&mut self, request: &PushRequest) -> bool {
        let Some(path) = self.banned else {
            return false;
        };
        self.store.take_pack(&request.pack).unwrap();
        let tip = self.store.snapshot(&request.new, &FolderPath::root());
        let path = RepoPath::new(path).unwrap();
        tip.unwrap().files.get(&path).is_some()
    }

    pub(crate) fn has_file(&mut self, path: &str) -> bool {
        let tip = self.branches[&main()].clone();
        let snapshot = self.store.snapshot(&tip, &FolderPath::root()).unwrap();
        snapshot.files.get(&RepoPath::new(path).unwrap()).is_some()
    }

    pub(crate) fn file(&mut self, path: &str) -> String {
        let tip = self.branches[&main()].clone();
        let snapshot = self.store.snapshot(&tip, &FolderPath::root()).unwrap();
        let entry = snapshot.files.get(&RepoPath::new(path).unwrap()).unwrap();
        let FileEntry::Regular { content, .. } = entry else {
            panic!("{path} is no regular file");
        };
        let Content::Bytes(bytes) = self.store.read(content).unwrap() else {
            panic!("{path} is too large");
        };
        String::from_utf8(bytes.to_vec()).unwrap()
    }
}

#[derive(Clone)]
pub(crate) struct FakeRemote(pub Arc<Mutex<Server>>);

impl Remote for FakeRemote {
    fn ls_remote(&mut self) -> Result<Advertisement, RemoteError> {
        let server = self.0.lock().unwrap();
        Ok(Advertisement {
            branches: server.branches.clone(),
            other_refs: 0,
            head: Some(Head::Branch(main())),
            object_format: ObjectFormat::Sha1,
        })
    }

    fn prove_push(&mut self) -> Result<Advertisement, RemoteError> {
        self.ls_remote()
    }

    fn fetch(
        &mut self,
        store: &mut Store,
        _: &CommitId,
        _: Option<&CommitId>,
    ) -> Result<(), RemoteError> {
        let mut server = self.0.lock().unwrap();
        match &mut server.fetches {
            Some(0) => {
                let text = "no more".to_owned();
                return Err(RemoteError::HostSaid { text });
            }
            Some(left) => *left -= 1,
            None => {}
        }
        server
            .packs
            .iter()
            .try_for_each(|pack| store.take_pack(pack))
            .map_err(RemoteError::Store)
    }

    fn end_by(&mut self, moment: Option<Instant>) {
        self.0.lock().unwrap().end_by = moment;
    }

    fn deepen(
        &mut self,
        store: &mut Store,
        tip: &CommitId,
        _: std::num::NonZeroU32,
    ) -> Result<(), RemoteError> {
        self.fetch(store, tip, None)
    }

    fn push(&mut self, request: &PushRequest) -> PushOutcome {
        let mut server = self.0.lock().unwrap();
        server.pushes += 1;
        let ends = server.end_by.is_some();
        server.ends.push(ends);
        let next = std::mem::replace(&mut server.next, Push::Accepts);
        if let Push::Loses(path, content) = next {
            server.commit(path, content);
        }
        if request.pack.objects() > server.outruns {
            let count = server.pushes.to_string();
            server.commit("peer.txt", &count);
        }
        if next == Push::Refuses || server.is_banned(request) {
            let text = "not by you".to_owned();
            return PushOutcome::Refused { text };
        }
        if next == Push::Hides {
            drop(server);
            let mut advertisement = self.ls_remote().unwrap();
            advertisement.branches.remove(&request.branch);
            return PushOutcome::Moved {
                now: None,
                advertisement,
            };
        }
        let now = server.branches.get(&request.branch).cloned();
        if now != request.expected {
            drop(server);
            return PushOutcome::Moved {
                now,
                advertisement: self.ls_remote().unwrap(),
            };
        }
        if next == Push::AcceptsLate {
            server.late.push(request.clone());
        } else {
            server.take(request);
        }
        if matches!(next, Push::LosesResponse | Push::AcceptsLate) {
            let cause = RemoteError::Protocol {
                detail: "the answer was cut".to_owned(),
            };
            return PushOutcome::Ambiguous {
                sent: request.new.clone(),
                cause,
            };
        }
        PushOutcome::Landed {
            tip: request.new.clone(),
        }
    }
}

pub(crate) fn main() -> BranchName {
    BranchName::new("main").unwrap()
}
