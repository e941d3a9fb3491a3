{{- $name := .Release.Name }}
{{- range $namespace := append .Values.projectNamespaces .Release.Namespace | uniq }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-project
  namespace: {{ quote $namespace }}
data:
  baseUrl: {{ include "belay.url" $ }}
  orgId: {{ include "belay.orgId" $ | quote }}
  sslMMSCAConfigMap: {{ $name }}-ca
{{- /* Chart 0.2.0 rendered this copy without a resource policy, so Helm would delete it as soon as it is left out. */}}
{{- $copy := lookup "v1" "Secret" $namespace (print $name "-credentials") }}
{{- $marks := $copy | dig "metadata" "annotations" dict }}
{{- if and (not $.Values.existingSecrets.credentials) (eq (get $marks "meta.helm.sh/release-namespace") $.Release.Namespace) (not (hasKey $marks "helm.sh/resource-policy")) }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-credentials
  namespace: {{ quote $namespace }}
  annotations: {helm.sh/resource-policy: keep}
data: {{ toJson $copy.data }}
{{- end }}
{{- end }}
