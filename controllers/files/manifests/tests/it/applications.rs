//! The folder of a target with `spec.appliers`.

use std::sync::Arc;

use manifests::plan::{Omission, ShownValue};
use manifests::{Decision, Mode, Outcome};
use model::applications::Applications;
use model::{ApplierBuild, ApplierOwner, Edit, FolderPath, RefusalCode, Sharing};

use crate::owned_folders::{config, edit, event};
use crate::support::{TestRepo, decision, id};

const OVERLAY: &str = "resources:\n- ../base\n";

pub(crate) fn build(path: &str) -> ApplierBuild {
    ApplierBuild::new(
        ApplierOwner::ArgoCd {
            instance: path.replace('/', "-"),
        },
        FolderPath::new(path).unwrap(),
    )
}

/// Covers the appliers of these paths, which deploy to `demo`.
pub(crate) fn cover(repo: &mut TestRepo, paths: &[&str], adjust: impl FnOnce(&mut Applications)) {
    let builds = Vec::from_iter(paths.iter().map(|path| build(path)));
    let mut applications = Applications {
        are_known: true,
        ..Applications::default()
    };
    applications.namespaces.insert(
        "demo".to_owned(),
        builds.iter().map(|build| build.owner.clone()).collect(),
    );
    adjust(&mut applications);

    repo.policy.sharing = Some(Sharing {
        builds,
        applications: Some(applications.into()),
        ..Sharing::default()
    });
}

/// `web` has two overlays of which one is deployed, and `mail` is a plain directory. The rest is not deployed.
fn company() -> TestRepo {
    let mut repo = TestRepo::new()
        .with(
            "apps/web/base/kustomization.yaml",
            "resources:\n- web.yaml\n",
        )
        .with("apps/web/base/web.yaml", &config("web", "k: one"))
        .with("apps/web/staging/kustomization.yaml", OVERLAY)
        .with("apps/web/production/kustomization.yaml", OVERLAY)
        .with("apps/mail/mail.yaml", &config("mail", "k: one"))
        .with("apps/drafts/mail.yaml", &config("mail", "k: draft"))
        .with("apps/drafts/broken.yaml", "kind: [metadata")
        .with(
            "apps/old/kustomization.yaml",
            "resources:\n- missing.yaml\n",
        );
    repo.policy.kustomize.patches = kustomize::PatchMode::Author;
    Arc::make_mut(&mut repo.policy.capture).edits_only = true;
    cover(&mut repo, &["apps/web/staging", "apps/mail"], |_| ());
    repo
}

fn change(repo: &mut TestRepo, name: &str, path: &str) -> Outcome {
    let changed = edit(repo, &config(name, "k: one"), &config(name, "k: two"));
    repo.apply(&event(
        changed.map_object(|object| object.with_applier(Some(build(path).owner))),
    ))
}

pub(crate) fn create(repo: &mut TestRepo, yaml: &str) -> Outcome {
    Arc::make_mut(&mut repo.policy.capture).edits_only = false;
    let object = repo.desired(yaml);
    repo.apply(&event(Edit::clone(&object)))
}

#[track_caller]
fn assert_writes_below(outcome: &Outcome, folder: &str) {
    let is_below = outcome
        .edits
        .iter()
        .all(|edit| edit.path.as_str().starts_with(folder));
    assert!(
        is_below && !outcome.edits.is_empty(),
        "{:?}",
        outcome.decisions
    );
}

#[track_caller]
fn refusal(outcome: &Outcome) -> (RefusalCode, &str) {
    let refusal = outcome.refusals().next().unwrap();
    (refusal.code, &refusal.message)
}

#[test]
fn only_deployed_files_count_and_an_undeployed_overlay_keeps_its_base() {
    let mut repo = company();
    assert_writes_below(
        &change(&mut repo, "web", "apps/web/staging"),
        "apps/web/staging/",
    );
    assert_writes_below(&change(&mut repo, "mail", "apps/mail"), "apps/mail/");
}

#[test]
fn a_common_base_stays_even_if_the_other_overlay_overrides_the_field() {
    let mut repo = company()
        .with(
            "apps/web/production/kustomization.yaml",
            &format!("{OVERLAY}patches:\n- path: web.yaml\n"),
        )
        .with("apps/web/production/web.yaml", &config("web", "k: own"));
    assert_writes_below(
        &change(&mut repo, "web", "apps/web/staging"),
        "apps/web/staging/",
    );
}

#[test]
fn the_index_follows_an_applier_to_another_folder() {
    let mut repo = company().with("apps/post/mail.yaml", &config("mail", "k: one"));
    assert_writes_below(&change(&mut repo, "mail", "apps/mail"), "apps/mail/");
    cover(&mut repo, &["apps/gone"], |_| ());
    assert_eq!(
        refusal(&change(&mut repo, "mail", "apps/gone")).0,
        RefusalCode::BuildFailed
    );
    cover(&mut repo, &["apps/post"], |_| ());
    assert_writes_below(&change(&mut repo, "mail", "apps/post"), "apps/post/");
}

#[test]
fn a_broken_build_or_file_stops_only_its_application() {
    let mut repo = company().with(
        "apps/web/staging/kustomization.yaml",
        "resources:\n- ../base\n- later.yaml\n",
    );
    assert_eq!(
        refusal(&change(&mut repo, "web", "apps/web/staging")).0,
        RefusalCode::BuildFailed
    );
    assert_writes_below(&change(&mut repo, "mail", "apps/mail"), "apps/mail/");

    repo.put("apps/web/staging/later.yaml", &config("later", "k: one"));
    repo.put("apps/mail/mail.yaml", "kind: [metadata");
    assert_writes_below(
        &change(&mut repo, "later", "apps/web/staging"),
        "apps/web/staging/later.yaml",
    );
    assert_eq!(
        refusal(&change(&mut repo, "mail", "apps/mail")).0,
        RefusalCode::BuildFailed
    );
}

fn change_staging(repo: &mut TestRepo, before: &str, after: &str) -> Outcome {
    let staging = build("apps/web/staging").owner;
    let changed = edit(repo, before, after);
    repo.apply(&event(
        changed.map_object(|object| object.with_applier(Some(staging))),
    ))
}

#[test]
fn an_overlay_takes_its_edits_although_shared_files_may_be_edited() {
    const EMPTY: &str = "resources: []\n";
    type Step = fn(TestRepo) -> TestRepo;
    let layouts: [(&str, Step, Step); 6] = [
        ("two overlays", |repo| repo, |repo| repo),
        (
            "production deploys the base itself",
            |repo| {
                let mut repo = repo.with("apps/web/production/kustomization.yaml", EMPTY);
                cover(&mut repo, &["apps/web/staging"], |applications| {
                    applications.other_builds.push(build("apps/web/base"));
                });
                repo
            },
            |repo| repo,
        ),
        (
            "another cluster deploys the overlay too",
            |repo| repo,
            |mut repo| {
                cover(&mut repo, &["apps/web/staging"], |applications| {
                    applications.other_builds.push(build("apps/web/staging"));
                });
                repo
            },
        ),
        (
            "another cluster deploys the overlay, and production the base itself",
            |repo| repo,
            |repo| {
                let mut repo = repo.with("apps/web/production/kustomization.yaml", EMPTY);
                cover(&mut repo, &["apps/web/staging"], |applications| {
                    let others = ["apps/web/staging", "apps/web/base"];
                    applications.other_builds.extend(others.map(build));
                });
                repo
            },
        ),
        (
            "the overlay has a person's patch",
            |repo| {
                let overlay = format!("{OVERLAY}patches:\n- path: web.yaml\n");
                repo.with("apps/web/staging/kustomization.yaml", &overlay)
                    .with("apps/web/staging/web.yaml", &config("web", "k: one"))
            },
            |repo| repo,
        ),
        (
            "the layer with our patch becomes shared",
            |repo| {
                repo.with("apps/web/test/kustomization.yaml", OVERLAY).with(
                    "apps/web/staging/kustomization.yaml",
                    "resources: [../test]\n",
                )
            },
            |repo| repo.with("apps/web/qa/kustomization.yaml", "resources: [../test]\n"),
        ),
    ];
    let [first, second, third] =
        ["k: one", "k: one, l: own", "k: one, l: own, m: later"].map(|data| config("web", data));

    for (name, arrange, meanwhile) in layouts {
        let mut repo = arrange(company());
        change_staging(&mut repo, &first, &second);
        let mut repo = meanwhile(repo);
        repo.policy.kustomize.edit_shared_files = true;

        let outcome = change_staging(&mut repo, &second, &third);

        assert_eq!(repo.text("apps/web/base/web.yaml"), first, "{name}");
        assert_writes_below(&outcome, "apps/web/staging/");

        repo.policy.prune = manifests::PruneMode::OnEvent;
        let id = id("", "configmaps", "web");
        let deleted = repo.apply(&[manifests::Intent::Remove { id }]);

        assert_eq!(repo.text("apps/web/base/web.yaml"), first, "{name}");
        assert_writes_below(&deleted, "apps/web/staging/");
    }
}

#[test]
fn a_folder_that_two_clusters_deploy_takes_a_whole_edit_once_it_may_be_shared() {
    let [before, after] = ["k: one", "k: two, l: new"].map(|data| config("dns", data));
    let mut repo = company()
        .with(
            "apps/platform/dns/kustomization.yaml",
            "resources: [dns.yaml]\n",
        )
        .with("apps/platform/dns/dns.yaml", &before);
    // Flux generates a kustomization for the path, which includes the one below it.
    let mut platform = build("apps/platform");
    platform.files.is_recursive = true;
    platform.owner = ApplierOwner::Flux {
        namespace: "flux-system".to_owned(),
        name: "platform".to_owned(),
    };
    cover(&mut repo, &[], |applications| {
        applications.other_builds.push(platform.clone());
    });
    repo.policy.sharing.as_mut().unwrap().builds = vec![platform.clone()];
    repo.policy.kustomize.edit_shared_files = true;

    let changed = edit(&repo, &before, &after);
    let outcome = repo.apply(&event(
        changed.map_object(|object| object.with_applier(Some(platform.owner))),
    ));

    assert_writes_below(&outcome, "apps/platform/dns/dns.yaml");
}

#[test]
fn a_shared_base_takes_only_the_edit_that_no_override_can() {
    let pod = |tag: &str, rest: &str| {
        format!(
            "apiVersion: v1\nkind: Pod\nmetadata:\n  name: web\n  namespace: demo\nspec:\n  containers:\n  - name: web\n    \
             image: web:{tag} # {{\"$imagepolicy\": \"flux-system:web\"}}\n{rest}"
        )
    };
    let own = "    workingDir: /staging\n";
    let mut repo = company().with("apps/web/base/web.yaml", &pod("1", ""));
    repo.policy.kustomize.edit_shared_files = true;

    let overridden = change_staging(&mut repo, &pod("1", ""), &pod("1", own));
    assert_writes_below(&overridden, "apps/web/staging/");

    let more = format!("{own}    tty: true\n");
    let mixed = change_staging(&mut repo, &pod("1", own), &pod("2", &more));
    assert!(mixed.edits.is_empty() && mixed.refusals().next().is_some());

    change_staging(&mut repo, &pod("1", own), &pod("2", own));
    assert_eq!(repo.text("apps/web/base/web.yaml"), pod("2", ""));
}

#[test]
fn a_plain_secret_does_not_leave_a_shared_base_to_be_encrypted() {
    let secret = |value: &str| {
        format!(
            "apiVersion: v1\nkind: Secret\nmetadata:\n  name: login\n  namespace: demo\ntype: Opaque\ndata:\n  p: {value}\n"
        )
    };
    let repo = || {
        let mut repo = company()
            .with("apps/web/base/web.yaml", &secret("YQ=="))
            .encrypted_for(&sops::NewIdentity::generate());
        repo.policy.kustomize.edit_shared_files = true;
        repo
    };
    // Production may have no key, or a patch that breaks the encrypted document.
    let mut deploys_base = repo();
    cover(&mut deploys_base, &["apps/web/staging"], |applications| {
        applications.other_builds.push(build("apps/web/production"));
    });
    deploys_base.policy.sharing.as_mut().unwrap().builds[0].path = build("apps/web/base").path;

    for mut repo in [repo(), deploys_base] {
        let outcome = change_staging(&mut repo, &secret("YQ=="), &secret("Yg=="));

        assert!(outcome.edits.is_empty());
        assert!(refusal(&outcome).1.contains("could lose it"));
    }
}

#[test]
fn files_of_other_deployments_and_targets_are_not_written() {
    let mut repo = company();
    cover(&mut repo, &["apps/mail"], |applications| {
        applications.other_builds.push(build("apps/mail"));
    });
    assert!(
        refusal(&change(&mut repo, "mail", "apps/mail"))
            .1
            .contains("another deployment")
    );
    repo.policy.kustomize.edit_shared_files = true;
    assert_writes_below(&change(&mut repo, "mail", "apps/mail"), "apps/mail/");

    cover(&mut repo, &["apps/web/staging"], |applications| {
        applications
            .held
            .push(FolderPath::new("apps/web/base").unwrap());
    });
    assert_eq!(
        refusal(&change(&mut repo, "web", "apps/web/staging")).0,
        RefusalCode::AppliedElsewhere
    );
}

#[test]
fn a_new_object_goes_to_the_application_that_it_refers_to() {
    let mut repo = company();
    assert_writes_below(
        &create(&mut repo, &config("a", "configName: web")),
        "apps/web/staging/",
    );
    assert_writes_below(
        &create(&mut repo, &config("b", "configName: mail")),
        "apps/mail/",
    );
    assert_eq!(
        refusal(&create(&mut repo, &config("c", "k: one"))).0,
        RefusalCode::AmbiguousLayout
    );

    let elsewhere = create(
        &mut repo,
        &config("d", "configName: web").replace("demo", "other"),
    );
    assert_eq!(
        decision(&elsewhere),
        &Decision::LeftOut {
            why: Omission::NoApplication
        }
    );
}

#[test]
fn a_build_of_several_namespaces_without_a_workload_takes_no_new_object() {
    let mut repo = company().with(
        "apps/mail/other.yaml",
        &config("quota", "k: one").replace("demo", "other"),
    );
    assert_writes_below(
        &create(&mut repo, &config("a", "k: one")),
        "apps/web/staging/",
    );
    cover(&mut repo, &["apps/mail"], |_| ());
    assert_eq!(
        refusal(&create(&mut repo, &config("b", "configName: mail"))).0,
        RefusalCode::AmbiguousLayout
    );
}

#[test]
fn a_folder_of_jobs_leaves_a_new_object_to_the_application_that_keeps_running() {
    let workload = |version: &str, kind: &str| {
        format!(
            "apiVersion: {version}\nkind: {kind}\nmetadata: {{name: work, namespace: demo}}\nspec: {{template: {{}}}}\n"
        )
    };
    let mut repo = company()
        .with(
            "apps/mail/other.yaml",
            &config("quota", "k: one").replace("demo", "other"),
        )
        .with("apps/mail/work.yaml", &workload("apps/v1", "Deployment"))
        .with("apps/jobs/work.yaml", &workload("batch/v1", "Job"));
    cover(&mut repo, &["apps/mail", "apps/jobs"], |_| ());
    assert_writes_below(&create(&mut repo, &config("a", "k: one")), "apps/mail/");
}

#[test]
fn nothing_is_planned_before_the_appliers_are_known() {
    let mut repo = company();
    cover(&mut repo, &[], |applications| {
        applications.are_known = false;
    });
    assert_eq!(
        change(&mut repo, "mail", "apps/mail").folder.issues()[0].code,
        RefusalCode::AppliersUnknown
    );
}

#[test]
fn the_explanation_of_a_refusal_shows_no_withheld_password() {
    for withholds in [false, true] {
        let mut repo = company();
        repo.policy.kustomize = kustomize::WriteOptions::default();
        Arc::make_mut(&mut repo.policy.capture).withholds_passwords = withholds;
        let changed = edit(
            &repo,
            &config("web", "k: one"),
            &config("web", "password: q7Lm2x"),
        );

        let outcome = repo.plan(&event(changed), Mode::Explain);
        let explanation = outcome.explanations.objects.values().next().unwrap();
        let password = ShownValue::Value("q7Lm2x".into());
        let is_shown = explanation
            .differences
            .iter()
            .any(|difference| difference.live == password);
        assert_eq!(is_shown, !withholds);
    }
}

#[test]
fn a_plain_application_below_a_chart_is_written() {
    for edits_helm_values in [false, true] {
        let mut repo = TestRepo::new()
            .with("apps/all/Chart.yaml", "name: all\n")
            .with("apps/all/values.yaml", "{}\n")
            .with("apps/all/templates/mail.yaml", "{{ .Values.mail }}\n")
            .with("apps/all/mail/mail.yaml", &config("mail", "k: one"));
        repo.policy.edits_helm_values = edits_helm_values;
        Arc::make_mut(&mut repo.policy.capture).edits_only = true;
        cover(&mut repo, &["apps/all/mail"], |_| ());

        assert_writes_below(
            &change(&mut repo, "mail", "apps/all/mail"),
            "apps/all/mail/",
        );
        assert_writes_below(
            &create(&mut repo, &config("new", "k: one")),
            "apps/all/mail/",
        );
    }
}

#[test]
fn a_file_is_not_written_while_argo_cd_skips_it() {
    let mut repo = company();
    let document = config("mail", "k: one");
    assert_writes_below(&change(&mut repo, "mail", "apps/mail"), "apps/mail/");

    let skipped = format!("# +argocd:skip-file-rendering\n{document}");
    repo.put("apps/mail/mail.yaml", &skipped);
    change(&mut repo, "mail", "apps/mail");
    assert_eq!(repo.text("apps/mail/mail.yaml"), skipped);

    repo.put("apps/mail/mail.yaml", &document);
    assert_writes_below(
        &change(&mut repo, "mail", "apps/mail"),
        "apps/mail/mail.yaml",
    );
}

#[test]
fn a_controllers_object_is_not_taken_for_the_output_of_a_template() {
    let mut repo = company().with("apps/mail/team.yaml", &config("'${TEAM}'", "k: one"));
    repo.policy.kustomize.keep_substitutions = true;
    let created = "  managedFields:\n  - {manager: kube-controller-manager, operation: Update, time: '2026-01-01T00:00:00Z', fieldsV1: {'f:data': {'f:k': {}}}}\n";
    let live = config("generated", "k: one").replacen(
        "metadata:\n",
        &format!("metadata:\n  creationTimestamp: '2026-01-01T00:00:00Z'\n{created}"),
        1,
    );

    let outcome = repo.apply(&event(edit(&repo, &live, &live)));
    assert!(
        outcome.refusals().next().is_none() && outcome.differences.omitted.is_empty(),
        "{outcome:?}"
    );
}
