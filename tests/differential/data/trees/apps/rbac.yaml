apiVersion: v1
kind: ServiceAccount
metadata:
  name: NAME
  namespace: TEAM
---
# May read its own configuration, and nothing else.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: NAME
  namespace: TEAM
rules:
  - apiGroups: [""]
    resources: ["configmaps", "secrets"]
    resourceNames: ["NAME"]
    verbs: ["get", "watch"]
---

apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: NAME
  namespace: TEAM
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: NAME
subjects:
  - kind: ServiceAccount
    name: NAME
