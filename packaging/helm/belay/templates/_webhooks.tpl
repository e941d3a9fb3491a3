{{/* Takes (list ROOT CA TOKEN). It is rendered from secrets.yaml, where both are generated. */}}
{{- define "belay.webhooks" }}
{{- $root := first . -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $root.Release.Name }}-webhook
data:
  eviction-token.sha256: {{ last . | sha256sum | quote }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata:
  name: {{ include "belay.globalName" $root }}
webhooks:
  - {{- include "belay.webhook" (append . "validate") | nindent 4 }}
    sideEffects: None
    # The operator validates again when it reconciles.
    failurePolicy: Ignore
    rules: {{ $root.Files.Get "webhook-rules.yaml" | fromYamlArray | toJson }}
  - {{- include "belay.webhook" (append . "scale") | nindent 4 }}
    sideEffects: None
    failurePolicy: Ignore
    rules: [{apiGroups: [apps], apiVersions: [v1], operations: [UPDATE], resources: [statefulsets, statefulsets/scale]}]
    matchConditions:
      - name: not-the-operator
        expression: request.userInfo.username != 'system:serviceaccount:{{ $root.Release.Namespace }}:{{ $root.Release.Name }}-operator'
      - name: replicas-change
        expression: object.spec.?replicas.orValue(0) != oldObject.spec.?replicas.orValue(0)
      # A Scale has no labels.
      - name: database
        expression: >-
          request.kind.kind == 'Scale' ? oldObject.status.?selector.orValue('').contains('belay.dev/statefulset=') :
          'belay.dev/statefulset' in oldObject.spec.selector.?matchLabels.orValue({})
  - {{- include "belay.webhook" (append . "evict") | nindent 4 }}
    sideEffects: NoneOnDryRun
    failurePolicy: {{ $root.Values.webhook.evictionFailurePolicy }}
    rules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods/eviction]}]
    # An Eviction has the name of its pod but not its labels.
    matchConditions:
      - name: statefulset-pod
        expression: request.name.matches('-[0-9]{1,4}$')
      - name: not-the-control-plane
        expression: >-
          request.namespace != '{{ $root.Release.Namespace }}' ||
          !request.name.matches('^{{ $root.Release.Name }}-server-[0-9]+$')
{{- end }}

{{- define "belay.webhook" }}
{{- $root := first . -}}
name: {{ last . }}.belay.dev
admissionReviewVersions: [v1]
timeoutSeconds: 15
clientConfig:
  caBundle: {{ index . 1 | b64enc }}
  service:
    name: {{ $root.Release.Name }}-webhook
    namespace: {{ quote $root.Release.Namespace }}
    path: /{{ last . | replace "scale" "validate" }}{{ if eq (last .) "evict" }}/{{ index . 2 }}{{ end }}
{{- if not (has "*" $root.Values.watchNamespaces) }}
namespaceSelector:
  matchExpressions: [{key: kubernetes.io/metadata.name, operator: In, values: {{ include "belay.watched" $root }}}]
{{- end }}
{{- end }}
