apiVersion: v1
kind: Service
metadata:
  name: {{ include "odradek.name" . }}-nodes
  labels: {{- include "odradek.labels" . | nindent 4 }}
spec:
  clusterIP: None
  # The members must find each other before any pod is ready.
  publishNotReadyAddresses: true
  selector: {{- include "odradek.selector" . | nindent 4 }}
  ports:
    - { name: kafka, port: 9092 }
    - { name: zookeeper, port: 2181 }
    - { name: quorum, port: 2888 }
    - { name: election, port: 3888 }
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "odradek.name" . }}
  labels: {{- include "odradek.labels" . | nindent 4 }}
spec:
  selector: {{- include "odradek.selector" . | nindent 4 }}
  ports:
    - { name: kafka, port: 9092 }
{{- if ne .Values.external.type "None" }}
{{- range until (int .Values.replicas) }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "odradek.name" $ }}-external-{{ . }}
  labels: {{- include "odradek.labels" $ | nindent 4 }}
  annotations: {{- toYaml $.Values.external.annotations | nindent 4 }}
spec:
  type: {{ $.Values.external.type }}
  # A broker that is stopping still serves while it hands over its partitions.
  publishNotReadyAddresses: true
  selector:
    statefulset.kubernetes.io/pod-name: {{ include "odradek.name" $ }}-{{ . }}
  ports:
    - name: external
      port: 9094
      {{- if eq $.Values.external.type "NodePort" }}
      nodePort: {{ add $.Values.external.firstNodePort . }}
      {{- end }}
{{- end }}
{{- end }}
