//! Chooses the path of a new document: the first rule that applies wins.

use model::{FolderPath, RepoPath};

use super::template::{Subject, Template};
use super::unplaced::Unplaced;
use super::variable::suffix;
use super::{Placement, TypeKey, builtin};
use crate::plan::PlacementSource;
use model::segment::{MAX_BYTES, file_name, value};

/// The folder context of a placement.
#[derive(Clone, Copy)]
pub struct Site<'a> {
    /// The folder that is written.
    pub folder: &'a FolderPath,
    /// The one kustomization that governs the whole folder, if there is exactly one.
    pub root: Option<RenderRoot<'a>>,
}

/// The folder of a kustomization, and the names that are no longer free in it.
#[derive(Clone, Copy)]
pub struct RenderRoot<'a> {
    /// The folder.
    pub folder: &'a FolderPath,
    /// Whether a path is taken, by a file or by an object of the batch that was placed before.
    pub taken: &'a dyn Fn(&RepoPath) -> bool,
}

/// The path chosen for a new document.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Placed {
    /// The file, from the root of the repository.
    pub path: RepoPath,
    /// The rule that chose it.
    pub source: PlacementSource,
    /// The template, where one was declared.
    pub template: Option<Template>,
}

impl Placement {
    /// Chooses the path of a new document. A template that yields an invalid path is a refusal; the next rule is not
    /// tried.
    ///
    /// # Errors
    /// Returns why the object cannot be placed.
    pub fn place(&self, subject: Subject<'_>, site: Site<'_>) -> Result<Placed, Unplaced> {
        let key = TypeKey::of(subject.served);
        if let Some(template) = self.template_of(&key) {
            let field = format!("spec.placement.byType[{key}]");
            let apart = template.distinguishes_objects();
            return declared(template, apart, subject, site.folder, &field)
                .map(|path| placed(path, PlacementSource::ByType, Some(template)));
        }
        if let Some(template) = self.default_template() {
            let apart = template.distinguishes_types();
            return declared(
                template,
                apart,
                subject,
                site.folder,
                "spec.placement.default",
            )
            .map(|path| placed(path, PlacementSource::Default, Some(template)));
        }
        if let Some(root) = site.root {
            return beside(root, subject)
                .map(|path| placed(path, PlacementSource::KustomizeRoot, None));
        }
        let parts = builtin::parts(subject.id, subject.served.sensitive);
        checked(site.folder, &parts, None).map(|path| placed(path, PlacementSource::Builtin, None))
    }
}

/// Chooses a path directly in a directory that has no kustomization.
pub(crate) fn place_flat(
    directory: RenderRoot<'_>,
    subject: Subject<'_>,
) -> Result<Placed, Unplaced> {
    beside(directory, subject).map(|path| placed(path, PlacementSource::Builtin, None))
}

fn placed(path: RepoPath, source: PlacementSource, template: Option<&Template>) -> Placed {
    Placed {
        path,
        source,
        template: template.cloned(),
    }
}

/// Follows a declared template. What validation refused for the types known then is refused here for all.
fn declared(
    template: &Template,
    tells_apart: bool,
    subject: Subject<'_>,
    folder: &FolderPath,
    field: &str,
) -> Result<RepoPath, Unplaced> {
    if subject.served.sensitive && !tells_apart {
        return Err(Unplaced::CollidingTemplate {
            field: field.to_owned(),
        });
    }
    let path = checked(folder, &template.render(subject), Some(field))?;
    if !subject.served.sensitive && template.names_encrypted_files() {
        return Err(Unplaced::PlaintextOntoEncrypted { path });
    }
    Ok(path)
}

/// Takes the first free name next to the kustomization: the object's name, then more qualified ones, since objects of
/// different kinds often share a name.
fn beside(root: RenderRoot<'_>, subject: Subject<'_>) -> Result<RepoPath, Unplaced> {
    let id = subject.id;
    let mut names = vec![id.name.to_string()];
    names.push(format!(
        "{}-{}",
        subject.served.kind.to_lowercase(),
        id.name
    ));
    let more = [
        id.namespace.as_ref().map(ToString::to_string),
        Some(id.type_id.group.to_string()).filter(|group| !group.is_empty()),
    ];
    for part in more.into_iter().flatten() {
        names.extend(names.last().map(|name| format!("{name}-{part}")));
    }
    let mut first = None;
    for name in names {
        let sensitive = subject.served.sensitive;
        let name = file_name(&format!("{}{}", value(&name), suffix(sensitive)), sensitive);
        let path = checked(root.folder, &[name], None)?;
        if !(root.taken)(&path) {
            return Ok(path);
        }
        first.get_or_insert(path);
    }
    Err(Unplaced::InvalidPath {
        path: first.map_or_else(|| root.folder.to_string(), |path| path.to_string()),
        problem: "all candidate file names next to the kustomization are taken".to_owned(),
        field: None,
    })
}

/// Joins the segments and checks that the path is inside the folder and portable.
fn checked(
    folder: &FolderPath,
    parts: &[String],
    field: Option<&str>,
) -> Result<RepoPath, Unplaced> {
    let below = parts.join("/");
    let invalid = |problem: String| Unplaced::InvalidPath {
        path: match folder.as_repo_path() {
            Some(folder) => format!("{folder}/{below}"),
            None => below.clone(),
        },
        problem,
        field: field.map(str::to_owned),
    };
    if let Some(long) = parts.iter().find(|part| part.len() > MAX_BYTES) {
        let start: String = long.chars().take(20).collect();
        return Err(invalid(format!(
            "the path segment that begins with {start:?} has {} bytes, and common file systems allow {MAX_BYTES}",
            long.len()
        )));
    }
    // Also as a folder, because a file that Git takes for `.gitmodules` would be checked as one.
    folder
        .join(&below)
        .and_then(|path| FolderPath::new(path.as_str()).map(|_| path))
        .map_err(|error| invalid(error.rule.to_owned()))
}
