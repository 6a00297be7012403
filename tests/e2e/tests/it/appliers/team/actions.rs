//! Draws and performs a team's actions. One that is impossible now, or would conflict in the calm part, is left out.

use anyhow::Result;
use jiff::Timestamp;
use serde_json::{Value, json};
use testkit::GitClone;
use testkit::oracle::record::{Action, FILE, Key, Role, changes, fields, is_header};
use testkit::oracle::{Outcome, outcome};

use super::shop::{self, ARGUMENT, IMAGE, LINES, NOTE, PANEL, SETTINGS};
use super::site::{Layout, ROBOT, Writer};
use super::{Capture, Team, overlay, secret};
use crate::appliers::Deploy;
use crate::appliers::client::CONFIG_MAP;
use crate::rng::Rng;

const ANN: Writer = Writer {
    user: "ann",
    manager: "kubectl-edit",
};
const BEN: Writer = Writer {
    user: "ben",
    manager: "k9s",
};
const PIPELINE: Writer = robot("kubectl-patch");
const UNKNOWN: Writer = robot("tuner");
/// The keys that people add and remove.
const OPTIONAL: [&str; 3] = ["data.opt0", "data.opt1", "data.opt2"];
const BAD_FILE: &str = "typo";

const fn robot(manager: &'static str) -> Writer {
    Writer {
        user: ROBOT,
        manager,
    }
}

fn pick<T: Clone>(rng: &mut Rng, from: &[T]) -> T {
    from[rng.below(from.len() as u64) as usize].clone()
}

/// Drawing.
impl Team<'_> {
    pub(super) fn act(&mut self) {
        // With its own generator, what an action finds does not shift the later draws.
        let rng = &mut Rng(self.rng.below(u64::MAX));
        if rng.below(4) == 0 {
            self.remove_bad_file();
            self.resume();
        }
        match rng.below(100) {
            0..20 => self.act_as_controller(rng),
            20..24 if !self.is_calm => {
                let path = self.site.file(BAD_FILE);
                self.push("adds a bad file", |clone| clone.write(&path, "data: [\n"));
            }
            24..42 if self.site.applied.is_some() => self.act_in_git(rng),
            24..38 if self.site.layout == Layout::PlainWithSecret => self.edit_secret(rng),
            42..48 if self.held_at.is_none() => self.hold(rng),
            _ => self.act_as_editor(rng),
        }
    }

    fn act_as_editor(&mut self, rng: &mut Rng) {
        let (person, editor) = (pick(rng, &[ANN, BEN]), pick(rng, &[ANN, BEN, PIPELINE]));
        match rng.below(20) {
            0..2 => self.create(
                editor,
                Role::Editor,
                &format!("{NOTE}{}", self.value(editor)),
            ),
            2..4 => self.write(person, Role::Editor, &self.draw_note(rng), |object| {
                *object = Value::Null;
            }),
            4..6 => self.write(person, Role::Editor, pick(rng, &SETTINGS), |object| {
                shop::set(object, pick(rng, &OPTIONAL), None);
            }),
            6 => {
                let scales = self.record.edits().filter(|(_, key)| key.object == "store");
                let replicas = json!(scales.count() + 2);
                self.write(editor, Role::Editor, "store", |object| {
                    object["spec"]["replicas"] = replicas;
                });
            }
            7 => {
                let (writer, now) = (
                    Writer {
                        manager: "kubectl-rollout",
                        ..person
                    },
                    json!(Timestamp::now().to_string()),
                );
                self.write(writer, Role::Other, "server", |object| {
                    object["spec"]["template"]["metadata"]["annotations"]["kubectl.kubernetes.io/restartedAt"] = now;
                });
            }
            _ => self.set(editor, Role::Editor, &self.draw_key(rng)),
        }
    }

    fn act_as_controller(&mut self, rng: &mut Rng) {
        let unknown = match self.capture {
            Capture::Edits => Role::Unknown,
            Capture::Everything => Role::Editor,
        };
        match rng.below(7) {
            0..2 => {
                let writer = robot("Reloader");
                let variables =
                    json!([{"name": "STAKATER_WEB_CONFIGMAP", "value": self.value(writer)}]);
                self.write(writer, Role::Other, "server", |object| {
                    object["spec"]["template"]["spec"]["containers"][0]["env"] = variables;
                });
            }
            2 => {
                let key = Key::new("front", "spec.selector.rollouts-pod-template-hash");
                self.set(robot("rollouts-controller"), Role::Other, &key);
            }
            3 => {
                let (writer, name) = (robot("cluster-autoscaler"), "cluster-autoscaler-status");
                self.create(writer, Role::Other, name);
                self.set(writer, Role::Other, &Key::new(name, "data.status"));
            }
            4 => self.create(UNKNOWN, unknown, &self.value(UNKNOWN)),
            _ => self.set(UNKNOWN, unknown, &Key::new("web", "data.tuned")),
        }
    }

    /// What is removed in Git can stay live and be reported, so the calm part only adds and replaces.
    fn act_in_git(&mut self, rng: &mut Rng) {
        match rng.below(10) {
            0..3 => self.revert(rng),
            3 => {
                let value = format!("git-{}", self.record.actions.len());
                let name = format!("{NOTE}{value}");
                let (path, text) = (
                    self.site.file(&name),
                    shop::file(&self.config_map(&name, &value)),
                );
                self.push("adds a document", |clone| clone.write(&path, &text));
            }
            4 if !self.is_calm => {
                if let Some(path) = self.path_of(&self.draw_note(rng)) {
                    self.push("removes a document", |clone| clone.remove(&path));
                }
            }
            5 if !self.is_calm => {
                self.push_field(&Key::new(pick(rng, &SETTINGS), pick(rng, &OPTIONAL)), false);
            }
            _ => self.push_field(&self.draw_key(rng), true),
        }
    }

    fn draw_key(&self, rng: &mut Rng) -> Key {
        let is_shared = |key: &&Key| {
            [IMAGE, ARGUMENT].contains(&key.field.as_str())
                || key.object == PANEL
                || (SETTINGS.contains(&key.object.as_str()) && key.field != "data.tuned")
        };
        let last = self
            .record
            .edits()
            .map(|(_, key)| key)
            .filter(is_shared)
            .last();
        let choices = if self.site.applied.is_some() { 17 } else { 14 };
        match (rng.below(choices), last) {
            (0..3, Some(last)) if !self.is_calm => last.clone(),
            (3..5, _) => Key::new("server", IMAGE),
            (5..8, _) => Key::new("flags", pick(rng, &LINES)),
            (8..10, _) => Key::new(pick(rng, &SETTINGS), pick(rng, &OPTIONAL)),
            (10, _) => Key::new(&self.draw_note(rng), "data.color"),
            (12..14, _) => Key::new("server", ARGUMENT),
            (14.., _) => Key::new(PANEL, pick(rng, &["data.color", "data.size"])),
            _ => Key::new(
                pick(rng, &SETTINGS),
                pick(rng, &["data.color", "data.size"]),
            ),
        }
    }

    /// Draws a note that Git has, or had a moment ago.
    fn draw_note(&self, rng: &mut Rng) -> String {
        let keys = self
            .record
            .commits
            .iter()
            .rev()
            .take(3)
            .flat_map(|commit| commit.fields.keys());
        let names = keys
            .map(|key| key.object.as_str())
            .filter(|name| name.starts_with(NOTE));
        pick(rng, &names.chain(["note-a"]).collect::<Vec<_>>()).to_owned()
    }

    fn value(&self, writer: Writer) -> String {
        let name = if writer.user == ROBOT {
            writer.manager
        } else {
            writer.user
        };
        format!("{name}-{}", self.record.actions.len())
    }

    /// Returns whether a field may be changed. In the calm part, its last change must be both in Git and live.
    fn is_free(&self, key: &Key) -> bool {
        if !self.is_calm {
            return true;
        }
        let mut edits = self.record.edits().filter(|(_, other)| key.overlaps(other));
        let live = fields(&self.site.live(&key.object));
        let git = self.record.git();
        let mut keys = git
            .keys()
            .chain([key])
            .filter(|other| key.overlaps(other) && !is_header(other));
        edits.all(|(number, other)| outcome(&self.record, number, other) == Outcome::InGit)
            && keys.all(|other| git.get(other) == live.get(other))
    }
}

/// In the cluster.
impl Team<'_> {
    fn set(&mut self, writer: Writer, role: Role, key: &Key) {
        let value = self.value(writer);
        self.write(writer, role, &key.object, |object| {
            shop::set(object, &key.field, Some(&value));
        });
    }

    fn edit_secret(&mut self, rng: &mut Rng) {
        let (person, field) = (pick(rng, &[ANN, BEN]), pick(rng, &secret::FIELDS));
        let value = self.value(person);
        let value = secret::hide(&mut self.record, &value);
        self.write(person, Role::Editor, secret::NAME, |object| {
            shop::set(object, field, Some(&value));
        });
    }

    fn create(&mut self, writer: Writer, role: Role, name: &str) {
        let object = self.config_map(name, &self.value(writer));
        self.replace(writer, role, name, &Value::Null, &object);
    }

    fn write(&mut self, writer: Writer, role: Role, name: &str, change: impl FnOnce(&mut Value)) {
        let before = self.site.live(name);
        if before.is_object() && before["metadata"]["deletionTimestamp"].is_null() {
            let mut after = before.clone();
            change(&mut after);
            self.replace(writer, role, name, &before, &after);
        }
    }

    fn replace(&mut self, writer: Writer, role: Role, name: &str, old: &Value, new: &Value) {
        let before = fields(old);
        let mut writes = changes(&before, &fields(new));
        writes.retain(|key, _| !is_header(key));
        let is_free = role != Role::Editor || writes.keys().all(|key| self.is_free(key));
        let action = self.action(format!("{} ({role:?})", self.value(writer)));
        if is_free && !writes.is_empty() && self.site.write(writer, name, old, new) {
            self.record.actions.push(Action {
                role,
                author: writer.user.to_owned(),
                before,
                writes,
                ..action
            });
        }
    }

    fn config_map(&self, name: &str, value: &str) -> Value {
        CONFIG_MAP.object(self.site.namespace, name, json!({"data": {"color": value}}))
    }

    fn action(&self, what: String) -> Action {
        Action {
            at: Timestamp::now(),
            tip: self.record.tip(),
            base: self.record.tip(),
            what,
            ..Action::default()
        }
    }
}

/// In Git and at the applier.
impl Team<'_> {
    pub(super) fn remove_bad_file(&mut self) {
        if let Some(path) = self.path_of(&self.site.file(BAD_FILE)) {
            self.push("removes the bad file", |clone| clone.remove(&path));
        }
    }

    /// Rolls back, or pushes to two documents and syncs one of them.
    fn hold(&mut self, rng: &mut Rng) {
        let Some(folder) = self.site.applied else {
            return;
        };
        let (applier, tip) = (&folder.suite.applier, self.record.tip());
        let commits = &self.record.commits;
        let object = folder.applier();
        let applied = commits
            .iter()
            .position(|commit| applier.applied(&object) == Some(&commit.id));
        let earlier = tip.saturating_sub(1 + rng.below(5) as usize);
        self.held_at = Some((
            applied.unwrap_or(self.announced).min(earlier),
            Timestamp::now(),
        ));
        if rng.below(2) == 0 {
            let id = commits[earlier].id.clone();
            self.note(&format!("rolls back to {id:.7}"));
            applier.deploy(folder, Deploy::Commit(&id));
        } else {
            self.site
                .client
                .patch(&folder.applier_path(), applier.switch(false));
            self.push_field(&Key::new("web", "data.size"), true);
            self.push_field(&Key::new("db", &format!("data.new{tip}")), true);
            self.note("syncs only web");
            applier.deploy(folder, Deploy::Only("web"));
        }
    }

    /// Ends a rollback or a selective sync.
    pub(super) fn resume(&mut self) {
        if let (Some(folder), Some((commit, since))) = (self.site.applied, self.held_at.take()) {
            self.note("deploys the branch again");
            folder.suite.applier.deploy(folder, Deploy::Branch);
            for key in self.record.commits[commit + 1..]
                .iter()
                .flat_map(|commit| commit.changes.keys())
            {
                self.record.held.entry(key.object.clone()).or_insert(since);
            }
        }
    }

    /// Reverts one of the operator's last commits.
    fn revert(&mut self, rng: &mut Rng) {
        let mut ours = self
            .record
            .commits
            .windows(2)
            .rev()
            .filter(|pair| pair[1].is_ours);
        let Some([parent, commit]) = ours.nth(rng.below(3) as usize) else {
            return;
        };
        let is_calm = |key| parent.fields.contains_key(key) && self.is_free(key);
        if !self.is_calm || commit.changes.keys().all(is_calm) {
            let id = commit.id.clone();
            self.push(&format!("reverts {id:.7}"), |clone| {
                clone.git(&["revert", "--no-commit", &id]).map(drop)
            });
        }
    }

    fn push_field(&mut self, key: &Key, is_set: bool) {
        let value = is_set.then(|| format!("git-{}", self.record.actions.len()));
        let patch = overlay::patch_of(&self.record.commits[self.record.tip()], key);
        if let Some(path) = patch.or_else(|| self.path_of(&key.object))
            && self.is_free(key)
        {
            self.push("pushes", |clone| {
                let mut document = serde_yaml::from_str(&clone.read(&path)?)?;
                shop::set(shop::source(&mut document), &key.field, value.as_deref());
                clone.write(&path, &shop::file(&document))
            });
        }
    }

    fn push(&mut self, what: &str, change: impl Fn(&GitClone) -> Result<()>) {
        // A revert can conflict, and a file can be gone by now.
        match self.site.push(change) {
            Ok(()) => self.note(what),
            Err(_) => self.note(&format!("{what}, and gives up")),
        }
        self.site.read_commits(&mut self.record);
    }

    fn path_of(&self, object: &str) -> Option<String> {
        self.record.git().get(&Key::new(object, FILE)).cloned()
    }

    fn note(&mut self, what: &str) {
        self.record
            .actions
            .push(self.action(format!("a person {what}")));
    }
}
