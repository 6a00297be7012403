{{- $name := printf "%s-users" (include "gitops-reverser.fullname" .) }}
{{- if include "gitops-reverser.isRoleEnabled" (dict "root" . "value" "userRoles" "role" (printf "%s-edit" $name)) }}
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
