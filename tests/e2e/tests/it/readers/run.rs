//! One row of the table: a layout with a mode and a permission, in a repository and a namespace of its own.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Result, ensure};
use serde_json::Value;
use testkit::wait;

use super::edit::Edit;
use super::layout::{Applier, Layout, RUN, URL};
use super::oracle::{self, Cell};
use super::render::{self, Change};
use super::site::Site;
use super::{operator, pull};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Mode {
    /// A target with `spec.appliers`.
    Appliers,
    /// A target for one folder.
    Folder,
    Pull,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Permission {
    None,
    /// `sharedFiles: Edit`.
    Shared,
    /// `sharedWith`, for the second cluster of the layout.
    SharedWith,
}

pub(super) struct Run<'a> {
    pub(super) site: &'a Site,
    pub(super) layout: &'a Layout,
    pub(super) mode: Mode,
    pub(super) permission: Permission,
}

/// The product's own account of a run.
#[derive(Default)]
pub(super) struct Report {
    /// The `coverage` of the application before the edits, unless `status` qualifies `Full` with a problem.
    pub(super) coverage: Option<String>,
    /// The explanation of each edit that is not written.
    pub(super) refusals: BTreeMap<Edit, String>,
    /// Whether it warns that a commit changes several clusters.
    pub(super) has_warned: bool,
    /// Whether `init` has refused a target for the layout's folder.
    pub(super) is_folder_refused: bool,
    /// Other output that helps to explain a failure.
    pub(super) output: String,
}

impl Mode {
    pub(super) const ALL: [Self; 3] = [Self::Appliers, Self::Folder, Self::Pull];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Appliers => "appliers",
            Self::Folder => "folder",
            Self::Pull => "pull",
        }
    }
}

impl Permission {
    pub(super) const ALL: [Self; 3] = [Self::None, Self::Shared, Self::SharedWith];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::None => "none",
            Self::Shared => "shared",
            Self::SharedWith => "shared-with",
        }
    }
}

impl Run<'_> {
    /// Returns the name of its namespace, repository, root and target.
    pub(super) fn name(&self) -> String {
        [self.layout.name, self.mode.name(), self.permission.name()].join("-")
    }

    pub(super) fn is_possible(&self) -> bool {
        if self.layout.evidence.is_some() {
            return (self.mode, self.permission) == (Mode::Appliers, Permission::None);
        }

        self.permission != Permission::SharedWith
            || (self.mode == Mode::Appliers && self.layout.clusters.len() > 1)
    }

    /// Deploys the layout, has its edits written, and returns a cell for each with the product's output.
    pub(super) fn execute(&self) -> Result<(Vec<Cell>, String)> {
        self.deploy()?;
        let before = render::clusters(self)?;
        let report = match self.mode {
            Mode::Appliers | Mode::Folder => operator::write_edits(self)?,
            Mode::Pull => pull::write_edits(self)?,
        };
        let change = Change::since(self, before)?;
        let cells = oracle::cells(self, &change, &report)?;
        let output = format!(
            "{}\n{:#?}\n{}",
            report.output,
            report.refusals,
            change.diff()
        );
        Ok((cells, output))
    }

    /// Runs a script in the clone, as the administrator.
    pub(super) fn shell(&self, script: &str) -> Result<String> {
        self.site.shell(&format!("cd {}\n{script}", self.name()))
    }

    pub(super) fn make_edits(&self) -> Result<()> {
        let command = |edit: &Edit| format!("kubectl -n {} {}\n", self.name(), edit.command());
        let commands: String = self.layout.edits.iter().map(command).collect();
        self.shell(&format!("export KUBECONFIG=\"$HOME/ada\"\n{commands}"))
            .map(drop)
    }

    /// Replaces the placeholders of a layout.
    pub(super) fn expand(&self, text: &str) -> String {
        let url = self.site.company.env.git.url(&self.name());
        text.replace(RUN, &self.name()).replace(URL, &url)
    }

    fn deploy(&self) -> Result<()> {
        let (name, env) = (self.name(), &self.site.company.env);
        let contents = Vec::from_iter(self.layout.files.iter().map(|it| self.expand(&it.1)));
        let paths = self.layout.files.iter().map(|it| it.0.as_str());
        let files = Vec::from_iter(paths.zip(contents.iter().map(String::as_str)));
        env.git.create_repository(&name)?.seed(&files)?;
        let url = env.git.url(&name);
        self.site.shell(&format!(
            "git clone --quiet {url} {name}; git -C {name} tag seed"
        ))?;

        self.shell(self.layout.evidence.unwrap_or_default())?;

        let namespace = format!("{{apiVersion: v1, kind: Namespace, metadata: {{name: {name}}}}}");
        let mut objects = e2e::chart::objects(&namespace)?;
        objects.extend(e2e::chart::objects(&self.expand(&self.layout.bootstrap))?);
        env.admin.apply_all(&objects)?;
        wait::until_ok("the deployment", wait::GENEROUS, || self.check_deployed())
    }

    fn check_deployed(&self) -> Result<()> {
        let (name, namespace) = (self.name(), self.site.applier.namespace());
        let web = format!("{name}-web");
        match self.site.applier {
            Applier::Flux => {
                let mut appliers = self.site.list("helmreleases", &name)?;
                for name in [&name, &web] {
                    appliers.push(self.site.get("kustomizations", namespace, name)?);
                }
                for applier in appliers {
                    let conditions = &applier["status"]["conditions"];
                    let is_ready = |it: &Value| it["type"] == "Ready" && it["status"] == "True";
                    ensure!(render::items(conditions).any(is_ready), "{conditions}");
                }
            }
            Applier::ArgoCd => {
                let status = &self.site.get("applications", namespace, &web)?["status"];
                ensure!(
                    status["sync"]["status"] == "Synced"
                        && status["operationState"]["phase"] == "Succeeded",
                    "{status}"
                );
            }
        }

        let live = self.site.list("configmaps", &name)?;
        let live =
            BTreeSet::from_iter(live.iter().filter_map(|it| it["metadata"]["name"].as_str()));
        for edit in &self.layout.edits {
            let is_new = matches!(edit, Edit::NewObject | Edit::Secret);
            ensure!(
                is_new || live.contains(edit.object()),
                "only {live:?} exist"
            );
        }
        Ok(())
    }
}
