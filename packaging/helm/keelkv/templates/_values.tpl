{{/* Turns values as people type them into what keelkv and Kubernetes accept, or refuses them. */}}

{{/* Without toJson, 8000000 would become 8e+06. */}}
{{- define "keelkv.text" -}}
{{ kindIs "string" . | ternary . (toJson .) }}
{{- end }}

{{/* Takes a text such as 1m30s, and its units from checks.yaml. Gives the number, or nothing if the text is invalid. */}}
{{- define "keelkv.amount" -}}
{{- $sum := 0.0 }}
{{- $valid := regexMatch "^[0-9.]" .text }}
{{- range regexFindAll "[0-9.]+[^0-9.]*" .text -1 }}
  {{- $number := regexFind "^[0-9.]+" . }}
  {{- $unit := trimPrefix $number . }}
  {{- $factor := eq . "0" | ternary 1.0 0.0 }}
  {{- range $pattern, $each := $.units }}
    {{- if regexMatch (printf "^(%s)$" $pattern) $unit }}{{ $factor = float64 $each }}{{ end }}
  {{- end }}
  {{- if or (not $factor) (not (regexMatch (eq $factor 1.0 | ternary "^[0-9]+$" "^[0-9]*[.]?[0-9]+$") $number)) }}
    {{- $valid = false }}
  {{- end }}
  {{- $sum = addf $sum (mulf $number $factor) }}
{{- end }}
{{- if $valid }}{{ $sum }}{{ end }}
{{- end }}

{{/* All settings as strings, in JSON. */}}
{{- define "keelkv.settings" -}}
{{- $settings := dict "name" (include "keelkv.name" .) "data" "/var/lib/keelkv/data" }}
{{- /* Your own service may give the same names another meaning. */}}
{{- $isKeelkv := and (contains "keelkv" .Values.image.repository) (not .Values.command) (not .Values.args) }}
{{- range $flag, $value := .Values.settings }}
  {{- if has $flag (list "requirepass" "requirepass-file" "admin-token-file" "tls-dir") }}
    {{- fail (printf "settings.%s is not allowed: put secrets into the Secret that existingSecret names" $flag) }}
  {{- else if eq $flag "start" }}
    {{- fail "settings.start is not allowed: the pods need its default, with which they found or join the cluster" }}
  {{- else if has $flag (list "id" "cluster" "join" "own-address" "listen" "bind" "admin") }}
    {{- fail (printf "settings.%s is not allowed: the chart sets it; see the values replicas and ports" $flag) }}
  {{- end }}
  {{- $text := include "keelkv.text" $value }}
  {{- if and (kindIs "bool" $value) (not $value) (has $flag (list "log-level" "tls-mode")) }}
    {{- $text = "off" }}
  {{- else if and $isKeelkv (kindIs "bool" $value) (hasSuffix "name" $flag) }}
    {{- fail (printf "settings.%s: YAML has read this name as %v: put it in quotes" $flag $value) }}
  {{- end }}
  {{- if or $text (ne $flag "data") }}{{ $_ := set $settings $flag $text }}{{ end }}
{{- end }}
{{- if $isKeelkv }}
  {{- include "keelkv.checkSettings" (dict "settings" $settings "checks" (.Files.Get "checks.yaml" | fromYaml)) }}
{{- end }}
{{- toJson $settings }}
{{- end }}

{{- define "keelkv.checkSettings" -}}
{{- $checks := .checks }}
{{- $amounts := dict }}
{{- range $flag, $typed := .settings }}
  {{- $text := trim $typed | trimAll "\"'" | trim | lower }}
  {{- $expected := "" }}
  {{- if not (or (hasKey $checks.words $flag) (hasKey $checks.ranges $flag) (has $flag $checks.others)) }}
    {{- fail (printf "settings.%s is not a setting of keelkv: see `keelkv --help`. For a setting of a newer image, use env" $flag) }}
  {{- end }}
  {{- with get $checks.words $flag }}
    {{- if not (regexMatch (printf "^(%s)$" (first .)) $text) }}{{ $expected = last . }}{{ end }}
  {{- end }}
  {{- with get $checks.ranges $flag }}
    {{- $units := get $checks.units (first .) }}
    {{- $amount := include "keelkv.amount" (dict "text" (regexReplaceAll "^[+]|[_ ]" $text "") "units" $units) }}
    {{- $least := include "keelkv.amount" (dict "text" (index . 1) "units" $units) | float64 }}
    {{- $most := include "keelkv.amount" (dict "text" (index . 2) "units" $units) | float64 }}
    {{- if or (not $amount) (lt (float64 $amount) $least) (gt (float64 $amount) $most) }}
      {{- $expected = printf "a %s from %s to %s" (first .) (index . 1) (index . 2) }}
    {{- end }}
    {{- if $text }}{{ $_ := set $amounts $flag (float64 $amount) }}{{ end }}
  {{- end }}
  {{- /* An empty value counts as not set, and Kubernetes replaces $(NAME). */}}
  {{- $isExempt := or (regexMatch "^$|^0x[0-9a-f_]+$|[$][(]" $text) (and (eq $flag "maxmemory") (eq $text "auto")) }}
  {{- if and $expected (not $isExempt) }}
    {{- fail (printf "settings.%s: invalid value '%s': expected %s" $flag $typed $expected) }}
  {{- end }}
{{- end }}
{{- if mod (get $amounts "segment-size") 4096 }}
  {{- fail "settings.segment-size must be a multiple of 4kb" }}
{{- end }}
{{- range $checks.ratios }}
  {{- $units := get $checks.ranges (first .) | first | get $checks.units }}
  {{- $small := dig (first .) (include "keelkv.amount" (dict "text" (index . 1) "units" $units)) $amounts | float64 }}
  {{- $large := dig (index . 3) (include "keelkv.amount" (dict "text" (last .) "units" $units)) $amounts | float64 }}
  {{- if and $large (gt (mulf $small (index . 2)) $large) }}
    {{- fail (printf "settings.%s (by default %s) must be at least %v times settings.%s (by default %s)" (index . 3) (last .) (index . 2) (first .) (index . 1)) }}
  {{- end }}
{{- end }}
{{- end }}

{{- define "keelkv.image" -}}
{{- $image := trim .Values.image.repository }}
{{- $tag := .Values.image.tag }}
{{- if not (or (kindIs "string" $tag) (kindIs "invalid" $tag)) }}
  {{- fail "image.tag is not a string, and 1.10 would become 1.1: put it in quotes, or use --set-string" }}
{{- end }}
{{- $tag = $tag | default "" | trim }}
{{- $isDigest := regexMatch "^@?sha[0-9]+:" $tag }}
{{- $suffix := $isDigest | ternary (print "@" (trimPrefix "@" $tag)) (print ":" ($tag | default .Chart.AppVersion)) }}
{{- /* A colon before a slash belongs to the registry's port. A repository that ends in @sha256 has the digest as its tag. */}}
{{- if or (not (regexMatch ":[^/]*$" $image)) (and $isDigest (not (contains "@" $image))) }}
  {{- $image = print $image $suffix }}
{{- else if and $tag (not (hasSuffix $suffix $image)) }}
  {{- fail (printf "image.repository '%s' has a tag or digest, and image.tag is '%s': leave out one of the two" $image $tag) }}
{{- end }}
{{- $registry := `(([a-zA-Z0-9.-]+|\[[0-9a-fA-F:]+\])(:[0-9]+)?/)?` }}
{{- $digest := `(@sha(256:[0-9a-f]{64}|384:[0-9a-f]{96}|512:[0-9a-f]{128}))?` }}
{{- if not (regexMatch (print "^" $registry `[a-z0-9]+(([./]|__?|-+)[a-z0-9]+)*(:\w[\w.-]{0,127})?` $digest "$") $image) }}
  {{- fail (printf "invalid image '%s': expected [HOST[:PORT]/]NAME[:TAG][@sha256:DIGEST], with NAME in lower case" $image) }}
{{- end }}
{{- $image }}
{{- end }}

{{/* Takes a resource's name and value, and the root. Gives the number. */}}
{{- define "keelkv.quantity" -}}
{{- $text := include "keelkv.text" .value | trim | trimPrefix "+" }}
{{- $units := (.root.Files.Get "checks.yaml" | fromYaml).units.quantity }}
{{- if regexMatch "^[0-9]*[.]?[0-9]+([eE][-+]?[0-9]+)?$" $text }}
  {{- $text }}
{{- else }}
  {{- $amount := regexMatch "^[0-9.]+[a-zA-Z]+$" $text | ternary $text "" | dict "units" $units "text" | include "keelkv.amount" }}
  {{- required (printf "resources.%s: invalid quantity '%s': expected one such as 512Mi, 2Gi or 250m" .name $text) $amount }}
{{- end }}
{{- end }}

{{/* In JSON. Helm merges a limit with the default requests, which therefore follow a lower limit. */}}
{{- define "keelkv.resources" -}}
{{- $resources := .Values.resources | default dict | deepCopy }}
{{- $amounts := dict }}
{{- range $kind, $all := pick $resources "requests" "limits" }}
  {{- range $name, $value := $all }}
    {{- if not (kindIs "invalid" $value) }}
      {{- $path := print $kind "." $name }}
      {{- $_ := include "keelkv.quantity" (dict "name" $path "value" $value "root" $) | float64 | set $amounts $path }}
    {{- end }}
  {{- end }}
{{- end }}
{{- if and (hasKey $amounts "limits.memory") (gt (get $amounts "limits.memory") 0.0) (lt (get $amounts "limits.memory") 8e6) }}
  {{- fail (printf "resources.limits.memory: %v is too small: write Mi or Gi, because m means thousandths of a byte" $resources.limits.memory) }}
{{- end }}
{{- range $name, $request := $resources.requests }}
  {{- $asked := get $amounts (print "requests." $name) | float64 }}
  {{- if and (hasKey $amounts (print "limits." $name)) (gt $asked (get $amounts (print "limits." $name) | float64)) }}
    {{- $limit := get $resources.limits $name }}
    {{- if ne (toString $request) (get (dict "cpu" "250m" "memory" "1Gi") $name) }}
      {{- fail (printf "resources.requests.%s is %v, but its limit only %v: raise resources.limits.%s" $name $request $limit $name) }}
    {{- end }}
    {{- $_ := set $resources.requests $name $limit }}
  {{- end }}
{{- end }}
{{- toJson $resources }}
{{- end }}
