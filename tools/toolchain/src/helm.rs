//! Chooses between Helm 3 and Helm 4.

use std::env;
use std::path::PathBuf;

use anyhow::{Result, bail};

use crate::{Tool, Tools, cache_folder, conda, machine};

/// The Dockerfile's version.
pub(crate) const IMAGE_PACKAGE: &str = "kubernetes-helm=4.2.0";

/// Returns the Helm that `HELM_MAJOR` selects, and installs it if necessary.
pub fn program() -> Result<PathBuf> {
    let tool = match env::var_os("HELM_MAJOR").unwrap_or_default().to_str() {
        Some("3") => Tool::Helm3,
        Some("" | "4") => Tool::Helm,
        _ => bail!("HELM_MAJOR must be 3 or 4"),
    };
    Ok(Tools::ensure(&[tool])?.path(tool)?.to_owned())
}

/// Returns a static Helm of the Dockerfile's version, and installs it if necessary.
pub fn for_image() -> Result<PathBuf> {
    let prefix = cache_folder()?.join("helm-4");
    let packages = [IMAGE_PACKAGE];
    conda::install(machine::find("micromamba").as_deref(), &prefix, &packages)?;
    Ok(prefix.join("bin/helm"))
}
