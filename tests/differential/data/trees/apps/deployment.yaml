# NAME: the deployment of team TEAM.
# Ask in #TEAM before you change the limits.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: NAME
  namespace: TEAM
  labels:
    app.kubernetes.io/name: NAME
    app.kubernetes.io/part-of: shop
    tier: "backend" # the dashboards select by it
  annotations:
    example.com/owner: 'TEAM@example.com'
    example.com/runbook: https://runbooks.example.com/NAME?from=deploy#NUMBER
spec:
  replicas: 3 # see the autoscaler
  revisionHistoryLimit: 5

  selector:
    matchLabels:
      app.kubernetes.io/name: NAME
  strategy:
    type: RollingUpdate
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
  template:
    metadata:
      labels:
        app.kubernetes.io/name: NAME
    spec:
      serviceAccountName: NAME
      securityContext: { runAsNonRoot: true, runAsUser: 1000, fsGroup: 2000 }
      containers:
        # The application itself.
        - name: NAME
          image: registry.example.com/shop/NAME:1.NUMBER.0 # bumped by the pipeline
          args: ["--port=8080", "--level", info]
          ports:
            - name: http
              containerPort: 8080
            - name: metrics
              containerPort: 9090
              protocol: TCP
          env:
            - name: LOG_LEVEL
              value: info
            # Read at start only.
            - name: FEATURE_NUMBER
              value: "on"
            - name: POD_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
          resources:
            requests: {cpu: 100m, memory: 128Mi}
            limits:
              memory: 256Mi
          readinessProbe:
            httpGet:
              path: /ready
              port: http
            periodSeconds: 5
          volumeMounts:
            - name: config
              mountPath: /etc/NAME
              readOnly: true

        # Ships the logs.
        - name: shipper
          image: registry.example.com/platform/shipper:v2
          command:
            - /bin/sh
            - -c
            - |
              # not a comment of the manifest
              exec shipper --to "$TARGET" \
                --tag NAME
      volumes:
        - name: config
          configMap:
            name: NAME
            defaultMode: 0440
      # nothing below this line
