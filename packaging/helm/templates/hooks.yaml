{{- $name := include "quorate.name" . }}
{{- $tool := include "quorate.smallTool" . | fromYaml }}
{{- /* An installation can take over running pods, so it may have to drain too. */}}
{{- $before := "pre-install,pre-upgrade,pre-rollback" }}

{{- if not (has "check" .Values.skipJobs) }}
{{- /* The node's memory limit is checked too. The deadline ends a wait for an image that does not exist. */}}
{{- $resources := dict "requests" $tool.resources.requests "limits" (pick (.Values.resources.limits | default dict) "memory") }}
---
{{ include "quorate.hook" (dict "root" . "name" "check" "events" $before "weight" -1 "retries" 0 "stays" 3600 "deadline" 280) }}
      containers:
        - name: check
          {{- include "quorate.script" (list . "cluster" "check") | nindent 10 }}
          args: {{- include "quorate.settingFlags" . | default " []" | replace "\n" "\n            " }}
          {{- include "quorate.container" (list . $resources) | nindent 10 }}
          env:
            - {name: POD, value: {{ $name }}-0}
            - {name: FURTHER_PODS, value: {{ include "quorate.furtherPods" . | quote }}}
            {{- include "quorate.nodeEnv" . | nindent 12 }}
            {{- include "quorate.scriptEnv" . | nindent 12 }}
            - {name: TMPDIR, value: /var/tmp}
            - {name: GENERATES, value: {{ include "quorate.generates" . | quote }}}
            - {name: SKIPS_RESTORE, value: {{ and .Release.IsUpgrade (not (empty (include "quorate.restoreSource" .))) | quote }}}
            - name: BEGAN_RESTORE
              valueFrom: {configMapKeyRef: {name: {{ $name }}-state, key: restore, optional: true}}
            - {name: SKIPS_DRAIN, value: {{ has "drain" .Values.skipJobs | quote }}}
            - {name: TLS_SECRET, value: {{ include "quorate.tlsSecret" . | quote }}}
            - {name: ADMIN_SECRET, value: {{ include "quorate.passwordSecret" (list . "admin") | quote }}}
          volumeMounts:
            - {name: scratch, mountPath: /var/tmp}
            {{- include "quorate.nodeMounts" . | nindent 12 }}
      volumes: {{- include "quorate.nodeVolumes" (list . true) | nindent 8 }}
{{- end }}

{{- if not (has "drain" .Values.skipJobs) }}
{{- $drain := merge (dict "script" true "optional" true) $tool }}
---
{{ include "quorate.hook" (dict "root" . "name" "drain" "events" $before "weight" 0 "retries" 0) }}
      containers:
        - name: drain
          {{- include "quorate.script" (list . "cluster" "drain") | nindent 10 }}
          {{- include "quorate.peers" . | nindent 10 }}
          {{- include "quorate.tool" (list . $drain) | nindent 10 }}
      {{- include "quorate.toolVolumes" (list . $drain) | nindent 6 }}
{{- end }}

{{- /* The other hooks need a cluster that serves, and a login. Maintenance may lack both. */}}
{{- if not .Values.maintenance }}
{{- $events := "post-install,post-upgrade,post-rollback" }}
---
{{ include "quorate.hook" (dict "root" . "name" "members" "events" $events "weight" 0 "retries" 10) }}
      containers:
        - name: members
          {{- include "quorate.script" (list . "cluster" "members") | nindent 10 }}
          {{- include "quorate.peers" . | nindent 10 }}
          {{- include "quorate.tool" (list . (merge (dict "script" true) $tool)) | nindent 10 }}
      {{- include "quorate.toolVolumes" (list . $tool) | nindent 6 }}

{{- with .Values.restore }}
{{- if or .s3 .claim }}
---
{{ include "quorate.hook" (dict "root" $ "name" "restore" "events" "post-install" "weight" 1 "retries" 2 "account" (and .s3 (include "quorate.s3Account" $))) }}
      containers:
        - name: restore
          args:
            - restore
            - {{ include "quorate.literal" (.s3 | default (print "/var/lib/quorate/" .path)) }}
            - --once
            {{- with .at }}
            - {{ include "quorate.literal" (print "--at=" .) }}
            {{- end }}
            {{- with regexFind "^[0-9]+$" (toString .span) }}
            - --span={{ . }}
            {{- end }}
            {{- if .allowEarlier }}
            - --allow-earlier
            {{- end }}
            {{- if .allowUnevenEnd }}
            - --allow-uneven-end
            {{- end }}
            {{- if .allowUnfinishedImport }}
            - --allow-unfinished-import
            {{- end }}
          {{- include "quorate.tool" (list $ .) | nindent 10 }}
      {{- include "quorate.toolVolumes" (list $ .) | nindent 6 }}
{{- end }}
{{- end }}

{{- with .Values.keyspaces }}
---
{{ include "quorate.hook" (dict "root" $ "name" "keyspaces" "events" $events "weight" 2 "retries" 3) }}
      containers:
        - name: keyspaces
          {{- include "quorate.script" (list $ "cluster" "keyspaces") | nindent 10 }}
          args:
            {{- range $keyspace, $settings := . }}
            {{- $quota := $settings.quota | default 0 }}
            - {{ quote $keyspace }}
            - {{ int $settings.number | quote }}
            - {{ ternary $quota (int64 $quota) (kindIs "string" $quota) | quote }}
            - {{ $settings.eviction | default "noeviction" }}
            - {{ $settings.shards | default 16 | int | quote }}
            - {{ $settings.rf | default "" | toString | quote }}
            - {{ ternary (toString $settings.spanZones) "" (hasKey $settings "spanZones") | quote }}
            {{- end }}
          {{- include "quorate.tool" (list $ (merge (dict "script" true) $tool)) | nindent 10 }}
      {{- include "quorate.toolVolumes" (list $ $tool) | nindent 6 }}
{{- end }}

{{- with .Values.users }}
{{- $names := keys . | sortAlpha }}
---
{{ include "quorate.hook" (dict "root" $ "name" "users" "events" $events "weight" 2 "retries" 3) }}
      containers:
        {{- range $index, $user := $names }}
        - name: user-{{ $index }}
          {{- include "quorate.script" (list $ "user") | nindent 10 }}
          args:
            - {{ include "quorate.literal" $user }}
            - {{ include "quorate.literal" (get $.Values.users $user).rules }}
          {{- include "quorate.tool" (list $ $tool) | nindent 10 }}
            - {name: user-{{ $index }}, mountPath: /etc/quorate/user, readOnly: true}
        {{- end }}
      {{- include "quorate.toolVolumes" (list $ $tool) | nindent 6 }}
        {{- range $index, $user := $names }}
        - name: user-{{ $index }}
          secret: {secretName: {{ include "quorate.passwordSecret" (list $ $user) | quote }}, defaultMode: 0440}
        {{- end }}
{{- end }}
{{- end }}
