apiVersion: v1
kind: Service
metadata:
  name: NAME
  namespace: TEAM
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: NAME
  ports:
  - name: http      # the front door
    port: 80
    targetPort: http
  - name: metrics   # for the monitoring
    port: 9090
    targetPort: metrics
