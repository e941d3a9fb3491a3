{{- if (.Values.serviceMonitor).enabled }}
{{- $monitor := .Values.serviceMonitor }}
{{- $name := .Release.Name }}
{{- $common := dict }}
{{- with $monitor.interval }}{{ $_ := set $common "interval" . }}{{ end }}
{{- $ca := dict "configMap" (dict "name" (print $name "-ca") "key" "mms-ca.crt") }}
{{- $api := dict "port" "api" "scheme" "https" "tlsConfig" (dict "ca" $ca "serverName" (print $name "." (include "belay.domain" .))) }}
{{- $token := dict "credentials" (dict "name" (print $name "-metrics") "key" "token") }}
{{- /* The jobs have the names that the alert rules expect. honorLabels keeps a database's own namespace. */}}
{{- $jobs := dict
  "server" (dict "belay" $api "belay-databases" (merge (dict "path" "/api/v1/metrics" "honorLabels" true "authorization" $token) $api))
  "operator" (dict "belay-operator" (dict "port" "metrics")) }}
{{- range $component, $endpoints := $jobs }}
{{- $labels := include "belay.labels" (list $ $component) }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}-{{ $component }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{ merge (fromYaml $labels) ($monitor.labels | default dict) | toJson }}
spec:
  selector:
    matchLabels: {{ $labels }}
  endpoints:
    {{- range $job, $endpoint := $endpoints }}
    - {{ merge (dict "relabelings" (list (dict "action" "replace" "targetLabel" "job" "replacement" $job))) $endpoint $common | toJson }}
    {{- end }}
{{- end }}
{{- end }}
{{- if (.Values.prometheusRule).enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ .Release.Name }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{ merge (include "belay.labels" (list . "server") | fromYaml) (.Values.prometheusRule.labels | default dict) | toJson }}
spec: {{ .Files.Get "alerts.yml" | fromYaml | toJson }}
{{- end }}
