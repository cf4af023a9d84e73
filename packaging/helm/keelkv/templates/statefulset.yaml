{{- include "keelkv.validate" . }}
{{- $selector := include "keelkv.selector" . | fromYaml }}
{{- $settings := include "keelkv.settings" . | fromJson }}
{{- $speaksTls := and .Values.tls (ne (get $settings "tls-mode" | trim | lower) "off") }}
{{- $scheme := ternary "HTTPS" "HTTP" $speaksTls }}
{{- $secret := .Values.existingSecret | default (include "keelkv.name" $) -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "keelkv.name" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "keelkv.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ include "keelkv.name" . }}-peers
  # The default waits until pod 0 is ready, which it never is alone. Updates still replace one pod at a time.
  podManagementPolicy: Parallel
  # Name servers usually cache a pod's old address for up to 30 s. All peers must reach it before the next pod stops.
  minReadySeconds: 30
  selector:
    matchLabels: {{ toJson $selector }}
  template:
    metadata:
      labels: {{- merge dict $selector (.Values.podLabels | default dict) | toYaml | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      automountServiceAccountToken: false
      # A service named keelkv would add variables such as KEELKV_PORT, which are not settings.
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
      securityContext: {{- toYaml .Values.podSecurityContext | nindent 8 }}
      {{- range $key, $value := pick .Values "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" }}
      {{- if $value }}
      {{ $key }}: {{ toJson $value }}
      {{- end }}
      {{- end }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: {{ eq .Values.spread.zones "required" | ternary "DoNotSchedule" "ScheduleAnyway" }}
          labelSelector: {matchLabels: {{ toJson $selector }}}
      # A second spread constraint would be ignored on nodes without a zone.
      affinity:
        podAntiAffinity:
          {{- $apart := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" $selector) }}
          {{- if eq .Values.spread.nodes "required" }}
          requiredDuringSchedulingIgnoredDuringExecution: [{{ toJson $apart }}]
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution: [{weight: 100, podAffinityTerm: {{ toJson $apart }}}]
          {{- end }}
      containers:
        - name: server
          image: {{ include "keelkv.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          {{- range $key, $value := pick .Values "command" "args" }}
          {{- if $value }}
          {{ $key }}: {{ toJson $value }}
          {{- end }}
          {{- end }}
          {{- if .Values.resources }}
          resources: {{ include "keelkv.resources" . }}
          {{- end }}
          envFrom:
            - configMapRef: {name: {{ include "keelkv.name" . }}-members}
          env:
            - {name: KEELKV_ID, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: KEELKV_OWN_ADDRESS, value: "$(KEELKV_ID).{{ include "keelkv.peers" . }}:{{ .Values.ports.peer }}"}
            - {name: KEELKV_LISTEN, value: "{{ .Values.listenHost }}:{{ .Values.ports.client }}"}
            - {name: KEELKV_BIND, value: "{{ .Values.listenHost }}:{{ .Values.ports.peer }}"}
            - {name: KEELKV_ADMIN, value: "{{ .Values.listenHost }}:{{ .Values.ports.admin }}"}
            - {name: KEELKV_ADMIN_TOKEN_FILE, value: /etc/keelkv/token}
            - {name: KEELKV_REQUIREPASS_FILE, value: /etc/keelkv/password}
            - {name: KEELCTL_ADMIN, value: "localhost:{{ .Values.ports.admin }}"}
            - {name: KEELCTL_TOKEN_FILE, value: /etc/keelkv/token}
            {{- if .Values.tls }}
            - {name: KEELKV_TLS_DIR, value: /etc/keelkv}
            {{- end }}
            {{- if $speaksTls }}
            - {name: KEELCTL_TLS_DIR, value: /etc/keelkv}
            {{- end }}
            {{- range $flag, $value := $settings }}
            - name: KEELKV_{{ upper $flag | replace "-" "_" }}
              value: {{ quote $value }}
            {{- end }}
            {{- range .Values.env }}
            - {{ toJson . }}
            {{- end }}
          ports:
            {{- range $name, $port := .Values.ports }}
            - {name: {{ $name }}, containerPort: {{ $port }}}
            {{- end }}
          # The probes need no credentials. A pod that waits for others is healthy, but not ready.
          startupProbe:
            httpGet: {path: /health, port: admin, scheme: {{ $scheme }}}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 900  # half an hour to load a large state
          livenessProbe:
            httpGet: {path: /health, port: admin, scheme: {{ $scheme }}}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /ready, port: admin, scheme: {{ $scheme }}}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 3  # longer than an election
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/keelkv}
            - {name: secrets, mountPath: /etc/keelkv, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: secrets
          {{- if .Values.certificateIssuer }}
          projected:
            defaultMode: 0440
            sources:
              # Of two files with one name, the later counts. So the Secret with the password may bring its own ca.crt.
              - secret: {name: {{ include "keelkv.name" . }}-0-tls, optional: true, items: [{key: ca.crt, path: ca.crt}]}
              - secret: {name: {{ quote $secret }}}
              # All pods have the same template. It has room for nine, so that scaling restarts no pod.
              {{- range until (max 9 (int .Values.replicas) | int) }}
              - secret:
                  name: {{ include "keelkv.name" $ }}-{{ . }}-tls
                  optional: true
                  items: [{key: tls.crt, path: node-{{ add1 . }}.crt}, {key: tls.key, path: node-{{ add1 . }}.key}]
              {{- end }}
          {{- else }}
          secret:
            secretName: {{ quote $secret }}
            defaultMode: 0440
          {{- end }}
        - {name: tmp, emptyDir: {}}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: {{ .Values.storage.size }}}}
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
