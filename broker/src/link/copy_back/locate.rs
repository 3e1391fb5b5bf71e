//! Finds the offset at which copying back continues.

use std::collections::BTreeMap;
use std::time::Duration;

use client::admin::Admin;
use client::cluster::{Lane, Wanted};
use client::offsets::{OffsetAt, ReadEpoch, epoch_ends};
use client::{Cluster, Error};
use protocol::batch::BatchHeader;
use protocol::fields::text;
use protocol::ids::{LeaderEpoch, Offset, TopicPartition};
use protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use protocol::messages::{BrokerId, FetchRequest};
use protocol::{ApiKey, ErrorCode, Isolation};
use storage::log::ReadLimits;

use super::{Copier, Failure, Position, temporary};
use crate::node::hosted::Hosted;

/// The last version of Fetch that identifies topics by name.
const BY_NAME_MAX: i16 = 12;

/// Returns the end of the source's log, if that log is a prefix of the one here.
pub(super) async fn locate(copier: &Copier, hosted: &Hosted) -> Result<Position, Failure> {
    let (broker, cluster, of) = (&copier.broker, &copier.cluster, &hosted.id);
    let view = cluster.refresh(Wanted::one(&of.topic)).await?;
    broker.check_source(&copier.source, &view).map_err(Failure::Temporary)?;
    let linked = broker.image().links().topic(hosted.topic_id).cloned();
    let topic = view.topics.get(&of.topic).zip(linked);
    if topic.is_none_or(|(topic, linked)| linked.is_recreated_as(topic.id)) {
        return Err(temporary("the source no longer has this topic"));
    }
    let led = view.partition(of).and_then(|it| Some((it.leader?, it.leader_epoch)));
    let (leader, epoch) = led.ok_or_else(|| temporary("it has no leader at the source"))?;
    let end = Box::pin(log_end(cluster, of, epoch)).await?;
    let diverged = || {
        Failure::Permanent(format!(
            "another producer has written to the source before offset {end}"
        ))
    };
    let up_to = hosted.lock().map_err(temporary)?.offsets().end;
    if end > up_to {
        return Err(diverged());
    }
    let last = Offset(end.get() - 1);
    let theirs =
        if last < Offset::ZERO { None } else { Box::pin(fetch(cluster, of, last)).await? };
    let identity =
        |it: &BatchHeader| (it.base_offset, it.last_offset_delta, it.producer_id, it.max_timestamp);
    // Retention or compaction may have removed or rewritten the batch on either side. It cannot be compared then.
    let is_whole =
        |it: &BatchHeader| it.base_offset <= last && it.record_count - 1 == it.last_offset_delta;
    let ours = copier.read(hosted, last, ReadLimits { max_bytes: 1, up_to, at_least_one: true });
    let ours = ours.await?.first().map(|batch| *batch.header());
    match (ours.filter(is_whole), theirs.filter(is_whole)) {
        (Some(ours), Some(theirs)) if identity(&ours) != identity(&theirs) => Err(diverged()),
        _ => Ok(Position { end, leader, epoch }),
    }
}

/// Returns the high watermark at the source, once its leader has no records beyond it. Those would otherwise be sent again.
async fn log_end(
    cluster: &Cluster,
    of: &TopicPartition,
    epoch: LeaderEpoch,
) -> Result<Offset, Failure> {
    let wanted = BTreeMap::from([(of.clone(), ReadEpoch { read: epoch, leader: epoch })]);
    let appended = match epoch_ends(cluster, &wanted).await.into_iter().next().map(|it| it.1) {
        // Before Kafka 2.3, only brokers may ask.
        None | Some(Err(Error::Unsupported { .. })) => None,
        Some(answer) => answer?.map(|it| it.end),
    };
    let (admin, wanted) =
        (Admin::new(cluster.clone()), BTreeMap::from([(of.clone(), OffsetAt::End)]));
    let listed = admin.list_offsets(&wanted, Isolation::ReadUncommitted).await?.remove(of);
    let end = listed.transpose()?.and_then(|listed| listed.offset);
    let end = end.filter(|end| appended.is_none_or(|appended| appended == *end));
    end.ok_or_else(|| temporary("the source has not replicated its last records yet"))
}

/// Returns the header of the source's batch that contains an offset.
async fn fetch(
    cluster: &Cluster,
    of: &TopicPartition,
    from: Offset,
) -> Result<Option<BatchHeader>, Error> {
    let partition = FetchPartition::default()
        .with_partition(of.partition.get())
        .with_fetch_offset(from.get())
        .with_partition_max_bytes(1);
    let topic =
        FetchTopic::default().with_topic(text(&of.topic).into()).with_partitions(vec![partition]);
    let request = FetchRequest::default().with_replica_id(BrokerId(-1)).with_topics(vec![topic]);
    let connection = cluster.node(cluster.leader_of(of).await?, Lane::Ordinary).await?;
    let version =
        connection.versions().pick_up_to(ApiKey::Fetch, BY_NAME_MAX, connection.address())?;
    let response = connection.send(&request, version, Duration::ZERO).await?.await?;
    let data = response
        .responses
        .into_iter()
        .flat_map(|topic| topic.partitions)
        .next()
        .unwrap_or_default();
    if data.error_code != ErrorCode::OffsetOutOfRange.code() {
        Error::check(data.error_code, None, || format!("read {of}"))?;
    }
    Ok(data.records.and_then(|records| BatchHeader::read(&records).ok()))
}
