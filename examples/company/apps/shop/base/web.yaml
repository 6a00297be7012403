apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
spec:
  # The autoscaler sets the replica count.
  selector:
    matchLabels:
      app: web
  template:
    metadata:
      labels:
        app: web
    spec:
      containers:
        - name: web
          image: example.com/web:1.0
          env:
            - name: LOG_LEVEL
              value: info
          envFrom:
            - configMapRef:
                name: settings
          resources:
            limits:
              memory: 128Mi
          readinessProbe:
            httpGet:
              path: /ready
              port: 8080
        - name: proxy
          image: example.com/proxy:1.0
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: web
spec:
  scaleTargetRef:
    apiVersion: apps/v1
    kind: Deployment
    name: web
  minReplicas: 1
  maxReplicas: 10
---
apiVersion: v1
kind: Service
metadata:
  name: web
spec:
  selector:
    app: web
  ports:
    - name: http
      port: 80
      targetPort: 8080
