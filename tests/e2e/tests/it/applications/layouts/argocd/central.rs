//! One Argo CD with self-heal for two clusters. The operator runs in the second, and may only read the first.

use anyhow::{Result, ensure};
use e2e::env::OPERATOR_NAMESPACE;
use serde_json::json;
use testkit::appliers::ArgoCd;
use testkit::{ControlPlane, Controllers};

use super::{application, set};
use crate::applications::argocd::{self, Deployer};
use crate::applications::company::{Company, TARGET};
use crate::applications::layouts::{
    deployment, expect_commit, expect_deployed, release_and_revert, write, write_chart,
};

const FLAGS: &str = "--kubeconfig=../both --applier-context=hub --applier-cluster=production";
const FLEET: &str = "{clusters: {selector: {matchLabels: {fleet: shops}}}}";
const OVERLAY: &str =
    "resources:\n  - ../base\nimages:\n  - name: example.com/web\n    newTag: v1\n";

struct Fleet {
    company: Company,
    hub: ControlPlane,
    deployer: Deployer,
}

impl Fleet {
    fn start() -> Result<Self> {
        ArgoCd::prepare_and_isolate()?;
        let values = json!({"helmValues": {"enabled": true}, "rbac": {"keepLive": true}, "attribution": {"appliers": ["deployer"]}});
        let company = Company::with_webhook_and(&values)?;
        let hub = ControlPlane::builder()
            .controllers(Controllers::Cluster)
            .start()?;
        let deployer = argocd::deploy(&company, &hub)?;
        argocd::connect(&company, &hub, &deployer, None)?;

        let in_hub = &deployer.kubectl;
        company.run(&format!(
            "kubectl create clusterrolebinding deployer --clusterrole=cluster-admin --user=deployer
            kubectl create namespace shop; {in_hub} create namespace shop
            kubectl create rolebinding ada -n shop --clusterrole=edit --user=ada
            {in_hub} create secret generic first --from-literal=name=first --from-literal=server=https://kubernetes.default.svc
            {in_hub} label secret first argocd.argoproj.io/secret-type=cluster fleet=shops tier=test
            {in_hub} label secret workload fleet=shops tier=live"
        ))?;
        Ok(Self {
            company,
            hub,
            deployer,
        })
    }

    fn deploy(&self) -> Result<()> {
        let healing = |text: String| text.replace("prune: false", "selfHeal: true");
        let for_each_cluster = |name, source| {
            healing(set(name, FLEET, source))
                .replace("'https://kubernetes.default.svc'", "'{{ .server }}'")
        };
        let mail = application("mail", "path: charts/till, helm: {releaseName: mail}").replace(
            "server: 'https://kubernetes.default.svc'",
            "name: production",
        );

        let source =
            "path: charts/till, helm: {releaseName: tax, valuesObject: {tag: '{{ .tag }}'}}";
        let tax = healing(set(
            "tax",
            "{list: {elements: [{name: production, tag: v1}]}}",
            source,
        ))
        .replace(
            "server: 'https://kubernetes.default.svc'",
            "name: production",
        );

        let workload = deployment("NAME", "{{ .Values.tag }}")
            .replace("{app: NAME}", "{app: 'NAME'}")
            .replace("NAME", "{{ .Release.Name }}");
        write_chart(&self.company, "till", "tag: v0\n", &workload)?;
        write(
            &self.company,
            &[
                ("root.yaml", &application("root", "path: sets")),
                ("sets/mail.yaml", &mail),
                ("sets/tax.yaml", &tax),
                (
                    "sets/web.yaml",
                    &for_each_cluster("web", "path: 'web/{{ .metadata.labels.tier }}'"),
                ),
                (
                    "sets/till.yaml",
                    &for_each_cluster(
                        "till",
                        "path: charts/till, helm: {releaseName: till, valueFiles: ['/clusters/{{ .name }}/till.yaml']}",
                    ),
                ),
                ("web/base/kustomization.yaml", "resources:\n  - web.yaml\n"),
                ("web/base/web.yaml", &deployment("web", "v0")),
                ("web/live/kustomization.yaml", OVERLAY),
                ("web/test/kustomization.yaml", OVERLAY),
                ("clusters/first/till.yaml", "tag: v1\n"),
                ("clusters/production/till.yaml", "tag: v1\n"),
            ],
        )?;

        let in_hub = &self.deployer.kubectl;
        self.company.push("")?;
        self.company.run(&format!("{in_hub} apply -f root.yaml"))?;
        self.company.wait_for(
            &format!("{in_hub} get applications -o jsonpath={{..operationState.phase}}"),
            &["Succeeded"; 7].join(" "),
        )
    }

    /// Takes the place of Argo CD's poll.
    fn fetch(&self) -> String {
        format!(
            "{} annotate applications --all --overwrite argocd.argoproj.io/refresh=normal",
            self.deployer.kubectl
        )
    }

    fn a_fix_lasts_until_the_next_release(&self, name: &str, file: &str) -> Result<()> {
        let (company, fix) = (&self.company, format!("fix-of-{name}"));
        company.run_as(
            "ada",
            &format!("kubectl set image deploy/{name} -n shop app=example.com/{name}:{fix}"),
        )?;

        // It has a deadline once it was kept in a write.
        let holds = format!(
            "kubectl get gittarget {TARGET} -n {OPERATOR_NAMESPACE} -o jsonpath={{.status.holds}}"
        );
        company.wait_to_read(None, &holds, "deadline")?;
        expect_deployed(company, "true", name, &fix)?;

        company.run_as("ada", "kubectl reverser save -n shop")?;
        expect_commit(company, &fix, &format!("1 1 {file}"))?;
        company.run(&self.fetch())?;
        company.wait_to_read(
            Some("ada"),
            &format!("kubectl reverser status -n shop deploy/{name}"),
            "deployed from",
        )?;
        company.wait_for(&holds, "")?;
        ensure!(
            company
                .run("kubectl get events -A --field-selector=reason=KeepLiveRequestFailed -o name")?
                .is_empty()
        );

        release_and_revert(
            company,
            (&self.fetch(), &format!("sed -i s/{fix}/released/ {file}")),
            name,
            &fix,
        )
    }

    fn an_override_in_the_ui_is_reported(&self) -> Result<()> {
        let set = |parameters| {
            let patch = json!({"spec": {"source": {"helm": {"parameters": parameters}}}});
            self.company.run(&format!(
                "{} patch application mail --type=merge --field-manager=argocd-server -p '{patch}'",
                self.deployer.kubectl
            ))
        };
        let status = format!("kubectl reverser status {FLAGS}");

        set(json!([{"name": "tag", "value": "from-the-ui"}]))?;
        let said = self.company.wait_to_read(
            None,
            &status,
            "is not in sync: Application argocd/mail: its spec.source.helm.parameters was changed",
        )?;
        ensure!(said.ends_with("exit 3\n"), "{said}");
        set(json!(null))?;
        self.company
            .wait_to_read(None, &status, "is in sync")
            .map(drop)
    }

    fn edits_are_recorded_while_it_does_not_answer(&self) -> Result<()> {
        let company = &self.company;
        company.shorten_window(OPERATOR_NAMESPACE, TARGET)?;
        self.hub.stop_api_server();
        company.run_as(
            "ada",
            "kubectl set image deploy/till -n shop app=example.com/till:in-the-outage",
        )?;

        company.wait_to_read(
            Some("ada"),
            "kubectl reverser status -n shop deploy/till",
            "in-the-outage",
        )?;
        let conditions = format!(
            "kubectl get gittarget {TARGET} -n {OPERATOR_NAMESPACE} -o jsonpath={{.status.conditions}}"
        );
        company.wait_to_read(
            None,
            &conditions,
            "while the management cluster cannot be read",
        )?;

        self.hub.restart_api_server()?;
        company.wait_for_commit("in-the-outage", "clusters/production/")
    }
}

#[test]
#[ignore = "suite argocd"]
fn a_fix_in_the_second_cluster_stays_live_and_leaves_the_first_alone() -> Result<()> {
    let mut fleet = Fleet::start()?;
    fleet.deploy()?;
    fleet.company.env.start_operator()?;
    let company = &fleet.company;

    let scenario = || {
        let said = company.init(FLAGS)?;
        ensure!(
            said.contains("create role gitops-reverser --verb=get,list")
                && !said.contains("Warning"),
            "{said}"
        );
        let window =
            json!({"spec": {"commit": {"window": {"idleTimeout": "1h", "maxDuration": "1h"}}}});
        company.run(&format!(
            "kubectl patch gittarget {TARGET} -n {OPERATOR_NAMESPACE} --type=merge -p '{window}'"
        ))?;

        fleet.a_fix_lasts_until_the_next_release("web", "web/live/kustomization.yaml")?;
        fleet.a_fix_lasts_until_the_next_release("till", "clusters/production/till.yaml")?;
        fleet.a_fix_lasts_until_the_next_release("tax", "sets/tax.yaml")?;
        let of_first = format!(
            "{} get deployments -n shop -o jsonpath={{..image}}",
            fleet.deployer.kubectl
        );
        company.wait_for(&of_first, "example.com/till:v1 example.com/web:v1")?;

        fleet.an_override_in_the_ui_is_reported()?;
        fleet.edits_are_recorded_while_it_does_not_answer()
    };
    company.explain(scenario())
}
