# What pods read at run time: the size that hooks compare with, a comma and a full name for each pod
# after the third, the pods held for maintenance, and whether the last change was an installation
# that had to restore.
apiVersion: v1
kind: ConfigMap
{{ include "quorate.metadata" (print (include "quorate.name" .) "-state") }}
data:
  replicas: {{ int .Values.replicas | quote }}
  furtherPods: {{ include "quorate.furtherPods" . | quote }}
  maintenance: {{ join "\n" (.Values.maintenance | default list) | quote }}
  restore: {{ and .Release.IsInstall (not (empty (include "quorate.restoreSource" .))) | quote }}
