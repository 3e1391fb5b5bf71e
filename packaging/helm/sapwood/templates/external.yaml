{{- $name := include "sapwood.name" . }}
{{- $external := .Values.external }}
{{- if ne $external.type "none" }}
{{- /* The Gateway API serves TLSRoute as v1 since its release 1.5, and as v1alpha2 before that. */}}
{{- $routeVersion := "v1" }}
{{- range list "v1alpha2" "v1" }}
  {{- if $.Capabilities.APIVersions.Has (printf "gateway.networking.k8s.io/%s/TLSRoute" .) }}{{ $routeVersion = . }}{{ end }}
{{- end }}
{{- /* Index -1 is the bootstrap address, which leads to any ready broker. */}}
{{- range $index := untilStep -1 (int .Values.replicas) 1 }}
{{- $isBroker := ge $index 0 }}
{{- $suffix := ternary (printf "-%d" $index) "-external" $isBroker }}
{{- $host := printf "%s%s.%s" $name (ternary $suffix "" $isBroker) $external.domain }}
{{- $annotations := deepCopy $external.annotations }}
{{- if and $external.domain (ne $external.type "TLSRoute") }}
  {{- $_ := set $annotations "external-dns.alpha.kubernetes.io/hostname" $host }}
{{- end }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "sapwood.metadata" (list $ $suffix (dict "annotations" $annotations)) | nindent 2 }}
spec:
  type: {{ ternary "ClusterIP" $external.type (eq $external.type "TLSRoute") }}
  {{- if eq $external.type "LoadBalancer" }}
  loadBalancerSourceRanges: {{ toJson $external.loadBalancerSourceRanges }}
  {{- end }}
  # A broker may lead partitions before it is ready.
  publishNotReadyAddresses: {{ $isBroker }}
  selector:
    {{- include "sapwood.selector" (list $ "broker") | nindent 4 }}
    {{- if $isBroker }}
    statefulset.kubernetes.io/pod-name: {{ $name }}{{ $suffix }}
    {{- end }}
  ports:
    - name: external
      port: {{ $external.port }}
      targetPort: external
      {{- with $external.nodePort }}
      nodePort: {{ add . 1 $index }}
      {{- end }}
{{- if eq $external.type "TLSRoute" }}
---
apiVersion: gateway.networking.k8s.io/{{ $routeVersion }}
kind: TLSRoute
metadata:
  {{- include "sapwood.metadata" (list $ $suffix) | nindent 2 }}
spec:
  parentRefs: {{ toJson $external.parentRefs }}
  hostnames: [{{ $host }}]
  rules:
    - backendRefs: [{name: {{ $name }}{{ $suffix }}, port: {{ $external.port }}}]
{{- end }}
{{- end }}
{{- end }}
