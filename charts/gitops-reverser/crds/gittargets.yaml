# Generated from the Rust types in crds/src by `cargo xtask generate`; do not edit.
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  labels:
    configbutler.ai/implementation: rust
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
    - jsonPath: .status.appliedBy
      name: AppliedBy
      type: string
    - jsonPath: .status.conditions[?(@.type=="InSync")].status
      name: InSync
      type: string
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
            description: Desired state of a GitTarget.
            properties:
              allowedCommitRequests:
                default:
                - consumerNamespaces:
                    from: Same
                description: 'Grants that allow CommitRequests for this target. By default, those in this namespace are allowed. An empty list allows none. Default: [{"consumerNamespaces":{"from":"Same"}}].'
                items:
                  description: Lets CommitRequests save a GitTarget's commit windows.
                  properties:
                    consumerNamespaces:
                      description: Namespaces of the control cluster whose CommitRequests are allowed.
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
                      description: 'Namespaces of the source cluster whose CommitRequests are allowed: exact names, or * for every namespace that the GitTarget may mirror.'
                      items:
                        maxLength: 63
                        type: string
                        x-kubernetes-validations:
                        - message: 'the namespace must be a literal name: variables are not replaced'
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
              appliedBy:
                default: Auto
                description: 'The tool that applies this folder to the source cluster. Its writes are not mirrored. Auto finds it from the labels and annotations of the watched objects. None assumes that there is no applier. Default: "Auto".'
                enum:
                - Auto
                - Flux
                - ArgoCD
                - None
                type: string
              applierClaimRef:
                description: The FluxClaim or ArgoCDClaim in this namespace for the applier of this folder. If omitted, an applier follows its own schedule.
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
              appliers:
                description: Covers every application that these appliers and their descendants deploy from the folder, except in the folders of other targets. No other file is read.
                properties:
                  allowSaves:
                    description: Admits CommitRequests from every namespace that the KubeProvider grants. They commit only their creator's edits, and never make an empty commit.
                    type: boolean
                  cluster:
                    description: 'How they name the source cluster: names or servers of Argo CD destinations, or Flux kubeConfig Secrets.'
                    items:
                      maxLength: 2048
                      minLength: 1
                      type: string
                    maxItems: 16
                    minItems: 1
                    type: array
                  generatedFiles:
                    description: The files that a tool writes from another file. No commit changes only such a file. init finds them in the history; give a file -linguist-generated in .gitattributes if people edit it.
                    items:
                      description: A file that a tool writes from another one.
                      properties:
                        editSource:
                          description: Lets an edit change a line in both files, if the source has that line once and the new value has only letters, digits and ._:/@+-. Whoever may edit the objects then changes a file that a pipeline runs.
                          type: boolean
                        path:
                          description: Its path from the top of the repository.
                          maxLength: 1024
                          pattern: ^(\.?[^/.\\\x00-\x1f][^/\\\x00-\x1f]*/)*\.?[^/.\\\x00-\x1f][^/\\\x00-\x1f]*$
                          type: string
                        source:
                          description: The path of the file that people edit instead.
                          maxLength: 1024
                          pattern: ^(\.?[^/.\\\x00-\x1f][^/\\\x00-\x1f]*/)*\.?[^/.\\\x00-\x1f][^/\\\x00-\x1f]*$
                          type: string
                      required:
                      - path
                      - source
                      type: object
                    maxItems: 1000
                    type: array
                  kubeProviderRef:
                    description: The KubeProvider of the management cluster in which they run. Its allowedGitTargets must grant their namespaces. Defaults to the source cluster.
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
                  promotedBranches:
                    description: The other branches of the repository that get merges from this one. What an applier deploys from one of them counts as a reader of this branch's files. init finds them in the history.
                    items:
                      maxLength: 255
                      minLength: 1
                      type: string
                    maxItems: 256
                    type: array
                  roots:
                    description: Kustomizations, Applications, ApplicationSets and ResourceSets, as NAMESPACE/NAME; * matches any text. They are covered with their descendants. Whoever may create or change one of them can change any file of the folder.
                    items:
                      maxLength: 317
                      pattern: ^[-a-z0-9*]+/[-a-z0-9.*]+$
                      type: string
                    maxItems: 1000
                    minItems: 1
                    type: array
                  routes:
                    description: Where an edit may be written. Defaults to Basic.
                    enum:
                    - Basic
                    - All
                    type: string
                  separateBranches:
                    description: The other branches of the repository that get no merges from this one. What an applier deploys from one of them does not count as a reader of this branch's files. init finds them in the history.
                    items:
                      maxLength: 255
                      minLength: 1
                      type: string
                    maxItems: 256
                    type: array
                  sharedWith:
                    description: The other roots that may change along with this cluster, each by its directory, its document or its values file in the repository. A directory also names every root below it. Without an entry, a file that another root reads is not written.
                    items:
                      maxLength: 1024
                      minLength: 1
                      type: string
                    maxItems: 256
                    type: array
                  watch:
                    description: Also watches every namespaced kind that a covered applier deploys, except Secrets and appliers; {} is enough. Edits of the other deployed objects are reported.
                    properties:
                      appliers:
                        description: Includes Kustomizations with their sources, Applications, ApplicationSets and AppProjects. Whoever may edit or create one can then change what is deployed for good.
                        type: boolean
                      clusterScoped:
                        description: Includes the cluster-scoped kinds that the KubeProvider grants in clusterResources.
                        type: boolean
                      namespaces:
                        description: The namespaces to watch. Defaults to all that the KubeProvider grants.
                        items:
                          maxLength: 63
                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                          type: string
                        maxItems: 256
                        minItems: 1
                        type: array
                      versions:
                        description: 'Includes some fields of the Applications and OCIRepositories that appliers leaves out: versions, images, and the Helm values that Git already sets.'
                        type: boolean
                    type: object
                required:
                - roots
                type: object
                x-kubernetes-validations:
                - message: kubeProviderRef needs cluster, which says how the appliers name the source cluster
                  rule: '!has(self.kubeProviderRef) || has(self.cluster)'
              branch:
                description: 'Always refused: the branch is named by the GitBranch in gitBranchRef.'
                type: string
              capture:
                default: Everything
                description: 'Which changes are written. Everything mirrors the source cluster. Edits is for a folder that people own: it writes only what editors change, and reports other differences. Default: "Everything".'
                enum:
                - Everything
                - Edits
                type: string
              clusterName:
                description: The name of the source cluster in pull requests. Defaults to that of the KubeProvider.
                maxLength: 63
                pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                type: string
              commit:
                description: Commit window and commit message settings.
                properties:
                  emailDomain:
                    description: The domain of the email of an author who has none. Defaults to noreply.cluster.local.
                    maxLength: 128
                    pattern: ^([a-z0-9-]+\.)+[a-z]{2,}$
                    type: string
                  message:
                    description: Go templates for commit messages.
                    properties:
                      liveTemplate:
                        description: Template for commits of live changes.
                        type: string
                      reconcileTemplate:
                        description: Template for commits of a snapshot or resync.
                        type: string
                      requestTemplate:
                        description: Template for commits requested by a CommitRequest; it wraps the request's message.
                        type: string
                    type: object
                  window:
                    description: When a commit window closes. A change applies from the next window.
                    properties:
                      idleTimeout:
                        description: Closes a window after this long without a change; 0s commits each change separately. Defaults to 5s or maxDuration, whichever is shorter.
                        maxLength: 64
                        pattern: ^([0-9]+(\.[0-9]+)?(ns|us|µs|μs|ms|s|m|h))+$
                        type: string
                        x-kubernetes-validations:
                        - message: must be at most 24h
                          rule: '!self.matches(r''^([0-9]+(\.[0-9]+)?(ns|us|µs|μs|ms|s|m|h))+$'') || duration(self) <= duration(''24h'')'
                      maxDuration:
                        default: 1m
                        description: 'Closes a window this long after it opened, even if changes keep arriving. Default: "1m".'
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
              editors:
                description: Usernames and field managers whose changes count as edits, besides people and their tools. * matches any text.
                items:
                  maxLength: 253
                  minLength: 1
                  type: string
                maxItems: 64
                type: array
              encryption:
                description: Encryption of sensitive resources. If omitted, they are refused.
                properties:
                  age:
                    description: Encryption for age recipients.
                    properties:
                      enabled:
                        default: false
                        description: 'Enables age encryption. Default: false.'
                        type: boolean
                      recipients:
                        description: The recipients that can decrypt.
                        properties:
                          extractFromSecret:
                            default: false
                            description: 'Adds the public keys of the private keys in secretRef. Default: false.'
                            type: boolean
                          generateWhenMissing:
                            default: false
                            description: 'Generates a key in secretRef if it has none. Requires extractFromSecret. Default: false.'
                            type: boolean
                          publicKeys:
                            description: Age public keys.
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
                        description: 'API group of the referenced object; always the core group. Default: "".'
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
              exclude:
                description: Objects and fields that are not written. Their documents and values in Git stay, in every prune mode.
                items:
                  description: Objects or fields to leave alone. An omitted list matches everything, and * matches any text.
                  properties:
                    apiGroups:
                      description: Patterns of API groups; "" is the core group.
                      items:
                        maxLength: 253
                        type: string
                        x-kubernetes-validations:
                        - message: use a lowercase group without a version, such as apps
                          rule: self.matches('^[-a-z0-9.*]*$')
                      maxItems: 32
                      minItems: 1
                      type: array
                    fields:
                      description: JSON pointers, such as /spec/replicas. Each segment is a pattern. If omitted, the whole object is excluded.
                      items:
                        maxLength: 512
                        type: string
                        x-kubernetes-validations:
                        - message: use a JSON pointer such as /spec/replicas, with ~1 for / and ~0 for ~ in a key
                          rule: self.matches('^(/([^/~]|~[01])+)+$')
                        - message: it identifies the object, so omit fields to exclude the object
                          rule: '!(self in [''/apiVersion'', ''/kind'', ''/metadata'', ''/metadata/name'', ''/metadata/namespace''])'
                        - message: name the list or a field of the item; for a numeric key, append *
                          rule: '!self.matches(''/[0-9]+$'')'
                      maxItems: 32
                      minItems: 1
                      type: array
                    names:
                      description: Patterns of object names.
                      items:
                        maxLength: 253
                        type: string
                        x-kubernetes-validations:
                        - message: use a name without a namespace, with * as the only wildcard
                          rule: self.matches(r'^[^/%?\[\]{}()|^$\\]+$')
                      maxItems: 32
                      minItems: 1
                      type: array
                    resources:
                      description: Patterns of plural resource names, such as configmaps.
                      items:
                        maxLength: 253
                        type: string
                        x-kubernetes-validations:
                        - message: use a lowercase plural without a group, such as deployments
                          rule: self.matches('^[-a-z0-9*]+$')
                      maxItems: 32
                      minItems: 1
                      type: array
                  type: object
                  x-kubernetes-validations:
                  - message: set at least one of apiGroups, resources, names and fields
                    rule: has(self.apiGroups) || has(self.resources) || has(self.names) || has(self.fields)
                maxItems: 64
                type: array
              gitBranchRef:
                description: The GitBranch to write to. Its allowedGitTargets must allow this namespace.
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
                - message: 'gitBranchRef is immutable: delete this object and create a new one'
                  rule: self == oldSelf
              gitProviderRef:
                description: 'Always refused: the provider is named by the GitBranch in gitBranchRef.'
                type: object
                x-kubernetes-preserve-unknown-fields: true
              helm:
                description: How edits of a Helm chart's output are written.
                properties:
                  releases:
                    description: Releases that are installed with the helm command. Those of Flux, Argo CD and kustomize need no entry.
                    items:
                      description: A release that no document describes.
                      properties:
                        chart:
                          description: The chart's directory, relative to the root of the Git repository. With repository, the chart's name.
                          maxLength: 4096
                          minLength: 1
                          type: string
                        name:
                          description: The name of the release.
                          maxLength: 53
                          pattern: ^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$
                          type: string
                        namespace:
                          description: Its namespace in the source cluster.
                          maxLength: 63
                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                          type: string
                        repository:
                          description: The URL of a chart repository or OCI registry, without a login. The operator's helmValues.chartSources must allow it.
                          maxLength: 2048
                          pattern: ^(https?|oci)://[^@?#\s]+$
                          type: string
                        valuesFiles:
                          description: Values files in the order of helm -f, relative to the root of the Git repository. The last one in the target's folder is written.
                          items:
                            maxLength: 4096
                            minLength: 1
                            type: string
                          maxItems: 32
                          type: array
                        version:
                          description: The chart's version in that repository.
                          maxLength: 128
                          minLength: 1
                          type: string
                      required:
                      - chart
                      - name
                      - namespace
                      type: object
                      x-kubernetes-validations:
                      - message: set both repository and version, or neither for a chart in Git
                        rule: has(self.repository) == has(self.version)
                    maxItems: 256
                    type: array
                  secretRef:
                    description: A Secret in this namespace with the keys url, username and password. The login is used for charts below that URL. The optional key tokenUrl names the token service of a registry that has it on another host.
                    properties:
                      group:
                        default: ''
                        description: 'API group of the referenced object; always the core group. Default: "".'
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
                  sideEffects:
                    default: Refuse
                    description: 'Whether a value may change more than the edited field. SameNamespace allows that for the release''s workloads, ConfigMaps, autoscalers and disruption budgets in the edited object''s namespace, if the editor may change them. Allow has no such limits. Default: "Refuse".'
                    enum:
                    - Refuse
                    - SameNamespace
                    - Allow
                    type: string
                  values:
                    default: Ignore
                    description: 'Edit writes an edit of a chart''s output to the values of its release, and gives that output no documents. The operator must be installed with helmValues.enabled. Default: "Ignore".'
                    enum:
                    - Ignore
                    - Edit
                    type: string
                type: object
                x-kubernetes-validations:
                - message: 'sideEffects, secretRef and releases need values: Edit'
                  rule: self.values == 'Edit' || (self.sideEffects == 'Refuse' && !has(self.secretRef) && !has(self.releases))
              keepLive:
                description: Keeps Flux or Argo CD from reverting an edit until it has the commit, and requests a fetch after the push. The KubeProvider's allowedApplierClaims must allow the applier's namespace.
                properties:
                  timeout:
                    default: 2m
                    description: 'How long the edits of an object are kept live, from the first write that would have reverted one. 0s keeps nothing, and only requests the fetch. Default: "2m".'
                    maxLength: 64
                    pattern: ^([0-9]+(\.[0-9]+)?(ns|us|µs|μs|ms|s|m|h))+$
                    type: string
                    x-kubernetes-validations:
                    - message: must be at most 24h
                      rule: '!self.matches(r''^([0-9]+(\.[0-9]+)?(ns|us|µs|μs|ms|s|m|h))+$'') || duration(self) <= duration(''24h'')'
                type: object
              kubeProviderRef:
                description: The KubeProvider to mirror from. Its allowedGitTargets must allow this namespace.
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
              kustomize:
                description: What may be written in a kustomize folder beyond documents and entries.
                properties:
                  patches:
                    default: ReadOnly
                    description: 'ReadOnly refuses a value that a patch supplies. Edit changes it in the patch. Author also writes patches that override a base. Default: "ReadOnly".'
                    enum:
                    - ReadOnly
                    - Edit
                    - Author
                    type: string
                  sharedFiles:
                    default: Refuse
                    description: 'Edit writes a file even if several builds outside the folder change with it. Default: "Refuse".'
                    enum:
                    - Refuse
                    - Edit
                    type: string
                type: object
              onRefusal:
                default: Ignore
                description: 'What to do after an edit is refused. Reapply asks the applier to restore the state in Git; it needs an applier claim. Default: "Ignore".'
                enum:
                - Ignore
                - Reapply
                type: string
              overrides:
                description: What happens to the overrides that edits have left in overlays and Helm values.
                properties:
                  cleanup:
                    default: Never
                    description: 'Auto removes an override, in a commit of its own, when a later commit releases a new version, sets the same value, or makes the apply fail on it. Never only reports that, and so does Auto with pull requests. Default: "Never".'
                    enum:
                    - Never
                    - Auto
                    type: string
                type: object
              parentBranch:
                description: 'Always refused: the parent is named by the GitBranch in gitBranchRef.'
                type: string
              passwords:
                default: Write
                description: 'What happens to a new value that looks like a credential and would not be encrypted. Write commits it. Withhold reports it instead. Default: "Write".'
                enum:
                - Write
                - Withhold
                type: string
              path:
                description: The folder to write, relative to the root of the repository; . is the root itself.
                maxLength: 4096
                minLength: 1
                type: string
                x-kubernetes-validations:
                - message: 'path is immutable: delete this object and create a new one'
                  rule: self == oldSelf
                - message: path is relative to the repository and must not start or end with a slash; . is its root
                  rule: '!self.startsWith(''/'') && !self.endsWith(''/'')'
                - message: path must not have an empty, '.' or '..' segment; . alone is the root of the repository
                  rule: self == '.' || !self.matches('(^|/)\\.{1,2}(/|$)|//')
                - message: path must not contain a backslash or a control character
                  rule: '!self.matches(''[\\x00-\\x1f\\x7f\\\\]'')'
              placement:
                description: Where to write an object that has no document yet. Existing documents are never moved.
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
                    description: Creates a kustomization.yaml in path if the folder has none. New documents are always added to an existing kustomization.
                    type: boolean
                type: object
              prune:
                description: Which deletions reach Git.
                properties:
                  limit:
                    description: How many documents may be removed within a minute. Beyond it, removals are reported instead of written, until a minute has had none. If omitted, there is no limit.
                    format: int64
                    minimum: 0.0
                    type: integer
                  mode:
                    default: OnEvent
                    description: 'Never keeps every document. OnEvent removes a document when its deletion is observed. Always also removes documents whose objects are missing from a complete snapshot. Created is like OnEvent for seven days after the operator has added a document, keeps all others, and adds no Job or Pod. Default: "OnEvent".'
                    enum:
                    - Never
                    - OnEvent
                    - Always
                    - Created
                    type: string
                type: object
              serializeNamespace:
                description: Whether documents contain metadata.namespace. If omitted, this is decided per document from the folder. With false, the target can mirror only one source namespace.
                type: boolean
              substitutions:
                default: Refuse
                description: 'How to treat a ${VAR} token that the applier substitutes. Refuse stalls a mirror if a token is not in the live object. Keep leaves the token in place and writes the other fields. Default: "Refuse".'
                enum:
                - Refuse
                - Keep
                type: string
              suspend:
                default: false
                description: 'Stops writing to Git. Watches and folder scans continue. Default: false.'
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
            - fieldPath: .appliedBy
              message: 'appliedBy contradicts applierClaimRef: a claim implies its kind, so use Auto'
              rule: '!has(self.appliedBy) || !has(self.applierClaimRef) || self.appliedBy == ''Auto'' || self.appliedBy + ''Claim'' == self.applierClaimRef.kind'
            - fieldPath: .appliers
              message: 'appliers needs capture: Edits'
              rule: '!has(self.appliers) || (has(self.capture) && self.capture == ''Edits'')'
            - fieldPath: .appliers
              message: 'appliers excludes applierClaimRef, appliedBy, serializeNamespace and prune.mode: Always; give the application that needs one a target of its own'
              rule: '!has(self.appliers) || !(has(self.applierClaimRef) || has(self.serializeNamespace) || (has(self.appliedBy) && self.appliedBy != ''Auto'') || (has(self.prune) && has(self.prune.mode) && self.prune.mode == ''Always''))'
            - fieldPath: .overrides
              message: 'overrides.cleanup: Auto needs capture: Edits'
              rule: '!has(self.overrides) || !has(self.overrides.cleanup) || self.overrides.cleanup == ''Never'' || (has(self.capture) && self.capture == ''Edits'')'
            - fieldPath: .keepLive
              message: 'keepLive needs capture: Edits'
              rule: '!has(self.keepLive) || (has(self.capture) && self.capture == ''Edits'')'
            - fieldPath: .keepLive
              message: 'keepLive excludes applierClaimRef, which holds the applier already, and appliedBy: None'
              rule: '!has(self.keepLive) || !(has(self.applierClaimRef) || (has(self.appliedBy) && self.appliedBy == ''None''))'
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
            description: Observed state of a GitTarget.
            properties:
              appliedBy:
                description: 'The tool that applies the folder. Once it is detected, only spec.appliedBy: None resets it.'
                enum:
                - Flux
                - ArgoCD
                - None
                type: string
              branch:
                description: The branch that the GitBranch writes.
                type: string
              commit:
                description: The last published commit that touched this target's folder.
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
              holds:
                description: The first 20 appliers with objects that spec.keepLive protects, or whose protection has just expired.
                items:
                  description: An applier with objects whose edits are kept live.
                  properties:
                    applier:
                      description: The Kustomization, HelmRelease or Application.
                      type: string
                    deadline:
                      description: When that protection ends at the latest. Absent until a write would have reverted the edit.
                      format: date-time
                      type: string
                    expired:
                      description: Whether the deadline has passed. The applier then writes the object once unhindered.
                      type: boolean
                    object:
                      description: The object whose protection ends first, as RESOURCE.GROUP NAMESPACE/NAME.
                      type: string
                  required:
                  - applier
                  - object
                  type: object
                type: array
              knownKeys:
                description: With generateWhenMissing, the public halves of the age keys that the Secret is expected to have.
                items:
                  type: string
                type: array
              lastHandledReconcileAt:
                description: The last handled value of the annotation reconcile.configbutler.ai/requestedAt.
                type: string
              lostEdits:
                description: The last 20 edits that were reverted before they reached Git, and periods without a watch history. Each is listed for a day, or until the annotation reconcile.configbutler.ai/requestedAt changes.
                items:
                  description: A change that is not written, or a period in which changes may have been missed.
                  properties:
                    deleted:
                      description: Whether the object was deleted.
                      type: boolean
                    fields:
                      description: The first 10 changed fields.
                      items:
                        type: string
                      type: array
                    message:
                      description: What happened.
                      type: string
                    object:
                      description: The object, as RESOURCE.GROUP NAMESPACE/NAME. Absent for a period.
                      type: string
                    reason:
                      description: The reason of its refusal.
                      type: string
                    remedy:
                      description: What to do.
                      type: string
                    since:
                      description: When it was recorded, or the start of the period.
                      format: date-time
                      type: string
                    until:
                      description: End of the period.
                      format: date-time
                      type: string
                  required:
                  - message
                  - reason
                  - remedy
                  - since
                  type: object
                type: array
              observedGeneration:
                description: The metadata.generation that this status reflects.
                format: int64
                type: integer
              pendingWrites:
                description: Number of writes that have not been pushed yet.
                format: int32
                minimum: 0.0
                type: integer
              placement:
                description: The layout of the folder at the last scan.
                properties:
                  mode:
                    description: The kind of folder. Absent if it has several render roots.
                    enum:
                    - Plain
                    - KustomizeRoot
                    - KustomizeOverlay
                    type: string
                  readOnlyBases:
                    description: Directories outside the folder that its kustomization includes. They are never written.
                    items:
                      type: string
                    type: array
                  renderRoot:
                    description: The kustomization directory that governs new documents, relative to spec.path; . is the folder itself.
                    type: string
                  resolvedAt:
                    description: When this layout was first seen.
                    format: date-time
                    type: string
                  resolvedAtCommit:
                    description: The commit at which this layout was first seen.
                    type: string
                type: object
              retention:
                description: Documents kept because of the prune mode. Absent before the first resync and while suspended.
                properties:
                  lastChangedAt:
                    description: When the count or the mode last changed.
                    format: date-time
                    type: string
                  mode:
                    description: The prune mode at the time of the count.
                    enum:
                    - Never
                    - OnEvent
                    - Always
                    - Created
                    type: string
                  retainedDocuments:
                    description: Number of documents whose objects no longer exist.
                    format: int32
                    minimum: 0.0
                    type: integer
                required:
                - mode
                - retainedDocuments
                type: object
              sharing:
                description: The state of a folder that is shared with an applier.
                properties:
                  appliedCommit:
                    description: The commit that was last seen applied; the oldest if there are several appliers.
                    type: string
                  appliers:
                    description: The first 256 Kustomizations or Applications that apply the folder, or once did. With spec.appliers, up to 1000 of those that deploy to the source cluster, whether or not they are covered.
                    items:
                      description: A Kustomization or Application that applies a folder.
                      properties:
                        build:
                          description: The settings that decide which objects the folder gives. They serve after a restart, until it is read again.
                          properties:
                            components:
                              description: The directories of the components that it adds.
                              items:
                                type: string
                              type: array
                            defaultNamespace:
                              description: The namespace of objects that have none.
                              type: string
                            namePrefix:
                              description: What it puts before each name.
                              type: string
                            nameSuffix:
                              description: What it puts after each name.
                              type: string
                            namespace:
                              description: The namespace that replaces that of every document.
                              type: string
                            recursive:
                              description: Whether it reads the subdirectories of a path without a kustomization.
                              type: boolean
                          type: object
                        failing:
                          description: Whether it fails to build or apply.
                          type: boolean
                        kind:
                          description: Kustomization or Application. With spec.appliers, also a ResourceSet that deploys objects itself.
                          type: string
                        name:
                          description: Its name.
                          type: string
                        namespace:
                          description: Its namespace. Absent if the Application could not be found.
                          type: string
                        objects:
                          description: With spec.appliers, the number of objects in its inventory, if it is covered.
                          format: int32
                          minimum: 0.0
                          type: integer
                        path:
                          description: The path that it applies.
                          type: string
                        problem:
                          description: Why some or all edits of its objects are not written.
                          type: string
                        state:
                          description: The result of the last read.
                          enum:
                          - Applying
                          - OtherSource
                          - Elsewhere
                          - Gone
                          - Unreadable
                          type: string
                        substitutes:
                          description: Whether it substitutes ${VAR} tokens.
                          type: boolean
                        trackingName:
                          description: The name of an Application in tracking annotations.
                          type: string
                        uncovered:
                          description: Those of them whose edits are not written, by cause.
                          items:
                            description: Objects of one applier whose edits are not written.
                            properties:
                              count:
                                description: The number of objects.
                                format: int32
                                minimum: 0.0
                                type: integer
                              reason:
                                description: Secrets, ClusterScoped, Appliers, Namespace, NotWatched, HelmValues, SharedFiles or NoDocument.
                                type: string
                            required:
                            - count
                            - reason
                            type: object
                          type: array
                        unwatchedTypes:
                          description: With spec.appliers, the namespaced kinds that it deploys and no rule watches, as KIND.GROUP.
                          items:
                            type: string
                          type: array
                      required:
                      - kind
                      - name
                      - state
                      type: object
                    type: array
                  baseCommit:
                    description: The last commit that the cluster matched. A resync writes only what differs from it.
                    type: string
                  clusterInventoryTypes:
                    description: The same for cluster-scoped types.
                    items:
                      type: string
                    type: array
                  folderFound:
                    description: Whether the folder has existed in Git. If a commit removes it, it is not created again.
                    type: boolean
                  inventoryTypes:
                    description: The types that spec.appliers.watch has found in the inventories, as RESOURCE.GROUP.
                    items:
                      type: string
                    type: array
                  leftOut:
                    description: Applied objects that are not mirrored, because the folder has no document for them or another applier applies them.
                    properties:
                      count:
                        description: Number of objects.
                        format: int32
                        minimum: 0.0
                        type: integer
                      objects:
                        description: The first 20, each with its applier.
                        items:
                          type: string
                        type: array
                    required:
                    - count
                    - objects
                    type: object
                  leftovers:
                    description: The first 64 objects and fields that Git no longer has and that are still live. They are not written back.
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
                  namespaces:
                    description: With spec.appliers, the namespaces to which the roots and their descendants deploy, unless they are more than 2000. With appliers, they serve after a restart until the branch has been fetched.
                    items:
                      type: string
                    type: array
                  refusedFields:
                    description: The first 64 edited fields that are refused because Git does not supply them or their object, or they are from a pause.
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
                  unlisted:
                    description: Counts what those two lists have no room for. After a restart, what may have been among it is held back.
                    items:
                      description: The leftovers and refused fields of one watch that are only counted.
                      properties:
                        leftovers:
                          description: The number of leftovers.
                          format: int32
                          type: integer
                        objects:
                          description: The type of the objects, followed by their namespace unless all are watched.
                          type: string
                        refusedFields:
                          description: The number of refused fields.
                          format: int32
                          type: integer
                      required:
                      - leftovers
                      - objects
                      - refusedFields
                      type: object
                    type: array
                  unreportedTypes:
                    description: The deployed types whose edits are neither committed nor reported, because the operator cannot watch their metadata.
                    items:
                      type: string
                    type: array
                  unresolved:
                    description: What could not be followed in the search for other clusters that read the same files, and the entries of spec.appliers.sharedWith without effect. At most 20.
                    items:
                      type: string
                    type: array
                type: object
              staleOverrides:
                description: The first 50 overrides from earlier edits that keep a later change in Git from being deployed.
                items:
                  description: An override whose hidden value has changed since the operator wrote it, or that makes the apply fail.
                  properties:
                    file:
                      description: The file with the override.
                      type: string
                    message:
                      description: What happened, and which lines to remove.
                      type: string
                    subject:
                      description: The value and the object that has it.
                      type: string
                  required:
                  - file
                  - message
                  - subject
                  type: object
                type: array
              staleRecipientFiles:
                description: Number of encrypted files whose recipients differ from their creation rule or, without one, from this target. Absent when there are none.
                format: int32
                minimum: 0.0
                type: integer
              streams:
                description: This target's watches, counted by state.
                properties:
                  blocked:
                    description: Watches that cannot run.
                    format: int32
                    minimum: 0.0
                    type: integer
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
              unobservedDeletions:
                description: Documents whose objects may have been deleted while no watch ran. Absent when there are none.
                properties:
                  count:
                    description: Number of documents. They are kept.
                    format: int32
                    minimum: 0.0
                    type: integer
                  from:
                    description: Start of the period.
                    format: date-time
                    type: string
                  objects:
                    description: The objects of the first 20 documents.
                    items:
                      type: string
                    type: array
                  to:
                    description: End of the period.
                    format: date-time
                    type: string
                required:
                - count
                - from
                - objects
                - to
                type: object
              unwritten:
                description: Changes that are not written. Absent when there are none; kubectl get refusals explains them.
                properties:
                  count:
                    description: Number of unwritten changes.
                    format: int32
                    minimum: 0.0
                    type: integer
                  omitted:
                    description: Number of further changes that it could not find again.
                    format: int32
                    minimum: 0.0
                    type: integer
                  remembered:
                    description: The first 20 of those whose reason the operator could not find again after a restart.
                    items:
                      description: A change that is not written, or a period in which changes may have been missed.
                      properties:
                        deleted:
                          description: Whether the object was deleted.
                          type: boolean
                        fields:
                          description: The first 10 changed fields.
                          items:
                            type: string
                          type: array
                        message:
                          description: What happened.
                          type: string
                        object:
                          description: The object, as RESOURCE.GROUP NAMESPACE/NAME. Absent for a period.
                          type: string
                        reason:
                          description: The reason of its refusal.
                          type: string
                        remedy:
                          description: What to do.
                          type: string
                        since:
                          description: When it was recorded, or the start of the period.
                          format: date-time
                          type: string
                        until:
                          description: End of the period.
                          format: date-time
                          type: string
                      required:
                      - message
                      - reason
                      - remedy
                      - since
                      type: object
                    type: array
                required:
                - count
                type: object
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}
