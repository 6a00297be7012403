# Acts once a GitTarget names it in spec.applierClaimRef.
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
