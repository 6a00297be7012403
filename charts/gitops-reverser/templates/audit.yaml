{{- if include "gitops-reverser.servesAudit" . }}
{{- $audit := .Values.servers.audit }}
{{- $name := printf "%s-audit" (include "gitops-reverser.fullname" .) }}
{{- $serverSecret := printf "%s-tls" $name }}
{{- $clientSecret := printf "%s-client" $name }}
{{- $host := printf "%s.%s.svc" $name .Release.Namespace }}
{{- $route := printf "%s.%s" .Release.Namespace .Values.kubeProvider.name }}
# API servers post audit events to this Service.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "gitops-reverser.labels" . | nindent 4 }}
    app.kubernetes.io/component: audit
spec:
  type: {{ $audit.service.type }}
  {{- with $audit.service.clusterIP }}
  clusterIP: {{ . }}
  {{- end }}
  selector:
    {{- include "gitops-reverser.selectorLabels" . | nindent 4 }}
  ports:
    - name: audit
      port: {{ $audit.service.port }}
      targetPort: audit
      protocol: TCP
      {{- with $audit.service.nodePort }}
      nodePort: {{ . }}
      {{- end }}
{{- if eq $audit.tls.mode "helm" }}
{{- /* An upgrade keeps the certificates, because the API server holds a copy of the client's. */}}
{{- $server := (lookup "v1" "Secret" .Release.Namespace $serverSecret).data }}
{{- $client := (lookup "v1" "Secret" .Release.Namespace $clientSecret).data }}
{{- if not (and $server $client) }}
{{- $ca := genCA (printf "%s-ca" $name) 3650 }}
{{- $serving := genSignedCert $name nil (list $host) 3650 $ca }}
{{- $sending := genSignedCert $route nil nil 3650 $ca }}
{{- $server = dict "ca.crt" (b64enc $ca.Cert) "tls.crt" (b64enc $serving.Cert) "tls.key" (b64enc $serving.Key) }}
{{- $client = dict "ca.crt" (b64enc $ca.Cert) "tls.crt" (b64enc $sending.Cert) "tls.key" (b64enc $sending.Key) }}
{{- end }}
{{- range $secret, $data := dict $serverSecret $server $clientSecret $client }}
---
apiVersion: v1
kind: Secret
type: kubernetes.io/tls
metadata:
  name: {{ $secret }}
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "gitops-reverser.labels" $ | nindent 4 }}
data:
  {{- toYaml $data | nindent 2 }}
{{- end }}
{{- else if eq $audit.tls.mode "cert-manager" }}
{{- /* The CA and the client certificate live long, because the API server holds copies of them. */}}
{{- $issuers := dict
  (printf "%s-self-signed" $name) (dict "selfSigned" dict)
  $name (dict "ca" (dict "secretName" (printf "%s-ca" $name)))
}}
{{- $certificates := dict
  (printf "%s-ca" $name) (dict "isCA" true "commonName" (printf "%s-ca" $name) "duration" "87600h" "issuerRef" (dict "name" (printf "%s-self-signed" $name)))
  $serverSecret (dict "dnsNames" (list $host) "usages" (list "digital signature" "server auth") "issuerRef" (dict "name" $name))
  $clientSecret (dict "commonName" $route "usages" (list "digital signature" "client auth") "duration" "87600h" "issuerRef" (dict "name" $name))
}}
{{- range $kind, $specs := dict "Issuer" $issuers "Certificate" $certificates }}
{{- range $object, $spec := $specs }}
---
apiVersion: cert-manager.io/v1
kind: {{ $kind }}
metadata:
  name: {{ $object }}
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "gitops-reverser.labels" $ | nindent 4 }}
spec:
  {{- if eq $kind "Certificate" }}
  secretName: {{ $object }}
  {{- end }}
  {{- toYaml $spec | nindent 2 }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
