# Alerts for Sapwood, as written by `sapwood generate alerts`. Their tests are in packaging/prometheus/sapwood.rules.test.yml.
#
# Severity: critical means act now, even at night; warning means act today.
# The job must be named sapwood, and must scrape every broker and controller. Targets with the same job, namespace and cluster
# labels form a cluster; the last two are optional. An `unless` clause keeps a symptom silent while another alert names its cause.
# Every node serves the runbooks. `runbook_url` points to one in the same cluster that is up, unless `--runbook-url` was given.
groups:
  - name: sapwood-nodes
    rules:
      # Looks back an hour, because Kubernetes removes the targets of deleted pods.
      - alert: SapwoodClusterDown
        expr: |
          group by (job, namespace, cluster) (max_over_time(up{job="sapwood"}[1h]))
          unless on (job, namespace, cluster) up{job="sapwood"} == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: No node of the cluster responds
          description: Run `sapwood cluster health`. If it fails, start all nodes, in any order. Otherwise, Prometheus cannot reach them or log in, and shows why under Status > Targets.
          runbook_url: '{{ range printf `topk(1, sapwood_http_info{job="sapwood",namespace=%q,cluster=%q,scheme=~"https?"})` $labels.namespace $labels.cluster | query }}{{ .Labels.scheme }}://{{ .Labels.instance }}/runbooks#sapwoodclusterdown{{ end }}'

      - alert: SapwoodDown
        expr: up{job="sapwood"} == 0 and on (job, namespace, cluster) up{job="sapwood"} == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: Node {{ $labels.instance }} is down or unreachable
          description: Prometheus has not been able to scrape it for five minutes.
          runbook_url: '{{ range printf `topk(1, sapwood_http_info{job="sapwood",namespace=%q,cluster=%q,scheme=~"https?"})` $labels.namespace $labels.cluster | query }}{{ .Labels.scheme }}://{{ .Labels.instance }}/runbooks#sapwooddown{{ end }}'

      - alert: SapwoodBrokerFenced
        expr: |
          max by (job, namespace, cluster, id) (sapwood_cluster_broker_fenced == 1 and ignoring (id) sapwood_active_controller == 1)
          unless on (job, namespace, cluster) (up{job="sapwood"} == 0 or sapwood_broker_state != 3)
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: Broker {{ $labels.id }} is missing from the cluster
          description: The active controller does not hear from it, although all targets of Prometheus respond. Its pod may be gone, or the network may be split.
          runbook_url: '{{ range printf `topk(1, sapwood_http_info{job="sapwood",namespace=%q,cluster=%q,scheme=~"https?"})` $labels.namespace $labels.cluster | query }}{{ .Labels.scheme }}://{{ .Labels.instance }}/runbooks#sapwoodbrokerfenced{{ end }}'

      - alert: SapwoodNotServing
        expr: sapwood_broker_state != 3
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.instance }} is running, but does not serve clients
          description: It has been {{ if eq $value 6.0 }}stopping{{ else }}starting{{ end }} for ten minutes.
          runbook_url: '{{ range printf `topk(1, sapwood_http_info{job="sapwood",namespace=%q,cluster=%q,scheme=~"https?"})` $labels.namespace $labels.cluster | query }}{{ .Labels.scheme }}://{{ .Labels.instance }}/runbooks#sapwoodnotserving{{ end }}'

      - alert: SapwoodRestarting
        expr: changes(process_start_time_seconds{job="sapwood"}[30m]) > 3
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.instance }} keeps restarting
          description: It has restarted {{ $value }} times in half an hour.
          runbook_url: '{{ range printf `topk(1, sapwood_http_info{job="sapwood",namespace=%q,cluster=%q,scheme=~"https?"})` $labels.namespace $labels.cluster | query }}{{ .Labels.scheme }}://{{ .Labels.instance }}/runbooks#sapwoodrestarting{{ end }}'

      - alert: SapwoodNoController
        expr: |
          group by (job, namespace, cluster) (up{job="sapwood"} == 1)
          unless on (job, namespace, cluster) sapwood_active_controller == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The cluster has no active controller
          description: Partitions cannot get new leaders, and topics cannot change. Start a majority of the controllers.
          runbook_url: '{{ range printf `topk(1, sapwood_http_info{job="sapwood",namespace=%q,cluster=%q,scheme=~"https?"})` $labels.namespace $labels.cluster | query }}{{ .Labels.scheme }}://{{ .Labels.instance }}/runbooks#sapwoodnocontroller{{ end }}'

      - alert: SapwoodQuorumAtRisk
        expr: |
          max by (job, namespace, cluster) (sapwood_raft_responsive_voters < sapwood_raft_voters
            and (sapwood_raft_responsive_voters - 1) * 2 <= sapwood_raft_voters)
          unless on (job, namespace, cluster) (up{job="sapwood"} == 0 or sapwood_cluster_fenced_brokers > 0)
          unless on (job, namespace, cluster) (sapwood_log_dirs_offline > 0 or sapwood_log_dir_hung > 0)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The controllers lose their majority if one more fails
          description: Only {{ $value }} voters respond to the active controller.
          runbook_url: '{{ range printf `topk(1, sapwood_http_info{job="sapwood",namespace=%q,cluster=%q,scheme=~"https?"})` $labels.namespace $labels.cluster | query }}{{ .Labels.scheme }}://{{ .Labels.instance }}/runbooks#sapwoodquorumatrisk{{ end }}'

      - alert: SapwoodClockWrong
        expr: sapwood_clock_wrong > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: The clock of {{ $labels.instance }} differs from those of the other nodes
          description: Records on this node do not expire by age until its clock agrees with the majority, so its disk may fill up.
          runbook_url: '{{ range printf `topk(1, sapwood_http_info{job="sapwood",namespace=%q,cluster=%q,scheme=~"https?"})` $labels.namespace $labels.cluster | query }}{{ .Labels.scheme }}://{{ .Labels.instance }}/runbooks#sapwoodclockwrong{{ end }}'

      - alert: SapwoodCertificateExpiresSoon
        expr: min by (job, namespace, cluster) (sapwood_certificate_expiry_timestamp_seconds > 0) - time() < 14 * 86400 >= 2 * 86400
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A certificate expires in {{ $value | humanizeDuration }}
          description: Replace its file. The node needs no restart.
          runbook_url: '{{ range printf `topk(1, sapwood_http_info{job="sapwood",namespace=%q,cluster=%q,scheme=~"https?"})` $labels.namespace $labels.cluster | query }}{{ .Labels.scheme }}://{{ .Labels.instance }}/runbooks#sapwoodcertificateexpiressoon{{ end }}'

      - alert: SapwoodCertificateExpiresNow
        expr: min by (job, namespace, cluster) (sapwood_certificate_expiry_timestamp_seconds > 0) - time() < 2 * 86400
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: A certificate {{ if lt $value 0.0 }}has expired{{ else }}expires in {{ $value | humanizeDuration }}{{ end }}
          description: Clients and other nodes reject an expired certificate. Replace its file. The node needs no restart.
          runbook_url: '{{ range printf `topk(1, sapwood_http_info{job="sapwood",namespace=%q,cluster=%q,scheme=~"https?"})` $labels.namespace $labels.cluster | query }}{{ .Labels.scheme }}://{{ .Labels.instance }}/runbooks#sapwoodcertificateexpiresnow{{ end }}'

  - name: sapwood-partitions
    rules:
      - alert: SapwoodOfflinePartitions
        expr: max by (job, namespace, cluster) (sapwood_cluster_offline_partitions) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Unavailable partitions: {{ $value }}"
          description: Clients can neither write to them nor read from them.
          runbook_url: '{{ range printf `topk(1, sapwood_http_info{job="sapwood",namespace=%q,cluster=%q,scheme=~"https?"})` $labels.namespace $labels.cluster | query }}{{ .Labels.scheme }}://{{ .Labels.instance }}/runbooks#sapwoodofflinepartitions{{ end }}'

      - alert: SapwoodUnderMinIsr
        expr: sum by (job, namespace, cluster) (sapwood_under_min_isr_partitions) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Partitions that reject writes: {{ $value }}"
          description: They have fewer in-sync replicas than min.insync.replicas requires.
          runbook_url: '{{ range printf `topk(1, sapwood_http_info{job="sapwood",namespace=%q,cluster=%q,scheme=~"https?"})` $labels.namespace $labels.cluster | query }}{{ .Labels.scheme }}://{{ .Labels.instance }}/runbooks#sapwoodunderminisr{{ end }}'

      - alert: SapwoodUnderReplicated
        expr: |
          sum by (job, namespace, cluster) (sapwood_under_replicated_partitions) > 0
          unless on (job, namespace, cluster) (up{job="sapwood"} == 0 or sapwood_cluster_fenced_brokers > 0)
          unless on (job, namespace, cluster) (sapwood_log_dirs_offline > 0 or sapwood_log_dir_hung > 0)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Under-replicated partitions: {{ $value }}"
          description: All brokers are running, but some replicas do not catch up.
          runbook_url: '{{ range printf `topk(1, sapwood_http_info{job="sapwood",namespace=%q,cluster=%q,scheme=~"https?"})` $labels.namespace $labels.cluster | query }}{{ .Labels.scheme }}://{{ .Labels.instance }}/runbooks#sapwoodunderreplicated{{ end }}'

      # The lag must also exceed the records that the leader receives in a second.
      - alert: SapwoodFollowerLag
        expr: |
          max by (job, namespace, cluster) (sapwood_follower_lag_records > 10000
            > sum without (topic) (rate(sapwood_topic_records_in_total[5m])))
          unless on (job, namespace, cluster) sapwood_under_replicated_partitions > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: A follower is {{ $value | humanize }} records behind its leader
          description: It is still in sync, so it delays consumers, and producers with acks=all.
          runbook_url: '{{ range printf `topk(1, sapwood_http_info{job="sapwood",namespace=%q,cluster=%q,scheme=~"https?"})` $labels.namespace $labels.cluster | query }}{{ .Labels.scheme }}://{{ .Labels.instance }}/runbooks#sapwoodfollowerlag{{ end }}'

      - alert: SapwoodLeaderImbalance
        expr: |
          max by (job, namespace, cluster) (sapwood_cluster_preferred_replica_imbalance / sapwood_cluster_partitions) > 0.1
          unless on (job, namespace, cluster) (up{job="sapwood"} == 0 or sapwood_cluster_fenced_brokers > 0)
          unless on (job, namespace, cluster) (sapwood_log_dirs_offline > 0 or sapwood_log_dir_hung > 0)
          unless on (job, namespace, cluster) (sapwood_under_replicated_partitions > 0 or sapwood_reassigning_partitions > 0)
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the partitions are not led by their preferred replica"
          description: Some brokers do more than their share of the work.
          runbook_url: '{{ range printf `topk(1, sapwood_http_info{job="sapwood",namespace=%q,cluster=%q,scheme=~"https?"})` $labels.namespace $labels.cluster | query }}{{ .Labels.scheme }}://{{ .Labels.instance }}/runbooks#sapwoodleaderimbalance{{ end }}'

      # A broker often wins such an election as soon as it starts, before Prometheus has seen its counter at zero.
      - alert: SapwoodUncleanElection
        expr: |
          group by (job, namespace, cluster) (increase(sapwood_unclean_elections_total[1h]) > 0
            or sapwood_unclean_elections_total > 0 and time() - process_start_time_seconds < 3600)
        labels: {severity: critical}
        annotations:
          summary: An unclean leader election may have lost records
          description: A replica that was not in sync has become a leader within the last hour.
          runbook_url: '{{ range printf `topk(1, sapwood_http_info{job="sapwood",namespace=%q,cluster=%q,scheme=~"https?"})` $labels.namespace $labels.cluster | query }}{{ .Labels.scheme }}://{{ .Labels.instance }}/runbooks#sapwooduncleanelection{{ end }}'

      - alert: SapwoodTransactionHangs
        expr: sum by (job, namespace, cluster) (sapwood_late_transaction_partitions) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Partitions with a hanging transaction: {{ $value }}"
          description: Consumers with isolation.level=read_committed cannot read past it.
          runbook_url: '{{ range printf `topk(1, sapwood_http_info{job="sapwood",namespace=%q,cluster=%q,scheme=~"https?"})` $labels.namespace $labels.cluster | query }}{{ .Labels.scheme }}://{{ .Labels.instance }}/runbooks#sapwoodtransactionhangs{{ end }}'

  - name: sapwood-disks
    rules:
      - alert: SapwoodLogDirOffline
        expr: sapwood_log_dir_offline > 0
        labels: {severity: critical}
        annotations:
          summary: Log directory {{ $labels.directory }} on {{ $labels.instance }} is offline
          description: A write or a sync has failed. Check the disk, then restart the broker.
          runbook_url: '{{ range printf `topk(1, sapwood_http_info{job="sapwood",namespace=%q,cluster=%q,scheme=~"https?"})` $labels.namespace $labels.cluster | query }}{{ .Labels.scheme }}://{{ .Labels.instance }}/runbooks#sapwoodlogdiroffline{{ end }}'

      - alert: SapwoodLogDirHangs
        expr: sapwood_log_dir_hung > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The disk of {{ $labels.directory }} on {{ $labels.instance }} does not respond
          description: A write to it has been blocked for more than a minute.
          runbook_url: '{{ range printf `topk(1, sapwood_http_info{job="sapwood",namespace=%q,cluster=%q,scheme=~"https?"})` $labels.namespace $labels.cluster | query }}{{ .Labels.scheme }}://{{ .Labels.instance }}/runbooks#sapwoodlogdirhangs{{ end }}'

      - alert: SapwoodDiskNearlyFull
        expr: sapwood_log_dir_free_bytes / sapwood_log_dir_total_bytes < 0.05
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.directory }} on {{ $labels.instance }} has only {{ $value | humanizePercentage }} free space"
          description: The broker refuses records when less than storage.min.free.bytes is free.
          runbook_url: '{{ range printf `topk(1, sapwood_http_info{job="sapwood",namespace=%q,cluster=%q,scheme=~"https?"})` $labels.namespace $labels.cluster | query }}{{ .Labels.scheme }}://{{ .Labels.instance }}/runbooks#sapwooddisknearlyfull{{ end }}'

      # Ignores disks with plenty of free space: every new topic grows until its retention takes effect.
      - alert: SapwoodDiskFullSoon
        expr: |
          sapwood_log_dir_free_bytes / sapwood_log_dir_total_bytes < 0.4 >= 0.05
          and predict_linear(sapwood_log_dir_free_bytes[6h], 86400) < 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.directory }} on {{ $labels.instance }} will be full within a day"
          description: This is a forecast from the last six hours. {{ $value | humanizePercentage }} of the disk is free.
          runbook_url: '{{ range printf `topk(1, sapwood_http_info{job="sapwood",namespace=%q,cluster=%q,scheme=~"https?"})` $labels.namespace $labels.cluster | query }}{{ .Labels.scheme }}://{{ .Labels.instance }}/runbooks#sapwooddiskfullsoon{{ end }}'

      # Refusals count for five minutes, so the disk that explains them may have been freed since.
      - alert: SapwoodDiskFullRefusals
        expr: |
          increase(sapwood_disk_full_refusals_total[5m]) > 0
          unless ignoring (directory) min_over_time(sapwood_log_dir_free_bytes[6m]) / sapwood_log_dir_total_bytes < 0.05
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} refuses records because its disk is full"
          description: Less than storage.min.free.bytes is free. Producers get KAFKA_STORAGE_ERROR and retry.
          runbook_url: '{{ range printf `topk(1, sapwood_http_info{job="sapwood",namespace=%q,cluster=%q,scheme=~"https?"})` $labels.namespace $labels.cluster | query }}{{ .Labels.scheme }}://{{ .Labels.instance }}/runbooks#sapwooddiskfullrefusals{{ end }}'

      - alert: SapwoodRecordsLost
        expr: sum without (topic, partition) (sapwood_partition_lost_records) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has lost {{ $value }} records"
          description: Files of its logs were truncated or removed while the broker was down.
          runbook_url: '{{ range printf `topk(1, sapwood_http_info{job="sapwood",namespace=%q,cluster=%q,scheme=~"https?"})` $labels.namespace $labels.cluster | query }}{{ .Labels.scheme }}://{{ .Labels.instance }}/runbooks#sapwoodrecordslost{{ end }}'

      - alert: SapwoodSegmentDamaged
        expr: |
          increase(sapwood_damaged_segments_total[12h]) > 0
          unless increase(sapwood_failed_segment_repairs_total[12h]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has found a damaged segment"
          description: The broker restores it from another replica, but the disk may be failing.
          runbook_url: '{{ range printf `topk(1, sapwood_http_info{job="sapwood",namespace=%q,cluster=%q,scheme=~"https?"})` $labels.namespace $labels.cluster | query }}{{ .Labels.scheme }}://{{ .Labels.instance }}/runbooks#sapwoodsegmentdamaged{{ end }}'

      - alert: SapwoodSegmentRepairFailed
        expr: increase(sapwood_failed_segment_repairs_total[12h]) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot repair a damaged segment"
          description: No other replica has provided an intact copy, so its records may be lost.
          runbook_url: '{{ range printf `topk(1, sapwood_http_info{job="sapwood",namespace=%q,cluster=%q,scheme=~"https?"})` $labels.namespace $labels.cluster | query }}{{ .Labels.scheme }}://{{ .Labels.instance }}/runbooks#sapwoodsegmentrepairfailed{{ end }}'

      - alert: SapwoodFlushSlow
        expr: histogram_quantile(0.99, rate(sapwood_flush_seconds_bucket[5m])) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Flushes to disk on {{ $labels.instance }} take {{ $value | humanizeDuration }} (p99)
          description: Produce requests with acks=all wait for a flush. The disk is slow or busy with other work, or the machine lacks processors.
          runbook_url: '{{ range printf `topk(1, sapwood_http_info{job="sapwood",namespace=%q,cluster=%q,scheme=~"https?"})` $labels.namespace $labels.cluster | query }}{{ .Labels.scheme }}://{{ .Labels.instance }}/runbooks#sapwoodflushslow{{ end }}'

  - name: sapwood-clients
    rules:
      - alert: SapwoodProduceErrors
        expr: |
          sum by (job, namespace, cluster) (rate(sapwood_topic_failed_produce_requests_total[2m]))
          / sum by (job, namespace, cluster) (rate(sapwood_topic_produce_requests_total[2m])) > 0.01
          unless on (job, namespace, cluster) (sapwood_cluster_offline_partitions > 0 or sapwood_under_min_isr_partitions > 0)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of produce requests fail"
          description: sapwood_response_errors_total shows the errors.
          runbook_url: '{{ range printf `topk(1, sapwood_http_info{job="sapwood",namespace=%q,cluster=%q,scheme=~"https?"})` $labels.namespace $labels.cluster | query }}{{ .Labels.scheme }}://{{ .Labels.instance }}/runbooks#sapwoodproduceerrors{{ end }}'

      - alert: SapwoodFetchErrors
        expr: |
          sum by (job, namespace, cluster) (rate(sapwood_topic_failed_fetch_requests_total[2m]))
          / sum by (job, namespace, cluster) (rate(sapwood_topic_fetch_requests_total[2m])) > 0.01
          unless on (job, namespace, cluster) (sapwood_cluster_offline_partitions > 0)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of consumers' fetch requests fail"
          description: sapwood_response_errors_total shows the errors.
          runbook_url: '{{ range printf `topk(1, sapwood_http_info{job="sapwood",namespace=%q,cluster=%q,scheme=~"https?"})` $labels.namespace $labels.cluster | query }}{{ .Labels.scheme }}://{{ .Labels.instance }}/runbooks#sapwoodfetcherrors{{ end }}'

      - alert: SapwoodProduceSlow
        expr: |
          max by (job, namespace, cluster) (histogram_quantile(0.99, rate(sapwood_request_seconds_bucket{api="Produce"}[5m]))) > 1
          unless on (job, namespace, cluster) histogram_quantile(0.99, rate(sapwood_flush_seconds_bucket[5m])) > 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Produce requests take {{ $value | humanizeDuration }} (p99)
          description: The disks are not the cause. Check the followers, the network threads and the quotas.
          runbook_url: '{{ range printf `topk(1, sapwood_http_info{job="sapwood",namespace=%q,cluster=%q,scheme=~"https?"})` $labels.namespace $labels.cluster | query }}{{ .Labels.scheme }}://{{ .Labels.instance }}/runbooks#sapwoodproduceslow{{ end }}'

      - alert: SapwoodStorageQuotaReached
        expr: |
          max by (job, namespace, cluster, topic) (sapwood_quota_used{quota="storage_bytes"} / sapwood_quota_limit) > 0.9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The storage quota of {{ $labels.topic }} is nearly used up
          description: "One broker stores {{ $value | humanizePercentage }} of it. At 100%, writes are refused."
          runbook_url: '{{ range printf `topk(1, sapwood_http_info{job="sapwood",namespace=%q,cluster=%q,scheme=~"https?"})` $labels.namespace $labels.cluster | query }}{{ .Labels.scheme }}://{{ .Labels.instance }}/runbooks#sapwoodstoragequotareached{{ end }}'

      - alert: SapwoodRequestMemoryExhausted
        expr: rate(sapwood_network_reads_paused_total[5m]) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} delays clients because too many requests are in progress"
          description: A tenant has used up its share of client.memory.max.bytes.
          runbook_url: '{{ range printf `topk(1, sapwood_http_info{job="sapwood",namespace=%q,cluster=%q,scheme=~"https?"})` $labels.namespace $labels.cluster | query }}{{ .Labels.scheme }}://{{ .Labels.instance }}/runbooks#sapwoodrequestmemoryexhausted{{ end }}'

      - alert: SapwoodFewFileDescriptorsLeft
        expr: process_open_fds{job="sapwood"} / process_max_fds{job="sapwood"} > 0.8
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its file descriptors"
          description: The broker refuses connections when none are left.
          runbook_url: '{{ range printf `topk(1, sapwood_http_info{job="sapwood",namespace=%q,cluster=%q,scheme=~"https?"})` $labels.namespace $labels.cluster | query }}{{ .Labels.scheme }}://{{ .Labels.instance }}/runbooks#sapwoodfewfiledescriptorsleft{{ end }}'

      - alert: SapwoodSeriesDropped
        expr: max by (job, namespace, cluster) (sapwood_dropped_series) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: A metrics page omits {{ $value }} series
          description: A metric has too many series. Dashboards and alerts do not see the omitted ones.
          runbook_url: '{{ range printf `topk(1, sapwood_http_info{job="sapwood",namespace=%q,cluster=%q,scheme=~"https?"})` $labels.namespace $labels.cluster | query }}{{ .Labels.scheme }}://{{ .Labels.instance }}/runbooks#sapwoodseriesdropped{{ end }}'

  # Each alert about a pipeline selects findings of the health report, whose rules are in the broker. So it agrees with
  # `sapwood doctor` and the console, and ends when an operator dismisses the finding.
  - name: sapwood-pipelines
    rules:
      - alert: SapwoodClientRefused
        expr: |
          max by (job, namespace, cluster, kind, subject) (sapwood_pipeline_problems{kind=~"refused_login|refused_access|refused_topic|refused_records|refused_join"}) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: Client {{ $labels.subject }} is refused
          description: It may be dropping its records. `sapwood doctor` names the reason and the remedy.
          runbook_url: '{{ range printf `topk(1, sapwood_http_info{job="sapwood",namespace=%q,cluster=%q,scheme=~"https?"})` $labels.namespace $labels.cluster | query }}{{ .Labels.scheme }}://{{ .Labels.instance }}/runbooks#sapwoodclientrefused{{ end }}'

      - alert: SapwoodLimitReached
        expr: |
          max by (job, namespace, cluster, kind, subject) (sapwood_pipeline_problems{kind="limit_reached"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Clients reach a limit: {{ $labels.subject }}"
          description: The broker has kept refusing them for ten minutes. `sapwood doctor` shows the command that raises the limit.
          runbook_url: '{{ range printf `topk(1, sapwood_http_info{job="sapwood",namespace=%q,cluster=%q,scheme=~"https?"})` $labels.namespace $labels.cluster | query }}{{ .Labels.scheme }}://{{ .Labels.instance }}/runbooks#sapwoodlimitreached{{ end }}'

      - alert: SapwoodLimitNear
        expr: |
          max by (job, namespace, cluster, kind, subject) (sapwood_pipeline_problems{kind="limit_near"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "A limit is nearly reached: {{ $labels.subject }}"
          description: The broker will soon refuse clients. `sapwood doctor` shows the command that raises the limit.
          runbook_url: '{{ range printf `topk(1, sapwood_http_info{job="sapwood",namespace=%q,cluster=%q,scheme=~"https?"})` $labels.namespace $labels.cluster | query }}{{ .Labels.scheme }}://{{ .Labels.instance }}/runbooks#sapwoodlimitnear{{ end }}'

      - alert: SapwoodWritesStopped
        expr: |
          max by (job, namespace, cluster, kind, subject) (sapwood_pipeline_problems{kind=~"silent_topic|silent_client"}) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.subject }} has gone silent"
          description: Its writes were steady, and have stopped. `sapwood doctor` names the last writer, and can dismiss the warning.
          runbook_url: '{{ range printf `topk(1, sapwood_http_info{job="sapwood",namespace=%q,cluster=%q,scheme=~"https?"})` $labels.namespace $labels.cluster | query }}{{ .Labels.scheme }}://{{ .Labels.instance }}/runbooks#sapwoodwritesstopped{{ end }}'

      - alert: SapwoodGroupNeverCommitted
        expr: |
          max by (job, namespace, cluster, kind, subject) (sapwood_pipeline_problems{kind="never_committed"}) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: Consumer group {{ $labels.subject }} has never committed
          description: It has members, and records are waiting. `sapwood group describe` shows the members.
          runbook_url: '{{ range printf `topk(1, sapwood_http_info{job="sapwood",namespace=%q,cluster=%q,scheme=~"https?"})` $labels.namespace $labels.cluster | query }}{{ .Labels.scheme }}://{{ .Labels.instance }}/runbooks#sapwoodgroupnevercommitted{{ end }}'

      - alert: SapwoodGroupStuck
        expr: |
          max by (job, namespace, cluster, kind, subject) (sapwood_pipeline_problems{kind=~"stuck_group|unread_topic"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Group {{ $labels.subject }} is stuck
          description: It has members, but has made no progress in a partition for ten minutes. `sapwood doctor` names the topic and the cause.
          runbook_url: '{{ range printf `topk(1, sapwood_http_info{job="sapwood",namespace=%q,cluster=%q,scheme=~"https?"})` $labels.namespace $labels.cluster | query }}{{ .Labels.scheme }}://{{ .Labels.instance }}/runbooks#sapwoodgroupstuck{{ end }}'

      - alert: SapwoodGroupStopped
        expr: |
          max by (job, namespace, cluster, kind, subject) (sapwood_pipeline_problems{kind="stopped_group"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Group {{ $labels.subject }} has no members, and records are waiting
          description: It has made no progress for ten minutes. `sapwood doctor` shows its lag, and can dismiss the warning.
          runbook_url: '{{ range printf `topk(1, sapwood_http_info{job="sapwood",namespace=%q,cluster=%q,scheme=~"https?"})` $labels.namespace $labels.cluster | query }}{{ .Labels.scheme }}://{{ .Labels.instance }}/runbooks#sapwoodgroupstopped{{ end }}'

      - alert: SapwoodGroupLagging
        expr: |
          max by (job, namespace, cluster, kind, subject) (sapwood_pipeline_problems{kind="falling_behind"}) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: Group {{ $labels.subject }} is falling behind
          description: It reads more slowly than producers write. `sapwood doctor` shows both rates, and the time that is left.
          runbook_url: '{{ range printf `topk(1, sapwood_http_info{job="sapwood",namespace=%q,cluster=%q,scheme=~"https?"})` $labels.namespace $labels.cluster | query }}{{ .Labels.scheme }}://{{ .Labels.instance }}/runbooks#sapwoodgrouplagging{{ end }}'

      - alert: SapwoodRebalanceLoop
        expr: |
          max by (job, namespace, cluster, kind, subject) (sapwood_pipeline_problems{kind="rebalance_loop"}) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: Consumer group {{ $labels.subject }} keeps rebalancing
          description: Its members keep leaving, and joining again. `sapwood doctor` names the reason.
          runbook_url: '{{ range printf `topk(1, sapwood_http_info{job="sapwood",namespace=%q,cluster=%q,scheme=~"https?"})` $labels.namespace $labels.cluster | query }}{{ .Labels.scheme }}://{{ .Labels.instance }}/runbooks#sapwoodrebalanceloop{{ end }}'

      - alert: SapwoodSlowCommits
        expr: |
          max by (job, namespace, cluster, kind, subject) (sapwood_pipeline_problems{kind="slow_commits"}) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: Consumer group {{ $labels.subject }} is limited by its commits
          description: A consumer spends most of its time waiting for them. `sapwood doctor` shows their rate.
          runbook_url: '{{ range printf `topk(1, sapwood_http_info{job="sapwood",namespace=%q,cluster=%q,scheme=~"https?"})` $labels.namespace $labels.cluster | query }}{{ .Labels.scheme }}://{{ .Labels.instance }}/runbooks#sapwoodslowcommits{{ end }}'

      - alert: SapwoodUnreadRecordsExpire
        expr: |
          max by (job, namespace, cluster, kind, subject) (sapwood_pipeline_problems{kind=~"stuck_group|stopped_group|unread_topic|never_committed|falling_behind|rebalance_loop", severity="error"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Group {{ $labels.subject }} is about to lose records
          description: Retention will soon delete records that it has not read. `sapwood doctor` shows the topic, and the time that is left.
          runbook_url: '{{ range printf `topk(1, sapwood_http_info{job="sapwood",namespace=%q,cluster=%q,scheme=~"https?"})` $labels.namespace $labels.cluster | query }}{{ .Labels.scheme }}://{{ .Labels.instance }}/runbooks#sapwoodunreadrecordsexpire{{ end }}'

      # The finding ends a minute after the loss, which is too soon for a person to see the alert.
      - alert: SapwoodUnreadRecordsDeleted
        expr: |
          max by (job, namespace, cluster, kind, subject) (max_over_time(sapwood_pipeline_problems{kind="deleted_unread"}[15m])) > 0
        labels: {severity: critical}
        annotations:
          summary: Group {{ $labels.subject }} has lost records
          description: They were deleted before it had committed them. `sapwood doctor` counts them.
          runbook_url: '{{ range printf `topk(1, sapwood_http_info{job="sapwood",namespace=%q,cluster=%q,scheme=~"https?"})` $labels.namespace $labels.cluster | query }}{{ .Labels.scheme }}://{{ .Labels.instance }}/runbooks#sapwoodunreadrecordsdeleted{{ end }}'

      - alert: SapwoodJobsFail
        expr: |
          max by (job, namespace, cluster, kind, subject) (sapwood_pipeline_problems{kind="failing_jobs"}) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: Share group {{ $labels.subject }} keeps failing its jobs
          description: Most of them are rejected, or reach the delivery limit. `sapwood doctor` shows how they fail.
          runbook_url: '{{ range printf `topk(1, sapwood_http_info{job="sapwood",namespace=%q,cluster=%q,scheme=~"https?"})` $labels.namespace $labels.cluster | query }}{{ .Labels.scheme }}://{{ .Labels.instance }}/runbooks#sapwoodjobsfail{{ end }}'

      - alert: SapwoodDeadLettersFail
        expr: |
          max by (job, namespace, cluster, kind, subject) (sapwood_pipeline_problems{kind="failing_dead_letters"}) > 0
        labels: {severity: critical}
        annotations:
          summary: Share group {{ $labels.subject }} cannot write its dead letters
          description: They hold up their partition, or are lost. `sapwood doctor` names the reason.
          runbook_url: '{{ range printf `topk(1, sapwood_http_info{job="sapwood",namespace=%q,cluster=%q,scheme=~"https?"})` $labels.namespace $labels.cluster | query }}{{ .Labels.scheme }}://{{ .Labels.instance }}/runbooks#sapwooddeadlettersfail{{ end }}'

  - name: sapwood-links
    rules:
      - alert: SapwoodLinkProblem
        expr: group by (job, namespace, cluster, link) (sapwood_link_problems > 0)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Link {{ $labels.link }} cannot copy everything
          description: Its source may be unreachable. Run `sapwood link describe {{ $labels.link }}` to see the problems.
          runbook_url: '{{ range printf `topk(1, sapwood_http_info{job="sapwood",namespace=%q,cluster=%q,scheme=~"https?"})` $labels.namespace $labels.cluster | query }}{{ .Labels.scheme }}://{{ .Labels.instance }}/runbooks#sapwoodlinkproblem{{ end }}'

      - alert: SapwoodLinkTopicStopped
        expr: max by (job, namespace, cluster, link) (sapwood_link_stopped_topics) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Topics that link {{ $labels.link }} no longer copies: {{ $value }}"
          description: They keep their records, but get no new ones from the source.
          runbook_url: '{{ range printf `topk(1, sapwood_http_info{job="sapwood",namespace=%q,cluster=%q,scheme=~"https?"})` $labels.namespace $labels.cluster | query }}{{ .Labels.scheme }}://{{ .Labels.instance }}/runbooks#sapwoodlinktopicstopped{{ end }}'

  - name: sapwood-store
    rules:
      - alert: SapwoodBackupOld
        expr: max by (job, namespace, cluster) (sapwood_remote_backup_age_seconds) > 900
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The newest consistent backup is {{ $value | humanizeDuration }} old
          description: The object store may refuse writes, or a partition may have no leader or be behind. The log of the live broker with the lowest id has the reason.
          runbook_url: '{{ range printf `topk(1, sapwood_http_info{job="sapwood",namespace=%q,cluster=%q,scheme=~"https?"})` $labels.namespace $labels.cluster | query }}{{ .Labels.scheme }}://{{ .Labels.instance }}/runbooks#sapwoodbackupold{{ end }}'

      - alert: SapwoodStoreUnconfirmed
        expr: sapwood_remote_store_unconfirmed > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} finds no backup of its cluster in the object store"
          description: It uploads nothing, so its disks may fill up. Check remote.store.url, the permissions, and the mount.
          runbook_url: '{{ range printf `topk(1, sapwood_http_info{job="sapwood",namespace=%q,cluster=%q,scheme=~"https?"})` $labels.namespace $labels.cluster | query }}{{ .Labels.scheme }}://{{ .Labels.instance }}/runbooks#sapwoodstoreunconfirmed{{ end }}'

      - alert: SapwoodForeignBackup
        expr: max by (job, namespace, cluster) (sapwood_remote_foreign_backups) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Another cluster has used the object store
          description: No records are deleted there, so it grows. Run `sapwood cluster backups` to see the other cluster.
          runbook_url: '{{ range printf `topk(1, sapwood_http_info{job="sapwood",namespace=%q,cluster=%q,scheme=~"https?"})` $labels.namespace $labels.cluster | query }}{{ .Labels.scheme }}://{{ .Labels.instance }}/runbooks#sapwoodforeignbackup{{ end }}'

      - alert: SapwoodGarbageCollectionFailing
        expr: max by (job, namespace, cluster) (sapwood_remote_failed_garbage_collections) > 2
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The garbage collection of the object store keeps failing
          description: No records are deleted there, so it grows. The log of the live broker with the lowest id has the reason.
          runbook_url: '{{ range printf `topk(1, sapwood_http_info{job="sapwood",namespace=%q,cluster=%q,scheme=~"https?"})` $labels.namespace $labels.cluster | query }}{{ .Labels.scheme }}://{{ .Labels.instance }}/runbooks#sapwoodgarbagecollectionfailing{{ end }}'

      - alert: SapwoodRemoteRecordsMissing
        expr: max by (job, namespace, cluster) (sapwood_remote_damaged_partitions) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: Records are missing from the object store
          description: No leader has uploaded them again. A lifecycle rule or a person may have deleted them. Run `sapwood doctor`.
          runbook_url: '{{ range printf `topk(1, sapwood_http_info{job="sapwood",namespace=%q,cluster=%q,scheme=~"https?"})` $labels.namespace $labels.cluster | query }}{{ .Labels.scheme }}://{{ .Labels.instance }}/runbooks#sapwoodremoterecordsmissing{{ end }}'
