{{- $name := include "sapwood.name" . }}
{{- $labels := include "sapwood.selector" (list . "job") | fromYaml | toJson }}
{{- if .Values.hooks.preUpgrade }}
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "sapwood.metadata" (list . "-pre-upgrade") | nindent 2 }}
  annotations:
    helm.sh/hook: pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  template:
    metadata:
      labels: {{ $labels }}
    spec:
      {{- include "sapwood.pod" . | nindent 6 }}
      serviceAccountName: {{ $name }}-tools
      restartPolicy: Never
      containers:
        - name: pre-upgrade
          args:
            - kubernetes
            - pre-upgrade
            - --name={{ $name }}
            - --replicas={{ .Values.replicas }}
            - --fixed-values={{ include "sapwood.fixedValues" . }}
            - --
            - --command-config=/etc/sapwood/config/client.properties
          {{- include "sapwood.tool" . | nindent 10 }}
      volumes:
        {{- include "sapwood.volumes" (list . true) | nindent 8 }}
{{- end }}
---
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "sapwood.metadata" (list . "-post-upgrade") | nindent 2 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade,post-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 2
  template:
    metadata:
      labels: {{ $labels }}
    spec:
      {{- include "sapwood.pod" . | nindent 6 }}
      serviceAccountName: {{ $name }}-tools
      restartPolicy: Never
      {{- $applies := include "sapwood.clusterFile" . }}
      {{ if $applies }}initContainers{{ else }}containers{{ end }}:
        - name: post-upgrade
          args:
            - kubernetes
            - post-upgrade
            - --name={{ $name }}
            - --replicas={{ .Values.replicas }}
            {{- if .Values.hooks.balance }}
            - --balance
            {{- end }}
            - --
            - --command-config=/etc/sapwood/config/client.properties
          {{- include "sapwood.tool" . | nindent 10 }}
      {{- if $applies }}
      containers:
        {{- include "sapwood.applyContainer" . | nindent 8 }}
      {{- end }}
      volumes:
        {{- include "sapwood.applyVolumes" . | nindent 8 }}
{{- if and .Values.security.enabled .Values.apply.schedule }}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  {{- include "sapwood.metadata" (list . "-apply") | nindent 2 }}
spec:
  schedule: {{ quote .Values.apply.schedule }}
  concurrencyPolicy: Replace
  successfulJobsHistoryLimit: 1
  jobTemplate:
    spec:
      backoffLimit: 0
      template:
        metadata:
          labels: {{ $labels }}
        spec:
          {{- include "sapwood.pod" . | nindent 10 }}
          automountServiceAccountToken: false
          restartPolicy: Never
          containers:
            {{- include "sapwood.applyContainer" . | nindent 12 }}
          volumes:
            {{- include "sapwood.applyVolumes" . | nindent 12 }}
{{- end }}
