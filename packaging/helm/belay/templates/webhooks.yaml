{{- /* Takes (list ROOT NAME). The operator fills in caBundle, and the path that contains the eviction token. */}}
{{- define "belay.webhook" }}
{{- $root := first . -}}
{{- $name := last . -}}
name: {{ $name }}.belay.dev
admissionReviewVersions: [v1]
timeoutSeconds: {{ has $name (list "place" "check") | ternary 5 15 }}
clientConfig:
  service:
    name: {{ $root.Release.Name }}-webhook
    namespace: {{ quote $root.Release.Namespace }}
    {{- if has $name (list "place" "check") }}
    path: /{{ $name }}
    {{- else if ne $name "evict" }}
    path: /validate
    {{- end }}
{{- if has $name (list "drain" "check") }}
namespaceSelector: {{ include "belay.selector" (list $root $name (dict "matchLabels" (dict "kubernetes.io/metadata.name" $root.Release.Namespace))) }}
{{- else if not (has "*" $root.Values.watchNamespaces) }}
{{- $watched := dict "key" "kubernetes.io/metadata.name" "operator" "In" "values" (include "belay.watched" $root | fromJsonArray) }}
namespaceSelector: {{ include "belay.selector" (list $root $name (dict "matchExpressions" (list $watched))) }}
{{- end }}
{{- end }}

{{- /*
Takes (list ROOT NAME SELECTOR). Keeps the expressions that the cluster has added to this selector, as AKS does unless it is told
not to. Whoever has added them owns the field, and Helm fails if it applies another value.
*/}}
{{- define "belay.selector" }}
{{- $name := index . 1 }}
{{- $selector := last . }}
{{- $kind := eq $name "place" | ternary "MutatingWebhookConfiguration" "ValidatingWebhookConfiguration" }}
{{- range (lookup "admissionregistration.k8s.io/v1" $kind "" (include "belay.globalName" (first .))).webhooks }}
{{- $live := .namespaceSelector | default dict }}
{{- $wanted := $selector.matchExpressions | default list | first }}
{{- if and (eq .name (print $name ".belay.dev")) (deepEqual $live.matchLabels $selector.matchLabels) (or (not $wanted) (has $wanted ($live.matchExpressions | default list))) }}
{{- $selector = $live }}
{{- end }}
{{- end }}
{{- toJson $selector }}
{{- end }}

{{- if .Values.webhook.enabled }}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata:
  name: {{ include "belay.globalName" . }}
  annotations:
    # AKS would otherwise rewrite each namespaceSelector.
    admissions.enforcer/disabled: "true"
    {{- with .Values.webhook.evictionToken }}
    belay.dev/eviction-token: {{ quote . }}
    {{- end }}
webhooks:
  - {{- include "belay.webhook" (list . "validate") | nindent 4 }}
    sideEffects: None
    # The operator validates again when it reconciles.
    failurePolicy: Ignore
    rules: {{ .Files.Get "webhook-rules.yaml" | fromYamlArray | toJson }}
  - {{- include "belay.webhook" (list . "adoption") | nindent 4 }}
    sideEffects: None
    failurePolicy: Ignore
    rules: [{apiGroups: [mongodb.com], apiVersions: [v1], operations: [DELETE], resources: [mongodb]}]
    matchConditions:
      - {name: adopting, expression: "oldObject.?status.?adoption.hasValue()"}
  - {{- include "belay.webhook" (list . "deletion-protection") | nindent 4 }}
    sideEffects: None
    # The field can be removed without the operator.
    failurePolicy: Fail
    rules: [{apiGroups: [mongodb.com], apiVersions: [v1], operations: [DELETE], resources: [mongodb]}]
    matchConditions:
      - {name: protected, expression: "oldObject.?spec.?deletionProtection.orValue(false) == true"}
  - {{- include "belay.webhook" (list . "namespace") | nindent 4 }}
    sideEffects: None
    failurePolicy: Ignore
    rules: [{apiGroups: [""], apiVersions: [v1], operations: [DELETE], resources: [namespaces]}]
    matchConditions:
      - {name: first-request, expression: "!has(oldObject.metadata.deletionTimestamp)"}
  - {{- include "belay.webhook" (list . "evict") | nindent 4 }}
    sideEffects: NoneOnDryRun
    failurePolicy: {{ .Values.webhook.evictionFailurePolicy }}
    rules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods/eviction]}]
    # An Eviction has the name of its pod but not its labels.
    matchConditions:
      - name: statefulset-pod
        expression: request.name.matches('-[0-9]{1,4}$')
      - name: not-the-control-plane
        expression: >-
          request.namespace != '{{ .Release.Namespace }}' ||
          !request.name.matches('^{{ .Release.Name }}-server-[0-9]+$')
  - {{- include "belay.webhook" (list . "scale") | nindent 4 }}
    sideEffects: None
    failurePolicy: Ignore
    rules: [{apiGroups: [apps], apiVersions: [v1], operations: [UPDATE], resources: [statefulsets, statefulsets/scale]}]
    matchConditions:
      - name: not-the-operator
        expression: request.userInfo.username != '{{ include "belay.operatorUser" . }}'
      # A Scale has no labels.
      - name: database
        expression: >-
          request.kind.kind == 'Scale' ? oldObject.status.?selector.orValue('').contains('belay.dev/statefulset=') :
          'belay.dev/statefulset' in oldObject.spec.selector.?matchLabels.orValue({})
      - name: replicas-change
        expression: object.spec.?replicas.orValue(0) != oldObject.spec.?replicas.orValue(0)
  # Matches only the dry run with which the operator finds out whether the API server can call it.
  - {{- include "belay.webhook" (list . "check") | nindent 4 }}
    sideEffects: None
    failurePolicy: Fail
    rules: [{apiGroups: [coordination.k8s.io], apiVersions: [v1], operations: [CREATE], resources: [leases]}]
    objectSelector: {matchLabels: {belay.dev/webhook-check: {{ quote .Release.Name }}}}
  {{- if not .Values.server.postgresqlSecret }}
  # The control plane may be tied to its node by its volume, so it leaves after the members whose evictions it grants.
  - {{- include "belay.webhook" (list . "drain") | nindent 4 }}
    sideEffects: None
    failurePolicy: Ignore
    rules:
      - {apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods/eviction]}
      # A rollout must not end the pod while only it keeps a deleted claim or master key.
      - {apiGroups: [""], apiVersions: [v1], operations: [DELETE], resources: [pods]}
    matchConditions:
      - {name: control-plane, expression: "request.name == '{{ .Release.Name }}-server-0'"}
      - name: eviction-or-rollout
        expression: >-
          request.operation == 'CREATE' ||
          request.userInfo.username == 'system:serviceaccount:kube-system:statefulset-controller'
  {{- end }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata:
  name: {{ include "belay.globalName" . }}
  annotations: {admissions.enforcer/disabled: "true"}
webhooks:
  # Sends the pods of a database with spec.sites to their zones.
  - {{- include "belay.webhook" (list . "place") | nindent 4 }}
    sideEffects: None
    # A member must start without the operator. Its volume keeps it in its zone.
    failurePolicy: Ignore
    rules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods]}]
    objectSelector:
      matchExpressions: [{key: belay.dev/statefulset, operator: Exists}]
{{- end }}
