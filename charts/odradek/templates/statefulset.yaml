{{- include "odradek.check" . }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "odradek.name" . }}
  labels: {{- include "odradek.labels" . | nindent 4 }}
  annotations:
    odradek/fixed: {{ include "odradek.fixed" . }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ include "odradek.name" . }}-nodes
  # No pod is ready before a majority of the members runs. With this policy, an update waits only for the pods that it
  # has replaced, so upgrade-check.yaml checks the others first.
  podManagementPolicy: Parallel
  minReadySeconds: {{ .Values.minReadySeconds }}
  selector:
    matchLabels: {{- include "odradek.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "odradek.labels" . | nindent 8 }}
      annotations: {{- toYaml .Values.podAnnotations | nindent 8 }}
    spec:
      {{- include "odradek.pod" . | nindent 6 }}
      terminationGracePeriodSeconds: {{ add .Values.terminationGracePeriodSeconds (include "odradek.stopWait" .) }}
      topologySpreadConstraints: {{- toYaml .Values.topologySpreadConstraints | nindent 8 }}
      {{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (include "odradek.selector" . | fromYaml)) }}
      affinity:
        podAntiAffinity:
          {{- if eq .Values.antiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution: [{{ toJson $term }}]
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 100, podAffinityTerm: {{ toJson $term }} }]
          {{- end }}
      containers:
        - name: odradek
          image: {{ include "odradek.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command:
            - bash
            - -c
            - |
              {{- .Files.Get "files/start.sh" | replace "$" "$$" | nindent 14 }}
          env: {{- include "odradek.env" . | nindent 12 }}
          ports:
            - { name: kafka, containerPort: 9092 }
            {{- if ne .Values.external.type "None" }}
            - { name: external, containerPort: 9094 }
            {{- end }}
            {{- if .Values.monitoring.enabled }}
            - { name: metrics, containerPort: 9404 }
            {{- end }}
          readinessProbe:
            exec:
              command: [odradek-health]
            periodSeconds: 5
            timeoutSeconds: 5
          # Any response counts: a restart helps neither a node without a quorum nor one that recovers its logs.
          livenessProbe:
            exec:
              command:
                - bash
                - -c
                - exec 3<>/dev/tcp/127.0.0.1/9404 && printf 'GET /ready HTTP/1.0\r\n\r\n' >&3 && read -ru 3
            initialDelaySeconds: 60
            periodSeconds: 20
            timeoutSeconds: 10
            failureThreshold: 6
            terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/odradek }
            - { name: run, mountPath: /run/odradek }
            {{- if .Values.security.tlsSecret }}
            - { name: tls, mountPath: /etc/odradek/tls, readOnly: true }
            {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}
