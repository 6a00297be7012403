use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use serde_json::json;

use super::*;
use crate::fields::{diff_by_name, remove_field};

const FLUX: Requester<'static> = Requester {
    username: "system:serviceaccount:flux-system:kustomize-controller",
    groups: &[],
    field_manager: "kustomize-controller",
    is_named: false,
};

/// Returns a workload with this container.
fn workload(container: &Value) -> Value {
    let mut container = container.clone();
    container["name"] = "web".into();
    json!({"metadata": {"name": "web"}, "spec": {"containers": [container]}})
}

fn env(variables: &[(&str, &str)]) -> Value {
    let variable = |(name, value): &(&str, &str)| json!({"name": name, "value": value});
    json!({"env": Vec::from_iter(variables.iter().map(variable))})
}

fn fields(old: &Value, new: &Value) -> Vec<EditedField> {
    let with_values =
        |path: FieldPath| EditedField::new(path.clone(), path.get(old), path.get(new));
    diff_by_name(old, new)
        .into_iter()
        .map(with_values)
        .collect()
}

/// Returns what is stored. `states` are those before the first edit and after each, with whether Git has had them.
fn stored(requester: Requester<'_>, states: &[(Value, bool)], written: &Value) -> Value {
    let mut edited = Vec::from_iter(states.windows(2).map(|it| fields(&it[0].0, &it[1].0)));
    let object = stored_with(&edited, requester, states, written);

    // A restart after any of the edits leaves only digests of those before it, which must decide the same.
    for position in 0..edited.len() {
        for field in &mut edited[position] {
            field.conceal(&DigestKey::new(&[1; 32]));
        }
        assert_eq!(stored_with(&edited, requester, states, written), object);
    }
    object
}

fn stored_with(
    edited: &[Vec<EditedField>],
    requester: Requester<'_>,
    states: &[(Value, bool)],
    written: &Value,
) -> Value {
    let edits = edited
        .iter()
        .zip(states)
        .map(|(fields, before)| PendingEdit {
            fields,
            replaces_git: before.1,
        });
    let update = Update {
        requester,
        live: &states.last().unwrap().0,
        written,
    };
    keep(update, &Vec::from_iter(edits)).map_or_else(|| written.clone(), |kept| kept.object)
}

#[test]
fn a_field_is_kept_only_against_a_value_that_git_has_had() {
    let image = |tag: &str| workload(&json!({"image": tag}));
    for (was_committed, written, expected) in [
        (false, "1", "3"),
        (false, "colleague's", "colleague's"),
        (false, "2", "2"),
        (true, "2", "3"),
    ] {
        let states = [
            (image("1"), true),
            (image("2"), was_committed),
            (image("3"), false),
        ];
        assert_eq!(
            stored(FLUX, &states, &image(written)),
            image(expected),
            "{written}"
        );
    }
}

#[test]
fn the_rest_of_a_release_passes() {
    let probe = |more: Value| json!({"probe": more});
    for (git, live, written, expected) in [
        // An added variable keeps its position, and a removed one stays away.
        (
            env(&[("A", "1"), ("B", "1"), ("C", "1")]),
            env(&[("NEW", "1"), ("A", "1"), ("C", "1")]),
            env(&[("A", "1"), ("B", "1"), ("C", "2")]),
            env(&[("NEW", "1"), ("A", "1"), ("C", "2")]),
        ),
        // Each occurrence of a repeated variable is a field of its own.
        (
            env(&[("Z", "1"), ("Z", "1"), ("C", "1")]),
            env(&[("Z", "1"), ("Z", "fix"), ("C", "1"), ("NEW", "1")]),
            env(&[("Z", "1"), ("Z", "1"), ("C", "2")]),
            env(&[("Z", "1"), ("Z", "fix"), ("C", "2"), ("NEW", "1")]),
        ),
        (
            env(&[("Z", "1"), ("Z", "2"), ("C", "1")]),
            env(&[("C", "1")]),
            env(&[("Z", "1"), ("Z", "2"), ("C", "2")]),
            env(&[("C", "2")]),
        ),
        // A list without keys is one value.
        (
            json!({"args": ["a", "b"]}),
            json!({"args": ["x", "b"]}),
            json!({"args": ["a", "y"]}),
            json!({"args": ["a", "y"]}),
        ),
        // The release removes what surrounds the field.
        (
            probe(json!({"port": 80})),
            probe(json!({"port": 80, "delay": 5})),
            json!({}),
            json!({}),
        ),
        (
            json!({}),
            probe(json!({"port": 80})),
            json!({"image": "2"}),
            json!({"image": "2", "probe": {"port": 80}}),
        ),
        (
            json!({"script": "a".repeat(300)}),
            json!({"script": "b".repeat(300)}),
            json!({"script": "a".repeat(300)}),
            json!({"script": "b".repeat(300)}),
        ),
    ] {
        let states = [(workload(&git), true), (workload(&live), false)];
        assert_eq!(
            stored(FLUX, &states, &workload(&written)),
            workload(&expected)
        );
    }
}

#[test]
fn an_item_that_was_changed_and_then_removed_stays_away_as_a_whole() {
    let states = [
        (workload(&env(&[("A", "1"), ("B", "1")])), true),
        (workload(&env(&[("A", "1"), ("B", "2")])), false),
        (workload(&env(&[("A", "1")])), false),
    ];
    assert_eq!(stored(FLUX, &states, &states[0].0), states[2].0);
}

#[test]
fn a_concealed_field_joins_a_later_edit_that_undoes_it() {
    let [git, edited] = ["1", "2"].map(|tag| workload(&json!({"image": tag})));
    let (mut joined, undo) = (fields(&git, &edited), fields(&edited, &git));
    joined[0].conceal(&DigestKey::new(&[1; 32]));
    assert!(joined[0].is_live_in(&edited) && joined[0].is_reverted_in(&git));
    assert!(!joined[0].is_interrupted_before(&undo[0]));

    EditedField::join(&mut joined, undo);
    assert!(joined[0].is_undone());
}

#[test]
fn a_value_that_no_edit_has_set_is_not_kept() {
    let [git, edited, live] = ["1", "2", "unseen"].map(|tag| workload(&json!({"image": tag})));
    let edit = PendingEdit {
        fields: &fields(&git, &edited),
        replaces_git: true,
    };
    let update = Update {
        requester: FLUX,
        live: &live,
        written: &git,
    };
    assert!(keep(update, &[edit]).is_none());
}

fn managed_by(managers: &[(&str, Value)]) -> Value {
    let entry =
        |(manager, keys): &(&str, Value)| json!({"manager": manager, "fieldsV1": {"f:data": keys}});
    json!({"metadata": {"managedFields": Vec::from_iter(managers.iter().map(entry))}, "data": {"added": "1", "other": "1"}})
}

/// Returns the result of an update of a ConfigMap's managers, after an edit has added the key `added`.
fn claimed(managers: &[(&str, Value)]) -> Kept {
    let added = EditedField::new(
        FieldPath::of_keys(&["data", "added"]),
        None,
        Some(&"1".into()),
    );
    let update = Update {
        requester: FLUX,
        live: &managed_by(&[("kubectl", json!({"f:added": {}, "f:other": {}}))]),
        written: &managed_by(managers),
    };
    let edit = PendingEdit {
        fields: &[added],
        replaces_git: true,
    };
    keep(update, &[edit]).unwrap()
}

#[test]
fn a_takeover_of_kubectls_fields_counts_as_a_revert_and_leaves_the_edited_one_to_kubectl() {
    let kept = claimed(&[(
        "kustomize-controller",
        json!({"f:added": {}, "f:other": {}}),
    )]);
    let managers = [
        ("kustomize-controller", json!({"f:other": {}})),
        ("kubectl", json!({"f:added": {}})),
    ];
    assert_eq!(
        (kept.object, kept.edits, kept.applied),
        (managed_by(&managers), [0].into(), vec![])
    );
}

#[test]
fn an_apply_of_the_edited_value_shows_that_git_has_it() {
    let managers = [
        ("kubectl", json!({"f:added": {}, "f:other": {}})),
        ("kustomize-controller", json!({"f:added": {}})),
    ];
    let kept = claimed(&managers);
    assert_eq!(
        (kept.object, kept.edits.len(), kept.applied.len()),
        (managed_by(&managers), 0, 1)
    );
}

#[test]
fn an_applier_is_known_by_its_account_and_its_field_manager() {
    let masters = ["system:masters".to_owned()];
    for (username, groups, field_manager, expected) in [
        (
            "system:serviceaccount:shop:deployer",
            &[][..],
            "helm-controller",
            true,
        ),
        (
            "system:serviceaccount:argocd:argocd-application-controller",
            &[],
            "",
            true,
        ),
        ("flux", &masters, "kustomize-controller", true),
        (
            "system:serviceaccount:argocd:argocd-server",
            &[],
            "argocd-server",
            false,
        ),
        (
            "argocd-application-controller",
            &[],
            "kustomize-controller",
            false,
        ),
        ("admin", &masters, "kubectl-patch", false),
    ] {
        let requester = Requester {
            username,
            groups,
            field_manager,
            is_named: false,
        };
        assert_eq!(requester.is_applier(), expected, "{username}");
    }
}

/// Few names and values, so that states often agree in some fields.
fn states() -> impl Strategy<Value = Value> {
    let value = || prop::option::of(0..3u8);
    let variables = Just(vec!["A", "B", "C"]).prop_shuffle();
    let values = prop::collection::vec(value(), 8);
    (variables, values).prop_map(|(names, values)| {
        let mut container = json!({"image": values[0].unwrap_or(0)});
        let variables = names.iter().zip(&values[1..4]);
        let variables =
            variables.filter_map(|(name, value)| Some(json!({"name": name, "value": (*value)?})));
        let variables = Vec::from_iter(variables);
        if !variables.is_empty() {
            container["env"] = variables.into();
        }
        for (key, value) in ["port", "delay"].into_iter().zip(&values[4..6]) {
            if let Some(value) = value {
                container["probe"][key] = (*value).into();
            }
        }
        let mut object = workload(&container);
        if let Some(label) = values[6] {
            object["metadata"]["labels"] = json!({"tier": label});
        }
        object["spec"]["replicas"] = values[7].unwrap_or(0).into();
        object
    })
}

fn histories() -> impl Strategy<Value = Vec<(Value, bool)>> {
    prop::collection::vec((states(), any::<bool>()), 2..5).prop_map(|mut states| {
        states[0].1 = true;
        states
    })
}

/// Removes fields, and the maps and lists that this leaves empty.
fn without(object: &Value, fields: &[FieldPath]) -> Value {
    fn prune(value: &mut Value) -> bool {
        match value {
            Value::Object(map) => map.retain(|_, it| prune(it)),
            Value::Array(items) => items.retain_mut(prune),
            _ => {}
        }
        *value != json!({}) && *value != json!([])
    }
    let mut object = object.clone();
    fields.iter().for_each(|it| remove_field(&mut object, it));
    prune(&mut object);
    object
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(106), cases: 2000, ..ProptestConfig::default() })]

    #[test]
    fn only_edited_fields_are_copied_and_only_from_the_live_object(states in histories(), written in states()) {
        let live = &states.last().unwrap().0;
        let result = stored(FLUX, &states, &written);

        let edited = Vec::from_iter(states.windows(2).flat_map(|it| diff_by_name(&it[0].0, &it[1].0)));
        let copied = Vec::from_iter(edited.into_iter().filter(|it| it.get(&result) != it.get(&written)));
        for field in &copied {
            let is_outermost = copied.iter().all(|other| other == field || !field.starts_with(other));
            prop_assert!(!is_outermost || field.get(&result) == field.get(live), "{field} has a third value");
        }
        prop_assert_eq!(without(&result, &copied), without(&written, &copied));
    }

    #[test]
    fn what_git_had_before_an_edit_does_not_revert_it(git in states(), live in states()) {
        let result = stored(FLUX, &[(git.clone(), true), (live.clone(), false)], &git);
        prop_assert_eq!(result, live);
    }

    #[test]
    fn a_persons_write_is_left_alone(
        states in histories(),
        field_manager in prop::sample::select(vec!["", "kubectl-patch", "kustomize-controller", "argocd-controller"]),
    ) {
        let person = Requester { username: "dana", groups: &[], field_manager, is_named: false };
        prop_assert_eq!(&stored(person, &states, &states[0].0), &states[0].0);
    }
}
