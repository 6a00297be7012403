//! Build version information.

use serde_json::json;

/// The version of the product.
pub const VERSION: &str = env!("CARGO_PKG_VERSION");

/// The commit that was built, or `unknown`.
pub const COMMIT: &str = cli::version::COMMIT;

/// Returns the response body of `/build-info`.
pub fn as_json() -> String {
    json!({ "name": "gitops-reverser", "version": VERSION, "commit": COMMIT }).to_string()
}
