{{/*
Parts of the pods that run `quorate` as a client. Both take the root and a dictionary like the value
`backup`, whose `claim` names the volume to mount unless it has `s3`. Callers may add to the last list.
*/}}
{{- define "quorate.tool" -}}
{{ $root := first . }}{{ $tool := last . -}}
{{ include "quorate.container" (list $root $tool.resources) }}
{{- with $tool.s3Secret }}
envFrom:
  - secretRef: {name: {{ quote . }}}
{{- end }}
env:
  {{- include "quorate.commonEnv" $root | nindent 2 }}
  - name: QUORATE_URL
    value: https://{{ include "quorate.founders" $root }}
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
{{- end }}

{{- define "quorate.toolVolumes" -}}
{{ $root := first . }}{{ $tool := last . -}}
{{ if and $tool.s3 (include "quorate.s3Account" $root) -}}
serviceAccountName: {{ include "quorate.s3Account" $root | quote }}
{{ end -}}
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
      items: [{key: ca.crt, path: ca.crt}]
  - name: admin
    secret:
      secretName: {{ include "quorate.passwordSecret" (list $root ($tool.user | default "admin")) | quote }}
      defaultMode: 0440
  {{- with $tool.s3Secret }}
  - name: s3
    secret: {secretName: {{ quote . }}, defaultMode: 0440}
  {{- end }}
  {{- with $tool.keySecret }}
  - name: key
    secret: {secretName: {{ quote . }}, defaultMode: 0440}
  {{- end }}
{{- end }}

{{/* The service account of the pods that use S3, or nothing. */}}
{{- define "quorate.s3Account" -}}
{{ with .Values.serviceAccount }}{{ .name | default (ternary (print (include "quorate.name" $) "-s3") "" (not (empty .annotations))) }}{{ end }}
{{- end }}

{{/* A volume that outlives the release. Takes its label and the dictionary above. */}}
{{- define "quorate.toolClaim" -}}
{{ if not (last .).s3 -}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ (last .).claim }}
  labels: {app.kubernetes.io/name: {{ first . }}}
  annotations: {helm.sh/resource-policy: keep}
spec: {{- include "quorate.claimSpec" (last .).storage | nindent 2 }}
{{- end }}
{{- end }}

{{/* A hook's Job, up to its containers. A failed Job stays for its log until the next attempt. */}}
{{- define "quorate.hook" -}}
{{ $name := print (include "quorate.name" .root) "-" .name -}}
apiVersion: batch/v1
kind: Job
{{ include "quorate.metadata" $name }}
  annotations:
    helm.sh/hook: {{ .events }}
    helm.sh/hook-weight: {{ quote .weight }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: {{ .retries }}
  template:
    {{- include "quorate.pod" (list .root $name) | nindent 4 }}
      restartPolicy: Never
{{- end }}

{{- define "quorate.reconcileArgs" -}}
args:
  - member
  - reconcile
  {{- range until (int .Values.replicas) }}
  - {{ include "quorate.name" $ }}-{{ . }}.$(DOMAIN)
  {{- end }}
  - --wait-s=86400
{{- end }}
