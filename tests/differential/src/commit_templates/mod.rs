//! Random commits and commit message templates, with Go's `text/template` as the [`oracle`].

mod generate;
pub mod oracle;

use std::collections::BTreeMap;
use std::sync::Arc;

use model::sanitize::sanitize;
use model::{
    Author, Change, Collection, Delivery, Identity, LiveObject, Namespace, ObjectName, Operation,
    ResourceId, Scope, Selector, ServedType, TargetKey, TypeId,
};
use serde::Serialize;
use serde_json::json;
use writer_state::commit_message::{Fields, LiveCommit, Message, MessageTemplates, Sources};

use crate::rng::Rng;
pub use generate::{PIECES, source};

/// A commit, as input for our templates and for Go's.
#[derive(Debug, Clone)]
pub struct Commit {
    author: Author,
    deliveries: Vec<Delivery>,
    data: CommitContext,
}

/// The template data for Go.
#[derive(Debug, Clone, Serialize)]
#[serde(rename_all = "PascalCase")]
struct CommitContext {
    author: String,
    git_target: String,
    count: usize,
    operations: BTreeMap<String, usize>,
    resources: Vec<Resource>,
    request_message: String,
}

#[derive(Debug, Clone, Serialize)]
#[serde(rename_all = "PascalCase")]
struct Resource {
    operation: String,
    group: String,
    version: String,
    resource: String,
    kind: String,
    namespace: String,
    name: String,
    #[serde(rename = "APIVersion")]
    api_version: String,
    resource_version: String,
    generation: i64,
    labels: BTreeMap<String, String>,
}

impl Commit {
    /// Renders the commit message. Fails if the template is invalid or fails on this commit.
    pub fn render(&self, template: &str) -> Result<String, String> {
        let sources = Sources {
            live: Some(template.to_owned()),
            ..Sources::default()
        };
        let templates = MessageTemplates::try_from(sources).map_err(|error| error.to_string())?;
        let Message { text, fell_back } = templates.live(LiveCommit {
            is_name_ambiguous: false,
            is_rollback: false,
            fields: &Fields::new(),
            edits_only: false,
            author: &self.author,
            target: &target().name,
            entries: &self.deliveries.iter().collect::<Vec<_>>(),
        });
        fell_back.map_or(Ok(text), Err)
    }
}

fn target() -> TargetKey {
    TargetKey::new(namespace(), name("shop"))
}

fn namespace() -> Namespace {
    Namespace::new("team-a").expect("because the text is a name")
}

fn name(text: &str) -> ObjectName {
    ObjectName::new(text).expect("because the text is a name")
}

/// Makes a commit of a few objects.
pub fn commit(rng: &mut Rng) -> Commit {
    let username = rng.one(&["alice", "system:serviceaccount:ci:bot", "Zoë \"Z\" <z>", ""]);
    let author = if username.is_empty() {
        rng.one(&[&Author::Operator, &Author::Unresolved]).clone()
    } else {
        Author::Actor(Identity {
            username: username.to_owned(),
            display_name: None,
            email: None,
            impersonated_by: None,
            is_mapped: false,
            access_details: model::AccessDetails::default(),
            role: None,
            groups: model::Groups::default(),
        })
    };
    let mut data = CommitContext {
        author: username.to_owned(),
        git_target: "shop".to_owned(),
        count: 1 + rng.below(4),
        operations: BTreeMap::new(),
        resources: Vec::new(),
        request_message: String::new(),
    };
    let mut deliveries = Vec::new();
    for index in 0..data.count {
        let (delivery, resource) = change(rng, index, &author);
        *data
            .operations
            .entry(resource.operation.clone())
            .or_default() += 1;
        data.resources.push(resource);
        deliveries.push(delivery);
    }
    Commit {
        author,
        deliveries,
        data,
    }
}

fn change(rng: &mut Rng, index: usize, author: &Author) -> (Delivery, Resource) {
    let (group, resource, kind, namespaced) = rng.one(&[
        ("apps", "deployments", "Deployment", true),
        ("", "configmaps", "ConfigMap", true),
        (
            "rbac.authorization.k8s.io",
            "clusterroles",
            "ClusterRole",
            false,
        ),
    ]);
    let served = Arc::new(ServedType {
        type_id: TypeId::new(group, resource),
        version: "v1".to_owned(),
        kind: kind.to_owned(),
        namespaced,
        sensitive: false,
    });
    let operation = rng.one(&[Operation::Create, Operation::Update, Operation::Delete]);
    let labels = labels(rng);
    let generation = i64::try_from(rng.below(3)).unwrap_or_default();
    let own = format!("one-{index}");
    let (change, kept) = match operation {
        Operation::Delete => {
            let id = ResourceId {
                type_id: served.type_id.clone(),
                namespace: namespaced.then(namespace),
                name: name(&own),
            };
            let removal = Change::Remove {
                id,
                served: Arc::clone(&served),
                resource_version: "9".to_owned(),
                timing: model::Timing::default(),
            };
            (removal, None)
        }
        Operation::Create | Operation::Update => {
            let mut metadata = json!({
                "name": own, "resourceVersion": "9", "generation": generation, "labels": labels,
            });
            if namespaced {
                metadata["namespace"] = json!("team-a");
            }
            let object =
                json!({"apiVersion": served.api_version(), "kind": kind, "metadata": metadata});
            let live = LiveObject {
                served: Arc::clone(&served),
                value: object.as_object().cloned().unwrap_or_default(),
            };
            let object = sanitize(&live).expect("because the object is whole");
            let upsert = Change::Upsert {
                object: Arc::new(object.into()),
                operation,
            };
            (upsert, Some(labels))
        }
    };
    let data = Resource {
        operation: operation.as_str().to_owned(),
        group: group.to_owned(),
        version: "v1".to_owned(),
        resource: resource.to_owned(),
        kind: kept.as_ref().map_or("", |_| kind).to_owned(),
        namespace: if namespaced { "team-a" } else { "_cluster" }.to_owned(),
        name: own,
        api_version: served.api_version(),
        resource_version: "9".to_owned(),
        generation: kept.as_ref().map_or(0, |_| generation),
        labels: kept.unwrap_or_default(),
    };
    let delivery = Delivery {
        writer: model::Writer::User,
        target: target(),
        collection: Collection {
            type_id: served.type_id.clone(),
            scope: if namespaced {
                Scope::AllNamespaces
            } else {
                Scope::Cluster
            },
            selector: Selector::everything(),
        },
        change,
        author: author.clone(),
        recovered: None,
        objection: None,
        owner: None,
    };
    (delivery, data)
}

fn labels(rng: &mut Rng) -> BTreeMap<String, String> {
    let mut labels = BTreeMap::new();
    for key in ["team", "app.kubernetes.io/name"] {
        if !rng.once_in(3) {
            labels.insert(key.to_owned(), rng.one(&["red", "blue", ""]).to_owned());
        }
    }
    labels
}
