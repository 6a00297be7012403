//! The `AuditFactsReceived` condition. It is never part of `Ready`, and stays `True` while the route is the same.

use attribution::RouteStatus;
use crds::conditions::{ConditionType, Reason};
use policy::{ConditionSet, ConditionStatus};

use super::observe::Observed;
use crate::convert::times;

/// How many unread routes a message names.
const MAX_NAMED_ROUTES: usize = 3;

/// Adds the condition, and returns whether the route has ever delivered a fact.
pub(super) fn note(
    observed: &Observed,
    route: &str,
    seen: RouteStatus,
    set: &mut ConditionSet,
) -> bool {
    let type_ = ConditionType::AuditFactsReceived.as_str();
    let status = observed.object.status.iter();
    let latched = status
        .filter(|status| status.audit_route.as_deref() == Some(route))
        .flat_map(|status| &status.conditions)
        .find(|condition| condition.type_ == type_ && condition.status == "True");
    let (reason, message) = match (latched, seen) {
        (Some(condition), _) => (Reason::Received, condition.message.clone()),
        (None, RouteStatus::Received { first_at }) => (
            Reason::Received,
            format!(
                "the first audit fact on route {route} is from {}",
                times::text(first_at)
            ),
        ),
        (None, RouteStatus::TransportUnavailable { error }) => (
            Reason::TransportUnavailable,
            format!("the fact transport is failing, so no route can be checked: {error}"),
        ),
        (None, RouteStatus::NoAuditDelivery) => (
            Reason::NoAuditDelivery,
            format!(
                "no audit request has reached the operator, so commit authors are unresolved; point the API \
                 server's audit webhook at /audit-webhook/{route}, or set --author-attribution=false to commit \
                 as the configured committer"
            ),
        ),
        (None, RouteStatus::RouteUnused { active_routes }) => (
            Reason::RouteUnused,
            format!(
                "audit events arrive, but none has produced a fact on route {route}; compare it with the end of \
                 the audit webhook's URL, then check the audit policy{}",
                unread(observed, active_routes)
            ),
        ),
    };
    let received = reason == Reason::Received;
    let status = if received {
        ConditionStatus::True
    } else {
        ConditionStatus::Unknown
    };
    set.note(type_, status, reason.as_str(), message);
    received
}

/// Names the routes that receive facts and that no KubeProvider reads: the likely typos.
fn unread(observed: &Observed, mut routes: Vec<String>) -> String {
    let statuses = observed.providers.iter().flat_map(|one| &one.status);
    let read: Vec<&String> = statuses.flat_map(|status| &status.audit_route).collect();
    routes.retain(|route| !read.contains(&route));
    let count = routes.len();
    routes.truncate(MAX_NAMED_ROUTES);
    match count {
        0 => String::new(),
        _ => format!(
            "; routes with facts that no KubeProvider reads ({count}): {}",
            routes.join(", ")
        ),
    }
}
