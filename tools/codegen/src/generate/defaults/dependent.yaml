# A work queue has no completions.
apiVersion: batch/v1
kind: Job
metadata: {name: queue, namespace: team-a}
spec:
  parallelism: 2
  template:
    spec:
      restartPolicy: Never
      containers: [{name: work, image: "work:1"}]
---
# With neither, both are one.
apiVersion: batch/v1
kind: Job
metadata: {name: single, namespace: team-a}
spec:
  template:
    spec:
      restartPolicy: Never
      containers: [{name: work, image: "work:1"}]
---
# A stated type brings no partition.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: typed, namespace: team-a}
spec:
  updateStrategy: {type: RollingUpdate}
  selector: {matchLabels: {app: a}}
  template:
    metadata: {labels: {app: a}}
    spec:
      containers: [{name: a, image: "a:1"}]
---
# The older name of a field fills the newer one.
apiVersion: apps/v1
kind: Deployment
metadata: {name: older, namespace: team-a}
spec:
  selector: {matchLabels: {app: a}}
  template:
    metadata: {labels: {app: a}}
    spec:
      containers: [{name: a, image: "a:1"}]
      serviceAccount: runner
---
# Each of the two names of a source fills the other.
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: clone, namespace: team-a}
spec:
  accessModes: [ReadWriteOnce]
  dataSource: {kind: PersistentVolumeClaim, name: origin}
  resources: {requests: {storage: 1Gi}}
---
# Rules that are not there come back as null.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: empty, namespace: team-a}
rules: []
---
# Defaults inside of defaults.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: gadgets.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {plural: gadgets, kind: Gadget}
  versions:
    - name: v1
      served: true
      storage: true
      schema:
        openAPIV3Schema:
          type: object
          properties:
            spec:
              type: object
              properties:
                size: {type: integer, default: 1}
                zones: {type: array, default: [a], items: {type: string}}
                tags: {type: object, default: {tier: low}, additionalProperties: {type: string}}
                values: {type: object, x-kubernetes-preserve-unknown-fields: true}
                mode:
                  type: object
                  default: {name: outer}
                  properties:
                    name: {type: string, default: inner}
                    safe: {type: boolean, default: true}
---
# All by default.
apiVersion: example.com/v1
kind: Gadget
metadata: {name: bare, namespace: team-a}
spec: {}
---
# In a custom kind an empty value is a value.
apiVersion: example.com/v1
kind: Gadget
metadata: {name: empties, namespace: team-a}
spec:
  mode: {}
  zones: []
  values: {cpu: "1", list: [], text: "", map: {}}
---
# But not in metadata.
apiVersion: example.com/v1
kind: Gadget
metadata: {name: nested, namespace: team-a}
spec:
  values: {metadata: {labels: {}}}
