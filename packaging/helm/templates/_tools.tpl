{{/*
Parts of the pods that run `quorate` as a client. They take the root and a dictionary like the value
`backup`, whose `claim` names the volume to mount unless it has `s3`. `script` adds the variables of a hook's
script, and `optional` starts the pod without the secrets. Callers may add to the last list.
*/}}
{{- define "quorate.toolPod" -}}
{{ $account := ternary (include "quorate.s3Account" (first .)) "" (not (empty (last .).s3)) -}}
{{ include "quorate.pod" (list (first .) (index . 1) (dict "account" $account)) }}
{{- end }}

{{- define "quorate.tool" -}}
{{ $root := first . }}{{ $tool := last . -}}
{{ include "quorate.container" (list $root $tool.resources) }}
{{- with $tool.s3Secret }}
envFrom:
  - secretRef: {name: {{ quote . }}}
{{- end }}
env:
  {{- include "quorate.commonEnv" $root | nindent 2 }}
  {{- if $tool.script }}
  {{- include "quorate.scriptEnv" $root | nindent 2 }}
  {{- end }}
  - {name: QUORATE_TLS_CA, value: {{ include "quorate.toolCa" $root }}}
  - name: QUORATE_URL
    value: https://{{ include "quorate.firstPods" $root }}
  - {name: QUORATE_USER, value: {{ include "quorate.literal" ($tool.user | default "admin") }}}
  - {name: QUORATE_PASSWORD_FILE, value: /etc/quorate/admin/password}
  - {name: TMPDIR, value: /var/tmp}
  {{- if $tool.s3Secret }}
  - {name: AWS_SHARED_CREDENTIALS_FILE, value: /etc/quorate/s3/credentials}
  {{- end }}
  {{- if $tool.keySecret }}
  - {name: QUORATE_ENCRYPTION_KEY_FILE, value: /etc/quorate/key/key}
  {{- end }}
volumeMounts:
  {{- if and $tool.claim (not $tool.s3) }}
  - {name: backups, mountPath: /var/lib/quorate}
  {{- end }}
  - {name: scratch, mountPath: /var/tmp}
  - {name: tls, mountPath: /etc/quorate/tls, readOnly: true}
  - {name: admin, mountPath: /etc/quorate/admin, readOnly: true}
  {{- if $tool.s3Secret }}
  - {name: s3, mountPath: /etc/quorate/s3, readOnly: true}
  {{- end }}
  {{- if $tool.keySecret }}
  - {name: key, mountPath: /etc/quorate/key, readOnly: true}
  {{- end }}
  {{- with $root.Values.extraVolumeMounts }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end }}

{{- define "quorate.toolVolumes" -}}
{{ $root := first . }}{{ $tool := last . -}}
volumes:
  {{- if and $tool.claim (not $tool.s3) }}
  - name: backups
    persistentVolumeClaim: {claimName: {{ quote $tool.claim }}}
  {{- end }}
  - {name: scratch, emptyDir: {}}
  - name: tls
    secret:
      secretName: {{ include "quorate.tlsSecret" $root | quote }}
      defaultMode: 0440
      {{- if $tool.optional }}
      optional: true
      {{- end }}
      items: [{key: ca.crt, path: ca.crt}]
  - name: admin
    secret:
      secretName: {{ include "quorate.passwordSecret" (list $root ($tool.user | default "admin")) | quote }}
      defaultMode: 0440
      {{- if $tool.optional }}
      optional: true
      {{- end }}
  {{- with $tool.s3Secret }}
  - name: s3
    secret: {secretName: {{ quote . }}, defaultMode: 0440}
  {{- end }}
  {{- with $tool.keySecret }}
  - name: key
    secret: {secretName: {{ quote . }}, defaultMode: 0440}
  {{- end }}
  {{- with $root.Values.extraVolumes }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end }}

{{- define "quorate.toolCa" -}}
{{ include "quorate.literal" (.Values.servingCa | default "/etc/quorate/tls/ca.crt") }}
{{- end }}

{{/* The resources of a pod that does little. */}}
{{- define "quorate.smallTool" -}}
resources: {requests: {cpu: 10m, memory: 32Mi}, limits: {memory: 128Mi}}
{{- end }}

{{/* The service account of the pods that use S3, or nothing. */}}
{{- define "quorate.s3Account" -}}
{{ with .Values.serviceAccount }}{{ .name | default (ternary (print (include "quorate.name" $) "-s3") "" (not (empty .annotations))) }}{{ end }}
{{- end }}

{{/* A volume that outlives the release. Takes its label, its annotations and the dictionary above. */}}
{{- define "quorate.toolClaim" -}}
{{ if not (last .).s3 -}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ (last .).claim }}
  labels: {app.kubernetes.io/name: {{ first . }}}
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    {{- with index . 1 }}
    {{ . }}
    {{- end }}
spec: {{- include "quorate.claimSpec" (last .).storage | nindent 2 }}
{{- end }}
{{- end }}

{{/* A pod that only mounts a claim. Takes the root, its label and the claim's name. */}}
{{- define "quorate.bindPod" -}}
{{ include "quorate.pod" (initial .) }}
  restartPolicy: Never
  containers:
    - name: bind
      command: [test, -w, /var/lib/quorate]
      {{- include "quorate.container" (list (first .) (include "quorate.smallTool" . | fromYaml).resources) | nindent 6 }}
      volumeMounts: [{name: backups, mountPath: /var/lib/quorate}]
  volumes:
    - name: backups
      persistentVolumeClaim: {claimName: {{ last . }}}
{{- end }}
