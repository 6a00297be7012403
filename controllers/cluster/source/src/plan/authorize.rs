//! Checks a ClusterWatchRule against its `clusterResources` grant.

use model::Collection;
use policy::cluster_resources::authorize_cluster_items;
use policy::{ClusterItem, ItemGroups};

use crate::declaration::RuleDeclaration;

/// Returns the message with which the rule's grant refuses it, if it does.
///
/// `selected` is what each item, by index, matches in discovery. If it is empty, only the rule's text is checked.
pub fn grant_refusal(rule: &RuleDeclaration, selected: &[(usize, Collection)]) -> Option<String> {
    let grant = rule.cluster_grant.as_ref()?;
    let items = rule.items.iter().enumerate().map(|(index, item)| {
        let groups = match &item.api_groups {
            Some(groups) if !groups.is_empty() => ItemGroups::Named(groups.clone()),
            _ => {
                let of_item = selected.iter().filter(|(item, _)| *item == index);
                let matched = of_item.map(|(_, collection)| collection.type_id.clone());
                ItemGroups::Omitted {
                    matched: matched.collect(),
                }
            }
        };
        let resources = item.resources.iter().map(|name| name.trim().to_lowercase());
        ClusterItem {
            index,
            groups,
            resources: resources.collect(),
        }
    });
    let items: Vec<ClusterItem> = items.collect();
    let admission =
        authorize_cluster_items(&items, &grant.resources, &grant.consumer, &grant.holder);
    let refusal = admission.refusal()?;
    Some(format!("{}; {}", refusal.message, refusal.remedy))
}
