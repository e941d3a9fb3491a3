{{- /* Generated Secrets, and the objects that repeat their values. A Secret that exists is never generated again. */}}
{{- $name := .Release.Name }}
{{- $own := .Release.Namespace }}

{{- if not .Values.existingSecrets.masterKey }}
{{- $secret := include "belay.masterKeySecret" . }}
{{- $data := (lookup "v1" "Secret" $own $secret).data }}
{{- if and (not $data) (lookup "v1" "PersistentVolumeClaim" $own (printf "data-%s-server-0" $name)) }}
{{- fail (printf "Secret %s is missing, and a new master key cannot open the store in the claim data-%s-server-0. Restore the Secret and set existingSecrets.masterKey" $secret $name) }}
{{- end }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $secret }}
  annotations: {helm.sh/resource-policy: keep}
immutable: true
data: {{ $data | default (dict "belay-master-key" (randBytes 32 | b64enc)) | toJson }}
{{- end }}

{{- $ca := .Values.caCertificate }}
{{- $token := .Values.webhook.evictionToken }}
{{- if ne (empty $ca) (empty .Values.existingSecrets.tls) }}
{{- fail "set both existingSecrets.tls and caCertificate, or neither" }}
{{- else if not $ca }}
{{- $data := (lookup "v1" "Secret" $own (include "belay.tlsSecret" .)).data }}
{{- if not $data }}
{{- $issuer := genCA (print $name "-ca") 3650 }}
{{- $hosts := list (print $name "." (include "belay.domain" .)) (printf "%s-webhook.%s.svc" $name $own) "localhost" }}
{{- $pair := genSignedCert $name nil $hosts 3650 $issuer }}
{{- $data = dict "ca.crt" (b64enc $issuer.Cert) "tls.crt" (b64enc $pair.Cert) "tls.key" (b64enc $pair.Key) }}
{{- end }}
{{- $ca = get $data "ca.crt" | b64dec }}
{{- $token = $token | default (get $data "tls.key" | print "eviction:" | sha256sum) }}
---
apiVersion: v1
kind: Secret
type: kubernetes.io/tls
metadata:
  name: {{ include "belay.tlsSecret" . }}
  annotations: {helm.sh/resource-policy: keep}
data: {{ toJson $data }}
{{- end }}

{{- $newKey := dict "publicKey" (randAlpha 12 | lower | b64enc) "privateKey" (randAlphaNum 40 | b64enc) }}
{{- $key := (lookup "v1" "Secret" $own (print $name "-credentials")).data | default $newKey }}
{{- range $namespace := append .Values.projectNamespaces $own | uniq }}
{{- if not $.Values.existingSecrets.credentials }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-credentials
  namespace: {{ quote $namespace }}
  {{- if eq $namespace $own }}
  annotations: {helm.sh/resource-policy: keep}
  {{- end }}
data: {{ toJson $key }}
{{- end }}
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
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-ca
  namespace: {{ quote $namespace }}
  # Database pods mount it and outlive the release.
  annotations: {helm.sh/resource-policy: keep}
data:
  mms-ca.crt: {{ quote $ca }}
{{- end }}

{{- if .Values.webhook.enabled }}
{{- if not (regexMatch "^[a-z0-9]{32,64}$" $token) }}
{{- fail "set webhook.evictionToken to the output of `openssl rand -hex 16`; it is required with existingSecrets.tls" }}
{{- end }}
---
{{ include "belay.webhooks" (list . $ca $token) }}
{{- end }}
