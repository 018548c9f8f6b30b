# What pods read at run time: the size that hooks compare with, the pods held for maintenance, and
# whether the last change was an installation that had to restore.
apiVersion: v1
kind: ConfigMap
{{ include "quorate.metadata" (print (include "quorate.name" .) "-state") }}
data:
  replicas: {{ int .Values.replicas | quote }}
  maintenance: {{ join "\n" (.Values.maintenance | default list) | quote }}
  restore: {{ and .Release.IsInstall (not (empty (include "quorate.restoreSource" .))) | quote }}
