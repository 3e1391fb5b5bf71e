{{- $name := include "sapwood.name" . }}
{{- $labels := include "sapwood.podLabels" (list . "job") }}
{{- if .Values.hooks.preUpgrade }}
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "sapwood.metadata" (list . "-pre-upgrade") | nindent 2 }}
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
          {{- include "sapwood.tool" . | nindent 10 }}
      volumes:
        {{- include "sapwood.volumes" (list . true) | nindent 8 }}
{{- end }}
---
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "sapwood.metadata" (list . "-post-upgrade") | nindent 2 }}
    helm.sh/hook: post-install,post-upgrade,post-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 2
  # Exit code 2 means invalid values, which another attempt would not cure.
  podFailurePolicy:
    rules: [{action: FailJob, onExitCodes: {operator: In, values: [2]}}]
  template:
    metadata:
      labels: {{ $labels }}
    spec:
      {{- include "sapwood.pod" . | nindent 6 }}
      serviceAccountName: {{ $name }}-tools
      restartPolicy: Never
      # Helm prints the output of a failed container, but not that of an init container.
      containers:
        - name: post-upgrade
          args:
            - kubernetes
            - post-upgrade
            - --name={{ $name }}
            - --replicas={{ .Values.replicas }}
            {{- if .Values.hooks.balance }}
            - --balance
            {{- end }}
            {{- if include "sapwood.clusterFile" . }}
            - --then={{ include "sapwood.applyArguments" . }}
            {{- end }}
      {{- include "sapwood.applyContainerAndVolumes" . | nindent 6 }}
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
            - name: apply
              args: {{ printf "cluster %s" (include "sapwood.applyArguments" .) | splitList " " | toJson }}
          {{- include "sapwood.applyContainerAndVolumes" . | nindent 10 }}
{{- end }}
