//! Asks the source for the latest offsets of joined topics. The copy may be behind, and a consumer that started at its end would read
//! records from before its start.

use std::collections::BTreeMap;
use std::sync::Arc;

use client::admin::Admin;
use client::offsets::OffsetAt;
use engine::metadata::Image;
use protocol::ids::{PartitionIndex, TopicPartition};
use protocol::link::LinkState;
use protocol::messages::{ListOffsetsRequest, ListOffsetsResponse};
use protocol::{ErrorCode, Isolation};

use super::coordinators::is_own;
use super::{Relayed, response_of};
use crate::Broker;
use crate::api::call::{Api, Call, Stage};

/// The timestamp that asks for the latest offset.
const LATEST: i64 = -1;

type Wanted = BTreeMap<TopicPartition, OffsetAt>;

impl Relayed for ListOffsetsRequest {
    const IS_FORWARDED: bool = false;

    fn relay(call: Call<'_>, request: Self) -> Stage<ListOffsetsResponse> {
        let image = call.broker.image();
        let coordination = call.broker.links.switching.coordination(&image);
        // Version 0 returns a list of segment boundaries, which only make sense here.
        let Some(coordination) = coordination.filter(|_| call.version() > 0) else {
            return Self::handle(call, request);
        };
        let wanted = latest_of_joined(&request, &image);
        if wanted.is_empty() || is_own(&call) {
            return Self::handle(call, request);
        }
        let isolation =
            Isolation::from_code(request.isolation_level).unwrap_or(Isolation::ReadCommitted);
        let (broker, here) = (Arc::clone(call.broker), Self::handle(call, request));
        Stage::waiting(async move {
            let mut response = response_of(here).await.unwrap_or_default();
            let ends = Box::pin(source_ends(&broker, &coordination.link, &wanted, isolation)).await;
            replace(&mut response, &image, &wanted, &ends);
            response
        })
    }
}

fn latest_of_joined(request: &ListOffsetsRequest, image: &Image) -> Wanted {
    let mut wanted = Wanted::new();
    for requested in &request.topics {
        let Some(topic) = image.topic(&requested.name) else { continue };
        let state = image.links().topic(topic.id).map(|linked| linked.state);
        if matches!(state, Some(LinkState::Joined | LinkState::Switching)) {
            let latest = requested.partitions.iter().filter(|one| one.timestamp == LATEST);
            let indexes = latest.map(|one| PartitionIndex(one.partition_index));
            for partition in indexes.filter(|index| topic.partition(*index).is_some()) {
                wanted
                    .insert(TopicPartition { topic: topic.name.clone(), partition }, OffsetAt::End);
            }
        }
    }
    wanted
}

/// Returns the ends that the source has reported.
async fn source_ends(
    broker: &Broker,
    link: &str,
    wanted: &Wanted,
    isolation: Isolation,
) -> BTreeMap<TopicPartition, i64> {
    let Ok(source) = broker.link_source(link) else { return BTreeMap::new() };
    let listed = Admin::new(source.cluster.clone()).list_offsets(wanted, isolation).await;
    let listed = listed.unwrap_or_default().into_iter();
    listed.filter_map(|(of, listed)| Some((of, listed.ok()?.offset?.get()))).collect()
}

fn replace(
    response: &mut ListOffsetsResponse,
    image: &Image,
    wanted: &Wanted,
    ends: &BTreeMap<TopicPartition, i64>,
) {
    for results in &mut response.topics {
        let Some(topic) = image.topic(&results.name) else { continue };
        for result in results.partitions.iter_mut().filter(|result| result.error_code == 0) {
            let partition = PartitionIndex(result.partition_index);
            let of = TopicPartition { topic: topic.name.clone(), partition };
            if wanted.contains_key(&of) {
                let end = ends.get(&of).copied();
                (result.offset, result.leader_epoch) = (end.unwrap_or(-1), -1);
                result.error_code = end.map_or(ErrorCode::LeaderNotAvailable.code(), |_| 0);
            }
        }
    }
}
