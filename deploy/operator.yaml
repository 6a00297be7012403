# Generated from the chart by `cargo xtask generate`; do not edit.
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: gitops-reverser
  namespace: gitops-reverser
  labels:
    app.kubernetes.io/name: gitops-reverser
    app.kubernetes.io/instance: gitops-reverser
    app.kubernetes.io/version: "0.1.0"
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: gitops-reverser
      app.kubernetes.io/instance: gitops-reverser

---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: gitops-reverser
  namespace: gitops-reverser
  labels:
    app.kubernetes.io/name: gitops-reverser
    app.kubernetes.io/instance: gitops-reverser
    app.kubernetes.io/version: "0.1.0"

---
# Access to the Flux Kustomizations and Argo CD Applications of this cluster.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: gitops-reverser-appliers
  labels:
    app.kubernetes.io/name: gitops-reverser
    app.kubernetes.io/instance: gitops-reverser
    app.kubernetes.io/version: "0.1.0"
rules:
  # Detect whether one of them applies a target's folder.
  - apiGroups: [kustomize.toolkit.fluxcd.io]
    resources: [kustomizations]
    verbs: [get, list]
  - apiGroups: [source.toolkit.fluxcd.io]
    resources: [gitrepositories, externalartifacts]
    verbs: [get]
  - apiGroups: [source.extensions.fluxcd.io]
    resources: [artifactgenerators]
    verbs: [get]
  # Find the Kustomization that may have substituted a secret into a chart's output.
  - apiGroups: [helm.toolkit.fluxcd.io]
    resources: [helmreleases]
    verbs: [get]
  # A tracking annotation has the name of its Application, but not always the namespace.
  - apiGroups: [argoproj.io]
    resources: [applications]
    verbs: [get, list]
  # Find the Applications that descend from a target's roots.
  - apiGroups: [argoproj.io]
    resources: [applicationsets]
    verbs: [list]
  # The same for Kustomizations.
  - apiGroups: [fluxcd.controlplane.io]
    resources: [resourcesets]
    verbs: [list]
---
# All that an editor needs, to be bound in her namespace if her rights do not come from the built-in role edit.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: gitops-reverser-editor
  labels:
    app.kubernetes.io/name: gitops-reverser
    app.kubernetes.io/instance: gitops-reverser
    app.kubernetes.io/version: "0.1.0"
rules:
  - apiGroups: [views.configbutler.ai]
    resources: [branchstatuses, gitchanges, gitoverrides, placementpreviews, refusalexplanations]
    verbs: [get, list, watch]
  - apiGroups: [views.configbutler.ai]
    resources: [placementreviews]
    verbs: [create]
  - apiGroups: [configbutler.ai]
    resources: [gittargets]
    verbs: [get, list, watch]
  - apiGroups: [configbutler.ai]
    resources: [commitrequests]
    verbs: [create, get, list, watch]
---
# Users who can view a namespace can read its views.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: gitops-reverser-views-view
  labels:
    app.kubernetes.io/name: gitops-reverser
    app.kubernetes.io/instance: gitops-reverser
    app.kubernetes.io/version: "0.1.0"
    rbac.authorization.k8s.io/aggregate-to-view: "true"
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
rules:
  - apiGroups: [views.configbutler.ai]
    resources: [branchstatuses, gitchanges, gitoverrides, placementpreviews, refusalexplanations]
    verbs: [get, list, watch]
---
# Users who can edit a namespace can request previews and reviews.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: gitops-reverser-views-edit
  labels:
    app.kubernetes.io/name: gitops-reverser
    app.kubernetes.io/instance: gitops-reverser
    app.kubernetes.io/version: "0.1.0"
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
rules:
  - apiGroups: [views.configbutler.ai]
    resources: [placementreviews]
    verbs: [create]

---
# Permissions that the operator always needs. This role owns the APIService,
# so it is deleted with the release even when the operator could not remove it itself.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: gitops-reverser
  labels:
    app.kubernetes.io/name: gitops-reverser
    app.kubernetes.io/instance: gitops-reverser
    app.kubernetes.io/version: "0.1.0"
rules:
  - apiGroups: [configbutler.ai]
    resources:
      - argocdclaims
      - clusterwatchrules
      - commitrequests
      - fluxclaims
      - gitbranches
      - gitproviders
      - gitreceivers
      - gittargets
      - kubeproviders
      - watchrules
    verbs: [get, list, watch]
  - apiGroups: [configbutler.ai]
    resources:
      - argocdclaims/status
      - clusterwatchrules/status
      - commitrequests/status
      - fluxclaims/status
      - gitbranches/status
      - gitproviders/status
      - gitreceivers/status
      - gittargets/status
      - kubeproviders/status
      - watchrules/status
    verbs: [get, patch, update]
  # Finished CommitRequests are annotated with their time of deletion, and deleted then.
  - apiGroups: [configbutler.ai]
    resources: [commitrequests]
    verbs: [patch, delete]
  # The finalizer that blocks deletion of a GitBranch until its writes are published.
  - apiGroups: [configbutler.ai]
    resources: [gitbranches]
    verbs: [patch, update]
  # The finalizer that blocks deletion of a claim until its applier is handed back.
  - apiGroups: [configbutler.ai]
    resources: [argocdclaims, fluxclaims]
    verbs: [patch]
  - apiGroups: [configbutler.ai]
    resources: [argocdclaims/finalizers, fluxclaims/finalizers, gitbranches/finalizers]
    verbs: [update]
  - apiGroups: ["", events.k8s.io]
    resources: [events]
    verbs: [create, patch]
  # Grants select namespaces of this cluster by name and label.
  - apiGroups: [""]
    resources: [namespaces]
    verbs: [get, list, watch]
  # Credentials and keys are read and created by name, never listed.
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get, create, update]
  # SSH host keys.
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [get]
  # Discover new types when a CRD or APIService appears.
  - apiGroups: [apiextensions.k8s.io]
    resources: [customresourcedefinitions]
    verbs: [get, list, watch]
  - apiGroups: [apiregistration.k8s.io]
    resources: [apiservices]
    verbs: [get, list, watch]
  - apiGroups: [apiregistration.k8s.io]
    resources: [apiservices]
    verbs: [create]
  - apiGroups: [apiregistration.k8s.io]
    resources: [apiservices]
    resourceNames: [v1alpha1.views.configbutler.ai]
    verbs: [update, patch, delete]
  - apiGroups: [rbac.authorization.k8s.io]
    resources: [clusterroles]
    resourceNames: [gitops-reverser]
    verbs: [get]
---
# For a RoleBinding in a team's namespace. It leaves out providers, because their grants are what limits the team.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: gitops-reverser-tenant
  labels:
    app.kubernetes.io/name: gitops-reverser
    app.kubernetes.io/instance: gitops-reverser
    app.kubernetes.io/version: "0.1.0"
rules:
  - apiGroups: [configbutler.ai]
    resources: [gitbranches, gittargets, watchrules, fluxclaims, argocdclaims, commitrequests]
    verbs: [get, list, watch, create, update, patch, delete]

---
# Types that may be mirrored from this cluster. A rule for any other type fails with Forbidden.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: gitops-reverser-watch
  labels:
    app.kubernetes.io/name: gitops-reverser
    app.kubernetes.io/instance: gitops-reverser
    app.kubernetes.io/version: "0.1.0"
rules:
  - apiGroups: ["*"]
    resources: ["*"]
    verbs: [get, list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: gitops-reverser-appliers
  labels:
    app.kubernetes.io/name: gitops-reverser
    app.kubernetes.io/instance: gitops-reverser
    app.kubernetes.io/version: "0.1.0"
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: gitops-reverser-appliers
subjects:
  - kind: ServiceAccount
    name: gitops-reverser
    namespace: gitops-reverser

---
# Delegated authentication and authorization.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: gitops-reverser-auth-delegator
  labels:
    app.kubernetes.io/name: gitops-reverser
    app.kubernetes.io/instance: gitops-reverser
    app.kubernetes.io/version: "0.1.0"
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: system:auth-delegator
subjects:
  - {"kind":"ServiceAccount","name":"gitops-reverser","namespace":"gitops-reverser"}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: gitops-reverser
  labels:
    app.kubernetes.io/name: gitops-reverser
    app.kubernetes.io/instance: gitops-reverser
    app.kubernetes.io/version: "0.1.0"
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: gitops-reverser
subjects:
  - kind: ServiceAccount
    name: gitops-reverser
    namespace: gitops-reverser

---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: gitops-reverser-watch
  labels:
    app.kubernetes.io/name: gitops-reverser
    app.kubernetes.io/instance: gitops-reverser
    app.kubernetes.io/version: "0.1.0"
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: gitops-reverser-watch
subjects:
  - kind: ServiceAccount
    name: gitops-reverser
    namespace: gitops-reverser

---
# The Leases from which a new process reads the deletions that it missed.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: gitops-reverser-checkpoints
  namespace: gitops-reverser
  labels:
    app.kubernetes.io/name: gitops-reverser
    app.kubernetes.io/instance: gitops-reverser
    app.kubernetes.io/version: "0.1.0"
rules:
  # RBAC cannot limit create to a name.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames:
      - gitops-reverser-checkpoint-0
      - gitops-reverser-checkpoint-1
      - gitops-reverser-checkpoint-2
      - gitops-reverser-checkpoint-3
      - gitops-reverser-checkpoint-4
      - gitops-reverser-checkpoint-5
      - gitops-reverser-checkpoint-6
      - gitops-reverser-checkpoint-7
      - gitops-reverser-checkpoint-8
      - gitops-reverser-checkpoint-9
      - gitops-reverser-checkpoint-10
      - gitops-reverser-checkpoint-11
      - gitops-reverser-checkpoint-12
      - gitops-reverser-checkpoint-13
      - gitops-reverser-checkpoint-14
      - gitops-reverser-checkpoint-15
    verbs: [get, update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: gitops-reverser-leader-election
  namespace: gitops-reverser
  labels:
    app.kubernetes.io/name: gitops-reverser
    app.kubernetes.io/instance: gitops-reverser
    app.kubernetes.io/version: "0.1.0"
rules:
  # RBAC cannot limit create to a name.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [gitops-reverser]
    verbs: [get, watch, update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: gitops-reverser-checkpoints
  namespace: gitops-reverser
  labels:
    app.kubernetes.io/name: gitops-reverser
    app.kubernetes.io/instance: gitops-reverser
    app.kubernetes.io/version: "0.1.0"
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: gitops-reverser-checkpoints
subjects:
  - kind: ServiceAccount
    name: gitops-reverser
    namespace: gitops-reverser

---
# Read the front-proxy authentication configuration.
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: gitops-reverser-auth-reader
  namespace: kube-system
  labels:
    app.kubernetes.io/name: gitops-reverser
    app.kubernetes.io/instance: gitops-reverser
    app.kubernetes.io/version: "0.1.0"
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: extension-apiserver-authentication-reader
subjects:
  - {"kind":"ServiceAccount","name":"gitops-reverser","namespace":"gitops-reverser"}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: gitops-reverser-leader-election
  namespace: gitops-reverser
  labels:
    app.kubernetes.io/name: gitops-reverser
    app.kubernetes.io/instance: gitops-reverser
    app.kubernetes.io/version: "0.1.0"
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: gitops-reverser-leader-election
subjects:
  - kind: ServiceAccount
    name: gitops-reverser
    namespace: gitops-reverser

---
# The API server reaches the extension API through this Service.
apiVersion: v1
kind: Service
metadata:
  name: gitops-reverser
  namespace: gitops-reverser
  labels:
    app.kubernetes.io/name: gitops-reverser
    app.kubernetes.io/instance: gitops-reverser
    app.kubernetes.io/version: "0.1.0"
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: gitops-reverser
    app.kubernetes.io/instance: gitops-reverser
  ports:
    - name: api
      port: 443
      targetPort: api
      protocol: TCP
---
apiVersion: v1
kind: Service
metadata:
  name: gitops-reverser-metrics
  namespace: gitops-reverser
  labels:
    app.kubernetes.io/name: gitops-reverser
    app.kubernetes.io/instance: gitops-reverser
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/component: metrics
spec:
  selector:
    app.kubernetes.io/name: gitops-reverser
    app.kubernetes.io/instance: gitops-reverser
    configbutler.ai/serves-metrics: "true"
  ports:
    - name: metrics
      port: 8080
      targetPort: metrics
      protocol: TCP

---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: gitops-reverser
  namespace: gitops-reverser
  labels:
    app.kubernetes.io/name: gitops-reverser
    app.kubernetes.io/instance: gitops-reverser
    app.kubernetes.io/version: "0.1.0"
spec:
  replicas: 1
  strategy:
    type: RollingUpdate
    rollingUpdate:
      maxSurge: 1
      maxUnavailable: 0
  selector:
    matchLabels:
      app.kubernetes.io/name: gitops-reverser
      app.kubernetes.io/instance: gitops-reverser
  template:
    metadata:
      labels:
        app.kubernetes.io/name: gitops-reverser
        app.kubernetes.io/instance: gitops-reverser
        app.kubernetes.io/version: "0.1.0"
        configbutler.ai/serves-metrics: "true"
    spec:
      serviceAccountName: gitops-reverser
      terminationGracePeriodSeconds: 330
      securityContext:
        fsGroup: 65532
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: operator
          image: "localhost/gitops-reverser:0.1.0"
          imagePullPolicy: IfNotPresent
          resources:
            limits:
              cpu: 1000m
              memory: 1Gi
            requests:
              cpu: 10m
              memory: 256Mi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
            runAsNonRoot: true
            runAsUser: 65532
          args:
            - "--in-cluster-kube-providers=gitops-reverser/local"
            - "--additional-sensitive-resources="
            - "--insecure-kubeconfig-exec=false"
            - "--insecure-kubeconfig-tls=false"
            - "--data-dir=/var/lib/gitops-reverser"
            - "--journal=secrets"
            - "--branch-buffer-max-size=8Mi"
            - "--git-refresh-interval=10m"
            - "--git-push-interval=5s"
            - "--git-call-timeout=2m"
            - "--git-cycle-timeout=5m"
            - "--insecure-allow-git-http=false"
            - "--default-known-hosts-configmap="
            - "--insecure-allow-missing-known-hosts=false"
            - "--api-bind-address=:10250"
            - "--api-tls-mode=self"
            - "--api-service=gitops-reverser/gitops-reverser"
            - "--api-registration=self"
            - "--api-unavailable-timeout=1m"
            - "--api-owner=gitops-reverser"
            - "--health-probe-bind-address=:8081"
            - "--metrics-bind-address=:8080"
            - "--metrics-insecure=true"
            - "--enable-http2=false"
            - "--replica-count=1"
            - "--leader-elect=true"
            - "--leader-elect-resource-name=gitops-reverser"
            - "--leader-elect-lease-duration=15s"
            - "--commit-request-ttl=48h"
            - "--author-attribution=false"
            - "--author-attribution-transport=redis"
            - "--author-attribution-ttl=10m"
            - "--author-attribution-grace=3s"
            - "--author-attribution-max-facts-per-type=4096"
            - "--author-attribution-max-facts=65536"
            - "--author-attribution-collection-window=30s"
            - "--author-attribution-collection-uid-cap=10000"
            - "--author-attribution-audit-route-annotation-key="
            - "--audit-bind-address=:9444"
            - "--audit-bind-routes=false"
            - "--audit-max-request-body-bytes=10485760"
            - "--audit-read-timeout=15s"
            - "--audit-write-timeout=30s"
            - "--audit-idle-timeout=60s"
            - "--receiver-bind-address=0"
            - "--redis-addr="
            - "--redis-username="
            - "--redis-db=0"
            - "--redis-key-prefix=gitops-reverser"
            - "--zap-log-level=info"
            - "--zap-devel=false"
            - "--zap-encoder=json"
            - "--zap-stacktrace-level=error"
            - "--zap-time-encoding=rfc3339nano"
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: POD_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
          ports:
            - name: api
              containerPort: 10250
              protocol: TCP
            - name: health
              containerPort: 8081
              protocol: TCP
            - name: metrics
              containerPort: 8080
              protocol: TCP
          livenessProbe:
            httpGet:
              path: /healthz
              port: health
            initialDelaySeconds: 15
            periodSeconds: 20
            terminationGracePeriodSeconds: 30
          readinessProbe:
            httpGet:
              path: /readyz
              port: health
            periodSeconds: 1
            timeoutSeconds: 2
            failureThreshold: 10
          volumeMounts:
            - name: data
              mountPath: /var/lib/gitops-reverser
            - name: tmp
              mountPath: /tmp
      volumes:
        - name: data
          emptyDir: {}
        - name: tmp
          emptyDir: {}

---
apiVersion: configbutler.ai/v1alpha3
kind: KubeProvider
metadata:
  name: local
  namespace: gitops-reverser
  labels:
    app.kubernetes.io/name: gitops-reverser
    app.kubernetes.io/instance: gitops-reverser
    app.kubernetes.io/version: "0.1.0"
spec:
  inCluster: {}
