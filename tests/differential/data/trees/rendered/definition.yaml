apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.16.NUMBER
  name: widgets.TEAM.example.com
spec:
  group: TEAM.example.com
  names:
    kind: Widget
    listKind: WidgetList
    plural: widgets
    shortNames: [w]
    singular: widget
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.phase
      name: Phase
      type: string
    name: v1
    schema:
      openAPIV3Schema:
        description: A Widget is what NAME makes.
        properties:
          apiVersion:
            description: |-
              APIVersion defines the versioned schema of this
              representation: servers convert what they know.

              More of it elsewhere.
            type: string
          spec:
            description: 'Spec: what is wanted. It may be empty, and then
              the defaults hold for all of it'
            properties:
              size:
                default: 1.5
                maximum: 1e3
                minimum: -0.5
                type: number
              mode:
                enum:
                - "on"
                - "off"
                - ""
                type: string
              selector:
                pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                type: string
              items:
                items:
                  properties:
                    key: {type: string}
                  required:
                  - key
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - key
                x-kubernetes-list-type: map
            required:
            - size
            type: object
        type: object
    served: true
    storage: true
    subresources:
      status: {}
