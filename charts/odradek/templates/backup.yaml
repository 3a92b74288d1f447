{{- /* helm upgrade --reuse-values from an earlier chart has no such section. */}}
{{- $backup := .Values.backup | default dict }}
{{- if $backup.enabled }}
{{- include "odradek.checkBackup" . }}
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
{{- $spec := include "odradek.backupPod" (dict "root" . "script" "exec sleep infinity") }}
{{- $hash := sha256sum $spec | trunc 16 }}
---
apiVersion: v1
kind: Pod
metadata:
  name: {{ include "odradek.restorePodName" (dict "root" . "hash" $hash) }}
  labels: {{- include "odradek.backupLabels" . | nindent 4 }}
    app.kubernetes.io/component: restore
    odradek/spec: {{ quote $hash }}
  annotations: {{- toYaml $backup.podAnnotations | nindent 4 }}
spec: {{- $spec | nindent 2 }}
{{- end }}
{{- else if $backup.restorePod }}
{{- fail "backup.restorePod needs backup.enabled" }}
{{- end }}
