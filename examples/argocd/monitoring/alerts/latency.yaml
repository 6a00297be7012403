apiVersion: v1
kind: ConfigMap
metadata:
  name: latency-alert
data:
  threshold: 500ms
