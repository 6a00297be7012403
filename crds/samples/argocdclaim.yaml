# Accepted by the API server; this kind has no controller yet.
apiVersion: configbutler.ai/v1alpha3
kind: ArgoCDClaim
metadata:
  name: orchard-argo
  namespace: orchard
spec:
  kubeProviderRef:
    name: orchard-cluster
  applicationRef:
    name: orchard
