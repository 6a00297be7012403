//! Reads the recent commits of the folder with the user's `git`.

use std::cell::OnceCell;
use std::cell::RefCell;
use std::collections::BTreeMap;

use model::CommitId;
use model::{
    Content, ContentId, Contents, FileEntry, FileTree, Files, FolderPath, LARGEST_FILE, ReadError,
    RepoPath,
};
use planning::compare::History;
use planning::conflicts::RECENT_COMMITS;

use crate::checkout::Checkout;

/// The commits of a working copy. Outside of a repository there are none.
pub(super) struct Commits<'a> {
    pub(super) files: &'a FirstParents<'a>,
    /// The directory that has all the files which the folder reads.
    pub(super) inputs: FolderPath,
    pub(super) appliers: &'a super::sharing::Appliers,
}

impl History for Commits<'_> {
    fn recent(&self) -> Vec<CommitId> {
        let (checkout, limit) = (self.files.checkout, format!("--max-count={RECENT_COMMITS}"));
        let log = |below: &FolderPath| {
            let below = Some(below.as_str())
                .filter(|path| !path.is_empty())
                .unwrap_or(".");
            checkout
                .git(&["rev-list", &limit, "HEAD", "--", below])
                .unwrap_or_default()
        };

        // The folder's own commits may reach further back.
        let (around, own) = (log(&self.inputs), log(&checkout.folder));
        let older = own.lines().filter(|commit| !around.contains(commit));
        around
            .lines()
            .chain(older)
            .flat_map(CommitId::new)
            .collect()
    }

    fn read(&self, commit: &CommitId, visit: &mut dyn FnMut(FileTree<'_>)) {
        planning::Commits::read(self.files, commit, visit);
    }

    fn is_shallow(&self) -> bool {
        let answer = self
            .files
            .checkout
            .git(&["rev-parse", "--is-shallow-repository"]);
        answer.is_ok_and(|answer| answer.trim() == "true") && self.recent().len() < RECENT_COMMITS
    }

    fn applied(&self, owner: &model::ApplierOwner) -> Option<CommitId> {
        self.appliers.applied_commit(owner)
    }
}

/// The last commits of the checked-out branch, for the versions of a release.
pub(crate) struct FirstParents<'a> {
    checkout: &'a Checkout,
    is_hidden: &'a dyn Fn(&RepoPath) -> bool,
    commits: OnceCell<Vec<CommitId>>,
    blobs: RefCell<Blobs<'a>>,
}

impl<'a> FirstParents<'a> {
    pub(crate) fn new(checkout: &'a Checkout, is_hidden: &'a dyn Fn(&RepoPath) -> bool) -> Self {
        Self {
            checkout,
            is_hidden,
            commits: OnceCell::new(),
            blobs: Blobs::new(checkout).into(),
        }
    }

    fn commits(&self) -> &[CommitId] {
        self.commits.get_or_init(|| {
            let limit = format!("--max-count={}", planning::MAX_COMMITS);
            let log = self
                .checkout
                .git(&["rev-list", "--first-parent", &limit, "HEAD"])
                .unwrap_or_default();
            log.lines().flat_map(CommitId::new).collect()
        })
    }
}

impl planning::Commits for FirstParents<'_> {
    fn tip(&self) -> Option<CommitId> {
        self.commits().first().cloned()
    }

    fn parent(&self, commit: &CommitId) -> Option<CommitId> {
        self.commits()
            .iter()
            .skip_while(|other| *other != commit)
            .nth(1)
            .cloned()
    }

    fn read(&self, commit: &CommitId, visit: &mut dyn FnMut(FileTree<'_>)) {
        let files = self
            .blobs
            .borrow_mut()
            .list(&commit.to_string(), &[], self.is_hidden);
        visit(FileTree {
            files: &files,
            contents: &*self.blobs.borrow(),
        });
    }
}

/// Visits the last few committed states of some directories.
pub(super) fn visit_recent(
    checkout: &Checkout,
    directories: &[&str],
    mut visit: impl FnMut(FileTree<'_>),
) {
    let log = checkout.git(&[&["rev-list", "--max-count=10", "HEAD", "--"], directories].concat());
    let mut blobs = Blobs::new(checkout);
    for commit in log.unwrap_or_default().lines() {
        let files = blobs.list(commit, directories, &|_| false);
        visit(FileTree {
            files: &files,
            contents: &blobs,
        });
    }
}

/// Reads the files of one commit.
pub(super) fn at_commit<T>(
    checkout: &Checkout,
    commit: &str,
    read: impl FnOnce(FileTree<'_>) -> T,
) -> T {
    let mut blobs = Blobs::new(checkout);
    let files = blobs.list(commit, &[], &|_| false);
    read(FileTree {
        files: &files,
        contents: &blobs,
    })
}

/// A blob has the same id in every commit, so that only changed files are read again.
struct Blobs<'a> {
    checkout: &'a Checkout,
    ids: BTreeMap<String, ContentId>,
    names: BTreeMap<ContentId, String>,
    read: RefCell<BTreeMap<ContentId, Content>>,
}

impl<'a> Blobs<'a> {
    fn new(checkout: &'a Checkout) -> Self {
        Self {
            checkout,
            ids: BTreeMap::new(),
            names: BTreeMap::new(),
            read: RefCell::default(),
        }
    }

    fn list(
        &mut self,
        commit: &str,
        below: &[&str],
        is_hidden: &dyn Fn(&RepoPath) -> bool,
    ) -> Files {
        let mut files = Files::default();
        let listing = self
            .checkout
            .git(&[&["ls-tree", "-r", "-z", commit, "--"], below].concat())
            .unwrap_or_default();
        for (entry, path) in listing.split('\0').filter_map(|line| line.split_once('\t')) {
            if let Some(("100644" | "100755", name)) = entry.split_once(" blob ")
                && let Ok(path) = RepoPath::new(path)
                && !is_hidden(&path)
            {
                let next = ContentId::new(&self.ids.len().to_be_bytes());
                let content = *self.ids.entry(name.to_owned()).or_insert(next);
                self.names.entry(content).or_insert_with(|| name.to_owned());
                files.put(
                    &path,
                    FileEntry::Regular {
                        content,
                        executable: false,
                    },
                );
            }
        }
        files
    }
}

impl Contents for Blobs<'_> {
    fn read(&self, id: &ContentId) -> Result<Content, ReadError> {
        if let Some(content) = self.read.borrow().get(id) {
            return Ok(content.clone());
        }
        let name = self.names.get(id).map_or("", String::as_str);
        let bytes = self
            .checkout
            .git_bytes(&["cat-file", "blob", name])
            .map_err(|error| ReadError {
                id: *id,
                source: format!("a file of an earlier commit: {error}").into(),
            })?;
        let size = bytes.len() as u64;
        let content = if size > LARGEST_FILE {
            Content::TooLarge { size }
        } else {
            Content::Bytes(bytes.into())
        };
        self.read.borrow_mut().insert(*id, content.clone());
        Ok(content)
    }
}
