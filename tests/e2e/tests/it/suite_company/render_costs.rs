//! Prints what an edit costs in an overlay, in a chart's values and in those of a parent chart, beside real Argo CD.
//!
//! The baseline is a script that changes the known line, renders once with the real program, commits and pushes.
#![allow(clippy::print_stdout, reason = "the benchmark prints its figures")]

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;
use std::thread::sleep;
use std::time::Duration;

use anyhow::Result;
use testkit::appliers::ArgoCd;

use super::action::Action;
use super::action::Application::{Cache, Shop};
use super::applier::Applier;
use super::keep_live::steps::application;
use super::layouts::PARENT_CHART;
use super::site::Site;

static APPLICATIONS: [Action; 3] = [
    application("in-overlay", Shop),
    application("in-values", Cache),
    application("in-parent", Cache).in_layout(PARENT_CHART),
];
/// What the script runs for each, and the aim for the ratio.
const RENDERS: [(&str, &str); 3] = [
    ("kustomize build apps/in-overlay/production", " (aim 0.5)"),
    (
        "helm template charts/service -f apps/in-values/production/image.yaml -f apps/in-values/production/sizing.yaml",
        "",
    ),
    (
        "helm template apps/in-parent/parent -f apps/in-parent/production/image.yaml",
        "",
    ),
];
const EDITS: u32 = 10;
/// Long enough for the comparison after a push.
const AFTER_PUSH: Duration = Duration::from_secs(2);
const AT_REST: Duration = Duration::from_mins(1);

struct Bench {
    site: Site,
    /// Gets a line for each run of Helm.
    runs: PathBuf,
}

impl Bench {
    fn start() -> Result<Self> {
        let mut site = Site::start(Applier::ArgoCd, APPLICATIONS.iter().collect())?;
        let (home, helm) = (
            &site.company.terminal.home,
            testkit::tools::helm::program()?,
        );
        let runs = home.write("helm-runs", "")?;
        let script = format!(
            "#!/bin/sh\necho \"$1\" >> '{}'\nexec '{}' \"$@\"\n",
            runs.display(),
            helm.display()
        );
        let counter = home.write("counted-helm", script)?;
        fs::set_permissions(&counter, fs::Permissions::from_mode(0o700))?;

        let env = &mut site.company.env;
        env.stop_operator()?;
        env.chart
            .args
            .push(format!("--helm-program={}", counter.display()));
        env.start_operator()?;
        site.configure("1h", "1s")?;
        Ok(Self { site, runs })
    }

    fn renders(&self) -> Result<u32> {
        let runs = fs::read_to_string(&self.runs)?;
        Ok(runs
            .lines()
            .filter(|it| *it == "template")
            .count()
            .try_into()?)
    }

    fn cpu_time(&self) -> Result<Duration> {
        self.site.company.env.operator()?.cpu_time_with_children()
    }

    /// Returns the CPU time from an edit to its commit, and the renders up to then and up to its deployment.
    fn edit(&self, action: &Action, number: u32) -> Result<(Duration, [u32; 2])> {
        let (site, level) = (&self.site, format!("level-{}-{number}-", action.name));
        let (cpu, renders) = (self.cpu_time()?, self.renders()?);
        let script = format!("kubectl set env deploy/web LOG_LEVEL={level}");
        site.run(action, Some(&action.editor()), &script)?;
        let found = format!("git pull --quiet; git grep -l {level} | wc -l");
        site.company.wait_for(&found, "1")?;
        sleep(AFTER_PUSH);
        let (cpu, to_commit) = (
            self.cpu_time()?.saturating_sub(cpu),
            self.renders()? - renders,
        );

        site.deploy(&[])?;
        sleep(AFTER_PUSH);
        Ok((cpu, [to_commit, self.renders()? - renders]))
    }

    fn print_edits(&self, action: &Action, (render, aim): (&str, &str)) -> Result<()> {
        // The first edit adds the line.
        self.edit(action, 0)?;
        let (mut cpu, mut renders) = (Duration::ZERO, [0, 0]);
        for number in 1..=EDITS {
            let (time, [to_commit, in_all]) = self.edit(action, number)?;
            cpu += time;
            renders = [renders[0] + to_commit, renders[1] + in_all];
        }

        let name = action.name;
        let script = self.site.company.cpu_of_commits(&format!(
            "sed -i s/level-{name}-[0-9]*-/level-{name}-0$number-/ $(git grep -l level-{name}); {render} > /dev/null"
        ))?;
        let (cpu, edits) = (cpu.as_secs_f64() * 1000.0, f64::from(EDITS));
        println!(
            "{name}: {:.0} ms of CPU with Helm's, {:.2} times the {script:.0} ms of the script{aim}; {:.1} renders to the commit, {:.1} to its deployment",
            cpu / edits,
            cpu / edits / script,
            f64::from(renders[0]) / edits,
            f64::from(renders[1]) / edits,
        );
        Ok(())
    }

    fn print_all(&self) -> Result<()> {
        for (action, render) in APPLICATIONS.iter().zip(RENDERS) {
            self.print_edits(action, render)?;
        }
        let before = self.renders()?;
        sleep(AT_REST);
        let at_rest = self.renders()?;
        self.site
            .company
            .push("echo 'Ask the platform team.' > SUPPORT.md")?;
        self.site.deploy(&[])?;
        sleep(5 * AFTER_PUSH);
        println!(
            "renders: {} in a minute at rest, {} after a commit that no chart reads (aims 0)",
            at_rest - before,
            self.renders()? - at_rest
        );
        Ok(())
    }
}

#[test]
#[ignore = "bench renders"]
fn benchmark_an_edit_of_an_overlay_a_chart_and_a_parent_chart() -> Result<()> {
    ArgoCd::prepare_and_isolate()?;
    let bench = Bench::start()?;
    bench.site.company.explain(bench.print_all())
}
