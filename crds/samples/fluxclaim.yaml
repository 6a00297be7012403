# Accepted by the API server; this kind has no controller yet.
apiVersion: configbutler.ai/v1alpha3
kind: FluxClaim
metadata:
  name: orchard-flux
  namespace: orchard
spec:
  kubeProviderRef:
    name: orchard-cluster
  kustomizationRef:
    name: orchard
