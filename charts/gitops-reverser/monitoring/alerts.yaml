# A Prometheus rule file. The chart turns it into a PrometheusRule and replaces the job matcher.
groups:
  - name: gitops-reverser
    rules:
      - alert: GitOpsReverserNoLeader
        expr: absent(gitopsreverser_leader{job="gitops-reverser-metrics"} == 1)
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: No replica of GitOps Reverser is working, or none is scraped.
          description: Changes are not mirrored. Check the Pods, their logs and the Lease.
      - alert: GitOpsReverserWritesNotPublished
        expr: >-
          time() - min by (namespace, gitbranch_namespace, gitbranch_name)
          (gitopsreverser_git_retained_oldest_timestamp_seconds{job="gitops-reverser-metrics"}) > 600
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Accepted changes have not been pushed for ten minutes.
          description: Run kubectl describe gitbranch {{ $labels.gitbranch_name }} -n {{ $labels.gitbranch_namespace }}.
      - alert: GitOpsReverserJournalFailing
        expr: >-
          max by (namespace, gitbranch_namespace, gitbranch_name)
          (gitopsreverser_journal_failing{job="gitops-reverser-metrics"}) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The journal cannot be written, so a crash would lose the authors of pending changes.
          description: Run kubectl describe gitbranch {{ $labels.gitbranch_name }} -n {{ $labels.gitbranch_namespace }}.
      - alert: GitOpsReverserTargetStalled
        expr: >-
          max by (namespace, resource_namespace, resource_name)
          (gitopsreverser_resource_condition{job="gitops-reverser-metrics", kind="GitTarget", type="Stalled", status="True"}) == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A GitTarget cannot continue until somebody fixes it.
          description: Run kubectl describe gittarget {{ $labels.resource_name }} -n {{ $labels.resource_namespace }}.
      - alert: GitOpsReverserTargetNotReady
        expr: >-
          max by (namespace, resource_namespace, resource_name)
          (gitopsreverser_resource_condition{job="gitops-reverser-metrics", kind="GitTarget", type="Reconciling", status="True"}) == 1
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: A GitTarget has been waiting or retrying for half an hour.
          description: Run kubectl describe gittarget {{ $labels.resource_name }} -n {{ $labels.resource_namespace }}.
      - alert: GitOpsReverserChangesNotWritten
        expr: >-
          max by (namespace, gittarget_namespace, gittarget_name, reason)
          (gitopsreverser_git_unwritten_changes{job="gitops-reverser-metrics"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Changes in the cluster are not written to Git.
          description: Run kubectl get refusals -n {{ $labels.gittarget_namespace }} -o yaml for the objects and remedies.
      - alert: GitOpsReverserEditsLost
        # The second part is for a series that begins with its first loss.
        expr: >-
          sum by (namespace, gittarget_namespace, gittarget_name, reason) (
          increase(gitopsreverser_git_lost_edits_total{job="gitops-reverser-metrics"}[30m]) > 0
          or (gitopsreverser_git_lost_edits_total{job="gitops-reverser-metrics"}
          unless gitopsreverser_git_lost_edits_total{job="gitops-reverser-metrics"} offset 30m))
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: An edit was reverted before it reached Git, or its object is not watched.
          description: Run kubectl reverser status for the objects and remedies.
      - alert: GitOpsReverserWatchDown
        expr: >-
          max by (namespace, gittarget_namespace, gittarget_name)
          (gitopsreverser_watch_types{job="gitops-reverser-metrics", state="blocked"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A watch does not run, so changes of its objects are not seen.
          description: Run kubectl describe gittarget {{ $labels.gittarget_name }} -n {{ $labels.gittarget_namespace }}.
      - alert: GitOpsReverserAuthorsUnresolved
        expr: >-
          sum by (namespace) (rate(gitopsreverser_git_commits_total{job="gitops-reverser-metrics", author_kind="unresolved"}[30m]))
          / sum by (namespace) (rate(gitopsreverser_git_commits_total{job="gitops-reverser-metrics"}[30m])) > 0.1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: More than a tenth of the commits have no resolved author.
          description: Admission reviews or audit events are missing or late. Check the conditions in kubectl describe kubeproviders -A.
      - alert: GitOpsReverserApplyStuck
        expr: >-
          max by (namespace, claim_kind, claim_namespace, claim_name) (label_replace(label_replace(label_replace(
          gitopsreverser_resource_condition{job="gitops-reverser-metrics", kind!="GitTarget", type="Applied", status="False"},
          "claim_kind", "$1", "kind", "(.*)"), "claim_namespace", "$1", "resource_namespace", "(.*)"),
          "claim_name", "$1", "resource_name", "(.*)")) == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A claim has kept commits from being applied for ten minutes.
          description: Run kubectl describe {{ $labels.claim_kind }} {{ $labels.claim_name }} -n {{ $labels.claim_namespace }}.
      - alert: GitOpsReverserAPIUnavailable
        expr: max by (namespace, apiservice) (gitopsreverser_apiservice_available{job="gitops-reverser-metrics"}) == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: The API server cannot reach the extension API. While it is registered, namespace deletions hang.
          description: Run kubectl describe apiservice {{ $labels.apiservice }}, and allow traffic from the control plane to the API port.
      - alert: GitOpsReverserCertificateExpiring
        expr: >-
          min by (namespace, server) (gitopsreverser_certificate_expiry_timestamp_seconds{job="gitops-reverser-metrics"})
          - time() < 7 * 86400
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: A serving certificate expires within seven days.
          description: Renew the certificate of the {{ $labels.server }} listener, or find out why its issuer does not.
