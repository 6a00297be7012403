//! Random edits over a corpus of YAML files: generated [`trees`], and the files in the pinned Go modules.

mod judge;
mod modules;
mod report;
pub mod trees;

pub use judge::{Effort, judge};
pub use modules::module_texts;
pub use report::Report;

/// A named YAML file.
#[derive(Debug, Clone)]
pub struct Text {
    pub name: String,
    pub bytes: String,
}
