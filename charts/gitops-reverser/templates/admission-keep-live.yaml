{{- with $name := include "gitops-reverser.keepLiveWebhook" . }}
{{- $labels := include "gitops-reverser.labels" $ }}
# The operator fills in webhooks. The field is absent, not empty, so that an upgrade keeps them.
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata:
  name: {{ $name }}
  labels:
    {{- $labels | nindent 4 }}
  annotations:
    # Stops AKS from adding a namespaceSelector.
    admissions.enforcer/disabled: "true"
{{- if ne (toString $.Values.attribution.admission.guard) "false" }}
---
# Limits whose writes of which objects the operator can change.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}-mutating
  labels:
    {{- $labels | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [admissionregistration.k8s.io]
        apiVersions: [v1]
        resources: [mutatingwebhookconfigurations]
        resourceNames: [{{ $name }}]
        operations: [CREATE, UPDATE]
  variables:
    - name: webhooks
      expression: "has(object.webhooks) ? object.webhooks : []"
    - name: isApplier
      expression: >-
        '(request.userInfo.username.startsWith("system:serviceaccount:")'
        + ' && request.userInfo.username.endsWith("argocd-application-controller"))'
        + ' || ((request.userInfo.username.startsWith("system:serviceaccount:") || "system:masters" in request.userInfo.groups)'
        + ' && has(request.options.fieldManager)'
        + ' && request.options.fieldManager in ["kustomize-controller","helm-controller","argocd-controller"])'
        {{- with $.Values.attribution.appliers }}
        + ' || {{ toRawJson . }}.exists(u, u.endsWith("*")'
        + ' ? request.userInfo.username.startsWith(u.substring(0, size(u) - 1)) : request.userInfo.username == u)'
        {{- end }}
    - name: isNotExcluded
      expression: >-
        '!(request.namespace in ["kube-node-lease","kube-system","{{ $.Release.Namespace }}"])'
  validations:
    - expression: >-
        variables.webhooks.all(w, has(w.clientConfig.service) && !has(w.clientConfig.caBundle)
        && w.clientConfig.service.namespace == 'default' && w.clientConfig.service.name == 'kubernetes'
        && w.clientConfig.service.port == 443 && has(w.clientConfig.service.path)
        && w.clientConfig.service.path == '/apis/views.configbutler.ai/v1alpha1/applierupdates')
      message: clientConfig must name the applierupdates route of the Service default/kubernetes, without a caBundle
    - expression: size(variables.webhooks) <= 1 && variables.webhooks.all(w, w.failurePolicy == 'Ignore' && w.timeoutSeconds == 1)
      message: there may be one webhook, whose failurePolicy must be Ignore and whose timeoutSeconds must be 1
    - expression: >-
        variables.webhooks.all(w, has(w.matchConditions)
        && [variables.isApplier, variables.isNotExcluded].all(pinned, w.matchConditions.exists(c, c.expression == pinned)))
      message: the webhook must match only appliers, and neither kube-system nor the operator's namespace
    - expression: >-
        variables.webhooks.all(w, w.matchPolicy == 'Exact' && w.?rules.orValue([]).all(r, r.operations == ['UPDATE']
        && r.scope == 'Namespaced' && size(r.apiGroups) == 1 && size(r.resources) == 1
        && !r.apiGroups[0].contains('*') && !r.resources[0].contains('*') && !r.resources[0].contains('/')))
      message: each rule must match only updates of one namespaced type, without wildcards or subresources
    - expression: >-
        variables.webhooks.all(w, w.?rules.orValue([]).all(r,
        (r.apiGroups[0] == 'helm.toolkit.fluxcd.io' && r.resources[0] == 'helmreleases')
        || !((r.apiGroups[0] == '' && r.resources[0] == 'secrets')
        || r.apiGroups[0] in ['rbac.authorization.k8s.io', 'fluxcd.controlplane.io']
        || r.apiGroups[0].endsWith('fluxcd.io') || r.apiGroups[0].endsWith('configbutler.ai')
        || (r.apiGroups[0] == 'argoproj.io' && r.resources[0] in ['applications', 'applicationsets', 'appprojects']))))
      message: no rule may match Secrets, RBAC, the operator's kinds, or those of Flux and Argo CD other than HelmRelease
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $name }}-mutating
  labels:
    {{- $labels | nindent 4 }}
spec:
  policyName: {{ $name }}-mutating
  validationActions: [Deny]
{{- end }}
{{- end }}
