//! Suggests the type that a rule's entry was meant to name.

use model::TypeId;

use crate::catalog::Catalog;

const MAX_SUGGESTIONS: usize = 3;

/// Returns `; did you mean …?` for a lower-case name that matches nothing, or an empty string.
///
/// Finds the name in another group, a singular or kind, kubectl's `resource.group`, and a typo of one letter.
pub(super) fn did_you_mean(name: &str, catalog: &Catalog) -> String {
    let (name, _group) = name.split_once('.').unwrap_or((name, ""));
    let candidates = catalog.types().filter_map(|(type_id, versions)| {
        let version = versions
            .iter()
            .find(|version| version.followability.is_watched())?;
        let to_plural = strsim::osa_distance(name, &type_id.resource);
        let to_kind = strsim::osa_distance(name, &version.served.kind.to_lowercase());
        Some((to_plural.min(to_kind), type_id))
    });
    let close: Vec<(usize, &TypeId)> = candidates.filter(|(distance, _)| *distance <= 1).collect();
    let Some(best) = close.iter().map(|(distance, _)| *distance).min() else {
        return String::new();
    };
    let suggestions: Vec<String> = close
        .iter()
        .filter(|(distance, _)| *distance == best)
        .take(MAX_SUGGESTIONS)
        .map(|(_, type_id)| {
            format!(
                "{{apiGroups: [{:?}], resources: [{}]}}",
                &*type_id.group, type_id.resource
            )
        })
        .collect();
    format!("; did you mean {}?", suggestions.join(" or "))
}
