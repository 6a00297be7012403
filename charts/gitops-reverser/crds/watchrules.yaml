# Generated from the Rust types in crds/src by `cargo xtask generate`; do not edit.
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  labels:
    configbutler.ai/implementation: rust
  name: watchrules.configbutler.ai
spec:
  group: configbutler.ai
  names:
    kind: WatchRule
    plural: watchrules
    singular: watchrule
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.gitTargetRef.name
      name: Target
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: Reason
      type: string
    - jsonPath: .status.streams.summary
      name: Streams
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    - jsonPath: .status.conditions[?(@.type=="GitTargetReady")].status
      name: GitTargetReady
      priority: 1
      type: string
    - jsonPath: .status.conditions[?(@.type=="StreamsRunning")].status
      name: StreamsRunning
      priority: 1
      type: string
    - jsonPath: .status.conditions[?(@.type=="SourceNamespaceAuthorized")].status
      name: SourceAuthorized
      priority: 1
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].message
      name: Message
      priority: 1
      type: string
    name: v1alpha3
    schema:
      openAPIV3Schema:
        description: WatchRule selects namespaced resources of a source cluster and writes them to a GitTarget.
        properties:
          spec:
            description: Desired state of a WatchRule.
            properties:
              gitTargetRef:
                description: The GitTarget in this namespace that these rules feed.
                properties:
                  name:
                    description: Name of the object, in this object's own namespace.
                    maxLength: 253
                    minLength: 1
                    type: string
                required:
                - name
                type: object
              rules:
                description: Resources to watch. An object is mirrored if any rule selects it.
                items:
                  description: One selection of namespaced resources.
                  properties:
                    apiGroups:
                      description: API groups; "" is the core group and * is every group. If omitted, the group is inferred from the resource name, and an ambiguous name selects nothing.
                      items:
                        maxLength: 253
                        type: string
                      maxItems: 64
                      type: array
                    apiVersions:
                      description: API versions; * is every served version. Defaults to the preferred version.
                      items:
                        maxLength: 63
                        type: string
                      maxItems: 64
                      type: array
                    objectSelector:
                      description: Label selector for the objects to mirror. If omitted, all objects are selected.
                      properties:
                        matchExpressions:
                          description: Label requirements, which are ANDed with each other and with matchLabels.
                          items:
                            properties:
                              key:
                                description: The label.
                                type: string
                              operator:
                                description: In, NotIn, Exists or DoesNotExist.
                                type: string
                              values:
                                description: The values to compare with; only for In and NotIn.
                                items:
                                  type: string
                                maxItems: 256
                                type: array
                            required:
                            - key
                            - operator
                            type: object
                          maxItems: 64
                          type: array
                        matchLabels:
                          additionalProperties:
                            type: string
                          description: Labels that must have these values.
                          maxProperties: 64
                          type: object
                      type: object
                      x-kubernetes-map-type: atomic
                    resources:
                      description: Plural names of the resources, such as configmaps, or * for all. Subresources cannot be watched.
                      items:
                        maxLength: 63
                        minLength: 1
                        type: string
                        x-kubernetes-validations:
                        - message: 'subresources cannot be watched: name the resource itself'
                          rule: '!self.contains(''/'')'
                      maxItems: 64
                      minItems: 1
                      type: array
                    sourceNamespace:
                      description: The source namespace to watch, or * for all that the credential can read. Defaults to this rule's namespace.
                      maxLength: 63
                      type: string
                      x-kubernetes-validations:
                      - message: 'not a namespace name: lower-case letters, digits and inner dashes, or * alone'
                        rule: self == '*' || self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')
                  required:
                  - resources
                  type: object
                maxItems: 64
                minItems: 1
                type: array
            required:
            - gitTargetRef
            - rules
            type: object
          status:
            description: Observed state of a WatchRule or a ClusterWatchRule.
            properties:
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
              observedGeneration:
                description: The metadata.generation that this status reflects.
                format: int64
                type: integer
              streams:
                description: This rule's watches, counted by state.
                properties:
                  blocked:
                    description: Watches that cannot run.
                    format: int32
                    minimum: 0.0
                    type: integer
                  pendingSample:
                    description: Names of up to five watches that are not ready.
                    items:
                      type: string
                    maxItems: 5
                    type: array
                  ready:
                    description: Watches that have finished their initial replay.
                    format: int32
                    minimum: 0.0
                    type: integer
                  replaying:
                    description: Watches that are replaying existing objects.
                    format: int32
                    minimum: 0.0
                    type: integer
                  summary:
                    description: READY/TOTAL, for kubectl get.
                    type: string
                  total:
                    description: Number of watches.
                    format: int32
                    minimum: 0.0
                    type: integer
                required:
                - blocked
                - ready
                - replaying
                - summary
                - total
                type: object
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}
