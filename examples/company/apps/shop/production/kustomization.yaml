apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: shop
resources:
  - ../base
images:
  - name: example.com/web
    newTag: "1.1"
configMapGenerator:
  - name: settings
    literals:
      - CACHE_SECONDS=300
