{{- $name := printf "%s-keep-live" (include "gitops-reverser.fullname" .) }}
{{- if include "gitops-reverser.isRoleEnabled" (dict "root" . "value" "keepLive" "role" $name) }}
{{- $labels := include "gitops-reverser.labels" . }}
{{- $account := include "gitops-reverser.serviceAccountName" . }}
# Lets spec.keepLive request a fetch or a run. RBAC cannot limit a patch to annotations, so the policy below does.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}
  labels:
    {{- $labels | nindent 4 }}
rules:
  - apiGroups: [kustomize.toolkit.fluxcd.io]
    resources: [kustomizations]
    verbs: [get, patch]
  - apiGroups: [source.toolkit.fluxcd.io]
    resources: [gitrepositories]
    verbs: [get, patch]
  - apiGroups: [helm.toolkit.fluxcd.io]
    resources: [helmreleases]
    verbs: [get, patch]
  - apiGroups: [argoproj.io]
    resources: [applications]
    verbs: [get, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $name }}
  labels:
    {{- $labels | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ $name }}
subjects:
  - kind: ServiceAccount
    name: {{ $account }}
    namespace: {{ .Release.Namespace }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}
  labels:
    {{- $labels | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [helm.toolkit.fluxcd.io]
        apiVersions: ["*"]
        resources: [helmreleases]
        operations: [UPDATE]
      {{- /* Claims change the spec. */}}
      {{- if not .Values.applierAccess.flux }}
      - apiGroups: [kustomize.toolkit.fluxcd.io, source.toolkit.fluxcd.io]
        apiVersions: ["*"]
        resources: [kustomizations, gitrepositories]
        operations: [UPDATE]
      {{- end }}
      {{- if not .Values.applierAccess.argocd }}
      - apiGroups: [argoproj.io]
        apiVersions: ["*"]
        resources: [applications]
        operations: [UPDATE]
      {{- end }}
  matchConditions:
    - name: is-operator
      expression: request.userInfo.username == 'system:serviceaccount:{{ .Release.Namespace }}:{{ $account }}'
  variables:
    - name: new
      expression: dyn(object)
    - name: old
      expression: dyn(oldObject)
    # A forced upgrade repairs a release that has no drift detection.
    - name: annotations
      expression: >-
        request.resource.group == 'argoproj.io' ? ['argocd.argoproj.io/refresh']
        : request.resource.group == 'helm.toolkit.fluxcd.io' ? ['reconcile.fluxcd.io/requestedAt', 'reconcile.fluxcd.io/forceAt']
        : ['reconcile.fluxcd.io/requestedAt']
    - name: newAnnotations
      expression: variables.new.metadata.?annotations.orValue({})
    - name: oldAnnotations
      expression: variables.old.metadata.?annotations.orValue({})
  validations:
    - expression: >-
        variables.old.all(key, key in variables.new)
        && variables.new.all(key, key == 'metadata' || (key in variables.old && variables.new[key] == variables.old[key]))
      message: the operator may change neither the spec, the operation nor the status of an applier
    - expression: >-
        ['labels', 'finalizers', 'ownerReferences'].all(key, key in variables.old.metadata
        ? key in variables.new.metadata && variables.new.metadata[key] == variables.old.metadata[key]
        : !(key in variables.new.metadata))
      message: the operator may change neither the labels, the finalizers nor the owners of an applier
    - expression: >-
        variables.oldAnnotations.all(key, key in variables.newAnnotations)
        && variables.newAnnotations.all(key, key in variables.annotations
        || (key in variables.oldAnnotations && variables.newAnnotations[key] == variables.oldAnnotations[key]))
      message: the operator may set only the annotations that request a reconcile, a refresh or a release's upgrade
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $name }}
  labels:
    {{- $labels | nindent 4 }}
spec:
  policyName: {{ $name }}
  validationActions: [Deny]
{{- end }}
