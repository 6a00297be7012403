use std::sync::Arc;

use helm::carrier::Settings;
use helm::{Chart, ChartSource, Failure, Program, ReleaseName, RenderRequest};
use manifests::folder::built_in_types;
use manifests::{Decision, FileContent, Folder, Intent, Outcome, Policy, PruneMode, TypeCatalog};
use model::applications::Applications;
use model::live_appliers::{ChartRelease, LiveAppliers};
use model::time::DAY;
use model::{
    ApplierBuild, ApplierOwner, DesiredObject, Edit, FieldPath, FileTree, FilesInMemory,
    FolderPath, LiveObject, RepoPath, Sensitivity, Sharing,
};
use serde_json::{Value, json};

use crate::Planner;
use crate::charts::Helm;

const VALUES: &str = "live/kiosk.yaml";
const FIRST_VALUES: &str = "replicas: 2\n";

/// A chart with a Deployment that is named after its release. It renders the items of `list`, if that is `extraObjects`.
struct Listing {
    list: &'static str,
}

impl Program for Listing {
    fn load(
        &mut self,
        _: &ReleaseName,
        _: &ChartSource,
        _: FileTree<'_>,
    ) -> Result<Arc<Chart>, Failure> {
        Ok(Arc::default())
    }

    fn render(&mut self, _: &Chart, request: &RenderRequest<'_>) -> Result<String, Failure> {
        let (mut values, name) = (request.values.merged(), &request.release.name);
        if values[self.list].is_null() {
            values[self.list] = json!([]);
        }
        let mut all = vec![
            json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name},
            "spec": {"template": {"metadata": {"labels": {"tier": name}}}}}),
        ];
        all.extend(
            values["extraObjects"]
                .as_array()
                .into_iter()
                .flatten()
                .cloned(),
        );
        all.extend(
            request
                .prints_values
                .then(|| json!({"effectiveValues": values})),
        );
        Ok(all
            .iter()
            .map(|one| ["---\n", &one.to_string(), "\n"].concat())
            .collect())
    }
}

struct Site {
    files: FilesInMemory,
    policy: Policy,
    list: &'static str,
}

fn owner(name: &str) -> ApplierOwner {
    let instance = name.to_owned();
    ApplierOwner::ArgoCd { instance }
}

fn path(path: &str) -> RepoPath {
    RepoPath::new(path).unwrap()
}

impl Site {
    /// Each Application deploys the chart to `shop`, with the values file that is named beside it.
    fn new(applications: &[(&str, &str)], takes_all_routes: bool) -> Self {
        let mut files = FilesInMemory::default();
        files.put(&path("charts/web/Chart.yaml"), *b"name: web\n");
        let root = ApplierBuild::new(owner("root"), FolderPath::new("apps").unwrap());
        let mut live = LiveAppliers {
            builds: vec![root.clone()],
            parents: [owner("root")].into(),
            is_complete: true,
            takes_all_routes,
            ..LiveAppliers::default()
        };
        for (name, values) in applications {
            let application = json!({"apiVersion": "argoproj.io/v1alpha1", "kind": "Application",
                "metadata": {"name": name, "namespace": "argocd"},
                "spec": {"destination": {"server": "https://kubernetes.default.svc", "namespace": "shop"},
                    "source": {"repoURL": "https://example.com/git", "path": "charts/web", "helm": {"valueFiles": [format!("/{values}")]}}}});
            let text = yaml::canonical(application.as_object().unwrap());
            files.put(&path(&format!("apps/{name}.yaml")), text.as_bytes());
            files.put(&path(values), FIRST_VALUES.as_bytes());
            live.releases.push(ChartRelease {
                owner: owner(name),
                chart: FolderPath::new("charts/web").ok(),
                values_files: vec![path(values)],
                name: (*name).to_owned(),
                namespace: "shop".to_owned(),
            });
        }

        let types = built_in_types(&Sensitivity::default());
        let mut policy = Policy::new(FolderPath::root(), TypeCatalog::from_iter(&types));
        let owners = applications.iter().map(|(name, _)| owner(name)).collect();
        policy.sharing = Some(Sharing {
            builds: vec![root],
            applications: Some(Arc::new(Applications {
                are_known: true,
                namespaces: [("shop".to_owned(), owners)].into(),
                live: Some(live.into()),
                ..Applications::default()
            })),
            ..Sharing::default()
        });
        (policy.edits_helm_values, policy.prune, policy.now) =
            (true, PruneMode::Created, Some(DAY));
        Arc::make_mut(&mut policy.capture).withholds_passwords = true;
        let list = "extraObjects";
        Self {
            files,
            policy,
            list,
        }
    }

    fn kiosk() -> Self {
        Self::new(&[("kiosk", VALUES)], true)
    }

    /// Plans an intent, and writes the files.
    fn apply(&mut self, intent: Intent) -> Outcome {
        let (mut folder, settings) = (Folder::new(FolderPath::root()), Settings::default());
        let mut program = Listing { list: self.list };
        let planner = Planner {
            helm: Some(Helm {
                program: &mut program,
                settings: &settings,
                commits: None,
            }),
            ..Planner::new(&mut folder, self.files.tree())
        };
        let outcome = planner.plan(&[intent], &self.policy).unwrap().outcome;
        for edit in &outcome.edits {
            let FileContent::Plain(bytes) = &edit.content else {
                panic!("{} is removed", edit.path);
            };
            self.files.put(&edit.path, &bytes[..]);
        }
        outcome
    }

    fn decide(&mut self, intent: Intent) -> Decision {
        let mut outcome = self.apply(intent);
        assert_eq!(outcome.decisions.len(), 1, "{:?}", outcome.decisions);
        outcome.decisions.remove(0).decision
    }

    fn refusal(&mut self, intent: Intent) -> String {
        let before = self.values();
        let Decision::Refused(refusal) = self.decide(intent) else {
            panic!("{}", self.values());
        };
        assert_eq!(self.values(), before);
        refusal.message
    }

    fn values(&self) -> String {
        let text = deployed::read_text(self.files.tree(), &path(VALUES));
        text.unwrap().unwrap()
    }
}

fn object(mut value: Value) -> DesiredObject {
    value["metadata"]["namespace"] = "shop".into();
    let mut types = built_in_types(&Sensitivity::default()).into_iter();
    let live = LiveObject {
        served: types.find(|it| value["kind"] == it.kind).unwrap().into(),
        value: value.as_object().unwrap().clone(),
    };
    model::sanitize::sanitize(&live).unwrap()
}

fn config(name: &str, week: &str) -> DesiredObject {
    object(
        json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": {"week": week}}),
    )
}

fn created(object: &DesiredObject) -> Intent {
    Intent::Upsert(Arc::new(Edit::of(object, Some(vec![FieldPath::default()]))))
}

fn edited(week: &str, applier: Option<ApplierOwner>) -> Intent {
    let fields = vec![FieldPath::of_keys(&["data", "week"])];
    let object = config("rota", week).with_applier(applier);
    Intent::Upsert(Arc::new(Edit::of(&object, Some(fields))))
}

fn deleted(name: &str) -> Intent {
    let id = config(name, "").id().clone();
    Intent::Remove { id }
}

#[test]
fn an_item_is_added_edited_and_removed() {
    let mut site = Site::kiosk();
    let decision = site.decide(created(&config("rota", "odd")));
    assert!(matches!(decision, Decision::Created { .. }), "{decision:?}");
    let values = site.values();
    assert!(
        values.contains("week: odd")
            && values.contains("if ConfigMap shop/rota is deleted by 1970-01-09."),
        "{values}"
    );

    // Before and after the Application has taken it over.
    for (week, applier) in [("even", None), ("third", Some(owner("kiosk")))] {
        let decision = site.decide(edited(week, applier));
        assert!(matches!(decision, Decision::Edited { .. }), "{decision:?}");
        assert!(site.values().contains(&format!("week: {week}")));
    }

    let outcome = site.apply(deleted("rota"));
    assert_eq!(site.values(), FIRST_VALUES, "{:?}", outcome.decisions);
    assert!(outcome.decided.upserts.is_empty());

    site.apply(created(&config("rota", "odd")));
    site.apply(Intent::Replay(outcome.decided));
    assert_eq!(site.values(), FIRST_VALUES);
}

#[test]
fn the_mark_of_an_item_decides_about_its_deletion() {
    let mut site = Site::kiosk();
    for name in ["first", "second", "third"] {
        site.apply(created(&config(name, "odd")));
    }
    for name in ["first", "third"] {
        let decision = site.decide(deleted(name));
        assert!(matches!(decision, Decision::Removed { .. }), "{decision:?}");
        assert!(!site.values().contains(name), "{}", site.values());
    }
    assert!(site.values().contains("shop/second is deleted"));

    site.policy.now = Some(10 * DAY);
    let decision = site.decide(deleted("second"));
    assert!(
        matches!(decision, Decision::Retained { .. }),
        "{decision:?}"
    );
}

#[test]
fn an_editors_text_is_no_mark() {
    let mut site = Site::kiosk();
    site.policy.prune = PruneMode::OnEvent;
    let forged = "a # Added by GitOps Reverser, which removes this document if ConfigMap shop/rota is deleted by 2999-01-01.\nb\n";
    site.apply(created(&config("rota", forged)));
    site.policy.prune = PruneMode::Created;
    let decision = site.decide(deleted("rota"));
    assert!(
        matches!(decision, Decision::Retained { .. }),
        "{decision:?}"
    );
}

#[test]
fn a_text_that_could_be_filled_in_is_refused() {
    let mut site = Site::kiosk();
    for text in ["{{ .Values.key }}", "${KEY}", "<path:kv/data/shop#key>"] {
        assert!(
            site.refusal(created(&config("rota", text)))
                .contains("could fill in")
        );
    }
    site.apply(created(&config("rota", "odd")));
    for applier in [None, Some(owner("kiosk"))] {
        assert!(
            site.refusal(edited("${KEY}", applier))
                .contains("could fill in")
        );
    }
}

#[test]
fn what_no_own_list_renders_is_refused() {
    let rota = || created(&config("rota", "odd"));
    let mut unused = Site {
        list: "extraManifests",
        ..Site::kiosk()
    };
    assert!(unused.refusal(rota()).contains("(tried extraManifests)"));

    let mut basic = Site::new(&[("kiosk", VALUES)], false);
    assert!(
        basic
            .refusal(rota())
            .contains("no application in its namespace")
    );

    let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "rota"}});
    Site::kiosk().refusal(created(&object(secret)));
    let password = config("rota", "postgres://shop:q7Lm2-example-Vx9@db/shop");
    assert!(
        Site::kiosk()
            .refusal(created(&password))
            .contains("credential")
    );
}

fn budget(tier: &str) -> Intent {
    created(&object(
        json!({"apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": {"name": "spare"},
        "spec": {"minAvailable": 1, "selector": {"matchLabels": {"tier": tier}}}}),
    ))
}

#[test]
fn the_output_of_the_charts_chooses_among_them() {
    let mut site = Site::new(&[("kiosk", VALUES), ("till", "live/till.yaml")], true);
    assert!(
        site.refusal(budget("other"))
            .contains("no single application")
    );
    let Decision::Created { path, .. } = site.decide(budget("till")) else {
        panic!("it is not written");
    };
    assert_eq!(path.as_str(), "live/till.yaml");
}

#[test]
fn values_of_two_applications_take_no_item() {
    let mut site = Site::new(&[("kiosk", VALUES), ("till", VALUES)], true);
    site.policy.kustomize.edit_shared_files = true;
    site.apply(budget("till"));
    assert_eq!(site.values(), FIRST_VALUES);
}

#[test]
fn a_comparison_does_not_overrule_an_item() {
    let mut site = Site::kiosk();
    site.apply(created(&config("rota", "odd")));
    assert_eq!(
        site.decide(Intent::whole(config("rota", "odd"))),
        Decision::NoChange
    );
    assert!(
        site.refusal(Intent::whole(config("rota", "even")))
            .contains("may be newer")
    );
}
