{{- $name := print .Release.Name "-operator" }}
{{- $operator := .Values.operator }}
{{- $vault := ($operator.vaultSecretBackend | default dict).enabled }}
{{- $port := .Values.webhook.port | default 9443 }}
{{- $labels := include "belay.labels" (list . "operator") }}
{{- $template := deepCopy .Values.database.podTemplate }}
{{- if not (include "belay.fsGroup" .) }}
{{- $spec := $template.spec | default dict }}
{{- $context := dict "runAsUser" nil "runAsGroup" nil "fsGroup" nil }}
{{- range $key, $value := $spec.securityContext }}{{ $_ := set $context $key $value }}{{ end }}
{{- $_ := set $template "spec" (set $spec "securityContext" $context) }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  namespace: {{ quote .Release.Namespace }}
  annotations: {helm.sh/resource-policy: keep}
data:
  pod-template.yaml: {{ toYaml $template | quote }}
  # The objects that the operator generates and maintains for this release.
  release.yaml: |
    name: {{ quote .Release.Name }}
    existingSecrets: {{ toJson .Values.existingSecrets }}
    caCertificate: {{ toJson .Values.caCertificate }}
    hostname: {{ print .Release.Name "." (include "belay.domain" .) | quote }}
    projectNamespaces: {{ toJson .Values.projectNamespaces }}
    webhooks: {{ .Values.webhook.enabled }}
    {{- if $vault }}
    vault: true
    {{- end }}
    metricsToken: {{ (.Values.serviceMonitor).enabled | default false }}
    storage: {{ .Values.server.postgresqlSecret | empty | ternary .Values.server.storage "" | quote }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-webhook
  namespace: {{ quote .Release.Namespace }}
  labels: {{ $labels }}
spec:
  selector: {{ $labels }}
  ports: [{name: webhook, port: 443, targetPort: webhook}, {name: metrics, port: 8080}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  namespace: {{ quote .Release.Namespace }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {{ $labels }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{ $labels }}
spec:
  replicas: {{ $operator.replicas }}
  selector:
    matchLabels: {{ $labels }}
  template:
    metadata:
      labels: {{ include "belay.podLabels" (list . "operator") }}
      annotations: {{ merge (dict "belay.dev/pod-template" (toYaml $template | print .Values.webhook.enabled | sha256sum)) ($operator.podAnnotations | default dict) | toJson }}
    spec:
      {{- include "belay.pod" (list . "operator") | nindent 6 }}
      serviceAccountName: {{ $name }}
      containers:
        - name: operator
          {{- include "belay.container" (list . "operator") | nindent 10 }}
          args:
            - operator
            - --image={{ .Values.database.image | default .Values.image }}
            {{- if .Values.database.image }}
            - --pin-image
            {{- end }}
            - --image-pull-policy={{ .Values.imagePullPolicy }}
            - --cluster-domain={{ .Values.clusterDomain }}
            - --webhook-listen=0.0.0.0:{{ $port }}
            - --lease-name={{ $name }}
            - --pod-template=/etc/belay/pod-template.yaml
            - --release-config={{ $name }}
            {{- range .Values.imagePullSecrets }}
            - --image-pull-secret={{ . }}
            {{- end }}
            {{- range without (include "belay.watched" . | fromJsonArray) "*" }}
            - --watch-namespace={{ . }}
            {{- end }}
            {{- if eq (toString $operator.mdbDefaultArchitecture) "static" }}
            - --default-architecture=static
            {{- end }}
            {{- if not $operator.clusterRoles }}
            - --no-cluster-roles
            {{- end }}
            {{- include "belay.items" $operator.extraArgs | nindent 12 }}
          env:
            # V8 otherwise sizes its young generation by the node's memory.
            - {name: NODE_OPTIONS, value: --max-semi-space-size=8}
            {{- if $vault }}
            - {name: SECRET_BACKEND, value: VAULT_BACKEND}
            {{- end }}
            {{- include "belay.items" $operator.env | nindent 12 }}
          ports: [{name: metrics, containerPort: 8080}, {name: webhook, containerPort: {{ $port }}}]
          startupProbe: {httpGet: {port: metrics, path: /readyz}, periodSeconds: 1, failureThreshold: 600}
          readinessProbe: {httpGet: {port: metrics, path: /readyz}, periodSeconds: 5, timeoutSeconds: 10}
          livenessProbe: {httpGet: {port: metrics, path: /healthz}, periodSeconds: 30, timeoutSeconds: 20}
          # Answers webhook calls until the Service has dropped this pod.
          lifecycle: {preStop: {sleep: {seconds: 3}}}
          volumeMounts:
            - {name: tmp, mountPath: /tmp}
            - {name: config, mountPath: /etc/belay, readOnly: true}
            {{- include "belay.items" $operator.volumeMounts | nindent 12 }}
      volumes:
        - {name: tmp, emptyDir: {}}
        - {name: config, configMap: {name: {{ $name }}}}
        {{- include "belay.items" $operator.volumes | nindent 8 }}
