//! Flags about rendering charts.

use std::path::PathBuf;

use clap::Args;

use super::value::{ChartSourceList, chart_source_list};

/// Whether Helm runs, and where its charts may come from.
#[derive(Debug, Clone, Args)]
#[command(next_help_heading = "Helm values")]
pub struct HelmFlags {
    /// The Helm program that renders the charts of GitTargets with spec.helm; the image has /helm. If unset, no chart is rendered.
    #[arg(long, value_name = "FILE")]
    pub helm_program: Option<PathBuf>,
    /// URL prefixes from which charts may be downloaded, separated by commas. Charts in Git and Flux's artifacts need none.
    #[arg(long, value_name = "LIST", default_value = "", value_parser = chart_source_list)]
    pub helm_chart_sources: ChartSourceList,
}
