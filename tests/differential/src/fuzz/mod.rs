//! Fuzz targets that need no external oracle. Each is a function over bytes; [`drive`] feeds it mutated corpus
//! fragments from [`noise`].

pub mod commit_templates;
pub mod driver;
pub mod emitter;
pub mod noise;
pub mod parser;
pub mod patcher;

pub use driver::{Failure, Run, drive};

/// A check of one input.
pub type Target = fn(&[u8]) -> Result<(), String>;

/// Every target, by name.
pub const TARGETS: [(&str, Target); 4] = [
    ("parser", parser::check),
    ("patcher", patcher::check),
    ("emitter", emitter::check),
    ("commit_templates", commit_templates::check),
];

fn ensure(holds: bool, message: impl FnOnce() -> String) -> Result<(), String> {
    if holds { Ok(()) } else { Err(message()) }
}
