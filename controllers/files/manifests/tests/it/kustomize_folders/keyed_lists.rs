//! Overrides of items in lists with a merge key.

use kustomize::PatchMode;
use serde_json::{Value, json};

use super::{ROOT, rendered};
use crate::support::{TestRepo, changed_lines};

const PATCH: &str = "apps/deployment-web-patch.yaml";

/// A Deployment whose second init container has these variables, given as `NAME=value`.
fn deployment(variables: &str) -> String {
    let variables = variables.split(' ').filter_map(|it| it.split_once('='));
    let env: Vec<Value> = variables
        .map(|(name, value)| json!({"name": name, "value": value}))
        .collect();
    let pod = json!({"initContainers": [{"name": "first", "image": "a:1"}, {"name": "second", "image": "b:1", "env": env}]});
    let metadata = json!({"name": "web", "namespace": "demo"});
    let object = json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata, "spec": {"template": {"spec": pod}}});
    yaml::canonical(object.as_object().unwrap())
}

fn overlay(variables: &str) -> TestRepo {
    let mut repo = TestRepo::new()
        .with("base/kustomization.yaml", "resources: [web.yaml]\n")
        .with("base/web.yaml", &deployment(variables))
        .with(ROOT, "resources:\n- ../base\n");
    repo.policy.kustomize.patches = PatchMode::Author;
    repo
}

#[test]
fn a_variable_is_patched_by_name_and_survives_a_new_one_in_the_base() {
    for (live, after_base_change) in [
        ("A=a B=b C=new", "C=new N=n A=a B=b"),
        ("A=a B=b C=c D=d", "D=d N=n A=a B=b C=c"),
        ("A=a C=c", "N=n A=a C=c"),
    ] {
        let start = overlay("A=a B=b C=c");
        let mut repo = start.clone();
        repo.mirror(&deployment(live));
        assert!(repo.find(PATCH).is_some(), "{live}: {:?}", repo.paths());
        let later = repo
            .clone()
            .with("base/web.yaml", &deployment("N=n A=a B=b C=c"));
        assert_eq!(
            rendered(&later),
            yaml::values(&deployment(after_base_change)).unwrap(),
            "{live}"
        );
        repo.mirror(&deployment("A=a B=b C=c"));
        assert_eq!(changed_lines(&start, &repo), [""; 0], "{live}");
    }
}

#[test]
fn the_order_of_variables_is_written_only_if_a_reference_depends_on_it() {
    let mut repo = TestRepo::new().with("apps/web.yaml", &deployment("A=a B=$(A) C=c"));
    assert_eq!(repo.mirror(&deployment("C=c A=a B=$(A)")), [""; 0]);
    repo.mirror(&deployment("B=$(A) A=a C=c"));
    assert_eq!(repo.text("apps/web.yaml"), deployment("B=$(A) A=a C=c"));
}

#[test]
fn a_variable_with_a_reference_stays_behind_whatever_the_base_has_later() {
    for (live, after_base_change) in [
        ("A=a B=$(A) C=c", "N=n A=$(N) C=c B=$(A)"),
        ("A=a D=$(A) B=b C=new", "C=new N=n A=$(N) B=b D=$(A)"),
    ] {
        let mut repo = overlay("A=a B=b C=c");
        repo.mirror(&deployment(live));
        let later = repo.with("base/web.yaml", &deployment("N=n A=$(N) B=b C=c"));
        assert_eq!(
            rendered(&later),
            yaml::values(&deployment(after_base_change)).unwrap()
        );
    }
}

#[test]
fn appended_variables_take_their_dependants_along_and_may_move_to_the_base() {
    let mut repo = overlay("H=h U=$(H) V=$(U) L=l");
    repo.mirror(&deployment("H=h U=x$(H) V=$(U) L=new W=$(H)"));
    let later = repo.with(
        "base/web.yaml",
        &deployment("N=n H=h U=$(H) V=$(U) L=l W=$(H)"),
    );
    assert_eq!(
        rendered(&later),
        yaml::values(&deployment("L=new N=n H=h U=x$(H) V=$(U) W=$(H)")).unwrap()
    );
}

#[test]
fn removing_the_last_variable_hides_no_later_one() {
    let mut repo = overlay("A=a");
    repo.mirror(&deployment("").replace("env: []", "workingDir: /srv"));
    let later = rendered(&repo.with("base/web.yaml", &deployment("A=a N=n")));
    assert_eq!(
        later[0]["spec"]["template"]["spec"]["initContainers"][1]["env"],
        json!([{"name": "N", "value": "n"}])
    );
}

#[test]
fn an_object_whose_duplicate_variable_a_merge_would_drop_gets_only_operations() {
    let mut repo = overlay("A=a Z=1 Z=2");
    repo.mirror(&deployment("A=new Z=1 Z=2"));
    assert_eq!(repo.find(PATCH), None);
    assert!(!repo.text("apps/deployment-web-ops.yaml").contains('Z'));
}

#[test]
fn an_added_or_removed_variable_is_undone_beside_a_persons_patch() {
    let patch =
        "apiVersion: apps/v1\nkind: Deployment\nmetadata:\n  name: web\n  namespace: demo\n";
    let start = overlay("A=a B=b")
        .with(ROOT, "resources:\n- ../base\npatches:\n- path: p.yaml\n")
        .with("apps/p.yaml", patch);
    for trial in ["A=a B=b C=c", "A=a", "A=a B=other"] {
        let mut repo = start.clone();
        repo.mirror(&deployment(trial));
        repo.mirror(&deployment("A=a B=b"));
        assert_eq!(changed_lines(&start, &repo), [""; 0], "{trial}");
    }
}
