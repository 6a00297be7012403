apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: TEAM

resources:
# the workload
- deployment.yaml
- service.yaml
# the way in
- ingress.yaml

images:
- name: registry.example.com/shop/NAME
  newTag: 1.NUMBER.0   # {"pipeline": "shop:NAME"}

patches:
- target: {kind: Deployment}
  patch: |-
    - op: replace
      path: /spec/replicas
      value: NUMBER
