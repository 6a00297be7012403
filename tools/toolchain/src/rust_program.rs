//! Programs that are written in Rust: from `PATH`, from conda-forge, or else compiled into the cache.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};

use crate::repository::cargo;
use crate::{cache_folder, conda, machine};

/// A program whose crate and conda-forge package have its name.
#[derive(Clone, Copy, Debug)]
pub struct RustProgram {
    name: &'static str,
    version: &'static str,
}

impl RustProgram {
    pub const CARGO_DENY: Self = Self::new("cargo-deny", "0.19.0");
    pub const MDBOOK: Self = Self::new("mdbook", "0.5.2");
    pub const MDBOOK_MERMAID: Self = Self::new("mdbook-mermaid", "0.17.0");

    const fn new(name: &'static str, version: &'static str) -> Self {
        Self { name, version }
    }

    /// Returns the path of the program, and installs it if `PATH` has none of the same minor version.
    pub fn ensure(self) -> Result<PathBuf> {
        if let Some(found) = machine::find(self.name).filter(|found| self.fits(found)) {
            return Ok(found);
        }
        let Self { name, version } = self;
        let prefix = cache_folder()?.join(format!("{name}-{version}"));
        let program = prefix.join("bin").join(name);
        if self.fits(&program) {
            return Ok(program);
        }
        let (micromamba, package) = (machine::find("micromamba"), format!("{name}={version}"));
        if let Err(error) = conda::install(micromamba.as_deref(), &prefix, &[&package]) {
            eprintln!("{name} from source: {error:#}");
            let status = cargo()
                .args(["install", "--locked", name, "--version", version, "--root"])
                .arg(&prefix)
                .status()
                .context("cannot run cargo")?;
            ensure!(status.success(), "cargo could not install {name}");
        }
        Ok(program)
    }

    fn fits(self, program: &Path) -> bool {
        let output = Command::new(program).arg("--version").output();
        output.is_ok_and(|output| self.accepts(&String::from_utf8_lossy(&output.stdout)))
    }

    fn accepts(self, printed: &str) -> bool {
        let found = printed.split_whitespace().nth(1).unwrap_or_default();
        let found = found.trim_start_matches('v').split('.').take(2);
        found.eq(self.version.split('.').take(2))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_patch_version_may_differ() {
        let program = RustProgram::new("mdbook", "0.5.2");
        assert!(program.accepts("mdbook v0.5.0\n"));
        assert!(program.accepts("mdbook 0.5.9"));
        assert!(!program.accepts("mdbook v0.4.52"));
        assert!(!program.accepts("mdbook v0.50.2"));
        assert!(!program.accepts(""));
    }
}
