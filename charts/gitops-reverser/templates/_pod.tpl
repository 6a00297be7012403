{{/* A security context. OpenShift assigns user and group IDs itself, so the chart's default ID is left out there. */}}
{{- define "gitops-reverser.securityContext" -}}
{{- $context := deepCopy (default dict .context) }}
{{- if include "gitops-reverser.onOpenShift" .root }}
{{- range list "runAsUser" "runAsGroup" "fsGroup" }}
{{- if eq (int (get $context .)) 65532 }}
{{- $_ := unset $context . }}
{{- end }}
{{- end }}
{{- end }}
{{- toYaml $context }}
{{- end }}

{{/* What the operator's Pods and the Pod that upgrades the CRDs share. */}}
{{- define "gitops-reverser.podSettings" -}}
securityContext:
  {{- include "gitops-reverser.securityContext" (dict "root" . "context" .Values.podSecurityContext) | nindent 2 }}
{{- with .Values.imagePullSecrets }}
imagePullSecrets:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ . }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* What their containers share. */}}
{{- define "gitops-reverser.containerSettings" -}}
{{- $tagged := printf "%s:%s" .Values.image.repository (default .Chart.AppVersion .Values.image.tag) -}}
image: {{ list $tagged .Values.image.digest | compact | join "@" | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
resources:
  {{- toYaml .Values.resources | nindent 2 }}
securityContext:
  {{- include "gitops-reverser.securityContext" (dict "root" . "context" .Values.securityContext) | nindent 2 }}
{{- end }}

{{/* Not empty when the installed Deployment runs without leader election, so that its Pod would write beside a new one. */}}
{{- define "gitops-reverser.replacesUnelected" -}}
{{- with lookup "apps/v1" "Deployment" .Release.Namespace (include "gitops-reverser.fullname" .) }}
{{- range .spec.template.spec.containers }}
{{- if and (eq .name "operator") (not (has "--leader-elect=true" .args)) }}yes{{ end }}
{{- end }}
{{- end }}
{{- end }}

{{/* Not empty when a further Pod could get neither the node's ports nor a data volume that has one writer. */}}
{{- define "gitops-reverser.isExclusive" -}}
{{- if or .Values.hostNetwork (and .Values.persistence.enabled (not (has "ReadWriteMany" .Values.persistence.accessModes))) }}yes{{ end }}
{{- end }}

{{/* The type of strategy when the values name none. The access mode of a claim in .Values.volumes is unknown here. */}}
{{- define "gitops-reverser.defaultStrategy" -}}
{{- $alone := or (include "gitops-reverser.isExclusive" .) (not .Values.leaderElection.enabled) }}
{{- range .Values.volumes }}
{{- $alone = or $alone .persistentVolumeClaim }}
{{- end }}
{{- if and $alone (le (int .Values.replicaCount) 1) }}Recreate{{ else }}RollingUpdate{{ end }}
{{- end }}

{{/* The strategy of the Deployment. */}}
{{- define "gitops-reverser.strategy" -}}
{{- $given := .Values.deploymentStrategy }}
{{- $type := default (include "gitops-reverser.defaultStrategy" .) $given.type }}
{{- if and (eq $type "Recreate") $given.rollingUpdate }}
{{- fail "deploymentStrategy.rollingUpdate needs deploymentStrategy.type=RollingUpdate" }}
{{- end }}
{{- if or (eq $type "Recreate") (include "gitops-reverser.replacesUnelected" .) -}}
type: Recreate
{{- else }}
{{- $exclusive := not (empty (include "gitops-reverser.isExclusive" .)) }}
{{- $pace := ternary (dict "maxSurge" 0 "maxUnavailable" 1) (dict "maxSurge" 1 "maxUnavailable" 0) $exclusive -}}
type: RollingUpdate
rollingUpdate:
  {{- default $pace $given.rollingUpdate | toYaml | nindent 2 }}
{{- end }}
{{- end }}
