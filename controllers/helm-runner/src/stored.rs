//! Decodes the Secret in which Helm stores a revision of a release.

use std::io::Read;

use base64::prelude::{BASE64_STANDARD, Engine};
use flate2::read::GzDecoder;
use helm::carrier::Release;
use serde_json::Value;

/// A Secret holds one compressed MiB.
const MAX_BYTES: u64 = 32 << 20;

/// One revision. Not `Debug`, because its manifest and values may hold passwords.
pub struct StoredRelease {
    pub revision: u64,
    pub is_deployed: bool,
    /// Whether it, or one of its tests, has failed.
    pub has_failed: bool,
    pub is_rollback: bool,
    pub chart_name: String,
    pub chart_version: String,
    pub manifest: String,
    /// The values that the installer supplied.
    pub values: Value,
}

impl StoredRelease {
    /// Returns the chart's version as its repository has it. Flux appends the digest of an artifact.
    pub fn version_of(&self, release: &Release) -> &str {
        let parts = self
            .chart_version
            .split_once('+')
            .filter(|_| release.owner.is_some());
        parts.map_or(&self.chart_version, |(version, _)| version)
    }
}

/// Returns the revision of a release that a Secret of this name holds.
pub fn revision_of(release: &str, secret: &str) -> Option<u64> {
    secret
        .strip_prefix(&format!("sh.helm.release.v1.{release}.v"))?
        .parse()
        .ok()
}

/// Decodes a Secret's `data`, whose key `release` is JSON, compressed and then encoded in base64 twice.
pub fn decode_release(data: &Value) -> Option<StoredRelease> {
    let data = BASE64_STANDARD.decode(data["release"].as_str()?).ok()?;
    let compressed = BASE64_STANDARD.decode(data).ok()?;
    let mut json = Vec::new();
    GzDecoder::new(&compressed[..])
        .take(MAX_BYTES)
        .read_to_end(&mut json)
        .ok()?;
    let release: Value = serde_json::from_slice(&json).ok()?;
    let chart = &release["chart"]["metadata"];
    let mut hooks = release["hooks"].as_array().into_iter().flatten();
    let description = release["info"]["description"].as_str().unwrap_or_default();
    Some(StoredRelease {
        has_failed: release["info"]["status"] == "failed"
            || hooks.any(|hook| hook["last_run"]["phase"] == "Failed"),
        // Helm records that only in its text.
        is_rollback: description.starts_with("Rollback "),
        revision: release["version"].as_u64()?,
        is_deployed: release["info"]["status"] == "deployed",
        chart_name: chart["name"].as_str()?.to_owned(),
        chart_version: chart["version"].as_str()?.to_owned(),
        manifest: release["manifest"].as_str().unwrap_or_default().to_owned(),
        values: release["config"]
            .as_object()
            .cloned()
            .unwrap_or_default()
            .into(),
    })
}
