//! Finds out which appliers share the folder, and which objects may contain values that an applier filled in.

use std::collections::BTreeMap;

use anyhow::Result;
use applier::observer::{Described, describe_marked};
use crds::git_target::AppliedBy;
use manifests::plan::RenderedFolder;
use model::{
    ApplierKind, ApplierOwner, DesiredObject, FolderPath, Layout, Namespace, RepositoryUrl,
    ResourceId, Sharing,
};
use serde_json::Value;

use super::live::Live;
use super::planning::Planning;
use crate::checkout::Checkout;
use crate::disk::unread;

/// Shorter values of a Secret occur in other objects by chance.
const MIN_SECRET_LENGTH: usize = 8;

/// The appliers that the live objects name.
#[derive(Default)]
pub(super) struct Appliers {
    found: BTreeMap<ApplierOwner, Found>,
    secret_values: Vec<String>,
}

struct Found {
    /// Whether it applies the folder, or cannot be shown not to.
    is_own: bool,
    /// Its build that reads the folder.
    build: Option<Described>,
    /// Whether it substitutes `${…}` tokens, or cannot be shown not to.
    substitutes: bool,
    /// Whether it may fill in secrets, in that or another way.
    may_inject: bool,
    /// Whether its objects may come from encrypted files.
    decrypts: bool,
    /// Why a field that the cluster lacks need not be a user's removal.
    doubt: Option<&'static str>,
}

impl Appliers {
    pub(super) fn find(
        live: &Live,
        planning: &Planning<'_>,
        checkout: &Checkout,
        applied_by: Option<AppliedBy>,
    ) -> Result<Self> {
        let mut marks: BTreeMap<&ApplierOwner, bool> = BTreeMap::new();
        for object in &live.objects {
            if let Some(owner) = object.applier() {
                *marks.entry(owner).or_default() |= live.documented.contains(object.id());
            }
        }
        for (owner, has_document) in &live.unselected_appliers {
            *marks.entry(owner).or_default() |= *has_document;
        }
        let (cluster, mut appliers) = (planning.cluster, Self::default());
        let is_ignored = matches!(applied_by, Some(AppliedBy::None));
        let declared = match applied_by {
            Some(AppliedBy::Flux) => Some(ApplierKind::Flux),
            Some(AppliedBy::ArgoCd) => Some(ApplierKind::ArgoCd),
            _ => None,
        };
        for (owner, has_documents) in marks {
            let builds = cluster
                .block_on(describe_marked(&cluster.client, owner))
                .map_err(anyhow::Error::msg)?;
            let secrets = builds.iter().flat_map(|build| &build.secret_values);
            appliers
                .secret_values
                .extend(secrets.filter(|it| it.len() >= MIN_SECRET_LENGTH).cloned());

            let is_unread = builds.is_empty();
            let substitutes = builds.iter().any(|it| it.substitutes)
                || (is_unread && owner.kind() == Some(ApplierKind::Flux));
            let may_inject =
                substitutes || builds.iter().any(|it| it.has_plugin) || (is_unread && !is_ignored);
            let decrypts = !is_ignored && builds.iter().any(|it| it.decrypts);
            let is_assumed = has_documents
                && !matches!(owner, ApplierOwner::HelmRelease { .. })
                && (is_unread || (declared.is_some() && declared == owner.kind()));
            let build = own_build(builds, has_documents, planning, checkout)?;
            let found = Found {
                is_own: !is_ignored && (is_assumed || build.is_some()),
                doubt: doubt(build.as_ref(), planning, checkout),
                build,
                substitutes,
                may_inject,
                decrypts,
            };
            appliers.found.insert(owner.clone(), found);
        }
        Ok(appliers)
    }

    fn own(&self) -> impl Iterator<Item = (&ApplierOwner, &Found)> {
        self.found.iter().filter(|(_, found)| found.is_own)
    }

    fn builds(&self) -> impl Iterator<Item = &Described> {
        self.own().filter_map(|(_, found)| found.build.as_ref())
    }

    /// Returns the planner's settings, if the folder is shared.
    pub(super) fn sharing(&self) -> Option<Sharing> {
        self.own().next().map(|_| Sharing {
            substitutes: self.own().any(|(_, found)| found.substitutes),
            paths: self
                .builds()
                .filter_map(|build| build.path.folder())
                .collect(),
        })
    }

    pub(super) fn may_inject(&self) -> bool {
        self.own().any(|(_, found)| found.may_inject)
    }

    /// Returns whether the applier has applied every field that the working copy has.
    pub(super) fn is_verified(&self, owner: &ApplierOwner) -> bool {
        self.found
            .get(owner)
            .is_some_and(|found| found.doubt.is_none())
    }

    /// Returns whether the folder is shared and another applier has the object.
    pub(super) fn is_of_other(&self, object: &DesiredObject) -> bool {
        let found = object.applier().and_then(|owner| self.found.get(owner));
        found.is_some_and(|found| !found.is_own) && self.own().next().is_some()
    }

    /// Returns whether an applier of the folder has created the object.
    pub(super) fn has_applied(&self, id: &ResourceId, kind: &str) -> bool {
        let readings = self
            .builds()
            .map(|build| &build.reading)
            .filter(|it| !it.is_new);
        readings
            .filter_map(|it| it.inventory.as_ref())
            .any(|it| it.contains(id, kind))
    }

    /// Returns why an object is not planned at all.
    pub(super) fn exclusion(&self, object: &DesiredObject) -> Option<String> {
        let (owner, found) = self.found.get_key_value(object.applier()?)?;
        if self.is_of_other(object) {
            return Some(format!("{owner} applies it"));
        }
        if found.decrypts && !found.is_own && !found.may_inject && !object.is_sensitive() {
            return Some(format!(
                "{owner} applies it, and may have decrypted it; --ignore-appliers writes it in plain text"
            ));
        }
        // Without the applier's field manager, its values cannot be told from a user's.
        let is_reducible = found.is_own && object.has_ownership();
        (found.may_inject && !is_reducible)
            .then(|| format!("{owner} applies it, and may have substituted secret values"))
    }

    /// Returns the values of substituted Secrets in the fields that would be written in plain text.
    fn secrets_in(&self, object: &DesiredObject) -> Vec<&String> {
        if self.secret_values.is_empty() || object.is_sensitive() {
            return Vec::new();
        }
        let value = Value::Object(object.value());
        let written: Vec<_> = match object.changed_fields() {
            Some(fields) => fields
                .iter()
                .filter_map(|field| field.get(&value))
                .collect(),
            None => vec![&value],
        };
        let secrets = self.secret_values.iter();
        secrets
            .filter(|secret| written.iter().any(|it| contains(it, secret)))
            .collect()
    }

    /// Returns whether writing the object would add such a value to its document.
    pub(super) fn reveals_secret(
        &self,
        object: &DesiredObject,
        folder: &mut RenderedFolder<'_>,
    ) -> bool {
        let secrets = self.secrets_in(object);
        if secrets.is_empty() {
            return false;
        }
        match folder.value(object.id()) {
            Ok(Some(mut document)) => {
                document["metadata"]["namespace"] =
                    object.id().namespace.as_ref().map(Namespace::as_str).into();
                !secrets.iter().all(|secret| contains(&document, secret))
            }
            Ok(None) | Err(_) => true,
        }
    }

    pub(super) fn names(&self) -> Vec<String> {
        self.own().map(|(owner, _)| owner.to_string()).collect()
    }

    pub(super) fn notes(&self) -> Vec<String> {
        let note = |(owner, found): (&ApplierOwner, &Found)| {
            let doubt = found
                .doubt
                .map(|doubt| format!("; removed fields do not, because {doubt}"));
            format!(
                "{owner} applies the folder, so only changes by others count{}",
                doubt.unwrap_or_default()
            )
        };
        self.own().map(note).collect()
    }
}

fn contains(value: &Value, secret: &str) -> bool {
    match value {
        Value::String(text) => text.contains(secret),
        Value::Array(items) => items.iter().any(|item| contains(item, secret)),
        Value::Object(map) => map.values().any(|item| contains(item, secret)),
        Value::Number(number) => number.to_string() == secret,
        Value::Null | Value::Bool(_) => false,
    }
}

/// Finds the build that reads the folder. A working copy may be on any branch, and a fork or an SSH alias has another
/// URL, so it is enough that the path exists and the folder has some of the applier's objects.
fn own_build(
    builds: Vec<Described>,
    has_documents: bool,
    planning: &Planning<'_>,
    checkout: &Checkout,
) -> Result<Option<Described>> {
    let parse = |url: &str| RepositoryUrl::new(&applier::Source::new(url, "").url).ok();
    let is_remote = |url: RepositoryUrl| {
        let remotes = checkout.remote_urls();
        remotes
            .iter()
            .filter_map(|remote| parse(remote))
            .any(|remote| url.reaches(&remote.id()))
    };
    for build in builds {
        let exists = build
            .path
            .folder()
            .is_some_and(|at| planning.tree.files.folder(&at).is_some());
        if build
            .path
            .reads(planning.tree, &checkout.folder)
            .map_err(unread)?
            && ((exists && has_documents)
                || build.url.as_deref().and_then(parse).is_some_and(is_remote))
        {
            return Ok(Some(build));
        }
    }
    Ok(None)
}

fn doubt(
    build: Option<&Described>,
    planning: &Planning<'_>,
    checkout: &Checkout,
) -> Option<&'static str> {
    let Some(Described { path, reading, .. }) = build else {
        return Some("its build cannot be read");
    };
    let folder = &checkout.folder;
    let is_inside = path
        .folder()
        .is_some_and(|at| at == *folder || at.as_repo_path().is_some_and(|at| folder.contains(at)));
    if reading.may_drop_fields || !is_inside {
        return Some("its build may drop them");
    }
    let inputs = match planning.folder.layout() {
        Layout::Plain => folder.clone(),
        Layout::Kustomized(root) if root.read_only_bases.is_empty() => folder.clone(),
        _ => FolderPath::root(),
    };
    // An apply that failed or still runs may have removed fields too.
    let mut commits = reading.applied.iter().chain(&reading.attempt.commits);
    let is_applied = !reading.is_new
        && reading.applied.is_some()
        && commits.all(|commit| checkout.matches(commit, &inputs));
    (!is_applied).then_some("the working copy differs from the applied commit")
}
