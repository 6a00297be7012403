# The files that every case starts with.
charts/web/Chart.yaml: |
  apiVersion: v2
  name: web
  version: 1.0.0
  dependencies:
    - {name: store, alias: cache, version: 1.0.0, repository: "file://../store"}
charts/web/values.yaml: |
  replicaCount: 1
  image:
    repository: example.com/web
    tag: "1.0"
  resources: {}
  preset: false
  extraEnv: []
  tolerations: []
  podAnnotations: {}
  nodeSelector:
    disk: ssd
  worker: false
  ingress:
    hostname: web.example.com
charts/web/values.schema.json: |
  {"properties": {"replicaCount": {"maximum": 10}}}
charts/web/templates/deployment.yaml: |
  apiVersion: apps/v1
  kind: Deployment
  metadata:
    name: {{ .Release.Name }}
  spec:
    replicas: {{ .Values.replicaCount }}
    revisionHistoryLimit: 4
    selector:
      matchLabels: {app: web}
    template:
      metadata:
        labels: {app: web}
        {{- with .Values.podAnnotations }}
        annotations: {{ tpl (toJson .) $ }}
        {{- end }}
      spec:
        {{- with .Values.nodeSelector }}
        nodeSelector: {{ toJson . }}
        {{- end }}
        {{- with .Values.tolerations }}
        tolerations: {{ toJson . }}
        {{- end }}
        containers:
          - name: web
            image: {{ .Values.image.repository }}:{{ .Values.image.tag }}
            {{- with .Values.extraEnv }}
            env: {{ toJson . }}
            {{- end }}
            {{- if .Values.resources }}
            resources: {{ toJson .Values.resources }}
            {{- else if .Values.preset }}
            resources: {limits: {cpu: 200m, memory: 64Mi}, requests: {cpu: 100m}}
            {{- end }}
charts/web/templates/worker.yaml: |
  {{- if .Values.worker }}
  apiVersion: apps/v1
  kind: Deployment
  metadata:
    name: worker
  spec:
    selector:
      matchLabels: {app: worker}
    template:
      metadata:
        labels: {app: worker}
      spec:
        containers:
          - name: worker
            image: {{ .Values.image.repository }}:{{ .Values.image.tag }}
  {{- end }}
charts/web/templates/ingress.yaml: |
  apiVersion: networking.k8s.io/v1
  kind: Ingress
  metadata:
    name: public
  spec:
    rules:
      - host: {{ .Values.ingress.hostname }}
charts/store/Chart.yaml: |
  {apiVersion: v2, name: store, version: 1.0.0}
charts/store/values.yaml: |
  replicas: 1
  env: {}
charts/store/templates/deployment.yaml: |
  apiVersion: apps/v1
  kind: Deployment
  metadata:
    name: {{ .Chart.Name }}
  spec:
    replicas: {{ .Values.replicas }}
    selector:
      matchLabels: {app: store}
    template:
      metadata:
        labels: {app: store}
      spec:
        containers:
          - name: store
            image: example.com/store:7
            {{- with .Values.env }}
            env:
              {{- range $name, $value := . }}
              - {name: {{ $name }}, value: {{ quote $value }}}
              {{- end }}
            {{- end }}
apps/values.yaml: |
  # Production
  password: planted-password
  image:
    tag: "1.1" # tested
