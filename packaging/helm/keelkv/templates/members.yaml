{{- $peers := include "keelkv.peers" . }}
{{- $members := list }}
{{- $admins := list }}
{{- range until (int .Values.replicas) }}
  {{- $host := printf "%s-%d.%s" (include "keelkv.name" $) . $peers }}
  {{- $members = append $members (printf "%d=%s:%v" (add1 .) $host $.Values.ports.peer) }}
  {{- $admins = append $admins (printf "%s:%v" $host $.Values.ports.admin) }}
{{- end -}}
# These lists name every pod, so that empty pods found no cluster while one that may have data is silent.
# They are outside the pod template, so that scaling restarts no pod. A pod reads them at each start.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "keelkv.name" . }}-members
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "keelkv.labels" . | nindent 4 }}
data:
  KEELKV_CLUSTER: {{ join "," $members }}
  # The last name also finds pods that `kubectl scale` has added.
  KEELKV_JOIN: {{ join "," $admins }},{{ $peers }}:{{ .Values.ports.admin }}
  # With the usual ndots:5, the resolver first tries that name in each search domain, where a wildcard record may answer.
  RES_OPTIONS: "ndots:3"
