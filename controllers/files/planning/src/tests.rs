use std::collections::BTreeMap;
use std::sync::Arc;

use manifests::{FileContent, Folder, Intent, Policy, PruneMode, TypeCatalog};
use model::applier::SubstitutedSecrets;
use model::sanitize::sanitize;
use model::{
    ApplierOwner, Collection, DesiredObject, FilesInMemory, FolderPath, LiveObject, Namespace,
    RepoPath, Scope, Selector, ServedType, TypeId,
};

use super::*;

mod credentials;
mod workloads;

const PASSWORD: &str = "correct-horse";

fn deployment(name: &str, spec: &str) -> String {
    format!(
        "apiVersion: apps/v1\nkind: Deployment\nmetadata:\n  name: {name}\n  namespace: shop\nspec:\n  {spec}\n"
    )
}

fn served(version: &str) -> ServedType {
    ServedType {
        type_id: TypeId::new("apps", "deployments"),
        version: version.to_owned(),
        kind: "Deployment".to_owned(),
        namespaced: true,
        sensitive: false,
    }
}

pub(crate) fn object(text: &str) -> DesiredObject {
    let value = yaml::values(text).unwrap().remove(0);
    let version = value["apiVersion"].as_str().unwrap().replace("apps/", "");
    let live = LiveObject {
        served: Arc::new(served(&version)),
        value: value.as_object().unwrap().clone(),
    };
    sanitize(&live).unwrap()
}

/// Plans a snapshot into a folder with one file. Returns the file afterwards, and why objects were withheld.
fn mirror(
    file: &str,
    objects: &[DesiredObject],
    cluster: Option<&mut Answers>,
    guard: Option<&SecretGuard>,
) -> Result<(String, Vec<WithheldReason>), Error> {
    let mut files = FilesInMemory::default();
    files.put(&RepoPath::new("apps/all.yaml").unwrap(), file.as_bytes());
    let catalog: TypeCatalog = [served("v1")].iter().collect();
    let mut policy = Policy::new(FolderPath::new("apps").unwrap(), catalog);
    policy.prune = PruneMode::Always;
    let sweep = Intent::Sweep {
        collection: Collection {
            type_id: served("v1").type_id,
            scope: Scope::Namespace(Namespace::new("shop").unwrap()),
            selector: Selector::everything(),
        },
        objects: objects
            .iter()
            .map(|object| Arc::new(object.clone().into()))
            .collect(),
        protected: Vec::new(),
    };
    let mut folder = Folder::new(policy.folder.clone());
    let planner = Planner {
        cluster: cluster.map(|it| it as _),
        guard,
        ..Planner::new(&mut folder, files.tree())
    };
    let plan = planner.plan(&[sweep], &policy)?;
    let file = match plan.outcome.edits.first().map(|edit| &edit.content) {
        None => file.to_owned(),
        Some(FileContent::Plain(bytes)) => String::from_utf8(bytes.clone()).unwrap(),
        Some(FileContent::Encrypted(_) | FileContent::Removed) => String::new(),
    };
    Ok((
        file,
        plan.withheld.into_iter().map(|it| it.reason).collect(),
    ))
}

/// A cluster that records its questions.
#[derive(Default)]
pub(crate) struct Answers {
    /// Without it, conversions fail.
    converted: Option<DesiredObject>,
    asked: Vec<String>,
    autoscalers: Vec<DesiredObject>,
    is_forbidden: bool,
    secrets: SubstitutedSecrets,
    /// Those of every Secret.
    entries: Vec<(&'static str, &'static str)>,
}

impl Cluster for Answers {
    fn list(
        &mut self,
        served: &ServedType,
        _: Option<&Namespace>,
        _: Option<&str>,
    ) -> Result<Vec<DesiredObject>, String> {
        self.asked.push(served.kind.clone());
        (!self.is_forbidden)
            .then(|| self.autoscalers.clone())
            .ok_or("forbidden".to_owned())
    }

    fn substituted_secrets(&mut self, _: &ApplierOwner) -> Result<SubstitutedSecrets, String> {
        Ok(self.secrets.clone())
    }

    fn secret(
        &mut self,
        _: &Namespace,
        name: &str,
    ) -> Result<BTreeMap<String, model::Secret<String>>, String> {
        self.asked.push(name.to_owned());
        let entry = |(key, text): &(&str, &str)| {
            ((*key).to_owned(), model::Secret::new((*text).to_owned()))
        };
        (!self.is_forbidden)
            .then(|| self.entries.iter().map(entry).collect())
            .ok_or("forbidden".to_owned())
    }

    fn convert(
        &mut self,
        _: &DesiredObject,
        version: &str,
    ) -> Result<Option<DesiredObject>, String> {
        self.asked.push(version.to_owned());
        self.converted.take().map(Some).ok_or("timeout".to_owned())
    }
}

#[test]
fn an_ordinary_edit_asks_nothing() {
    let [old, new] = ["minReadySeconds: 1", "minReadySeconds: 2"].map(|it| deployment("web", it));
    let mut cluster = Answers::default();
    let (file, _) = mirror(&old, &[object(&new)], Some(&mut cluster), None).unwrap();
    assert_eq!((file, cluster.asked), (new, Vec::new()));
}

#[test]
fn the_last_pass_has_the_answers_to_all_questions() {
    let web = |count: u8| deployment("web", &format!("replicas: {count}"));
    let api = |seconds: u8| deployment("api", &format!("minReadySeconds: {seconds}"));
    let in_v2 = |text: String| text.replace("apps/v1", "apps/v2");
    let file = |value| format!("{}---\n{}", web(value), in_v2(api(value)));
    let managers =
        "  managedFields: [{manager: tool, fieldsV1: {'f:spec': {'f:paused': {}}}}]\nspec:";
    let live = [object(&web(4).replace("spec:", managers)), object(&api(4))];
    assert_eq!(mirror(&file(2), &live, None, None).unwrap().0, file(2));

    let mut cluster = Answers {
        converted: Some(object(&in_v2(api(4)))),
        ..Answers::default()
    };
    let (written, _) = mirror(&file(2), &live, Some(&mut cluster), None).unwrap();
    assert_eq!(written, file(4));
    assert_eq!(cluster.asked, ["HorizontalPodAutoscaler", "v2"]);

    let failed = mirror(&file(2), &live, Some(&mut Answers::default()), None);
    assert!(matches!(failed, Err(Error::Unanswered(why)) if why == "timeout"));
}

#[test]
fn a_guard_withholds_secrets_and_their_documents_are_not_swept() {
    let flux = ApplierOwner::Flux {
        namespace: "flux-system".to_owned(),
        name: "apps".to_owned(),
    };
    let facts = ApplierFacts {
        may_inject: true,
        ..ApplierFacts::default()
    };
    let mut guard = SecretGuard::default();
    guard.add(flux.clone(), facts, vec![PASSWORD.to_owned()]);
    let [old, new] = ["none", PASSWORD].map(|it| deployment("web", &format!("note: {it}")));
    for (applier, reasons) in [
        (None, vec![]),
        (Some(flux.clone()), vec![WithheldReason::Substituted(flux)]),
    ] {
        let live = [object(&new).with_applier(applier)];
        let guarded = mirror(&old, &live, None, Some(&guard)).unwrap();
        assert_eq!(guarded, (old.clone(), reasons));
        assert_eq!(mirror(&old, &live, None, None).unwrap().0, new);
    }
}

#[test]
fn a_count_without_an_owner_is_reported_if_the_autoscalers_are_unknown() {
    let path = RepoPath::new("apps/web.yaml").unwrap();
    let mut files = FilesInMemory::default();
    files.put(&path, deployment("web", "replicas: 2").as_bytes());
    let policy = Policy::new(
        path.parent(),
        [served("v1")].iter().collect::<TypeCatalog>(),
    );
    let live = deployment("web", "replicas: 4")
        .replace("spec:", "  managedFields: [{manager: tool}]\nspec:");
    let intents = [Intent::whole(object(&live))];
    for (input, is_forbidden, reported) in [
        (Input::Changes, Some(true), 1),
        (Input::Changes, Some(false), 0),
        (Input::Changes, None, 0),
        (Input::LiveObjects, None, 1),
    ] {
        let mut cluster = is_forbidden.map(|is_forbidden| Answers {
            is_forbidden,
            ..Answers::default()
        });
        let mut folder = Folder::new(policy.folder.clone());
        let planner = Planner {
            input,
            cluster: cluster.as_mut().map(|it| it as _),
            ..Planner::new(&mut folder, files.tree())
        };
        let outcome = planner.plan(&intents, &policy).unwrap().outcome;
        assert_eq!(outcome.differences.omitted.len(), reported);
        assert_eq!(outcome.counts().left_out, reported);
    }
}

#[test]
fn a_mirror_leaves_out_only_what_may_add_a_substituted_secret() {
    let flux = ApplierOwner::Flux {
        namespace: "flux-system".to_owned(),
        name: "apps".to_owned(),
    };
    let web = |note: &str| deployment("web", &format!("note: {note}"));
    for (note, version, is_readable, is_written) in [
        ("short", "v1", true, true),
        ("short", "v2", true, true),
        ("short", "v1", false, false),
        (PASSWORD, "v1", true, false),
        (PASSWORD, "v2", true, false),
    ] {
        let [old, new] = ["none", note].map(|it| web(it).replace("v1", version));
        let mut cluster = Answers {
            converted: Some(object(&new)),
            ..Answers::default()
        };
        cluster
            .secrets
            .values
            .extend([PASSWORD, "short"].map(|it| model::Secret::new(it.to_owned())));
        cluster
            .secrets
            .unreadable
            .extend((!is_readable).then(|| "vars".to_owned()));
        let live = [object(&web(note)).with_applier(Some(flux.clone()))];
        let (file, _) = mirror(&old, &live, Some(&mut cluster), None).unwrap();
        assert_eq!(&file, if is_written { &new } else { &old });

        // A forged mark gets the same answer for every guess.
        cluster.converted = Some(object(&new));
        cluster.secrets.namespaces = Some(["other".to_owned()].into());
        assert_eq!(
            mirror(&old, &live, Some(&mut cluster), None).unwrap().0,
            old
        );
    }
}

#[test]
fn a_key_that_git_removed_from_an_encrypted_document_is_a_leftover() {
    let managed =
        "shop\n  managedFields: [{manager: kubectl-edit, fieldsV1: {'f:spec': {'f:old': {}}}}]";
    let text = deployment("web", "{kept: a, old: b}").replace("shop", managed);
    let value = yaml::values(&text).unwrap().remove(0);
    let owners = model::fields::Ownership::of(value.as_object().unwrap());
    let snapshot = model::Snapshot {
        target: model::TargetKey::new(
            Namespace::new("shop").unwrap(),
            model::ObjectName::new("apps").unwrap(),
        ),
        collection: Collection {
            type_id: served("v1").type_id,
            scope: Scope::AllNamespaces,
            selector: Selector::everything(),
        },
        served: Arc::new(served("v1")),
        objects: vec![Arc::new(object(&text).with_ownership(&owners))],
        protected: Vec::new(),
        resource_version: "1".to_owned(),
        gap: None,
        has_complete_history: false,
    };
    let catalog: TypeCatalog = [served("v1")].iter().collect();
    let policy = Policy::new(FolderPath::new("apps").unwrap(), catalog);
    let mut commits = ["{kept: x}", "{kept: x, old: x}"].map(|spec| {
        let (mut files, text) = (
            FilesInMemory::default(),
            deployment("web", spec) + "sops: {mac: x, version: 3.9.0}\n",
        );
        files.put(&RepoPath::new("apps/web.yaml").unwrap(), text.as_bytes());
        (Folder::new(policy.folder.clone()), files)
    });
    let [tip, earlier] = commits.each_mut().map(|(folder, files)| {
        manifests::plan::RenderedFolder::read(folder, files.tree(), &policy).unwrap()
    });
    let base = compare::SnapshotBase::default();
    let (mut intent, _) =
        compare::Reduction::of(&snapshot, &base, tip.unwrap(), earlier, None, None)
            .unwrap()
            .finish();

    assert!(intent.objects_mut().is_empty());
}

#[test]
fn a_password_is_withheld_and_the_rest_of_its_edit_is_written() {
    let (path, old) = (
        RepoPath::new("apps/web.yaml").unwrap(),
        deployment("web", "replicas: 2"),
    );
    let mut files = FilesInMemory::default();
    files.put(&path, old.as_bytes());
    let fields = ["replicas", "password"].map(|key| model::FieldPath::of_keys(&["spec", key]));
    let edit = model::Edit::from(object(&deployment(
        "web",
        &format!("replicas: 3\n  password: {PASSWORD}"),
    )))
    .only(fields.into());
    let intents = [Intent::Upsert(edit.into())];

    for withholds in [true, false] {
        let mut policy = Policy::new(
            path.parent(),
            [served("v1")].iter().collect::<TypeCatalog>(),
        );
        std::sync::Arc::make_mut(&mut policy.capture).withholds_passwords = withholds;
        policy.is_working_copy = true;
        let outcome = Planner::new(&mut Folder::new(path.parent()), files.tree())
            .plan(&intents, &policy)
            .unwrap()
            .outcome;

        let (diff, found) = (outcome.diff(files.tree()).unwrap(), &outcome.differences);
        assert!(
            diff.contains("replicas: 3") && diff.contains(PASSWORD) != withholds,
            "{diff}"
        );
        assert_eq!(
            (found.omitted.is_empty(), found.passwords.is_empty()),
            (!withholds, withholds)
        );
    }
}
