//! The objects of a target that exists already.

use model::{RepositoryUrl, Scheme};
use serde_json::Value;

use super::Arguments;
use super::configuration::{Configuration, Reference};
use super::objects::{self, text};
use super::update::Change;
use crate::Problem;
use crate::cluster::Cluster;

#[derive(Clone)]
pub(super) struct Installation {
    pub(super) target: Value,
    /// These are `None` if they are missing or may not be read.
    pub(super) branch: Option<Value>,
    pub(super) provider: Option<Value>,
    pub(super) rules: Vec<Value>,
}

/// Resolves a reference in an object's spec.
pub(super) fn referenced(object: &Value, field: &str) -> Reference {
    resolved(object, &object["spec"][field])
}

fn resolved(object: &Value, reference: &Value) -> Reference {
    Reference {
        namespace: text(
            reference
                .get("namespace")
                .unwrap_or(&object["metadata"]["namespace"]),
        )
        .to_owned(),
        name: text(&reference["name"]).to_owned(),
    }
}

impl Installation {
    pub(super) fn read(
        cluster: &Cluster,
        configuration: &Configuration,
    ) -> anyhow::Result<Option<Self>> {
        let Some(target) = objects::get(cluster, "GitTarget", &configuration.reference())? else {
            return Ok(None);
        };
        let branch = objects::get(cluster, "GitBranch", &referenced(&target, "gitBranchRef"))?;
        let provider = match &branch {
            Some(branch) => objects::get(
                cluster,
                "GitProvider",
                &referenced(branch, "gitProviderRef"),
            )?,
            None => None,
        };
        let mut rules = objects::list(cluster, "WatchRule", configuration.namespace())?;
        rules.retain(|rule| rule["spec"]["gitTargetRef"]["name"] == configuration.name.as_str());
        Ok(Some(Self {
            target,
            branch,
            provider,
            rules,
        }))
    }

    pub(super) fn has_pull_requests(&self) -> bool {
        self.branch
            .as_ref()
            .is_some_and(|branch| !branch["spec"]["pullRequest"].is_null())
    }

    pub(super) fn url(&self) -> Option<RepositoryUrl> {
        RepositoryUrl::new(text(&self.provider.as_ref()?["spec"]["url"])).ok()
    }

    /// Returns the branch that the appliers follow, if the GitBranch names it.
    pub(super) fn applied_branch(&self) -> Option<&str> {
        let field = match self.has_pull_requests() {
            true => "parentBranch",
            false => "branch",
        };
        self.branch.as_ref()?["spec"][field].as_str()
    }

    /// Returns the KubeProvider of the management cluster.
    pub(super) fn hub(&self) -> Option<Reference> {
        let reference = self.target.pointer("/spec/appliers/kubeProviderRef")?;
        Some(resolved(&self.target, reference))
    }

    /// Returns the entries of all WatchRules.
    pub(super) fn entries(&self) -> impl Iterator<Item = &Value> {
        let rules = self.rules.iter();
        rules.flat_map(|rule| objects::items(&rule["spec"]["rules"]))
    }

    /// Returns the objects as they are once these are changed, and those are created.
    pub(super) fn after(&self, changes: &[Change], created: &[Value]) -> Self {
        let mut after = self.clone();
        let objects = std::iter::once(&mut after.target)
            .chain(&mut after.branch)
            .chain(&mut after.provider)
            .chain(&mut after.rules);
        for object in objects {
            if let Some(change) = changes.iter().find(|change| change.object == *object) {
                object["spec"] = change.spec.clone();
            }
        }

        for object in created.iter().cloned() {
            match text(&object["kind"]) {
                "GitProvider" => after.provider = Some(object),
                "GitBranch" => after.branch = Some(object),
                "WatchRule" => after.rules.push(object),
                _ => {}
            }
        }
        after
    }

    /// Gives a configuration the names, the URL and the way to Git that no flag replaces.
    pub(super) fn lend_names(
        &self,
        arguments: &Arguments,
        configuration: &mut Configuration,
    ) -> Result<(), Problem> {
        let url = self.url();
        let has_other_url = url.as_ref().is_some_and(|url| match arguments.url {
            Some(_) => configuration.url.id() != url.id(),
            None => !configuration.url.reaches(&url.id()),
        });
        if has_other_url && !arguments.apply {
            return Ok(());
        }

        let stored_name = self.target["spec"]["clusterName"]
            .as_str()
            .filter(|_| arguments.cluster_name.is_none());
        if let Some(name) = stored_name {
            (
                configuration.cluster_name,
                configuration.target.spec["clusterName"],
            ) = (Some(name.to_owned()), name.into());
        }
        let branch = self.branch.as_ref().map(|branch| &branch["spec"]);
        configuration.side_branch = branch
            .filter(|_| self.has_pull_requests())
            .map(|spec| text(&spec["branch"]).to_owned());

        let git_branch = referenced(&self.target, "gitBranchRef");
        if !arguments.apply {
            // The printed objects replace the existing ones, or else are new ones beside them.
            if git_branch == configuration.git_branch() {
                configuration.existing_branch = Some(git_branch);
            }
            return Ok(());
        }
        let has_other_url = has_other_url
            || (arguments.ssh && url.as_ref().is_some_and(|url| url.scheme() != Scheme::Ssh));
        if let Some(field) = has_other_url
            .then_some("URL")
            .or(self.conflict(configuration))
        {
            return Err(format!(
                "nothing was changed: GitTarget {} exists with another {field}. To replace it, delete it first; for a second one, pass --name",
                configuration.reference()
            ).into());
        }

        // The grants go to the providers that the target has.
        configuration.kube_provider = referenced(&self.target, "kubeProviderRef");
        if let Some((hub, stored)) = configuration.hub.as_mut().zip(self.hub()) {
            hub.provider = stored;
        }

        let Some(provider) = &self.provider else {
            return Ok(());
        };
        let spec = &provider["spec"];
        if let Some(url) = url {
            configuration.url = url;
        }
        if self.has_pull_requests() && !arguments.pull_request {
            configuration.pull_requests = Some(spec["pullRequests"].clone());
        }
        configuration.secret = configuration
            .secret
            .take()
            .or(spec["secretRef"]["name"].as_str().map(str::to_owned));
        // Kinds that are added get the selector of the others, which the inventories would ignore.
        let mut selectors = self
            .entries()
            .filter(|entry| entry["resources"] != serde_json::json!(["secrets"]))
            .map(|entry| &entry["objectSelector"]);
        if let Some(selector) = selectors
            .find(|selector| !selector.is_null())
            .filter(|_| configuration.expressions.is_empty())
        {
            configuration.expressions = super::rules::expressions_of(selector);
            if let Some(appliers) = configuration
                .target
                .spec
                .get_mut("appliers")
                .and_then(Value::as_object_mut)
                .filter(|_| self.target["spec"]["appliers"]["watch"].is_null())
            {
                appliers.remove("watch");
            }
        }
        configuration.branch_namespace = objects::reference(provider).namespace;
        configuration.existing_branch = Some(git_branch);
        Ok(())
    }

    /// Returns the setting in which the target writes to another place, or for other objects, and that cannot change.
    fn conflict(&self, configuration: &Configuration) -> Option<&'static str> {
        let (stored, wanted) = (&self.target["spec"], &configuration.target.spec);
        let applied_branch = self.applied_branch();
        [
            ("spec.path", stored["path"] != wanted["path"]),
            (
                "spec.appliers",
                stored["appliers"].is_null() != wanted["appliers"].is_null(),
            ),
            (
                "branch",
                applied_branch.is_some_and(|branch| branch != configuration.branch),
            ),
        ]
        .into_iter()
        .find_map(|(field, differs)| differs.then_some(field))
    }
}
