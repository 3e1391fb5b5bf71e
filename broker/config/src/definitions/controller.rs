//! The controllers and their log.

use super::reasons::{QUORUM_BYTES, QUORUM_TIMES, SAMPLES, SNAPSHOTS, SNAPSHOTS_BY_SIZE};
use crate::check::{Check, at_least};
use crate::definition::{READ_ONLY, section};
use crate::quorum::{BootstrapServers, Voters};
use crate::value::Count;

section! {
    /// The controllers, which manage the cluster's metadata, and the Raft log that stores it.
    Controller, "Controllers and metadata";

    /// The controllers, as a comma-separated list of `id@host:port`. This is the older form, for a
    /// static quorum.
    controller_quorum_voters: Voters = "controller.quorum.voters", "", Check::Any, READ_ONLY;
    /// The addresses for finding the controllers, as a comma-separated list of `host:port`. A new
    /// node joins the cluster that it finds there. If no cluster exists yet, the nodes form one. A
    /// node that is both broker and controller and sets neither this key nor
    /// `controller.quorum.voters` is a cluster of one.
    controller_quorum_bootstrap_servers: BootstrapServers = "controller.quorum.bootstrap.servers", "", Check::Any, READ_ONLY;
    /// If true, a new controller that uses `controller.quorum.bootstrap.servers` becomes a voter
    /// automatically, as soon as that makes the number of voters odd. If false, it only replicates
    /// the metadata log until it is added with `kafka-metadata-quorum.sh add-controller`.
    controller_quorum_auto_join_enable: bool = "controller.quorum.auto.join.enable", "true", Check::Any, READ_ONLY;
    /// The listeners for controllers, as a comma-separated list of names. They are used for Raft
    /// and for requests that brokers forward, and are never advertised to clients.
    controller_listener_names: Vec<String> = "controller.listener.names", "", Check::Any, READ_ONLY;
    /// The directory for the metadata log. If it is not set, this is the directory in `log.dirs`
    /// that already has the metadata log, or the first one.
    metadata_log_dir: Option<String> = "metadata.log.dir", null, Check::NotEmpty, READ_ONLY;
    /// The amount of new data in the metadata log that triggers a snapshot, in bytes.
    /// It applies once for each 20 MiB of the last snapshot, rounded up.
    metadata_log_max_record_bytes_between_snapshots: Count<i64> = "metadata.log.max.record.bytes.between.snapshots", "20971520", at_least(1), READ_ONLY;

    no_effect {
        /// The time without a leader after which a voter starts an election, in milliseconds.
        "controller.quorum.election.timeout.ms": Int = "1000", at_least(0), READ_ONLY, QUORUM_TIMES;
        /// The maximum time that a voter waits after a lost election before it starts another one,
        /// in milliseconds.
        "controller.quorum.election.backoff.max.ms": Int = "1000", at_least(0), READ_ONLY, QUORUM_TIMES;
        /// The time without a response from the leader after which a voter starts an election, in
        /// milliseconds.
        "controller.quorum.fetch.timeout.ms": Int = "2000", at_least(0), READ_ONLY, QUORUM_TIMES;
        /// The maximum time that a voter waits for the response to a request, in milliseconds.
        "controller.quorum.request.timeout.ms": Int = "2000", at_least(0), READ_ONLY, QUORUM_TIMES;
        /// The time between a voter's failed request and the retry, in milliseconds.
        "controller.quorum.retry.backoff.ms": Int = "20", at_least(0), READ_ONLY, QUORUM_TIMES;
        /// The time that the leader collects records before it writes them, in milliseconds.
        "controller.quorum.append.linger.ms": Int = "25", at_least(0), READ_ONLY, QUORUM_TIMES;
        /// The maximum size of a fetch from the metadata log, in bytes.
        "controller.quorum.fetch.max.bytes": Int = "1048576", at_least(1), READ_ONLY, QUORUM_BYTES;
        /// The maximum size of a fetch from a metadata snapshot, in bytes.
        "controller.quorum.fetch.snapshot.max.bytes": Int = "1048576", at_least(1), READ_ONLY, QUORUM_BYTES;
        /// The maximum time between two snapshots if the metadata has changed, in milliseconds.
        "metadata.log.max.snapshot.interval.ms": Long = "3600000", at_least(0), READ_ONLY, SNAPSHOTS_BY_SIZE;
        /// The maximum size of a segment of the metadata log, in bytes.
        "metadata.log.segment.bytes": Int = "1073741824", at_least(8_388_608), READ_ONLY, SNAPSHOTS;
        /// The time after which a new segment of the metadata log is started, in milliseconds.
        "metadata.log.segment.ms": Long = "604800000", Check::Any, READ_ONLY, SNAPSHOTS;
        /// The maximum size of the metadata log and its snapshots before old ones are deleted, in
        /// bytes.
        "metadata.max.retention.bytes": Long = "104857600", Check::Any, READ_ONLY, SNAPSHOTS;
        /// The time that old metadata records and snapshots are kept, in milliseconds.
        "metadata.max.retention.ms": Long = "604800000", Check::Any, READ_ONLY, SNAPSHOTS;
        /// The interval at which an idle active controller writes an empty record, in milliseconds.
        "metadata.max.idle.interval.ms": Int = "500", at_least(0), READ_ONLY, SNAPSHOTS;
        /// The segment size of the metadata log in Kafka's own tests, in bytes.
        "internal.metadata.log.segment.bytes": Int = null, Check::Any, READ_ONLY, SNAPSHOTS;
        /// The batch size of the metadata log in Kafka's own tests, in bytes.
        "internal.metadata.max.batch.size.in.bytes": Int = "8388608", Check::Any, READ_ONLY, SNAPSHOTS;
        /// The time that deleted segments of the metadata log are kept in Kafka's own tests, in
        /// milliseconds.
        "internal.metadata.delete.delay.millis": Long = "60000", Check::Any, READ_ONLY, SNAPSHOTS;
        /// The period for which the slowest controller events are collected, in milliseconds.
        "controller.performance.sample.period.ms": Long = "60000", at_least(100), READ_ONLY, SAMPLES;
        /// The duration above which a controller event is always logged, in milliseconds.
        "controller.performance.always.log.threshold.ms": Long = "2000", at_least(0), READ_ONLY, SAMPLES;
    }
    refused {}
}
