//! Branch writers share a host's permits, and accept changes while they wait for one.

use std::sync::Arc;

use model::RepositoryUrl;
use testkit::{GitServer, Workbench};
use writer::HostLimiter;

use crate::writer::history;
use crate::writer::support::{Directories, Edit, Writer};

#[test]
fn a_writer_without_a_permit_accepts_changes_and_sends_no_request() {
    let server = GitServer::start().unwrap();
    server
        .create_repository("platform")
        .unwrap()
        .seed(&[("README.md", "a platform\n")])
        .unwrap();
    let bench = Workbench::new("turns").unwrap();
    let url = server.url("platform");
    let dirs = Directories {
        data: bench.folder(),
        url: &url,
    };
    let host_limiter = Arc::new(HostLimiter::new(1, writer::host_limiter::LONGEST));
    let at_host = host_limiter.at_host_of(&RepositoryUrl::new(&url).unwrap().id());
    let runtime = tokio::runtime::Runtime::new().unwrap();
    runtime.block_on(async {
        let others = at_host.wait().await;
        let writer = Writer::start_with_limiter(&dirs, &host_limiter).await;
        for number in 1..=3 {
            let edit = Edit::new("alice", "x", number);
            writer.handle.offer(edit.delivery()).await.unwrap();
        }
        assert_eq!(server.requests(), []);
        drop(others);
        assert_eq!(writer.stop().await, 0);
    });
    let numbers: Vec<_> = history::edits(&server, "platform")
        .iter()
        .map(|edit| edit.number)
        .collect();
    assert_eq!(numbers, [1, 2, 3]);
}
