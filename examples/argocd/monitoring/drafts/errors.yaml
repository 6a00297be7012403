# Not deployed: the Application's include pattern leaves this directory out.
apiVersion: v1
kind: ConfigMap
metadata:
  name: error-alert
data:
  threshold: 1%
