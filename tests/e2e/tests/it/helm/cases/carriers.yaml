a values file:
  more_flags: --helm-chart wbe=charts/web
  says: ["--helm-chart wbe: neither"]
  edit: &image {web/CONTAINER/image: "example.com/web:1.10"}
  changes:
    apps/values.yaml: &tag ['-tag: "1.1" # tested', '+tag: "1.10" # tested']

a HelmRelease:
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
        values:
          image:
            tag: "1.1" # tested
  edit: *image
  changes: {prod/web.yaml: *tag}

a ConfigMap in valuesFrom:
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
        valuesFrom: [{kind: ConfigMap, name: values}]
    prod/values.yaml: |
      apiVersion: v1
      kind: ConfigMap
      metadata: {name: values, namespace: shop}
      data:
        values.yaml: |
          image:
            tag: "1.1" # tested
  edit: *image
  changes: {prod/values.yaml: *tag}

valuesObject of an Application:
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
            valuesObject:
              image:
                tag: "1.1" # tested
  edit: *image
  changes: {prod/web.yaml: *tag}

the values string of an Application:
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
  edit: *image
  changes: {prod/web.yaml: *tag}

a parameter of an Application, whose number is no float:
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
            parameters:
              - name: image.tag
                value: "1.1"
  edit: {web/CONTAINER/image: "example.com/web:10000000"}
  changes: {prod/web.yaml: ['-value: "1.1"', '+value: "10000000"']}

a chart in Git:
  flags: --path charts/web --helm-chart web=charts/web
  deployed: {}
  edit: {web/CONTAINER/image: "example.com/web:1.10", web/POD/nodeSelector: {zone: a}}
  changes: {charts/web/values.yaml: ['-tag: "1.0"', "-disk: ssd", '+tag: "1.10"', "+zone: a"]}

valuesInline of helmCharts:
  applier: Kustomize
  flags: --path prod --helm
  files:
    prod/kustomization.yaml: |
      helmGlobals: {chartHome: ../charts}
      helmCharts:
        - name: web
          releaseName: web
          namespace: shop
          valuesInline:
            image:
              tag: "1.1" # tested
  edit: *image
  changes: {prod/kustomization.yaml: *tag}

valuesFile of helmCharts:
  applier: Kustomize
  flags: --path prod --helm
  files:
    prod/kustomization.yaml: |
      helmGlobals: {chartHome: ../charts}
      helmCharts:
        - name: web
          releaseName: web
          namespace: shop
          valuesFile: values.yaml
    prod/values.yaml: |
      image:
        tag: "1.1" # tested
  edit: *image
  changes: {prod/values.yaml: *tag}
