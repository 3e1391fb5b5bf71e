//! The definitions of all metrics.
//!
//! Names follow Prometheus' conventions: `sapwood_`, the thing that is measured, its base unit, and
//! `_total` for counters. Aliases are the names that dashboards made for Kafka use.

use protocol::extension::Limit;

use super::choices::{CloseReason, MemoryCategory, RefuseReason};
use super::counter::{Counter, Gauge, ShardedCounter};
use super::definition::{
    MetricDefinition, MetricKind, counted, exporter, exporter_as, jmx, jmx_as, jmx_untyped,
    observed,
};
use super::family::{ByApi, ByChoice, ByError, Metric};
use super::histogram::Histogram;
use super::jmx_only::JMX_ONLY;
use super::page::Page;
use super::queues::{self, QueueMetrics};
use super::traffic::TrafficCounter;

counted! {
    /// The counters of a topic, which all its partitions share.
    TopicMetrics, &["topic"];

    /// Records appended by producers.
    records_in: Counter = "sapwood_topic_records_in_total", jmx("kafka_server_brokertopicmetrics_messagesin_total");
    /// Bytes of record batches appended by producers, as they are stored.
    bytes_in: TrafficCounter = "sapwood_topic_bytes_in_total", jmx("kafka_server_brokertopicmetrics_bytesin_total");
    /// Bytes of record batches sent to consumers, excluding replication.
    bytes_out: TrafficCounter = "sapwood_topic_bytes_out_total", jmx("kafka_server_brokertopicmetrics_bytesout_total");
    /// Bytes of record batches that were rejected because they were too large.
    bytes_rejected: Counter = "sapwood_topic_bytes_rejected_total", jmx("kafka_server_brokertopicmetrics_bytesrejected_total");
    /// Produce requests, counted once per partition.
    produce_requests: Counter = "sapwood_topic_produce_requests_total", jmx("kafka_server_brokertopicmetrics_totalproducerequests_total");
    /// Fetch requests from consumers, counted once per partition. Unlike in Kafka, requests from
    /// followers and the idle partitions of a fetch session are not counted.
    fetch_requests: Counter = "sapwood_topic_fetch_requests_total", jmx("kafka_server_brokertopicmetrics_totalfetchrequests_total");
    /// Produce requests that failed, counted once per partition.
    failed_produce_requests: Counter = "sapwood_topic_failed_produce_requests_total", jmx("kafka_server_brokertopicmetrics_failedproducerequests_total");
    /// Fetch requests from consumers that failed, counted once per partition.
    failed_fetch_requests: Counter = "sapwood_topic_failed_fetch_requests_total", jmx("kafka_server_brokertopicmetrics_failedfetchrequests_total");
    /// Fetch requests from share groups, counted once for each partition with records,
    /// acknowledgements or an error.
    share_fetch_requests: Counter = "sapwood_topic_share_fetch_requests_total", jmx("kafka_server_brokertopicmetrics_totalsharefetchrequests_total");
    /// Requests with acknowledgements from share groups, counted once per partition.
    share_acknowledge_requests: Counter = "sapwood_topic_share_acknowledge_requests_total", jmx("kafka_server_brokertopicmetrics_totalshareacknowledgementrequests_total");
    /// Fetch requests from share groups that failed, counted once per partition.
    failed_share_fetch_requests: Counter = "sapwood_topic_failed_share_fetch_requests_total", jmx("kafka_server_brokertopicmetrics_failedsharefetchrequests_total");
    /// Requests whose acknowledgements failed, counted once per partition.
    failed_share_acknowledge_requests: Counter = "sapwood_topic_failed_share_acknowledge_requests_total", jmx("kafka_server_brokertopicmetrics_failedshareacknowledgementrequests_total");
    /// Records from producers before Kafka 0.11, which were converted to record batches.
    produce_conversions: Counter = "sapwood_topic_produce_conversions_total", jmx("kafka_server_brokertopicmetrics_producemessageconversions_total");
    /// Records that were converted for consumers before Kafka 0.11.
    fetch_conversions: Counter = "sapwood_topic_fetch_conversions_total", jmx("kafka_server_brokertopicmetrics_fetchmessageconversions_total");
}

counted! {
    /// The counters of a listener.
    ListenerMetrics, &["listener"];

    /// Open connections.
    connections: Gauge = "sapwood_connections", jmx("kafka_server_socket_server_metrics_connection_count");
    /// Accepted connections.
    connections_accepted: Counter = "sapwood_connections_accepted_total";
    /// The time at which the listener's certificate expires, in seconds since 1970; 0 if it has
    /// none.
    certificate_expiry: Gauge = "sapwood_certificate_expiry_timestamp_seconds";
    /// Bytes read from connections.
    bytes_received: ShardedCounter = "sapwood_network_received_bytes_total";
    /// Bytes written to connections.
    bytes_sent: ShardedCounter = "sapwood_network_sent_bytes_total";
    /// Refused connections, by the limit that was reached.
    connections_refused: ByChoice<RefuseReason, Counter> = "sapwood_connections_refused_total";
    /// Closed connections, by reason.
    connections_closed: ByChoice<CloseReason, Counter> = "sapwood_connections_closed_total";
}

counted! {
    /// The counters of a link on this broker. They restart from zero when its definition changes.
    LinkMetrics, &["link"];

    /// Bytes of record batches that were copied from the source.
    copied_bytes: Counter = "sapwood_link_copied_bytes_total";
    /// Failed attempts to copy a partition. A few are normal when a leader changes.
    errors: Counter = "sapwood_link_errors_total";
    /// Records that were removed from the copy because the source had lost them.
    truncated_records: Counter = "sapwood_link_truncated_records_total";
}

impl LinkMetrics {
    /// Adds the counters to a page. They belong to the link, so they disappear with it.
    pub fn report(&self, link: &str, page: &mut Page) {
        self.write(&[link], page);
    }
}

counted! {
    /// The counters of the whole broker.
    Totals, &[];

    /// Requests received, by API.
    requests: ByApi<ShardedCounter> = "sapwood_requests_total", jmx_as("kafka_network_requestmetrics_requests_total", &["request"]);
    /// The duration of requests by API, from the last byte received until the response is handed to
    /// the socket. Long polls are slow by design.
    request_seconds: ByApi<Histogram> = "sapwood_request_seconds";
    /// Errors in responses, by code. A response counts once for each partition with an error.
    errors: ByError<Counter> = "sapwood_response_errors_total", jmx("kafka_network_requestmetrics_errors_total");
    /// The memory that the memory pools of all tenants hold, by purpose.
    memory_pool_bytes: ByChoice<MemoryCategory, Gauge> = "sapwood_memory_pool_bytes";
    /// Requests and connections that a limit on memory or connections has refused. `sapwood doctor`
    /// names the tenant and the remedy.
    limit_refusals: ByChoice<Limit, Counter> = "sapwood_limit_refusals_total";
    /// Idle producer ids that partitions have forgotten before `producer.id.expiration.ms`, because
    /// their tenant was short of memory.
    producers_evicted: Counter = "sapwood_producer_ids_evicted_total";
    /// The number of times that a connection was paused because its tenant had no headroom within
    /// `client.memory.max.bytes`.
    reads_paused: Counter = "sapwood_network_reads_paused_total";
    /// Produce requests that are waiting for replicas or for the disk.
    waiting_produces: Gauge = "sapwood_waiting_produce_requests", jmx("kafka_server_delayedoperationpurgatory_produce_purgatorysize");
    /// Fetch requests that are waiting for records.
    waiting_fetches: Gauge = "sapwood_waiting_fetch_requests", jmx("kafka_server_delayedoperationpurgatory_fetch_purgatorysize");
    /// The duration of syncs: writes to the journal, and flushes of log files.
    flush_seconds: Histogram = "sapwood_flush_seconds";
    /// Failed flushes. Unless the disk is full, a failure takes the log directory offline until the
    /// broker is restarted.
    flush_failures: Counter = "sapwood_flush_failures_total";
    /// Small appends that needed a sync of their own, usually because the journal was full or the
    /// limit of open files was too low.
    journal_misses: Counter = "sapwood_journal_misses_total";
    /// The number of times that a fetch has checked a partition for records. A fetch session skips
    /// idle partitions.
    fetch_partition_checks: ShardedCounter = "sapwood_fetch_partition_checks_total";
    /// Attempts to read from the object store that found their chunk or index in the cache.
    remote_cache_hits: Counter = "sapwood_remote_cache_hits_total";
    /// Attempts to read from the object store that had to wait for a load, or found that it had
    /// failed.
    remote_cache_misses: Counter = "sapwood_remote_cache_misses_total";
    /// The memory of the cache for the object store, including loads in progress.
    /// `remote.cache.bytes` limits it.
    remote_cache_bytes: Gauge = "sapwood_remote_cache_bytes";
    /// The remote segments that this broker has uploaded again, because they were missing or
    /// damaged in the object store.
    remote_repaired_segments: Counter = "sapwood_remote_repaired_segments_total";
    /// Reads from memory.
    resident_reads: ShardedCounter = "sapwood_reads_resident_total";
    /// Reads from disk.
    cold_reads: Counter = "sapwood_reads_cold_total";
    /// Produce requests that were rejected because less than `storage.min.free.bytes` was free.
    disk_full_refusals: Counter = "sapwood_disk_full_refusals_total";
    /// Produce requests that were rejected because a topic has reached its quota `storage_bytes`,
    /// counted once per partition.
    storage_quota_refusals: Counter = "sapwood_storage_quota_refusals_total";
    /// Records that this leader has deleted before their retention time, because a replica's disk
    /// was under pressure.
    records_deleted_early: Counter = "sapwood_records_deleted_early_total";
    /// Deleted topics that this broker has purged before `topic.delete.delay.ms`, because live
    /// topics needed their space.
    topics_purged_early: Counter = "sapwood_topics_purged_early_total";
    /// Segments deleted by retention.
    segments_deleted: Counter = "sapwood_segments_deleted_total";
    /// The number of times that a maintenance task, such as retention or the cleaner, has checked a
    /// partition. These tasks skip idle partitions.
    maintenance_partition_checks: Counter = "sapwood_maintenance_partition_checks_total";
    /// Segments that were found damaged on disk. A segment counts again in each pass of the
    /// scrubber until it is repaired.
    damaged_segments: Counter = "sapwood_damaged_segments_total";
    /// Damaged segments that were restored from another replica.
    repaired_segments: Counter = "sapwood_repaired_segments_total";
    /// Attempts to restore a damaged segment from another replica that failed.
    failed_repairs: Counter = "sapwood_failed_segment_repairs_total";
    /// Bytes written to the object store, in remote segments and backups.
    remote_copy_bytes: Counter = "sapwood_remote_copy_bytes_total", jmx("kafka_server_brokertopicmetrics_remotecopybytes_total");
    /// Requests that write an object to the store.
    remote_copy_requests: Counter = "sapwood_remote_copy_requests_total", jmx("kafka_server_brokertopicmetrics_remotecopyrequests_total");
    /// Requests that failed to write an object.
    remote_copy_errors: Counter = "sapwood_remote_copy_errors_total", jmx("kafka_server_brokertopicmetrics_remotecopyerrors_total");
    /// Bytes read from the object store.
    remote_fetch_bytes: Counter = "sapwood_remote_fetch_bytes_total", jmx("kafka_server_brokertopicmetrics_remotefetchbytes_total");
    /// Requests that read from an object in the store.
    remote_fetch_requests: Counter = "sapwood_remote_fetch_requests_total", jmx("kafka_server_brokertopicmetrics_remotefetchrequests_total");
    /// Requests that failed to read from an object.
    remote_fetch_errors: Counter = "sapwood_remote_fetch_errors_total", jmx("kafka_server_brokertopicmetrics_remotefetcherrors_total");
    /// Requests that delete an object from the store.
    remote_delete_requests: Counter = "sapwood_remote_delete_requests_total", jmx("kafka_server_brokertopicmetrics_remotedeleterequests_total");
    /// Requests that failed to delete an object.
    remote_delete_errors: Counter = "sapwood_remote_delete_errors_total", jmx("kafka_server_brokertopicmetrics_remotedeleteerrors_total");
    /// Listings of the object store. Each needs one request per thousand objects.
    remote_list_requests: Counter = "sapwood_remote_list_requests_total";
    /// Listings of the object store that failed.
    remote_list_errors: Counter = "sapwood_remote_list_errors_total";
    /// The duration of requests to the object store, and of its listings.
    remote_request_seconds: Histogram = "sapwood_remote_request_seconds";
    /// Bytes of record batches that this broker copied from leaders.
    replication_bytes_in: ShardedCounter = "sapwood_replication_bytes_in_total", jmx("kafka_server_brokertopicmetrics_replicationbytesin_total");
    /// Bytes of record batches that this broker sent to followers.
    replication_bytes_out: ShardedCounter = "sapwood_replication_bytes_out_total", jmx("kafka_server_brokertopicmetrics_replicationbytesout_total");
    /// The part of `sapwood_replication_bytes_in_total` that was copied to replicas that a
    /// reassignment is adding.
    reassignment_bytes_in: Counter = "sapwood_reassignment_bytes_in_total", jmx("kafka_server_brokertopicmetrics_reassignmentbytesin_total");
    /// The part of `sapwood_replication_bytes_out_total` that was sent to replicas that a
    /// reassignment is adding.
    reassignment_bytes_out: Counter = "sapwood_reassignment_bytes_out_total", jmx("kafka_server_brokertopicmetrics_reassignmentbytesout_total");
    /// The number of times that a partition led by this broker lost an in-sync replica.
    isr_shrinks: Counter = "sapwood_isr_shrinks_total", jmx("kafka_server_replicamanager_isrshrinks_total");
    /// The number of times that a partition led by this broker gained an in-sync replica.
    isr_expands: Counter = "sapwood_isr_expands_total", jmx("kafka_server_replicamanager_isrexpands_total");
    /// The number of times that this broker has checked whether the ISR of a partition must change.
    /// It does not check idle partitions.
    isr_checks: Counter = "sapwood_isr_checks_total";
    /// Unclean elections that this broker won: it was neither in sync nor an eligible leader
    /// replica (KIP-966), so records may be lost.
    unclean_elections: Counter = "sapwood_unclean_elections_total", jmx("kafka_controller_controllerstats_uncleanleaderelections_total");
    /// Rebalances of consumer groups: the number of generations that have begun.
    group_rebalances: Counter = "sapwood_group_rebalances_total";
}

observed! {
    /// The version of the broker, as a label; always 1.
    BUILD_INFO: Gauge ["version"] = "sapwood_build_info";
    /// The scheme of this HTTP port, `http` or `https`, as a label; always 1. The alerts use it to
    /// link to the runbooks.
    HTTP_INFO: Gauge ["scheme"] = "sapwood_http_info";
    /// Background tasks that were restarted after a panic. The log has the task's name and the
    /// cause.
    TASK_RESTARTS: Counter [] = "sapwood_task_restarts_total";
    /// Series that are missing from this page because a metric had too many.
    DROPPED_SERIES: Gauge [] = "sapwood_dropped_series";
    /// Items that have no series on this page because of `metrics.partitions.max` or
    /// `metrics.group.offsets.max`, by kind: `partition`, `topic`, `group`, `offset` (of a group)
    /// or `queue` (a share group in a topic).
    OMITTED: Gauge ["kind"] = "sapwood_omitted_items";
    /// The state of the broker: 2 starting or recovering, 3 running, 6 stopping, as in Kafka.
    BROKER_STATE: Gauge [] = "sapwood_broker_state", jmx("kafka_server_kafkaserver_brokerstate");

    /// Partitions on this broker.
    PARTITIONS: Gauge [] = "sapwood_partitions", jmx("kafka_server_replicamanager_partitioncount");
    /// Partitions led by this broker.
    LEADERS: Gauge [] = "sapwood_leader_partitions", jmx("kafka_server_replicamanager_leadercount");
    /// Partitions led by this broker that have fewer in-sync replicas than their replication
    /// factor. A reassignment does not raise the replication factor until it completes (KIP-352).
    UNDER_REPLICATED: Gauge [] = "sapwood_under_replicated_partitions", jmx("kafka_server_replicamanager_underreplicatedpartitions");
    /// Partitions led by this broker that are being reassigned.
    REASSIGNING: Gauge [] = "sapwood_reassigning_partitions", jmx("kafka_server_replicamanager_reassigningpartitions");
    /// The largest lag of a follower in the partitions led by this broker, in records. Excludes
    /// replicas that a reassignment is adding, and followers that have not fetched since the leader
    /// was elected or since they fell out of sync.
    FOLLOWER_LAG: Gauge [] = "sapwood_follower_lag_records";
    /// Partitions led by this broker that have fewer in-sync replicas than `min.insync.replicas`
    /// requires.
    UNDER_MIN_ISR: Gauge [] = "sapwood_under_min_isr_partitions", jmx("kafka_server_replicamanager_underminisrpartitioncount");
    /// Partitions led by this broker that have exactly as many in-sync replicas as
    /// `min.insync.replicas` requires.
    AT_MIN_ISR: Gauge [] = "sapwood_at_min_isr_partitions", jmx("kafka_server_replicamanager_atminisrpartitioncount");
    /// 1 if a partition led by this broker has fewer in-sync replicas than `min.insync.replicas`
    /// requires, otherwise 0.
    PARTITION_UNDER_MIN_ISR: Gauge ["topic", "partition"] = "sapwood_partition_under_min_isr", jmx("kafka_cluster_partition_underminisr");
    /// 1 if a partition led by this broker has exactly as many in-sync replicas as
    /// `min.insync.replicas` requires, otherwise 0.
    PARTITION_AT_MIN_ISR: Gauge ["topic", "partition"] = "sapwood_partition_at_min_isr", jmx("kafka_cluster_partition_atminisr");
    /// The size of a partition's log.
    PARTITION_SIZE: Gauge ["topic", "partition"] = "sapwood_partition_size_bytes", jmx("kafka_log_log_size");
    /// The log start offset of a partition: the first one that can be read.
    PARTITION_START: Gauge ["topic", "partition"] = "sapwood_partition_start_offset", jmx("kafka_log_log_logstartoffset"), exporter("kafka_topic_partition_oldest_offset");
    /// The log end offset of a partition: the one that its next record will get.
    PARTITION_END: Gauge ["topic", "partition"] = "sapwood_partition_end_offset", jmx("kafka_log_log_logendoffset");
    /// The high watermark of a partition: the offset up to which consumers can read.
    PARTITION_HIGH_WATERMARK: Gauge ["topic", "partition"] = "sapwood_partition_high_watermark", exporter("kafka_topic_partition_current_offset");
    /// The offset up to which a partition is on disk, in its segments or in the journal.
    PARTITION_FLUSHED: Gauge ["topic", "partition"] = "sapwood_partition_flushed_offset";
    /// Records of a partition that had been flushed to disk, but were missing when the broker
    /// started. Only reported for partitions with missing records.
    PARTITION_LOST: Gauge ["topic", "partition"] = "sapwood_partition_lost_records";
    /// Segments of a partition.
    PARTITION_SEGMENTS: Gauge ["topic", "partition"] = "sapwood_partition_segments", jmx("kafka_log_log_numlogsegments");
    /// The size of the records that wait for their upload to the object store, in the partitions
    /// led by this broker.
    REMOTE_COPY_LAG: Gauge [] = "sapwood_remote_copy_lag_bytes", jmx("kafka_server_brokertopicmetrics_remotecopylagbytes");
    /// The size of the records in the object store, in the partitions led by this broker. Of a
    /// topic that is not tiered, it may include only the uploads since the last election.
    REMOTE_LOG_SIZE: Gauge [] = "sapwood_remote_log_size_bytes", jmx("kafka_server_brokertopicmetrics_remotelogsizebytes");

    /// The free space on the file system of a log directory.
    DISK_FREE: Gauge ["directory"] = "sapwood_log_dir_free_bytes";
    /// The size of the file system of a log directory.
    DISK_TOTAL: Gauge ["directory"] = "sapwood_log_dir_total_bytes";
    /// 1 if a log directory is offline, otherwise 0.
    DIR_OFFLINE: Gauge ["directory"] = "sapwood_log_dir_offline", jmx_as("kafka_log_logmanager_logdirectoryoffline", &["logDirectory"]);
    /// 1 if the disk of a log directory has not completed a write for `broker.session.timeout.ms`,
    /// otherwise 0. A single broker does not check this.
    DIR_HUNG: Gauge ["directory"] = "sapwood_log_dir_hung";
    /// The share of the last ten seconds or so in which appends to a log directory were waiting for
    /// syncs that took more than 20 ms, unless they mostly waited for a processor. Near 1, the disk
    /// limits the producers.
    DIR_SATURATION: Gauge ["directory"] = "sapwood_log_dir_saturation_ratio";
    /// The size of the write-ahead journal of a log directory. It grows as needed, up to 256 MiB.
    DIR_JOURNAL: Gauge ["directory"] = "sapwood_log_dir_journal_bytes";
    /// Log directories that are offline.
    DIRS_OFFLINE: Gauge [] = "sapwood_log_dirs_offline", jmx("kafka_log_logmanager_offlinelogdirectorycount");

    /// The time by which this node's clock is ahead of the other nodes' clocks; negative if it is
    /// behind, 0 if there are no other nodes.
    CLOCK_AHEAD: Gauge [] = "sapwood_clock_ahead_seconds";
    /// 1 if this node has stopped deleting records by age because its clock differs from the others
    /// by minutes, otherwise 0.
    CLOCK_WRONG: Gauge [] = "sapwood_clock_wrong";

    /// The time since the newest consistent backup was up to date. Only the live broker with the
    /// lowest id knows it; the others report 0, as do those without an object store.
    BACKUP_AGE: Gauge [] = "sapwood_remote_backup_age_seconds";
    /// Backups of other clusters in the object store. While there is one, this cluster deletes no
    /// records there.
    FOREIGN_BACKUPS: Gauge [] = "sapwood_remote_foreign_backups";
    /// The number of garbage collections in a row that have failed. Only the live broker with the
    /// lowest id collects garbage.
    FAILED_COLLECTIONS: Gauge [] = "sapwood_remote_failed_garbage_collections";
    /// The number of partitions in the cluster with records that no intact object in the store has.
    DAMAGED_IN_STORE: Gauge [] = "sapwood_remote_damaged_partitions";
    /// 1 if this broker uploads nothing because it cannot read a backup of its cluster in the
    /// object store, otherwise 0.
    STORE_UNCONFIRMED: Gauge [] = "sapwood_remote_store_unconfirmed";

    /// 1 if this node is the active controller, otherwise 0.
    ACTIVE_CONTROLLER: Gauge [] = "sapwood_active_controller", jmx("kafka_controller_kafkacontroller_activecontrollercount");
    /// Topics in the cluster.
    TOPICS: Gauge [] = "sapwood_cluster_topics", jmx("kafka_controller_kafkacontroller_globaltopiccount");
    /// Partitions in the cluster.
    CLUSTER_PARTITIONS: Gauge [] = "sapwood_cluster_partitions", jmx("kafka_controller_kafkacontroller_globalpartitioncount");
    /// Partitions in the cluster that are unavailable: they have no leader, or this broker leads
    /// them but their log is not open or has failed.
    OFFLINE_PARTITIONS: Gauge [] = "sapwood_cluster_offline_partitions", jmx("kafka_controller_kafkacontroller_offlinepartitionscount");
    /// Partitions in the cluster that are not led by their preferred replica.
    PREFERRED_IMBALANCE: Gauge [] = "sapwood_cluster_preferred_replica_imbalance", jmx("kafka_controller_kafkacontroller_preferredreplicaimbalancecount");
    /// Brokers that are registered and not fenced.
    BROKERS: Gauge [] = "sapwood_cluster_brokers", jmx("kafka_controller_kafkacontroller_activebrokercount"), exporter("kafka_brokers");
    /// Brokers that are fenced: they are down, starting, or disconnected from the active
    /// controller.
    FENCED_BROKERS: Gauge [] = "sapwood_cluster_fenced_brokers", jmx("kafka_controller_kafkacontroller_fencedbrokercount");
    /// A registered broker, with its address as a label; always 1.
    BROKER_INFO: Gauge ["id", "address"] = "sapwood_cluster_broker_info", exporter("kafka_broker_info");
    /// 1 if a registered broker is fenced, otherwise 0.
    BROKER_FENCED: Gauge ["id"] = "sapwood_cluster_broker_fenced";
    /// Partitions of a topic. The broker that reports its first partition reports this too.
    TOPIC_PARTITIONS: Gauge ["topic"] = "sapwood_cluster_topic_partitions", exporter("kafka_topic_partitions");
    /// The ID of the broker that leads a partition; −1 if there is none. The leader reports this
    /// metric and the next four, or else the live broker with the lowest id.
    PARTITION_LEADER: Gauge ["topic", "partition"] = "sapwood_partition_leader", exporter("kafka_topic_partition_leader");
    /// 1 if a partition is led by its preferred replica, otherwise 0.
    PARTITION_LEADER_PREFERRED: Gauge ["topic", "partition"] = "sapwood_partition_leader_is_preferred", exporter("kafka_topic_partition_leader_is_preferred");
    /// Replicas of a partition.
    PARTITION_REPLICAS: Gauge ["topic", "partition"] = "sapwood_partition_replicas", jmx("kafka_cluster_partition_replicascount"), exporter("kafka_topic_partition_replicas");
    /// In-sync replicas of a partition.
    PARTITION_IN_SYNC: Gauge ["topic", "partition"] = "sapwood_partition_in_sync_replicas", jmx("kafka_cluster_partition_insyncreplicascount"), exporter("kafka_topic_partition_in_sync_replica");
    /// 1 if a partition has fewer in-sync replicas than its replication factor, otherwise 0.
    PARTITION_UNDER_REPLICATED: Gauge ["topic", "partition"] = "sapwood_partition_under_replicated", jmx("kafka_cluster_partition_underreplicated"), exporter("kafka_topic_partition_under_replicated_partition");

    /// The ID of the node that leads the metadata quorum; −1 if there is none.
    RAFT_LEADER: Gauge [] = "sapwood_raft_leader", jmx("kafka_server_raftmetrics_current_leader");
    /// Controllers that vote in the metadata quorum.
    RAFT_VOTERS: Gauge [] = "sapwood_raft_voters";
    /// Voters that have responded to the active controller in the last two seconds, including
    /// itself. Only the active controller reports this.
    RAFT_RESPONSIVE: Gauge [] = "sapwood_raft_responsive_voters";
    /// The epoch of the metadata quorum.
    RAFT_EPOCH: Gauge [] = "sapwood_raft_epoch", jmx("kafka_server_raftmetrics_current_epoch");
    /// The end offset of the metadata log on this node.
    RAFT_END: Gauge [] = "sapwood_raft_log_end_offset", jmx("kafka_server_raftmetrics_log_end_offset");
    /// The high watermark of the metadata log: the offset up to which it is committed.
    RAFT_HIGH_WATERMARK: Gauge [] = "sapwood_raft_high_watermark", jmx("kafka_server_raftmetrics_high_watermark");

    /// Consumer groups coordinated by this broker, by state.
    GROUPS: Gauge ["state"] = "sapwood_groups";
    /// Consumer groups coordinated by this broker, in all states.
    GROUPS_ALL: Gauge [] = "sapwood_groups_coordinated", jmx("kafka_coordinator_group_groupmetadatamanager_numgroups");
    /// Groups coordinated by this broker, by type: classic, consumer, share or streams.
    GROUPS_BY_TYPE: Gauge ["type"] = "sapwood_groups_by_type";
    /// Members of a group.
    GROUP_MEMBERS: Gauge ["group"] = "sapwood_group_members", exporter_as("kafka_consumergroup_members", &["consumergroup"]);
    /// The committed offset of a consumer group in a partition.
    GROUP_OFFSET: Gauge ["group", "topic", "partition"] = "sapwood_group_committed_offset", exporter_as("kafka_consumergroup_current_offset", &["consumergroup", "topic", "partition"]);
    /// The lag of a consumer group in a partition: the number of records from its committed offset
    /// to the high watermark, excluding those that retention has deleted. For a share group, the
    /// number of unfinished records. The group's coordinator reports it, unless the partition's
    /// leader does not respond.
    GROUP_LAG: Gauge ["group", "topic", "partition"] = "sapwood_group_lag", exporter_as("kafka_consumergroup_lag", &["consumergroup", "topic", "partition"]);
    /// The sum of a consumer group's committed offsets in the partitions of a topic.
    GROUP_OFFSET_SUM: Gauge ["group", "topic"] = "sapwood_group_topic_committed_offset", exporter_as("kafka_consumergroup_current_offset_sum", &["consumergroup", "topic"]);
    /// The total lag of a consumer group in a topic. Omitted while the lag in one of the partitions
    /// is unknown.
    GROUP_LAG_SUM: Gauge ["group", "topic"] = "sapwood_group_topic_lag", exporter_as("kafka_consumergroup_lag_sum", &["consumergroup", "topic"]);
    /// The age of the oldest record that a consumer group has not committed in a topic, by its
    /// timestamp; 0 if there is none. For a share group, the age of the oldest unfinished record.
    GROUP_LAG_SECONDS: Gauge ["group", "topic"] = "sapwood_group_lag_seconds";
    /// The longest time for which one of a group's offsets in a topic has not advanced although
    /// records were waiting.
    GROUP_STALLED: Gauge ["group", "topic"] = "sapwood_group_stalled_seconds";
    /// The time until a group has read all records of a topic, at the rate of the last minute.
    /// Omitted unless its lag is falling.
    GROUP_CATCH_UP: Gauge ["group", "topic"] = "sapwood_group_catch_up_seconds";
    /// The estimated time until retention deletes a record that a group has not committed. Omitted
    /// if there is none, or no limit.
    GROUP_EXPIRES: Gauge ["group", "topic"] = "sapwood_group_unread_expires_seconds";
    /// Records that were deleted before a group had committed them.
    GROUP_DELETED_UNREAD: Counter ["group", "topic"] = "sapwood_group_deleted_unread_records_total";
    /// The time since a group last had a member or committed an offset.
    GROUP_IDLE: Gauge ["group"] = "sapwood_group_idle_seconds";
    /// The problems that the health report finds in pipelines, without its notices. The severity is
    /// `warning` or `error`. The subject is a client, a topic or a group, and `(others)` beyond the
    /// first hundred of a kind and severity. It is empty, with a zero, if none exists. Only the
    /// live broker with the lowest id reports this metric.
    PIPELINE_PROBLEMS: Gauge ["kind", "severity", "subject"] = "sapwood_pipeline_problems";
    /// The problems in pipelines that an operator has dismissed. The same broker reports this
    /// metric.
    PIPELINE_DISMISSED: Gauge [] = "sapwood_pipeline_dismissed_problems";

    /// The limit of a quota on this broker, in the quota's unit. Only the 500 quotas that are
    /// closest to their limits are reported.
    QUOTA_LIMIT: Gauge ["quota", "user", "client_id", "address", "topic"] = "sapwood_quota_limit";
    /// The use of a quota, in the same unit. A rate covers the last 10 to 15 seconds.
    QUOTA_USED: Gauge ["quota", "user", "client_id", "address", "topic"] = "sapwood_quota_used";
    /// The time for which a quota has throttled its clients.
    QUOTA_THROTTLED: Counter ["quota", "user", "client_id", "address", "topic"] = "sapwood_quota_throttled_seconds_total";
    /// 1 if the file system of a log directory is fuller than `log.dir.usage.max.percent` allows.
    DIR_PRESSURE: Gauge ["directory"] = "sapwood_log_dir_under_pressure";
    /// The size of the deleted topics in a log directory that can still be undeleted.
    DIR_TRASH: Gauge ["directory"] = "sapwood_log_dir_trash_bytes";

    /// Transactional IDs coordinated by this broker, by the state of their last transaction.
    TRANSACTIONS: Gauge ["state"] = "sapwood_transactions";
    /// The time since the last write to the open transaction that blocks `read_committed` consumers
    /// of a partition. Only reported for partitions with such a transaction.
    OPEN_TRANSACTION: Gauge ["topic", "partition"] = "sapwood_partition_open_transaction_idle_seconds";
    /// Partitions led by this broker with a transaction that should have ended long ago. It blocks
    /// `read_committed` consumers.
    LATE_TRANSACTIONS: Gauge [] = "sapwood_late_transaction_partitions", jmx("kafka_server_replicamanager_partitionswithlatetransactionscount");

    /// Topics of a link, by state. Every broker reports the same numbers.
    LINK_TOPICS: Gauge ["link", "state"] = "sapwood_link_topics";
    /// Topics of a link whose copy has stopped permanently. Every broker reports the same number.
    LINK_STOPPED_TOPICS: Gauge ["link"] = "sapwood_link_stopped_topics";
    /// Current problems of a link on this broker, including partitions that it cannot copy.
    /// `sapwood link describe` lists them.
    LINK_PROBLEMS: Gauge ["link"] = "sapwood_link_problems";
    /// The number of offsets by which the copy of a partition was behind the source at the source's
    /// latest response. The leader reports it until the switch. It does not grow while the source
    /// is unreachable.
    LINK_LAG: Gauge ["link", "topic", "partition"] = "sapwood_link_lag_records";

    /// Open connections by the name and version of the client software (KIP-511). Clients that do
    /// not send these are not included.
    CLIENT_CONNECTIONS: Gauge ["listener", "software", "version"] = "sapwood_client_connections", jmx_as("kafka_server_socket_server_metrics_connections_software", &["listener", "clientSoftwareName", "clientSoftwareVersion"]);
    /// The total time that the threads which serve clients were busy.
    THREADS_BUSY: Counter [] = "sapwood_network_threads_busy_seconds_total";
    /// Threads that serve clients: they read requests, process them and send responses.
    SERVING_THREADS: Gauge [] = "sapwood_network_threads";

    /// Bytes that the process has read from disk, excluding reads from the page cache.
    DISK_READ: Counter [] = "sapwood_disk_read_bytes_total", jmx_untyped("kafka_server_kafkaserver_linux_disk_read_bytes");
    /// Bytes that the process has written to disk.
    DISK_WRITTEN: Counter [] = "sapwood_disk_written_bytes_total", jmx_untyped("kafka_server_kafkaserver_linux_disk_write_bytes");
    /// The resident memory of the process.
    PROCESS_MEMORY: Gauge [] = "process_resident_memory_bytes";
    /// The CPU time that the process has used.
    PROCESS_CPU: Counter [] = "process_cpu_seconds_total";
    /// Open file descriptors of the process.
    PROCESS_FDS: Gauge [] = "process_open_fds";
    /// The maximum number of open file descriptors of the process.
    PROCESS_MAX_FDS: Gauge [] = "process_max_fds";
    /// The time at which the process started, in seconds since 1970.
    PROCESS_START: Gauge [] = "process_start_time_seconds";
    /// Threads of the process.
    PROCESS_THREADS: Gauge [] = "process_threads";
}

/// Returns all definitions, in the order of the document.
pub fn all() -> impl Iterator<Item = &'static MetricDefinition> {
    Totals::DEFINITIONS
        .iter()
        .chain(ListenerMetrics::DEFINITIONS)
        .chain(TopicMetrics::DEFINITIONS)
        .chain(QueueMetrics::DEFINITIONS)
        .chain(queues::OBSERVED)
        .chain(LinkMetrics::DEFINITIONS)
        .chain(OBSERVED)
        .chain(JMX_ONLY)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn metric_names_are_valid_and_unique() {
        let mut names = BTreeSet::new();
        for definition in all() {
            for name in [definition.name]
                .into_iter()
                .chain(definition.aliases.iter().map(|alias| alias.name))
            {
                assert!(names.insert(name), "duplicate name {name}");
                assert!(
                    name.bytes().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == b'_'),
                    "{name}"
                );
            }
            for alias in definition.aliases.iter().filter(|alias| !alias.labels.is_empty()) {
                assert_eq!(alias.labels.len(), definition.labels().count(), "{}", alias.name);
            }
            let is_ours =
                definition.name.starts_with("sapwood_") || definition.name.starts_with("process_");
            assert_eq!(is_ours, definition.family.is_none(), "{}", definition.name);
            assert_eq!(
                definition.kind == MetricKind::Counter,
                definition.name.ends_with("_total"),
                "{}",
                definition.name
            );
            assert!(definition.help.trim().ends_with('.'), "{}", definition.name);
        }
    }
}
