//! Stateful stubs of the pull request APIs of hosted services, each over a real Git server with one repository.

mod azure_devops;
mod bitbucket;
mod github;
mod gitlab;
mod message;
mod store;

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use anyhow::Result;
use futures::future::BoxFuture;
use http_body_util::Full;
use serde_json::{Value, json};

use self::message::{Call, Reply};
use self::store::Store;
use super::{Host, MergeMethod, PullRequest, State};
use crate::background::{Handler, HttpServer, Request, Response};
use crate::{Access, GitClone, GitServer, Repository};

const USER: &str = "reverser";
const TOKEN: &str = "heron-41d7b2-amber-token";
const PROTECT_MAIN: &str =
    "#!/bin/sh\n[ \"$1\" != refs/heads/main ] || { echo 'protected branch' >&2; exit 1; }\n";

/// The differences between the services.
#[derive(Clone, Copy, Debug)]
pub struct Service {
    /// See [`Host::kind`].
    pub kind: &'static str,
    /// The path of the repository's web page.
    repository: &'static str,
    /// The path of the API's root.
    api: &'static str,
    /// The path segments between the repository and the number in a pull request's web page.
    page: &'static str,
    /// In characters.
    max_description: usize,
    /// Whether deleting a branch closes its open pull request.
    closes_with_branch: bool,
    /// Returns `None` for a route or pull request that does not exist.
    answer: fn(&mut Store, &Call) -> Option<Reply>,
}

impl Service {
    pub const GITHUB: Self = github::SERVICE;
    pub const ALL: [Self; 4] = [
        github::SERVICE,
        gitlab::SERVICE,
        azure_devops::SERVICE,
        bitbucket::SERVICE,
    ];
}

/// Serves until it is dropped. It merges only branches that are up to date, and nobody may push to `main`.
pub struct Stub {
    server: HttpServer,
    api: Arc<Api>,
    service: Service,
    repository: Repository,
    git: GitServer,
}

struct Api(Mutex<Store>);

impl Stub {
    /// Starts with these files on `main`.
    pub fn start(service: Service, files: &[(&str, &str)]) -> Result<Self> {
        let git = GitServer::builder()
            .access(Access::basic(USER, TOKEN))
            .start()?;
        let repository = git.create_repository(service.repository)?;
        repository.seed(files)?;
        repository.git(&["config", "receive.denyNonFastForwards", "true"])?;
        repository.install_hook("update", PROTECT_MAIN)?;
        let api = Arc::new(Api(Mutex::new(Store {
            service,
            repository: repository.clone(),
            web_url: format!("http://{}/{}", git.address(), service.repository),
            tokens: vec![TOKEN.to_owned()],
            entries: Vec::new(),
            forks: 0,
            requests: Vec::new(),
        })));
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, 0));
        let server = HttpServer::start(address, None, Arc::<Api>::clone(&api))?;
        Ok(Self {
            server,
            api,
            service,
            repository,
            git,
        })
    }

    /// Follows each new pull request with more than a page of others, from forks with the same branch name.
    #[must_use]
    pub fn with_forks(self) -> Self {
        self.api.lock().forks = 105;
        self
    }

    /// Returns the method and response status of each API request so far.
    pub fn requests(&self) -> Vec<(String, u16)> {
        self.api.lock().requests.clone()
    }
}

impl Host for Stub {
    fn kind(&self) -> &'static str {
        self.service.kind
    }

    fn url(&self) -> String {
        self.api.lock().web_url.clone()
    }

    fn api_url(&self) -> String {
        format!("http://{}{}", self.server.address(), self.service.api)
    }

    fn credential(&self) -> Value {
        json!({"username": USER, "password": TOKEN})
    }

    fn rotate_token(&self) -> Result<Value> {
        let token = format!("{:032x}", rand::random::<u128>());
        self.api.lock().tokens = vec![TOKEN.to_owned(), token.clone()];
        Ok(json!({"username": USER, "password": token}))
    }

    fn repository(&self) -> &Repository {
        &self.repository
    }

    fn checkout(&self) -> Result<GitClone> {
        self.git.clone(self.service.repository)
    }

    fn pull_requests(&self) -> Result<Vec<PullRequest>> {
        let store = self.api.current()?;
        let own = store.entries.iter().filter(|entry| !entry.is_fork);
        Ok(own.map(|entry| entry.pull.clone()).collect())
    }

    fn merge(&self, number: u64, method: MergeMethod, deletes_branch: bool) -> Result<()> {
        self.api.current()?.merge(number, method, deletes_branch)
    }

    fn close(&self, number: u64) -> Result<()> {
        self.api.current()?.open_entry(number)?.pull.state = State::Closed;
        Ok(())
    }

    fn set_description(&self, number: u64, description: &str) -> Result<()> {
        self.api.current()?.open_entry(number)?.pull.description = description.to_owned();
        Ok(())
    }
}

impl Api {
    fn lock(&self) -> MutexGuard<'_, Store> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the store, updated with the pushes so far.
    fn current(&self) -> Result<MutexGuard<'_, Store>> {
        let mut store = self.lock();
        store.follow_branches()?;
        Ok(store)
    }

    fn respond(&self, call: &Call) -> Result<Response> {
        let mut store = self.current()?;
        let answer = store.service.answer;
        let reply = answer(&mut store, call).unwrap_or_else(|| {
            Reply::message(404, &format!("Not Found: {} {}", call.method, call.url))
        });
        store.requests.push((call.method.clone(), reply.status));
        reply.into_response()
    }
}

impl Handler for Api {
    fn answer(self: Arc<Self>, request: Request) -> BoxFuture<'static, Response> {
        Box::pin(async move {
            let call = Call::read(request).await;
            let response =
                call.and_then(|call| tokio::task::block_in_place(|| self.respond(&call)));
            response.unwrap_or_else(|error| {
                let mut response = Response::new(Full::from(format!("{error:#}")));
                *response.status_mut() = http::StatusCode::INTERNAL_SERVER_ERROR;
                response
            })
        })
    }
}
