{{/* The name of the chart, or what overrides it. */}}
{{- define "gitops-reverser.name" -}}
{{- default .Chart.Name .Values.nameOverride | trunc 63 | trimSuffix "-" }}
{{- end }}

{{/* The first part of every object's name. */}}
{{- define "gitops-reverser.fullname" -}}
{{- if .Values.fullnameOverride }}
{{- .Values.fullnameOverride | trunc 52 | trimSuffix "-" }}
{{- else }}
{{- $name := include "gitops-reverser.name" . }}
{{- if contains $name .Release.Name }}
{{- .Release.Name | trunc 52 | trimSuffix "-" }}
{{- else }}
{{- printf "%s-%s" .Release.Name $name | trunc 52 | trimSuffix "-" }}
{{- end }}
{{- end }}
{{- end }}

{{/* What the Deployment and the Services select by. Never changes, because a selector cannot. */}}
{{- define "gitops-reverser.selectorLabels" -}}
app.kubernetes.io/name: {{ include "gitops-reverser.name" . }}
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{/* A version as a label value, which allows no plus sign. Flux appends one and a commit id. */}}
{{- define "gitops-reverser.labelValue" -}}
{{- . | replace "+" "_" | trunc 63 | trimAll "-_." | quote }}
{{- end }}

{{/* The labels of every object. */}}
{{- define "gitops-reverser.labels" -}}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | include "gitops-reverser.labelValue" }}
{{ include "gitops-reverser.selectorLabels" . }}
app.kubernetes.io/version: {{ include "gitops-reverser.labelValue" .Chart.AppVersion }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{/* The name of the ServiceAccount that the Pod runs as. */}}
{{- define "gitops-reverser.serviceAccountName" -}}
{{- if .Values.serviceAccount.create }}
{{- default (include "gitops-reverser.fullname" .) .Values.serviceAccount.name }}
{{- else }}
{{- .Values.serviceAccount.name }}
{{- end }}
{{- end }}

{{/* Not empty when a server listens at the address. */}}
{{- define "gitops-reverser.listens" -}}
{{- if not (has (toString .) (list "" "0")) }}yes{{ end }}
{{- end }}

{{/* Not empty when the audit listener runs. */}}
{{- define "gitops-reverser.servesAudit" -}}
{{- if .Values.attribution.enabled }}{{ include "gitops-reverser.listens" .Values.servers.audit.bindAddress }}{{ end }}
{{- end }}

{{/* Not empty when the extension API is served and registered. */}}
{{- define "gitops-reverser.registersAPI" -}}
{{- if ne .Values.apiservice.registration "none" }}{{ include "gitops-reverser.listens" .Values.servers.api.bindAddress }}{{ end }}
{{- end }}

{{/*
The name of the ValidatingWebhookConfiguration that names authors; empty when that is off.
auto never turns it on at an upgrade, which would put user names into Git unasked. Without a cluster every rendering
looks like a first installation, so there lookup finds no Service and auto is off.
*/}}
{{- define "gitops-reverser.admissionWebhook" -}}
{{- $name := printf "%s-authors" (include "gitops-reverser.fullname" .) }}
{{- $enabled := toString (.Values.attribution.admission).enabled }}
{{- if eq $enabled "true" }}
{{- $name }}
{{- else if and (eq $enabled "auto") (include "gitops-reverser.registersAPI" .) .Values.rbac.create }}
{{- if .Release.IsUpgrade }}
{{- if lookup "admissionregistration.k8s.io/v1" "ValidatingWebhookConfiguration" "" $name }}{{ $name }}{{ end }}
{{- else if not .Values.attribution.enabled }}
{{- if lookup "v1" "Service" "default" "kubernetes" }}{{ $name }}{{ end }}
{{- end }}
{{- end }}
{{- end }}

{{/*
The name of the MutatingWebhookConfiguration of spec.keepLive; empty when that is off. An upgrade with --reuse-values
does not get the defaults of new values, so an unset one counts as auto.
*/}}
{{- define "gitops-reverser.keepLiveWebhook" -}}
{{- $name := include "gitops-reverser.admissionWebhook" . }}
{{- $admission := .Values.attribution.admission | default dict }}
{{- $enabled := toString $admission.keepLive }}
{{- $isGuarded := and $name (ne (toString $admission.guard) "false") }}
{{- if eq $enabled "true" }}
{{- if not $name }}
{{- fail "attribution.admission.keepLive=true needs the admission webhook; set attribution.admission.enabled=true" }}
{{- end }}
{{- $name }}
{{- else if and $isGuarded (ne $enabled "false") }}
{{- $role := printf "%s-keep-live" (include "gitops-reverser.fullname" .) }}
{{- if include "gitops-reverser.isRoleEnabled" (dict "root" . "value" "keepLive" "role" $role) }}{{ $name }}{{ end }}
{{- end }}
{{- end }}

{{/*
Not empty when the value rbac.VALUE turns on a ClusterRole. auto never widens rights at an upgrade. Without a cluster every
rendering looks like a first installation, so there lookup finds no Service and auto is off.
*/}}
{{- define "gitops-reverser.isRoleEnabled" -}}
{{- $rbac := .root.Values.rbac }}
{{- $enabled := toString (get $rbac .value) }}
{{- if eq $enabled "true" }}
{{- if not $rbac.create }}
{{- fail (printf "rbac.%s=true needs rbac.create=true; set that, or create the roles yourself and unset rbac.%s" .value .value) }}
{{- end }}yes
{{- else if and (eq $enabled "auto") $rbac.create }}
{{- if .root.Release.IsUpgrade }}
{{- if lookup "rbac.authorization.k8s.io/v1" "ClusterRole" "" .role }}yes{{ end }}
{{- else if lookup "v1" "Service" "default" "kubernetes" }}yes{{ end }}
{{- end }}
{{- end }}

{{/*
The value of --journal. With auto, an upgrade keeps the Secrets if it has them, and does not get them otherwise. A
rendering without a cluster counts as a first installation.
*/}}
{{- define "gitops-reverser.journalStore" -}}
{{- $store := .Values.journal.store }}
{{- if eq $store "auto" }}
{{- $store = "file" }}
{{- if and .Values.leaderElection.enabled .Values.rbac.create (not .Values.persistence.enabled) }}
{{- $running := lookup "apps/v1" "Deployment" .Release.Namespace (include "gitops-reverser.fullname" .) }}
{{- if or (not $running) (contains "--journal=secrets" (toJson $running.spec)) }}
{{- $store = "secrets" }}
{{- end }}
{{- end }}
{{- end }}
{{- $store }}
{{- end }}

{{/* The KubeProviders that may use the operator's own identity, the chart's own among them. */}}
{{- define "gitops-reverser.inClusterKubeProviders" -}}
{{- $providers := .Values.controllerManager.inClusterKubeProviders }}
{{- if and .Values.kubeProvider.create (not .Values.kubeProvider.secretRef.name) }}
{{- $providers = append $providers (printf "%s/%s" .Release.Namespace .Values.kubeProvider.name) }}
{{- end }}
{{- $providers | uniq | join "," }}
{{- end }}

{{/* The Service in front of the extension API, as the operator's flag takes it. */}}
{{- define "gitops-reverser.apiService" -}}
{{- $port := int .Values.service.ports.api }}
{{- printf "%s/%s" .Release.Namespace (include "gitops-reverser.fullname" .) }}
{{- if ne $port 443 }}:{{ $port }}{{ end }}
{{- end }}

{{/* The Secret with the serving certificate of the extension API. */}}
{{- define "gitops-reverser.apiSecret" -}}
{{- $suffix := ternary "api-cert" "api-tls" (eq .Values.tls.mode "cert-manager") }}
{{- default (printf "%s-%s" (include "gitops-reverser.fullname" .) $suffix) .Values.tls.secretName }}
{{- end }}

{{/* Not empty on OpenShift. */}}
{{- define "gitops-reverser.onOpenShift" -}}
{{- $openShift := toString .Values.openShift }}
{{- if or (eq $openShift "true") (and (eq $openShift "auto") (.Capabilities.APIVersions.Has "security.openshift.io/v1")) }}yes{{ end }}
{{- end }}

{{/* The name of the ServiceAccount and token Secret that the chart creates for the ServiceMonitor; empty without them. */}}
{{- define "gitops-reverser.scraper" -}}
{{- $monitor := .Values.monitoring.serviceMonitor }}
{{- if and $monitor.enabled (not $monitor.authorization) .Values.servers.metrics.tls.enabled .Values.rbac.create (include "gitops-reverser.onOpenShift" .) }}
{{- include "gitops-reverser.fullname" . }}-scraper
{{- end }}
{{- end }}

{{/*
Not empty when the cluster has CRDs of another version of this chart, or may have.

Argo CD allows no lookup, but names the cluster's APIs. CRDs without the views of a running operator may be anybody's.
*/}}
{{- define "gitops-reverser.crdsDiffer" -}}
{{- $found := false }}
{{- $differ := false }}
{{- range $path, $_ := .Files.Glob "crds/*.yaml" }}
{{- $ours := $.Files.Get $path | fromYaml }}
{{- $installed := lookup $ours.apiVersion $ours.kind "" $ours.metadata.name }}
{{- $found = or $found (not (empty $installed)) }}
{{- $differ = or $differ (ne (dig "spec" "versions" list $installed | toJson) (toJson $ours.spec.versions)) }}
{{- $differ = or $differ (not (dig "metadata" "labels" "configbutler.ai/implementation" "" $installed)) }}
{{- end }}
{{- $apis := .Capabilities.APIVersions }}
{{- $unknown := and (not $found) ($apis.Has "configbutler.ai/v1alpha3") (not ($apis.Has "views.configbutler.ai/v1alpha1")) }}
{{- if or (and $found $differ) $unknown }}yes{{ end }}
{{- end }}
