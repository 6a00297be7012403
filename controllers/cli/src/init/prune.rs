//! Chooses `spec.prune.mode`, and says what it does.

use serde_json::Value;

use super::Arguments;
use super::script::Script;
use crate::Problem;

pub(super) const CREATED: &str = "Created";
/// The mode of a target that names none.
pub(super) const ON_EVENT: &str = "OnEvent";
/// The mode instead of `Created` in a release that lacks it.
pub(super) const FALLBACK: &str = "Never";

/// Sets the field. An `existing` target keeps what it has, unless a flag says otherwise.
pub(super) fn choose(
    arguments: &Arguments,
    existing: Option<&Value>,
    knows_created: bool,
    spec: &mut Value,
    script: &mut Script,
) -> Result<(), Problem> {
    let has_applications = !spec["appliers"].is_null();
    let is_default = has_applications && !arguments.pull_request;
    let stored = existing.map(|target| target["spec"]["prune"]["mode"].as_str());

    let mode = match stored {
        _ if arguments.prune_created && !knows_created => {
            return Err("--prune-created needs a newer CRD of GitTarget; upgrade the operator and its CRDs first".to_owned().into());
        }
        _ if arguments.prune_created => CREATED,
        // It is the default, but a second run has to find the difference.
        _ if arguments.prune && has_applications => ON_EVENT,
        _ if !is_default => return Ok(()),
        Some(None) => return Ok(()),
        Some(Some(stored)) => stored,
        None if knows_created => CREATED,
        None => FALLBACK,
    };
    spec["prune"]["mode"] = mode.into();

    if mode == CREATED {
        script.note("A deletion removes a document only within seven days after the operator has added it. Others stay, because people delete objects to have them recreated; --prune changes that.");
    } else if mode == FALLBACK {
        script.note("A deletion removes no document, so an object that somebody creates and deletes again comes back.");
        script.comment(match knows_created {
            true => "--prune-created prevents that.",
            false => {
                "After an upgrade of the operator and its CRDs, --prune-created prevents that."
            }
        });
    }
    Ok(())
}
