//! Decodes the Secret in which Helm stores a revision of a release.

use std::io::Read;

use base64::prelude::{BASE64_STANDARD, Engine};
use flate2::read::GzDecoder;
use serde_json::Value;

use crate::files::MAX_BYTES;

/// One revision. Not `Debug`, because its manifest and values may hold passwords.
pub struct StoredRelease {
    pub revision: u64,
    pub is_deployed: bool,
    pub chart_name: String,
    pub chart_version: String,
    pub manifest: String,
    /// The values that the installer supplied.
    pub values: Value,
}

/// Decodes the content of the Secret's key `release`: JSON, compressed and then encoded in base64.
pub fn decode_release(data: &[u8]) -> Option<StoredRelease> {
    let compressed = BASE64_STANDARD.decode(data).ok()?;
    let mut json = Vec::new();
    GzDecoder::new(&compressed[..])
        .take(MAX_BYTES)
        .read_to_end(&mut json)
        .ok()?;
    let release: Value = serde_json::from_slice(&json).ok()?;
    let chart = &release["chart"]["metadata"];
    Some(StoredRelease {
        revision: release["version"].as_u64()?,
        is_deployed: release["info"]["status"] == "deployed",
        chart_name: chart["name"].as_str()?.to_owned(),
        chart_version: chart["version"].as_str()?.to_owned(),
        manifest: release["manifest"].as_str().unwrap_or_default().to_owned(),
        values: release["config"].clone(),
    })
}
