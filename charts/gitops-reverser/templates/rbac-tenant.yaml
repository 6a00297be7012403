{{- if and .Values.rbac.create .Values.rbac.tenantRole }}
# For a RoleBinding in a team's namespace. It leaves out providers, because their grants are what limits the team.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "gitops-reverser.fullname" . }}-tenant
  labels:
    {{- include "gitops-reverser.labels" . | nindent 4 }}
rules:
  - apiGroups: [configbutler.ai]
    resources: [gitbranches, gittargets, watchrules, fluxclaims, argocdclaims, commitrequests]
    verbs: [get, list, watch, create, update, patch, delete]
{{- end }}
