apiVersion: v1
kind: ConfigMap
metadata:
  name: &name NAME
  labels: &labels
    app: *name
    team: TEAM
spec:
  defaults: &defaults
    cpu: 100m
    memory: &memory 128Mi
    nested: {deep: [1, 2, *name]}
  small:
    <<: *defaults
    cpu: 50m   # less than the rest
  large:
    <<: [*defaults, {extra: "yes"}]
    memory: 1Gi
  selector: *labels
  list: &list [*memory, other]
  again: *list
