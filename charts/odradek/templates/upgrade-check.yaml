{{- if include "odradek.checksUpgrade" . }}
{{- $bootstrap := list }}
{{- range until (int .Values.members) }}
{{- $bootstrap = append $bootstrap (printf "%s-%d.%s:9092" $.Release.Name . (include "odradek.domain" $)) }}
{{- end }}
{{- $existing := lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name }}
apiVersion: v1
kind: Pod
metadata:
  name: {{ include "odradek.name" . }}-upgrade-check
  # Not the servers' labels, which the Services and the disruption budget select.
  labels:
    app.kubernetes.io/name: odradek-upgrade-check
    app.kubernetes.io/instance: {{ .Release.Name | quote }}
    app.kubernetes.io/managed-by: {{ .Release.Service }}
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
    {{- with .Values.podAnnotations }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  {{- include "odradek.pod" . | nindent 2 }}
  restartPolicy: Never
  activeDeadlineSeconds: 240
  containers:
    - name: check
      image: {{ include "odradek.image" . }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      command:
        - bash
        - -c
        - | {{- print (.Files.Get "files/login.sh") (.Files.Get "files/upgrade-check.sh") | replace "$" "$$" | nindent 10 }}
      terminationMessagePolicy: FallbackToLogsOnError
      env:
        - { name: BOOTSTRAP, value: {{ join "," $bootstrap | quote }} }
        - { name: UNREADY_PODS, value: {{ sub $existing.spec.replicas $existing.status.readyReplicas | quote }} }
        {{- with include "odradek.removed" . }}
        - { name: REMOVED_BROKERS, value: {{ quote . }} }
        - { name: DRAINED_BROKERS, value: {{ join "," $.Values.drained | quote }} }
        {{- end }}
        {{- include "odradek.loginEnv" . | nindent 8 }}
      resources:
        requests: { cpu: 100m, memory: 128Mi }
        limits: { cpu: "1", memory: 512Mi }
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities: { drop: [ALL] }
      volumeMounts:
        - { name: run, mountPath: /run/odradek }
        {{- if .Values.security.tlsSecret }}
        - { name: tls, mountPath: /etc/odradek/tls, readOnly: true }
        {{- end }}
{{- end }}
