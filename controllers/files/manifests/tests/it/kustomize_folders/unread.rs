//! Files that no build reads, and files that several builds share.

use manifests::Mode;
use model::IssueKind;

use super::{bare, config, folder, removal};

const ROOT_TEXT: &str = "namespace: demo\nresources: [all.yaml]\n";
const EDIT: [&str; 2] = ["-  key: x", "+  key: z"];

#[test]
fn yaml_that_no_build_reads_is_left_alone() {
    let mut repo = folder(ROOT_TEXT)
        .with(
            "apps/.argocd-source-shop.yaml",
            "kustomize:\n  images: [shop:2]\n",
        )
        .with("apps/templates/broken.yaml", "{{ if }}: [\n");
    assert_eq!(repo.mirror(&config("a", "z")), EDIT);
}

#[test]
fn an_unlisted_document_yields_to_the_build_and_duplicates_refuse_only_their_object() {
    let old = format!("{}---\n{}", config("a", "old"), config("twice", "x"));
    let mut repo = folder(ROOT_TEXT)
        .with("apps/old.yaml", &old)
        .with("apps/older.yaml", &config("twice", "x"));
    assert_eq!(repo.mirror(&config("a", "z")), EDIT);
    assert_eq!(
        repo.refused(&config("twice", "z")).issue,
        Some(IssueKind::DuplicateIdentity)
    );
}

#[test]
fn a_nested_build_that_cannot_be_rendered_blocks_only_what_it_may_make() {
    let nested = "apps/test/kustomization.yaml";
    let mut repo = folder(ROOT_TEXT)
        .with(nested, "crds: [x]\nresources: [c.yaml]\n")
        .with("apps/test/c.yaml", &bare("c", "x"));
    assert_eq!(repo.mirror(&config("a", "z")), EDIT);
    assert_eq!(
        repo.refused(&config("c", "z")).at.unwrap().path.as_str(),
        "apps/test/c.yaml"
    );
    assert_eq!(
        repo.refused(&config("x-c", "z")).at.unwrap().path.as_str(),
        nested
    );
    assert_eq!(
        repo.plan(&[removal("c")], Mode::Apply).refusals().count(),
        1
    );
    repo.put(nested, "crds: [x]\nresources: [../all.yaml]\n");
    assert_eq!(
        repo.refused(&config("b", "z")).issue,
        Some(IssueKind::WriteFanIn)
    );
}

#[test]
fn a_shared_file_is_written_once_the_target_allows_it() {
    let mut repo = folder(ROOT_TEXT)
        .with("live/kustomization.yaml", "resources: [../apps]\n")
        .with(
            "test/kustomization.yaml",
            "resources: [../apps]\nnamePrefix: x-\n",
        );
    assert!(
        repo.refused(&config("a", "z"))
            .remedy
            .contains("sharedFiles: Edit")
    );
    repo.policy.kustomize.edit_shared_files = true;
    let outcome = repo.apply(&[repo.upsert(&config("a", "z"))]);
    assert_eq!((outcome.edits.len(), outcome.affected_builds.len()), (1, 2));
}
