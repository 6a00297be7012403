{{- if .Values.rbac.create }}
{{- $name := include "gitops-reverser.fullname" . }}
# The Leases from which a new process reads the deletions that it missed.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}-checkpoints
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "gitops-reverser.labels" . | nindent 4 }}
rules:
  # RBAC cannot limit create to a name.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames:
      {{- range until 16 }}
      - {{ $name }}-checkpoint-{{ . }}
      {{- end }}
    verbs: [get, update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}-checkpoints
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "gitops-reverser.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $name }}-checkpoints
subjects:
  - kind: ServiceAccount
    name: {{ include "gitops-reverser.serviceAccountName" . }}
    namespace: {{ .Release.Namespace }}
{{- end }}
