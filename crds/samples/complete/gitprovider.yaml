# Every field of a GitProvider.
apiVersion: configbutler.ai/v1alpha3
kind: GitProvider
metadata:
  name: vineyard-repository
  namespace: orchard
spec:
  url: ssh://git@git.example.org:2222/vineyard/config.git
  secretRef:
    group: ""
    kind: Secret
    name: vineyard-deploy-key
  knownHostsRef:
    kind: ConfigMap
    name: git-host-keys
  allowedGitBranches:
    - consumerNamespaces:
        from: Same
      branchPatterns: [main, "release/*"]
    - consumerNamespaces:
        from: Names
        names: [cellar, press]
      branchPatterns: ["shared/{consumer.namespace}"]
    - consumerNamespaces:
        from: Selector
        selector:
          matchLabels:
            example.org/grower: "true"
          matchExpressions:
            - key: example.org/region
              operator: In
              values: [north, south]
            - key: example.org/retired
              operator: DoesNotExist
      branchPatterns:
        - growers/{consumer.namespace}/*
        - growers/{consumer.namespace}/{consumer.name}
    - consumerNamespaces:
        from: All
      branchPatterns: ["{consumer.namespace}/sandbox"]
  commit:
    committer:
      name: Vineyard Mirror
      email: mirror@vineyard.example.org
    signing:
      secretRef:
        group: ""
        kind: Secret
        name: vineyard-signing
      generateWhenMissing: true
  pullRequests:
    host: Gitea
    apiURL: https://git.example.org/api/v1
    secretRef:
      group: ""
      kind: Secret
      name: vineyard-api-token
    labels: [from-cluster]
