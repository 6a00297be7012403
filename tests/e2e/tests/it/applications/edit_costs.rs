//! Prints what one edit costs with the README's settings: among few and many records, and beside the `git` command.
//!
//! No applier runs, so every earlier edit is still protected. `EDIT_COUNTS` has the numbers of earlier edits.
#![allow(clippy::print_stdout, reason = "the benchmark prints its figures")]

use std::collections::BTreeMap;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use e2e::api::{Api, config_map};
use e2e::cluster::Cluster as _;
use e2e::env::{OPERATOR_NAMESPACE, REPOSITORY};
use serde_json::json;
use testkit::{ControlPlane, Person, wait};

use super::company::{Company, TARGET};
use super::recorded;

/// Enough for 3,000 edits: an object protects 32, and a namespace lists 200.
const APPLICATIONS: usize = 100;
const NAMESPACES: usize = 20;
/// The most that are measured at each count. They are enough to have the largest Secrets rewritten.
const MEASURED_EDITS: usize = 120;
/// Changes the same line as an edit, in the shell alone.
const RECOLOR: &str = r#"file=apps/app-1/base/settings.yaml; rest=${rest:-$(grep -v color: $file)}
    printf '%s\n  color: color-%s\n' "$rest" $number > $file"#;
/// Longer than the commit window, the push and the saves, so that no two edits share one.
const EDIT_INTERVAL: Duration = Duration::from_millis(2_500);
/// That of the periodic work.
const IDLE_TIME: Duration = Duration::from_secs(30);

struct Bench {
    company: Company,
    ada: Api,
    /// How many edits have been made.
    edits: usize,
}

/// The mean of an edit.
struct Cost {
    secret_bytes: f64,
    cpu_milliseconds: f64,
}

fn namespace_of(application: usize) -> String {
    format!("shop-{}", application % NAMESPACES)
}

impl Bench {
    fn start() -> Result<Self> {
        let writes = json!({"level": "Request", "verbs": ["create", "update", "patch"], "resources": [{"resources": ["secrets"]}]});
        let policy = json!({"apiVersion": "audit.k8s.io/v1", "kind": "Policy", "omitStages": ["RequestReceived"], "rules": [writes]});
        let control_plane = ControlPlane::builder().audit_log().audit_policy(policy);
        let values = json!({"rbac": {"keepLive": true}});
        let mut company = Company::with_webhook_on(control_plane, &values)?;
        company.use_journal_secrets();

        let url = company.env.git.url(REPOSITORY);
        recorded::deploy_in(&company.terminal, &url, APPLICATIONS, namespace_of)?;
        // With one environment, an edit goes to its document.
        company.push("rm -r apps/*/staging")?;
        company.run("kubectl create clusterrolebinding ada --clusterrole=edit --user=ada")?;
        company.env.start_operator()?;
        company.init("--timeout=5m")?;
        company.wait_for_reviews()?;
        company.shorten_window(OPERATOR_NAMESPACE, TARGET)?;
        let target = format!("gittarget/{TARGET}");
        let conditions = company.env.conditions(OPERATOR_NAMESPACE, &target);
        conditions.wait_for("KeepLiveReady", ["True", "Succeeded", ""])?;

        let control_plane = &company.env.control_plane;
        let ada = control_plane.kubectl_of(&control_plane.person(&Person::named("ada"))?)?;
        Ok(Self {
            ada: Api::start(&ada)?,
            company,
            edits: 0,
        })
    }

    fn edit(&mut self) -> Result<()> {
        self.edits += 1;
        let application = self.edits % APPLICATIONS;
        let object = config_map(&namespace_of(application), &format!("app-{application}"));
        let patch = json!({"data": {"color": format!("color-{}", self.edits)}});
        self.ada
            .merge(&format!("{object}?fieldManager=kubectl-patch"), &patch)
    }

    fn wait_for_push(&self) -> Result<()> {
        let file = format!("apps/app-{}/base/settings.yaml", self.edits % APPLICATIONS);
        wait::until_ok("the last edit in Git", wait::GENEROUS, || {
            let text = self.company.remote.repository.file("main", &file)?;
            ensure!(text.contains(&format!("color-{}\n", self.edits)), "{text}");
            Ok(())
        })
    }

    /// Measures the edits around the one with this number.
    fn measure(&mut self, count: usize) -> Result<Cost> {
        let measured = count.min(MEASURED_EDITS);
        while self.edits < count - measured / 2 {
            let batch = (count - measured / 2 - self.edits).min(APPLICATIONS);
            (0..batch).try_for_each(|_| self.edit())?;
            self.wait_for_push()?;
        }
        sleep(4 * EDIT_INTERVAL);

        let before_idle = self.cpu_time()?;
        sleep(IDLE_TIME);
        let idle_share = self.cpu_time()?.saturating_sub(before_idle);
        let idle_share = idle_share.div_duration_f64(IDLE_TIME);

        let bytes_before = self.secret_bytes()?;
        let (cpu_before, started) = (self.cpu_time()?, Instant::now());
        for _ in 0..measured {
            self.edit()?;
            sleep(EDIT_INTERVAL);
        }
        self.wait_for_push()?;
        let idle = started.elapsed().mul_f64(idle_share);
        let cpu = self.cpu_time()?.saturating_sub(cpu_before + idle);

        let measured = f64::from(u32::try_from(measured)?);
        let mut secret_bytes = 0.0;
        for (name, bytes) in self.secret_bytes()? {
            let bytes = f64::from(bytes - bytes_before.get(&name).unwrap_or(&0)) / measured;
            if bytes > 0.0 {
                println!("  {bytes:.0} bytes to {name}");
            }
            secret_bytes += bytes;
        }
        Ok(Cost {
            secret_bytes,
            cpu_milliseconds: cpu.as_secs_f64() * 1000.0 / measured,
        })
    }

    fn cpu_time(&self) -> Result<Duration> {
        Ok(self.company.env.operator()?.usage()?.cpu_time)
    }

    /// Returns the size of all that has been written to each Secret, as JSON.
    fn secret_bytes(&self) -> Result<BTreeMap<String, u32>> {
        let mut sizes = BTreeMap::new();
        for event in self.company.env.control_plane.audit_events()? {
            let name = event["objectRef"]["name"].as_str().unwrap_or_default();
            let size = u32::try_from(event["requestObject"].to_string().len())?;
            *sizes.entry(name.to_owned()).or_default() += size;
        }
        Ok(sizes)
    }
}

#[test]
#[ignore = "bench edits"]
fn benchmark_an_edit_among_few_and_many_records() -> Result<()> {
    let counts = std::env::var("EDIT_COUNTS").unwrap_or("30,300,3000".to_owned());
    let counts = counts.split(',').map(str::parse);
    let counts: Vec<usize> = counts.collect::<Result<_, _>>()?;
    let (&few, larger) = counts.split_first().context("no counts")?;
    let mut bench = Bench::start()?;

    let git = bench.company.cpu_of_commits(RECOLOR)?;
    let first = bench.measure(few);
    let first = bench.company.explain(first)?;
    println!(
        "among {few} records: {:.0} bytes to Secrets; {:.1} ms of CPU, {:.2} times the {git:.1} ms of git commit and git push (aim 0.5)",
        first.secret_bytes,
        first.cpu_milliseconds,
        first.cpu_milliseconds / git
    );
    for &count in larger {
        let cost = bench.measure(count);
        let cost = bench.company.explain(cost)?;
        println!(
            "among {count} records: {:.0} bytes to Secrets, {:.2} times as many; {:.1} ms of CPU, {:.2} times as much (aims 1.5)",
            cost.secret_bytes,
            cost.secret_bytes / first.secret_bytes,
            cost.cpu_milliseconds,
            cost.cpu_milliseconds / first.cpu_milliseconds
        );
    }
    Ok(())
}
