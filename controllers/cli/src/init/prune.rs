//! Chooses `spec.prune.mode`, and says what it does.

use serde_json::Value;

use super::Arguments;
use super::script::Script;

pub(super) const CREATED: &str = "Created";
/// The mode of a target that names none.
pub(super) const ON_EVENT: &str = "OnEvent";
const NEVER: &str = "Never";

/// Sets the field. An `existing` target keeps what it has, unless a flag says otherwise.
pub(super) fn choose(
    arguments: &Arguments,
    existing: Option<&Value>,
    spec: &mut Value,
    script: &mut Script,
) {
    let has_applications = !spec["appliers"].is_null();
    let is_default = has_applications && !arguments.pull_request;
    let stored = existing.map(|target| target["spec"]["prune"]["mode"].as_str());

    let mode = match stored {
        _ if arguments.prune_created => CREATED,
        // It is the default, but a second run has to find the difference.
        _ if arguments.prune && has_applications => ON_EVENT,
        _ if !is_default => return,
        Some(None) => return,
        Some(Some(stored)) => stored,
        None => CREATED,
    };
    spec["prune"]["mode"] = mode.into();

    if mode == CREATED {
        script.note("A deletion removes a document only within seven days after the operator has added it. Others stay, because people delete objects to have them recreated; --prune changes that.");
    } else if mode == NEVER {
        script.note("A deletion removes no document, so an object that somebody creates and deletes again comes back.");
        script.comment("--prune-created prevents that.");
    }
}
