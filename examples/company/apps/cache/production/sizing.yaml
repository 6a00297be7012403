replicaCount: 2
resources:
  limits:
    memory: 256Mi
