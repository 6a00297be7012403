{{- if and .Values.crds.upgrade .Values.rbac.create (or .Release.IsUpgrade (include "gitops-reverser.crdsDiffer" .)) }}
{{- $name := printf "%s-crds" (include "gitops-reverser.fullname" .) }}
{{- $labels := include "gitops-reverser.labels" . }}
{{- $hook := dict "helm.sh/hook" (ternary "pre-upgrade" "pre-install" .Release.IsUpgrade) "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
{{- $before := merge (dict "helm.sh/hook-weight" "-1") $hook }}
# Updates the CRDs before an upgrade, and before an installation over those of another version.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- $labels | nindent 4 }}
  annotations:
    {{- toYaml $hook | nindent 4 }}
spec:
  backoffLimit: 2
  {{- /* An upgrade with --reuse-values does not get the defaults of new values. */}}
  activeDeadlineSeconds: {{ default 240 .Values.crds.activeDeadlineSeconds | int }}
  template:
    metadata:
      # Not the operator's selector labels, so that no Service sends requests here.
      labels:
        app.kubernetes.io/instance: {{ .Release.Name }}
        app.kubernetes.io/component: upgrade-crds
        {{- with .Values.crds.podLabels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      restartPolicy: Never
      serviceAccountName: {{ $name }}
      {{- include "gitops-reverser.podSettings" . | trim | nindent 6 }}
      containers:
        - name: upgrade-crds
          {{- include "gitops-reverser.containerSettings" . | trim | nindent 10 }}
          args: [upgrade-crds]
          terminationMessagePolicy: FallbackToLogsOnError
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- $labels | nindent 4 }}
  annotations:
    {{- toYaml $before | nindent 4 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}
  labels:
    {{- $labels | nindent 4 }}
  annotations:
    {{- toYaml $before | nindent 4 }}
rules:
  # Server-side apply names the object even when it creates it, so create is limited to these names too.
  - apiGroups: [apiextensions.k8s.io]
    resources: [customresourcedefinitions]
    resourceNames:
      {{- range $path, $_ := .Files.Glob "crds/*.yaml" }}
      - {{ base $path | trimSuffix ".yaml" }}.configbutler.ai
      {{- end }}
    verbs: [get, create, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $name }}
  labels:
    {{- $labels | nindent 4 }}
  annotations:
    {{- toYaml $before | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ $name }}
subjects:
  - kind: ServiceAccount
    name: {{ $name }}
    namespace: {{ .Release.Namespace }}
{{- end }}
