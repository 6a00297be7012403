replicaCount: 2
image:
  tag: "1.1" # tested
