//! Reads the paths and the `TYPE/NAME` arguments of a command.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use model::{FolderPath, RepoPath, ResourceId, Scope, TypeId};

use super::builds::stable;
use super::output::listed;
use super::{Run, unwanted};
use crate::Problem;
use crate::arguments::ComparisonFlags;
use crate::checkout::Checkout;
use crate::cluster::Cluster;
use crate::disk::check_folder;

/// The paths of a command. None lies in another.
pub(super) struct Paths {
    /// Its folder is the nearest that has them all.
    pub(super) checkout: Checkout,
    pub(super) folders: BTreeSet<FolderPath>,
    pub(super) files: BTreeSet<RepoPath>,
}

impl Paths {
    pub(super) fn locate(flags: &ComparisonFlags, paths: &[PathBuf]) -> Result<Self, Problem> {
        let is_single = paths.len() <= 1;
        if flags.new && !is_single {
            return Err("--new takes one path; pass a directory above the folders"
                .to_owned()
                .into());
        }

        let first = paths.first().map_or(Path::new("."), PathBuf::as_path);
        let mut all = Self::of_one(flags, first, is_single)?;
        for path in paths.iter().skip(1) {
            let one = Self::of_one(flags, path, is_single)?;
            if one.checkout.root != all.checkout.root {
                return Err(format!(
                    "{} and {} are not in one Git repository; pass each alone",
                    first.display(),
                    path.display()
                )
                .into());
            }
            let common = one
                .checkout
                .folder
                .ancestors()
                .find(|above| all.checkout.folder.is_in(above));
            all.checkout.folder = common.unwrap_or_else(FolderPath::root);
            all.folders.extend(one.folders);
            all.files.extend(one.files);
        }

        let folders = all.folders.clone();
        all.folders.retain(|folder| {
            !folders
                .iter()
                .any(|other| other != folder && folder.is_in(other))
        });
        all.files
            .retain(|file| !folders.iter().any(|folder| folder.contains(file)));
        Ok(all)
    }

    fn of_one(flags: &ComparisonFlags, path: &Path, may_export: bool) -> Result<Self, Problem> {
        let invalid = |problem: &dyn std::fmt::Display| format!("{}: {problem}", path.display());
        if !path.is_file() {
            let is_export =
                may_export && (flags.cluster.namespace.is_some() || flags.all_namespaces);
            if !is_export && !path.exists() {
                let or_object = if split(path).is_some() {
                    ", and no build gives such an object"
                } else {
                    ""
                };
                let remedy = if may_export {
                    "pass -n or -A to export into a new one"
                } else {
                    "check its spelling"
                };
                check_folder(path).map_err(|problem| format!("{problem}{or_object}; {remedy}"))?;
            }
            let checkout = Checkout::find(path)?;
            return Ok(Self {
                folders: BTreeSet::from([checkout.folder.clone()]),
                files: BTreeSet::new(),
                checkout,
            });
        }

        if flags.new {
            return Err(invalid(&"--new needs a folder, not a file").into());
        }
        let path = path.canonicalize().map_err(|error| invalid(&error))?;
        let checkout = Checkout::find(path.parent().unwrap_or(Path::new(".")))?;
        let file = checkout
            .folder
            .join(&path.file_name().unwrap_or_default().to_string_lossy());
        Ok(Self {
            files: BTreeSet::from([file.map_err(|error| invalid(&error))?]),
            folders: BTreeSet::new(),
            checkout,
        })
    }
}

/// Returns the type and the name of an argument that may be an object.
pub(super) fn split(operand: &Path) -> Option<(&str, &str)> {
    let (type_name, name) = operand.to_str()?.split_once('/')?;
    let has_form = !type_name.is_empty() && !name.is_empty() && !name.contains('/');
    (has_form && !Path::new(type_name).is_dir()).then_some((type_name, name))
}

/// The objects that a command is limited to. Without any, it takes all.
#[derive(Default)]
pub(super) struct Objects(Vec<Requested>);

struct Requested {
    operand: PathBuf,
    types: BTreeSet<TypeId>,
    name: String,
    /// Whether a build or a release gives it, deployed or not.
    is_given: Cell<bool>,
    /// The folders of those builds.
    builds: RefCell<BTreeSet<FolderPath>>,
    compared: RefCell<BTreeSet<ResourceId>>,
}

impl Requested {
    fn is(&self, id: &ResourceId) -> bool {
        let stem = kustomize::stem_of(&self.name).unwrap_or(&self.name);
        self.types.contains(&id.type_id) && stable(id).name.as_str() == stem
    }

    /// An editor may not read the applier, so nothing else names the folder to her.
    fn why_no_build_is_compared(&self) -> String {
        let problem = "no build that gives it is known to run here; check --context and -n, or add the path of its build";
        match &*self.builds.borrow() {
            builds if builds.is_empty() => problem.to_owned(),
            builds => format!("{problem}, one of: {}", listed(builds)),
        }
    }
}

impl Objects {
    /// Returns the arguments that begin with a served type, and the others.
    pub(super) fn among(operands: &[PathBuf], cluster: &Cluster) -> (Self, Vec<PathBuf>) {
        let (mut objects, mut paths) = (Vec::new(), Vec::new());
        for operand in operands.iter().cloned() {
            match split(&operand)
                .map(|(type_name, name)| (cluster.types_named(type_name), name.to_owned()))
            {
                Some((types, name)) if !types.is_empty() => objects.push(Requested {
                    operand,
                    types,
                    name,
                    is_given: Cell::default(),
                    builds: RefCell::default(),
                    compared: RefCell::default(),
                }),
                _ => paths.push(operand),
            }
        }
        (Self(objects), paths)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns whether the command asks for any of the objects of a build, and notes that a build gives them.
    pub(super) fn has_any_of(&self, build: &FolderPath, given: &BTreeSet<ResourceId>) -> bool {
        let mut has_any = self.is_empty();
        for requested in self
            .0
            .iter()
            .filter(|requested| given.iter().any(|id| requested.is(id)))
        {
            requested.is_given.set(true);
            requested.builds.borrow_mut().insert(build.clone());
            has_any = true;
        }
        has_any
    }

    /// Returns whether the command asks for an object of a deployed build or release, and notes that it is compared.
    pub(super) fn select(&self, id: &ResourceId, flags: &ComparisonFlags) -> bool {
        let mut is_selected = self.is_empty();
        for requested in self.0.iter().filter(|requested| requested.is(id)) {
            requested.is_given.set(true);
            if flags.cluster.namespace.is_none() || id.namespace == flags.cluster.namespace {
                requested.compared.borrow_mut().insert(stable(id));
                is_selected = true;
            }
        }
        is_selected
    }

    /// Returns the first argument that nothing gives, which is a path after all.
    pub(super) fn first_unknown(&self) -> Option<&Path> {
        Some(
            &self
                .0
                .iter()
                .find(|requested| !requested.is_given.get())?
                .operand,
        )
    }

    /// Fails unless each argument that is an object stands for exactly one that was compared.
    pub(super) fn check(&self, run: &Run<'_>) -> Result<(), Problem> {
        for requested in &self.0 {
            let compared = requested.compared.borrow();
            let problem = match compared.len() {
                1 => continue,
                0 if run.releases.is_none() && is_rendered_elsewhere(run, requested) => {
                    "no document gives it; if a Helm release does, pass --helm".to_owned()
                }
                0 if requested.is_given.get() => requested.why_no_build_is_compared(),
                0 => continue,
                _ => format!("it may be any of {}; pass -n", listed(compared.iter())),
            };
            requested.is_given.set(true);
            return Err(format!("{}: {problem}", requested.operand.display()).into());
        }
        Ok(())
    }
}

/// Returns whether Helm or Argo CD has deployed such an object, although no build gives it.
fn is_rendered_elsewhere(run: &Run<'_>, requested: &Requested) -> bool {
    let served = run
        .kinds
        .values()
        .filter_map(|versions| versions.first().copied());
    let served = served.filter(|served| {
        served.namespaced && requested.types.contains(&served.type_id) && !requested.is_given.get()
    });
    let scope = run
        .flags
        .cluster
        .namespace
        .clone()
        .map_or(Scope::AllNamespaces, Scope::Namespace);

    let lists = run.lists.get(served.map(|served| (served, scope.clone())));
    let mut objects = lists.iter().flatten().flat_map(|list| list.iter());
    objects.any(|(id, listed)| {
        requested.is(id) && (listed.applier().is_some() || unwanted::is_helms(&listed.object()))
    })
}
