{{- $labels := include "gitops-reverser.labels" . }}
{{- with .Values.quickstart }}
{{- if .enabled }}
{{- if .createNamespace }}
# Kept at uninstall: deleting it along with the operator would leave its GitBranch stuck.
apiVersion: v1
kind: Namespace
metadata:
  name: {{ .namespace }}
  labels:
    {{- $labels | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
---
{{- end }}
apiVersion: configbutler.ai/v1alpha3
kind: GitProvider
metadata:
  name: {{ .gitProvider.name }}
  namespace: {{ .namespace }}
  labels:
    {{- $labels | nindent 4 }}
spec:
  url: {{ .gitProvider.url | quote }}
  {{- with .gitProvider.secretRef.name }}
  secretRef:
    name: {{ . }}
  {{- end }}
  allowedGitBranches:
    - consumerNamespaces:
        from: Same
      branchPatterns: [{{ .gitBranch.branch | quote }}]
---
# Kept at uninstall: only a running operator can remove its finalizer. Delete it before uninstalling.
apiVersion: configbutler.ai/v1alpha3
kind: GitBranch
metadata:
  name: {{ .gitBranch.name }}
  namespace: {{ .namespace }}
  labels:
    {{- $labels | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
spec:
  gitProviderRef:
    name: {{ .gitProvider.name }}
  branch: {{ .gitBranch.branch | quote }}
---
apiVersion: configbutler.ai/v1alpha3
kind: GitTarget
metadata:
  name: {{ .gitTarget.name }}
  namespace: {{ .namespace }}
  labels:
    {{- $labels | nindent 4 }}
spec:
  gitBranchRef:
    name: {{ .gitBranch.name }}
  kubeProviderRef:
    name: {{ $.Values.kubeProvider.name }}
    namespace: {{ $.Release.Namespace }}
  path: {{ .gitTarget.path | quote }}
---
apiVersion: configbutler.ai/v1alpha3
kind: WatchRule
metadata:
  name: {{ .watchRule.name }}
  namespace: {{ .namespace }}
  labels:
    {{- $labels | nindent 4 }}
spec:
  gitTargetRef:
    name: {{ .gitTarget.name }}
  rules:
    {{- toYaml .watchRule.rules | nindent 4 }}
{{- end }}
{{- end }}
