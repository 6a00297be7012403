{{- with .Values.monitoring.prometheusRule }}
{{- if .enabled }}
{{- $name := include "gitops-reverser.fullname" $ }}
{{- $selector := default (printf "job=\"%s-metrics\", namespace=\"%s\"" $name $.Release.Namespace) .selector }}
{{- $group := first ($.Files.Get "monitoring/alerts.yaml" | fromYaml).groups }}
{{- $known := list }}
{{- $rules := list }}
{{- $values := . }}
{{- range $group.rules }}
{{- $known = append $known .alert }}
{{- $_ := set . "expr" (replace "job=\"gitops-reverser-metrics\"" $selector .expr) }}
{{- $_ := set . "labels" (merge (deepCopy $values.alertLabels) .labels) }}
{{- if not (has .alert $values.disabled) }}
{{- $rules = append $rules . }}
{{- end }}
{{- end }}
{{- range .disabled }}
{{- if not (has . $known) }}
{{- fail (printf "monitoring.prometheusRule.disabled names %s, which is not one of %s" . (join ", " $known)) }}
{{- end }}
{{- end }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  namespace: {{ default $.Release.Namespace .namespace }}
  labels:
    {{- include "gitops-reverser.labels" $ | nindent 4 }}
    {{- with .labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  groups:
    - name: {{ $group.name }}
      rules:
        {{- toYaml $rules | nindent 8 }}
{{- end }}
{{- end }}
