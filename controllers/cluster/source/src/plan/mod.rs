//! Resolves a target's rules against a cluster's types into the collections to watch.
//!
//! Pure. [`select`] resolves one rule, [`resolve`] combines rules (`policy` decides overlaps), and [`diff`] computes
//! which watches to start and stop.

mod authorize;
pub mod diff;
mod select;
mod suggest;

use std::collections::{BTreeMap, BTreeSet};

use model::capture::Exclusions;
use model::sanitize::has_generated_objects;
use model::{Collection, RuleKey, ServedType};
use policy::overlap::{RuleCollections, collection_conflicts};
use status_store::RuleResolution;

use crate::catalog::Catalog;
use crate::declaration::RuleDeclaration;

pub use authorize::grant_refusal;
pub use diff::PlanDiff;
use select::{Reading, Selection};

/// The collections to watch for a target, and the resolution of each rule.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct WatchPlan {
    /// Each collection with the version that it is read in.
    pub collections: BTreeMap<Collection, ServedType>,
    /// The collections that only `resources: ["*"]` selects, where that leaves out some of their objects.
    pub wildcard_only: BTreeSet<Collection>,
    /// What each rule resolved to. A rule that selects nothing is resolved too.
    pub rules: BTreeMap<RuleKey, RuleResolution>,
}

/// Decides what is watched for the rules of one target. The result does not depend on their order.
pub fn resolve(rules: &[RuleDeclaration], catalog: &Catalog) -> WatchPlan {
    resolve_excluding(rules, catalog, &Exclusions::default())
}

/// Like [`resolve`], without the types that the target excludes.
pub fn resolve_excluding(
    rules: &[RuleDeclaration],
    catalog: &Catalog,
    exclude: &Exclusions,
) -> WatchPlan {
    let mut plan = WatchPlan::default();
    let mut selections: Vec<(&RuleDeclaration, Selection)> = Vec::new();
    for rule in rules {
        let mut selection = select::rule(rule, catalog);
        selection.exclude(exclude);
        match grant_refusal(rule, &selection.collections()) {
            Some(message) => {
                plan.rules
                    .insert(rule.rule.clone(), RuleResolution::NotAllowed { message });
            }
            None => selections.push((rule, selection)),
        }
    }
    let asked: Vec<_> = selections
        .iter()
        .map(|(rule, selection)| RuleCollections {
            rule: rule.rule.clone(),
            created_at: rule.created_at,
            collections: selection.collections(),
        })
        .collect();
    let refused = collection_conflicts(&asked);
    let mut readings: BTreeMap<Collection, Reading> = BTreeMap::new();
    let mut named = BTreeSet::new();
    for (rule, mut selection) in selections {
        let resolution = match refused.get(&rule.rule) {
            Some(conflict) => RuleResolution::Overlaps {
                message: conflict.to_string(),
            },
            None => {
                named.append(&mut selection.named);
                keep(selection, &mut readings)
            }
        };
        plan.rules.insert(rule.rule.clone(), resolution);
    }
    let unnamed = readings
        .keys()
        .filter(|collection| !named.contains(*collection));
    plan.wildcard_only = unnamed
        .filter(|collection| has_generated_objects(&collection.type_id))
        .cloned()
        .collect();
    plan.collections = readings
        .into_iter()
        .map(|(collection, reading)| (collection, reading.served))
        .collect();
    plan
}

/// Adds what a rule selects to what is read.
fn keep(selection: Selection, readings: &mut BTreeMap<Collection, Reading>) -> RuleResolution {
    let mut collections = Vec::new();
    for (_, collection, reading) in selection.selected {
        collections.push(collection.clone());
        // Rules that share a collection share its stream, and so its version: the most preferred one that
        // any of them names.
        let best = readings
            .entry(collection)
            .or_insert_with(|| reading.clone());
        if reading.preference < best.preference {
            *best = reading;
        }
    }
    collections.sort();
    collections.dedup();
    RuleResolution::Resolved {
        collections,
        unresolved: selection.unresolved.into_iter().collect(),
    }
}

#[cfg(test)]
mod tests;
