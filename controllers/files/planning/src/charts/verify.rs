//! The last stage of the verifier: what the final files give each release.
//!
//! The search has rendered the chart with the written values, so the same values need no further run of Helm.

use std::collections::BTreeSet;

use helm::ReleaseName;
use helm::carrier::{Release, Settings, Stop, UNSHARE, releases};
use kustomize::overlay::Overlay;
use manifests::{Mode, Outcome, Policy};
use model::{IssueKind, ReadError, Refusal, RepoPath, ResourceId};
use routes::Files;
use routes::verify::Rejection;

use super::{BY_HAND, HelmReport, failed, refused};
use crate::Planner;
use crate::parents::Parents;

/// The written values or post-renderers of one release.
pub(super) struct Write {
    pub(super) name: ReleaseName,
    /// All releases of the folder.
    pub(super) before: Vec<Release>,
    pub(super) after: Release,
    /// All files of the plan, right after this write.
    pub(super) files: Files,
    /// That of its first value.
    pub(super) file: RepoPath,
    pub(super) objects: Vec<ResourceId>,
    /// Whether its report has a note about other deployments already.
    pub(super) names_other_readers: bool,
}

/// Those of one plan, in order.
#[derive(Default)]
pub(crate) struct Writes(Vec<Write>);

impl Writes {
    pub(super) fn extend(&mut self, write: Option<Write>) {
        self.0.extend(write);
    }

    /// Requires that each write arrives, and that no other release changes unless the target allows that.
    pub(crate) fn verify(
        &self,
        planner: &mut Planner<'_>,
        outcome: &Outcome,
        (policy, settings): (&Policy, &Settings),
        reports: &mut [HelmReport],
    ) -> Result<Vec<Rejection>, ReadError> {
        let mut rejections = Vec::new();
        for (position, write) in self.0.iter().enumerate() {
            let mut read = |files: &Files| write.releases_in(planner, files, (policy, settings));
            let later = &self.0[position + 1..];
            let (message, remedy) = match write.judge(&mut read, &outcome.contents(), later) {
                Err(Stop::Read(error)) => return Err(error),
                Err(Stop::Refused(failure)) => {
                    rejections.extend(write.rejected(|id| failed(id, &failure)));
                    continue;
                }
                Ok(Verdict::Verified) => continue,
                Ok(Verdict::Missed) => (
                    "the edited files would not give exactly that value".to_owned(),
                    BY_HAND,
                ),
                Ok(Verdict::ChangesOthers(note)) if !policy.kustomize.edit_shared_files => {
                    (note, UNSHARE)
                }
                Ok(Verdict::ChangesOthers(note)) => {
                    let report = reports.iter_mut().find(|it| it.release == write.name);
                    if let Some(report) = report.filter(|_| !write.names_other_readers) {
                        report.notes.push(note);
                    }
                    continue;
                }
            };
            let issue = IssueKind::HelmValuesNotWritable;
            rejections.extend(write.rejected(|id| refused(id, issue, &message, remedy)));
        }
        Ok(rejections)
    }
}

enum Verdict {
    Verified,
    Missed,
    /// With a note that names them.
    ChangesOthers(String),
}

impl Write {
    fn judge(
        &self,
        read: &mut dyn FnMut(&Files) -> Result<Vec<Release>, Stop>,
        final_files: &Files,
        later: &[Self],
    ) -> Result<Verdict, Stop> {
        let at_end = read(final_files)?;
        if !self.has_arrived(&at_end, later) {
            return Ok(Verdict::Missed);
        }
        // Neither a later write nor the comment of an override is this one's doing.
        let after = if self.files == *final_files {
            at_end
        } else {
            read(&self.files)?
        };
        let pairs = self.before.iter().zip(&after);
        let changed = pairs.filter(|(old, new)| {
            !old.is(&self.after) && !old.is_parent_of(&self.after) && !new.has_values_of(old)
        });
        let titles = Vec::from_iter(BTreeSet::from_iter(changed.map(|(it, _)| it.title())));
        Ok(match titles.is_empty() {
            true => Verdict::Verified,
            false => Verdict::ChangesOthers(format!(
                "{} is also read by {}",
                self.file,
                titles.join(", ")
            )),
        })
    }

    fn has_arrived(&self, all: &[Release], later: &[Self]) -> bool {
        let [before, own] =
            [&self.before[..], all].map(|all| all.iter().find(|it| it.is(&self.after)));
        let Some((before, own)) = before.zip(own) else {
            return false;
        };
        // That write has started from these files, and is verified itself.
        if later.iter().any(|it| it.after.is(own)) {
            return true;
        }
        let has_values = match later.is_empty() {
            true => own.says_the_same(&self.after),
            false => own.has_changes([before, &self.after]),
        };
        has_values && own.post_renderers.say_the_same(&self.after.post_renderers)
    }

    /// Reads the folder's releases, and this one through its parent.
    fn releases_in(
        &self,
        planner: &mut Planner<'_>,
        files: &Files,
        (policy, settings): (&Policy, &Settings),
    ) -> Result<Vec<Release>, Stop> {
        let (overlay, mut folder) = (Overlay::new(planner.tree, files), planner.folder.clone());
        manifests::plan(
            &mut folder,
            overlay.tree(),
            &[],
            policy,
            Mode::Inspect,
            None,
        )?;
        let mut parents = planner
            .helm
            .as_mut()
            .map(|it| Parents::new(&mut *it.program, planner.live));
        let parents = parents.as_mut().map(|it| it as _);
        let settings = settings.at(self.after.owner.as_ref(), overlay.tree(), parents)?;
        Ok(releases(&folder, overlay.tree(), &settings)?)
    }

    fn rejected(&self, refusal: impl Fn(&ResourceId) -> Refusal) -> Vec<Rejection> {
        let rejection = |id: &ResourceId| Rejection::Object(id.clone(), Box::new(refusal(id)));
        self.objects.iter().map(rejection).collect()
    }
}
