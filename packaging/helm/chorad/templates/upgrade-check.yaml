{{- include "chorad.load" . }}
{{- /* A rolling update does not wait for a lower pod that is already down. */}}
{{- $hash := include "chorad.memberPodHash" . }}
{{- if or (not .Values.upgradeCheck) .Restoring }}
{{- else if .Installed }}

{{- /* An earlier chart recorded no hash, so its template counts as changed. */}}
{{- $set := .Installed }}
{{- $restarts := and (ne $hash (dig "metadata" "annotations" "chorad/pod-hash" "" $set)) (ne (dig "spec" "updateStrategy" "type" "" $set) "OnDelete") }}
{{- $ready := dig "status" "readyReplicas" 0 $set | int }}
{{- /* Since 1.37, an update first stops all pods that have been ready for less than minReadySeconds. */}}
{{- $stopsRecent := semverCompare ">=1.37.0-0" .Capabilities.KubeVersion.Version }}
{{- if and $restarts (gt $ready 0) (or $stopsRecent (lt $ready (int $set.spec.replicas))) }}
{{- /* Surplus pods do not count: a hook removes their members first. */}}
{{- $down := "" }}
{{- $size := min $set.spec.replicas .Values.replicas | int }}
{{- $running := 0 }}
{{- $recent := list }}
{{- range $i := until $size }}
{{- $name := printf "%s-%d" $.Name $i }}
{{- $pod := lookup "v1" "Pod" $.Release.Namespace $name }}
{{- $readySince := "" }}
{{- range dig "status" "conditions" list $pod }}
{{- if and (eq .type "Ready") (eq .status "True") }}
{{- $readySince = toDate "2006-01-02T15:04:05Z07:00" (toString .lastTransitionTime) }}
{{- end }}
{{- end }}
{{- if or (not $readySince) (dig "metadata" "deletionTimestamp" "" $pod) }}
{{- $down = $down | default $name }}
{{- else if $down }}
{{- fail (printf "%s is not ready, and the upgrade would also stop %s. Repair that member first. If it needs this upgrade, set the StatefulSet's updateStrategy to OnDelete first; see \"Upgrade\" in docs/kubernetes.md." $down $name) }}
{{- else }}
{{- $running = add1 $running }}
{{- if le (sub now.Unix $readySince.Unix) 15 }}
{{- $recent = append $recent $name }}
{{- end }}
{{- end }}
{{- end }}
{{- $quorum := add1 (div $size 2) }}
{{- if and $stopsRecent (gt $size 1) (ge $running $quorum) (lt (sub $running (len $recent)) $quorum) }}
{{- fail (printf "the upgrade would lose the quorum, because Kubernetes would immediately stop the pods that have only just become ready: %s. Run it again in 15 seconds." (join ", " $recent)) }}
{{- end }}
{{- end }}

{{- /* Images before 0.3.0 lack the command, and a return to them must stay possible. */}}
{{- else if and .Values.upgradeCheckJob (not (regexMatch `^v?0\.[0-2]($|\D)` (toString .Values.image.tag))) }}
{{- $url := printf "http://%s-{}.%s:2381" .Name (include "chorad.domain" .) }}
apiVersion: batch/v1
kind: Job
metadata:
  {{- /* kubectl applies a hook like any Job, and cannot change an existing one. */}}
  name: {{ include "chorad.jobName" (list . (printf "upgrade-check-%s" (print $hash (int .Values.replicas) | sha256sum | trunc 6))) }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{ include "chorad.labelsWith" (list . (dict "app.kubernetes.io/component" "upgrade-check")) }}
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    argocd.argoproj.io/hook: PreSync
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 270
  ttlSecondsAfterFinished: 3600
  template:
    metadata:
      labels: {{ include "chorad.podLabels" (list . "chorad.jobSelector") }}
      annotations: {{ toJson .Values.podAnnotations }}
    spec:
      {{- include "chorad.pod" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: upgrade-check
          {{- include "chorad.adminContainer" . | nindent 10 }}
          args: {{ list "cluster" "check-upgrade" "--timeout=2m" (toString (int .Values.replicas)) $url "$(INSTALLED)" $hash "$(MEMBERS)" | toJson }}
          env:
            # The hook runs before the ConfigMap changes. An older chart has no such key.
            - name: INSTALLED
              valueFrom: {configMapKeyRef: {name: {{ .Name }}-members, key: podHash, optional: true}}
            - name: MEMBERS
              valueFrom: {configMapKeyRef: {name: {{ .Name }}-members, key: members, optional: true}}
{{- end }}
