//! Gives a target for one folder the README's `keepLive` and `prune.mode`, if the command names no folder. Pure.
//!
//! That is a target with `-n`, or an existing one. Any other gets both as the target for every application.

use serde_json::Value;

use super::configuration::Configuration;
use super::script::Script;
use super::{Arguments, prune};
use crate::commands::own_name;

/// The settings that a target lacks, and that no flag has decided.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Missing {
    keep_live: bool,
    prune_created: bool,
}

impl Missing {
    /// `stored` is the existing target.
    pub(super) fn of(
        arguments: &Arguments,
        configuration: &Configuration,
        stored: Option<&Value>,
    ) -> Self {
        let wanted = &configuration.target.spec;
        let spec = stored.map_or(wanted, |target| &target["spec"]);
        let is_mirror = spec["capture"] != "Edits" || wanted["capture"] != "Edits";
        if arguments.path.is_some() || !wanted["appliers"].is_null() || is_mirror {
            return Self::default();
        }

        let can_keep_live = !configuration.applier_namespaces.is_empty()
            && spec["applierClaimRef"].is_null()
            && spec["appliedBy"] != "None";
        // In a pull request, somebody reviews the removal.
        let can_prune_created = configuration.pull_requests.is_none();
        // The API server fills in that mode, so nothing shows whether somebody has chosen it.
        let mode = spec["prune"]["mode"].as_str().unwrap_or(prune::ON_EVENT);
        Self {
            keep_live: can_keep_live
                && spec["keepLive"].is_null()
                && !(arguments.keep_live || arguments.no_keep_live),
            prune_created: can_prune_created
                && mode == prune::ON_EVENT
                && !(arguments.prune || arguments.prune_created),
        }
    }

    pub(super) fn is_empty(self) -> bool {
        self == Self::default()
    }

    /// Returns the arguments with the flags that add these settings.
    pub(super) fn add_flags(self, arguments: &Arguments) -> Arguments {
        Arguments {
            keep_live: arguments.keep_live || self.keep_live,
            prune_created: arguments.prune_created || self.prune_created,
            ..arguments.clone()
        }
    }

    /// Says what the existing target lacks.
    pub(super) fn note(self, configuration: &Configuration, stored: &Value, script: &mut Script) {
        if self.is_empty() {
            return;
        }
        script.note(&format!(
            "GitTarget {} is a target for one folder, and lacks settings that a new target gets:",
            configuration.reference()
        ));
        if self.keep_live {
            script.comment("  keepLive: without it, Flux or Argo CD can revert an edit before it has the commit.");
        }
        if self.prune_created {
            script.comment("  prune.mode: Created: without it, deleting any object removes its document from Git.");
        }
        script.comment(&format!(
            "They are added below. To leave the target as it is, name its folder: {} init . --apply",
            own_name()
        ));
        if stored["spec"]["helm"].is_null() {
            script.comment("It also writes no Helm values; --helm changes that.");
        }
        script.comment("It watches only the namespaces and kinds of its WatchRule. To cover later ones too, delete both objects and run init again.");
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;
    use serde_json::json;

    use super::*;
    use crate::init::configuration::tests::configuration_of_namespaces;

    #[derive(Parser)]
    struct Command {
        #[command(flatten)]
        arguments: Arguments,
    }

    /// Returns whether `keepLive` and `prune.mode` are added to a target with these further settings.
    fn added(flags: &str, mut spec: Value, change: fn(&mut Configuration)) -> [bool; 2] {
        let words = ["init"].into_iter().chain(flags.split_whitespace());
        let arguments = Command::parse_from(words).arguments;
        let mut configuration = configuration_of_namespaces(1);
        configuration.pull_requests = None;
        configuration.applier_namespaces = ["flux-system".to_owned()].into();
        configuration.target.spec = json!({"capture": "Edits"});
        change(&mut configuration);

        if spec["capture"].is_null() {
            spec["capture"] = "Edits".into();
        }
        let stored = json!({"spec": spec});
        let missing = Missing::of(&arguments, &configuration, Some(&stored));
        [missing.keep_live, missing.prune_created]
    }

    #[test]
    fn what_a_flag_a_folder_or_the_target_has_decided_stays() {
        for (flags, spec, expected) in [
            ("", json!({}), [true, true]),
            ("-n shop", json!({}), [true, true]),
            (".", json!({}), [false, false]),
            ("--no-keep-live", json!({}), [false, true]),
            ("--prune", json!({}), [true, false]),
            ("", json!({"keepLive": {}}), [false, true]),
            ("", json!({"prune": {"mode": "OnEvent"}}), [true, true]),
            ("", json!({"prune": {"mode": "Never"}}), [true, false]),
            ("", json!({"applierClaimRef": {}}), [false, true]),
            ("", json!({"capture": "All"}), [false, false]),
        ] {
            assert_eq!(
                added(flags, spec.clone(), |_| {}),
                expected,
                "{flags} {spec}"
            );
        }
    }

    #[test]
    fn keep_live_needs_an_applier_and_pull_requests_keep_their_removals() {
        let undeployed =
            |configuration: &mut Configuration| configuration.applier_namespaces.clear();
        assert_eq!(added("", json!({}), undeployed), [false, true]);
        let reviewed =
            |configuration: &mut Configuration| configuration.pull_requests = Some(json!({}));
        assert_eq!(added("", json!({}), reviewed), [true, false]);
    }
}
