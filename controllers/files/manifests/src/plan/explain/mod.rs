//! Explains refusals: the values in Git and in the cluster, the supplying line, and a fix.
//!
//! A [`Refusal`] appears in conditions, Events and logs, so it has no object content. An [`Explanation`] does, so it is
//! computed only in [`Mode::Explain`](super::Mode), after planning and from the same values. It never affects a
//! decision. A fix is offered only after it has passed a trial.
//!
//! Reading order: [`Explanation`], `difference` (fields), `built` (built objects), `fix` (proposals), `rewrite`
//! (candidate documents), `trial` (verification) with `preserved` (what a fix must not lose).

mod built;
mod difference;
mod fix;
mod preserved;
mod rewrite;
#[cfg(test)]
mod tests;
mod trial;

use std::collections::{BTreeMap, BTreeSet};

use model::{
    DesiredObject, FileTree, IssueKind, Namespace, ReadError, Refusal, RepoPath, ResourceId,
};
use serde_json::Value;

use super::desired_changes::{DesiredChange, DesiredChanges};
use super::encryption::encrypt::Encryption;
use super::outcome::{Decision, FileEdit, FolderVerdict, Outcome};
use super::policy::Policy;
use super::texts::{OpenFile, Texts};
use super::wanted::comparable;
use crate::folder::{AcceptedFolder, Document, Folder};
use crate::text_check::passwords;
pub(super) use difference::first_gap;
pub use difference::{Difference, ShownValue};
use difference::{Gap, gaps};
use fix::Fixes;
use kustomize::fidelity::divergences;
use kustomize::supplier::SupplyKind;
use yaml::NodePath;

/// The explanations of a plan's refusals. Empty unless the mode is `Explain`.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Explanations {
    /// The refused objects, each explained.
    pub objects: BTreeMap<ResourceId, Explanation>,
    /// The issues of a refused folder, in their order.
    pub issues: Vec<Explanation>,
}

/// The details of a refusal, which may include object content.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Explanation {
    /// The fields that block the write, or else all that the edit would have changed.
    pub differences: Vec<Difference>,
    /// The line that supplies the first of them, or that excludes the object.
    pub supplier: Option<Supplier>,
    /// The smallest change known to resolve the refusal. Computed for the first twenty refusals only.
    pub fix: Option<Fix>,
}

/// The line that supplies a value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Supplier {
    /// The kind of supplier.
    pub kind: SupplierKind,
    /// Its file.
    pub path: RepoPath,
    /// The line (1-based).
    pub line: u32,
    /// The field that it supplies, if any.
    pub field: Option<String>,
}

/// The kinds of supplier.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum SupplierKind {
    /// A field of a document.
    Document,
    /// A pattern of the ignore rules.
    IgnoreRule,
    /// An input of a build.
    Build(SupplyKind),
}

impl SupplierKind {
    /// Returns the machine-readable name.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Document => "document",
            Self::IgnoreRule => "ignore-rule",
            Self::Build(kind) => kind.as_str(),
        }
    }
}

/// A change that resolves a refusal.
#[derive(Debug, Clone, PartialEq)]
pub struct Fix {
    /// What to do, in a sentence without content of the object.
    pub action: String,
    /// The change itself.
    pub change: Change,
}

/// What a fix changes.
#[derive(Debug, Clone, PartialEq)]
pub enum Change {
    /// A file of the repository.
    File(FileEdit),
    /// A setting of the target or of the operator.
    Setting {
        /// Its name.
        name: String,
        /// Its new value; `None` if it is to be left out.
        value: Option<String>,
    },
}

/// The inputs and result of a plan.
#[derive(Clone, Copy)]
pub(super) struct PlanContext<'a> {
    pub(super) tree: FileTree<'a>,
    pub(super) folder: &'a Folder,
    pub(super) policy: &'a Policy,
    pub(super) encryption: Option<&'a Encryption>,
    /// The namespaces that feed the folder, including those of the batch.
    pub(super) namespaces: &'a BTreeSet<Option<Namespace>>,
}

/// A refused object and all that is known of it.
struct Case<'a> {
    refusal: &'a Refusal,
    wish: &'a DesiredChange,
    id: &'a ResourceId,
    document: Option<&'a Document>,
    open: &'a OpenFile,
    /// The document's current and desired content.
    values: Option<(&'a Value, &'a Value)>,
}

/// Explains every refusal of an outcome.
pub(super) fn explain(
    outcome: &Outcome,
    desired_changes: &DesiredChanges,
    ground: PlanContext<'_>,
) -> Result<Explanations, ReadError> {
    let mut fixes = Fixes::new(ground);
    let mut found = Explanations::default();
    if let FolderVerdict::Refused(issues) = &outcome.folder {
        for issue in issues {
            found.issues.push(Explanation {
                differences: Vec::new(),
                supplier: cause(issue),
                fix: fixes.of_issue(issue, issues)?,
            });
        }
    }
    let accepted = ground.folder.accept().ok();
    let mut texts = Texts::new(ground.tree);
    for one in &outcome.decisions {
        let (Decision::Refused(refusal), Some(wish)) =
            (&one.decision, desired_changes.get(&one.id))
        else {
            continue;
        };
        let explanation = match accepted {
            None => found.issues.first().cloned().unwrap_or_default(),
            Some(folder) => {
                let asked = (&one.id, wish, &**refusal);
                explain_object(asked, folder, &mut texts, ground, &mut fixes)?
            }
        };
        found.objects.insert(one.id.clone(), explanation);
    }
    Ok(found)
}

fn explain_object(
    (id, wish, refusal): (&ResourceId, &DesiredChange, &Refusal),
    folder: AcceptedFolder<'_>,
    texts: &mut Texts<'_>,
    ground: PlanContext<'_>,
    fixes: &mut Fixes<'_>,
) -> Result<Explanation, ReadError> {
    if let (DesiredChange::Upsert(object), [made, ..]) = (wish, folder.made(id))
        && !object.is_sensitive()
    {
        let asked = (object, refusal);
        return built::explain_made(asked, made, folder, ground, fixes);
    }
    let document = folder.find(id);
    let open = match document {
        Some(document) => texts.open(&document.path)?,
        None => Default::default(),
    };
    let held = document.map(|document| open.value(document));
    let compared = match (document, held.as_deref(), wish) {
        (Some(document), Some(held), DesiredChange::Upsert(object)) if !object.is_sensitive() => {
            let live = comparable(document, held, object, ground.policy);
            Some((held, live))
        }
        _ => None,
    };
    let case = Case {
        refusal,
        wish,
        id,
        document,
        open: &open,
        values: compared.as_ref().map(|(held, live)| (*held, live)),
    };
    let mut differences = differences(&case);
    let hides_live = match (case.values, wish) {
        (Some((held, live)), DesiredChange::Upsert(object)) => {
            has_substituted(ground.policy, held, live)
                || has_withheld_password(ground.policy, held, object)
        }
        _ => false,
    };
    if hides_live {
        differences.iter_mut().for_each(|one| one.live.withhold());
    }
    let first = differences.first();
    let supplier = match refusal.issue {
        Some(IssueKind::IgnoreShadowsManaged) => shadow(folder, refusal),
        _ => document.map(|document| Supplier {
            kind: SupplierKind::Document,
            path: document.path.clone(),
            line: first.and_then(|one| one.line).unwrap_or(document.line),
            field: first.and_then(|one| one.field.clone()),
        }),
    };
    let fix = if hides_live {
        None
    } else {
        fixes.of_object(&case, folder)?
    };
    Ok(Explanation {
        differences,
        supplier,
        fix,
    })
}

/// Whether a desired value may contain what the applier substituted, which can be secret.
fn has_substituted(policy: &Policy, held: &Value, live: &Value) -> bool {
    let tokens = divergences(held, live);
    tokens
        .iter()
        .any(|it| it.is_reference || policy.is_substituted())
}

/// Whether any field of an object has a credential that stays out of Git. The refused fields may repeat it.
fn has_withheld_password(policy: &Policy, held: &Value, object: &DesiredObject) -> bool {
    policy.capture.withholds_passwords && passwords::is_added(held, &object.value().into())
}

/// Returns the fields that a refusal concerns. Sensitive and encrypted content is not broken down by field.
fn differences(case: &Case<'_>) -> Vec<Difference> {
    let Some(document) = case.document else {
        return Vec::new();
    };
    let is_secret = match case.wish {
        DesiredChange::Upsert(object) => object.is_sensitive(),
        DesiredChange::Remove(_) => return Vec::new(),
    };
    if is_secret || document.encrypted {
        return vec![Difference {
            field: None,
            path: None,
            line: Some(document.line),
            expected: ShownValue::Withheld,
            live: ShownValue::Withheld,
        }];
    }
    let Some((held, live)) = case.values else {
        return Vec::new();
    };
    let told = |gap: Gap<'_>| Difference {
        line: case.open.line_of(document, &gap.field),
        field: Some(gap.field.to_string()),
        path: None,
        expected: ShownValue::of(gap.held),
        live: ShownValue::of(gap.live),
    };
    let tokens = divergences(held, live);
    if case.refusal.issue == Some(IssueKind::RenderDoesNotMatchLive) && !tokens.is_empty() {
        return tokens.into_iter().map(Gap::from).map(told).collect();
    }
    let version = other_version(case).map(|read| {
        told(Gap {
            field: NodePath::of_keys(&["apiVersion"]),
            held: held.get("apiVersion"),
            live: Some(&Value::String(read)),
        })
    });
    version
        .into_iter()
        .chain(gaps(held, live).into_iter().map(told))
        .collect()
}

/// Returns the version that the object was read in, where its document has another one.
fn other_version(case: &Case<'_>) -> Option<String> {
    let (Some(document), DesiredChange::Upsert(object)) = (case.document, case.wish) else {
        return None;
    };
    let read = object.served().api_version();
    (*document.api_version != read).then_some(read)
}

/// Returns the pattern that hides the path of a refusal.
fn shadow(folder: AcceptedFolder<'_>, refusal: &Refusal) -> Option<Supplier> {
    let shadow = folder.shadow(&refusal.at.as_ref()?.path)?;
    Some(Supplier {
        kind: SupplierKind::IgnoreRule,
        path: RepoPath::new(shadow.rules).ok()?,
        line: shadow.line,
        field: None,
    })
}

/// Returns the line that an issue of the folder is about.
fn cause(issue: &Refusal) -> Option<Supplier> {
    let at = issue.at.as_ref()?;
    Some(Supplier {
        kind: match issue.issue {
            Some(IssueKind::IgnoreShadowsManaged) => SupplierKind::IgnoreRule,
            _ => SupplierKind::Document,
        },
        path: at.path.clone(),
        line: at.line?,
        field: at.field.clone(),
    })
}
