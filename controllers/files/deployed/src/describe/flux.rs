//! Describes a Kustomization.

use model::applier_build::{Decryption, IgnoredFields, Overrides};
use model::{
    ApplierBuild, ApplierOwner, FolderPath, Namespace, Naming, ObjectName, ResourceId, TypeId,
};

use super::{Deployment, add_components, artifact, directory, literal, pointer_keys};
use crate::spec::flux::{GeneratedArtifact, GitRepository, IgnoreRule, KeyRef, Kustomization};

/// Where the files of a Kustomization come from, as far as that could be read.
#[derive(Clone, Default)]
pub struct FluxSource {
    pub repository: Option<GitRepository>,
    /// The entry of an ArtifactGenerator that lies in between.
    pub artifact: Option<GeneratedArtifact>,
}

impl Kustomization {
    pub fn owner(&self) -> ApplierOwner {
        ApplierOwner::Flux {
            namespace: self.metadata.namespace.clone(),
            name: self.metadata.name.clone(),
        }
    }

    pub fn deployment(&self, source: &FluxSource) -> Deployment {
        let kube_config = self.spec.kube_config.as_ref();
        Deployment {
            owner: self.owner(),
            source: source
                .repository
                .as_ref()
                .map(|repository| repository.spec.source()),
            index: None,
            build: self.build(source),
            remote_cluster: kube_config.map(|config| {
                format!(
                    "{}/{}{}",
                    self.metadata.namespace, config.secret.name, config.config_map.name
                )
            }),
            renderer: None,
            substitutes: self.spec.post_build.is_some(),
            decrypts: self.spec.decryption.is_some(),
            has_plugin: false,
            has_plain_type: false,
        }
    }

    pub fn overrides(&self) -> Overrides {
        let spec = &self.spec;
        Overrides {
            images: spec.images.clone(),
            patches: spec.patches.clone(),
            object_labels: spec.common_metadata.labels.clone(),
            object_annotations: spec.common_metadata.annotations.clone(),
            variables: spec
                .post_build
                .as_ref()
                .map(|it| it.substitute.clone())
                .unwrap_or_default(),
            variable_sources: Vec::from_iter(spec.variable_sources().iter().map(|source| {
                match source.kind.as_str() {
                    "ConfigMap" => format!("ConfigMap {}", source.name),
                    _ => "a Secret".to_owned(),
                }
            })),
            ..Overrides::default()
        }
    }

    fn decryption(&self) -> Decryption {
        let Some(decryption) = &self.spec.decryption else {
            return Decryption::Off;
        };
        self.local_secret(&self.metadata.namespace, &decryption.secret)
            .map_or(Decryption::Unknown, Decryption::WithSecret)
    }

    /// Returns a Secret of Flux's cluster, if that is where the objects go too.
    fn local_secret(&self, namespace: &str, secret: &KeyRef) -> Option<ResourceId> {
        let id = ResourceId {
            type_id: TypeId::new("", "secrets"),
            namespace: Some(Namespace::new(namespace).ok()?),
            name: ObjectName::new(&secret.name).ok()?,
        };
        self.spec.kube_config.is_none().then_some(id)
    }

    fn build(&self, source: &FluxSource) -> Result<ApplierBuild, &'static str> {
        let spec = &self.spec;
        let mut build = ApplierBuild {
            naming: Naming {
                namespace: spec.target_namespace.clone(),
                default_namespace: String::new(),
                prefix: spec.name_prefix.clone(),
                suffix: spec.name_suffix.clone(),
            },
            overrides: self.overrides(),
            ignored: spec.ignore.iter().map(ignored_fields).collect(),
            unmodelled: self.unmodelled.clone(),
            decryption: self.decryption(),
            ..ApplierBuild::new(self.owner(), directory(&spec.path)?)
        };
        build.files.is_recursive = true;

        if let Some(repository) = &source.repository {
            build.files.ignore.clone_from(&repository.spec.ignore);
            build.git_credential =
                self.local_secret(&repository.metadata.namespace, &repository.spec.secret);
            build.files.directories = repository
                .spec
                .sparse_checkout
                .iter()
                .flat_map(|path| directory(path))
                .collect();
            let unmodelled = repository
                .unmodelled
                .as_ref()
                .map(|field| format!("{field} of its GitRepository"));
            build.unmodelled = build.unmodelled.or(unmodelled);
        }

        match &source.artifact {
            Some(generated) => artifact::trace_back(&mut build, generated)?,
            // A subdirectory of an artifact is often that of the repository, and the objects' labels can confirm it.
            None if spec.source_ref.kind != "GitRepository" && build.path == FolderPath::root() => {
                return Err("its source is not a Git repository");
            }
            None => {}
        }

        add_components(&mut build, &spec.components);
        Ok(build)
    }
}

fn ignored_fields(rule: &IgnoreRule) -> IgnoredFields {
    let selected = |key: &str| literal(rule.target.get(key).filter(|text| !text.is_empty())?);
    IgnoredFields {
        group: selected("group"),
        kind: selected("kind"),
        namespace: selected("namespace"),
        name: selected("name"),
        item: None,
        paths: rule
            .paths
            .iter()
            .map(|pointer| pointer_keys(pointer))
            .collect(),
    }
}
