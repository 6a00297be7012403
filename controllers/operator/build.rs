//! Has the optimised program linked with `layout.ld`.

use std::env;

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    let setting = |name| env::var(name).unwrap_or_default();
    // The linkers that Rust chooses on Linux read such a script; one that somebody else chose may not.
    let flags = setting("CARGO_ENCODED_RUSTFLAGS");
    let is_usual_linker = setting("CARGO_CFG_TARGET_OS") == "linux"
        && setting("RUSTC_LINKER").is_empty()
        && !flags.contains("link");
    if setting("PROFILE") == "release" && is_usual_linker {
        let folder = setting("CARGO_MANIFEST_DIR");
        println!("cargo::rerun-if-changed=layout.ld");
        println!("cargo::rustc-link-arg-bins=-T{folder}/layout.ld");
    }
}
