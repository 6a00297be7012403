//! Scans one file for its documents and issues.

use std::collections::BTreeSet;
use std::sync::Arc;

use model::{Actor, FileEntry, FolderPath, IssueKind, LARGEST_FILE, Refusal, RepoPath};

use super::document::{Content, Document, MissingField, NOTED, classify, is_encrypted};
use super::helm::values_files;
use super::issue::{folder_issue, with_field};
use super::open_text::OpenText;
use super::recipients::recipients_of;
use super::removal_mark::read_marks;
use super::role::{Part, Role, role};
use model::ignore::pattern_of;
use yaml::encoding::{self, manifest_text};
use yaml::position::{Position, list_item, list_items};
use yaml::{self, FieldLines, NodePath, Reading};

/// The result of scanning a file.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct ScannedFile {
    /// Its documents, in their order.
    pub(crate) documents: Vec<Document>,
    /// The issues that make the folder unwritable.
    pub(crate) issues: Vec<Refusal>,
    /// The values files that its documents name.
    pub(crate) values_files: Vec<RepoPath>,
    /// Whether its only issue is that it has no Kubernetes objects, as is true of a values file.
    pub(crate) may_be_values: bool,
    /// Its size, where it was read.
    pub(crate) bytes: usize,
    /// Whether it is YAML that holds Kubernetes documents, or comments only.
    pub(crate) managed: bool,
    /// How the folder's builds use it.
    pub(crate) part: Part,
    /// Group and kind of its objects that have `generateName` and no name.
    pub(crate) unnamed: Vec<(String, Arc<str>)>,
    /// Whether it may hold objects. Ignoring such a file would have them written a second time.
    pub(crate) may_hold_objects: bool,
    /// Its age recipients, if it is encrypted.
    pub(crate) recipients: Option<BTreeSet<String>>,
}

/// The result of reading a file.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Read<'a> {
    /// Its content.
    Bytes(&'a [u8]),
    /// It exceeds the size limit.
    TooLarge,
}

/// Whether the content of the entry matters.
pub(crate) fn needs_content(below: &str, entry: &FileEntry) -> bool {
    matches!(
        role(below, entry),
        Role::Candidate | Role::Json | Role::SopsConfig | Role::Kustomization
    )
}

/// Reads a file of the folder; `below` is its path in it.
pub(crate) fn scan(
    folder: &FolderPath,
    path: &RepoPath,
    below: &str,
    entry: &FileEntry,
    read: Read<'_>,
) -> ScannedFile {
    let mut scan = Scan {
        folder,
        path,
        found: ScannedFile::default(),
    };
    scan.entry(role(below, entry), read);
    scan.found
}

struct Scan<'a> {
    folder: &'a FolderPath,
    path: &'a RepoPath,
    found: ScannedFile,
}

/// What the documents of a file have shown so far.
#[derive(Default)]
struct Seen {
    count: usize,
    /// The line of the first one that is not empty.
    first_line: Option<u32>,
    is_encrypted: bool,
    recipients: BTreeSet<String>,
    has_list: bool,
    /// The lines of all fields, which only the items of a `List` need.
    places: Option<FieldLines>,
    /// Those that are not Kubernetes objects.
    others: Vec<Content>,
}

impl Scan<'_> {
    fn issue(
        &mut self,
        kind: IssueKind,
        line: Option<u32>,
        message: impl Into<String>,
        remedy: impl Into<String>,
    ) {
        self.issue_for(Actor::Author, kind, line, message, remedy);
    }

    fn issue_for(
        &mut self,
        actor: Actor,
        kind: IssueKind,
        line: Option<u32>,
        message: impl Into<String>,
        remedy: impl Into<String>,
    ) {
        let issue = folder_issue(kind, self.path, line, actor, message, remedy);
        self.found.issues.push(issue);
    }

    fn entry(&mut self, role: Role, read: Read<'_>) {
        match role {
            Role::Passenger | Role::IgnoreRules => {}
            Role::Link => self.issue(
                IssueKind::ForeignSymlink,
                None,
                "found a symbolic link where manifests are expected, and links are never followed",
                "replace the link with what it points at, or move it out of the folder",
            ),
            Role::Submodule => self.issue(
                IssueKind::ForeignSubmodule,
                None,
                "the folder contains a submodule, whose content cannot be read",
                "move the submodule out of the folder",
            ),
            Role::MisplacedIgnoreRules => {
                let root = self.at_root(".gittargetignore");
                self.issue(
                    IssueKind::ForeignFile,
                    None,
                    "ignore rules are read at the root of the folder only",
                    format!("move the rules to {root}"),
                );
            }
            Role::Kustomization => self.kustomization(read),
            Role::SopsConfig => self.sops_config(read),
            Role::Candidate => self.candidate(read),
            Role::Json => self.json(read),
        }
    }

    /// Adds to a remedy how to ignore the file, unless that could hide objects.
    fn or_ignore_it(&self, remedy: &str) -> String {
        if self.found.may_hold_objects {
            return remedy.to_owned();
        }
        let below = self.folder.strip(self.path).unwrap_or_default();
        let rules = self.at_root(".gittargetignore");
        format!("{remedy}, or add the line {} to {rules}", pattern_of(below))
    }

    fn at_root(&self, name: &str) -> String {
        self.folder
            .join(name)
            .map_or_else(|_| name.to_owned(), |path| path.to_string())
    }

    /// Looks for objects in a kustomization. Its other problems are reported by the build.
    fn kustomization(&mut self, read: Read<'_>) {
        let is_kustomization = |document: &Document| {
            matches!(document.kind(), "Kustomization" | "Component")
                && document.api_version.starts_with("kustomize.config.k8s.io/")
        };
        self.objects(read, "the kustomization", is_kustomization);
    }

    fn sops_config(&mut self, read: Read<'_>) {
        self.objects(read, "the SOPS configuration", |_| false);
    }

    /// Reports objects in a file that is not a manifest.
    fn objects(&mut self, read: Read<'_>, what: &str, is_its_own: fn(&Document) -> bool) {
        let Read::Bytes(bytes) = read else { return };
        let Some(Ok(readings)) = encoding::decode(bytes).as_deref().map(read_documents) else {
            return;
        };
        for (index, reading) in readings.into_iter().enumerate() {
            let line = reading.line;
            match classify(self.path, index, reading) {
                Content::Document(document) if !is_its_own(&document) => self.issue(
                    IssueKind::MixedManagedAllowlisted,
                    Some(line),
                    format!("{what} also contains {}", document.title()),
                    "move the object to a file of its own",
                ),
                _ => {}
            }
        }
    }

    /// Reads JSON as manifests if it holds an object, and leaves it alone otherwise.
    fn json(&mut self, read: Read<'_>) {
        let Read::Bytes(bytes) = read else { return };
        let Some(text) =
            manifest_text(self.path.file_name(), bytes).filter(|text| mentions_objects(text))
        else {
            return;
        };
        let is_object = |value: &serde_json::Value| {
            let has_type = value["apiVersion"].is_string() && value["kind"].is_string();
            let has_name = ["name", "generateName"]
                .iter()
                .any(|key| value["metadata"].get(key).is_some());
            (has_type && has_name) || list_items(value).is_some()
        };
        let holds_objects = match yaml::values(&text) {
            Ok(values) => values.iter().any(is_object),
            Err(_) => serde_json::from_str(&text).is_ok_and(|value| is_object(&value)),
        };
        if holds_objects {
            self.candidate(read);
        }
    }

    fn candidate(&mut self, read: Read<'_>) {
        let Read::Bytes(bytes) = read else {
            self.found.may_hold_objects = true;
            return self.issue(
                IssueKind::InvalidYaml,
                None,
                format!(
                    "the file is larger than {}, the size limit for one file",
                    most()
                ),
                "split the file",
            );
        };
        self.found.bytes = bytes.len();
        if is_locked(bytes) {
            return self.issue(
                IssueKind::InvalidYaml,
                None,
                "git-crypt has encrypted the file",
                self.or_ignore_it("unlock the repository"),
            );
        }
        let Some(text) = manifest_text(self.path.file_name(), bytes) else {
            let text = String::from_utf8_lossy(bytes).replace('\0', "");
            self.found.may_hold_objects = mentions_objects(&text);
            return self.issue(
                IssueKind::InvalidYaml,
                None,
                "the file is neither UTF-8 nor UTF-16 with a byte order mark",
                self.or_ignore_it("store the file as UTF-8"),
            );
        };
        let start = || {
            let mut found = self.found.clone();
            // A list that grows by one has room for four, and most files hold one document.
            found.documents.reserve_exact(1);
            (Scan { found, ..*self }, Seen::default())
        };
        let add = |(scan, seen): &mut (Self, Seen), reading| scan.document(&text, reading, seen);
        match yaml::fold(&text, &NOTED, start, add) {
            Err(error) => {
                self.found.may_hold_objects = mentions_objects(&text);
                self.issue(
                    IssueKind::InvalidYaml,
                    Some(error.line),
                    format!("the file does not parse: {}", error.problem),
                    self.or_ignore_it("repair the file"),
                );
            }
            Ok((scan, seen)) => {
                *self = scan;
                if let Some(last) = self
                    .found
                    .documents
                    .last_mut()
                    .filter(|it| it.index + 1 == seen.count)
                {
                    last.open_text = OpenText::find(&text, last.item);
                }
                read_marks(&text, &mut self.found.documents);
                self.finish(seen);
            }
        }
    }

    /// Takes in the next document of a file.
    fn document(&mut self, text: &str, reading: Reading, seen: &mut Seen) {
        let document = seen.count;
        seen.count += 1;
        seen.is_encrypted |= is_encrypted(&reading.value);
        seen.recipients.extend(recipients_of(&reading.value));
        seen.first_line = seen
            .first_line
            .or((!reading.is_empty).then_some(reading.line));
        if !seen.has_list && list_items(&reading.value).is_some() {
            seen.has_list = true;
            seen.places = FieldLines::read(text).ok();
        }
        let position = Position {
            document,
            item: None,
        };
        match self.keep(position, reading) {
            Some(Content::List { reading, .. }) if !has_encrypted(&reading.value) => {
                seen.others
                    .extend(self.items(document, &reading, seen.places.as_ref()));
            }
            other => seen.others.extend(other),
        }
    }

    /// Judges a file once all its documents are known.
    fn finish(&mut self, seen: Seen) {
        let Seen {
            others, has_list, ..
        } = seen;
        let named_encrypted = self.path.file_name().ends_with(".sops.yaml");
        if let (true, false, Some(line)) = (named_encrypted, seen.is_encrypted, seen.first_line) {
            self.issue_of_field(
                IssueKind::InvalidYaml,
                line,
                "sops",
                "the file name marks it as encrypted, but it has no sops block",
                "encrypt the file with sops, or give it another name",
            );
        }
        self.found.recipients = seen.is_encrypted.then_some(seen.recipients);
        self.found.documents.shrink_to_fit();
        let beside = !self.found.documents.is_empty() || !self.found.unnamed.is_empty();
        let is_object = |other: &Content| !matches!(other, Content::Other(lack) if !lack.is_object);
        self.found.may_hold_objects = beside || has_list || others.iter().any(is_object);
        self.found.managed = others.is_empty();
        self.found.may_be_values = !beside && !has_list && self.found.issues.is_empty();
        for other in others {
            self.other(&other, beside);
        }
    }

    /// Keeps an object and skips an empty document. Returns anything else.
    fn keep(&mut self, position: Position, reading: Reading) -> Option<Content> {
        self.found.values_files.extend(values_files(&reading.value));
        match classify(self.path, position.document, reading) {
            Content::Document(mut document) => {
                document.item = position.item;
                self.found.documents.push(*document);
            }
            Content::Unnamed { group, kind } => self.found.unnamed.push((group, kind)),
            Content::Empty => {}
            other @ (Content::List { .. } | Content::Other(_)) => return Some(other),
        }
        None
    }

    /// Keeps the objects of a `List` and returns its other items.
    fn items(
        &mut self,
        document: usize,
        list: &Reading,
        places: Option<&FieldLines>,
    ) -> Vec<Content> {
        let items = (0..).map_while(|item| Some((item, list_item(&list.value, item)?)));
        let others = items.filter_map(|(item, value)| {
            let position = Position {
                document,
                item: Some(item),
            };
            let line_of = |keys: &[&str]| {
                let field = position.path_to(NodePath::of_keys(keys).steps());
                places
                    .and_then(|places| places.line_of(document, &field))
                    .unwrap_or(list.line)
            };
            let reading = Reading {
                line: line_of(&[]),
                value: value.into_owned(),
                is_empty: false,
                problem: list.problem.clone(),
                lines: NOTED.into_iter().map(line_of).collect(),
            };
            self.keep(position, reading)
        });
        others.collect()
    }

    /// Reports what is not a Kubernetes document, alone in its file or beside documents.
    fn other(&mut self, content: &Content, beside: bool) {
        match content {
            Content::Document(_) | Content::Unnamed { .. } | Content::Empty => {}
            Content::List { line, .. } => self.issue_of_field(
                IssueKind::NonKrmYaml,
                *line,
                "items",
                "a List that is encrypted, or nested in another List, is not supported",
                "write each object as a document of its own",
            ),
            Content::Other(lack) => self.lacking(lack, beside),
        }
    }

    fn lacking(&mut self, lack: &MissingField, beside: bool) {
        let field = lack.fields.first().copied().unwrap_or_default();
        let problem = match lack.no_text {
            Some(field) => {
                format!("its {field} is true, false or a number, and must be a string")
            }
            None => format!("it lacks {}", listed(&lack.fields)),
        };
        if beside {
            return self.issue_of_field(
                IssueKind::ImpureManagedFile,
                lack.line,
                field,
                format!("a document of the file is not a Kubernetes object: {problem}"),
                match lack.no_text {
                    Some(_) => "put quotes around the value",
                    None => "move it to a file outside of the folder",
                },
            );
        }
        let repair = match lack.no_text {
            Some(_) => "put quotes around the value",
            None => "add the missing fields",
        };
        let remedy = self.or_ignore_it(repair);
        self.issue_of_field(
            IssueKind::NonKrmYaml,
            lack.line,
            field,
            format!("the file is YAML but not a Kubernetes object: {problem}"),
            remedy,
        );
    }

    fn issue_of_field(
        &mut self,
        kind: IssueKind,
        line: u32,
        field: &str,
        message: impl Into<String>,
        remedy: impl Into<String>,
    ) {
        let line = Some(line);
        let issue = folder_issue(kind, self.path, line, Actor::Author, message, remedy);
        self.found.issues.push(with_field(issue, field));
    }
}

/// Whether git-crypt has encrypted this content.
pub fn is_locked(bytes: &[u8]) -> bool {
    bytes.starts_with(b"\0GITCRYPT\0")
}

/// Formats the file size limit.
pub(crate) fn most() -> String {
    format!("{} MiB", LARGEST_FILE >> 20)
}

/// Joins words as a sentence does.
fn listed(words: &[&str]) -> String {
    match words.split_last() {
        Some((last, [])) => (*last).to_owned(),
        Some((last, others)) => format!("{} and {last}", others.join(", ")),
        None => String::new(),
    }
}

fn read_documents(text: &str) -> Result<Vec<Reading>, yaml::SyntaxError> {
    yaml::read_with(text, &NOTED)
}

/// Whether a string that cannot be parsed, or has not been yet, may hold objects.
fn mentions_objects(text: &str) -> bool {
    text.contains("kind") && text.contains("metadata")
}

/// Whether a `List` or one of its items is encrypted.
fn has_encrypted(list: &serde_json::Value) -> bool {
    is_encrypted(list) || list_items(list).is_some_and(|items| items.iter().any(is_encrypted))
}
