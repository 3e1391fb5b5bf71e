//! ElectLeaders (key 43): elects the preferred leaders, or an unclean leader where no in-sync
//! replica is alive (KIP-460).

use std::sync::Arc;

use engine::controller::{self, ApiError, Election, SubmitError, UncleanElections};
use engine::metadata::Image;
use indexmap::IndexMap;
use protocol::ids::{PartitionIndex, TopicPartition};
use protocol::messages::elect_leaders_response::{PartitionResult, ReplicaElectionResult};
use protocol::messages::{ElectLeadersRequest, ElectLeadersResponse, TopicName};
use tokio::time::{Instant, timeout_at};

use crate::Broker;
use crate::api::call::CHANGES_MAX;
use crate::api::convert::duration;
use crate::api::prelude::*;
use crate::api::shape::push;
use crate::replication::leaderless::{candidates, leaderless};

/// The type of an election of the preferred leaders.
const PREFERRED: i8 = 0;

/// The type of an unclean election, which may lose records. Version 0 does not have it.
const UNCLEAN: i8 = 1;

impl Api for ElectLeadersRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=2;
    const ITEMS_MAX: usize = CHANGES_MAX;

    errors!(error_code, replica_election_results.partition_result.error_code);
    needs!(Alter on Cluster);

    /// An election changes state, but it is idempotent, so repeated items can be dropped.
    fn deduplicate(&mut self) {
        if let Some(topics) = &mut self.topic_partitions {
            unique_partitions!(topics, (topic).partitions);
        }
    }

    fn refuse_items(self, rejection: &Rejection, response: &mut ElectLeadersResponse) {
        let code = rejection.code.code();
        if rejection.version >= 1 {
            response.error_code = code;
        }
        for topic in rejection.among(self.topic_partitions.unwrap_or_default()) {
            let results = push(&mut response.replica_election_results);
            results.topic = topic.topic;
            for index in rejection.among(topic.partitions) {
                let result = push(&mut results.partition_result);
                (result.partition_id, result.error_code) = (index, code);
            }
        }
    }

    fn handle(call: Call<'_>, request: Self) -> Stage<ElectLeadersResponse> {
        let broker = Arc::clone(call.broker);
        let version = call.version();
        if !matches!(request.election_type, PREFERRED | UNCLEAN) {
            let message = format!("Unknown election type {}.", request.election_type);
            return request.refuse(&Rejection::new(version, ErrorCode::InvalidRequest, &message));
        }
        let asks_for_all = request.topic_partitions.is_none();
        let original_request = request.clone();
        let partitions = request.topic_partitions.map(|topics| {
            let named = topics.into_iter().flat_map(|topic| {
                let name = topic.topic.to_string();
                topic.partitions.into_iter().map(move |index| (name.clone(), PartitionIndex(index)))
            });
            named.collect()
        });
        let unclean = version >= 1 && request.election_type == UNCLEAN;
        // The response must arrive before the client gives up.
        let deadline = Instant::now() + duration(request.timeout_ms) * 9 / 10;
        Stage::Running(Box::pin(async move {
            let elected = if unclean {
                elect_unclean(&broker, partitions).await
            } else {
                elect_preferred(&broker, partitions, deadline).await
            };
            match elected {
                Ok(elections) => Stage::Ready(to_response(elections, asks_for_all)),
                Err(error) => {
                    original_request.refuse(&Rejection::new(version, error.code(), &error))
                }
            }
        }))
    }
}

/// Elects the preferred replicas, and waits for their handovers until the deadline.
async fn elect_preferred(
    broker: &Broker,
    partitions: Option<Vec<(String, PartitionIndex)>>,
    deadline: Instant,
) -> Result<Vec<Election>, SubmitError> {
    let mut images = broker.node.controller.subscribe();
    // This returns once the local metadata has the handovers.
    let mut elections =
        broker.node.controller.submit(controller::ElectLeaders { partitions }).await?;
    loop {
        let image = broker.image();
        for election in elections.iter_mut().filter(|election| election.is_pending()) {
            update_outcome(election, &image);
        }
        if !elections.iter().any(Election::is_pending)
            || !matches!(timeout_at(deadline, images.changed()).await, Ok(Ok(())))
        {
            return Ok(elections);
        }
    }
}

/// Sets the outcome of a pending election if its handover has ended.
fn update_outcome(election: &mut Election, image: &Image) {
    let Some(partition) = image.partition(&election.topic, election.partition) else {
        *election = unknown(election.topic.clone(), election.partition);
        return;
    };
    if partition.leader == partition.replicas.first().copied() {
        election.outcome = Ok(());
    } else if partition.successor.is_none() {
        let message = "the preferred replica has failed, or has not caught up with the leader within broker.session.timeout.ms";
        election.outcome = Err(ApiError::new(ErrorCode::PreferredLeaderNotAvailable, message));
    }
}

/// Elects the live replicas with the longest logs.
async fn elect_unclean(
    broker: &Broker,
    partitions: Option<Vec<(String, PartitionIndex)>>,
) -> Result<Vec<Election>, SubmitError> {
    let image = broker.image();
    let named = partitions.map_or_else(
        || leaderless(&image).map(Ok).collect::<Vec<_>>(),
        |named| {
            let known = |(topic, partition): (String, PartitionIndex)| match image.topic(&topic) {
                Some(known) => Ok(TopicPartition { topic: known.name.clone(), partition }),
                None => Err(unknown(topic, partition)),
            };
            named.into_iter().map(known).collect()
        },
    );
    let (known, unknown): (Vec<_>, Vec<_>) = named.into_iter().partition(Result::is_ok);
    let known: Vec<TopicPartition> = known.into_iter().flatten().collect();
    let partitions = candidates(&broker.node, &known).await;
    let request = UncleanElections { partitions, only_if_enabled: false };
    let mut elections = broker.node.controller.submit(request).await?;
    elections.extend(unknown.into_iter().filter_map(Result::err));
    Ok(elections)
}

fn unknown(topic: String, partition: PartitionIndex) -> Election {
    let message = format!("topic {topic:?} does not exist");
    let outcome = Err(ApiError::new(ErrorCode::UnknownTopicOrPartition, message));
    Election { topic, partition, outcome }
}

fn to_response(elections: Vec<Election>, asks_for_all: bool) -> ElectLeadersResponse {
    let mut topics: IndexMap<String, Vec<PartitionResult>> = IndexMap::new();
    for Election { topic, partition, outcome } in elections {
        // A request for all partitions returns only those that needed an election.
        if asks_for_all
            && outcome.as_ref().is_err_and(|reason| reason.code == ErrorCode::ElectionNotNeeded)
        {
            continue;
        }
        let result = PartitionResult::default().with_partition_id(partition.get());
        topics.entry(topic).or_default().push(with_outcome!(result, outcome));
    }
    let results = topics.into_iter().map(|(topic, partitions)| {
        ReplicaElectionResult::default()
            .with_topic(TopicName(StrBytes::from_string(topic)))
            .with_partition_result(partitions)
    });
    ElectLeadersResponse::default().with_replica_election_results(results.collect())
}
