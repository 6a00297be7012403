//! Says how far each application is covered, in the same words for `init` and `status`. Pure.

use std::collections::{BTreeMap, BTreeSet};

use applier_api::coverage::{Gap, OptIn};
use crds::git_target::UncoveredObjects;
use schemars::JsonSchema;
use serde::Serialize;

use crate::commands::own_name;

/// How many applications are named below one remedy.
const MAX_NAMED: usize = 5;
/// How many written samples are listed with their lines. All are counted.
const MAX_SAMPLES: usize = 20;

/// How many of an application's objects have their edits written.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema)]
pub(crate) enum Extent {
    Full,
    Partial,
    #[default]
    None,
}

/// What a new image tag of one workload would lead to.
#[derive(Clone)]
pub(crate) enum Sample {
    Written {
        workload: String,
        /// Each changed file, with its line.
        places: Vec<String>,
        is_override: bool,
    },
    Refused(String),
    NotTried(String),
}

/// The parts of a listing, in their order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Section {
    Covered,
    NotTried,
    PartlyCovered,
    NotCovered,
}

/// One application.
#[derive(Clone, Default)]
pub(crate) struct Entry {
    pub(crate) name: String,
    pub(crate) folder: Option<String>,
    /// Whether a target reads its files.
    pub(crate) has_target: bool,
    pub(crate) problem: Option<String>,
    pub(crate) objects: usize,
    pub(crate) uncovered: Vec<UncoveredObjects>,
    /// Only `init` has them.
    pub(crate) samples: Vec<Sample>,
}

impl Extent {
    pub(crate) fn words(self) -> &'static str {
        match self {
            Self::Full => "covered",
            Self::Partial => "partly covered",
            Self::None => "not covered",
        }
    }
}

impl Entry {
    fn uncovered_count(&self) -> usize {
        let counts = self
            .uncovered
            .iter()
            .map(|objects| usize::try_from(objects.count).unwrap_or(0));
        counts.sum()
    }

    fn lacks_only_opt_ins(&self) -> bool {
        let mut gaps = self.uncovered.iter().map(|it| Gap::named(&it.reason));
        gaps.all(|gap| matches!(gap, Some(Gap::NotOptedIn(_))))
    }

    /// For people, a kind that is off by default does not count, because it would hide the real gaps.
    pub(crate) fn extent_in_text(&self) -> Extent {
        match self.extent() {
            Extent::Partial if self.lacks_only_opt_ins() && self.problem.is_none() => Extent::Full,
            extent => extent,
        }
    }

    pub(crate) fn extent(&self) -> Extent {
        match self.uncovered_count() {
            _ if !self.has_target => Extent::None,
            0 => Extent::Full,
            // A root that deploys only appliers and namespaces has nothing that is written by default.
            count if count < self.objects || self.lacks_only_opt_ins() => Extent::Partial,
            _ => Extent::None,
        }
    }

    /// Returns how many of its objects are covered, unless all or none are.
    pub(crate) fn share(&self) -> Option<String> {
        let covered = self.objects.saturating_sub(self.uncovered_count());
        (self.extent_in_text() == Extent::Partial)
            .then(|| format!("{covered} of {} objects", self.objects))
    }

    /// Returns each reason why edits are not written with its remedy, and the number of objects if it has one.
    fn causes(&self) -> Vec<(String, Option<i32>)> {
        let gaps = self
            .uncovered
            .iter()
            .map(|objects| (Gap::named(&objects.reason), objects));
        let is_problem = |gap: Option<Gap>| matches!(gap, Some(Gap::HelmValues | Gap::SharedFiles));
        let mut causes = Vec::new();
        for (gap, objects) in gaps.filter(|(gap, _)| !(is_problem(*gap) && self.problem.is_some()))
        {
            causes.push((
                gap.map_or_else(|| objects.reason.clone(), remedy),
                Some(objects.count),
            ));
        }
        causes.extend(self.problem.clone().map(|problem| (problem, None)));

        let of_samples = self.samples.iter().filter_map(|sample| match sample {
            Sample::Written { .. } => None,
            Sample::Refused(reason) => Some(format!("a new tag is refused: {reason}")),
            Sample::NotTried(reason) => Some(format!("not tried: {reason}")),
        });
        causes.extend(
            BTreeSet::from_iter(of_samples)
                .into_iter()
                .map(|cause| (cause, None)),
        );
        causes
    }

    fn section(&self) -> Section {
        let has = |is_it: fn(&Sample) -> bool| self.samples.iter().any(is_it);
        match self.extent_in_text() {
            Extent::None => Section::NotCovered,
            Extent::Partial => Section::PartlyCovered,
            Extent::Full if has(|it| matches!(it, Sample::Refused(_))) => Section::PartlyCovered,
            Extent::Full if has(|it| matches!(it, Sample::NotTried(_))) => Section::NotTried,
            Extent::Full => Section::Covered,
        }
    }

    fn line(&self) -> String {
        let folder = self
            .folder
            .as_ref()
            .map(|folder| format!(" ({folder})"))
            .unwrap_or_default();
        let share = self
            .share()
            .map(|share| format!(": {share}"))
            .unwrap_or_default();
        format!("  {}{folder}{share}", self.name)
    }
}

fn remedy(gap: Gap) -> String {
    let (cause, flag) = match gap {
        Gap::NotOptedIn(OptIn::Secrets) => ("Secrets are not committed", "--age-recipient=KEY"),
        Gap::NotOptedIn(OptIn::ClusterScoped) => ("cluster-scoped objects are not committed", "--cluster-scoped"),
        Gap::NotOptedIn(OptIn::Appliers) => ("appliers and their sources are not committed", "--appliers"),
        Gap::Namespace => ("the namespace is not watched", "--all-namespaces"),
        Gap::NotWatched => ("a kind is not watched", "--upgrade"),
        Gap::SharedFiles => return format!("another deployment has the same files; give each an overlay, or name its root with `{} init --apply --shared-with=ROOT`", own_name()),
        Gap::HelmValues => return "edits of a chart's output need spec.helm.values: Edit and the chart value helmValues.enabled".to_owned(),
        Gap::NoDocument => return "no document was found, as for a remote base or a name with a token; with spec.appliers.routes: All, most edits of a remote object become patches; make other changes in Git".to_owned(),
    };
    format!("{cause}; `{} init --apply {flag}` changes that", own_name())
}

/// Counts the applications.
pub(crate) fn summary(entries: &[Entry]) -> String {
    let mut counts = BTreeMap::<_, usize>::new();
    for entry in entries {
        *counts.entry(entry.extent_in_text()).or_default() += 1;
    }
    let counts = Vec::from_iter(
        counts
            .iter()
            .map(|(extent, count)| format!("{count} {}", extent.words())),
    );
    format!("{} application(s): {}", entries.len(), counts.join(", "))
        .trim_end_matches([':', ' '])
        .to_owned()
}

/// Returns each cause once, with the applications that have it.
pub(crate) fn causes(entries: &[Entry]) -> Vec<String> {
    let mut by_cause = BTreeMap::<_, Vec<String>>::new();
    for entry in entries {
        for (cause, count) in entry.causes() {
            let count = count.map(|count| format!(" ({count})")).unwrap_or_default();
            by_cause
                .entry(cause)
                .or_default()
                .push(format!("{}{count}", entry.name));
        }
    }

    let paragraphs = by_cause.into_iter().flat_map(|(cause, mut names)| {
        if names.len() > MAX_NAMED + 1 {
            let more = names.split_off(MAX_NAMED).len();
            names.push(format!("and {more} more"));
        }
        [format!("- {cause}"), format!("    {}", names.join(", "))]
    });
    paragraphs.collect()
}

/// Counts the samples by their result.
fn count_samples(entries: &[Entry]) -> Option<String> {
    let mut counts = BTreeMap::<_, usize>::new();
    for sample in entries.iter().flat_map(|it| &it.samples) {
        *counts
            .entry(match sample {
                Sample::Written {
                    is_override: false, ..
                } => (0, "would change a line"),
                Sample::Written {
                    is_override: true, ..
                } => (1, "would add an override"),
                Sample::Refused(_) => (2, "would be refused"),
                Sample::NotTried(_) => (3, "not tried"),
            })
            .or_default() += 1;
    }

    let counts = Vec::from_iter(
        counts
            .iter()
            .map(|((_, words), count)| format!("{count} {words}")),
    );
    (!counts.is_empty()).then(|| {
        format!(
            "A new image tag, for one workload of each application or release: {}.",
            counts.join(", ")
        )
    })
}

/// Lists every application with the lines that its samples change, and then the causes.
pub(crate) fn listing(entries: &[Entry]) -> Vec<String> {
    let (mut lines, mut room) = (Vec::new(), MAX_SAMPLES);
    for (section, title) in [
        (
            Section::Covered,
            "Covered, with future applications below the same roots:",
        ),
        (Section::NotTried, "Watched, but not tried:"),
        (Section::PartlyCovered, "Partly covered:"),
        (Section::NotCovered, "Not covered:"),
    ] {
        let mut entries = entries
            .iter()
            .filter(|entry| entry.section() == section)
            .peekable();
        lines.extend(entries.peek().map(|_| title.to_owned()));

        for entry in entries {
            lines.push(entry.line());
            for sample in &entry.samples {
                if let (
                    Sample::Written {
                        workload, places, ..
                    },
                    1..,
                ) = (sample, room)
                {
                    lines.push(format!(
                        "    a new tag of {workload}: {}",
                        places.join("; ")
                    ));
                    room -= 1;
                }
            }
        }
    }

    lines.extend(count_samples(entries));
    let causes = causes(entries);
    lines.extend((!causes.is_empty()).then(|| "Why:".to_owned()));
    lines.extend(causes);
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_application_of_which_nothing_is_written_is_not_covered_and_each_remedy_appears_once() {
        let entry = |name: &str, reason: &str, count| Entry {
            name: name.to_owned(),
            has_target: true,
            objects: 3,
            uncovered: vec![UncoveredObjects {
                reason: reason.to_owned(),
                count,
            }],
            ..Entry::default()
        };
        let entries = [
            entry("web", "HelmValues", 1),
            entry("cache", "HelmValues", 3),
            entry("root", "Appliers", 3),
        ];

        assert_eq!(
            summary(&entries),
            "3 application(s): 1 covered, 1 partly covered, 1 not covered"
        );
        let causes = causes(&entries);
        assert_eq!((causes.len(), causes[3].trim()), (4, "web (1), cache (3)"));
    }
}
