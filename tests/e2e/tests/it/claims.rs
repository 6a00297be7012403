//! The lifecycle of applier claims on a real API server. No Flux or Argo CD runs: the tests acknowledge requests by
//! hand, or leave them unanswered. The suites `flux` and `argocd` run the real controllers.

use anyhow::{Result, ensure};
use e2e::env::{EnvOptions, OPERATOR_NAMESPACE, REPOSITORY, TEAM, TestEnv};
use serde_json::{Value, json};
use testkit::wait;

const HELD_BY: &str = "configbutler.ai/held-by";
const REQUESTED_AT: &str = "reconcile.fluxcd.io/requestedAt";
const REFRESH: &str = "argocd.argoproj.io/refresh";
const OURS: &str = "configbutler.ai/v1alpha3";
const KUSTOMIZATION: &str = "kustomization/apps";
const GIT_REPOSITORY: &str = "gitrepository/platform";
const APPLICATION: &str = "application/apps";

/// A mirror, with the claims and their appliers in its namespace.
struct Cluster(TestEnv);

impl Cluster {
    fn start(crds: &[Value]) -> Self {
        let grant = json!({"consumerNamespaces": {"from": "All"}, "applierNamespaces": [TEAM]});
        let values = json!({
            "applierAccess": {"flux": true, "argocd": true},
            "kubeProvider": {"allowedApplierClaims": [grant]},
        });
        let options = EnvOptions {
            values,
            ..EnvOptions::default()
        };
        let cluster = Self(TestEnv::start(options).unwrap());
        cluster.apply(crds);
        cluster.0.admin.wait_for_crds().unwrap();
        cluster
    }

    fn apply(&self, objects: &[Value]) {
        let list = json!({"apiVersion": "v1", "kind": "List", "items": objects});
        let apply = ["apply", "--validate=false", "-f", "-"];
        self.0
            .admin
            .run_with_input(&apply, &list.to_string())
            .unwrap();
    }

    fn get(&self, object: &str) -> Result<Value> {
        self.0.admin.json(&["get", object, "-n", TEAM])
    }

    fn patch(&self, object: &str, patch: &Value) {
        self.patch_with(&[object, "-n", TEAM], patch);
    }

    fn patch_with(&self, arguments: &[&str], patch: &Value) {
        let patch = patch.to_string();
        let command = [&["patch", "--type=merge", "-p", &patch], arguments].concat();
        self.0.admin.run(&command).unwrap();
    }

    fn delete(&self, object: &str) {
        let delete = ["delete", object, "-n", TEAM, "--wait=false"];
        self.0.admin.run(&delete).unwrap();
    }

    fn name_claim(&self, kind: &str, name: &str) {
        let patch = json!({"spec": {"applierClaimRef": {"kind": kind, "name": name}}});
        self.patch("gittarget/demo", &patch);
    }

    fn reconcile(&self, claim: &str) {
        let annotations =
            json!({"reconcile.configbutler.ai/requestedAt": jiff::Timestamp::now().to_string()});
        self.patch(claim, &json!({"metadata": {"annotations": annotations}}));
    }

    fn expect(&self, object: &str, type_: &str, status: &str, reason: &str) {
        let found = self
            .0
            .conditions(TEAM, object)
            .wait_for(type_, [status, reason, ""]);
        found.unwrap_or_else(|error| panic!("{error:#}: {}", self.0.explain("demo")));
    }

    /// Waits until the object is as wanted. `applier` runs before each poll.
    fn wait(&self, object: &str, applier: fn(&Self), wanted: impl Fn(&Value) -> bool) -> Value {
        let found = wait::until_ok(object, wait::GENEROUS, || {
            applier(self);
            let found = self.get(object)?;
            ensure!(wanted(&found), "{found}");
            Ok(found)
        });
        found.unwrap_or_else(|error| panic!("{error:#}: {}", self.0.explain("demo")))
    }

    fn wait_gone(&self, claim: &str) {
        let wait = ["wait", "--for=delete", claim, "-n", TEAM, "--timeout=60s"];
        self.0.admin.run(&wait).unwrap();
    }

    fn tip(&self) -> String {
        self.0.repository.branch("main").unwrap()
    }

    fn save(&self, name: &str) {
        let spec = json!({
            "gitTargetRef": {"name": "demo"}, "message": name, "catchUp": "AfterPush",
            "window": {"attachTimeout": "0s"}, "whenNothingToCommit": "CommitEmpty",
        });
        self.apply(&[object(OURS, "CommitRequest", name, spec)]);
    }

    /// Acknowledges the pending request of a Flux object, with this status.
    fn acknowledge(&self, name: &str, status: impl Fn(&Value) -> Value) {
        let object = self.get(name).unwrap();
        let token = &object["metadata"]["annotations"][REQUESTED_AT];
        if *token != object["status"]["lastHandledReconcileAt"] {
            let mut status = status(&object);
            status["lastHandledReconcileAt"] = token.clone();
            status["observedGeneration"] = object["metadata"]["generation"].clone();
            status["conditions"] = json!([{"type": "Ready", "status": "True"}]);
            let arguments = [name, "-n", TEAM, "--subresource=status"];
            self.patch_with(&arguments, &json!({"status": status}));
        }
    }
}

fn no_controller(_: &Cluster) {}

fn source_controller(cluster: &Cluster) {
    let revision = || format!("main@sha1:{}", cluster.tip());
    cluster.acknowledge(
        GIT_REPOSITORY,
        |_| json!({"artifact": {"revision": revision()}}),
    );
}

fn flux(cluster: &Cluster) {
    source_controller(cluster);
    cluster.acknowledge(KUSTOMIZATION, |kustomization| {
        if kustomization["spec"]["suspend"] == true {
            return json!({});
        }
        let source = cluster.get(GIT_REPOSITORY).unwrap();
        json!({"lastAppliedRevision": source["status"]["artifact"]["revision"]})
    });
}

fn argocd(cluster: &Cluster) {
    let application = cluster.get(APPLICATION).unwrap();
    let operation = &application["operation"];
    if !operation.is_null() {
        let result = json!({"revision": operation["sync"]["revision"]});
        let state = json!({"phase": "Succeeded", "operation": operation, "syncResult": result});
        cluster.patch(
            APPLICATION,
            &json!({"operation": null, "status": {"operationState": state}}),
        );
    }
    if !application["metadata"]["annotations"][REFRESH].is_null() {
        cluster.patch(
            APPLICATION,
            &json!({"metadata": {"annotations": {REFRESH: null}}}),
        );
    }
}

fn object(api_version: &str, kind: &str, name: &str, spec: Value) -> Value {
    let metadata = json!({"name": name, "namespace": TEAM});
    json!({"apiVersion": api_version, "kind": kind, "metadata": metadata, "spec": spec})
}

fn claim(kind: &str, reference: &str, name: &str) -> Value {
    let provider = json!({"name": "local", "namespace": OPERATOR_NAMESPACE});
    let spec =
        json!({"kubeProviderRef": provider, reference: {"name": "apps"}, "catchUpAfter": "0s"});
    object(OURS, kind, name, spec)
}

/// A CRD that keeps every field, except below these properties.
fn crd(
    api_version: &str,
    [kind, plural]: [&str; 2],
    properties: Value,
    subresources: Value,
) -> Value {
    let (group, version) = api_version.split_once('/').unwrap();
    let schema = json!({"openAPIV3Schema": open_object(properties)});
    json!({
        "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": format!("{plural}.{group}")},
        "spec": {
            "group": group, "scope": "Namespaced", "names": {"kind": kind, "plural": plural},
            "versions": [{"name": version, "served": true, "storage": true, "schema": schema, "subresources": subresources}],
        },
    })
}

fn open_object(properties: Value) -> Value {
    json!({"type": "object", "x-kubernetes-preserve-unknown-fields": true, "properties": properties})
}

fn holder(applier: &Value) -> Value {
    let annotation = applier["metadata"]["annotations"][HELD_BY].as_str();
    annotation.map_or(Value::Null, |text| serde_json::from_str(text).unwrap())
}

fn has_applied(claim: &Value, commit: &str) -> bool {
    let operation = &claim["status"]["operation"];
    let revision = operation["appliedRevision"].as_str().unwrap_or_default();
    operation["phase"] == "Succeeded" && revision.ends_with(commit)
}

#[test]
fn a_kustomization_is_held_applied_passed_on_and_handed_back() {
    let (kustomize, source) = (
        "kustomize.toolkit.fluxcd.io/v1",
        "source.toolkit.fluxcd.io/v1",
    );
    let flux_crd = |api_version, names| crd(api_version, names, json!({}), json!({"status": {}}));
    let mut cluster = Cluster::start(&[
        flux_crd(kustomize, ["Kustomization", "kustomizations"]),
        flux_crd(source, ["GitRepository", "gitrepositories"]),
    ]);
    let (first, second) = ("fluxclaim/first", "fluxclaim/second");
    cluster.apply(&["first", "second"].map(|name| claim("FluxClaim", "kustomizationRef", name)));
    cluster.expect(first, "Ready", "True", "NotReferenced");
    cluster.name_claim("FluxClaim", "first");
    cluster.expect(
        "gittarget/demo",
        "ApplierClaimReady",
        "False",
        "ApplierNotFound",
    );

    let repository = json!({"url": cluster.0.git.url(REPOSITORY), "ref": {"branch": "dev"}});
    let spec = json!({"sourceRef": {"kind": "GitRepository", "name": "platform"}});
    cluster.apply(&[
        object(source, "GitRepository", "platform", repository),
        object(kustomize, "Kustomization", "apps", spec.clone()),
        object(kustomize, "Kustomization", "other", spec.clone()),
    ]);
    cluster.reconcile(first);
    cluster.expect(
        "gittarget/demo",
        "ApplierClaimReady",
        "False",
        "SourceMismatch",
    );
    assert_eq!(cluster.get(KUSTOMIZATION).unwrap()["spec"], spec);

    cluster.patch(
        GIT_REPOSITORY,
        &json!({"spec": {"ref": {"branch": "main"}}}),
    );
    cluster.reconcile(first);
    cluster.expect(first, "InControl", "False", "Suspending");
    let converged = cluster.wait(first, flux, |claim| {
        has_applied(claim, &cluster.tip()) && claim["status"]["baseCommit"] == cluster.tip()
    });
    assert_eq!(converged["status"]["operation"]["reason"], "CatchUp");
    assert_eq!(
        converged["status"]["source"]["alsoAppliedBy"],
        json!([{"kind": "Kustomization", "namespace": TEAM, "name": "other"}])
    );
    cluster.expect("gittarget/demo", "Ready", "True", "Succeeded");

    // The operator is killed while the Kustomization is resumed for a save.
    cluster.save("interrupted");
    cluster.wait(KUSTOMIZATION, source_controller, |found| {
        found["spec"]["suspend"] == false
    });
    cluster.0.kill_operator();
    cluster.0.start_operator().unwrap();
    cluster.wait(first, flux, |claim| has_applied(claim, &cluster.tip()));
    cluster.expect("commitrequest/interrupted", "Applied", "Unknown", "Lost");
    assert_eq!(cluster.get(KUSTOMIZATION).unwrap()["spec"]["suspend"], true);

    let mut waiting = cluster.get("gittarget/demo").unwrap()["spec"].take();
    waiting["path"] = json!("elsewhere");
    waiting["suspend"] = json!(true);
    waiting["applierClaimRef"]["name"] = json!("second");
    cluster.apply(&[object(OURS, "GitTarget", "waiting", waiting)]);
    cluster.expect(second, "Configured", "False", "HeldByAnotherClaim");
    let generation = cluster.get(KUSTOMIZATION).unwrap()["metadata"]["generation"].take();
    cluster.delete(first);
    cluster.wait_gone(first);
    let passed_on = cluster.get(KUSTOMIZATION).unwrap();
    assert_eq!(
        holder(&passed_on)["claim"],
        format!("FluxClaim {TEAM}/second")
    );
    assert_eq!(
        passed_on["metadata"]["generation"], generation,
        "it was never resumed"
    );
    cluster.expect(
        "gittarget/demo",
        "ApplierClaimReady",
        "False",
        "ApplierClaimNotFound",
    );

    // A hand-back resumes the Kustomization only once its source has the tip.
    cluster.save("later");
    cluster.expect("commitrequest/later", "Pushed", "True", "Pushed");
    let provider = ["kubeprovider/local", "-n", OPERATOR_NAMESPACE];
    cluster.patch_with(&provider, &json!({"spec": {"allowedApplierClaims": []}}));
    cluster.expect(second, "InControl", "False", "Revoking");
    cluster.wait(GIT_REPOSITORY, no_controller, |found| {
        found["metadata"]["annotations"][REQUESTED_AT] != found["status"]["lastHandledReconcileAt"]
    });
    assert_eq!(cluster.get(KUSTOMIZATION).unwrap()["spec"]["suspend"], true);
    let revoked = cluster.wait(second, source_controller, |claim| {
        claim["metadata"]["finalizers"].is_null()
    });
    assert!(revoked["status"]["baseCommit"].is_null(), "{revoked}");
    let handed_back = cluster.get(KUSTOMIZATION).unwrap();
    assert_eq!(
        (&handed_back["spec"], holder(&handed_back)),
        (&spec, Value::Null)
    );
    cluster.expect(second, "Ready", "False", "NamespaceNotAuthorized");

    cluster.patch(
        "gittarget/demo",
        &json!({"spec": {"applierClaimRef": null}}),
    );
    cluster.expect("commitrequest/later", "Applied", "True", "ApplierGone");
}

#[test]
fn an_application_is_held_and_synced_after_another_sync_and_handed_back() {
    let api_version = "argoproj.io/v1alpha1";
    let applications = |automated: Value| {
        let policy = open_object(json!({"automated": automated}));
        let properties = json!({"spec": open_object(json!({"syncPolicy": policy}))});
        crd(
            api_version,
            ["Application", "applications"],
            properties,
            json!({}),
        )
    };
    let without_enabled =
        json!({"type": "object", "properties": {"selfHeal": {"type": "boolean"}}});
    let cluster = Cluster::start(&[applications(without_enabled)]);
    let spec = json!({
        "source": {
            "repoURL": cluster.0.git.url(REPOSITORY), "targetRevision": "main",
            "path": ".", "directory": {"recurse": true},
        },
        "syncPolicy": {"automated": {"selfHeal": true}, "syncOptions": ["ServerSideApply=true"]},
    });
    let name = "argocdclaim/apps";
    cluster.apply(&[
        object(api_version, "Application", "apps", spec.clone()),
        claim("ArgoCDClaim", "applicationRef", "apps"),
    ]);
    cluster.name_claim("ArgoCDClaim", "apps");
    cluster.expect(name, "Configured", "False", "ArgoCDVersionNotSupported");

    cluster.apply(&[applications(open_object(json!({})))]);
    let upgraded = |cluster: &Cluster| cluster.reconcile("argocdclaim/apps");
    let asked = cluster.wait(APPLICATION, upgraded, |found| !found["operation"].is_null());
    assert_eq!(asked["spec"]["syncPolicy"]["automated"]["enabled"], false);
    assert_eq!(
        asked["operation"]["sync"]["syncOptions"],
        json!(["ServerSideApply=true", "ClientSideApplyMigration=false"])
    );
    cluster.wait(name, argocd, |claim| has_applied(claim, &cluster.tip()));
    cluster.expect(name, "InControl", "True", "AutomatedSyncOff");
    // A late reconcile request asks for another sync. None is left once a later commit is applied.
    cluster.save("settled");
    cluster.wait("commitrequest/settled", argocd, |request| {
        request["status"]["appliedRevision"] == cluster.tip()
    });

    // Somebody else's sync has been stuck for a long time when a save asks for one.
    let theirs = json!({"initiatedBy": {"username": "ben"}, "sync": {"revision": cluster.tip()}});
    let stuck = json!({
        "phase": "Running", "message": "waiting for a hook", "startedAt": "2020-01-01T00:00:00Z",
        "operation": {"info": null},
    });
    cluster.patch(
        APPLICATION,
        &json!({"operation": theirs, "status": {"operationState": stuck}}),
    );
    cluster.save("saved");
    let conditions = cluster.0.conditions(TEAM, name);
    conditions
        .wait_for(
            "Ready",
            ["False", "OperationUnresolved", "waiting for a hook"],
        )
        .unwrap();
    cluster.expect("commitrequest/saved", "Applied", "Unknown", "Applying");
    assert_eq!(cluster.get(APPLICATION).unwrap()["operation"], theirs);
    cluster.wait("commitrequest/saved", argocd, |request| {
        request["status"]["appliedRevision"] == cluster.tip()
    });
    cluster.expect("commitrequest/saved", "Applied", "True", "Applied");

    cluster.patch(
        "gittarget/demo",
        &json!({"spec": {"applierClaimRef": null}}),
    );
    let handed_back = cluster.wait(APPLICATION, argocd, |found| holder(found).is_null());
    assert_eq!(handed_back["spec"], spec);
    cluster.expect(name, "Ready", "True", "NotReferenced");
    cluster.delete(name);
    cluster.wait_gone(name);
}
