//! The branch as people see it: its commits by index, and their pushes.

use model::{CommitId, RepoPath, Signature};
use repository::TreeEdit;

use crate::host::Host;
use crate::layout::{Files, Layout};
use crate::objects::{Data, Objects};

pub(crate) struct Git {
    pub(crate) host: Host,
    layout: Layout,
    /// Oldest first.
    pub(crate) commits: Vec<Commit>,
}

pub(crate) struct Commit {
    pub(crate) id: CommitId,
    pub(crate) is_ours: bool,
    pub(crate) author: String,
    pub(crate) message: String,
    pub(crate) files: Files,
    /// For a broken folder, those that it has once it is repaired.
    pub(crate) objects: Objects,
    pub(crate) is_broken: bool,
}

impl Git {
    pub(crate) fn new(layout: Layout, objects: &Objects) -> Self {
        let mut git = Self {
            host: Host::new(),
            layout,
            commits: Vec::new(),
        };
        git.push_all(objects.clone(), false);
        git
    }

    pub(crate) fn tip(&self) -> usize {
        self.commits.len() - 1
    }

    pub(crate) fn id(&self, commit: usize) -> CommitId {
        self.commits[commit].id.clone()
    }

    pub(crate) fn index(&self, id: &CommitId) -> usize {
        self.commits
            .iter()
            .position(|commit| commit.id == *id)
            .unwrap_or_else(|| panic!("the branch has no commit {id}"))
    }

    pub(crate) fn objects(&self, commit: usize) -> Objects {
        self.commits[commit].objects.clone()
    }

    /// Pushes somebody else's commit, which writes or removes one object.
    pub(crate) fn push(&mut self, name: &str, data: Option<&Data>) {
        let mut objects = self.objects(self.tip());
        objects.remove(name);
        objects.extend(data.map(|data| (name.to_owned(), data.clone())));
        self.push_all(objects, self.commits[self.tip()].is_broken);
    }

    /// Pushes somebody else's commit, which writes the whole folder again.
    pub(crate) fn push_all(&mut self, objects: Objects, is_broken: bool) {
        let mut files = self.layout.files(&objects);
        if is_broken {
            files.insert(
                self.layout.breakable().to_owned(),
                "resources: [\n".to_owned(),
            );
        }
        // The first keeps a folder without objects in Git, and the second makes every push a commit.
        files.insert("a/README.md".to_owned(), "The shop.\n".to_owned());
        files.insert("pushes.txt".to_owned(), self.commits.len().to_string());

        let known = self
            .commits
            .last()
            .into_iter()
            .flat_map(|tip| tip.files.keys());
        let removed = known.filter(|path| path.ends_with(".yaml") && !files.contains_key(*path));
        let edits = Vec::from_iter(files.keys().chain(removed).map(|path| TreeEdit {
            path: RepoPath::new(path).unwrap(),
            content: files.get(path).map(|text| text.clone().into_bytes()),
        }));
        let id = self.host.server().commit_edits(&edits);

        let commit = self.read(id);
        self.commits.push(Commit {
            objects,
            is_broken,
            ..commit
        });
    }

    /// Reads the commits that the writer has pushed.
    pub(crate) fn read_pushes(&mut self) {
        let (known, tip) = (
            self.id(self.tip()),
            self.host.server().branches[&crate::server::main()].clone(),
        );
        for id in self
            .host
            .commits_until(&tip, |commit| *commit == known)
            .into_iter()
            .rev()
        {
            let commit = self.read(id);
            let objects = self.layout.render(&commit.files);
            let objects = objects
                .unwrap_or_else(|| panic!("we pushed a refused folder: {:#?}", commit.files));
            self.commits.push(Commit { objects, ..commit });
        }
    }

    fn read(&self, id: CommitId) -> Commit {
        let header = self.host.server().store.header(&id).unwrap();
        Commit {
            is_ours: header.committer == Some(Signature::default()),
            author: header.author.unwrap().name,
            message: header.message,
            files: self.host.files(&id),
            objects: Objects::new(),
            is_broken: false,
            id,
        }
    }
}
