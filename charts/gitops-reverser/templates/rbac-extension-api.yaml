{{- if .Values.rbac.create }}
{{- $name := include "gitops-reverser.fullname" . }}
{{- $subject := dict "kind" "ServiceAccount" "name" (include "gitops-reverser.serviceAccountName" .) "namespace" .Release.Namespace }}
# Delegated authentication and authorization.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $name }}-auth-delegator
  labels:
    {{- include "gitops-reverser.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: system:auth-delegator
subjects:
  - {{ toJson $subject }}
---
{{- if ne (toString .Values.rbac.kubeSystemBinding) "false" }}
# Read the front-proxy authentication configuration.
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}-auth-reader
  namespace: kube-system
  labels:
    {{- include "gitops-reverser.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: extension-apiserver-authentication-reader
subjects:
  - {{ toJson $subject }}
{{- else }}
# Read the front-proxy authentication configuration, without an object in kube-system.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}-auth-reader
  labels:
    {{- include "gitops-reverser.labels" . | nindent 4 }}
rules:
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [extension-apiserver-authentication]
    verbs: [get, list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $name }}-auth-reader
  labels:
    {{- include "gitops-reverser.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ $name }}-auth-reader
subjects:
  - {{ toJson $subject }}
{{- end }}
---
# All that an editor needs, to be bound in her namespace if her rights do not come from the built-in role edit.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}-editor
  labels:
    {{- include "gitops-reverser.labels" . | nindent 4 }}
rules:
  - apiGroups: [views.configbutler.ai]
    resources: [branchstatuses, gitchanges, gitoverrides, placementpreviews, refusalexplanations]
    verbs: [get, list, watch]
  - apiGroups: [views.configbutler.ai]
    resources: [placementreviews]
    verbs: [create]
  - apiGroups: [configbutler.ai]
    resources: [gittargets]
    verbs: [get, list, watch]
  - apiGroups: [configbutler.ai]
    resources: [commitrequests]
    verbs: [create, get, list, watch]
---
# Users who can view a namespace can read its views.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}-views-view
  labels:
    {{- include "gitops-reverser.labels" . | nindent 4 }}
    rbac.authorization.k8s.io/aggregate-to-view: "true"
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
rules:
  - apiGroups: [views.configbutler.ai]
    resources: [branchstatuses, gitchanges, gitoverrides, placementpreviews, refusalexplanations]
    verbs: [get, list, watch]
---
# Users who can edit a namespace can request previews and reviews.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}-views-edit
  labels:
    {{- include "gitops-reverser.labels" . | nindent 4 }}
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
rules:
  - apiGroups: [views.configbutler.ai]
    resources: [placementreviews]
    verbs: [create]
{{- end }}
