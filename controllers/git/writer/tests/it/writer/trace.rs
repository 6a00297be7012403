//! Checks the order of journal writes, syncs and acknowledgements with strace.

use std::os::unix::process::CommandExt as _;
use std::process::{Command, Stdio};

use testkit::{GitServer, Workbench, wait};

/// The number of edits to check.
const EDITS: usize = 40;

#[test]
#[ignore = "suite journal"]
fn changes_are_fsynced_before_they_are_acknowledged() {
    let server = GitServer::start().unwrap();
    let repository = server.create_repository("platform").unwrap();
    repository.seed(&[("README.md", "a platform\n")]).unwrap();
    let bench = Workbench::new("trace").unwrap();
    let (data, trace) = (bench.path("data"), bench.path("trace"));
    std::fs::create_dir(&data).unwrap();
    let role = format!(
        "{} {} 1000000 2000000",
        data.display(),
        server.url("platform")
    );
    let mut traced = Command::new("strace")
        .args([
            "-f",
            "-y",
            "-s",
            "200000",
            "-e",
            "trace=pwrite64,write,fdatasync",
            "-o",
        ])
        .arg(&trace)
        .arg(std::env::current_exe().unwrap())
        .args(crate::writer::kills::CHILD_ARGUMENTS)
        .env(crate::writer::kills::ROLE, role)
        .stdout(Stdio::null())
        .process_group(0)
        .spawn()
        .expect("strace can be started");
    let enough = wait::until("edits to be accepted", wait::GENEROUS, || {
        let seen = std::fs::read_to_string(&trace).ok()?;
        (seen.matches(", \"accepted ").count() > EDITS).then_some(seen)
    });
    // Kill the whole group, because the child would outlive strace.
    let group = format!("-{}", traced.id());
    Command::new("kill")
        .args(["-9", "--", &group])
        .status()
        .unwrap();
    traced.wait().unwrap();
    assert_synced_first(&enough.unwrap());
}

fn assert_synced_first(trace: &str) {
    let lines: Vec<&str> = trace.lines().collect();
    let mut checked = 0;
    for (accepted, line) in lines.iter().enumerate() {
        let Some((_, reported)) = line.split_once(", \"accepted ") else {
            continue;
        };
        let number: String = reported
            .split(' ')
            .nth(1)
            .unwrap()
            .chars()
            .take_while(char::is_ascii_digit)
            .collect();
        let record = format!("e{number}\\\"");
        let is_record = |line: &&str| line.contains("pwrite64(") && line.contains(&record);
        let written = lines.iter().position(is_record);
        let written = written.unwrap_or_else(|| panic!("edit {number} was never written"));
        let is_synced =
            |line: &&str| line.contains("fdatasync") && line.trim_end().ends_with("= 0");
        let synced = lines[written..].iter().position(is_synced);
        let synced = written + synced.unwrap_or_else(|| panic!("edit {number} was never synced"));
        assert!(
            synced < accepted,
            "edit {number}: synced at {synced}, accepted at {accepted}"
        );
        checked += 1;
        if checked == EDITS {
            return;
        }
    }
    panic!("only {checked} edits");
}
