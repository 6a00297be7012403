//! What a target's rules select, so that the targets of a branch can divide the objects of a namespace among them.

use model::{DesiredObject, Scope, Selector};
use serde::{Deserialize, Serialize};

use crate::message::TargetConfig;

/// The rules of one target. They are known before its watches start.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Coverage {
    /// The namespace and name of its KubeProvider.
    pub provider: String,
    pub items: Vec<CoveredItem>,
}

/// One item of a rule, in which `*` stands for every group or resource.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct CoveredItem {
    pub api_groups: Option<Vec<String>>,
    pub resources: Vec<String>,
    pub scope: Scope,
    pub selector: Selector,
}

impl Coverage {
    pub fn selects(&self, object: &DesiredObject) -> bool {
        self.matches(object, true)
    }

    /// Returns whether it would select the object if its rules named that type.
    pub fn surrounds(&self, object: &DesiredObject) -> bool {
        self.matches(object, false)
    }

    fn matches(&self, object: &DesiredObject, needs_type: bool) -> bool {
        let (id, value) = (object.id(), std::cell::LazyCell::new(|| object.value()));
        let lists = |names: &Vec<String>, name: &str| {
            !needs_type || names.iter().any(|listed| listed == "*" || listed == name)
        };

        self.items.iter().any(|item| {
            let is_in_scope = match &item.scope {
                Scope::Cluster => id.namespace.is_none(),
                Scope::AllNamespaces => id.namespace.is_some(),
                Scope::Namespace(namespace) => id.namespace.as_ref() == Some(namespace),
            };
            is_in_scope
                && lists(&item.resources, &id.type_id.resource)
                && item
                    .api_groups
                    .as_ref()
                    .is_none_or(|groups| lists(groups, &id.type_id.group))
                && item
                    .selector
                    .matches(|key| value.get("metadata")?["labels"][key].as_str())
        })
    }
}

impl TargetConfig {
    /// Returns what its rules select, if it has `capture: Edits`.
    pub fn coverage(&self) -> Option<&Coverage> {
        self.coordination.as_ref()?.coverage.as_ref()
    }

    /// Returns whether it divides the objects of its source cluster with another target of the branch.
    pub fn is_neighbour_of(&self, other: &Self) -> bool {
        let both = self.coverage().zip(other.coverage());
        self.key != other.key && both.is_some_and(|(own, other)| own.provider == other.provider)
    }

    /// Returns whether it gets the changes of an object.
    pub fn watches(&self, object: &DesiredObject) -> bool {
        self.coverage()
            .is_some_and(|coverage| coverage.selects(object))
            && !self.capture.exclude.excludes_object(object.id())
    }

    /// Returns whether it watches an object, and has the applier that a neighbour has found to be foreign.
    pub fn takes_foreign(&self, object: &DesiredObject) -> bool {
        let mut builds = self.coordination.iter().flat_map(|it| &it.sharing.builds);
        let has_applier = builds.any(|build| Some(&build.owner) == object.other_applier());
        has_applier && self.watches(object)
    }
}
