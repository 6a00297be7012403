{{/* Refuses what the schema cannot see: features that are not built, and values that contradict each other. */}}
{{- define "gitops-reverser.validate" -}}
{{- $notBuilt := dict
  "servers.metrics.tls.enabled" .Values.servers.metrics.tls.enabled
}}
{{- range $value, $enabled := $notBuilt }}
{{- if $enabled }}
{{- fail (printf "%s=true asks for a feature that is not built yet; leave it false" $value) }}
{{- end }}
{{- end }}
{{- if ne .Values.tls.mode "self" }}
{{- fail "tls.mode=secret asks for a feature that is not built yet; leave it self" }}
{{- end }}
{{- if gt (int .Values.replicaCount) 1 }}
{{- fail "replicaCount above 1 asks for a feature that is not built yet: replicas would not share the work; leave it 1" }}
{{- end }}
{{- if and (not .Values.serviceAccount.create) (not .Values.serviceAccount.name) }}
{{- fail "serviceAccount.create=false needs serviceAccount.name" }}
{{- end }}
{{- if and (not .Values.rbac.create) (or .Values.applierAccess.flux .Values.applierAccess.argocd) }}
{{- fail "applierAccess only adds RBAC rules and needs rbac.create=true" }}
{{- end }}
{{- if and (eq .Values.rbac.watchTypes.mode "selected") (not .Values.rbac.watchTypes.selected) }}
{{- fail "rbac.watchTypes.mode=selected needs at least one entry in rbac.watchTypes.selected" }}
{{- end }}
{{- if and (eq .Values.service.type "ExternalName") (not .Values.service.externalName) }}
{{- fail "service.type=ExternalName needs service.externalName" }}
{{- end }}
{{- with .Values.servers.receiver }}
{{- if and .enabled (not (hasSuffix (printf ":%d" (int .port)) .bindAddress)) }}
{{- fail "servers.receiver.port must be the port of servers.receiver.bindAddress" }}
{{- end }}
{{- end }}
{{- if and .Values.attribution.enabled (eq .Values.attribution.transport "redis") (not .Values.queue.redis.addr) }}
{{- fail "attribution.enabled=true needs queue.redis.addr, or attribution.transport=memory" }}
{{- end }}
{{- with .Values.servers.audit }}
{{- if and (include "gitops-reverser.servesAudit" $) (not (hasSuffix (printf ":%d" (int .port)) .bindAddress)) }}
{{- fail "servers.audit.port must be the port of servers.audit.bindAddress" }}
{{- end }}
{{- end }}
{{- if .Values.quickstart.enabled }}
{{- include "gitops-reverser.validateQuickstart" . }}
{{- end }}
{{- end }}

{{- define "gitops-reverser.validateQuickstart" -}}
{{- if not .Values.kubeProvider.create }}
{{- fail "quickstart.enabled=true mirrors through the chart's KubeProvider and needs kubeProvider.create=true" }}
{{- end }}
{{- with .Values.quickstart }}
{{- $needed := dict
  "namespace" .namespace
  "gitProvider.url" .gitProvider.url
  "gitBranch.branch" .gitBranch.branch
  "gitTarget.path" .gitTarget.path
  "watchRule.rules" .watchRule.rules
}}
{{- range $value, $given := $needed }}
{{- if not $given }}
{{- fail (printf "quickstart.enabled=true needs quickstart.%s" $value) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
