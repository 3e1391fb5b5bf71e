{{/* All users, including the chart's own, as {"users": […]}. */}}
{{- define "sapwood.users" -}}
{{- $users := .Values.users }}
{{- if .Values.security.enabled }}
  {{- $users = append $users (dict "name" "admin" "passwordSecret" (dict "name" (include "sapwood.adminSecret" .))) }}
  {{- if .Values.monitoring.podMonitor }}
    {{- $users = append $users (dict "name" "metrics" "passwordSecret" (dict "name" (printf "%s-metrics" (include "sapwood.name" .)))) }}
  {{- end }}
{{- end }}
{{- toJson (dict "users" $users) }}
{{- end }}

{{/* The file for `sapwood cluster apply`. It is empty if there is nothing to apply. */}}
{{- define "sapwood.clusterFile" -}}
{{- $users := list }}
{{- range $index, $user := (include "sapwood.users" . | fromJson).users }}
  {{- $users = append $users (set (omit $user "passwordSecret") "password_file" (printf "/etc/sapwood/passwords/%d" $index)) }}
{{- end }}
{{- $acls := .Values.acls }}
{{- if and .Values.security.enabled .Values.monitoring.podMonitor }}
  {{- $acls = append $acls (dict "principal" "User:metrics" "operations" (list "describe") "resource" "cluster") }}
{{- end }}
{{- /* An empty section would let --prune delete everything of its kind. */}}
{{- $file := dict }}
{{- range $section, $items := dict "topics" .Values.topics "users" $users "acls" $acls "quotas" .Values.quotas }}
  {{- if $items }}{{ $_ := set $file $section $items }}{{ end }}
{{- end }}
{{- if $file }}{{ set $file "keep_topics" .Values.apply.keepTopics | toYaml }}{{ end }}
{{- end }}

{{- define "sapwood.applyContainer" -}}
- name: apply
  args:
    - cluster
    - apply
    - /etc/sapwood/config/cluster.yaml
    - --yes
    - --update-passwords
    {{- if .Values.apply.prune }}
    - --prune
    {{- end }}
    - --command-config=/etc/sapwood/config/client.properties
  {{- include "sapwood.tool" . | nindent 2 }}
    {{- if .Values.security.enabled }}
    - {name: passwords, mountPath: /etc/sapwood/passwords, readOnly: true}
    {{- end }}
{{- end }}

{{- define "sapwood.applyVolumes" -}}
{{ include "sapwood.volumes" (list . false) }}
{{- with (include "sapwood.users" . | fromJson).users }}
- name: passwords
  projected:
    sources:
      {{- range $index, $user := . }}
      - secret:
          name: {{ $user.passwordSecret.name | quote }}
          items: [{key: {{ $user.passwordSecret.key | default "password" | quote }}, path: "{{ $index }}"}]
      {{- end }}
{{- end }}
{{- end }}
