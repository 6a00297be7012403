apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: mail
resources:
  - web.yaml
  - flags.yaml
  - cleanup.yaml
  - network.yaml
images:
  - name: example.com/web
    newTag: "1.1"
