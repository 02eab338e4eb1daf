# Alerts for a Barnabas cluster. docs/operate/alerts.md says what each one means, and what to do.
#
#   rule_files: [alerts.yml]
#
# The thresholds suit most clusters. Adjust the ones for lag, skew and slow requests to fit yours.
groups:
  - name: barnabas
    rules:
      - alert: BarnabasActiveControllers
        expr: sum(barnabas_active_controller) != 1 or absent(barnabas_active_controller)
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $value }} controllers are active, not one: nothing about topics and leaders can change"}
      - alert: BarnabasOfflinePartitions
        expr: max(barnabas_offline_partitions) > 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $value }} partitions have no leader: nobody can write or read them"}
      - alert: BarnabasUnderMinIsr
        expr: sum(barnabas_under_min_isr_partitions) > 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $value }} partitions refuse records with acks=all"}
      - alert: BarnabasRefusesRequests
        expr: |
          barnabas_refusing_partitions{error!="INVALID_TIMESTAMP"} > 0
          or barnabas_refusing_partitions > 0 and on (instance) abs(barnabas_clock_seconds - timestamp(barnabas_clock_seconds)) > 60
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} refuses requests for {{ $value }} partitions with {{ $labels.error }}"}
      - alert: BarnabasUncleanElection
        expr: sum(increase(barnabas_unclean_leader_elections_total[10m])) > 0
        labels: {severity: critical}
        annotations: {summary: "A leader was elected that may lack acknowledged records"}
      - alert: BarnabasDiskFails
        expr: sum by (instance) (barnabas_offline_replicas) > 0
        labels: {severity: critical}
        annotations: {summary: "A log directory of {{ $labels.instance }} has failed, with {{ $value }} replicas"}
      - alert: BarnabasUnderReplicated
        expr: sum(barnabas_under_replicated_partitions) > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $value }} partitions lack copies: a broker is down or slow"}
      - alert: BarnabasBrokerFenced
        expr: max(barnabas_fenced_brokers) > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $value }} brokers are down, or cannot reach the controllers"}
      - alert: BarnabasIsrShrinks
        # A node that stops leaves all its ISRs at once. So the shrinks must go on, and no node may have restarted.
        expr: |
          sum by (instance) (increase(barnabas_isr_shrinks_total[10m])) > 10
          unless on () sum(resets(barnabas_connections_accepted_total[10m])) > 0
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "Replicas keep falling behind {{ $labels.instance }}"}
      - alert: BarnabasDiskFillsUp
        expr: 1 - barnabas_log_directory_free_bytes / (barnabas_log_directory_size_bytes > 0) > 0.8
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.directory }} of {{ $labels.instance }} is {{ $value | humanizePercentage }} full"}
      - alert: BarnabasGroupLag
        expr: sum by (group, topic) (barnabas_group_lag{group!="barnabas.delayed.progress"} or barnabas_share_group_lag) > 100000
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "Group {{ $labels.group }} is {{ $value }} records behind in {{ $labels.topic }}"}
      - alert: BarnabasGroupLagGrows
        expr: |
          sum by (group, topic) (barnabas_group_lag{group!="barnabas.delayed.progress"} or barnabas_share_group_lag) > 1000
          and sum by (group, topic) (deriv(barnabas_group_lag[15m]) or deriv(barnabas_share_group_lag[15m])) > 0
        for: 30m
        labels: {severity: warning}
        annotations: {summary: "Group {{ $labels.group }} reads {{ $labels.topic }} more slowly than it is written"}
      - alert: BarnabasGroupRebalances
        expr: sum(rate(barnabas_group_members_expired_total[10m])) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "Members of groups keep coming and going"}
      - alert: BarnabasDeadLettersWait
        expr: sum by (group) (barnabas_share_dead_letters_waiting) > 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $value }} records of group {{ $labels.group }} wait for their dead letters"}
      - alert: BarnabasDeadLettersLost
        expr: sum by (instance) (increase(barnabas_share_dead_letters_lost_total[10m])) > 0
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} has archived {{ $value }} records without their dead letters"}
      - alert: BarnabasPartitionSkew
        expr: |
          max(barnabas_partitions_led) > 1.5 * avg(barnabas_partitions_led)
          and max(barnabas_partitions_led) >= 5 + avg(barnabas_partitions_led)
        for: 30m
        labels: {severity: warning}
        annotations: {summary: "One broker leads {{ $value }} partitions, far more than the others"}
      - alert: BarnabasSlowProduce
        expr: |
          histogram_quantile(0.99, sum by (instance, node_id, le) (rate(barnabas_request_latency_seconds_bucket{api="Produce"}[5m]))) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "1% of produce requests take over {{ $value }} s on {{ $labels.instance }}"}
      - alert: BarnabasEventLoopBusy
        expr: histogram_quantile(0.99, sum by (instance, node_id, le) (rate(barnabas_event_loop_delay_seconds_bucket[5m]))) > 0.1
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} has too little CPU"}
      - alert: BarnabasElections
        expr: changes(max(barnabas_quorum_epoch)[30m:1m]) > 3
        labels: {severity: warning}
        annotations: {summary: "The controllers keep electing new leaders"}
      - alert: BarnabasSlowMetadata
        expr: histogram_quantile(0.99, sum by (le) (rate(barnabas_quorum_commit_seconds_bucket[5m]))) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "Changes of metadata take over {{ $value }} s"}
      - alert: BarnabasUploadLag
        expr: |
          max by (instance) (barnabas_remote_copy_lag_seconds) > 900
          or max by (instance) (barnabas_remote_copy_lag_bytes) > 0.25 * min by (instance) (barnabas_log_directory_free_bytes > 0)
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "Uploads from {{ $labels.instance }} are far behind, so its disks fill up"}
      - alert: BarnabasBucketFails
        expr: |
          max by (instance) (barnabas_remote_failing_replicas) > 0
          or sum by (instance) (increase(barnabas_remote_fetch_errors_total[2m]) - increase(barnabas_remote_damaged_objects_total[2m])) > 0
        for: 5m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} cannot use the bucket of tiered storage"}
      - alert: BarnabasDamagedLog
        expr: sum by (instance) (barnabas_damaged_replicas) > 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $value }} logs on {{ $labels.instance }} are corrupt, and their repairs wait"}
      - alert: BarnabasLostRecords
        expr: sum by (instance) (barnabas_unacknowledged_losses) > 0
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} has lost {{ $value }} ranges of records with their last copy"}
      - alert: BarnabasDamagedObject
        expr: sum by (instance) (increase(barnabas_remote_damaged_objects_total[10m])) > 0
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} has met a corrupt or missing object in the bucket"}
      - alert: BarnabasMirrorStopped
        expr: sum by (link, topic) (barnabas_mirror_stopped_partitions) > 0
        labels: {severity: critical}
        annotations: {summary: "The mirror link {{ $labels.link }} has stopped copying {{ $value }} partitions of {{ $labels.topic }}"}
      - alert: BarnabasMirrorLag
        expr: max by (link) (barnabas_mirror_lag_seconds) > 60 unless max by (link) (barnabas_mirror_paused) == 1
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "The mirror link {{ $labels.link }} is {{ $value | humanizeDuration }} behind its source"}
      - alert: BarnabasCannotCompact
        expr: sum by (instance) (barnabas_uncleanable_partitions) > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $value }} corrupt logs on {{ $labels.instance }} cannot be compacted, and grow"}
      - alert: BarnabasUnusableSettings
        expr: max(barnabas_unusable_settings) > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $value }} settings cannot be used; the last good values stay in effect"}
      - alert: BarnabasConnectionsRefused
        expr: |
          sum by (instance) (increase(barnabas_connections_refused_total[10m]))
          + sum by (instance) (increase(barnabas_connections_not_accepted_total[10m])) > 0
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} has refused {{ $value }} connections"}
      - alert: BarnabasCertificateEnds
        expr: min by (instance, listener) (barnabas_certificate_end_seconds) - time() < 30 * 86400
        labels: {severity: warning}
        annotations: {summary: "The certificate of {{ $labels.listener }} on {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"}
      - alert: BarnabasAuditLogFails
        expr: barnabas_audit_log_failing > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} cannot write its audit log"}
      - alert: BarnabasHandlerFails
        expr: sum by (instance) (increase(barnabas_handler_failures_total[10m])) > 0
        labels: {severity: warning}
        annotations: {summary: "Requests to {{ $labels.instance }} failed because of a bug"}
      - alert: BarnabasConnectTaskFails
        expr: sum by (connector) (increase(barnabas_connect_task_failures_total[10m])) > 2 or sum by (connector) (barnabas_connect_task_state{state="failed"}) > 0
        for: 5m
        labels: {severity: critical}
        annotations: {summary: "A task of the connector {{ $labels.connector }} keeps failing"}
      - alert: BarnabasConnectTableOutOfSync
        expr: sum by (connector) (barnabas_connect_table_state{state=~"out_of_sync|waiting"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "{{ $value }} tables of the connector {{ $labels.connector }} need a command"}
      - alert: BarnabasConnectTaskWaits
        expr: max by (connector) (barnabas_connect_task_held_back_seconds) > 0 or max by (connector) (barnabas_connect_task_call_seconds) > 30
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "The connector {{ $labels.connector }} has waited {{ $value | humanizeDuration }} for another system"}
      # increase() misses what was counted before the first scrape. So a series that is new and above 0 counts too.
      - alert: BarnabasConnectSkipsRecords
        expr: sum by (connector) ((barnabas_connect_task_record_errors_total unless barnabas_connect_task_record_errors_total offset 10m) or increase(barnabas_connect_task_record_errors_total[10m])) > 0
        labels: {severity: warning}
        annotations: {summary: "The connector {{ $labels.connector }} has given up on {{ $value }} records"}
      - alert: BarnabasConnectWorkerLeft
        expr: barnabas_connect_member == 0
        for: 5m
        labels: {severity: critical}
        annotations: {summary: "The Connect worker {{ $labels.instance }} is not in its group, and runs no tasks"}
      - alert: BarnabasServiceDown
        expr: barnabas_service_ready == 0 or (max_over_time(barnabas_service_ready[1d]) and on (job, instance) up == 0)
        for: 5m
        labels: {severity: critical}
        annotations: {summary: "The {{ $labels.role }} at {{ $labels.instance }} is down or not ready"}
      - alert: BarnabasServiceFails
        expr: sum by (instance) (increase(barnabas_web_requests_total{status=~"5.."}[5m]) or increase(barnabas_registry_requests_total{status=~"5.."}[5m])) > 2
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.instance }} keeps answering requests with errors of its own"}
      - alert: BarnabasRegistrySkipsRecords
        expr: ((barnabas_registry_records_skipped_total unless barnabas_registry_records_skipped_total offset 10m) or increase(barnabas_registry_records_skipped_total[10m])) > 0
        labels: {severity: warning}
        annotations: {summary: "The registry {{ $labels.instance }} cannot read some records of its topic"}
      - alert: BarnabasSqlQueryFails
        expr: sum by (query) (barnabas_sql_query_state{state="ERROR"}) > 0 or sum by (query) (increase(barnabas_sql_query_restarts_total[10m])) > 2
        for: 5m
        labels: {severity: critical}
        annotations: {summary: "The query {{ $labels.query }} keeps failing"}
      - alert: BarnabasSqlDegraded
        expr: barnabas_sql_degraded > 0
        labels: {severity: critical}
        annotations: {summary: "The SQL server {{ $labels.instance }} cannot follow its command topic"}
      - alert: BarnabasSqlWithoutBrokers
        expr: barnabas_sql_broker_connections == 0
        for: 5m
        labels: {severity: critical}
        annotations: {summary: "The SQL server {{ $labels.instance }} reaches no broker, so its queries stand still"}
      - alert: BarnabasStreamsSkipsRecords
        expr: sum by (instance, query) ((barnabas_streams_bad_records_total{reason=~"undecodable|failed|missed"} unless barnabas_streams_bad_records_total offset 10m) or increase(barnabas_streams_bad_records_total{reason=~"undecodable|failed|missed"}[10m])) > 0
        labels: {severity: warning}
        annotations: {summary: "A query or an application on {{ $labels.instance }} cannot process some records"}
      - alert: BarnabasOperatorCannotWatch
        expr: barnabas_operator_failing_watches > 0
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "The operator {{ $labels.instance }} does not see the changes of some resources"}
      - alert: BarnabasResourceNotReady
        expr: sum by (kind, resource_namespace) (barnabas_operator_resources{ready="false"}) > 0
        for: 30m
        labels: {severity: warning}
        annotations: {summary: "A {{ $labels.kind }} in {{ $labels.resource_namespace }} is not ready"}
