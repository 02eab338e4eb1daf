{{/* The prefix of all resource names. */}}
{{- define "barnabas.name" -}}
{{- $name := ternary .Release.Name (printf "%s-%s" .Release.Name .Chart.Name) (contains .Chart.Name .Release.Name) -}}
{{- $name | trunc 40 | trimSuffix "-" -}}
{{- end -}}

{{/* Labels that select the pods of a role. Call with (list $ "broker"). */}}
{{- define "barnabas.selector" -}}
app.kubernetes.io/name: {{ (index . 0).Chart.Name }}
app.kubernetes.io/instance: {{ (index . 0).Release.Name }}
app.kubernetes.io/component: {{ index . 1 }}
{{- end -}}

{{- define "barnabas.labels" -}}
{{ include "barnabas.selector" . }}
app.kubernetes.io/version: {{ (index . 0).Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ (index . 0).Release.Service }}
helm.sh/chart: {{ (index . 0).Chart.Name }}-{{ (index . 0).Chart.Version }}
{{- end -}}

{{/* The DNS domain of a role's pods. */}}
{{- define "barnabas.domain" -}}
{{- $root := index . 0 -}}
{{ include "barnabas.name" $root }}-{{ index . 1 }}.{{ $root.Release.Namespace }}.svc.{{ $root.Values.clusterDomain }}
{{- end -}}

{{/* All controllers, in the format of controller.quorum.voters. Their ids are 1000, 1001, ... */}}
{{- define "barnabas.voters" -}}
{{- $voters := list -}}
{{- range $index := until (int .Values.controllers.replicas) -}}
{{- $host := printf "%s-controller-%d.%s" (include "barnabas.name" $) $index (include "barnabas.domain" (list $ "controller")) -}}
{{- $voters = append $voters (printf "100%d@%s:9093" $index $host) -}}
{{- end -}}
{{- join "," $voters -}}
{{- end -}}

{{/* A role's properties file. Settings from the values override the chart's own. */}}
{{- define "barnabas.properties" -}}
{{- $root := index . 0 -}}
{{- $role := index . 1 -}}
{{- $values := $root.Values -}}
{{- $copies := min 3 (int $values.brokers.replicas) -}}
{{- $settings := dict
    "process.roles" $role
    "controller.listener.names" "CONTROLLER"
    "log.dirs" "/var/lib/kafka/data"
    "http.listener" "0.0.0.0:9292"
    "barnabas.cluster.id" (required "set clusterId; `barnabas format --random-cluster-id` makes one" $values.clusterId)
    "default.replication.factor" $copies
-}}
{{- if eq $role "controller" -}}
{{- $settings = merge $settings (dict
    "listeners" "CONTROLLER://:9093"
    "controller.quorum.voters" (include "barnabas.voters" $root)
    "barnabas.auto.format" $values.controllers.formatNewDisks
    "min.insync.replicas" (min 2 $copies)
) -}}
{{- else -}}
{{- $settings = merge $settings (dict
    "listeners" (printf "PLAINTEXT://:9092%s" (ternary ",OUTSIDE://:9094" "" $values.outside.enabled))
    "listener.security.protocol.map" "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,OUTSIDE:PLAINTEXT"
    "controller.quorum.bootstrap.servers" (regexReplaceAll "[0-9]+@" (include "barnabas.voters" $root) "")
    "barnabas.auto.format" true
    "offsets.topic.replication.factor" $copies
    "transaction.state.log.replication.factor" $copies
    "transaction.state.log.min.isr" (min 2 $copies)
) -}}
{{- end -}}
{{- range $more := list $values.settings (index $values (printf "%ss" $role)).settings }}
{{- range $name, $value := $more }}{{ $_ := set $settings $name $value }}{{ end }}
{{- end }}
{{- include "barnabas.lines" $settings }}
{{- end -}}

{{/* Settings as the lines of a properties file. */}}
{{- define "barnabas.lines" -}}
{{- range $name, $value := . }}
{{- /* Numbers arrive as floats, and would otherwise be written as 1e+09. */}}
{{ $name }}={{ if and (kindIs "float64" $value) (eq (floor $value) $value) }}{{ int64 $value }}{{ else }}{{ $value }}{{ end }}
{{- end }}
{{- end -}}

{{/* Where brokers find their zone. With --reuse-values, a release from before this value has none. */}}
{{- define "barnabas.zoneFrom" -}}
{{- $given := .Values.brokers.zoneFrom | default "auto" -}}
{{- $best := ternary "pod" "node" (semverCompare ">=1.35.0-0" .Capabilities.KubeVersion.Version) -}}
{{- ternary $best $given (eq $given "auto") -}}
{{- end -}}
