//! The Pod of a first installation is killed and deleted. Each process has a data directory of its own.

use std::path::Path;

use anyhow::{Result, ensure};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use e2e::env::{OPERATOR_NAMESPACE, REPOSITORY};
use e2e::operator;
use testkit::{Process, Workbench, ports, wait};

use super::deployment::request;
use super::service::Service;
use crate::applications::company::{Company, TARGET};
use crate::applications::recorded::{self, recolor};

const ADA: Option<&str> = Some("ada");
const STATUS: &str = "kubectl reverser status -n shop";
const JOURNAL: &str = "secret/gitops-reverser-journal-0 -n gitops-reverser";
const CONDITION: &str = r#"kubectl get gitbranches -A -o jsonpath='{.items[0].status.conditions[?(@.type=="JournalWritten")]}'"#;

pub(super) struct Site {
    pub(super) company: Company,
    pub(super) service: Service,
}

pub(super) struct Pod {
    pub(super) process: Process,
    pub(super) port: u16,
    _workbench: Workbench,
}

impl Site {
    pub(super) fn start_pod(&self, name: &str) -> Result<Pod> {
        self.start_program(&operator::program()?, name)
    }

    pub(super) fn start_program(&self, program: &Path, name: &str) -> Result<Pod> {
        let (env, workbench) = (&self.company.env, Workbench::new(name)?);
        let (port, health) = (ports::free()?, ports::free()?);
        let mut chart = env.chart.clone();
        chart.env.insert("POD_NAME".to_owned(), name.to_owned());
        chart
            .env
            .insert("POD_IP".to_owned(), "127.0.0.1".to_owned());
        let flags = [
            format!("--api-bind-address=:{port}"),
            format!("--health-probe-bind-address=127.0.0.1:{health}"),
            "--metrics-bind-address=0".to_owned(),
            "--successor-timeout=2m".to_owned(),
        ];
        let process = operator::start(
            program,
            name,
            &workbench,
            &chart,
            env.operator_kubeconfig(),
            &flags,
        )?;
        wait::until_ok("readiness", wait::GENEROUS, || {
            ensure!(request(health, "GET /readyz", "Accept: */*", "")? == "200");
            Ok(())
        })?;
        self.service.add(port);
        Ok(Pod {
            process,
            port,
            _workbench: workbench,
        })
    }

    pub(super) fn kill(&self, mut pod: Pod) {
        pod.process.kill();
        self.service.disconnect(pod.port);
    }

    fn journal(&self) -> Result<Vec<u8>> {
        let script = format!(
            "kubectl get {JOURNAL} -o jsonpath={{.data.part}} | base64 -d | gunzip | base64 -w0"
        );
        Ok(STANDARD.decode(self.company.run(&script)?)?)
    }

    /// Waits until the journal's Secret has a pending change with this text.
    pub(super) fn wait_for_journal(&self, text: &str) -> Result<()> {
        let script = "kubectl get secret gitops-reverser-fingerprint-key -n gitops-reverser -o 'jsonpath={.data.*}'";
        let key = sops::FingerprintKey::new(&STANDARD.decode(self.company.run(script)?)?).unwrap();
        let key = sops::JournalKey::derive(&key);
        wait::until_ok(format!("{text:?} in the journal"), wait::GENEROUS, || {
            let journal = self.journal()?;
            let mut changes = records(&journal).filter_map(|record| change_in(record, &key));
            ensure!(changes.any(|change| String::from_utf8_lossy(&change).contains(text)));
            Ok(())
        })
    }

    fn a_kill_during_an_outage_loses_nothing(&self, first: Pod) -> Result<Pod> {
        let company = &self.company;
        company.edit(&recolor(1, "pushed"), "pushed", "apps/app-1/")?;
        company.env.git.set_read_only(true);
        company.run_as("ada", &format!("kubectl {}", recolor(2, "unpushed")))?;
        company.wait_to_read(ADA, STATUS, "cannot push at the moment")?;
        self.wait_for_journal("unpushed")?;
        ensure!(!String::from_utf8_lossy(&self.journal()?).contains(r#""color":"unpushed""#));
        // Only the journal has it now.
        company.run(&format!(
            "kubectl {} --field-manager=kustomize-controller",
            recolor(2, "blue")
        ))?;

        // As a long backlog leaves it when its leader is killed.
        let leftover = "gitops-reverser-journal-8 -n gitops-reverser";
        company.run(&format!(
            "kubectl create secret generic {leftover} --type=configbutler.ai/journal --from-literal=part=old"
        ))?;

        // One that cannot be emptied stops neither that nor the journal.
        let stuck = "gitops-reverser-journal-3 -n gitops-reverser";
        company.run(&format!(
            r#"kubectl create secret generic {stuck} --from-literal=part=old && kubectl patch secret {stuck} -p '{{"immutable":true}}'"#
        ))?;

        self.kill(first);
        let second = self.start_pod("second")?;
        company.env.git.set_read_only(false);
        company.wait_for_commit("unpushed", "apps/app-2/")?;
        let rows = format!(
            "{STATUS} | tr -s ' ' | grep '^configmap' | sed -E 's/(reverted, )?committed as.*/committed/'"
        );
        let expected = "configmap/app-1 color=pushed ada committed\nconfigmap/app-2 color=unpushed ada committed\n";
        let printed = company.wait_to_read(ADA, &rows, expected)?;
        ensure!(printed == expected, "{printed}");
        let content = format!("kubectl get secret {leftover} -o 'jsonpath=[{{.data.part}}]'");
        company.wait_to_read(None, &content, "[]")?;
        Ok(second)
    }

    /// Edits go on from before the signal until after the exit. The last review reaches a leader that is just starting,
    /// and the API server gives that one second, so this runs beside no tests that keep the cores busy.
    fn a_handover_keeps_every_author(&self, mut old: Pod) -> Result<Pod> {
        let company = &self.company;
        let edit = |number: usize| {
            let patch = format!(r#"{{"data":{{"key-{number}":"value-{number}-set"}}}}"#);
            company.run_as(
                "ada",
                &format!("kubectl patch configmap app-3 -n shop -p '{patch}'"),
            )
        };
        company.wait_for_reviews()?;
        edit(0)?;
        company.wait_for_commit("value-0-set", "apps/app-3/")?;

        company.run(&format!("kill -TERM {}", old.process.id()))?;
        (1..4).try_for_each(|number| edit(number).map(drop))?;
        let new = self.start_pod("third")?;
        // The API server keeps its connection.
        self.service.remove(old.port);
        let mut count = 4;
        while old.process.ended()?.is_none() {
            edit(count)?;
            count += 1;
            // So often that one always waits for its author when the watches stop.
            std::thread::sleep(std::time::Duration::from_millis(100));
        }

        (0..count).try_for_each(|it| {
            company.wait_for_commit(&format!("value-{it}-set"), "apps/app-3/")
        })?;
        Ok(new)
    }

    fn a_failing_store_stops_no_commit(&self, pod: Pod) -> Result<()> {
        let company = &self.company;
        let damage = r#"{"immutable":true,"data":{"part":"bm8gZ3ppcA=="}}"#;
        company.run(&format!("kubectl patch {JOURNAL} -p '{damage}'"))?;
        company.wait_to_read(
            None,
            CONDITION,
            "do not outlast this Pod: cannot write Secret",
        )?;
        company.edit(&recolor(0, "unstored"), "unstored", "apps/app-0/")?;

        self.kill(pod);
        let _last = self.start_pod("fourth")?;
        company.wait_to_read(None, "kubectl get events -A", "JournalNotRecovered")?;
        company.run(&format!("kubectl delete {JOURNAL}"))?;
        company.wait_to_read(None, CONDITION, "are damaged")?;
        // The journal has a change only until it is pushed.
        company.env.git.set_read_only(true);
        company.run_as("ada", &format!("kubectl {}", recolor(0, "stored-again")))?;
        self.wait_for_journal("stored-again")
    }
}

/// Splits an archive, whose frames have a mark, a length, a checksum and the name of a journal before each record.
fn records(mut archive: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || {
        let length = u32::from_le_bytes(archive.get(4..8)?.try_into().ok()?);
        let (frame, rest) = archive[12..].split_at(usize::try_from(length).ok()?);
        archive = rest;
        frame.splitn(2, |byte| *byte == b'\n').nth(1)
    })
}

/// Returns the JSON of an accepted change, which is plain or encrypted.
fn change_in(record: &[u8], key: &sops::JournalKey) -> Option<Vec<u8>> {
    match record.split_first()? {
        (2, plain) => Some(plain.to_vec()),
        (3, body) => Some(key.open(&body[8..], &body[..8])?.to_vec()),
        _ => None,
    }
}

#[test]
fn a_replaced_pod_keeps_edits_authors_and_rows() -> Result<()> {
    let mut company = Company::with_webhook()?;
    company.use_journal_secrets();
    recorded::deploy(&company.terminal, &company.env.git.url(REPOSITORY), 4)?;
    company.run("kubectl create rolebinding ada -n shop --clusterrole=edit --user=ada")?;
    let service = Service::listen(company.env.api_port);
    let site = Site { company, service };

    let first = site.start_pod("first")?;
    site.company.init("")?;
    site.company.wait_for_reviews()?;
    site.company.shorten_window(OPERATOR_NAMESPACE, TARGET)?;
    let second = site.a_kill_during_an_outage_loses_nothing(first)?;
    let third = site.a_handover_keeps_every_author(second)?;
    site.a_failing_store_stops_no_commit(third)
}
