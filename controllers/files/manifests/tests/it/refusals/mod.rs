//! One case for each reason to refuse a folder or an object, with the smallest repair that gets it accepted. The test
//! fails if a refusal code has no case and is not listed as tested elsewhere.

#![allow(
    clippy::unwrap_used,
    clippy::panic,
    clippy::print_stdout,
    reason = "a test reports a failure by panicking, and this one prints its table"
)]

mod build_failures;
mod case;
mod document;
mod encrypted;
mod folder;
mod kustomize;
mod kustomize_objects;
mod place;

use crate::support;
use std::collections::BTreeSet;

use case::Case;
use manifests::Mode;
use model::{IssueKind, RefusalCode};

fn cases() -> Vec<Case> {
    let parts = [
        folder::cases(),
        document::cases(),
        place::cases(),
        encrypted::cases(),
        kustomize::cases(),
        build_failures::cases(),
        kustomize_objects::cases(),
    ];
    parts.into_iter().flatten().collect()
}

#[test]
fn every_refusal_is_triggered_and_resolved_by_its_repair() {
    let mut codes = BTreeSet::new();
    let mut issues = BTreeSet::new();
    let mut reasons = BTreeSet::new();
    println!("{}", case::TABLE_HEADER);
    for case in cases() {
        println!("{}", case.check());
        assert!(
            reasons.insert(case.reason.clone()),
            "twice: {}",
            case.reason
        );
        codes.insert(case.code);
        issues.extend(case.issue);
    }
    for code in RefusalCode::ALL {
        let elsewhere = code_tested_in(*code);
        assert_eq!(
            codes.contains(code),
            elsewhere.is_none(),
            "{code}: {elsewhere:?}"
        );
    }
    for issue in IssueKind::ALL {
        let elsewhere = issue_tested_in(*issue);
        assert_eq!(
            issues.contains(issue),
            elsewhere.is_none(),
            "{issue}: {elsewhere:?}"
        );
    }
}

/// Names the tests that cover a code without a case here. The match is exhaustive on purpose.
fn code_tested_in(code: RefusalCode) -> Option<&'static str> {
    match code {
        RefusalCode::UnsupportedContent
        | RefusalCode::IgnoreShadowsManagedPath
        | RefusalCode::WriteBoundaryRefused
        | RefusalCode::MultipleSourceNamespaces
        | RefusalCode::RenderDoesNotMatchLive
        | RefusalCode::EncryptionNotConfigured
        | RefusalCode::InvalidPath
        | RefusalCode::SensitiveAppend
        | RefusalCode::PlaintextOntoEncrypted
        | RefusalCode::MixedSensitivityNewFile
        | RefusalCode::MultiDocumentTarget
        | RefusalCode::AmbiguousLayout
        | RefusalCode::UnrenderedPlacement => None,
        RefusalCode::AppliedElsewhere
        | RefusalCode::SuppliedByApplier
        | RefusalCode::NewSubstitutionToken => Some("shared folders"),
        RefusalCode::SecretInAnnotation => Some("partly written objects"),
        RefusalCode::UnknownOrigin
        | RefusalCode::TokenInName
        | RefusalCode::EncryptedInput
        | RefusalCode::EncryptedBase
        | RefusalCode::SubstitutedValue
        | RefusalCode::FirstFinalizer
        | RefusalCode::AutoscalersUnknown
        | RefusalCode::Autoscaled
        | RefusalCode::ClusterGenerated => Some("unwritten changes"),
        RefusalCode::NoDocument
        | RefusalCode::ApplierCannotDecrypt
        | RefusalCode::ApplierCredential
        | RefusalCode::UnreadableFile
        | RefusalCode::FolderRemoved
        | RefusalCode::AmbiguousTarget => Some("owned folders"),
        RefusalCode::ParentNotMerged => Some("pull requests"),
        RefusalCode::HelmValues => Some("Helm values"),
        RefusalCode::ControllerOwned
        | RefusalCode::Leftover
        | RefusalCode::MissingField
        | RefusalCode::GitMayBeAhead
        | RefusalCode::SubstitutedSecret
        | RefusalCode::PasswordWithheld
        | RefusalCode::Malformed
        | RefusalCode::RemovalWithheld
        | RefusalCode::HistoryUnavailable
        | RefusalCode::Paused
        | RefusalCode::AppliersUnknown
        | RefusalCode::BuildFailed
        | RefusalCode::Suspended
        | RefusalCode::DocumentChanged
        | RefusalCode::UnknownEditor
        | RefusalCode::AddedByProgram
        | RefusalCode::WrittenAsApplier
        | RefusalCode::NotApplied
        | RefusalCode::PushRefused
        | RefusalCode::NotWatched
        | RefusalCode::PruneLimitExceeded
        | RefusalCode::RecordTruncated => Some("the branch writer"),
        RefusalCode::UnknownType => Some("the offline commands"),
        RefusalCode::NamespaceNotAuthorized
        | RefusalCode::BranchNotAllowed
        | RefusalCode::SourceNamespaceNotAllowed
        | RefusalCode::ClusterResourceNotAllowed
        | RefusalCode::ApplierNamespaceNotAllowed => Some("grants"),
    }
}

/// Names the tests that cover an issue without a case here.
fn issue_tested_in(issue: IssueKind) -> Option<&'static str> {
    match issue {
        IssueKind::DuplicateIdentity
        | IssueKind::ImpureManagedFile
        | IssueKind::NonKrmYaml
        | IssueKind::InvalidYaml
        | IssueKind::MixedManagedAllowlisted
        | IssueKind::UnsupportedKustomize
        | IssueKind::ForeignFile
        | IssueKind::ForeignSymlink
        | IssueKind::ForeignSubmodule
        | IssueKind::IgnoreShadowsManaged
        | IssueKind::RenderDoesNotMatchLive
        | IssueKind::NonEditableDocument
        | IssueKind::PlaintextSensitive
        | IssueKind::WriteEscapesScope
        | IssueKind::WriteFanIn
        | IssueKind::OrphansBuildEntry
        | IssueKind::KustomizeRenderRefused
        | IssueKind::UnplaceableEdit => None,
        IssueKind::AmbiguousGeneration | IssueKind::NameNotBuildable => {
            Some("the tests of names that change")
        }
        IssueKind::HelmChart | IssueKind::Jsonnet => Some("the tests of packages"),
        IssueKind::HelmNoValue
        | IssueKind::HelmSideEffects
        | IssueKind::HelmValuesNotWritable
        | IssueKind::HelmChartUnavailable
        | IssueKind::HelmValuesUnknown
        | IssueKind::HelmSearchRunning
        | IssueKind::HelmBusy
        | IssueKind::HelmReleaseFailed
        | IssueKind::HelmTimeLimit
        | IssueKind::HelmRenderFailed
        | IssueKind::HelmUnsupportedEdit => Some("Helm values"),
        IssueKind::UnresolvedKrm | IssueKind::OutOfScope => Some("the offline commands"),
    }
}

/// A stub reader reports the file as too large, to avoid allocating it.
#[test]
fn a_file_that_is_too_large_is_refused_by_its_name() {
    struct Large<'a>(&'a model::FilesInMemory);
    impl model::Contents for Large<'_> {
        fn read(&self, id: &model::ContentId) -> Result<model::Content, model::ReadError> {
            match model::Contents::read(self.0, id)? {
                model::Content::Bytes(bytes) if bytes.len() > 1000 => {
                    Ok(model::Content::TooLarge { size: 1 << 40 })
                }
                content => Ok(content),
            }
        }
    }
    for (lines, accepted) in [(200, false), (2, true)] {
        let repo = support::TestRepo::new().with("apps/long.yaml", &"# a line\n".repeat(lines));
        let tree = model::FileTree {
            files: &repo.files.files,
            contents: &Large(&repo.files),
        };
        let mut folder = manifests::Folder::new(repo.policy.folder.clone());
        let outcome = manifests::plan(&mut folder, tree, &[], &repo.policy, Mode::Inspect, None);
        let outcome = outcome.unwrap();
        assert_eq!(outcome.folder.is_accepted(), accepted);
        for issue in outcome.folder.issues() {
            assert_eq!(issue.issue, Some(IssueKind::InvalidYaml));
            assert_eq!(issue.at.as_ref().unwrap().path.as_str(), "apps/long.yaml");
        }
    }
}

/// All files share one blob that is not text, so nothing has to be parsed.
#[test]
#[ignore = "suite limits"]
fn a_folder_that_is_too_large_is_refused_by_its_largest_file() {
    for (count, accepted) in [(17, false), (15, true)] {
        let mut repo = support::TestRepo::new();
        let first = support::path_of("apps/f0.yaml");
        // UTF-16 with unpaired surrogates.
        let mut bytes = vec![0xdc_u8; 16 << 20];
        bytes[..2].copy_from_slice(&[0xff, 0xfe]);
        repo.files.put(&first, bytes);
        let entry = repo.files.files.get(&first).unwrap().clone();
        for index in 1..count {
            repo.put_entry(&format!("apps/f{index}.yaml"), entry.clone());
        }
        let outcome = repo.plan(&[], Mode::Inspect);
        let issues = outcome.folder.issues();
        let mut large = issues
            .iter()
            .filter(|issue| issue.issue == Some(IssueKind::ForeignFile));
        assert_eq!(large.next().is_none(), accepted, "{issues:?}");
        assert!(large.next().is_none(), "{issues:?}");
    }
}
