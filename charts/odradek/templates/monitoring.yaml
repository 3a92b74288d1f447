{{- $labels := merge (include "odradek.labels" . | fromYaml) .Values.monitoring.labels }}
{{- if .Values.monitoring.podMonitor }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "odradek.name" . }}
  labels: {{- toYaml $labels | nindent 4 }}
spec:
  selector:
    matchLabels: {{- include "odradek.selector" . | nindent 6 }}
  podMetricsEndpoints:
    - port: metrics
      # The rules and the dashboard select by job and cluster. A pod's name outlasts its address.
      relabelings:
        - { action: replace, targetLabel: job, replacement: odradek }
        - { action: replace, targetLabel: cluster, replacement: {{ printf "%s/%s" .Release.Namespace .Release.Name | quote }} }
        - { action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name] }
        # The rules compare brokers without the label instance, so no other label may tell them apart.
        - { action: labeldrop, regex: pod }
{{- end }}
{{- if .Values.monitoring.rules }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "odradek.name" . }}
  labels: {{- toYaml $labels | nindent 4 }}
spec: {{- .Files.Get "files/alerts.yml" | nindent 2 }}
{{- end }}
{{- if .Values.monitoring.dashboard }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "odradek.name" . }}-dashboard
  labels: {{- merge (dict "grafana_dashboard" "1") $labels | toYaml | nindent 4 }}
data:
  odradek.json: {{ .Files.Get "files/grafana-dashboard.json" | quote }}
{{- end }}
