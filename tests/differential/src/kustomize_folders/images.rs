//! A changed image is written to the entry that supplied it.

use model::IssueKind;
use serde_json::{Value, json};

use super::Rule;
use super::builder::{CaseBuilder, ROOT};
use super::case::{Case, Expect, Supplier};
use crate::plain_folders::objects::{Kind, word};
use crate::rng::Rng;

const WRITTEN: Expect = Expect::Written(Supplier::Images);
const IN_DOCUMENT: Expect = Expect::Written(Supplier::Document);
const REFUSED: Expect = Expect::Refused(None);

pub fn rules() -> Vec<Rule> {
    vec![
        Rule::new("OV-2 tag", "a tag goes to the entry that gives it", |rng| {
            let change = |it: &Reference, rng: &mut Rng| it.tagged(&tag(rng));
            pinned(rng, entry_tag, change, WRITTEN)
        }),
        Rule::new("OV-2 name", "a name and a tag go to their entry", |rng| {
            let change = |_: &Reference, rng: &mut Rng| format!("{}:{}", word(rng), tag(rng));
            pinned(rng, entry_name, change, WRITTEN)
        }),
        Rule::new("OV-2 digest", "a digest goes to its entry", |rng| {
            let change = |it: &Reference, rng: &mut Rng| it.at(&digest(rng));
            pinned(rng, entry_digest, change, WRITTEN)
        }),
        Rule::new(
            "OV-4",
            "a part that no entry gives goes to the document",
            in_document,
        ),
        Rule::new(
            "OV-5",
            "a tag that looks like something else stays text",
            |rng| {
                let change = |it: &Reference, rng: &mut Rng| {
                    const ODD: [&str; 9] = [
                        "1.10",
                        "007",
                        "1e3",
                        "true",
                        "2024-01-01",
                        "null",
                        "0x1F",
                        "1_000",
                        "on",
                    ];
                    it.tagged(rng.one(&ODD))
                };
                pinned(rng, entry_tag, change, WRITTEN)
            },
        ),
        Rule::new(
            "OV-6 chain",
            "the entry that wrote last gets the tag",
            chained,
        ),
        Rule::new(
            "OV-6 pattern",
            "an entry whose name is an expression",
            |rng| {
                let change = |it: &Reference, rng: &mut Rng| it.tagged(&tag(rng));
                pinned(rng, entry_pattern, change, WRITTEN)
            },
        ),
        Rule::new(
            "OV-7",
            "dropping an entry's tag or digest is refused",
            |rng| {
                let change = |it: &Reference, _: &mut Rng| it.name.clone();
                if rng.once_in(2) {
                    pinned(rng, entry_tag, change, REFUSED)
                } else {
                    pinned(rng, entry_digest, change, REFUSED)
                }
            },
        ),
        Rule::new(
            "OV-7 differ",
            "two containers that want two tags of one entry",
            conflicting_tags,
        ),
        Rule::new(
            "OV-8 alone",
            "a change that would move another object is refused",
            |rng| shared(rng, false),
        ),
        Rule::new("OV-8", "objects that converge share one edit", |rng| {
            shared(rng, true)
        }),
        Rule::new(
            "OV-9",
            "a new object that an entry overrides is refused, others land",
            new_workloads,
        ),
        Rule::new(
            "OV-11",
            "an image of a base gets an entry in the overlay",
            new_override,
        ),
        Rule::new(
            "OV-11 entry",
            "an image of a base goes to the overlay's entry",
            existing_override,
        ),
        Rule::new(
            "OV-14",
            "one entry under two roots: both agree, or the overlay gets one",
            shared_by_roots,
        ),
        Rule::new(
            "OV-14 own",
            "each root has an entry of its own",
            entry_per_root,
        ),
    ]
}

/// An image reference in its parts.
#[derive(Debug, Clone)]
pub(super) struct Reference {
    pub(super) name: String,
    rest: String,
}

impl Reference {
    fn read(text: &str) -> Self {
        let (before, digest) = text.split_once('@').unwrap_or((text, ""));
        let slash = before.rfind('/').unwrap_or(0);
        let end = before[slash..]
            .find(':')
            .map_or(before.len(), |at| slash + at);
        let _ = digest;
        Self {
            name: text[..end].to_owned(),
            rest: text[end..].to_owned(),
        }
    }

    fn tagged(&self, tag: &str) -> String {
        format!("{}:{tag}", self.name)
    }

    fn at(&self, digest: &str) -> String {
        format!("{}@{digest}", self.name)
    }
}

/// Returns the containers of a workload.
pub(super) fn containers(value: &mut Value) -> Option<&mut Vec<Value>> {
    let at = match value["kind"].as_str()? {
        "CronJob" => "/spec/jobTemplate/spec/template/spec/containers",
        _ => "/spec/template/spec/containers",
    };
    value.pointer_mut(at)?.as_array_mut()
}

pub(super) fn tag(rng: &mut Rng) -> String {
    match rng.below(4) {
        0 => format!("{}.{}", rng.below(9), rng.below(90)),
        1 => rng.below(2000).to_string(),
        _ => format!("v{}.{}", rng.below(9), rng.below(1_000_000)),
    }
}

fn digest(rng: &mut Rng) -> String {
    format!("sha256:{:064x}", rng.number())
}

fn entry_tag(it: &Reference, rng: &mut Rng) -> Value {
    json!({"name": it.name, "newTag": tag(rng)})
}

fn entry_name(it: &Reference, rng: &mut Rng) -> Value {
    json!({"name": it.name, "newName": word(rng), "newTag": tag(rng)})
}

fn entry_digest(it: &Reference, rng: &mut Rng) -> Value {
    json!({"name": it.name, "digest": digest(rng)})
}

fn entry_pattern(it: &Reference, rng: &mut Rng) -> Value {
    let short = &it.name[..it.name.len() - 1];
    json!({"name": format!("{short}[0-9]"), "newTag": tag(rng)})
}

/// One container of a workload.
#[derive(Debug, Clone)]
pub(super) struct Workload {
    pub(super) kind: Kind,
    pub(super) name: String,
    pub(super) container: usize,
}

impl Workload {
    /// Returns a random workload, and returns the reference of one of its containers.
    pub(super) fn draw(builder: &mut CaseBuilder<'_>) -> Option<(Self, Value, Reference)> {
        let kind = builder.rng.one(&[
            Kind::Deployment,
            Kind::Deployment,
            Kind::StatefulSet,
            Kind::DaemonSet,
            Kind::ReplicationController,
            Kind::CronJob,
            Kind::Rollout,
        ]);
        let mut value = builder.object(kind);
        let containers = containers(&mut value)?;
        let container = builder.rng.below(containers.len());
        let reference = Reference::read(containers[container]["image"].as_str()?);
        let name = value["metadata"]["name"].as_str()?.to_owned();
        let workload = Self {
            kind,
            name,
            container,
        };
        Some((workload, value, reference))
    }

    /// Changes the live image.
    fn runs(
        &self,
        case: &mut Case,
        expect: Expect,
        rng: &mut Rng,
        change: impl Fn(&Reference, &mut Rng) -> String,
    ) -> Option<()> {
        let was = case.rendered(self.kind, &self.name);
        let mut is = was.clone();
        let image = &mut containers(&mut is)?[self.container]["image"];
        let new = change(&Reference::read(image.as_str()?), rng);
        *image = new.into();
        (is != was).then(|| case.update(&was, is, expect, rng))
    }
}

/// Picks the kustomization for entries: the root or the one that lists the documents.
pub(super) fn entries_at(builder: &mut CaseBuilder<'_>) -> String {
    match builder.rng.once_in(2) {
        true => builder.home.clone(),
        false => ROOT.to_owned(),
    }
}

/// Some workloads, each with an entry, and a change of their images.
fn pinned(
    rng: &mut Rng,
    entry: impl Fn(&Reference, &mut Rng) -> Value,
    change: impl Fn(&Reference, &mut Rng) -> String,
    expect: Expect,
) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.unrelated_files();
    let folder = entries_at(&mut builder);
    let mut workloads = Vec::new();
    for _ in 0..builder.many() {
        let (workload, value, reference) = Workload::draw(&mut builder)?;
        let entry = entry(&reference, builder.rng);
        builder.entry(&folder, "images", entry);
        builder.put(value);
        workloads.push(workload);
    }
    let path = builder.kustomization(&folder);
    let mut case = builder.finish()?;
    case.may_edit(&path);
    for workload in workloads {
        workload.runs(&mut case, expect, rng, &change)?;
    }
    Some(case)
}

fn in_document(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.unrelated_files();
    let folder = entries_at(&mut builder);
    let mut workloads = Vec::new();
    for _ in 0..builder.many() {
        let (workload, mut value, reference) = Workload::draw(&mut builder)?;
        if reference.rest.starts_with('@') {
            let image = &mut containers(&mut value)?[workload.container]["image"];
            *image = reference.tagged("1").into();
        }
        let entry = json!({"name": reference.name, "newName": word(builder.rng)});
        builder.entry(&folder, "images", entry);
        let put = builder.put(value);
        workloads.push((workload, put));
    }
    let mut case = builder.finish()?;
    for (workload, put) in workloads {
        case.may_edit(&put.path);
        workload.runs(&mut case, IN_DOCUMENT, rng, |it, rng| it.tagged(&tag(rng)))?;
    }
    Some(case)
}

fn chained(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.unrelated_files();
    let mut workloads = Vec::new();
    let below = builder.home.clone();
    for _ in 0..builder.many() {
        let (workload, value, reference) = Workload::draw(&mut builder)?;
        let between = word(builder.rng);
        let first = json!({"name": reference.name, "newName": between, "newTag": tag(builder.rng)});
        builder.entry(&below, "images", first);
        let second = entry_tag(&Reference::read(&between), builder.rng);
        builder.entry(ROOT, "images", second);
        builder.put(value);
        workloads.push(workload);
    }
    let path = builder.kustomization(ROOT);
    let mut case = builder.finish()?;
    case.may_edit(&path);
    for workload in workloads {
        workload.runs(&mut case, WRITTEN, rng, |it, rng| it.tagged(&tag(rng)))?;
    }
    Some(case)
}

fn conflicting_tags(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.unrelated_files();
    let folder = entries_at(&mut builder);
    let (workload, mut value, reference) = Workload::draw(&mut builder)?;
    let containers_of = containers(&mut value)?;
    let mut second = containers_of[workload.container].clone();
    second["name"] = "second".into();
    containers_of.push(second);
    let last = containers_of.len() - 1;
    let entry = entry_tag(&reference, builder.rng);
    builder.entry(&folder, "images", entry);
    builder.put(value);
    let mut case = builder.finish()?;
    let was = case.rendered(workload.kind, &workload.name);
    let mut is = was.clone();
    for at in [workload.container, last] {
        let new = format!("{}-{at}", tag(rng));
        containers(&mut is)?[at]["image"] = reference.tagged(&new).into();
    }
    case.update(&was, is, REFUSED, rng);
    Some(case)
}

/// Workloads with one image and one entry.
fn shared(rng: &mut Rng, converge: bool) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.unrelated_files();
    let folder = entries_at(&mut builder);
    let (first, value, reference) = Workload::draw(&mut builder)?;
    let entry = entry_tag(&reference, builder.rng);
    builder.entry(&folder, "images", entry);
    builder.put(value);
    let mut workloads = vec![first];
    for _ in 0..builder.many() {
        let (other, mut value, _) = Workload::draw(&mut builder)?;
        let own = tag(builder.rng);
        containers(&mut value)?[other.container]["image"] = reference.tagged(&own).into();
        builder.put(value);
        workloads.push(other);
    }
    let path = builder.kustomization(&folder);
    let mut case = builder.finish()?;
    case.may_edit(&path);
    let new = tag(rng);
    let (count, expect) = match converge {
        true => (workloads.len(), WRITTEN),
        false => (workloads.len() - 1, REFUSED),
    };
    for workload in &workloads[..count] {
        workload.runs(&mut case, expect, rng, |it, _| it.tagged(&new))?;
    }
    Some(case)
}

fn new_workloads(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.unrelated_documents();
    let (_, value, reference) = Workload::draw(&mut builder)?;
    let entry = entry_tag(&reference, builder.rng);
    builder.entry(ROOT, "images", entry);
    builder.put(value);
    let (other, mut overridden, _) = Workload::draw(&mut builder)?;
    let (_, free, _) = Workload::draw(&mut builder)?;
    containers(&mut overridden)?[other.container]["image"] = reference.tagged("other").into();
    let path = builder.kustomization(ROOT);
    let mut case = builder.finish()?;
    case.may_edit(&path);
    case.create(
        overridden,
        Expect::Refused(Some(IssueKind::KustomizeRenderRefused)),
        rng,
    );
    case.create(free, Expect::Written(Supplier::List), rng);
    Some(case)
}

fn new_override(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::overlay(rng);
    builder.unrelated_files();
    let mut workloads = Vec::new();
    for _ in 0..builder.many() {
        let (workload, value, _) = Workload::draw(&mut builder)?;
        builder.put(value);
        workloads.push(workload);
    }
    if builder.rng.once_in(2) {
        let entry = json!({"name": "unrelated", "newTag": "1"});
        builder.entry(ROOT, "images", entry);
    }
    let path = builder.kustomization(ROOT);
    let mut case = builder.finish()?;
    case.may_edit(&path);
    let expect = Expect::Written(Supplier::NewEntry);
    for workload in workloads {
        match rng.below(3) {
            0 => workload.runs(&mut case, expect, rng, |it, rng| it.at(&digest(rng)))?,
            1 => workload.runs(&mut case, expect, rng, |_, rng| {
                format!("{}:{}", word(rng), tag(rng))
            })?,
            _ => workload.runs(&mut case, expect, rng, |it, rng| it.tagged(&tag(rng)))?,
        }
    }
    Some(case)
}

fn existing_override(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::overlay(rng);
    builder.unrelated_files();
    let mut workloads = Vec::new();
    for _ in 0..builder.many() {
        let (workload, value, reference) = Workload::draw(&mut builder)?;
        let entry = entry_tag(&reference, builder.rng);
        builder.entry(ROOT, "images", entry);
        builder.put(value);
        workloads.push(workload);
    }
    let path = builder.kustomization(ROOT);
    let mut case = builder.finish()?;
    case.may_edit(&path);
    for workload in workloads {
        workload.runs(&mut case, WRITTEN, rng, |it, rng| it.tagged(&tag(rng)))?;
    }
    Some(case)
}

/// Returns the workload as each of the two roots renders it.
fn in_both(case: &Case, workload: &Workload) -> Vec<Value> {
    let is_it = |object: &&Value| object["metadata"]["name"] == workload.name.as_str();
    case.before.iter().filter(is_it).cloned().collect()
}

fn shared_by_roots(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::two_roots(rng);
    let home = builder.home.clone();
    let (workload, value, reference) = Workload::draw(&mut builder)?;
    let entry = entry_tag(&reference, builder.rng);
    builder.entry(&home, "images", entry);
    builder.put(value);
    let paths = [&home, "live/dev"].map(|folder| builder.kustomization(folder));
    let mut case = builder.finish()?;
    let agree = rng.once_in(2);
    case.may_edit(&paths[usize::from(!agree)]);
    let expect = if agree {
        WRITTEN
    } else {
        Expect::Written(Supplier::NewEntry)
    };
    let new = tag(rng);
    let count = 1 + usize::from(agree);
    for was in in_both(&case, &workload).into_iter().take(count) {
        let mut is = was.clone();
        containers(&mut is)?[workload.container]["image"] = reference.tagged(&new).into();
        (is != was).then(|| case.update(&was, is, expect, rng))?;
    }
    Some(case)
}

fn entry_per_root(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::two_roots(rng);
    let (workload, value, reference) = Workload::draw(&mut builder)?;
    for root in ["live/dev", "live/prod"] {
        let entry = entry_tag(&reference, builder.rng);
        builder.entry(root, "images", entry);
    }
    builder.put(value);
    let paths = ["live/dev", "live/prod"].map(|root| builder.kustomization(root));
    let mut case = builder.finish()?;
    let count = 1 + rng.below(2);
    for (was, path) in in_both(&case, &workload).into_iter().zip(paths).take(count) {
        case.may_edit(&path);
        let mut is = was.clone();
        let new = tag(rng);
        containers(&mut is)?[workload.container]["image"] = reference.tagged(&new).into();
        (is != was).then(|| case.update(&was, is, WRITTEN, rng))?;
    }
    Some(case)
}
