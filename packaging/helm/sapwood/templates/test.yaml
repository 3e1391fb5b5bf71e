# `helm test` checks the cluster's health as a client would: through the Service, and with the administrator's password.
apiVersion: v1
kind: Pod
metadata:
  {{- include "sapwood.metadata" (list . "-test") | nindent 2 }}
    helm.sh/hook: test
spec:
  {{- include "sapwood.pod" . | nindent 2 }}
  automountServiceAccountToken: false
  restartPolicy: Never
  containers:
    - name: test
      args:
        - cluster
        - health
        - --brokers={{ include "sapwood.name" . }}:9092
        {{- if .Values.security.enabled }}
        - -Xsecurity.protocol=SASL_SSL
        - -Xssl.ca.location=/etc/sapwood/tls/ca.crt
        - -Xsasl.mechanism=SCRAM-SHA-512
        - -Xsasl.username=admin
        - -Xsasl.password=$(ADMIN_password)
      envFrom: [{prefix: ADMIN_, secretRef: {name: {{ include "sapwood.adminSecret" . }}}}]
        {{- end }}
      {{- include "sapwood.tool" . | nindent 6 }}
  volumes:
    {{- include "sapwood.volumes" (list . false) | nindent 4 }}
