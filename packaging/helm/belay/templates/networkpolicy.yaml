{{- if (.Values.networkPolicy).enabled }}
{{- $server := include "belay.labels" (list . "server") }}
{{- $operator := include "belay.labels" (list . "operator") }}
{{- $clients := .Values.networkPolicy.from }}
{{- $watched := include "belay.watched" . | fromJsonArray }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ .Release.Name }}-server
  namespace: {{ quote .Release.Namespace }}
  labels: {{ $server }}
spec:
  podSelector:
    matchLabels: {{ $server }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 7717}, {port: 7718}]
      from:
        - podSelector: {matchLabels: {{ $server }}}
        - podSelector: {matchLabels: {{ $operator }}}
        # The agents in the database pods.
        - podSelector: {matchLabels: {app.kubernetes.io/managed-by: belay-operator}}
          {{- if has "*" $watched }}
          namespaceSelector: {}
          {{- else }}
          namespaceSelector:
            matchExpressions: [{key: kubernetes.io/metadata.name, operator: In, values: {{ toJson $watched }}}]
          {{- end }}
        {{- include "belay.items" $clients | nindent 8 }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ .Release.Name }}-operator
  namespace: {{ quote .Release.Namespace }}
  labels: {{ $operator }}
spec:
  podSelector:
    matchLabels: {{ $operator }}
  policyTypes: [Ingress]
  ingress:
    # The API server calls the webhooks from an address that no selector can name.
    - ports: [{port: {{ .Values.webhook.port | default 9443 }}}]
    {{- with $clients }}
    - ports: [{port: 8080}]
      from: {{ toJson . }}
    {{- end }}
{{- end }}
