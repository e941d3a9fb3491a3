{{/* Cluster-scoped objects and those in other namespaces must not collide with another release's. */}}
{{- define "belay.globalName" }}{{ .Release.Name }}.{{ .Release.Namespace }}{{ end }}
{{- define "belay.domain" }}{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}{{ end }}
{{- define "belay.url" }}https://{{ .Release.Name }}.{{ include "belay.domain" . }}:7717{{ end }}
{{- define "belay.orgId" }}{{ include "belay.globalName" . | sha256sum | trunc 24 }}{{ end }}
{{- define "belay.watched" }}{{ .Values.watchNamespaces | default (list .Release.Namespace) | uniq | toJson }}{{ end }}
{{- define "belay.masterKeySecret" }}{{ .Values.existingSecrets.masterKey | default (print .Release.Name "-master-key") }}{{ end }}
{{- define "belay.credentialsSecret" }}{{ .Values.existingSecrets.credentials | default (print .Release.Name "-credentials") }}{{ end }}
{{- define "belay.tlsSecret" }}{{ .Values.existingSecrets.tls | default (print .Release.Name "-tls") }}{{ end }}

{{/* The next three take (list ROOT COMPONENT). */}}
{{- define "belay.labels" -}}
{app.kubernetes.io/name: belay, app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}, app.kubernetes.io/component: {{ last . }}}
{{- end }}

{{- define "belay.pod" }}
{{- $values := (first .).Values }}
{{- $own := get $values (last .) -}}
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  runAsUser: 2000
  runAsGroup: 2000
  fsGroup: 2000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
imagePullSecrets: [{{ range $values.imagePullSecrets }}{name: {{ quote . }}}, {{ end }}]
nodeSelector: {{ toJson $own.nodeSelector }}
tolerations: {{ toJson $own.tolerations }}
topologySpreadConstraints:
  - maxSkew: 1
    topologyKey: kubernetes.io/hostname
    whenUnsatisfiable: ScheduleAnyway
    labelSelector:
      matchLabels: {{ include "belay.labels" . }}
{{- end }}

{{- define "belay.container" }}
{{- $values := (first .).Values -}}
image: {{ required "set image to the image built from Belay's Dockerfile" $values.image | quote }}
imagePullPolicy: {{ $values.imagePullPolicy }}
resources: {{ toJson (get $values (last .)).resources }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/* Appends the items of a list from the values to a list in a template. */}}
{{- define "belay.items" }}{{ with . }}{{ toYaml . }}{{ end }}{{ end }}
