# Every field of a GitTarget.
apiVersion: configbutler.ai/v1alpha3
kind: GitTarget
metadata:
  name: vineyard
  namespace: orchard
spec:
  gitBranchRef:
    name: vineyard-live
    namespace: orchard
  kubeProviderRef:
    name: vineyard-cluster
    namespace: orchard
  path: clusters/vineyard
  commit:
    emailDomain: example.com
    window:
      idleTimeout: 1.5s
      maxDuration: 2m30s
    message:
      liveTemplate: "vineyard: {{.Count}} changes"
      reconcileTemplate: "vineyard: catch up with the cluster"
      requestTemplate: "{{.Message}}"
  allowedCommitRequests:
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
    - sourceNamespaces: [vineyard, press]
    - sourceNamespaces: ["*"]
  placement:
    byType:
      v1/configmaps: "{namespace}/settings.yaml"
      apps/v1/deployments: "{namespace}/{kindLower}-{name}.yaml"
    default: "{namespace|_global}/{groupPath}/{resource}/{name}{sensitiveSuffix}"
    useKustomize: true
  serializeNamespace: true
  prune:
    mode: Always
    limit: 10
  capture: Edits
  passwords: Withhold
  editors: ["system:serviceaccount:portal:*"]
  exclude:
    - apiGroups: [apps]
      resources: [deployments]
      names: ["press-*"]
      fields: [/spec/replicas]
  applierClaimRef:
    kind: FluxClaim
    name: vineyard-flux
  onRefusal: Reapply
  encryption:
    provider: sops
    secretRef:
      group: ""
      kind: Secret
      name: vineyard-age
    age:
      enabled: true
      recipients:
        publicKeys:
          - age1qyqszqgpqyqszqgpqyqszqgpqyqszqgpqyqszqgpqyqszqgpqyqs3290gq
        extractFromSecret: true
        generateWhenMissing: true
  kustomize:
    patches: Author
    sharedFiles: Refuse
  helm:
    values: Edit
    sideEffects: Refuse
    secretRef:
      group: ""
      kind: Secret
      name: charts
    releases:
      - name: web
        namespace: shop
        chart: web
        repository: oci://registry.example.com/charts
        version: 1.4.0
        valuesFiles: [clusters/vineyard/web-values.yaml]
  substitutions: Keep
  appliedBy: Auto
  suspend: false
