//! The search against charts that are functions.
