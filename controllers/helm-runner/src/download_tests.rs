//! Downloads with real Helm from a chart repository on loopback.
#![allow(clippy::disallowed_methods, reason = "the test sets up Helm's login")]

use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::process::Command;

use model::{FilesInMemory, FolderPath, RepoPath};

use super::*;

const INDEX: &str =
    "apiVersion: v1\nentries: {db: [{name: db, version: 1.0.0, urls: [db-1.0.0.tgz]}]}";

#[test]
fn charts_and_dependencies_are_pulled_with_the_users_login() {
    let (url, home) = (serve(), tempfile::tempdir().unwrap());
    let shell = |script: String| {
        let output = Command::new("sh")
            .args(["-ec", &script])
            .current_dir(&home)
            .output()
            .unwrap();
        assert!(output.status.success(), "{output:?}");
    };
    // Written by another process, or a program that another test starts could keep the file busy.
    shell(format!(
        "echo '#!/bin/sh\nunset XDG_CONFIG_HOME XDG_CACHE_HOME XDG_DATA_HOME HELM_CONFIG_HOME HELM_REPOSITORY_CONFIG\n\
         HOME={:?} exec {:?} \"$@\"' > helm; chmod +x helm",
        home.path(),
        toolchain::helm::program().unwrap()
    ));
    let chart = format!(
        "apiVersion: v2\nname: web\nversion: 1.0.0\ndependencies: [{{name: db, version: 1.x, repository: '{url}'}}]"
    );
    let files =
        FilesInMemory::from_iter([(RepoPath::new("Chart.yaml").unwrap(), chart.as_bytes())]);
    let render = |source: &ChartSource| {
        let mut runner = Runner::new(Settings {
            program: Some(home.path().join("helm")),
            may_download: true,
            ..Settings::default()
        });
        let release = &ReleaseName {
            namespace: "shop".into(),
            name: "web".into(),
        };
        let request = RenderRequest {
            options: Default::default(),
            release,
            values: &helm::Values::default(),
            prints_values: false,
            is_as_in_git: false,
        };
        let chart = runner.load(release, source, files.tree());
        chart
            .and_then(|chart| runner.render(&chart, &request))
            .map_err(|it| (it.issue, it.output))
    };
    assert!(
        render(&ChartSource::Git(FolderPath::root()))
            .unwrap()
            .contains("kind: Pulled")
    );

    let private = ChartSource::Remote {
        repository: format!("{url}/private"),
        name: "db".into(),
        version: Some("1.0.0".into()),
    };
    assert_eq!(
        render(&private).unwrap_err().0,
        IssueKind::HelmChartUnavailable
    );
    shell(format!(
        "./helm repo add ours {url}/private --username me --password test"
    ));
    assert!(render(&private).unwrap().contains("kind: Pulled"));
}

/// Serves the chart `db`, below `/private` only with a login, and returns the URL.
fn serve() -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let archive = files::tests::archive(
        tar::EntryType::Regular,
        &[
            (
                "db/Chart.yaml",
                b"{apiVersion: v2, name: db, version: 1.0.0}",
            ),
            ("db/templates/a.yaml", b"kind: Pulled"),
        ],
    );
    std::thread::spawn(move || {
        for mut stream in listener.incoming().map(Result::unwrap) {
            let lines = BufReader::new(&stream).lines().map(Result::unwrap);
            let request: String = lines.take_while(|line| !line.is_empty()).collect();
            let (status, body) =
                if request.contains("/private") && !request.contains("Authorization: Basic") {
                    ("401 Unauthorized", &[][..])
                } else if request.contains("index.yaml") {
                    ("200 OK", INDEX.as_bytes())
                } else {
                    ("200 OK", &archive[..])
                };
            let head = format!("HTTP/1.0 {status}\r\n\r\n");
            stream.write_all(&[head.as_bytes(), body].concat()).unwrap();
        }
    });
    url
}
