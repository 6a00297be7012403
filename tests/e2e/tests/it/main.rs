//! The whole product on a real control plane and a real Git host, used as a person uses it.
//!
//! `rng`, `documents`, `manual` and `plan` are shared; each other module is one promise. Every test starts its own stage, so they can run side by side.

#![allow(
    clippy::unwrap_used,
    clippy::panic,
    clippy::disallowed_methods,
    reason = "a test and its helpers report a failure by panicking"
)]

mod adopted_folder;
mod claims;
mod commits;
mod documents;
mod manual;
mod plan;
mod rng;

mod appliers;
mod attribution;
mod audit;
mod bursts;
mod chart;
mod contention;
mod defaults;
mod edit;
mod encrypted;
mod fleet;
mod gitea;
mod guides;
mod hosts;
mod informer;
mod journal;
mod kills;
mod kustomize;
mod leader_election;
mod leaks;
mod namespaces;
mod needles;
mod peer;
mod previews;
mod proxy;
mod push_receiver;
mod real_folders;
mod record;
mod recovery;
mod replicas;
mod restarts;
mod rivals;
mod saves;
mod secret_markers;
mod soak;
mod sources;
mod ssh;
mod status;
mod stored_formats;
mod suite_node;
mod tutorial;
mod unreachable_api;
mod verbs;
mod views;
mod wire;
mod worded;
