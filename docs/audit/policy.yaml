# Audit policy for author attribution: pass it to kube-apiserver as --audit-policy-file.
#
# The first matching rule wins. The last rule records request and response bodies, Secrets included. If the API server
# also writes an audit log (--audit-log-path), it uses the same policy: then enable the rule for Secrets below.
apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: [RequestReceived]
omitManagedFields: true
rules:
  # Runtime noise and credentials. Changes of these types get no author.
  - level: None
    resources:
      - group: ""
        resources: [events, endpoints, nodes, pods, "pods/*", bindings, serviceaccounts/token, "*/status"]
      - group: events.k8s.io
      - group: coordination.k8s.io
      - group: discovery.k8s.io
      - group: authentication.k8s.io
      - group: authorization.k8s.io
      - group: apps
        resources: ["*/status"]
      - group: autoscaling
        resources: ["*/status"]
      - group: batch
        resources: ["*/status"]
      - group: networking.k8s.io
        resources: ["*/status"]
      - group: configbutler.ai
        resources: ["*/status"]

  # Keeps Secret values out of audit events. Secrets are then matched by name and time only.
  # - level: Metadata
  #   verbs: [create, update, patch, delete, deletecollection]
  #   resources:
  #     - group: ""
  #       resources: [secrets]

  # An apply with a YAML body has no audit event at a level that records bodies. List the users of such clients here.
  # - level: Metadata
  #   verbs: [patch]
  #   users: [system:serviceaccount:ci:deployer]

  # The response body carries the uid and resourceVersion that tie a request to a change.
  - level: RequestResponse
    verbs: [create, update, patch, delete, deletecollection]
