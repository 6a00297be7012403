//! Asks the sources of authors about a change, and combines their answers.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use model::{Author, Collection, ServedType, TypeId, Uid};
use serde_json::{Map, Value};
use tokio::sync::watch;
use tokio::time::Instant;

use crate::admission::{AdmissionSource, AdmissionWatch, EventType, Versions};
use crate::audit::{AuditSource, AuditWatch};
use crate::{Metrics, Micros, Query, Unresolved};

/// How much longer than the grace period a lookup may take.
const DRAIN_MARGIN: Duration = Duration::from_millis(300);

/// The sources of authors of the process. Cheap to clone.
#[derive(Clone)]
pub struct Resolver {
    audit: Option<AuditSource>,
    admission: Option<AdmissionSource>,
    metrics: Metrics,
    /// Has one receiver for each change that waits for its author.
    waiting: watch::Sender<()>,
    unresolved: Unresolved,
}

/// The answer of a source.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Resolution {
    pub(crate) author: Author,
    /// The kind of evidence, as a metric label.
    pub(crate) tier: &'static str,
}

impl Resolver {
    /// Returns `None` without any source.
    pub fn new(
        audit: Option<AuditSource>,
        admission: Option<AdmissionSource>,
        metrics: Metrics,
    ) -> Option<Self> {
        let waiting = watch::Sender::new(());
        (audit.is_some() || admission.is_some()).then_some(Self {
            audit,
            admission,
            metrics,
            waiting,
            unresolved: Unresolved::default(),
        })
    }

    pub fn audit(&self) -> Option<&AuditSource> {
        self.audit.as_ref()
    }

    pub fn admission(&self) -> Option<&AdmissionSource> {
        self.admission.as_ref()
    }

    pub fn unresolved(&self) -> &Unresolved {
        &self.unresolved
    }

    /// Returns the sources that know about a cluster, if any. Only the operator's own sends admission reviews.
    pub fn for_cluster(&self, is_own_cluster: bool) -> Option<Self> {
        let admission = self.admission.clone().filter(|_| is_own_cluster);
        (self.audit.is_some() || admission.is_some()).then(|| Self {
            admission,
            ..self.clone()
        })
    }

    /// Returns the resolver for one watch. `route` is the audit route of its KubeProvider.
    pub fn for_watch(
        &self,
        route: &str,
        served: &ServedType,
        collection: &Collection,
    ) -> WatchResolver {
        WatchResolver(Arc::new(Watch {
            audit: self
                .audit()
                .map(|audit| audit.for_watch(route, &served.type_id)),
            admission: self
                .admission()
                .map(|source| AdmissionWatch::new(source, route, served, collection)),
            served: served.clone(),
            has_selector: !collection.selector.selects_all(),
            resolver: self.clone(),
            route: route.to_owned(),
        }))
    }

    /// Waits for the creator of a CommitRequest. Returns the operator if no source was expected to know, and an
    /// unresolved author if admission was, or if the sources disagree.
    pub async fn creator(
        &self,
        route: &str,
        type_id: &TypeId,
        namespace: &str,
        uid: &Uid,
    ) -> Author {
        let audited = async {
            self.audit()?
                .creator(route, type_id, uid)
                .await
                .map(Author::Actor)
        };
        let reviewed = async { Some(self.admission()?.creator(namespace, uid).await) };
        let (audited, reviewed) = tokio::join!(audited, reviewed);
        let [audited, reviewed] =
            [audited, reviewed].map(|it| it.map(|author| Resolution { author, tier: "" }));
        combine(audited, reviewed).map_or(Author::Operator, |it| it.author)
    }

    /// Waits until no change waits for its author, at most as long as one that was just seen would.
    pub async fn drain(&self) {
        let grace = self.audit().map_or(Duration::ZERO, AuditSource::grace);
        let _expired = tokio::time::timeout(grace + DRAIN_MARGIN, self.waiting.closed()).await;
    }
}

impl From<AuditSource> for Resolver {
    fn from(audit: AuditSource) -> Self {
        Self {
            metrics: audit.metrics().clone(),
            audit: Some(audit),
            admission: None,
            waiting: watch::Sender::new(()),
            unresolved: Unresolved::default(),
        }
    }
}

/// Resolves the authors of the changes that one watch sees. Cheap to clone.
#[derive(Clone)]
pub struct WatchResolver(Arc<Watch>);

struct Watch {
    resolver: Resolver,
    route: String,
    served: ServedType,
    has_selector: bool,
    audit: Option<AuditWatch>,
    admission: Option<AdmissionWatch>,
}

impl WatchResolver {
    /// Waits, for a few seconds at most, until the writes of the collection are reviewed.
    pub async fn registered(&self) {
        if let Some(admission) = &self.0.admission {
            admission.registered().await;
        }
    }

    /// Records an initial event.
    pub fn list(&self, versions: &mut Versions, event: EventType, object: &Map<String, Value>) {
        if let Some(admission) = &self.0.admission {
            admission.list(versions, event, object);
        }
    }

    /// Records a live event and returns its query.
    pub fn observe(
        &self,
        versions: &mut Versions,
        event: EventType,
        object: &Map<String, Value>,
        seen_at: Micros,
    ) -> Query {
        let admission = self.0.admission.as_ref();
        Query {
            change: admission.and_then(|it| it.observe(versions, event, object)),
            ..Query::new(
                object,
                event == EventType::Deleted,
                self.0.has_selector,
                seen_at,
            )
        }
    }

    /// Returns the author of a change that has no query.
    pub fn default_author(&self) -> Author {
        match self.0.audit {
            Some(_) => Author::Unresolved,
            None => Author::Operator,
        }
    }

    /// Returns who sent a change, if an admission review shows that already. It neither waits nor counts as a lookup,
    /// because an audit policy may leave the writes of appliers out.
    pub fn sender(&self, query: &Query) -> Option<model::capture::Sender> {
        let admission = self.0.admission.as_ref()?;
        admission.sender(&self.0.served, query.change.as_ref()?)
    }

    /// Waits for the author of a change. The wait starts with this call, not with the first poll.
    pub fn resolve(&self, query: Query) -> impl Future<Output = Author> + Send + use<> {
        let watch = Arc::clone(&self.0);
        let asked_at = Instant::now();
        if let Some(audit) = &watch.audit {
            audit.announce(&query, asked_at);
        }
        let waiting = watch.resolver.waiting.subscribe();
        async move {
            let _waiting = waiting;
            let audited = async { Some(watch.audit.as_ref()?.resolve(&query, asked_at).await) };
            let reviewed = async {
                let (admission, change) = watch.admission.as_ref().zip(query.change.as_ref())?;
                let resolution = admission.resolve(&watch.served, change, asked_at).await;
                // No review is expected of an update in a gap.
                let is_expected = !change.is_recovered || change.is_creation();
                (is_expected || resolution.author != Author::Unresolved).then_some(resolution)
            };
            let (audited, reviewed) = tokio::join!(audited, reviewed);
            let Some(Resolution { author, tier }) = combine(audited, reviewed) else {
                return Author::Operator;
            };
            if author == Author::Unresolved {
                watch.resolver.unresolved.record(&watch.route, tier);
            }
            let served = (&watch.served.type_id, watch.served.version.as_str());
            watch.resolver.metrics.resolved(
                served,
                tier,
                query.is_removal(),
                &author,
                asked_at.elapsed(),
            );
            author
        }
    }
}

/// A user that only one source names counts. Where both agree, audit is preferred, because it knows about impersonation.
fn combine(audited: Option<Resolution>, reviewed: Option<Resolution>) -> Option<Resolution> {
    let (Some(first), Some(second)) = (&audited, &reviewed) else {
        return audited.or(reviewed);
    };
    match (&first.author, &second.author) {
        (Author::Actor(one), Author::Actor(other)) if !one.is_same_user(other) => {
            Some(Resolution {
                author: Author::Unresolved,
                tier: "ambiguous",
            })
        }
        (Author::Actor(_), _) => audited,
        _ => reviewed,
    }
}

impl fmt::Debug for Resolver {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Resolver")
    }
}

impl fmt::Debug for WatchResolver {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("WatchResolver")
            .field(&self.0.served.type_id)
            .finish()
    }
}
