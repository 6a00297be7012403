//! Removals in a folder whose Kustomization is in another cluster.

use anyhow::ensure;
use e2e::env::{EnvOptions, FOLDER, TEAM};
use serde_json::{Value, json};

use super::fixture::{Fixture, options};
use super::objects::{CONFIG_MAPS, OURS};
use super::user::User;

fn document(name: &str) -> Value {
    let metadata = json!({"name": name, "namespace": TEAM});
    json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"size": "small"}})
}

#[test]
fn with_an_unreadable_applier_only_a_named_editors_delete_removes_a_document() {
    let names = ["pruned", "deleted"];
    let file = |name: &str| format!("{FOLDER}/{name}.yaml");
    let seed = names.map(|name| (file(name), serde_yaml::to_string(&document(name)).unwrap()));
    let mut fixture = Fixture::prepare(&EnvOptions {
        seed: seed.to_vec(),
        ..options()
    });
    // From a management cluster, an applier may have an ordinary username.
    let account = "deployer";
    let flux = User::named(&fixture.env.control_plane, account);
    let [pruned, deleted] = names.map(|name| {
        let (path, mut object) = (format!("{CONFIG_MAPS}/{name}"), document(name));
        object["metadata"]["labels"] = json!({
            "kustomize.toolkit.fluxcd.io/name": "shop", "kustomize.toolkit.fluxcd.io/namespace": "flux-system",
        });
        flux.apply_as("kustomize-controller", &path, &object).unwrap();
        path
    });
    let target = format!("{OURS}/gittargets/demo");
    let shared = json!({"spec": {"appliedBy": "Flux", "editors": ["alice"]}});
    fixture.alice.api.merge(&target, &shared).unwrap();
    fixture.start();

    flux.delete(&pruned).unwrap();
    fixture.wait("the removal to be withheld", || {
        let events = fixture.alice.get("/api/v1/namespaces/team-a/events")?;
        ensure!(events.to_string().contains("RemovalWithheld"));
        Ok(())
    });
    fixture.alice.delete(&deleted).unwrap();
    assert_eq!(fixture.authors(&deleted, 2)[1], "alice");
    let files = fixture.env.repository.files("main").unwrap();
    assert_eq!(names.map(|name| files.contains(&file(name))), [true, false]);
}
