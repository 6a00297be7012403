//! Generates the pages in `docs/reference` from the CRD schemas and the samples.

use serde_json::Value;

use crate::Kind;
use crate::conditions::ConditionType;

/// The parts of a page that are not in the schema.
struct Page {
    example: &'static str,
    /// The conditions besides the three that every kind has.
    conditions: &'static [ConditionType],
    /// Related pages in `docs`, without the extension.
    see_also: &'static [&'static str],
}

/// Returns one page for each kind: its path from the root of the repository, and its content.
pub fn files() -> Vec<(String, String)> {
    let file = |kind: &Kind| {
        let path = format!("docs/reference/{}.md", kind.name.to_lowercase());
        (path, render(kind))
    };
    crate::kinds().iter().map(file).collect()
}

#[rustfmt::skip]
fn page(kind: &str) -> Page {
    use ConditionType as C;
    let page = |example, conditions, see_also| Page { example, conditions, see_also };
    match kind {
        "GitProvider" => page(
            include_str!("../samples/gitprovider.yaml"),
            &[C::KeyPreserved],
            &["guides/credentials", "guides/commit-signing", "guides/pull-requests", "operations/security"],
        ),
        "GitBranch" => page(
            include_str!("../samples/gitbranch.yaml"),
            &[C::JournalWritten, C::PullRequestReady],
            &["guides/pull-requests", "operations/security"],
        ),
        "KubeProvider" => page(
            include_str!("../samples/kubeprovider.yaml"),
            &[
                C::Validated, C::AdmissionReviewsReceived, C::AuditFactsReceived, C::AuthorsResolved,
                C::CommitRequestsServed, C::SensitiveTypesServed,
            ],
            &["guides/attribution", "operations/security"],
        ),
        "GitTarget" => page(
            include_str!("../samples/gittarget.yaml"),
            &[
                C::Validated, C::EncryptionConfigured, C::KeyPreserved, C::GitBranchReady, C::KubeProviderReady,
                C::SourceClusterReachable, C::GitPathAccepted, C::LayoutResolved, C::StreamsRunning,
                C::RenderMatchesLive, C::ApplierClaimReady, C::DeletionsObserved, C::AppliersObserved,
                C::KeepLiveReady, C::EditRecordsStored, C::InSync,
                C::Applied,
            ],
            &["guides/placement", "guides/kustomize", "guides/encryption", "guides/commit-messages"],
        ),
        "WatchRule" => page(
            include_str!("../samples/watchrule.yaml"),
            &[C::GitTargetReady, C::SourceNamespaceAuthorized, C::ResourcesResolved, C::StreamsRunning],
            &["reference/content", "operations/security"],
        ),
        "ClusterWatchRule" => page(
            include_str!("../samples/clusterwatchrule.yaml"),
            &[C::GitTargetReady, C::ResourcesResolved, C::StreamsRunning],
            &["reference/content", "operations/security"],
        ),
        "GitReceiver" => page(include_str!("../samples/gitreceiver.yaml"), &[], &["guides/push-receiver"]),
        "CommitRequest" => page(
            include_str!("../samples/commitrequest.yaml"),
            &[C::Pushed, C::Applied],
            &["guides/commit-requests", "guides/commit-messages"],
        ),
        "FluxClaim" => page(
            include_str!("../samples/fluxclaim.yaml"),
            &[C::Configured, C::InControl, C::Applied],
            &["guides/flux", "guides/applier-claims"],
        ),
        "ArgoCDClaim" => page(
            include_str!("../samples/argocdclaim.yaml"),
            &[C::Configured, C::InControl, C::Applied],
            &["guides/argocd", "guides/applier-claims"],
        ),
        _ => unreachable!("{kind} needs a reference page"),
    }
}

fn render(kind: &Kind) -> String {
    let crd = serde_json::to_value(kind.crd()).expect("because a CRD is plain data");
    let schema = &crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"];
    let page = page(&kind.name);
    let scope = if kind.namespaced {
        "Namespaced"
    } else {
        "Cluster-scoped"
    };
    let links: Vec<String> = page
        .see_also
        .iter()
        .map(|page| {
            let title = page.rsplit('/').next().unwrap_or(page).replace('-', " ");
            format!("[{title}](../{page}.md)")
        })
        .collect();
    let mut lines = vec![
        "<!-- Generated from crds/src and crds/samples by `cargo xtask generate`. -->".to_owned(),
        format!("# {}\n", kind.name),
        format!("{}\n", description(schema)),
        format!("{scope}. See also: {}.\n", links.join(", ")),
        format!("## Example\n\n```yaml\n{}```\n", page.example),
        format!(
            "[A complete example](../../crds/samples/complete/{}.yaml) shows the optional fields.",
            kind.name.to_lowercase()
        ),
    ];
    for (heading, part) in [("Spec", "spec"), ("Status", "status")] {
        lines.push(format!(
            "\n## {heading}\n\n| Field | Type | Description |\n|---|---|---|"
        ));
        field_rows(&schema["properties"][part], "", &mut lines);
    }
    lines.push("\n## Conditions\n\n| Type | Meaning when True |\n|---|---|".to_owned());
    let summary = [
        ConditionType::Ready,
        ConditionType::Reconciling,
        ConditionType::Stalled,
    ];
    let all = summary.iter().chain(page.conditions);
    lines.extend(all.map(|type_| format!("| `{type_}` | {} |", type_.description())));
    lines.push(
        "\n[Troubleshooting](../operations/troubleshooting.md) explains every reason.".to_owned(),
    );
    lines.join("\n") + "\n"
}

/// Adds a table row for each field of an object, and for the fields nested in it.
pub fn field_rows(object: &Value, prefix: &str, lines: &mut Vec<String>) {
    for (name, field) in object["properties"].as_object().into_iter().flatten() {
        let text = description(field);
        if text.starts_with("Always refused") {
            continue;
        }
        let mut type_ = type_name(field);
        let mut required = object["required"].as_array().into_iter().flatten();
        if required.any(|required| required == name) {
            type_.push_str(", required");
        }
        let rules = format!(
            "{}{}",
            object["x-kubernetes-validations"], field["x-kubernetes-validations"]
        );
        if rules.contains(&format!("\"{name} is immutable")) {
            type_.push_str(", immutable");
        }
        lines.push(format!("| `{prefix}{name}` | {type_} | {text} |"));
        // Conditions and label selectors are standard Kubernetes types.
        if name != "conditions" && !is_label_selector(field) {
            field_rows(field, &format!("{prefix}{name}."), lines);
            field_rows(&field["items"], &format!("{prefix}{name}[]."), lines);
        }
    }
}

fn is_label_selector(field: &Value) -> bool {
    field["properties"].get("matchLabels").is_some()
}

fn type_name(field: &Value) -> String {
    if let Some(values) = field["enum"].as_array() {
        let values: Vec<String> = values.iter().map(|value| format!("`{value}`")).collect();
        return values.join(" or ");
    }
    if is_label_selector(field) {
        return "label selector".to_owned();
    }
    if let Some(values) = field.get("additionalProperties") {
        return format!("map of {}", type_name(values));
    }
    if let Some(items) = field.get("items") {
        return format!("list of {}", type_name(items));
    }
    if field["format"] == "date-time" {
        return "time".to_owned();
    }
    field["type"].as_str().unwrap_or_default().to_owned()
}

/// Returns the description of a schema as one line of Markdown.
fn description(schema: &Value) -> String {
    let text = schema["description"].as_str().unwrap_or_default();
    text.replace("\n\n", " ")
        .replace('\n', " ")
        .replace('|', "\\|")
        .replace('*', "\\*")
}
