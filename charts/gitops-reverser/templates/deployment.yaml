{{- include "gitops-reverser.validate" . }}
{{- $redis := .Values.queue.redis }}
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
    {{- toYaml .Values.deploymentStrategy | nindent 4 }}
  selector:
    matchLabels:
      {{- include "gitops-reverser.selectorLabels" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "gitops-reverser.labels" . | nindent 8 }}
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
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . }}
      {{- end }}
      securityContext:
        {{- toYaml .Values.podSecurityContext | nindent 8 }}
      containers:
        - name: operator
          image: {{ printf "%s:%s" .Values.image.repository (default .Chart.AppVersion .Values.image.tag) | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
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
          readinessProbe:
            httpGet:
              path: /readyz
              port: health
            initialDelaySeconds: 5
            periodSeconds: 10
          {{- end }}
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            {{- toYaml .Values.securityContext | nindent 12 }}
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
        {{- with .Values.volumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.affinity }}
      affinity:
        {{- toYaml . | nindent 8 }}
      {{- end }}
