{{/* The template of the members' pods. */}}
{{- define "chorad.memberPod" -}}
{{- $client := include "chorad.clientScheme" . -}}
metadata:
  labels: {{ include "chorad.podLabels" (list . "chorad.memberSelector") }}
  annotations: {{ toJson .Values.podAnnotations }}
spec:
  {{- include "chorad.backupPod" . | nindent 2 }}
  {{- include "chorad.placement" . | nindent 2 }}
  # A clean shutdown writes the index checkpoint, which shortens the next startup.
  terminationGracePeriodSeconds: 60
  containers:
    - name: chorad
      {{- include "chorad.dataContainer" . | nindent 6 }}
      env:
        - name: MEMBER
          valueFrom: {fieldRef: {fieldPath: metadata.name}}
        - name: MEMBERS
          valueFrom: {configMapKeyRef: {name: {{ .Name }}-members, key: members}}
        - name: START_EMPTY_AFTER
          valueFrom: {configMapKeyRef: {name: {{ .Name }}-members, key: startEmptyAfter}}
        {{- if .Values.auditLog.enabled }}
        {{- $size := .Values.auditLog.size }}
        # An older image only warns about unknown variables, but exits on unknown flags.
        - {name: ETCD_AUDIT_LOG, value: /var/lib/chorad/audit}
        - {name: ETCD_AUDIT_LOG_SIZE, value: {{ ternary $size (int64 $size) (kindIs "string" $size) | quote }}}
        {{- end }}
        {{- include "chorad.items" .Values.extraEnv | indent 8 }}
      args:
        - cluster
        - start
        - --start-empty-after=$(START_EMPTY_AFTER)
        - --
        {{- include "chorad.memberArgs" . | nindent 8 }}
        - --listen-peer-urls={{ if .Values.tls.peerSecret }}https{{ else }}http{{ end }}://0.0.0.0:2380
        - --listen-client-urls={{ $client }}://0.0.0.0:2379
        - --advertise-client-urls={{ $client }}://$(MEMBER).{{ include "chorad.domain" . }}:2379
        - --listen-metrics-urls=http://0.0.0.0:2381
        - --bootstrap-require-all
        - --auto-rejoin
        - --quota-backend-bytes={{ include "chorad.quotaBytes" . }}
        - {{ print "--auto-compaction-retention=" .Values.compactionRetention | quote }}
        {{- if .Values.console.enabled }}
        - --listen-console-urls={{ $client }}://0.0.0.0:8080
        {{- end }}
        {{- if .Values.tls.clientSecret }}
        - --cert-file=/tls/client/tls.crt
        - --key-file=/tls/client/tls.key
        {{- if .Values.tls.requireClientCertificate }}
        - --trusted-ca-file=/tls/client/ca.crt
        - --client-cert-auth
        {{- end }}
        {{- end }}
        {{- if .Values.tls.peerSecret }}
        - --peer-cert-file=/tls/peer/tls.crt
        - --peer-key-file=/tls/peer/tls.key
        - --peer-trusted-ca-file=/tls/peer/ca.crt
        - --peer-client-cert-auth
        {{- /*
        A wildcard certificate passes the address check only by reverse DNS, which caches that a
        new pod has no name. The server refuses a flag that is also set as a variable.
        */}}
        {{- if not (contains "PEER_SKIP_CLIENT_SAN_VERIFICATION" (toJson .Values.extraEnv)) }}
        - --peer-skip-client-san-verification
        {{- end }}
        {{- end }}
        {{- with .Values.backup.url }}
        - {{ print "--backup-url=" . | quote }}
        {{- end }}
        {{- include "chorad.s3Args" . | indent 8 }}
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
      # DNS can serve a pod's old address for 30 s, so two new pods may reach only the leader.
      # After two of these delays, the second one finds the first. A drain waits only for readiness.
      readinessProbe:
        httpGet: {path: /readyz, port: metrics}
        initialDelaySeconds: 20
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
        {{- include "chorad.items" .Values.extraVolumeMounts | indent 8 }}
  volumes:
    {{- with .Values.tls.clientSecret }}
    - name: client-tls
      secret: {secretName: {{ quote . }}, defaultMode: 0440}
    {{- end }}
    {{- with .Values.tls.peerSecret }}
    - name: peer-tls
      secret: {secretName: {{ quote . }}, defaultMode: 0440}
    {{- end }}
    {{- include "chorad.items" .Values.extraVolumes | indent 4 }}
{{- end }}

{{/*
The quota in bytes, with the units of size_parse in the server. The chart converts it, because
the image may hold a release that refuses units, and so that another spelling restarts no pod.
*/}}
{{- define "chorad.quotaBytes" -}}
{{- $quota := .Values.quota }}
{{- if and (typeIs "string" $quota) (not (regexMatch "^[1-9][0-9]{0,17}$" (toString $quota))) }}
{{- $number := regexFind "^([0-9]+[.]?[0-9]*|[.][0-9]+)" $quota }}
{{- $unit := regexReplaceAll "^ +" (trimPrefix $number $quota) "" | lower }}
{{- if and $number (regexMatch "^[kmgt]$" $unit) }}
{{- fail (printf "The unit of quota %q is ambiguous. Write %s%siB for powers of 1024, or %s%sB for powers of 1000." $quota $number (upper $unit) $number (upper $unit | replace "K" "k")) }}
{{- else if not (and $number (regexMatch "^(b|[kmgt](b|i|ib))$" $unit)) }}
{{- fail (printf "quota %q is not valid. Write a size such as 100MB or 8GiB, or a whole number of bytes." $quota) }}
{{- end }}
{{- $bytes := float64 $number }}
{{- range until (get (dict "b" 0 "k" 1 "m" 2 "g" 3 "t" 4) (trunc 1 $unit)) }}
{{- $bytes = mulf $bytes (ternary 1024 1000 (contains "i" $unit)) }}
{{- end }}
{{- $quota = addf $bytes 0.5 | floor }}
{{- if or (lt $quota 1.0) (ge $quota 9223372036854775808.0) }}
{{- fail (printf "quota %q is out of range. It must be at least 1 byte and less than 8 EiB." .Values.quota) }}
{{- end }}
{{- end }}
{{- int64 $quota }}
{{- end }}

{{/* Changes if an upgrade restarts the members. */}}
{{- define "chorad.memberPodHash" -}}
{{ include "chorad.memberPod" . | fromYaml | toJson | sha256sum | trunc 16 }}
{{- end }}
