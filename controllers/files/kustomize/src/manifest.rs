//! The objects of a manifest file, and the errors that prevent reading them.

use std::collections::VecDeque;

use model::RepoPath;
use serde_json::Value;

use super::issue::{Feature, Issue, location};
use super::node::{Content, Node, Site};
use super::read::Purpose;

/// An object of a file.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Manifest {
    /// The position of its document in the file, counted from 0.
    pub(crate) document: u32,
    /// The position of its item, if the document is a `List`.
    pub(crate) item: Option<u32>,
    /// Its line.
    pub(crate) line: u32,
    /// Its content.
    pub(crate) node: Node,
}

/// The parsed documents of a file.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Manifests {
    /// The objects.
    pub(crate) list: Vec<Manifest>,
    /// Implicit nulls in flow collections. Kustomize writes them as empty strings.
    pub(crate) empties: Vec<Site>,
    /// The operations, if it is a JSON 6902 patch; it has no objects then.
    pub(crate) operations: Vec<super::operations::Operation>,
}

/// Input that is not rendered. Kustomize rejects most of it, and drops or misreads the rest.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Unreadable {
    pub(crate) line: u32,
    pub(crate) field: Option<&'static str>,
    pub(crate) message: String,
}

/// Reports a file of manifests that cannot be read.
pub(crate) fn unreadable_manifests(path: &RepoPath, problem: Unreadable) -> Issue {
    let field = problem.field.map(str::to_owned);
    Issue::of_author(
        Feature::RenderFailed,
        location(path, problem.line, field),
        format!("the file cannot be rendered: {}", problem.message),
        "repair the file",
    )
}

/// Reports a file of manifests that is too large.
pub(crate) fn too_large(path: &RepoPath) -> Issue {
    let at = location(path, 1, None);
    let message = "the file exceeds the size limit";
    Issue::of_author(Feature::RenderFailed, at, message, "split the file")
}

pub(crate) fn whole(message: &str) -> Unreadable {
    Unreadable {
        line: 1,
        field: None,
        message: message.to_owned(),
    }
}

/// Expands `List` objects into their items, which go last, and drops empty documents.
pub(crate) fn take_apart(
    mut found: VecDeque<(u32, Option<u32>, u32, Node)>,
    purpose: Purpose,
) -> Result<Vec<Manifest>, Unreadable> {
    let mut manifests = Vec::with_capacity(found.len());
    while let Some((document, item, line, mut node)) = found.pop_front() {
        if is_empty(&node) {
            continue;
        }
        if is_list(&node) {
            let items = node.fields_mut().and_then(|fields| fields.remove("items"));
            match items.map(|items| items.content) {
                Some(Content::Sequence(items)) => {
                    let items = (0..).zip(items);
                    found.extend(items.map(|(at, node)| (document, item.or(Some(at)), line, node)));
                }
                Some(Content::Scalar(Value::Null)) | None => {}
                Some(Content::Scalar(_) | Content::Mapping(_)) => {
                    return Err(lacking(
                        line,
                        "items",
                        "the items field of a List is not a list",
                    ));
                }
            }
            continue;
        }
        match purpose {
            Purpose::Objects => check_identity(&node, line)?,
            Purpose::Patches => check_patch(&node, line)?,
        }
        manifests.push(Manifest {
            document,
            item,
            line,
            node,
        });
    }
    Ok(manifests)
}

fn is_empty(node: &Node) -> bool {
    match &node.content {
        Content::Scalar(value) => value.is_null(),
        Content::Sequence(items) => items.is_empty(),
        Content::Mapping(fields) => fields.is_empty(),
    }
}

fn is_list(node: &Node) -> bool {
    let kind = node.get("kind").and_then(Node::as_str);
    kind.is_some_and(|kind| kind.ends_with("List")) && node.get("items").is_some()
}

fn lacking(line: u32, field: &'static str, message: &str) -> Unreadable {
    Unreadable {
        line,
        field: Some(field),
        message: message.to_owned(),
    }
}

/// Checks that a patch has a kind and a name. With a target, kustomize needs both and uses neither.
fn check_patch(node: &Node, line: u32) -> Result<(), Unreadable> {
    let metadata = |key| node.get("metadata").and_then(|metadata| metadata.get(key));
    for (field, value) in [
        ("kind", node.get("kind")),
        ("metadata.name", metadata("name")),
    ] {
        if value
            .and_then(Node::text)
            .is_none_or(|text| text.is_empty())
        {
            return Err(lacking(line, field, &format!("the patch has no {field}")));
        }
    }
    for (field, value) in [
        ("apiVersion", node.get("apiVersion")),
        ("metadata.namespace", metadata("namespace")),
    ] {
        if value.is_some_and(|it| !matches!(it.content, Content::Scalar(_))) {
            return Err(lacking(
                line,
                field,
                &format!("the patch's {field} is not a string"),
            ));
        }
    }
    check_annotations(metadata("annotations"), line)
}

/// Checks that an object has an identity that kustomize and its consumers read alike.
fn check_identity(node: &Node, line: u32) -> Result<(), Unreadable> {
    if node.fields().is_none() {
        return Err(Unreadable {
            line,
            field: None,
            message: "the document is not a Kubernetes object".to_owned(),
        });
    }
    let text = |node: Option<&Node>| -> Option<String> { Some(node?.as_str()?.to_owned()) };
    let metadata = |key: &str| node.get("metadata").and_then(|metadata| metadata.get(key));
    let of = |field: &str| match field.strip_prefix("metadata.") {
        Some(key) => metadata(key),
        None => node.get(field),
    };
    for field in ["apiVersion", "kind", "metadata.name"] {
        if text(of(field)).is_none_or(|text| text.is_empty()) {
            let message = format!("the document's {field} is missing or not a string");
            return Err(lacking(line, field, &message));
        }
    }
    let namespace = metadata("namespace");
    if namespace.is_some_and(|namespace| !namespace.is_null() && namespace.as_str().is_none()) {
        let message = "the namespace of the document is not a string";
        return Err(lacking(line, "metadata.namespace", message));
    }
    // Kustomize stores an object's previous names in a comma-separated list.
    for field in ["kind", "metadata.name", "metadata.namespace"] {
        if text(of(field)).is_some_and(|text| text.contains(',')) {
            return Err(lacking(line, field, &format!("{field} contains a comma")));
        }
    }
    check_annotations(metadata("annotations"), line)
}

fn check_annotations(annotations: Option<&Node>, line: u32) -> Result<(), Unreadable> {
    let Some(annotations) = annotations.filter(|annotations| !annotations.is_null()) else {
        return Ok(());
    };
    let field = "metadata.annotations";
    let Some(annotations) = annotations.fields() else {
        let message = "the annotations of the document are not a mapping";
        return Err(lacking(line, field, message));
    };
    match annotations.keys().find(|key| is_internal(key)) {
        Some(key) => {
            let message = format!("the annotation {key} is reserved for kustomize's internal use");
            Err(lacking(line, field, &message))
        }
        None => Ok(()),
    }
}

/// Whether kustomize uses the annotation internally.
fn is_internal(annotation: &str) -> bool {
    annotation.starts_with("internal.config.kubernetes.io/")
}
