{{/* Parts that a node, its maintenance container and the hook that checks it have in common. */}}

{{/* The ports for clients after the first two, as a JSON list like the value `listeners`. */}}
{{- define "quorate.listeners" -}}
{{ $all := list (dict "name" "standalone" "port" 7483 "options" "mode=standalone,hello=redis") }}
{{- if .Values.redisCluster }}
{{- $all = append $all (dict "name" "redis-cluster" "port" 7484 "options" "mode=redis-cluster,hello=redis") }}
{{- end }}
{{- concat $all (.Values.listeners | default list) | toJson }}
{{- end }}

{{- define "quorate.settingText" -}}
{{ ternary (toString .) (toJson .) (kindIs "string" .) }}
{{- end }}

{{/* As flags, misspelt settings are errors. As variables they would be ignored. */}}
{{- define "quorate.settingFlags" -}}
{{ range $key, $value := .Values.settings }}
- {{ include "quorate.literal" (printf "--%s=%s" $key (include "quorate.settingText" $value)) }}
{{- end }}
{{- end }}

{{/* The end of the list of founders: a comma and a name for each pod after the third. */}}
{{- define "quorate.furtherPods" -}}
{{ $name := include "quorate.name" . }}
{{- range untilStep 3 (int .Values.replicas) 1 }},{{ $name }}-{{ . }}.{{ $name }}-nodes.{{ $.Release.Namespace }}.svc{{ end }}
{{- end }}

{{/*
A pod reads that list when it starts, so that scaling restarts none. A cluster is founded only when
all listed pods are empty, so emptied pods cannot start a second one beside those that have data.
*/}}
{{- define "quorate.podEnv" -}}
- name: POD
  valueFrom: {fieldRef: {fieldPath: metadata.name}}
- name: FURTHER_PODS
  valueFrom: {configMapKeyRef: {name: {{ include "quorate.name" . }}-state, key: furtherPods}}
- name: QUORATE_AWAIT_RESTORE
  valueFrom: {configMapKeyRef: {name: {{ include "quorate.name" . }}-state, key: restore}}
{{ include "quorate.nodeEnv" . }}
{{- end }}

{{/* The variables that follow POD and FURTHER_PODS. [::] serves both address families. */}}
{{- define "quorate.nodeEnv" -}}
{{ include "quorate.commonEnv" . }}
- name: QUORATE_CLUSTER
  value: {{ include "quorate.firstPods" . }}$(FURTHER_PODS)
- {name: QUORATE_AUTO_JOIN, value: "true"}
- {name: QUORATE_ADVERTISE, value: $(POD).$(DOMAIN)}
- {name: QUORATE_URL, value: "https://$(POD).$(DOMAIN)"}
- {name: QUORATE_LISTEN, value: "[::]:7480"}
- name: QUORATE_LISTENER
  value: >-
    {{- range include "quorate.listeners" . | fromJsonArray }}
    name={{ .name }},listen=[::]:{{ int .port }}{{ with .options }},{{ . }}{{ end }}
    {{- end }}
- {name: QUORATE_HTTP, value: "[::]:7481"}
- {name: QUORATE_PEER, value: "[::]:7482"}
- {name: QUORATE_TLS_CA, value: /etc/quorate/tls/ca.crt}
- {name: QUORATE_TLS_CERT, value: /etc/quorate/tls/tls.crt}
- {name: QUORATE_TLS_KEY, value: /etc/quorate/tls/tls.key}
- {name: QUORATE_ADMIN_PASSWORD_FILE, value: /etc/quorate/admin/password}
{{- /* Variables, so that `quorate probe` and a node that is started by hand get them too. */}}
{{- range $key, $value := dict "log-format" "json" "probe-socket" "node" "tls-peer-names" "*.$(DOMAIN)" }}
{{- if hasKey $.Values.settings $key }}
{{- $value = include "quorate.settingText" (get $.Values.settings $key) | replace "$" "$$" }}
{{- end }}
- {name: QUORATE_{{ upper $key | replace "-" "_" }}, value: {{ quote $value }}}
{{- end }}
{{- if .Values.zones }}
{{ include "quorate.zoneEnv" . }}
{{- end }}
{{- end }}

{{- define "quorate.nodeMounts" -}}
- {name: tls, mountPath: /etc/quorate/tls, readOnly: true}
- {name: admin, mountPath: /etc/quorate/admin, readOnly: true}
{{- with .Values.extraVolumeMounts }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{/* Takes the root, and whether the pod starts without the secrets. */}}
{{- define "quorate.nodeVolumes" -}}
{{ $root := first . }}{{ $optional := ternary ", optional: true" "" (last .) -}}
- name: tls
  secret: {secretName: {{ include "quorate.tlsSecret" $root | quote }}, defaultMode: 0440{{ $optional }}}
- name: admin
  secret: {secretName: {{ include "quorate.passwordSecret" (list $root "admin") | quote }}, defaultMode: 0440{{ $optional }}}
- {name: scratch, emptyDir: {}}
{{- with $root.Values.extraVolumes }}
{{ toYaml . }}
{{- end }}
{{- end }}
