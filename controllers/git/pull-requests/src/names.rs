//! Adds labels or reviewers, so that one which the host refuses does not keep out the others.

use crate::error::Result;

/// A label or reviewer that the host did not add.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RefusedName {
    pub name: String,
    /// One line without a credential.
    pub cause: String,
}

/// `add` returns the names that the host confirms. `if_skipped` is the cause for one that it leaves out in silence.
pub(crate) async fn add_each<'a, F: Future<Output = Result<Vec<String>>>>(
    names: &'a [String],
    if_skipped: &str,
    add: impl Fn(&'a [String]) -> F,
) -> Result<Vec<RefusedName>> {
    let mut refused = Vec::new();
    let mut refuse = |name: &str, cause: &str| {
        refused.push(RefusedName {
            name: name.to_owned(),
            cause: cause.to_owned(),
        });
    };
    let mut batches = vec![names];
    while let Some(batch) = batches.pop() {
        match (add(batch).await, batch) {
            (Ok(confirmed), _) => {
                let confirmed = Vec::from_iter(confirmed.iter().map(|name| name.to_lowercase()));
                let skipped = batch
                    .iter()
                    .filter(|name| !confirmed.contains(&name.to_lowercase()));
                skipped.for_each(|name| refuse(name, if_skipped));
            }
            (Err(error), [name]) if error.is_refusal => refuse(name, &error.message),
            (Err(error), [_, _, ..]) if error.is_refusal => batches.extend(batch.chunks(1).rev()),
            (Err(error), _) => return Err(error),
        }
    }
    Ok(refused)
}
