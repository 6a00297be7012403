//! Maps a path in the output of an ArtifactGenerator back to its repository.

use kustomize::spell_folder;
use model::{ApplierBuild, FolderPath};

use crate::spec::ObjectRef;
use crate::spec::flux::{ArtifactGenerator, CopyOperation, GeneratedArtifact};

const REARRANGED: &str =
    "its ArtifactGenerator does more than copy directories of one source as they are";
const PATTERNED: &str = "its ArtifactGenerator finds directories by a pathPattern, and only an artifact that names its directory is traced";

/// A directory of a source, and where its content is in the artifact.
struct DirectoryCopy<'a> {
    alias: &'a str,
    from: FolderPath,
    to: FolderPath,
}

impl ArtifactGenerator {
    /// Returns the entry for an ExternalArtifact, and the source of its first copy.
    pub fn artifact(&self, name: &str) -> Option<(&GeneratedArtifact, ObjectRef)> {
        let artifact = self
            .spec
            .artifacts
            .iter()
            .find(|artifact| artifact.name == name)?;
        self.with_source(artifact)
    }

    /// The same for an entry whose name has the placeholders of a `pathPattern`. Such a name may match nearly any, so
    /// this is only for an ExternalArtifact that names this generator.
    pub fn patterned_artifact(&self, name: &str) -> Option<(&GeneratedArtifact, ObjectRef)> {
        let gives_name = |artifact: &&GeneratedArtifact| {
            let parts = artifact.name.split('{');
            let literals = parts.map(|part| part.split_once('}').map_or(part, |(_, rest)| rest));
            !self.spec.path_pattern.is_empty() && model::wildcard::matches_literals(literals, name)
        };
        self.with_source(self.spec.artifacts.iter().find(gives_name)?)
    }

    fn with_source<'a>(
        &self,
        artifact: &'a GeneratedArtifact,
    ) -> Option<(&'a GeneratedArtifact, ObjectRef)> {
        let (alias, _) = split_alias(&artifact.copies.first()?.from)?;
        let source = self
            .spec
            .sources
            .iter()
            .find(|source| source.alias == alias)?;

        let mut reference = ObjectRef {
            kind: source.kind.clone(),
            namespace: source.namespace.clone(),
            name: source.name.clone(),
        };
        reference.namespace = reference
            .namespace_from(&self.metadata.namespace)
            .to_owned();
        Some((artifact, reference))
    }
}

/// Moves a build from the artifact to the repository. Relative paths must mean the same in both.
pub(super) fn trace_back(
    build: &mut ApplierBuild,
    artifact: &GeneratedArtifact,
) -> Result<(), &'static str> {
    if artifact.name.contains('{') {
        return Err(PATTERNED);
    }
    let copies: Option<Vec<_>> = artifact.copies.iter().map(DirectoryCopy::of).collect();
    let copies = copies.ok_or(REARRANGED)?;
    let anchor = copies
        .iter()
        .find(|copy| build.path.is_in(&copy.to))
        .or(copies.first())
        .ok_or(REARRANGED)?;

    let origin_of = |path: &FolderPath| anchor.from.resolve(&spell_folder(&anchor.to, path));
    let stays_in_place = |copy: &DirectoryCopy<'_>| {
        copy.alias == anchor.alias && origin_of(&copy.to).as_ref() == Some(&copy.from)
    };
    if !copies.iter().all(stays_in_place) {
        return Err(REARRANGED);
    }

    build.path = origin_of(&build.path).ok_or(REARRANGED)?;
    build.files.directories = copies.iter().map(|copy| copy.from.clone()).collect();
    for (copy, operation) in copies.iter().zip(&artifact.copies) {
        let directory = copy
            .from
            .as_repo_path()
            .map_or(String::new(), |path| format!("/{path}"));
        for pattern in &operation.exclude {
            let anywhere = if pattern.contains('/') { "" } else { "**/" };
            build.files.ignore += &format!("\n{directory}/{anywhere}{pattern}");
        }
    }
    Ok(())
}

fn split_alias(path: &str) -> Option<(&str, &str)> {
    path.strip_prefix('@')?.split_once('/')
}

impl<'a> DirectoryCopy<'a> {
    /// As with `cp -r`, `DIRECTORY/**` copies the content, and `DIRECTORY/` the directory itself.
    fn of(operation: &'a CopyOperation) -> Option<Self> {
        let ((alias, from), (_, to)) = (split_alias(&operation.from)?, split_alias(&operation.to)?);
        let content = from.strip_suffix("**");
        let directory = content.unwrap_or(from);
        let is_plain = (directory.is_empty() || directory.ends_with('/'))
            && !directory.contains(['*', '?', '[', '{'])
            && matches!(operation.strategy.as_str(), "" | "Overwrite");

        let from = FolderPath::root().resolve(directory).filter(|_| is_plain)?;
        let name = from
            .as_repo_path()
            .filter(|_| content.is_none())
            .map_or("", |path| path.file_name());
        let to = FolderPath::root().resolve(&format!("{to}/{name}"))?;
        Some(Self { alias, from, to })
    }
}
