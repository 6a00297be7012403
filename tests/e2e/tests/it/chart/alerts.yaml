# Input of `promtool test rules`. Each alert has a case in which it fires, and a similar one in which it must not.
rule_files: [rules.json]
evaluation_interval: 1m
tests:
  - name: no leader
    interval: 1m
    input_series:
      - series: gitopsreverser_leader{job="gitops-reverser-metrics", namespace="ops", pod="a"}
        values: 1x9 0x30
      - series: gitopsreverser_leader{job="gitops-reverser-metrics", namespace="ops", pod="b"}
        values: 0x11 1x9 0x20
      - series: gitopsreverser_leader{job="gitops-reverser-metrics", namespace="another-release"}
        values: 1x40
    promql_expr_test:
      - {expr: 'count(ALERTS{alertstate="firing"})', eval_time: 11m, exp_samples: []}
      - {expr: count(ALERTS), eval_time: 20m, exp_samples: []}
    alert_rule_test:
      - alertname: GitOpsReverserNoLeader
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: No replica of GitOps Reverser is working, or none is scraped.
              description: Changes are not mirrored. Check the Pods, their logs and the Lease.

  - name: branches
    interval: 1m
    input_series:
      - series: gitopsreverser_git_retained_oldest_timestamp_seconds{job="gitops-reverser-metrics", namespace="ops", gitbranch_namespace="shop", gitbranch_name="stuck"}
        values: 60x20
      - series: gitopsreverser_git_retained_oldest_timestamp_seconds{job="gitops-reverser-metrics", namespace="ops", gitbranch_namespace="shop", gitbranch_name="busy"}
        values: 0+60x20
      - series: gitopsreverser_journal_failing{job="gitops-reverser-metrics", namespace="ops", gitbranch_namespace="shop", gitbranch_name="stuck"}
        values: 1x20
      - series: gitopsreverser_journal_failing{job="gitops-reverser-metrics", namespace="ops", gitbranch_namespace="shop", gitbranch_name="busy"}
        values: 0x12 1x7
    alert_rule_test:
      - {alertname: GitOpsReverserWritesNotPublished, eval_time: 10m, exp_alerts: []}
      - alertname: GitOpsReverserWritesNotPublished
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: critical, namespace: ops, gitbranch_namespace: shop, gitbranch_name: stuck}
            exp_annotations:
              summary: Accepted changes have not been pushed for ten minutes.
              description: Run kubectl describe gitbranch stuck -n shop.
      - alertname: GitOpsReverserJournalFailing
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: ops, gitbranch_namespace: shop, gitbranch_name: stuck}
            exp_annotations:
              summary: The journal cannot be written, so a crash would lose the authors of pending changes.
              description: Run kubectl describe gitbranch stuck -n shop.

  - name: targets
    interval: 1m
    input_series:
      # A new reason or a new leader does not restart the wait.
      - series: gitopsreverser_resource_condition{job="gitops-reverser-metrics", namespace="ops", pod="a", kind="GitTarget", resource_namespace="shop", resource_name="apps", type="Stalled", status="True", reason="One"}
        values: 1x5 stale
      - series: gitopsreverser_resource_condition{job="gitops-reverser-metrics", namespace="ops", pod="b", kind="GitTarget", resource_namespace="shop", resource_name="apps", type="Stalled", status="True", reason="Other"}
        values: _x6 1x30
      - series: gitopsreverser_resource_condition{job="gitops-reverser-metrics", namespace="ops", kind="GitTarget", resource_namespace="shop", resource_name="slow", type="Stalled", status="True"}
        values: 0x40
      - series: gitopsreverser_resource_condition{job="gitops-reverser-metrics", namespace="ops", kind="GitTarget", resource_namespace="shop", resource_name="slow", type="Stalled", status="False"}
        values: 1x40
      - series: gitopsreverser_resource_condition{job="gitops-reverser-metrics", namespace="ops", kind="GitTarget", resource_namespace="shop", resource_name="slow", type="Reconciling", status="True"}
        values: 1x40
      - series: gitopsreverser_watch_types{job="gitops-reverser-metrics", namespace="ops", gittarget_namespace="shop", gittarget_name="apps", state="blocked"}
        values: 2x20
      - series: gitopsreverser_watch_types{job="gitops-reverser-metrics", namespace="ops", gittarget_namespace="shop", gittarget_name="slow", state="blocked"}
        values: 0x20
      - series: gitopsreverser_watch_types{job="gitops-reverser-metrics", namespace="ops", gittarget_namespace="shop", gittarget_name="slow", state="streaming"}
        values: 5x20
    alert_rule_test:
      - alertname: GitOpsReverserTargetStalled
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: ops, resource_namespace: shop, resource_name: apps}
            exp_annotations:
              summary: A GitTarget cannot continue until somebody fixes it.
              description: Run kubectl describe gittarget apps -n shop.
      - {alertname: GitOpsReverserTargetNotReady, eval_time: 20m, exp_alerts: []}
      - alertname: GitOpsReverserTargetNotReady
        eval_time: 35m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: ops, resource_namespace: shop, resource_name: slow}
            exp_annotations:
              summary: A GitTarget has been waiting or retrying for half an hour.
              description: Run kubectl describe gittarget slow -n shop.
      - alertname: GitOpsReverserWatchDown
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: ops, gittarget_namespace: shop, gittarget_name: apps}
            exp_annotations:
              summary: A watch does not run, so changes of its objects are not seen.
              description: Run kubectl describe gittarget apps -n shop.

  - name: unwritten changes
    interval: 1m
    input_series:
      - series: gitopsreverser_git_unwritten_changes{job="gitops-reverser-metrics", namespace="ops", gittarget_namespace="shop", gittarget_name="apps", reason="Leftover"}
        values: 2x10
      - series: gitopsreverser_git_unwritten_changes{job="gitops-reverser-metrics", namespace="ops", gittarget_namespace="shop", gittarget_name="fixed", reason="Leftover"}
        values: 1x3 stale
    alert_rule_test:
      - {alertname: GitOpsReverserChangesNotWritten, eval_time: 3m, exp_alerts: []}
      - alertname: GitOpsReverserChangesNotWritten
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: ops, gittarget_namespace: shop, gittarget_name: apps, reason: Leftover}
            exp_annotations:
              summary: Changes in the cluster are not written to Git.
              description: Run kubectl get refusals -n shop -o yaml for the objects and remedies.

  - name: lost edits
    interval: 1m
    input_series:
      - series: gitopsreverser_git_lost_edits_total{job="gitops-reverser-metrics", namespace="ops", gittarget_namespace="shop", gittarget_name="first", reason="NotWatched"}
        values: _x40 1x50
      - series: gitopsreverser_git_lost_edits_total{job="gitops-reverser-metrics", namespace="ops", gittarget_namespace="shop", gittarget_name="again", reason="NotWatched"}
        values: 1x39 2x50
      - series: gitopsreverser_git_lost_edits_total{job="gitops-reverser-metrics", namespace="ops", gittarget_namespace="shop", gittarget_name="earlier", reason="NotWatched"}
        values: 1x90
    alert_rule_test:
      - {alertname: GitOpsReverserEditsLost, eval_time: 35m, exp_alerts: []}
      - alertname: GitOpsReverserEditsLost
        eval_time: 45m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: ops, gittarget_namespace: shop, gittarget_name: first, reason: NotWatched}
            exp_annotations:
              summary: An edit was reverted before it reached Git, or its object is not watched.
              description: Run kubectl reverser status for the objects and remedies.
          - exp_labels: {severity: warning, namespace: ops, gittarget_namespace: shop, gittarget_name: again, reason: NotWatched}
            exp_annotations:
              summary: An edit was reverted before it reached Git, or its object is not watched.
              description: Run kubectl reverser status for the objects and remedies.
      - {alertname: GitOpsReverserEditsLost, eval_time: 80m, exp_alerts: []}

  - name: authors
    interval: 1m
    input_series:
      - series: gitopsreverser_git_commits_total{job="gitops-reverser-metrics", namespace="ops", author_kind="user"}
        values: 0+20x100
      - series: gitopsreverser_git_commits_total{job="gitops-reverser-metrics", namespace="ops", author_kind="unresolved"}
        values: 0+1x50 60+10x50
    alert_rule_test:
      - {alertname: GitOpsReverserAuthorsUnresolved, eval_time: 50m, exp_alerts: []}
      - alertname: GitOpsReverserAuthorsUnresolved
        eval_time: 90m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: ops}
            exp_annotations:
              summary: More than a tenth of the commits have no resolved author.
              description: Admission reviews or audit events are missing or late. Check the conditions in kubectl describe kubeproviders -A.

  - name: appliers
    interval: 1m
    input_series:
      - series: gitopsreverser_resource_condition{job="gitops-reverser-metrics", namespace="ops", pod="a", kind="FluxClaim", resource_namespace="shop", resource_name="apps", type="Applied", status="False", reason="ApplyFailed"}
        values: 0x4 1x25
      - series: gitopsreverser_resource_condition{job="gitops-reverser-metrics", namespace="ops", pod="a", kind="FluxClaim", resource_namespace="shop", resource_name="busy", type="Applied", status="Unknown", reason="Applying"}
        values: 1x30
    alert_rule_test:
      - {alertname: GitOpsReverserApplyStuck, eval_time: 14m, exp_alerts: []}
      - alertname: GitOpsReverserApplyStuck
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: ops, claim_kind: FluxClaim, claim_namespace: shop, claim_name: apps}
            exp_annotations:
              summary: A claim has kept commits from being applied for ten minutes.
              description: Run kubectl describe FluxClaim apps -n shop.

  - name: extension API
    interval: 1m
    input_series:
      - series: gitopsreverser_apiservice_available{job="gitops-reverser-metrics", namespace="ops", apiservice="v1alpha1.views.configbutler.ai"}
        values: 0x2 1x7 0x20
      - series: gitopsreverser_certificate_expiry_timestamp_seconds{job="gitops-reverser-metrics", namespace="ops", server="api"}
        values: 2592000x30
      - series: gitopsreverser_certificate_expiry_timestamp_seconds{job="gitops-reverser-metrics", namespace="ops", server="audit"}
        values: 500000x30
    alert_rule_test:
      - {alertname: GitOpsReverserAPIUnavailable, eval_time: 2m, exp_alerts: []}
      - alertname: GitOpsReverserAPIUnavailable
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: critical, namespace: ops, apiservice: v1alpha1.views.configbutler.ai}
            exp_annotations:
              summary: The API server cannot reach the extension API. While it is registered, namespace deletions hang.
              description: Run kubectl describe apiservice v1alpha1.views.configbutler.ai, and allow traffic from the control plane to the API port.
      - alertname: GitOpsReverserCertificateExpiring
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: ops, server: audit}
            exp_annotations:
              summary: A serving certificate expires within seven days.
              description: Renew the certificate of the audit listener, or find out why its issuer does not.
