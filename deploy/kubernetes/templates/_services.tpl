{{/* The port of each service that is enabled, as YAML. With --reuse-values, an older release has no such values. */}}
{{- define "barnabas.services" -}}
{{- range $role, $port := dict "registry" 8081 "connect" 8083 "sql" 8088 "console" 8080 "bridge" 8082 }}
{{- if (index $.Values $role | default dict).enabled }}
{{ $role }}: {{ $port | quote }}
{{- end }}
{{- end }}
{{- end -}}

{{/* A service's properties file. Call with (list $ "sql"). Settings from the values override the chart's own. */}}
{{- define "barnabas.serviceProperties" -}}
{{- $root := index . 0 -}}
{{- $role := index . 1 -}}
{{- $prefix := include "barnabas.name" $root -}}
{{- $ports := include "barnabas.services" $root | fromYaml -}}
{{- $urls := dict -}}
{{- range $other, $port := $ports }}{{ $_ := set $urls $other (printf "http://%s-%s:%s" $prefix $other $port) }}{{ end -}}
{{- $brokers := printf "%s:9092" $prefix -}}
{{- /* All pods start at once, so a service must not size its topics by the brokers that it happens to find. */ -}}
{{- $copies := min 3 (int $root.Values.brokers.replicas) -}}
{{- $users := "/etc/kafka/secrets/users" -}}
{{- $settings := dict
    "listeners" (printf "http://0.0.0.0:%s" (index $ports $role))
    "barnabas.http.users.file" $users
    "http.listener" "0.0.0.0:9292"
-}}
{{- $called := dict -}}
{{- if eq $role "registry" -}}
{{- $settings = merge $settings (dict
    "kafkastore.bootstrap.servers" $brokers
    "kafkastore.topic.replication.factor" -1
) -}}
{{- else if eq $role "connect" -}}
{{- $settings = merge $settings (dict
    "bootstrap.servers" $brokers
    "group.id" "connect-cluster"
    "config.storage.topic" "connect-configs"
    "offset.storage.topic" "connect-offsets"
    "status.storage.topic" "connect-status"
    "config.storage.replication.factor" $copies
    "offset.storage.replication.factor" $copies
    "status.storage.replication.factor" $copies
    "key.converter" "org.apache.kafka.connect.json.JsonConverter"
    "value.converter" "org.apache.kafka.connect.json.JsonConverter"
    "exactly.once.source.support" "enabled"
) -}}
{{- $called = dict "registry" "schema.registry" -}}
{{- else if eq $role "sql" -}}
{{- $settings = merge $settings (dict
    "bootstrap.servers" $brokers
    "ksql.internal.listener" "0.0.0.0:8089"
    "ksql.internal.topic.replicas" $copies
    "ksql.logging.processing.topic.replication.factor" $copies
    "ksql.streams.state.dir" "/var/lib/kafka/data/sql"
) -}}
{{- $called = dict "registry" "ksql.schema.registry" "connect" "ksql.connect" -}}
{{- else if eq $role "bridge" -}}
{{- $_ := set $settings "kafka.bootstrap.servers" $brokers -}}
{{- $called = dict "registry" "schema.registry" -}}
{{- else -}}
{{- $host := printf "%s-console.%s" $prefix $root.Release.Namespace -}}
{{- $settings = merge $settings (dict
    "kafka.bootstrap.servers" $brokers
    "barnabas.http.allowed.hosts" (printf "%s-console,%s,%s.svc,%s" $prefix $host $host (include "barnabas.domain" .))
) -}}
{{- range $other, $setting := dict "registry" "schema.registry.url" "connect" "connect.url" "sql" "sql.url" -}}
{{- with index $urls $other }}{{ $_ := set $settings $setting . }}{{ end -}}
{{- end -}}
{{- if $urls.registry }}{{ $_ := set $settings "basic.auth.credentials.source" "SASL_INHERIT" }}{{ end -}}
{{- end -}}
{{- range $name, $value := (index $root.Values $role).settings }}{{ $_ := set $settings $name $value }}{{ end -}}
{{- /* The password goes only to the chart's own services. Its provider joins those that the values name. */ -}}
{{- range $other, $setting := $called -}}
{{- $url := index $urls $other -}}
{{- if and $url (eq $url (dig (print $setting ".url") $url $settings)) -}}
{{- $settings = merge $settings (dict
    (print $setting ".url") $url
    (print (ternary "" (print $setting ".") (eq $role "bridge")) "basic.auth.user.info") (printf "services:${chart:%s:services}" $users)
    "config.providers.chart.class" "org.apache.kafka.common.config.provider.FileConfigProvider"
) -}}
{{- $providers := append (get $settings "config.providers" | splitList ",") "chart" -}}
{{- $_ := set $settings "config.providers" ($providers | compact | uniq | join ",") -}}
{{- end -}}
{{- end -}}
{{- include "barnabas.lines" $settings -}}
{{- end -}}
