{{- $name := include "quorate.name" . -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
{{ include "quorate.metadata" $name }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: {{ $name }}}
---
apiVersion: apps/v1
kind: StatefulSet
{{ include "quorate.metadata" $name }}
spec:
  serviceName: {{ $name }}-nodes
  # Further pods join by themselves. Pods must be drained before this is lowered.
  replicas: {{ .Values.replicas }}
  # No node is ready until a majority runs, so pods cannot start in order. Updates still replace
  # one pod at a time.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app.kubernetes.io/name: {{ $name }}}
  template:
    {{- include "quorate.pod" (list . $name) | nindent 4 }}
      terminationGracePeriodSeconds: {{ add .Values.stopWaitSeconds 30 }}
      {{- if .Values.antiAffinity }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: {{ $name }}}
      {{- end }}
      {{- if .Values.zones }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels: {app.kubernetes.io/name: {{ $name }}}
      initContainers:
        - name: check-zone
          command:
            - sh
            - -c
            - ': "${QUORATE_ZONE:?this pod has no label topology.kubernetes.io/zone; zones need the feature gate PodTopologyLabelsAdmission}"'
          {{- include "quorate.container" (list . .Values.resources) | nindent 10 }}
          env: {{- include "quorate.zoneEnv" . | nindent 12 }}
      {{- end }}
      containers:
        - name: quorate
          {{- /* As flags, misspelt settings stop the first pod of an update instead of being ignored. */}}
          args:
            - serve
            {{- range $key, $value := .Values.settings }}
            - {{ include "quorate.literal" (printf "--%s=%s" $key (ternary (toString $value) (toJson $value) (kindIs "string" $value))) }}
            {{- end }}
          {{- include "quorate.container" (list . .Values.resources) | nindent 10 }}
          env:
            - name: POD
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            {{- include "quorate.commonEnv" . | nindent 12 }}
            - name: QUORATE_CLUSTER
              value: {{ include "quorate.founders" . }}
            - {name: QUORATE_AUTO_JOIN, value: "true"}
            - {name: QUORATE_ADVERTISE, value: $(POD).$(DOMAIN)}
            - {name: QUORATE_URL, value: "https://$(POD).$(DOMAIN)"}
            - {name: QUORATE_LISTEN, value: "0.0.0.0:7480"}
            - name: QUORATE_LISTENER
              value: >-
                name=standalone,listen=0.0.0.0:7483,mode=standalone,hello=redis
                {{- if .Values.redisCluster }}
                name=redis-cluster,listen=0.0.0.0:7484,mode=redis-cluster,hello=redis
                {{- end }}
            - {name: QUORATE_HTTP, value: "0.0.0.0:7481"}
            - {name: QUORATE_PEER, value: "0.0.0.0:7482"}
            - {name: QUORATE_TLS_CERT, value: /etc/quorate/tls/tls.crt}
            - {name: QUORATE_TLS_KEY, value: /etc/quorate/tls/tls.key}
            - {name: QUORATE_ADMIN_PASSWORD_FILE, value: /etc/quorate/admin/password}
            - {name: QUORATE_LOG_FORMAT, value: json}
            {{- if .Values.zones }}
            {{- include "quorate.zoneEnv" . | nindent 12 }}
            {{- end }}
          ports:
            - {name: redis, containerPort: 7480}
            - {name: https, containerPort: 7481}
            - {name: peer, containerPort: 7482}
            - {name: standalone, containerPort: 7483}
            {{- if .Values.redisCluster }}
            - {name: redis-cluster, containerPort: 7484}
            {{- end }}
          lifecycle:
            preStop:
              exec:
                command:
                  - env
                  - QUORATE_USER=admin
                  - QUORATE_PASSWORD_FILE=/etc/quorate/admin/password
                  - quorate
                  - member
                  - may-stop
                  - self
                  - --wait-s={{ int .Values.stopWaitSeconds }}
          # Liveness must not depend on a majority: restarts would not bring one back.
          startupProbe:
            httpGet: {path: /livez, port: https, scheme: HTTPS}
            periodSeconds: 2
            failureThreshold: 300
          livenessProbe:
            httpGet: {path: /livez, port: https, scheme: HTTPS}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
            terminationGracePeriodSeconds: 30
          readinessProbe:
            httpGet: {path: /readyz, port: https, scheme: HTTPS}
            periodSeconds: 2
            timeoutSeconds: 5
          volumeMounts:
            - {name: data, mountPath: /var/lib/quorate}
            - {name: tls, mountPath: /etc/quorate/tls, readOnly: true}
            - {name: admin, mountPath: /etc/quorate/admin, readOnly: true}
      volumes:
        - name: tls
          secret: {secretName: {{ include "quorate.tlsSecret" . | quote }}, defaultMode: 0440}
        - name: admin
          secret: {secretName: {{ include "quorate.passwordSecret" (list . "admin") | quote }}, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec: {{- include "quorate.claimSpec" .Values.storage | nindent 8 }}
