{{- if include "odradek.hasPolicy" . }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "odradek.policyName" . }}
  labels: {{- include "odradek.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "odradek.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {{- include "odradek.selector" . | nindent 14 }}
      ports: [{ port: 2888 }, { port: 3888 }]
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/instance: {{ .Release.Name | quote }}
            matchExpressions:
              - key: app.kubernetes.io/name
                operator: In
                values: [odradek, odradek-backup, odradek-upgrade-check]
        {{- with .Values.zookeeperClients }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      ports: [{ port: 2181 }]
    # No other port is open by default, because a service mesh's tunnel would lead on to ZooKeeper.
    - ports:
        - { port: 9092 }
        - { port: 9094 }
        - { port: 9404 }
        {{- range .Values.openPorts }}
        - { port: {{ int . }} }
        {{- end }}
{{- else if .Values.zookeeperClients }}
{{- fail "zookeeperClients needs the chart's network policy: add --set networkPolicy=true, or admit them to port 2181 in your own policy" }}
{{- end }}
