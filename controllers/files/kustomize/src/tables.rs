//! The field tables of a build: kustomize's own, and what `configurations:` adds.
//!
//! Tables accumulate with the objects. Merging drops a field that an earlier, narrower one has the path of, and then
//! sorts, so the order of merges matters and follows kustomize's.

use std::sync::{Arc, LazyLock};

use super::field_spec::{FieldSpec, Gvk};
use super::{annotations, images, labels, namespace, referrers, replicas, vars};

/// The tables that list fields.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Table {
    Prefix,
    Suffix,
    Namespace,
    CommonLabels,
    Labels,
    TemplateLabels,
    Annotations,
    Vars,
    Images,
    Replicas,
}

/// The fields that each transformer writes.
#[derive(Debug, Clone, Default)]
pub(crate) struct Tables {
    lists: [Vec<FieldSpec>; 10],
    /// For each type, the fields that name an object of it.
    pub(crate) references: Vec<(Gvk, Vec<FieldSpec>)>,
}

/// The path of two field specs that disagree on `create`.
#[derive(Debug)]
pub(crate) struct Conflict(pub(crate) String);

/// The path of an object's name.
pub(crate) const NAME: &str = "metadata/name";

static BUILTIN: LazyLock<Arc<Tables>> = LazyLock::new(|| {
    let mut tables = Tables {
        references: referrers::builtin(),
        ..Tables::default()
    };
    let name = || vec![FieldSpec::found("", "", NAME)];
    for (table, fields) in [
        (Table::Prefix, name()),
        (Table::Suffix, name()),
        (Table::Namespace, namespace::builtin()),
        (Table::CommonLabels, labels::with_selectors()),
        (Table::TemplateLabels, labels::with_templates()),
        (Table::Annotations, annotations::builtin()),
        (Table::Vars, vars::builtin()),
        (Table::Images, images::builtin()),
        (Table::Replicas, replicas::builtin()),
    ] {
        tables.set(table, fields);
    }
    tables.sort();
    Arc::new(tables)
});

impl Tables {
    /// Returns the tables of kustomize 5.8.1.
    pub(crate) fn builtin() -> Arc<Self> {
        Arc::clone(&BUILTIN)
    }

    pub(crate) fn get(&self, table: Table) -> &[FieldSpec] {
        &self.lists[table as usize]
    }

    pub(crate) fn set(&mut self, table: Table, fields: Vec<FieldSpec>) {
        self.lists[table as usize] = fields;
    }

    /// Returns kustomize's own tables extended by those of some configuration files.
    pub(crate) fn configured(files: &[Self]) -> Result<Arc<Self>, Conflict> {
        if files.is_empty() {
            return Ok(Self::builtin());
        }
        let mut own = Self::default();
        for file in files {
            let mut file = file.clone();
            file.sort();
            own = own.merged(&file)?;
        }
        BUILTIN.merged(&own).map(Arc::new)
    }

    /// Adds tables to those that have accumulated, if any have.
    pub(crate) fn accumulate(
        known: Option<Arc<Self>>,
        more: Arc<Self>,
    ) -> Result<Arc<Self>, Conflict> {
        match known {
            Some(known) if Arc::ptr_eq(&known, &more) => Ok(known),
            None if Arc::ptr_eq(&more, &BUILTIN) => Ok(more),
            known => known.unwrap_or_default().merged(&more).map(Arc::new),
        }
    }

    fn merged(&self, more: &Self) -> Result<Self, Conflict> {
        let mut merged = self.clone();
        for (list, more) in merged.lists.iter_mut().zip(&more.lists) {
            extend(list, more)?;
        }
        for (target, fields) in &more.references {
            match merged
                .references
                .iter_mut()
                .find(|(known, _)| known == target)
            {
                Some((_, known)) => extend(known, fields)?,
                None => merged.references.push((target.clone(), fields.clone())),
            }
        }
        merged.sort();
        Ok(merged)
    }

    fn sort(&mut self) {
        for list in &mut self.lists {
            list.sort_by_cached_key(|field| rank(&field.of));
        }
        self.references
            .sort_by_cached_key(|(target, _)| rank(target));
    }
}

/// Appends the fields that a list does not have yet.
pub(crate) fn extend(list: &mut Vec<FieldSpec>, more: &[FieldSpec]) -> Result<(), Conflict> {
    for field in more {
        let is_same =
            |known: &&FieldSpec| known.path == field.path && field.is_for(known.of.as_type());
        match list.iter().find(is_same) {
            Some(known) if known.create != field.create => {
                return Err(Conflict(field.path.clone()));
            }
            Some(_) => {}
            None => list.push(field.clone()),
        }
    }
    Ok(())
}

/// The order of kinds in kustomize; the empty name stands for all others.
const ORDER: [&str; 25] = [
    "Namespace",
    "ResourceQuota",
    "StorageClass",
    "CustomResourceDefinition",
    "ServiceAccount",
    "PodSecurityPolicy",
    "Role",
    "ClusterRole",
    "RoleBinding",
    "ClusterRoleBinding",
    "ConfigMap",
    "Secret",
    "Endpoints",
    "Service",
    "LimitRange",
    "PriorityClass",
    "PersistentVolume",
    "PersistentVolumeClaim",
    "Deployment",
    "StatefulSet",
    "CronJob",
    "PodDisruptionBudget",
    "",
    "MutatingWebhookConfiguration",
    "ValidatingWebhookConfiguration",
];

/// Returns the sort key of a type. A part that is not given sorts last.
fn rank(of: &Gvk) -> (Option<usize>, String) {
    let position = |kind: &str| ORDER.iter().position(|known| *known == kind);
    let parts =
        [&of.group, &of.version, &of.kind].map(|part| if part.is_empty() { "~" } else { part });
    (position(&of.kind).or_else(|| position("")), parts.join("_"))
}
