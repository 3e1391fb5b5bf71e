# `config` can have passwords.
apiVersion: v1
kind: Secret
metadata:
  {{- include "sapwood.metadata" (list . "-properties") | nindent 2 }}
stringData:
  controller.properties: |
    {{- include "sapwood.properties" (list . true) | nindent 4 }}
  broker.properties: |
    {{- include "sapwood.properties" (list . false) | nindent 4 }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "sapwood.metadata" (list . "") | nindent 2 }}
data:
  # The profile of `sapwood` in all pods. It uses the brokers' certificate, so it works before any user exists.
  profiles.toml: |
    {{- $servers := list }}
    {{- range until (int .Values.controllers) }}
      {{- $servers = append $servers (printf "%s-%d.%s:9091" (include "sapwood.name" $) . (include "sapwood.domain" $)) }}
    {{- end }}
    current = "cluster"
    [profiles.cluster]
    brokers = "{{ join "," $servers }}"
    {{- if .Values.security.enabled }}
    [profiles.cluster.settings]
    "security.protocol" = "SSL"
    "ssl.certificate.location" = "/etc/sapwood/tls/tls.crt"
    "ssl.key.location" = "/etc/sapwood/tls/tls.key"
    "ssl.truststore.location" = "/etc/sapwood/tls/ca.crt"
    {{- end }}
  {{- if .Values.restore.backup }}
  # The pods read this list from here, so that scaling restarts none of them.
  brokers: {{ until (int .Values.replicas) | join "," | quote }}
  {{- end }}
  {{- with include "sapwood.clusterFile" . }}
  cluster.yaml: |
    {{- . | nindent 4 }}
  {{- end }}
