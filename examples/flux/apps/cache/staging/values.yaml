apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata:
  name: cache
spec:
  values:
    replicaCount: 1
    image:
      tag: "1.1" # tested
