# Generated from the Rust types in crds/src by `cargo xtask generate`; do not edit.
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  labels:
    configbutler.ai/implementation: rust
  name: gitbranches.configbutler.ai
spec:
  group: configbutler.ai
  names:
    kind: GitBranch
    plural: gitbranches
    singular: gitbranch
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.gitProviderRef.name
      name: Provider
      type: string
    - jsonPath: .spec.gitProviderRef.namespace
      name: ProviderNamespace
      type: string
    - jsonPath: .spec.branch
      name: Branch
      type: string
    - jsonPath: .status.remote.commit
      name: Commit
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.conditions[?(@.type=="JournalWritten")].status
      name: Journal
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: Reason
      priority: 1
      type: string
    - jsonPath: .status.repository
      name: Repository
      priority: 1
      type: string
    - jsonPath: .status.gitTargetCount
      name: Targets
      priority: 1
      type: integer
    - jsonPath: .status.remote.lastVerifiedAt
      name: Verified
      priority: 1
      type: date
    - jsonPath: .status.conditions[?(@.type=="Ready")].message
      name: Message
      priority: 1
      type: string
    - jsonPath: .status.pullRequest.url
      name: PullRequest
      type: string
    name: v1alpha3
    schema:
      openAPIV3Schema:
        description: GitBranch claims one branch of a GitProvider's repository for the GitTargets that write to it.
        properties:
          spec:
            description: Desired state of a GitBranch.
            properties:
              allowedGitTargets:
                default:
                - consumerNamespaces:
                    from: Same
                description: 'Grants that allow GitTargets to write to this branch. By default, those in this namespace are allowed. An empty list allows nobody. Default: [{"consumerNamespaces":{"from":"Same"}}].'
                items:
                  description: Lets GitTargets write through a GitBranch.
                  properties:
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
                  required:
                  - consumerNamespaces
                  type: object
                maxItems: 64
                type: array
                x-kubernetes-list-type: atomic
              branch:
                description: The branch to write, without refs/heads/. Only one GitBranch can own a branch of a repository. It can change only together with a new pullRequest whose parentBranch is the old value.
                maxLength: 244
                minLength: 1
                type: string
                x-kubernetes-validations:
                - message: not a name that Git accepts for a branch
                  rule: self != '@' && self != 'HEAD' && !self.startsWith('-') && !self.endsWith('.') && !self.matches('[\\x00-\\x20\\x7f~^:?*\\[\\\\]|\\.\\.|@\\{|//|^/|/$|(^|/)\\.|\\.lock(/|$)')
              gitProviderRef:
                description: The GitProvider with the repository and credential. Its allowedGitBranches must allow this namespace and branch.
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
                - message: 'gitProviderRef is immutable: delete this object and create a new one'
                  rule: self == oldSelf
              parentBranch:
                description: The branch to start from if the branch does not exist yet, and the base of its pull requests. It is never written. Defaults to the remote's default branch.
                maxLength: 244
                minLength: 1
                type: string
                x-kubernetes-validations:
                - message: not a name that Git accepts for a branch
                  rule: self != '@' && self != 'HEAD' && !self.startsWith('-') && !self.endsWith('.') && !self.matches('[\\x00-\\x20\\x7f~^:?*\\[\\\\]|\\.\\.|@\\{|//|^/|/$|(^|/)\\.|\\.lock(/|$)')
              pullRequest:
                description: Proposes the commits of the branch to its parent in pull requests; {} is enough. The GitProvider must have spec.pullRequests.
                properties:
                  draft:
                    default: false
                    description: 'Opens new pull requests as drafts. Default: false.'
                    type: boolean
                  reviewers:
                    description: 'Who is asked to review a new pull request: usernames, or ORGANIZATION/TEAM on GitHub and Gitea. Azure DevOps and Bitbucket Cloud take IDs.'
                    items:
                      maxLength: 255
                      minLength: 1
                      type: string
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: atomic
                  title:
                    description: The title of new pull requests. By default the title names the change, and follows later edits.
                    maxLength: 240
                    type: string
                    x-kubernetes-validations:
                    - message: title must be one line of text
                      rule: self.matches('[^\\p{Z}]') && !self.matches('[\\p{Cc}\\p{Zl}\\p{Zp}]')
                type: object
            required:
            - branch
            - gitProviderRef
            type: object
            x-kubernetes-validations:
            - fieldPath: .branch
              message: 'branch is immutable: delete this object and create a new one'
              rule: self.branch == oldSelf.branch || (!has(oldSelf.pullRequest) && has(self.pullRequest) && has(self.parentBranch) && self.parentBranch == oldSelf.branch)
            - fieldPath: .parentBranch
              message: 'parentBranch is immutable, adding or removing it included: delete this object and create a new one'
              rule: has(self.parentBranch) == has(oldSelf.parentBranch) && (!has(self.parentBranch) || self.parentBranch == oldSelf.parentBranch) || (!has(oldSelf.pullRequest) && has(self.pullRequest) && has(self.parentBranch) && self.parentBranch == oldSelf.branch)
            - fieldPath: .pullRequest
              message: a pull request needs a branch other than parentBranch
              rule: '!has(self.pullRequest) || !has(self.parentBranch) || self.parentBranch != self.branch'
          status:
            description: Observed state of a GitBranch.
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
              gitTargetCount:
                description: Number of GitTargets, in any namespace, that refer to this GitBranch.
                format: int32
                minimum: 0.0
                type: integer
              lastHandledReconcileAt:
                description: The last handled value of the annotation reconcile.configbutler.ai/requestedAt.
                type: string
              lastPushNoticeAt:
                description: When a GitReceiver last received a push notification for this branch, or for the base of its pull requests.
                format: date-time
                type: string
              observedGeneration:
                description: The metadata.generation that this status reflects.
                format: int64
                type: integer
              pullRequest:
                description: The open pull request, or else the last one.
                properties:
                  number:
                    description: Its number at the Git host.
                    format: int64
                    type: integer
                  state:
                    description: Open, Merged, or Closed without a merge.
                    enum:
                    - Open
                    - Merged
                    - Closed
                    type: string
                  url:
                    description: Its web page.
                    type: string
                required:
                - number
                - state
                - url
                type: object
              pullRequestBranch:
                description: The state of the branch that the operator needs after a restart. Set only with spec.pullRequest.
                properties:
                  commit:
                    description: The last known tip. It outlasts the branch until its commits are known to be merged or closed.
                    type: string
                  created:
                    description: Whether the operator created the branch, and so may delete it.
                    type: boolean
                  overruled:
                    description: The last decisions of reviewers, newest first, as two commits `PROPOSED..DECIDED`. A resync of a shared folder does not propose again what only the first has.
                    items:
                      type: string
                    type: array
                  rewritten:
                    description: Whether somebody rewrote the operator's branch, and the host has yet to confirm that the pull request continues.
                    type: boolean
                required:
                - created
                type: object
              readOnly:
                description: 'Whether the branch is only read, for previews: the credential cannot push, and every GitTarget is suspended.'
                type: boolean
              remote:
                description: The last verified state of the branch on the remote.
                properties:
                  commit:
                    description: The tip of the branch. Empty if the branch does not exist on the remote.
                    type: string
                  lastVerifiedAt:
                    description: When the tip was last verified.
                    format: date-time
                    type: string
                  parent:
                    description: The branch to start from. Set only while the branch does not exist on the remote.
                    properties:
                      branch:
                        description: 'The parent branch: the configured one, or the remote''s default branch.'
                        type: string
                      commit:
                        description: The commit that the first commit would build on; only when Found.
                        type: string
                      state:
                        description: Found if the parent exists, Missing if it does not, or Unborn if the repository is empty.
                        enum:
                        - Found
                        - Missing
                        - Unborn
                        type: string
                    required:
                    - state
                    type: object
                  verifiedBy:
                    description: 'How the tip was verified: by a successful Push, or by reading the remote (Fetch).'
                    enum:
                    - Push
                    - Fetch
                    type: string
                required:
                - commit
                type: object
              repository:
                description: The normalized repository URL, used to detect conflicting GitBranches.
                type: string
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}
