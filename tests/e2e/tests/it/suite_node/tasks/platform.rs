//! The node with Flux, Gitea at `git.example.com`, an administrator and two developers.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use testkit::appliers::Flux;
use testkit::git::Account;
use testkit::node::{self, Node};
use testkit::pki::Authority;
use testkit::pull_requests::{Host, PullRequest, State};
use testkit::tls_proxy::TlsProxy;
use testkit::{Forwarder, Gitea, Repository, wait};

use super::shell::{Shell, page};
use crate::suite_node::guides::helm_install;
use crate::suite_node::site::{self, CA_BUNDLE, TRUST_VALUES};

pub(super) const REPOSITORY: &str = "platform";
pub(super) const HTTPS_URL: &str = "https://git.example.com/keeper/platform.git";
/// Not on port 22, so the HTTPS address does not follow from the scheme alone.
pub(super) const SSH_URL: &str = "ssh://git@git.example.com:2222/keeper/platform.git";
/// The URL in `examples/flux`.
pub(super) const EXAMPLE_URL: &str = "https://git.example.com/acme/platform.git";
pub(super) const STATUS: &str = "kubectl reverser status";
/// Where TLS ends, behind [`Platform::git_route`].
const TLS_PORT: u16 = 3443;

pub(super) struct Platform<'a> {
    pub(super) node: &'a Node,
    pub(super) gitea: Gitea,
    /// The operator's account at the Git host.
    pub(super) bot: Account,
    pub(super) admin: Shell,
    /// Has the role `edit` in `shop`.
    pub(super) alice: Shell,
    /// Has the role `edit` in `data`.
    pub(super) bob: Shell,
    /// The way to `https://git.example.com`; cut it for an outage.
    pub(super) git_route: Forwarder,
    _servers: (Flux, TlsProxy, Forwarder),
}

impl<'a> Platform<'a> {
    /// The repository is empty, and the operator is not installed.
    pub(super) fn new(node: &'a Node) -> Result<Self> {
        let authority = Authority::new("git-ca")?;
        let trust = site::load_image(node, &authority)?;
        let gitea = Gitea::start()?;
        let keys = authority.issue_server(&["git.example.com"])?;
        let https = TlsProxy::at((node::ADDRESS, TLS_PORT), &keys, gitea.http_address())?;
        let git_route = Forwarder::at(
            (node::ADDRESS, 443),
            &format!("{}:{TLS_PORT}", node::ADDRESS),
        )?;
        let ssh = Forwarder::at((node::ADDRESS, 2222), &gitea.ssh_address().to_string())?;
        let bot = gitea.create_account("reverser")?;
        gitea.create_repository(REPOSITORY, &bot)?;
        let flux = Flux::start_in(node, Path::new(CA_BUNDLE))?;

        let (admin, owner) = (Shell::new("admin", &node.admin())?, gitea.owner());
        let key = gitea.generate_key("admin")?;
        gitea.register_key(owner, key.public())?;
        let home = admin.home();
        home.write(TRUST_VALUES, trust.to_string())?;
        home.write("ca.crt", authority.certificate())?;
        let login = format!(
            "default login {} password {}\n",
            owner.name(),
            owner.password()
        );
        home.write(".netrc", login)?;
        // OpenSSH takes the home directory from the user database, so its files are named here.
        admin.run(&format!(
            "ssh-keyscan -p 2222 git.example.com > ~/known_hosts
            git config --global core.sshCommand \"ssh -F none -i {} -o UserKnownHostsFile=$HOME/known_hosts\"
            git config --global user.name Colleague
            git config --global user.email colleague@example.com",
            key.private_path().display()
        ))?;
        Ok(Self {
            node,
            gitea,
            bot,
            admin,
            alice: Shell::new("alice", &node.user("alice")?)?,
            bob: Shell::new("bob", &node.user("bob")?)?,
            git_route,
            _servers: (flux, https, ssh),
        })
    }

    /// Runs the `helm install` of a page with further options.
    pub(super) fn install(&self, path: &str, options: &str) -> Result<()> {
        let install = helm_install(&page(path)?);
        self.admin
            .run(&format!("cd; {install} {options}"))
            .map(drop)
    }

    /// Waits until Flux has deployed the example, and gives the developers their role.
    pub(super) fn admit_developers(&self) -> Result<()> {
        self.wait_until_deployed()?;
        self.admin.run(
            "kubectl wait deployment/cache -n data --for=create --timeout=2m
            kubectl create rolebinding alice -n shop --clusterrole=edit --user=alice
            kubectl create rolebinding bob -n data --clusterrole=edit --user=bob",
        )?;
        Ok(())
    }

    /// Returns a script's first line, which sets `GIT_TOKEN` to a new token with the right `read` or `write`.
    pub(super) fn new_token(&self, name: &str, right: &str) -> Result<String> {
        let scope = format!("{right}:repository");
        let token = self.gitea.create_token(&self.bot, name, &scope)?;
        Ok(format!("export GIT_TOKEN={token}\n"))
    }

    pub(super) fn repository(&self) -> Result<Repository> {
        self.gitea.repository(REPOSITORY)
    }

    pub(super) fn tip(&self) -> Result<String> {
        self.repository()?.branch("main").context("no branch main")
    }

    /// Returns the commits of all branches, with their diffs.
    pub(super) fn history(&self) -> Result<String> {
        self.repository()?.git(&["log", "--all", "--patch"])
    }

    /// Waits until a branch has a text, and returns `AUTHOR <COMMITTER'S EMAIL> SUBJECT` and the diff of the commit
    /// that has added it.
    pub(super) fn commit_with(&self, branch: &str, text: &str) -> Result<String> {
        let repository = self.repository()?;
        wait::until_ok(format!("{text:?} on {branch}"), wait::GENEROUS, || {
            repository.git(&["grep", "--fixed-strings", "-e", text, branch])?;
            let format = "--format=%an <%ce> %s";
            repository.git(&["log", "-1", "--patch", format, "-S", text, branch])
        })
    }

    /// Like [`Self::commit_with`], and checks the author.
    pub(super) fn commit_by(&self, author: &str, branch: &str, text: &str) -> Result<String> {
        let commit = self.commit_with(branch, text)?;
        ensure!(commit.starts_with(&format!("{author} <")), "{commit}");
        Ok(commit)
    }

    /// Commits the changes that a script makes in the administrator's clone, and waits until Flux has applied them.
    pub(super) fn push(&self, script: &str) -> Result<String> {
        let printed = self.admin.run(&format!(
            "git pull -q\n{script}\ngit add . && git commit -qm 'Change the platform' && git push -q"
        ))?;
        self.wait_until_deployed()?;
        Ok(printed)
    }

    /// Ends an interval of Flux, as in `kustomization/worker`.
    pub(super) fn reconcile(&self, object: &str) -> Result<()> {
        self.admin.run(&format!(
            "kubectl annotate {object} -n flux-system --overwrite --field-manager=flux reconcile.fluxcd.io/requestedAt=$(date +%s%N)"
        ))?;
        Ok(())
    }

    /// Has Flux fetch, and waits until all five Kustomizations are Ready at the tip.
    pub(super) fn wait_until_deployed(&self) -> Result<()> {
        self.reconcile("gitrepository/flux-system")?;
        let kubectl = self.node.kubectl(&self.node.admin());
        wait::until_ok("Flux to apply the tip", wait::GENEROUS, || {
            let table = kubectl.run(&["get", "kustomizations", "-n", "flux-system"])?;
            let applied = format!("Applied revision: main@sha1:{}", self.tip()?);
            ensure!(table.matches(&applied).count() == 5, "{table}");
            Ok(())
        })
    }

    /// Returns the live Deployment, as YAML.
    pub(super) fn deployment(&self, name: &str) -> Result<String> {
        let kubectl = self.node.kubectl(&self.node.admin());
        let selector = format!("--field-selector=metadata.name={name}");
        kubectl.run(&["get", "deployments", "-A", &selector, "-o", "yaml"])
    }

    pub(super) fn host(&self) -> Result<Box<dyn Host + '_>> {
        self.gitea.existing_host(REPOSITORY, &self.bot)
    }

    /// Waits for the open pull request of a branch.
    pub(super) fn pull_request(&self, head: &str) -> Result<PullRequest> {
        let host = self.host()?;
        wait::until_ok(format!("a pull request of {head}"), wait::GENEROUS, || {
            let all = host.pull_requests()?;
            let is_it = |it: &&PullRequest| it.head == head && it.state == State::Open;
            all.iter()
                .find(is_it)
                .cloned()
                .with_context(|| format!("{all:?}"))
        })
    }
}
