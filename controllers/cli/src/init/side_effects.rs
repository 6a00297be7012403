//! Chooses `spec.helm.sideEffects`, and says what it does.

use serde_json::Value;

use super::Arguments;
use super::script::Script;
use crate::Problem;

const SAME_NAMESPACE: &str = "SameNamespace";

/// Sets the field for a new target. An existing one gets it only from the flag.
pub(super) fn choose(
    arguments: &Arguments,
    is_new: bool,
    spec: &mut Value,
    script: &mut Script,
) -> Result<(), Problem> {
    let (given, edits_values) = (arguments.side_effects.as_deref(), !spec["helm"].is_null());
    if !is_new {
        return Ok(());
    }

    match given {
        Some(_) if !edits_values => {
            return Err("--side-effects needs a target that writes Helm values, and this one has no release; leave the flag out".to_owned().into());
        }
        Some(mode) => spec["helm"]["sideEffects"] = mode.into(),
        None if edits_values => {
            spec["helm"]["sideEffects"] = SAME_NAMESPACE.into();
            script.comment("A Helm value may also change its release's other workloads in the editor's namespace, if she may change them herself. --side-effects=Refuse turns that off.");
        }
        None => {}
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use clap::Parser;
    use serde_json::json;

    use super::*;

    #[derive(Parser)]
    struct Command {
        #[command(flatten)]
        arguments: Arguments,
    }

    fn chosen(flags: &str, is_new: bool) -> Option<Value> {
        let words = ["init"].into_iter().chain(flags.split_whitespace());
        let (arguments, mut script) = (Command::parse_from(words).arguments, Script::new([]));
        let mut spec = json!({"helm": {"values": "Edit"}});
        choose(&arguments, is_new, &mut spec, &mut script).ok()?;
        Some(spec["helm"]["sideEffects"].take())
    }

    #[test]
    fn only_a_new_target_gets_the_default() {
        assert_eq!(chosen("", true), Some(SAME_NAMESPACE.into()));
        assert_eq!(chosen("--side-effects=Refuse", true), Some("Refuse".into()));
        assert_eq!(chosen("--apply --upgrade", false), Some(Value::Null));
    }
}
