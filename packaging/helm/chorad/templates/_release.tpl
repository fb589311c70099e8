{{/*
Every template includes this first. It completes .Values and sets, once per rendering:
  .Name       the name of the objects
  .App        the label app.kubernetes.io/name
  .Installed  this chart's StatefulSet in the cluster; empty without one, or without a cluster
  .Restoring  whether the members are stopped for a restore
*/}}
{{- define "chorad.load" -}}
{{- if not (hasKey . "Name") }}
{{- include "chorad.fillValues" . }}
{{- include "chorad.findNames" . }}
{{- $r := .Values.restore }}
{{- $targets := list (int64 $r.toRevision) $r.toTime $r.latest $r.snapshotClaim | compact | len }}
{{- if gt $targets 1 }}
{{- fail "set only one of restore.toRevision, restore.toTime, restore.latest and restore.snapshotClaim" }}
{{- else if and $r.checkOnly (not $targets) }}
{{- fail "restore.checkOnly needs a target, such as restore.latest" }}
{{- end }}
{{- $_ := set . "Restoring" (and (eq $targets 1) (not $r.checkOnly)) }}
{{- end }}
{{- end }}

{{/* After --reuse-values, a value is missing if it is newer than the installed chart. */}}
{{- define "chorad.laterDefaults" -}}
upgradeCheck: true
runAsUser: 2379
runAsGroup: 2379
fsGroup: 2379
tls: {requireClientCertificate: true}
auditLog: {enabled: true, size: 128MiB}
auth: {}
service: {type: ClusterIP}
networkPolicy: {enabled: true}
metrics: {}
serviceAccount: {}
restore: {snapshotPath: snapshot.db}
{{- end }}

{{- define "chorad.fillValues" -}}
{{- range $key, $default := include "chorad.laterDefaults" . | fromYaml }}
{{- if not (hasKey $.Values $key) }}
{{- $_ := set $.Values $key $default }}
{{- else if kindIs "map" $default }}
{{- range $inner, $value := $default }}
{{- if not (hasKey (get $.Values $key) $inner) }}
{{- $_ := set (get $.Values $key) $inner $value }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{/*
A top-level chart keeps the bare release name: `helm template` cannot see whether the
release exists, and another name would abandon its volumes. A StatefulSet's name can have
52 characters.
*/}}
{{- define "chorad.findNames" -}}
{{- $app := .Values.nameOverride | default .Chart.Name | trunc 52 | trimSuffix "-" }}
{{- $name := .Release.Name }}
{{- if and (or .Values.nameOverride (contains "/charts/" .Template.BasePath)) (not (contains $app $name)) }}
{{- $name = printf "%s-%s" $name $app }}
{{- end }}
{{- $name = .Values.fullnameOverride | default $name | trunc 52 | trimSuffix "-" }}

{{- /* The annotation tells the aliases of one subchart apart. Older charts did not set it. */}}
{{- $installed := dict }}
{{- range (lookup "apps/v1" "StatefulSet" .Release.Namespace "").items }}
{{- $labels := dig "spec" "selector" "matchLabels" dict . }}
{{- $chart := dig "metadata" "annotations" "chorad/chart" "" . }}
{{- if and (eq (get $labels "app.kubernetes.io/instance") $.Release.Name) (or (eq $chart $.Chart.Name) (and (not $chart) (eq (get $labels "app.kubernetes.io/name") "chorad") (eq (get $labels "app.kubernetes.io/component") "member"))) }}
{{- $installed = . }}
{{- end }}
{{- end }}
{{- $bare := .Release.Name | trunc 52 | trimSuffix "-" }}
{{- $overridden := or .Values.nameOverride .Values.fullnameOverride }}
{{- if $installed }}
{{- if and $overridden (ne $name $installed.metadata.name) }}
{{- fail (printf "cannot rename %s to %s, because its volumes and peer URLs have the old name. Set fullnameOverride=%s, or restore a backup into a new release." $installed.metadata.name $name $installed.metadata.name) }}
{{- end }}
{{- $name = $installed.metadata.name }}
{{- $app = get $installed.spec.selector.matchLabels "app.kubernetes.io/name" }}
{{- else if and (not $overridden) (ne $name $bare) }}
{{- /* An uninstalled release leaves its claims. They do not show which alias they belong to. */}}
{{- if eq (lookup "v1" "PersistentVolumeClaim" .Release.Namespace (printf "data-%s-0" $bare) | dig "metadata" "labels" "app.kubernetes.io/name" "") "chorad" }}
{{- if eq $app "chorad" }}
{{- $name = $bare }}
{{- else if not (lookup "apps/v1" "StatefulSet" .Release.Namespace $bare) }}
{{- fail (printf "the volumes of an earlier StatefulSet %s exist. To use them for %s, set fullnameOverride=%s and nameOverride=chorad. To start on new volumes, set fullnameOverride=%s." $bare $app $bare $name) }}
{{- end }}
{{- end }}
{{- end }}
{{- $_ := set . "Name" $name }}
{{- $_ = set . "App" $app }}
{{- $_ = set . "Installed" $installed }}
{{- end }}
