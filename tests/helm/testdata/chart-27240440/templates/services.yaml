# Clients reach the ready members through this Service.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "chorad.name" . }}
  labels: {{- include "chorad.labels" . | nindent 4 }}
spec:
  selector: {{- include "chorad.memberSelector" . | nindent 4 }}
  ports:
    - {name: client, port: 2379, targetPort: client}
---
# Gives each pod a DNS name, also before it is ready: members must find each other first.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "chorad.name" . }}-peers
  labels: {{- include "chorad.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "chorad.memberSelector" . | nindent 4 }}
  ports:
    - {name: client, port: 2379, targetPort: client}
    - {name: peer, port: 2380, targetPort: peer}
    - {name: metrics, port: 2381, targetPort: metrics}
