{{/* Every setting of the operator as one flag, in the order of docs/reference/flags.md. */}}
{{- define "gitops-reverser.flags" -}}
{{- $manager := .Values.controllerManager -}}
{{- $audit := .Values.servers.audit -}}
{{- $attribution := .Values.attribution -}}
{{- $redis := .Values.queue.redis -}}
- --in-cluster-kube-providers={{ include "gitops-reverser.inClusterKubeProviders" . }}
- --additional-sensitive-resources={{ join "," $manager.additionalSensitiveResources }}
- --insecure-kubeconfig-exec={{ $manager.insecureKubeconfigExec }}
- --insecure-kubeconfig-tls={{ $manager.insecureKubeconfigTLS }}
- --data-dir=/var/lib/gitops-reverser
{{- if .Values.persistence.enabled }}
- --data-dir-persistent=true
{{- end }}
{{- $journal := include "gitops-reverser.journalStore" . }}
{{- if ne $journal "file" }}
- --journal={{ $journal }}
{{- end }}
- --branch-buffer-max-size={{ $manager.branchBufferMaxSize }}
- --git-refresh-interval={{ .Values.git.refreshInterval }}
- --git-push-interval={{ .Values.git.pushInterval }}
- --git-call-timeout={{ .Values.git.callTimeout }}
- --git-cycle-timeout={{ .Values.git.cycleTimeout }}
- --insecure-allow-git-http={{ $manager.insecureAllowGitHTTP }}
- --default-known-hosts-configmap={{ $manager.defaultKnownHostsConfigMap }}
- --insecure-allow-missing-known-hosts={{ $manager.insecureAllowMissingKnownHosts }}
{{- with $manager.recordSteps }}
- --record-steps={{ . }}
{{- end }}
{{- if (.Values.helmValues).enabled }}
- --helm-program=/helm
- --helm-chart-sources={{ join "," .Values.helmValues.chartSources }}
{{- if .Values.helmValues.followSources }}
- --helm-follow-sources=true
{{- end }}
{{- end }}
- --api-bind-address={{ .Values.servers.api.bindAddress }}
- --api-tls-mode={{ ternary "self" "secret" (eq .Values.tls.mode "self") }}
{{- if or .Values.tls.secretName (ne .Values.tls.mode "self") }}
- --api-tls-secret={{ include "gitops-reverser.apiSecret" . }}
{{- end }}
- --api-service={{ include "gitops-reverser.apiService" . }}
- --api-registration={{ .Values.apiservice.registration }}
- --api-unavailable-timeout={{ .Values.apiservice.unavailableTimeout }}
{{- if .Values.rbac.create }}
- --api-owner={{ include "gitops-reverser.fullname" . }}
{{- end }}
- --health-probe-bind-address={{ .Values.servers.healthProbe.bindAddress }}
- --metrics-bind-address={{ .Values.servers.metrics.bindAddress }}
- --metrics-insecure={{ not .Values.servers.metrics.tls.enabled }}
{{- if .Values.servers.metrics.tls.secretName }}
- --metrics-cert-path=/etc/gitops-reverser/metrics
{{- end }}
- --enable-http2={{ .Values.servers.enableHTTP2 }}
- --replica-count={{ .Values.replicaCount }}
- --leader-elect={{ .Values.leaderElection.enabled }}
- --leader-elect-resource-name={{ include "gitops-reverser.fullname" . }}
- --leader-elect-lease-duration={{ .Values.leaderElection.leaseDuration }}
{{- /* The successor of such a Pod starts only after it. */}}
{{- $isRecreated := contains "Recreate" (include "gitops-reverser.strategy" .) }}
{{- $isAlone := and (eq (int .Values.replicaCount) 1) (include "gitops-reverser.isExclusive" .) }}
{{- if and (include "gitops-reverser.admissionWebhook" .) (not $isRecreated) (not $isAlone) }}
- --successor-timeout={{ .Values.leaderElection.successorTimeout | default "45s" }}
{{- end }}
- --commit-request-ttl={{ $manager.commitRequestTTL }}
{{- with include "gitops-reverser.admissionWebhook" . }}
- --author-admission-webhook={{ . }}
{{- end }}
{{- with $attribution.authorMapping }}
- --author-mapping={{ toRawJson . }}
{{- end }}
{{- with $attribution.appliers }}
- --applier-users={{ join "," . }}
{{- end }}
{{- with $attribution.controllers }}
- --controller-users={{ join "," . }}
{{- end }}
- --author-attribution={{ $attribution.enabled }}
- --author-attribution-transport={{ $attribution.transport }}
- --author-attribution-ttl={{ $attribution.ttl }}
- --author-attribution-grace={{ $attribution.grace }}
- --author-attribution-max-facts-per-type={{ int $attribution.maxFactsPerType }}
- --author-attribution-max-facts={{ int $attribution.maxFacts }}
- --author-attribution-collection-window={{ $attribution.collectionWindow }}
- --author-attribution-collection-uid-cap={{ int $attribution.collectionUIDCap }}
- --author-attribution-audit-route-annotation-key={{ $attribution.auditRouteAnnotationKey }}
- --audit-bind-address={{ $audit.bindAddress }}
- --audit-bind-routes={{ $audit.bindRoutes }}
{{- if include "gitops-reverser.servesAudit" . }}
- --audit-cert-path=/etc/gitops-reverser/audit
- --audit-client-ca-path=/etc/gitops-reverser/audit
- --audit-client-ca-name=ca.crt
{{- end }}
- --audit-max-request-body-bytes={{ int $audit.maxRequestBodyBytes }}
- --audit-read-timeout={{ $audit.timeouts.read }}
- --audit-write-timeout={{ $audit.timeouts.write }}
- --audit-idle-timeout={{ $audit.timeouts.idle }}
- --receiver-bind-address={{ ternary .Values.servers.receiver.bindAddress "0" .Values.servers.receiver.enabled }}
- --redis-addr={{ $redis.addr }}
- --redis-username={{ $redis.auth.username }}
- --redis-db={{ int $redis.db }}
- --redis-key-prefix={{ $redis.keyPrefix }}
{{- if $redis.addr }}
- --redis-insecure={{ not $redis.tls.enabled }}
{{- with $redis.tls.caFile }}
- --redis-ca-file={{ . }}
{{- end }}
{{- end }}
- --zap-log-level={{ .Values.logging.level }}
- --zap-devel={{ .Values.logging.development }}
- --zap-encoder={{ .Values.logging.encoder }}
- --zap-stacktrace-level={{ .Values.logging.stacktraceLevel }}
- --zap-time-encoding={{ .Values.logging.timeEncoding }}
{{- end }}
