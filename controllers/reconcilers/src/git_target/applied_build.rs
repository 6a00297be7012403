//! Records in the status how an applier names objects, so that edits from the journal find their documents after a restart.

use crds::git_target::AppliedBuild;
use model::{ApplierBuild, ApplierOwner, FolderPath, Naming};

pub(super) fn for_status(build: &ApplierBuild) -> AppliedBuild {
    let if_set = |text: &String| Some(text.clone()).filter(|text| !text.is_empty());
    AppliedBuild {
        namespace: if_set(&build.naming.namespace),
        default_namespace: if_set(&build.naming.default_namespace),
        name_prefix: if_set(&build.naming.prefix),
        name_suffix: if_set(&build.naming.suffix),
        recursive: build.files.is_recursive.then_some(true),
        components: build.components.iter().map(ToString::to_string).collect(),
    }
}

pub(super) fn from_status(
    owner: &ApplierOwner,
    path: FolderPath,
    recorded: AppliedBuild,
) -> ApplierBuild {
    let mut build = ApplierBuild {
        naming: Naming {
            namespace: recorded.namespace.unwrap_or_default(),
            default_namespace: recorded.default_namespace.unwrap_or_default(),
            prefix: recorded.name_prefix.unwrap_or_default(),
            suffix: recorded.name_suffix.unwrap_or_default(),
        },
        components: recorded
            .components
            .iter()
            .flat_map(|path| FolderPath::new(path))
            .collect(),
        unmodelled: Some(ApplierBuild::UNREAD.to_owned()),
        ..ApplierBuild::new(owner.clone(), path)
    };
    build.files.is_recursive = recorded.recursive == Some(true);
    build
}

/// Names a setting whose output is not known. Charts have rules of their own.
pub(super) fn unmodelled(build: &ApplierBuild) -> Option<&str> {
    build.unmodelled.as_deref().filter(|setting| {
        ![
            ApplierBuild::UNREAD,
            ApplierBuild::UNREADABLE,
            ApplierBuild::CHART,
        ]
        .contains(setting)
    })
}
