{{- /*
Checks the new configuration with the new image before an upgrade changes anything, because any pod that restarts afterwards gets it.
The check reads the certificate, so it is left out if this upgrade creates that Secret.
*/ -}}
{{- $name := include "sapwood.name" . }}
{{- if and .Values.hooks.preUpgrade (or (not .Values.security.enabled) (lookup "v1" "Secret" .Release.Namespace (include "sapwood.tlsSecret" .))) }}
{{- $properties := include "sapwood.properties" (list . true) | replace "%{pod}" (printf "%s-0" $name) | replace "%{node-port}" "30000" }}
apiVersion: v1
kind: Secret
metadata:
  {{- include "sapwood.metadata" (list . "-check-config") | nindent 2 }}
    helm.sh/hook: pre-upgrade
    helm.sh/hook-weight: "-2"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
stringData:
  server.properties: |
    node.id=0
    {{- regexReplaceAll "%{(load-balancer|node-address)}" $properties "192.0.2.1" | nindent 4 }}
---
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "sapwood.metadata" (list . "-check-config") | nindent 2 }}
    helm.sh/hook: pre-upgrade
    helm.sh/hook-weight: "-1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  template:
    metadata:
      labels: {{ include "sapwood.podLabels" (list . "job") }}
    spec:
      {{- include "sapwood.pod" . | nindent 6 }}
      automountServiceAccountToken: false
      restartPolicy: Never
      containers:
        - name: check-config
          args: [server, check-config, /run/sapwood/server.properties]
          {{- include "sapwood.container" . | nindent 10 }}
          resources: {{ toJson .Values.toolResources }}
          env: {{ toJson .Values.extraEnv }}
          {{- with .Values.objectStore.credentialsSecret }}
          # This upgrade may create the Secret.
          envFrom: [{secretRef: {name: {{ quote . }}, optional: true}}]
          {{- end }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/sapwood}
            - {name: prepared, mountPath: /run/sapwood, readOnly: true}
            {{- if .Values.security.enabled }}
            - {name: tls, mountPath: /etc/sapwood/tls, readOnly: true}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        {{- include "sapwood.volumes" (list . false) | nindent 8 }}
        - {name: data, emptyDir: {}}
        - {name: prepared, secret: {secretName: {{ $name }}-check-config}}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
{{- end }}
