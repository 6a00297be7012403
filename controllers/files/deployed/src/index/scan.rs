//! Reads each file of a repository once, for what it says about deployments.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, LazyLock};

use kustomize::FILE_NAMES;
use model::{FileTree, Files, FolderPath, ReadError, RepoPath};
use regex::Regex;
use serde_json::Value;

use crate::expand::Document;
use crate::expand::cache::Change;
use crate::generated::GeneratedFiles;
use crate::readers::values::ReleaseDocument;
use crate::spec::argocd::APPLICATION;
use crate::spec::flux::KUSTOMIZATION;
use crate::spec::type_of;
use crate::{Reach, read_text};

pub(crate) const APPLICATION_SET: (&str, &str) = ("argoproj.io", "ApplicationSet");
pub(crate) const RESOURCE_SET: (&str, &str) = ("fluxcd.controlplane.io", "ResourceSet");

const APPLIER_TYPES: [(&str, &str); 4] =
    [KUSTOMIZATION, APPLICATION, APPLICATION_SET, RESOURCE_SET];
/// The appliers, their sets and their sources.
pub(crate) const FOLLOWED_KINDS: [&str; 6] = [
    KUSTOMIZATION.1,
    APPLICATION.1,
    APPLICATION_SET.1,
    RESOURCE_SET.1,
    "GitRepository",
    "ArtifactGenerator",
];

/// The ends of the API groups of Flux and Argo CD.
const GROUPS: [&str; 3] = ["fluxcd.io", "argoproj.io", RESOURCE_SET.0];

pub(super) type DocumentsByFile = BTreeMap<RepoPath, Vec<Value>>;

#[derive(Default)]
pub(crate) struct Scan {
    files: Files,
    /// Those of Flux and Argo CD, as they are written.
    pub(super) documents: DocumentsByFile,
    /// The sources among them.
    sources: DocumentsByFile,
    /// The templates of charts that seem to give appliers.
    applier_templates: BTreeSet<RepoPath>,
    pub(crate) files_with_config_maps: BTreeSet<RepoPath>,
    pub(crate) facts: Arc<Facts>,
}

/// What the readers of a file need beside the deployments.
#[derive(Default, Clone)]
pub(crate) struct Facts {
    pub(crate) generated: GeneratedFiles,
    pub(crate) releases: BTreeMap<RepoPath, Vec<ReleaseDocument>>,
    /// The paths of YAML files that a script or a tool's configuration names. A `*` stands for a variable.
    pub(crate) mentions: BTreeMap<RepoPath, BTreeSet<String>>,
}

impl Scan {
    /// Moves to a tree. Returns the changed files, and whether one has other appliers, sources or facts now.
    pub(super) fn update(&mut self, tree: FileTree<'_>) -> Result<(Vec<Change>, bool), ReadError> {
        let before = std::mem::replace(&mut self.files, tree.files.clone());
        let (mut changes, mut has_other_facts) = (Vec::new(), false);
        for change in tree.files.changes_since(&before) {
            let file = change.path;
            let is_wanted = is_yaml(&file)
                || GeneratedFiles::needs_text(&file)
                || is_template(&file)
                || is_script(&file);
            let text = match is_wanted {
                true => read_text(tree, &file)?.unwrap_or_default(),
                false => String::new(),
            };

            let has_other_appliers = self.read_documents(&file, &text);
            has_other_facts |= self.read_facts(&file, &text) || has_other_appliers;
            changes.push(Change {
                is_structural: change.entry.is_some() != before.get(&file).is_some()
                    || Reach::depends_on(&file),
                // A JSON patch and the input of a generator name no kind.
                may_affect_appliers: has_other_appliers
                    || !text.contains("kind:")
                    || !is_yaml(&file),
                file,
            });
        }
        Ok((changes, has_other_facts))
    }

    /// Returns whether the file has other appliers or sources than before.
    fn read_documents(&mut self, file: &RepoPath, text: &str) -> bool {
        let before = self.documents.remove(file).unwrap_or_default();
        let documents = documents_in(file, text);
        let [old, new] =
            [&before, &documents].map(|all| all.iter().filter(|it| is_followed_kind(it)));
        let has_changed = !old.eq(new);
        self.sources.remove(file);
        self.sources.extend(sources_of(file, &documents));
        if !documents.is_empty() {
            self.documents.insert(file.clone(), documents);
        }

        let names = |(group, kind): &(&str, &str)| {
            text.contains(group) && text.contains(&format!("kind: {kind}"))
        };
        let has_other_template = match is_template(file) && APPLIER_TYPES.iter().any(names) {
            true => self.applier_templates.insert(file.clone()),
            false => self.applier_templates.remove(file),
        };
        has_changed || has_other_template
    }

    /// Returns whether they have changed.
    fn read_facts(&mut self, file: &RepoPath, text: &str) -> bool {
        let documents = self.documents.get(file).into_iter().flatten();
        let releases = Vec::from_iter(documents.filter_map(ReleaseDocument::read));
        let has_other_releases =
            self.facts.releases.get(file).map_or(&[][..], Vec::as_slice) != releases;
        if has_other_releases {
            Arc::make_mut(&mut self.facts)
                .releases
                .insert(file.clone(), releases);
        }

        let has_other_marks = self.facts.generated.is_outdated_by(file, text);
        if has_other_marks {
            Arc::make_mut(&mut self.facts).generated.update(file, text);
        }
        let mentions = mentions_in(file, text);
        let has_other_mentions =
            self.facts.mentions.get(file).unwrap_or(&BTreeSet::new()) != &mentions;
        if has_other_mentions {
            Arc::make_mut(&mut self.facts)
                .mentions
                .insert(file.clone(), mentions);
        }

        // A new file is a reason to search again anyway, and a ConfigMap seldom joins an old one.
        match text
            .lines()
            .any(|line| line.trim_end() == "kind: ConfigMap")
        {
            true => self.files_with_config_maps.insert(file.clone()),
            false => self.files_with_config_maps.remove(file),
        };

        has_other_releases || has_other_marks || has_other_mentions
    }

    /// Returns the files with the document of an applier or a set.
    pub(crate) fn applier_files(&self) -> impl Iterator<Item = &RepoPath> {
        self.documents.keys().filter(|file| self.has_applier(file))
    }

    fn has_applier(&self, file: &RepoPath) -> bool {
        let mut documents = self.documents.get(file).into_iter().flatten();
        documents.any(|document| APPLIER_TYPES.contains(&type_of(document)))
    }

    /// Returns the appliers, sets and sources of a file.
    pub(crate) fn written(&self, file: &RepoPath) -> impl Iterator<Item = Document> {
        let documents = self.documents.get(file).into_iter().flatten();
        documents
            .filter(|it| is_followed_kind(it))
            .map(|object| Document {
                file: Some(file.clone()),
                object: object.clone(),
            })
    }

    /// Returns the files from which a build takes appliers and sources; none unless it takes an applier.
    pub(crate) fn documents_read_by(&self, reach: &Reach) -> BTreeSet<&RepoPath> {
        let inputs = reach
            .inputs()
            .filter_map(|file| Some(self.documents.get_key_value(file)?.0));
        let listed = self.documents.keys().filter(|_| !reach.is_kustomized());
        let listed = listed.filter(|file| reach.build.path.contains(file));

        let mut files = BTreeSet::from_iter(inputs.chain(listed));
        files.retain(|file| self.written(file).next().is_some() && reach.to_file(file).is_some());
        if !files.iter().any(|file| self.has_applier(file)) {
            files.clear();
        }
        files
    }

    pub(crate) fn nearest_first(
        &self,
        kind: &str,
        name: Option<&str>,
        near: Option<&RepoPath>,
    ) -> Vec<&Value> {
        super::declared::nearest_first(&self.sources, kind, name, near)
    }

    /// Returns whether the templates of a chart or of its subcharts seem to give appliers.
    pub(crate) fn is_parent_chart(&self, chart: &FolderPath) -> bool {
        self.applier_templates
            .iter()
            .any(|file| chart.contains(file))
    }

    /// Returns the charts that are parents, without subcharts.
    pub(crate) fn parent_charts(&self) -> BTreeSet<FolderPath> {
        let mut charts = BTreeSet::from_iter(
            self.applier_templates
                .iter()
                .filter_map(|it| self.chart_of(it)),
        );
        let all = charts.clone();
        charts.retain(|chart| {
            !chart
                .ancestors()
                .nth(2)
                .is_some_and(|above| self.is_chart(&above) && all.contains(&above))
        });
        charts
    }

    /// Returns the chart that has a file as a template.
    pub(crate) fn chart_of(&self, file: &RepoPath) -> Option<FolderPath> {
        let has_template = |chart: &FolderPath| {
            chart
                .strip(file)
                .is_some_and(|it| it.starts_with("templates/"))
        };
        file.parent()
            .ancestors()
            .find(|chart| has_template(chart) && self.is_chart(chart))
    }

    pub(crate) fn is_chart(&self, directory: &FolderPath) -> bool {
        directory
            .join("Chart.yaml")
            .is_ok_and(|file| self.files.get(&file).is_some())
    }
}

pub(crate) fn is_followed_kind(object: &Value) -> bool {
    let (group, kind) = type_of(object);
    is_known_group(group) && FOLLOWED_KINDS.contains(&kind)
}

/// Whether a Kustomization can take its files from such an object.
pub(crate) fn is_source(object: &Value) -> bool {
    is_followed_kind(object) && !APPLIER_TYPES.contains(&type_of(object))
}

pub(super) fn sources_of(file: &RepoPath, documents: &[Value]) -> Option<(RepoPath, Vec<Value>)> {
    let sources = Vec::from_iter(documents.iter().filter(|it| is_source(it)).cloned());
    (!sources.is_empty()).then(|| (file.clone(), sources))
}

pub(super) fn is_known_group(group: &str) -> bool {
    GROUPS.iter().any(|end| group.ends_with(end))
}

pub(super) fn of_kinds<'a>(
    documents: &'a DocumentsByFile,
    kinds: &[&str],
) -> impl Iterator<Item = (&'a RepoPath, &'a Value)> {
    let all = documents
        .iter()
        .flat_map(|(file, documents)| documents.iter().map(move |document| (file, document)));
    all.filter(|(_, document)| kinds.contains(&type_of(document).1))
}

fn is_yaml(file: &RepoPath) -> bool {
    matches!(file.file_name().rsplit_once('.'), Some((_, "yaml" | "yml")))
}

fn is_script(file: &RepoPath) -> bool {
    let name = file.file_name();
    let extension = name.rsplit_once('.').map(|(_, it)| it);
    matches!(name, "Makefile" | "Jenkinsfile" | "Justfile" | "justfile")
        || matches!(
            extension,
            Some("sh" | "bash" | "mk" | "tf" | "hcl" | "gotmpl")
        )
}

/// A variable of a shell, of Make or of a template.
static VARIABLE: LazyLock<Option<Regex>> =
    LazyLock::new(|| Regex::new(r"\$?\{\{.*?\}\}|\$\{.*?\}|\$\(.*?\)|\$\w+").ok());

/// The references of manifests and kustomizations are followed instead.
fn mentions_in(file: &RepoPath, text: &str) -> BTreeSet<String> {
    if text.contains("apiVersion:") && is_yaml(file) || FILE_NAMES.contains(&file.file_name()) {
        return BTreeSet::new();
    }

    let is_in_path = |letter: char| letter.is_alphanumeric() || "._-/*".contains(letter);
    let lines = text
        .lines()
        .filter(|it| it.contains(".y") && !it.trim_start().starts_with('#'));
    let lines = lines.map(|line| {
        let line = line.replace('*', " ");
        VARIABLE
            .as_ref()
            .map_or_else(String::new, |it| it.replace_all(&line, "*").into_owned())
    });

    let words =
        lines.flat_map(|line| Vec::from_iter(line.split(|it| !is_in_path(it)).map(str::to_owned)));
    let names_some = |path: &String| {
        let stem = path
            .strip_suffix(".yaml")
            .or_else(|| path.strip_suffix(".yml"));
        stem.is_some_and(|it| it.contains(char::is_alphanumeric))
    };
    words
        .filter(names_some)
        .map(|it| it.trim_start_matches(['.', '/']).to_owned())
        .collect()
}

fn is_template(file: &RepoPath) -> bool {
    file.parts().any(|part| part == "templates")
        && (is_yaml(file) || file.file_name().ends_with(".tpl"))
}

fn documents_in(file: &RepoPath, text: &str) -> Vec<Value> {
    let name = file.file_name();
    let may_have_some = is_yaml(file)
        && !name.starts_with('.')
        && !FILE_NAMES.contains(&name)
        && GROUPS.iter().any(|group| text.contains(group));
    let mut documents = may_have_some
        .then(|| yaml::values(text).ok())
        .flatten()
        .unwrap_or_default();
    documents.retain(|document| {
        let name = document["metadata"]["name"].as_str();
        is_known_group(type_of(document).0)
            && name.is_some_and(|name| !name.is_empty() && !name.contains("{{"))
    });
    documents
}
