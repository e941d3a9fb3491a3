{{- /* Takes (list ROOT NAMESPACE NAME_OF_RULES). The namespace "*" means the whole cluster. */}}
{{- define "belay.grant" }}
{{- $root := first . }}
{{- $namespace := index . 1 }}
{{- $kind := eq $namespace "*" | ternary "ClusterRole" "Role" }}
{{- $metadata := dict "name" (print (include "belay.globalName" $root) "." (last .)) }}
{{- if ne $namespace "*" }}{{ $_ := set $metadata "namespace" $namespace }}{{ end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}
metadata: {{ toJson $metadata }}
rules: {{- include (print "belay.rules." (last .)) $root }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}Binding
metadata: {{ toJson $metadata }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: {{ $kind }}, name: {{ $metadata.name }}}
subjects: [{kind: ServiceAccount, name: {{ $root.Release.Name }}-operator, namespace: {{ quote $root.Release.Namespace }}}]
{{- end }}

{{- define "belay.rules.databases" }}
  - {apiGroups: [mongodb.com], resources: [mongodb, mongodbusers], verbs: [get, list, watch, patch]}
  # The scratch database of a restore drill.
  - {apiGroups: [mongodb.com], resources: [mongodb], verbs: [create, delete]}
  - {apiGroups: [networking.k8s.io], resources: [networkpolicies], verbs: [list]}
  - {apiGroups: [mongodb.com], resources: [mongodb/status, mongodbusers/status], verbs: [update]}
  - {apiGroups: [mongodb.com], resources: [mongodb/finalizers, mongodbusers/finalizers], verbs: [update]}
  - {apiGroups: [belay.dev], resources: [backupstorages, backups, restores, restoredrills, operations], verbs: [get, list, watch, patch]}
  - {apiGroups: [belay.dev], resources: [backupstorages/status, backups/status, restores/status, restoredrills/status, operations/status], verbs: [update]}
  - {apiGroups: [apps], resources: [statefulsets], verbs: [get, list, watch, create, patch, delete]}
  - {apiGroups: [""], resources: [services, secrets], verbs: [get, list, watch, create, patch, delete]}
  - {apiGroups: [""], resources: [configmaps], verbs: [get, list, watch]}
  # It creates only the pod that lists the binaries in the image of a static database.
  - {apiGroups: [""], resources: [pods], verbs: [get, list, watch, create, delete]}
  - {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [get, list, watch, patch, delete]}
  - {apiGroups: [""], resources: [events], verbs: [create, list]}
  - {apiGroups: [""], resources: [namespaces], verbs: [get]}
{{- end }}

{{- define "belay.rules.lease" }}
  - {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [create]}
  - {apiGroups: [coordination.k8s.io], resources: [leases], resourceNames: [{{ .Release.Name }}-operator], verbs: [get, update]}
  - {apiGroups: [""], resources: [pods], resourceNames: [{{ .Release.Name }}-server-0], verbs: [get]}
{{- end }}

{{- define "belay.rules.roles" }}
  - {apiGroups: [mongodb.com], resources: [clustermongodbroles], verbs: [get, list, watch]}
  # Their zones and taints, for advice about the placement of members and about a control plane on a dead node.
  - {apiGroups: [""], resources: [nodes], verbs: [get, list, watch]}
{{- end }}

{{- /* For the objects in release.yaml, and for noticing that the release's namespace is being deleted. */}}
{{- define "belay.rules.release" }}
{{- $name := .Release.Name }}
{{- if or (has "" (values .Values.existingSecrets)) (.Values.serviceMonitor).enabled }}
  - {apiGroups: [""], resources: [secrets], verbs: [create]}
{{- end }}
  - {apiGroups: [""], resources: [secrets], resourceNames: [{{ $name }}-master-key, {{ $name }}-credentials, {{ $name }}-metrics, {{ include "belay.tlsSecret" . | quote }}], verbs: [get]}
  - {apiGroups: [""], resources: [configmaps], resourceNames: [{{ $name }}-operator], verbs: [get]}
  - {apiGroups: [""], resources: [persistentvolumeclaims], resourceNames: [data-{{ $name }}-server-0], verbs: [get, patch]}
  - {apiGroups: [""], resources: [namespaces], verbs: [get]}
{{- end }}

{{- define "belay.rules.project" }}
  - {apiGroups: [""], resources: [configmaps], verbs: [create]}
  - {apiGroups: [""], resources: [configmaps], resourceNames: [{{ .Release.Name }}-ca], verbs: [get, patch]}
{{- end }}

{{- /* Some clusters require `delete` for setting an owner. */}}
{{- define "belay.rules.webhooks" }}
  - {apiGroups: [admissionregistration.k8s.io], resources: [validatingwebhookconfigurations, mutatingwebhookconfigurations], resourceNames: [{{ include "belay.globalName" . }}], verbs: [get, update, delete]}
{{- end }}

{{- /* Deleting a watched namespace deletes the operator's Role in it before the finalizers are removed. */}}
{{- define "belay.rules.finalizers" }}
  - {apiGroups: [mongodb.com], resources: [mongodb, mongodbusers], verbs: [list, watch, patch]}
  # A protected MongoDB outlasts its pods there, and must not keep its last status.
  - {apiGroups: [mongodb.com], resources: [mongodb/status], verbs: [update]}
  - {apiGroups: [belay.dev], resources: ["*"], verbs: [list, watch, patch]}
  - {apiGroups: [""], resources: [namespaces], resourceNames: {{ include "belay.watched" . }}, verbs: [get]}
{{- end }}

{{- $watched := include "belay.watched" . | fromJsonArray }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ .Release.Name }}-operator
  namespace: {{ quote .Release.Namespace }}
{{- include "belay.grant" (list . .Release.Namespace "lease") }}
{{- range $watched }}
{{- include "belay.grant" (list $ . "databases") }}
{{- end }}
{{- if .Values.operator.clusterRoles }}
{{- include "belay.grant" (list . "*" "roles") }}
{{- end }}
{{- include "belay.grant" (list . .Release.Namespace "release") }}
{{- range append .Values.projectNamespaces .Release.Namespace | uniq }}
{{- include "belay.grant" (list $ . "project") }}
{{- end }}
{{- if .Values.webhook.enabled }}
{{- include "belay.grant" (list . "*" "webhooks") }}
{{- end }}
{{- if and .Values.operator.clusterRoles (without $watched "*" .Release.Namespace) }}
{{- include "belay.grant" (list . "*" "finalizers") }}
---
# A ClusterRole cannot be limited to some namespaces, so this policy does it.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ include "belay.globalName" . }}
spec:
  matchConstraints:
    resourceRules: [{apiGroups: [mongodb.com, belay.dev], apiVersions: ["*"], operations: [UPDATE], resources: ["*/*"]}]
  matchConditions:
    - name: operator
      expression: request.userInfo.username == '{{ include "belay.operatorUser" . }}'
  validations:
    - expression: {{ printf "request.namespace in %s" (toJson $watched) | quote }}
      message: the operator may change resources only in its watchNamespaces
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ include "belay.globalName" . }}
spec:
  policyName: {{ include "belay.globalName" . }}
  validationActions: [Deny]
{{- end }}
