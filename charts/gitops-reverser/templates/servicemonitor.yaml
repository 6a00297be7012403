{{- with .Values.monitoring.serviceMonitor }}
{{- if .enabled }}
{{- $scraper := include "gitops-reverser.scraper" $ }}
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
      {{- if .authorization }}
      authorization:
        {{- toYaml .authorization | nindent 8 }}
      {{- else if $scraper }}
      authorization:
        credentials: {name: {{ $scraper }}, key: token}
      {{- else }}
      bearerTokenFile: /var/run/secrets/kubernetes.io/serviceaccount/token
      {{- end }}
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
{{- if $scraper }}
---
# OpenShift rejects a ServiceMonitor that reads a file of Prometheus, so it gets a token that may only read metrics.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $scraper }}
  namespace: {{ default $.Release.Namespace .namespace }}
  labels:
    {{- include "gitops-reverser.labels" $ | nindent 4 }}
automountServiceAccountToken: false
---
apiVersion: v1
kind: Secret
type: kubernetes.io/service-account-token
metadata:
  name: {{ $scraper }}
  namespace: {{ default $.Release.Namespace .namespace }}
  labels:
    {{- include "gitops-reverser.labels" $ | nindent 4 }}
  annotations:
    kubernetes.io/service-account.name: {{ $scraper }}
{{- end }}
{{- end }}
{{- end }}
