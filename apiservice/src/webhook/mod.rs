//! Keeps the admission webhooks in line with what is watched, and checks that their reviews arrive.
//!
//! [`plan`] and [`unwatched`] decide the validating entries, and [`mutating`] the one for `spec.keepLive`. [`origins`] reads
//! what they need to know about types, and [`probe`] is the check.

mod exclusions;
mod mutating;
mod origins;
mod plan;
mod probe;
mod unwatched;

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::fmt::Debug;
use std::time::Duration;

use attribution::AdmissionSource;
use attribution::admission::{Coverage, Watched, WebhookStatus};
use futures::stream::BoxStream;
use futures::{StreamExt, future};
use k8s_openapi::api::admissionregistration::v1::{
    MutatingWebhookConfiguration, ValidatingWebhookConfiguration,
};
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::api::PostParams;
use kube::core::PartialObjectMeta;
use kube::runtime::WatchStreamExt;
use kube::runtime::watcher::{Config, watcher};
use kube::{Api, Client, Resource};
use model::{KubeProviderKey, Namespace, ResourceId, Scope, TypeId};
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

/// Fills the validating and the mutating configuration of one name. It never creates one, so nothing outlasts an uninstall.
pub struct WebhookKeeper {
    /// A client that writes only while this process leads.
    pub client: Client,
    /// The name of the configuration.
    pub name: String,
    /// The route of the extension API that receives reviews.
    pub path: String,
    pub source: AdmissionSource,
    pub protection: Protection,
    /// The route that receives the writes of deployed objects which nobody watches.
    pub unwatched_path: String,
    /// The namespaces whose editors are warned of such writes.
    pub edit_scopes: watch::Receiver<BTreeSet<Scope>>,
    /// Returns a KubeProvider to probe with.
    pub provider: Box<dyn Fn() -> Option<KubeProviderKey> + Send + Sync>,
}

/// What `spec.keepLive` needs of the webhooks.
pub struct Protection {
    /// The route that receives the updates of appliers.
    pub path: String,
    /// The operator's own, which is never protected.
    pub namespace: Namespace,
    /// Whether any target protects its edits.
    pub is_needed: watch::Receiver<bool>,
    /// Returns the objects that are protected now, whether or not their watches have started.
    pub objects: Box<dyn Fn() -> BTreeSet<ResourceId> + Send + Sync>,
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
    #[error(
        "it does not exist, or the operator may not update it; upgrade the Helm release with attribution.admission.keepLive=true, \
         or create it without webhooks"
    )]
    MutatingMissing,
    #[error("{}", describe(.0))]
    Api(#[from] kube::Error),
}

impl WebhookKeeper {
    /// Runs until it is dropped. The entries then stay, for the next leader.
    pub async fn run(self) -> Infallible {
        let own = Config::default().fields(&format!("metadata.name={}", self.name));
        // The mutating one is left to the periodic reconcile, because the operator may have no right to watch it.
        let mut edits = changed_names::<ValidatingWebhookConfiguration>(&self.client, own);
        let mut definitions =
            changed_names::<CustomResourceDefinition>(&self.client, Config::default());
        let mut watched = self.source.watched();
        watched.mark_changed();
        let mut needs_protection = self.protection.is_needed.clone();
        let mut edit_scopes = self.edit_scopes.clone();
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
                Ok(()) = needs_protection.changed() => if state.probed_at.is_some() { DEBOUNCE } else { LINGER },
                Ok(()) = edit_scopes.changed() => state.delay_for(&edit_scopes.borrow_and_update()),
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
        let protects = *self.protection.is_needed.borrow();
        // First, so that the API server has loaded it by the time that the probe arrives.
        coverage.protection_error = match self.register_mutating(&wanted, protects).await {
            Err(RegistrationError::Api(kube::Error::Api(error))) if error.code == 409 => {
                return DEBOUNCE;
            }
            result => result.err().map(|error| {
                format!(
                    "cannot fill MutatingWebhookConfiguration {}: {error}",
                    self.name
                )
            }),
        };
        let status = match (
            self.register(
                &wanted,
                protects,
                &mut state.origins,
                &mut coverage.excluded,
            )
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
                    coverage.protects = protects;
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
        protects: bool,
        origins: &mut BTreeMap<TypeId, Origin>,
        excluded: &mut BTreeSet<String>,
    ) -> Result<(Plan, bool), RegistrationError> {
        origins::refresh(&self.client, wanted, origins).await?;
        let unwatched = unwatched::entries(
            &self.unwatched_path,
            &self.edit_scopes.borrow(),
            wanted,
            self.source.named_appliers(),
        );
        let plan = plan::plan(&self.path, wanted, origins, protects, unwatched);
        let api = Api::<ValidatingWebhookConfiguration>::all(self.client.clone());
        let mut stored = api
            .get_opt(&self.name)
            .await?
            .ok_or(RegistrationError::Missing)?;
        let entries = stored.webhooks.get_or_insert_default().iter_mut();
        *excluded = exclusions::take(entries.map(|it| &mut it.namespace_selector));
        let differs = stored.webhooks.as_ref() != Some(&plan.webhooks);
        if differs {
            stored.webhooks = Some(plan.webhooks.clone());
            api.replace(&self.name, &parameters(), &stored).await?;
        }
        Ok((plan, differs))
    }

    async fn register_mutating(
        &self,
        wanted: &BTreeSet<Watched>,
        protects: bool,
    ) -> Result<(), RegistrationError> {
        let Protection {
            path,
            namespace,
            objects,
            ..
        } = &self.protection;
        let watched = wanted
            .iter()
            .map(|it| (it.type_id.clone(), it.scope.clone()));
        let protected = objects().into_iter();
        let protected =
            protected.filter_map(|id| Some((id.type_id, Scope::Namespace(id.namespace?))));
        let covered = BTreeSet::from_iter(watched.chain(protected).filter(|_| protects));
        let planned = Vec::from_iter(mutating::entry(
            path,
            (namespace, self.source.named_appliers()),
            &covered,
        ));

        let api = Api::<MutatingWebhookConfiguration>::all(self.client.clone());
        let mut stored = match api.get(&self.name).await {
            Err(kube::Error::Api(status)) if [403, 404].contains(&status.code) => {
                return Err(RegistrationError::MutatingMissing);
            }
            read => read?,
        };
        let entries = stored.webhooks.get_or_insert_default();
        exclusions::take(entries.iter_mut().map(|it| &mut it.namespace_selector));
        if *entries != planned {
            *entries = planned;
            api.replace(&self.name, &parameters(), &stored).await?;
        }
        Ok(())
    }
}

fn parameters() -> PostParams {
    PostParams {
        field_manager: Some("gitops-reverser".to_owned()),
        ..PostParams::default()
    }
}

impl State {
    /// Returns how soon other scopes need a write. A process that starts or stops must not empty the configuration.
    fn delay_for(&self, scopes: &BTreeSet<Scope>) -> Duration {
        match self.probed_at.is_some() && !scopes.is_empty() {
            true => DEBOUNCE,
            false => LINGER,
        }
    }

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
