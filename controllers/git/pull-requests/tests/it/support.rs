//! A loopback server that answers from a script and records the requests.

use std::sync::{Arc, Mutex};

use model::{BranchName, CommitId, PullRequest, RepositoryUrl, Secret};
use pull_requests::{Branches, Host, HostError, HostKind, HostSettings, NewPullRequest, connect};
use repository::api::Url;
use repository::{Credential, Endpoint, HostKeyTrust, Limits, ProxyPolicy, TlsTrust};
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

pub(crate) const HEAD: &str = "live/a#b%2F&c=\"d\"+é";
pub(crate) const TOKEN: &str = "token-0123456789abcdef";
pub(crate) const WEB_URL: &str = "https://git.test/pull";

#[derive(Clone)]
pub(crate) struct Request {
    pub(crate) url: Url,
    /// The request line and the headers.
    pub(crate) head: String,
    pub(crate) body: Value,
}

impl Request {
    async fn read(stream: &mut TcpStream, origin: &Url) -> Self {
        let mut reader = BufReader::new(stream);
        let mut head = String::new();
        while reader.read_line(&mut head).await.unwrap() > 2 {}
        let length = head
            .lines()
            .find_map(|line| line.strip_prefix("content-length: "));
        let mut body = vec![0; length.unwrap_or("0").parse().unwrap()];
        reader.read_exact(&mut body).await.unwrap();
        let url = origin.join(head.split(' ').nth(1).unwrap()).unwrap();
        let body = serde_json::from_slice(&body).unwrap_or_default();
        Self { url, head, body }
    }

    pub(crate) fn query(&self, name: &str) -> String {
        let pair = self.url.query_pairs().find(|(key, _)| key == name);
        pair.unwrap().1.into_owned()
    }
}

pub(crate) struct Script {
    pub(crate) host: Arc<dyn Host>,
    pub(crate) origin: Url,
    requests: Arc<Mutex<Vec<Request>>>,
    _server: JoinSet<()>,
}

impl Script {
    pub(crate) async fn start(kind: HostKind, replies: &[String]) -> Self {
        Self::with_labels(kind, &[], replies).await.unwrap()
    }

    /// The last reply is repeated.
    pub(crate) async fn with_labels(
        kind: HostKind,
        labels: &[&str],
        replies: &[String],
    ) -> Result<Self, String> {
        tls_provider::install();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let origin = Url::parse(&format!("http://{}", listener.local_addr().unwrap())).unwrap();
        let path = match kind {
            HostKind::AzureDevOps => "acme/shop/_git/app",
            _ => "acme/app.git",
        };
        let endpoint = Endpoint {
            url: RepositoryUrl::new(&format!("{origin}{path}")).unwrap(),
            credential: Credential::Basic {
                username: "x-token-auth".to_owned(),
                password: Secret::new(TOKEN.to_owned()),
            },
            trust: TlsTrust::System,
            host_keys: HostKeyTrust::Nobody,
            proxy: ProxyPolicy::Direct,
            limits: Limits::RECOMMENDED,
        };
        let settings = HostSettings {
            kind: Some(kind),
            api_url: Some(origin.to_string()),
            labels: labels.iter().map(|&label| label.to_owned()).collect(),
            allow_http: true,
        };
        let requests = Arc::new(Mutex::new(Vec::new()));
        let (log, base, mut replies) = (Arc::clone(&requests), origin.clone(), replies.to_vec());
        let mut server = JoinSet::new();
        server.spawn(async move {
            while let Ok((mut stream, _)) = listener.accept().await {
                let request = Request::read(&mut stream, &base).await;
                log.lock().unwrap().push(request);
                stream.write_all(replies[0].as_bytes()).await.unwrap();
                if replies.len() > 1 {
                    replies.remove(0);
                }
            }
        });
        Ok(Self {
            host: connect(&endpoint, &settings)?,
            origin,
            requests,
            _server: server,
        })
    }

    pub(crate) fn requests(&self) -> Vec<Request> {
        self.requests.lock().unwrap().clone()
    }

    pub(crate) async fn find(&self, known: Option<u64>) -> Result<Option<PullRequest>, HostError> {
        self.host.find(&branches(), known).await
    }

    pub(crate) async fn found(&self, known: Option<u64>) -> PullRequest {
        self.find(known).await.unwrap().unwrap()
    }

    pub(crate) async fn open_draft(&self, title: &str) -> Result<PullRequest, HostError> {
        let new = NewPullRequest {
            title: title.to_owned(),
            description: "new".to_owned(),
            is_draft: true,
        };
        self.host.open(&branches(), &new).await
    }
}

pub(crate) fn branches() -> Branches {
    Branches {
        head: BranchName::new(HEAD).unwrap(),
        base: BranchName::new("main").unwrap(),
    }
}

pub(crate) fn commit(digit: &str) -> CommitId {
    CommitId::new(digit.repeat(40)).unwrap()
}

/// Each header ends with CRLF.
pub(crate) fn reply(status: u16, headers: &str, body: &str) -> String {
    let length = body.len();
    format!(
        "HTTP/1.1 {status} X\r\nconnection: close\r\ncontent-length: {length}\r\n{headers}\r\n{body}"
    )
}

pub(crate) fn ok(body: Value) -> String {
    reply(200, "", &body.to_string())
}

pub(crate) fn page(kind: HostKind, items: &[Value]) -> String {
    ok(match kind {
        HostKind::AzureDevOps => json!({"value": items}),
        HostKind::BitbucketCloud => json!({"values": items}),
        _ => json!(items),
    })
}

/// Returns open pull request 7 at commit `a`, with some fields replaced.
pub(crate) fn pull(kind: HostKind, changes: &[(&str, Value)]) -> Value {
    let mut pull = match kind {
        HostKind::GitHub => json!({
            "number": 7, "html_url": WEB_URL, "state": "open", "merged_at": null, "body": null,
            "head": {"ref": HEAD, "sha": commit("a"), "repo": {"id": 1}},
            "base": {"ref": "main", "repo": {"id": 1}},
        }),
        HostKind::Gitea => json!({
            "number": 7, "html_url": WEB_URL, "state": "open", "merged": false, "body": "",
            "head": {"label": HEAD, "ref": HEAD, "sha": commit("a"), "repo_id": 1},
            "base": {"ref": "main", "repo_id": 1},
        }),
        HostKind::GitLab => json!({
            "iid": 7, "web_url": WEB_URL, "state": "opened", "sha": commit("a"),
            "source_branch": HEAD, "source_project_id": 1,
            "target_branch": "main", "target_project_id": 1,
        }),
        HostKind::AzureDevOps => json!({
            "pullRequestId": 7, "status": "active",
            "sourceRefName": format!("refs/heads/{HEAD}"), "targetRefName": "refs/heads/main",
        }),
        HostKind::BitbucketCloud => json!({
            "id": 7, "links": {"html": {"href": WEB_URL}}, "state": "OPEN", "title": "Theirs",
            "source": {"branch": {"name": HEAD}, "repository": {"full_name": "acme/app"}},
            "destination": {"branch": {"name": "main"}, "repository": {"full_name": "acme/app"}},
        }),
    };
    for (path, value) in changes {
        *path.split('/').fold(&mut pull, |pull, key| &mut pull[key]) = value.clone();
    }
    pull
}
