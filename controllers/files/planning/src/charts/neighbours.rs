//! Keeps the hidden values of a release out of the other objects of its namespace, into which people copy them.

use std::cell::OnceCell;
use std::collections::BTreeMap;

use helm::carrier::{Release, releases};
use helm::{DeployedValues, ReleaseName};
use manifests::Policy;
use manifests::text_check::{TextCheck, all_text, passwords};
use model::{Edit, ReadError};

use super::select::Group;
use super::versions::Versions;
use super::{Helm, versions};
use crate::Planner;

/// The releases that one plan has read, by namespace.
#[derive(Default)]
pub(crate) struct Neighbours(BTreeMap<String, Vec<Group>>);

impl Neighbours {
    /// Returns the check for the hidden values that an object has from releases other than its `own`.
    pub(crate) fn repeated_in(
        &mut self,
        planner: &Planner<'_>,
        helm: &mut Helm<'_>,
        policy: &Policy,
        edit: &Edit,
        own: Option<&ReleaseName>,
    ) -> Result<TextCheck, ReadError> {
        let mut check = TextCheck::default();
        // The answer about a submitted manifest would confirm a guessed secret.
        let is_submitted = planner.live.is_some_and(|live| live.is_submitted);
        let Some(namespace) = edit.id().namespace.as_ref().filter(|_| !is_submitted) else {
            return Ok(check);
        };
        if !self.0.contains_key(namespace.as_str()) {
            let groups = read(planner, helm, namespace.as_str())?;
            self.0.insert(namespace.to_string(), groups);
        }

        let text = all_text(&edit.value().into());
        let versions = versions(planner, helm.commits, (policy, helm.settings));
        for group in &self.0[namespace.as_str()] {
            if Some(&group.name) != own {
                group.add_repeated(&mut check, &text, versions);
            }
        }
        Ok(check)
    }
}

/// Reads the stored releases of a namespace that can have values from elsewhere than Git.
fn read(
    planner: &Planner<'_>,
    helm: &mut Helm<'_>,
    namespace: &str,
) -> Result<Vec<Group>, ReadError> {
    let may_hide = |release: &Release| {
        release.storage_namespace.is_some()
            && ["", namespace].contains(&release.name.namespace.as_str())
            && (release.owner.is_none() || release.may_lack_values(None))
    };
    let all = releases(planner.folder, planner.tree, helm.settings)?;

    let groups = all.into_iter().filter(may_hide).filter_map(|release| {
        let name = ReleaseName {
            namespace: namespace.to_owned(),
            name: release.name.name.clone(),
        };
        let installed = match planner.live {
            Some(_) => helm
                .program
                .installed(&release, &name, planner.tree, &mut |_, _| {})
                .ok()?,
            None => helm.settings.installed.get(&name)?.clone(),
        };
        Some(Group {
            rollback: Default::default(),
            purpose: helm::search::Purpose::Fields,
            release,
            name,
            objects: Vec::new(),
            installed,
            versions: OnceCell::new(),
        })
    });
    Ok(groups.collect())
}

impl Group {
    /// Adds the possible secrets among its revisions' values that a text has, and its files have never had.
    fn add_repeated(&self, check: &mut TextCheck, text: &str, versions: Versions<'_>) {
        let DeployedValues::Known { current, others } = &self.installed.values else {
            return;
        };
        let in_git = self.release.text_in_git();
        let was_in_git = |secret: &str| {
            let mut earlier = versions.of(self, None).iter();
            earlier.any(|version| version.release.text_in_git().contains(secret))
        };

        for secret in others
            .iter()
            .chain([current])
            .flat_map(passwords::possible_secrets)
        {
            if text.contains(secret) && !in_git.contains(secret) && !was_in_git(secret) {
                check.add_credential(secret);
            }
        }
    }
}
