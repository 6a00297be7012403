//! Commits that exist in memory only, until a remote has accepted them.

use model::{CommitId, Content, ContentId, Contents, FolderPath, ReadError};

use crate::error::StoreError;
use crate::sign::SigningKey;
use crate::snapshot::{self, Snapshots, TreeSnapshot};
use crate::store::{self, Objects, Store};

pub use crate::store::{CommitText, Merge, MergedTree, Pack, TreeEdit};

/// A chain of in-memory commits on an optional base. The store is not modified, so dropping the attempt undoes it.
pub struct Attempt {
    objects: Objects,
    snapshots: Snapshots,
    base: Option<CommitId>,
    tip: Option<CommitId>,
    /// Cherry-picks and reverts. They reuse objects of the store that the remote may have pruned.
    picks: Vec<CommitId>,
}

impl std::fmt::Debug for Attempt {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Attempt")
            .field("base", &self.base)
            .field("tip", &self.tip)
            .field("bytes", &self.bytes())
            .finish()
    }
}

impl Attempt {
    /// Starts on a commit of the store. Without a base, the first commit is a root commit.
    ///
    /// # Errors
    /// Fails if the base is not in the store or the store is damaged.
    pub fn new(store: &Store, base: Option<&CommitId>) -> Result<Self, StoreError> {
        let (objects, snapshots) = store.fork();
        if let Some(base) = base {
            objects.commit(base)?;
        }
        Ok(Self {
            objects,
            snapshots,
            base: base.cloned(),
            tip: base.cloned(),
            picks: Vec::new(),
        })
    }

    /// Returns the base commit.
    pub fn base(&self) -> Option<&CommitId> {
        self.base.as_ref()
    }

    /// Returns the last commit, which is the base until there is one.
    pub fn tip(&self) -> Option<&CommitId> {
        self.tip.as_ref()
    }

    /// Returns whether there is no commit yet.
    pub fn is_empty(&self) -> bool {
        self.tip == self.base
    }

    /// Returns a snapshot of the last commit for a folder.
    ///
    /// # Errors
    /// Fails if the path is not a directory or the store is damaged.
    pub fn snapshot(&mut self, folder: &FolderPath) -> Result<TreeSnapshot, StoreError> {
        self.snapshots
            .read(&self.objects, self.tip.as_ref(), folder)
    }

    /// Returns a snapshot of any commit.
    ///
    /// # Errors
    /// Fails if the commit is missing or the store is damaged.
    pub fn snapshot_of(&mut self, commit: &CommitId) -> Result<TreeSnapshot, StoreError> {
        self.snapshots
            .read(&self.objects, Some(commit), &FolderPath::root())
    }

    /// Returns the first parent of a commit that the store has.
    pub fn parent_of(&self, commit: &CommitId) -> Option<CommitId> {
        store::header(&self.objects, commit)
            .ok()?
            .parents
            .into_iter()
            .next()
    }

    /// Returns who committed a commit of the store.
    pub fn committer_of(&self, commit: &CommitId) -> Option<model::Signature> {
        store::header(&self.objects, commit).ok()?.committer
    }

    /// Adds one commit with these edits, atomically. Returns `None` if they change nothing.
    ///
    /// # Errors
    /// Fails if an edit is refused or the store is damaged. The attempt is then unchanged.
    pub fn commit(
        &mut self,
        edits: &[TreeEdit],
        text: &CommitText,
    ) -> Result<Option<CommitId>, StoreError> {
        self.add(edits, text, None)
    }

    /// Like [`commit`](Self::commit), but signed. Equal inputs give equal commits.
    ///
    /// # Errors
    /// Fails as `commit` does, or if the key produces no valid signature.
    pub fn commit_signed(
        &mut self,
        edits: &[TreeEdit],
        text: &CommitText,
        key: &SigningKey,
    ) -> Result<Option<CommitId>, StoreError> {
        self.add(edits, text, Some(key))
    }

    /// Adds a commit that changes nothing, signed if there is a key.
    ///
    /// # Errors
    /// Fails as [`commit_signed`](Self::commit_signed) does.
    pub fn commit_empty(
        &mut self,
        text: &CommitText,
        key: Option<&SigningKey>,
    ) -> Result<CommitId, StoreError> {
        let tip = store::add_empty_commit(&mut self.objects, self.tip.as_ref(), text, key)?;
        Ok(self.tip.insert(tip).clone())
    }

    /// Merges the changes from `base` to `theirs` into the tree of the tip, without committing. `base` need not be
    /// an ancestor. Different changes to the content of one file conflict if they touch the same or adjacent lines
    /// and `resolve` fails, or if any version is atomic, binary or very large.
    ///
    /// # Errors
    /// Fails when one of the commits is not in the store or the store is damaged.
    pub fn merge(
        &mut self,
        base: &CommitId,
        theirs: &CommitId,
        is_atomic: &dyn Fn(&[u8]) -> bool,
        resolve: crate::Resolver,
    ) -> Result<Merge, StoreError> {
        let commits = [Some(base), self.tip.as_ref(), Some(theirs)];
        Merge::of(&self.objects, commits, is_atomic, resolve)
    }

    /// Commits the result of [`merge`](Self::merge), even if it changes nothing. It is signed if there is a key.
    ///
    /// # Errors
    /// Fails if the second parent is not in the store, or as [`commit_signed`](Self::commit_signed) does.
    ///
    /// # Panics
    /// Panics if the tree of the tip has changed since the merge, because that change would be lost.
    pub fn commit_merged(
        &mut self,
        tree: MergedTree,
        second_parent: Option<&CommitId>,
        text: &CommitText,
        key: Option<&SigningKey>,
    ) -> Result<CommitId, StoreError> {
        let parents = [self.tip.as_ref(), second_parent];
        let tip = tree.commit(&mut self.objects, parents, text, key)?;
        if second_parent.is_none() {
            self.picks.push(tip.clone());
        }
        Ok(self.tip.insert(tip).clone())
    }

    /// Continues on another commit. The commits so far stay readable, for example as a merge base.
    pub fn reset(&mut self, tip: &CommitId) {
        self.tip = Some(tip.clone());
    }

    fn add(
        &mut self,
        edits: &[TreeEdit],
        text: &CommitText,
        key: Option<&SigningKey>,
    ) -> Result<Option<CommitId>, StoreError> {
        let tip = store::add_commit(&mut self.objects, self.tip.as_ref(), edits, text, key)?;
        if tip.is_some() {
            self.tip.clone_from(&tip);
        }
        Ok(tip)
    }

    /// Packs exactly the objects that the base does not have. The remote must have the second parents of merges.
    ///
    /// # Errors
    /// Fails when there are more objects than a pack can hold, or the store is damaged.
    pub fn pack(&self) -> Result<Pack, StoreError> {
        store::pack_with(&self.objects, &self.picks)
    }

    /// Returns how much memory the new objects take.
    pub fn bytes(&self) -> u64 {
        self.objects.new_bytes()
    }

    pub(crate) fn into_parts(self) -> (Objects, Snapshots, Option<CommitId>) {
        let tip = self.tip.filter(|tip| self.base.as_ref() != Some(tip));
        (self.objects, self.snapshots, tip)
    }
}

impl Contents for Attempt {
    fn read(&self, id: &ContentId) -> Result<Content, ReadError> {
        snapshot::content(&self.objects, id)
    }
}
