{{/* Refuses what the schema cannot see: values that contradict each other, and another operator's CRDs. */}}
{{- define "gitops-reverser.validate" -}}
{{- /* Without rbac.create, the installer may lack the right to read CRDs, and lookup would fail. */}}
{{- if .Values.rbac.create }}
{{- include "gitops-reverser.validateCrds" . }}
{{- end }}
{{- include "gitops-reverser.validateReplicas" . }}
{{- include "gitops-reverser.validateListeners" . }}
{{- if and (not .Values.serviceAccount.create) (not .Values.serviceAccount.name) }}
{{- fail "serviceAccount.create=false needs serviceAccount.name" }}
{{- end }}
{{- if and (not .Values.rbac.create) (or .Values.applierAccess.flux .Values.applierAccess.argocd) }}
{{- fail "applierAccess only adds RBAC rules and needs rbac.create=true" }}
{{- end }}
{{- with .Values.helmValues }}
{{- if and (not .enabled) (or .chartSources .followSources .releaseNamespaces .fluxNamespace) }}
{{- fail "helmValues.chartSources, followSources, releaseNamespaces and fluxNamespace need helmValues.enabled=true" }}
{{- end }}
{{- end }}
{{- if and (eq .Values.rbac.watchTypes.mode "selected") (not .Values.rbac.watchTypes.selected) }}
{{- fail "rbac.watchTypes.mode=selected needs at least one entry in rbac.watchTypes.selected" }}
{{- end }}
{{- if and (eq .Values.service.type "ExternalName") (not .Values.service.externalName) }}
{{- fail "service.type=ExternalName needs service.externalName" }}
{{- end }}
{{- if and .Values.attribution.enabled (eq .Values.attribution.transport "redis") (not .Values.queue.redis.addr) }}
{{- fail "attribution.enabled=true needs queue.redis.addr, or attribution.transport=memory" }}
{{- end }}
{{- if eq (toString (.Values.attribution.admission).enabled) "true" }}
{{- include "gitops-reverser.validateAdmission" . }}
{{- end }}
{{- if and .Values.attribution.authorMapping (not .Values.attribution.enabled) (not (include "gitops-reverser.admissionWebhook" .)) }}
{{- fail "attribution.authorMapping needs attribution.admission.enabled=true or attribution.enabled=true" }}
{{- end }}
{{- if .Values.quickstart.enabled }}
{{- include "gitops-reverser.validateQuickstart" . }}
{{- end }}
{{- end }}

{{/* The rule is that of the subcommand upgrade-crds, which decides where lookup has no cluster. */}}
{{- define "gitops-reverser.validateCrds" -}}
{{- $annotation := "controller-gen.kubebuilder.io/version" }}
{{- $label := "configbutler.ai/implementation" }}
{{- range $path, $_ := .Files.Glob "crds/*.yaml" }}
{{- $ours := $.Files.Get $path | fromYaml }}
{{- $installed := lookup $ours.apiVersion $ours.kind "" $ours.metadata.name }}
{{- $own := "rust" }}
{{- $implementation := dig "metadata" "labels" $label $own $installed }}
{{- $mark := "" }}
{{- if hasKey (dig "metadata" "annotations" dict $installed) $annotation }}
{{- $mark = printf "annotation %s" $annotation }}
{{- else if ne $implementation $own }}
{{- $mark = printf "label %s=%s" $label $implementation }}
{{- end }}
{{- if $mark }}
{{- fail (printf "the installed %s belongs to another operator, probably the Go operator of the same name, because it has the %s. The two cannot share a cluster. See docs/operations/go-operator.md" $ours.metadata.name $mark) }}
{{- end }}
{{- end }}
{{- end }}

{{- define "gitops-reverser.validateAdmission" -}}
{{- if not (include "gitops-reverser.registersAPI" .) }}
{{- fail "attribution.admission.enabled=true needs the extension API: a servers.api.bindAddress, and apiservice.registration=self or chart" }}
{{- end }}
{{- if not (include "gitops-reverser.inClusterKubeProviders" .) }}
{{- fail "attribution.admission.enabled=true needs an in-cluster KubeProvider: the chart's own without kubeProvider.secretRef, or one in controllerManager.inClusterKubeProviders" }}
{{- end }}
{{- end }}

{{- define "gitops-reverser.validateReplicas" -}}
{{- $elects := .Values.leaderElection.enabled }}
{{- if gt (int .Values.replicaCount) 1 }}
{{- if not $elects }}
{{- fail "replicaCount above 1 needs leaderElection.enabled=true" }}
{{- end }}
{{- if and .Values.attribution.enabled (eq .Values.attribution.transport "memory") }}
{{- fail "replicaCount above 1 needs attribution.transport=redis, because any replica may receive an audit event" }}
{{- end }}
{{- if and .Values.persistence.enabled (not (has "ReadWriteMany" .Values.persistence.accessModes)) }}
{{- fail "replicaCount above 1 with persistence.enabled=true needs ReadWriteMany in persistence.accessModes; or use journal.store=secrets instead of a volume" }}
{{- end }}
{{- end }}
{{- if and (eq .Values.journal.store "secrets") (not $elects) }}
{{- fail "journal.store=secrets needs leaderElection.enabled=true" }}
{{- end }}
{{- if and (eq .Values.journal.store "redis") (not (and .Values.queue.redis.addr $elects)) }}
{{- fail "journal.store=redis needs queue.redis.addr and leaderElection.enabled=true" }}
{{- end }}
{{- end }}

{{- define "gitops-reverser.validateListeners" -}}
{{- $servers := .Values.servers }}
{{- $open := dict "api" $servers.api "healthProbe" $servers.healthProbe "metrics" $servers.metrics }}
{{- if $servers.receiver.enabled }}
{{- $_ := set $open "receiver" $servers.receiver }}
{{- end }}
{{- if .Values.attribution.enabled }}
{{- $_ := set $open "audit" $servers.audit }}
{{- end }}
{{- range $name, $server := $open }}
{{- if and (include "gitops-reverser.listens" .bindAddress) (not (hasSuffix ":0" .bindAddress)) }}
{{- if not (hasSuffix (printf ":%d" (int .port)) .bindAddress) }}
{{- fail (printf "servers.%s.port must be the port of servers.%s.bindAddress" $name $name) }}
{{- end }}
{{- if and $.Values.hostNetwork (eq (int .port) 10250) }}
{{- fail (printf "with hostNetwork=true, port 10250 is the kubelet's; set servers.%s.bindAddress=:10270 and servers.%s.port=10270, or another port that is free on the nodes" $name $name) }}
{{- end }}
{{- end }}
{{- end }}
{{- if and .Values.hostNetwork .Values.networkPolicy.enabled }}
{{- fail "networkPolicy.enabled=true needs hostNetwork=false, because network policies do not apply to the node's network" }}
{{- end }}
{{- if and (eq .Values.tls.mode "secret") (not .Values.tls.secretName) }}
{{- fail "tls.mode=secret needs tls.secretName" }}
{{- end }}
{{- if and .Values.tls.issuerRef.name (ne .Values.tls.mode "cert-manager") }}
{{- fail "tls.issuerRef needs tls.mode=cert-manager" }}
{{- end }}
{{- if and (not $servers.metrics.tls.enabled) (or $servers.metrics.tls.secretName $servers.metrics.tls.readers .Values.monitoring.serviceMonitor.tlsConfig .Values.monitoring.serviceMonitor.authorization) }}
{{- fail "servers.metrics.tls.secretName, servers.metrics.tls.readers, monitoring.serviceMonitor.authorization and monitoring.serviceMonitor.tlsConfig need servers.metrics.tls.enabled=true" }}
{{- end }}
{{- if and .Values.monitoring.serviceMonitor.enabled (not (include "gitops-reverser.listens" $servers.metrics.bindAddress)) }}
{{- fail "monitoring.serviceMonitor.enabled=true needs servers.metrics.bindAddress" }}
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
