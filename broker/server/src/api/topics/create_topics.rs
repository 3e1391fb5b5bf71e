//! CreateTopics (key 19): creates topics.
//!
//! The controller validates and creates them. The response waits until the new partitions on this
//! broker accept writes, so that a script can create a topic and write to it at once.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use config::describe;
use engine::controller::{self, ApiError, CreatedTopic, NewTopic};
use engine::metadata::ConfigValues;
use protocol::ids::{NodeId, PartitionIndex, TopicId};
use protocol::messages::create_topics_request::CreatableTopic;
use protocol::messages::create_topics_response::{CreatableTopicConfigs, CreatableTopicResult};
use protocol::messages::{CreateTopicsRequest, CreateTopicsResponse};

use crate::Broker;
use crate::access::permissions::Permissions;
use crate::api::call::CHANGES_MAX;
use crate::api::configs::alter_configs::warn_of_removed_keys;
use crate::api::forward::decide_with;
use crate::api::meter::QuotaMeter;
use crate::api::prelude::*;
use crate::api::shape::once;

/// The first version whose clients understand THROTTLING_QUOTA_EXCEEDED (KIP-599).
const QUOTA_ERROR_SINCE: i16 = 6;

/// The first version whose response describes the new topics (KIP-525).
const CONFIGS_SINCE: i16 = 5;

/// The maximum time that a request waits for the cluster to form.
const FORMING_WAIT_MAX: Duration = Duration::from_secs(20);

/// The number of different configurations whose descriptions are kept during a request.
const DESCRIPTIONS_MAX: usize = 64;

impl Api for CreateTopicsRequest {
    const VERSIONS: RangeInclusive<i16> = 0..=7;
    const ITEMS_MAX: usize = CHANGES_MAX;
    const NEEDS: &str = "Create on each Topic or on Cluster; DescribeConfigs on each Topic, to see its configuration in the response";

    shape!(topics(name) => topics, error_message);

    fn authorize(&mut self, authorization: &mut Authorization<'_, Self>) -> Result<(), Denial> {
        authorization.each(
            self,
            |request| &mut request.topics,
            |permissions, topic| {
                permissions.require_or_cluster(
                    Operation::Create,
                    ResourceType::Topic,
                    &topic.name,
                    Operation::Create,
                )
            },
        );
        if authorization.version >= CONFIGS_SINCE {
            authorization.redact(|permissions, response| {
                for topic in &mut response.topics {
                    redact(permissions, topic);
                }
            });
        }
        Ok(())
    }

    fn handle(call: Call<'_>, request: Self) -> Stage<CreateTopicsResponse> {
        let broker = Arc::clone(call.broker);
        let version = call.version();
        let set = request.topics.iter().flat_map(|topic| &topic.configs);
        warn_of_removed_keys(set.map(|config| &*config.name));
        let meter = QuotaMeter::of(&call).filter(|_| !request.validate_only);
        Stage::running(async move {
            let validate_only = request.validate_only;
            let topics = request.topics.iter().map(|topic| {
                let new = new_topic(&broker, topic);
                let partitions = new.partitions_wanted(broker.config().topics.num_partitions);
                QuotaMeter::admit_mutations(
                    meter.as_ref(),
                    partitions,
                    version >= QUOTA_ERROR_SINCE,
                )
                .map(|()| new)
            });
            // The client must still be waiting when it is told why the creation has failed.
            let wait = (duration(request.timeout_ms) * 2 / 3).min(FORMING_WAIT_MAX);
            let create = |topics| {
                let request = controller::CreateTopics { topics, validate_only };
                broker.topic_creator().submit(request, wait)
            };
            let outcomes = decide_with(topics.collect(), create).await;
            if !validate_only {
                let created = outcomes.iter().flatten().map(|topic| topic.name.clone()).collect();
                broker.topic_creator().await_hosted(created).await;
            }
            let mut configs = (version >= CONFIGS_SINCE).then(|| Descriptions::new(&broker));
            let results = request
                .topics
                .into_iter()
                .zip(outcomes)
                .filter(once(|(requested, _): &(CreatableTopic, _)| requested.name.clone()))
                .map(|(requested, outcome)| result(configs.as_mut(), &requested, outcome));
            CreateTopicsResponse::default()
                .with_topics(results.collect())
                .with_throttle_time_ms(QuotaMeter::throttle_time_of(meter.as_ref()))
        })
    }
}

/// Removes a new topic's configuration from the response unless the client may describe it, because
/// it reveals the broker's settings.
fn redact(permissions: &Permissions, topic: &mut CreatableTopicResult) {
    if topic.error_code == 0
        && !permissions.may_see(Operation::DescribeConfigs, ResourceType::Topic, &topic.name)
    {
        topic.topic_config_error_code = ErrorCode::TopicAuthorizationFailed.code();
        (topic.num_partitions, topic.replication_factor, topic.configs) =
            (-1, -1, Some(Vec::new()));
    }
}

fn new_topic(broker: &Broker, topic: &CreatableTopic) -> NewTopic {
    let assignments = topic.assignments.iter().map(|assignment| {
        let nodes = assignment.broker_ids.iter().map(|id| NodeId(id.0)).collect();
        (PartitionIndex(assignment.partition_index), nodes)
    });
    let configs = topic.configs.iter().map(|config| {
        let value = config.value.as_ref().map(|value| Arc::from(value.as_str()));
        (Arc::from(config.name.as_str()), value)
    });
    NewTopic {
        name: topic.name.to_string(),
        id: TopicId(broker.node.platform.random.uuid()),
        partitions: topic.num_partitions,
        replication_factor: topic.replication_factor,
        assignments: assignments.collect(),
        configs: configs.collect(),
    }
}

fn result(
    configs: Option<&mut Descriptions<'_>>,
    requested: &CreatableTopic,
    outcome: Result<CreatedTopic, ApiError>,
) -> CreatableTopicResult {
    let result =
        CreatableTopicResult::default().with_name(requested.name.clone()).with_error_message(None);
    match outcome {
        Ok(created) => {
            let configs = configs.map(|configs| configs.of(requested, &created));
            result
                .with_topic_id(created.id.0)
                .with_num_partitions(created.partitions)
                .with_replication_factor(created.replication_factor)
                .with_configs(configs)
        }
        Err(refusal) => {
            with_outcome!(result, Err(refusal)).with_num_partitions(-1).with_replication_factor(-1)
        }
    }
}

/// The configurations of new topics. Most topics of a large request have the same values, which are
/// described only once.
struct Descriptions<'a> {
    broker: &'a Broker,
    /// By the values that are set, and the replication factor.
    known: BTreeMap<(ConfigValues, usize), Vec<CreatableTopicConfigs>>,
}

impl<'a> Descriptions<'a> {
    fn new(broker: &'a Broker) -> Self {
        Self { broker, known: BTreeMap::new() }
    }

    /// Describes a new topic. A topic that was only validated is not in the metadata, so the
    /// request supplies its values.
    fn of(
        &mut self,
        creation: &CreatableTopic,
        created: &CreatedTopic,
    ) -> Vec<CreatableTopicConfigs> {
        let requested = creation.configs.iter().filter_map(|config| {
            Some((config.name.as_str().into(), config.value.as_ref()?.trim().into()))
        });
        let image = self.broker.image();
        let stored =
            image.topic(&creation.name).and_then(|topic| image.configs().of_topic(&topic.name));
        let set: ConfigValues = match stored {
            Some(values) => ConfigValues::clone(values),
            None => requested.collect(),
        };
        if self.known.len() >= DESCRIPTIONS_MAX {
            self.known.clear();
        }
        let replicas = usize::try_from(created.replication_factor).unwrap_or(1);
        let entry = self.known.entry((set, replicas));
        entry.or_insert_with_key(|(set, _)| described(self.broker, set, replicas)).clone()
    }
}

fn described(broker: &Broker, set: &ConfigValues, replicas: usize) -> Vec<CreatableTopicConfigs> {
    let keys = describe::topic(broker.settings().layers(), set, replicas);
    let configs = keys.into_iter().map(|entry| {
        CreatableTopicConfigs::default()
            .with_name(StrBytes::from_static_str(entry.name))
            .with_value(entry.value.map(StrBytes::from_string))
            .with_read_only(entry.is_read_only)
            .with_config_source(entry.source.code())
            .with_is_sensitive(entry.is_sensitive)
    });
    configs.collect()
}
