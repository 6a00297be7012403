//! Kills a branch writer at random times and checks the Git history afterwards.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc;
use std::time::Duration;

use testkit::{GitServer, Workbench, wait};

use crate::writer::history;
use crate::writer::support::{Directories, Edit, Writer};

/// Set only in the child process: the data directory, the repository URL and each author's first edit number.
pub(crate) const ROLE: &str = "BRANCH_WRITER_PROCESS";
/// Selects the test that becomes the child process when [`ROLE`] is set.
pub(crate) const CHILD_ARGUMENTS: [&str; 3] = [
    "--exact",
    "writer::kills::after_kills_every_accepted_edit_is_in_git_once_by_its_author",
    "--nocapture",
];
/// The default for `JOURNAL_KILLS`.
const KILLS: u64 = 15;
/// How many edits each person makes in quick succession after a start.
const BURST: u32 = 25;
const PEOPLE: [&str; 2] = ["alice", "bob"];
/// The distance between the authors' ranges of edit numbers.
const NUMBER_STRIDE: u64 = 1_000_000;

fn from_environment(name: &str, otherwise: u64) -> u64 {
    std::env::var(name).map_or(otherwise, |text| text.parse().unwrap())
}

/// A seeded generator of kill times.
struct Rng(u64);

impl Rng {
    fn below(&mut self, limit: u64) -> u64 {
        self.0 = self
            .0
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) % limit
    }
}

/// The child process. It prints each edit when it is offered and when it is accepted.
fn writer_process(role: &str) {
    let [data, url, first @ ..] = &role.split(' ').collect::<Vec<_>>()[..] else {
        panic!("{role}")
    };
    let dirs = Directories {
        data: Path::new(data),
        url,
    };
    let runtime = tokio::runtime::Runtime::new().unwrap();
    runtime.block_on(async {
        let writer = Writer::start(&dirs).await;
        let mut people = tokio::task::JoinSet::new();
        for (by, first) in PEOPLE.iter().zip(first) {
            let (handle, mut number) = (writer.handle.clone(), first.parse::<u64>().unwrap());
            people.spawn(async move {
                for made in 0..u32::MAX {
                    let edit = Edit::new(by, format!("{by}-{}", number % 3), number);
                    println!("\nhanding {by} {number}");
                    handle.offer(edit.delivery()).await.unwrap();
                    println!("\naccepted {by} {number}");
                    number += 1;
                    // A steady flood would outrun a slow machine, and each restart would inherit a longer backlog.
                    let pause = if made < BURST { 5 + number % 20 } else { 500 };
                    tokio::time::sleep(Duration::from_millis(pause)).await;
                }
            });
        }
        if first.is_empty() {
            println!("\nunpublished {}", writer.stop().await);
            return;
        }
        std::future::pending::<()>().await;
    });
}

fn start(role: &str) -> (Child, mpsc::Receiver<String>) {
    let mut child = Command::new(std::env::current_exe().unwrap())
        .args(CHILD_ARGUMENTS)
        .env(ROLE, role)
        .stdout(Stdio::piped())
        .stderr(Stdio::inherit())
        .spawn()
        .unwrap();
    let (sender, lines) = mpsc::channel();
    let output = BufReader::new(child.stdout.take().unwrap());
    std::thread::spawn(move || {
        for line in output.lines().map_while(Result::ok) {
            let _gone = sender.send(line);
        }
    });
    (child, lines)
}

/// The edits that the child processes reported.
#[derive(Default)]
struct Progress {
    handed: BTreeSet<(String, u64)>,
    accepted: BTreeSet<(String, u64)>,
}

impl Progress {
    fn take(&mut self, line: &str) {
        let words: Vec<_> = line.split(' ').collect();
        if let ["handing" | "accepted", by, number] = words[..] {
            let edit = (by.to_owned(), number.parse().unwrap());
            if words[0] == "accepted" {
                self.accepted.insert(edit.clone());
            }
            self.handed.insert(edit);
        }
    }

    fn next(&self, by: &str, index: u64) -> u64 {
        let last = self.handed.iter().rfind(|(who, _)| who == by);
        last.map_or((index + 1) * NUMBER_STRIDE, |(_, number)| number + 1)
    }
}

#[test]
fn after_kills_every_accepted_edit_is_in_git_once_by_its_author() {
    if let Ok(role) = std::env::var(ROLE) {
        return writer_process(&role);
    }
    let seed = from_environment("JOURNAL_SEED", 20_261_130);
    let kills = from_environment("JOURNAL_KILLS", KILLS);
    eprintln!("seed {seed}, {kills} kills");
    let mut rng = Rng(seed);
    let server = GitServer::start().unwrap();
    let repository = server.create_repository("platform").unwrap();
    repository.seed(&[("README.md", "a platform\n")]).unwrap();
    let bench = Workbench::new("journal").unwrap();
    let data = bench.path("data");
    std::fs::create_dir(&data).unwrap();
    let url = server.url("platform");
    let mut reported = Progress::default();
    let (mut recovered, mut published) = (0, 0);
    for _ in 0..kills {
        let first: Vec<_> = (0..)
            .zip(PEOPLE)
            .map(|(index, by)| reported.next(by, index).to_string())
            .collect();
        let (mut child, lines) = start(&format!("{} {url} {}", data.display(), first.join(" ")));
        let wanted = 1 + rng.below(40);
        let accepted = reported.accepted.len();
        while reported.accepted.len() < accepted + usize::try_from(wanted).unwrap() {
            reported.take(&lines.recv_timeout(Duration::from_secs(60)).unwrap());
        }
        // Half of the time, wait for a push, so that kills happen both during and after pushes.
        let before = repository.branch("main");
        if rng.below(2) == 0 {
            wait::until("a push", wait::GENEROUS, || {
                (repository.branch("main") != before).then_some(())
            })
            .unwrap();
            published += 1;
        }
        // Kill at a random point.
        std::thread::sleep(Duration::from_millis(rng.below(60)));
        child.kill().unwrap();
        child.wait().unwrap();
        while let Ok(line) = lines.recv() {
            reported.take(&line);
        }
        let dirs = Directories {
            data: &data,
            url: &url,
        };
        recovered += dirs.journal().recover().deliveries.len();
    }
    finish(&data, &url);
    assert_history(&reported, &history::edits(&server, "platform"));
    eprintln!(
        "{} edits accepted, {} handed over; {recovered} came out of the journal, {published} lives published",
        reported.accepted.len(),
        reported.handed.len()
    );
    assert!(recovered > 0, "no kill left anything to recover");
    assert!(published > 0, "nothing was published between the kills");
}

/// Publishes the remaining writes and asserts that the journal is empty.
fn finish(data: &Path, url: &str) {
    let (mut child, lines) = start(&format!("{} {url}", data.display()));
    let last = lines.iter().find(|line| line.starts_with("unpublished"));
    assert_eq!(last.as_deref(), Some("unpublished 0"));
    assert!(child.wait().unwrap().success());
    let recovered = Directories { data, url }.journal().recover();
    assert!(recovered.deliveries.is_empty(), "{recovered:?}");
}

fn assert_history(reported: &Progress, edits: &[Edit]) {
    let mut found: BTreeMap<(String, u64), u32> = BTreeMap::new();
    let mut newest: BTreeMap<&str, u64> = BTreeMap::new();
    for edit in edits {
        *found.entry((edit.by.clone(), edit.number)).or_default() += 1;
        assert_eq!(edit.object, format!("{}-{}", edit.by, edit.number % 3));
        let before = newest.insert(&edit.object, edit.number);
        assert!(before < Some(edit.number), "{edit:?} after {before:?}");
    }
    for edit in &reported.accepted {
        assert_eq!(found.get(edit), Some(&1), "{edit:?} was accepted");
    }
    for (edit, times) in found {
        assert!(reported.handed.contains(&edit), "{edit:?} was never made");
        assert_eq!(times, 1, "{edit:?}");
    }
}
