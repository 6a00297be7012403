{{- with .Values.monitoring.serviceMonitor }}
{{- if .enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "gitops-reverser.fullname" $ }}
  namespace: {{ default $.Release.Namespace .namespace }}
  labels:
    {{- include "gitops-reverser.labels" $ | nindent 4 }}
    {{- with .labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  namespaceSelector:
    matchNames: [{{ $.Release.Namespace }}]
  selector:
    matchLabels:
      {{- include "gitops-reverser.selectorLabels" $ | nindent 6 }}
      app.kubernetes.io/component: metrics
  endpoints:
    - port: metrics
      path: {{ .path }}
      interval: {{ .interval }}
      scrapeTimeout: {{ .scrapeTimeout }}
      {{- $tls := $.Values.servers.metrics.tls }}
      {{- if $tls.enabled }}
      scheme: https
      bearerTokenFile: /var/run/secrets/kubernetes.io/serviceaccount/token
      tlsConfig:
        {{- if .tlsConfig }}
        {{- toYaml .tlsConfig | nindent 8 }}
        {{- else if $tls.secretName }}
        serverName: {{ include "gitops-reverser.fullname" $ }}-metrics.{{ $.Release.Namespace }}.svc
        ca:
          secret: {name: {{ $tls.secretName }}, key: ca.crt}
        {{- else }}
        # Without servers.metrics.tls.secretName, each Pod makes a self-signed certificate.
        insecureSkipVerify: true
        {{- end }}
      {{- end }}
{{- end }}
{{- end }}
