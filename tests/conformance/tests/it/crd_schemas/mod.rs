//! The CRD schemas, checked by a real API server. The cases are in `data/`.

mod cluster;
mod fields;
mod grant_lists;
mod rules;
mod samples;
mod status;
