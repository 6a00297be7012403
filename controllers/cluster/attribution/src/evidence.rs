//! Decides which fact explains a change. Pure.
//!
//! A matching uid and resourceVersion is not proof: a patch that changes nothing, and a second delete of a
//! terminating object, return the version that somebody else produced. So each match has a [`Strength`], which says
//! how long to wait for a competing fact, and competing facts of different users name nobody.

use crate::fact::{Action, Fact, Micros, SECOND, whole_second};
use crate::query::{Manager, Observed, Query};

/// Allowance for clock skew and watch latency where the API server's clock is compared with ours.
const TOLERANCE: Micros = SECOND;

/// The key by which a fact matched.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Tier {
    Exact,
    ResourceVersion,
    Delete,
    CollectionUid,
    CollectionScope,
    Name,
}

impl Tier {
    pub(crate) fn label(self) -> &'static str {
        match self {
            Self::Exact => "exact",
            Self::ResourceVersion => "resource_version",
            Self::Delete => "delete_sticky",
            Self::CollectionUid => "deletecollection_body_uid",
            Self::CollectionScope => "deletecollection_scope",
            Self::Name => "name",
        }
    }
}

/// How likely a later fact is to overturn a match.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Strength {
    /// No other request can have made the change.
    Certain,
    /// Only a concurrent request can have made it instead.
    Likely,
    /// It counts only if nothing contradicts it within the grace.
    Weak,
}

/// The result of matching facts against a change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Evidence<'a> {
    Found(&'a Fact, Tier, Strength),
    /// Requests of several users can have made the change.
    Ambiguous,
    Absent,
}

/// Weighs the facts about the object's name and about collection deletes that cover its namespace. `window` is how
/// far back a fact without uid and resourceVersion competes.
pub(crate) fn weigh<'a>(query: &Query, facts: &[&'a Fact], window: Micros) -> Evidence<'a> {
    let matching = |wanted: &dyn Fn(&Fact) -> bool| -> Vec<&'a Fact> {
        facts.iter().copied().filter(|fact| wanted(fact)).collect()
    };
    let mut identified = matching(&|fact| wrote_version(query, fact));
    if identified.is_empty() {
        identified = matching(&|fact| deleted_uid(query, fact));
    }
    if let Some(fact) = identified.iter().find(|fact| is_certain(query, fact)) {
        return Evidence::Found(fact, tier(fact), Strength::Certain);
    }
    if query.is_recovered {
        return Evidence::Absent;
    }
    let is_near = |fact: &Fact| {
        not_later(query, fact) && query.seen_at.saturating_sub(TOLERANCE) <= fact.finished_at
    };
    let unidentified = matching(&|fact| {
        may_concern(query, fact)
            && not_later(query, fact)
            && query.seen_at.saturating_sub(window) <= fact.finished_at
    });

    // The request that finished first had the change behind it, so none that started later made it.
    if let Some(first) = identified.iter().min_by_key(|fact| fact.finished_at) {
        let concurrent = |fact: &&&Fact| fact.started_at <= first.finished_at;
        let rivals = unidentified.iter().filter(|fact| is_near(fact));
        if (identified.iter().chain(rivals).filter(concurrent))
            .any(|fact| fact.author != first.author)
        {
            return Evidence::Ambiguous;
        }
        return if is_likely(query, first) {
            Evidence::Found(first, tier(first), Strength::Likely)
        } else if not_later(query, first) && !has_unaudited_write(query, facts) {
            Evidence::Found(first, tier(first), Strength::Weak)
        } else {
            Evidence::Absent
        };
    }

    // Without a response body only the name and the time are left. A write never explains a removal this way.
    let explains = |fact: &&&Fact| match fact.action {
        Action::DeleteCollection { .. } => true,
        _ => is_near(fact) && fact.is_write() != query.is_removal(),
    };
    let Some(found) = unidentified.iter().find(explains) else {
        return Evidence::Absent;
    };
    if unidentified.iter().any(|fact| fact.author != found.author) {
        return Evidence::Ambiguous;
    }
    Evidence::Found(found, tier(found), Strength::Weak)
}

/// Checks that the request did not start after the change was seen.
fn not_later(query: &Query, fact: &Fact) -> bool {
    fact.started_at <= query.seen_at.saturating_add(TOLERANCE)
}

/// Checks whether a field manager was just stamped by a request that no fact records. The API server drops the event of
/// an apply with a YAML body or of a very long URL, so nothing would contradict a request that changed nothing.
fn has_unaudited_write(query: &Query, facts: &[&Fact]) -> bool {
    let Observed::Write { managers } = &query.observed else {
        return false;
    };
    let since = whole_second(query.seen_at.saturating_sub(TOLERANCE));
    let is_recorded = |entry: &Manager, time: Micros| {
        facts.iter().any(|fact| {
            fact.is_write()
                && (whole_second(fact.started_at)..=fact.finished_at).contains(&time)
                && !matches!(&fact.action, Action::Patch { manager, .. } if !is_named(entry, manager))
        })
    };
    managers
        .iter()
        .filter(|entry| !entry.is_subresource)
        .any(|entry| {
            let recent = entry.time.filter(|time| *time >= since);
            recent.is_some_and(|time| entry.applies || !is_recorded(entry, time))
        })
}

/// The API server calls the manager of a request without a user agent `unknown`.
fn is_named(entry: &Manager, manager: &str) -> bool {
    entry.name == manager || (manager.is_empty() && entry.name == "unknown")
}

fn wrote_version(query: &Query, fact: &Fact) -> bool {
    fact.is_write()
        && query.may_be_write()
        && !fact.resource_version.is_empty()
        && fact.resource_version == query.resource_version
        && (fact.uid.is_empty() || fact.uid == query.uid)
}

fn deleted_uid(query: &Query, fact: &Fact) -> bool {
    let Observed::Removal { terminating, .. } = query.observed else {
        return false;
    };
    let same_object = !fact.uid.is_empty() && fact.uid == query.uid;
    match &fact.action {
        Action::Delete => same_object && !terminating,
        Action::StartDeletion => same_object && terminating,
        Action::DeleteCollection {
            uids: Some(uids), ..
        } => uids.contains(&query.uid),
        _ => false,
    }
}

/// Checks whether a fact that identifies no object version can be about this change.
fn may_concern(query: &Query, fact: &Fact) -> bool {
    match (&fact.action, &query.observed) {
        _ if fact.is_write() => query.may_be_write() && fact.resource_version.is_empty(),
        (Action::Delete, Observed::Removal { .. }) => fact.uid.is_empty(),
        (
            Action::DeleteCollection {
                uids: None,
                label_selector: Some(selector),
            },
            Observed::Removal {
                labels, created_at, ..
            },
        ) => {
            model::selector::LabelSelector::parse(selector).is_ok_and(|it| it.matches(labels))
                && created_at.is_none_or(|at| at <= fact.started_at)
        }
        _ => false,
    }
}

fn is_certain(query: &Query, fact: &Fact) -> bool {
    match fact.action {
        Action::Create | Action::Update => true,
        // Under a selector, somebody else may have relabelled the object just before.
        Action::Delete => !query.may_be_write(),
        _ => false,
    }
}

fn is_likely(query: &Query, fact: &Fact) -> bool {
    match (&fact.action, &query.observed) {
        // The API server stamps a field manager only when its request changes something, and never for `scale`.
        (Action::Patch { manager, scale }, Observed::Write { managers }) => {
            let during = whole_second(fact.started_at)..=fact.finished_at;
            managers.iter().any(|entry| {
                entry.name == *manager
                    && entry.scale == *scale
                    && entry.time.map_or(*scale && not_later(query, fact), |time| {
                        during.contains(&time)
                    })
            })
        }
        (Action::StartDeletion | Action::DeleteCollection { .. }, _) => !query.may_be_write(),
        _ => false,
    }
}

fn tier(fact: &Fact) -> Tier {
    match &fact.action {
        Action::DeleteCollection { uids: Some(_), .. } => Tier::CollectionUid,
        Action::DeleteCollection { uids: None, .. } => Tier::CollectionScope,
        Action::Delete | Action::StartDeletion if fact.uid.is_empty() => Tier::Name,
        Action::Delete | Action::StartDeletion => Tier::Delete,
        _ if fact.resource_version.is_empty() => Tier::Name,
        _ if fact.uid.is_empty() => Tier::ResourceVersion,
        _ => Tier::Exact,
    }
}
