{{- $name := include "sapwood.name" . }}
{{- $isNodePort := eq .Values.external.type "NodePort" }}
{{- $hasDomain := not (empty .Values.external.domain) }}
# The brokers' init container reads its node and its Service, if its configuration depends on them.
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "sapwood.metadata" (list . "" .Values.serviceAccount) | nindent 2 }}
{{- if or .Values.rackLabel (and $isNodePort (not $hasDomain)) }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "sapwood.globalName" . }}
  {{- include "sapwood.labelsAndAnnotations" (list . dict) | nindent 2 }}
rules:
  - {apiGroups: [""], resources: [nodes], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ include "sapwood.globalName" . }}
  {{- include "sapwood.labelsAndAnnotations" (list . dict) | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ include "sapwood.globalName" . }}}
subjects: [{kind: ServiceAccount, name: {{ $name }}, namespace: {{ quote .Release.Namespace }}}]
{{- end }}
{{- if or $isNodePort (and (eq .Values.external.type "LoadBalancer") (not $hasDomain)) }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "sapwood.metadata" (list . "") | nindent 2 }}
rules:
  - {apiGroups: [""], resources: [services], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "sapwood.metadata" (list . "") | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects: [{kind: ServiceAccount, name: {{ $name }}, namespace: {{ quote .Release.Namespace }}}]
{{- end }}
---
# The guards and the hooks can change nothing in Kubernetes but the Lease in which they keep their state.
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "sapwood.metadata" (list . "-tools") | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "sapwood.metadata" (list . "-tools") | nindent 2 }}
rules:
  - {apiGroups: [""], resources: [pods], verbs: [get]}
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ $name }}], verbs: [get]}
  - {apiGroups: [coordination.k8s.io], resources: [leases], resourceNames: [{{ $name }}], verbs: [get, patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "sapwood.metadata" (list . "-tools") | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-tools}
subjects: [{kind: ServiceAccount, name: {{ $name }}-tools, namespace: {{ quote .Release.Namespace }}}]
---
apiVersion: coordination.k8s.io/v1
kind: Lease
metadata:
  {{- include "sapwood.metadata" (list . "") | nindent 2 }}
