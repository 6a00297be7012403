//! `spec.keepLive`: the settings of a target's protections, `status.holds` and the condition `KeepLiveReady`.

use std::collections::BTreeSet;
use std::sync::Arc;

use applier::keep_live::{Refusal, Report, Settings};
use attribution::admission::WebhookStatus;
use crds::conditions::{ConditionType, Reason};
use crds::git_target::Hold;
use model::{ApplierOwner, Namespace};
use policy::{ConditionSet, ConditionStatus, NamespaceUnion};

use super::{applications, gates, observe};
use crate::context::Context;
use crate::convert::times;
use crate::object_key::NamespacedName;

/// How many holds the status lists.
const MAX_LISTED: usize = 20;
const RIGHTS_REMEDY: &str = "set the chart's value rbac.keepLive=true";

/// What decides whether the edits of a target can be protected.
#[derive(Debug, Clone)]
pub(super) struct Observed {
    pub(super) report: Report,
    pub(super) has_timeout: bool,
    pub(super) is_local: bool,
    /// Whether the appliers run in a management cluster.
    pub(super) has_hub: bool,
    /// The watched types whose writes no webhook gets.
    pub(super) unreviewed_types: Vec<String>,
    /// The KubeProvider of the appliers' cluster, and the namespaces that it grants.
    pub(super) provider: NamespacedName,
    pub(super) namespaces: NamespaceUnion,
    /// The state of both webhooks, which is `Pending` until they protect edits. `None` if they are turned off.
    pub(super) webhook: Option<WebhookStatus>,
}

/// Gives the protections the target's settings, or ends them.
pub(super) fn configure(context: &Context, observed: &observe::Observed) -> Option<Observed> {
    let configured = try_configure(context, observed);
    if configured.is_none() {
        context.keep_live.remove(&observed.key);
    }
    configured
}

fn try_configure(context: &Context, observed: &observe::Observed) -> Option<Observed> {
    let target = &observed.subject;
    let timeout = target.object.spec.keep_live.as_ref()?.timeout_millis();
    let (lookup, (repository, _)) = (observed.lookup.clone()?, observed.remote_branch.clone()?);
    let source = target.provider.as_ref()?;
    let (key, provider) = match applications::hub_of(&target.object) {
        Some(hub) => (hub, target.hub.as_ref()?),
        None => (target.provider_key.clone()?, source),
    };
    let is_local = source.spec.secret_ref.is_none();
    let namespaces = target_config::grants::granted_appliers(provider, &target.consumer);

    let is_granted = |name: &str| Namespace::new(name).is_ok_and(|name| namespaces.allows(&name));
    let appliers = observed.findings.appliers.iter();
    let ungranted = appliers.filter(|(_, found)| {
        found
            .applier
            .as_ref()
            .is_some_and(|it| !is_granted(&it.namespace))
    });

    let appliers = target.object.spec.appliers.as_ref();
    let settings = Settings {
        ungranted: ungranted.map(|(owner, _)| owner.clone()).collect(),
        timeout,
        is_local,
        has_pull_requests: target.branch.as_ref()?.spec.pull_request.is_some(),
        takes_all_routes: appliers
            .is_some_and(|it| it.routes == Some(crds::git_target::Routes::All)),
        namespaces: namespaces.clone(),
        repository,
        cluster: provider.spec.secret_ref.as_ref().map(|_| (&key).into()),
        client: context.kube_clients.get(&key),
        role: Arc::new(move |applier| lookup.0.known_role(applier)),
    };
    let admission = context
        .settings
        .attribution
        .as_ref()
        .and_then(|it| it.admission());
    let webhook = admission.map(|source| source.coverage().borrow().protection_status());
    let streams = gates::current_streams(observed).into_iter();
    let types = BTreeSet::from_iter(
        streams
            .flat_map(|it| it.served.keys())
            .map(|it| &it.type_id),
    );
    let is_unreviewed = |it: &&model::TypeId| {
        admission.is_some_and(|source| source.coverage().borrow().lacks_type(it))
    };

    Some(Observed {
        has_hub: provider.spec.secret_ref.is_some(),
        unreviewed_types: types
            .into_iter()
            .filter(is_unreviewed)
            .map(ToString::to_string)
            .collect(),
        report: context.keep_live.configure(&observed.key, settings),
        has_timeout: timeout > 0,
        is_local,
        provider: key,
        namespaces,
        webhook,
    })
}

/// Returns `status.holds`.
pub(super) fn status(observed: &observe::Observed) -> Vec<Hold> {
    let holds = observed.keep_live.iter().flat_map(|it| &it.report.holds);
    let entry = |hold: &applier::keep_live::Hold| Hold {
        applier: name_of(observed, &hold.applier),
        object: hold.object.to_string(),
        deadline: hold.deadline.map(times::time),
        expired: hold.is_expired.then_some(true),
    };
    holds.take(MAX_LISTED).map(entry).collect()
}

/// The mark of an Application may lack its namespace.
fn name_of(observed: &observe::Observed, owner: &ApplierOwner) -> String {
    let found = observed
        .findings
        .appliers
        .get(owner)
        .and_then(|found| found.applier.as_ref());
    found.map_or_else(|| owner.to_string(), ToString::to_string)
}

/// Adds the condition. Edits are committed whatever it says, so it is no part of `Ready`.
pub(super) fn note(observed: &observe::Observed, set: &mut ConditionSet) {
    let Some(keep_live) = &observed.keep_live else {
        return;
    };
    let problems = [
        missing_grant(observed, keep_live),
        missing_right(observed, keep_live),
        missing_reviews(keep_live),
        unknown_applier(keep_live),
        problem_of_hub(observed, keep_live),
        missing_coverage(observed),
        missing_store(keep_live),
        missing_protections(keep_live),
    ];
    let (reasons, causes): (Vec<_>, Vec<_>) = problems.into_iter().flatten().unzip();
    let protects = keep_live.has_timeout && keep_live.is_local;
    let is_checking =
        (keep_live.is_local && !keep_live.has_hub && keep_live.report.rights.is_none())
            || (protects && keep_live.webhook == Some(WebhookStatus::Pending));

    let (status, reason, message) = match reasons.first() {
        Some(reason) => (
            ConditionStatus::False,
            *reason,
            format!(
                "edits can be reverted before they are deployed from Git: {}",
                causes.join(". Also, ")
            ),
        ),
        None if is_checking => (
            ConditionStatus::Unknown,
            Reason::Checking,
            "the operator's rights and its webhook have not been checked yet".to_owned(),
        ),
        None if lacks_coverage(observed) => (
            ConditionStatus::Unknown,
            Reason::Checking,
            "no edit is protected until the appliers have been listed".to_owned(),
        ),
        None if protects => (ConditionStatus::True, Reason::Succeeded, promise(keep_live)),
        None => (
            ConditionStatus::True,
            Reason::Succeeded,
            "appliers are asked to fetch the commit of an edit, and may revert it until then"
                .to_owned(),
        ),
    };
    set.note(
        ConditionType::KeepLiveReady.as_str(),
        status,
        reason.as_str(),
        message,
    );
}

/// Says what is kept live, if nothing is wrong.
fn promise(keep_live: &Observed) -> String {
    let mut message = match keep_live.has_hub {
        true => "an edit is kept live until its Application has the commit, which is refreshed if the operator may patch it",
        false => "an edit is kept live until its applier has the commit, which it is asked to fetch",
    }
    .to_owned();

    if !keep_live.unreviewed_types.is_empty() {
        message += &format!(
            "; that is not so for {}, whose writes no webhook gets",
            keep_live.unreviewed_types.join(", ")
        );
    }
    message
}

fn unknown_applier(keep_live: &Observed) -> Option<(Reason, String)> {
    let user = keep_live.report.unknown_applier.as_ref()?;
    let message = format!(
        "{user:?} has reverted one with the field manager of an applier, and is not known as one; if it is Flux or Argo CD, add it to the chart's value attribution.appliers"
    );
    Some((Reason::UnknownApplier, message))
}

fn problem_of_hub(observed: &observe::Observed, keep_live: &Observed) -> Option<(Reason, String)> {
    if !(keep_live.has_hub && keep_live.is_local && keep_live.has_timeout) {
        return None;
    }

    let findings = &observed.findings;
    let mut appliers = findings.appliers.keys();
    if appliers.any(|it| matches!(it, ApplierOwner::Flux { .. })) {
        let message = "they are not kept live against Flux in a management cluster; set spec.keepLive.timeout to 0s to accept that";
        return Some((Reason::RemoteCluster, message.to_owned()));
    }

    let failure = findings
        .failure
        .as_ref()
        .filter(|_| missing_coverage(observed).is_none())?;
    let message = format!(
        "while the management cluster cannot be read, no refresh is requested, and only the timeout ends a protection: {failure}"
    );
    Some((Reason::ApplierReadFailed, message))
}

fn missing_grant(observed: &observe::Observed, keep_live: &Observed) -> Option<(Reason, String)> {
    let found = observed
        .findings
        .appliers
        .values()
        .flat_map(|found| &found.applier);
    let refused = keep_live
        .report
        .refusals
        .iter()
        .filter_map(|(_, refusal)| match refusal {
            Refusal::NotGranted(namespace) => Some(namespace),
            Refusal::Forbidden(_) => None,
        });
    let is_missing = |name: &&String| {
        Namespace::new(name.as_str()).is_ok_and(|name| !keep_live.namespaces.allows(&name))
    };
    let namespace = found
        .map(|applier| &applier.namespace)
        .chain(refused)
        .find(is_missing)?;

    let message = format!(
        "KubeProvider {} does not grant namespace {} the appliers in {namespace}; add that to its spec.allowedApplierClaims",
        keep_live.provider, observed.key.namespace
    );
    Some((Reason::ApplierNamespaceNotAllowed, message))
}

fn missing_right(observed: &observe::Observed, keep_live: &Observed) -> Option<(Reason, String)> {
    let rights = keep_live
        .report
        .rights
        .as_ref()
        .filter(|_| keep_live.is_local && !keep_live.has_hub);
    let refused = keep_live.report.refusals.iter().map(|(applier, _)| applier);
    let last_known = observed.findings.last_known.iter();
    let mut appliers = observed
        .findings
        .appliers
        .keys()
        .chain(last_known.flat_map(|coverage| &coverage.covered))
        .chain(refused)
        .filter(|it| !matches!(it, ApplierOwner::Manager { .. }));
    if appliers.any(|applier| rights.is_some_and(|rights| !rights.suffice_for(applier))) {
        let message = format!("the operator may not annotate the appliers; {RIGHTS_REMEDY}");
        return Some((Reason::AnnotationForbidden, message));
    }

    keep_live
        .report
        .refusals
        .iter()
        .find_map(|(_, refusal)| match refusal {
            Refusal::Forbidden(cause) => Some((
                Reason::AnnotationForbidden,
                format!("{cause}; let the operator get and patch it"),
            )),
            Refusal::NotGranted(_) => None,
        })
}

fn missing_reviews(keep_live: &Observed) -> Option<(Reason, String)> {
    let (reason, cause) = match &keep_live.webhook {
        _ if !keep_live.has_timeout => return None,
        _ if !keep_live.is_local => (
            Reason::RemoteCluster,
            "only edits in the operator's own cluster can be kept live; set spec.keepLive.timeout to 0s to accept that",
        ),
        None => (
            Reason::NotRegistered,
            "the admission webhook is off; set the chart's value attribution.admission.enabled=true",
        ),
        Some(WebhookStatus::NotRegistered(cause)) => (Reason::NotRegistered, cause.as_str()),
        Some(WebhookStatus::ProbeFailed(cause)) => (Reason::ProbeFailed, cause.as_str()),
        Some(WebhookStatus::Pending | WebhookStatus::Received) => return None,
    };
    Some((reason, cause.to_owned()))
}

/// Returns whether the target has `spec.appliers`, and knows neither what they cover nor what they last covered.
fn lacks_coverage(observed: &observe::Observed) -> bool {
    let findings = &observed.findings;
    observed.subject.object.spec.appliers.is_some()
        && findings.coverage.is_none()
        && findings.last_known.is_none()
}

/// An edit is protected only if a watch delivers it, and a watch does not start while it waits for an applier's role.
fn missing_coverage(observed: &observe::Observed) -> Option<(Reason, String)> {
    let failure = observed.findings.failure.as_ref()?;
    let has_waiting_watch = gates::current_streams(observed)
        .is_some_and(|current| current.streaming() < current.streams.len());
    let message = format!("new edits are not protected until the appliers can be read: {failure}");
    (lacks_coverage(observed) || has_waiting_watch).then_some((Reason::ApplierReadFailed, message))
}

fn missing_store(keep_live: &Observed) -> Option<(Reason, String)> {
    let cause = keep_live.report.store_error.as_ref()?;
    let message = format!("a restart of the operator would end protections: {cause}");
    (keep_live.has_timeout && keep_live.is_local).then_some((Reason::ProtectionsNotStored, message))
}

fn missing_protections(keep_live: &Observed) -> Option<(Reason, String)> {
    let cause = keep_live.report.restore_error.as_ref()?;
    let message = format!("those from before the operator's start may not be protected: {cause}");
    (keep_live.has_timeout && keep_live.is_local)
        .then_some((Reason::ProtectionsNotRestored, message))
}
