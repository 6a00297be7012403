apiVersion: v1
items:
- apiVersion: v1
  data:
    tls.crt: QUJDREVGR0hJSktMTU5PUFFSU1RVVldYWVo=
    tls.key: MDEyMzQ1Njc4OQ==
  kind: Secret
  metadata:
    annotations:
      kubectl.kubernetes.io/last-applied-configuration: |
        {"apiVersion":"v1","kind":"Secret","metadata":{"name":"NAME"}}
    name: NAME
  type: kubernetes.io/tls
- apiVersion: v1
  kind: Service
  metadata:
    creationTimestamp: null
    name: NAME
  spec:
    ports:
    - port: NUMBER
      protocol: TCP
    selector: null
  status:
    loadBalancer: {}
kind: List
metadata: {}
