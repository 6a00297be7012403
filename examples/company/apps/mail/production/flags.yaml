apiVersion: v1
kind: ConfigMap
metadata:
  name: flags
data:
  digest: weekly
  tracking: "off"
