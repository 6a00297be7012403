# Generated from the Rust types in crds/src by `cargo xtask generate`; do not edit.
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  labels:
    configbutler.ai/implementation: rust
  name: gitreceivers.configbutler.ai
spec:
  group: configbutler.ai
  names:
    kind: GitReceiver
    plural: gitreceivers
    singular: gitreceiver
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.type
      name: Type
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: Reason
      type: string
    - jsonPath: .status.lastRejectedDelivery.time
      name: Rejected
      type: date
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    - jsonPath: .status.webhookPath
      name: Path
      priority: 1
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].message
      name: Message
      priority: 1
      type: string
    name: v1alpha3
    schema:
      openAPIV3Schema:
        description: GitReceiver defines a webhook that a Git host calls after a push.
        properties:
          spec:
            description: Desired state of a GitReceiver.
            properties:
              secretRef:
                description: Secret in this namespace with the webhook secret in the key token. The webhook path is derived from it.
                properties:
                  name:
                    description: Name of the object, in this object's own namespace.
                    maxLength: 253
                    minLength: 1
                    type: string
                required:
                - name
                type: object
              type:
                description: The Git host's payload and signature format. Use generic-hmac for your own relay.
                enum:
                - github
                - gitlab
                - gitea
                - bitbucket-cloud
                - bitbucket-data-center
                - azure-devops
                - generic-hmac
                type: string
            required:
            - secretRef
            - type
            type: object
          status:
            description: Observed state of a GitReceiver.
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
              lastRejectedDelivery:
                description: The most recent rejected delivery, updated at most once a minute. It stays after later deliveries succeed, and does not affect Ready.
                properties:
                  message:
                    description: The cause and what to do about it. It never quotes the delivery.
                    type: string
                  reason:
                    description: Why it was rejected.
                    enum:
                    - InvalidSignature
                    - StalePath
                    - TokenUnavailable
                    - MalformedPayload
                    - TooLarge
                    - Incomplete
                    - Overloaded
                    type: string
                  time:
                    description: When it was rejected.
                    format: date-time
                    type: string
                required:
                - message
                - reason
                - time
                type: object
              observedGeneration:
                description: The metadata.generation that this status reflects.
                format: int64
                type: integer
              webhookPath:
                description: URL path of the webhook. Empty while there is no token.
                type: string
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}
