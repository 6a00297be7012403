//! A team's namespace and repository: writing to them, and reading them into the record.

use std::collections::{BTreeMap, BTreeSet};
use testkit::oracle::{Listed, Rest};

use anyhow::Result;
use e2e::api::Api;
use jiff::Timestamp;
use serde_json::{Value, json};
use testkit::oracle::record::{Commit, EXISTS, FILE, Fields, Key, Record, Report, fields};
use testkit::{ControlPlane, GitClone, Repository, wait};

use super::{overlay, secret, shop};
use crate::appliers::client::{Client, EVENT, REFUSAL, Resource, SECRET};
use crate::appliers::folder::{COLLEAGUE, Folder};
use crate::appliers::tree::read_files;

const GIT_CHANGE: Resource = Resource::new(REFUSAL.api_version, "GitChange", "gitchanges");
/// The user of the pipeline and the controllers, which only their field managers tell apart.
pub(super) const ROBOT: &str = "system:serviceaccount:tools:robot";

pub(crate) struct Users(BTreeMap<&'static str, Api>);

impl Users {
    pub(crate) fn start(control_plane: &ControlPlane) -> Self {
        let start = |name| {
            let user = control_plane.certificate_user(name, Some("system:masters"));
            let kubectl = control_plane.kubectl(&user.unwrap()).unwrap();
            (name, Api::start(&kubectl).unwrap())
        };
        Self(["ann", "ben", ROBOT].map(start).into())
    }
}

#[derive(Clone, Copy)]
pub(super) struct Writer {
    pub(super) user: &'static str,
    pub(super) manager: &'static str,
}

/// How the folder holds the shop.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(in crate::appliers) enum Layout {
    Plain,
    /// A plain folder that also has an encrypted Secret.
    PlainWithSecret,
    Overlay,
}

pub(in crate::appliers) struct Site<'a> {
    pub(crate) client: &'a Client,
    pub(crate) users: &'a Users,
    pub(crate) namespace: &'a str,
    /// The folder in the repository.
    pub(crate) path: &'a str,
    pub(crate) layout: Layout,
    /// The API path of the GitTarget.
    pub(crate) target: String,
    /// The API path of the BranchStatus.
    pub(crate) branch: String,
    pub(crate) repository: Repository,
    pub(crate) clone: GitClone,
    /// Absent without an applier.
    pub(crate) applied: Option<&'a Folder>,
}

/// Writing.
impl Site<'_> {
    /// Pushes the first documents.
    pub(crate) fn open_shop(&self) {
        // People can still push while the cluster does not reach the Git host.
        let directory = self.repository.path().to_str().unwrap();
        self.clone
            .git(&["remote", "set-url", "origin", directory])
            .unwrap();

        self.commit_and_push(|clone| {
            for document in shop::documents(self.namespace) {
                let name = document["metadata"]["name"].as_str().unwrap();
                clone.write(&self.file(name), &shop::file(&document))?;
            }
            match self.layout {
                Layout::Plain => Ok(()),
                Layout::PlainWithSecret => secret::create(clone),
                Layout::Overlay => overlay::create(clone),
            }
        })
        .unwrap();
    }

    pub(super) fn file(&self, name: &str) -> String {
        format!("{}/{name}.yaml", self.path)
    }

    /// Pushes a change of the tip. Fails if `change` does.
    pub(super) fn push(&self, change: impl Fn(&GitClone) -> Result<()>) -> Result<()> {
        self.commit_and_push(|clone| {
            change(clone)?;
            if self.layout == Layout::Overlay {
                overlay::list_resources(clone).unwrap();
            }
            Ok(())
        })
    }

    fn commit_and_push(&self, change: impl Fn(&GitClone) -> Result<()>) -> Result<()> {
        let pushed = wait::until_ok("a person's push", wait::GENEROUS, || {
            self.clone.git(&["fetch", "--quiet"])?;
            self.clone
                .git(&["reset", "--quiet", "--hard", "origin/main"])?;
            let changed = change(&self.clone);
            if changed.is_ok() {
                self.clone.commit("Change the shop")?;
                self.clone.push()?;
            }
            Ok(changed)
        });
        pushed.unwrap()
    }

    /// Replaces exactly this state of an object, where null is absence. Returns false if somebody else was faster.
    pub(super) fn write(&self, writer: Writer, name: &str, before: &Value, after: &Value) -> bool {
        let resource = shop::resource(name);
        let unchanged =
            json!({"preconditions": {"resourceVersion": before["metadata"]["resourceVersion"]}});
        let (method, path, body) = match (before, after) {
            (Value::Null, _) => ("POST", resource.collection(self.namespace), after),
            (_, Value::Null) => ("DELETE", resource.path(self.namespace, name), &unchanged),
            _ => ("PUT", resource.path(self.namespace, name), after),
        };
        let path = format!("{path}?fieldManager={}", writer.manager);
        match self.users.0[writer.user].request(
            method,
            &path,
            "application/json",
            &body.to_string(),
        ) {
            Err(error) if has_status(&error, 404) || has_status(&error, 409) => false,
            written => written.map(|_| true).unwrap(),
        }
    }
}

/// Reading.
impl Site<'_> {
    pub(super) fn target(&self) -> Value {
        self.client.get(&self.target).unwrap()
    }

    /// Returns an object of the shop, or null.
    pub(super) fn live(&self, name: &str) -> Value {
        self.find(&shop::resource(name).path(self.namespace, name))
            .unwrap()
    }

    /// Returns a text that each rollout changes.
    pub(super) fn revisions(&self) -> String {
        let server =
            &self.live("server")["metadata"]["annotations"]["deployment.kubernetes.io/revision"];
        format!(
            "server {server}, store {}",
            self.live("store")["status"]["updateRevision"]
        )
    }

    pub(super) fn read_commits(&self, record: &mut Record) {
        let limit = record
            .commits
            .last()
            .map_or("-1".to_owned(), |last| format!("^{}", last.id));
        let log = self
            .repository
            .git(&["log", "--reverse", "--format=%H %an", &limit, "main"])
            .unwrap();
        for (id, author) in log.lines().filter_map(|line| line.split_once(' ')) {
            let files = read_files(&self.repository, id, "*").unwrap();
            record.add_commit(Commit {
                id: id.to_owned(),
                author: author.to_owned(),
                message: self
                    .repository
                    .git(&["log", "-1", "--format=%B", id])
                    .unwrap(),
                is_ours: !record.commits.is_empty() && author != COLLEAGUE,
                seen: Timestamp::now(),
                fields: fields_of(self.documents(&files)),
                files,
                ..Commit::default()
            });
        }
    }

    /// Notes the commits that the Events `CommitOverwritten` name.
    pub(super) fn read_overwritten(&self, record: &mut Record) {
        let path = EVENT.collection(self.namespace) + "?fieldSelector=reason=CommitOverwritten";
        let events = self.client.get(&path).unwrap();
        let messages: String = items(&events["items"])
            .filter_map(|event| event["message"].as_str())
            .collect();

        for (index, commit) in record.commits.iter().enumerate() {
            if messages.contains(&format!("that commit {:.7}", commit.id)) {
                record.overwritten.insert(index);
            }
        }
    }

    /// Adds to the reports, because the views forget: a refusal ends with self-heal, and a GitChange with the Pod.
    pub(super) fn read_reports(&self, record: &mut Record) -> Result<()> {
        let refusals = self.client.get(&REFUSAL.collection(self.namespace))?;
        let changes = self.find(&GIT_CHANGE.collection(self.namespace))?;
        let changes =
            items(&changes["items"]).filter(|view| view["status"]["state"] == "NotWritten");
        let views = items(&refusals["items"]).map(|view| (view, true));
        for report in &mut record.reports {
            report.is_current = false;
        }
        for (view, is_refusal) in views.chain(changes.map(|view| (view, false))) {
            let new = report(view, is_refusal);
            match record
                .reports
                .iter_mut()
                .find(|known| known.text == new.text)
            {
                Some(known) if is_refusal => (known.until, known.is_current) = (new.until, true),
                Some(_) => {}
                None => record.reports.push(new),
            }
        }
        Ok(())
    }

    /// Reads the cluster, and takes the reports of the record as the status.
    pub(super) fn rest(&self, record: &Record, in_sync: &Value) -> Rest {
        let in_git = record
            .commits
            .iter()
            .flat_map(|commit| commit.fields.keys());
        let known = BTreeSet::from_iter(
            in_git.chain(
                record
                    .actions
                    .iter()
                    .flat_map(|action| action.writes.keys()),
            ),
        );
        let objects = known.iter().filter(|key| key.field == EXISTS);
        let mut live = Fields::from_iter(objects.flat_map(|key| fields(&self.live(&key.object))));
        // The API server adds defaults and a status.
        live.retain(|key, _| known.contains(key));

        let is_listed = |report: &&Report| {
            let is_difference = report.reason != "AddedByProgram";
            report.is_current
                && is_difference
                && !(report.object.is_empty() && report.period.is_some())
        };
        let listed = record
            .reports
            .iter()
            .filter(is_listed)
            .map(|report| Listed {
                object: report.object.clone(),
                reason: report.reason.clone(),
                fields: report.fields.clone(),
            });
        Rest {
            live,
            deployed: record.git().clone(),
            applied: record.tip(),
            listed: listed.collect(),
            results: None,
            in_sync: in_sync
                .as_str()
                .and_then(|status| status.to_lowercase().parse().ok()),
        }
    }

    /// Returns what an applier would make of a commit's files, each document with its path.
    fn documents(&self, files: &BTreeMap<String, String>) -> Vec<(String, Value)> {
        if self.layout == Layout::Overlay {
            return overlay::documents(files);
        }

        let parse = |text: &str| {
            let document: Value = serde_yaml::from_str(text).unwrap_or_default();
            match document["kind"] == SECRET.kind {
                true => secret::decrypt(text),
                false => document,
            }
        };
        files
            .iter()
            .map(|(path, text)| (path.clone(), parse(text)))
            .collect()
    }

    fn find(&self, path: &str) -> Result<Value> {
        match self.client.get(path) {
            Err(error) if has_status(&error, 404) => Ok(Value::Null),
            found => found,
        }
    }
}

fn fields_of(documents: Vec<(String, Value)>) -> Fields {
    let mut all = Fields::new();
    for (path, document) in documents {
        let document = shop::rendered(document);
        // A second document of an object, like any other file, goes by its path.
        let name = document["metadata"]["name"].as_str();
        let name = name.filter(|name| !all.contains_key(&Key::new(name, FILE)));
        all.insert(Key::new(name.unwrap_or(&path), FILE), path.clone());
        all.extend(name.map(|_| fields(&document)).unwrap_or_default());
    }
    all
}

fn report(view: &Value, is_refusal: bool) -> Report {
    let (spec, status, now) = (&view["spec"], &view["status"], Timestamp::now());
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    // In the status of a GitChange, they are results and not names.
    let with_names = if is_refusal { status } else { spec };
    let fields = Vec::from_iter(items(&with_names["fields"]).map(text));
    let time = |end| text(&status["period"][end]).parse().unwrap();
    let period = status["period"]
        .is_object()
        .then(|| ["from", "to"].map(time));
    let [name, object, reason, message] = [
        &view["metadata"]["name"],
        &spec["object"]["name"],
        &status["reason"],
        &status["message"],
    ]
    .map(text);
    let during = period
        .map(|period| format!(" {period:?}"))
        .unwrap_or_default();
    Report {
        text: format!("{reason} {object} {fields:?}{during}: {message} ({name})"),
        reason,
        action: None,
        object,
        fields,
        period,
        first_seen: now,
        until: now,
        is_current: is_refusal,
    }
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn has_status(error: &anyhow::Error, code: u16) -> bool {
    error.to_string().contains(&format!(" {code} "))
}
