//! Random edits over a corpus of YAML files: generated [`trees`], and the files in the pinned Go modules.

mod modules;
mod report;
pub mod trees;
mod verify;

pub use modules::module_texts;
pub use report::Report;
pub use verify::{Effort, verify};

/// A named YAML file.
#[derive(Debug, Clone)]
pub struct Text {
    pub name: String,
    pub bytes: String,
}
