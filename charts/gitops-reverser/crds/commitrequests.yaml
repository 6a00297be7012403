# Generated from the Rust types in crds/src by `cargo xtask generate`; do not edit.
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  labels:
    configbutler.ai/implementation: rust
  name: commitrequests.configbutler.ai
spec:
  group: configbutler.ai
  names:
    kind: CommitRequest
    plural: commitrequests
    singular: commitrequest
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: Reason
      type: string
    - jsonPath: .status.author
      name: Author
      type: string
    - jsonPath: .status.commit
      name: Commit
      type: string
    - jsonPath: .status.conditions[?(@.type=="Pushed")].status
      name: Pushed
      priority: 1
      type: string
    - jsonPath: .status.conditions[?(@.type=="Applied")].status
      name: Applied
      priority: 1
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].message
      name: Message
      priority: 1
      type: string
    - jsonPath: .status.pullRequestURL
      name: PullRequest
      type: string
    name: v1alpha3
    schema:
      openAPIV3Schema:
        description: CommitRequest commits its author's pending changes to a GitTarget now, with its own message.
        properties:
          spec:
            description: Desired state of a CommitRequest.
            properties:
              catchUp:
                default: AsDefinedOnClaim
                description: 'When to ask the applier of the GitTarget to apply the commit. AfterPush asks at once, and reports the result in the Applied condition. Default: "AsDefinedOnClaim".'
                enum:
                - AsDefinedOnClaim
                - AfterPush
                type: string
              gitTargetRef:
                description: The GitTarget to commit to. In a source cluster, the namespace is required.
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
              message:
                description: The commit message, used literally. If omitted, the target's templates apply.
                maxLength: 1024
                minLength: 1
                type: string
                x-kubernetes-validations:
                - message: message must not contain control characters except newline
                  rule: '!self.matches(''[\\x00-\\x09\\x0b-\\x1f\\x7f]'')'
                - message: message must contain more than whitespace
                  rule: self.matches('[^\\s\\p{Z}\\x{85}]')
              whenNothingToCommit:
                default: Resolve
                description: 'What to do if there is nothing to commit. CommitEmpty records the message in an empty commit. Default: "Resolve".'
                enum:
                - Resolve
                - CommitEmpty
                type: string
              whenReleaseFailed:
                description: What to do with the creator's edits of a Helm release that Flux has rolled back. If omitted, they wait. Retry commits them, also those that wait already, so that Flux tries the failed upgrade again.
                enum:
                - Wait
                - Retry
                type: string
              window:
                description: Which commit window to attach to, and when to close it.
                properties:
                  attach:
                    default: CurrentOrNext
                    description: 'CurrentOrNext takes the author''s open window, or else the next one. Next closes an open one first and takes the one after it. Default: "CurrentOrNext".'
                    enum:
                    - CurrentOrNext
                    - Next
                    type: string
                  attachTimeout:
                    default: 5s
                    description: 'How long to wait for a window. Default: "5s".'
                    maxLength: 64
                    pattern: ^([0-9]+(\.[0-9]+)?(ns|us|µs|μs|ms|s|m|h))+$
                    type: string
                    x-kubernetes-validations:
                    - message: must be at most 5m
                      rule: '!self.matches(r''^([0-9]+(\.[0-9]+)?(ns|us|µs|μs|ms|s|m|h))+$'') || duration(self) <= duration(''5m'')'
                  idleTimeout:
                    description: Closes the window after this long without a change. If omitted, only maxDuration applies.
                    maxLength: 64
                    pattern: ^([0-9]+(\.[0-9]+)?(ns|us|µs|μs|ms|s|m|h))+$
                    type: string
                    x-kubernetes-validations:
                    - message: must be at most 5m
                      rule: '!self.matches(r''^([0-9]+(\.[0-9]+)?(ns|us|µs|μs|ms|s|m|h))+$'') || duration(self) <= duration(''5m'')'
                  maxDuration:
                    default: 2s
                    description: 'Closes the window this long after attaching, even if changes keep arriving. Default: "2s".'
                    maxLength: 64
                    pattern: ^([0-9]+(\.[0-9]+)?(ns|us|µs|μs|ms|s|m|h))+$
                    type: string
                    x-kubernetes-validations:
                    - message: must be at most 5m
                      rule: '!self.matches(r''^([0-9]+(\.[0-9]+)?(ns|us|µs|μs|ms|s|m|h))+$'') || duration(self) <= duration(''5m'')'
                type: object
                x-kubernetes-validations:
                - fieldPath: .idleTimeout
                  message: idleTimeout may not exceed maxDuration
                  rule: '!(has(self.idleTimeout) && has(self.maxDuration) && self.idleTimeout.matches(r''^([0-9]+(\.[0-9]+)?(ns|us|µs|μs|ms|s|m|h))+$'') && self.maxDuration.matches(r''^([0-9]+(\.[0-9]+)?(ns|us|µs|μs|ms|s|m|h))+$'')) || duration(self.idleTimeout) <= duration(self.maxDuration)'
                - fieldPath: .attachTimeout
                  message: 'attach: Next waits for a window that does not exist yet, so attachTimeout has to be positive'
                  rule: '!self.attachTimeout.matches(r''^([0-9]+(\.[0-9]+)?(ns|us|µs|μs|ms|s|m|h))+$'') || !has(self.attachTimeout) || !has(self.attach) || self.attach != ''Next'' || duration(self.attachTimeout) > duration(''0s'')'
            required:
            - gitTargetRef
            type: object
            x-kubernetes-validations:
            - message: 'spec is immutable: create a new CommitRequest for each save'
              rule: self == oldSelf
            - fieldPath: .whenNothingToCommit
              message: 'whenNothingToCommit: CommitEmpty needs a message to record'
              rule: '!has(self.whenNothingToCommit) || self.whenNothingToCommit != ''CommitEmpty'' || has(self.message)'
          status:
            description: Observed state of a CommitRequest.
            properties:
              appliedRevision:
                description: The revision that the applier reports as applied.
                type: string
              author:
                description: The user who created the request, according to its admission review or audit event.
                type: string
              branch:
                description: The branch that the commit is on.
                type: string
              commit:
                description: The commit that contains the saved changes.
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
              observedGeneration:
                description: The metadata.generation that this status reflects.
                format: int64
                type: integer
              pullRequestURL:
                description: The pull request that contains the commit, if the GitBranch has spec.pullRequest. It appears after Pushed.
                type: string
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}
