//! Chooses `spec.overrides.cleanup`, and says what it does.

use serde_json::{Value, json};

use super::Arguments;
use super::script::Script;
use crate::Problem;

/// Sets the field. An `existing` target keeps what it has, unless a flag says otherwise.
pub(super) fn choose(
    arguments: &Arguments,
    existing: Option<&Value>,
    spec: &mut Value,
    script: &mut Script,
) -> Result<(), Problem> {
    let captures_edits = spec["capture"] == "Edits";
    if arguments.clean_overrides && !captures_edits {
        return Err(
            "--clean-overrides needs a folder that people own; a mirror has no overrides that end"
                .to_owned()
                .into(),
        );
    }
    if arguments.no_clean_overrides || !captures_edits {
        return Ok(());
    }

    match existing.map(|target| target["spec"].get("overrides")) {
        Some(Some(stored)) if !arguments.clean_overrides => spec["overrides"] = stored.clone(),
        Some(None) if !arguments.clean_overrides => {}
        _ => {
            spec["overrides"] = json!({"cleanup": "Auto"});
            script.note(match arguments.pull_request {
                true => "An override from a fix is reported once a release or the base has replaced it. With pull requests, somebody has to remove it.",
                false => "An override from a fix is removed by a commit of the operator once a release or the base has replaced it; --no-clean-overrides only reports that.",
            });
        }
    }
    Ok(())
}
