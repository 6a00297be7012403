//! Implements [`Host`] once for every [`HostApi`].

use std::sync::Arc;

use model::{PullRequest, PullRequestState};
use repository::api::Method;
use serde_json::Value;

use crate::error::{HostError, HostErrorKind, Result};
use crate::hosts::{Filter, HostApi, MAX_TITLE_CHARS, State, Summary};
use crate::names::{RefusedName, add_each};
use crate::{Branches, Call, Host, HostKind, NewPullRequest, json};

const MAX_PAGES: usize = 20;

pub(crate) struct Adapter<A> {
    api: A,
    labels: Vec<String>,
}

/// A pull request between the wanted branches.
struct Candidate {
    summary: Summary,
    pull: Value,
}

impl Candidate {
    fn is_open(&self) -> bool {
        self.summary.state == State::Open
    }
}

/// Returns the open one, or else the last to end. That need not be the newest, since an older one can be reopened.
fn latest(candidates: impl IntoIterator<Item = Candidate>) -> Option<Candidate> {
    candidates
        .into_iter()
        .max_by_key(|one| (one.is_open(), one.summary.ended_at, one.summary.number))
}

impl<A: HostApi> Adapter<A> {
    pub(crate) fn host(api: A, labels: &[String]) -> Arc<dyn Host> {
        let labels = labels.to_vec();
        Arc::new(Self { api, labels })
    }

    fn candidate(&self, branches: &Branches, pull: Value) -> Result<Option<Candidate>> {
        if !self.api.is_between(&pull, branches)? {
            return Ok(None);
        }
        let summary = self.api.summary(&pull)?;
        Ok(Some(Candidate { summary, pull }))
    }

    async fn read(&self, branches: &Branches, number: u64) -> Result<Option<Candidate>> {
        let pull = self
            .api
            .client()
            .pull_request(A::COLLECTION, number)
            .await?;
        pull.map_or(Ok(None), |pull| self.candidate(branches, pull))
    }

    /// Reads pages until one has a match. Hosts may ignore a filter, so each item is checked.
    async fn search(&self, branches: &Branches, filter: Filter) -> Result<Option<Candidate>> {
        let mut url = self.api.list_url(branches, filter);
        for _ in 0..MAX_PAGES {
            let page = self.api.page(url).await?;
            let mut candidates = Vec::new();
            for pull in page.items {
                candidates.extend(self.candidate(branches, pull)?);
            }
            candidates.retain(|one| filter == Filter::All || one.is_open());
            match (latest(candidates), page.next) {
                (Some(found), _) if A::LISTS_ARE_ABRIDGED => {
                    let whole = self.read(branches, found.summary.number).await?;
                    return whole.map(Some).ok_or_else(|| {
                        HostError::unexpected("a listed pull request cannot be read")
                    });
                }
                (None, Some(next)) => url = next,
                (found, _) => return Ok(found),
            }
        }
        match filter {
            Filter::Open => Err(HostError::failed(format!(
                "cannot tell whether {} has a pull request: the host lists more than {MAX_PAGES} pages of open ones",
                branches.head
            ))),
            // A long history must not block a branch's first pull request.
            Filter::All => Ok(None),
        }
    }

    async fn resolve(&self, candidate: Candidate) -> Result<Option<PullRequest>> {
        let Candidate { summary, pull } = candidate;
        let state = match summary.state {
            State::Open => Some(PullRequestState::Open),
            State::Merged => self
                .api
                .final_head(&pull)
                .await?
                .map(PullRequestState::Merged),
            State::Closed => self
                .api
                .final_head(&pull)
                .await?
                .map(PullRequestState::Closed),
        };
        let description = json::text_or_empty(&pull, A::DESCRIPTION)?.to_owned();
        let title = json::text_or_empty(&pull, "/title")?.to_owned();
        Ok(state.map(|state| PullRequest {
            number: summary.number,
            url: summary.url.into(),
            state,
            title,
            description,
        }))
    }

    async fn create(&self, branches: &Branches, new: &NewPullRequest) -> Result<Candidate> {
        if A::CREATE_OVERWRITES
            && let Some(open) = self.search(branches, Filter::Open).await?
        {
            return Ok(open);
        }
        let body = self
            .api
            .with_defaults(A::create_body(branches, new))
            .await?;
        match self
            .api
            .client()
            .write(Method::POST, A::COLLECTION, body)
            .await
        {
            Ok(pull) => self.candidate(branches, pull)?.ok_or_else(|| {
                HostError::unexpected("the new pull request is between other branches")
            }),
            // One may be open already, or only the response was lost.
            Err(error) if error.kind == HostErrorKind::Failed && error.retry_after.is_none() => {
                self.search(branches, Filter::Open).await?.ok_or(error)
            }
            Err(error) => Err(error),
        }
    }
}

impl<A: HostApi> Host for Adapter<A> {
    fn kind(&self) -> HostKind {
        A::KIND
    }

    fn find<'a>(
        &'a self,
        branches: &'a Branches,
        known: Option<u64>,
    ) -> Call<'a, Option<PullRequest>> {
        Box::pin(async move {
            let mut found = match known {
                Some(number) => self.read(branches, number).await?,
                None => None,
            };
            for filter in [Filter::Open, Filter::All] {
                if !found.as_ref().is_some_and(Candidate::is_open) {
                    let listed = self.search(branches, filter).await?;
                    found = latest(found.into_iter().chain(listed));
                }
            }
            match found {
                Some(found) => self.resolve(found).await,
                None => Ok(None),
            }
        })
    }

    fn is_closed<'a>(&'a self, branches: &'a Branches, number: u64) -> Call<'a, bool> {
        Box::pin(async move {
            let found = self.read(branches, number).await?;
            Ok(found.is_some_and(|it| it.summary.state == State::Closed))
        })
    }

    fn open<'a>(
        &'a self,
        branches: &'a Branches,
        new: &'a NewPullRequest,
    ) -> Call<'a, PullRequest> {
        Box::pin(async move {
            let opened = self.resolve(self.create(branches, new).await?).await?;
            opened.ok_or_else(|| HostError::unexpected("the new pull request is not open"))
        })
    }

    fn has_follow_up(&self) -> bool {
        !self.labels.is_empty() || A::OMITS_DEFAULT_REVIEWERS
    }

    fn label(&self, number: u64) -> Call<'_, Vec<RefusedName>> {
        Box::pin(async move {
            if self.labels.is_empty() {
                return Ok(Vec::new());
            }
            let if_skipped = "the repository lacks it, or the token may not set labels";
            add_each(&self.labels, if_skipped, |labels| {
                self.api.add_labels(number, labels)
            })
            .await
        })
    }

    fn request_reviews<'a>(
        &'a self,
        number: u64,
        reviewers: &'a [String],
    ) -> Call<'a, Vec<RefusedName>> {
        Box::pin(async move {
            if reviewers.is_empty() && !A::OMITS_DEFAULT_REVIEWERS {
                return Ok(Vec::new());
            }
            let if_skipped = match self.kind() {
                HostKind::GitLab => {
                    "GitLab Free keeps only one reviewer, and every tier only members of the project"
                }
                _ => "they have no access to the repository, or are the operator's own account",
            };
            add_each(reviewers, if_skipped, |names| {
                self.api.add_reviewers(number, names)
            })
            .await
        })
    }

    fn update<'a>(
        &'a self,
        number: u64,
        title: Option<&'a str>,
        description: &'a str,
    ) -> Call<'a, ()> {
        Box::pin(async move {
            let mut fields =
                Value::from_iter([(A::DESCRIPTION.trim_start_matches('/'), description)]);
            if let Some(title) = title {
                fields["title"] = String::from_iter(title.chars().take(MAX_TITLE_CHARS)).into();
            }
            let pull = self.api.edit(number, fields).await?;
            self.api.summary(&pull).map(drop)
        })
    }

    fn close(&self, number: u64) -> Call<'_, ()> {
        Box::pin(async move {
            let pull = self.api.close(number).await?;
            match self.api.summary(&pull)?.state {
                State::Open => Err(HostError::failed(format!(
                    "the host did not close pull request {number}"
                ))),
                State::Merged | State::Closed => Ok(()),
            }
        })
    }

    fn max_description(&self) -> usize {
        A::MAX_DESCRIPTION
    }
}
