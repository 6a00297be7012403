//! One object as the cluster, the tip and the earlier commits have it, and the fields in which the first two differ.

use std::cmp::Ordering;

use manifests::PruneMode;
use manifests::plan::{Document, RenderedFolder, as_stored, wanted_whole};
use model::fields::diff;
use model::observation::Inventory;
use model::{ApplierOwner, CommitId, DesiredObject, FieldPath, ReadError};
use serde_json::Value;

use super::chains::needs_chart;
use super::{Applied, AppliedBy, Subject};
use crate::autoscalers::{compare_with_minimum, has_count, replicas};
use crate::compare::evidence::{Differences, Evidence, expires};

pub(super) struct Sides<'a> {
    pub(super) subject: &'a Subject,
    pub(super) case: Case,
    pub(super) applier: Option<&'a AppliedBy>,
    /// The commit of its own applier, unless that is the tip.
    pub(super) applied_commit: Option<&'a CommitId>,
    /// The object in that commit, or as its release has deployed it last.
    pub(super) applied: Earlier<'a>,
    pub(super) base: Earlier<'a>,
    /// Set if it has no document, and is compared with what a chart renders.
    pub(super) chart: Option<Chart>,
}

/// What matters about the render of an object's chart, beyond its fields.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Chart {
    /// It is left to the next comparison.
    Postponed,
    /// It has failed for a transient reason.
    Waits,
    /// It fails with these files.
    Fails,
    /// Helm is deploying its release.
    IsUpgraded,
    /// Even the keys of its output may be secret.
    HasHiddenValues,
    Other,
}

/// Which sides have the object.
pub(super) enum Case {
    Both(Fields),
    /// The document has no object.
    OnlyInGit {
        /// Whether `prune.mode` would keep it after a deletion.
        is_kept: bool,
    },
    OnlyLive,
    Neither,
    /// The object is excluded, or agrees with the base of the pull request.
    Settled,
    /// Only its notes say anything: it has several documents, or it is another applier's.
    Uncomparable,
    /// Its build or its chart cannot be read, so what was found before stands.
    Unreadable,
}

/// The comparison of an object with its document.
pub(super) struct Fields {
    /// As the API server would store it.
    pub(super) document: Value,
    pub(super) differing: Vec<(FieldPath, Evidence)>,
    /// The encrypted values, until a plan has compared them.
    pub(super) encrypted: Vec<(FieldPath, Evidence)>,
    /// The fields that no comparison shows, such as substituted values, and that the applier does not own.
    pub(super) hidden: Vec<FieldPath>,
    /// Those that it owns. Flux takes a field over before it reverts it, so they are only presumed to agree.
    pub(super) presumed: Vec<FieldPath>,
    /// Whether all that the applier does to the object is known.
    pub(super) is_modelled: bool,
    /// Whether the document has another content hash in its name.
    pub(super) is_superseded: bool,
    /// How an editor's replica count compares with the minimum of the autoscaler that Git leaves the count to.
    pub(super) count_to_minimum: Option<Ordering>,
}

/// The object in an earlier commit.
pub(super) struct Earlier<'a> {
    commit: Option<&'a CommitId>,
    /// `None` if no such commit is known, or if it is the tip.
    pub(super) document: Option<Document>,
    /// Whether that commit has the object with another content hash in its name.
    pub(super) is_superseded: bool,
}

impl<'a> Earlier<'a> {
    fn at(commit: Option<&'a CommitId>, tip: Option<&CommitId>) -> Self {
        let commit = commit.filter(|commit| Some(*commit) != tip);
        Self {
            commit,
            document: commit.map(|_| Document::Unknown),
            is_superseded: false,
        }
    }

    /// Takes the manifest that a release has deployed, or null.
    pub(super) fn of_release(manifest: Value) -> Self {
        Self {
            commit: None,
            document: Some(match manifest {
                Value::Null => Document::Absent,
                manifest => Document::Present(manifest),
            }),
            is_superseded: false,
        }
    }
}

/// Returns whether one document says how a live object has to be.
pub(crate) fn is_comparable(
    folder: &RenderedFolder<'_>,
    document: &Value,
    object: &DesiredObject,
) -> bool {
    // Another API version has other fields.
    document["apiVersion"] == *object.served().api_version()
        && !folder.has_environments(object.id())
        && object.other_applier().is_none()
}

impl<'a> Sides<'a> {
    pub(super) fn of(
        subject: &'a Subject,
        applied: &'a Applied,
        folder: &mut RenderedFolder<'_>,
        tip: Option<&CommitId>,
    ) -> Result<Self, ReadError> {
        let case = Case::of(subject, folder)?;

        let mark = subject.live.as_ref().and_then(|live| live.applier());
        let owner = mark
            .filter(|mark| !matches!(mark, ApplierOwner::Manager { .. }))
            .or_else(|| folder.applier_of(&subject.id));
        let mut appliers = applied.appliers.iter();
        let applier = match (owner, &case) {
            (Some(ApplierOwner::HelmRelease { namespace, name }), _) => {
                let release =
                    Inventory::entry("helm.toolkit.fluxcd.io", "HelmRelease", namespace, name);
                appliers.find(|applier| {
                    let mut inventory = applier.inventory.iter();
                    inventory.any(|inventory| inventory.has_entry(&release))
                })
            }
            (Some(owner), _) => appliers.find(|applier| applier.owner == *owner),
            (None, Case::OnlyInGit { .. } | Case::Neither) => appliers.find(|applier| {
                let mut inventory = applier.inventory.iter();
                inventory.any(|inventory| inventory.contains(&subject.id, &subject.kind))
            }),
            (None, _) => None,
        };

        let commit = applier.and_then(|applier| applier.commit.as_ref());
        let at_applier = Earlier::at(commit.or(applied.base.as_ref()), tip);
        let is_output =
            matches!(case, Case::OnlyLive) && needs_chart(subject, &folder.policy().capture);
        Ok(Self {
            chart: is_output.then_some(Chart::Other),
            subject,
            case,
            applier,
            applied_commit: at_applier.commit,
            applied: at_applier,
            base: Earlier::at(applied.base.as_ref(), tip),
        })
    }

    pub(super) fn is_output(&self) -> bool {
        self.chart.is_some()
    }

    /// Returns whether the tip alone does not show that the object is in sync.
    pub(super) fn differs(&self) -> bool {
        match &self.case {
            Case::Both(fields) => !(fields.differing.is_empty() && fields.encrypted.is_empty()),
            Case::OnlyInGit { .. } => true,
            // Most objects without a document never had one.
            Case::OnlyLive => self.subject.had_document != Some(false),
            Case::Neither | Case::Settled | Case::Uncomparable | Case::Unreadable => false,
        }
    }

    /// The base commit only shows what Git has removed.
    fn has_surplus(&self) -> bool {
        match &self.case {
            Case::Both(_) if self.is_output() => false,
            Case::Both(fields) => fields.differing.iter().any(|(field, evidence)| {
                matches!(evidence, Evidence::Doubt(_)) && field.get(&fields.document).is_none()
            }),
            Case::OnlyLive => self.subject.had_document.is_none(),
            _ => false,
        }
    }

    pub(super) fn wanted_commits(&self) -> impl Iterator<Item = &'a CommitId> + use<'a> {
        let applied = self.applied.commit.filter(|_| self.differs());
        let base = self.base.commit.filter(|_| self.has_surplus());
        applied.into_iter().chain(base)
    }

    pub(super) fn read_commit(
        &mut self,
        commit: &CommitId,
        folder: &mut RenderedFolder<'_>,
    ) -> Result<(), ReadError> {
        if self.wanted_commits().all(|wanted| wanted != commit) {
            return Ok(());
        }
        let (id, live) = (&self.subject.id, self.subject.live.as_deref());
        let document = match (folder.document(id, live.and_then(|it| it.applier()))?, live) {
            (Document::Present(value), Some(live)) => {
                Document::Present(as_stored(&value, live.served()))
            }
            (document, _) => document,
        };
        for earlier in [&mut self.applied, &mut self.base] {
            if earlier.commit == Some(commit) {
                earlier.document = Some(document.clone());
                earlier.is_superseded = folder.supersedes(id);
            }
        }
        Ok(())
    }

    pub(super) fn read_parent(&mut self, parent: &mut RenderedFolder<'_>) -> Result<(), ReadError> {
        match (&mut self.case, Case::of(self.subject, parent)?) {
            (Case::Both(fields), Case::Both(at_parent)) => {
                let others = [at_parent.differing, at_parent.encrypted].concat();
                let differs_too = |field: &FieldPath| others.iter().any(|it| it.0.overlaps(field));
                fields.differing.retain(|(field, _)| differs_too(field));
            }
            (Case::OnlyLive, Case::Both(_)) | (Case::OnlyInGit { .. }, Case::Neither) => {
                self.case = Case::Settled;
            }
            _ => {}
        }
        Ok(())
    }
}

impl Case {
    fn of(subject: &Subject, folder: &mut RenderedFolder<'_>) -> Result<Self, ReadError> {
        let (id, live, policy) = (&subject.id, subject.live.as_deref(), folder.policy());
        if policy.capture.exclude.excludes_object(id) {
            return Ok(Self::Settled);
        }

        let document = folder.document(id, live.and_then(DesiredObject::applier))?;
        Ok(match (document, live) {
            (Document::Unknown, _) => Self::Unreadable,
            (Document::Absent, None) => Self::Neither,
            (Document::Absent, Some(live)) if live.other_applier().is_some() => Self::Uncomparable,
            // A set generates it, so it is no output of the chart that it deploys.
            (Document::Absent, Some(live)) if live.is_own_application() => Self::Uncomparable,
            (Document::Absent, Some(_)) => Self::OnlyLive,
            (Document::Present(document), Some(live)) => {
                if !is_comparable(folder, &document, live) {
                    return Ok(Self::Uncomparable);
                }
                let mut fields = Fields::of(folder, &document, live, subject);
                if fields.has_count_of_an_editor() {
                    fields.count_to_minimum = compare_with_minimum(folder, live)?;
                }
                Self::Both(fields)
            }
            (Document::Present(document), None) => {
                let labels = &document["metadata"]["labels"];
                let is_selected = subject.selector.matches(|key| labels[key].as_str());
                if !is_selected || folder.supersedes(id) || expires(folder, id)? {
                    return Ok(Self::Uncomparable);
                }
                Self::OnlyInGit {
                    is_kept: policy.prune == PruneMode::Never || folder.is_kept_as_unmarked(id),
                }
            }
        })
    }
}

impl Fields {
    pub(super) fn of(
        folder: &RenderedFolder<'_>,
        rendered: &Value,
        object: &DesiredObject,
        subject: &Subject,
    ) -> Self {
        let mut differences = Differences::of(folder, rendered, object);
        differences.add_overridden(folder, object);
        let mut differing = differences.fields.clone();
        let mut hidden = match subject.notes.is_empty() {
            true => Vec::new(),
            false => masked_fields(folder, rendered, &differences, object),
        };

        // What the applier's settings give is deployed, although the files have another value.
        let has_any = !(differing.is_empty() && hidden.is_empty());
        if let Some(deployed) = has_any.then(|| folder.deployed(object)).flatten() {
            differing.retain(|(field, _)| !deployed.is_supplied(field));
            hidden.retain(|field| !deployed.is_supplied(field));
        }

        let is_encrypted = |(field, _): &mut (FieldPath, Evidence)| {
            let in_git = field.get(&differences.document);
            field.get(&differences.live).is_some()
                && in_git.is_some_and(|value| value.to_string().contains("\"ENC["))
        };
        let owners = std::cell::LazyCell::new(|| object.ownership());
        let is_appliers = |field: &mut FieldPath| owners.applier_owns(field);
        Self {
            encrypted: differing.extract_if(.., is_encrypted).collect(),
            differing,
            presumed: hidden.extract_if(.., is_appliers).collect(),
            hidden,
            is_modelled: folder.unmodelled(object).is_none(),
            is_superseded: folder.supersedes(object.id()),
            document: differences.document,
            count_to_minimum: None,
        }
    }

    /// Returns whether the object has a count that neither Git nor a controller has given it.
    fn has_count_of_an_editor(&self) -> bool {
        let count = replicas();
        let is_it = |(field, evidence): &(FieldPath, Evidence)| {
            *field == count && *evidence != Evidence::Automatic
        };
        !has_count(&self.document)
            && (self.hidden.contains(&count) || self.differing.iter().any(is_it))
    }
}

/// Returns the fields in which the live object differs literally, and that a comparison takes for equal.
fn masked_fields(
    folder: &RenderedFolder<'_>,
    rendered: &Value,
    differences: &Differences,
    object: &DesiredObject,
) -> Vec<FieldPath> {
    let owners = object.ownership();
    // A count without a field manager is left out, because it may be an autoscaler's.
    let counted = object.scaled_by_hand();
    let literal = wanted_whole(&differences.document, &counted, &folder.policy().defaults);

    let mut fields = diff(&differences.live, &literal, &[&owners]).fields;
    fields.extend(folder.hidden_edits(rendered, object, &owners));
    fields
}
