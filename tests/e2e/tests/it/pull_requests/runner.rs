//! Runs scenarios concurrently on one operator. They share one restart and one failover.

use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread;
use std::time::Instant;

use e2e::env::TestEnv;
use testkit::Workbench;
use testkit::pull_requests::Host;

use super::case::{Case, Cluster};

/// A name for a namespace, and the steps.
pub(super) type Scenario = (&'static str, fn(&mut Case<'_>));

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Phase {
    Stopped,
    Restarted,
    /// The leader is killed. Its successor has neither its local store nor attribution.
    FailedOver,
}

/// A case's connection to the runner. A case that has ended holds nobody up.
pub(super) struct Phases {
    ready: Sender<()>,
    begun: Receiver<Phase>,
}

impl Phases {
    pub(super) fn reach(&self, phase: Phase) {
        loop {
            self.ready.send(()).unwrap();
            if self.begun.recv().unwrap() == phase {
                return;
            }
        }
    }
}

/// Runs each scenario for each kind of host. `create` gets the kind and the name of the case.
///
/// `PULL_REQUEST_CASES` selects the cases whose names contain its value.
pub(super) fn run<'h>(
    env: &mut TestEnv,
    kinds: &[&str],
    scenarios: &[Scenario],
    create: impl Fn(&str, &str) -> Box<dyn Host + 'h> + Sync,
) {
    let filter = std::env::var("PULL_REQUEST_CASES").unwrap_or_default();
    env.start_operator().unwrap();
    let (cluster, create) = (&Cluster::of(env), &create);
    let workbench = Workbench::new("successor").unwrap();
    thread::scope(|scope| {
        let mut cases = Vec::new();
        for &(scenario, steps) in scenarios {
            for &kind in kinds {
                let name = format!("{}-{scenario}", kind.to_lowercase());
                if !name.contains(&filter) {
                    continue;
                }
                let ((ready, is_ready), (begin, begun)) = (channel::<()>(), channel::<Phase>());
                let builder = thread::Builder::new().name(name.clone());
                let handle = builder.spawn_scoped(scope, move || {
                    let started = Instant::now();
                    let host = create(kind, &name);
                    let mut case = Case::new(&name, cluster, &*host);
                    ready.send(()).unwrap();
                    case.phases = Some(Phases { ready, begun });
                    steps(&mut case);
                    case.disconnect();
                    eprintln!("{name}: passed after {} s", started.elapsed().as_secs());
                });
                // Setting up one at a time spreads the load.
                is_ready.recv().ok();
                cases.push((handle.unwrap(), is_ready, begin));
            }
        }
        assert!(!cases.is_empty(), "no case matches {filter}");

        let mut successor = None;
        for phase in [Phase::Stopped, Phase::Restarted, Phase::FailedOver] {
            for (_, is_ready, _) in &cases {
                is_ready.recv().ok();
            }
            match phase {
                Phase::Stopped => env.stop_operator().unwrap(),
                Phase::Restarted => env.start_operator().unwrap(),
                Phase::FailedOver => {
                    env.chart.args.push("--author-attribution=false".to_owned());
                    successor = Some(
                        env.start_second_operator(&workbench, env.operator_kubeconfig())
                            .unwrap(),
                    );
                    env.kill_operator();
                }
            }
            for (_, _, begin) in &cases {
                begin.send(phase).ok();
            }
        }

        let mut failed = Vec::new();
        for (handle, ..) in cases {
            let name = handle.thread().name().unwrap().to_owned();
            if handle.join().is_err() {
                failed.push(name);
            }
        }
        assert!(failed.is_empty(), "failed: {failed:?}");
        successor.unwrap().check_running().unwrap();
    });
}
