{{/* A StatefulSet's name can have 52 characters, and a restore Job's needs 10 more. */}}
{{- define "chorad.name" -}}
{{ .Release.Name | trunc 52 | trimSuffix "-" }}
{{- end }}

{{- define "chorad.selector" -}}
app.kubernetes.io/name: chorad
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "chorad.memberSelector" -}}
{{ include "chorad.selector" . }}
app.kubernetes.io/component: member
{{- end }}

{{- define "chorad.labels" -}}
{{ include "chorad.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{/* The DNS domain of the members' pods. */}}
{{- define "chorad.domain" -}}
{{ include "chorad.name" . }}-peers.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "chorad.clientScheme" -}}
{{ if .Values.tls.clientSecret }}https{{ else }}http{{ end }}
{{- end }}

{{- define "chorad.peerScheme" -}}
{{ if .Values.tls.peerSecret }}https{{ else }}http{{ end }}
{{- end }}

{{- define "chorad.initialCluster" -}}
{{- range $i := until (int .Values.replicas) }}
{{- $member := printf "%s-%d" (include "chorad.name" $) $i }}
{{- if $i }},{{ end }}{{ $member }}={{ include "chorad.peerScheme" $ }}://{{ $member }}.{{ include "chorad.domain" $ }}:2380
{{- end }}
{{- end }}

{{/* The flags that identify the member $(MEMBER), for the server and for a restore. */}}
{{- define "chorad.memberArgs" -}}
- --name=$(MEMBER)
- --data-dir=/var/lib/chorad/data
- --initial-advertise-peer-urls={{ include "chorad.peerScheme" . }}://$(MEMBER).{{ include "chorad.domain" . }}:2380
- --initial-cluster={{ include "chorad.initialCluster" . }}
- --initial-cluster-token={{ include "chorad.domain" . }}
{{- end }}

{{- define "chorad.claimSpec" -}}
accessModes: [ReadWriteOnce]
{{- with .Values.storage.className }}
storageClassName: {{ quote . }}
{{- end }}
resources:
  requests:
    storage: {{ quote .Values.storage.size }}
{{- end }}

{{/* The pod settings that members and restore Jobs share. */}}
{{- define "chorad.pod" -}}
automountServiceAccountToken: false
# A Service named etcd would otherwise add ETCD_* variables, which are settings.
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  runAsUser: 2379
  runAsGroup: 2379
  fsGroup: 2379
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- $term := dict "topologyKey" .Values.antiAffinity.topologyKey "labelSelector" (dict "matchLabels" (include "chorad.selector" . | fromYaml)) }}
affinity:
  podAntiAffinity:
    {{- if .Values.antiAffinity.required }}
    requiredDuringSchedulingIgnoredDuringExecution: [{{ toJson $term }}]
    {{- else }}
    preferredDuringSchedulingIgnoredDuringExecution: [{weight: 100, podAffinityTerm: {{ toJson $term }}}]
    {{- end }}
nodeSelector: {{ toJson .Values.nodeSelector }}
tolerations: {{ toJson .Values.tolerations }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- end }}

{{/* The container settings that members and restore Jobs share. */}}
{{- define "chorad.container" -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
command: [/usr/local/bin/chorad]
resources: {{ toJson .Values.resources }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- with .Values.backup.credentialsSecret }}
envFrom:
  - secretRef: {name: {{ quote . }}}
{{- end }}
{{- end }}
