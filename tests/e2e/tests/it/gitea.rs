//! Mirroring to an empty Gitea repository: rejections are reported with Gitea's message, and retried.

use std::time::Instant;

use e2e::env::{EnvOptions, FOLDER, REPOSITORY, TEAM, TestEnv};
use serde_json::{Value, json};
use testkit::git::Account;
use testkit::{GitClone, Gitea, wait};

use crate::push_receiver;

/// The account that pushes.
const BOT: &str = "reverser";
const PROTECTED: &str = "Not allowed to push to protected branch main";

#[test]
#[ignore = "suite gitea"]
fn signed_commits_reach_gitea_over_http_after_rejections_and_token_rotation() {
    let gitea = Gitea::start().unwrap();
    let bot = gitea.create_account(BOT).unwrap();
    gitea.create_repository(REPOSITORY, &bot).unwrap();
    let token = |name: &str, scope: &str| gitea.create_token(&bot, name, scope).unwrap();
    let first = json!({"username": BOT, "password": token("first", "write:repository")});
    let mut mirror = Mirror::of(&gitea, &gitea.url(REPOSITORY), &first);
    mirror.sign_as(&bot);
    mirror.env.start_operator().unwrap();

    // The repository has no branch yet.
    mirror.set_color("green");
    mirror.wait_color("green");
    mirror.env.wait_ready("demo").unwrap();
    mirror.make_verified(&bot);
    check_protected_branch(&gitea, &mirror);

    // Reading is enough to open a session, so it is the push that is refused.
    gitea.set_permission(REPOSITORY, &bot, "read").unwrap();
    mirror.set_color("blue");
    let denied = "User permission denied for writing";
    mirror.wait_state("gitbranch/main", "False PushRefused", denied);
    gitea.set_permission(REPOSITORY, &bot, "write").unwrap();
    mirror.wait_color("blue");

    // A revoked, a read-only and a writable token in turn. The single edit must be retried throughout.
    gitea.delete_token(&bot, "first").unwrap();
    mirror.set_color("amber");
    let gone = "does not accept the credential (HTTP 401)";
    mirror.wait_state("gitbranch/main", "False PushSessionFailed", gone);
    mirror.reconcile_provider();
    mirror.wait_state("gitprovider/platform", "False ConnectionFailed", gone);
    mirror.apply_credential(&json!({"password": token("reader", "read:repository")}));
    let denied = "not allowed to do this (HTTP 403)";
    mirror.wait_state("gitbranch/main", "False PushSessionFailed", denied);
    mirror.apply_credential(&json!({"bearerToken": token("second", "write:repository")}));
    mirror.wait_color("amber");
    mirror.wait_state("gitprovider/platform", "True Succeeded", "can be read");
    mirror.env.wait_ready("demo").unwrap();
    mirror.env.stop_operator().unwrap();

    let clone = gitea.clone(REPOSITORY, gitea.owner()).unwrap();
    check_history(&clone, &["green", "red", "violet", "blue", "amber"]);
    for commit in clone.log("%H").unwrap() {
        let result = gitea.verification(REPOSITORY, &commit).unwrap();
        assert!(result.verified, "{commit}: {result:?}");
        assert_eq!(result.signer, bot.address());
    }
}

#[test]
#[ignore = "suite gitea"]
fn ssh_pushes_are_retried_until_the_deploy_key_may_write() {
    let gitea = Gitea::start().unwrap();
    let bot = gitea.create_account(BOT).unwrap();
    gitea.create_repository(REPOSITORY, &bot).unwrap();
    let key = gitea.generate_key("deploy").unwrap();
    let number = gitea
        .add_deploy_key(REPOSITORY, key.public(), false)
        .unwrap();
    let credential = json!({
        "ssh-privatekey": key.private(),
        "known_hosts": gitea.known_hosts(),
    });
    let mut mirror = Mirror::of(&gitea, &gitea.ssh_url(REPOSITORY), &credential);
    mirror.env.start_operator().unwrap();
    mirror.set_color("green");
    mirror.wait_state("gitprovider/platform", "True Succeeded", "can be read");
    let words = format!("is not authorized to write to keeper/{REPOSITORY}");
    mirror.wait_state("gitbranch/main", "False PushSessionFailed", &words);
    gitea.remove_deploy_key(REPOSITORY, number).unwrap();
    gitea
        .add_deploy_key(REPOSITORY, key.public(), true)
        .unwrap();
    mirror.wait_color("green");
    mirror.env.wait_ready("demo").unwrap();

    gitea.protect_branch(REPOSITORY, "main").unwrap();
    mirror.set_color("red");
    mirror.wait_state("gitbranch/main", "False PushRefused", PROTECTED);
    gitea.unprotect_branch(REPOSITORY, "main").unwrap();
    mirror.wait_color("red");
    mirror.env.wait_ready("demo").unwrap();
    let log = mirror.env.operator().unwrap().log();
    assert!(!log.contains("PRIVATE KEY"), "a key is in the log");
    mirror.env.stop_operator().unwrap();
    check_history(
        &gitea.clone_over_ssh(REPOSITORY, &key).unwrap(),
        &["green", "red"],
    );
}

#[test]
#[ignore = "suite gitea"]
fn a_gitea_webhook_notifies_the_operator_of_a_foreign_push() {
    let gitea = Gitea::start().unwrap();
    let bot = gitea.create_account(BOT).unwrap();
    gitea.create_repository(REPOSITORY, &bot).unwrap();
    let credential = json!({"username": BOT, "password": bot.password()});
    let mut mirror = Mirror::of(&gitea, &gitea.url(REPOSITORY), &credential);
    let address = format!("127.0.0.1:{}", testkit::ports::free().unwrap());
    let flags = [
        format!("--receiver-bind-address={address}"),
        "--git-refresh-interval=0".to_owned(),
    ];
    mirror.env.start_operator_with(&flags).unwrap();
    mirror.set_color("green");
    mirror.wait_color("green");
    let env = &mirror.env;
    env.wait_ready("demo").unwrap();
    push_receiver::apply_token(env, &json!({"token": push_receiver::TOKEN}));
    push_receiver::apply_receiver(env, "gitea");
    let path = push_receiver::wait_path(env, "gitea", "");
    let url = format!("http://{address}{path}");
    gitea
        .add_webhook(REPOSITORY, &url, push_receiver::TOKEN)
        .unwrap();

    let clone = gitea.clone(REPOSITORY, gitea.owner()).unwrap();
    clone.write("NOTES.md", "by a person\n").unwrap();
    let commit = clone.commit("Add notes").unwrap();
    clone.push().unwrap();
    let pushed = Instant::now();
    push_receiver::wait_known(env, &commit);
    eprintln!("known {:?} after the push", pushed.elapsed());
}

/// Protects the branch, checks that rejected pushes back off, and lifts the protection.
fn check_protected_branch(gitea: &Gitea, mirror: &Mirror<'_>) {
    let (before, start) = (gitea.pushes(REPOSITORY), Instant::now());
    gitea.protect_branch(REPOSITORY, "main").unwrap();
    mirror.set_color("red");
    mirror.wait_state("gitbranch/main", "False PushRefused", PROTECTED);
    // Another change does not shorten the backoff.
    mirror.set_color("violet");
    let pushes = || u64::try_from(gitea.pushes(REPOSITORY) - before).unwrap();
    // An attempt pushes both commits, the first alone, and the last value. If that third push landed, red would get no commit.
    let per_attempt = 3;
    wait::until("the end of another attempt", wait::GENEROUS, || {
        (pushes() > per_attempt).then_some(())
    })
    .unwrap();
    let (made, seconds) = (pushes(), start.elapsed().as_secs());
    assert!(
        made <= 1 + per_attempt * (seconds / 9),
        "{made} pushes in {seconds} s"
    );
    gitea.unprotect_branch(REPOSITORY, "main").unwrap();
    mirror.wait_color("violet");
    mirror.env.wait_ready("demo").unwrap();
}

/// A mirror of one namespace into a repository of the host.
struct Mirror<'a> {
    env: TestEnv,
    gitea: &'a Gitea,
}

impl<'a> Mirror<'a> {
    fn of(gitea: &'a Gitea, url: &str, credential: &Value) -> Self {
        let options = EnvOptions::default();
        let control_plane = options.control_plane.clone().start().unwrap();
        let env = TestEnv::prepare(&options, control_plane).unwrap();
        env.apply_mirror_of(&options, url).unwrap();
        let mirror = Self { env, gitea };
        mirror.apply_credential(credential);
        mirror
    }

    /// Replaces the Secret as a whole.
    fn apply_credential(&self, entries: &Value) {
        let secret = ["delete", "secret", "git-credential", "-n", TEAM];
        self.env.admin.run(&secret).unwrap();
        let secret = json!({
            "apiVersion": "v1", "kind": "Secret",
            "metadata": {"name": "git-credential", "namespace": TEAM},
            "stringData": entries,
        });
        self.env.admin.apply(&secret.to_string()).unwrap();
    }

    /// Has every commit signed with a key that the operator makes, in the name of that account.
    fn sign_as(&self, account: &Account) {
        let commit = json!({"spec": {"commit": {
            "committer": {"name": account.name(), "email": account.address()},
            "signing": {"secretRef": {"name": "signing"}, "generateWhenMissing": true},
        }}});
        let provider = ["patch", "gitprovider", "platform", "-n", TEAM];
        let patch = ["--type=merge", "-p", &commit.to_string()];
        let arguments = [provider.as_slice(), &patch].concat();
        self.env.admin.run(&arguments).unwrap();
    }

    /// Registers the key with the account, step by step, until the host calls the newest commit verified.
    fn make_verified(&self, account: &Account) {
        let tip = || {
            let repository = self.gitea.repository(REPOSITORY).unwrap();
            repository.branch("main").unwrap()
        };
        let verification = || self.gitea.verification(REPOSITORY, &tip()).unwrap();
        assert!(!verification().verified);
        let public = self.value("gitprovider/platform", "{.status.signingPublicKey}");
        let fingerprint = self.gitea.register_key(account, &public).unwrap();
        assert!(!verification().verified, "the host has no proof yet");
        let template = "go-template={{index .data \"signing.key\" | base64decode}}";
        let secret = ["get", "secret", "signing", "-n", TEAM, "-o", template];
        let private = self.env.admin.run(&secret).unwrap();
        self.gitea
            .verify_key(account, &fingerprint, &private)
            .unwrap();
        let result = verification();
        assert!(result.verified, "{result:?}");
        assert_eq!(result.signer, account.address());
    }

    fn set_color(&self, color: &str) {
        let object = json!({
            "apiVersion": "v1", "kind": "ConfigMap",
            "metadata": {"name": "paint", "namespace": TEAM}, "data": {"color": color},
        });
        self.env.admin.apply(&object.to_string()).unwrap();
    }

    fn wait_color(&self, color: &str) {
        let repository = self.gitea.repository(REPOSITORY).unwrap();
        let path = format!("{FOLDER}/{TEAM}/configmaps/paint.yaml");
        let line = format!("color: {color}\n");
        wait::until(format!("{color} at the host"), wait::GENEROUS, || {
            let text = repository.file("main", &path).ok()?;
            text.contains(&line).then_some(())
        })
        .unwrap_or_else(|error| panic!("{error}\n{}", self.env.explain("demo")));
    }

    /// Waits until an object's `Ready` has that status and reason, and a message with these words.
    fn wait_state(&self, object: &str, state: &str, words: &str) {
        let path =
            r#"{range .status.conditions[?(@.type=="Ready")]}{.status} {.reason} {.message}{end}"#;
        let mut last = String::new();
        wait::until(format!("{object} {state}: {words}"), wait::GENEROUS, || {
            last = self.value(object, path);
            (last.starts_with(state) && last.contains(words)).then_some(())
        })
        .unwrap_or_else(|error| panic!("{error}: {last}\n{}", self.env.explain("demo")));
        eprintln!("{object}: {last}");
    }

    /// Requests a reconcile instead of waiting for the periodic one.
    fn reconcile_provider(&self) {
        let now = jiff::Timestamp::now();
        let when = format!("reconcile.configbutler.ai/requestedAt={now}");
        let provider = ["annotate", "gitprovider/platform", "-n", TEAM];
        let arguments = [provider.as_slice(), &["--overwrite", &when]].concat();
        self.env.admin.run(&arguments).unwrap();
    }

    fn value(&self, object: &str, path: &str) -> String {
        let path = format!("jsonpath={path}");
        let arguments = ["get", object, "-n", TEAM, "-o", &path];
        self.env.admin.run(&arguments).unwrap()
    }
}

/// Checks that the clone is intact, its history is linear, and each color appears once, in order.
fn check_history(clone: &GitClone, colors: &[&str]) {
    clone.fsck().unwrap();
    let merges = ["rev-list", "--merges", "--count", "HEAD"];
    assert_eq!(clone.git(&merges).unwrap().trim(), "0");
    let log = [
        "log",
        "--reverse",
        "--format=",
        "--patch",
        "--unified=0",
        "--",
        "*/paint.yaml",
    ];
    let patches = clone.git(&log).unwrap();
    let written: Vec<&str> = patches
        .lines()
        .filter_map(|line| line.strip_prefix('+')?.trim().strip_prefix("color: "))
        .collect();
    assert_eq!(written, colors);
}
