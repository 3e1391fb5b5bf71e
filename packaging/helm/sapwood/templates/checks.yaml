{{- /* Rules that involve several values, which values.schema.json could not explain. */ -}}
{{- $name := include "sapwood.name" . }}
{{- $external := .Values.external }}
{{- if eq (toString .Values.enabled) "false" }}
  {{- fail "enabled=false has no effect by itself. Add `condition: sapwood.enabled` to the dependency in the parent's Chart.yaml" }}
{{- end }}
{{- if not (regexMatch "^[a-z]([a-z0-9-]{0,38}[a-z0-9])?$" $name) }}
  {{- fail (printf "invalid name %q: it must be at most 40 lower-case letters, digits or hyphens, and begin with a letter. Set fullnameOverride" $name) }}
{{- end }}
{{- if lt (int .Values.replicas) (int .Values.controllers) }}
  {{- fail (printf "replicas=%v is below controllers=%v, and controllers cannot be removed. For a new single broker, set controllers=1" .Values.replicas .Values.controllers) }}
{{- end }}
{{- if ne $external.type "none" }}
  {{- if and .Values.security.enabled (not $external.domain) }}
    {{- fail "external access with security.enabled needs external.domain, because the certificate must name the hosts" }}
  {{- else if not (or .Values.security.enabled $external.allowUnauthenticated) }}
    {{- fail "external access would be open to everyone. Set security.enabled, or external.allowUnauthenticated" }}
  {{- else if and (eq $external.type "TLSRoute") (not (and .Values.security.enabled $external.parentRefs)) }}
    {{- fail "external.type=TLSRoute needs security.enabled and external.parentRefs" }}
  {{- end }}
{{- end }}
{{- if and $external.nodePort (ne $external.type "NodePort") }}
  {{- fail "external.nodePort needs external.type=NodePort" }}
{{- end }}
{{- if and (not .Values.security.enabled) (or .Values.users .Values.acls (compact (values .Values.security.tls))) }}
  {{- fail "users, acls and security.tls have no effect without security.enabled" }}
{{- end }}
{{- /* The chart adds entries of its own to these lists, so --prune would not see that they are empty. */}}
{{- if and .Values.apply.prune .Values.security.enabled (or (not .Values.users) (and .Values.monitoring.podMonitor (not .Values.acls))) }}
  {{- fail "apply.prune would delete all users or ACLs except the chart's own. List yours in users and acls, or disable apply.prune" }}
{{- end }}
{{- if and .Values.security.tls.subject (or .Values.security.tls.issuerRef (not .Values.security.tls.secretName)) }}
  {{- fail "security.tls.subject describes a certificate of your own: set security.tls.secretName, and not issuerRef" }}
{{- end }}
{{- if and .Values.security.tls.issuerRef (gt (len (include "sapwood.globalName" .)) 64) }}
  {{- fail (printf "the certificate's common name %s is longer than 64 bytes. Set a shorter fullnameOverride" (include "sapwood.globalName" .)) }}
{{- end }}
{{- $config := dict }}
{{- include "sapwood.flatten" (list $config "" .Values.config) }}
{{- range $key, $value := pick .Values.objectStore "url" "endpoint" "region" }}
  {{- if and $value (hasKey $config (print "remote.store." $key)) }}
    {{- fail (printf "objectStore.%s and config.remote.store.%s are both set. Remove the second" $key $key) }}
  {{- end }}
{{- end }}
{{- if and .Values.restore.backup (not .Values.objectStore.url) }}
  {{- fail "restore.backup needs objectStore.url" }}
{{- end }}
{{- if hasKey $config "password.encoder.secret" }}
  {{- fail "the chart sets config.password.encoder.secret itself. Remove it, and name your own Secret in security.encoderSecret" }}
{{- end }}
{{- range $key, $_ := $config }}
  {{- if regexMatch `^((node|broker)\.id|process\.roles|(advertised\.)?listeners|listener\.security\.protocol\.map|(controller|inter\.broker)\.listener\.names?|controller\.quorum\.(voters|bootstrap\.servers)|log\.dirs?|http\.listener|super\.users)$` $key }}
    {{- fail (printf "the chart sets config.%s itself. Remove it" $key) }}
  {{- end }}
{{- end }}
