{{/* Not the servers' labels, which the Services and the disruption budget select. */}}
{{- define "odradek.backupLabels" -}}
app.kubernetes.io/name: odradek-backup
app.kubernetes.io/instance: {{ .Release.Name | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{/* A pod with the backups' volume, the cluster's login and rclone. Takes the root context and a script. */}}
{{- define "odradek.backupPod" -}}
{{- $script := .script }}
{{- with .root -}}
{{- $backup := .Values.backup }}
{{- $brokers := list }}
{{- $members := list }}
{{- $domain := include "odradek.domain" . }}
{{- range until (int .Values.members) }}
{{- $host := printf "%s-%d.%s" $.root.Release.Name . $domain }}
{{- $brokers = append $brokers (printf "%s:9092" $host) }}
{{- $members = append $members (printf "%s:2181" $host) }}
{{- end }}
{{- /* It ends with the list of volumes, which goes on here. */ -}}
{{ include "odradek.pod" . }}
  - name: backups
    persistentVolumeClaim: { claimName: {{ .Release.Name }}-backup }
  {{- if $backup.remote }}
  - name: rclone
    emptyDir: {}
  - name: rclone-config
    secret: { secretName: {{ quote $backup.rcloneSecret }}, defaultMode: 288 } # 0440
  {{- end }}
restartPolicy: Never
# A backup or a restore may be killed at any time.
terminationGracePeriodSeconds: 1
{{- if $backup.remote }}
# Odradek's image has neither rclone nor the public CAs. rclone's own image has both, and its program is static.
initContainers:
  - name: rclone
    image: {{ quote $backup.rcloneImage }}
    command: [sh, -c, 'cp "$$(command -v rclone)" /etc/ssl/certs/ca-certificates.crt "$$TARGET"']
    env:
      - { name: TARGET, value: /mnt }
    resources: {{- toYaml $backup.resources | nindent 6 }}
    securityContext:
      allowPrivilegeEscalation: false
      readOnlyRootFilesystem: true
      capabilities: { drop: [ALL] }
    volumeMounts:
      - { name: rclone, mountPath: /mnt }
{{- end }}
containers:
  - name: backup
    image: {{ include "odradek.image" . }}
    imagePullPolicy: {{ .Values.image.pullPolicy }}
    command:
      - bash
      - -c
      - | {{- print (.Files.Get "files/login.sh") $script | replace "$" "$$" | nindent 8 }}
    terminationMessagePolicy: FallbackToLogsOnError
    env:
      - { name: BACKUPS, value: /backups }
      - { name: CLUSTER, value: "--bootstrap={{ join "," $brokers }} --zookeeper={{ join "," $members }}/odradek" }
      - { name: MAX_AGE, value: {{ quote $backup.maxAge }} }
      {{- with $backup.keep }}
      - { name: KEEP, value: {{ quote . }} }
      {{- end }}
      - { name: WHOLE_TRANSACTIONS, value: "{{ $backup.wholeTransactions }}" }
      {{- with $backup.remote }}
      - { name: REMOTE, value: {{ replace "$" "$$" . | quote }} }
      - { name: RCLONE_CONFIG, value: /etc/odradek/rclone/rclone.conf }
      - { name: SSL_CERT_FILE, value: /usr/local/sbin/ca-certificates.crt }
      {{- end }}
      {{- include "odradek.loginEnv" . | nindent 6 }}
      {{- with $backup.env }}
      {{- toYaml . | nindent 6 }}
      {{- end }}
    resources: {{- toYaml $backup.resources | nindent 6 }}
    securityContext:
      allowPrivilegeEscalation: false
      readOnlyRootFilesystem: true
      capabilities: { drop: [ALL] }
    volumeMounts:
      - { name: backups, mountPath: /backups }
      - { name: run, mountPath: /run/odradek }
      {{- if .Values.security.tlsSecret }}
      - { name: tls, mountPath: /etc/odradek/tls, readOnly: true }
      {{- end }}
      {{- if $backup.remote }}
      # An empty directory on the image's PATH.
      - { name: rclone, mountPath: /usr/local/sbin, readOnly: true }
      - { name: rclone-config, mountPath: /etc/odradek/rclone, readOnly: true }
      {{- end }}
{{- end }}
{{- end }}

{{/*
A pod's spec cannot change, so a changed restore pod takes the other of two names. The CronJob records the installed
pod, so that this needs no rights on pods. Takes the root context and the spec's hash.
*/}}
{{- define "odradek.restorePodName" -}}
{{- $release := .root.Release }}
{{- $first := printf "%s-restore" $release.Name }}
{{- $cronJob := lookup "batch/v1" "CronJob" $release.Namespace (printf "%s-backup" $release.Name) }}
{{- $installed := dig "metadata" "annotations" "odradek/restore-pod" "" $cronJob }}
{{- if eq .hash (dig "metadata" "annotations" "odradek/restore-spec" "" $cronJob) }}
{{- $installed }}
{{- else }}
{{- eq $installed $first | ternary (printf "%s-b" $first) $first }}
{{- end }}
{{- end }}

{{- define "odradek.checkBackup" -}}
{{- $backup := .Values.backup }}
{{- if gt (len .Release.Name) 45 }}
{{- fail "with backup.enabled, the release's name can have at most 45 characters" }}
{{- end }}
{{- if not (and $backup.schedule $backup.maxAge $backup.storage) }}
{{- fail "backup lacks its defaults: use --reset-then-reuse-values in place of --reuse-values" }}
{{- end }}
{{- $hasRclone := and $backup.rcloneSecret $backup.rcloneImage }}
{{- if and $backup.remote (not $hasRclone) }}
{{- fail "backup.remote needs backup.rcloneSecret and backup.rcloneImage" }}
{{- end }}
{{- if and $backup.rcloneSecret (not $backup.remote) }}
{{- fail "backup.rcloneSecret needs backup.remote, which says where the copy goes" }}
{{- end }}
{{- end }}
