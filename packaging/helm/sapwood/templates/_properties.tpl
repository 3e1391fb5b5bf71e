{{/*
The configuration of a broker. It does not depend on `replicas`, so scaling restarts nothing. `sapwood kubernetes prepare` adds
node.id and broker.rack, and replaces each %{…}. Takes (list $ IS-CONTROLLER).
*/}}
{{- define "sapwood.properties" -}}
{{- $isController := last . }}
{{- with first . }}
{{- $name := include "sapwood.name" . }}
{{- $domain := include "sapwood.domain" . }}
{{- $host := printf "%%{pod}.%s" $domain }}
{{- $listeners := list "INTERNAL://:9091" "CLIENT://:9092" }}
{{- $advertised := list (printf "INTERNAL://%s:9091" $host) (printf "CLIENT://%s:9092" $host) }}
{{- if $isController }}
  {{- $listeners = append $listeners "CONTROLLER://:9093" }}
  {{- $advertised = append $advertised (printf "CONTROLLER://%s:9093" $host) }}
{{- end }}
{{- if ne .Values.external.type "none" }}
  {{- $isNodePort := eq .Values.external.type "NodePort" }}
  {{- $outside := ternary "%{node-address}" "%{load-balancer}" $isNodePort }}
  {{- with .Values.external.domain }}{{ $outside = printf "%%{pod}.%s" . }}{{ end }}
  {{- $listeners = append $listeners "EXTERNAL://:9094" }}
  {{- $advertised = append $advertised (printf "EXTERNAL://%s:%v" $outside (ternary "%{node-port}" .Values.external.port $isNodePort)) }}
{{- end }}
{{- $voters := list }}
{{- range until (int .Values.controllers) }}
  {{- $voters = append $voters (printf "%d@%s-%d.%s:9093" . $name . $domain) }}
{{- end }}
{{- $isSecured := .Values.security.enabled }}
{{- $nodes := ternary "SSL" "PLAINTEXT" $isSecured }}
{{- $clients := ternary "SASL_SSL" "PLAINTEXT" $isSecured }}
{{- $own := dict }}
{{- include "sapwood.flatten" (list $own "" .Values.config) }}
{{- $config := dict }}
{{- /* A single controller cannot know that more pods are about to join it. */}}
{{- if and (eq (int .Values.controllers) 1) (gt (int .Values.replicas) 1) }}
  {{- $_ := set $config "default.replication.factor" (min 3 (int .Values.replicas)) }}
{{- end }}
{{- if .Values.rackLabel }}
  {{- $_ := set $config "replica.selector.class" "org.apache.kafka.common.replica.RackAwareReplicaSelector" }}
{{- end }}
{{- range $key, $value := pick .Values.objectStore "url" "endpoint" "region" }}
  {{- if $value }}{{ $_ := set $config (print "remote.store." $key) $value }}{{ end }}
{{- end }}
{{- if $isSecured }}
  {{- $_ := set $config "sasl.enabled.mechanisms" "SCRAM-SHA-512,SCRAM-SHA-256" }}
{{- else }}
  {{- $service := printf "%s.%s" $name .Release.Namespace }}
  {{- $_ := set $config "http.allowed.hosts" (printf "%s,%s,%s.svc,%s.svc.%s" $name $service $service $service .Values.clusterDomain) }}
{{- end -}}
process.roles={{ ternary "broker,controller" "broker" $isController }}
controller.quorum.voters={{ join "," $voters }}
controller.listener.names=CONTROLLER
inter.broker.listener.name=INTERNAL
listeners={{ join "," $listeners }}
advertised.listeners={{ join "," $advertised }}
listener.security.protocol.map=INTERNAL:{{ $nodes }},CONTROLLER:{{ $nodes }},CLIENT:{{ $clients }},EXTERNAL:{{ $clients }}
http.listener={{ if $isSecured }}https://{{ end }}0.0.0.0:9644
{{- if .Values.schemaRegistry.enabled }}
schema.registry.enable=true
schema.registry.listener={{ if $isSecured }}https://{{ end }}0.0.0.0:8081
{{- end }}
log.dirs=/var/lib/sapwood/data
{{- if $isSecured }}
ssl.keystore.location=/etc/sapwood/tls/tls.crt
ssl.key.location=/etc/sapwood/tls/tls.key
ssl.truststore.location=/etc/sapwood/tls/ca.crt
listener.name.internal.ssl.client.auth=required
listener.name.controller.ssl.client.auth=required
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
{{- $subject := .Values.security.tls.subject | default (printf "CN=%s" (include "sapwood.globalName" .)) }}
super.users={{ concat (list "User:admin" (printf "User:%s" $subject)) .Values.security.superUsers | join ";" | replace `\` `\\` }}
{{- end }}
{{- range $key, $value := mergeOverwrite $config $own }}
{{ $key }}={{ ternary $value (toJson $value) (kindIs "string" $value) | replace `\` `\\` | replace "\n" `\n` }}
{{- end }}
{{- end }}
{{- end }}
