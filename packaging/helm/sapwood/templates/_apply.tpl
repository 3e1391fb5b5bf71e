{{/* All users, including the chart's own, as {"users": […]}. The path of a password names its Secret, for error messages. */}}
{{- define "sapwood.users" -}}
{{- $users := deepCopy .Values.users }}
{{- if .Values.security.enabled }}
  {{- $users = append $users (dict "name" "admin" "passwordSecret" (dict "name" (include "sapwood.adminSecret" .))) }}
  {{- if .Values.monitoring.podMonitor }}
    {{- $users = append $users (dict "name" "metrics" "passwordSecret" (dict "name" (printf "%s-metrics" (include "sapwood.name" .)))) }}
  {{- end }}
{{- end }}
{{- range $index, $user := $users }}
  {{- $_ := set $user "path" (printf "%d/secret/%s/%s" $index .passwordSecret.name (.passwordSecret.key | default "password")) }}
{{- end }}
{{- toJson (dict "users" $users) }}
{{- end }}

{{/* The file for `sapwood cluster apply`. It is empty if there is nothing to apply. */}}
{{- define "sapwood.clusterFile" -}}
{{- $users := list }}
{{- range (include "sapwood.users" . | fromJson).users }}
  {{- $users = append $users (set (omit . "passwordSecret" "path") "password_file" (printf "/etc/sapwood/passwords/%s" .path)) }}
{{- end }}
{{- $acls := .Values.acls }}
{{- if and .Values.security.enabled .Values.monitoring.podMonitor }}
  {{- $acls = append $acls (dict "principal" "User:metrics" "operations" (list "describe") "resource" "cluster") }}
{{- end }}
{{- $topics := deepCopy (.Values.topics | default list) }}
{{- range $topic := $topics }}
  {{- with $topic.config }}
    {{- $config := dict }}
    {{- include "sapwood.flatten" (list $config "" .) }}
    {{- $_ := set $topic "config" $config }}
  {{- end }}
{{- end }}
{{- /* An empty section would let --prune delete everything of its kind. */}}
{{- $file := dict }}
{{- range $section, $items := dict "topics" $topics "users" $users "acls" $acls "quotas" .Values.quotas }}
  {{- if $items }}{{ $_ := set $file $section $items }}{{ end }}
{{- end }}
{{- if $file }}{{ set $file "keep_topics" .Values.apply.keepTopics | toYaml }}{{ end }}
{{- end }}

{{/* The arguments of `sapwood cluster` that apply that file. */}}
{{- define "sapwood.applyArguments" -}}
apply /etc/xdg/sapwood/cluster.yaml --yes --update-passwords{{ if .Values.apply.prune }} --prune{{ end }}
{{- end }}

{{/* The fields of a container that applies it, followed by the volumes of its pod. */}}
{{- define "sapwood.applyContainerAndVolumes" -}}
{{- $users := (include "sapwood.users" . | fromJson).users }}
{{- include "sapwood.tool" . | nindent 4 }}
      {{- if $users }}
      - {name: passwords, mountPath: /etc/sapwood/passwords, readOnly: true}
      {{- end }}
volumes:
  {{- include "sapwood.volumes" (list . false) | nindent 2 }}
  {{- with $users }}
  - name: passwords
    projected:
      sources:
        {{- range . }}
        # A missing Secret must fail the job with a message, and not keep its pod from starting.
        - secret:
            name: {{ .passwordSecret.name | quote }}
            optional: true
            items: [{key: {{ .passwordSecret.key | default "password" | quote }}, path: {{ .path | quote }}}]
        {{- end }}
  {{- end }}
{{- end }}
