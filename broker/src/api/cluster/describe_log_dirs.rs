//! DescribeLogDirs (key 35): returns the log dirs of this broker, with their partitions and free space (KIP-827). For
//! Sapwood's own clients it adds the end of each log, the records that were lost, and the skew of the broker's clock.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use protocol::clock_skew::ClockSkew;
use protocol::log_end::LogEnd;
use protocol::lost_records::LostRecords;
use protocol::messages::describe_log_dirs_request::DescribableLogDirTopic;
use protocol::messages::describe_log_dirs_response::{
    DescribeLogDirsPartition, DescribeLogDirsResult, DescribeLogDirsTopic,
};
use protocol::messages::{self, DescribeLogDirsRequest, DescribeLogDirsResponse};
use storage::log::Lost;

use crate::api::prelude::*;
use crate::node::Broker;
use crate::node::disk_space::space;
use crate::node::hosted::Hosted;

impl Api for DescribeLogDirsRequest {
    const VERSIONS: RangeInclusive<i16> = 1..=5;

    errors!(error_code, results.error_code);
    needs!(Describe on Cluster);

    /// Before version 3 the response has no error code, and clients interpret an empty list as a denial.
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
    let mut hosted = broker.partitions.registry.partitions();
    if let Some(named) = wanted.map(named) {
        hosted.retain(|hosted| {
            let partitions = named.get(hosted.id.topic.as_str());
            partitions.is_some_and(|some| some.contains(&hosted.id.partition.get()))
        });
    }
    hosted.sort_unstable_by(|a, b| a.id.cmp(&b.id));
    let dirs = broker.partitions.logs.dirs().enumerate().map(|(number, dir)| {
        let path = StrBytes::from_string(dir.path().display().to_string());
        let result = DescribeLogDirsResult::default().with_log_dir(path);
        let space = space(dir.path()).ok();
        let result = result
            .with_total_bytes(space.map_or(-1, |space| to_i64(space.total)))
            .with_usable_bytes(space.map_or(-1, |space| to_i64(space.usable)));
        match dir.health().failure() {
            Some(_) => result.with_error_code(ErrorCode::KafkaStorageError.code()),
            None => {
                let here = hosted.iter().filter(|hosted| hosted.log_dir == number);
                result.with_topics(topics(here))
            }
        }
    });
    let wrong = broker.peers.clock_check.wrong_by(broker.platform.clock.now());
    let wrong = wrong.map(|skew| ClockSkew { ahead_ms: skew.ahead_ms() }.to_fields());
    DescribeLogDirsResponse::default()
        .with_results(dirs.collect())
        .with_unknown_tagged_fields(wrong.unwrap_or_default())
}

/// Returns the partitions that a request names, by topic.
fn named(topics: &[DescribableLogDirTopic]) -> BTreeMap<&str, BTreeSet<i32>> {
    let mut named: BTreeMap<&str, BTreeSet<i32>> = BTreeMap::new();
    for topic in topics {
        named.entry(topic.topic.as_str()).or_default().extend(&topic.partitions);
    }
    named
}

fn topics<'a>(hosted: impl Iterator<Item = &'a Arc<Hosted>>) -> Vec<DescribeLogDirsTopic> {
    let mut topics: Vec<DescribeLogDirsTopic> = Vec::new();
    for hosted in hosted {
        let Ok(partition) = hosted.lock() else { continue };
        let log = partition.log();
        let lost = log.lost();
        let lost = lost.map(|Lost { from, up_to }| LostRecords { from, up_to }.to_fields());
        let mut fields = lost.unwrap_or_default();
        let high_watermark = partition.offsets().high_watermark;
        LogEnd { epoch: log.latest_epoch(), offset: log.end_offset(), high_watermark }
            .put(&mut fields);
        let described = DescribeLogDirsPartition::default()
            .with_partition_index(hosted.id.partition.get())
            .with_partition_size(to_i64(log.size_bytes()))
            .with_unknown_tagged_fields(fields);
        match topics.last_mut() {
            Some(last) if last.name.as_str() == hosted.id.topic.as_str() => {
                last.partitions.push(described);
            }
            _ => topics.push(
                DescribeLogDirsTopic::default()
                    .with_name(messages::TopicName(wire(&hosted.id.topic)))
                    .with_partitions(vec![described]),
            ),
        }
    }
    topics
}

fn to_i64(bytes: u64) -> i64 {
    i64::try_from(bytes).unwrap_or(i64::MAX)
}
