//! Derives one target for every application below a folder, and says which it covers.

use std::collections::{BTreeMap, BTreeSet};

use applier_api::census::{Census, Deployed, Name};
use applier_api::cluster_names::unknown_destination;
use applier_api::coverage::{ClusterNames, Coverage, Roots, Row, Rules, Watches};
use crds::git_target::{GeneratedFile, InventoryWatch, Routes, UncoveredObjects};
use deployed::{Index, OwnSources, Readers, Source};
use manifests::folder::{Folder, Joining, TypeCatalog, Usage};
use model::applications::Applications;
use model::live_appliers::RepositoryLayout;
use model::{FileTree, FolderPath, Namespace, ObjectName, ReadError, RepoPath, ResourceId, TypeId};
use serde_json::{Value, json};

use super::folder::{Options, Target, base_spec, default_types, has_tokens, set_encryption};
use super::history;
use super::releases::{Releases, note_helm};
use super::rules::{Watched, secrets};
use super::script::Script;
use crate::Problem;
use crate::checkout::Checkout;
use crate::coverage::{Entry, listing};
use crate::disk::unread;
use crate::objects::is_never_mirrored;

/// The types that a new application is likely to get, beyond those of an empty folder.
const FURTHER_TYPES: [(&str, &str); 3] = [
    ("", "serviceaccounts"),
    ("autoscaling", "horizontalpodautoscalers"),
    ("policy", "poddisruptionbudgets"),
];

/// The appliers of a cluster, and what decides about their coverage.
pub(super) struct Survey<'a> {
    pub(super) census: &'a Census,
    pub(super) cluster: &'a ClusterNames,
    pub(super) folder: &'a FolderPath,
    pub(super) is_own_source: &'a (dyn Fn(&Source) -> bool + Sync),
    /// The same for the sources that documents name.
    pub(super) sources: &'a OwnSources,
    pub(super) checkout: &'a Checkout,
    pub(super) index: &'a Index,
}

/// What `init` adds to its options for such a target.
pub(super) struct Choices {
    /// The values of `--root`.
    pub(super) roots: Vec<String>,
    /// The roots of the existing target.
    pub(super) stored_roots: Vec<String>,
    /// Where Flux or Argo CD is installed.
    pub(super) applier_namespaces: BTreeSet<String>,
    /// The folders of other targets, each with its target.
    pub(super) held: Vec<(FolderPath, String)>,
    pub(super) edits_shared_files: bool,
    /// The values of `--shared-with`.
    pub(super) shared_with: Vec<String>,
    /// Those of the existing target.
    pub(super) stored_shared_with: Vec<String>,
    /// The values of `--edit-source`.
    pub(super) edited_sources: Vec<(RepoPath, Option<RepoPath>)>,
    pub(super) stored_generated_files: Vec<GeneratedFile>,
    pub(super) takes_all_routes: bool,
    /// Whether nobody reads the roots before they take effect.
    pub(super) is_applied: bool,
    /// The value for `spec.appliers.watch`; `None` with a label selector, which that would ignore.
    pub(super) watch: Option<InventoryWatch>,
    /// The values of `--only-namespace`.
    pub(super) namespaces: Vec<Namespace>,
}

impl Survey<'_> {
    /// Returns whether the folder is the root of a repository that an applier follows, if only for a values file.
    pub(super) fn is_deployed_repository(&self) -> bool {
        let shapes = self.census.appliers.iter().map(|listed| &listed.shape);
        let mut sources = shapes
            .flat_map(|shape| &shape.deployments)
            .flat_map(|deployment| &deployment.source);
        *self.folder == FolderPath::root() && sources.any(self.is_own_source)
    }

    /// Returns whether the folder is above several builds.
    pub(super) fn has_several_builds(&self) -> bool {
        let deployments = self
            .census
            .appliers
            .iter()
            .flat_map(|listed| &listed.shape.deployments);
        let own = deployments.filter(|deployment| {
            self.cluster.contains(deployment)
                && deployment.source.as_ref().is_some_and(self.is_own_source)
        });
        let paths = own
            .flat_map(|deployment| &deployment.build)
            .map(|build| &build.path);
        let paths = BTreeSet::from_iter(paths.filter(|path| path.is_in(self.folder)));

        paths.len() > 1
    }

    /// Names the appliers below the folder that would count if their destination were known as this cluster.
    pub(super) fn left_out(&self) -> Vec<String> {
        let is_below = |deployment: &&deployed::Deployment| {
            let mut paths = deployment.build.iter().map(|build| &build.path);
            deployment.source.as_ref().is_some_and(self.is_own_source)
                && paths.any(|path| path != self.folder && path.is_in(self.folder))
        };
        let mut by_destination = BTreeMap::<_, Vec<_>>::new();
        for shape in self.census.appliers.iter().map(|listed| &listed.shape) {
            let own = shape.deployments.iter().find(is_below);
            if let Some(destination) = own.and_then(|own| self.cluster.in_doubt(own)) {
                let names = by_destination.entry(destination).or_default();
                names.push(shape.applier.to_string());
            }
        }

        let line = |(destination, names): (&str, Vec<String>)| {
            format!(
                "Left out: {}: {}",
                crate::pull::listed(names),
                unknown_destination(destination)
            )
        };
        by_destination.into_iter().map(line).collect()
    }

    /// Calls `ask` with the rules of a target that has these roots.
    fn with_rules<T>(
        &self,
        (roots, layout): (&[String], &RepositoryLayout),
        choices: &Choices,
        edits_helm_values: bool,
        ask: impl FnOnce(&Rules<'_>) -> Result<T, ReadError>,
    ) -> Result<T, Problem> {
        let rules = Rules {
            roots,
            layout,
            cluster: self.cluster,
            folder: self.folder,
            held: &choices.held,
            edits_helm_values,
            edits_shared_files: choices.edits_shared_files,
            is_own_source: self.is_own_source,
            sources: self.sources,
            shared_with: &[&choices.stored_shared_with[..], &choices.shared_with].concat(),
            takes_all_routes: choices.takes_all_routes,
            files_at: &|_| None,
        };
        Ok(ask(&rules).map_err(unread)?)
    }

    fn decide(
        &self,
        settings: (&[String], &RepositoryLayout),
        choices: &Choices,
        edits_helm_values: bool,
        tree: FileTree<'_>,
    ) -> Result<(Coverage, Readers), Problem> {
        // It downloads nothing, so a parent chart with a remote dependency stays unresolved.
        let mut program = helm_runner::Runner::new(helm_runner::Settings::default());
        let mut charts = helm::ParentCharts(&mut program);
        self.with_rules(settings, choices, edits_helm_values, |rules| {
            let coverage = Coverage::decide(
                self.census,
                rules,
                tree,
                self.index,
                edits_helm_values.then_some(&mut charts as _),
            )?;
            let readers = self.index.readers(
                tree,
                &coverage.live,
                self.sources,
                edits_helm_values.then_some(&mut charts as _),
            )?;
            Ok((coverage, readers))
        })
    }

    /// Returns the stored roots, with those of `--root` or else those that administrators have deployed.
    fn roots(
        &self,
        choices: &Choices,
        tree: FileTree<'_>,
        script: &mut Script,
    ) -> Result<Vec<String>, Problem> {
        let mut known = choices.stored_roots.clone();
        known.retain(|root| !choices.roots.contains(root));
        if !choices.roots.is_empty() {
            return Ok([known, choices.roots.clone()].concat());
        }

        let roots = self.with_rules(
            (&known, &RepositoryLayout::default()),
            choices,
            false,
            |rules| Roots::find(self.census, rules, &choices.applier_namespaces, tree),
        )?;
        for root in &roots.trusted {
            if !choices.applier_namespaces.contains(&root.namespace) {
                script.note(&format!("{root} is a root, because an applier in the namespace of Flux or Argo CD deploys it."));
            }
        }
        let [mut found, others] = [roots.trusted, roots.unconfirmed]
            .map(|names| Vec::from_iter(BTreeSet::from_iter(names.iter().map(Name::key))));
        found.retain(|root| !known.contains(root));

        let flags = Vec::from_iter(others.iter().map(|root| format!("--root {root}"))).join(" ");
        if !found.is_empty() || !known.is_empty() {
            if !others.is_empty() {
                script.note(&format!("Other appliers follow this repository, but a tenant may have created them. Add those that you trust: {flags}"));
            }
            return Ok([known, found].concat());
        }

        if others.is_empty() {
            let mut lines = vec![format!(
                "no Kustomization or Application that you may list deploys {} to this cluster; check --url, --branch and --applier-cluster",
                self.folder
            )];
            lines.extend(self.census.denials.iter().cloned());
            return Err(Problem::Input(lines));
        }
        let problem = format!(
            "no root applier of this repository is in the namespace of Flux or Argo CD, or is deployed directly from there, and tenants can create appliers too; add those that you trust: {flags}"
        );
        if choices.is_applied {
            return Err(problem.into());
        }
        script.note(&format!("Check spec.appliers.roots: {problem}"));
        Ok(others)
    }
}

pub(super) fn target(
    survey: &Survey<'_>,
    choices: &Choices,
    tree: FileTree<'_>,
    options: Options,
    deployed: Option<&Releases<'_>>,
    script: &mut Script,
) -> Result<(Target, Vec<Entry>), Problem> {
    let roots = survey.roots(choices, tree, script)?;
    let decide = |layout| survey.decide((&roots, &layout), choices, deployed.is_some(), tree);
    let (mut coverage, mut readers) = decide(RepositoryLayout::default())?;
    let evidence = history::read(survey.checkout, tree, &readers, script)?;
    let generated = history::generated_files(
        &evidence,
        &choices.stored_generated_files,
        &choices.edited_sources,
        (tree, &readers),
    )?;
    if evidence.layout() != RepositoryLayout::default() {
        (coverage, readers) = decide(evidence.layout())?;
    }

    let folder = index(&coverage, choices, tree, &options)?;
    if coverage.covered().next().is_none() {
        list(
            &entries(
                survey,
                &coverage,
                &folder,
                &Watched::new(),
                &options.catalog,
            ),
            script,
        );
        note_unresolved(&coverage, script);
        super::other_roots::note(&coverage, script);
        let mut lines = vec![script.text(), "no application can be covered".to_owned()];
        lines.extend(survey.census.denials.iter().cloned());
        return Err(Problem::Input(lines));
    }
    // The target would not be ready, and no flag removes a root.
    let mut missing = coverage.missing_roots.iter();
    if let Some(root) = missing.find(|root| choices.is_applied && choices.roots.contains(root)) {
        return Err(format!("--root {root} matches nothing that you may list").into());
    }

    if let Some(entry) = choices
        .shared_with
        .iter()
        .find(|it| coverage.unused_shared_with.contains(it))
    {
        let roots = coverage.other_roots.iter().map(|root| &root.name);
        let roots = Some(crate::pull::listed(roots)).filter(|it| !it.is_empty());
        let known = roots.map_or("the repository shows no other cluster".to_owned(), |it| {
            format!("the others are {it}")
        });
        return Err(format!("--shared-with {entry} names no root; {known}").into());
    }

    let mut spec = json!({"path": options.path, "kustomize": {"patches": "Author"}, "appliers": {"roots": roots, "allowSaves": true}});
    if let Some(watch) = &choices.watch {
        spec["appliers"]["watch"] = json!(watch);
    }
    if !choices.shared_with.is_empty() {
        spec["appliers"]["sharedWith"] = json!(choices.shared_with);
    }
    if choices.takes_all_routes {
        spec["appliers"]["routes"] = json!(Routes::All);
    }
    history::store(&evidence, &generated, &mut spec["appliers"]);
    base_spec(&mut spec, true, script);
    if !survey.cluster.names.is_empty() {
        spec["appliers"]["cluster"] = json!(survey.cluster.names);
    }

    let mut types = inventory_types(&coverage, &options.catalog);
    let releases = deployed
        .map(|deployed| deployed.of(&folder, tree))
        .transpose()?
        .unwrap_or_default();
    if deployed.is_some() {
        spec["helm"] = json!({"values": "Edit"});
    }
    if let Some(deployed) =
        deployed.filter(|_| !releases.is_empty() || has_chart(survey.census, &coverage))
    {
        note_helm(&releases, tree, &options.provider_namespace, script);
        let released = deployed.collections(
            &releases,
            &options.catalog,
            &options.provider_namespace,
            // A chart that renders an applier must not turn on what --appliers does.
            |group, kind| coverage.opt_in_for(group, kind, true).is_none(),
            script,
        )?;
        types.extend(
            released
                .into_iter()
                .filter_map(|(namespace, type_id)| namespace.and(Some(type_id))),
        );
    }

    if options.recipients.is_empty() {
        super::opt_ins::offer_secrets(tree, &folder, script)?;
    } else {
        types.insert(secrets());
        set_encryption(&mut spec, &options.recipients, script);
    }
    // With a selector, there is no `watch` and the flag does not apply.
    let watch = &spec["appliers"]["watch"];
    let has_namespaces = coverage
        .deployed()
        .any(|it| it.group.is_empty() && it.kind == "Namespace");
    if has_namespaces && watch.is_object() && watch["clusterScoped"] != true {
        super::opt_ins::offer_namespaces(script);
    }
    if has_tokens(tree, &folder)? || substitutes(survey.census, &coverage) {
        spec["substitutions"] = Value::from("Keep");
    }

    let mut namespaces = Vec::from_iter(choices.namespaces.iter().cloned().map(Some));
    namespaces.extend(namespaces.is_empty().then_some(None));
    let watched = namespaces.iter().flat_map(|namespace| {
        types
            .iter()
            .map(|type_id| (namespace.clone(), type_id.clone()))
    });
    let watched = Watched::from_iter(watched);
    let entries = entries(survey, &coverage, &folder, &watched, &options.catalog);
    // With --apply, the operator's own findings follow.
    if !choices.is_applied {
        note_unresolved(&coverage, script);
    }

    history::note(&evidence, script);
    super::other_roots::note_presumed(&coverage, &readers, tree, script).map_err(unread)?;
    super::other_roots::note(&coverage, script);
    script.note("Everybody who may edit an object of a covered application can change its file, and add documents beside it.");
    script.comment("Whoever may change a root can point it at any folder of the repository.");
    let target = Target {
        namespace: options.provider_namespace,
        spec,
        watched,
    };
    Ok((target, entries))
}

/// Reads the files as the operator will.
fn index(
    coverage: &Coverage,
    choices: &Choices,
    tree: FileTree<'_>,
    options: &Options,
) -> Result<Folder, Problem> {
    let applications = Applications {
        are_known: true,
        held: choices
            .held
            .iter()
            .map(|(folder, _)| folder.clone())
            .collect(),
        ..Applications::default()
    };
    let mut folder = Folder::new(options.path.clone());
    folder.set_usage(Usage {
        is_owned: true,
        skips_other_files: true,
        accepts_charts: true,
        applied: coverage.builds(),
        applications: Some(applications.into()),
        ..Usage::default()
    });

    let joining = Joining {
        catalog: options.catalog.clone().into(),
        namespace: None,
    };
    folder.update(tree, &joining).map_err(unread)?;
    Ok(folder)
}

/// Returns what the operator will cover, if it may render charts.
fn entries(
    survey: &Survey<'_>,
    coverage: &Coverage,
    folder: &Folder,
    watched: &Watched,
    catalog: &TypeCatalog,
) -> Vec<Entry> {
    let watches = coverage.deployed().filter_map(|deployed| {
        let type_id = &catalog.find(&deployed.group, &deployed.kind)?.type_id;
        let mut scopes = [None, Namespace::new(deployed.namespace.as_str()).ok()].into_iter();
        let is_watched = scopes.any(|scope| watched.contains(&(scope, type_id.clone())));
        is_watched.then_some((
            deployed.group.as_str(),
            deployed.kind.as_str(),
            Some(deployed.namespace.as_str()),
        ))
    });
    let watches = Watches(watches.collect());

    let (broken, accepted) = (folder.broken_appliers(), folder.accept().ok());
    let lacks_document = |[group, kind, namespace, name]: [&str; 4]| {
        let id = ResourceId {
            type_id: catalog.find(group, kind)?.type_id.clone(),
            namespace: Namespace::new(namespace).ok(),
            name: ObjectName::new(name).ok()?,
        };
        (watches.0.contains(&(group, kind, Some(namespace))) && !accepted?.contains(&id))
            .then_some(())
    };

    let entry = |row: &Row| {
        let listed = survey
            .census
            .appliers
            .iter()
            .find(|listed| listed.shape.applier == row.applier);
        let inventory = listed.and_then(|listed| listed.readings.first()?.inventory.as_deref());
        let undocumented = inventory
            .into_iter()
            .flat_map(|inventory| inventory.objects())
            .filter_map(lacks_document)
            .count();
        let gaps = coverage
            .gaps(row, &watches, undocumented)
            .into_iter()
            .filter(|_| row.is_covered);
        Entry {
            name: row.applier.to_string(),
            folder: row.path.as_ref().map(ToString::to_string),
            has_target: row.is_covered,
            problem: broken
                .get(&row.owner)
                .map(|issue| format!("its edits will wait: {issue}"))
                .or(row.problem.clone()),
            objects: row.objects().map(|(_, count)| count).sum(),
            uncovered: gaps
                .map(|(gap, count)| UncoveredObjects::new(gap.as_str(), count))
                .collect(),
            ..Entry::default()
        }
    };
    let templated = coverage.resource_sets.iter().map(|set| Entry {
        name: set.to_string(),
        problem: Some(Coverage::TEMPLATED.to_owned()),
        ..Entry::default()
    });
    coverage.rows.iter().map(entry).chain(templated).collect()
}

pub(super) fn list(entries: &[Entry], script: &mut Script) {
    for line in listing(entries) {
        match line.starts_with([' ', '-']) {
            true => script.comment(&line),
            false => script.note(&line),
        }
    }
}

fn note_unresolved(coverage: &Coverage, script: &mut Script) {
    for note in &coverage.unresolved {
        script.note(&format!("Unresolved: {note}."));
    }
}

fn inventory_types(coverage: &Coverage, catalog: &TypeCatalog) -> BTreeSet<TypeId> {
    let is_default = |deployed: &&Deployed| {
        coverage
            .opt_in_for(
                &deployed.group,
                &deployed.kind,
                !deployed.namespace.is_empty(),
            )
            .is_none()
    };
    let kinds = coverage.deployed().filter(is_default);
    let known = kinds.filter_map(|deployed| catalog.find(&deployed.group, &deployed.kind));

    // The result of a sync has a namespace for cluster-scoped objects too.
    let known = known.filter(|known| known.namespaced);

    let mut types = BTreeSet::from_iter(known.map(|known| known.type_id.clone()));
    types.retain(|type_id| !is_never_mirrored(type_id));
    types.extend(
        default_types().chain(FURTHER_TYPES.map(|(group, resource)| TypeId::new(group, resource))),
    );
    types
}

fn covered_shapes<'a>(
    census: &'a Census,
    coverage: &Coverage,
) -> impl Iterator<Item = &'a applier_api::census::Shape> {
    let covered = BTreeSet::from_iter(coverage.covered().map(|row| &row.applier));
    census
        .appliers
        .iter()
        .map(|listed| &listed.shape)
        .filter(move |shape| covered.contains(&shape.applier))
}

fn has_chart(census: &Census, coverage: &Coverage) -> bool {
    covered_shapes(census, coverage).any(|shape| shape.has_chart)
}

fn substitutes(census: &Census, coverage: &Coverage) -> bool {
    covered_shapes(census, coverage)
        .flat_map(|shape| &shape.deployments)
        .any(|deployment| deployment.substitutes)
}
