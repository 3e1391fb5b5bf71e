//! Finds the offset at which copying back continues.

use std::collections::BTreeMap;
use std::sync::Arc;

use client::admin::Admin;
use client::cluster::TopicSelection;
use client::consumer::Peek;
use client::offsets::{OffsetAt, ReadEpoch, epoch_ends};
use client::{Cluster, Error};
use engine::link::have_diverged;
use protocol::Isolation;
use protocol::ids::{LeaderEpoch, Offset, TopicPartition};
use storage::log::ReadLimits;

use super::{Copier, Failure, Position, temporary};
use crate::logs::hosted::HostedPartition;

/// Returns the end of the source's log, if that log is a prefix of the one here.
pub(super) async fn locate(
    copier: &Copier,
    hosted: &Arc<HostedPartition>,
) -> Result<Position, Failure> {
    let (broker, cluster, of) = (&copier.broker, &copier.cluster, &hosted.id);
    let own_epoch = copier.own_epoch(hosted)?;
    let view = cluster.refresh(TopicSelection::one(&of.topic)).await?;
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
    let last = Offset(end.get() - 1);
    let theirs = if last < Offset::ZERO {
        None
    } else {
        Box::pin(Peek::batch_header(cluster, of, last)).await?
    };
    let ours = copier.read(hosted, last, ReadLimits { max_bytes: 1, up_to, at_least_one: true });
    let ours = ours.await?.first().map(|batch| *batch.header());
    // A successor may have copied more while the source was asked.
    if copier.own_epoch(hosted)? != own_epoch {
        return Err(temporary("its leader epoch has changed"));
    }
    match have_diverged(last, ours, theirs) {
        _ if end > up_to => Err(diverged()),
        Some(true) => Err(diverged()),
        _ => Ok(Position { end, leader, epoch, own_epoch, producer: None }),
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
