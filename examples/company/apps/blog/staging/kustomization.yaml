apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: blog
resources:
  - ../base
images:
  - name: example.com/web
    newTag: "1.2"
