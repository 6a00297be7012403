//! The condition `InSync`, and the record in the status.

use model::{Author, Namespace, ObjectName, ResourceId};
use status_store::{Uncompared, Unwritten, UnwrittenKind, UnwrittenView};
use writer::message::RecordRequest;

use super::*;

pub(super) fn entry(kind: UnwrittenKind, refusal: Refusal) -> Unwritten {
    Unwritten {
        refusal,
        kind,
        is_deletion: kind == UnwrittenKind::Deletion,
        fields: Vec::new(),
        author: Author::Operator,
        since: 1_000,
        period: None,
    }
}

pub(super) fn record(entries: Vec<Unwritten>) -> Arc<UnwrittenView> {
    Arc::new(UnwrittenView {
        counts: [((entries[0].kind, entries[0].refusal.code), entries.len())].into(),
        to_store: entries.iter().filter(|it| it.must_be_stored()).count(),
        entries: entries.into_iter().map(Arc::new).collect(),
        is_restored: true,
    })
}

fn deletion(number: usize) -> Unwritten {
    let object = Some(ResourceId {
        type_id: TypeId::new("networking.k8s.io", "ingresses"),
        namespace: Some(Namespace::new("shop").unwrap()),
        name: ObjectName::new(format!("web-{number}")).unwrap(),
    });
    entry(
        UnwrittenKind::Deletion,
        Refusal {
            object,
            actor: Actor::Author,
            ..refusal(RefusalCode::Suspended)
        },
    )
}

fn with(change: impl FnOnce(&mut TargetView)) -> Observed {
    let mut view = mirrored(CollectionProgress::Published);
    change(&mut view);
    Observed {
        branch_view: Some(branch_view(view, Publication::Healthy)),
        ..running()
    }
}

#[test]
fn in_sync_is_true_only_when_nothing_is_known_or_suspected_to_be_missing() {
    let refused = FolderState::Refused(vec![refusal(RefusalCode::UnsupportedContent)]);
    for (observed, in_sync, is_ready) in [
        (running(), "True Succeeded", true),
        (new(), "Unknown Progressing", false),
        (with(|it| it.folder = refused), "False FolderRefused", false),
        (
            with(|it| it.unwritten = record(vec![deletion(1)])),
            "False ChangesNotWritten",
            true,
        ),
        (
            with(|it| {
                it.uncompared = Some(Uncompared {
                    cause: status_store::UncomparedCause::NotApplied,
                    count: 0,
                    first: None,
                });
            }),
            "Unknown GitAhead",
            true,
        ),
    ] {
        assert_eq!(shown(&observed, "InSync"), in_sync);
        assert_eq!(
            shown(&observed, "Ready").starts_with("True"),
            is_ready,
            "{in_sync}"
        );
    }
}

#[test]
fn a_large_record_keeps_the_status_small_and_reaches_the_next_branch_writer() {
    let status = decision(&with(|it| {
        it.unwritten = record((0..5_000).map(deletion).collect());
    }))
    .status;
    assert!(serde_json::to_string(&status).unwrap().len() < 10_000);
    let stored = json!({
        "object": "ingresses.networking.k8s.io shop/web-0", "deleted": true, "reason": "Suspended",
        "message": "no", "remedy": "change it", "since": "1970-01-01T00:00:01Z",
    });
    assert_eq!(json!(status)["unwritten"]["remembered"][0], stored);

    let mut restarted = running();
    Arc::make_mut(&mut restarted.subject.object).status = Some(status.clone());
    assert_eq!(shown(&restarted, "InSync"), "False ChangesNotWritten");
    assert_eq!(decision(&restarted).status.unwritten, status.unwritten);
    let restore = RecordRequest::Restore {
        entries: (0..20).map(deletion).collect(),
        lost: Vec::new(),
        unnamed: 4_980,
    };
    assert_eq!(
        crate::git_target::unwritten::restore(&restarted),
        Some(restore)
    );
}

/// The file has the format of f52f06ea. Never edit it.
#[test]
fn an_earlier_status_reaches_the_branch_writer_whole_before_its_first_snapshot() {
    let mut observed = new();
    let status = serde_json::from_str(include_str!("status-f52f06ea.json")).unwrap();
    Arc::make_mut(&mut observed.subject.object).status = Some(status);

    let Some(RecordRequest::Restore {
        entries, unnamed, ..
    }) = crate::git_target::unwritten::restore_first(&observed)
    else {
        unreachable!("nothing is restored");
    };
    let entries = entries.iter().map(|it| {
        format!(
            "{:?} {} {}",
            it.kind,
            it.refusal.code,
            String::from_iter(it.fields.iter().map(model::FieldName::as_str))
        )
    });
    let expected = [
        "Period HistoryUnavailable ",
        "Deletion RemovalWithheld ",
        "Fields RemovalWithheld .data.removed",
        "Fields PushRefused .metadata.labels.held",
    ];
    assert_eq!(Vec::from_iter(entries), expected);
    assert_eq!(unnamed, 1);

    let Mirror::Start(order) = decision(&observed).mirror else {
        unreachable!("the target does not start");
    };
    let recorded = order.config.coordination.unwrap().recorded;
    let marks = recorded.leftovers.iter().chain(&recorded.refused_fields);
    let marks = marks.map(|mark| format!("{} {} {:?}", mark.object, mark.field, mark.kept_by));
    let expected = [
        r#"configmaps team-a/app .data.old Manager("kubectl-edit")"#,
        "configmaps team-a/app .data.token Unknown",
        "deployments.apps team-a/web .spec.replicas Pause",
    ];
    assert_eq!(Vec::from_iter(marks), expected);
}

#[test]
fn a_lost_edit_is_stored_and_leaves_the_target_in_sync() {
    let observed = with(|it| {
        it.lost = [deletion(1)].into();
        Arc::make_mut(&mut it.unwritten).is_restored = true;
    });
    assert_eq!(shown(&observed, "InSync"), "True Succeeded");

    let mut restarted = running();
    Arc::make_mut(&mut restarted.subject.object).status = Some(decision(&observed).status);
    let restore = RecordRequest::Restore {
        entries: Vec::new(),
        lost: vec![deletion(1)],
        unnamed: 0,
    };
    assert_eq!(
        crate::git_target::unwritten::restore(&restarted),
        Some(restore)
    );
}
