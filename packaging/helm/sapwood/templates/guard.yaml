{{- if include "sapwood.hasGuard" . }}
{{- $name := include "sapwood.name" . }}
{{- $selector := include "sapwood.selector" (list . "guard") | fromYaml | toJson }}
{{- $host := printf "%s-guard.%s.svc" $name .Release.Namespace }}
{{- $certificate := include "sapwood.certificate" (list . (printf "%s-guard" $name) "guard" $host) | fromJson }}
{{- /* The guard answers only at this path, so that other pods cannot take the Lease. */}}
{{- $token := get $certificate "ca.key" | sha256sum }}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata:
  name: {{ include "sapwood.globalName" . }}
  {{- include "sapwood.labelsAndAnnotations" (list . dict) | nindent 2 }}
webhooks:
  - name: {{ $host }}
    admissionReviewVersions: [v1]
    sideEffects: NoneOnDryRun
    failurePolicy: {{ .Values.guard.failurePolicy }}
    timeoutSeconds: 25
    clientConfig:
      service: {name: {{ $name }}-guard, namespace: {{ quote .Release.Namespace }}, path: /{{ $token }}}
      caBundle: {{ get $certificate "ca.crt" }}
    namespaceSelector:
      matchLabels: {kubernetes.io/metadata.name: {{ quote .Release.Namespace }}}
    rules:
      - {apiGroups: [""], apiVersions: [v1], resources: [pods/eviction], operations: [CREATE]}
      - {apiGroups: [""], apiVersions: [v1], resources: [pods], operations: [DELETE]}
    matchConditions:
      - name: is-broker
        expression: has(request.name) && request.name.matches('^{{ $name }}-[0-9]+$')
      # People, the kubelet and the deletion of the namespace must be able to delete pods even if no guard is running.
      - name: is-eviction-or-update
        expression: >-
          request.operation == 'CREATE' ||
          request.userInfo.username in ['system:serviceaccount:kube-system:statefulset-controller', 'system:kube-controller-manager']
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "sapwood.metadata" (list . "-guard") | nindent 2 }}
type: kubernetes.io/tls
data: {{ set $certificate "token" (b64enc $token) | toJson }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "sapwood.metadata" (list . "-guard") | nindent 2 }}
spec:
  selector: {{ $selector }}
  ports: [{name: https, port: 443, targetPort: https}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "sapwood.metadata" (list . "-guard") | nindent 2 }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector: {matchLabels: {{ $selector }}}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "sapwood.metadata" (list . "-guard") | nindent 2 }}
spec:
  replicas: {{ .Values.guard.replicas }}
  selector: {matchLabels: {{ $selector }}}
  template:
    metadata:
      labels: {{ include "sapwood.podLabels" (list . "guard") }}
    spec:
      {{- include "sapwood.pod" . | nindent 6 }}
      serviceAccountName: {{ $name }}-tools
      topologySpreadConstraints:
        - {topologyKey: kubernetes.io/hostname, maxSkew: 1, whenUnsatisfiable: ScheduleAnyway, labelSelector: {matchLabels: {{ $selector }}}}
      containers:
        - name: guard
          args:
            - kubernetes
            - guard
            - --name={{ $name }}
            - --port=10250
            - --tls=/etc/sapwood/guard
            - --
            - --timeout=8s
          # The firewalls of managed clusters let the API server reach this port, because it is also the kubelet's.
          ports: [{name: https, containerPort: 10250}]
          readinessProbe: {tcpSocket: {port: https}, periodSeconds: 5}
          # Keep serving until the API server has noticed that this pod is stopping.
          lifecycle: {preStop: {sleep: {seconds: 5}}}
          {{- include "sapwood.tool" . | nindent 10 }}
            - {name: guard, mountPath: /etc/sapwood/guard, readOnly: true}
      volumes:
        {{- include "sapwood.volumes" (list . false) | nindent 8 }}
        - name: guard
          secret:
            secretName: {{ $name }}-guard
            items: [{key: tls.crt, path: tls.crt}, {key: tls.key, path: tls.key}, {key: token, path: token}]
{{- end }}
