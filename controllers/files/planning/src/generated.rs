//! Adds the sources of generated files to a plan that changes those.

use manifests::{Folder, Outcome, Policy};
use model::{FileTree, ReadError};
use routes::{Site, Stop};

/// The verifier rejects a change that a source cannot take, so that is not reported here.
pub(crate) fn add_sources(
    (folder, tree, policy): (&Folder, FileTree<'_>, &Policy),
    outcome: &mut Outcome,
) -> Result<(), ReadError> {
    let Some(readers) = &policy.readers else {
        return Ok(());
    };

    let site = Site {
        tree,
        folder,
        policy,
        readers,
    };
    match routes::changes_of_sources(site, &outcome.contents()) {
        Ok(sources) => crate::settings::add_files(sources, folder, outcome),
        Err(Stop::Read(error)) => return Err(error),
        Err(Stop::Refused(_) | Stop::Waits(_)) => {}
    }
    Ok(())
}
