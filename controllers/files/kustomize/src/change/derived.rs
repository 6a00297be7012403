//! Routes a change of a derived value to the input of the one piece that differs.

use serde_json::Value;

use super::refuse;
use super::route::{Route, Stop};
use super::target::DesiredValue;
use crate::PatchMode;
use crate::derived::{joined, scalar_text};
use crate::node::{Derivation, Derived, Input, Node, PieceSource, Supplier};
use yaml::Step;

impl Route<'_, '_> {
    /// Edits the source of a copied piece, or else the text around it. Verification decides whether the other users of
    /// that source agree.
    pub(super) fn derived(
        &mut self,
        way: &[Step],
        (node, derived): (&Node, &Derived),
        wanted: &Value,
    ) -> Result<(), Stop> {
        let edit = (!node.is_opaque())
            .then_some(wanted)
            .and_then(|wanted| new_input(derived, wanted));
        let Some((input, value)) = edit else {
            return Err(self.foreign(&node.supplier, way)?);
        };
        match &input.supplier {
            Supplier::Document(_) => self.document_value(way, &input.supplier, value),
            Supplier::Patch(site) if self.router.scope.patches != PatchMode::ReadOnly => {
                let Some(target) = self.router.in_patch(*site)? else {
                    return Err(self.foreign(&input.supplier, way)?);
                };
                self.say(target, DesiredValue::Value(value));
                Ok(())
            }
            supplier => self.generator_value(way, supplier, Some(&value)),
        }
    }

    /// Sets a value of any document of the build.
    pub(super) fn document_value(
        &mut self,
        way: &[Step],
        supplier: &Supplier,
        value: Value,
    ) -> Result<(), Stop> {
        let Supplier::Document(site) = supplier else {
            return Err(self.foreign(supplier, way)?);
        };
        let (path, written) = self.value_at(*site, way)?;
        if self
            .router
            .text(&path)?
            .is_some_and(|text| text.contains("ENC[AES256_GCM,"))
        {
            return Err(refuse::encrypted(self.router.location(*site, way)?).into());
        }
        self.say((path, written), DesiredValue::Value(value));
        Ok(())
    }
}

/// Finds the input whose piece alone can make the difference, and its new value.
fn new_input<'d>(derived: &'d Derived, wanted: &Value) -> Option<(&'d Input, Value)> {
    let text = scalar_text(wanted)?;
    let pieces = &derived.pieces;
    let fitting = pieces.iter().enumerate().filter_map(|(at, piece)| {
        let PieceSource::Input(input) = &piece.source else {
            return None;
        };
        let own = text
            .strip_prefix(&joined(&pieces[..at]))?
            .strip_suffix(&joined(&pieces[at + 1..]))?;
        let whole = format!("{}{own}{}", input.before, input.after);
        let value = match input.is_text {
            true => Value::String(whole),
            false => serde_json::from_str(&whole)
                .ok()
                .filter(|it: &Value| it.is_number() || it.is_boolean())?,
        };
        Some((input, value))
    });
    fitting.min_by_key(|(input, _)| !input.is_copy)
}

/// Names what computes a value, for messages.
pub(super) fn description(derived: &Derived) -> &'static str {
    let has = |source: PieceSource| derived.pieces.iter().any(|piece| piece.source == source);
    match derived.by {
        _ if has(PieceSource::Unknown) => "an object that is not rendered",
        _ if has(PieceSource::Secret) => "a Secret or an encrypted document",
        Derivation::Affix(_) => "a name prefix or suffix",
        Derivation::Hash => "the content hash of a generator",
        Derivation::Reference { .. } => "the name of another object",
        Derivation::Replacement(_) => "a replacement",
        Derivation::Var(_) => "a var",
    }
}
