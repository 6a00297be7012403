//! Chooses the file for a new object's document.
//!
//! [`Placement`] is a target's configuration: a [`Template`] per type and a default. [`Placement::place`] tries the
//! type's template, the default template, a file next to the folder's only kustomization, then the built-in path, and
//! returns a path or a refusal. [`guards`] then resolves conflicts at that path. The location of other objects of the
//! type is never considered, and nothing here reads, registers or writes files.
//!
//! Paths are case-sensitive, as in Git. Only names that some file system forbids are escaped.
//!
//! Reading order: [`declared`] (configuration), [`template`] with [`variable`] and `parse` (the template language),
//! [`ladder`] (rule order), `builtin` (the fallback path), [`model::segment`] (escaping), [`guards`] (conflicts),
//! [`unplaced`] (refusal reasons).

mod builtin;
mod declared;
mod guards;
mod ladder;
mod neighbours;
mod parse;
mod template;
#[cfg(test)]
mod tests;
mod type_key;
mod unplaced;
mod variable;

pub use declared::{Placement, Problem};
pub use guards::{Admission, NewDocuments, Occupant, admit, admit_all};
pub(crate) use ladder::place_flat;
pub use ladder::{Placed, RenderRoot, Site};
pub(crate) use neighbours::Neighbours;
pub use parse::TemplateError;
pub use template::{Subject, Template};
pub use type_key::{InvalidTypeKey, TypeKey};
pub use unplaced::Unplaced;
