//! Slow renders, with a script in Helm's place.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::task::{Wake, Waker};

use helm::{ReleaseName, RenderRequest};
use helm_runner::{Capabilities, Scratch};
use model::{FilesInMemory, FolderPath, Namespace, ObjectName, RepoPath};

use super::*;
use crate::overruns::Render;
use crate::session::turns::Turns;

const GENEROUS: Duration = Duration::from_secs(120);
/// Logs each render of the release `slow`, which never ends while the file `helm.brake` exists.
const SCRIPT: &str = r#"#!/bin/sh
[ "$1" = version ] && echo v3.16.0 && exit
case "$*" in *"-- slow "*)
  if [ -e "$0.brake" ]; then echo >>"$0.log"; exec sleep 600; fi
  echo >>"$0.log"
esac
echo 'kind: Output'
"#;

struct Signal(Sender<()>);

impl Wake for Signal {
    fn wake(self: Arc<Self>) {
        let _test_has_ended = self.0.send(());
    }
}

fn waker() -> (Waker, Receiver<()>) {
    let (sender, receiver) = channel();
    (Arc::new(Signal(sender)).into(), receiver)
}

fn service(program: PathBuf) -> Arc<Service> {
    Arc::new(Service::new(HelmSettings {
        program,
        chart_sources: Vec::new(),
        follows_sources: false,
    }))
}

fn turns(service: &Arc<Service>, timeout: Duration, waker: &Waker) -> Turns {
    Turns {
        service: Arc::clone(service),
        tenant: Namespace::new("shop").unwrap(),
        deadline: Instant::now() + timeout,
        waker: Some(waker.clone()),
        spent: Duration::ZERO,
        overrun: None,
    }
}

#[test]
fn a_render_beyond_its_limit_waits_gives_way_to_others_and_wakes_its_branch_when_it_ends() {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let _entered = runtime.enter();
    let directory = Scratch::new().ok().unwrap();
    let [program, brake, log] = ["helm", "helm.brake", "helm.log"].map(|name| directory.path(name));
    let (service, (waker, signals)) = (service(program.clone()), waker());
    fs::write(&program, SCRIPT).unwrap();
    fs::set_permissions(&program, fs::Permissions::from_mode(0o700)).unwrap();
    fs::write(&brake, "").unwrap();

    let files = FilesInMemory::from_iter([(
        RepoPath::new("web/Chart.yaml").unwrap(),
        b"apiVersion: v2\nname: web\nversion: 1.0.0\n".to_vec(),
    )]);
    let folder = FolderPath::new("web").unwrap();
    let chart = turns(&service, GENEROUS, &waker).take(|renderer| {
        renderer.load_folder(files.tree(), &folder, &|_, _, _| Ok(Vec::new()), false)
    });
    let chart = chart.ok().unwrap();
    let target = TargetKey::new(
        Namespace::new("shop").unwrap(),
        ObjectName::new("apps").unwrap(),
    );
    let render = |name: &str, timeout: Duration| {
        let request = RenderRequest {
            release: &ReleaseName {
                namespace: "shop".to_owned(),
                name: name.to_owned(),
            },
            values: &helm::Values::default(),
            options: helm::RenderOptions::default(),
            prints_values: false,
            is_as_in_git: false,
        };
        let output = turns(&service, timeout, &waker).render(Render {
            target: &target,
            chart: &chart,
            request: &request,
            capabilities: &Capabilities::default(),
        });
        output.map_err(|failure| (failure.issue, failure.is_transient))
    };
    let runs = || fs::read_to_string(&log).unwrap().lines().count();
    let (waits, rendered) = (
        Err((IssueKind::HelmTimeLimit, true)),
        Ok("kind: Output\n".to_owned()),
    );

    assert_eq!(render("slow", GENEROUS), waits);
    assert_eq!(render("slow", GENEROUS), waits);
    let asked_at = Instant::now();
    while runs() < 2 {
        assert!(asked_at.elapsed() < GENEROUS, "it is not repeated");
        std::thread::sleep(Duration::from_millis(10));
    }

    // The run that has begun is endless, so only one that was interrupted starts again without another request.
    fs::remove_file(&brake).unwrap();
    assert_eq!(render("other", GENEROUS), rendered);
    signals.recv_timeout(GENEROUS).unwrap();
    assert_eq!((render("slow", GENEROUS), runs()), (rendered, 3));
}

#[test]
fn a_branch_that_found_helm_busy_is_woken_when_it_is_free() {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let _entered = runtime.enter();
    let (service, (waker, signals)) = (service("helm".into()), waker());

    let while_busy = turns(&service, GENEROUS, &waker).take(|_| {
        let failure = turns(&service, Duration::ZERO, &waker)
            .take(|_| Ok(()))
            .err();
        Ok((
            failure.map(|failure| failure.issue),
            signals.try_recv().is_ok(),
        ))
    });
    assert_eq!(while_busy.ok(), Some((Some(IssueKind::HelmBusy), false)));
    assert_eq!(signals.try_recv(), Ok(()));
}
