apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "odradek.name" . }}
  labels: {{- include "odradek.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "odradek.selector" . | nindent 6 }}
