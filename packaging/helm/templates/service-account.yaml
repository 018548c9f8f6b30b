{{- with (.Values.serviceAccount).annotations }}
apiVersion: v1
kind: ServiceAccount
{{ include "quorate.metadata" (include "quorate.s3Account" $) }}
  annotations: {{- toYaml . | nindent 4 }}
{{- end }}
