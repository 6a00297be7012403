//! Recognizes a person behind a write that the field managers give to an applier.

use super::controllers::matches_any;
use super::evidence::TOOLS;
use crate::fields::HELM;
use crate::{ApplierOwner, Author};

/// Who has sent a write, according to its admission review.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Sender {
    pub author: Author,
    /// Empty if the request names none.
    pub field_manager: String,
}

impl Sender {
    /// Returns whether this is a person, and not the object's applier under a person's kind of username. An applier in
    /// another cluster often has one, such as a cloud identity.
    pub fn is_person(&self, applier: Option<&ApplierOwner>, is_applier_remote: bool) -> bool {
        let is_helm = |manager: &str| HELM.contains(&manager);
        let has_controller = applier.is_some_and(
            |applier| !matches!(applier, ApplierOwner::Manager { name } if is_helm(name)),
        );
        let may_be_applier = if matches_any(TOOLS, &self.field_manager) {
            false
        } else if is_helm(&self.field_manager) || !has_controller {
            // Running Helm is how a release without a controller is deployed.
            !has_controller
        } else {
            is_applier_remote || self.author.is_master()
        };
        self.author.is_person() && !may_be_applier
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Identity;

    #[test]
    fn a_person_is_recognized_unless_the_applier_may_have_that_name() {
        let (namespace, name) = ("shop".to_owned(), "web".to_owned());
        let release = ApplierOwner::HelmRelease { namespace, name };
        let flux = "system:serviceaccount:flux-system:helm-controller";
        for (user, group, manager, applier, is_remote, expected) in [
            (
                "ann",
                "team",
                "helm-controller",
                Some(&release),
                false,
                true,
            ),
            ("ann", "team", "helm", Some(&release), false, true),
            ("ann", "team", "helm", None, false, false),
            (
                "admin",
                "system:masters",
                "kubectl-edit",
                Some(&release),
                false,
                true,
            ),
            (
                "admin",
                "system:masters",
                "helm-controller",
                Some(&release),
                false,
                false,
            ),
            (
                "cloud-role",
                "team",
                "helm-controller",
                Some(&release),
                true,
                false,
            ),
            (
                flux,
                "team",
                "helm-controller",
                Some(&release),
                false,
                false,
            ),
        ] {
            let identity = Identity {
                groups: [group.to_owned()].into_iter().collect(),
                ..Identity::named(user)
            };
            let sender = Sender {
                author: Author::Actor(identity),
                field_manager: manager.to_owned(),
            };
            assert_eq!(
                sender.is_person(applier, is_remote),
                expected,
                "{user} as {manager}"
            );
        }
    }
}
