use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use crds::{GitBranch, GitTarget, KubeProvider, WatchRule};
use manifests::placement::TypeKey;
use model::{
    Actor, BranchName, Collection, CommitId, FolderPath, GitBranchKey, Layout, Refusal,
    RefusalCode, RefusalScope, RenderRoot, RepositoryUrl, RuleKey, Scope, Selector, Sensitivity,
    TargetKey, TypeId,
};
use policy::{EncryptionGate, EncryptionProblem};
use serde_json::{Value, json};
use status_store::{
    ApiHealth, BranchView, CollectionProgress, FolderState, IntakeState, JournalState, LayoutView,
    Publication, PublicationErrorKind, RuleResolution, SourceView, StreamState, StreamView,
    TargetStreams, TargetView,
};
use supervisor::TargetEncryption;

mod in_sync;
mod last_known;
mod sharing;
mod stores;

use super::decide::{Decision, Mirror, decide};
use super::encryption::Prepared;
use super::observe::{Candidate, Observed};
use crate::convert::grants;
use crate::fixtures::{self, NOW, object, object_key, ready};

fn target(at: &str, path: &str, more: Value) -> Arc<GitTarget> {
    let spec = json!({
        "gitBranchRef": {"name": "live", "namespace": "team-a"}, "path": path,
        "kubeProviderRef": {"name": "production", "namespace": "platform"},
    });
    Arc::new(object("GitTarget", at, spec, more))
}

fn branch(writers: Value) -> Arc<GitBranch> {
    let spec =
        json!({"gitProviderRef": {"name": "p"}, "branch": "main", "allowedGitTargets": writers});
    Arc::new(object(
        "GitBranch",
        "team-a/live",
        spec,
        ready("True", "Succeeded"),
    ))
}

fn provider(consumers: &str) -> Arc<KubeProvider> {
    let grant = json!([{"consumerNamespaces": {"from": consumers}, "sourceNamespaces": ["{consumer.namespace}"]}]);
    let spec = json!({"inCluster": {}, "allowedGitTargets": grant});
    Arc::new(object(
        "KubeProvider",
        "platform/production",
        spec,
        ready("True", "Succeeded"),
    ))
}

fn rule() -> Arc<WatchRule> {
    let spec = json!({"gitTargetRef": {"name": "apps"}, "rules": [{"resources": ["configmaps"]}]});
    Arc::new(object("WatchRule", "team-a/all", spec, json!({})))
}

fn candidate(object: Arc<GitTarget>) -> Candidate {
    let at = crate::object_key::NamespacedName::of(object.as_ref()).unwrap();
    Candidate {
        hub: None,
        branch_key: Some(object_key("team-a/live")),
        branch: Some(branch(json!([{"consumerNamespaces": {"from": "All"}}]))),
        provider_key: Some(object_key("platform/production")),
        provider: Some(provider("All")),
        consumer: grants::consumer(&at, None),
        object_key: at,
        object,
    }
}

fn collection() -> Collection {
    Collection {
        type_id: TypeId::new("", "configmaps"),
        scope: Scope::Namespace(object_key("team-a/x").namespace),
        selector: Selector::everything(),
    }
}

fn source_view(state: StreamState, generation: u64) -> Arc<SourceView> {
    let resolved = RuleResolution::Resolved {
        collections: vec![collection()],
        unresolved: Vec::new(),
    };
    let streams = TargetStreams {
        served: Default::default(),
        wildcard_only: Default::default(),
        generation,
        streams: BTreeMap::from([(
            collection(),
            StreamView {
                state,
                left_out: BTreeMap::new(),
            },
        )]),
        rules: BTreeMap::from([(RuleKey::from(&object_key("team-a/all")), resolved)]),
    };
    Arc::new(SourceView {
        unserved_sensitive: [].into(),
        api: ApiHealth::Reachable {
            followable_types: 9,
        },
        targets: BTreeMap::from([(key(), Arc::new(streams))]),
    })
}

fn branch_view(target: TargetView, publication: Publication) -> Arc<BranchView> {
    Arc::new(BranchView {
        appliers: std::collections::BTreeMap::new(),
        key: GitBranchKey::from(&object_key("team-a/live")),
        repository: RepositoryUrl::new("https://git.example.com/r")
            .unwrap()
            .id(),
        branch: BranchName::new("main").unwrap(),
        base: None,
        foreign: None,
        window: None,
        pending: Vec::new(),
        queued: 0,
        buffered_bytes: 0,
        publication,
        intake: IntakeState::Open,
        drain: None,
        journal: JournalState::Healthy,
        pull_request: None,
        last_push: None,
        processed: BTreeMap::new(),
        targets: BTreeMap::from([(key(), target)]),
    })
}

fn mirrored(progress: CollectionProgress) -> TargetView {
    TargetView {
        folder: FolderState::Accepted,
        collections: Arc::new(BTreeMap::from([(collection(), progress)])),
        last_commit: Some(CommitId::new("0123456789abcdef0123456789abcdef01234567").unwrap()),
        ..TargetView::default()
    }
}

fn key() -> TargetKey {
    TargetKey::from(&object_key("team-a/apps"))
}

/// A valid target that has not been sent to the supervisor yet.
fn new() -> Observed {
    let subject = candidate(target("team-a/apps", "apps", json!({})));
    Observed {
        types: None,
        held: Vec::new(),
        neighbours: Vec::new(),
        key: key(),
        namespace_terminating: false,
        siblings: vec![subject.clone()],
        providers: vec![provider("All")],
        rules: vec![rule().into()],
        claim: None,
        remote_branch: None,
        git_provider: None,
        encryption: Prepared::off(),
        sensitivity: Sensitivity::default(),
        branch_view: None,
        source_view: None,
        order: None,
        generation: 0,
        resynced: BTreeMap::new(),
        unreported: std::collections::BTreeSet::new(),
        request: None,
        now: NOW,
        subject,
        checkpoint_error: None,
        record_problems: Arc::default(),
        helm: Ok(None),
        lookup: None,
        keep_live: None,
        findings: applier::observer::Findings::default(),
    }
}

/// The same target, running and with its first replay in Git.
fn running() -> Observed {
    let Mirror::Start(order) = decision(&new()).mirror else {
        panic!("a valid target is mirrored");
    };
    Observed {
        generation: order.generation,
        order: Some(*order),
        branch_view: Some(branch_view(
            mirrored(CollectionProgress::Published),
            Publication::Healthy,
        )),
        source_view: Some(source_view(StreamState::Streaming, 1)),
        ..new()
    }
}

fn with_subject(mut observed: Observed, change: impl FnOnce(&mut Candidate)) -> Observed {
    change(&mut observed.subject);
    observed.siblings = vec![observed.subject.clone()];
    observed
}

fn decision(observed: &Observed) -> Decision {
    decide(observed, &fixtures::settings())
}

/// A condition as `Status Reason`.
fn shown(observed: &Observed, type_: &str) -> String {
    let status = decision(observed).status;
    let found = status
        .conditions
        .iter()
        .find(|condition| condition.type_ == type_)
        .unwrap();
    format!("{} {}", found.status, found.reason)
}

fn message(observed: &Observed) -> String {
    let status = decision(observed).status;
    crate::convert::conditions::ready(&status.conditions)
        .unwrap()
        .message
        .clone()
}

fn refusal(code: RefusalCode) -> Refusal {
    Refusal {
        code,
        issue: None,
        scope: RefusalScope::Object,
        object: None,
        at: None,
        actor: Actor::Platform,
        message: "no".to_owned(),
        remedy: "change it".to_owned(),
        waits: false,
        yields_to: None,
        fields: Vec::new(),
    }
}

#[test]
fn a_valid_target_is_started_once_and_ready_when_its_replay_is_pushed() {
    assert_eq!(shown(&new(), "Ready"), "False NotChecked");
    let observed = running();
    assert_eq!(decision(&observed).mirror, Mirror::Unchanged);
    assert_eq!(shown(&observed, "Ready"), "True Succeeded");
    let status = decision(&observed).status;
    assert_eq!(status.branch.as_deref(), Some("main"));
    assert_eq!(status.streams.unwrap().summary, "1/1");
    assert_eq!(decision(&observed).next, Duration::from_secs(300));
}

#[test]
fn a_target_reports_progress_until_its_replay_is_pushed() {
    let at = |progress, state| Observed {
        branch_view: Some(branch_view(mirrored(progress), Publication::Healthy)),
        source_view: Some(source_view(state, 1)),
        ..running()
    };
    let decided = at(CollectionProgress::Decided, StreamState::Streaming);
    assert_eq!(shown(&decided, "Ready"), "False Progressing");
    assert_eq!(
        message(&decided),
        "first replay: everything is committed and waiting to be pushed"
    );
    let queued = at(CollectionProgress::Queued, StreamState::Streaming);
    assert_eq!(
        message(&queued),
        "first replay: 0 of 1 collections are committed"
    );
    let replaying = at(
        CollectionProgress::Published,
        StreamState::Replaying { received: 1 },
    );
    assert_eq!(shown(&replaying, "StreamsRunning"), "False InitialReplay");
    let older = Observed {
        source_view: Some(source_view(StreamState::Streaming, 0)),
        ..running()
    };
    assert_eq!(
        shown(&older, "StreamsRunning"),
        "False NotReady",
        "an answer to an older order says nothing"
    );
}

#[test]
fn each_problem_stops_mirroring_with_its_own_reason() {
    let nobody = json!([]);
    for (name, observed, reason) in [
        (
            "no branch",
            with_subject(running(), |subject| subject.branch = None),
            "GitBranchNotFound",
        ),
        (
            "no provider",
            with_subject(running(), |subject| subject.provider = None),
            "KubeProviderNotFound",
        ),
        (
            "not a writer",
            with_subject(running(), |subject| subject.branch = Some(branch(nobody))),
            "NamespaceNotAuthorized",
        ),
        (
            "not a consumer",
            with_subject(running(), |subject| {
                subject.provider = Some(provider("Same"));
            }),
            "NamespaceNotAuthorized",
        ),
        (
            "a template that is not supported",
            with_subject(running(), |subject| {
                let message = json!({"liveTemplate": "{{html .Author}}"});
                let spec = json!({"spec": {"commit": {"message": message}}});
                subject.object = target("team-a/apps", "apps", spec);
            }),
            "InvalidConfig",
        ),
    ] {
        assert_eq!(
            shown(&observed, "Validated"),
            format!("False {reason}"),
            "{name}"
        );
        assert_eq!(
            shown(&observed, "Stalled"),
            format!("True {reason}"),
            "{name}"
        );
        assert_eq!(decision(&observed).mirror, Mirror::Stop, "{name}");
        let is_revoked = reason == "NamespaceNotAuthorized";
        assert_eq!(decision(&observed).evict, is_revoked, "{name}");
    }
}

#[test]
fn only_an_admitted_older_target_takes_the_folder() {
    let older = |at: &str| {
        let old = json!({"metadata": {"creationTimestamp": "2025-01-01T00:00:00Z"}});
        candidate(target(at, "apps/nested", old))
    };
    let mut observed = running();
    observed.siblings.push(older("team-a/old"));
    assert_eq!(shown(&observed, "Validated"), "False TargetConflict");
    assert!(
        message(&observed).contains("GitTarget team-a/old"),
        "{}",
        message(&observed)
    );
    let mut observed = running();
    let mut stranger = older("team-b/old");
    stranger.branch = Some(branch(json!([{"consumerNamespaces": {"from": "Same"}}])));
    observed.siblings.push(stranger);
    assert_eq!(shown(&observed, "Validated"), "True Succeeded");
}

#[test]
fn an_outage_is_reported_as_reconciling_and_does_not_stop_mirroring() {
    let failing = Publication::Failing {
        since: NOW - 60_000,
        fault: PublicationErrorKind::Unreachable,
        message: "the host cannot be reached".to_owned(),
        attempts: 2,
        retry_at: NOW + 20_000,
    };
    let observed = Observed {
        branch_view: Some(branch_view(
            mirrored(CollectionProgress::Published),
            failing,
        )),
        ..running()
    };
    assert_eq!(shown(&observed, "Ready"), "False Progressing");
    assert_eq!(shown(&observed, "Stalled"), "False Progressing");
    assert!(
        message(&observed).starts_with("nothing could be published since 2025-10-21T09:13:10Z: ")
    );
    assert_eq!(decision(&observed).mirror, Mirror::Unchanged);
}

#[test]
fn each_refusal_is_reported_on_its_matching_condition() {
    let with = |code| {
        let view = TargetView {
            unwritten: in_sync::record(vec![in_sync::entry(
                status_store::UnwrittenKind::Refused,
                refusal(code),
            )]),
            ..mirrored(CollectionProgress::Published)
        };
        Observed {
            branch_view: Some(branch_view(view, Publication::Healthy)),
            ..running()
        }
    };
    assert_eq!(
        shown(&with(RefusalCode::WriteBoundaryRefused), "GitPathAccepted"),
        "False WriteBoundaryRefused"
    );
    let render = with(RefusalCode::RenderDoesNotMatchLive);
    assert_eq!(
        shown(&render, "RenderMatchesLive"),
        "False RenderDoesNotMatchLive"
    );
    let secret = with(RefusalCode::EncryptionNotConfigured);
    for type_ in ["Ready", "EncryptionConfigured"] {
        assert_eq!(shown(&secret, type_), "False EncryptionNotConfigured");
    }
    assert_eq!(
        decision(&secret).mirror,
        Mirror::Unchanged,
        "the others land"
    );
    let other = with(RefusalCode::MultiDocumentTarget);
    assert!(
        message(&other).contains("except 1 object(s) that are refused"),
        "{}",
        message(&other)
    );
}

#[test]
fn a_running_target_lists_again_when_pruning_widens_and_on_request_despite_a_spec_change() {
    let with_prune = |observed, mode: &str| {
        with_subject(observed, |subject| {
            let prune = serde_json::from_value(json!({"mode": mode})).unwrap();
            Arc::make_mut(&mut subject.object).spec.prune = Some(prune);
        })
    };
    assert!(decision(&with_prune(running(), "Always")).ls_remote);
    assert!(
        !decision(&with_prune(new(), "Always")).ls_remote,
        "a start lists anyway"
    );
    let mut tightened = with_prune(running(), "Never");
    assert!(!decision(&tightened).ls_remote);
    tightened.request = Some("now".to_owned());
    let decided = decision(&tightened);
    assert!(decided.ls_remote && matches!(decided.mirror, Mirror::Start(_)));
}

fn commit(digit: &str) -> CommitId {
    CommitId::new(digit.repeat(40)).unwrap()
}

/// A target whose status says `placement`, and whose branch writer found `layout`.
fn resolved(placement: Value, layout: Option<LayoutView>) -> Observed {
    let view = TargetView {
        layout,
        ..mirrored(CollectionProgress::Published)
    };
    let observed = Observed {
        branch_view: Some(branch_view(view, Publication::Healthy)),
        ..running()
    };
    with_subject(observed, |subject| {
        let status = json!({"status": {"placement": placement}});
        subject.object = target("team-a/apps", "apps", status);
    })
}

#[test]
fn placement_keeps_the_time_of_its_last_change_across_a_restart() {
    let overlay = Layout::Kustomized(RenderRoot {
        folder: FolderPath::new("apps").unwrap(),
        below: ".".to_owned(),
        read_only_bases: vec!["../../base".to_owned()],
    });
    let found = |layout: &Layout, at: Option<&str>, changed_at| {
        let commit = at.map(commit);
        let layout = layout.clone();
        Some(LayoutView {
            layout,
            commit,
            changed_at,
        })
    };
    let dated = |mut stanza: Value, digit: &str, at: &str| {
        stanza["resolvedAtCommit"] = json!(digit.repeat(40));
        stanza["resolvedAt"] = json!(at);
        stanza
    };
    let written =
        json!({"mode": "KustomizeOverlay", "renderRoot": ".", "readOnlyBases": ["../../base"]});
    let plain = json!({"mode": "Plain"});
    let (now, earlier) = ("2025-10-21T09:14:10Z", "2025-01-01T00:00:00Z");
    let before = dated(written.clone(), "a", earlier);
    let undated = json!({"mode": "Plain", "resolvedAt": earlier});
    let changed = Some(NOW - 60_000);
    for (name, status, layout, expected) in [
        ("nobody has looked", before.clone(), None, before.clone()),
        (
            "the first look of all",
            json!(null),
            found(&overlay, Some("b"), None),
            dated(written.clone(), "b", now),
        ),
        (
            "a restart finds it as it was",
            before.clone(),
            found(&overlay, Some("b"), None),
            before.clone(),
        ),
        (
            "a restart finds another one",
            before.clone(),
            found(&Layout::Plain, Some("b"), None),
            dated(plain.clone(), "b", now),
        ),
        (
            "it changed while somebody watched",
            before,
            found(&overlay, Some("c"), changed),
            dated(written, "c", "2025-10-21T09:13:10Z"),
        ),
        (
            "no commit yet",
            undated.clone(),
            found(&Layout::Plain, None, None),
            undated.clone(),
        ),
        (
            "the first commit",
            undated,
            found(&Layout::Plain, Some("d"), None),
            dated(plain, "d", now),
        ),
    ] {
        let status = decision(&resolved(status, layout)).status;
        assert_eq!(
            serde_json::to_value(status.placement).unwrap(),
            expected,
            "{name}"
        );
    }
}

#[test]
fn several_render_roots_clear_the_placement_mode_without_stalling() {
    let roots = ["apps/prod", "apps/test"].map(|path| FolderPath::new(path).unwrap());
    let layout = LayoutView {
        layout: Layout::Ambiguous {
            roots: roots.into(),
        },
        commit: Some(commit("a")),
        changed_at: Some(NOW),
    };
    let observed = resolved(json!({"mode": "Plain"}), Some(layout));
    let placement = decision(&observed).status.placement.unwrap();
    assert_eq!((placement.mode, placement.render_root), (None, None));
    assert_eq!(placement.read_only_bases, None);
    assert!(placement.resolved_at.is_some());
    assert_eq!(shown(&observed, "LayoutResolved"), "False Ambiguous");
    assert_eq!(shown(&observed, "Ready"), "True Succeeded");
    let unknown = resolved(json!(null), None);
    assert_eq!(shown(&unknown, "LayoutResolved"), "Unknown NotChecked");
}

#[test]
fn suspending_reconfigures_the_target_and_keeps_it_ready() {
    let observed = with_subject(running(), |subject| {
        subject.object = target("team-a/apps", "apps", json!({"spec": {"suspend": true}}));
    });
    let Mirror::Start(order) = decision(&observed).mirror else {
        panic!("the branch writer has to know");
    };
    assert!(order.config.suspended);
    assert_eq!(order.generation, 2);
    let answered = Observed {
        generation: 2,
        order: Some(*order),
        source_view: Some(source_view(StreamState::Streaming, 2)),
        branch_view: Some(branch_view(
            mirrored(CollectionProgress::Queued),
            Publication::Healthy,
        )),
        ..observed
    };
    assert_eq!(shown(&answered, "Ready"), "True Suspended");
    assert!(decision(&answered).status.retention.is_none());
}

#[test]
fn resyncs_of_a_collection_are_rate_limited() {
    let view = TargetView {
        resync_needed: vec![collection()],
        ..mirrored(CollectionProgress::Published)
    };
    let asked = |resynced| Observed {
        branch_view: Some(branch_view(view.clone(), Publication::Healthy)),
        resynced,
        ..running()
    };
    assert_eq!(decision(&asked(BTreeMap::new())).resync, [collection()]);
    let recently = BTreeMap::from([(collection(), NOW - 1_000)]);
    let postponed = decision(&asked(recently));
    assert!(postponed.resync.is_empty());
    assert!(postponed.next < decision(&running()).next);
}

#[test]
fn a_reconcile_request_is_acknowledged_and_checks_the_remote() {
    let observed = Observed {
        request: Some("today".to_owned()),
        ..running()
    };
    let decision = decision(&observed);
    assert!(decision.ls_remote);
    assert_eq!(
        decision.status.last_handled_reconcile_at.as_deref(),
        Some("today")
    );
}

#[test]
fn commit_windows_have_defaults() {
    let window = |commit: Value| {
        let object = target(
            "team-a/apps",
            "apps",
            json!({"spec": {"commit": {"window": commit}}}),
        );
        crate::convert::target::read(&key(), &object, &Sensitivity::default())
            .map(|config| (config.window.idle, config.window.longest))
    };
    assert_eq!(window(json!({})).unwrap(), (5_000, 60_000));
    assert_eq!(
        window(json!({"maxDuration": "3s"})).unwrap(),
        (3_000, 3_000)
    );
    assert_eq!(
        window(json!({"idleTimeout": "0s", "maxDuration": "1m"})).unwrap(),
        (0, 60_000)
    );
    assert!(window(json!({"idleTimeout": "2m", "maxDuration": "1m"})).is_err());
}

#[test]
fn placement_validation_names_every_invalid_field() {
    let observed = |placement: Value| {
        with_subject(running(), |subject| {
            let spec = json!({"spec": {"placement": placement}});
            subject.object = target("team-a/apps", "apps", spec);
        })
    };
    let secrets = "{namespace}/secrets/{name}.yaml";
    let sound = observed(json!({
        "byType": {"v1/secrets": secrets, "v1/configmaps": "{label:team|}/all.yaml"},
        "default": "{kindLower}-{name}{sensitiveSuffix}", "useKustomize": false,
    }));
    assert_eq!(shown(&sound, "Validated"), "True Succeeded");
    let Mirror::Start(order) = decision(&sound).mirror else {
        panic!("another placement is another order");
    };
    let key = TypeKey::parse("v1/secrets").unwrap();
    let template = order.config.placement.template_of(&key).unwrap();
    assert_eq!(template.as_str(), secrets);

    let faulty = observed(json!({
        "byType": {"apps/v1/deployments": "../{nmae}.yaml", "v1/secrets": "all.yaml"},
        "default": "{name|x}.yaml",
    }));
    assert_eq!(shown(&faulty, "Validated"), "False InvalidConfig");
    for field in [
        "spec.placement.byType[apps/v1/deployments]",
        "spec.placement.byType[v1/secrets]",
        "spec.placement.default",
    ] {
        assert!(message(&faulty).contains(field), "{}", message(&faulty));
    }

    let mut stricter = sound;
    stricter.sensitivity = Sensitivity::parse(["example.com/tokens"]).unwrap();
    assert_eq!(shown(&stricter, "Validated"), "False InvalidConfig");
}

#[test]
fn without_serialized_namespaces_the_writer_gets_all_source_namespaces() {
    let fed_from = |written: Option<bool>, namespaces: &[&str]| {
        let mut observed = with_subject(running(), |subject| {
            let spec = json!({"spec": {"serializeNamespace": written}});
            subject.object = target("team-a/apps", "apps", spec);
            let mut provider = KubeProvider::clone(subject.provider.as_deref().unwrap());
            let grant = json!([{"consumerNamespaces": {"from": "All"}, "sourceNamespaces": ["shop", "billing"]}]);
            provider.spec.allowed_git_targets = serde_json::from_value(grant).unwrap();
            subject.provider = Some(Arc::new(provider));
        });
        let rule = |namespace: &&str| {
            let item = json!({"resources": ["configmaps"], "sourceNamespace": namespace});
            let spec = json!({"gitTargetRef": {"name": "apps"}, "rules": [item]});
            let name = format!("team-a/{namespace}");
            Arc::new(object("WatchRule", &name, spec, json!({})))
        };
        observed.rules = namespaces
            .iter()
            .map(rule)
            .map(|rule: Arc<WatchRule>| rule.into())
            .collect();
        let Mirror::Start(order) = decision(&observed).mirror else {
            panic!("other rules are another order");
        };
        assert_eq!(order.rules.len(), namespaces.len());
        let names = order.config.source_namespaces.into_iter();
        names
            .map(|name| name.map_or_else(|| "*".to_owned(), |name| name.to_string()))
            .collect::<Vec<_>>()
    };
    assert_eq!(
        fed_from(Some(false), &["shop", "billing"]),
        ["billing", "shop"]
    );
    assert!(fed_from(None, &["shop", "billing"]).is_empty());
}

/// A target whose encryption is known, under a stamp.
fn encryption_context(stamp: &str) -> Prepared {
    let message = "sensitive objects are encrypted for one recipient".to_owned();
    Prepared {
        gate: EncryptionGate::Ready { message },
        order: Some(TargetEncryption {
            stamp: stamp.to_owned(),
            encryption: Arc::default(),
        }),
        reminder: None,
    }
}

#[test]
fn changed_keys_reconfigure_the_writer_with_a_new_stamp() {
    let observed = Observed {
        encryption: encryption_context("for a"),
        ..running()
    };
    assert_eq!(shown(&observed, "EncryptionConfigured"), "True Succeeded");
    let Mirror::Start(order) = decision(&observed).mirror else {
        panic!("encryption was turned on");
    };
    assert_eq!(order.config.encryption.as_deref(), Some("for a"));
    let answered = Observed {
        order: Some(*order),
        ..observed
    };
    assert_eq!(decision(&answered).mirror, Mirror::Unchanged);
    let rotated = Observed {
        encryption: encryption_context("for b"),
        ..answered
    };
    assert!(matches!(decision(&rotated).mirror, Mirror::Start(_)));
}

#[test]
fn a_target_whose_keys_cannot_be_used_stops_and_says_why() {
    let observed = Observed {
        encryption: Prepared {
            gate: EncryptionGate::Problem {
                kind: EncryptionProblem::MissingSecret,
                message: "Secret team-a/keys does not exist".to_owned(),
            },
            order: None,
            reminder: None,
        },
        ..running()
    };
    assert_eq!(
        shown(&observed, "EncryptionConfigured"),
        "False MissingSecret"
    );
    assert_eq!(shown(&observed, "Stalled"), "True MissingSecret");
    assert_eq!(decision(&observed).mirror, Mirror::Stop);
    assert_eq!(
        shown(&running(), "EncryptionConfigured"),
        "True NotRequired"
    );
}

#[test]
fn a_claim_coordinates_the_folder_and_affects_ready_but_not_mirroring() {
    let url = "https://git.example.com/r";
    let with_claim = |status: Option<(&str, &str, &str)>| {
        let named = json!({"spec": {"applierClaimRef": {"kind": "FluxClaim", "name": "c"}}});
        let mut observed = with_subject(new(), |subject| {
            subject.object = target("team-a/apps", "apps", named);
        });
        let repository = RepositoryUrl::new(url).unwrap().id();
        observed.remote_branch = Some((repository, BranchName::new("main").unwrap()));
        observed.claim = status.and_then(|(status, reason, branch)| {
            let mut more = ready(status, reason);
            more["status"]["source"] = json!({"url": url, "branch": branch});
            let spec =
                json!({"kubeProviderRef": {"name": "k"}, "kustomizationRef": {"name": "apps"}});
            crate::applier_claim::Claim::flux(Arc::new(object("FluxClaim", "team-a/c", spec, more)))
        });
        observed
    };
    for (status, expected) in [
        (None, "False ApplierClaimNotFound"),
        (
            Some(("True", "NotReferenced", "main")),
            "Unknown NotReferenced",
        ),
        (Some(("False", "Suspending", "main")), "False Suspending"),
        (Some(("True", "Succeeded", "dev")), "False SourceMismatch"),
        (Some(("True", "Succeeded", "main")), "True Succeeded"),
    ] {
        let observed = with_claim(status);
        assert_eq!(shown(&observed, "ApplierClaimReady"), expected);
        let Mirror::Start(order) = decision(&observed).mirror else {
            panic!("{expected} stops no mirror");
        };
        assert_eq!(
            order.config.coordination.unwrap().claim.is_some(),
            status.is_some()
        );
    }
    assert_eq!(
        shown(&with_claim(None), "Ready"),
        "False ApplierClaimNotFound"
    );
}

#[test]
fn a_refused_target_shows_neither_the_branch_nor_the_folder_of_another_namespace() {
    let status = |observed: &Observed| json!(decision(observed).status);
    let ungranted = with_subject(new(), |subject| subject.branch = Some(branch(json!([]))));
    assert_eq!(status(&ungranted)["branch"], Value::Null);

    let old = json!({"metadata": {"creationTimestamp": "2025-01-01T00:00:00Z"}});
    let mut overlapping = new();
    let theirs = target("team-b/old", "apps/takeover", old);
    overlapping.siblings.push(candidate(theirs));
    assert_eq!(shown(&overlapping, "Validated"), "False TargetConflict");
    let status = status(&overlapping).to_string();
    assert!(!status.contains("takeover"), "{status}");
}

#[test]
fn a_target_whose_keys_were_not_read_is_not_mirrored_without_them() {
    let observed = Observed {
        encryption: Prepared::not_checked(),
        ..running()
    };
    assert_eq!(decision(&observed).mirror, Mirror::Stop);
    assert_eq!(shown(&observed, "Ready"), "False NotChecked");
}

#[test]
fn a_missing_parent_is_reported_as_a_branch_that_is_not_ready() {
    let failing = Publication::Failing {
        since: NOW,
        fault: PublicationErrorKind::ParentMissing,
        message: "push the parent".to_owned(),
        attempts: 1,
        retry_at: NOW,
    };
    let observed = Observed {
        branch_view: Some(branch_view(TargetView::default(), failing)),
        ..running()
    };
    assert_eq!(shown(&observed, "Ready"), "False GitBranchNotReady");
}

#[test]
fn a_target_without_a_watch_does_not_say_that_it_mirrors() {
    let with = |resolution| {
        let mut view = SourceView::clone(&source_view(StreamState::Streaming, 1));
        let streams = Arc::make_mut(view.targets.get_mut(&key()).unwrap());
        streams.streams.clear();
        streams.rules = [(RuleKey::from(&object_key("team-a/all")), resolution)].into();
        Observed {
            source_view: Some(Arc::new(view)),
            ..running()
        }
    };
    for refused in [
        RuleResolution::Overlaps {
            message: "no".to_owned(),
        },
        RuleResolution::NotAllowed {
            message: "no".to_owned(),
        },
    ] {
        assert_eq!(shown(&with(refused), "Ready"), "False NoResolvedTypes");
    }
    let unserved = with(RuleResolution::Resolved {
        collections: Vec::new(),
        unresolved: vec!["widgets".to_owned()],
    });
    assert_eq!(shown(&unserved, "Ready"), "True Succeeded");
    assert!(message(&unserved).starts_with("nothing is mirrored"));
}

#[test]
fn only_a_wildcard_leaves_out_the_targets_own_credential() {
    let provider = json!({"url": "https://git.example.org/a.git", "secretRef": {"name": "git"}});
    for (resources, excluded) in [(json!(["*"]), 1), (json!(["*", "secrets"]), 0)] {
        let spec = json!({"gitTargetRef": {"name": "apps"}, "rules": [{"resources": resources}]});
        let rule: WatchRule = object("WatchRule", "team-a/all", spec, json!({}));
        let observed = Observed {
            git_provider: Some(Arc::new(object(
                "GitProvider",
                "team-a/p",
                provider.clone(),
                json!({}),
            ))),
            rules: vec![Arc::new(rule).into()],
            ..new()
        };
        let order = super::admission::order(&observed).unwrap();
        assert_eq!(order.config.capture.exclude.objects().len(), excluded);
    }
}

#[test]
fn a_waiting_change_is_not_in_sync_although_no_object_differs() {
    let cause = model::Refusal {
        code: model::RefusalCode::BuildFailed,
        issue: None,
        scope: model::RefusalScope::Folder,
        object: None,
        at: None,
        actor: model::Actor::Author,
        message: "a file is missing".to_owned(),
        remedy: "add it".to_owned(),
        waits: false,
        yields_to: None,
        fields: Vec::new(),
    };
    let view = TargetView {
        waiting: Some(cause),
        ..mirrored(CollectionProgress::Published)
    };
    let observed = Observed {
        branch_view: Some(branch_view(view, Publication::Healthy)),
        ..running()
    };
    assert_eq!(shown(&observed, "InSync"), "False ChangesNotWritten");
}
