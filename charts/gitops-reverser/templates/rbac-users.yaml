{{- $name := printf "%s-users" (include "gitops-reverser.fullname" .) }}
{{- $enabled := eq (toString .Values.rbac.userRoles) "true" }}
{{- /*
auto never widens the rights of users at an upgrade. Without a cluster every rendering looks like a first installation,
so there lookup finds no Service and auto is off.
*/}}
{{- if and .Values.rbac.create (eq (toString .Values.rbac.userRoles) "auto") }}
{{- if .Release.IsUpgrade }}
{{- $enabled = lookup "rbac.authorization.k8s.io/v1" "ClusterRole" "" (printf "%s-edit" $name) }}
{{- else }}
{{- $enabled = lookup "v1" "Service" "default" "kubernetes" }}
{{- end }}
{{- end }}
{{- if $enabled }}
{{- if not .Values.rbac.create }}
{{- fail "rbac.userRoles=true needs rbac.create=true; set that, or create the roles yourself and unset rbac.userRoles" }}
{{- end }}
# Users who can view a namespace can see whether its changes are in Git.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}-view
  labels:
    {{- include "gitops-reverser.labels" . | nindent 4 }}
    rbac.authorization.k8s.io/aggregate-to-view: "true"
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
rules:
  - apiGroups: [configbutler.ai]
    resources: [gittargets]
    verbs: [get, list, watch]
---
# Users who can edit a namespace can save their edits.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}-edit
  labels:
    {{- include "gitops-reverser.labels" . | nindent 4 }}
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
rules:
  - apiGroups: [configbutler.ai]
    resources: [commitrequests]
    verbs: [create, get, list, watch]
{{- end }}
