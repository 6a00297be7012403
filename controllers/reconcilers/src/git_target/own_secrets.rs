//! Finds the target's own credentials and keys, which a `*` rule leaves out. Pure.

use model::{ResourceId, TypeId};
use source::RuleDeclaration;

use super::observe::Observed;
use crate::object_key::NamespacedName;

/// Returns the Secrets that the target uses and that only `*` selects.
pub(super) fn excluded(observed: &Observed, rules: &[RuleDeclaration]) -> Vec<ResourceId> {
    let selects = |resource: &str, id: &ResourceId| {
        rules.iter().flat_map(|rule| &rule.items).any(|item| {
            item.scope.covers(id.namespace.as_ref())
                && item
                    .resources
                    .iter()
                    .any(|it| it.trim().eq_ignore_ascii_case(resource))
        })
    };
    let source = observed.subject.provider.as_ref();
    let is_own_cluster = source.is_some_and(|it| it.spec.in_cluster.is_some());
    let mut secrets = used(observed);
    secrets.retain(|id| is_own_cluster && selects("*", id) && !selects("secrets", id));
    secrets
}

fn used(observed: &Observed) -> Vec<ResourceId> {
    let encryption = observed.subject.object.spec.encryption.as_ref();
    let keys = encryption.and_then(|it| {
        secret(
            observed.key.namespace.as_str(),
            &it.secret_ref.as_ref()?.name,
        )
    });
    let charts = target_config::helm(&observed.subject.object).and_then(|it| {
        secret(
            observed.key.namespace.as_str(),
            &it.secret_ref.as_ref()?.name,
        )
    });
    let Some(provider) = &observed.git_provider else {
        // The watches keep running while the GitProvider is missing for a moment.
        let before = observed
            .order
            .iter()
            .flat_map(|it| it.config.capture.exclude.objects());
        return before.cloned().chain(keys).chain(charts).collect();
    };
    let (spec, namespace) = (&provider.spec, provider.metadata.namespace.as_deref());
    let references = [
        spec.secret_ref.as_ref(),
        spec.pull_requests
            .as_ref()
            .and_then(|it| it.secret_ref.as_ref()),
        spec.commit
            .as_ref()
            .and_then(|it| Some(&it.signing.as_ref()?.secret_ref)),
    ];
    references
        .into_iter()
        .filter_map(|it| secret(namespace?, &it?.name))
        .chain(keys)
        .chain(charts)
        .collect()
}

fn secret(namespace: &str, name: &str) -> Option<ResourceId> {
    let object_key = NamespacedName::named(namespace, name)?;
    Some(ResourceId {
        type_id: TypeId::new("", "secrets"),
        namespace: Some(object_key.namespace),
        name: object_key.name,
    })
}
