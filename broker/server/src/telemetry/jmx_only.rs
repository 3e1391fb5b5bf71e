//! Metrics that dashboards made for Kafka need, but that have no native name.
//!
//! Some have a better native equivalent: a histogram can be summed over brokers, but its quantiles
//! cannot. Metrics that are not measured are omitted, so that a panel stays empty instead of
//! showing a wrong value; [`super::document`] lists them.

use super::definition::{Compat, MetricDefinition, MetricKind, jmx_only};

jmx_only! {
    /// The duration of requests in milliseconds, by API. The quantiles cover the last five minutes
    /// and are estimated from a histogram; the sum and count cover all requests. Native:
    /// `sapwood_request_seconds`.
    REQUEST_TIMES: Summary ["request"] = Jmx "kafka_network_requestmetrics_totaltimems";
    /// The fraction of the last five minutes during which the threads that serve clients were idle,
    /// from 0 to 1. Native: `sapwood_network_threads_busy_seconds_total`.
    NETWORK_IDLE: Gauge [] = Jmx "kafka_network_socketserver_networkprocessoravgidle_percent";
    /// The same as `kafka_network_socketserver_networkprocessoravgidle_percent`, because the same
    /// threads read and process requests.
    HANDLER_IDLE: Gauge [] = Jmx "kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent";
    /// Requests that are waiting for a thread. Always 0, because the thread that reads a request
    /// also processes it.
    REQUEST_QUEUE: Gauge [] = Jmx "kafka_network_requestchannel_requestqueuesize";
    /// The role of this node in the metadata quorum, as a label; always 1.
    RAFT_STATE: Gauge ["current_state"] = Jmx "kafka_server_raftmetrics_current_state";
    /// The ID of the node that this node voted for in the current epoch; its own ID if it is the
    /// leader.
    RAFT_VOTE: Gauge [] = Jmx "kafka_server_raftmetrics_current_vote";
    /// Records appended to the metadata log per second, over the last five minutes.
    RAFT_APPENDS: Gauge [] = Jmx "kafka_server_raftmetrics_append_records_rate";
    /// Consumer groups that are waiting for their members to join.
    GROUPS_PREPARING: Gauge [] = Jmx "kafka_coordinator_group_groupmetadatamanager_numgroupspreparingrebalance";
    /// Consumer groups that are waiting for their leader's assignment.
    GROUPS_COMPLETING: Gauge [] = Jmx "kafka_coordinator_group_groupmetadatamanager_numgroupscompletingrebalance";
    /// Consumer groups whose members have their assignment.
    GROUPS_STABLE: Gauge [] = Jmx "kafka_coordinator_group_groupmetadatamanager_numgroupsstable";
    /// Consumer groups that are being deleted.
    GROUPS_DEAD: Gauge [] = Jmx "kafka_coordinator_group_groupmetadatamanager_numgroupsdead";
    /// Consumer groups that have committed offsets but no members.
    GROUPS_EMPTY: Gauge [] = Jmx "kafka_coordinator_group_groupmetadatamanager_numgroupsempty";
}
