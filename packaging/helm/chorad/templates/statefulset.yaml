{{- include "chorad.load" . }}
{{- $flag := "--initial-advertise-peer-urls=" }}
{{- $url := include "chorad.peerURL" (list . "$(MEMBER)") }}
{{- range dig "spec" "template" "spec" "containers" list .Installed }}
{{- $stored := regexFind (print $flag "[^ ]+") (join " " .args) | trimPrefix $flag }}
{{- if and $stored (ne $stored $url) (not $.Restoring) }}
{{- fail (printf "cannot change the peer URLs from %s to %s, because they are stored in the data. Keep tls.peerSecret and clusterDomain as they were, or change them in the upgrade that restores a backup, after its check." $stored $url) }}
{{- end }}
{{- end }}
{{- /* The API server would refuse this too, but only after Helm has changed the other objects. */}}
{{- range dig "spec" "volumeClaimTemplates" list .Installed }}
{{- if eq .metadata.name "data" }}
{{- $size := .spec.resources.requests.storage }}
{{- $class := .spec.storageClassName | default "" }}
{{- if ne (include "chorad.quantity" $size) (include "chorad.quantity" $.Values.storage.size) }}
{{- fail (printf "cannot change storage.size from %s to %s, because a StatefulSet's volume template is immutable. Keep storage.size=%s, or follow \"Enlarge the volumes\" in docs/kubernetes.md." $size $.Values.storage.size $size) }}
{{- else if ne $class ($.Values.storage.className | default "") }}
{{- fail (printf "cannot change storage.className from %q to %q, because a StatefulSet's volume template is immutable. Keep the old class, or restore a backup into a new release." $class $.Values.storage.className) }}
{{- end }}
{{- end }}
{{- end }}
# These settings are outside the pod template, so that a change restarts no member. A
# container reads them whenever it starts, even while a rolling update is stuck.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Name }}-members
  namespace: {{ quote $.Release.Namespace }}
  labels: {{ include "chorad.labels" . }}
data:
  members: {{ include "chorad.initialCluster" . | quote }}
  startEmptyAfter: {{ .Values.backup.startEmptyAfter | default "none" | quote }}
  {{- if .Values.upgradeCheckJob }}
  podHash: {{ include "chorad.memberPodHash" . | quote }}
  {{- end }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Name }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{ include "chorad.labels" . }}
  annotations:
    chorad/chart: {{ quote .Chart.Name }}
    chorad/pod-hash: {{ include "chorad.memberPodHash" . | quote }}
spec:
  replicas: {{ if .Restoring }}0{{ else }}{{ int .Values.replicas }}{{ end }}
  serviceName: {{ .Name }}-peers
  # No member is ready without a quorum, so the pods must start together.
  podManagementPolicy: Parallel
  # Adds to the readiness probe's delay. upgrade-check.yaml has this number too.
  minReadySeconds: 15
  selector:
    matchLabels: {{- include "chorad.memberSelector" . | nindent 6 }}
  template: {{- include "chorad.memberPod" . | nindent 4 }}
  volumeClaimTemplates:
    # The API server reports the first two fields, so Argo CD shows a difference without them.
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: data}
      spec: {{- include "chorad.claimSpec" . | nindent 8 }}
