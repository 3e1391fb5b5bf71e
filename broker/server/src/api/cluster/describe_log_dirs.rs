//! DescribeLogDirs (key 35): returns the log dirs of this broker, with their partitions and free
//! space (KIP-827). For Sapwood's own clients it adds the end and the traffic of each log, the
//! records that were lost, the growth of each log dir, and the skew of the broker's clock.

use std::collections::BTreeMap;
use std::sync::Arc;

use protocol::clock_skew::ClockSkew;
use protocol::ids::{PartitionIndex, TopicName};
use protocol::log_end::LogEnd;
use protocol::log_growth::LogGrowth;
use protocol::lost_records::LostRecords;
use protocol::messages::describe_log_dirs_request::DescribableLogDirTopic;
use protocol::messages::describe_log_dirs_response::{
    DescribeLogDirsPartition, DescribeLogDirsResult, DescribeLogDirsTopic,
};
use protocol::messages::{self, DescribeLogDirsRequest, DescribeLogDirsResponse};
use protocol::traffic::Traffic;
use storage::log::Lost;

use crate::Broker;
use crate::api::prelude::*;
use crate::logs::dirs::moves::PendingMove;
use crate::logs::dirs::space::space;
use crate::logs::hosted::HostedPartition;

impl Api for DescribeLogDirsRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=5;

    errors!(error_code, results.error_code);
    needs!(Describe on Cluster);

    /// Before version 3 the response has no error code, and clients interpret an empty list as a
    /// denial.
    fn refuse(self, rejection: &Rejection) -> Stage<DescribeLogDirsResponse> {
        let response = DescribeLogDirsResponse::default();
        Stage::Ready(if rejection.version >= 3 {
            response.with_error_code(rejection.code.code())
        } else {
            response
        })
    }

    fn handle(call: Call<'_>, request: Self) -> Stage<DescribeLogDirsResponse> {
        let broker = Arc::clone(call.broker);
        // Querying the free space of a file system may wait for the disk.
        Stage::waiting(async move {
            let described =
                broker.blocking(move |broker| describe(broker, request.topics.as_deref()));
            described.await.expect("describing log dirs does not panic")
        })
    }
}

fn describe(broker: &Broker, wanted: Option<&[DescribableLogDirTopic]>) -> DescribeLogDirsResponse {
    let mut hosted = match wanted {
        Some(wanted) => find_named(broker, wanted),
        None => broker.partitions.registry.partitions(),
    };
    hosted.sort_unstable_by(|a, b| a.id.cmp(&b.id));
    let dirs = broker.partitions.dirs.iter().map(|dir| {
        let path = StrBytes::from_string(dir.path().display().to_string());
        let result = DescribeLogDirsResult::default().with_log_dir(path);
        let is_responsive = dir.is_responsive();
        let space = is_responsive.then(|| space(dir.path()).ok()).flatten();
        let growth = dir.space.growth_bytes_per_day();
        let growth = growth.map(|bytes_per_day| LogGrowth { bytes_per_day }.to_fields());
        let mut fields = growth.unwrap_or_default();
        dir.saturation().put(&mut fields);
        let result = result
            .with_unknown_tagged_fields(fields)
            .with_total_bytes(space.map_or(-1, |space| to_i64(space.total)))
            .with_usable_bytes(space.map_or(-1, |space| to_i64(space.usable)))
            .with_is_cordoned(broker.partitions.is_cordoned(dir.id));
        if is_responsive && !dir.has_failed() {
            let here = hosted.iter().filter_map(|hosted| {
                let described = match broker.partitions.moves.of(hosted) {
                    _ if hosted.log_dir() == dir.id => current(broker, hosted),
                    Some(pending) if pending.target == dir.id => future(&pending),
                    _ => None,
                };
                Some((&hosted.id.topic, described?))
            });
            result.with_topics(topics(here))
        } else {
            result.with_error_code(ErrorCode::KafkaStorageError.code())
        }
    });
    let clock_skew = broker.node.peers.clock_check.wrong_by(broker.node.platform.clock.now());
    let clock_skew = clock_skew.map(|skew| ClockSkew { ahead_ms: skew.ahead_ms() }.to_fields());
    DescribeLogDirsResponse::default()
        .with_results(dirs.collect())
        .with_unknown_tagged_fields(clock_skew.unwrap_or_default())
}

/// Returns the hosted partitions that a request names, each of them once.
fn find_named(broker: &Broker, wanted: &[DescribableLogDirTopic]) -> Vec<Arc<HostedPartition>> {
    let topics = broker.partitions.registry.topics();
    let mut found = BTreeMap::new();
    for item in wanted {
        let Some(topic) = topics.by_name(item.topic.as_str()) else { continue };
        let hosted = item.partitions.iter().filter_map(|at| topic.partition(PartitionIndex(*at)));
        found.extend(hosted.map(|hosted| (hosted.key(), Arc::clone(hosted))));
    }
    found.into_values().collect()
}

/// Describes a replica.
fn current(broker: &Broker, hosted: &HostedPartition) -> Option<DescribeLogDirsPartition> {
    let partition = hosted.lock_briefly().ok()?;
    let log = partition.log();
    let lost =
        log.unavailable().map(|Lost { from, up_to }| LostRecords { from, up_to }.to_fields());
    let mut fields = lost.unwrap_or_default();
    let high_watermark = partition.offsets().high_watermark;
    LogEnd { epoch: log.latest_epoch(), offset: log.end_offset(), high_watermark }
        .put(partition.intact_range(hosted.unverified_reason().is_none()), &mut fields);
    let traffic = if partition.leader().is_ok() {
        hosted.traffic.rates(broker.node.platform.clock.instant())
    } else {
        Some(Traffic::default())
    };
    if let Some(traffic) = traffic {
        traffic.put(&mut fields);
    }
    let described = DescribeLogDirsPartition::default()
        .with_partition_index(hosted.id.partition.get())
        .with_partition_size(to_i64(log.size_bytes()));
    Some(described.with_unknown_tagged_fields(fields))
}

/// Describes the copy of a replica that is moving to another log dir.
fn future(pending: &PendingMove) -> Option<DescribeLogDirsPartition> {
    let offsets = pending.hosted.lock_briefly().ok()?.offsets();
    let progress = *pending.progress.lock();
    let copied = progress.offset.clamp(offsets.local_start, offsets.end);
    let described = DescribeLogDirsPartition::default()
        .with_partition_index(pending.hosted.id.partition.get())
        .with_partition_size(to_i64(progress.bytes))
        .with_offset_lag(offsets.end.get() - copied.get());
    Some(described.with_is_future_key(true))
}

/// Groups partitions by topic. The input must already be sorted by topic.
fn topics<'a>(
    partitions: impl Iterator<Item = (&'a TopicName, DescribeLogDirsPartition)>,
) -> Vec<DescribeLogDirsTopic> {
    let mut topics: Vec<DescribeLogDirsTopic> = Vec::new();
    for (topic, described) in partitions {
        match topics.last_mut() {
            Some(last) if last.name.as_str() == topic.as_str() => last.partitions.push(described),
            _ => topics.push(
                DescribeLogDirsTopic::default()
                    .with_name(messages::TopicName(wire(topic)))
                    .with_partitions(vec![described]),
            ),
        }
    }
    topics
}

fn to_i64(bytes: u64) -> i64 {
    i64::try_from(bytes).unwrap_or(i64::MAX)
}
