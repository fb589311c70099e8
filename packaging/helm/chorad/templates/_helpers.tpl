{{/* The name of a Job or a CronJob: (list $ suffix). A CronJob's can have 52 characters. */}}
{{- define "chorad.jobName" -}}
{{- $name := (first .).Name }}
{{- if gt (len $name) 35 }}
{{- $name = printf "%s-%s" (trunc 28 $name) (sha256sum $name | trunc 6) }}
{{- end }}
{{- $name }}-{{ last . }}
{{- end }}

{{- define "chorad.selector" -}}
app.kubernetes.io/name: {{ quote .App }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "chorad.memberSelector" -}}
{{ include "chorad.selector" . }}
app.kubernetes.io/component: member
{{- end }}

{{/* The members' anti-affinity would keep a pod with their name label off their nodes. */}}
{{- define "chorad.jobSelector" -}}
app.kubernetes.io/name: {{ .App }}-job
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* An object's labels, with more from a map: (list $ map). The chart's own take priority. */}}
{{- define "chorad.labelsWith" -}}
{{- $root := first . }}
{{- $own := dict "app.kubernetes.io/version" $root.Chart.AppVersion "app.kubernetes.io/managed-by" $root.Release.Service }}
{{- merge $own (include "chorad.selector" $root | fromYaml) (last . | default dict) ($root.Values.commonLabels | default dict) | toJson }}
{{- end }}

{{- define "chorad.labels" -}}
{{ include "chorad.labelsWith" (list . dict) }}
{{- end }}

{{/* A pod's labels: (list $ "name of a selector template"). */}}
{{- define "chorad.podLabels" -}}
{{- $root := first . }}
{{- merge (include (last .) $root | fromYaml) ($root.Values.podLabels | default dict) ($root.Values.commonLabels | default dict) | toJson }}
{{- end }}

{{/* The DNS domain of the members' pods. */}}
{{- define "chorad.domain" -}}
{{ .Name }}-peers.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "chorad.clientScheme" -}}
{{ if .Values.tls.clientSecret }}https{{ else }}http{{ end }}
{{- end }}

{{/* A member's peer URL: (list $ name). */}}
{{- define "chorad.peerURL" -}}
{{ if (first .).Values.tls.peerSecret }}https{{ else }}http{{ end }}://{{ last . }}.{{ include "chorad.domain" (first .) }}:2380
{{- end }}

{{- define "chorad.initialCluster" -}}
{{- range $i := until (int .Values.replicas) }}
{{- $member := printf "%s-%d" $.Name $i }}
{{- if $i }},{{ end }}{{ $member }}={{ include "chorad.peerURL" (list $ $member) }}
{{- end }}
{{- end }}

{{/* The flags that identify $(MEMBER) in $(MEMBERS), for the server and for a restore. */}}
{{- define "chorad.memberArgs" -}}
- --name=$(MEMBER)
- --data-dir=/var/lib/chorad/data
- --initial-advertise-peer-urls={{ include "chorad.peerURL" (list . "$(MEMBER)") }}
- --initial-cluster=$(MEMBERS)
- --initial-cluster-token={{ include "chorad.domain" . }}
{{- end }}

{{/* The S3 flags, for the server and for the backup Jobs. */}}
{{- define "chorad.s3Args" -}}
{{- with .Values.backup.region }}
- {{ print "--backup-s3-region=" . | quote }}
{{- end }}
{{- if .Values.backup.instanceRole }}
- --backup-s3-instance-role
{{- end }}
{{- end }}

{{/* Empty for the namespace's default account. */}}
{{- define "chorad.serviceAccount" -}}
{{ .Values.serviceAccount.name | default (ternary "" .Name (not .Values.serviceAccount.create)) }}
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

{{/* A Kubernetes quantity in whole bytes. The API server rewrites 0.5Gi as 512Mi, for example. */}}
{{- define "chorad.quantity" -}}
{{- $unit := regexFind "(m|k|[KMGTPE]i?)$" . }}
{{- $bytes := trimSuffix $unit . | float64 }}
{{- range until (get (dict "k" 1 "K" 1 "M" 2 "G" 3 "T" 4 "P" 5 "E" 6) (trunc 1 $unit) | int) }}
{{- $bytes = mulf $bytes (ternary 1024 1000 (hasSuffix "i" $unit)) }}
{{- end }}
{{- divf $bytes (ternary 1000 1 (eq $unit "m")) | ceil | int64 }}
{{- end }}

{{/* The items of a list that may be missing, each on a new line. */}}
{{- define "chorad.items" -}}
{{- range . }}
- {{ toJson . }}
{{- end }}
{{- end }}
