{{- with .Values.monitoring.dashboard }}
{{- if .enabled }}
# Grafana's dashboard sidecar finds this ConfigMap by its label.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "gitops-reverser.fullname" $ }}-dashboard
  namespace: {{ default $.Release.Namespace .namespace }}
  labels:
    {{- include "gitops-reverser.labels" $ | nindent 4 }}
    {{- with .labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
data:
  gitops-reverser.json: |
    {{- $.Files.Get "monitoring/dashboard.json" | trim | nindent 4 }}
{{- end }}
{{- end }}
