{{- $name := include "sapwood.name" . }}
{{- $selector := include "sapwood.selector" (list . "broker") | fromYaml }}
{{- $scheme := ternary "HTTPS" "HTTP" .Values.security.enabled }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "sapwood.metadata" (list . "") | nindent 2 }}
    sapwood/fixed-values: {{ include "sapwood.fixedValues" . | quote }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}-brokers
  # No broker is ready before the controllers have found each other.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{ toJson $selector }}
  template:
    metadata:
      labels: {{ include "sapwood.podLabels" (list . "broker") }}
      annotations:
        sapwood/config-checksum: {{ include "sapwood.properties" (list . true) | sha256sum | quote }}
        {{- with .Values.external.nodePort }}
        # A broker reads its node port when it starts, so a change must restart it.
        sapwood/node-port: {{ quote . }}
        {{- end }}
        kubectl.kubernetes.io/default-container: broker
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      {{- include "sapwood.pod" . | nindent 6 }}
      serviceAccountName: {{ $name }}
      # Only the init container gets a token.
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      affinity:
        {{- with .Values.nodeAffinity }}
        nodeAffinity: {{ toJson . }}
        {{- end }}
        podAntiAffinity:
          {{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" $selector) | toJson }}
          {{- if eq .Values.antiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution: [{{ $term }}]
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution: [{weight: 100, podAffinityTerm: {{ $term }}}]
          {{- end }}
      {{- with .Values.rackLabel }}
      topologySpreadConstraints:
        - topologyKey: {{ . }}
          maxSkew: 1
          # A zone counts only if the brokers can run on one of its nodes.
          nodeTaintsPolicy: Honor
          whenUnsatisfiable: {{ ternary "DoNotSchedule" "ScheduleAnyway" (eq $.Values.zoneSpread "required") }}
          labelSelector: {matchLabels: {{ toJson $selector }}}
      {{- end }}
      initContainers:
        - name: prepare
          {{- include "sapwood.container" . | nindent 10 }}
          args:
            - kubernetes
            - prepare
            - --pod=$(POD)
            - --node=$(NODE)
            - --controllers={{ .Values.controllers }}
            {{- with .Values.rackLabel }}
            - --rack-label={{ . }}
            {{- end }}
            {{- if not (.Values.resources.limits | default dict).memory }}
            - --memory=$(MEMORY)
            {{- end }}
            - --templates=/etc/sapwood/templates
            - --output=/run/sapwood/server.properties
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            - {name: MEMORY, valueFrom: {resourceFieldRef: {resource: requests.memory}}}
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            - {name: templates, mountPath: /etc/sapwood/templates, readOnly: true}
            - {name: prepared, mountPath: /run/sapwood}
            - {name: account, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
        {{- with .Values.restore.backup }}
        {{- /* Like Kafka's ids, it is 16 bytes in base64. */}}
        {{- $derived := print . (include "sapwood.globalName" $) | sha256sum | trunc 21 | printf "%sA" }}
        - name: restore
          args:
            - kubernetes
            - restore
            - --name={{ $name }}
            - --config=/run/sapwood/server.properties
            - --backup={{ . }}
            - --cluster-id={{ $.Values.restore.clusterId | default $derived }}
            - --brokers=$(BROKERS)
            {{- if $.Values.restore.acceptLoss }}
            - --accept-loss
            {{- end }}
          {{- include "sapwood.node" $ | nindent 10 }}
            - {name: BROKERS, valueFrom: {configMapKeyRef: {name: {{ $name }}, key: brokers}}}
        {{- end }}
      containers:
        - name: broker
          args: [server, start, --config, /run/sapwood/server.properties]
          {{- include "sapwood.node" . | nindent 10 }}
          ports:
            - {name: internal, containerPort: 9091}
            - {name: client, containerPort: 9092}
            - {name: controller, containerPort: 9093}
            {{- if ne .Values.external.type "none" }}
            - {name: external, containerPort: 9094}
            {{- end }}
            - {name: http, containerPort: 9644}
            {{- if .Values.schemaRegistry.enabled }}
            - {name: registry, containerPort: 8081}
            {{- end }}
          startupProbe:
            httpGet: {path: /startupz, port: http, scheme: {{ $scheme }}}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: {{ div .Values.startupSeconds 2 }}
          readinessProbe:
            httpGet: {path: /readyz, port: http, scheme: {{ $scheme }}}
            periodSeconds: 5
            timeoutSeconds: 5
          livenessProbe:
            httpGet: {path: /healthz, port: http, scheme: {{ $scheme }}}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
      volumes:
        {{- include "sapwood.volumes" (list . false) | nindent 8 }}
        - {name: templates, secret: {secretName: {{ $name }}-properties}}
        - {name: prepared, emptyDir: {}}
        - name: account
          projected:
            sources:
              - serviceAccountToken: {path: token}
              - configMap: {name: kube-root-ca.crt}
              - downwardAPI: {items: [{path: namespace, fieldRef: {fieldPath: metadata.namespace}}]}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: {{ .Values.storage.size | quote }}}}
        {{- with .Values.storage.className | default .Values.global.storageClass | default .Values.global.defaultStorageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "sapwood.metadata" (list . "-brokers") | nindent 2 }}
spec:
  clusterIP: None
  # The controllers must find each other before any of them is ready.
  publishNotReadyAddresses: true
  selector: {{ toJson $selector }}
  ports:
    - {name: internal, port: 9091}
    - {name: client, port: 9092}
    - {name: controller, port: 9093}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "sapwood.metadata" (list . "") | nindent 2 }}
spec:
  selector: {{ toJson $selector }}
  ports:
    - {name: client, port: 9092}
    - {name: http, port: 9644}
    {{- if .Values.schemaRegistry.enabled }}
    - {name: registry, port: 8081}
    {{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "sapwood.metadata" (list . "") | nindent 2 }}
spec:
  maxUnavailable: 1
  # A broken pod must not block the maintenance of its node.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {{ toJson $selector }}
