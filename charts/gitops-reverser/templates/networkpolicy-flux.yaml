{{- with (.Values.helmValues).fluxNamespace }}
# Flux's own policies admit only its namespace to the charts that source-controller serves.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "gitops-reverser.fullname" $ }}-charts
  namespace: {{ quote . }}
  labels:
    {{- include "gitops-reverser.labels" $ | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      app: source-controller
  policyTypes: [Ingress]
  ingress:
    # Keeps Flux working where this is the first policy for source-controller.
    - from:
        - podSelector: {}
    - ports: [{port: http, protocol: TCP}]
      from:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: {{ quote $.Release.Namespace }}
          podSelector:
            matchLabels:
              {{- include "gitops-reverser.selectorLabels" $ | nindent 14 }}
{{- end }}
