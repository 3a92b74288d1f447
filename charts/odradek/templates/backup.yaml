{{- /* helm upgrade --reuse-values may leave this section out. */}}
{{- $backup := .Values.backup | default dict }}
{{- if $backup.enabled }}
{{- include "odradek.checkBackup" . }}
{{- $restoreSpec := include "odradek.backupPod" (dict "root" . "script" "exec sleep infinity") }}
{{- $restorePod := "" }}
{{- $hash := "" }}
{{- if $backup.restorePod }}
{{- $hash = sha256sum $restoreSpec | trunc 16 }}
{{- $restorePod = include "odradek.restorePodName" (dict "root" . "hash" $hash) }}
{{- end }}
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ .Release.Name }}-backup
  labels: {{- include "odradek.backupLabels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
spec:
  accessModes: [ReadWriteOnce]
  {{- with $backup.storage.className }}
  storageClassName: {{ quote . }}
  {{- end }}
  resources:
    requests:
      storage: {{ $backup.storage.size }}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ .Release.Name }}-backup
  labels: {{- include "odradek.backupLabels" . | nindent 4 }}
  annotations:
    odradek/restore-pod: {{ quote $restorePod }}
    odradek/restore-spec: {{ quote $hash }}
spec:
  schedule: {{ quote $backup.schedule }}
  concurrencyPolicy: Forbid
  suspend: {{ $backup.restorePod | default false }}
  jobTemplate:
    spec:
      backoffLimit: 2
      # A pod that cannot start never fails its job, which would block all later ones.
      activeDeadlineSeconds: {{ $backup.deadlineSeconds | default 21600 | int64 }}
      template:
        metadata:
          labels: {{- include "odradek.backupLabels" . | nindent 12 }}
          annotations: {{- toYaml $backup.podAnnotations | nindent 12 }}
        spec: {{- include "odradek.backupPod" (dict "root" . "script" (.Files.Get "files/backup.sh")) | nindent 10 }}
{{- if $backup.restorePod }}
---
apiVersion: v1
kind: Pod
metadata:
  name: {{ $restorePod }}
  labels: {{- include "odradek.backupLabels" . | nindent 4 }}
    app.kubernetes.io/component: restore
  annotations: {{- toYaml $backup.podAnnotations | nindent 4 }}
spec: {{- $restoreSpec | nindent 2 }}
{{- end }}
{{- else if $backup.restorePod }}
{{- fail "backup.restorePod needs backup.enabled" }}
{{- end }}
