//! The deprecated `vars:`, which are substituted for `$(NAME)` at the end of a build.

use std::collections::BTreeMap;

use serde_json::Value;

use super::derived::slice;
use super::field_path::look_up;
use super::field_spec::{FieldSpec, Make, WrongShape};
use super::node::{Content, Derivation, Node, Piece, PieceSource, Site};
use super::object::{Home, Id, Object, Trail};
use super::pairs;
use super::parse::Var;
use super::referrers::{PODS, in_kind, in_pods};
use super::replacements::is_secret;

/// The values by name, each with the entry that defines it. A value that is not known is `None`.
pub(crate) type Values = BTreeMap<String, (Site, Option<Node>)>;

/// Where kustomize 5.8.1 substitutes.
pub(crate) fn builtin() -> Vec<FieldSpec> {
    let in_containers = [
        "containers/args",
        "containers/command",
        "containers/env/value",
        "containers/volumeMounts/mountPath",
        "initContainers/args",
        "initContainers/command",
        "initContainers/env/value",
        "initContainers/volumeMounts/mountPath",
    ];
    let replica_set = [("ReplicaSet", "spec/template/spec")];
    let servers = PODS.iter().chain(&replica_set).map(|(kind, pod)| {
        let path = match *kind {
            "CronJob" => "spec/jobTemplate/spec/template/volumes/nfs/server".to_owned(),
            "StatefulSet" => "spec/volumeClaimTemplates/spec/nfs/server".to_owned(),
            _ => format!("{pod}/volumes/nfs/server"),
        };
        FieldSpec::found("", kind, &path)
    });
    [
        in_pods(&replica_set, &in_containers),
        servers.collect(),
        in_kind("", "Deployment", &["spec/template/metadata/annotations"]),
        in_kind(
            "",
            "Ingress",
            &["spec/rules/host", "spec/tls/hosts", "spec/tls/secretName"],
        ),
        in_kind("", "Service", &["spec/ports/port", "spec/ports/targetPort"]),
        in_kind("", "PersistentVolume", &["spec/nfs/server"]),
        in_kind("", "", &["metadata/labels", "metadata/annotations"]),
    ]
    .concat()
}

/// Binds a var to the object that it names now. The value is read at the end of the build.
pub(crate) fn bind(objects: &mut [Object], var: &Var) -> Result<(), &'static str> {
    let is_named = |id: &Id| {
        id.name == var.object
            && (var.namespace.is_empty() || Home::named(&var.namespace) == id.namespace)
    };
    let of_type = objects
        .iter_mut()
        .filter(|it| it.type_of() == var.of.as_type());
    let mut named = of_type.filter(|it| it.previous.iter().any(is_named) || is_named(&it.id()));
    match (named.next(), named.next()) {
        (Some(_), Some(_)) => return Err("it matches several objects"),
        (Some(object), None) => object.vars.push(var.name.value.clone()),
        (None, _) => {}
    }
    Ok(())
}

/// Reads the value of a var; `None` if no object is bound to it.
pub(crate) fn value(
    objects: &[Object],
    var: &Var,
    site: Site,
) -> Result<Option<Node>, &'static str> {
    let Some(object) = objects.iter().find(|it| it.vars.contains(&var.name.value)) else {
        return Ok(None);
    };
    let found = look_up(&object.node, &var.path).filter(|node| !node.is_null());
    let mut value = found.cloned().ok_or("its field is missing")?;
    value.derive(
        Derivation::Var(site),
        value.copied_pieces(is_secret(object, &var.path)),
    );
    Ok(Some(value))
}

/// Substitutes the vars in those of some fields that an object's type has.
pub(crate) fn substitute(
    object: &mut Object,
    fields: &[FieldSpec],
    values: &Values,
) -> Result<(), WrongShape> {
    let mut changed = Vec::new();
    let mut visit = |node: &mut Node, trail: Trail<'_>| {
        match &mut node.content {
            Content::Scalar(_) => {
                expand(node, values);
            }
            Content::Mapping(fields) => {
                for (key, value) in fields {
                    if expand(value, values) {
                        changed.push(Trail::Key(&trail, key).way());
                    }
                }
            }
            Content::Sequence(items) => {
                for item in items {
                    if item.as_str().is_none() {
                        return Err(WrongShape::at(trail, "a list of strings"));
                    }
                    expand(item, values);
                }
            }
        }
        Ok(())
    };
    for field in fields {
        if field.is_for(object.type_of()) {
            field.walk(&mut object.node, &Make::Nothing, &mut visit)?;
        }
    }
    changed.iter().for_each(|way| pairs::follow(object, way));
    Ok(())
}

/// Substitutes in one string, where `$$` stands for `$`. Returns whether that changed it.
fn expand(node: &mut Node, values: &Values) -> bool {
    let Some(text) = node.as_str().filter(|text| text.contains('$')) else {
        return false;
    };
    let own = node.pieces();
    let mut pieces = Vec::new();
    let mut site = None;
    let mut whole: Option<Value> = None;
    let (mut done, mut at) = (0, 0);
    while let Some(start) = text[at..].find('$').map(|found| at + found) {
        let rest = &text[start + 1..];
        let name = rest
            .strip_prefix('(')
            .and_then(|rest| Some(rest.split_once(')')?.0));
        at = start
            + name.map_or(1 + usize::from(rest.starts_with('$')), |name| {
                name.len() + 3
            });
        let more = match name.and_then(|name| values.get(name)) {
            Some((defined, None)) => {
                site = Some(*defined);
                vec![Piece::new(&text[start..at], PieceSource::Unknown)]
            }
            Some((defined, Some(value))) if value.text().is_some() => {
                site = Some(*defined);
                whole = (at - start == text.len()).then(|| value.to_value());
                value.pieces()
            }
            None if rest.starts_with('$') => vec![Piece::new("$", PieceSource::Fixed)],
            Some(_) | None => continue,
        };
        pieces.extend(slice(&own, done..start));
        pieces.extend(more);
        done = at;
    }
    let Some(site) = site
        .or(values.values().next().map(|(site, _)| *site))
        .filter(|_| done > 0)
    else {
        return false;
    };
    pieces.extend(slice(&own, done..text.len()));
    node.derive_text(Derivation::Var(site), pieces);
    if let Some(value) = whole {
        node.content = Content::Scalar(value);
    }
    true
}
