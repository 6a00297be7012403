---
# Source: NAME/templates/serviceaccount.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: NAME
  labels:
    helm.sh/chart: NAME-0.NUMBER.1
    app.kubernetes.io/managed-by: Helm
automountServiceAccountToken: false
---
# Source: NAME/templates/configmap.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: "NAME-scripts"
data:
  start.sh: |-
    
    #!/bin/bash
    set -o errexit
    export NAME="NAME"

    exec /opt/run "$@"
  empty: ""
  blank: |-
    

---
# Source: NAME/templates/disabled.yaml
---
# Source: NAME/templates/statefulset.yaml
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: NAME
  namespace: "TEAM"
  labels:
    helm.sh/chart: NAME-0.NUMBER.1
    app.kubernetes.io/version: "1.NUMBER"
spec:
  serviceName: NAME-headless
  replicas: 1
  selector: 
    matchLabels: 
      app.kubernetes.io/name: NAME
  template:
    metadata:
      annotations:
        checksum/config: 4d1e1a3ac7fdbd09b4dbcb6a5f1e9c8e1e4NUMBER
      labels: 
        app.kubernetes.io/name: NAME
    spec:
      
      serviceAccountName: NAME
      affinity:
        podAffinity:
          
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - podAffinityTerm:
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: NAME
                topologyKey: kubernetes.io/hostname
              weight: 1
        nodeAffinity:
          
      containers:
        - name: NAME
          image: docker.io/example/NAME:1.NUMBER-debian-12-r0
          imagePullPolicy: "IfNotPresent"
          env:
            - name: PASSWORD
              valueFrom:
                secretKeyRef:
                  name: NAME
                  key: password
            - name: ENABLED
              value: "true"
            - name: MODE
              value: "0644"
          livenessProbe:
            failureThreshold: 6
            exec:
              command:
                - /bin/bash
                - -ec
                - |
                  curl --fail http://127.0.0.1:8080/ || exit 1
          volumeMounts:
            - name: data
              mountPath: /bitnami/NAME
            - mountPath: /tmp
              name: tmp
      volumes:
        - name: tmp
          emptyDir: {}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes:
          - "ReadWriteOnce"
        resources:
          requests:
            storage: "8Gi"
