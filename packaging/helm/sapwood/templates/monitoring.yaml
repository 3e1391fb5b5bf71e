{{- $name := include "sapwood.name" . }}
{{- $monitoring := .Values.monitoring }}
{{- if $monitoring.podMonitor }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  {{- include "sapwood.metadata" (list . "" (dict "labels" $monitoring.labels)) | nindent 2 }}
spec:
  selector:
    matchLabels:
      {{- include "sapwood.selector" (list . "broker") | nindent 6 }}
  podMetricsEndpoints:
    - port: http
      relabelings:
        # The alerts expect this job, and tell clusters apart by their label. A pod's name outlasts its address.
        - {action: replace, targetLabel: job, replacement: sapwood}
        - {action: replace, targetLabel: cluster, replacement: {{ include "sapwood.globalName" . }}}
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
      {{- if .Values.security.enabled }}
      scheme: https
      tlsConfig:
        serverName: {{ $name }}.{{ .Release.Namespace }}.svc
        ca: {secret: {name: {{ include "sapwood.tlsSecret" . }}, key: ca.crt}}
      basicAuth:
        username: {name: {{ $name }}-metrics, key: username}
        password: {name: {{ $name }}-metrics, key: password}
      {{- end }}
{{- end }}
{{- if $monitoring.prometheusRule }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "sapwood.metadata" (list . "" (dict "labels" $monitoring.labels)) | nindent 2 }}
spec:
  {{- /* A browser cannot reach a pod by its name, so the default is the address of `kubectl port-forward`. */}}
  {{- $url := $monitoring.runbookUrl | default (printf "%s://localhost:9644/runbooks" (ternary "https" "http" .Values.security.enabled)) }}
  {{- $link := printf "runbook_url: \"%s${1}\"" (replace "$" "$$" $url) }}
  {{- regexReplaceAll "runbook_url: .*(#[a-z]+).*" (.Files.Get "files/sapwood.rules.yml") $link | nindent 2 }}
{{- end }}
{{- if $monitoring.dashboard }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "sapwood.metadata" (list . "-dashboard" (dict "labels" $monitoring.dashboardLabels)) | nindent 2 }}
data:
  sapwood.json: {{ .Files.Get "files/sapwood.json" | toJson }}
{{- end }}
