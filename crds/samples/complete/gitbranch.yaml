# Every field of a GitBranch.
apiVersion: configbutler.ai/v1alpha3
kind: GitBranch
metadata:
  name: vineyard-live
  namespace: orchard
spec:
  gitProviderRef:
    name: vineyard-repository
    namespace: orchard
  branch: release/live
  parentBranch: main
  pullRequest:
    title: Live changes in the vineyard
    draft: true
    reviewers: [alice, acme/platform]
  allowedGitTargets:
    - consumerNamespaces:
        from: Same
    - consumerNamespaces:
        from: Names
        names: [cellar]
    - consumerNamespaces:
        from: Selector
        selector:
          matchLabels:
            example.org/grower: "true"
          matchExpressions:
            - key: example.org/region
              operator: In
              values: [north]
