an overlay's patch:
  applier: Flux
  flags: --path prod --helm-chart web=charts/web
  more_flags: --target target.yaml
  files:
    target.yaml: |
      {apiVersion: configbutler.ai/v1alpha3, kind: GitTarget, spec: {kustomize: {patches: Edit}}}
    base/web.yaml: |
      apiVersion: helm.toolkit.fluxcd.io/v2
      kind: HelmRelease
      metadata: {name: web, namespace: shop}
      spec:
        chart:
          spec: {chart: web, sourceRef: {kind: HelmRepository, name: charts}}
        values: {image: {tag: "0.9"}}
    base/kustomization.yaml: |
      resources: [web.yaml]
    test/kustomization.yaml: |
      resources: [../base]
    prod/kustomization.yaml: |
      resources: [../base]
      patches: [{path: web.yaml}]
    prod/web.yaml: |
      apiVersion: helm.toolkit.fluxcd.io/v2
      kind: HelmRelease
      metadata: {name: web, namespace: shop}
      spec:
        values:
          image:
            tag: "1.1" # tested
  edit: &image {web/CONTAINER/image: "example.com/web:1.10"}
  changes:
    prod/web.yaml: &tag ['-tag: "1.1" # tested', '+tag: "1.10" # tested']

the last values file of an Application:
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
            valueFiles: [../../apps/values.yaml, ../../prod/values.yaml]
    prod/values.yaml: |
      image:
        tag: "1.1" # tested
  edit: *image
  changes: {prod/values.yaml: *tag}

a layer outside the folder shadows the write:
  flags: --path prod --helm-chart web=charts/web --helm-values web=prod/values.yaml --helm-values web=apps/values.yaml
  files:
    prod/values.yaml: |
      image:
        tag: "1.1" # tested
  edit: *image
  refused: [helm-values-not-writable, image.tag]

a list from a Secret is not replaced:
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
        valuesFrom: [{kind: Secret, name: values}]
  deployed: {extraEnv: [{name: PASSWORD, value: planted-password}]}
  edit: {web/CONTAINER/env/-: {name: MODE, value: fast}}
  refused: [SuppliedByApplier]

a renamed key of a Secret layer:
  applier: Flux
  flags: --path prod --helm-chart web=charts/web
  files:
    charts/web/templates/database.yaml: |
      apiVersion: v1
      kind: ConfigMap
      metadata: {name: database}
      data: {{ toJson .Values.database }}
    prod/web.yaml: |
      apiVersion: helm.toolkit.fluxcd.io/v2
      kind: HelmRelease
      metadata: {name: web, namespace: shop}
      spec:
        chart:
          spec: {chart: web, sourceRef: {kind: HelmRepository, name: charts}}
        valuesFrom: [{kind: Secret, name: values}]
        values:
          database: {pool: small}
  deployed: {database: {pool: small, url: planted-password}}
  edit: {database/data/url: null, database/data/dsn: planted-password}
  refused: [SuppliedByApplier]
  more_refusals: 1
