//! Loads one kustomization and resolves its entries.

use std::sync::Arc;

use model::files::ReadError;
use model::{Actor, FolderPath, Location, RepoPath};

use super::generator::file_source;
use super::graph::{Generator, PatchFile, Reader, Resource};
use super::issue::{Feature, Issue, location};
use super::load::{Loader, Seen};
use super::manifest::{Manifests, unreadable_manifests};
use super::opaque::{OpaqueInput, OpaqueKind};
use super::parse::{FILE_NAMES, Located, PatchEntry, PatchField};
use super::path::{
    Destination, follow, is_fetched, is_remote_file, is_remote_resource, looks_fetched,
};
use super::read::{Purpose, inline_patch};

/// Reads the kustomization of one folder.
pub(crate) struct Survey<'s, 'a> {
    pub(crate) loader: &'s mut Loader<'a>,
    pub(crate) folder: &'s FolderPath,
}

impl Survey<'_, '_> {
    /// Returns the kustomization, or `None` where the folder has none.
    pub(crate) fn read(&mut self) -> Result<Option<Reader>, ReadError> {
        let mut present = Vec::new();
        for name in FILE_NAMES {
            let Some(path) = Loader::in_folder(self.folder, name) else {
                continue;
            };
            match self.loader.see(&path) {
                Seen::File(_) | Seen::Opaque => present.push(path),
                Seen::Nothing | Seen::Folder => {}
            }
        }
        let Some(path) = present.first().cloned() else {
            return Ok(None);
        };
        let mut issues = Vec::new();
        if let Some(second) = present.get(1) {
            issues.push(Issue::of_author(
                Feature::RenderFailed,
                location(second, 1, None),
                format!("the folder has another kustomization, {}", path.file_name()),
                "keep one of them",
            ));
        }
        let mut reader = Reader {
            file: self.loader.id(&path),
            kustomization: Arc::default(),
            resources: Vec::new(),
            components: Vec::new(),
            patches: Vec::new(),
            unread: Vec::new(),
            mentioned: Vec::new(),
            additions: self.loader.additions(self.folder),
            lacks_resource: false,
            generators: Vec::new(),
            configurations: Vec::new(),
            replacements: Vec::new(),
            transformers: Vec::new(),
            settings: Vec::new(),
            opaque: Vec::new(),
            issues,
            path,
        };
        match self.loader.kustomization(&reader.path)? {
            Some(kustomization) => reader.kustomization = kustomization,
            None => reader.issues.push(unreadable(&reader.path)),
        }
        self.follow_resources(&mut reader);
        self.follow_components(&mut reader);
        self.follow_patches(&mut reader)?;
        self.follow_inputs(&mut reader);
        self.follow_settings(&mut reader)?;
        self.follow_opaque(&mut reader)?;
        let added = reader
            .additions
            .components
            .iter()
            .map(|component| format!("./{}", crate::spell_folder(self.folder, component)));
        let mentions = Vec::from_iter(reader.kustomization.mentions.iter().cloned().chain(added));
        let mentioned = mentions.iter().filter_map(|path| self.resource(path).ok());
        reader.mentioned = mentioned.collect();
        reader
            .mentioned
            .retain(|it| !matches!(it, Resource::Folder(folder) if self.folder.is_in(folder)));
        Ok(Some(reader))
    }

    fn follow_resources(&mut self, reader: &mut Reader) {
        for (index, entry) in reader.kustomization.resources.iter().enumerate() {
            let field = format!("resources[{index}]");
            match self.resource(&entry.value) {
                Ok(value) => reader.resources.push(Located {
                    value,
                    at: entry.at,
                    line: entry.line,
                }),
                Err(Lost::Remote) if is_remote_resource(&entry.value) => {
                    let at = location(&reader.path, entry.line, Some(field));
                    let kind = if is_remote_file(&entry.value) {
                        OpaqueKind::RemoteFile
                    } else {
                        OpaqueKind::RemoteBase
                    };
                    reader.opaque.push(OpaqueInput { kind, at });
                }
                Err(lost) => {
                    reader.lacks_resource |= matches!(lost, Lost::Missing);
                    let at = location(&reader.path, entry.line, Some(field));
                    reader
                        .issues
                        .push(lost.issue(Feature::RenderFailed, at, &entry.value));
                }
            }
        }
    }

    fn follow_components(&mut self, reader: &mut Reader) {
        for (index, entry) in reader.kustomization.components.iter().enumerate() {
            let lost = match self.resource(&entry.value) {
                Ok(Resource::Folder(value)) => {
                    reader.components.push(Located {
                        value,
                        at: entry.at,
                        line: entry.line,
                    });
                    continue;
                }
                Ok(Resource::File(_)) => Lost::NotKustomized,
                Err(lost) => lost,
            };
            let at = location(
                &reader.path,
                entry.line,
                Some(format!("components[{index}]")),
            );
            reader
                .issues
                .push(lost.issue(Feature::RenderFailed, at, &entry.value));
        }
    }

    fn follow_patches(&mut self, reader: &mut Reader) -> Result<(), ReadError> {
        let (kustomization, host) = (Arc::clone(&reader.kustomization), reader.path.clone());
        for entry in &kustomization.patches {
            self.follow_patch(reader, &host, entry)?;
        }
        let patches = reader.patches.iter();
        let mut legacy = patches
            .filter(|patch| patch.entry.field == PatchField::StrategicMerge)
            .peekable();
        if let Some(line) = legacy.peek().map(|patch| patch.entry.path.line)
            && legacy.all(|patch| *patch.manifests == Manifests::default())
        {
            let at = location(
                &reader.path,
                line,
                Some(PatchField::StrategicMerge.key().to_owned()),
            );
            reader.issues.push(Issue::of_author(
                Feature::RenderFailed,
                at,
                "every patch of the list is empty",
                "remove the list",
            ));
        }
        Ok(())
    }

    /// Reads the patch of an entry in the file `host`.
    pub(super) fn follow_patch(
        &mut self,
        reader: &mut Reader,
        host: &RepoPath,
        entry: &PatchEntry,
    ) -> Result<(), ReadError> {
        let field = format!("{}[{}]", entry.field.key(), entry.index);
        let at = |field| location(host, entry.path.line, Some(field));
        let (path, read) = match &entry.inline {
            Some(inline) => {
                let file = self.loader.id(host);
                self.loader.register_inline(file, inline);
                let read = inline_patch(inline, file).map(Arc::new);
                let read = read.map_err(|problem| Box::new(unreadable_manifests(host, problem)));
                (host.clone(), read)
            }
            None => match self.file(&entry.path.value) {
                Ok(path) => {
                    let read = self.loader.manifests(&path, Purpose::Patches)?;
                    (path, read)
                }
                Err(lost) => {
                    let key = if entry.field == PatchField::StrategicMerge {
                        ""
                    } else {
                        ".path"
                    };
                    let at = at(format!("{field}{key}"));
                    reader.issues.push(lost.issue(
                        Feature::PatchesOutsideTree,
                        at,
                        &entry.path.value,
                    ));
                    return Ok(());
                }
            },
        };
        match read {
            Ok(manifests) => {
                if let Some((message, remedy)) = misplaced(entry, &manifests) {
                    reader.issues.push(Issue::of_author(
                        Feature::RenderFailed,
                        at(field),
                        message,
                        remedy,
                    ));
                }
                let (file, entry) = (self.loader.id(&path), entry.clone());
                reader.patches.push(PatchFile {
                    path,
                    entry,
                    file,
                    manifests,
                });
            }
            Err(issue) => {
                reader.issues.push(*issue);
                reader.unread.extend(entry.inline.is_none().then_some(path));
            }
        }
        Ok(())
    }

    /// Follows the inputs of generators.
    fn follow_inputs(&mut self, reader: &mut Reader) {
        for (index, entry) in reader.kustomization.generator_entries().enumerate() {
            let (list, index) = reader.kustomization.generator_list(index);
            let way = |field: &str| format!("{list}[{index}].{field}");
            let mut generator = Generator::default();
            for env in &entry.envs {
                let at = location(&reader.path, env.line, Some(way("envs")));
                match self.file(&env.value) {
                    Ok(path) => generator.envs.push(path),
                    Err(lost) => {
                        let issue = lost.issue(Feature::RenderFailed, at, &env.value);
                        reader.issues.push(issue);
                    }
                }
            }
            for file in &entry.files {
                let at = location(&reader.path, file.line, Some(way("files")));
                match self.input(&file.value, at) {
                    Ok(path) => generator.files.push(path),
                    Err(issue) => reader.issues.push(*issue),
                }
            }
            reader.generators.push(generator);
        }
    }

    /// Follows an item of `files:`, which may have a key before its path.
    fn input(&mut self, spec: &str, at: Location) -> Result<RepoPath, Box<Issue>> {
        match file_source(spec) {
            Ok((_, path)) => self
                .file(path)
                .map_err(|lost| lost.issue(Feature::RenderFailed, at, path).into()),
            Err(problem) => Err(Issue::of_author(
                Feature::RenderFailed,
                at,
                problem.to_string(),
                "write a path, or a key, an equals sign and a path",
            )
            .into()),
        }
    }

    fn resource(&mut self, spelled: &str) -> Result<Resource, Lost> {
        match self.follow(spelled)? {
            (Destination::Path(path), Seen::File(_)) => Ok(Resource::File(path)),
            (Destination::Path(path), Seen::Folder) => {
                let folder = FolderPath::new(path.as_str()).map_err(|_| Lost::Missing)?;
                self.kustomized(folder)
            }
            (Destination::Root, _) => self.kustomized(FolderPath::root()),
            (Destination::Path(_) | Destination::Outside | Destination::Nowhere, _) => {
                Err(Lost::Missing)
            }
        }
    }

    fn kustomized(&mut self, folder: FolderPath) -> Result<Resource, Lost> {
        let mut names = FILE_NAMES.into_iter();
        let has = names.any(|name| {
            Loader::in_folder(&folder, name)
                .is_some_and(|path| matches!(self.loader.see(&path), Seen::File(_) | Seen::Opaque))
        });
        if has {
            Ok(Resource::Folder(folder))
        } else {
            Err(Lost::NotKustomized)
        }
    }

    pub(super) fn file(&mut self, spelled: &str) -> Result<RepoPath, Lost> {
        match self.follow(spelled)? {
            (Destination::Path(path), Seen::File(_)) => Ok(path),
            _ => Err(Lost::Missing),
        }
    }

    /// Follows a path and returns what is there.
    fn follow(&mut self, spelled: &str) -> Result<(Destination, Seen), Lost> {
        let destination = follow(self.folder, spelled);
        let Destination::Path(path) = &destination else {
            return match destination {
                Destination::Root => Ok((destination, Seen::Folder)),
                _ if looks_fetched(spelled) => Err(Lost::Remote),
                Destination::Outside => Err(Lost::Outside),
                Destination::Nowhere | Destination::Path(_) => Err(Lost::Missing),
            };
        };
        let seen = self.loader.see(path);
        let is_url = spelled.contains("://");
        match seen {
            Seen::File(_) if !is_url => Ok((destination, seen)),
            Seen::Folder if !is_fetched(spelled) => Ok((destination, seen)),
            _ if looks_fetched(spelled) => Err(Lost::Remote),
            _ => match self.loader.opaque(path) {
                Some(link) => Err(Lost::Opaque(link)),
                None => Err(Lost::Missing),
            },
        }
    }
}

/// Returns the problem and its remedy if kustomize does not take a patch of this form in this entry.
fn misplaced(entry: &PatchEntry, patch: &Manifests) -> Option<(&'static str, &'static str)> {
    let has_name = entry
        .target
        .as_ref()
        .is_some_and(|target| target.name.is_some());
    match (entry.field, !patch.operations.is_empty()) {
        (PatchField::StrategicMerge | PatchField::Patches | PatchField::Transformer, true)
            if entry.target.is_none() =>
        {
            Some((
                "a JSON 6902 patch needs a target",
                "list it under patches with a target",
            ))
        }
        (PatchField::Json6902, false) => Some((
            "the patch is not a list of operations",
            "list it under patches",
        )),
        (PatchField::Json6902, true) if !has_name => {
            Some(("the target has no name", "add target.name"))
        }
        _ => None,
    }
}

fn unreadable(path: &RepoPath) -> Issue {
    let at = Location {
        path: path.clone(),
        line: None,
        field: None,
    };
    Issue::of_author(
        Feature::RenderFailed,
        at,
        "the kustomization is a symbolic link, which is never followed, or exceeds the size limit",
        "replace it with a regular file within the size limit",
    )
}

/// Why an entry cannot be resolved.
pub(super) enum Lost {
    Missing,
    NotKustomized,
    Outside,
    Remote,
    Opaque(RepoPath),
}

impl Lost {
    fn issue(self, feature: Feature, at: Location, spelled: &str) -> Issue {
        match self {
            Self::Missing => Issue::of_author(
                feature,
                at,
                format!("{spelled:?} is neither a file nor a folder of the repository"),
                "correct the path, or remove the entry",
            ),
            Self::NotKustomized => Issue::of_author(
                feature,
                at,
                format!("the folder {spelled:?} has no kustomization"),
                "add one there, or name the files that you want from it",
            ),
            Self::Outside => Issue::of_author(
                feature,
                at,
                format!("{spelled:?} leads out of the repository"),
                "copy the referenced files into the repository",
            ),
            Self::Remote => Issue {
                actor: Actor::Nobody,
                ..Issue::of_author(
                    Feature::RemoteBase,
                    at,
                    // The address may hold credentials.
                    "the entry is a remote reference, which is never fetched; only a Git or HTTP address under resources can stay unrendered",
                    "copy the referenced files into the repository and refer to them by path",
                )
            },
            Self::Opaque(link) => Issue::of_author(
                feature,
                at,
                format!(
                    "{spelled:?} leads through {link}, a link or a submodule, and neither is followed"
                ),
                "refer to the real path instead",
            ),
        }
    }
}
