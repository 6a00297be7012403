//! Chooses between Helm 3 and Helm 4. Only conda-forge provides the latter, so the default tests do without it.

use std::env;
use std::path::PathBuf;

use anyhow::{Result, bail};

use crate::{Tool, Tools, cache_folder, conda, machine};

/// Returns the Helm that `HELM_MAJOR` selects, and installs it if necessary.
pub fn program() -> Result<PathBuf> {
    match env::var_os("HELM_MAJOR").unwrap_or_default().to_str() {
        Some("" | "3") => Ok(Tools::ensure(&[Tool::Helm])?.path(Tool::Helm)?.to_owned()),
        Some("4") => version_4(),
        _ => bail!("HELM_MAJOR must be 3 or 4"),
    }
}

/// Returns a static Helm of the Dockerfile's version, and installs it if necessary.
pub fn version_4() -> Result<PathBuf> {
    let prefix = cache_folder()?.join("helm-4");
    let packages = ["kubernetes-helm=4.2.0"];
    conda::install(machine::find("micromamba").as_deref(), &prefix, &packages)?;
    Ok(prefix.join("bin/helm"))
}
