{{- /* An upgrade with --reuse-values does not get the defaults of new values. */}}
{{- $read := ne (toString .Values.rbac.readAppliers) "false" }}
{{- $helm := (.Values.helmValues).enabled }}
{{- if and .Values.rbac.create (or $read $helm .Values.applierAccess.flux .Values.applierAccess.argocd) }}
{{- $name := printf "%s-appliers" (include "gitops-reverser.fullname" .) }}
# Access to the Flux Kustomizations and Argo CD Applications of this cluster.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}
  labels:
    {{- include "gitops-reverser.labels" . | nindent 4 }}
rules:
  {{- if $read }}
  # Detect whether one of them applies a target's folder.
  - apiGroups: [kustomize.toolkit.fluxcd.io]
    resources: [kustomizations]
    verbs: [get, list]
  - apiGroups: [source.toolkit.fluxcd.io]
    resources: [gitrepositories, externalartifacts]
    verbs: [get]
  - apiGroups: [source.extensions.fluxcd.io]
    resources: [artifactgenerators]
    verbs: [get]
  # Find the Kustomization that may have substituted a secret into a chart's output.
  - apiGroups: [helm.toolkit.fluxcd.io]
    resources: [helmreleases]
    verbs: [get]
  # A tracking annotation has the name of its Application, but not always the namespace.
  - apiGroups: [argoproj.io]
    resources: [applications]
    verbs: [get, list]
  # Find the Applications that descend from a target's roots.
  - apiGroups: [argoproj.io]
    resources: [applicationsets]
    verbs: [list]
  # The same for Kustomizations.
  - apiGroups: [fluxcd.controlplane.io]
    resources: [resourcesets]
    verbs: [list]
  {{- end }}
  {{- if $helm }}
  # Find the chart of an edited release, and warn an editor of its rollback.
  - apiGroups: [helm.toolkit.fluxcd.io]
    resources: [helmreleases]
    verbs: [get, list, watch]
  - apiGroups: [source.toolkit.fluxcd.io]
    resources: [helmcharts, helmrepositories, ocirepositories]
    verbs: [get]
  - apiGroups: [argoproj.io]
    resources: [applications]
    verbs: [get, list]
  {{- end }}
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
