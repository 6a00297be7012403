//! Finds `default` ServiceAccounts that a wildcard leaves out as untouched, although their document has an edit.

use std::sync::Arc;

use model::sanitize::left_out_by_wildcard;
use model::{FileTree, LiveObject, ReadError, ResourceId, ServedType};
use serde_json::Value;

use crate::folder::Folder;
use crate::plan::{Intent, ListLive, Outcome, Policy, RenderedFolder, refuse};

/// Reports such accounts of a snapshot. Only those with an edited document are looked up.
///
/// # Errors
/// Fails if file content cannot be read.
pub fn report_reset_accounts(
    (folder, tree): (&Folder, FileTree<'_>),
    intents: &[Intent],
    policy: &Policy,
    outcome: &mut Outcome,
    list: &mut ListLive<'_>,
) -> Result<(), ReadError> {
    let protected = intents.iter().flat_map(|intent| match intent {
        Intent::Sweep { protected, .. } => protected.as_slice(),
        Intent::Upsert(_) | Intent::Remove { .. } | Intent::Replay(_) => &[],
    });
    // In a shared folder, the document may just not be applied yet.
    for id in protected.filter(|id| policy.sharing.is_none() && is_default_account(id)) {
        let Ok(folder) = folder.accept() else {
            break;
        };
        let mut folder = RenderedFolder::of(folder, tree, policy);
        let served = Arc::new(ServedType {
            type_id: id.type_id.clone(),
            version: "v1".to_owned(),
            kind: "ServiceAccount".to_owned(),
            namespaced: true,
            sensitive: false,
        });
        let is_untouched = |value| {
            let served = Arc::clone(&served);
            left_out_by_wildcard(&LiveObject { served, value }).is_some()
        };
        if let Some(Value::Object(held)) = folder.value(id)?
            && !is_untouched(held.clone())
            && let Ok([live]) =
                list(&served, id.namespace.as_ref(), Some(id.name.as_str())).as_deref()
            && is_untouched(live.value())
        {
            let held = Value::Object(held);
            let wanted = folder.matching(&held, live);
            if held != wanted {
                outcome
                    .differences
                    .of(&live.clone().into(), policy)
                    .differs(&held, &wanted, false);
                let refusal = refuse::reset_account(id, folder.location(id));
                outcome.differences.omitted.insert(id.clone(), refusal);
            }
        }
    }
    Ok(())
}

fn is_default_account(id: &ResourceId) -> bool {
    id.name.as_str() == "default"
        && id.type_id.group.is_empty()
        && &*id.type_id.resource == "serviceaccounts"
}
