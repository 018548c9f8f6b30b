{{/*
A hook's Job, up to its containers. A failed Job stays for its log until the next attempt.
Argo CD gets its own annotations: it would run Helm's `post` hooks only once everything is healthy,
so they could neither explain a stuck update nor create the archiver's user.
*/}}
{{- define "quorate.hook" -}}
{{ $name := print (include "quorate.name" .root) "-" .name -}}
apiVersion: batch/v1
kind: Job
{{ include "quorate.metadata" $name }}
  annotations:
    helm.sh/hook: {{ .events }}
    helm.sh/hook-weight: {{ quote .weight }}
    helm.sh/hook-delete-policy: before-hook-creation{{ if not .stays }},hook-succeeded{{ end }}
    helm.sh/hook-output-log-policy: hook-failed
    argocd.argoproj.io/hook: {{ ternary "PreSync" "Sync" (hasPrefix "pre-" .events) }}
    argocd.argoproj.io/sync-wave: {{ quote .weight }}
    argocd.argoproj.io/hook-delete-policy: BeforeHookCreation{{ if not .stays }},HookSucceeded{{ end }}
spec:
  backoffLimit: {{ .retries }}
  {{- with .stays }}
  ttlSecondsAfterFinished: {{ . }}
  {{- end }}
  {{- with .deadline }}
  activeDeadlineSeconds: {{ . }}
  {{- end }}
  template:
    {{- include "quorate.pod" (list .root $name (dict "links" (hasPrefix "pre-" .events) "account" .account)) | nindent 4 }}
      restartPolicy: Never
{{- end }}

{{/*
Argo CD applies the tools that work on the cluster after the hooks, and waits for each wave before
the next. A pod that is held for maintenance would keep it waiting.
*/}}
{{- define "quorate.afterHooks" -}}
argocd.argoproj.io/sync-wave: {{ ternary "3" "0" (empty .Values.maintenance) | quote }}
{{- end }}

{{/* Not empty if the values name a source to restore from. */}}
{{- define "quorate.restoreSource" -}}
{{ or .Values.restore.s3 .Values.restore.claim }}
{{- end }}

{{/* A container's `command`. Takes the root and the names of files in scripts/. */}}
{{- define "quorate.script" -}}
command:
  - bash
  - -euc
  - |
    {{- range rest . }}
    {{- $text := (first $).Files.Get (printf "scripts/%s.sh" .) }}
    {{- regexReplaceAll "(?m)^# shellcheck.*\n" $text "" | trim | replace "$" "$$" | nindent 4 }}
    {{- end }}
  - {{ last . }}
{{- end }}

{{/* The variables of scripts/cluster.sh. They follow those of quorate.commonEnv. */}}
{{- define "quorate.scriptEnv" -}}
{{ $name := include "quorate.name" . -}}
- {name: NAME, value: {{ $name }}}
- {name: SERVICE_LINK, value: {{ upper $name | replace "-" "_" }}_SERVICE_HOST}
- {name: REPLICAS, value: {{ int .Values.replicas | quote }}}
- name: INSTALLED_REPLICAS
  valueFrom: {configMapKeyRef: {name: {{ $name }}-state, key: replicas, optional: true}}
- name: HELD
  valueFrom: {configMapKeyRef: {name: {{ $name }}-state, key: maintenance, optional: true}}
- {name: PATIENCE_S, value: {{ .Values.unreachableSeconds | default 60 | int | quote }}}
- name: ADMIN_URL
  value: https://{{ include "quorate.firstPods" . }}
- {name: ADMIN_CA, value: {{ include "quorate.toolCa" . }}}
{{- end }}

{{/* The peer addresses of all pods, as `args`. */}}
{{- define "quorate.peers" -}}
args:
  {{- range until (int .Values.replicas) }}
  - {{ include "quorate.name" $ }}-{{ . }}.$(DOMAIN)
  {{- end }}
{{- end }}
