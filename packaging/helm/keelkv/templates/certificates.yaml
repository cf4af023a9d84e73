{{- if .Values.certificateIssuer }}
{{- $cluster := (include "keelkv.settings" . | fromJson).name | urlquery | replace "+" "%20" }}
{{- range until (int .Values.replicas) }}
{{- $pod := printf "%s-%d" (include "keelkv.name" $) . }}
---
# A certificate names one node, so each pod has its own.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $pod }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "keelkv.labels" $ | nindent 4 }}
spec:
  secretName: {{ $pod }}-tls
  issuerRef: {{ toJson $.Values.certificateIssuer }}
  commonName: {{ $pod }}
  uris: ["keel://{{ $cluster }}/node/{{ add1 . }}"]
  dnsNames: {{ print (include "keelkv.hosts" $) ",localhost" | splitList "," | toJson }}
  usages: [digital signature, server auth, client auth]
  privateKey: {algorithm: ECDSA, size: 256}
{{- end }}
{{- end }}
