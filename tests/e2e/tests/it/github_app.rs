//! A GitHub App as the Git credential.

use e2e::env::{EnvOptions, TEAM, TestEnv};
use e2e::mirror::Mirror;
use serde_json::json;
use testkit::git::GitHubAppStub;

use crate::leak_scanner::LeakScanner;

const REPOSITORY: &str = "acme/platform";

#[test]
fn a_short_lived_token_is_renewed_under_steady_edits_and_never_shown() {
    let options = EnvOptions::default();
    let control_plane = options.control_plane.clone().start().unwrap();
    let mut env = TestEnv::prepare(&options, control_plane).unwrap();
    env.repository = env.git.create_repository(REPOSITORY).unwrap();
    let mut app = GitHubAppStub::new(REPOSITORY).unwrap();
    app.token_lifetime = 8;
    let app = env.git.install_app(app);
    let mirror = Mirror {
        credential: json!({"githubAppID": GitHubAppStub::ID, "githubAppPrivateKey": app.private_key}),
        ..Mirror::at(&env.git.url(REPOSITORY))
    };
    env.start_mirror(&mirror).unwrap();
    env.start_operator_with(&["--zap-log-level=debug".to_owned()])
        .unwrap();
    env.wait_synced("demo").unwrap();

    let wanted = app.tokens().len() + 2;
    for number in (0..30).take_while(|_| app.tokens().len() < wanted) {
        let name = format!("edit-{number}");
        env.admin
            .run(&["create", "configmap", &name, "-n", TEAM])
            .unwrap();
        let path = format!("{TEAM}/configmaps/{name}.yaml");
        env.wait_file(&path, |_| true).unwrap();
    }
    assert!(app.tokens().len() >= wanted, "the token was not renewed");
    let log = env.operator().unwrap().log();
    assert!(!log.contains("cannot publish"), "{log}");

    let kinds = "events,branchstatuses,gitchanges,gitproviders,gitbranches,gittargets";
    let objects = env.admin.run(&["get", kinds, "-A", "-o", "yaml"]).unwrap();
    env.stop_operator().unwrap();
    let mut scanner = LeakScanner::default();
    scanner.add(app.private_key.lines().nth(10).unwrap());
    // The header of every JWT.
    scanner.add(r#"{"alg":"RS256","typ":"JWT"}"#);
    for token in app.tokens() {
        scanner.add(&token);
    }
    scanner.check(kinds, objects.as_bytes());
    scanner.check_folder(env.logs());
}
