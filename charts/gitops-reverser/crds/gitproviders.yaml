# Generated from the Rust types in crds/src by `cargo xtask generate`; do not edit.
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  labels:
    configbutler.ai/implementation: rust
  name: gitproviders.configbutler.ai
spec:
  group: configbutler.ai
  names:
    kind: GitProvider
    plural: gitproviders
    singular: gitprovider
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.url
      name: URL
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: Reason
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    - jsonPath: .status.lastVerifiedAt
      name: Verified
      priority: 1
      type: date
    - jsonPath: .status.conditions[?(@.type=="Ready")].message
      name: Message
      priority: 1
      type: string
    name: v1alpha3
    schema:
      openAPIV3Schema:
        description: GitProvider defines a Git repository, its credential, and who may claim its branches.
        properties:
          spec:
            description: Desired state of a GitProvider.
            properties:
              allowedGitBranches:
                description: Grants that allow GitBranches to claim branches with this credential. If omitted or empty, nobody is allowed, not even this namespace.
                items:
                  description: Lets GitBranches claim branches through a GitProvider.
                  properties:
                    branchPatterns:
                      description: Branches that they may claim. A pattern matches the whole name, and * matches any characters, including slashes. {consumer.namespace} and {consumer.name} expand to those of the GitBranch and must be whole path segments.
                      items:
                        maxLength: 255
                        type: string
                        x-kubernetes-validations:
                        - message: an empty pattern matches no branch
                          rule: self != ''
                        - messageExpression: '''branch pattern '' + self + '' references unknown variable '' + self.replace(''{consumer.namespace}'', '''').replace(''{consumer.name}'', '''').find(''\\{[^{}]*\\}?'') + ''; the variables are {consumer.namespace} and {consumer.name}'''
                          rule: '!self.replace(''{consumer.namespace}'', '''').replace(''{consumer.name}'', '''').contains(''{'')'
                        - message: a closing brace without a variable
                          rule: '!self.matches(''(^|\\})[^{]*\\}'')'
                        - message: 'a variable must be a whole path segment: at the start or after a slash, and at the end or before one'
                          rule: '!self.matches(''[^/]\\{|\\}[^/]'')'
                        - message: '{consumer.name} needs {consumer.namespace} in the same pattern: a name alone is not unique across namespaces'
                          rule: '!self.contains(''{consumer.name}'') || self.contains(''{consumer.namespace}'')'
                        - message: '* is the only wildcard: no ?, no character classes, no escapes'
                          rule: '!self.matches(''[?\\[\\\\]'')'
                      maxItems: 256
                      minItems: 1
                      type: array
                    consumerNamespaces:
                      description: Namespaces whose GitBranches are allowed.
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
                  - branchPatterns
                  - consumerNamespaces
                  type: object
                maxItems: 64
                type: array
                x-kubernetes-list-type: atomic
              commit:
                description: Committer identity and commit signing.
                properties:
                  committer:
                    description: The Git committer of every commit.
                    properties:
                      email:
                        description: Email address of the committer. Defaults to noreply@configbutler.ai.
                        maxLength: 256
                        type: string
                      name:
                        description: Name of the committer. Defaults to GitOps Reverser.
                        maxLength: 256
                        type: string
                    type: object
                  message:
                    description: 'Always refused: set spec.commit.message of the GitTarget instead.'
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  signing:
                    description: Signs commits with an SSH key. If omitted, commits are not signed.
                    properties:
                      generateWhenMissing:
                        default: false
                        description: 'Creates the Secret with a new key when it does not exist. Default: false.'
                        type: boolean
                      secretRef:
                        description: Secret in this namespace with the private key in signing.key and, if it is encrypted, its passphrase in passphrase.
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
                    required:
                    - secretRef
                    type: object
                type: object
                x-kubernetes-validations:
                - fieldPath: .message
                  message: 'commit messages are configured per folder: use spec.commit.message of the GitTarget'
                  rule: '!has(self.message)'
              knownHostsRef:
                description: ConfigMap or Secret in this namespace with SSH host keys. Host keys in the credential Secret take precedence.
                properties:
                  kind:
                    default: ConfigMap
                    description: 'Kind of the object that contains the host keys. Default: "ConfigMap".'
                    enum:
                    - ConfigMap
                    - Secret
                    type: string
                  name:
                    description: Name of the object, in this object's own namespace.
                    maxLength: 253
                    minLength: 1
                    type: string
                required:
                - name
                type: object
              pullRequests:
                description: Lets GitBranches with spec.pullRequest use the API of the Git host. They report any problem with these settings.
                properties:
                  apiURL:
                    description: The base URL of the API. By default it is derived from spec.url.
                    maxLength: 2048
                    minLength: 1
                    type: string
                  host:
                    description: The kind of Git host; Gitea also stands for Forgejo. It is detected for their public services.
                    enum:
                    - GitHub
                    - GitLab
                    - Gitea
                    - AzureDevOps
                    - BitbucketCloud
                    type: string
                  labels:
                    description: Labels to add to new pull requests.
                    items:
                      maxLength: 255
                      minLength: 1
                      type: string
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: atomic
                  secretRef:
                    description: Secret in this namespace with a credential for the API. Defaults to spec.secretRef; required if that has an SSH key.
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
                x-kubernetes-validations:
                - fieldPath: .apiURL
                  message: 'must not contain a user or password: use spec.pullRequests.secretRef'
                  rule: '!has(self.apiURL) || !self.apiURL.matches(''^[^/]*//[^/]*@'')'
              secretRef:
                description: Secret in this namespace with a credential that can push to the repository. If omitted, access is anonymous.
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
              url:
                description: URL of the repository, over SSH or HTTPS.
                maxLength: 2048
                minLength: 1
                type: string
                x-kubernetes-validations:
                - message: 'url is immutable: delete this object and create a new one'
                  rule: self == oldSelf
            required:
            - url
            type: object
          status:
            description: Observed state of a GitProvider.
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
              knownKeys:
                description: With generateWhenMissing, the public halves of the signing keys that the Secret is expected to have.
                items:
                  type: string
                type: array
              lastHandledReconcileAt:
                description: The last handled value of the annotation reconcile.configbutler.ai/requestedAt.
                type: string
              lastVerifiedAt:
                description: Time of the last successful connection to the repository. A failed check does not change it.
                format: date-time
                type: string
              observedGeneration:
                description: The metadata.generation that this status reflects.
                format: int64
                type: integer
              signingPublicKey:
                description: Public signing key, to register with the Git host.
                type: string
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}
