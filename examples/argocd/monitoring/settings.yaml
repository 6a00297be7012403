apiVersion: v1
kind: ConfigMap
metadata:
  name: settings
data:
  retention: 15d
