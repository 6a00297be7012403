//! Metric families with bounded cardinality, and the data for the metrics reference.
//!
//! A crate registers its families through a [`Registrar`] and keeps the [`Family`] handles by value. Each family caps
//! its series and counts the excess in one overflow series. Gauges about a work loop are computed at scrape time
//! ([`Registrar::observe`]), so a stuck loop cannot keep reporting its last healthy value.

pub mod family;
pub mod registrar;

pub use family::{Family, FamilyKind, FamilySpec, MAX_SERIES, OVERFLOW_LABEL};
pub use registrar::{FamilyRow, Observations, RegisterError, Registrar};
