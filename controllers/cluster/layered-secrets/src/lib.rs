//! Stores a set of texts in three Secrets, so that one change writes about as much in a large set as in a small one.
//!
//! The first Secret, the base, has all texts as they once were. Each of the others has what has changed since the one
//! below it was written. A save writes only the top one, until that has become too large. The texts are opaque: a
//! changed one is removed and added.
//!
//! `layers` decides what to write and puts together what was read, `layer` has the stored format, and `secrets` makes
//! the requests.

mod layer;
mod layers;
mod secrets;

use std::collections::BTreeSet;
use std::sync::Arc;

pub use self::secrets::{CHECK_INTERVAL, Entries, Error, Found, LayeredSecrets};

/// One item of the set.
pub type Text = Arc<[u8]>;

/// What is stored. After compression, it has to fit into one Secret.
pub type Texts = BTreeSet<Text>;
