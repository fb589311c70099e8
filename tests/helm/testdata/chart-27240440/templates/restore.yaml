{{- /* One Job per member restores the backup into the claim that the StatefulSet will use. */}}
{{- if .Values.restore.toRevision }}
{{- range $i := until (int .Values.replicas) }}
{{- $member := printf "%s-%d" (include "chorad.name" $) $i }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-{{ $member }}
  labels: {{- include "chorad.memberSelector" $ | nindent 4 }}
  # The claim must outlive the restore.
  annotations: {helm.sh/resource-policy: keep}
spec: {{- include "chorad.claimSpec" $ | nindent 2 }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "chorad.name" $ }}-restore-{{ $i }}
  labels: {{- include "chorad.labels" $ | nindent 4 }}
spec:
  backoffLimit: 2
  template:
    metadata:
      labels: {{- include "chorad.selector" $ | nindent 8 }}
    spec:
      {{- include "chorad.pod" $ | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: restore
          {{- include "chorad.container" $ | nindent 10 }}
          env:
            - {name: MEMBER, value: {{ quote $member }}}
          args:
            - backup
            - restore
            - {{ required "restore.toRevision needs backup.url" $.Values.backup.url | print "--backup-url=" | quote }}
            - --to-revision={{ int64 $.Values.restore.toRevision }}
            {{- include "chorad.memberArgs" $ | nindent 12 }}
            {{- if $.Values.restore.identitySecret }}
            - --backup-identity-file=/age/identity
            {{- end }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/chorad}
            {{- if $.Values.restore.identitySecret }}
            - {name: age, mountPath: /age, readOnly: true}
            {{- end }}
      volumes:
        - name: data
          persistentVolumeClaim: {claimName: data-{{ $member }}}
        {{- with $.Values.restore.identitySecret }}
        - name: age
          secret: {secretName: {{ quote . }}, defaultMode: 0440}
        {{- end }}
{{- end }}
{{- end }}
