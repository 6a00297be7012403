//! Finds the deployed files whose changes repeat those of a file that nothing deploys.

use std::cmp::Reverse;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use model::{FileTree, RepoPath};

use super::{Git, LOG};
use crate::{Readers, read_text};

/// How many commits of the branch are read, and how many of them count for one file.
const MAX_COMMITS: usize = 2000;
const MAX_CHANGES: usize = 20;
/// Fewer changes of a file are no habit, unless its source is named like a template of it.
const MIN_CHANGES: usize = 3;
/// A larger commit is a move or a reformatting, in which everything changes together.
const MAX_FILES_OF_COMMIT: usize = 100;
/// How many of the files that change with one are compared with it.
const MAX_CANDIDATES: usize = 10;
const WITH_IDS: &str = "--format=%x00%H";
/// The keys that a bot sets in any number of files, none of which is generated.
const VERSION_WORDS: [&str; 4] = ["image", "tag", "version", "digest"];

/// A file, its source, and the evidence.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finding {
    pub file: RepoPath,
    pub source: RepoPath,
    pub commits: usize,
    /// The lines that those commits have changed in the file, and how many of them in the source too.
    pub changed_lines: usize,
    pub repeated_lines: usize,
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            file,
            source,
            commits,
            changed_lines,
            repeated_lines,
        } = self;
        write!(
            f,
            "{file} from {source} ({repeated_lines} of the {changed_lines} lines of its last {commits} changes changed there too)"
        )
    }
}

fn is_nearly_all(part: usize, whole: usize) -> bool {
    whole > 0 && part * 5 >= whole * 4
}

/// Returns a line without its format, which a generator may change; `None` for a comment or an empty one.
fn essence(line: &str) -> Option<String> {
    let line = line.trim().trim_start_matches("- ");
    let mut text = line.split(" #").next().unwrap_or_default().to_owned();
    text.retain(|letter| !letter.is_whitespace() && !"\"'".contains(letter));
    Some(text).filter(|it| !it.is_empty() && !it.starts_with('#'))
}

struct Commit {
    id: String,
    files: BTreeSet<RepoPath>,
}

/// The added and removed lines of one file, each with its sign, by commit.
type Patches = BTreeMap<String, BTreeSet<String>>;

struct Search<'a> {
    git: Git<'a>,
    tree: FileTree<'a>,
    /// Newest first.
    commits: Vec<Commit>,
    range: String,
    patches: BTreeMap<RepoPath, Patches>,
}

pub(super) fn find(
    git: Git<'_>,
    commit: &str,
    tree: FileTree<'_>,
    readers: &Readers,
) -> Result<Vec<Finding>, String> {
    let mut search = Search::start(git, commit, tree)?;
    let mut changes = BTreeMap::<RepoPath, Vec<usize>>::new();
    for (position, commit) in search.commits.iter().enumerate() {
        for file in commit
            .files
            .iter()
            .filter(|it| tree.files.get(it).is_some())
        {
            let own = changes.entry(file.clone()).or_default();
            own.extend((own.len() < MAX_CHANGES).then_some(position));
        }
    }

    // Two environments that a release changes together look like a file and its source.
    let presumed = readers.unnamed_values(tree).map_err(|it| it.to_string())?;
    let is_deployed = |file: &&RepoPath| presumed.contains(*file) || readers.is_deployed(file);
    let (deployed, others): (BTreeSet<_>, BTreeSet<_>) = changes.keys().partition(is_deployed);

    let mut found = Vec::new();
    for file in deployed
        .into_iter()
        .filter(|it| !readers.is_hand_written(it))
    {
        found.extend(search.source_of(file, &changes[file], &others)?);
    }
    Ok(found)
}

impl<'a> Search<'a> {
    fn start(git: Git<'a>, commit: &str, tree: FileTree<'a>) -> Result<Self, String> {
        let limit = format!("--max-count={MAX_COMMITS}");
        let log = git(&[&LOG[..], &[WITH_IDS, &limit, "--name-status", commit, "--"]].concat())?;

        let read = |entry: &str| {
            let mut lines = entry.lines();
            let id = lines.next().unwrap_or_default().to_owned();
            let modified = lines.filter_map(|it| RepoPath::new(it.strip_prefix("M\t")?).ok());
            let files =
                Some(BTreeSet::from_iter(modified)).filter(|it| it.len() <= MAX_FILES_OF_COMMIT);
            Commit {
                id,
                files: files.unwrap_or_default(),
            }
        };
        let commits = Vec::from_iter(log.split('\0').skip(1).map(read));

        let oldest = commits.last().filter(|_| commits.len() == MAX_COMMITS);
        Ok(Self {
            range: oldest.map_or(commit.to_owned(), |it| format!("{}..{commit}", it.id)),
            git,
            tree,
            commits,
            patches: BTreeMap::new(),
        })
    }

    /// Returns the commit at a position, and the one before it.
    fn with_parent(&self, position: usize) -> impl Iterator<Item = &Commit> {
        self.commits[position..].iter().take(2)
    }

    fn source_of(
        &mut self,
        file: &RepoPath,
        positions: &[usize],
        undeployed: &BTreeSet<&RepoPath>,
    ) -> Result<Option<Finding>, String> {
        let mut counts = BTreeMap::<RepoPath, usize>::new();
        for position in positions {
            let files = BTreeSet::from_iter(self.with_parent(*position).flat_map(|it| &it.files));
            for other in files
                .into_iter()
                .filter(|it| undeployed.contains(it) && !is_prose(it))
            {
                *counts.entry(other.clone()).or_default() += 1;
            }
        }
        let is_habit = |source: &RepoPath| {
            positions.len() >= MIN_CHANGES || is_named_as_template(file, source)
        };
        counts.retain(|source, count| is_nearly_all(*count, positions.len()) && is_habit(source));

        // One release changes the templates of several environments. This one's has the most similar path.
        let mut candidates = Vec::from_iter(counts.into_keys());
        candidates.sort_by_key(|it| Reverse(common_words(file, it)));
        for source in candidates.iter().take(MAX_CANDIDATES) {
            if let Some(finding) = self.compare(file, source, positions)? {
                return Ok(Some(finding));
            }
        }
        Ok(None)
    }

    fn compare(
        &mut self,
        file: &RepoPath,
        source: &RepoPath,
        positions: &[usize],
    ) -> Result<Option<Finding>, String> {
        let [text, source_text] =
            [file, source].map(|it| read_text(self.tree, it).map_err(|it| it.to_string()));
        let (text, source_text) = (text?.unwrap_or_default(), source_text?.unwrap_or_default());
        // Another chart may have it as a dependency.
        let has_chart = source
            .parent()
            .join("Chart.yaml")
            .is_ok_and(|it| self.tree.files.get(&it).is_some());
        if is_manifest(source, &source_text) || (has_chart && source.file_name() == "values.yaml") {
            return Ok(None);
        }

        self.read_patches(file)?;
        self.read_patches(source)?;
        let (mut changed_lines, mut repeated) = (0, Vec::new());
        for position in positions {
            let own = self.patches[file]
                .get(&self.commits[*position].id)
                .into_iter()
                .flatten();
            for line in own {
                let mut of_source = self
                    .with_parent(*position)
                    .filter_map(|it| self.patches[source].get(&it.id));
                changed_lines += 1;
                repeated.extend(of_source.any(|it| it.contains(line)).then_some(line));
            }
        }

        let is_version = |line: &&String| {
            VERSION_WORDS
                .iter()
                .any(|it| line.to_lowercase().contains(it))
        };
        let has_more_than_tags = !repeated.iter().all(is_version)
            || is_named_as_template(file, source)
            || (has_actions(&source_text) && has_many_lines_of(&source_text, &text));
        let is_generated = has_more_than_tags && is_nearly_all(repeated.len(), changed_lines);

        Ok(is_generated.then(|| Finding {
            file: file.clone(),
            source: source.clone(),
            commits: positions.len(),
            changed_lines,
            repeated_lines: repeated.len(),
        }))
    }

    fn read_patches(&mut self, file: &RepoPath) -> Result<(), String> {
        let Entry::Vacant(entry) = self.patches.entry(file.clone()) else {
            return Ok(());
        };
        let options = [
            WITH_IDS,
            "--patch",
            "--unified=0",
            "--no-ext-diff",
            "--no-textconv",
            &self.range,
            "--",
            file.as_str(),
        ];
        let log = (self.git)(&[&LOG[..], &options].concat())?;

        let read = |entry: &str| {
            let (head, hunks) = entry.split_once("\n@@")?;
            let changed = hunks.lines().filter(|it| it.starts_with(['+', '-']));
            let lines = changed.filter_map(|it| Some(it[..1].to_owned() + &essence(&it[1..])?));
            Some((head.lines().next()?.to_owned(), lines.collect()))
        };
        entry.insert(log.split('\0').filter_map(read).collect());
        Ok(())
    }
}

/// Documentation, snapshots of tests and lock files are made from a deployed file, and not the other way round.
fn is_prose(file: &RepoPath) -> bool {
    let extension = file.file_name().rsplit('.').next().unwrap_or_default();
    matches!(
        extension,
        "md" | "rst" | "txt" | "html" | "snap" | "golden" | "lock"
    )
}

fn has_actions(text: &str) -> bool {
    ["{{", "{%", "${", "#@", "<%"]
        .iter()
        .any(|it| text.contains(it))
}

/// An applier that Git does not show may deploy such a file.
fn is_manifest(file: &RepoPath, text: &str) -> bool {
    let is_yaml = file.file_name().ends_with(".yaml") || file.file_name().ends_with(".yml");
    is_yaml
        && text.lines().any(|it| it.starts_with("apiVersion:"))
        && yaml::values(text).is_ok()
        && !text.contains("#@")
}

/// As in `web.yaml.gotmpl` or `web.j2.yaml` for `web.yaml`.
fn is_named_as_template(file: &RepoPath, source: &RepoPath) -> bool {
    const EXTENSIONS: [&str; 7] = ["gotmpl", "tmpl", "tpl", "template", "j2", "erb", "in"];
    let (extensions, rest): (Vec<_>, Vec<_>) = source
        .file_name()
        .split('.')
        .partition(|it| EXTENSIONS.contains(it));
    !extensions.is_empty() && rest.join(".") == file.file_name()
}

/// Whether a source has at least half of the lines of a file.
fn has_many_lines_of(source: &str, file: &str) -> bool {
    let [source, file] =
        [source, file].map(|it| BTreeSet::from_iter(it.lines().filter_map(essence)));
    file.intersection(&source).count() * 2 >= file.len()
}

fn common_words(one: &RepoPath, other: &RepoPath) -> usize {
    let [one, other] =
        [one, other].map(|it| BTreeSet::from_iter(it.as_str().split(['/', '.', '-', '_'])));
    one.intersection(&other).count()
}
