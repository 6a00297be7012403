replicas, a limit and a host:
  edit:
    web/spec/replicas: 3
    web/CONTAINER/resources: {limits: {memory: 1Gi}}
    public/spec/rules/0/host: shop.example.com
  values: [ingress.hostname, replicaCount, resources]

a variable in a list, and a toleration:
  edit:
    web/CONTAINER/env: [{name: MODE, value: fast}]
    web/POD/tolerations: [{key: spot, operator: Exists}]
  values: [extraEnv, tolerations]

replicas and a variable in a map, in an aliased subchart:
  edit:
    cache/spec/replicas: 2
    cache/CONTAINER/env: [{name: DEBUG, value: "on"}]
  values: [cache.env, cache.replicas]

the removal of a default:
  edit: {web/POD/nodeSelector: null}
  values: [nodeSelector]

one limit of a preset:
  files: {apps/values.yaml: "preset: true\n"}
  edit: {web/CONTAINER/resources/limits/memory: 1Gi}
  values: [resources]

a variable beside a repeated one:
  files: {apps/values.yaml: "extraEnv:\n  - {name: ZONE, value: north}\n  - {name: ZONE, value: south}\n"}
  edit: {web/CONTAINER/env: [{name: ZONE, value: north}, {name: ZONE, value: south}, {name: TRACE, value: deep}]}
  values: [extraEnv]

the second occurrence of a variable:
  files: {apps/values.yaml: "extraEnv:\n  - {name: ZONE, value: north}\n  - {name: ZONE, value: south}\n"}
  edit: {web/CONTAINER/env/1/value: west}
  values: [extraEnv]

the removal of a repetition:
  files: {apps/values.yaml: "extraEnv:\n  - {name: ZONE, value: north}\n  - {name: ZONE, value: south}\n"}
  edit: {web/CONTAINER/env: [{name: ZONE, value: south}]}
  values: [extraEnv]

one more occurrence of a variable:
  files: {apps/values.yaml: "extraEnv:\n  - {name: ZONE, value: north}\n"}
  edit: {web/CONTAINER/env: [{name: ZONE, value: north}, {name: ZONE, value: south}]}
  values: [extraEnv]
