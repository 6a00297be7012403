# Generated from the Rust types in crds/src by `cargo xtask generate`; do not edit.
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  labels:
    configbutler.ai/implementation: rust
  name: kubeproviders.configbutler.ai
spec:
  group: configbutler.ai
  names:
    kind: KubeProvider
    plural: kubeproviders
    singular: kubeprovider
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: Reason
      type: string
    - jsonPath: .status.conditions[?(@.type=="AuditFactsReceived")].status
      name: FactsReceived
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    - jsonPath: .status.auditRoute
      name: Route
      priority: 1
      type: string
    - jsonPath: .status.conditions[?(@.type=="CommitRequestsServed")].reason
      name: Saves
      priority: 1
      type: string
    - jsonPath: .status.conditions[?(@.type=="Validated")].status
      name: Validated
      priority: 1
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].message
      name: Message
      priority: 1
      type: string
    name: v1alpha3
    schema:
      openAPIV3Schema:
        description: KubeProvider defines a cluster to mirror, its credential, and who may use it.
        properties:
          spec:
            description: Desired state of a KubeProvider.
            properties:
              allowedApplierClaims:
                default:
                - applierNamespaces:
                  - '{consumer.namespace}'
                  consumerNamespaces:
                    from: Same
                description: 'Grants that allow FluxClaims and ArgoCDClaims to control an applier through this provider. By default, claims in this namespace may control appliers in the namespace of the same name. An empty list allows nobody. The same grants apply to GitTargets with keepLive. Default: [{"applierNamespaces":["{consumer.namespace}"],"consumerNamespaces":{"from":"Same"}}].'
                items:
                  description: Lets applier claims control an applier through a KubeProvider.
                  properties:
                    applierNamespaces:
                      description: 'Namespaces that the applier may be in: exact names, {consumer.namespace} for the claim''s own namespace name, or * for all.'
                      items:
                        maxLength: 63
                        type: string
                        x-kubernetes-validations:
                        - message: the only variable here is {consumer.namespace}, and it must be the whole value
                          rule: '!self.contains(''{'') || self == ''{consumer.namespace}'''
                        - message: 'not a namespace name: lower-case letters, digits and inner dashes, or * alone'
                          rule: self == '*' || self.contains('{') || self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')
                      maxItems: 256
                      minItems: 1
                      type: array
                    consumerNamespaces:
                      description: Namespaces whose FluxClaims and ArgoCDClaims are allowed.
                      properties:
                        from:
                          description: Same is the namespace of this object, Names is the namespaces in names, Selector is the namespaces that match selector, and All is every namespace.
                          enum:
                          - Same
                          - Names
                          - Selector
                          - All
                          type: string
                        names:
                          description: 'Exact namespace names; only with from: Names.'
                          items:
                            maxLength: 63
                            type: string
                            x-kubernetes-validations:
                            - message: 'names must contain exact names: write from: All to admit every namespace'
                              rule: self != '*'
                            - message: 'names must contain exact names: a variable would admit every consumer; write from: All for that, or from: Same for this object''s own namespace'
                              rule: '!self.contains(''{'')'
                            - message: 'not a namespace name: lower-case letters, digits and inner dashes'
                              rule: self == '*' || self.contains('{') || self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')
                          maxItems: 64
                          minItems: 1
                          type: array
                        selector:
                          description: 'Label selector for namespaces of the control cluster; only with from: Selector. It must not be empty.'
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
                          x-kubernetes-validations:
                          - message: 'an empty selector would admit every namespace: write from: All for that'
                            rule: (has(self.matchLabels) && size(self.matchLabels) > 0) || (has(self.matchExpressions) && size(self.matchExpressions) > 0)
                      required:
                      - from
                      type: object
                      x-kubernetes-validations:
                      - fieldPath: .names
                        message: 'from: Names needs names'
                        rule: self.from != 'Names' || has(self.names)
                      - fieldPath: .names
                        message: 'names is only allowed with from: Names'
                        rule: '!has(self.names) || self.from == ''Names'''
                      - fieldPath: .selector
                        message: 'from: Selector needs a selector'
                        rule: self.from != 'Selector' || has(self.selector)
                      - fieldPath: .selector
                        message: 'selector is only allowed with from: Selector'
                        rule: '!has(self.selector) || self.from == ''Selector'''
                  required:
                  - applierNamespaces
                  - consumerNamespaces
                  type: object
                maxItems: 64
                type: array
                x-kubernetes-list-type: atomic
              allowedGitTargets:
                default:
                - consumerNamespaces:
                    from: Same
                  sourceNamespaces:
                  - '{consumer.namespace}'
                description: 'Grants that allow GitTargets to mirror through this provider. By default, GitTargets in this namespace may mirror the source namespace of the same name. An empty list allows nobody. Default: [{"consumerNamespaces":{"from":"Same"},"sourceNamespaces":["{consumer.namespace}"]}].'
                items:
                  description: Lets GitTargets mirror through a KubeProvider.
                  properties:
                    clusterResources:
                      description: 'Cluster-scoped types that they may mirror: resource.group, a bare resource for the core group, or * for all, including types installed later.'
                      items:
                        maxLength: 317
                        type: string
                        x-kubernetes-validations:
                        - message: write resource.group, a bare resource of the core group, or * alone
                          rule: self == '*' || !self.contains('*')
                        - message: write resource.group, a bare resource of the core group, or * alone
                          rule: self.matches('^[-a-z0-9.*]+$')
                      maxItems: 256
                      minItems: 1
                      type: array
                    consumerNamespaces:
                      description: Namespaces whose GitTargets are allowed.
                      properties:
                        from:
                          description: Same is the namespace of this object, Names is the namespaces in names, Selector is the namespaces that match selector, and All is every namespace.
                          enum:
                          - Same
                          - Names
                          - Selector
                          - All
                          type: string
                        names:
                          description: 'Exact namespace names; only with from: Names.'
                          items:
                            maxLength: 63
                            type: string
                            x-kubernetes-validations:
                            - message: 'names must contain exact names: write from: All to admit every namespace'
                              rule: self != '*'
                            - message: 'names must contain exact names: a variable would admit every consumer; write from: All for that, or from: Same for this object''s own namespace'
                              rule: '!self.contains(''{'')'
                            - message: 'not a namespace name: lower-case letters, digits and inner dashes'
                              rule: self == '*' || self.contains('{') || self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')
                          maxItems: 64
                          minItems: 1
                          type: array
                        selector:
                          description: 'Label selector for namespaces of the control cluster; only with from: Selector. It must not be empty.'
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
                          x-kubernetes-validations:
                          - message: 'an empty selector would admit every namespace: write from: All for that'
                            rule: (has(self.matchLabels) && size(self.matchLabels) > 0) || (has(self.matchExpressions) && size(self.matchExpressions) > 0)
                      required:
                      - from
                      type: object
                      x-kubernetes-validations:
                      - fieldPath: .names
                        message: 'from: Names needs names'
                        rule: self.from != 'Names' || has(self.names)
                      - fieldPath: .names
                        message: 'names is only allowed with from: Names'
                        rule: '!has(self.names) || self.from == ''Names'''
                      - fieldPath: .selector
                        message: 'from: Selector needs a selector'
                        rule: self.from != 'Selector' || has(self.selector)
                      - fieldPath: .selector
                        message: 'selector is only allowed with from: Selector'
                        rule: '!has(self.selector) || self.from == ''Selector'''
                    sourceNamespaces:
                      description: 'Source namespaces that they may mirror: exact names, {consumer.namespace} for the GitTarget''s own namespace name, or * for all.'
                      items:
                        maxLength: 63
                        type: string
                        x-kubernetes-validations:
                        - message: the only variable here is {consumer.namespace}, and it must be the whole value
                          rule: '!self.contains(''{'') || self == ''{consumer.namespace}'''
                        - message: 'not a namespace name: lower-case letters, digits and inner dashes, or * alone'
                          rule: self == '*' || self.contains('{') || self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')
                      maxItems: 256
                      minItems: 1
                      type: array
                  required:
                  - consumerNamespaces
                  type: object
                  x-kubernetes-validations:
                  - message: 'a grant needs sourceNamespaces, clusterResources or both: this one would grant nothing'
                    rule: has(self.sourceNamespaces) || has(self.clusterResources)
                maxItems: 64
                type: array
                x-kubernetes-list-type: atomic
              attribution:
                description: Author attribution settings for this cluster.
                properties:
                  auditRoute:
                    description: The route on which this cluster's audit events arrive. A route belongs to one namespace. Defaults to NAMESPACE.NAME of this object.
                    maxLength: 253
                    type: string
                    x-kubernetes-validations:
                    - message: an audit route is lower-case labels joined by dots, as in a DNS name
                      rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                type: object
              client:
                description: Client rate limits for this cluster. Not allowed with inCluster.
                properties:
                  burst:
                    default: 30
                    description: 'Maximum burst of requests. Default: 30.'
                    format: int32
                    minimum: 1.0
                    type: integer
                  qps:
                    default: 20
                    description: 'Sustained requests per second. Default: 20.'
                    format: int32
                    minimum: 1.0
                    type: integer
                type: object
              commitRequests:
                default: Ignore
                description: 'Whether CommitRequests created in this cluster are served, and whether finished ones are deleted. Default: "Ignore".'
                enum:
                - Ignore
                - Reconcile
                - ReconcileAndDeleteFinished
                type: string
              inCluster:
                description: Uses the operator's own ServiceAccount in its own cluster. The provider must be listed in --in-cluster-kube-providers. Set either this or secretRef.
                type: object
              secretRef:
                description: Secret in this namespace with a kubeconfig for the cluster. Set either this or inCluster.
                properties:
                  key:
                    description: Key in the Secret. Defaults to value, then value.yaml.
                    maxLength: 253
                    type: string
                  name:
                    description: Name of the Secret, in this object's own namespace.
                    maxLength: 253
                    minLength: 1
                    type: string
                required:
                - name
                type: object
            type: object
            x-kubernetes-validations:
            - message: set exactly one of secretRef and inCluster
              rule: has(self.secretRef) != has(self.inCluster)
            - fieldPath: .secretRef
              message: 'secretRef is immutable, adding or removing it included: delete this object and create a new one'
              rule: has(self.secretRef) == has(oldSelf.secretRef) && (!has(self.secretRef) || self.secretRef == oldSelf.secretRef)
            - fieldPath: .inCluster
              message: 'inCluster is immutable, adding or removing it included: delete this object and create a new one'
              rule: has(self.inCluster) == has(oldSelf.inCluster) && (!has(self.inCluster) || self.inCluster == oldSelf.inCluster)
            - fieldPath: .client
              message: 'client cannot be set together with inCluster: the operator''s own client is shared'
              rule: '!has(self.client) || !has(self.inCluster)'
            - fieldPath: .commitRequests
              message: 'an inCluster provider takes only Ignore: the requests of the operator''s own cluster are always served'
              rule: '!has(self.inCluster) || !has(self.commitRequests) || self.commitRequests == ''Ignore'''
          status:
            description: Observed state of a KubeProvider.
            properties:
              auditRoute:
                description: The audit route in use, which AuditFactsReceived refers to.
                type: string
              commitRequests:
                description: Where this cluster's CommitRequests are watched. Absent while they are ignored.
                properties:
                  namespaces:
                    default: []
                    description: 'The watched namespaces; * is a single cluster-wide watch. Default: [].'
                    items:
                      type: string
                    type: array
                type: object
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
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}
