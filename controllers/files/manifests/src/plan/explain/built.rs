//! Explanations for built objects: finds the input that supplies each field.

use std::sync::Arc;

use model::{Edit, IssueKind, ReadError, Refusal};
use serde_json::Value;

use super::super::intent::Intent;
use super::super::wanted::comparable_in;
use super::difference::{Difference, Gap, ShownValue, gaps};
use super::fix::Fixes;
use super::{
    Explanation, Fix, PlanContext, Supplier, SupplierKind, has_substituted, has_withheld_password,
};
use crate::folder::{AcceptedFolder, Made};
use kustomize::change::way_in;
use kustomize::fidelity::divergences;
use kustomize::node::PieceSource;
use kustomize::supplier::{Supply, SupplyKind, supplier};
use yaml::{self, Step};

/// Explains the refusal of an object that a build renders.
pub(super) fn explain_made(
    (object, refusal): (&Arc<Edit>, &Refusal),
    made: &Made,
    folder: AcceptedFolder<'_>,
    ground: PlanContext<'_>,
    fixes: &mut Fixes<'_>,
) -> Result<Explanation, ReadError> {
    let Some((render, rendered)) = folder.object(made) else {
        return Ok(Explanation::default());
    };
    let held = rendered.node.to_value();
    let live = comparable_in(
        (ground.tree, folder),
        (rendered, &held),
        object,
        ground.policy,
    );
    let tokens = divergences(&held, &live);
    let gaps: Vec<Gap<'_>> = match refusal.issue {
        Some(IssueKind::RenderDoesNotMatchLive) if !tokens.is_empty() => {
            tokens.into_iter().map(Gap::from).collect()
        }
        _ => gaps(&held, &live),
    };
    let mut supplies = Vec::new();
    for gap in &gaps {
        supplies.push(supplier(ground.tree, render, rendered, &gap.field)?);
    }
    // A replacement or a var can copy a value of a Secret into any object.
    let has_secret = rendered.node.has_piece(&PieceSource::Secret);
    // A remote base may fill in any var, and writing the live value would cut that link.
    let has_remote_base = render.unrendered.remote_base().is_some();
    let hides_live = has_secret
        || (has_remote_base && held.to_string().contains("$("))
        || rendered.node.has_piece(&PieceSource::Unknown)
        || has_substituted(ground.policy, &held, &live)
        || has_withheld_password(ground.policy, &held, object);
    let fix = if hides_live || has_remote_base {
        None
    } else {
        input_fix(object, &gaps, &supplies, fixes)?
    };
    let mut differences: Vec<Difference> = gaps
        .into_iter()
        .zip(&supplies)
        .map(|(gap, supply)| Difference {
            field: Some(gap.field.to_string()),
            path: supply.as_ref().map(|supply| supply.path.clone()),
            line: supply.as_ref().map(|supply| supply.line),
            expected: ShownValue::of(gap.held),
            live: ShownValue::of(gap.live),
        })
        .collect();
    for difference in &mut differences {
        if hides_live {
            difference.live.withhold();
        }
        if has_secret {
            difference.expected.withhold();
        }
    }
    let at = blamed(refusal, &supplies);
    Ok(Explanation {
        supplier: at.map(|at| Supplier {
            kind: kind_of(supplies[at].as_ref()),
            path: supplies[at].as_ref().map_or_else(
                || folder.kustomization_of(&made.root),
                |supply| supply.path.clone(),
            ),
            line: supplies[at].as_ref().map_or(1, |supply| supply.line),
            field: differences[at].field.clone(),
        }),
        differences,
        fix,
    })
}

/// Returns the index of the difference at the refusal's location, or of the first one.
fn blamed(refusal: &Refusal, supplies: &[Option<Supply>]) -> Option<usize> {
    let at = refusal.at.as_ref();
    let is_there = |supply: &Option<Supply>| {
        let Some((supply, at)) = supply.as_ref().zip(at) else {
            return false;
        };
        supply.path == at.path && Some(supply.line) == at.line
    };
    let found = supplies.iter().position(is_there);
    found.or((!supplies.is_empty()).then_some(0))
}

fn kind_of(supply: Option<&Supply>) -> SupplierKind {
    match supply.map(|supply| supply.kind) {
        None | Some(SupplyKind::Document) => SupplierKind::Document,
        Some(kind) => SupplierKind::Build(kind),
    }
}

/// Writes all live values into the one file that supplies them, and asks whether the object lands then.
fn input_fix(
    object: &Arc<Edit>,
    gaps: &[Gap<'_>],
    supplies: &[Option<Supply>],
    fixes: &mut Fixes<'_>,
) -> Result<Option<Fix>, ReadError> {
    let Some(Some(first)) = supplies.first() else {
        return Ok(None);
    };
    let Some(text) = fixes.text_of(&first.path)? else {
        return Ok(None);
    };
    let Ok(mut values) = yaml::values(&text) else {
        return Ok(None);
    };
    let mut documents = Vec::new();
    for (gap, supply) in gaps.iter().zip(supplies) {
        let supply = supply.as_ref().filter(|supply| supply.path == first.path);
        let (Some(supply), Some(_), Some(live)) = (supply, gap.held, gap.live) else {
            return Ok(None);
        };
        let Some((document, way)) = way_in(&text, supply.at) else {
            return Ok(None);
        };
        let value = values.get_mut(document).and_then(|value| at(value, &way));
        let Some(value) = value.filter(|value| !value.is_object() && !value.is_array()) else {
            return Ok(None);
        };
        *value = live.clone();
        documents.push(document);
    }
    documents.sort_unstable();
    documents.dedup();
    let edits: Vec<(usize, &Value)> = documents.iter().map(|at| (*at, &values[*at])).collect();
    let Ok(text) = yaml::edit(&text, &edits) else {
        return Ok(None);
    };
    let wish = Intent::Upsert(Arc::clone(object));
    fixes.of_input(&first.path, text, &wish)
}

fn at<'v>(value: &'v mut Value, way: &[Step]) -> Option<&'v mut Value> {
    way.iter().try_fold(value, |value, step| match step {
        Step::Key(key) => value.get_mut(key),
        Step::Item(at) => value.get_mut(*at),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_field_path_addresses_the_changed_value() {
        let mut value = serde_json::json!({"a": [{"b": 1}]});
        let key = |key: &str| Step::Key(key.to_owned());
        let steps = [key("a"), Step::Item(0), key("b")];
        assert_eq!(at(&mut value, &steps), Some(&mut serde_json::json!(1)));
        assert_eq!(at(&mut value, &[Step::Item(0)]), None);
    }
}
