{{- if .Values.servers.receiver.enabled }}
# Git hosts deliver push notices to this Service, through an Ingress or Gateway that terminates TLS.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "gitops-reverser.fullname" . }}-receiver
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "gitops-reverser.labels" . | nindent 4 }}
    app.kubernetes.io/component: receiver
spec:
  selector:
    {{- include "gitops-reverser.selectorLabels" . | nindent 4 }}
    configbutler.ai/serves-receiver: "true"
  ports:
    - name: receiver
      port: {{ .Values.service.ports.receiver }}
      targetPort: receiver
      protocol: TCP
{{- end }}
