{{- if .Values.kubeProvider.create }}
{{- $quickstart := .Values.quickstart }}
{{- $hasGrants := not (kindIs "invalid" .Values.kubeProvider.allowedGitTargets) }}
{{- $grantsQuickstart := and $quickstart.enabled (ne $quickstart.namespace .Release.Namespace) }}
{{- $hasApplierGrants := not (kindIs "invalid" .Values.kubeProvider.allowedApplierClaims) }}
apiVersion: configbutler.ai/v1alpha3
kind: KubeProvider
metadata:
  name: {{ .Values.kubeProvider.name }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "gitops-reverser.labels" . | nindent 4 }}
  {{- if or $hasGrants $grantsQuickstart $hasApplierGrants }}
  annotations:
    {{- if or $hasGrants $grantsQuickstart }}
    configbutler.ai/grants-from-values: "true"
    {{- end }}
    {{- if $hasApplierGrants }}
    configbutler.ai/applier-grants-from-values: "true"
    {{- end }}
  {{- end }}
spec:
  {{- if .Values.kubeProvider.secretRef.name }}
  secretRef:
    name: {{ .Values.kubeProvider.secretRef.name }}
  {{- else }}
  inCluster: {}
  {{- end }}
  {{- /* Absent, [] and a list mean three different things, so an absent value stays absent. */}}
  {{- if $hasGrants }}
  allowedGitTargets: {{ toYaml .Values.kubeProvider.allowedGitTargets | nindent 4 }}
  {{- else if $grantsQuickstart }}
  {{- /* A written list replaces the API's default, so the default is repeated beside the quickstart's grant. */}}
  allowedGitTargets:
    - consumerNamespaces: {from: Same}
      sourceNamespaces: ["{consumer.namespace}"]
    - consumerNamespaces: {from: Names, names: [{{ $quickstart.namespace | quote }}]}
      sourceNamespaces: ["{consumer.namespace}"]
  {{- end }}
  {{- if $hasApplierGrants }}
  allowedApplierClaims: {{ toYaml .Values.kubeProvider.allowedApplierClaims | nindent 4 }}
  {{- end }}
{{- end }}
