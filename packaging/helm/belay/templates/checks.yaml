{{- /* Refuses values that the schema cannot. It renders nothing. */}}
{{- $own := .Release.Namespace }}
{{- $label := "^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$" }}
{{- range $value := list "watchNamespaces" "projectNamespaces" }}
{{- range get $.Values $value }}
{{- if not (or (regexMatch $label (toString .)) (and (eq $value "watchNamespaces") (eq (toString .) "*"))) }}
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
{{- $port := .Values.webhook.port | default 9443 | int }}
{{- if or (lt $port 1024) (gt $port 65535) (eq $port 8080) }}
{{- fail "webhook.port must be from 1024 to 65535, and not 8080, which serves the metrics" }}
{{- end }}
{{- if not (has (.Values.fsGroup | default "auto") (list "auto" "none")) }}
{{- fail "fsGroup must be auto or none; set a number in podSecurityContext and database.podTemplate" }}
{{- end }}
{{- if and (gt (int .Values.server.replicas) 1) (not .Values.server.postgresqlSecret) }}
{{- fail "server.replicas above 1 needs server.postgresqlSecret: control planes cannot share SQLite" }}
{{- end }}

{{- if not (has (.Values.operator.mdbDefaultArchitecture | default "static") (list "static" "non-static")) }}
{{- fail "operator.mdbDefaultArchitecture must be static or non-static" }}
{{- end }}
{{- if not (regexMatch "^([0-9]+h)?([0-9]+m)?([0-9]+s)?$" ((.Values.serviceMonitor).interval | default "")) }}
{{- fail "serviceMonitor.interval must be a duration such as 30s" }}
{{- end }}

{{- if gt (len (include "belay.notifications" . | fromJson)) 20 }}
{{- fail "notifications can have at most 20 destinations" }}
{{- end }}
{{- range $name, $entry := .Values.notifications }}
{{- if kindIs "invalid" $entry }}{{ continue }}{{ end }}
{{- if not (regexMatch $label $name) }}
{{- fail (printf "notifications: the name %q must be at most 63 lower-case letters, digits and dashes" $name) }}
{{- else if not (kindIs "map" $entry) }}
{{- fail (printf "notifications.%s must be a map such as {secret: %s-webhook}" $name $name) }}
{{- end }}
{{- $format := dig "format" "generic" $entry | toString }}
{{- $alerting := list "namespaces" "groupAlerts" "remindEvery" "thresholds" }}
{{- $fields := get (dict "generic" $alerting "slack" $alerting "email" (concat (list "from" "to") $alerting) "pagerduty" (prepend $alerting "urlKey") "heartbeat" (list "interval")) $format }}
{{- if not $fields }}
{{- fail (printf "notifications.%s.format must be generic, slack, email, pagerduty or heartbeat" $name) }}
{{- end }}
{{- $fields = concat (list "secret" "key" "format") $fields }}
{{- range keys $entry | sortAlpha }}
{{- if not (has . $fields) }}
{{- fail (printf "notifications.%s: unknown field %s for the format %s; use %s, and put the URL or routing key into the Secret" $name . $format (join ", " $fields)) }}
{{- end }}
{{- end }}
{{- if not (regexMatch "^\"[a-z0-9]([-.a-z0-9]{0,251}[a-z0-9])?\"$" (toJson $entry.secret)) }}
{{- fail (printf "notifications.%s.secret must be the name of the Secret that holds the URL or routing key" $name) }}
{{- end }}
{{- /* The control plane does not start with an invalid setting. Each rule is a pattern for the value as JSON, and its meaning. */}}
{{- $duration := "([1-9][0-9]{1,3}s|[1-9][0-9]{0,3}[mhd])" }}
{{- $time := list (printf "\"%s\"" $duration) "a duration of at least 10s, such as 5m or 2h" }}
{{- $timeOrNever := list (printf "\"(never|%s)\"" $duration) "a duration of at least 10s, such as 5m or 2h, or never" }}
{{- $key := list "\"[-._a-zA-Z0-9]+\"" "a key of the Secret" }}
{{- $address := "\"[-._+'a-zA-Z0-9]+@[a-zA-Z0-9]([-.a-zA-Z0-9]*[a-zA-Z0-9])?\"" }}
{{- $rules := dict "key" $key "urlKey" $key "interval" $time "groupAlerts" (list "(true|false)" "true or false") "remindEvery" $timeOrNever "thresholds" (list "[{].*[}]" "a map such as {replicationLag: 2m}") "from" (list $address "an e-mail address") "to" (list (printf "\\[%s(,%s){0,49}\\]" $address $address) "a list of 1 to 50 e-mail addresses") }}
{{- $thresholds := dict "replicationLag" $timeOrNever "oplogWindow" $timeOrNever "degradedFor" $time "backupOverdue" $time "diskFree" (list "\"[1-9][0-9]%\"" "a percentage from 10% to 99%") }}
{{- range $field, $rule := $rules }}
{{- if and (or (hasKey $entry $field) (and (eq $format "email") (has $field (list "from" "to")))) (not (regexMatch (printf "^%s$" (first $rule)) (toJson (get $entry $field)))) }}
{{- fail (printf "notifications.%s.%s must be %s" $name $field (last $rule)) }}
{{- end }}
{{- end }}
{{- range $field, $value := dig "thresholds" dict $entry }}
{{- $rule := get $thresholds $field }}
{{- if not $rule }}
{{- fail (printf "notifications.%s.thresholds: unknown field %s; use %s" $name $field (keys $thresholds | sortAlpha | join ", ")) }}
{{- else if not (regexMatch (printf "^%s$" (first $rule)) (toJson $value)) }}
{{- fail (printf "notifications.%s.thresholds.%s must be %s" $name $field (last $rule)) }}
{{- end }}
{{- end }}
{{- $namespaces := dig "namespaces" (list $own) $entry }}
{{- $advice := printf "notifications.%s.namespaces must list 1 to 100 namespace names; omit it for all" $name }}
{{- if not (and (kindIs "slice" $namespaces) $namespaces (le (len $namespaces) 100)) }}{{ fail $advice }}{{ end }}
{{- range $namespaces }}{{ if not (and (kindIs "string" .) (regexMatch $label .)) }}{{ fail $advice }}{{ end }}{{ end }}
{{- end }}

{{- if not (regexMatch "^([2-9][0-9]s|[1-9][0-9]{2}s|[1-9]m|[1-5][0-9]m|60m|1h)$" (.Values.server.incidentQuietPeriod | default "5m")) }}
{{- fail "server.incidentQuietPeriod must be a duration from 20s to 1h, such as 90s or 10m" }}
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
