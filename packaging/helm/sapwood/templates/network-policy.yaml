{{- if .Values.networkPolicy.enabled }}
{{- /* Without a login, only the release's namespace is trusted by default. */}}
{{- $default := ternary list (list (dict "podSelector" dict)) .Values.security.enabled }}
{{- $release := omit (include "sapwood.selector" (list . "broker") | fromYaml) "app.kubernetes.io/component" }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "sapwood.metadata" (list . "") | nindent 2 }}
spec:
  podSelector:
    matchLabels: {{ include "sapwood.selector" (list . "broker") | fromYaml | toJson }}
  policyTypes: [Ingress]
  ingress:
    # The pods of this release reach all ports. No other pod reaches the internal and the controller listener.
    - from: [{podSelector: {matchLabels: {{ toJson $release }}}}]
    - ports: [{port: 9092}{{ if .Values.schemaRegistry.enabled }}, {port: 8081}{{ end }}]
      from: {{ .Values.networkPolicy.clientsFrom | default $default | toJson }}
    - ports: [{port: 9644}]
      from: {{ .Values.networkPolicy.httpFrom | default $default | toJson }}
    {{- if ne .Values.external.type "none" }}
    - ports: [{port: 9094}]
    {{- end }}
{{- end }}
