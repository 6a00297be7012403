use std::sync::Arc;

use model::sanitize::sanitize;
use model::{
    Change, Collection, Identity, LiveObject, Namespace, Operation, ResourceId, Scope, Selector,
    ServedType, TargetKey, TypeId,
};
use serde_json::json;

use super::*;

fn name(text: &str) -> ObjectName {
    ObjectName::new(text).unwrap()
}

fn namespace() -> Namespace {
    Namespace::new("team-a").unwrap()
}

fn served(resource: &str, kind: &str) -> Arc<ServedType> {
    Arc::new(ServedType {
        type_id: TypeId::new("", resource),
        version: "v1".to_owned(),
        kind: kind.to_owned(),
        namespaced: true,
        sensitive: kind == "Secret",
    })
}

fn delivery(change: Change) -> Delivery {
    Delivery {
        writer: model::Writer::User,
        target: TargetKey::new(namespace(), name("shop")),
        collection: Collection {
            type_id: TypeId::new("", "configmaps"),
            scope: Scope::AllNamespaces,
            selector: Selector::everything(),
        },
        change,
        author: alice(),
        recovered: None,
        objection: None,
        owner: None,
    }
}

fn alice() -> Author {
    Author::Actor(Identity {
        username: "alice".to_owned(),
        display_name: Some("Alice Smith".to_owned()),
        email: None,
        impersonated_by: None,
        is_mapped: false,
        access_details: model::AccessDetails::default(),
        role: None,
        groups: model::Groups::default(),
    })
}

fn upsert(object: &str, kind: &str, labels: serde_json::Value, operation: Operation) -> Delivery {
    let resource = format!("{}s", kind.to_lowercase());
    let value = json!({
        "apiVersion": "v1", "kind": kind, "data": {"a": "b"},
        "metadata": {
            "name": object, "namespace": "team-a", "resourceVersion": "7", "generation": 3,
            "labels": labels,
        },
    });
    let live = LiveObject {
        served: served(&resource, kind),
        value: value.as_object().unwrap().clone(),
    };
    let object = Arc::new(sanitize(&live).unwrap().into());
    delivery(Change::Upsert { object, operation })
}

fn removal(object: &str) -> Delivery {
    delivery(Change::Remove {
        id: ResourceId {
            type_id: TypeId::new("", "services"),
            namespace: Some(namespace()),
            name: name(object),
        },
        served: served("services", "Service"),
        resource_version: "8".to_owned(),
        timing: model::Timing::default(),
    })
}

/// Two changed objects and a removed one.
fn window() -> Vec<Delivery> {
    vec![
        upsert(
            "one",
            "ConfigMap",
            json!({"team": "red"}),
            Operation::Create,
        ),
        upsert(
            "two",
            "ConfigMap",
            json!({"team": "blue"}),
            Operation::Update,
        ),
        removal("web"),
    ]
}

fn templates_with(live: &str) -> MessageTemplates {
    let sources = Sources {
        live: Some(live.to_owned()),
        ..Sources::default()
    };
    MessageTemplates::read(&sources).unwrap_or_else(|problems| panic!("{live}: {problems:?}"))
}

fn render(messages: &MessageTemplates, entries: &[Delivery]) -> Message {
    messages.live(LiveCommit {
        is_name_ambiguous: false,
        is_rollback: false,
        fields: &Fields::new(),
        edits_only: false,
        author: &alice(),
        target: &name("shop"),
        entries: &entries.iter().collect::<Vec<_>>(),
    })
}

fn snapshot(resource_version: &str, scope: Scope) -> Snapshot {
    Snapshot {
        target: TargetKey::new(namespace(), name("shop")),
        collection: Collection {
            type_id: TypeId::new("", "configmaps"),
            scope,
            selector: Selector::everything(),
        },
        served: served("configmaps", "ConfigMap"),
        objects: Vec::new(),
        protected: Vec::new(),
        resource_version: resource_version.to_owned(),
        gap: None,
        has_complete_history: false,
    }
}

/// The default message of a window, written as a template.
const LIVE: &str = "\
chore: sync {{.Count}} resource{{if ne .Count 1}}s{{end}}
{{range .Resources}}
- [{{.Operation}}] {{.APIVersion}}/{{.Resource}}/{{.Namespace}}/{{.Name}}{{end}}";
/// The default message of a snapshot, written as a template.
const RECONCILE: &str = "\
chore: reconcile {{.Count}} {{or .Resource \"resources\"}}\
{{with .Namespace}} in {{.}}{{end}}\
{{with .ResourceVersion}} (last resourceVersion: {{.}}){{end}}";

#[test]
fn default_messages_equal_their_documented_templates() {
    for entries in [window(), window()[..1].to_vec()] {
        let built_in = render(&MessageTemplates::default(), &entries);
        assert_eq!(render(&templates_with(LIVE), &entries), built_in);
    }
    let sources = Sources {
        reconcile: Some(RECONCILE.to_owned()),
        ..Sources::default()
    };
    let own = MessageTemplates::read(&sources).unwrap();
    for snapshot in [
        snapshot("9", Scope::Namespace(namespace())),
        snapshot("", Scope::AllNamespaces),
    ] {
        let commit = ReconcileCommit {
            target: &name("shop"),
            snapshot: &snapshot,
            changed: 2,
        };
        assert_eq!(
            own.reconcile(commit),
            MessageTemplates::default().reconcile(commit)
        );
    }
}

#[test]
fn the_documented_example_prints_the_documented_text() {
    let template = "{{.GitTarget}}: {{.Count}} change{{if ne .Count 1}}s{{end}}{{with .Author}} by {{.}}{{end}}\n\
        {{range .Resources}}\n\
        {{.Operation}} {{.Kind}} {{.Namespace}}/{{.Name}}{{with .Label \"team\"}} of team {{.}}{{end}}{{end}}\n";
    let team = json!({"team": "red"});
    let entries = [
        upsert("settings", "ConfigMap", team, Operation::Create),
        upsert("prices", "ConfigMap", json!({}), Operation::Update),
    ];
    let expected = "shop: 2 changes by alice\n\nCREATE ConfigMap team-a/settings of team red\n\
                    UPDATE ConfigMap team-a/prices";
    assert_eq!(render(&templates_with(template), &entries).text, expected);
}

#[test]
fn every_field_and_method_prints_as_documented() {
    let entries = window();
    for (template, expected) in [
        ("by {{.Author}}", "by alice"),
        ("{{.GitTarget}} {{.Count}}", "shop 3"),
        ("{{.Operations}}", "map[CREATE:1 DELETE:1 UPDATE:1]"),
        ("{{index .Operations \"CREATE\"}}", "1"),
        ("{{.LabelValues \"team\"}}", "[blue red]"),
        ("-{{.LabelValue \"team\"}}-", "--"),
        ("-{{.RequestMessage}}-", "--"),
        ("{{(index .Resources 0).Kind}}", "ConfigMap"),
        (
            "{{range .Resources}}{{.}} {{end}}",
            "v1/configmaps/team-a/one v1/configmaps/team-a/two v1/services/team-a/web ",
        ),
        (
            "{{range .Resources}}{{.Kind}}{{.Generation}},{{end}}",
            "ConfigMap3,ConfigMap3,0,",
        ),
        (
            "{{range .Resources}}{{.ResourceVersion}}{{.Label \"team\"}},{{end}}",
            "7red,7blue,8,",
        ),
        (
            "{{range .Resources}}{{.Labels}}{{end}}",
            "map[team:red]map[team:blue]map[]",
        ),
        (
            "{{range .Resources}}{{.Group}}{{.Version}}{{end}}",
            "v1v1v1",
        ),
    ] {
        let message = render(&templates_with(template), &entries);
        assert_eq!(
            (message.text.as_str(), message.fell_back),
            (expected, None),
            "{template}"
        );
    }
    let agreed = [
        upsert(
            "one",
            "ConfigMap",
            json!({"team": "red"}),
            Operation::Update,
        ),
        upsert(
            "two",
            "ConfigMap",
            json!({"team": "red"}),
            Operation::Update,
        ),
    ];
    assert_eq!(
        render(&templates_with("of {{.LabelValue \"team\"}}"), &agreed).text,
        "of red"
    );
}

#[test]
fn templates_are_trimmed_and_a_blank_one_is_unset() {
    assert_eq!(
        render(&templates_with("\n  x {{.Count}} \n"), &window()).text,
        "x 3"
    );
    assert_eq!(
        render(&templates_with(" \n"), &window()),
        render(&MessageTemplates::default(), &window())
    );
}

#[test]
fn an_invalid_template_is_rejected_with_its_field_and_position() {
    for (template, said) in [
        (
            "{{html .Author}}",
            "line 1, column 3: the function html is not supported",
        ),
        (
            "a\n{{define \"x\"}}{{end}}",
            "line 2, column 3: the keyword define is not supported",
        ),
        (
            "{{range .Resources}}{{break}}{{end}}",
            "the keyword break is not supported",
        ),
        (
            "{{.Revision}}",
            "a commit has no field Revision (tried on one new object)",
        ),
        ("{{if .Count}}", "this if, range or with has no end"),
        ("{{.Count", "the action is not closed by }}"),
        (
            "{{range .Resources}}{{.Labels.team}}{{end}}",
            "the map has no entry team",
        ),
        ("{{printf \"%x\" .Count}}", "printf does not support %x"),
        ("{{1.5}}", "only decimal integers"),
        ("{{.}}", "a commit cannot be printed as a whole"),
        ("{{$x}}", "the variable $x is not defined here"),
        (
            "{{if eq .Count 1}}one{{end}}",
            "prints nothing for several objects",
        ),
    ] {
        let sources = Sources {
            live: Some(template.to_owned()),
            ..Sources::default()
        };
        let problems = MessageTemplates::read(&sources).unwrap_err();
        let text = problems[0].to_string();
        assert!(
            text.starts_with("spec.commit.message.liveTemplate"),
            "{text}"
        );
        assert!(text.contains(said), "{template}: {text}");
    }
}

#[test]
fn a_request_template_prints_the_message_of_the_request() {
    let read = |request: &str| {
        MessageTemplates::read(&Sources {
            request: Some(request.to_owned()),
            ..Sources::default()
        })
    };
    assert!(read("{{.RequestMessage}}\n\n{{.Count}} by {{.Author}}").is_ok());
    for left_out in ["saved", "{{if eq .Count 1}}{{.RequestMessage}}{{end}}x"] {
        let problems = read(left_out).unwrap_err();
        assert!(
            problems[0].to_string().contains("{{.RequestMessage}}"),
            "{problems:?}"
        );
    }
}

#[test]
fn a_failing_template_falls_back_to_the_default_message() {
    let rare = templates_with("x{{if gt .Count 4}}{{.Nothing}}{{end}}");
    assert_eq!(render(&rare, &window()).text, "x");
    let many: Vec<_> = [window(), window()].concat();
    let message = render(&rare, &many);
    assert_eq!(
        message.text,
        render(&MessageTemplates::default(), &many).text
    );
    assert!(message.fell_back.unwrap().contains("no field Nothing"));
    let silent = templates_with("{{if lt .Count 5}}x{{end}}");
    assert!(
        render(&silent, &many)
            .fell_back
            .unwrap()
            .contains("prints nothing")
    );
}

#[test]
fn template_syntax_in_values_is_not_evaluated() {
    let messages = templates_with("by {{.Author}}\n# kept");
    let message = messages.live(LiveCommit {
        is_name_ambiguous: false,
        is_rollback: false,
        fields: &Fields::new(),
        edits_only: false,
        author: &Author::Actor(model::Identity {
            username: "{{.Nope}} # not a comment".to_owned(),
            display_name: None,
            email: None,
            impersonated_by: None,
            is_mapped: false,
            access_details: model::AccessDetails::default(),
            role: None,
            groups: model::Groups::default(),
        }),
        target: &name("shop"),
        entries: &[&removal("web")],
    });
    assert_eq!(message.text, "by {{.Nope}} # not a comment\n# kept");
    assert_eq!(message.fell_back, None);
}

#[test]
fn an_unknown_author_prints_as_empty() {
    let messages = templates_with("by <{{.Author}}>");
    for author in [Author::Operator, Author::Unresolved] {
        let message = messages.live(LiveCommit {
            is_name_ambiguous: false,
            is_rollback: false,
            fields: &Fields::new(),
            edits_only: false,
            author: &author,
            target: &name("shop"),
            entries: &[&removal("web")],
        });
        assert_eq!(message.text, "by <>");
    }
}

#[test]
fn labels_that_are_encrypted_in_a_file_are_not_in_a_message() {
    let labels = json!({"data": "hunter2", "team": "red"});
    let secret = [upsert("db", "Secret", labels, Operation::Update)];
    let text = render(
        &templates_with("{{range .Resources}}{{.Labels}}{{end}}"),
        &secret,
    )
    .text;
    assert_eq!(text, "map[team:red]");
}

#[test]
fn template_execution_is_bounded() {
    let many: Vec<_> = (0..400).map(|at| removal(&format!("n{at}"))).collect();
    let slow =
        "{{range .Resources}}{{range $.Resources}}{{range $.Resources}}{{end}}{{end}}{{end}}x";
    let long = "{{range .Resources}}{{range $.Resources}}{{printf \"%900d\" 1}}{{end}}{{end}}";
    let labels =
        "{{range .Resources}}{{range $.Resources}}{{with $.Resources}}{{end}}{{end}}{{end}}x";
    for (template, said) in [(slow, "steps"), (long, "longer than"), (labels, "steps")] {
        let why = render(&templates_with(template), &many).fell_back.unwrap();
        assert!(why.contains(said), "{why}");
    }
    // Validation against the examples already rejects it.
    let doubled = format!(
        "{{{{$x := \"aaaaaaaaaa\"}}}}{}x",
        "{{$x = print $x $x}}".repeat(40)
    );
    let sources = Sources {
        live: Some(doubled),
        ..Sources::default()
    };
    let problems = format!("{:?}", MessageTemplates::read(&sources).unwrap_err());
    assert!(problems.contains("bytes of text"), "{problems}");
    let deep = format!("{}1{}", "(".repeat(200), ")".repeat(200));
    let problem = Template::read(&format!("{{{{{deep}}}}}")).unwrap_err();
    assert!(problem.to_string().contains("nesting deeper"), "{problem}");
}

#[test]
fn settings_of_a_target_read_back_from_a_record() {
    let messages = templates_with("x {{.Count}}");
    let text = serde_json::to_string(&messages).unwrap();
    assert_eq!(
        serde_json::from_str::<MessageTemplates>(&text).unwrap(),
        messages
    );
}

#[test]
fn an_edit_is_named_as_closely_as_fits() {
    let entry = &window()[1];
    let render = |templates: &MessageTemplates, fields: &[(&str, &str)]| {
        let fields = fields.iter().map(|(name, new)| FieldChange {
            part_of: None,
            path: format!("data.{name}"),
            name: (*name).to_owned(),
            operation: Operation::Update,
            old: Some("0".to_owned()),
            new: Some((*new).to_owned()),
        });
        let fields = Fields::from([(entry.object_id().clone(), fields.collect())]);
        let commit = LiveCommit {
            is_name_ambiguous: false,
            is_rollback: false,
            author: &alice(),
            target: &name("shop"),
            entries: &[entry],
            fields: &fields,
            edits_only: true,
        };
        templates.live(commit).text
    };
    let long = "x".repeat(60);
    for (fields, summary) in [
        (vec![], "update configmaps/two"),
        (vec![("a", "1"), ("b", "2")], "set two's a to 1 and b to 2"),
        (vec![("a", "[skip ci]")], "change two's a"),
        (vec![("a", &*long), ("b", &*long)], "change two's a and b"),
        (
            ["a", "b", "c", "d"].map(|it| (it, "1")).to_vec(),
            "change 4 fields of two",
        ),
    ] {
        let text = render(&MessageTemplates::default(), &fields);
        assert!(
            text.starts_with(&format!("chore(team-a): {summary}\n\n")),
            "{text}"
        );
        assert!(is_built_in(&text) && !text.contains("skip"), "{text}");
    }
    let own = templates_with(
        "{{.Summary}}{{range .Resources}}{{range .Fields}}; {{.Path}} {{.Old}}>{{.New}}{{end}}{{end}}",
    );
    assert_eq!(
        render(&own, &[("a", "1"), ("b", "@all")]),
        "change two's a and b; data.a 0>1; data.b 0>"
    );
}

#[test]
fn a_rollback_and_one_value_for_several_objects_are_named() {
    let fields = [FieldChange {
        part_of: None,
        path: "data.level".to_owned(),
        name: "level".to_owned(),
        operation: Operation::Update,
        old: Some("debug".to_owned()),
        new: Some("info".to_owned()),
    }];
    let entries =
        ["one", "two"].map(|it| upsert(it, "ConfigMap", serde_json::json!({}), Operation::Update));
    let subject = |count: usize, is_rollback| {
        let objects = entries[..count].iter().map(|entry| summary::Changed {
            id: entry.object_id(),
            operation: Operation::Update,
            fields: &fields,
            kind: None,
            is_rollback,
        });
        summary::summary(&Vec::from_iter(objects))
    };
    assert_eq!(subject(1, true), "roll back one's level to info");
    assert_eq!(subject(2, false), "set one's and two's level to info");

    let generated = upsert(
        "one-74ktt5hfhd",
        "ConfigMap",
        serde_json::json!({}),
        Operation::Update,
    );
    let mixed = [
        (&entries[1], Operation::Create),
        (&generated, Operation::Update),
    ];
    let mixed = mixed.map(|(entry, operation)| summary::Changed {
        id: entry.object_id(),
        operation,
        fields: &fields,
        kind: None,
        is_rollback: false,
    });
    assert_eq!(
        summary::summary(&mixed),
        "create configmaps/two and set one's level to info"
    );
}

#[test]
fn a_merge_is_worded_by_the_live_template() {
    for (template, message) in [
        ("OPS-1 {{.Summary}}", Some("OPS-1 merge")),
        (
            "fix: {{range .Resources}}{{.Name}}{{end}}",
            Some("fix: merge"),
        ),
        (
            "OPS-1 sync\n\nTeam: a",
            Some("OPS-1 sync\n\nmerge\n\nTeam: a"),
        ),
        ("{{index .Resources 0}}", None),
    ] {
        assert_eq!(
            templates_with(template)
                .merge(&name("shop"), "merge")
                .as_deref(),
            message
        );
    }
}

#[test]
fn a_merge_takes_the_scope_of_an_edit() {
    let scoped = |message| super::with_scope_of(message, "feat(shop)!: more");
    assert_eq!(scoped("chore: merge").unwrap(), "chore(shop): merge");
    assert_eq!(scoped("fix(): merge").unwrap(), "fix(shop): merge");
    assert_eq!(scoped("fix(own): merge"), None);
}
