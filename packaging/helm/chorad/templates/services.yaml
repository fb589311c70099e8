{{- include "chorad.load" . }}
# Clients reach the ready members through this Service.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Name }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{ include "chorad.labelsWith" (list . .Values.service.labels) }}
  annotations: {{ .Values.service.annotations | default dict | toJson }}
spec:
  type: {{ .Values.service.type }}
  {{- /* Clients of a single member have no other pod, so the readiness probe's delay would only prolong a restart. */}}
  {{- $single := ternary (dict "publishNotReadyAddresses" true) dict (eq (int .Values.replicas) 1) }}
  {{- with mergeOverwrite $single (.Values.service.extraSpec | default dict) }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
  selector: {{- include "chorad.memberSelector" . | nindent 4 }}
  ports:
    - {name: client, port: 2379, targetPort: client}
---
# Gives each pod a DNS name, also before it is ready: members must find each other first.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Name }}-peers
  namespace: {{ quote $.Release.Namespace }}
  labels: {{ include "chorad.labelsWith" (list . (dict "app.kubernetes.io/component" "peers")) }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "chorad.memberSelector" . | nindent 4 }}
  ports:
    - {name: client, port: 2379, targetPort: client}
    - {name: peer, port: 2380, targetPort: peer}
    - {name: metrics, port: 2381, targetPort: metrics}
