//! Lists the Kustomizations, Applications, their generators and the HelmReleases of a cluster.

mod contents;
mod managers;
mod name;

use std::collections::{BTreeMap, BTreeSet};

use deployed::spec::argocd::{Application, ValuesFile};
use deployed::spec::flux::Kustomization;
use deployed::{Deployment, FluxSource};
use model::live_appliers::{ChartRelease, Parameters};
use model::observation::Reading;
use model::{Applier, ApplierKind, ApplierOwner, FolderPath, resource_set_of};
use serde_json::Value;

pub use self::contents::{Contents, Deployed};
pub use self::name::Name;
use crate::client::{
    APPLICATION, APPLICATION_SET, Api, ApiError, HELM_RELEASE, KUSTOMIZATION, RESOURCE_SET,
    Reference, items, text,
};
use crate::deployments::source_of;
use crate::describe;
use crate::generator::Generator;
use crate::once::readable;

/// The appliers that may be listed.
#[derive(Default)]
pub struct Census {
    pub appliers: Vec<Listed>,
    pub sets: Vec<Generator>,
    /// What each HelmRelease deploys to its own cluster. Older versions of Flux do not record that.
    pub releases: BTreeMap<Name, Contents>,
    /// Why some may be missing: the lists that were forbidden or rejected.
    pub denials: Vec<String>,
}

/// One applier.
pub struct Listed {
    pub shape: Shape,
    /// One for each deployment.
    pub readings: Vec<Reading>,
    pub is_failing: Option<bool>,
}

/// What decides whether an applier is covered. It does not change with each apply.
#[derive(PartialEq)]
pub struct Shape {
    pub applier: Applier,
    pub owner: ApplierOwner,
    pub deployments: Vec<Deployment>,
    /// What a Kustomization reads and where it deploys, as its spec has that; see [`flux_scope`].
    pub flux_scope: Vec<String>,
    /// The namespace of the object that names its repository.
    pub source_namespace: String,
    pub has_chart: bool,
    pub has_inline_values: bool,
    pub values_files: Vec<ValuesFile>,
    /// The names of its release, without files, if it has a chart.
    pub release: Option<ChartRelease>,
    /// Set if it has deployed appliers.
    pub parameters: Option<Parameters>,
    pub is_terminating: bool,
    /// The ApplicationSet that it names as its owner.
    pub generator: Option<String>,
    /// Whether its labels name a ResourceSet. That proves nothing, but says that one should be there.
    pub names_resource_set: bool,
    /// Whether the field manager of an applier or of a generator has its source, path and destination.
    pub has_applied_source: bool,
    /// A setting of an Application that a person has changed, so that it differs from its document.
    pub overridden_setting: Option<String>,
    pub contents: Contents,
}

pub(crate) const OCI_REPOSITORY: &str = "OCIRepository";

/// The GitRepositories that one round has read.
type Sources = BTreeMap<String, FluxSource>;

impl Census {
    /// Lists these namespaces, or all.
    ///
    /// # Errors
    /// Returns why a request failed, unless it was forbidden or the CRD is missing.
    pub async fn read(api: &Api, namespaces: Option<&[String]>) -> Result<Self, String> {
        let scopes = namespaces.map_or_else(
            || vec![None],
            |names| names.iter().map(|name| Some(name.as_str())).collect(),
        );
        let (mut census, mut sources) = (Self::default(), Sources::new());

        for &namespace in &scopes {
            for (kind, resource) in [
                (ApplierKind::Flux, KUSTOMIZATION),
                (ApplierKind::ArgoCd, APPLICATION),
            ] {
                let listed = api
                    .list_in(resource, namespace, |object| {
                        Some(Unresolved::of(kind, object))
                    })
                    .await;
                for applier in census.allowed(listed)? {
                    census
                        .appliers
                        .push(applier.resolve(api, &mut sources).await?);
                }
            }

            let listed = api
                .list_in(APPLICATION_SET, namespace, |object| {
                    Some(Generator::of_application_set(object))
                })
                .await;
            let sets = census.allowed(listed)?;
            census.sets.extend(sets);

            // A denial hides no applier, and a target that needs HelmReleases reports that it cannot watch them.
            let listed = api.list_in(HELM_RELEASE, namespace, local_release).await;
            census
                .releases
                .extend(readable(listed)?.into_iter().flatten());
        }
        for namespace in scopes {
            census.add_resource_sets(api, namespace).await?;
        }
        census.add_generated();
        Ok(census)
    }

    async fn add_resource_sets(
        &mut self,
        api: &Api,
        namespace: Option<&str>,
    ) -> Result<(), String> {
        let listed = api
            .list_in(RESOURCE_SET, namespace, |object| {
                Some(Generator::of_resource_set(object))
            })
            .await;

        // The API server forbids the list even where Flux Operator is not installed.
        let is_in_use = self.appliers.iter().any(|it| it.shape.names_resource_set);
        let sets = match is_in_use {
            true => self.allowed(listed)?,
            false => readable(listed)?.unwrap_or_default(),
        };
        self.sets.extend(sets);
        Ok(())
    }

    /// Argo CD lists a new Application in its ApplicationSet's status only minutes later. An owner is in the same namespace.
    pub(crate) fn add_generated(&mut self) {
        let sets = self.sets.iter_mut();
        for set in sets.filter(|set| set.name.kind == APPLICATION_SET.kind) {
            let generated = self
                .appliers
                .iter()
                .map(|listed| &listed.shape)
                .filter(|shape| {
                    shape.applier.namespace == set.name.namespace
                        && shape.generator.as_ref() == Some(&set.name.name)
                        && shape.has_applied_source
                });
            set.children
                .extend(generated.map(|shape| Name::from(&shape.applier)));
        }
    }

    fn allowed<T>(&mut self, listed: Result<Vec<T>, ApiError>) -> Result<Vec<T>, String> {
        if let Err(denial @ (ApiError::Forbidden(..) | ApiError::Rejected(..))) = &listed {
            self.denials.push(denial.to_string());
        }
        Ok(readable(listed)?.unwrap_or_default())
    }

    /// Returns whether a newly forbidden list may be why an applier or generator of `earlier` is missing.
    pub fn hides_any_of(&self, earlier: &Self) -> bool {
        let is_new = |denial| !earlier.denials.contains(denial);
        self.denials.iter().any(is_new) && !earlier.names().is_subset(&self.names())
    }

    fn names(&self) -> BTreeSet<Name> {
        let appliers = self
            .appliers
            .iter()
            .map(|listed| Name::from(&listed.shape.applier));
        let sets = self.sets.iter().map(|set| set.name.clone());
        appliers.chain(sets).collect()
    }

    /// Returns whether both give the same coverage at one commit.
    pub fn has_shape_of(&self, other: &Self) -> bool {
        let [own, others] =
            [self, other].map(|census| census.appliers.iter().map(|listed| &listed.shape));
        own.eq(others)
            && self.sets == other.sets
            && self.releases == other.releases
            && self.denials == other.denials
    }
}

impl Shape {
    /// Returns the namespace and name of the OCIRepository that a Kustomization reads.
    pub(crate) fn oci_source(&self) -> Option<(String, String)> {
        match &self.flux_scope[..] {
            [kind, _, name, ..] if kind == OCI_REPOSITORY => {
                Some((self.source_namespace.clone(), name.clone()))
            }
            _ => None,
        }
    }
}

impl Listed {
    /// Reads one applier. Returns `None` if it is missing or may not be read.
    ///
    /// # Errors
    /// Returns why a request failed for another reason.
    pub async fn read(api: &Api, applier: &Applier) -> Result<Option<Self>, String> {
        match readable(api.get(&Reference::of_applier(applier)).await)? {
            Some(object) => Unresolved::of(applier.kind, &object)
                .resolve(api, &mut Sources::new())
                .await
                .map(Some),
            None => Ok(None),
        }
    }

    /// Describes an applier. A Kustomization reads `source`.
    pub fn of(kind: ApplierKind, object: &Value, source: &FluxSource) -> Self {
        Unresolved::of(kind, object).with_source(source)
    }
}

/// An applier whose object is not kept while the source of a Kustomization is read.
struct Unresolved {
    listed: Listed,
    kustomization: Option<Kustomization>,
}

impl Unresolved {
    fn of(kind: ApplierKind, object: &Value) -> Self {
        let Name {
            namespace, name, ..
        } = Name::of(kind.applier_kind(), &object["metadata"]);
        let applier = Applier {
            kind,
            namespace,
            name,
        };
        let kustomization = (kind == ApplierKind::Flux).then(|| Kustomization::read(object));
        let application = (kind == ApplierKind::ArgoCd).then(|| Application::read(object));

        let mut deployments = Vec::from_iter(
            kustomization
                .iter()
                .map(|read| read.deployment(&FluxSource::default())),
        );
        deployments.extend(application.iter().flat_map(Application::deployments));
        let readings = Vec::from_iter(
            deployments
                .iter()
                .map(|deployment| describe::reading(object, deployment)),
        );
        let inventory = readings
            .first()
            .and_then(|reading| reading.inventory.as_deref());

        let contents = Contents::of(inventory, object);
        let with_chart = application.as_ref().filter(|it| it.has_chart());
        let shape = Shape {
            release: with_chart.map(Application::unresolved_release),
            parameters: (!contents.children.is_empty())
                .then(|| Parameters(deployed::parameters_of(object))),
            owner: describe::mark(&applier, object),
            source_namespace: kustomization
                .as_ref()
                .map_or(applier.namespace.as_str(), |read| {
                    read.spec.source_ref.namespace_from(&applier.namespace)
                })
                .to_owned(),
            applier,
            flux_scope: kustomization.as_ref().map(flux_scope).unwrap_or_default(),
            has_chart: application.as_ref().is_some_and(Application::has_chart),
            has_inline_values: application
                .as_ref()
                .is_some_and(Application::has_inline_values),
            values_files: application
                .iter()
                .flat_map(Application::values_files)
                .collect(),
            is_terminating: describe::is_terminating(object),
            generator: items(&object["metadata"]["ownerReferences"])
                .find(|owner| owner["kind"] == APPLICATION_SET.kind)
                .and_then(|owner| Some(text(&owner["name"])?.to_owned())),
            names_resource_set: resource_set_of(&object["metadata"]).is_some(),
            has_applied_source: managers::has_applied_source(object),
            overridden_setting: managers::overridden_setting(object),
            contents,
            deployments,
        };
        let is_failing = describe::is_failing(kind, object);
        Self {
            listed: Listed {
                shape,
                readings,
                is_failing,
            },
            kustomization,
        }
    }

    async fn resolve(self, api: &Api, sources: &mut Sources) -> Result<Listed, String> {
        let Some(kustomization) = &self.kustomization else {
            return Ok(self.listed);
        };
        let named = &kustomization.spec.source_ref;
        let key = [
            &named.kind,
            named.namespace_from(&kustomization.metadata.namespace),
            &named.name,
        ]
        .join("/");

        if !sources.contains_key(&key) {
            sources.insert(
                key.clone(),
                readable(source_of(api, kustomization).await)?.unwrap_or_default(),
            );
        }
        Ok(self.with_source(&sources[&key]))
    }

    fn with_source(mut self, source: &FluxSource) -> Listed {
        if let Some(kustomization) = self.kustomization {
            self.listed.shape.deployments = vec![kustomization.deployment(source)];
        }
        self.listed
    }
}

pub(crate) fn local_release(object: &Value) -> Option<(Name, Contents)> {
    let inventory =
        describe::flux_inventory(object).filter(|_| object["spec"]["kubeConfig"].is_null())?;
    Some((
        Name::of(HELM_RELEASE.kind, &object["metadata"]),
        Contents::of(Some(&inventory), object),
    ))
}

/// Returns the settings with which a Kustomization could reach another team's files or objects.
pub(crate) fn flux_scope(Kustomization { spec, .. }: &Kustomization) -> Vec<String> {
    let path = FolderPath::root()
        .resolve(&spec.path)
        .map_or_else(|| spec.path.clone(), |path| path.to_string());
    let cluster = spec
        .kube_config
        .iter()
        .flat_map(|config| [&config.secret.name, &config.config_map.name]);
    let named = [
        &spec.source_ref.kind,
        &spec.source_ref.namespace,
        &spec.source_ref.name,
        &path,
        &spec.target_namespace,
    ];
    named
        .into_iter()
        .chain(cluster)
        .chain(&spec.components)
        .cloned()
        .collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn census(names: &str, denials: &str) -> Census {
        let listed = |name| {
            let object = json!({"metadata": {"namespace": "apps", "name": name}});
            Listed::of(ApplierKind::Flux, &object, &FluxSource::default())
        };
        Census {
            appliers: names.split_whitespace().map(listed).collect(),
            denials: denials.split_whitespace().map(str::to_owned).collect(),
            ..Census::default()
        }
    }

    #[test]
    fn only_a_new_denial_hides_a_missing_applier() {
        let earlier = census("shop blog", "old");
        for (names, denials, is_hidden) in [
            ("shop", "old new", true),
            ("shop wiki", "old new", true),
            ("shop", "new", true),
            ("shop", "old", false),
            ("shop blog", "old new", false),
        ] {
            assert_eq!(
                census(names, denials).hides_any_of(&earlier),
                is_hidden,
                "{names}; {denials}"
            );
        }
    }
}
