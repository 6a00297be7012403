//! Secrets that are planted with `--set`.

use anyhow::Result;
use e2e::env::{REPOSITORY, TEAM, TestEnv};
use e2e::helm::Helm;
use e2e::releases::{self, TARGET};
use testkit::GitClone;

use super::operator::{kubectl, prepare};
use crate::leak_scanner::LeakScanner;
use crate::planted::{self, CHART, NAME, Site};

struct PlainHelm {
    env: TestEnv,
    helm: Helm,
    clone: GitClone,
}

#[test]
fn planted_secrets_leak_nowhere_and_other_edits_land() -> Result<()> {
    let env = prepare()?;
    let clone = env.git.clone(REPOSITORY)?;
    planted::write_chart(&clone)?;
    clone.write(&releases::values_file(NAME), "replicaCount: 2\n")?;
    clone.commit("Add the release")?;
    clone.push()?;
    kubectl(&env.admin, "delete watchrule configmaps")?;

    planted::check(&mut PlainHelm {
        env,
        helm: Helm::new()?,
        clone,
    })
}

impl Site for PlainHelm {
    fn kubectl(&self, arguments: &[&str]) -> Result<String> {
        self.env.admin.run(&[arguments, &["-n", TEAM]].concat())
    }

    fn deploy(&mut self, revision: u64, secret: &mut dyn FnMut() -> String) -> Result<()> {
        self.clone.pull()?;
        let mut upgrade = releases::upgrade(&self.clone, NAME, CHART);
        upgrade.push("--history-max=0".to_owned());
        for name in [
            format!("URL_{revision}"),
            format!("KEY_{revision}"),
            "ROTATED".to_owned(),
        ] {
            upgrade.push(format!("--set=env.{name}={}", secret()));
        }
        if self
            .helm
            .run(None, &["upgrade", "--help"])?
            .contains("--force-conflicts")
        {
            upgrade.push("--force-conflicts".to_owned());
        }

        self.helm
            .run(Some(self.env.control_plane.admin()), &upgrade)
            .map(drop)
    }

    fn create_target(&mut self) -> Result<()> {
        let mut objects = releases::target(&[releases::entry(NAME, CHART)], &["deployments"]);
        objects[0]["spec"]["capture"] = "Edits".into();
        self.env.admin.apply_all(&objects)?;
        self.env.start_operator()?;
        self.env.wait_synced(TARGET)
    }

    fn restart_operator(&mut self) -> Result<()> {
        self.env.stop_operator()?;
        self.env.start_operator()?;
        self.env.wait_synced(TARGET)
    }

    fn values(&self) -> Result<String> {
        self.env
            .repository
            .file("main", &releases::values_file(NAME))
    }

    fn search_files(&self, scanner: &LeakScanner) {
        scanner.check_objects(self.env.repository.path());
        scanner.check_folder(self.env.logs());
    }
}
