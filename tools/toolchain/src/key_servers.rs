//! The programs that keep keys for sops in tests: GnuPG, Vault, and moto as AWS KMS.

use std::path::PathBuf;

use anyhow::Result;

use crate::{cache_folder, conda, machine};

/// Installs what is missing, and returns the directory with `vault` and `moto_server`.
pub fn install() -> Result<PathBuf> {
    machine::install_all(&[
        ("gpg", "gnupg"),
        ("gpg-agent", "gnupg"),
        ("ssh-keygen", "openssh-client"),
        ("curl", "curl"),
    ])?;
    let prefix = cache_folder()?.join("key-servers");
    let packages = ["vault=1.21.4", "moto=5.1.22"];
    conda::install(machine::find("micromamba").as_deref(), &prefix, &packages)?;
    Ok(prefix.join("bin"))
}
