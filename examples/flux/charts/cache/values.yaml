replicaCount: 1
image:
  repository: example.com/cache
  tag: "1.0"
maxMemory: 64mb
