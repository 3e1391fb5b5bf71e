{{- define "sapwood.application" -}}
{{ .Values.nameOverride | default "sapwood" }}
{{- end }}

{{- define "sapwood.name" -}}
{{- $application := include "sapwood.application" . -}}
{{- .Values.fullnameOverride | default (ternary .Release.Name (printf "%s-%s" .Release.Name $application) (contains $application .Release.Name)) -}}
{{- end }}

{{/* The domain below which each broker has its pod's name. */}}
{{- define "sapwood.domain" -}}
{{ include "sapwood.name" . }}-brokers.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* Takes (list $ COMPONENT). */}}
{{- define "sapwood.selector" -}}
app.kubernetes.io/name: {{ include "sapwood.application" (first .) | quote }}
app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}
app.kubernetes.io/component: {{ last . }}
{{- end }}

{{/* The labels of a pod. Selectors cannot change, so they lack commonLabels. Takes (list $ COMPONENT). */}}
{{- define "sapwood.podLabels" -}}
{{- $own := ternary (first .).Values.podLabels dict (eq (last .) "broker") -}}
{{ merge (include "sapwood.selector" . | fromYaml) $own (first .).Values.commonLabels | toJson }}
{{- end }}

{{/*
The name, namespace, labels and annotations of an object. More annotations can follow it. Takes (list $ SUFFIX), and optionally a
third item with more `labels` or `annotations` from the values.
*/}}
{{- define "sapwood.metadata" -}}
name: {{ include "sapwood.name" (first .) }}{{ index . 1 }}
namespace: {{ (first .).Release.Namespace | quote }}
{{ include "sapwood.labelsAndAnnotations" (list (first .) (index (append . dict) 2)) }}
{{- end }}

{{/* Takes (list $ MORE). */}}
{{- define "sapwood.labelsAndAnnotations" -}}
{{- $root := first . -}}
{{- $own := dict
  "app.kubernetes.io/name" (include "sapwood.application" $root)
  "app.kubernetes.io/instance" $root.Release.Name
  "app.kubernetes.io/version" ($root.Chart.AppVersion | replace "+" "_")
  "app.kubernetes.io/managed-by" $root.Release.Service
  "helm.sh/chart" (printf "%s-%s" $root.Chart.Name $root.Chart.Version | replace "+" "_" | trunc 63 | trimSuffix "-") -}}
labels:
  {{- merge $own ((last .).labels | default dict) $root.Values.commonLabels | toYaml | nindent 2 }}
annotations:
  {{- with merge dict ((last .).annotations | default dict) $root.Values.commonAnnotations }}{{ toYaml . | nindent 2 }}{{ end }}
{{- end }}

{{/* The name of an object outside of namespaces. Neither part can contain a dot, so releases cannot collide. */}}
{{- define "sapwood.globalName" -}}
{{ include "sapwood.name" . }}.{{ .Release.Namespace }}
{{- end }}

{{- define "sapwood.hasGuard" -}}
{{ if and .Values.guard.enabled (gt (int .Values.controllers) 1) }}true{{ end }}
{{- end }}

{{- define "sapwood.fixedValues" -}}
controllers={{ .Values.controllers }}, security.enabled={{ .Values.security.enabled }}, clusterDomain={{ .Values.clusterDomain }}
{{- end }}

{{- define "sapwood.tlsSecret" -}}
{{ .Values.security.tls.secretName | default (printf "%s-tls" (include "sapwood.name" .)) }}
{{- end }}

{{- define "sapwood.adminSecret" -}}
{{ .Values.security.adminSecret | default (printf "%s-admin" (include "sapwood.name" .)) }}
{{- end }}

{{- define "sapwood.encoderSecret" -}}
{{ .Values.security.encoderSecret | default (printf "%s-encoder" (include "sapwood.name" .)) }}
{{- end }}

{{/* The hosts that the brokers' certificate must name, separated by spaces. */}}
{{- define "sapwood.hosts" -}}
{{- $name := include "sapwood.name" . -}}
{{- $service := printf "%s.%s" $name .Release.Namespace -}}
*.{{ include "sapwood.domain" . }} {{ $name }} {{ $service }} {{ $service }}.svc {{ $service }}.svc.{{ .Values.clusterDomain }}
{{- with .Values.external.domain }} *.{{ . }}{{ end }}
{{- end }}

{{/* The fields that all pods share. */}}
{{- define "sapwood.pod" -}}
# Kubernetes would describe a Service named sapwood in variables such as SAPWOOD_PORT, which the broker reads as its configuration.
enableServiceLinks: false
securityContext: {{ toJson .Values.podSecurityContext }}
{{- $secrets := list }}
{{- range concat (.Values.global.imagePullSecrets | default list) .Values.imagePullSecrets .Values.image.pullSecrets }}
  {{- $secrets = append $secrets (ternary (dict "name" .) . (kindIs "string" .)) }}
{{- end }}
imagePullSecrets: {{ uniq $secrets | toJson }}
nodeSelector: {{ toJson .Values.nodeSelector }}
tolerations: {{ toJson .Values.tolerations }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ . }}
{{- end }}
{{- end }}

{{- define "sapwood.image" -}}
{{- $repository := .Values.image.repository -}}
{{- with .Values.global.imageRegistry | default .Values.image.registry -}}
  {{- /* The first part of a repository is a registry if it has a dot or a port, or is localhost. */ -}}
  {{- $repository = printf "%s/%s" . (regexReplaceAll "^([^/]*[.:][^/]*|localhost)/" $repository "") -}}
{{- end -}}
{{ $repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}{{ with .Values.image.digest }}@{{ . }}{{ end }}
{{- end }}

{{/* The fields that all containers share. */}}
{{- define "sapwood.container" -}}
image: {{ include "sapwood.image" . | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/* The fields of a container that has a broker's volume and configuration. It ends with the list of variables. */}}
{{- define "sapwood.node" -}}
{{ include "sapwood.container" . }}
resources: {{ toJson .Values.resources }}
volumeMounts:
  - {name: data, mountPath: /var/lib/sapwood}
  - {name: config, mountPath: /etc/xdg/sapwood, readOnly: true}
  - {name: prepared, mountPath: /run/sapwood, readOnly: true}
  {{- if .Values.security.enabled }}
  - {name: tls, mountPath: /etc/sapwood/tls, readOnly: true}
  {{- end }}
  {{- with .Values.extraVolumeMounts }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- with .Values.objectStore.credentialsSecret }}
envFrom: [{secretRef: {name: {{ quote . }}}}]
{{- end }}
env:
  - {name: XDG_CONFIG_HOME, value: /etc/xdg}
  - name: SAPWOOD_PASSWORD_ENCODER_SECRET
    valueFrom: {secretKeyRef: {name: {{ include "sapwood.encoderSecret" . | quote }}, key: secret}}
  {{- with .Values.extraEnv }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end }}

{{/* The fields of a container that connects to the brokers as a super user. It ends with the list of mounts. */}}
{{- define "sapwood.tool" -}}
{{ include "sapwood.container" . }}
resources: {{ toJson .Values.toolResources }}
env: [{name: XDG_CONFIG_HOME, value: /etc/xdg}]
volumeMounts:
  - {name: config, mountPath: /etc/xdg/sapwood, readOnly: true}
  {{- if .Values.security.enabled }}
  - {name: tls, mountPath: /etc/sapwood/tls, readOnly: true}
  {{- end }}
{{- end }}

{{/* Takes (list $ OPTIONAL). The pre-upgrade hook must start even if the upgrade would create the Secret. */}}
{{- define "sapwood.volumes" -}}
- {name: config, configMap: {name: {{ include "sapwood.name" (first .) }}}}
{{- if (first .).Values.security.enabled }}
- name: tls
  secret:
    secretName: {{ include "sapwood.tlsSecret" (first .) }}
    optional: {{ last . }}
    items: [{key: tls.crt, path: tls.crt}, {key: tls.key, path: tls.key}, {key: ca.crt, path: ca.crt}]
{{- end }}
{{- end }}

{{/*
The data of a TLS Secret from the chart's own authority. Upgrades keep the authority, and keep the certificate while its hosts are
the same. Takes (list $ SECRET COMMON-NAME HOSTS).
*/}}
{{- define "sapwood.certificate" -}}
{{- $hosts := index . 3 -}}
{{- $data := (lookup "v1" "Secret" (first .).Release.Namespace (index . 1)).data | default dict -}}
{{- if ne (get $data "hosts") (b64enc $hosts) -}}
  {{- $ca := "" -}}
  {{- if hasKey $data "ca.key" -}}
    {{- $ca = buildCustomCert (get $data "ca.crt") (get $data "ca.key") -}}
  {{- else -}}
    {{- $ca = genCA (printf "%s authority" (index . 1)) 3650 -}}
  {{- end -}}
  {{- $signed := genSignedCert (index . 2) nil (concat (splitList " " $hosts)) 3650 $ca -}}
  {{- $data = dict "hosts" (b64enc $hosts) "ca.crt" (b64enc $ca.Cert) "ca.key" (b64enc $ca.Key) -}}
  {{- $data = merge $data (dict "tls.crt" (b64enc $signed.Cert) "tls.key" (b64enc $signed.Key)) -}}
{{- end -}}
{{ toJson $data }}
{{- end }}

{{/*
Copies settings into one flat map. `--set config.log.retention.hours=72` arrives as nested maps, and becomes the key
log.retention.hours. Takes (list FLAT PREFIX SETTINGS).
*/}}
{{- define "sapwood.flatten" -}}
{{- $flat := first . }}
{{- $prefix := index . 1 }}
{{- range $name, $value := last . }}
  {{- $key := print $prefix $name }}
  {{- if kindIs "map" $value }}
    {{- include "sapwood.flatten" (list $flat (print $key ".") $value) }}
  {{- else if hasKey $flat $key }}
    {{- fail (printf "%s is set twice: as nested values, and as one name with dots. Use one form in all files and flags" $key) }}
  {{- else }}
    {{- $_ := set $flat $key $value }}
  {{- end }}
{{- end }}
{{- end }}
