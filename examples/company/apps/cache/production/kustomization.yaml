apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: cache
resources:
  - release.yaml
configMapGenerator:
  - name: image
    files:
      - values.yaml=image.yaml
  - name: sizing
    files:
      - values.yaml=sizing.yaml
configurations:
  - references.yaml
