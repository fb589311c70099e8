apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "chorad.name" . }}
  labels: {{- include "chorad.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "chorad.memberSelector" . | nindent 6 }}
