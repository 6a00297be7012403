# Documents as people write them: short, with comments, in their own spelling.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  namespace: team-a
  labels: {app: web}
spec:
  selector:
    matchLabels: {app: web}
  # The service mesh needs the label twice.
  template:
    metadata:
      labels: {app: web}
    spec:
      serviceAccountName: web
      hostNetwork: false
      containers:
        - name: web
          image: registry.example.com/web:1.25   # bumped by hand
          command: []
          tty: false
          ports:
            - containerPort: 8080
            - containerPort: 53
              protocol: UDP
          env:
            - name: NODE
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            - name: EMPTY
              value: ""
          resources:
            requests: {cpu: 0.5, memory: 1024Mi}
            limits: {memory: 1.5Gi}
          livenessProbe:
            httpGet: {port: 8080}
          readinessProbe:
            grpc: {port: 9090}
          startupProbe:
            exec: {command: ["true"]}
          volumeMounts:
            - {name: config, mountPath: /etc/web}
            - {name: cache, mountPath: /cache, readOnly: false}
        - name: sidecar
          image: sidecar
      initContainers:
        - name: setup
          image: setup:latest
      volumes:
        - name: config
          configMap: {name: web}
        - name: cache
        - name: tokens
          projected:
            sources:
              - serviceAccountToken: {path: token}
              - downwardAPI: {items: [{path: name, fieldRef: {fieldPath: metadata.name}}]}
        - name: host
          hostPath: {path: /var/log}
        - name: password
          secret: {secretName: web}
        - name: scratch
          ephemeral:
            volumeClaimTemplate:
              spec:
                accessModes: [ReadWriteOnce]
                resources: {requests: {storage: 1024Mi}}
      nodeSelector: {}
      tolerations: []
      topologySpreadConstraints:
        - {maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: ScheduleAnyway}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: worker
  namespace: team-a
spec:
  paused: false
  minReadySeconds: 0
  replicas: 0
  strategy:
    type: Recreate
  selector: {matchLabels: {app: worker}}
  template:
    metadata: {labels: {app: worker}}
    spec:
      containers: [{name: worker, image: "worker@sha256:0000000000000000000000000000000000000000000000000000000000000000"}]
---
apiVersion: v1
kind: Service
metadata:
  name: web
  namespace: team-a
spec:
  selector: {app: web}
  ports:
    # nginx
    - name: http
      port: 80
    - name: https
      port: 443
      targetPort: https
---
apiVersion: v1
kind: Service
metadata: {name: edge, namespace: team-a}
spec:
  type: LoadBalancer
  sessionAffinity: ClientIP
  selector: {app: web}
  ports: [{port: 80}]
---
apiVersion: v1
kind: Service
metadata: {name: db, namespace: team-a}
spec:
  clusterIP: None
  selector: {app: db}
  ports: [{port: 5432}]
---
apiVersion: v1
kind: Service
metadata: {name: outside, namespace: team-a}
spec:
  type: ExternalName
  externalName: example.com
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db, namespace: team-a}
spec:
  serviceName: db
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      containers:
        - name: db
          image: postgres:17
          volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 10240Mi}}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: agent, namespace: team-a}
spec:
  selector: {matchLabels: {app: agent}}
  updateStrategy:
    rollingUpdate: {maxUnavailable: 2}
  template:
    metadata: {labels: {app: agent}}
    spec:
      hostNetwork: true
      containers:
        - {name: agent, image: "agent:2", ports: [{containerPort: 9100, hostPort: 9100}]}
---
apiVersion: batch/v1
kind: CronJob
metadata: {name: nightly, namespace: team-a}
spec:
  schedule: "0 3 * * *"
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: OnFailure
          containers: [{name: job, image: "job:3"}]
---
apiVersion: batch/v1
kind: Job
metadata: {name: once, namespace: team-a}
spec:
  template:
    metadata: {labels: {app: once}}
    spec:
      restartPolicy: Never
      containers: [{name: job, image: "job:3"}]
---
apiVersion: batch/v1
kind: Job
metadata: {name: many, namespace: team-a}
spec:
  parallelism: 3
  completionMode: Indexed
  completions: 9
  backoffLimitPerIndex: 1
  podFailurePolicy:
    rules:
      - {action: Ignore, onPodConditions: [{type: DisruptionTarget}]}
  template:
    spec:
      restartPolicy: Never
      containers: [{name: job, image: "job:3"}]
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: web, namespace: team-a}
spec:
  rules:
    - host: web.example.com
      http:
        paths:
          - {path: /, pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: web, namespace: team-a}
spec:
  maxReplicas: 5
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}
  behavior:
    scaleDown: {stabilizationWindowSeconds: 60}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: db, namespace: team-a}
spec:
  maxReplicas: 5
  scaleTargetRef: {apiVersion: apps/v1, kind: StatefulSet, name: db}
  metrics:
    - {type: Pods, pods: {metric: {name: queue}, target: {type: AverageValue, averageValue: 0.5}}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data, namespace: team-a}
spec:
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 2048Mi}}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: disk}
spec:
  accessModes: [ReadWriteOnce]
  capacity: {storage: 1024Gi}
  hostPath: {path: /data}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: reader, namespace: team-a}
rules:
  - {apiGroups: [""], resources: [configmaps], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: reader, namespace: team-a}
roleRef: {kind: Role, name: reader}
subjects:
  - {kind: User, name: alice}
  - {kind: Group, name: crew}
  - {kind: ServiceAccount, name: web}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: reader-of-all}
roleRef: {kind: ClusterRole, name: view}
subjects: [{kind: Group, name: crew}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: web, namespace: team-a}
spec:
  podSelector: {matchLabels: {app: web}}
  ingress:
    - ports: [{port: 8080}]
      from: []
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: out, namespace: team-a}
spec:
  podSelector: {}
  ingress: []
  egress:
    - to: [{ipBlock: {cidr: 10.0.0.0/8}}]
---
apiVersion: v1
kind: ConfigMap
metadata: {name: web, namespace: team-a}
data:
  size: 1024Mi
binaryData:
  blob: |
    YWJj
    ZGVm
---
apiVersion: v1
kind: Pod
metadata: {name: debug, namespace: team-a}
spec:
  hostNetwork: true
  tolerations: [{key: gpu, operator: Exists}]
  containers:
    - name: debug
      image: busybox
      ports: [{containerPort: 8081}]
      resources: {limits: {cpu: 1, memory: 64Mi}, requests: {cpu: 0.25}}
---
apiVersion: v1
kind: ReplicationController
metadata: {name: old, namespace: team-a}
spec:
  template:
    metadata: {labels: {app: old}}
    spec:
      containers: [{name: old, image: "old:1"}]
---
apiVersion: v1
kind: LimitRange
metadata: {name: limits, namespace: team-a}
spec:
  limits:
    - {type: Container, max: {cpu: 2, memory: 1Gi}, min: {cpu: 100m}, default: {memory: 512Mi}}
---
apiVersion: v1
kind: ResourceQuota
metadata: {name: quota, namespace: team-a}
spec: {hard: {cpu: 100, memory: 1024Gi, pods: "50"}}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: web, namespace: team-a}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: web, namespace: team-a}
spec: {minAvailable: 1, selector: {matchLabels: {app: web}}}
---
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata: {name: important}
value: 1000
globalDefault: false
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: fast}
provisioner: disks.example.com
---
apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata: {name: disks.example.com}
spec: {}
---
apiVersion: networking.k8s.io/v1
kind: IngressClass
metadata: {name: edge}
spec:
  controller: example.com/edge
  parameters: {apiGroup: example.com, kind: Edge, name: edge}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: never}
webhooks:
  - name: never.example.com
    admissionReviewVersions: [v1]
    sideEffects: None
    rules: [{apiGroups: [never.example.com], apiVersions: [v1], operations: [CREATE], resources: [nothings]}]
    clientConfig: {service: {name: never, namespace: team-a}}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {plural: widgets, kind: Widget}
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
              default: {}
              properties:
                size: {type: integer, default: 3}
                port: {x-kubernetes-int-or-string: true, default: 80}
                paint:
                  type: object
                  default: {colour: green}
                  properties:
                    colour: {type: string}
                    coats: {type: integer, default: 2}
                parts:
                  type: array
                  items:
                    type: object
                    properties:
                      name: {type: string}
                      weight: {type: number, default: 1.5}
                spares:
                  type: object
                  additionalProperties:
                    type: object
                    properties:
                      shelf: {type: string, default: top}
---
apiVersion: example.com/v1
kind: Widget
metadata: {name: small, namespace: team-a}
spec:
  parts: [{name: bolt}, {name: nut, weight: 2}]
  spares: {bolt: {}}
---
apiVersion: example.com/v1
kind: Widget
metadata: {name: bare, namespace: team-a}
