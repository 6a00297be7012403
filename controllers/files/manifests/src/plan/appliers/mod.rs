//! What an applier adds to a shared folder.
//!
//! `applied` and `supplied` keep out the objects and fields that it takes from elsewhere. `deployed` and
//! `objects` show what it makes of the files, `substitution` handles its tokens, and `placeholder` keeps its
//! directories in place.

pub(super) mod applied;
mod culprits;
pub(super) mod deployed;
pub(super) mod objects;
pub(super) mod placeholder;
pub(super) mod substitution;
pub(super) mod supplied;
