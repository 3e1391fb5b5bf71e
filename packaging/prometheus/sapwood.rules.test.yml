# Tests the alerts in sapwood.rules.yml. Each test is a situation: all is well for 20 minutes, and then something happens. The
# test checks that no alert fires in the first 20 minutes, and lists every alert that fires afterwards.
# Run them with: promtool test rules packaging/prometheus/sapwood.rules.test.yml
rule_files:
  - sapwood.rules.yml

evaluation_interval: 2m

tests:
  - name: all nodes are down
    interval: 1m
    input_series:
      - {series: 'up{job="sapwood", instance="a"}', values: 1x19 0x39}
      - {series: 'up{job="sapwood", instance="b"}', values: 1x19 0x39}
      - {series: 'sapwood_active_controller{job="sapwood", instance="a"}', values: 1x19 stale}
    promql_expr_test:
      - &silent_at_first
        expr: &fired group without (job, alertstate, severity) (max_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 19m
        exp_samples: []
      - {expr: *fired, eval_time: 56m, exp_samples: [{labels: '{alertname="SapwoodClusterDown"}', value: 1}]}

  - name: all pods are gone
    interval: 1m
    input_series:
      - {series: 'up{job="sapwood", instance="a"}', values: 1x19 stale}
      - {series: 'sapwood_active_controller{job="sapwood", instance="a"}', values: 1x19 stale}
    promql_expr_test:
      - *silent_at_first
      - {expr: *fired, eval_time: 56m, exp_samples: [{labels: '{alertname="SapwoodClusterDown"}', value: 1}]}

  - name: a dead broker raises one alert, and its symptoms none
    interval: 1m
    input_series:
      - {series: 'up{job="sapwood", instance="a"}', values: 1x59}
      - {series: 'sapwood_active_controller{job="sapwood", instance="a"}', values: 1x59}
      - {series: 'up{job="sapwood", instance="b"}', values: 1x19 0x39}
      - {series: 'sapwood_cluster_broker_fenced{job="sapwood", instance="a", id="2"}', values: 0x19 1x39}
      - {series: 'sapwood_cluster_fenced_brokers{job="sapwood", instance="a"}', values: 0x19 1x39}
      - {series: 'sapwood_under_replicated_partitions{job="sapwood", instance="a"}', values: 0x19 9x39}
      - {series: 'sapwood_cluster_preferred_replica_imbalance{job="sapwood", instance="a"}', values: 0x19 9x39}
      - {series: 'sapwood_cluster_partitions{job="sapwood", instance="a"}', values: 27x59}
      - {series: 'sapwood_raft_voters{job="sapwood", instance="a"}', values: 3x59}
      - {series: 'sapwood_raft_responsive_voters{job="sapwood", instance="a"}', values: 3x19 2x39}
    promql_expr_test:
      - *silent_at_first
      - {expr: *fired, eval_time: 56m, exp_samples: [{labels: '{alertname="SapwoodDown", instance="b"}', value: 1}]}

  - name: the pod of a broker is gone
    interval: 1m
    input_series:
      - {series: 'up{job="sapwood", instance="a"}', values: 1x59}
      - {series: 'sapwood_active_controller{job="sapwood", instance="a"}', values: 1x59}
      - {series: 'up{job="sapwood", instance="b"}', values: 1x19 stale}
      - {series: 'sapwood_cluster_broker_fenced{job="sapwood", instance="a", id="2"}', values: 0x19 1x39}
      - {series: 'sapwood_cluster_fenced_brokers{job="sapwood", instance="a"}', values: 0x19 1x39}
      - {series: 'sapwood_under_replicated_partitions{job="sapwood", instance="a"}', values: 0x19 9x39}
      - {series: 'sapwood_cluster_preferred_replica_imbalance{job="sapwood", instance="a"}', values: 0x19 9x39}
      - {series: 'sapwood_cluster_partitions{job="sapwood", instance="a"}', values: 27x59}
      - {series: 'sapwood_raft_voters{job="sapwood", instance="a"}', values: 3x59}
      - {series: 'sapwood_raft_responsive_voters{job="sapwood", instance="a"}', values: 3x19 2x39}
    promql_expr_test:
      - *silent_at_first
      - {expr: *fired, eval_time: 56m, exp_samples: [{labels: '{alertname="SapwoodBrokerFenced", id="2"}', value: 1}]}

  - name: a broker recovers for a long time
    interval: 1m
    input_series:
      - {series: 'up{job="sapwood", instance="a"}', values: 1x59}
      - {series: 'sapwood_active_controller{job="sapwood", instance="a"}', values: 1x59}
      - {series: 'sapwood_broker_state{job="sapwood", instance="b"}', values: 3x19 2x39}
      - {series: 'sapwood_cluster_broker_fenced{job="sapwood", instance="a", id="2"}', values: 0x19 1x39}
      - {series: 'sapwood_cluster_fenced_brokers{job="sapwood", instance="a"}', values: 0x19 1x39}
      - {series: 'sapwood_under_replicated_partitions{job="sapwood", instance="a"}', values: 0x19 9x39}
      - {series: 'sapwood_cluster_preferred_replica_imbalance{job="sapwood", instance="a"}', values: 0x19 9x39}
      - {series: 'sapwood_cluster_partitions{job="sapwood", instance="a"}', values: 27x59}
      - {series: 'sapwood_raft_voters{job="sapwood", instance="a"}', values: 3x59}
      - {series: 'sapwood_raft_responsive_voters{job="sapwood", instance="a"}', values: 3x19 2x39}
    promql_expr_test:
      - *silent_at_first
      - {expr: *fired, eval_time: 56m, exp_samples: [{labels: '{alertname="SapwoodNotServing", instance="b"}', value: 1}]}

  - name: a rolling restart takes four minutes for each broker
    interval: 1m
    input_series:
      - {series: 'up{job="sapwood", instance="a"}', values: 1x19 0x3 1x35}
      - {series: 'up{job="sapwood", instance="b"}', values: 1x25 0x3 1x29}
      - {series: 'up{job="sapwood", instance="c"}', values: 1x31 0x3 1x23}
      - {series: 'sapwood_active_controller{job="sapwood", instance="a"}', values: 1x19 stale _x3 0x1 1x33}
      - {series: 'sapwood_active_controller{job="sapwood", instance="b"}', values: 0x20 1x4 stale _x3 0x29}
      - {series: 'sapwood_under_replicated_partitions{job="sapwood", instance="a"}', values: 0x19 9x17 0x21}
      - {series: 'sapwood_cluster_broker_fenced{job="sapwood", instance="b", id="1"}', values: 0x19 1x4 0x34}
      - {series: 'sapwood_cluster_preferred_replica_imbalance{job="sapwood", instance="a"}', values: 0x19 9x22 0x16}
      - {series: 'sapwood_cluster_partitions{job="sapwood", instance="a"}', values: 27x59}
    promql_expr_test:
      - {expr: *fired, eval_time: 56m, exp_samples: []}

  - name: a node restarts again and again
    interval: 1m
    input_series:
      - {series: 'process_start_time_seconds{job="sapwood", instance="a"}', values: 0x9 600x9 1200+60x39}
    promql_expr_test:
      - *silent_at_first
      - {expr: *fired, eval_time: 56m, exp_samples: [{labels: '{alertname="SapwoodRestarting", instance="a"}', value: 1}]}

  - name: one cluster's controller does not hide that another cluster has none
    interval: 1m
    input_series:
      - {series: 'up{job="sapwood", instance="a", cluster="x"}', values: 1x59}
      - {series: 'sapwood_active_controller{job="sapwood", instance="a", cluster="x"}', values: 1x59}
      - {series: 'up{job="sapwood", instance="b", namespace="n"}', values: 1x59}
      - {series: 'sapwood_active_controller{job="sapwood", instance="b", namespace="n"}', values: 1x59}
      - {series: 'up{job="sapwood", instance="c", cluster="y"}', values: 1x59}
      - {series: 'sapwood_active_controller{job="sapwood", instance="c", cluster="y"}', values: 1x19 0x39}
    promql_expr_test:
      - *silent_at_first
      - {expr: *fired, eval_time: 56m, exp_samples: [{labels: '{alertname="SapwoodNoController", cluster="y"}', value: 1}]}

  - name: one cluster's dead node does not hide another cluster's problem
    interval: 1m
    input_series:
      - {series: 'up{job="sapwood", instance="a", namespace="m"}', values: 1x59}
      - {series: 'sapwood_active_controller{job="sapwood", instance="a", namespace="m"}', values: 1x59}
      - {series: 'up{job="sapwood", instance="b", namespace="m"}', values: 1x19 0x39}
      - {series: 'sapwood_under_replicated_partitions{job="sapwood", instance="c", namespace="n"}', values: 0x19 9x39}
    promql_expr_test:
      - *silent_at_first
      - {expr: *fired, eval_time: 56m, exp_samples: [{labels: '{alertname="SapwoodDown", instance="b", namespace="m"}', value: 1}, {labels: '{alertname="SapwoodUnderReplicated", namespace="n"}', value: 1}]}

  - name: five voters can spare one, but not two
    interval: 1m
    input_series:
      - {series: 'sapwood_raft_voters{job="sapwood", instance="a"}', values: 5x59}
      - {series: 'sapwood_raft_responsive_voters{job="sapwood", instance="a"}', values: 4x19 3x39}
    promql_expr_test:
      - *silent_at_first
      - {expr: *fired, eval_time: 56m, exp_samples: [{labels: '{alertname="SapwoodQuorumAtRisk"}', value: 1}]}

  - name: a single voter is not at risk
    interval: 1m
    input_series:
      - {series: 'sapwood_raft_voters{job="sapwood", instance="a"}', values: 1x59}
      - {series: 'sapwood_raft_responsive_voters{job="sapwood", instance="a"}', values: 1x59}
    promql_expr_test:
      - {expr: *fired, eval_time: 56m, exp_samples: []}

  - name: a clock is wrong
    interval: 1m
    input_series:
      - {series: 'sapwood_clock_wrong{job="sapwood", instance="a"}', values: 0x19 1x39}
    promql_expr_test:
      - *silent_at_first
      - {expr: *fired, eval_time: 56m, exp_samples: [{labels: '{alertname="SapwoodClockWrong", instance="a"}', value: 1}]}

  - name: certificates expire in ten days
    interval: 1m
    input_series:
      - {series: 'sapwood_certificate_expiry_timestamp_seconds{job="sapwood", instance="a", listener="SSL"}', values: 2592000x19 864000x39}
      - {series: 'sapwood_certificate_expiry_timestamp_seconds{job="sapwood", instance="b", listener="SSL"}', values: 2592000x19 864000x39}
      - {series: 'sapwood_certificate_expiry_timestamp_seconds{job="sapwood", instance="a", listener="PLAINTEXT"}', values: 0x59}
    promql_expr_test:
      - *silent_at_first
      - {expr: *fired, eval_time: 56m, exp_samples: [{labels: '{alertname="SapwoodCertificateExpiresSoon"}', value: 1}]}

  - name: certificates expire tomorrow
    interval: 1m
    input_series:
      - {series: 'sapwood_certificate_expiry_timestamp_seconds{job="sapwood", instance="a", listener="SSL"}', values: 2592000x19 86400x39}
      - {series: 'sapwood_certificate_expiry_timestamp_seconds{job="sapwood", instance="b", listener="SSL"}', values: 2592000x19 86400x39}
      - {series: 'sapwood_certificate_expiry_timestamp_seconds{job="sapwood", instance="a", listener="PLAINTEXT"}', values: 0x59}
    promql_expr_test:
      - *silent_at_first
      - {expr: *fired, eval_time: 56m, exp_samples: [{labels: '{alertname="SapwoodCertificateExpiresNow"}', value: 1}]}

  - name: partitions are offline
    interval: 1m
    input_series:
      - {series: 'sapwood_cluster_offline_partitions{job="sapwood", instance="a"}', values: 0x19 2x39}
      - {series: 'sapwood_cluster_offline_partitions{job="sapwood", instance="b"}', values: 0x19 2x39}
      - {series: 'sapwood_topic_fetch_requests_total{job="sapwood", instance="a", topic="t"}', values: 0+100x59}
      - {series: 'sapwood_topic_failed_fetch_requests_total{job="sapwood", instance="a", topic="t"}', values: 0x3 500x15 500+10x39}
    promql_expr_test:
      - *silent_at_first
      - {expr: *fired, eval_time: 56m, exp_samples: [{labels: '{alertname="SapwoodOfflinePartitions"}', value: 1}]}

  - name: partitions reject writes
    interval: 1m
    input_series:
      - {series: 'sapwood_under_min_isr_partitions{job="sapwood", instance="a"}', values: 0x19 2x39}
      - {series: 'sapwood_under_min_isr_partitions{job="sapwood", instance="b"}', values: 0x19 2x39}
      - {series: 'sapwood_topic_produce_requests_total{job="sapwood", instance="a", topic="t"}', values: 0+100x59}
      - {series: 'sapwood_topic_failed_produce_requests_total{job="sapwood", instance="a", topic="t"}', values: 0x3 500x15 500+10x39}
    promql_expr_test:
      - *silent_at_first
      - {expr: *fired, eval_time: 56m, exp_samples: [{labels: '{alertname="SapwoodUnderMinIsr"}', value: 1}]}

  - name: replicas are out of sync
    interval: 1m
    input_series:
      - {series: 'sapwood_under_replicated_partitions{job="sapwood", instance="a"}', values: 0x19 2x39}
      - {series: 'sapwood_under_replicated_partitions{job="sapwood", instance="b"}', values: 0x19 2x39}
      - {series: 'sapwood_follower_lag_records{job="sapwood", instance="a"}', values: 0x19 90000x39}
      - {series: 'sapwood_topic_records_in_total{job="sapwood", instance="a", topic="t"}', values: 0+60x59}
    promql_expr_test:
      - *silent_at_first
      - {expr: *fired, eval_time: 56m, exp_samples: [{labels: '{alertname="SapwoodUnderReplicated"}', value: 1}]}

  - name: a follower lags by more than a second of writes
    interval: 1m
    input_series:
      - {series: 'sapwood_follower_lag_records{job="sapwood", instance="a"}', values: 20000x19 90000x39}
      - {series: 'sapwood_topic_records_in_total{job="sapwood", instance="a", topic="t"}', values: 0+3000000x59}
    promql_expr_test:
      - *silent_at_first
      - {expr: *fired, eval_time: 56m, exp_samples: [{labels: '{alertname="SapwoodFollowerLag"}', value: 1}]}

  - name: leaders do not return to their preferred replicas
    interval: 1m
    input_series:
      - {series: 'sapwood_cluster_preferred_replica_imbalance{job="sapwood", instance="a"}', values: 1x19 9x39}
      - {series: 'sapwood_cluster_partitions{job="sapwood", instance="a"}', values: 27x59}
    promql_expr_test:
      - *silent_at_first
      - {expr: *fired, eval_time: 56m, exp_samples: [{labels: '{alertname="SapwoodLeaderImbalance"}', value: 1}]}

  - name: an election is unclean
    interval: 1m
    input_series:
      - {series: 'sapwood_unclean_elections_total{job="sapwood", instance="a"}', values: 0x19 1x39}
    promql_expr_test:
      - *silent_at_first
      - {expr: *fired, eval_time: 56m, exp_samples: [{labels: '{alertname="SapwoodUncleanElection"}', value: 1}]}

  - name: a broker wins an unclean election before its first scrape
    interval: 1m
    input_series:
      - {series: 'sapwood_unclean_elections_total{job="sapwood", instance="a"}', values: _x20 1x39}
      - {series: 'process_start_time_seconds{job="sapwood", instance="a"}', values: _x20 1190x39}
    promql_expr_test:
      - *silent_at_first
      - {expr: *fired, eval_time: 56m, exp_samples: [{labels: '{alertname="SapwoodUncleanElection"}', value: 1}]}

  - name: a transaction hangs
    interval: 1m
    input_series:
      - {series: 'sapwood_late_transaction_partitions{job="sapwood", instance="a"}', values: 0x19 1x39}
    promql_expr_test:
      - *silent_at_first
      - {expr: *fired, eval_time: 56m, exp_samples: [{labels: '{alertname="SapwoodTransactionHangs"}', value: 1}]}

  - name: a disk fails
    interval: 1m
    input_series:
      - {series: 'sapwood_log_dir_offline{job="sapwood", instance="a", directory="/d"}', values: 0x19 1x39}
      - {series: 'sapwood_log_dirs_offline{job="sapwood", instance="a"}', values: 0x19 1x39}
      - {series: 'sapwood_under_replicated_partitions{job="sapwood", instance="b"}', values: 0x19 9x39}
    promql_expr_test:
      - *silent_at_first
      - {expr: *fired, eval_time: 56m, exp_samples: [{labels: '{alertname="SapwoodLogDirOffline", instance="a", directory="/d"}', value: 1}]}

  - name: a disk hangs
    interval: 1m
    input_series:
      - {series: 'sapwood_log_dir_hung{job="sapwood", instance="a", directory="/d"}', values: 0x19 1x39}
      - {series: 'sapwood_under_replicated_partitions{job="sapwood", instance="b"}', values: 0x19 9x39}
    promql_expr_test:
      - *silent_at_first
      - {expr: *fired, eval_time: 56m, exp_samples: [{labels: '{alertname="SapwoodLogDirHangs", instance="a", directory="/d"}', value: 1}]}

  - name: a disk is full
    interval: 1m
    input_series:
      - {series: 'sapwood_log_dir_free_bytes{job="sapwood", instance="a", directory="/d"}', values: 500x19 10x39}
      - {series: 'sapwood_log_dir_total_bytes{job="sapwood", instance="a", directory="/d"}', values: 1000x59}
      - {series: 'sapwood_disk_full_refusals_total{job="sapwood", instance="a"}', values: 0x19 0+5x39}
    promql_expr_test:
      - *silent_at_first
      - {expr: *fired, eval_time: 56m, exp_samples: [{labels: '{alertname="SapwoodDiskNearlyFull", instance="a", directory="/d"}', value: 1}]}

  - name: a disk fills up
    interval: 1m
    input_series:
      - {series: 'sapwood_log_dir_free_bytes{job="sapwood", instance="a", directory="/d"}', values: 420-2x59}
      - {series: 'sapwood_log_dir_total_bytes{job="sapwood", instance="a", directory="/d"}', values: 1000x59}
    promql_expr_test:
      - *silent_at_first
      - {expr: *fired, eval_time: 56m, exp_samples: [{labels: '{alertname="SapwoodDiskFullSoon", instance="a", directory="/d"}', value: 1}]}

  - name: a new disk fills up, but has plenty of free space
    interval: 1m
    input_series:
      - {series: 'sapwood_log_dir_free_bytes{job="sapwood", instance="a", directory="/d"}', values: 990-2x59}
      - {series: 'sapwood_log_dir_total_bytes{job="sapwood", instance="a", directory="/d"}', values: 1000x59}
    promql_expr_test:
      - {expr: *fired, eval_time: 56m, exp_samples: []}

  - name: a small disk reaches storage.min.free.bytes
    interval: 1m
    input_series:
      - {series: 'sapwood_log_dir_free_bytes{job="sapwood", instance="a", directory="/d"}', values: 100x59}
      - {series: 'sapwood_log_dir_total_bytes{job="sapwood", instance="a", directory="/d"}', values: 1000x59}
      - {series: 'sapwood_disk_full_refusals_total{job="sapwood", instance="a"}', values: 0x19 0+5x39}
    promql_expr_test:
      - *silent_at_first
      - {expr: *fired, eval_time: 56m, exp_samples: [{labels: '{alertname="SapwoodDiskFullRefusals", instance="a"}', value: 1}]}

  - name: freeing a full disk raises no second alert
    interval: 1m
    input_series:
      - {series: 'sapwood_log_dir_free_bytes{job="sapwood", instance="a", directory="/d"}', values: 900x19 10x9 900x29}
      - {series: 'sapwood_log_dir_total_bytes{job="sapwood", instance="a", directory="/d"}', values: 1000x59}
      - {series: 'sapwood_disk_full_refusals_total{job="sapwood", instance="a"}', values: 0x19 5+5x9 55x29}
    promql_expr_test:
      - *silent_at_first
      - {expr: *fired, eval_time: 56m, exp_samples: [{labels: '{alertname="SapwoodDiskNearlyFull", instance="a", directory="/d"}', value: 1}]}

  - name: records are lost
    interval: 1m
    input_series:
      - {series: 'sapwood_partition_lost_records{job="sapwood", instance="a", topic="t", partition="0"}', values: _x20 7x39}
      - {series: 'sapwood_partition_lost_records{job="sapwood", instance="a", topic="t", partition="1"}', values: _x20 7x39}
    promql_expr_test:
      - *silent_at_first
      - {expr: *fired, eval_time: 56m, exp_samples: [{labels: '{alertname="SapwoodRecordsLost", instance="a"}', value: 1}]}

  - name: a damaged segment is repaired
    interval: 1m
    input_series:
      - {series: 'sapwood_damaged_segments_total{job="sapwood", instance="a"}', values: 0x19 1x39}
      - {series: 'sapwood_failed_segment_repairs_total{job="sapwood", instance="a"}', values: 0x59}
    promql_expr_test:
      - *silent_at_first
      - {expr: *fired, eval_time: 56m, exp_samples: [{labels: '{alertname="SapwoodSegmentDamaged", instance="a"}', value: 1}]}

  - name: a damaged segment cannot be repaired
    interval: 1m
    input_series:
      - {series: 'sapwood_damaged_segments_total{job="sapwood", instance="a"}', values: 0x19 1x39}
      - {series: 'sapwood_failed_segment_repairs_total{job="sapwood", instance="a"}', values: 0x19 1x39}
    promql_expr_test:
      - *silent_at_first
      - {expr: *fired, eval_time: 56m, exp_samples: [{labels: '{alertname="SapwoodSegmentRepairFailed", instance="a"}', value: 1}]}

  - name: a slow disk delays producers
    interval: 1m
    input_series:
      - {series: 'sapwood_flush_seconds_bucket{job="sapwood", instance="a", le="0.5"}', values: 0+60x19 1140x39}
      - {series: 'sapwood_flush_seconds_bucket{job="sapwood", instance="a", le="5"}', values: 0+60x59}
      - {series: 'sapwood_flush_seconds_bucket{job="sapwood", instance="a", le="+Inf"}', values: 0+60x59}
      - {series: 'sapwood_request_seconds_bucket{job="sapwood", instance="a", api="Produce", le="0.5"}', values: 0+60x19 1140x39}
      - {series: 'sapwood_request_seconds_bucket{job="sapwood", instance="a", api="Produce", le="5"}', values: 0+60x59}
      - {series: 'sapwood_request_seconds_bucket{job="sapwood", instance="a", api="Produce", le="+Inf"}', values: 0+60x59}
    promql_expr_test:
      - *silent_at_first
      - {expr: *fired, eval_time: 56m, exp_samples: [{labels: '{alertname="SapwoodFlushSlow", instance="a"}', value: 1}]}

  - name: produce requests are slow
    interval: 1m
    input_series:
      - {series: 'sapwood_request_seconds_bucket{job="sapwood", instance="a", api="Produce", le="0.5"}', values: 0+60x19 1140x39}
      - {series: 'sapwood_request_seconds_bucket{job="sapwood", instance="a", api="Produce", le="5"}', values: 0+60x59}
      - {series: 'sapwood_request_seconds_bucket{job="sapwood", instance="a", api="Produce", le="+Inf"}', values: 0+60x59}
    promql_expr_test:
      - *silent_at_first
      - {expr: *fired, eval_time: 56m, exp_samples: [{labels: '{alertname="SapwoodProduceSlow"}', value: 1}]}

  - name: produce requests fail, at first only in one burst
    interval: 1m
    input_series:
      - {series: 'sapwood_topic_produce_requests_total{job="sapwood", instance="a", topic="t"}', values: 0+100x59}
      - {series: 'sapwood_topic_failed_produce_requests_total{job="sapwood", instance="a", topic="t"}', values: 0x3 500x15 500+10x39}
    promql_expr_test:
      - *silent_at_first
      - {expr: *fired, eval_time: 56m, exp_samples: [{labels: '{alertname="SapwoodProduceErrors"}', value: 1}]}

  - name: fetch requests fail, at first only in one burst
    interval: 1m
    input_series:
      - {series: 'sapwood_topic_fetch_requests_total{job="sapwood", instance="a", topic="t"}', values: 0+100x59}
      - {series: 'sapwood_topic_failed_fetch_requests_total{job="sapwood", instance="a", topic="t"}', values: 0x3 500x15 500+10x39}
    promql_expr_test:
      - *silent_at_first
      - {expr: *fired, eval_time: 56m, exp_samples: [{labels: '{alertname="SapwoodFetchErrors"}', value: 1}]}

  - name: a tenant nears its storage quota
    interval: 1m
    input_series:
      - {series: 'sapwood_quota_used{job="sapwood", instance="a", quota="storage_bytes", topic="a.*"}', values: 10x19 95x39}
      - {series: 'sapwood_quota_limit{job="sapwood", instance="a", quota="storage_bytes", topic="a.*"}', values: 100x59}
    promql_expr_test:
      - *silent_at_first
      - {expr: *fired, eval_time: 56m, exp_samples: [{labels: '{alertname="SapwoodStorageQuotaReached", topic="a.*"}', value: 1}]}

  - name: requests take up their memory
    interval: 1m
    input_series:
      - {series: 'sapwood_network_reads_paused_total{job="sapwood", instance="a"}', values: 0x19 0+120x39}
    promql_expr_test:
      - *silent_at_first
      - {expr: *fired, eval_time: 56m, exp_samples: [{labels: '{alertname="SapwoodRequestMemoryExhausted", instance="a"}', value: 1}]}

  - name: file descriptors run out
    interval: 1m
    input_series:
      - {series: 'process_open_fds{job="sapwood", instance="a"}', values: 10x19 90x39}
      - {series: 'process_max_fds{job="sapwood", instance="a"}', values: 100x59}
    promql_expr_test:
      - *silent_at_first
      - {expr: *fired, eval_time: 56m, exp_samples: [{labels: '{alertname="SapwoodFewFileDescriptorsLeft", instance="a"}', value: 1}]}

  - name: series are dropped
    interval: 1m
    input_series:
      - {series: 'sapwood_dropped_series{job="sapwood", instance="a"}', values: 0x19 5x39}
      - {series: 'sapwood_dropped_series{job="sapwood", instance="b"}', values: 0x19 5x39}
    promql_expr_test:
      - *silent_at_first
      - {expr: *fired, eval_time: 56m, exp_samples: [{labels: '{alertname="SapwoodSeriesDropped"}', value: 1}]}

  - name: a shipper has an old password
    interval: 1m
    input_series:
      - {series: 'sapwood_pipeline_problems{job="sapwood", instance="a", kind="refused_login"}', values: 0x19 stale}
      - {series: 'sapwood_pipeline_problems{job="sapwood", instance="a", kind="refused_login", severity="error", subject="logstash"}', values: _x20 1x39}
    promql_expr_test:
      - *silent_at_first
      - {expr: *fired, eval_time: 56m, exp_samples: [{labels: '{alertname="SapwoodClientRefused", kind="refused_login", subject="logstash"}', value: 1}]}

  - name: connections are refused, at first only briefly
    interval: 1m
    input_series:
      - {series: 'sapwood_pipeline_problems{job="sapwood", instance="a", kind="limit_reached", severity="error", subject="connections"}', values: _x3 1x3 stale _x12 1x39}
    promql_expr_test:
      - *silent_at_first
      - {expr: *fired, eval_time: 56m, exp_samples: [{labels: '{alertname="SapwoodLimitReached", kind="limit_reached", subject="connections"}', value: 1}]}

  - name: connections near their limit
    interval: 1m
    input_series:
      - {series: 'sapwood_pipeline_problems{job="sapwood", instance="a", kind="limit_near"}', values: 0x19 stale}
      - {series: 'sapwood_pipeline_problems{job="sapwood", instance="a", kind="limit_near", severity="warning", subject="connections"}', values: _x20 1x39}
    promql_expr_test:
      - *silent_at_first
      - {expr: *fired, eval_time: 56m, exp_samples: [{labels: '{alertname="SapwoodLimitNear", kind="limit_near", subject="connections"}', value: 1}]}

  - name: a topic goes silent
    interval: 1m
    input_series:
      - {series: 'sapwood_pipeline_problems{job="sapwood", instance="a", kind="silent_topic"}', values: 0x19 stale}
      - {series: 'sapwood_pipeline_problems{job="sapwood", instance="a", kind="silent_topic", severity="warning", subject="t"}', values: _x20 1x39}
    promql_expr_test:
      - *silent_at_first
      - {expr: *fired, eval_time: 56m, exp_samples: [{labels: '{alertname="SapwoodWritesStopped", kind="silent_topic", subject="t"}', value: 1}]}

  - name: an indexer hangs before its first commit
    interval: 1m
    input_series:
      - {series: 'sapwood_pipeline_problems{job="sapwood", instance="a", kind="never_committed"}', values: 0x19 stale}
      - {series: 'sapwood_pipeline_problems{job="sapwood", instance="a", kind="never_committed", severity="warning", subject="g"}', values: _x20 1x39}
    promql_expr_test:
      - *silent_at_first
      - {expr: *fired, eval_time: 56m, exp_samples: [{labels: '{alertname="SapwoodGroupNeverCommitted", kind="never_committed", subject="g"}', value: 1}]}

  - name: a group is stuck, at first only briefly
    interval: 1m
    input_series:
      - {series: 'sapwood_pipeline_problems{job="sapwood", instance="a", kind="stuck_group", severity="warning", subject="g"}', values: _x3 1x3 stale _x12 1x39}
    promql_expr_test:
      - *silent_at_first
      - {expr: *fired, eval_time: 56m, exp_samples: [{labels: '{alertname="SapwoodGroupStuck", kind="stuck_group", subject="g"}', value: 1}]}

  - name: the consumers of a group restart slowly, and later crash
    interval: 1m
    input_series:
      - {series: 'sapwood_pipeline_problems{job="sapwood", instance="a", kind="stopped_group", severity="warning", subject="g"}', values: _x3 1x3 stale _x12 1x39}
    promql_expr_test:
      - *silent_at_first
      - {expr: *fired, eval_time: 56m, exp_samples: [{labels: '{alertname="SapwoodGroupStopped", kind="stopped_group", subject="g"}', value: 1}]}

  - name: a group reads too slowly
    interval: 1m
    input_series:
      - {series: 'sapwood_pipeline_problems{job="sapwood", instance="a", kind="falling_behind"}', values: 0x19 stale}
      - {series: 'sapwood_pipeline_problems{job="sapwood", instance="a", kind="falling_behind", severity="warning", subject="g"}', values: _x20 1x39}
    promql_expr_test:
      - *silent_at_first
      - {expr: *fired, eval_time: 56m, exp_samples: [{labels: '{alertname="SapwoodGroupLagging", kind="falling_behind", subject="g"}', value: 1}]}

  - name: a consumer keeps exceeding max.poll.interval.ms
    interval: 1m
    input_series:
      - {series: 'sapwood_pipeline_problems{job="sapwood", instance="a", kind="rebalance_loop"}', values: 0x19 stale}
      - {series: 'sapwood_pipeline_problems{job="sapwood", instance="a", kind="rebalance_loop", severity="warning", subject="g"}', values: _x20 1x39}
    promql_expr_test:
      - *silent_at_first
      - {expr: *fired, eval_time: 56m, exp_samples: [{labels: '{alertname="SapwoodRebalanceLoop", kind="rebalance_loop", subject="g"}', value: 1}]}

  - name: a consumer commits each record
    interval: 1m
    input_series:
      - {series: 'sapwood_pipeline_problems{job="sapwood", instance="a", kind="slow_commits"}', values: 0x19 stale}
      - {series: 'sapwood_pipeline_problems{job="sapwood", instance="a", kind="slow_commits", severity="warning", subject="g"}', values: _x20 1x39}
    promql_expr_test:
      - *silent_at_first
      - {expr: *fired, eval_time: 56m, exp_samples: [{labels: '{alertname="SapwoodSlowCommits", kind="slow_commits", subject="g"}', value: 1}]}

  - name: a stuck group nears the end of its retention
    interval: 1m
    input_series:
      - {series: 'sapwood_pipeline_problems{job="sapwood", instance="a", kind="stuck_group", severity="warning", subject="g"}', values: _x20 1x19 stale}
      - {series: 'sapwood_pipeline_problems{job="sapwood", instance="a", kind="stuck_group", severity="error", subject="g"}', values: _x40 1x19}
    promql_expr_test:
      - *silent_at_first
      - expr: *fired
        eval_time: 56m
        exp_samples:
          - {labels: '{alertname="SapwoodGroupStuck", kind="stuck_group", subject="g"}', value: 1}
          - {labels: '{alertname="SapwoodUnreadRecordsExpire", kind="stuck_group", subject="g"}', value: 1}

  - name: a group loses unread records once
    interval: 1m
    input_series:
      - {series: 'sapwood_pipeline_problems{job="sapwood", instance="a", kind="deleted_unread", severity="error", subject="g"}', values: _x49 1 stale}
    promql_expr_test:
      - *silent_at_first
      - {expr: *fired, eval_time: 56m, exp_samples: [{labels: '{alertname="SapwoodUnreadRecordsDeleted", kind="deleted_unread", subject="g"}', value: 1}]}

  - name: a worker rejects every job
    interval: 1m
    input_series:
      - {series: 'sapwood_pipeline_problems{job="sapwood", instance="a", kind="failing_jobs"}', values: 0x19 stale}
      - {series: 'sapwood_pipeline_problems{job="sapwood", instance="a", kind="failing_jobs", severity="warning", subject="g"}', values: _x20 1x39}
    promql_expr_test:
      - *silent_at_first
      - {expr: *fired, eval_time: 56m, exp_samples: [{labels: '{alertname="SapwoodJobsFail", kind="failing_jobs", subject="g"}', value: 1}]}

  - name: a dead letter topic is offline
    interval: 1m
    input_series:
      - {series: 'sapwood_pipeline_problems{job="sapwood", instance="a", kind="failing_dead_letters"}', values: 0x19 stale}
      - {series: 'sapwood_pipeline_problems{job="sapwood", instance="a", kind="failing_dead_letters", severity="error", subject="g"}', values: _x20 1x39}
    promql_expr_test:
      - *silent_at_first
      - {expr: *fired, eval_time: 56m, exp_samples: [{labels: '{alertname="SapwoodDeadLettersFail", kind="failing_dead_letters", subject="g"}', value: 1}]}

  - name: the source of a link is unreachable, at first only briefly
    interval: 1m
    input_series:
      - {series: 'sapwood_link_problems{job="sapwood", instance="a", link="kafka"}', values: 0x3 2x3 0x11 2x39}
      - {series: 'sapwood_link_problems{job="sapwood", instance="b", link="kafka"}', values: 0x19 1x39}
    promql_expr_test:
      - *silent_at_first
      - {expr: *fired, eval_time: 56m, exp_samples: [{labels: '{alertname="SapwoodLinkProblem", link="kafka"}', value: 1}]}

  - name: a link stops copying a topic
    interval: 1m
    input_series:
      - {series: 'sapwood_link_stopped_topics{job="sapwood", instance="a", link="kafka"}', values: 0x19 1x39}
      - {series: 'sapwood_link_stopped_topics{job="sapwood", instance="b", link="kafka"}', values: 0x19 1x39}
    promql_expr_test:
      - *silent_at_first
      - {expr: *fired, eval_time: 56m, exp_samples: [{labels: '{alertname="SapwoodLinkTopicStopped", link="kafka"}', value: 1}]}

  - name: backups fail
    interval: 1m
    input_series:
      - {series: 'sapwood_remote_backup_age_seconds{job="sapwood", instance="a"}', values: 30x19 60+60x39}
      - {series: 'sapwood_remote_backup_age_seconds{job="sapwood", instance="b"}', values: 0x59}
    promql_expr_test:
      - *silent_at_first
      - {expr: *fired, eval_time: 56m, exp_samples: [{labels: '{alertname="SapwoodBackupOld"}', value: 1}]}

  - name: a broker starts, and later loses its folder
    interval: 1m
    input_series:
      - {series: 'sapwood_remote_store_unconfirmed{job="sapwood", instance="a"}', values: 1x2 0x16 1x39}
    promql_expr_test:
      - *silent_at_first
      - {expr: *fired, eval_time: 56m, exp_samples: [{labels: '{alertname="SapwoodStoreUnconfirmed", instance="a"}', value: 1}]}

  - name: a new backup briefly looks foreign, and later another cluster uses the store
    interval: 1m
    input_series:
      - {series: 'sapwood_remote_foreign_backups{job="sapwood", instance="a"}', values: 0x3 1x1 0x13 2x39}
      - {series: 'sapwood_remote_foreign_backups{job="sapwood", instance="b"}', values: 0x19 2x39}
    promql_expr_test:
      - *silent_at_first
      - {expr: *fired, eval_time: 56m, exp_samples: [{labels: '{alertname="SapwoodForeignBackup"}', value: 1}]}

  - name: one garbage collection fails, and later all do
    interval: 1m
    input_series:
      - {series: 'sapwood_remote_failed_garbage_collections{job="sapwood", instance="a"}', values: 1x19 3x39}
    promql_expr_test:
      - *silent_at_first
      - {expr: *fired, eval_time: 56m, exp_samples: [{labels: '{alertname="SapwoodGarbageCollectionFailing"}', value: 1}]}

  - name: a run is repaired, and later one is lost
    interval: 1m
    input_series:
      - {series: 'sapwood_remote_damaged_partitions{job="sapwood", instance="a"}', values: 0x3 1x1 0x23 1x29}
    promql_expr_test:
      - *silent_at_first
      - {expr: *fired, eval_time: 56m, exp_samples: [{labels: '{alertname="SapwoodRemoteRecordsMissing"}', value: 1}]}
