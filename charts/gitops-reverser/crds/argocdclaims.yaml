# Generated from the Rust types in crds/src by `cargo xtask generate`; do not edit.
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  labels:
    configbutler.ai/implementation: rust
  name: argocdclaims.configbutler.ai
spec:
  group: configbutler.ai
  names:
    kind: ArgoCDClaim
    plural: argocdclaims
    singular: argocdclaim
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.applicationRef.name
      name: Application
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: Reason
      type: string
    - jsonPath: .status.conditions[?(@.type=="InControl")].reason
      name: InControl
      type: string
    - jsonPath: .status.conditions[?(@.type=="Applied")].status
      name: Applied
      type: string
    - jsonPath: .status.operation.phase
      name: Operation
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    - jsonPath: .spec.kubeProviderRef.name
      name: KubeProvider
      priority: 1
      type: string
    - jsonPath: .status.source.branch
      name: Branch
      priority: 1
      type: string
    - jsonPath: .status.operation.appliedRevision
      name: Revision
      priority: 1
      type: string
    - jsonPath: .status.conditions[?(@.type=="Configured")].reason
      name: Configured
      priority: 1
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].message
      name: Message
      priority: 1
      type: string
    name: v1alpha3
    schema:
      openAPIV3Schema:
        description: ArgoCDClaim keeps the automated sync of an Argo CD Application off and requests each sync, so that it can share a folder with GitTargets.
        properties:
          spec:
            description: Desired state of an ArgoCDClaim.
            properties:
              applicationRef:
                description: The Application that syncs the folders of the GitTargets that name this claim.
                properties:
                  name:
                    description: Name of the object.
                    maxLength: 253
                    minLength: 1
                    type: string
                  namespace:
                    description: Namespace of the object. Defaults to this object's namespace.
                    maxLength: 63
                    minLength: 1
                    type: string
                required:
                - name
                type: object
                x-kubernetes-validations:
                - message: 'applicationRef is immutable: delete this object and create a new one'
                  rule: self == oldSelf
              catchUpAfter:
                default: 0s
                description: 'How long after a push to wait before asking the Application to sync. 0s disables this, because a sync runs the Application''s hooks. Default: "0s".'
                maxLength: 64
                pattern: ^([0-9]+(\.[0-9]+)?(ns|us|µs|μs|ms|s|m|h))+$
                type: string
                x-kubernetes-validations:
                - message: must be 0s, or from 10s to 24h
                  rule: '!self.matches(r''^([0-9]+(\.[0-9]+)?(ns|us|µs|μs|ms|s|m|h))+$'') || duration(self) == duration(''0s'') || (duration(self) >= duration(''10s'') && duration(self) <= duration(''24h''))'
              kubeProviderRef:
                description: The KubeProvider for the Application's cluster. Its allowedApplierClaims must allow this namespace.
                properties:
                  name:
                    description: Name of the object.
                    maxLength: 253
                    minLength: 1
                    type: string
                  namespace:
                    description: Namespace of the object. Defaults to this object's namespace.
                    maxLength: 63
                    minLength: 1
                    type: string
                required:
                - name
                type: object
                x-kubernetes-validations:
                - message: 'kubeProviderRef is immutable: delete this object and create a new one'
                  rule: self == oldSelf
              paused:
                description: Stops all applies. The Application stays held, and live edits are still committed.
                type: boolean
            required:
            - applicationRef
            - kubeProviderRef
            type: object
          status:
            description: Observed state of an ArgoCDClaim.
            properties:
              appliedInputs:
                description: A digest of what was last applied besides the commit, such as the Application's spec. It covers no Secret's content.
                type: string
              baseCommit:
                description: The last commit that the cluster was known to match. After a restart, only live differences from it count as edits.
                type: string
              conditions:
                description: Current conditions of the object.
                items:
                  properties:
                    lastTransitionTime:
                      description: When the status last changed from one value to another.
                      format: date-time
                      type: string
                    message:
                      description: Human-readable details.
                      maxLength: 32768
                      type: string
                    observedGeneration:
                      description: The metadata.generation that the condition reflects.
                      format: int64
                      minimum: 0.0
                      type: integer
                    reason:
                      description: Machine-readable reason for the status.
                      maxLength: 1024
                      minLength: 1
                      pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                      type: string
                    status:
                      description: Status of the condition.
                      enum:
                      - 'True'
                      - 'False'
                      - Unknown
                      type: string
                    type:
                      description: Type of the condition.
                      maxLength: 316
                      pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                maxItems: 32
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              lastHandledReconcileAt:
                description: The last handled value of the annotation reconcile.configbutler.ai/requestedAt.
                type: string
              leftovers:
                description: Objects and fields that Git no longer has and that are still in the cluster. At most 64 are listed.
                items:
                  description: A live object or field that Git does not have.
                  properties:
                    field:
                      description: The field. Absent if the entry is about the whole object.
                      type: string
                    manager:
                      description: The field manager that keeps a leftover. For a refused field, `gitops-reverser-pause` if it is from a pause.
                      type: string
                    object:
                      description: The type, namespace and name of the object.
                      type: string
                  required:
                  - object
                  type: object
                type: array
              observedGeneration:
                description: The metadata.generation that this status reflects.
                format: int64
                type: integer
              operation:
                description: The last requested sync.
                properties:
                  appliedRevision:
                    description: The revision that the applier reports as applied.
                    type: string
                  commit:
                    description: The requested commit.
                    type: string
                  finishedAt:
                    description: When the apply was observed to be complete.
                    format: date-time
                    type: string
                  message:
                    description: Why the apply failed, or what the applier reports while it is unresolved.
                    type: string
                  phase:
                    description: Requested, Running, Settling and Unresolved are in progress; Succeeded and Failed are final.
                    enum:
                    - Requested
                    - Running
                    - Settling
                    - Unresolved
                    - Succeeded
                    - Failed
                    type: string
                  reason:
                    description: Why the apply was requested. Absent if somebody else triggered it.
                    enum:
                    - ForeignCommit
                    - Refusal
                    - Repair
                    - CatchUp
                    type: string
                  requestedAt:
                    description: When the apply was requested.
                    format: date-time
                    type: string
                  suspendToken:
                    description: 'Flux only: identifies the suspend that follows the apply.'
                    type: string
                  token:
                    description: Identifies the request in the applier's own status.
                    type: string
                required:
                - phase
                type: object
              repairPending:
                description: Whether a sync overwrote a newer edit, so that the cluster has the older value until it is repaired.
                type: boolean
              source:
                description: What the Application syncs, as last read.
                properties:
                  branch:
                    description: The branch that it follows.
                    type: string
                  url:
                    description: URL of the repository.
                    type: string
                type: object
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}
