//! Sensitive objects, which are never written in plain text.
//!
//! `encrypted` has the steps of the pass. `sensitive` computes a document's content, and `encrypt` encrypts it.

pub(super) mod annotations;
pub(super) mod decryption;
pub(super) mod encrypt;
pub(super) mod encrypted;
pub(super) mod erased;
pub(super) mod sensitive;
