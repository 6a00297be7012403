//! Records which lists kustomize merges by key, from its embedded OpenAPI schema.

use std::process::Command;

use anyhow::{Context, Result, ensure};
use testkit::{Tool, Tools};

/// The generated file.
pub(super) const PATH: &str = "controllers/files/kustomize/data/merge_keys.jsonl";

/// Returns the file content from the pinned kustomize library.
pub(super) fn record() -> Result<String> {
    let tools = Tools::ensure(&[Tool::KustomizeOracle])?;
    let output = Command::new(tools.path(Tool::KustomizeOracle)?)
        .arg("schema")
        .output()
        .context("cannot ask kustomize's library for its schema")?;
    ensure!(
        output.status.success(),
        "kustomize's library does not give its schema: {}",
        String::from_utf8_lossy(&output.stderr)
    );
    String::from_utf8(output.stdout).context("the schema of kustomize's library is not UTF-8")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::repository::root;

    #[test]
    fn recorded_merge_keys_match_kustomize() {
        let committed = std::fs::read_to_string(root().join(PATH)).unwrap();
        assert_eq!(
            record().unwrap(),
            committed,
            "run `cargo xtask generate` and review the diff"
        );
    }
}
