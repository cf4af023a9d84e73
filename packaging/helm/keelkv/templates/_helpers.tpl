{{- define "keelkv.name" -}}
{{ .Values.fullnameOverride | default .Release.Name }}
{{- end }}

{{- define "keelkv.selector" -}}
app.kubernetes.io/name: {{ .Chart.Name | quote }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "keelkv.labels" -}}
{{ include "keelkv.selector" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{/* This name has the addresses of all pods, and POD.NAME that of one. */}}
{{- define "keelkv.peers" -}}
{{ include "keelkv.name" . }}-peers.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* All names that clients dial, for the certificates. */}}
{{- define "keelkv.hosts" -}}
{{- $name := include "keelkv.name" . }}
{{- $domain := trimSuffix "." .Values.clusterDomain }}
{{- $namespace := .Release.Namespace -}}
{{ $name }},{{ $name }}.{{ $namespace }},{{ $name }}.{{ $namespace }}.svc,{{ $name }}.{{ $namespace }}.svc.{{ $domain }},*.{{ include "keelkv.peers" . | trimSuffix "." }}
{{- end }}

{{/*
As a dependency, the chart must not take the name of the application's objects. It chooses no other name by itself:
`helm template` cannot see whether a release exists, and a release that is renamed loses its volumes.
*/}}
{{- define "keelkv.validateName" -}}
{{- $name := include "keelkv.name" . }}
{{- if not (regexMatch "^[a-z]([-a-z0-9]{0,50}[a-z0-9])?$" $name) }}
  {{- fail "invalid release name or fullnameOverride: expected at most 52 letters, digits and dashes, beginning with a letter" }}
{{- end }}
{{- $parents := trimSuffix "/templates" .Template.BasePath | splitList "/charts/" | initial }}
{{- if $parents }}
  {{- $advice := printf "set %s.fullnameOverride, for example to %s-%s" .Chart.Name .Release.Name (lower .Chart.Name) }}
  {{- /* All charts of a release share this map. */}}
  {{- with get .Release (print "keelkv/" $name) }}
    {{- fail (printf "%s and %s would both name their objects '%s': %s" . $.Chart.Name $name $advice) }}
  {{- end }}
  {{- $_ := set .Release (print "keelkv/" $name) .Chart.Name }}
  {{- if not .Values.fullnameOverride }}
    {{- $service := lookup "v1" "Service" .Release.Namespace $name }}
    {{- $isTaken := not (empty $service) }}
    {{- /* The charts of `helm create` use the release's name if it contains their own. At an upgrade, the lookup tells. */}}
    {{- range $parents }}{{ $isTaken = or $isTaken (and $.Release.IsInstall (contains . $name)) }}{{ end }}
    {{- $isOurs := eq .Chart.Name (dig "metadata" "labels" "app.kubernetes.io/name" "" $service) }}
    {{- if and $isTaken (not $isOurs) }}
      {{- fail (printf "%s would name its objects '%s', like those of the application: %s. If this release already has volumes under that name, set it to %s" .Chart.Name $name $advice $name) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}

{{/* What values.schema.json cannot say, or not with a useful message. */}}
{{- define "keelkv.validate" -}}
{{- include "keelkv.validateName" . }}
{{- $mode := get (include "keelkv.settings" . | fromJson) "tls-mode" | trim | lower }}
{{- if and (not .Values.tls) (or (has $mode (list "required" "optional")) .Values.certificateIssuer) }}
  {{- fail "tls is false, but certificateIssuer or settings.tls-mode asks for TLS: leave out one of the two" }}
{{- end }}
{{- if and (eq $mode "off") (not .Values.networkPolicy) }}
  {{- fail "settings.tls-mode is off and networkPolicy is false, so any pod could act as a member: turn one of them on" }}
{{- end }}
{{- if not (or .Values.tls .Values.networkPolicy) }}
  {{- fail "tls and networkPolicy are both false, so any pod could act as a member: turn one of them on" }}
{{- end }}
{{- if ne 3 (values .Values.ports | toStrings | uniq | len) }}
  {{- fail "ports.client, ports.peer and ports.admin must differ" }}
{{- end }}
{{- end }}
