# A GitTarget for every application that a management cluster deploys. appliers excludes some fields of gittarget.yaml.
apiVersion: configbutler.ai/v1alpha3
kind: GitTarget
metadata:
  name: applications
  namespace: orchard
spec:
  gitBranchRef:
    name: vineyard-live
  kubeProviderRef:
    name: vineyard-cluster
  path: .
  capture: Edits
  appliers:
    roots: [argocd/root]
    kubeProviderRef:
      name: hub
      namespace: orchard
    cluster: [vineyard]
    sharedWith: [clusters/production/02]
    separateBranches: [edge]
    promotedBranches: [production]
    generatedFiles:
      - path: values/web.yaml
        source: input/web.yaml.gotmpl
        editSource: true
    routes: All
    allowSaves: true
    watch:
      namespaces: [orchard]
      clusterScoped: true
      versions: true
      appliers: true
  clusterName: vineyard
  overrides:
    cleanup: Auto
  keepLive:
    timeout: 5m
