//! The table. The actions of a round run side by side, each on its own copy of an application.

use super::action::Application::{Billing, Blog, Cache, Gateway, Mail, Monitoring, Search, Shop};
use super::action::Effect::{self, Gone, Has, Lacks};
use super::action::Outcome::{Ignored, Kept, Told};
use super::action::Route::{PullRequests, Pushes};
use super::action::Step::{Admin, Edit, EditBeforeApply, Push, Wait};
use super::action::{Action, row};
use super::applier::Applier::{ArgoCd, Flux};
use super::layouts::{
    FILE_WITH_A_TOKEN, GENERATOR_FILE, LIST_ELEMENT, LITERAL_TEXT, PARENT_CHART, SHARED_FOLDER,
    SOURCE_FILE, VARIABLE,
};

const WEB: &str = "Deployment/web";
const WORKER: &str = "Deployment/worker";
const HOT_FIX: &str = "kubectl set image deploy/web web=example.com/web:fix";
const FIXED: Effect = Has(WEB, "[web].image=example.com/web:fix");
const DEBUG: &str = "kubectl set env deploy/web -c web LOG_LEVEL=debug";
const DEBUGS: Effect = Has(WEB, "[LOG_LEVEL].value=debug");
const WARNS: Effect = Has(WEB, "[LOG_LEVEL].value=warn");
const NEW_SECRET: &str = "kubectl create secret generic smtp --from-literal=key=example";
const HAS_SECRET: Effect = Has("Secret/smtp", "key=ZXhhbXBsZQ==");
const NEW_CONFIG: &str = "kubectl create configmap notes --from-literal=state=fresh";
const HAS_CONFIG: Effect = Has("ConfigMap/notes", "state=fresh");
/// Gives one release of the shared chart a second Deployment with the same image.
const WITH_WORKER: &str = r#"cd charts/service/templates
    (echo "{{- if eq .Release.Namespace \"$NAME\" }}"; sed 's/: web$/: worker/' deployment.yaml; echo '{{- end }}') > worker.yaml
    cd ../../..; sed -i "s/^version: .*/version: 1.1.0/" charts/service/Chart.yaml"#;
const ADD_REMOTE_FILE: &str = "sed -i 's/^#//' apps/$NAME/production/kustomization.yaml";

/// One action for each place that `spec.appliers.routes: All` adds.
#[rustfmt::skip]
pub(super) const PLACES: &[Action] = &[
    row("patch-in-the-applier", Mail, &[Edit(DEBUG)], Kept, DEBUGS).in_layout(SHARED_FOLDER)
        .released_by("sed -i 's/value: info/value: debug/' web.yaml", DEBUGS)
        .then_released_by("sed -i 's/value: debug/value: warn/' web.yaml", WARNS),
    row("image-in-the-applier", Mail, &[Edit("kubectl set image deploy/web web=example.com/web:1.2")], Kept, Has(WEB, "web:1.2")).in_layout(SHARED_FOLDER)
        .then_released_by("kustomize edit set image example.com/web:3.0", Has(WEB, "web:3.0")),
    row("values-in-the-applier", Cache, &[Edit(DEBUG)], Kept, DEBUGS).in_layout(SHARED_FOLDER).beside(Flux),
    row("variable-in-the-applier", Gateway, &[Edit(DEBUG)], Kept, DEBUGS).in_layout(VARIABLE),
    row("line-beside-a-token", Gateway, &[Edit(r#"kubectl patch configmap/proxy -p '{"data":{"proxy.conf":"host api.example.com\npool 8\n"}}'"#)],
        Kept, Has("ConfigMap/proxy", "pool 8\n")).in_layout(FILE_WITH_A_TOKEN),
    // Flux would not deploy the template without a new version of the chart.
    row("post-renderer", Cache, &[Edit(DEBUG)], Kept, DEBUGS).in_layout(LITERAL_TEXT).beside(Flux)
        .released_by("sed -i 's/value: info/value: debug/; s/^version: .*/version: 1.1.0/' ../chart/Chart.yaml ../chart/templates/*", DEBUGS)
        .then_released_by(r#"sed -i 's/tag: .*/tag: "2.0"/' image.yaml"#, Has(WEB, "web:2.0")),
    row("post-renderer-and-back", Cache, &[Edit(r#"kubectl patch deploy/web -p '{"spec":{"minReadySeconds":30}}'"#), Edit("kubectl patch deploy/web -p '{\"spec\":{\"minReadySeconds\":null}}'")],
        Kept, Lacks(WEB, "minReadySeconds")).beside(Flux)
        .then_released_by(r#"sed -i 's/tag: .*/tag: "3.0"/' image.yaml"#, Has(WEB, "web:3.0")),
    row("template-text", Cache, &[Edit(DEBUG)], Kept, DEBUGS).in_layout(LITERAL_TEXT).beside(ArgoCd),
    row("source-file", Cache, &[Edit(DEBUG)], Kept, DEBUGS).in_layout(SOURCE_FILE).beside(ArgoCd),
    row("parent-values", Cache, &[Edit(DEBUG)], Kept, DEBUGS).in_layout(PARENT_CHART).beside(ArgoCd),
    row("parent-image-and-new-key", Cache, &[Edit(HOT_FIX), Edit("kubectl scale deploy/web --replicas=3")], Kept, Has(WEB, "replicas=3")).and(FIXED)
        .in_layout(PARENT_CHART).beside(ArgoCd),
    row("list-element", Cache, &[Edit(DEBUG)], Kept, DEBUGS).in_layout(LIST_ELEMENT).beside(ArgoCd)
        .released_by(r#"sed -i 's/- tag: .*/- tag: "2.0"/' ../../../argocd/list-element.yaml"#, Has(WEB, "web:2.0")),
    row("generator-file", Cache, &[Edit(DEBUG)], Kept, DEBUGS).in_layout(GENERATOR_FILE).beside(ArgoCd),
];

#[rustfmt::skip]
pub(super) static ROUNDS: &[&[Action]] = &[
    &[
        row("image", Shop, &[Edit(HOT_FIX)], Kept, FIXED),
        row("memory-limit", Shop, &[Edit("kubectl set resources deploy/web -c web --limits=memory=1Gi")], Kept, Has(WEB, "limits.memory=1Gi")),
        row("variable-of-the-base", Shop, &[Edit(DEBUG)], Kept, DEBUGS),
        row("new-variable", Shop, &[Edit("kubectl set env deploy/worker TRACE=all")], Kept, Has(WORKER, "[TRACE].value=all")),
        row("remove-a-probe", Shop, &[Edit(r#"kubectl patch deploy/web --type=json -p '[{"op":"remove","path":"/spec/template/spec/containers/0/readinessProbe"}]'"#)],
            Kept, Lacks(WEB, "readinessProbe")),
        row("autoscaler-maximum", Shop, &[Edit(r#"kubectl patch hpa/web -p '{"spec":{"maxReplicas":30}}'"#)], Kept, Has("HorizontalPodAutoscaler/web", "maxReplicas=30")),
        row("suspend-a-cronjob", Mail, &[Edit(r#"kubectl patch cronjob/cleanup -p '{"spec":{"suspend":true}}'"#)], Kept, Has("CronJob/cleanup", "suspend=true")),
        row("fix-before-an-apply", Mail, &[EditBeforeApply(HOT_FIX)], Kept, FIXED).beside(Flux),
        row("password", Mail, &[Edit("kubectl set env deploy/web SMTP_PASSWORD=q7Lm2-example-Vx9")], Told, Has(WEB, "=q7Lm2-example-Vx9")).hiding("q7Lm2-example-Vx9"),
        row("secret-without-decryption", Mail, &[Edit(NEW_SECRET)], Told, HAS_SECRET).hiding("ZXhhbXBsZQ"),
        row("new-secret", Billing, &[Edit(NEW_SECRET)], Kept, HAS_SECRET).hiding("ZXhhbXBsZQ"),
        row("shielded-hot-fix", Mail, &[Edit("kubectl annotate deploy/web kustomize.toolkit.fluxcd.io/reconcile=disabled
            kubectl set image deploy/web web=example.com/web:fix")], Kept, FIXED).hiding("reconcile: disabled").beside(Flux),
        row("chart-replicas", Cache, &[Edit("kubectl scale deploy/web --replicas=3")], Kept, Has(WEB, "replicas=3")),
        row("chart-image", Cache, &[Edit(HOT_FIX)], Kept, FIXED),
        row("chart-variable", Search, &[Edit(DEBUG)], Kept, DEBUGS),
    ],
    &[
        row("sidecar-image", Shop, &[Edit("kubectl set image deploy/web proxy=example.com/proxy:1.1")], Kept, Has(WEB, "proxy:1.1"))
            .released_by("sed -i 's/proxy:.*/proxy:2.0/' ../base/web.yaml", Has(WEB, "proxy:2.0"))
            .then_released_by("sed -i 's/proxy:.*/proxy:3.0/' ../base/web.yaml", Has(WEB, "proxy:3.0")),
        row("variable-taken-over", Shop, &[Edit("kubectl set env deploy/worker TRACE=all")], Kept, Has(WORKER, "[TRACE].value=all"))
            .released_by(r"sed -i 's/^\( *\)  value: info/&\n\1- name: TRACE\n\1  value: all/' ../base/worker.yaml", Has(WORKER, "[TRACE].value=all"))
            .then_released_by("sed -i 's/value: all/value: errors/' ../base/worker.yaml", Has(WORKER, "[TRACE].value=errors")),
        row("chart-fix-superseded", Search, &[
            Push("echo apps/$NAME/production/image.yaml linguist-generated >> .gitattributes"),
            Edit("kubectl set image deploy/web web=example.com/web:1.2")], Kept, Has(WEB, "web:1.2"))
            .then_released_by("sed -i s/2.0/3.0/ image.yaml", Has(WEB, "web:3.0")),
        row("argument", Shop, &[Edit(r#"kubectl patch deploy/worker --type=json -p '[{"op":"replace","path":"/spec/template/spec/containers/0/args/1","value":"--threads=8"}]'"#)],
            Kept, Has(WORKER, "--threads=8"))
            .released_by("sed -i s/orders/returns/ ../base/worker.yaml", Has(WORKER, "--queue=returns")),
        row("generated-literal", Shop, &[Edit(r#"kubectl patch $(kubectl get configmaps -o name | grep settings) -p '{"data":{"CACHE_SECONDS":"60"}}'"#)],
            Kept, Has("ConfigMap/settings", "CACHE_SECONDS=60")),
        row("stop-under-an-autoscaler", Shop, &[Edit("kubectl scale deploy/web --replicas=0")], Told, Has(WEB, "replicas=0")),
        row("listed-image-and-variable", Blog, &[Edit("kubectl set image deploy/web web=example.com/web:fix; kubectl set env deploy/web LOG_LEVEL=debug")], Kept, FIXED).and(DEBUGS),
        row("listed-new-object", Blog, &[Edit(NEW_CONFIG)], Kept, HAS_CONFIG),
        row("short-password-name", Mail, &[Edit("kubectl set env deploy/web DB_PASS=Maple-Tide42")], Told, Has(WEB, "=Maple-Tide42")).hiding("Maple-Tide42"),
        row("host-with-password", Mail, &[Edit("kubectl set env deploy/web DB_HOST=standby DB_PASSWORD=r4Kp8-example-Zt1")], Told, Has(WEB, "[DB_HOST].value=standby")).hiding("r4Kp8-example-Zt1"),
        row("delete-a-network-policy", Mail, &[Edit("kubectl delete networkpolicy deny-egress --wait=false")], Told, Gone("NetworkPolicy/deny-egress")).with(Pushes),
        // A reviewer sees the deletion, so `init` has it proposed.
        row("propose-a-deletion", Mail, &[Edit("kubectl delete networkpolicy deny-egress --wait=false")], Kept, Gone("NetworkPolicy/deny-egress")).with(PullRequests),
        row("service-account", Mail, &[Edit("kubectl create serviceaccount sender; kubectl set serviceaccount deploy/web sender")], Kept, Has("ServiceAccount/sender", "kind=ServiceAccount"))
            .and(Has(WEB, "serviceAccountName=sender")),
        row("force-sync", Mail, &[Edit("kubectl annotate configmap/flags force-sync=1767225600")], Ignored, Has("ConfigMap/flags", "force-sync=1767225600")).excluded(),
        row("rotate-a-secret", Billing, &[Edit(r#"kubectl patch secret/database -p '{"stringData":{"password":"rotated"}}'"#)], Kept, Has("Secret/database", "password=cm90YXRlZA==")).hiding("cm90YXRlZA")
            .reverted_by(Flux),
        row("substituted-host", Gateway, &[Edit("kubectl set env deploy/web UPSTREAM=api.example.org")], Kept, Has(WEB, "=api.example.org")),
        row("chart-image-below-inline", Search, &[Edit(HOT_FIX)], Kept, FIXED),
        row("chart-without-a-value", Cache, &[Edit(r#"kubectl patch deploy/web -p '{"spec":{"minReadySeconds":30}}'"#)], Told, Has(WEB, "minReadySeconds=30")).beside(ArgoCd),
    ],
    &[
        row("rollout-undo", Shop, &[Edit(HOT_FIX), Edit("kubectl rollout undo deploy/web")], Kept, Has(WEB, "example.com/web:1.1")),
        row("scale-and-back", Shop, &[Edit("kubectl scale deploy/worker --replicas=0"), Edit("kubectl scale deploy/worker --replicas=1")], Kept, Has(WORKER, "replicas=1")),
        row("remove-a-key", Mail, &[Edit(r#"kubectl patch configmap/flags -p '{"data":{"digest":null}}'"#)], Kept, Lacks("ConfigMap/flags", "digest")),
        row("expose", Mail, &[Edit("kubectl expose deploy/web --port=80")], Kept, Has("Service/web", ".port=80")),
        row("debugging-deployment", Mail, &[Edit("kubectl create deployment debug --image=example.com/debug:1.0"), Edit("kubectl delete deployment debug --wait=false")],
            Kept, Gone("Deployment/debug")).reverted_by(ArgoCd),
        row("revoked-binding", Mail, &[Admin("kubectl create rolebinding incident --clusterrole=admin --user=visitor"), Admin("kubectl delete rolebinding incident --wait=false")],
            Kept, Gone("RoleBinding/incident")).reverted_by(ArgoCd),
        row("label-a-namespace", Mail, &[Admin("kubectl label namespace $NAME mesh=enabled")], Told, Has("Namespace/", "mesh=enabled")),
        row("reverted-dashboard-edit", Mail, &[Edit("kubectl set env deploy/web TRACE=all --field-manager=node-fetch"), Push("git revert -n $(git log -1 --format=%H apps/$NAME)")],
            Ignored, Has(WEB, "[TRACE].value=all")),
        row("ignored-count", Mail, &[
            Push(r"printf '    syncOptions: [RespectIgnoreDifferences=true]\n  ignoreDifferences: [{group: apps, kind: Deployment, jsonPointers: [/spec/replicas]}]\n' >> argocd/$NAME.yaml"),
            Edit("kubectl scale deploy/web --replicas=4")], Kept, Has(WEB, "replicas=4"))
            .released_by("sed -i 's/replicas: .*/replicas: 2/' web.yaml", Has(WEB, "replicas=2")).beside(ArgoCd),
        row("image-beside-a-token", Gateway, &[Edit(HOT_FIX)], Kept, FIXED),
        row("chart-memory-limit", Cache, &[Edit("kubectl set resources deploy/web --limits=memory=1Gi")], Kept, Has(WEB, "limits.memory=1Gi")),
        row("chart-fix-before-an-apply", Cache, &[EditBeforeApply(DEBUG)], Kept, DEBUGS).beside(Flux),
        row("new-beside-a-chart", Cache, &[Edit(NEW_CONFIG), Edit(r#"kubectl patch configmap/notes -p '{"data":{"state":"read"}}'"#)], Kept, Has("ConfigMap/notes", "state=read")),
        row("deleted-beside-a-chart", Search, &[Edit(NEW_CONFIG), Edit("kubectl delete configmap notes --wait=false")], Kept, Gone("ConfigMap/notes"))
            .reverted_by(ArgoCd),
    ],
    PLACES,
    // The remote file arrives last. If it stopped every new object, it would hide what else happens to those.
    &[
        row("remote-file", Monitoring, &[Push(ADD_REMOTE_FILE), Edit(HOT_FIX)], Kept, FIXED),
        row("remote-object", Monitoring, &[Push(ADD_REMOTE_FILE), Edit(r#"kubectl patch configmap/addon -p '{"data":{"level":"full"}}'"#)],
            Kept, Has("ConfigMap/addon", "level=full")),
        row("new-with-a-remote-file", Monitoring, &[Push(ADD_REMOTE_FILE), Edit(NEW_CONFIG)], Kept, HAS_CONFIG),
        row("new-beside-a-remote-file", Mail, &[Wait, Edit(NEW_CONFIG)], Kept, HAS_CONFIG),
        row("chart-side-effects", Cache, &[Push(WITH_WORKER), Edit(HOT_FIX)], Kept, FIXED).and(Has(WORKER, "[worker].image=example.com/web:fix")),
    ],
];

pub(super) fn named(name: &str) -> Option<&'static Action> {
    ROUNDS
        .iter()
        .copied()
        .flatten()
        .find(|action| action.name == name)
}
