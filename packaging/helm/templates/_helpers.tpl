{{/* Selectors hold only this name, and are immutable. The alerts expect "quorate" in it. */}}
{{- define "quorate.name" -}}
{{ .Release.Name }}{{ if not (contains "quorate" .Release.Name) }}-quorate{{ end }}
{{- end }}

{{- define "quorate.tlsSecret" -}}
{{ .Values.secrets.tls | default (print (include "quorate.name" .) "-tls") }}
{{- end }}

{{/* Takes the root and a user's name. */}}
{{- define "quorate.passwordSecret" -}}
{{- $root := first . }}
{{- if eq (last .) "admin" -}}
{{ $root.Values.secrets.admin | default (print (include "quorate.name" $root) "-admin") }}
{{- else -}}
{{ (get $root.Values.users (last .)).secret }}
{{- end }}
{{- end }}

{{/* Takes an object's name. */}}
{{- define "quorate.metadata" -}}
metadata:
  name: {{ . }}
  labels: {app.kubernetes.io/name: {{ . }}}
{{- end }}

{{/* A value for `args` or `env`, where Kubernetes would expand $(NAME). */}}
{{- define "quorate.literal" -}}
{{ replace "$" "$$" . | quote }}
{{- end }}

{{/* The first three pods never leave the cluster. */}}
{{- define "quorate.firstPods" -}}
{{ $name := include "quorate.name" . -}}
{{ $name }}-0.$(DOMAIN),{{ $name }}-1.$(DOMAIN),{{ $name }}-2.$(DOMAIN)
{{- end }}

{{- define "quorate.commonEnv" -}}
- name: NAMESPACE
  valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
- {name: DOMAIN, value: {{ include "quorate.name" . }}-nodes.$(NAMESPACE).svc}
{{- with .Values.extraEnv }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{- define "quorate.zoneEnv" -}}
- name: QUORATE_ZONE
  valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
{{- end }}

{{/*
The start of a pod template. Takes the root, the pod's label, and optionally a dictionary: `links`
turns service links on, `account` replaces the service account, and `annotations` are added.
*/}}
{{- define "quorate.pod" -}}
{{ $values := (first .).Values }}{{ $options := slice . 2 | first | default dict -}}
metadata:
  labels: {{- merge (dict "app.kubernetes.io/name" (index . 1)) ($values.podLabels | default dict) | toYaml | nindent 4 }}
  {{- with merge (dict) $values.podAnnotations ($options.annotations | default dict) }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  automountServiceAccountToken: false
  # Service links set QUORATE_PORT and others, which look like settings.
  enableServiceLinks: {{ $options.links | default false }}
  securityContext:
    runAsNonRoot: true
    {{- if not $values.assignedIds }}
    {{- range list "runAsUser" "runAsGroup" "fsGroup" }}
    {{ . }}: {{ $values.userId | default 7480 | int }}
    {{- end }}
    {{- end }}
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile: {type: RuntimeDefault}
  {{- with $options.account | default $values.serviceAccountName }}
  serviceAccountName: {{ quote . }}
  {{- end }}
  {{- range $key, $value := pick $values "imagePullSecrets" "nodeSelector" "priorityClassName" "tolerations" }}
  {{- if $value }}
  {{ $key }}: {{- toYaml $value | nindent 4 }}
  {{- end }}
  {{- end }}
{{- end }}

{{/* Takes the root and the container's resources. */}}
{{- define "quorate.container" -}}
image: {{ (first .).Values.image | quote }}
resources: {{- toYaml (last .) | nindent 2 }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/*
Whether the chart generates its secrets: "blindly" if Helm cannot look for existing ones, as under
`helm template`. With access to the cluster, even an empty list is an object.
*/}}
{{- define "quorate.generates" -}}
{{ if .Values.secrets.generate }}{{ ternary "blindly" "once" (empty (lookup "policy/v1" "PodDisruptionBudget" .Release.Namespace "")) }}{{ end }}
{{- end }}

{{/* Takes a `storage` value. */}}
{{- define "quorate.claimSpec" -}}
accessModes: [ReadWriteOnce]
{{- with .class }}
storageClassName: {{ quote . }}
{{- end }}
resources:
  requests: {storage: {{ .size }}}
{{- end }}
