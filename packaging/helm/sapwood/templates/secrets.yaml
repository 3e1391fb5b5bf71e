{{- /* Generated Secrets outlast `helm uninstall`, like the volumes, so that clients can still connect after a new installation. */ -}}
{{- $name := include "sapwood.name" . }}
{{- /* A link may need a password for its source even if this cluster has no security. */}}
{{- if not .Values.security.encoderSecret }}
{{- $existing := lookup "v1" "Secret" .Release.Namespace (include "sapwood.encoderSecret" .) }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "sapwood.metadata" (list . "-encoder") | nindent 2 }}
    helm.sh/resource-policy: keep
data:
  secret: {{ dig "data" "secret" (randAlphaNum 32 | b64enc) $existing }}
{{- end }}
{{- if .Values.security.enabled }}
{{- $tls := .Values.security.tls }}
{{- $generated := dict "admin" (not .Values.security.adminSecret) "metrics" .Values.monitoring.podMonitor }}
{{- range $user, $isGenerated := $generated }}
{{- if $isGenerated }}
{{- $existing := lookup "v1" "Secret" $.Release.Namespace (printf "%s-%s" $name $user) }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "sapwood.metadata" (list $ (printf "-%s" $user)) | nindent 2 }}
    helm.sh/resource-policy: keep
type: kubernetes.io/basic-auth
data:
  username: {{ b64enc $user }}
  password: {{ dig "data" "password" (randAlphaNum 32 | b64enc) $existing }}
{{- end }}
{{- end }}
{{- if $tls.issuerRef }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  {{- include "sapwood.metadata" (list . "") | nindent 2 }}
spec:
  secretName: {{ include "sapwood.tlsSecret" . }}
  issuerRef: {{ toJson $tls.issuerRef }}
  commonName: {{ include "sapwood.globalName" . }}
  dnsNames: {{ include "sapwood.hosts" . | splitList " " | toJson }}
  usages: [digital signature, server auth, client auth]
  privateKey: {algorithm: ECDSA, rotationPolicy: Always}
{{- else if not $tls.secretName }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "sapwood.metadata" (list . "-tls") | nindent 2 }}
    helm.sh/resource-policy: keep
type: kubernetes.io/tls
{{- /* The console is reached through `kubectl port-forward`. */}}
{{- $hosts := printf "%s localhost" (include "sapwood.hosts" .) }}
data: {{ include "sapwood.certificate" (list . (include "sapwood.tlsSecret" .) (include "sapwood.globalName" .) $hosts) }}
{{- end }}
{{- end }}
