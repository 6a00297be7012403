//! Gives the push receiver its tokens, and routes verified pushes to branch writers.

use std::sync::Arc;
use std::time::Duration;

use crds::GitProvider;
use crds::git_receiver::ReceiverType;
use model::RepositoryUrl;
use receiver::{Backend, Endpoint, Push, ReceiverName, Rejection, Routed, Sender};

use super::{read_token, webhook_path};
use crate::context::Context;
use crate::git_branch::push_notice;
use crate::routes::Wake;

/// The GitReceivers and the branch writers, as the push receiver uses them.
pub struct ReceiverBackend(pub(crate) Arc<Context>);

impl Backend for ReceiverBackend {
    fn receiver_of(&self, path: &str) -> Option<ReceiverName> {
        let name = self.0.webhook_paths.receiver_of(path)?;
        Some(ReceiverName {
            namespace: name.namespace.to_string(),
            name: name.name.to_string(),
        })
    }

    /// Reads the Secret for each delivery, so that a rotated or deleted token stops working at once.
    async fn endpoint(&self, path: &str) -> Result<Endpoint, Rejection> {
        let context = &self.0;
        let name = context.webhook_paths.receiver_of(path);
        let name = name.ok_or(Rejection::UnknownPath)?;
        let object = name.find(&context.stores.git_receivers);
        let object = object.filter(|object| crds::decode::is_readable(object.as_ref()));
        let object = object.ok_or(Rejection::UnknownPath)?;
        let no_token = |cause: String| {
            tracing::warn!(receiver = %name, cause, "cannot read a webhook token");
            Rejection::TokenUnavailable
        };
        let token = read_token(context, &name, &object).await;
        let token = token.map_err(|error| no_token(error.to_string()))?;
        let current = token.as_ref().map(|token| webhook_path(token, &name));
        let is_stale = current.ok().as_deref() != Some(path);
        if is_stale && context.webhook_paths.is_current(&name, path) {
            // The Secret changed since the last reconcile, so the status is out of date.
            let wake = Wake::GitReceiver(name.clone());
            context.wakes.send(wake, Duration::ZERO).await;
        }
        let token = token.map_err(|error| no_token(error.to_string()))?;
        if is_stale {
            return Err(Rejection::StalePath);
        }
        Ok(Endpoint {
            sender: match object.spec.type_ {
                ReceiverType::GitHub => Sender::GitHub,
                ReceiverType::GitLab => Sender::GitLab,
                ReceiverType::Gitea => Sender::Gitea,
                ReceiverType::BitbucketCloud => Sender::BitbucketCloud,
                ReceiverType::BitbucketDataCenter => Sender::BitbucketDataCenter,
                ReceiverType::AzureDevOps => Sender::AzureDevOps,
                ReceiverType::GenericHmac => Sender::GenericHmac,
            },
            token,
        })
    }

    async fn rejected(&self, path: &str, rejection: Rejection) {
        let context = &self.0;
        if let Some(name) = context.webhook_paths.receiver_of(path) {
            let delay = context.rejections.record(&name, rejection, context.wall());
            context.wakes.send(Wake::GitReceiver(name), delay).await;
        }
    }

    async fn notify(&self, push: &Push) -> Routed {
        let context = &self.0;
        let directory = context.supervisor.directory().now();
        let mut is_woken = false;
        for (key, writer) in &directory.branches {
            let view = writer.view.now();
            let base = view.pull_request.as_ref().and_then(|it| it.base.as_ref());
            if push.is_to_branch(&writer.repository, &writer.branch)
                || base.is_some_and(|base| push.is_to_branch(&writer.repository, base))
            {
                // If the supervisor has stopped, so does the process, and the next one reads every branch.
                let _stopped = context.supervisor.push_notice(key).await;
                push_notice::record(context, key, &writer.repository).await;
                is_woken = true;
            }
        }
        let names_it = |provider: &GitProvider| {
            let url = RepositoryUrl::new(&provider.spec.url);
            url.is_ok_and(|url| push.is_to_repository(&url.id()))
        };
        if is_woken {
            Routed::Woken
        } else if context.stores.git_providers.find(names_it).is_some() {
            Routed::UnknownBranch
        } else {
            Routed::UnknownRepository
        }
    }
}
