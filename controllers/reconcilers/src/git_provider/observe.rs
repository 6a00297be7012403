//! Reads the GitProvider and its Secret, and checks the Git server when due.

use std::sync::Arc;

use crds::GitProvider;
use model::Millis;

use super::Memory;
use crate::context::{Context, fresh_request};
use crate::failure::Failure;
use crate::object_key::NamespacedName;
use crate::proof::Proof;
use crate::remote_access::{self, AccessError, Ask};
use crate::signing::{self, SigningError};

/// The input of the decide step.
#[derive(Debug)]
pub(super) struct Observed {
    pub(super) object: Arc<GitProvider>,
    pub(super) now: Millis,
    /// The result of the check, or why it could not run.
    pub(super) proof: Result<Proof, AccessError>,
    /// The public half of the key that commits are signed with, or why there is none; `None` when they are not signed.
    pub(super) signing: Option<Result<String, SigningError>>,
    /// The reconcile request that this reconcile handles.
    pub(super) request: Option<String>,
}

pub(super) async fn observe(
    context: &Context,
    object_key: &NamespacedName,
    object: Arc<GitProvider>,
    memory: &mut Memory,
) -> Result<Observed, Failure> {
    let handled = object
        .status
        .as_ref()
        .and_then(|status| status.last_handled_reconcile_at.as_deref());
    let request = fresh_request(object.as_ref(), handled);
    let access = remote_access::read(context, object_key, &object).await?;
    let proof = match access {
        Err(error) => {
            memory.proof = None;
            Err(error)
        }
        Ok(access) => {
            let asked = request.is_some();
            Ok(
                remote_access::prove(context, &access, Ask::LsRemote, asked, &mut memory.proof)
                    .await,
            )
        }
    };
    let signing = signing::prepare(context, object_key, &object, &mut memory.signing).await?;
    Ok(Observed {
        signing: signing.map(|found| found.map(|found| found.key.public_key())),
        object,
        now: context.wall(),
        proof,
        request,
    })
}
