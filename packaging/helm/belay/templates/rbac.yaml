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
  - {apiGroups: [mongodb.com], resources: [mongodb/status, mongodbusers/status], verbs: [update]}
  - {apiGroups: [mongodb.com], resources: [mongodb/finalizers, mongodbusers/finalizers], verbs: [update]}
  - {apiGroups: [belay.dev], resources: [backupstorages, backups, restores, restoredrills, operations], verbs: [get, list, watch, patch]}
  - {apiGroups: [belay.dev], resources: [backupstorages/status, backups/status, restores/status, restoredrills/status, operations/status], verbs: [update]}
  - {apiGroups: [apps], resources: [statefulsets], verbs: [get, list, watch, create, patch, delete]}
  - {apiGroups: [""], resources: [services, secrets], verbs: [get, list, watch, create, patch, delete]}
  - {apiGroups: [""], resources: [configmaps], verbs: [get, list, watch]}
  - {apiGroups: [""], resources: [pods], verbs: [get, list, watch, delete]}
  - {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [get, list, watch, patch, delete]}
  - {apiGroups: [""], resources: [events], verbs: [create, list]}
{{- end }}

{{- define "belay.rules.lease" }}
  - {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [create]}
  - {apiGroups: [coordination.k8s.io], resources: [leases], resourceNames: [{{ .Release.Name }}-operator], verbs: [get, update]}
{{- end }}

{{- define "belay.rules.roles" }}
  - {apiGroups: [mongodb.com], resources: [clustermongodbroles], verbs: [get, list, watch]}
{{- end }}

{{- if and (has "*" .Values.watchNamespaces) (gt (len .Values.watchNamespaces) 1) }}
{{- fail "watchNamespaces must be either [\"*\"] or a list of names" }}
{{- end }}
{{- $watched := include "belay.watched" . | fromJsonArray }}
{{- range without .Values.projectNamespaces .Release.Namespace }}
{{- if not (or (has "*" $watched) (has . $watched)) }}
{{- fail (printf "the operator would ignore resources in the project namespace %s; set watchNamespaces to {%s}" . (concat $watched $.Values.projectNamespaces | uniq | join ",")) }}
{{- end }}
{{- end }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ .Release.Name }}-operator
{{- include "belay.grant" (list . .Release.Namespace "lease") }}
{{- range $watched }}
{{- include "belay.grant" (list $ . "databases") }}
{{- end }}
{{- if .Values.operator.clusterRoles }}
{{- include "belay.grant" (list . "*" "roles") }}
{{- end }}
