//! The time to commit and push files of a large folder, compared with the `git` command line.
//!
//! Both sides take turns changing the same files in equal repositories. Ours commits in the local store, packs, pushes
//! and stores the objects, and reuses its connections like a branch writer. git runs `git commit --all` and `git push`,
//! with a new connection each time; writing the working tree is not counted.
//!
//! We have no file transport, so those rows compare git's with ours over HTTP.

use std::fmt;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use model::{BranchName, CommitId, RepoPath, RepositoryUrl, Signature};
use repository::{
    Attempt, CommitText, Credential, Endpoint, HostKeyTrust, HttpRemote, KnownHosts, Limits,
    ObjectFormat, ProxyPolicy, PushOutcome, PushRequest, Remote, SecretData, SshRemote, Store,
    TlsTrust, TreeEdit,
};
use testkit::{GitClone, GitServer, Repository, SshServer, Workbench};
use tokio::runtime::Runtime;
use tokio_util::sync::CancellationToken;

/// The default number of files.
const FILES: usize = 10_000;
const FOLDER: &str = "clusters/prod/team-a/configmaps";
/// How many of them change in one commit.
const CHANGES: [usize; 3] = [1, 10, 1_000];
/// The number of measured commits, after one for warm-up.
const ROUNDS: usize = 5;
/// The name of the repository that all others are copied from.
const ORIGINAL: &str = "original";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Transport {
    Http,
    Ssh,
    File,
}

/// How long one commit took.
#[derive(Clone, Copy)]
struct Timing {
    commit: Duration,
    push: Duration,
}

impl Timing {
    fn total(self) -> Duration {
        self.commit + self.push
    }
}

impl fmt::Display for Timing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [commit, push, total] = [self.commit, self.push, self.total()].map(milliseconds);
        write!(f, "{commit:>9.1} {push:>8.1} {total:>8.1}")
    }
}

/// The Git servers, and the directory of our stores.
struct Fixture {
    ssh: SshServer,
    server: GitServer,
    runtime: Runtime,
    bench: Workbench,
    files: usize,
}

/// Both sides for one transport.
struct Pair {
    transport: Transport,
    ours: Option<Ours>,
    git: GitSide,
    round: usize,
}

pub(crate) fn run(files: &[usize]) -> Result<()> {
    // It may be installed already.
    tls_provider::install();
    let files = files.first().copied().unwrap_or(FILES);
    let fixture = Fixture::new(files)?;
    let mut pairs = [Transport::Http, Transport::Ssh, Transport::File]
        .into_iter()
        .map(|transport| Pair::new(&fixture, transport))
        .collect::<Result<Vec<_>>>()?;
    println!("commit and push in a folder of {files} files, medians of {ROUNDS}, milliseconds");
    println!(
        "{:<5} {:>7} | {:>9} {:>8} {:>8} | {:>9} {:>8} {:>8} | ours/git",
        "way", "changes", "ours: com", "push", "both", "git: com", "push", "both"
    );
    for changes in CHANGES.into_iter().filter(|changes| *changes <= files) {
        let mut over_http = None;
        for pair in &mut pairs {
            let (ours, git) = pair.measure(files, changes)?;
            over_http = over_http.or(ours);
            let against = ours.or(over_http).map_or(Duration::ZERO, Timing::total);
            let ratio = against.as_secs_f64() / git.total().as_secs_f64();
            let shown = ours.map_or(format!("{:>27}", "ours over http"), |ours| ours.to_string());
            let transport = pair.transport;
            println!("{transport:<5} {changes:>7} | {shown} | {git} | {ratio:>8.2}");
        }
    }
    for pair in &pairs {
        pair.check(&fixture)?;
    }
    Ok(())
}

impl fmt::Display for Transport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Http => "http",
            Self::Ssh => "ssh",
            Self::File => "file",
        })
    }
}

impl Fixture {
    fn new(files: usize) -> Result<Self> {
        let server = GitServer::start()?;
        let seed: Vec<_> = (0..files).map(|at| (path(at), text(at, 0))).collect();
        let seed: Vec<_> = seed
            .iter()
            .map(|(path, text)| (path.as_str(), text.as_str()))
            .collect();
        server.create_repository(ORIGINAL)?.seed(&seed)?;
        Ok(Self {
            ssh: SshServer::serving(&server)?,
            server,
            runtime: Runtime::new().context("cannot start a runtime")?,
            bench: Workbench::new("publish")?,
            files,
        })
    }

    /// Makes a repository that is a copy of the original one.
    fn copy(&self, name: &str) -> Result<Repository> {
        let original = self.server.repository(ORIGINAL)?;
        let copy = self.server.create_repository(name)?;
        let from = original.path().display().to_string();
        copy.git(&["fetch", "--quiet", &from, "main:main"])?;
        Ok(copy)
    }

    fn remote(&self, transport: Transport, repository: &str) -> Result<Option<Box<dyn Remote>>> {
        let (runtime, cancel) = (self.runtime.handle().clone(), CancellationToken::new());
        let endpoint = |url: String, credential, host_keys| {
            anyhow::Ok(Endpoint {
                url: RepositoryUrl::new(&url)?,
                credential,
                trust: TlsTrust::System,
                host_keys,
                proxy: ProxyPolicy::Direct,
                limits: Limits::RECOMMENDED,
            })
        };
        Ok(match transport {
            Transport::File => None,
            Transport::Http => {
                let url = self.server.url(repository);
                let endpoint = endpoint(url, Credential::Anonymous, HostKeyTrust::Nobody)?;
                Some(Box::new(HttpRemote::new(&endpoint, runtime, cancel)?))
            }
            Transport::Ssh => {
                let key = self.ssh.client_key().private().as_bytes().to_vec();
                let secret: SecretData = [("ssh-privatekey".to_owned(), key)].into_iter().collect();
                let known = self.ssh.known_hosts();
                let known = KnownHosts::parse(known.as_bytes(), "the bench")?;
                let endpoint = endpoint(
                    self.ssh.url(repository),
                    Credential::from_secret_data(&secret)?,
                    HostKeyTrust::Known(known),
                )?;
                Some(Box::new(SshRemote::new(&endpoint, runtime, cancel)?))
            }
        })
    }
}

impl Pair {
    fn new(fixture: &Fixture, transport: Transport) -> Result<Self> {
        let name = ours_of(transport);
        let ours = match fixture.remote(transport, &name)? {
            None => None,
            Some(remote) => {
                fixture.copy(&name)?;
                Some(Ours::new(remote, &fixture.bench.path(&name))?)
            }
        };
        fixture.copy(&git_of(transport))?;
        Ok(Self {
            transport,
            ours,
            git: GitSide::new(fixture, transport)?,
            round: 0,
        })
    }

    /// Changes so many files on both sides, several times, and returns the medians.
    fn measure(&mut self, files: usize, changes: usize) -> Result<(Option<Timing>, Timing)> {
        let (mut ours, mut git) = (Vec::new(), Vec::new());
        for round in 0..=ROUNDS {
            self.round += 1;
            let edits: Vec<_> = (0..changes)
                .map(|change| (self.round * 7_919 + change) % files)
                .map(|at| (path(at), text(at, self.round)))
                .collect();
            let timing = self.ours.as_mut().map(|ours| ours.publish(&edits));
            let plain = self.git.publish(&edits)?;
            if round > 0 {
                ours.extend(timing.transpose()?);
                git.push(plain);
            }
        }
        let git = median(git).context("git published nothing")?;
        Ok((median(ours), git))
    }

    /// Fails unless every commit of both sides is there, whole, and ends in the same files.
    fn check(&self, fixture: &Fixture) -> Result<()> {
        let mut trees = Vec::new();
        let ours = self.ours.as_ref().map(|_| ours_of(self.transport));
        for name in ours.into_iter().chain([git_of(self.transport)]) {
            let repository = fixture.server.repository(&name)?;
            repository.git(&["fsck", "--full", "--strict"])?;
            let commits = repository.commits("main")?.len();
            ensure!(commits == self.round + 1, "{name}: {commits} commits");
            let listed = repository.files("main")?.len();
            ensure!(listed == fixture.files, "{name}: {listed} files");
            trees.push(repository.git(&["rev-parse", "main^{tree}"])?);
        }
        trees.dedup();
        ensure!(trees.len() == 1, "the sides differ: {trees:?}");
        Ok(())
    }
}

fn ours_of(transport: Transport) -> String {
    format!("{transport}-ours")
}

fn git_of(transport: Transport) -> String {
    format!("{transport}-git")
}

/// The publish path of a branch writer.
struct Ours {
    remote: Box<dyn Remote>,
    store: Store,
    base: CommitId,
    branch: BranchName,
}

impl Ours {
    fn new(mut remote: Box<dyn Remote>, folder: &std::path::Path) -> Result<Self> {
        let branch = BranchName::new("main")?;
        let refs = remote.ls_remote()?;
        let base = refs.branch(&branch).context("no branch main")?.clone();
        let mut store = Store::create(folder, ObjectFormat::Sha1)?;
        remote.fetch(&mut store, &base, None)?;
        Ok(Self {
            remote,
            store,
            base,
            branch,
        })
    }

    fn publish(&mut self, edits: &[(String, String)]) -> Result<Timing> {
        let edits = edits
            .iter()
            .map(|(path, text)| {
                anyhow::Ok(TreeEdit {
                    path: RepoPath::new(path.as_str())?,
                    content: Some(text.clone().into_bytes()),
                })
            })
            .collect::<Result<Vec<_>>>()?;
        let text = CommitText {
            message: "chore: sync".to_owned(),
            author: Signature::default(),
            committer: Signature::default(),
            time_ms: 1_700_000_000_000,
        };
        let start = Instant::now();
        let mut attempt = Attempt::new(&self.store, Some(&self.base))?;
        let new = attempt
            .commit(&edits, &text)?
            .context("the edits change nothing")?;
        let commit = start.elapsed();
        let request = PushRequest {
            branch: self.branch.clone(),
            expected: Some(self.base.clone()),
            new,
            pack: attempt.pack()?,
            parent_check: None,
            must_be_empty: false,
        };
        match self.remote.push(&request) {
            PushOutcome::Landed { tip } => self.base = tip,
            other => bail!("the push did not land: {other:?}"),
        }
        self.store.accept(attempt)?;
        let push = start.elapsed() - commit;
        Ok(Timing { commit, push })
    }
}

/// The `git` command line in a clone.
struct GitSide(GitClone);

impl GitSide {
    fn new(fixture: &Fixture, transport: Transport) -> Result<Self> {
        let name = git_of(transport);
        let clone = match transport {
            Transport::Ssh => fixture.ssh.clone(&name)?,
            Transport::Http | Transport::File => fixture.server.clone(&name)?,
        };
        if transport == Transport::File {
            let path = fixture
                .server
                .repository(&name)?
                .path()
                .display()
                .to_string();
            clone.git(&["remote", "set-url", "origin", &path])?;
        }
        Ok(Self(clone))
    }

    fn publish(&self, edits: &[(String, String)]) -> Result<Timing> {
        for (path, text) in edits {
            self.0.write(path, text)?;
        }
        let start = Instant::now();
        self.0
            .git(&["commit", "--quiet", "--all", "--message", "chore: sync"])?;
        let commit = start.elapsed();
        self.0.push()?;
        let push = start.elapsed() - commit;
        Ok(Timing { commit, push })
    }
}

fn path(at: usize) -> String {
    format!("{FOLDER}/config-{at:05}.yaml")
}

fn text(at: usize, round: usize) -> String {
    format!(
        "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: config-{at:05}\n  namespace: team-a\n  labels:\n    app.kubernetes.io/name: service-{at}\n    app.kubernetes.io/part-of: platform\ndata:\n  # How much is logged.\n  logLevel: info\n  round: \"{round}\"\n  endpoint: https://service-{at}.example.com/api\n  limits.conf: |\n    max-connections = 100\n    timeout = 30s\n    retries = 3\n"
    )
}

/// Returns the median by total time.
fn median(mut timing: Vec<Timing>) -> Option<Timing> {
    timing.sort_unstable_by_key(|timing| timing.total());
    timing.get(timing.len() / 2).copied()
}

fn milliseconds(timing: Duration) -> f64 {
    timing.as_secs_f64() * 1000.0
}
