{{- with $name := include "gitops-reverser.admissionWebhook" . }}
{{- $labels := include "gitops-reverser.labels" $ }}
# The operator fills in webhooks. The field is absent, not empty, so that an upgrade keeps them.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata:
  name: {{ $name }}
  labels:
    {{- $labels | nindent 4 }}
  annotations:
    # Stops AKS from adding a namespaceSelector.
    admissions.enforcer/disabled: "true"
{{- /* An upgrade with --reuse-values does not get the defaults of new values. */}}
{{- if ne (toString $.Values.attribution.admission.guard) "false" }}
---
# Limits what the operator's right to update the configuration can be used for.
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
      - apiGroups: [admissionregistration.k8s.io]
        apiVersions: [v1]
        resources: [validatingwebhookconfigurations]
        resourceNames: [{{ $name }}]
        operations: [CREATE, UPDATE]
  variables:
    - name: webhooks
      expression: "has(object.webhooks) ? object.webhooks : []"
  validations:
    - expression: >-
        variables.webhooks.all(w, has(w.clientConfig.service) && !has(w.clientConfig.caBundle)
        && w.clientConfig.service.namespace == 'default' && w.clientConfig.service.name == 'kubernetes'
        && w.clientConfig.service.port == 443 && has(w.clientConfig.service.path)
        && w.clientConfig.service.path in ['/apis/views.configbutler.ai/v1alpha1/admissionreviews',
        '/apis/views.configbutler.ai/v1alpha1/unwatchededits'])
      message: clientConfig must name the admissionreviews or unwatchededits route of the Service default/kubernetes, without a caBundle
    - expression: variables.webhooks.all(w, w.failurePolicy == 'Ignore')
      message: failurePolicy must be Ignore
    - expression: variables.webhooks.all(w, w.timeoutSeconds == 1)
      message: timeoutSeconds must be 1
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
{{- end }}
