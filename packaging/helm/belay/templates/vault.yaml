{{- define "belay.rules.vault" }}
  - {apiGroups: [""], resources: [configmaps], resourceNames: [secret-configuration], verbs: [get]}
{{- with .Values.operator.vaultSecretBackend.tlsSecretRef }}
  - {apiGroups: [""], resources: [secrets], resourceNames: [{{ quote . }}], verbs: [get]}
{{- end }}
{{- end }}

{{- $vault := .Values.operator.vaultSecretBackend | default dict }}
{{- if $vault.enabled }}
{{- $address := $vault.address | default (printf "%s://vault.vault.svc.%s:8200" (empty $vault.tlsSecretRef | ternary "http" "https") .Values.clusterDomain) }}
{{- if not (regexMatch "^https?://[^@?#]+$" $address) }}
{{- fail "operator.vaultSecretBackend.address must be an http or https URL, such as https://vault.example.com:8200" }}
{{- else if and $vault.tlsSecretRef (not (hasPrefix "https:" $address)) }}
{{- fail "operator.vaultSecretBackend.tlsSecretRef needs an https address" }}
{{- end }}
# MongoDB's operator has the same name for it, and the first four keys.
apiVersion: v1
kind: ConfigMap
metadata:
  name: secret-configuration
  namespace: {{ quote .Release.Namespace }}
data:
  VAULT_SERVER_ADDRESS: {{ quote $address }}
  TLS_SECRET_REF: {{ $vault.tlsSecretRef | default "" | quote }}
  OPERATOR_SECRET_BASE_PATH: {{ $vault.operatorBasePath | default "" | quote }}
  DATABASE_SECRET_BASE_PATH: {{ $vault.databaseBasePath | default "" | quote }}
  VAULT_KV_MOUNT: {{ $vault.kvMount | default "" | quote }}
  VAULT_AUTH_MOUNT: {{ $vault.authMount | default "" | quote }}
  VAULT_ROLE: {{ $vault.role | default "" | quote }}
  COPY_PASSWORDS: {{ ne (toString $vault.copyPasswords) "false" | quote }}
{{- include "belay.grant" (list . .Release.Namespace "vault") }}
{{- end }}
