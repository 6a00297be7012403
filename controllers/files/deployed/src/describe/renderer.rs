//! Recognizes a source whose files another tool writes, so that a commit to them would be overwritten.

use std::fmt;

use model::ApplierBuild;

use crate::Source;
use crate::spec::argocd::{Application, ApplicationSource};

/// How the branches that belong to one stage commonly begin.
const STAGE_BRANCH_PREFIXES: [&str; 4] = ["stage/", "stages/", "env/", "rendered/"];

/// The tool that writes the files of a deployment from other files.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Renderer {
    /// Argo CD's source hydrator, with what it reads.
    Hydrator { source: Source, path: String },
    /// The promotions of a Stage, as `PROJECT:STAGE`.
    Kargo { stage: String },
}

impl Renderer {
    /// Returns the name for [`ApplierBuild::unmodelled`].
    pub(super) fn setting(&self) -> &'static str {
        match self {
            Self::Hydrator { .. } => ApplierBuild::HYDRATOR,
            Self::Kargo { .. } => "files that Kargo renders",
        }
    }
}

/// Gives the reason not to write its output, and the remedy.
impl fmt::Display for Renderer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Hydrator { source, path } => write!(
                f,
                "Argo CD's hydrator writes its branch; make the change in folder {path} on {source}"
            ),
            Self::Kargo { stage } => write!(
                f,
                "Kargo's stage {stage} seems to write its files, so the next promotion would overwrite a commit; change what the stage renders. If people edit these files, annotate the Application with configbutler.ai/kargo-output=false"
            ),
        }
    }
}

impl Application {
    pub(super) fn renderer(
        &self,
        index: Option<usize>,
        source: &ApplicationSource,
    ) -> Option<Renderer> {
        if let Some(hydrator) = &self.spec.hydrator {
            let dry = &hydrator.dry_source;
            return Some(Renderer::Hydrator {
                source: dry.source(),
                path: dry.path.clone().unwrap_or_else(|| ".".to_owned()),
            });
        }

        let annotations = &self.metadata.annotations;
        let stage = annotations.kargo_stage.as_ref()?;
        // The steps of a promotion are in the Stage, which is often in another cluster. One that only sets a version
        // needs a kustomization or values to set it in, or sets it in the Application.
        let is_output = match annotations.is_kargo_output.as_str() {
            "true" => true,
            "false" => false,
            _ => is_branch_of(stage, source) || self.may_be_plain_manifests(index, source),
        };
        (is_output && source.chart.is_empty()).then(|| Renderer::Kargo {
            stage: stage.clone(),
        })
    }

    fn may_be_plain_manifests(&self, index: Option<usize>, source: &ApplicationSource) -> bool {
        let only_lends_values =
            !source.reference.is_empty() && source.path.as_deref().is_none_or(str::is_empty);
        let names_tool =
            source.kustomize.is_some() || source.helm.is_some() || source.plugin.is_some();
        !only_lends_values && !names_tool && matches!(self.source_type(index), "Directory" | "")
    }
}

/// Promotions commonly replace all that such a branch has, even if they copy a kustomization there.
fn is_branch_of(stage: &str, source: &ApplicationSource) -> bool {
    let branch = source.source().branch;
    let has_name_of_stage = branch.rsplit('/').next() == stage.rsplit(':').next();
    has_name_of_stage
        || STAGE_BRANCH_PREFIXES
            .iter()
            .any(|prefix| branch.starts_with(prefix))
}
