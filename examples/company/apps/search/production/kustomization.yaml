apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: search
resources:
  - release.yaml
configMapGenerator:
  - name: image
    files:
      - values.yaml=image.yaml
configurations:
  - references.yaml
