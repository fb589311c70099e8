{{- $name := include "chorad.name" . }}
{{- $client := include "chorad.clientScheme" . }}
{{- /* The members are stored in the data. Other pods would not join, and fewer pods lose the quorum. */}}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace $name | dig "spec" "replicas" 0 | int }}
{{- if and $running (ne $running (int .Values.replicas)) (not .Values.restore.toRevision) }}
{{- fail (printf "cannot change replicas from %d to %d, because the chart does not add or remove members. Keep the value, or restore a backup with the new size." $running (int .Values.replicas)) }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "chorad.labels" . | nindent 4 }}
spec:
  replicas: {{ if .Values.restore.toRevision }}0{{ else }}{{ int .Values.replicas }}{{ end }}
  serviceName: {{ $name }}-peers
  # No member is ready without a quorum, so the pods must start together.
  podManagementPolicy: Parallel
  minReadySeconds: 5
  selector:
    matchLabels: {{- include "chorad.memberSelector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "chorad.memberSelector" . | nindent 8 }}
      annotations: {{ toJson .Values.podAnnotations }}
    spec:
      {{- include "chorad.pod" . | nindent 6 }}
      # A clean shutdown writes the index checkpoint, which shortens the next startup.
      terminationGracePeriodSeconds: 60
      containers:
        - name: chorad
          {{- include "chorad.container" . | nindent 10 }}
          env:
            - name: MEMBER
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
          args:
            {{- include "chorad.memberArgs" . | nindent 12 }}
            - --listen-peer-urls={{ include "chorad.peerScheme" . }}://0.0.0.0:2380
            - --listen-client-urls={{ $client }}://0.0.0.0:2379
            - --advertise-client-urls={{ $client }}://$(MEMBER).{{ include "chorad.domain" . }}:2379
            - --listen-metrics-urls=http://0.0.0.0:2381
            - --bootstrap-require-all
            - --auto-rejoin
            - --quota-backend-bytes={{ int64 .Values.quota }}
            - {{ print "--auto-compaction-retention=" .Values.compactionRetention | quote }}
            {{- if .Values.console.enabled }}
            - --listen-console-urls={{ $client }}://0.0.0.0:8080
            {{- end }}
            {{- if .Values.tls.clientSecret }}
            - --cert-file=/tls/client/tls.crt
            - --key-file=/tls/client/tls.key
            - --trusted-ca-file=/tls/client/ca.crt
            - --client-cert-auth
            {{- end }}
            {{- if .Values.tls.peerSecret }}
            - --peer-cert-file=/tls/peer/tls.crt
            - --peer-key-file=/tls/peer/tls.key
            - --peer-trusted-ca-file=/tls/peer/ca.crt
            - --peer-client-cert-auth
            {{- end }}
            {{- with .Values.backup.url }}
            - {{ print "--backup-url=" . | quote }}
            {{- end }}
            {{- with .Values.backup.encryptTo }}
            - {{ print "--backup-encrypt-to=" . | quote }}
            {{- end }}
            {{- range .Values.extraArgs }}
            - {{ quote . }}
            {{- end }}
          ports:
            - {name: client, containerPort: 2379}
            - {name: peer, containerPort: 2380}
            - {name: metrics, containerPort: 2381}
          # An hour, because a startup can verify or import a large database.
          startupProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 720
          livenessProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 3
          volumeMounts:
            - {name: data, mountPath: /var/lib/chorad}
            {{- if .Values.tls.clientSecret }}
            - {name: client-tls, mountPath: /tls/client, readOnly: true}
            {{- end }}
            {{- if .Values.tls.peerSecret }}
            - {name: peer-tls, mountPath: /tls/peer, readOnly: true}
            {{- end }}
      volumes:
        {{- with .Values.tls.clientSecret }}
        - name: client-tls
          secret: {secretName: {{ quote . }}, defaultMode: 0440}
        {{- end }}
        {{- with .Values.tls.peerSecret }}
        - name: peer-tls
          secret: {secretName: {{ quote . }}, defaultMode: 0440}
        {{- end }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {{- include "chorad.claimSpec" . | nindent 8 }}
