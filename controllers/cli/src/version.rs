//! The version and the commit of both programs, as `build.rs` found them.

/// What `--version` prints after the program's name: `VERSION (COMMIT)`, or the version alone if the commit is unknown.
pub const TEXT: &str = env!("BUILT_VERSION");

/// The commit that was built, or `unknown`.
pub const COMMIT: &str = env!("BUILT_COMMIT");
