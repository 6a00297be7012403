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

    /// Also request the token services, archives and redirects that those sources name, as public registries need.
    #[arg(long, value_name = super::BOOL, default_value = "false", default_missing_value = "true", num_args = 0..=1, require_equals = true, hide_default_value = true, value_parser = super::value::go_bool, action = clap::ArgAction::Set)]
    pub helm_follow_sources: bool,
}
