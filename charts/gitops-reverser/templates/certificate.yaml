{{- if eq .Values.tls.mode "cert-manager" }}
{{- $service := include "gitops-reverser.fullname" . }}
{{- $name := printf "%s-api" $service }}
{{- $labels := include "gitops-reverser.labels" . }}
# The operator copies ca.crt of this Secret into the APIService, so the CA injector is not needed.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- $labels | nindent 4 }}
spec:
  secretName: {{ include "gitops-reverser.apiSecret" . }}
  dnsNames: [{{ $service }}.{{ .Release.Namespace }}.svc]
  usages: [digital signature, server auth]
  privateKey: {algorithm: ECDSA, rotationPolicy: Always}
  issuerRef:
    {{- ternary .Values.tls.issuerRef (dict "name" $name) (not (empty .Values.tls.issuerRef.name)) | toYaml | nindent 4 }}
{{- if not .Values.tls.issuerRef.name }}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: {{ $name }}-self-signed
  namespace: {{ .Release.Namespace }}
  labels:
    {{- $labels | nindent 4 }}
spec:
  selfSigned: {}
---
# A long-lived CA, so that renewing the serving certificate does not change what the API server must trust.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}-ca
  namespace: {{ .Release.Namespace }}
  labels:
    {{- $labels | nindent 4 }}
spec:
  secretName: {{ $name }}-ca
  isCA: true
  commonName: {{ $name }}-ca
  duration: 87600h
  privateKey: {algorithm: ECDSA, rotationPolicy: Never}
  issuerRef:
    name: {{ $name }}-self-signed
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- $labels | nindent 4 }}
spec:
  ca:
    secretName: {{ $name }}-ca
{{- end }}
{{- end }}
