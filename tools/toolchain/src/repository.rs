//! The repository root, and cargo commands in it.

use std::env;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Returns the root of the repository.
pub fn root() -> PathBuf {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2);
    root.expect("because this crate is two folders below the root")
        .to_owned()
}

/// Returns a cargo command at the repository root.
///
/// Removes the variables that `cargo run` sets, because they would rerun build scripts and cause a full rebuild.
pub fn cargo() -> Command {
    let mut command = Command::new(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    command.current_dir(root());
    for (name, _) in env::vars_os() {
        let set_by_cargo = name.to_str().is_some_and(|name| {
            name.starts_with("CARGO_PKG_")
                || name.starts_with("CARGO_MANIFEST_")
                || ["CARGO", "CARGO_BIN_NAME", "CARGO_CRATE_NAME", "OUT_DIR"].contains(&name)
        });
        if set_by_cargo {
            command.env_remove(name);
        }
    }
    command
}
