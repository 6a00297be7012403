//! The manifest with which Krew installs the plugin from the archives of a release. Pure.

use anyhow::{Result, ensure};

/// Krew wants the file to be named after the plugin.
pub(super) const FILE: &str = "reverser.yaml";

/// Returns the manifest for the archives among the lines of `shasum`. `repository` is the URL of one on GitHub.
pub(super) fn manifest(repository: &str, version: &str, checksums: &str) -> Result<String> {
    let repository = repository.trim_end_matches('/');
    ensure!(
        repository.starts_with("https://"),
        "{repository} is no URL such as https://github.com/OWNER/REPO"
    );
    let prefix = format!("gitops-reverser-{version}-");
    let platform = |line: &str| {
        let (checksum, name) = line.split_once("  ")?;
        let platform = name.strip_prefix(&prefix)?.strip_suffix(".tar.gz")?;
        let (os, arch) = platform.split_once('-')?;
        // Krew uses Go's names.
        let os = if os == "macos" { "darwin" } else { os };
        Some(format!(
            r#"    - selector:
        matchLabels: {{os: {os}, arch: {arch}}}
      uri: {repository}/releases/download/v{version}/{name}
      sha256: "{checksum}"
      bin: kubectl-reverser
      files:
        - {{from: kubectl-reverser, to: .}}
        - {{from: LICENSE, to: .}}
        - {{from: licenses, to: .}}
"#
        ))
    };
    let platforms: String = checksums.lines().filter_map(platform).collect();
    ensure!(
        !platforms.is_empty(),
        "there is no archive of version {version}: run `cargo xtask release binary` first"
    );
    Ok(format!(
        "\
apiVersion: krew.googlecontainertools.github.com/v1alpha2
kind: Plugin
metadata:
  name: reverser
spec:
  version: v{version}
  homepage: {repository}
  shortDescription: Bring live edits into Git
  description: |
    Compares a cluster with the YAML, kustomize overlays and Helm values in
    your Git checkout, and writes live edits into those files. Also sets up
    the GitOps Reverser operator, and shows what became of each edit.
  platforms:
{platforms}"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    const REPOSITORY: &str = "https://example.com/acme/reverser";
    const CHECKSUMS: &str = "\
aa  gitops-reverser-1.0.0-rc.1-linux-amd64.tar.gz
bb  gitops-reverser-1.0.0-rc.1-macos-arm64.tar.gz
cc  gitops-reverser-1.0.0-rc.1.tgz
";

    #[test]
    fn each_archive_is_a_platform() {
        let manifest = manifest(REPOSITORY, "1.0.0-rc.1", CHECKSUMS).unwrap();
        assert_eq!(manifest.matches("selector:").count(), 2);
        let macos = format!(
            "{{os: darwin, arch: arm64}}
      uri: {REPOSITORY}/releases/download/v1.0.0-rc.1/gitops-reverser-1.0.0-rc.1-macos-arm64.tar.gz
      sha256: \"bb\""
        );
        assert!(manifest.contains(&macos), "{manifest}");
    }

    #[test]
    fn a_manifest_needs_an_archive_and_a_url() {
        assert!(manifest(REPOSITORY, "2.0.0", CHECKSUMS).is_err());
        assert!(manifest("acme/reverser", "1.0.0-rc.1", CHECKSUMS).is_err());
    }
}
