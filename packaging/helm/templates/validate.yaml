{{- /* Rules that values.schema.json cannot explain. Helm renders this file first, by its name. */}}
{{- $name := include "quorate.name" . }}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,39}$" $name) }}
  {{- fail (printf "the name %s must begin with a letter, and have at most 40 characters and no dot" $name) }}
{{- end }}

{{- range list "cluster" "join" "await-invite" "auto-join" "advertise" "listen" "listener" "http" "peer" "data-dir" "zone" "profile" "tls-ca" "tls-cert" "tls-key" "tls-client-auth" "admin-password-file" }}
  {{- if hasKey $.Values.settings . }}
    {{- fail (printf "settings.%s cannot be set: the chart depends on its value" .) }}
  {{- end }}
{{- end }}

{{- range .Values.maintenance }}
  {{- if not (and (regexMatch (printf "^%s-(0|[1-9][0-9]*)$" $name) .) (lt (trimPrefix (print $name "-") . | atoi) (int $.Values.replicas))) }}
    {{- fail (printf "maintenance lists %s, which is not one of the pods %s-0 to %s-%d" . $name $name (sub $.Values.replicas 1)) }}
  {{- end }}
{{- end }}

{{- $taken := dict "redis" true "https" true "peer" true "client" true "7480" true "7481" true "7482" true }}
{{- range include "quorate.listeners" . | fromJsonArray }}
  {{- range list .name (toString (int .port)) }}
    {{- if hasKey $taken . }}
      {{- fail (printf "listeners: %s is taken by another port" .) }}
    {{- end }}
    {{- $_ := set $taken . true }}
  {{- end }}
{{- end }}

{{- if hasKey (.Values.podLabels | default dict) "app.kubernetes.io/name" }}
  {{- fail "podLabels cannot set app.kubernetes.io/name: the chart selects pods by it" }}
{{- end }}

{{- $numbers := dict }}
{{- range $keyspace, $settings := .Values.keyspaces }}
  {{- if and (ne ($settings.eviction | default "noeviction") "noeviction") (regexMatch "^0+[KMGT]?$" ($settings.quota | default 0 | toString)) }}
    {{- fail (printf "keyspaces.%s.eviction needs a quota" $keyspace) }}
  {{- end }}
  {{- if and $settings.spanZones (not $.Values.zones) }}
    {{- fail (printf "keyspaces.%s.spanZones needs zones: true" $keyspace) }}
  {{- end }}
  {{- $number := toString (int $settings.number) }}
  {{- if hasKey $numbers $number }}
    {{- fail (printf "keyspaces.%s and keyspaces.%s have the same number" (get $numbers $number) $keyspace) }}
  {{- end }}
  {{- $_ := set $numbers $number $keyspace }}
{{- end }}

{{- if hasKey .Values.users "admin" }}
  {{- fail "users.admin cannot be set: its password is in the secret of secrets.admin" }}
{{- end }}
{{- range $key, $part := pick .Values "backup" "archive" "metrics" }}
  {{- if and $part.enabled (ne $part.user "admin") (not (hasKey $.Values.users $part.user)) }}
    {{- fail (printf "%s.user is %s, which is not in users" $key $part.user) }}
  {{- end }}
{{- end }}
{{- if and .Values.secrets.generate (or .Values.secrets.tls .Values.secrets.admin) }}
  {{- fail "secrets.generate cannot be combined with secrets.tls or secrets.admin" }}
{{- end }}

{{- $places := dict }}
{{- range $key, $part := pick .Values "backup" "archive" "restore" }}
  {{- if and $part.s3 (or $part.enabled (eq $key "restore")) }}
    {{- if not (or $part.s3Secret (include "quorate.s3Account" $) $.Values.serviceAccountName) }}
      {{- fail (printf "%s.s3 needs %s.s3Secret, a secret with the AWS_* variables, or serviceAccount" $key $key) }}
    {{- end }}
    {{- $place := trimSuffix "/" $part.s3 }}
    {{- if hasKey $places $place }}
      {{- fail (printf "%s.s3 and %s.s3 need different prefixes" (get $places $place) $key) }}
    {{- end }}
    {{- $_ := set $places $place $key }}
  {{- end }}
{{- end }}

{{- with .Values.restore }}
  {{- if and .s3 .claim }}
    {{- fail "set restore.s3 or restore.claim, not both" }}
  {{- else if and (or .at .span .keySecret .s3Secret) (not (or .s3 .claim)) }}
    {{- fail "restore needs a source: set restore.s3 or restore.claim" }}
  {{- else if and $.Values.archive.enabled (not $.Values.archive.s3) (eq .claim (print $name "-archive")) }}
    {{- fail "restore.claim is also this release's archive: give the release another name" }}
  {{- end }}
{{- end }}
