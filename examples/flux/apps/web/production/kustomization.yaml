apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../base
components:
  - ../../../components/metrics
images:
  - name: example.com/web
    newTag: "1.1"
configMapGenerator:
  - name: web-settings
    behavior: merge
    literals:
      - CACHE_SECONDS=300
