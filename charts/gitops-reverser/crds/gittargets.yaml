# Generated from the Rust types in crds/src by `cargo xtask generate`; do not edit.
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: gittargets.configbutler.ai
spec:
  group: configbutler.ai
  names:
    kind: GitTarget
    plural: gittargets
    singular: gittarget
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: Reason
      type: string
    - jsonPath: .status.branch
      name: Branch
      type: string
    - jsonPath: .spec.path
      name: Path
      type: string
    - jsonPath: .status.commit
      name: Commit
      type: string
    - jsonPath: .status.pendingWrites
      name: Pending
      type: integer
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    - jsonPath: .status.conditions[?(@.type=="Ready")].message
      name: Message
      priority: 1
      type: string
    - jsonPath: .status.streams.summary
      name: Streams
      priority: 1
      type: string
    - jsonPath: .status.conditions[?(@.type=="StreamsRunning")].status
      name: StreamsRunning
      priority: 1
      type: string
    - jsonPath: .status.conditions[?(@.type=="GitPathAccepted")].status
      name: GitPathAccepted
      priority: 1
      type: string
    - jsonPath: .status.conditions[?(@.type=="RenderMatchesLive")].status
      name: RenderMatchesLive
      priority: 1
      type: string
    - jsonPath: .status.conditions[?(@.type=="SourceClusterReachable")].reason
      name: SourceReachable
      priority: 1
      type: string
    - jsonPath: .status.conditions[?(@.type=="GitBranchReady")].status
      name: GitBranchReady
      priority: 1
      type: string
    - jsonPath: .status.conditions[?(@.type=="KubeProviderReady")].status
      name: KubeProviderReady
      priority: 1
      type: string
    - jsonPath: .status.conditions[?(@.type=="EncryptionConfigured")].reason
      name: Encryption
      priority: 1
      type: string
    - jsonPath: .spec.gitBranchRef.name
      name: GitBranch
      priority: 1
      type: string
    - jsonPath: .spec.kubeProviderRef.name
      name: KubeProvider
      priority: 1
      type: string
    name: v1alpha3
    schema:
      openAPIV3Schema:
        description: GitTarget mirrors a source cluster into one folder of a GitBranch.
        properties:
          spec:
            description: What a GitTarget asks for.
            properties:
              allowedCommitRequests:
                default:
                - consumerNamespaces:
                    from: Same
                description: 'Which CommitRequests may save this target''s windows. Omitted, those of this target''s own namespace; an empty list admits none. Default: [{"consumerNamespaces":{"from":"Same"}}].'
                items:
                  description: Lets CommitRequests save a GitTarget's commit windows.
                  properties:
                    consumerNamespaces:
                      description: Admits requests made on the control cluster, by their namespace.
                      properties:
                        from:
                          description: 'Which namespaces: Same is the namespace of the object that holds this grant, Names is exactly those in names, Selector is those whose labels match selector, All is every namespace.'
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
                            - message: 'names holds exact names: write from: All to admit every namespace'
                              rule: self != '*'
                            - message: 'names holds exact names: a variable would admit every consumer; write from: All for that, or from: Same for this object''s own namespace'
                              rule: '!self.contains(''{'')'
                            - message: 'not a namespace name: lower-case letters, digits and inner dashes'
                              rule: self == '*' || self.contains('{') || self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')
                          maxItems: 64
                          minItems: 1
                          type: array
                        selector:
                          description: 'Selects namespaces of the control cluster by their labels; only with from: Selector. It must hold at least one requirement.'
                          properties:
                            matchExpressions:
                              description: Further requirements. All of them, and all of matchLabels, have to hold.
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
                              description: Labels and the value that each has to have.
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
                        message: 'names goes only with from: Names'
                        rule: '!has(self.names) || self.from == ''Names'''
                      - fieldPath: .selector
                        message: 'from: Selector needs a selector'
                        rule: self.from != 'Selector' || has(self.selector)
                      - fieldPath: .selector
                        message: 'selector goes only with from: Selector'
                        rule: '!has(self.selector) || self.from == ''Selector'''
                    sourceNamespaces:
                      description: 'Admits requests made on the cluster that the GitTarget mirrors: exact namespace names, or * for every namespace that it may mirror.'
                      items:
                        maxLength: 63
                        type: string
                        x-kubernetes-validations:
                        - message: 'a namespace here is written out: variables are not replaced'
                          rule: '!self.contains(''{'')'
                        - message: 'not a namespace name: lower-case letters, digits and inner dashes, or * alone'
                          rule: self == '*' || self.contains('{') || self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')
                      maxItems: 256
                      minItems: 1
                      type: array
                  type: object
                  x-kubernetes-validations:
                  - message: set exactly one of consumerNamespaces and sourceNamespaces
                    rule: has(self.consumerNamespaces) != has(self.sourceNamespaces)
                maxItems: 64
                type: array
                x-kubernetes-list-type: atomic
              applierClaimRef:
                description: The claim in this namespace that holds the applier of this folder, which is then asked to apply. Omitted, an applier applies on its own schedule.
                properties:
                  kind:
                    description: Kind of the claim.
                    enum:
                    - FluxClaim
                    - ArgoCDClaim
                    type: string
                  name:
                    description: Name of the claim.
                    maxLength: 253
                    minLength: 1
                    type: string
                required:
                - kind
                - name
                type: object
              branch:
                description: 'Always refused: the branch is named by the GitBranch in gitBranchRef.'
                type: string
              commit:
                description: How writes become commits.
                properties:
                  message:
                    description: How commits are phrased.
                    properties:
                      liveTemplate:
                        description: For a window of live writes.
                        type: string
                      reconcileTemplate:
                        description: For a snapshot or a resync.
                        type: string
                      requestTemplate:
                        description: For a window that a CommitRequest attached to; it frames the request's own message.
                        type: string
                    type: object
                  window:
                    description: When a commit window closes. A window takes these timers when it opens.
                    properties:
                      idleTimeout:
                        description: Closes a window after this much silence; 0s commits every write on its own. Omitted, it is 5s or maxDuration, whichever is shorter.
                        maxLength: 64
                        pattern: ^([0-9]+(\.[0-9]+)?(ns|us|µs|μs|ms|s|m|h))+$
                        type: string
                        x-kubernetes-validations:
                        - message: must be at most 24h
                          rule: '!self.matches(r''^([0-9]+(\.[0-9]+)?(ns|us|µs|μs|ms|s|m|h))+$'') || duration(self) <= duration(''24h'')'
                      maxDuration:
                        default: 1m
                        description: 'Closes a window this long after it opened, however much keeps arriving. Default: "1m".'
                        maxLength: 64
                        pattern: ^([0-9]+(\.[0-9]+)?(ns|us|µs|μs|ms|s|m|h))+$
                        type: string
                        x-kubernetes-validations:
                        - message: must be at most 24h
                          rule: '!self.matches(r''^([0-9]+(\.[0-9]+)?(ns|us|µs|μs|ms|s|m|h))+$'') || duration(self) <= duration(''24h'')'
                    type: object
                    x-kubernetes-validations:
                    - fieldPath: .idleTimeout
                      message: idleTimeout may not exceed maxDuration
                      rule: '!(has(self.idleTimeout) && has(self.maxDuration) && self.idleTimeout.matches(r''^([0-9]+(\.[0-9]+)?(ns|us|µs|μs|ms|s|m|h))+$'') && self.maxDuration.matches(r''^([0-9]+(\.[0-9]+)?(ns|us|µs|μs|ms|s|m|h))+$'')) || duration(self.idleTimeout) <= duration(self.maxDuration)'
                type: object
              encryption:
                description: Encrypts sensitive resources. Omitted, they are refused.
                properties:
                  age:
                    description: Encryption for age recipients.
                    properties:
                      enabled:
                        default: false
                        description: 'Turns it on. Default: false.'
                        type: boolean
                      recipients:
                        description: Who can decrypt.
                        properties:
                          extractFromSecret:
                            default: false
                            description: 'Adds the public halves of the keys in secretRef. Default: false.'
                            type: boolean
                          generateWhenMissing:
                            default: false
                            description: 'Creates a key in secretRef when it holds none. It needs extractFromSecret. Default: false.'
                            type: boolean
                          publicKeys:
                            description: Public keys, written out.
                            items:
                              maxLength: 4096
                              minLength: 1
                              type: string
                            maxItems: 64
                            type: array
                        type: object
                    type: object
                  provider:
                    default: sops
                    description: 'The format of encrypted files. Default: "sops".'
                    enum:
                    - sops
                    type: string
                  secretRef:
                    description: Secret in this namespace with age keys, in entries that end in .agekey.
                    properties:
                      group:
                        default: ''
                        description: 'API group of the referenced object; only the core group holds Secrets. Default: "".'
                        enum:
                        - ''
                        type: string
                      kind:
                        default: Secret
                        description: 'Kind of the referenced object. Default: "Secret".'
                        enum:
                        - Secret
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
              gitBranchRef:
                description: The GitBranch that this target writes. Its grants have to admit this namespace.
                properties:
                  name:
                    description: Name of the object.
                    maxLength: 253
                    minLength: 1
                    type: string
                  namespace:
                    description: Namespace of the object. Omitted, it is this object's own namespace.
                    maxLength: 63
                    minLength: 1
                    type: string
                required:
                - name
                type: object
                x-kubernetes-validations:
                - message: 'gitBranchRef is immutable: delete this object and create a new one'
                  rule: self == oldSelf
              gitProviderRef:
                description: 'Always refused: the provider is named by the GitBranch in gitBranchRef.'
                type: object
                x-kubernetes-preserve-unknown-fields: true
              kubeProviderRef:
                description: The KubeProvider to mirror from. Its grants have to admit this namespace.
                properties:
                  name:
                    description: Name of the object.
                    maxLength: 253
                    minLength: 1
                    type: string
                  namespace:
                    description: Namespace of the object. Omitted, it is this object's own namespace.
                    maxLength: 63
                    minLength: 1
                    type: string
                required:
                - name
                type: object
                x-kubernetes-validations:
                - message: 'kubeProviderRef is immutable: delete this object and create a new one'
                  rule: self == oldSelf
              onRefusal:
                default: Ignore
                description: 'What follows when an edit has no legal destination. Reapply asks the applier to put Git back over it. Default: "Ignore".'
                enum:
                - Ignore
                - Reapply
                type: string
              parentBranch:
                description: 'Always refused: the parent is named by the GitBranch in gitBranchRef.'
                type: string
              path:
                description: The folder to write, relative to the root of the repository; . is the root itself.
                maxLength: 4096
                minLength: 1
                type: string
                x-kubernetes-validations:
                - message: 'path is immutable: delete this object and create a new one'
                  rule: self == oldSelf
                - message: path is relative to the repository and has no slash at either end; . is its root
                  rule: '!self.startsWith(''/'') && !self.endsWith(''/'')'
                - message: path has no empty, '.' or '..' part; . alone is the root of the repository
                  rule: self == '.' || !self.matches('(^|/)\\.{1,2}(/|$)|//')
                - message: path has no backslash and no control character
                  rule: '!self.matches(''[\\x00-\\x1f\\x7f\\\\]'')'
              placement:
                description: Where a resource that has no document yet is written. An existing document stays where it is.
                properties:
                  byType:
                    additionalProperties:
                      type: string
                    description: Path templates for exact types. The key is [GROUP/]VERSION/RESOURCE, without a group for core types.
                    maxProperties: 256
                    type: object
                  default:
                    description: Path template for every type that byType does not name.
                    type: string
                  useKustomize:
                    description: Creates a kustomization.yaml at path when none governs a new document. A new document joins one that does in any case.
                    type: boolean
                type: object
              prune:
                description: Which deletions reach Git.
                properties:
                  mode:
                    default: OnEvent
                    description: 'Never keeps every document. OnEvent removes a document when a delete was seen. Always also removes what a complete snapshot does not hold. Default: "OnEvent".'
                    enum:
                    - Never
                    - OnEvent
                    - Always
                    type: string
                type: object
              serializeNamespace:
                description: Whether documents carry their own metadata.namespace. Omitted, it follows from the folder for each document; an explicit false admits one source namespace only.
                type: boolean
              suspend:
                default: false
                description: 'Stops writing without deleting the target. Watches and scans go on. Default: false.'
                type: boolean
            required:
            - gitBranchRef
            - kubeProviderRef
            - path
            type: object
            x-kubernetes-validations:
            - fieldPath: .onRefusal
              message: 'onRefusal: Reapply needs applierClaimRef: without a claim nothing can be asked to reapply'
              rule: '!has(self.onRefusal) || self.onRefusal != ''Reapply'' || has(self.applierClaimRef)'
            - fieldPath: .gitProviderRef
              message: 'gitProviderRef belongs to the GitBranch: name a GitBranch in spec.gitBranchRef'
              rule: '!has(self.gitProviderRef)'
            - fieldPath: .branch
              message: 'branch belongs to the GitBranch: name a GitBranch in spec.gitBranchRef'
              rule: '!has(self.branch)'
            - fieldPath: .parentBranch
              message: 'parentBranch belongs to the GitBranch: name a GitBranch in spec.gitBranchRef'
              rule: '!has(self.parentBranch)'
          status:
            description: What is known about a GitTarget.
            properties:
              branch:
                description: The branch that the GitBranch writes.
                type: string
              commit:
                description: The last published commit that touched this target's folder.
                type: string
              conditions:
                description: What holds and what does not.
                items:
                  properties:
                    lastTransitionTime:
                      description: When the status last changed from one value to another.
                      format: date-time
                      type: string
                    message:
                      description: Why, in a sentence for people.
                      maxLength: 32768
                      type: string
                    observedGeneration:
                      description: The generation of the spec that the condition speaks about.
                      format: int64
                      minimum: 0.0
                      type: integer
                    reason:
                      description: Why, in one word for programs.
                      maxLength: 1024
                      minLength: 1
                      pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                      type: string
                    status:
                      description: Whether it holds.
                      enum:
                      - 'True'
                      - 'False'
                      - Unknown
                      type: string
                    type:
                      description: What the condition is about.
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
                description: The last value of the annotation reconcile.configbutler.ai/requestedAt that was acted on.
                type: string
              observedGeneration:
                description: The generation of the spec that this status speaks about.
                format: int64
                type: integer
              pendingWrites:
                description: How many decided writes the Git server has not accepted yet.
                format: int32
                minimum: 0.0
                type: integer
              placement:
                description: What the last scan learned about the folder.
                properties:
                  mode:
                    description: How the folder is written; absent while it covers several render roots.
                    enum:
                    - Plain
                    - KustomizeRoot
                    - KustomizeOverlay
                    type: string
                  readOnlyBases:
                    description: Directories that the folder renders and never writes, as its kustomization spells them.
                    items:
                      type: string
                    type: array
                  renderRoot:
                    description: The kustomization directory that governs new documents, relative to spec.path; . is the folder itself.
                    type: string
                  resolvedAt:
                    description: When this resolution was first seen; it moves only when the resolution does.
                    format: date-time
                    type: string
                  resolvedAtCommit:
                    description: The commit at which this resolution was first seen.
                    type: string
                type: object
              retention:
                description: How many documents the prune mode keeps; absent until a resync counted them, and while suspended.
                properties:
                  lastChangedAt:
                    description: When the count or the mode last changed; says nothing about when it was last counted.
                    format: date-time
                    type: string
                  mode:
                    description: The mode under which the count was made.
                    enum:
                    - Never
                    - OnEvent
                    - Always
                    type: string
                  retainedDocuments:
                    description: Documents that a converged mirror would not hold.
                    format: int32
                    minimum: 0.0
                    type: integer
                required:
                - mode
                - retainedDocuments
                type: object
              staleRecipientFiles:
                description: Number of encrypted files whose recipients differ from their creation rule or, without one, from this target. Absent when there are none.
                format: int32
                minimum: 0.0
                type: integer
              streams:
                description: How many watches this target has and how far they are.
                properties:
                  blocked:
                    description: Waiting for something to be repaired.
                    format: int32
                    minimum: 0.0
                    type: integer
                  ready:
                    description: Past their initial replay.
                    format: int32
                    minimum: 0.0
                    type: integer
                  replaying:
                    description: Replaying what exists.
                    format: int32
                    minimum: 0.0
                    type: integer
                  summary:
                    description: Ready ones of all, for the column.
                    type: string
                  total:
                    description: All of them.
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
