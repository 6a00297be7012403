{{- if and .Values.rbac.create (or .Values.applierAccess.flux .Values.applierAccess.argocd) }}
{{- $name := printf "%s-appliers" (include "gitops-reverser.fullname" .) }}
# What FluxClaims and ArgoCDClaims need for appliers in this cluster.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}
  labels:
    {{- include "gitops-reverser.labels" . | nindent 4 }}
rules:
  {{- if .Values.applierAccess.flux }}
  - apiGroups: [kustomize.toolkit.fluxcd.io]
    resources: [kustomizations]
    verbs: [get, list, patch]
  - apiGroups: [source.toolkit.fluxcd.io]
    resources: [gitrepositories]
    verbs: [get, patch]
  - apiGroups: [helm.toolkit.fluxcd.io]
    resources: [helmreleases]
    verbs: [list]
  {{- end }}
  {{- if .Values.applierAccess.argocd }}
  - apiGroups: [argoproj.io]
    resources: [applications]
    verbs: [get, patch]
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $name }}
  labels:
    {{- include "gitops-reverser.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ $name }}
subjects:
  - kind: ServiceAccount
    name: {{ include "gitops-reverser.serviceAccountName" . }}
    namespace: {{ .Release.Namespace }}
{{- end }}
