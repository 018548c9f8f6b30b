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
    {{- include "quorate.pod" (list . $name (dict "annotations" (dict "kubectl.kubernetes.io/default-container" "quorate"))) | nindent 4 }}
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
          # A zone whose machines take no pod, such as one with only a control plane, does not count.
          nodeTaintsPolicy: Honor
          labelSelector:
            matchLabels: {app.kubernetes.io/name: {{ $name }}}
      {{- end }}
      initContainers:
        {{- if .Values.zones }}
        - name: check-zone
          command:
            - sh
            - -c
            - ': "${QUORATE_ZONE:?this pod has no label topology.kubernetes.io/zone; zones need Kubernetes 1.34 or later, with the feature gate PodTopologyLabelsAdmission}"'
          {{- include "quorate.container" (list . .Values.resources) | nindent 10 }}
          env: {{- include "quorate.zoneEnv" . | nindent 12 }}
        {{- end }}
        # An init container has no probes, and its pod is not ready.
        - name: maintenance
          {{- include "quorate.script" (list . "maintenance") | nindent 10 }}
          {{- include "quorate.container" (list . .Values.resources) | nindent 10 }}
          env:
            {{- include "quorate.podEnv" . | nindent 12 }}
            {{- /* So that `quorate serve` in this container starts the same node. */}}
            {{- range $key, $value := omit .Values.settings "log-format" "probe-socket" "tls-peer-names" }}
            - {name: QUORATE_{{ upper $key | replace "-" "_" }}, value: {{ include "quorate.literal" (include "quorate.settingText" $value) }}}
            {{- end }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/quorate}
            - {name: state, mountPath: /etc/quorate/state, readOnly: true}
            - {name: scratch, mountPath: /var/tmp}
            {{- include "quorate.nodeMounts" . | nindent 12 }}
      containers:
        - name: quorate
          args:
            - serve
            {{- include "quorate.settingFlags" . | replace "\n" "\n            " }}
          {{- include "quorate.container" (list . .Values.resources) | nindent 10 }}
          env:
            {{- include "quorate.podEnv" . | nindent 12 }}
          {{- /* The node sizes its caches by its memory limit when it starts. */}}
          resizePolicy:
            - {resourceName: memory, restartPolicy: RestartContainer}
          ports:
            - {name: redis, containerPort: 7480}
            - {name: https, containerPort: 7481}
            - {name: peer, containerPort: 7482}
            {{- range include "quorate.listeners" . | fromJsonArray }}
            - {name: {{ quote .name }}, containerPort: {{ int .port }}}
            {{- end }}
          lifecycle:
            preStop:
              exec:
                command: [quorate, probe, --may-stop, --wait-s={{ int .Values.stopWaitSeconds }}]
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
            {{- include "quorate.nodeMounts" . | nindent 12 }}
      volumes:
        - name: state
          configMap: {name: {{ $name }}-state, optional: true}
        {{- include "quorate.nodeVolumes" (list . false) | nindent 8 }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec: {{- include "quorate.claimSpec" .Values.storage | nindent 8 }}
