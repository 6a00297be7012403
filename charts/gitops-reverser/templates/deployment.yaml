{{- include "gitops-reverser.validate" . }}
{{- $redis := .Values.queue.redis }}
{{- $metricsSecret := .Values.servers.metrics.tls.secretName }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "gitops-reverser.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "gitops-reverser.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicaCount }}
  strategy:
    {{- include "gitops-reverser.strategy" . | nindent 4 }}
  selector:
    matchLabels:
      {{- include "gitops-reverser.selectorLabels" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "gitops-reverser.labels" . | nindent 8 }}
        {{- /* AKS Automatic denies two Services with one selector. */}}
        configbutler.ai/serves-metrics: "true"
        {{- if .Values.servers.receiver.enabled }}
        configbutler.ai/serves-receiver: "true"
        {{- end }}
        {{- with .Values.podLabels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- with .Values.podAnnotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      serviceAccountName: {{ include "gitops-reverser.serviceAccountName" . }}
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      {{- if .Values.hostNetwork }}
      hostNetwork: true
      dnsPolicy: ClusterFirstWithHostNet
      {{- end }}
      {{- include "gitops-reverser.podSettings" . | trim | nindent 6 }}
      containers:
        - name: operator
          {{- include "gitops-reverser.containerSettings" . | trim | nindent 10 }}
          args:
            {{- range splitList "\n" (include "gitops-reverser.flags" .) }}
            - {{ trimPrefix "- " . | quote }}
            {{- end }}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: POD_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
            {{- with $redis.auth.existingSecret }}
            - name: REDIS_PASSWORD
              valueFrom:
                secretKeyRef:
                  name: {{ . }}
                  key: {{ $redis.auth.existingSecretKey }}
            {{- end }}
            {{- with .Values.env }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            {{- if include "gitops-reverser.servesAudit" . }}
            - name: audit
              containerPort: {{ .Values.servers.audit.port }}
              protocol: TCP
            {{- end }}
            {{- if include "gitops-reverser.listens" .Values.servers.api.bindAddress }}
            - name: api
              containerPort: {{ .Values.servers.api.port }}
              protocol: TCP
            {{- end }}
            {{- if include "gitops-reverser.listens" .Values.servers.healthProbe.bindAddress }}
            - name: health
              containerPort: {{ .Values.servers.healthProbe.port }}
              protocol: TCP
            {{- end }}
            {{- if .Values.servers.receiver.enabled }}
            - name: receiver
              containerPort: {{ .Values.servers.receiver.port }}
              protocol: TCP
            {{- end }}
            {{- if include "gitops-reverser.listens" .Values.servers.metrics.bindAddress }}
            - name: metrics
              containerPort: {{ .Values.servers.metrics.port }}
              protocol: TCP
            {{- end }}
          {{- if include "gitops-reverser.listens" .Values.servers.healthProbe.bindAddress }}
          livenessProbe:
            httpGet:
              path: /healthz
              port: health
            initialDelaySeconds: 15
            periodSeconds: 20
            {{- /* A hung process cannot drain, and its unavailable APIService blocks the deletion of namespaces. */}}
            terminationGracePeriodSeconds: 30
          readinessProbe:
            httpGet:
              path: /readyz
              port: health
            {{- /* A Pod joins its Services within a second, and a busy moment does not take it out again. */}}
            periodSeconds: 1
            timeoutSeconds: 2
            failureThreshold: 10
          {{- end }}
          volumeMounts:
            - name: data
              mountPath: /var/lib/gitops-reverser
            - name: tmp
              mountPath: /tmp
            {{- if include "gitops-reverser.servesAudit" . }}
            - name: audit-tls
              mountPath: /etc/gitops-reverser/audit
              readOnly: true
            {{- end }}
            {{- if $metricsSecret }}
            - name: metrics-tls
              mountPath: /etc/gitops-reverser/metrics
              readOnly: true
            {{- end }}
            {{- with .Values.volumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - name: data
          {{- if .Values.persistence.enabled }}
          persistentVolumeClaim:
            claimName: {{ default (include "gitops-reverser.fullname" .) .Values.persistence.existingClaim }}
          {{- else }}
          emptyDir: {}
          {{- end }}
        - name: tmp
          emptyDir: {}
        {{- if include "gitops-reverser.servesAudit" . }}
        - name: audit-tls
          secret:
            secretName: {{ include "gitops-reverser.fullname" . }}-audit-tls
        {{- end }}
        {{- with $metricsSecret }}
        - name: metrics-tls
          secret:
            secretName: {{ . }}
        {{- end }}
        {{- with .Values.volumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- if .Values.affinity }}
      affinity:
        {{- toYaml .Values.affinity | nindent 8 }}
      {{- else if gt (int .Values.replicaCount) 1 }}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    {{- include "gitops-reverser.selectorLabels" . | nindent 20 }}
      {{- end }}
      {{- with .Values.topologySpreadConstraints }}
      topologySpreadConstraints:
        {{- toYaml . | nindent 8 }}
      {{- end }}
