//! OffsetFetch (key 9): returns the committed offsets of groups.
//!
//! Before version 8 a request names one group (KIP-709). Since version 10 it names topics by id
//! (KIP-848).

use engine::group::{self, FetchTopic, FetchedPartition, FetchedTopic, OffsetFetchReply};
use engine::metadata::{Image, TopicRef};
use protocol::commit_time;
use protocol::ids::{PartitionIndex, TopicId, TopicName};
use protocol::messages::offset_fetch_response::{
    OffsetFetchResponseGroup, OffsetFetchResponsePartition, OffsetFetchResponsePartitions,
    OffsetFetchResponseTopic, OffsetFetchResponseTopics,
};
use protocol::messages::{self, GroupId, OffsetFetchRequest, OffsetFetchResponse};
use uuid::Uuid;

use super::{call_coordinators, copied, find, forward};
use crate::access::permissions::Permissions;
use crate::api::prelude::*;
use crate::api::shape::{keep_first, push};

impl Api for OffsetFetchRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=10;
    const NEEDS: &str = "Describe on each Group; Describe on each Topic";

    errors!(
        error_code,
        topics.partitions.error_code,
        groups.error_code,
        groups.topics.partitions.error_code
    );

    /// Each group costs a request to its coordinator, as in DescribeGroups. A partition costs only
    /// a lookup.
    fn descriptions(&self) -> usize {
        self.groups.len()
    }

    fn deduplicate(&mut self) {
        keep_first(&mut self.groups, |group| group.group_id.clone());
        if let Some(topics) = &mut self.topics {
            unique_partitions!(topics, (name).partition_indexes);
        }
        for topics in self.groups.iter_mut().filter_map(|group| group.topics.as_mut()) {
            unique_partitions!(topics, (name, topic_id).partition_indexes);
        }
    }

    fn refuse_items(self, rejection: &Rejection, response: &mut OffsetFetchResponse) {
        for group in rejection.among(self.groups) {
            let result = push(&mut response.groups);
            (result.group_id, result.error_code) = (group.group_id, rejection.code.code());
        }
        if rejection.version < 8 {
            let topics = rejection.among(self.topics.unwrap_or_default()).map(|topic| {
                let indexes = rejection.among(topic.partition_indexes).map(PartitionIndex);
                let partitions =
                    indexes.map(|index| FetchedPartition::failed(index, rejection.code));
                TopicResult {
                    name: topic.name.0,
                    id: TopicId::ZERO,
                    partitions: partitions.collect(),
                }
            });
            *response = single_group_response(rejection.version, rejection.code, topics.collect());
        }
    }

    fn authorize(&mut self, authorization: &mut Authorization<'_, Self>) -> Result<(), Denial> {
        let describe = |permissions: &Permissions, group: &str| {
            permissions.require(Operation::Describe, ResourceType::Group, group)
        };
        if authorization.version < 8 {
            describe(authorization.permissions, &self.group_id)?;
            let lists_all = self.topics.is_none();
            authorization.redact(move |permissions, response| {
                redact_single(permissions, response, lists_all)
            });
            return Ok(());
        }
        authorization.each(
            self,
            |request| &mut request.groups,
            |permissions, group| describe(permissions, &group.group_id),
        );
        let lists_all: Vec<bool> = self.groups.iter().map(|group| group.topics.is_none()).collect();
        authorization.redact(move |permissions, response| {
            for (group, lists_all) in response.groups.iter_mut().zip(lists_all) {
                redact_group(permissions, group, lists_all);
            }
        });
        Ok(())
    }

    fn handle(call: Call<'_>, request: Self) -> Stage<OffsetFetchResponse> {
        let version = call.version();
        let image = call.broker.image();
        if version == 0 {
            let group = copied(&request.group_id);
            return forward::to_coordinator(&call, group, request).map(report_missing);
        }
        // The field exists since version 7.
        let require_stable = request.require_stable && version >= 7;
        let fetches = fetches(version, &request, &image);
        let fetches =
            fetches.map(|(one, refused)| (group::OffsetFetch { require_stable, ..one }, refused));
        let (requests, refused): (Vec<_>, Vec<_>) = fetches.unzip();
        let wants_times = commit_time::is_requested(&request.unknown_tagged_fields);
        call_coordinators(&call, requests.into_iter(), move |replies| {
            let replies = replies
                .into_iter()
                .map(|reply| if wants_times { reply } else { without_times(reply) });
            response(version, replies.zip(refused), &image)
        })
    }
}

/// Removes the times of the commits, which Kafka does not send.
fn without_times(mut reply: OffsetFetchReply) -> OffsetFetchReply {
    for partition in reply.topics.iter_mut().flat_map(|topic| &mut topic.partitions) {
        partition.committed = None;
    }
    reply
}

/// Gives an error to each partition without a committed offset, as clients of version 0 expect.
fn report_missing(mut response: OffsetFetchResponse) -> OffsetFetchResponse {
    let partitions = response.topics.iter_mut().flat_map(|topic| &mut topic.partitions);
    for missing in
        partitions.filter(|partition| partition.committed_offset == -1 && partition.error_code == 0)
    {
        missing.error_code = ErrorCode::UnknownTopicOrPartition.code();
    }
    response
}

/// Returns whether a topic stays in the response, and the error that replaces its offsets. A topic
/// that the client may not describe is left out, unless the client has named it.
fn topic_visibility(
    permissions: &Permissions,
    name: &str,
    id: Uuid,
    lists_all: bool,
) -> (bool, Option<ErrorCode>) {
    if lists_all {
        (permissions.may_see_topic(name, id), None)
    } else {
        (true, permissions.require_topic(Operation::Describe, name, id).err().map(Denial::code))
    }
}

fn redact_single(permissions: &Permissions, response: &mut OffsetFetchResponse, lists_all: bool) {
    response.topics.retain_mut(|topic| {
        let (stays, error) = topic_visibility(permissions, &topic.name, Uuid::nil(), lists_all);
        for (one, error) in topic.partitions.iter_mut().zip(error.iter().cycle()) {
            let hidden =
                OffsetFetchResponsePartition::default().with_partition_index(one.partition_index);
            *one = hidden.with_committed_offset(-1).with_error_code(error.code());
        }
        stays
    });
}

fn redact_group(permissions: &Permissions, group: &mut OffsetFetchResponseGroup, lists_all: bool) {
    group.topics.retain_mut(|topic| {
        let (stays, error) = topic_visibility(permissions, &topic.name, topic.topic_id, lists_all);
        for (one, error) in topic.partitions.iter_mut().zip(error.iter().cycle()) {
            let hidden =
                OffsetFetchResponsePartitions::default().with_partition_index(one.partition_index);
            *one = hidden.with_committed_offset(-1).with_error_code(error.code());
        }
        stays
    });
}

/// A topic in the response.
struct TopicResult {
    name: StrBytes,
    id: TopicId,
    partitions: Vec<FetchedPartition>,
}

/// Returns the coordinator request for each group, with the results for any invalid topic names and
/// unknown topic ids.
fn fetches<'a>(
    version: i16,
    request: &'a OffsetFetchRequest,
    image: &'a Image,
) -> Box<dyn Iterator<Item = (group::OffsetFetch, Vec<TopicResult>)> + 'a> {
    if version < 8 {
        let topics = request.topics.as_ref().map(|topics| {
            let named = topics
                .iter()
                .map(|topic| (TopicRef::Name(topic.name.as_str()), &*topic.partition_indexes));
            named.collect()
        });
        return Box::new(std::iter::once(fetch(&request.group_id, topics, image)));
    }
    Box::new(request.groups.iter().map(move |group| {
        let topics = group.topics.as_ref().map(|topics| {
            let named = topics.iter().map(|topic| match version {
                10.. => (TopicRef::Id(TopicId(topic.topic_id)), &*topic.partition_indexes),
                _ => (TopicRef::Name(topic.name.as_str()), &*topic.partition_indexes),
            });
            named.collect()
        });
        let (fetch, refused) = fetch(&group.group_id, topics, image);
        let member = group.member_id.as_ref().filter(|_| group.member_epoch >= 0);
        let member = member.map(|id| (copied(id), group.member_epoch));
        (group::OffsetFetch { member, ..fetch }, refused)
    }))
}

fn fetch(
    group: &GroupId,
    requested: Option<Vec<(TopicRef<&str>, &[i32])>>,
    image: &Image,
) -> (group::OffsetFetch, Vec<TopicResult>) {
    let mut refused = Vec::new();
    let mut wanted = |(topic, partitions): (TopicRef<&str>, &[i32])| {
        let partitions = partitions.iter().copied().map(PartitionIndex);
        match identify(topic, image) {
            Ok((name, id)) => Some(FetchTopic { name, id, partitions: partitions.collect() }),
            Err(error) => {
                let failed = partitions.map(|partition| FetchedPartition::failed(partition, error));
                let (name, id) = match topic {
                    TopicRef::Name(name) => (wire(name), TopicId::ZERO),
                    TopicRef::Id(id) => (StrBytes::default(), id),
                };
                refused.push(TopicResult { name, id, partitions: failed.collect() });
                None
            }
        }
    };
    let topics = requested.map(|requested| requested.into_iter().filter_map(&mut wanted).collect());
    let fetch =
        group::OffsetFetch { group: copied(group), member: None, topics, require_stable: false };
    (fetch, refused)
}

/// Returns the name and id of a topic. An unknown name is not an error; the topic simply has no
/// committed offsets.
fn identify(topic: TopicRef<&str>, image: &Image) -> Result<(TopicName, TopicId), ErrorCode> {
    match (find(image, topic), topic) {
        (Ok(known), _) => Ok((known.name.clone(), known.id)),
        (Err(_), TopicRef::Name(name)) => {
            TopicName::new(name).map(|name| (name, TopicId::ZERO)).map_err(|_| ErrorCode::None)
        }
        (Err(error), TopicRef::Id(_)) => Err(error),
    }
}

/// Returns the response, with one reply per group in the order of the request.
fn response(
    version: i16,
    replies: impl Iterator<Item = (OffsetFetchReply, Vec<TopicResult>)>,
    image: &Image,
) -> OffsetFetchResponse {
    let mut replies = replies.map(|(mut reply, mut results)| {
        let known = std::mem::take(&mut reply.topics).into_iter();
        let known = known.map(|topic| topic_result(topic, image));
        // Since version 10 topics are identified by id, and a deleted topic has no id, so it is
        // left out.
        results.extend(known.filter(|topic| version < 10 || topic.id != TopicId::ZERO));
        (reply, results)
    });
    if version >= 8 {
        let groups = replies.map(|(reply, results)| group_result(version, &reply, results));
        return OffsetFetchResponse::default().with_groups(groups.collect());
    }
    let (reply, results) = replies.next().expect("a reply for the one group");
    single_group_response(version, reply.error, results)
}

fn topic_result(topic: FetchedTopic, image: &Image) -> TopicResult {
    let id = if topic.id == TopicId::ZERO {
        image.topic(&topic.name).map_or(TopicId::ZERO, |known| known.id)
    } else {
        topic.id
    };
    TopicResult { name: wire(&topic.name), id, partitions: topic.partitions }
}

fn group_result(
    version: i16,
    reply: &OffsetFetchReply,
    results: Vec<TopicResult>,
) -> OffsetFetchResponseGroup {
    let group = OffsetFetchResponseGroup::default()
        .with_group_id(GroupId(wire(&reply.group)))
        .with_error_code(reply.error.code());
    if !reply.error.is_none() {
        return group;
    }
    let topic = |result: TopicResult| {
        let partitions = result.partitions.iter().map(|fetched| {
            OffsetFetchResponsePartitions::default()
                .with_partition_index(fetched.partition.get())
                .with_committed_offset(fetched.offset.get())
                .with_committed_leader_epoch(fetched.leader_epoch.get())
                .with_metadata(Some(wire(&fetched.metadata)))
                .with_error_code(fetched.error.code())
                .with_unknown_tagged_fields(commit_time::to_fields(fetched.committed))
        });
        let topic = OffsetFetchResponseTopics::default().with_partitions(partitions.collect());
        match version {
            10.. => topic.with_topic_id(result.id.0),
            _ => topic.with_name(messages::TopicName(result.name)),
        }
    };
    group.with_topics(results.into_iter().map(topic).collect())
}

/// Versions 0 and 1 have no field for the group's error, so every partition gets it.
fn single_group_response(
    version: i16,
    error: ErrorCode,
    results: Vec<TopicResult>,
) -> OffsetFetchResponse {
    if version >= 2 && !error.is_none() {
        return OffsetFetchResponse::default().with_error_code(error.code());
    }
    let topic = |result: TopicResult| {
        let partitions = result.partitions.iter().map(|fetched| {
            let error = if error.is_none() { fetched.error } else { error };
            OffsetFetchResponsePartition::default()
                .with_partition_index(fetched.partition.get())
                .with_committed_offset(fetched.offset.get())
                .with_committed_leader_epoch(if version >= 5 {
                    fetched.leader_epoch.get()
                } else {
                    -1
                })
                .with_metadata(Some(wire(&fetched.metadata)))
                .with_error_code(error.code())
        });
        OffsetFetchResponseTopic::default()
            .with_name(messages::TopicName(result.name))
            .with_partitions(partitions.collect())
    };
    OffsetFetchResponse::default().with_topics(results.into_iter().map(topic).collect())
}

#[cfg(test)]
mod tests {
    use engine::group::TypedRequest;
    use protocol::ApiKey;
    use protocol::ids::{LeaderEpoch, Offset};
    use protocol::messages::offset_fetch_request::{
        OffsetFetchRequestGroup, OffsetFetchRequestTopic, OffsetFetchRequestTopics,
    };

    use super::super::versions::{LOGS, image, in_every_version, logs};
    use super::*;

    fn fetched(error: ErrorCode) -> OffsetFetchReply {
        let fetched = FetchedPartition {
            partition: PartitionIndex(0),
            offset: Offset(5),
            leader_epoch: LeaderEpoch(3),
            metadata: "m".into(),
            committed: None,
            error: ErrorCode::None,
        };
        let topic = FetchedTopic { name: logs(), id: TopicId::ZERO, partitions: vec![fetched] };
        OffsetFetchReply { group: "g".into(), error, topics: vec![topic] }
    }

    fn one_group(name: &str) -> OffsetFetchRequest {
        let topic = OffsetFetchRequestTopic::default()
            .with_name(messages::TopicName(wire(name)))
            .with_partition_indexes(vec![0]);
        OffsetFetchRequest::default().with_topics(Some(vec![topic]))
    }

    #[test]
    fn a_fetch_is_answered_in_every_version() {
        let answer =
            |version| response(version, [(fetched(ErrorCode::None), vec![])].into_iter(), &image());
        in_every_version(ApiKey::OffsetFetch, answer, |version, decoded| {
            let old = decoded.topics.iter().flat_map(|topic| &topic.partitions);
            let old = old.map(|fetched| (fetched.committed_offset, fetched.committed_leader_epoch));
            let new = decoded.groups.iter().flat_map(|group| &group.topics);
            let new = new.flat_map(|topic| &topic.partitions);
            let new = new.map(|fetched| (fetched.committed_offset, fetched.committed_leader_epoch));
            let epoch = if version >= 5 { 3 } else { -1 };
            assert_eq!(old.chain(new).collect::<Vec<_>>(), [(5, epoch)], "version {version}");
        });
    }

    /// A response with no partitions and no error means that nothing is committed. If a loading
    /// coordinator sent such a response, kafka-python 2.0.2, which uses version 1, would restart
    /// from the beginning of every partition.
    #[test]
    fn a_loading_coordinator_is_reported_in_every_version() {
        let loading = ErrorCode::CoordinatorLoadInProgress;
        let answer = |version| {
            let request = match version {
                8.. => OffsetFetchRequest::default()
                    .with_groups(vec![OffsetFetchRequestGroup::default()]),
                _ => one_group("logs"),
            };
            let (fetch, refused) = fetches(version, &request, &image()).next().expect("one group");
            let reply = group::Request::from(fetch).refused(loading);
            let reply = group::OffsetFetch::reply(reply).expect("a fetch has a fetch reply");
            response(version, [(reply, refused)].into_iter(), &image())
        };
        in_every_version(ApiKey::OffsetFetch, answer, |version, decoded| {
            let of_partitions = decoded.topics.iter().flat_map(|topic| &topic.partitions);
            let result = match version {
                0 | 1 => of_partitions.map(|fetched| fetched.error_code).next(),
                2..8 => Some(decoded.error_code),
                _ => decoded.groups.first().map(|group| group.error_code),
            };
            assert_eq!(result, Some(loading.code()), "version {version}");
        });
    }

    #[test]
    fn a_fetch_has_several_groups_since_version_8_and_topic_ids_since_version_10() {
        let topic = |id: TopicId| {
            OffsetFetchRequestTopics::default()
                .with_topic_id(id.0)
                .with_partition_indexes(vec![0, 1])
        };
        let unknown = TopicId(Uuid::from_u128(8));
        let some =
            OffsetFetchRequestGroup::default().with_topics(Some(vec![topic(LOGS), topic(unknown)]));
        let all = OffsetFetchRequestGroup::default().with_topics(None);
        let request = OffsetFetchRequest::default().with_groups(vec![some, all]);
        let image = image();
        let (requests, mut refused): (Vec<_>, Vec<_>) = fetches(10, &request, &image).unzip();
        let topics: Vec<_> = requests.iter().map(|fetch| fetch.topics.is_some()).collect();
        assert_eq!(topics, [true, false]);
        let reply = (fetched(ErrorCode::None), refused.remove(0));
        let answer = response(10, [reply].into_iter(), &image);
        let result = answer.groups[0].topics.iter().map(|topic| {
            let errors: Vec<_> =
                topic.partitions.iter().map(|fetched| fetched.error_code).collect();
            (topic.topic_id, errors)
        });
        let code = ErrorCode::UnknownTopicId.code();
        assert_eq!(result.collect::<Vec<_>>(), [(unknown.0, vec![code; 2]), (LOGS.0, vec![0])]);
    }

    #[test]
    fn an_invalid_topic_name_has_no_offsets_and_no_error() {
        let (_, refused) = fetches(7, &one_group("a/b"), &image()).next().expect("one group");
        let nothing = OffsetFetchReply { topics: Vec::new(), ..fetched(ErrorCode::None) };
        let answer = response(7, [(nothing, refused)].into_iter(), &image());
        let partition = &answer.topics[0].partitions[0];
        assert_eq!((partition.committed_offset, partition.error_code), (-1, 0));
    }
}
