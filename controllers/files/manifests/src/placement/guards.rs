//! Resolves conflicts between a new document and an existing file or other new documents at the same path.

use std::collections::BTreeMap;

use model::{RepoPath, ResourceId};

use super::unplaced::Unplaced;

/// The content of a path before the batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Occupant {
    /// Nothing.
    Nothing,
    /// A file of plain documents.
    Plain {
        /// Whether another document can be added without losing anything.
        appendable: bool,
    },
    /// An encrypted file.
    Encrypted,
    /// An entry that cannot be written to, with a description.
    Blocked(&'static str),
}

/// The decision on the new documents for one path.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Admission {
    /// The objects that get the path, in the order of their documents.
    pub admitted: Vec<ResourceId>,
    /// The others, each with its reason.
    pub refused: BTreeMap<ResourceId, Unplaced>,
}

/// The new documents that want each path; the value says whether the object is sensitive.
pub type NewDocuments = BTreeMap<RepoPath, BTreeMap<ResourceId, bool>>;

/// Admits or refuses all new documents of a batch. In addition to the rules of [`admit`], a path is refused if one of
/// its parents becomes a file in the same batch.
pub fn admit_all(
    newcomers: &NewDocuments,
    standing: impl Fn(&RepoPath) -> Occupant,
) -> BTreeMap<RepoPath, Admission> {
    let mut admissions: BTreeMap<RepoPath, Admission> = BTreeMap::new();
    // A path sorts behind every path above it.
    for (path, newcomers) in newcomers {
        let above = std::iter::successors(Some(path.parent()), |folder| {
            folder.as_repo_path().map(RepoPath::parent)
        });
        let is_below_a_file = above
            .filter_map(|folder| admissions.get(folder.as_repo_path()?))
            .any(|admission| !admission.admitted.is_empty());
        let standing = if is_below_a_file {
            Occupant::Blocked("one of its parent directories is being created as a file")
        } else {
            standing(path)
        };
        admissions.insert(path.clone(), admit(path, standing, newcomers));
    }
    admissions
}

/// Admits or refuses all new documents for one path; the map's value is whether the object is sensitive. They are
/// processed by identity, so arrival order does not matter.
pub fn admit(
    path: &RepoPath,
    standing: Occupant,
    newcomers: &BTreeMap<ResourceId, bool>,
) -> Admission {
    let mut admission = Admission::default();
    // The first object of a new file decides whether it is an encrypted one.
    let mut first = None;
    for (id, sensitive) in newcomers {
        match obstacle(path, standing, first, *sensitive) {
            Some(why) => {
                admission.refused.insert(id.clone(), why);
            }
            None => {
                first.get_or_insert(*sensitive);
                admission.admitted.push(id.clone());
            }
        }
    }
    admission
}

fn obstacle(
    path: &RepoPath,
    standing: Occupant,
    first: Option<bool>,
    sensitive: bool,
) -> Option<Unplaced> {
    let path = path.clone();
    match (standing, first, sensitive) {
        (Occupant::Blocked(problem), _, _) => Some(Unplaced::InvalidPath {
            path: path.to_string(),
            problem: problem.to_owned(),
            field: None,
        }),
        (Occupant::Plain { .. } | Occupant::Encrypted, _, true)
        | (Occupant::Nothing, Some(true), true) => Some(Unplaced::SensitiveAppend { path }),
        (Occupant::Encrypted, _, false) => Some(Unplaced::PlaintextOntoEncrypted { path }),
        (Occupant::Plain { appendable: false }, _, false) => {
            Some(Unplaced::MultiDocumentTarget { path })
        }
        (Occupant::Nothing, Some(true), false) | (Occupant::Nothing, Some(false), true) => {
            Some(Unplaced::MixedSensitivityNewFile { path })
        }
        (Occupant::Nothing, None, _)
        | (Occupant::Nothing, Some(false), false)
        | (Occupant::Plain { appendable: true }, _, false) => None,
    }
}
