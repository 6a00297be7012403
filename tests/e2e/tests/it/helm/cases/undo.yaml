in a values file:
  edit: {web/spec/replicas: 3}
  changes: {apps/values.yaml: ["+replicaCount: 3"]}
  undo: true

in a HelmRelease without values:
  applier: Flux
  flags: --path prod --helm-chart web=charts/web
  files:
    prod/web.yaml: |
      apiVersion: helm.toolkit.fluxcd.io/v2
      kind: HelmRelease
      metadata: {name: web, namespace: shop}
      spec:
        chart:
          spec: {chart: web, sourceRef: {kind: HelmRepository, name: charts}}
  deployed: {}
  edit: {web/CONTAINER/image: "example.com/web:v2"}
  changes: {prod/web.yaml: ["+values:", "+image:", "+tag: v2"]}
  undo: true

in the values string of an Application:
  applier: ArgoCd
  flags: --path prod --helm
  files:
    prod/web.yaml: |
      apiVersion: argoproj.io/v1alpha1
      kind: Application
      metadata: {name: web, namespace: argocd}
      spec:
        destination: {namespace: shop}
        source:
          repoURL: https://git.example/shop
          path: charts/web
          helm:
            values: |
              image:
                tag: "1.1" # tested
  edit: {web/spec/replicas: 3}
  changes: {prod/web.yaml: ["+replicaCount: 3"]}
  undo: true
