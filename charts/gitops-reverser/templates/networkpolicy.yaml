{{- $policy := .Values.networkPolicy }}
{{- if $policy.enabled }}
{{- $servers := .Values.servers }}
{{- $replicas := list (dict "podSelector" (dict "matchLabels" (include "gitops-reverser.selectorLabels" . | fromYaml))) }}
{{- /* The clients of each port that is open; an empty list is everybody. */}}
{{- $clients := dict }}
{{- /* Standby replicas forward requests to these ports of the leader. */}}
{{- $forwarded := list }}
{{- if include "gitops-reverser.listens" $servers.api.bindAddress }}
{{- $_ := set $clients "api" $policy.apiServerFrom }}
{{- $forwarded = append $forwarded (dict "port" "api" "protocol" "TCP") }}
{{- end }}
{{- if $servers.receiver.enabled }}
{{- $_ := set $clients "receiver" $policy.receiverFrom }}
{{- $forwarded = append $forwarded (dict "port" "receiver" "protocol" "TCP") }}
{{- end }}
{{- if include "gitops-reverser.servesAudit" . }}
{{- $_ := set $clients "audit" $policy.apiServerFrom }}
{{- end }}
{{- if include "gitops-reverser.listens" $servers.metrics.bindAddress }}
{{- $_ := set $clients "metrics" $policy.metricsFrom }}
{{- end }}
{{- if include "gitops-reverser.listens" $servers.healthProbe.bindAddress }}
{{- $_ := set $clients "health" list }}
{{- end }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "gitops-reverser.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "gitops-reverser.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "gitops-reverser.selectorLabels" . | nindent 6 }}
  policyTypes: [Ingress{{ if $policy.egress }}, Egress{{ end }}]
  ingress:
    {{- range $port, $from := $clients }}
    - ports: [{port: {{ $port }}, protocol: TCP}]
      {{- with $from }}
      from: {{ toJson . }}
      {{- end }}
    {{- end }}
    {{- with $forwarded }}
    - ports: {{ toJson . }}
      from: {{ toJson $replicas }}
    {{- end }}
  {{- with $policy.egress }}
  egress:
    - ports: [{port: 53, protocol: UDP}, {port: 53, protocol: TCP}]
    {{- with $forwarded }}
    - ports: {{ toJson . }}
      to: {{ toJson $replicas }}
    {{- end }}
    {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end }}
