{{- if .Values.archive.enabled }}
{{- $name := print (include "quorate.name" .) "-archive" }}
{{- $tool := merge (dict "claim" $name) .Values.archive -}}
apiVersion: apps/v1
kind: Deployment
{{ include "quorate.metadata" $name }}
spec:
  # An archive has one writer.
  replicas: 1
  strategy: {type: Recreate}
  selector:
    matchLabels: {app.kubernetes.io/name: {{ $name }}}
  template:
    {{- include "quorate.pod" (list . $name) | nindent 4 }}
      containers:
        - name: archive
          {{- $place := include "quorate.literal" ($tool.s3 | default "/var/lib/quorate/archive") }}
          {{- $health := "/var/tmp/archive.health" }}
          args: [backup, {{ $place }}, --follow, --health-file, {{ $health }}{{ with $tool.retain }}, --retain-s, {{ . }}{{ end }}]
          # Liveness allows five minutes more, so that a short outage does not interrupt a base.
          {{- range $probe, $failures := dict "readinessProbe" 1 "livenessProbe" 30 }}
          {{ $probe }}:
            exec: {command: [quorate, backup, {{ $place }}, --health, --health-file, {{ $health }}]}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: {{ $failures }}
          {{- end }}
          {{- include "quorate.tool" (list . $tool) | nindent 10 }}
      {{- include "quorate.toolVolumes" (list . $tool) | nindent 6 }}
{{ include "quorate.toolClaim" (list $name $tool) }}
{{- end }}
