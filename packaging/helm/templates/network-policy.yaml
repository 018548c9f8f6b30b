{{- if (.Values.networkPolicy).enabled }}
{{- $name := include "quorate.name" . }}
{{- $ports := list 7480 7481 }}
{{- range include "quorate.listeners" . | fromJsonArray }}
{{- $ports = append $ports .port }}
{{- end -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
{{ include "quorate.metadata" $name }}
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: {{ $name }}}
  policyTypes: [Ingress]
  ingress:
    # Only nodes reach the peer ports.
    - from:
        - podSelector:
            matchLabels: {app.kubernetes.io/name: {{ $name }}}
    - ports:
        {{- range $cell := until (get .Values.settings "cells" | default 1 | int) }}
        {{- range $ports }}
        - port: {{ add . (mul $cell (get $.Values.settings "cell-port-step" | default 100)) }}
        {{- end }}
        {{- end }}
      {{- with .Values.networkPolicy.clients }}
      from:
        {{- toYaml . | nindent 8 }}
        - podSelector:
            matchExpressions:
              - key: app.kubernetes.io/name
                operator: In
                values:
                  {{- range list "check" "drain" "members" "restore" "keyspaces" "users" "backup" "archive" "rehearsal" }}
                  - {{ $name }}-{{ . }}
                  {{- end }}
      {{- end }}
{{- end }}
