//! Walks from a commit to its ancestors, within a bound.

use std::collections::{BTreeSet, VecDeque};
use std::io::ErrorKind;
use std::path::Path;

use gix::ObjectId;
use gix::actor::SignatureRef;
use gix::objs::CommitRefIter;
use model::{CommitId, Millis, Signature};

use super::commit_id;
use super::objects::{Objects, object_id};
use crate::error::StoreError;

/// The commits between two points.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct History {
    /// The commits, nearest to the tip first; the base is not among them.
    pub commits: Vec<CommitId>,
    /// Why there are no more.
    pub end: HistoryEnd,
}

/// Where a walk through history ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HistoryEnd {
    /// At the base or at root commits, so the list is complete.
    Complete,
    /// At a commit whose parents were not fetched.
    Shallow,
    /// At the bound.
    Limit,
}

impl History {
    /// Returns whether a commit is among them.
    pub fn contains(&self, id: &CommitId) -> bool {
        self.commits.contains(id)
    }
}

/// The parents and the metadata of a commit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CommitHeader {
    /// The parents, first parent first. The store may lack them.
    pub parents: Vec<CommitId>,
    /// `None` if the header cannot be parsed.
    pub committer: Option<Signature>,
    /// `None` if the header cannot be parsed.
    pub author: Option<Signature>,
    /// The message as stored, with its final newline. Invalid UTF-8 is replaced.
    pub message: String,
    /// The committer's time in Unix milliseconds; zero if it is invalid.
    pub time_ms: Millis,
}

pub(crate) fn header(objects: &Objects, id: &CommitId) -> Result<CommitHeader, StoreError> {
    let parents = objects.commit(id)?.parents;
    let bytes = objects.encoded_commit(&object_id(id)?)?;
    let commit = CommitRefIter::from_bytes(&bytes, objects.hash_kind());
    let committer = commit.committer().ok();
    let seconds = committer.as_ref().map_or(0, |who| who.seconds());
    Ok(CommitHeader {
        parents: parents.iter().map(|id| commit_id(id)).collect(),
        committer: committer.map(signature),
        author: commit.author().ok().map(signature),
        message: commit.message().unwrap_or_default().to_string(),
        time_ms: u64::try_from(seconds).unwrap_or(0).saturating_mul(1000),
    })
}

fn signature(who: SignatureRef<'_>) -> Signature {
    Signature::cleaned(&who.name.to_string(), &who.email.to_string())
}

pub(super) fn between(
    objects: &Objects,
    shallow_file: &Path,
    tip: &CommitId,
    base: Option<&CommitId>,
    limit: usize,
) -> Result<History, StoreError> {
    let mut walk = Walk::from(objects, shallow_file, tip, base.map(object_id).transpose()?)?;
    let mut commits = Vec::new();
    while let Some(id) = walk.next()? {
        if commits.len() == limit {
            return Ok(History {
                commits,
                end: HistoryEnd::Limit,
            });
        }
        commits.push(commit_id(&id));
    }
    Ok(History {
        commits,
        end: if walk.cut_off.is_subset(&walk.seen) {
            HistoryEnd::Complete
        } else {
            HistoryEnd::Shallow
        },
    })
}

/// Reads the `shallow` file, which has one commit id per line. A missing file means no boundary.
fn read_boundary(shallow_file: &Path) -> Option<BTreeSet<ObjectId>> {
    match std::fs::read(shallow_file) {
        Ok(text) => text
            .split(|byte| *byte == b'\n')
            .filter(|line| !line.is_empty())
            .map(|line| ObjectId::from_hex(line).ok())
            .collect(),
        Err(error) if error.kind() == ErrorKind::NotFound => Some(BTreeSet::new()),
        Err(_) => None,
    }
}

struct Walk<'a> {
    objects: &'a Objects,
    boundary: BTreeSet<ObjectId>,
    queue: VecDeque<ObjectId>,
    seen: BTreeSet<ObjectId>,
    /// The parents of the commits at the boundary.
    cut_off: BTreeSet<ObjectId>,
}

impl<'a> Walk<'a> {
    /// Starts at `tip`; `stop` and what is only reachable through it is left out.
    fn from(
        objects: &'a Objects,
        shallow_file: &Path,
        tip: &CommitId,
        stop: Option<ObjectId>,
    ) -> Result<Self, StoreError> {
        objects.commit(tip)?;
        let boundary = read_boundary(shallow_file)
            .ok_or_else(|| objects.damage("the shallow file cannot be read"))?;
        let start = object_id(tip)?;
        let mut walk = Self {
            objects,
            boundary,
            queue: VecDeque::new(),
            seen: stop.into_iter().collect(),
            cut_off: BTreeSet::new(),
        };
        walk.visit(start);
        Ok(walk)
    }

    fn visit(&mut self, id: ObjectId) {
        if self.seen.insert(id) {
            self.queue.push_back(id);
        }
    }

    fn next(&mut self) -> Result<Option<ObjectId>, StoreError> {
        let Some(id) = self.queue.pop_front() else {
            return Ok(None);
        };
        let links = self.objects.read_commit(&id)?;
        let links = links.ok_or_else(|| self.objects.damage(format!("commit {id} is missing")))?;
        if self.boundary.contains(&id) {
            self.cut_off.extend(links.parents);
        } else {
            for parent in links.parents {
                self.visit(parent);
            }
        }
        Ok(Some(id))
    }
}
