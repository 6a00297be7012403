//! Waits until the operator says that it has processed everything so far. The oracle then reads Git and the cluster.

use std::collections::BTreeMap;

use anyhow::{Result, bail, ensure};
use e2e::env::OPERATOR_NAMESPACE;
use serde_json::Value;
use testkit::wait;

use super::applier::APPLY_TIMEOUT;
use super::cluster::{items, text};
use super::site::Site;

/// The resourceVersion of the last write in the applications' namespaces, by resource.
pub(super) type LastWrites = BTreeMap<String, u64>;

/// What a reading requires of the appliers.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Appliers {
    /// Each has tried the tip.
    AtRest,
    /// They need not have fetched it.
    AsTheyAre,
}

impl Site {
    /// Waits until each write so far has its result, and no commit is on its way to the deployed branch.
    pub(super) fn wait_for_pushes(&self) -> Result<()> {
        let writes = self.last_writes()?;
        wait::until_ok("the operator to push", APPLY_TIMEOUT, || {
            check_covers(&self.processed()?, &writes)?;
            self.check_nothing_is_proposed()
        })
    }

    /// Reads something at a moment when the operator has processed every write, the tip and the appliers' runs.
    pub(super) fn read_when_processed<T>(
        &self,
        appliers: Appliers,
        read: impl Fn() -> Result<T>,
    ) -> Result<T> {
        wait::until_ok("the operator to catch up", APPLY_TIMEOUT, || {
            let input = || anyhow::Ok((self.last_writes()?, self.tip()?, self.failing_appliers()?));
            let before = input()?;
            let (writes, tip, failing) = &before;
            let processed = self.processed()?;
            check_covers(&processed, writes)?;
            self.check_nothing_is_proposed()?;

            if appliers == Appliers::AtRest && self.has_unfinished_run()? {
                self.deploy(&[])?;
                bail!("an applier keeps running");
            }
            let has_tip = |key: &str| processed[key] == **tip;
            ensure!(has_tip("commit"), "{tip} is not compared: {processed}");
            ensure!(
                !failing.is_empty() || has_tip("appliedCommit"),
                "{tip} is not read as applied: {processed}"
            );

            let value = read()?;
            ensure!(
                before == input()?,
                "the cluster or the branch keeps changing"
            );
            Ok(value)
        })
    }

    fn last_writes(&self) -> Result<LastWrites> {
        let is_application = |namespace: &str| {
            namespace == "wiki" || self.actions.iter().any(|it| it.name == namespace)
        };
        wait::until_ok("the test's watches", wait::GENEROUS, || {
            self.cluster.last_writes(is_application)
        })
    }

    fn processed(&self) -> Result<Value> {
        let admin = &self.company.env.admin;
        let mut branches = admin.json(&["get", "branchstatuses", "-n", OPERATOR_NAMESPACE])?;
        Ok(branches["items"][0]["status"]["targets"][0]["processed"].take())
    }

    /// A proposed edit has its result, and still waits for the reviewer.
    fn check_nothing_is_proposed(&self) -> Result<()> {
        let admin = &self.company.env.admin;
        let changes = admin.json(&["get", "gitchanges", "-n", OPERATOR_NAMESPACE])?;
        let is_proposed = |change: &Value| change["status"]["state"] == "Proposed";
        ensure!(
            !items(&changes["items"]).any(is_proposed),
            "a pull request is open"
        );
        Ok(())
    }
}

fn check_covers(processed: &Value, writes: &LastWrites) -> Result<()> {
    let collections = Vec::from_iter(items(&processed["collections"]));
    ensure!(!collections.is_empty(), "nothing is processed");
    for collection in collections {
        let version = text(&collection["resourceVersion"]).parse::<u64>().ok();
        let last_write = writes.get(&text(&collection["resource"])).copied();
        ensure!(
            version >= Some(last_write.unwrap_or(0)),
            "{collection} is behind {last_write:?}"
        );
    }
    Ok(())
}
