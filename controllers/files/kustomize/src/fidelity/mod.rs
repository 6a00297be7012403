//! Values that differ between Git and the cluster without anybody having changed them.
//!
//! If Git has a `${…}` that the live object does not contain literally, the applier substitutes it. Such a field is
//! never overwritten, because that would replace a shared template with one cluster's value: `tokens` finds these
//! fields. `mask` treats them as patterns, as well as content hashes and values that a build cannot know. The
//! `references` that secret injectors replace count as tokens.

mod lines;
mod mask;
mod pattern;
mod references;
mod tokens;

pub use lines::edit_around_tokens;
pub use mask::{has_tokens, keep_derived, keep_known, keep_rendered, keep_tokens};
pub use pattern::matches_template;
pub use tokens::{Divergence, divergences, first_variable, has_variable};
pub use tokens::{has_reference, has_token_at};
