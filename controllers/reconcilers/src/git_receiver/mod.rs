//! GitReceiver: derives the webhook path from the token, and connects the push receiver to the branch writers.

mod backend;
mod paths;
mod rejections;

use std::sync::Arc;
use std::time::Duration;

use crds::GitReceiver;
use crds::conditions::Reason;
use crds::git_receiver::{GitReceiverStatus, RejectedDelivery};
use policy::{ConditionSet, Verdict};
use receiver::Token;

use crate::context::{Context, fresh_request};
use crate::convert::conditions;
use crate::failure::Failure;
use crate::follow::Change;
use crate::kind::{Kind, Next};
use crate::object_key::NamespacedName;
use crate::routes::{Wake, owner_changed};
use crate::status::{self, Outcome};
pub use backend::ReceiverBackend;
pub(crate) use paths::WebhookPaths;
pub(crate) use rejections::Rejections;

/// The key of the token in the Secret.
const TOKEN_KEY: &str = "token";
/// How often a missing token is looked for. Secrets are not watched.
const MISSING_TOKEN_INTERVAL: Duration = Duration::from_secs(30);

/// Reconciles GitReceivers.
pub(crate) struct GitReceivers(pub(crate) Arc<Context>);

/// Why a GitReceiver has no token.
#[derive(Debug, thiserror::Error)]
enum TokenError {
    #[error(
        "Secret {0} does not exist in this namespace; create it with the webhook secret under the key {TOKEN_KEY}"
    )]
    NotFound(String),
    #[error("Secret {0} has no value under the key {TOKEN_KEY}; put the webhook secret there")]
    Malformed(String),
}

impl Kind for GitReceivers {
    const NAME: &'static str = "GitReceiver";
    type Memory = ();

    async fn reconcile(&self, name: &NamespacedName, (): &mut ()) -> Result<Next, Failure> {
        let context = &self.0;
        let Some(object) = name.find(&context.stores.git_receivers) else {
            context.webhook_paths.remove(name);
            context.rejections.forget(name);
            return Ok(Next::Forget);
        };
        let token = read_token(context, name, &object).await?;
        let path = token.map(|token| webhook_path(&token, name));
        // Before the status, so that a published path is always served.
        if let Ok(path) = &path {
            context.webhook_paths.set(name, path);
        }
        let interval = match path {
            Ok(_) => context.settings.steady,
            Err(_) => MISSING_TOKEN_INTERVAL,
        };
        let before = object.status.clone().unwrap_or_default();
        let (rejected, due) = context.rejections.show(name, context.wall());
        let after = decide(context, &object, &before, path, rejected);
        match status::write(&context.api(name), object.as_ref(), &before, &after).await? {
            Outcome::Written => {
                context.event_recorder.conditions_changed(
                    object.as_ref(),
                    &before.conditions,
                    &after.conditions,
                );
            }
            Outcome::Unchanged => {}
            Outcome::Outdated => return Ok(Next::After(status::AFTER_OUTDATED)),
        }
        Ok(Next::After(due.map_or(interval, |due| due.min(interval))))
    }
}

/// A GitReceiver is woken only by changes to itself.
pub(crate) fn on_change(change: &Change<GitReceiver>) -> Vec<Wake> {
    let object = change.object().filter(|_| owner_changed(change));
    let name = object.and_then(|object| NamespacedName::of(object.as_ref()));
    name.map(Wake::GitReceiver).into_iter().collect()
}

fn webhook_path(token: &Token, name: &NamespacedName) -> String {
    token.webhook_path(name.namespace.as_str(), name.name.as_str())
}

async fn read_token(
    context: &Context,
    name: &NamespacedName,
    object: &GitReceiver,
) -> Result<Result<Token, TokenError>, Failure> {
    let secret_name = &object.spec.secret_ref.name;
    let secret = match NamespacedName::named(name.namespace.as_str(), secret_name) {
        Some(secret) => context.secret(&secret).await?,
        None => None,
    };
    let Some(secret) = secret else {
        return Ok(Err(TokenError::NotFound(secret_name.clone())));
    };
    let value = secret.data.as_ref().and_then(|data| data.get(TOKEN_KEY));
    let token = value.and_then(|value| Token::new(&value.0));
    Ok(token.ok_or_else(|| TokenError::Malformed(secret_name.clone())))
}

fn decide(
    context: &Context,
    object: &GitReceiver,
    before: &GitReceiverStatus,
    path: Result<String, TokenError>,
    rejected: Option<RejectedDelivery>,
) -> GitReceiverStatus {
    let mut set = ConditionSet::new("deliveries to status.webhookPath are served");
    if let Err(error) = &path {
        let reason = match error {
            TokenError::NotFound(_) => Reason::SecretNotFound,
            TokenError::Malformed(_) => Reason::SecretMalformed,
        };
        set.contribute(Verdict::Stalled, reason.as_str(), error.to_string());
    }
    if !context.settings.receiver_enabled {
        set.contribute(
            Verdict::Stalled,
            Reason::ListenerDisabled.as_str(),
            "the operator serves no push receiver; set servers.receiver.enabled in the chart, or --receiver-bind-address",
        );
    }
    let generation = object.metadata.generation;
    let handled = &before.last_handled_reconcile_at;
    GitReceiverStatus {
        conditions: conditions::finish(&set, &before.conditions, generation, context.wall()),
        observed_generation: generation,
        webhook_path: path.ok(),
        last_rejected_delivery: rejected.or(before.last_rejected_delivery.clone()),
        last_handled_reconcile_at: fresh_request(object, handled.as_deref()).or(handled.clone()),
    }
}
