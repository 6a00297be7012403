//! Builds with a parent. The tests of `cargo xtask replay --chains` compare chains with the real kustomize and Helm.

use std::sync::Arc;

use manifests::folder::built_in_types;
use manifests::{Policy, TypeCatalog};
use model::applications::Applications;
use model::live_appliers::LiveAppliers;
use model::{ApplierBuild, FilesInMemory, FolderPath, RepoPath, Sensitivity, Sharing};
use proptest::prelude::*;
use serde_json::json;

use super::*;

/// The choices that make one commit.
#[derive(Debug, Clone, Default)]
struct Commit {
    tag_in_base: u8,
    count_in_overlay: Option<u8>,
    /// The tag in `images` and the value of a variable. Without them, the parent lacks the document.
    settings: Option<(u8, u8)>,
    /// A file that only the listing of a directory leads to.
    has_service: bool,
    is_broken: bool,
}

fn flux(name: &str) -> ApplierOwner {
    ApplierOwner::Flux {
        namespace: "flux-system".to_owned(),
        name: name.to_owned(),
    }
}

impl Commit {
    fn files(&self) -> FilesInMemory {
        let container = json!({"name": "web", "image": format!("web:{}", self.tag_in_base), "args": ["--level=${LEVEL}"]});
        let web = json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web", "namespace": "shop"},
            "spec": {"template": {"spec": {"containers": [container]}}}});
        let base = if self.is_broken { "gone" } else { "../../base" };
        let counts = Vec::from_iter(
            self.count_in_overlay
                .map(|it| json!({"name": "web", "count": it})),
        );
        let mut documents = vec![
            ("base/web.yaml", web),
            (
                "base/kustomization.yaml",
                json!({"resources": ["web.yaml"]}),
            ),
            (
                "shop/web/kustomization.yaml",
                json!({"resources": [base], "replicas": counts}),
            ),
            (
                "cluster/sync.yaml",
                json!({"apiVersion": "kustomize.toolkit.fluxcd.io/v1", "kind": "Kustomization",
                    "metadata": {"name": "cluster", "namespace": "flux-system"},
                    "spec": {"path": "./cluster", "sourceRef": {"kind": "GitRepository", "name": "flux-system"}}}),
            ),
        ];
        let service = json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "web", "namespace": "shop"}});
        documents.extend(self.has_service.then_some(("shop/service.yaml", service)));
        documents.extend(self.settings.map(|(tag, level)| {
            let spec = json!({"path": "./shop", "sourceRef": {"kind": "GitRepository", "name": "flux-system"},
                "images": [{"name": "web", "newTag": format!("v{tag}")}],
                "postBuild": {"substitute": {"LEVEL": format!("git-{level}")}}});
            let applier = json!({"apiVersion": "kustomize.toolkit.fluxcd.io/v1", "kind": "Kustomization",
                "metadata": {"name": "shop", "namespace": "flux-system"}, "spec": spec});
            ("cluster/applier.yaml", applier)
        }));

        FilesInMemory::from_iter(documents.into_iter().map(|(path, document)| {
            let text = yaml::canonical(document.as_object().unwrap());
            (RepoPath::new(path).unwrap(), text.into_bytes())
        }))
    }

    /// Returns the chain of `shop`, with empty caches. The live applier has settings of its own.
    fn chain(&self) -> Chain<'static> {
        let build = |name| {
            let mut build = ApplierBuild::new(flux(name), FolderPath::new(name).unwrap());
            build.files.is_recursive = true;
            build
        };
        let mut shop = build("shop");
        shop.overrides.images = vec![json!({"name": "web", "newTag": "live"})];
        shop.overrides.variables = [("LEVEL".to_owned(), "live".to_owned())].into();
        let live = LiveAppliers {
            builds: vec![build("cluster"), shop],
            parents: [flux("cluster")].into(),
            parent_of: [(flux("shop"), flux("cluster"))].into(),
            is_complete: true,
            takes_all_routes: true,
            ..LiveAppliers::default()
        };

        let types = built_in_types(&Sensitivity::default());
        let mut policy = Policy::new(FolderPath::root(), TypeCatalog::from_iter(&types));
        policy.sharing = Some(Sharing {
            applications: Some(Arc::new(Applications {
                live: Some(Arc::new(live)),
                ..Applications::default()
            })),
            ..Sharing::default()
        });
        let readers = policy.find_readers(self.files().tree(), None).unwrap();
        Chain::of_build(&readers, &flux("shop")).unwrap()
    }

    fn rendered_by(&self, chain: &Chain<'_>) -> Option<Vec<Value>> {
        let deployed = chain.render(self.files().tree(), None).ok()?;
        Some(deployed.objects().to_vec())
    }
}

#[test]
fn settings_come_from_the_files_unless_those_lack_the_document() {
    let chain = Commit::default().chain();
    for (settings, image, level) in [
        (Some((2, 3)), "web:v2", "--level=git-3"),
        (None, "web:live", "--level=live"),
    ] {
        let commit = Commit {
            settings,
            ..Commit::default()
        };
        let objects = commit.rendered_by(&chain).unwrap();
        let container = &objects[0]["spec"]["template"]["spec"]["containers"][0];
        assert_eq!(
            (&container["image"], &container["args"][0]),
            (&json!(image), &json!(level))
        );

        let is_pending = chain.has_pending_settings(commit.files().tree());
        assert_eq!(is_pending.ok(), Some(settings.is_some()));
    }
}

prop_compose! {
    fn commits()(
        tag_in_base in 0..2_u8,
        count_in_overlay in proptest::option::of(1..3_u8),
        settings in proptest::option::weighted(0.8, (0..2_u8, 0..2_u8)),
        has_service in any::<bool>(),
        is_broken in proptest::bool::weighted(0.1),
    ) -> Commit {
        Commit { tag_in_base, count_in_overlay, settings, has_service, is_broken }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 48, rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn a_chain_that_has_rendered_other_commits_gives_what_a_new_one_does(
        history in proptest::collection::vec(commits(), 2..8),
    ) {
        let cached = history[0].chain();
        for commit in &history {
            let fresh = commit.rendered_by(&commit.chain());
            prop_assert_eq!(fresh.is_none(), commit.is_broken);
            prop_assert_eq!(commit.rendered_by(&cached), fresh);
        }
    }
}
