//! Describes an override for people, once for each object that it is about.

use kustomize::FILE_NAMES;
use model::overrides::{Hidden, Lines, Override, OverrideState};

use super::deployment::Deployment;
use super::effect::{self, Effect, Segment, Subject};
use super::marks::{Marks, Place};
use super::removal::Removal;
use super::state::Verdict;

/// `ended` are the lines that go with all overrides of its object that are no longer needed. A key that they empty together has to go
/// too, because it would be a null.
pub(super) fn reports(
    deployment: &Deployment<'_>,
    marks: &Marks,
    verdict: &Verdict,
    ended: &[Lines],
) -> Vec<Override> {
    let place = verdict.place;
    let widened = |own: Lines| {
        ended
            .iter()
            .find(|it| it.contains(&own))
            .cloned()
            .unwrap_or(own)
    };
    let mut lines = Vec::from_iter(
        Removal::new(marks, &[place], &[])
            .lines()
            .into_iter()
            .map(widened),
    );
    lines.dedup();

    let (kind, name) = marks.object(place).unwrap_or_default();
    let names = marks
        .upwards(place)
        .take_while(|it| !marks.node(*it).is("patch"));
    let mut steps = Vec::from_iter(names.map(|it| marks.name(it)).filter(|it| !it.is_empty()));
    steps.reverse();
    let (field, setting) = match marks.is_change(place) {
        true => {
            let path = marks.field_of(place);
            (effect::field(&path), effect::setting(&path).to_owned())
        }
        false => (
            steps.join("."),
            steps.last().copied().unwrap_or_default().to_owned(),
        ),
    };
    // Without an effect, only the text says what it was about.
    let written = Override {
        file: marks.path(place).clone(),
        line: u32::try_from(marks.node(place).first_line() + 1).unwrap_or(u32::MAX),
        lines,
        state: verdict.state,
        stops_applier: verdict.stops_applier,
        keeps_item: verdict.keeps_item,
        hides_lower_version: verdict.hides_lower_version,
        breaks_reference: verdict.breaks_reference,
        hidden: None,
        field,
        setting,
        kind: kind.to_owned(),
        namespace: deployment.namespace.clone(),
        name: name.to_owned(),
        object: None,
        release: None,
        applier: deployment.applier.clone(),
    };
    if verdict.effects.is_empty() {
        let is_shown =
            !deployment.is_built || may_be_in(marks, place, written.namespace.as_deref());
        return vec![Override {
            namespace: written.namespace.filter(|_| is_shown),
            ..written
        }];
    }

    let groups = verdict
        .effects
        .chunk_by(|one, next| one.subject == next.subject);
    groups
        .map(|effects| Override {
            hidden: hidden(marks, verdict, &effects[0]),
            ..of_effect(deployment, &effects[0], written.clone())
        })
        .collect()
}

/// Returns the value that an override hides, if it is of a sort that is never secret.
fn hidden(marks: &Marks, verdict: &Verdict, effect: &Effect) -> Option<Hidden> {
    let is_scalar = |it: &&serde_json::Value| it.is_string() || it.is_number();
    let value = effect.hidden.as_ref().filter(is_scalar)?;
    let own = effect.value.as_ref().filter(is_scalar);
    let is_size = matches!(
        &Vec::from_iter(effect.path.iter().map(Segment::name))[..],
        [.., "replicas" | "replicaCount"] | [.., "limits" | "requests", _]
    );
    let hides_a_value = matches!(
        verdict.state,
        OverrideState::Needed | OverrideState::Stale | OverrideState::Superseded
    );
    // The record of an override of several objects may have the value of another namespace.
    let mut recorded = marks.record(verdict.place)?.hidden;
    let recorded = recorded.pop_first().filter(|_| recorded.is_empty());
    (hides_a_value && (is_size || effect.is_version())).then(|| Hidden {
        recorded: recorded.unwrap_or_default(),
        current: value.to_string(),
        own: own.map(ToString::to_string).unwrap_or_default(),
    })
}

/// Whether an override whose object is gone was about the namespace of those that are left. Otherwise its name is not for
/// their editors.
fn may_be_in(marks: &Marks, place: Place, namespace: Option<&str>) -> bool {
    let sets_namespace = marks.places().any(|it| {
        marks.node(it).is("namespace")
            && marks.parent(it).is_none()
            && FILE_NAMES.contains(&marks.path(it).file_name())
    });
    let target = marks.entry(place).and_then(|entry| {
        Some((
            marks.outline(entry),
            marks.outline(entry).child(entry.node, "target")?,
        ))
    });
    let agrees = target.is_some_and(|(outline, target)| {
        outline
            .text_of(target, "namespace")
            .is_none_or(|it| Some(it) == namespace)
    });
    sets_namespace || agrees
}

fn of_effect(deployment: &Deployment<'_>, effect: &Effect, mut report: Override) -> Override {
    (report.field, report.setting) = (effect.field(), effect.setting().to_owned());
    match effect.subject {
        Subject::Object(at) => {
            let member = &deployment.members[at];
            if let [.., Segment::Item(container), Segment::Key(key)] = &effect.path[..]
                && key == "image"
                && *container != member.name
            {
                report.setting = format!("{container} image");
            }
            report.kind.clone_from(&member.kind);
            report.namespace.clone_from(&member.namespace);
            report.name.clone_from(&member.name);
            report.object.clone_from(&member.id);
        }
        Subject::Release(at) => {
            let release = &deployment.releases[at];
            report.setting.clone_from(&report.field);
            Override::RELEASE.clone_into(&mut report.kind);
            report.namespace = Some(release.name.namespace.clone())
                .filter(|it| !it.is_empty())
                .or(report.namespace);
            report.name.clone_from(&release.name.name);
            report.release.clone_from(&release.owner);
        }
    }
    report
}
