{{- $name := .Release.Name }}
{{- $server := .Values.server }}
{{- $labels := include "belay.labels" (list . "server") }}
{{- /* The destinations are part of the pod template, so that a pod's list always matches its mounted Secrets. */}}
{{- $notifications := include "belay.notifications" . | fromJson }}
{{- $annotations := deepCopy ($server.podAnnotations | default dict) }}
{{- $destinations := dict }}
{{- range $destination, $entry := $notifications }}
{{- $declared := omit $entry "secret" "key" "urlKey" "keys" }}
{{- range $field, $key := $entry.keys }}
{{- $_ := set $declared (print $field "File") (print $destination "." $field) }}
{{- $_ := set $declared (print $field "Source") (printf "the key %s of Secret %s/%s" $key $.Release.Namespace $entry.secret) }}
{{- end }}
{{- $_ := set $destinations $destination $declared }}
{{- $_ := set $annotations "belay.dev/notifications" (toJson $destinations) }}
{{- end }}
{{- /* A StatefulSet's claim template is immutable, so it keeps its size, and the operator expands the claim. */}}
{{- $storage := $server.storage }}
{{- range lookup "apps/v1" "StatefulSet" .Release.Namespace (print $name "-server") | dig "spec" "volumeClaimTemplates" list }}
{{- $storage = .spec.resources.requests.storage }}
{{- if $server.postgresqlSecret }}
{{- fail (printf "the store is on a volume; to move it to PostgreSQL, back it up and run: kubectl -n %s delete statefulset %s-server" $.Release.Namespace $name) }}
{{- else if lt (int64 (include "belay.bytes" $server.storage)) (int64 (include "belay.bytes" $storage)) }}
{{- fail (printf "server.storage cannot be less than %s: a volume cannot shrink" $storage) }}
{{- else if ne $server.storageClass (.spec.storageClassName | default "") }}
{{- fail (printf "server.storageClass must stay %q: a volume cannot change its class" (.spec.storageClassName | default "")) }}
{{- end }}
{{- end }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{ $labels }}
spec:
  selector: {{ $labels }}
  ports: [{name: api, port: 7717}]
---
# Agents connect to every control plane, so each needs a DNS name.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-server
  namespace: {{ quote .Release.Namespace }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{ $labels }}
  ports: [{name: agents, port: 7718}]
---
# Lets `kubectl exec` run the CLI as an administrator.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-profile
  namespace: {{ quote .Release.Namespace }}
data:
  profile.json: {{ dict "server" (include "belay.url" .) "tokenFile" "/data/server/admin.token" "caFile" "/etc/belay/mms-ca.crt" | toJson | quote }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}-server
  namespace: {{ quote .Release.Namespace }}
  labels: {{ $labels }}
spec:
  serviceName: {{ $name }}-server
  replicas: {{ $server.replicas }}
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{ $labels }}
  template:
    metadata:
      labels: {{ include "belay.podLabels" (list . "server") }}
      {{- with $annotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      {{- include "belay.pod" (list . "server") | nindent 6 }}
      automountServiceAccountToken: false
      containers:
        - name: server
          {{- include "belay.container" (list . "server") | nindent 10 }}
          {{- if $server.restoreMode }}
          command: [tini, --, sleep, 3650d]
          {{- else }}
          args:
            - server
            - --data=/data/server
            - --listen=0.0.0.0:7717
            - --agent-listen=0.0.0.0:7718
            - --tls-cert-file=/etc/belay/tls.crt
            - --tls-key-file=/etc/belay/tls.key
            - --ops-manager-bootstrap=/etc/belay
            {{- if $notifications }}
            - --notifications-file=/etc/belay/notifications/destinations.json
            {{- end }}
            {{- if (.Values.serviceMonitor).enabled }}
            - --metrics-token-file=/etc/belay/metrics-token
            {{- end }}
            {{- if eq (toString $server.metricHistory) "false" }}
            - --no-metric-history
            {{- end }}
            {{- with $server.catalog }}
            - {{ printf "--catalog=%s" . | quote }}
            {{- end }}
            {{- with $server.incidentQuietPeriod }}
            - --incident-quiet-period={{ . }}
            {{- end }}
            {{- range until (int $server.replicas) }}
            - --public-url=https://{{ $name }}-server-{{ . }}.{{ $name }}-server.{{ include "belay.domain" $ }}:7718
            {{- end }}
            {{- include "belay.items" $server.extraArgs | nindent 12 }}
          {{- end }}
          env:
            - {name: CREDENTIALS_DIRECTORY, value: /etc/belay}
            - {name: XDG_CONFIG_HOME, value: /etc}
            - {name: BELAY_NAMESPACE, value: {{ quote .Release.Namespace }}}
            {{- with $server.postgresqlSecret }}
            - name: BELAY_STORE
              valueFrom:
                secretKeyRef: {name: {{ quote . }}, key: url}
            {{- end }}
            {{- include "belay.items" $server.env | nindent 12 }}
          # A refused upgrade says in its output what to do.
          terminationMessagePolicy: FallbackToLogsOnError
          ports: [{name: api, containerPort: 7717}, {name: agents, containerPort: 7718}]
          {{- if not $server.restoreMode }}
          startupProbe: {tcpSocket: {port: api}, periodSeconds: 1, failureThreshold: 600}
          readinessProbe: {httpGet: {scheme: HTTPS, port: api, path: "/readyz?exclude=agents"}, periodSeconds: 5, timeoutSeconds: 10}
          livenessProbe: {httpGet: {scheme: HTTPS, port: api, path: /healthz}, periodSeconds: 30, timeoutSeconds: 20}
          {{- end }}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: tmp, mountPath: /tmp}
            - {name: config, mountPath: /etc/belay, readOnly: true}
            {{- include "belay.items" $server.volumeMounts | nindent 12 }}
      volumes:
        - {name: tmp, emptyDir: {}}
        - name: config
          projected:
            defaultMode: 0440
            sources:
              - secret:
                  name: {{ include "belay.masterKeySecret" . }}
                  items: [{key: belay-master-key, path: belay-master-key}]
              - secret: {name: {{ include "belay.credentialsSecret" . }}}
              - secret: {name: {{ include "belay.tlsSecret" . }}}
              - configMap: {name: {{ $name }}-project, items: [{key: orgId, path: orgId}]}
              - configMap: {name: {{ $name }}-ca}
              - configMap: {name: {{ $name }}-profile}
              {{- if (.Values.serviceMonitor).enabled }}
              - secret: {name: {{ $name }}-metrics, optional: true, items: [{key: token, path: metrics-token}]}
              {{- end }}
              {{- if $notifications }}
              - downwardAPI:
                  items:
                    - path: notifications/destinations.json
                      fieldRef: {apiVersion: v1, fieldPath: "metadata.annotations['belay.dev/notifications']"}
              {{- end }}
              {{- range $destination, $entry := $notifications }}
              {{- range $field, $key := $entry.keys }}
              - secret:
                  name: {{ quote $entry.secret }}
                  optional: true
                  items: [{key: {{ quote $key }}, path: notifications/{{ $destination }}.{{ $field }}}]
              {{- end }}
              {{- end }}
        {{- include "belay.items" $server.volumes | nindent 8 }}
  {{- if $server.postgresqlSecret }}
        - {name: data, emptyDir: {}}
  {{- else }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: {{ quote $storage }}}
        {{- with $server.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
  {{- end }}
