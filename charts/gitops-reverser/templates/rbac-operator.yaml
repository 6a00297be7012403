{{- if .Values.rbac.create }}
{{- $name := include "gitops-reverser.fullname" . }}
# Permissions that the operator always needs. This role owns the APIService,
# so it is deleted with the release even when the operator could not remove it itself.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}
  labels:
    {{- include "gitops-reverser.labels" . | nindent 4 }}
rules:
  - apiGroups: [configbutler.ai]
    resources:
      - argocdclaims
      - clusterwatchrules
      - commitrequests
      - fluxclaims
      - gitbranches
      - gitproviders
      - gitreceivers
      - gittargets
      - kubeproviders
      - watchrules
    verbs: [get, list, watch]
  - apiGroups: [configbutler.ai]
    resources:
      - argocdclaims/status
      - clusterwatchrules/status
      - commitrequests/status
      - fluxclaims/status
      - gitbranches/status
      - gitproviders/status
      - gitreceivers/status
      - gittargets/status
      - kubeproviders/status
      - watchrules/status
    verbs: [get, patch, update]
  # Finished CommitRequests are annotated with their time of deletion, and deleted then.
  - apiGroups: [configbutler.ai]
    resources: [commitrequests]
    verbs: [patch, delete]
  # The finalizer that blocks deletion of a GitBranch until its writes are published.
  - apiGroups: [configbutler.ai]
    resources: [gitbranches]
    verbs: [patch, update]
  # The finalizer that blocks deletion of a claim until its applier is handed back.
  - apiGroups: [configbutler.ai]
    resources: [argocdclaims, fluxclaims]
    verbs: [patch]
  - apiGroups: [configbutler.ai]
    resources: [argocdclaims/finalizers, fluxclaims/finalizers, gitbranches/finalizers]
    verbs: [update]
  - apiGroups: ["", events.k8s.io]
    resources: [events]
    verbs: [create, patch]
  # Grants select namespaces of this cluster by name and label.
  - apiGroups: [""]
    resources: [namespaces]
    verbs: [get, list, watch]
  # Credentials and keys are read and created by name, never listed.
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get, create, update]
  # SSH host keys.
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [get]
  # Discover new types when a CRD or APIService appears.
  - apiGroups: [apiextensions.k8s.io]
    resources: [customresourcedefinitions]
    verbs: [get, list, watch]
  - apiGroups: [apiregistration.k8s.io]
    resources: [apiservices]
    verbs: [get, list, watch]
  {{- if ne .Values.apiservice.registration "none" }}
  {{- if eq .Values.apiservice.registration "self" }}
  - apiGroups: [apiregistration.k8s.io]
    resources: [apiservices]
    verbs: [create]
  {{- end }}
  - apiGroups: [apiregistration.k8s.io]
    resources: [apiservices]
    resourceNames: [v1alpha1.views.configbutler.ai]
    verbs: [update, patch, delete]
  - apiGroups: [rbac.authorization.k8s.io]
    resources: [clusterroles]
    resourceNames: [{{ $name }}]
    verbs: [get]
  {{- end }}
  {{- with include "gitops-reverser.admissionWebhook" . }}
  # Without create, so that the operator cannot bring the configuration back after an uninstall.
  - apiGroups: [admissionregistration.k8s.io]
    resources: [validatingwebhookconfigurations]
    resourceNames: [{{ . }}]
    verbs: [get, list, watch, update]
  {{- end }}
  {{- with include "gitops-reverser.keepLiveWebhook" . }}
  - apiGroups: [admissionregistration.k8s.io]
    resources: [mutatingwebhookconfigurations]
    resourceNames: [{{ . }}]
    verbs: [get, update]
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
