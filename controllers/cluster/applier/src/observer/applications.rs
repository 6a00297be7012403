//! The observer of a target with `spec.appliers`. It lists the appliers, and has [`Coverage`] decide which count.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use applier_api::census::{Census, Listed};
use applier_api::client::Api;
use applier_api::coverage::{ClusterNames, Coverage, Row, Rules};
use model::live_appliers::RepositoryLayout;
use model::observation::{ApplierState, Reading};
use model::{ApplierOwner, ApplierRole, CommitId, FileTree, FolderPath};
use tokio::time::Instant;

use super::read::Unread;
use super::{Found, Observer};

/// Beyond this many appliers, a list is cheaper than a request for each.
const MAX_SINGLE_READS: usize = 5;
/// How long a new applier may be missing from its parent's inventory, and how often it is looked for meanwhile.
const ADOPTION_WAIT: Duration = Duration::from_secs(30);
const ADOPTION_POLL: Duration = Duration::from_secs(2);

/// `spec.appliers`, and what else decides about the coverage.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Roots {
    pub names: Vec<String>,
    pub cluster: ClusterNames,
    /// The namespaces that the KubeProvider grants; `None` for all.
    pub namespaces: Option<Vec<String>>,
    /// The folders of other targets, each with its target.
    pub held: Vec<(FolderPath, String)>,
    pub edits_shared_files: bool,
    pub shared_with: Vec<String>,
    pub layout: RepositoryLayout,
    pub takes_all_routes: bool,
}

/// The last list, and what was decided about it.
pub(super) struct Listing {
    census: Census,
    coverage: Arc<Coverage>,
    /// The position of each applier in the census.
    positions: BTreeMap<ApplierOwner, usize>,
    commit: Option<CommitId>,
    listed_at: Instant,
    /// Until when the list is repeated for a new applier.
    adopting_until: Instant,
}

impl Observer {
    /// Returns when a list may cover more, before the next poll.
    pub(super) fn next_listing(&self) -> Option<Instant> {
        self.subject.roots.as_ref()?;
        let Some(listing) = &self.listing else {
            return Some(Instant::now());
        };
        let base = self.link.as_ref().and_then(super::Link::tip);
        let has_new_commit =
            listing.coverage.awaits_commit && base.is_some() && base != listing.commit;
        (has_new_commit || listing.listed_at < listing.adopting_until)
            .then(|| listing.listed_at + ADOPTION_POLL)
    }

    /// Reads these appliers, or all. One that is not covered is reported as gone.
    pub(super) async fn read_applications(
        &mut self,
        wanted: &BTreeSet<ApplierOwner>,
        is_all: bool,
        is_poll: bool,
    ) -> Result<Vec<(ApplierOwner, Reading)>, Unread> {
        let is_listed = is_all || wanted.len() > MAX_SINGLE_READS || !self.reread(wanted).await?;
        if is_listed {
            self.list(is_poll).await?;
        }
        let Some(listing) = &self.listing else {
            return Ok(Vec::new());
        };

        let mut readings = BTreeMap::new();
        for row in listing
            .coverage
            .covered()
            .filter(|row| is_listed || wanted.contains(&row.owner))
        {
            let listed = &listing.census.appliers[listing.positions[&row.owner]];
            readings.extend(
                row.followed
                    .map(|followed| (row.owner.clone(), listed.readings[followed].clone())),
            );
        }
        for owner in wanted
            .iter()
            .cloned()
            .chain(std::mem::take(&mut self.uncovered))
        {
            readings.entry(owner).or_insert_with(|| Reading {
                state: ApplierState::Gone,
                ..Reading::default()
            });
        }

        self.publish().await;
        let state = self.state.borrow();
        for (owner, reading) in &mut readings {
            reading.is_failing = state
                .findings
                .appliers
                .get(owner)
                .is_some_and(|it| it.is_failing == Some(true));
        }
        Ok(readings.into_iter().collect())
    }

    /// Finds out whether a mark names a covered applier.
    pub(super) async fn look_up_application(&mut self, owner: &ApplierOwner) -> Result<(), Unread> {
        let may_be_covered = |listing: &Listing| {
            let row = listing.coverage.rows.iter().find(|row| row.owner == *owner);
            owner.kind().is_some()
                && listing.listed_at < self.work_started
                && row.is_none_or(|row| row.followed.is_some() || row.has_root)
        };
        let has_stand_in = self.state.borrow().last_known().is_some();
        if !has_stand_in && self.listing.as_ref().is_none_or(may_be_covered) {
            self.list(false).await?;
            if self.publish().await {
                // The branch writer has to learn of it.
                self.polled_at = None;
            }
        }

        self.state.send_modify(|state| {
            if !state.findings.appliers.contains_key(owner) {
                state.others.insert(owner.clone(), Instant::now());
                state
                    .releases
                    .entry(owner.clone())
                    .or_insert(ApplierRole::Other);
            }
        });
        Ok(())
    }

    fn api(&self) -> Api {
        Api(self.state.borrow().clients.of_appliers.clone())
    }

    /// Returns whether each is as it was listed, apart from its applies.
    async fn reread(&mut self, wanted: &BTreeSet<ApplierOwner>) -> Result<bool, Unread> {
        let api = self.api();
        let Some(listing) = &mut self.listing else {
            return Ok(false);
        };

        for position in wanted
            .iter()
            .filter_map(|owner| listing.positions.get(owner))
        {
            let known = &mut listing.census.appliers[*position];
            match Listed::read(&api, &known.shape.applier)
                .await
                .map_err(Unread::Failed)?
            {
                Some(listed) if listed.shape == known.shape => *known = listed,
                _ => return Ok(false),
            }
        }
        Ok(true)
    }

    /// Only a poll decides again because of a commit, since each edit makes one.
    async fn list(&mut self, is_poll: bool) -> Result<(), Unread> {
        let (Some(roots), listed_at) = (self.subject.roots.clone(), Instant::now()) else {
            return Ok(());
        };
        // Without a commit, each retry would list all appliers in vain.
        let inspection = self.host.inspection_of(&self.subject.target).await;
        let inspection = inspection
            .filter(|inspection| inspection.base().is_some())
            .ok_or(Unread::NoCommit)?;
        let census = Census::read(&self.api(), roots.namespaces.as_deref())
            .await
            .map_err(Unread::Failed)?;
        let base = inspection.base().ok_or(Unread::NoCommit)?;

        if let Some(known) = &mut self.listing {
            // Edits of the appliers that it hides would be ignored.
            if census.hides_any_of(&known.census) {
                return Err(Unread::Failed(census.denials.join("; ")));
            }
            let may_differ =
                known.commit != base.commit && (is_poll || known.coverage.awaits_commit);
            let is_due = is_poll && known.coverage.is_provisional;
            if !may_differ && !is_due && census.has_shape_of(&known.census) {
                (known.census, known.listed_at) = (census, listed_at);
                return Ok(());
            }
        }

        let is_own = self.own_sources(&census).await?;
        let (subject, commit) = (self.subject.clone(), base.commit.clone());
        let catalogs = self
            .host
            .catalogs_of(&subject.target)
            .await
            .filter(|_| subject.edits_helm_values);
        let work = tokio::task::spawn_blocking(move || {
            let files = base.files(&FolderPath::root()).ok()?;
            let rules = Rules {
                roots: &roots.names,
                cluster: &roots.cluster,
                folder: &subject.folder,
                held: &roots.held,
                edits_helm_values: subject.edits_helm_values,
                edits_shared_files: roots.edits_shared_files,
                shared_with: &roots.shared_with,
                layout: &roots.layout,
                takes_all_routes: roots.takes_all_routes,
                sources: &inspection.sources(),
                files_at: &|commit| base.files_at(commit),
                is_own_source: &|source| {
                    source.is_in(&subject.repository) && is_own.contains(&source.branch)
                },
            };
            let tree = FileTree {
                files: &files,
                contents: base.as_ref(),
            };
            let mut program = catalogs.and_then(|it| it.helm(&subject.target));
            let mut charts = program.as_mut().map(|it| helm::ParentCharts(&mut **it));
            let helm = charts.as_mut().map(|it| it as _);
            let coverage =
                Coverage::decide(&census, &rules, tree, &inspection.documents, helm).ok()?;
            Some((census, coverage))
        });
        let (census, coverage) = work.await.ok().flatten().ok_or(Unread::NoCommit)?;

        let known = self.listing.take();
        let is_new_orphan = |row: &Row| {
            !row.has_root
                && row.followed.is_some()
                && known
                    .as_ref()
                    .is_some_and(|known| !known.positions.contains_key(&row.owner))
        };
        let adopting_until = match coverage.rows.iter().any(is_new_orphan) {
            true => listed_at + ADOPTION_WAIT,
            false => known.map_or(listed_at, |known| known.adopting_until),
        };
        let positions = census
            .appliers
            .iter()
            .enumerate()
            .map(|(position, listed)| (listed.shape.owner.clone(), position));
        self.listing = Some(Listing {
            positions: positions.collect(),
            coverage: Arc::new(coverage),
            census,
            commit,
            listed_at,
            adopting_until,
        });
        Ok(())
    }

    /// Returns the revisions that name the target's branch, or the base of its pull requests.
    async fn own_sources(&self, census: &Census) -> Result<BTreeSet<String>, Unread> {
        let mut names = BTreeSet::from([self.subject.branch.as_str(), "HEAD"]);
        names.extend(self.subject.base.as_deref());
        let deployments = census
            .appliers
            .iter()
            .flat_map(|listed| &listed.shape.deployments);
        names.extend(
            deployments
                .flat_map(|deployment| &deployment.source)
                .map(|source| source.branch.as_str()),
        );

        let mut own = BTreeSet::new();
        for name in names {
            if self.is_own_branch(name).await? {
                own.insert(name.to_owned());
            }
        }
        Ok(own)
    }

    /// Gives the listing to the watches and the reconciler. Returns whether it is news.
    async fn publish(&mut self) -> bool {
        let Some(Listing {
            census,
            coverage,
            positions,
            listed_at,
            ..
        }) = &self.listing
        else {
            return false;
        };
        let failing = |row: &Row| census.appliers[positions[&row.owner]].is_failing;

        let is_news = self.state.send_if_modified(|state| {
            let mut is_news = false;
            if state
                .findings
                .coverage
                .as_ref()
                .is_none_or(|known| !Arc::ptr_eq(known, coverage))
            {
                is_news = state
                    .findings
                    .coverage
                    .replace(Arc::clone(coverage))
                    .as_ref()
                    != Some(coverage);
                state.findings.last_known = None;
                let before = std::mem::take(&mut state.findings.appliers);
                for row in &coverage.rows {
                    if row.is_covered && row.followed.is_some() {
                        let is_failing = before.get(&row.owner).and_then(|found| found.is_failing);
                        state.others.remove(&row.owner);
                        state.findings.appliers.insert(
                            row.owner.clone(),
                            found(row, &census.appliers[positions[&row.owner]], is_failing),
                        );
                    } else {
                        state.others.insert(row.owner.clone(), *listed_at);
                        state.releases.insert(
                            row.owner.clone(),
                            if row.is_covered {
                                ApplierRole::Own
                            } else {
                                ApplierRole::Other
                            },
                        );
                    }
                }
                self.uncovered.extend(
                    before
                        .into_keys()
                        .filter(|owner| !state.findings.appliers.contains_key(owner)),
                );
            }

            for row in coverage.covered() {
                if let Some(found) = state.findings.appliers.get_mut(&row.owner) {
                    let is_failing = failing(row).or(found.is_failing);
                    is_news |= std::mem::replace(&mut found.is_failing, is_failing) != is_failing;
                }
            }
            is_news
        });

        if is_news {
            self.host.wake_target(&self.subject.target).await;
        }
        is_news
    }
}

fn found(row: &Row, listed: &Listed, is_failing: Option<bool>) -> Found {
    Found {
        applier: Some(row.applier.clone()),
        state: ApplierState::Applying,
        path: row.path.clone(),
        build: row.builds.first().cloned(),
        substitutes: listed
            .shape
            .deployments
            .iter()
            .any(|deployment| deployment.substitutes),
        is_failing,
        ..Found::default()
    }
}
