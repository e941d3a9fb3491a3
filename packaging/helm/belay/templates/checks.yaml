{{- /* Refuses values that the schema cannot. It renders nothing. */}}
{{- $own := .Release.Namespace }}
{{- range $value := list "watchNamespaces" "projectNamespaces" }}
{{- range get $.Values $value }}
{{- if not (or (regexMatch "^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$" (toString .)) (and (eq $value "watchNamespaces") (eq (toString .) "*"))) }}
{{- fail (printf "%s: %s is not a namespace name; give each name as one item, as in --set '%s={a,b}'" $value (toJson .) $value) }}
{{- else if not (kindIs "string" .) }}
{{- fail (printf "%s: write %v as a string" $value .) }}
{{- end }}
{{- end }}
{{- end }}

{{- if and (has "*" .Values.watchNamespaces) (gt (len .Values.watchNamespaces) 1) }}
{{- fail "watchNamespaces must be either [\"*\"] or a list of names" }}
{{- end }}
{{- $watched := include "belay.watched" . | fromJsonArray }}
{{- range without .Values.projectNamespaces $own }}
{{- if not (or (has "*" $watched) (has . $watched)) }}
{{- fail (printf "the operator would ignore resources in the project namespace %s; set watchNamespaces to {%s}" . (concat $watched $.Values.projectNamespaces | uniq | join ",")) }}
{{- end }}
{{- end }}

{{- if and .Values.caCertificate (not .Values.existingSecrets.tls) }}
{{- fail "caCertificate needs existingSecrets.tls" }}
{{- end }}
{{- if not (regexMatch "^([a-z0-9]{32,64})?$" .Values.webhook.evictionToken) }}
{{- fail "webhook.evictionToken must be empty, or 32 to 64 lower-case letters and digits" }}
{{- end }}
{{- if not (has (.Values.fsGroup | default "auto") (list "auto" "none")) }}
{{- fail "fsGroup must be auto or none; set a number in podSecurityContext and database.podTemplate" }}
{{- end }}
{{- if and (gt (int .Values.server.replicas) 1) (not .Values.server.postgresqlSecret) }}
{{- fail "server.replicas above 1 needs server.postgresqlSecret: control planes cannot share SQLite" }}
{{- end }}

{{- if not .Values.server.postgresqlSecret }}
{{- $size := int64 (include "belay.bytes" .Values.server.storage) }}
{{- if le $size 0 }}
{{- fail "server.storage must be a size such as 5Gi" }}
{{- end }}
{{- with lookup "v1" "PersistentVolumeClaim" $own (printf "data-%s-server-0" $.Release.Name) }}
{{- $secret := include "belay.masterKeySecret" $ }}
{{- $hasRun := lookup "coordination.k8s.io/v1" "Lease" $own (print $.Release.Name "-operator") }}
{{- if and $hasRun (not $.Values.existingSecrets.masterKey) (not (lookup "v1" "Secret" $own $secret)) }}
{{- fail (printf "Secret %s is missing, and a new master key cannot open the store in the claim %s. Create the Secret from your copy" $secret .metadata.name) }}
{{- end }}
{{- $requested := .spec.resources.requests.storage }}
{{- if and .spec.storageClassName (gt $size (int64 (include "belay.bytes" $requested))) }}
{{- if not (lookup "storage.k8s.io/v1" "StorageClass" "" .spec.storageClassName).allowVolumeExpansion }}
{{- fail (printf "server.storage must stay %s: StorageClass %s does not allow volume expansion" $requested .spec.storageClassName) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
