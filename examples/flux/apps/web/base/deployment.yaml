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
            - name: PUBLIC_URL
              value: https://shop.${DOMAIN}
          envFrom:
            - configMapRef:
                name: web-settings
          ports:
            - name: http
              containerPort: 8080
          resources:
            requests:
              cpu: 100m
              memory: 128Mi
