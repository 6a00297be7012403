{{- if and .Values.rbac.create .Values.servers.metrics.tls.enabled }}
{{- $name := printf "%s-metrics-reader" (include "gitops-reverser.fullname" .) }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}
  labels:
    {{- include "gitops-reverser.labels" . | nindent 4 }}
rules:
  - nonResourceURLs: [/metrics, /build-info]
    verbs: [get]
{{- $readers := default list .Values.servers.metrics.tls.readers }}
{{- with include "gitops-reverser.scraper" . }}
{{- $namespace := default $.Release.Namespace $.Values.monitoring.serviceMonitor.namespace }}
{{- $readers = append $readers (dict "kind" "ServiceAccount" "name" . "namespace" $namespace) }}
{{- end }}
{{- with $readers }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $name }}
  labels:
    {{- include "gitops-reverser.labels" $ | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ $name }}
subjects:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}
