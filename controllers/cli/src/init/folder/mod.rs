//! Derives a target's settings and watched types from its folder.

use std::collections::BTreeSet;

use kustomize::fidelity::divergences;
use manifests::folder::{Document, Folder, Join, Joining, TypeCatalog, Usage};
use model::{Content, FileEntry, FileTree, FolderPath, Layout, Namespace, RepoPath, TypeId};
use serde_json::{Value, json};
use sops::sops_config::{bootstrapped_for, config_paths};
use sops::{Recipient, SopsConfig};

use super::releases::Releases;
use super::rules::{Watched, secrets};
use super::script::Script;
use crate::disk::unread;
use crate::objects::is_never_mirrored;
use crate::report::Issue;
use crate::{Problem, analyze};

/// The types for a folder without documents. `*` would include Secrets, which need encryption.
const DEFAULT_TYPES: [(&str, &str); 7] = [
    ("", "configmaps"),
    ("", "services"),
    ("apps", "daemonsets"),
    ("apps", "deployments"),
    ("apps", "statefulsets"),
    ("batch", "cronjobs"),
    ("networking.k8s.io", "ingresses"),
];

const PRUNE_LIMIT: u32 = 10;

#[derive(Clone)]
pub(super) struct Options {
    pub(super) path: FolderPath,
    /// The builds of its appliers.
    pub(super) applied: Vec<model::ApplierBuild>,
    pub(super) catalog: TypeCatalog,
    /// The value of `-n`.
    pub(super) namespace: Option<Namespace>,
    pub(super) context_namespace: Namespace,
    pub(super) provider_namespace: Namespace,
    pub(super) recipients: BTreeSet<Recipient>,
}

#[derive(Debug)]
pub(super) struct Target {
    /// The namespace of the printed objects.
    pub(super) namespace: Namespace,
    /// The GitTarget's spec, whose references are placeholders.
    pub(super) spec: Value,
    pub(super) watched: Watched,
}

pub(super) fn target(
    tree: FileTree<'_>,
    options: Options,
    deployed: Option<&Releases<'_>>,
    script: &mut Script,
) -> Result<Target, Problem> {
    let mut joining = Joining {
        catalog: options.catalog.into(),
        namespace: None,
    };
    let mut folder = Folder::read(tree, options.path, &joining).map_err(unread)?;
    let is_bare = folder.omits_namespace();
    folder.set_usage(Usage {
        applied: options.applied.clone(),
        ..Usage::default()
    });
    folder.update(tree, &joining).map_err(unread)?;

    let releases = deployed
        .map(|it| it.of(&folder, tree))
        .transpose()?
        .unwrap_or_default();
    let has_documents = !releases.is_empty()
        || folder.facts().documents > 0
        || folder.renders().any(|(_, it)| !it.objects.is_empty());
    folder.set_usage(Usage {
        is_owned: has_documents,
        skips_other_files: has_documents,
        accepts_charts: !releases.is_empty(),
        applied: options.applied.clone(),
        ..Usage::default()
    });
    folder.update(tree, &joining).map_err(unread)?;
    let named: BTreeSet<Namespace> = collections(&folder)?
        .into_iter()
        .filter_map(|it| it.0)
        .collect();
    let mut all = named.clone();
    all.extend(
        releases
            .iter()
            .filter_map(|it| Namespace::new(&it.name.namespace).ok()),
    );
    let namespace = match (&options.namespace, all.first()) {
        (Some(given), _) => given.clone(),
        (None, None) => {
            let of_applier = options
                .applied
                .iter()
                .find_map(|build| Namespace::new(build.naming.namespace_of(None)?).ok());
            of_applier.unwrap_or(options.context_namespace)
        }
        (None, Some(only)) if all.len() == 1 => only.clone(),
        // A grant to one of them would let its tenant read the others.
        (None, Some(_)) => options.provider_namespace.clone(),
    };
    let mut spec = analyze::suggestion(&analyze::classify(&folder))["spec"].take();
    base_spec(&mut spec, has_documents, script);
    if !releases.is_empty() {
        spec["helm"] = json!({"values": "Edit"});
        super::releases::note_helm(&releases, tree, &options.provider_namespace, script);
    }
    if folder.omits_namespace() {
        script.note(&format!(
            "Documents without a namespace are taken to be in {namespace}; -n names another."
        ));
        if !named.is_empty() {
            script.note("The other documents lose their namespace with their next edit. To avoid that, give every document one first.");
        }
        joining.namespace = Some(namespace.clone());
        folder.update(tree, &joining).map_err(unread)?;
    }
    let mut watched = watched(
        &folder,
        deployed
            .map(|it| it.collections(&releases, &joining.catalog, &namespace, |_, _| true, script))
            .transpose()?
            .unwrap_or_default(),
        &joining.catalog,
        &namespace,
        options.namespace.is_some(),
        script,
    )?;

    // The operator may not be able to read the applier that gives the namespace.
    if is_bare
        && folder.documents().all(|document| !document.has_namespace())
        && watched
            .iter()
            .all(|(other, _)| other.as_ref() == Some(&namespace))
    {
        spec["serializeNamespace"] = false.into();
    }

    let mut recipients = options.recipients;
    let has_secrets = watched.iter().any(|it| it.1 == secrets());
    if has_secrets && recipients.is_empty() {
        recipients = common_recipients(tree, &folder)?;
    }
    if !recipients.is_empty() {
        if !has_secrets {
            let namespaces: Vec<_> = watched.iter().map(|it| it.0.clone()).collect();
            watched.extend(namespaces.into_iter().map(|it| (it, secrets())));
        }
        set_encryption(&mut spec, &recipients, script);
    } else if has_secrets {
        watched.retain(|it| it.1 != secrets());
        script.note("Secrets are not mirrored: no .sops.yaml names an age recipient for all of them. Pass --age-recipient.");
    }
    if watched.is_empty() {
        let problem = format!(
            "{} has nothing to mirror from namespace {namespace}",
            folder.path()
        );
        return Err(Problem::Input(vec![script.text(), problem]));
    }
    if has_tokens(tree, &folder)? {
        spec["substitutions"] = "Keep".into();
        script.note("The folder has ${…} tokens or references to secrets. If nothing replaces them, remove `substitutions: Keep`.");
    }
    let mut notes = analyze::unrendered_notes(&folder);
    notes.extend(folder.unreadable_file().map(|it| it.to_string()));
    for note in notes {
        script.note(&format!("Note: {note}"));
    }
    Ok(Target {
        namespace,
        spec,
        watched,
    })
}

/// Adds the settings of every target. `is_owned` is whether people own its folder.
pub(super) fn base_spec(spec: &mut Value, is_owned: bool, script: &mut Script) {
    spec["prune"]["limit"] = PRUNE_LIMIT.into();
    spec["passwords"] = "Withhold".into();
    if is_owned {
        spec["capture"] = "Edits".into();
        // Long enough to type `save -m`.
        spec["commit"]["window"]["idleTimeout"] = "15s".into();
        script.note("Only edits are committed. `kubectl reverser pull --new` imports existing objects that have no document.");
    }
}

pub(super) fn set_encryption(
    spec: &mut Value,
    recipients: &BTreeSet<Recipient>,
    script: &mut Script,
) {
    let keys: Vec<String> = recipients.iter().map(ToString::to_string).collect();
    spec["encryption"] =
        json!({"provider": "sops", "age": {"enabled": true, "recipients": {"publicKeys": keys}}});
    script.note("Secrets are mirrored, encrypted. Without a private key in spec.encryption.secretRef, files that sops wrote may be rewritten once.");
}

/// Returns the namespaces and types of a folder's objects, or why it cannot have a target.
fn collections(folder: &Folder) -> Result<BTreeSet<(Option<Namespace>, TypeId)>, Problem> {
    let path = folder.path();
    // Beside the folder's own kustomization, the others are variants that get none of its edits.
    if let Layout::Ambiguous { roots } = folder.layout()
        && !roots.contains(path)
    {
        let roots: Vec<&str> = roots.iter().map(FolderPath::as_str).collect();
        return Err(format!(
            "{path} has several builds; name one of {}",
            roots.join(", ")
        )
        .into());
    }
    let accepted = folder.accept().map_err(|issues| {
        let mut lines: Vec<String> = issues.iter().map(|it| Issue::of(it).line()).collect();
        lines.push(format!(
            "{path} is refused; `analyze` lists the folders that can have a target"
        ));
        Problem::Input(lines)
    })?;
    Ok(accepted
        .objects()
        .map(|id| (id.namespace.clone(), id.type_id.clone()))
        .collect())
}

pub(crate) fn default_types() -> impl Iterator<Item = TypeId> {
    DEFAULT_TYPES
        .into_iter()
        .map(|(group, resource)| TypeId::new(group, resource))
}

fn watched(
    folder: &Folder,
    released: BTreeSet<(Option<Namespace>, TypeId)>,
    catalog: &TypeCatalog,
    own: &Namespace,
    only_own: bool,
    script: &mut Script,
) -> Result<Watched, Problem> {
    let mut collections = collections(folder)?;
    collections.extend(released);
    if collections.is_empty() && folder.facts().documents == 0 {
        script.note(
            "The folder has no documents, so the WatchRule has the usual types of an application.",
        );
        return Ok(default_types().map(|it| (Some(own.clone()), it)).collect());
    }
    let (mut watched, mut left_out) = (Watched::new(), BTreeSet::new());
    for (namespace, type_id) in collections {
        match namespace {
            _ if is_never_mirrored(&type_id) => {
                left_out.insert(format!("{type_id}: never mirrored"))
            }
            None => left_out.insert(format!(
                "{type_id}: cluster-scoped, so it needs a ClusterWatchRule"
            )),
            Some(other) if only_own && other != *own => {
                left_out.insert(format!("namespace {other}: not selected by -n"))
            }
            Some(_) => watched.insert((namespace, type_id)),
        };
    }
    let unknown = folder.documents().filter(|it| it.join == Join::UnknownKind);
    let built = folder.renders().flat_map(|(_, render)| &render.objects);
    let built = built.filter(|it| catalog.find(&it.id.group, &it.id.kind).is_none());
    let kinds = unknown
        .map(Document::kind)
        .chain(built.map(|it| it.id.kind.as_str()));
    left_out.extend(kinds.map(|kind| format!("{kind}: not served by the cluster")));
    if folder.facts().without_namespace > 0 {
        left_out
            .insert("documents without a namespace, beside those of several namespaces".to_owned());
    }
    if !left_out.is_empty() {
        script.note("Left out of the WatchRule:");
    }
    for reason in left_out {
        script.comment(&format!("  {reason}"));
    }
    Ok(watched)
}

/// Returns the recipients that the creation rule of every Secret names. A rule that lacks one of a target's refuses the write.
pub(super) fn common_recipients(
    tree: FileTree<'_>,
    folder: &Folder,
) -> Result<BTreeSet<Recipient>, Problem> {
    let is_secret = |it: &&Document| (&*it.api_version, it.kind()) == ("v1", "Secret");
    let mut named = Vec::new();
    for Document { path, .. } in folder.documents().filter(is_secret) {
        let mut configs = config_paths(path).into_iter();
        let Some(config) = configs.find(|it| tree.files.get(it).is_some()) else {
            return Ok(BTreeSet::new());
        };
        let text = read(tree, &config)?;
        let ours = bootstrapped_for(&text).unwrap_or_default();
        let rule = SopsConfig::read(&config, &text).and_then(|it| it.rule_recipients(path, &ours));
        named.push(rule.ok().flatten().unwrap_or_default());
    }
    Ok(named.into_iter().reduce(|a, b| &a & &b).unwrap_or_default())
}

pub(super) fn has_tokens(tree: FileTree<'_>, folder: &Folder) -> Result<bool, Problem> {
    let has_token = |value: &Value| !divergences(value, &Value::Null).is_empty();
    let files: BTreeSet<&RepoPath> = folder.documents().map(|it| &it.path).collect();
    for file in files {
        let values = yaml::values(&read(tree, file)?).unwrap_or_default();
        if values.iter().any(has_token) {
            return Ok(true);
        }
    }
    let mut built = folder.renders().flat_map(|(_, render)| &render.objects);
    Ok(built.any(|object| has_token(&object.node.to_value())))
}

pub(super) fn read(tree: FileTree<'_>, path: &RepoPath) -> Result<String, Problem> {
    if let Some(FileEntry::Regular { content, .. }) = tree.files.get(path)
        && let Content::Bytes(bytes) = tree.contents.read(content).map_err(unread)?
    {
        return Ok(String::from_utf8_lossy(&bytes).into_owned());
    }
    Ok(String::new())
}

#[cfg(test)]
mod tests;
