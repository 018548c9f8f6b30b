{{- $name := include "quorate.name" . -}}
# Gives each pod a name. Nodes must find each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-nodes
  labels: {app.kubernetes.io/name: {{ $name }}}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: {{ $name }}}
  ports:
    - {name: redis, port: 7480}
    - {name: https, port: 7481}
    - {name: peer, port: 7482}
    - {name: standalone, port: 7483}
    {{- if .Values.redisCluster }}
    - {name: redis-cluster, port: 7484}
    {{- end }}
---
# For clients: the nodes that are ready.
apiVersion: v1
kind: Service
{{ include "quorate.metadata" $name }}
spec:
  selector: {app.kubernetes.io/name: {{ $name }}}
  ports:
    - {name: redis, port: 7480}
    - {name: https, port: 7481}
    - {name: standalone, port: 7483}
    {{- if .Values.redisCluster }}
    - {name: redis-cluster, port: 7484}
    {{- end }}
