{{- $name := printf "%s-releases" (include "gitops-reverser.fullname" .) }}
{{- range (.Values.helmValues).releaseNamespaces }}
{{- if not $.Values.rbac.create }}
{{- fail "helmValues.releaseNamespaces needs rbac.create=true; set that, or create the Roles yourself" }}
{{- end }}
---
# Read the values that Helm has deployed. RBAC cannot limit this to Helm's Secrets.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  namespace: {{ quote . }}
  labels:
    {{- include "gitops-reverser.labels" $ | nindent 4 }}
rules:
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get, list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  namespace: {{ quote . }}
  labels:
    {{- include "gitops-reverser.labels" $ | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $name }}
subjects:
  - kind: ServiceAccount
    name: {{ include "gitops-reverser.serviceAccountName" $ }}
    namespace: {{ $.Release.Namespace }}
{{- end }}
