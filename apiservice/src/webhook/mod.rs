//! Keeps the admission webhook in line with what is watched and held, and checks that its reviews arrive.
//!
//! [`plan`] decides the entries, [`origins`] reads what it needs to know about types, and [`probe`] is the check.

mod exclusions;
mod origins;
mod plan;
mod probe;

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::fmt::Debug;
use std::time::Duration;

use attribution::AdmissionSource;
use attribution::admission::{Coverage, Watched, WebhookStatus};
use futures::stream::BoxStream;
use futures::{StreamExt, future};
use k8s_openapi::api::admissionregistration::v1::ValidatingWebhookConfiguration;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::api::PostParams;
use kube::core::PartialObjectMeta;
use kube::runtime::WatchStreamExt;
use kube::runtime::watcher::{Config, watcher};
use kube::{Api, Client, Resource};
use model::{KubeProviderKey, TypeId};
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};

use plan::{Origin, Plan};
use probe::Probe;

const PROBE_INTERVAL: Duration = Duration::from_secs(30);
/// The pause after a failure, and the shortest time between two repairs of somebody else's edits.
const RETRY: Duration = Duration::from_secs(2);
/// Watches that start together get their rules in one write.
const DEBOUNCE: Duration = Duration::from_millis(50);
/// The same once the webhook works. A write then drops no rule of a watch that has yet to start.
const NEW_WATCH_DEBOUNCE: Duration = Duration::from_millis(5);
/// How long a rule outlasts its watches, which may only be restarting.
const LINGER: Duration = Duration::from_secs(5);
/// How long after the start new watches wait despite failed probes, since the APIService may not be available yet.
const STARTUP: Duration = Duration::from_secs(15);
/// How long after the last successful probe commits and saves fall back to the committer.
const FALLBACK: Duration = Duration::from_secs(60);

/// Fills one `ValidatingWebhookConfiguration`. It never creates one, so nothing outlasts an uninstall.
pub struct WebhookKeeper {
    /// A client that writes only while this process leads.
    pub client: Client,
    /// The name of the configuration.
    pub name: String,
    /// The route of the extension API that receives reviews.
    pub path: String,
    pub source: AdmissionSource,
    /// Whether a target may deny the runs of appliers.
    pub needs_run_reviews: watch::Receiver<bool>,
    /// Returns a KubeProvider to probe with.
    pub provider: Box<dyn Fn() -> Option<KubeProviderKey> + Send + Sync>,
}

#[derive(Default)]
struct State {
    /// What gets a rule, and until when if its watches have ended.
    wanted: BTreeMap<Watched, Option<Instant>>,
    origins: BTreeMap<TypeId, Origin>,
    coverage: Coverage,
    /// When the last probe succeeded.
    probed_at: Option<Instant>,
}

#[derive(Debug, thiserror::Error)]
enum RegistrationError {
    #[error(
        "it does not exist; upgrade the Helm release with attribution.admission.enabled=true, or create it without webhooks"
    )]
    Missing,
    #[error("{}", describe(.0))]
    Api(#[from] kube::Error),
}

impl WebhookKeeper {
    /// Runs until it is dropped. The entries then stay, for the next leader.
    pub async fn run(self) -> Infallible {
        let own = Config::default().fields(&format!("metadata.name={}", self.name));
        let mut edits = changed_names::<ValidatingWebhookConfiguration>(&self.client, own);
        let mut definitions =
            changed_names::<CustomResourceDefinition>(&self.client, Config::default());
        let mut watched = self.source.watched();
        watched.mark_changed();
        let mut needs_run_reviews = self.needs_run_reviews.clone();
        let (mut state, started) = (State::default(), Instant::now());
        // The watches come first, so that a restart does not empty the configuration.
        let mut due = started + LINGER;
        loop {
            let within = tokio::select! {
                () = sleep_until(due) => {
                    let next = self.reconcile(&mut state, started.elapsed() < STARTUP).await;
                    due = state.wanted.values().flatten().copied().fold(Instant::now() + next, Instant::min);
                    continue;
                }
                Ok(()) = watched.changed() => state.follow(&watched.borrow_and_update()),
                Ok(()) = needs_run_reviews.changed() => if state.probed_at.is_some() { DEBOUNCE } else { LINGER },
                Some(_) = edits.next(), if state.coverage.status != WebhookStatus::Pending => RETRY,
                Some(name) = definitions.next() => {
                    let (resource, group) = name.split_once('.').unwrap_or_default();
                    state.origins.remove(&TypeId::new(group, resource)).map_or(PROBE_INTERVAL, |_| DEBOUNCE)
                }
            };
            due = due.min(Instant::now() + within);
        }
    }

    /// Registers, probes and publishes the result. Returns when to do so again.
    async fn reconcile(&self, state: &mut State, is_starting: bool) -> Duration {
        state
            .wanted
            .retain(|_, until| until.is_none_or(|until| until > Instant::now()));
        let wanted: BTreeSet<Watched> = state.wanted.keys().cloned().collect();
        let coverage = &mut state.coverage;
        let status = match (
            self.register(&wanted, &mut state.origins, &mut coverage.excluded)
                .await,
            (self.provider)(),
        ) {
            (Err(RegistrationError::Api(kube::Error::Api(error))), _) if error.code == 409 => {
                return DEBOUNCE;
            }
            (Err(error), _) => {
                coverage
                    .rules
                    .take_if(|_| matches!(error, RegistrationError::Missing));
                WebhookStatus::NotRegistered(format!(
                    "cannot fill ValidatingWebhookConfiguration {}: {error}",
                    self.name
                ))
            }
            (Ok(_), None) => WebhookStatus::Pending,
            (Ok((plan, is_written)), Some(provider)) => {
                let probe = Probe {
                    client: &self.client,
                    source: &self.source,
                    provider,
                    prefix: &plan.probe_prefix,
                };
                let result = probe
                    .run(is_written || coverage.status == WebhookStatus::Pending)
                    .await;
                result.map_or_else(WebhookStatus::ProbeFailed, |()| {
                    coverage.rules = Some(plan.rules);
                    coverage.reviews_runs = plan.reviews_runs;
                    state.probed_at = Some(Instant::now());
                    WebhookStatus::Received
                })
            }
        };
        coverage
            .rules
            .take_if(|_| state.probed_at.is_none_or(|at| at.elapsed() > FALLBACK));
        let is_early = is_starting
            && coverage.rules.is_none()
            && matches!(status, WebhookStatus::ProbeFailed(_));
        if !is_early {
            coverage.handled = wanted;
        }
        match &status {
            _ if status == coverage.status => {}
            WebhookStatus::Pending => {}
            WebhookStatus::Received => tracing::info!("admission reviews arrive"),
            WebhookStatus::NotRegistered(cause) | WebhookStatus::ProbeFailed(cause) => {
                tracing::warn!(cause, "admission reviews cannot name authors");
            }
        }
        coverage.status = status;
        self.source.publish(coverage);
        match coverage.status {
            WebhookStatus::Received => PROBE_INTERVAL,
            WebhookStatus::Pending => LINGER,
            _ if is_early => RETRY / 4,
            _ => RETRY,
        }
    }

    /// Returns the plan, and whether it had to be written.
    async fn register(
        &self,
        wanted: &BTreeSet<Watched>,
        origins: &mut BTreeMap<TypeId, Origin>,
        excluded: &mut BTreeSet<String>,
    ) -> Result<(Plan, bool), RegistrationError> {
        origins::refresh(&self.client, wanted, origins).await?;
        let plan = plan::plan(
            &self.path,
            wanted,
            origins,
            *self.needs_run_reviews.borrow(),
        );
        let api = Api::<ValidatingWebhookConfiguration>::all(self.client.clone());
        let mut stored = api
            .get_opt(&self.name)
            .await?
            .ok_or(RegistrationError::Missing)?;
        *excluded = exclusions::take(stored.webhooks.get_or_insert_default());
        let differs = stored.webhooks.as_ref() != Some(&plan.webhooks);
        if differs {
            stored.webhooks = Some(plan.webhooks.clone());
            let parameters = PostParams {
                field_manager: Some("gitops-reverser".to_owned()),
                ..PostParams::default()
            };
            api.replace(&self.name, &parameters, &stored).await?;
        }
        Ok((plan, differs))
    }
}

impl State {
    /// Takes over what is watched now, and returns how soon that needs a write.
    fn follow(&mut self, watched: &BTreeMap<Watched, usize>) -> Duration {
        let before = self.wanted.len();
        for until in self.wanted.values_mut() {
            until.get_or_insert(Instant::now() + LINGER);
        }
        self.wanted
            .extend(watched.keys().map(|one| (one.clone(), None)));
        if self.wanted.len() == before {
            LINGER
        } else if self.probed_at.is_some() {
            NEW_WATCH_DEBOUNCE
        } else {
            DEBOUNCE
        }
    }
}

/// Yields the name of each object that may have changed. Errors are left to the periodic reconcile to report.
fn changed_names<K>(client: &Client, config: Config) -> BoxStream<'static, String>
where
    K: Resource<DynamicType = ()> + Clone + Debug + Send + 'static,
{
    let objects = watcher(Api::<PartialObjectMeta<K>>::all(client.clone()), config)
        .default_backoff()
        .touched_objects();
    objects
        .filter_map(|object| future::ready(object.ok().and_then(|it| it.metadata.name)))
        .boxed()
}

fn describe(error: &kube::Error) -> String {
    match error {
        kube::Error::Api(status) => status.message.clone(),
        other => other.to_string(),
    }
}
