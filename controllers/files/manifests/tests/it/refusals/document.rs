//! Refusals of an edit to one document.

use manifests::Intent;
use model::{Collection, IssueKind, Namespace, RefusalCode, RefusalScope, Scope, Selector, TypeId};

use crate::refusals::case::{CONF, Case};
use crate::support::TestRepo;

const FILE: &str = "apps/conf.yaml";

pub(crate) fn cases() -> Vec<Case> {
    let mut cases = uneditable();
    cases.extend(values());
    cases
}

fn boundary(reason: impl Into<String>) -> Case {
    Case::object(
        RefusalCode::WriteBoundaryRefused,
        IssueKind::NonEditableDocument,
        reason,
    )
    .at(FILE)
}

/// Writes the document of `CONF` with `part` replaced.
fn written(part: &'static str, otherwise: &'static str) -> impl Fn(&mut TestRepo) {
    move |repo| {
        let text = CONF.replace("two", "one").replace(part, otherwise);
        repo.put(FILE, &text);
    }
}

/// YAML that cannot be edited safely: description, `data` lines, reported line and reported field.
fn uneditable() -> Vec<Case> {
    let cases: [(&str, &str, &str, Option<&str>); 13] = [
        (
            "a duplicate key",
            "  a: one\n  b: x\n  'a': three",
            "'a'",
            Some("data.a"),
        ),
        (
            "a key that is null",
            "  a: one\n  ~: x",
            "~",
            Some("data.~"),
        ),
        (
            "a key that is a list",
            "  a: one\n  [b]: x",
            "[b]",
            Some("data[\"\"]"),
        ),
        (
            "a key that is too large a number",
            "  a: one\n  18446744073709551615: x",
            "184467",
            Some("data.18446744073709551615"),
        ),
        (
            "a key with a question mark",
            "  a: one\n  ? b\n  : x",
            "? b",
            Some("data.b"),
        ),
        (
            "an alias without an anchor",
            "  a: one\n  b: *nowhere",
            "*nowhere",
            Some("data.b"),
        ),
        (
            "a custom tag",
            "  a: one\n  b: !mine x",
            "!mine",
            Some("data.b"),
        ),
        (
            "binary content by tag",
            "  a: one\n  b: !!binary aGk=",
            "!!binary",
            Some("data.b"),
        ),
        (
            "a value that does not fit its tag",
            "  a: one\n  b: !!int 1.5",
            "!!int",
            Some("data.b"),
        ),
        (
            "an infinite number",
            "  a: one\n  b: .inf",
            ".inf",
            Some("data.b"),
        ),
        (
            "a merge of something that cannot be merged",
            "  a: one\n  <<: 1",
            "<<",
            None,
        ),
        (
            "a merge that overrides a key before it",
            "  a: &x {b: x}\n  b: x\n  <<: *x",
            "<<",
            None,
        ),
        (
            "a recursive alias",
            "  a: one\n  b: &b [*b]",
            "*b",
            Some("data.b"),
        ),
    ];
    cases
        .into_iter()
        .map(|(reason, data, words, field)| {
            let case = boundary(reason)
                .given(written("  a: one", data))
                .line(words);
            let case = match field {
                Some(field) => case.field(field),
                None => case,
            };
            case.repaired(written("", ""))
        })
        .collect()
}

fn values() -> Vec<Case> {
    let deployment = "apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: web, namespace: demo}\nspec: {replicas: 2}\n";
    let web = |version: &'static str| {
        move |repo: &mut TestRepo| {
            let text = deployment.replace("apps/v1", version).replace('2', "1");
            repo.put(FILE, &format!("# of the shop\n{text}"));
        }
    };
    vec![
        boundary("a document in another version than the object was read in")
            .live([deployment])
            .given(web("apps/v1beta1"))
            .line("apiVersion")
            .field("apiVersion")
            .repaired(web("apps/v1")),
        Case::object(
            RefusalCode::RenderDoesNotMatchLive,
            IssueKind::RenderDoesNotMatchLive,
            "a token that an applier fills in",
        )
        .at(FILE)
        .given(written("a: one", "a: ${VALUE}"))
        .line("${VALUE}")
        .field("data.a")
        .repaired(written("a: one", "a: $(VALUE)")),
        Case::object(
            RefusalCode::MultipleSourceNamespaces,
            None,
            "two source namespaces for documents without one",
        )
        .scope(RefusalScope::Target)
        .also(|| Intent::Sweep {
            collection: Collection {
                type_id: TypeId::new("", "services"),
                scope: Scope::Namespace(Namespace::new("shop").unwrap()),
                selector: Selector::everything(),
            },
            objects: Vec::new(),
            protected: Vec::new(),
        })
        .given(|repo| repo.policy.serialize_namespace = Some(false))
        .repaired(|repo| repo.policy.serialize_namespace = None),
    ]
}
