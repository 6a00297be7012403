# Acts once a GitTarget names it in spec.applierClaimRef.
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
