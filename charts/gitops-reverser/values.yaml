# Each operator setting maps to one flag; README.md lists which.

# -- Overrides the chart's name in the names of objects.
nameOverride: ""
# -- Overrides the full name prefix of objects.
fullnameOverride: ""

# -- Number of Pods. One leads; the others serve discovery and take over when it goes.
replicaCount: 1

image:
  # -- No image is published. This is the name of the one that `cargo xtask image` builds.
  repository: localhost/gitops-reverser
  # -- Defaults to the chart's appVersion.
  tag: ""
  # -- Pins the image, such as sha256:0123… The tag is then only a label.
  digest: ""
  pullPolicy: IfNotPresent

imagePullSecrets: []

leaderElection:
  # -- Needed with one replica too: an evicted Pod may still be pushing when its successor starts.
  enabled: true
  # -- How long a successor waits for a Pod that vanished without releasing the Lease.
  leaseDuration: 15s
  # -- How long a deleted Pod goes on until its successor is ready, so that the edits in between keep their authors.
  successorTimeout: 45s

deploymentStrategy:
  # -- Recreate or RollingUpdate. Empty is RollingUpdate, but Recreate for one replica that cannot run beside its
  # successor: with hostNetwork, with a volume that has one writer, or without leader election.
  type: ""
  # -- maxSurge and maxUnavailable. Empty starts a new Pod before it stops an old one, where ports and volume allow that.
  rollingUpdate: {}

crds:
  # -- Update the CRDs in a Job before each upgrade, and before an installation over those of another version.
  # Needs rbac.create.
  upgrade: true
  # -- Time after which that Job fails, including the image pull. Keep it below Helm's --timeout (5m).
  activeDeadlineSeconds: 240
  # -- Labels of that Job's Pod, for example to keep a sidecar out or to match a network policy.
  podLabels: {}

# -- Use the node's network, for a control plane that cannot reach Pod addresses. Needs another servers.api port.
hostNetwork: false

# -- Leave user and group IDs to OpenShift, and scrape with a token that it accepts: true, false, or auto to detect it.
openShift: auto

networkPolicy:
  # -- Allow ingress only to the operator's ports.
  enabled: false
  # -- Peers, as in a NetworkPolicy, that may reach the extension API and the audit webhook. Empty is everybody.
  apiServerFrom: []
  # -- The same for metrics.
  metricsFrom: []
  # -- The same for the push receiver.
  receiverFrom: []
  # -- Egress rules, which must allow API servers, Git hosts and Redis; DNS and other replicas are added. Empty is no limit.
  egress: []

# -- Longer than git.cycleTimeout: a stopping Pod publishes what it has accepted.
terminationGracePeriodSeconds: 330

podAnnotations: {}
podLabels: {}
# -- Extra environment variables, as in a Pod spec.
env: []
# -- Extra volumes and mounts, as in a Pod spec.
volumes: []
volumeMounts: []
nodeSelector: {}
tolerations: []
# -- Empty prefers different nodes for the replicas.
affinity: {}
topologySpreadConstraints: []
priorityClassName: ""

resources:
  limits:
    cpu: 1000m
    memory: 1Gi
  requests:
    cpu: 10m
    memory: 256Mi

podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  seccompProfile:
    type: RuntimeDefault

securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  runAsNonRoot: true
  runAsUser: 65532
  capabilities:
    drop: [ALL]

serviceAccount:
  create: true
  # -- Must be set when create is false.
  name: ""
  annotations: {}

rbac:
  create: true
  # -- Create the ClusterRole FULLNAME-tenant, to be bound in the namespaces of teams.
  tenantRole: true
  # -- Let the built-in role view read GitTargets, and edit create and read CommitRequests. auto is on at a first
  # installation, stays as it was at an upgrade, and is off with helm template.
  userRoles: auto
  # -- Let spec.keepLive annotate Flux and Argo CD objects; an admission policy forbids any other change. auto as above.
  keepLive: auto
  # -- Let the operator read Flux Kustomizations and GitRepositories and Argo CD Applications, to detect
  # shared folders. watchTypes.mode=any includes these rights.
  readAppliers: true
  # -- Bind the role extension-apiserver-authentication-reader in kube-system. Where that namespace is protected, set
  # false, and a ClusterRole gives the same right.
  kubeSystemBinding: true
  # -- Which types the operator may read in its own cluster: any, or only the selected ones.
  watchTypes:
    mode: any
    # -- Entries of apiGroups and resources, for mode selected.
    selected: []

controllerManager:
  # -- KubeProviders (namespace/name) that may use the operator's own identity, in addition to the chart's own.
  inClusterKubeProviders: []
  # -- Types (resource or group/resource) that reach Git only encrypted, in addition to core Secrets.
  additionalSensitiveResources: []
  # -- Time after which finished CommitRequests are deleted; 0 keeps them.
  commitRequestTTL: 48h
  # -- Memory that one branch may hold in unpublished writes.
  branchBufferMaxSize: 8Mi
  # -- Send credentials to http:// repositories.
  insecureAllowGitHTTP: false
  # -- ConfigMap with SSH host keys in the release namespace, for GitProviders that specify none.
  defaultKnownHostsConfigMap: ""
  # -- Connect to SSH hosts unverified when no host key is configured. For throwaway clusters only.
  insecureAllowMissingKnownHosts: false
  # -- Allow kubeconfigs that run a program.
  insecureKubeconfigExec: false
  # -- Allow kubeconfigs that do not check certificates.
  insecureKubeconfigTLS: false
  # -- Debugging: a file that records every input of each branch writer.
  recordSteps: ""

git:
  # -- Interval at which an idle branch is polled; 0 disables polling.
  refreshInterval: 10m
  # -- Shortest time between two pushes of a branch; raise it for a host with rate limits.
  pushInterval: 5s
  # -- Timeout for one call to a Git host.
  callTimeout: 2m
  # -- Longest time for one push cycle.
  cycleTimeout: 5m

journal:
  # -- Where accepted changes wait for their push: file (the data volume), secrets (also a copy in Secrets) or redis
  # (queue.redis). auto is secrets for a first installation without persistence; an upgrade keeps file.
  store: auto

persistence:
  # -- Keep the stores and the journals of accepted changes in a PersistentVolumeClaim, so they outlive the Pod.
  enabled: false
  # -- Use this PersistentVolumeClaim instead of creating one.
  existingClaim: ""
  storageClass: ""
  accessModes: [ReadWriteOnce]
  size: 5Gi

apiservice:
  # -- Who registers the extension API: self (the operator, while it runs), chart, or none.
  registration: self
  # -- How long the API server may fail to reach the extension API before that is reported and, with self, the
  # registration is withdrawn for a while.
  unavailableTimeout: 1m

tls:
  # -- Who issues the serving certificate of the extension API: self (the operator), secret (you) or cert-manager.
  mode: self
  # -- The Secret that holds it; required for mode secret.
  secretName: ""
  # -- The issuer for mode cert-manager. Without a name, the chart creates a CA.
  issuerRef:
    name: ""
    kind: Issuer
    group: cert-manager.io

service:
  type: ClusterIP
  # -- Only for type ExternalName.
  externalName: ""
  clusterIP: ""
  ports:
    api: 443
    receiver: 80
    metrics: 8080

servers:
  # -- HTTP/2 on the TLS listeners for metrics and audit events.
  enableHTTP2: false
  api:
    bindAddress: ":10250"
    # -- Must be the port of bindAddress.
    port: 10250
  healthProbe:
    bindAddress: ":8081"
    # -- Must be the port of bindAddress.
    port: 8081
  metrics:
    # -- 0 serves no metrics.
    bindAddress: ":8080"
    # -- Must be the port of bindAddress.
    port: 8080
    tls:
      # -- Serve HTTPS, and only to tokens that may get the non-resource URL /metrics.
      enabled: false
      # -- Secret with tls.crt, tls.key and ca.crt for FULLNAME-metrics.NAMESPACE.svc; empty is a self-signed certificate.
      secretName: ""
      # -- RBAC subjects that may read metrics, such as the ServiceAccount of Prometheus.
      readers: []
  # -- The audit webhook endpoint; served only with attribution.enabled.
  audit:
    bindAddress: ":9444"
    # -- Must be the port of bindAddress.
    port: 9444
    # -- Let a sender post only to the routes that the subject of its certificate names.
    bindRoutes: false
    service:
      type: ClusterIP
      port: 9444
      # -- A fixed address, so that the webhook kubeconfig can be written before the installation.
      clusterIP: ""
      # -- For type NodePort; 0 lets Kubernetes choose.
      nodePort: 0
    tls:
      # -- Who creates the Secrets FULLNAME-audit-tls and FULLNAME-audit-client: helm, cert-manager, or secret (you do).
      mode: helm
    maxRequestBodyBytes: 10485760
    timeouts:
      read: 15s
      write: 30s
      idle: 60s
  receiver:
    # -- Receive push notices of Git hosts, behind the Service RELEASE-receiver.
    enabled: false
    bindAddress: ":9292"
    port: 9292

attribution:
  admission:
    # -- Set commit authors from an admission webhook that always allows: true, false or auto. auto is on at a first
    # installation without audit, is never turned on by an upgrade, and is off under `helm template` and Argo CD.
    # See docs/guides/attribution.md.
    enabled: auto
    # -- Pin the webhook's address, failure policy and timeout with a ValidatingAdmissionPolicy.
    guard: true
    # -- Let a mutating webhook keep edited fields in the writes of Flux and Argo CD, for spec.keepLive: true, false or
    # auto. auto is on with the webhook above, its guard and rbac.keepLive. See docs/guides/keep-live.md.
    keepLive: auto
  # -- Rules that give users a name and an email in commits. See docs/guides/attribution.md.
  authorMapping: []
  # -- The usernames of Flux or Argo CD, if they are no service accounts. One may end with *. See docs/start/platforms.md.
  appliers: []
  # -- The usernames of further controllers, in the same form. What they write is no edit.
  controllers: []
  # -- Set commit authors from audit events, with or without admission. See docs/guides/audit.md.
  enabled: false
  transport: redis
  ttl: 10m
  grace: 3s
  maxFactsPerType: 4096
  maxFacts: 65536
  collectionWindow: 30s
  collectionUIDCap: 10000
  auditRouteAnnotationKey: ""

queue:
  redis:
    # -- host:port of Redis or Valkey, for attribution.transport=redis and journal.store=redis.
    addr: ""
    auth:
      username: ""
      # -- Secret with the password.
      existingSecret: ""
      existingSecretKey: password
    db: 0
    keyPrefix: gitops-reverser
    tls:
      enabled: false
      # -- Path of a CA file, mounted through volumes and volumeMounts; empty trusts the system's CAs.
      caFile: ""

kubeProvider:
  # -- Create a KubeProvider in the release namespace.
  create: true
  name: local
  secretRef:
    # -- Secret with a kubeconfig; without it the provider is the operator's own cluster.
    name: ""
  # -- Who may mirror through it. null leaves the API's default (objects of the release namespace,
  # reaching the release namespace), [] allows nobody, and a list is the whole policy.
  allowedGitTargets: null
  # -- Who may claim or hold an applier through it; null, [] and a list as above.
  allowedApplierClaims: null

applierAccess:
  # -- Let FluxClaims suspend and trigger Kustomizations in this cluster.
  flux: false
  # -- Let ArgoCDClaims turn off automated sync and sync Applications in this cluster.
  argocd: false

helmValues:
  # -- Let GitTargets with spec.helm render charts in the operator's Pod. Their templates run without a sandbox.
  enabled: false
  # -- URL prefixes from which charts may be downloaded. Charts in Git and Flux's artifacts need none.
  chartSources: []
  # -- Also request the token services, archives and redirects that those sources name, as public registries need.
  followSources: false
  # -- Namespaces in which the operator may list Secrets, to read Helm's releases. rbac.watchTypes.mode=any covers all.
  releaseNamespaces: []
  # -- Flux's namespace, if it has NetworkPolicies. It gets one more, which admits the operator to source-controller.
  fluxNamespace: ""

podDisruptionBudget:
  # -- With one replica this allows a drain; it bounds how many Pods go at once when there are more.
  enabled: true
  maxUnavailable: 1

monitoring:
  serviceMonitor:
    enabled: false
    # -- Defaults to the release namespace.
    namespace: ""
    labels: {}
    interval: 30s
    scrapeTimeout: 10s
    path: /metrics
    # -- Replaces the tlsConfig that follows from servers.metrics.tls.
    tlsConfig: {}
    # -- The token for servers.metrics.tls, such as {credentials: {name: SECRET, key: token}}. Empty is the token of
    # Prometheus itself or, on OpenShift, one that the chart creates.
    authorization: {}
  prometheusRule:
    enabled: false
    # -- Defaults to the release namespace.
    namespace: ""
    labels: {}
    # -- Label matchers for the operator's series; empty matches those of the ServiceMonitor.
    selector: ""
    # -- Labels to add to every alert.
    alertLabels: {}
    # -- Names of alerts to leave out.
    disabled: []
  dashboard:
    # -- Create a ConfigMap with the Grafana dashboard.
    enabled: false
    # -- Defaults to the release namespace.
    namespace: ""
    labels:
      grafana_dashboard: "1"

logging:
  level: info
  development: false
  encoder: json
  # -- Lines at this level or above name their source file and line.
  stacktraceLevel: error
  timeEncoding: rfc3339nano

# -- A first mirror: ConfigMaps of one namespace into one folder. Needs kubeProvider.create.
quickstart:
  enabled: false
  namespace: gitops-reverser-quickstart-demo
  createNamespace: false
  gitProvider:
    name: quickstart
    # -- URL of the repository.
    url: ""
    secretRef:
      # -- Secret in the quickstart's namespace with the credential; empty for none.
      name: git-creds
  gitBranch:
    name: quickstart
    branch: main
  gitTarget:
    name: quickstart
    path: live-cluster
  watchRule:
    name: quickstart
    rules:
      - apiGroups: [""]
        resources: [configmaps]
