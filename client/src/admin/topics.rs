//! Topics: creating and deleting them, and adding partitions.

use protocol::ids::{NodeId, TopicId, TopicName};
use protocol::messages::create_partitions_request::{
    CreatePartitionsAssignment, CreatePartitionsTopic,
};
use protocol::messages::create_topics_request::{
    CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig,
};
use protocol::messages::create_topics_response::CreatableTopicResult;
use protocol::messages::delete_topics_request::DeleteTopicState;
use protocol::messages::{
    ApiKey, CreatePartitionsRequest, CreateTopicsRequest, DeleteTopicsRequest,
};
use protocol::{ErrorCode, messages};

use super::{Admin, ItemResults, broker_id, text};
use crate::boxed;
use crate::error::Error;

/// A topic to create.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NewTopic {
    /// Its name, which the broker validates.
    pub name: String,
    /// The number of partitions; `None` for the cluster's `num.partitions`.
    pub partitions: Option<i32>,
    /// The replication factor; `None` for the cluster's `default.replication.factor`.
    pub replicas: Option<i16>,
    /// The replicas of each partition, by partition index. If not empty, it is used instead of
    /// `partitions` and `replicas`.
    pub assignment: Vec<Vec<NodeId>>,
    /// Its configuration.
    pub configs: Vec<(String, String)>,
}

impl NewTopic {
    /// Returns a topic specification that uses the cluster's defaults.
    pub fn new(name: impl Into<String>) -> Self {
        Self {
            name: name.into(),
            partitions: None,
            replicas: None,
            assignment: Vec::new(),
            configs: Vec::new(),
        }
    }

    /// Sets the number of partitions.
    pub fn partitions(mut self, partitions: i32) -> Self {
        self.partitions = Some(partitions);
        self
    }

    /// Sets the replication factor.
    pub fn replicas(mut self, replicas: i16) -> Self {
        self.replicas = Some(replicas);
        self
    }

    /// Adds a configuration entry.
    pub fn config(mut self, key: impl Into<String>, value: impl Into<String>) -> Self {
        self.configs.push((key.into(), value.into()));
        self
    }

    fn to_wire(&self) -> CreatableTopic {
        let assignments = self.assignment.iter().zip(0..).map(|(brokers, index)| {
            CreatableReplicaAssignment::default()
                .with_partition_index(index)
                .with_broker_ids(brokers.iter().copied().map(broker_id).collect())
        });
        let configs = self.configs.iter().map(|(key, value)| {
            CreatableTopicConfig::default().with_name(text(key)).with_value(Some(text(value)))
        });
        CreatableTopic::default()
            .with_name(text(&self.name).into())
            .with_num_partitions(self.partitions.unwrap_or(-1))
            .with_replication_factor(self.replicas.unwrap_or(-1))
            .with_assignments(assignments.collect())
            .with_configs(configs.collect())
    }
}

/// A topic that has been created.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreatedTopic {
    /// Its id; [`TopicId::ZERO`] from brokers older than 2.8.
    pub id: TopicId,
    /// The number of partitions, if the broker reports it (since 2.4).
    pub partitions: Option<i32>,
    /// The replication factor, if the broker reports it.
    pub replicas: Option<i16>,
}

impl Admin {
    /// Creates topics. With `validate_only`, the broker only checks the request.
    #[boxed]
    pub async fn create_topics(
        &self,
        topics: &[NewTopic],
        validate_only: bool,
    ) -> Result<ItemResults<String, CreatedTopic>, Error> {
        let request = CreateTopicsRequest::default()
            .with_topics(topics.iter().map(NewTopic::to_wire).collect())
            .with_timeout_ms(self.change_timeout_ms())
            .with_validate_only(validate_only);
        let request = &request;
        self.on_controller(|connection| async move {
            let response = connection.call(request).await?;
            check_is_controller(response.topics.iter().map(|topic| topic.error_code))?;
            Ok(response.topics.iter().map(created).collect())
        })
        .await
    }

    /// Deletes topics and all their records.
    #[boxed]
    pub async fn delete_topics(
        &self,
        topics: &[TopicName],
    ) -> Result<ItemResults<String, ()>, Error> {
        let each = self.delete_and_identify_topics(topics).await?;
        Ok(each.into_iter().map(|(name, done)| (name, done.map(drop))).collect())
    }

    /// Like [`Admin::delete_topics`], but returns the id of each deleted topic. It is zero from
    /// brokers older than 2.8.
    #[boxed]
    pub async fn delete_and_identify_topics(
        &self,
        topics: &[TopicName],
    ) -> Result<ItemResults<String, TopicId>, Error> {
        let name = |name: &TopicName| messages::TopicName::from(text(name));
        let state = |topic| DeleteTopicState::default().with_name(Some(name(topic)));
        let names = &|| topics.iter().map(name).collect::<Vec<_>>();
        let states = &|| topics.iter().map(state).collect::<Vec<_>>();
        let request = DeleteTopicsRequest::default().with_timeout_ms(self.change_timeout_ms());
        let request = &request;
        self.on_controller(|connection| async move {
            let versions = connection.versions();
            let version = versions.pick(ApiKey::DeleteTopics, connection.address())?;
            let request = match version {
                6.. => request.clone().with_topics(states()),
                _ => request.clone().with_topic_names(names()),
            };
            let response = connection.call(&request).await?;
            check_is_controller(response.responses.iter().map(|topic| topic.error_code))?;
            let each = response.responses.iter().map(|topic| {
                let name = topic.name.as_ref().map_or("", |name| name.as_str()).to_owned();
                let message = topic.error_message.as_deref();
                let done =
                    Error::check(topic.error_code, message, || format!("delete topic \"{name}\""));
                (name, done.map(|()| TopicId(topic.topic_id)))
            });
            Ok(each.collect())
        })
        .await
    }

    /// Increases the number of partitions to `count`. Records with the same key may then be in two
    /// partitions.
    #[boxed]
    pub async fn create_partitions(&self, topic: &TopicName, count: i32) -> Result<(), Error> {
        self.create_partitions_at(topic, count, None).await
    }

    /// Like [`Admin::create_partitions`], but `brokers` can specify the replicas of each new
    /// partition.
    #[boxed]
    pub async fn create_partitions_at(
        &self,
        topic: &TopicName,
        count: i32,
        brokers: Option<&[Vec<NodeId>]>,
    ) -> Result<(), Error> {
        self.send_partitions(topic, count, brokers, false).await
    }

    /// Checks that [`Admin::create_partitions`] would succeed, without changing anything.
    #[boxed]
    pub async fn validate_partitions(&self, topic: &TopicName, count: i32) -> Result<(), Error> {
        self.send_partitions(topic, count, None, true).await
    }

    async fn send_partitions(
        &self,
        topic: &TopicName,
        count: i32,
        brokers: Option<&[Vec<NodeId>]>,
        validate_only: bool,
    ) -> Result<(), Error> {
        let assigned = |brokers: &Vec<NodeId>| {
            let ids = brokers.iter().copied().map(broker_id).collect();
            CreatePartitionsAssignment::default().with_broker_ids(ids)
        };
        let assignments = brokers.map(|brokers| brokers.iter().map(assigned).collect());
        let more = CreatePartitionsTopic::default().with_name(text(topic).into()).with_count(count);
        let request = CreatePartitionsRequest::default()
            .with_topics(vec![more.with_assignments(assignments)])
            .with_validate_only(validate_only)
            .with_timeout_ms(self.change_timeout_ms());
        let request = &request;
        self.on_controller(|connection| async move {
            let response = connection.call(request).await?;
            for result in &response.results {
                Error::check(result.error_code, result.error_message.as_deref(), || {
                    format!("increase the partitions of topic \"{topic}\" to {count}")
                })?;
            }
            Ok(())
        })
        .await
    }
}

/// Returns an error if the broker is not the controller.
fn check_is_controller(mut codes: impl Iterator<Item = i16>) -> Result<(), Error> {
    let not_controller = ErrorCode::NotController;
    if codes.any(|code| code == not_controller.code()) {
        Err(Error::refused("change the topics", not_controller, None))
    } else {
        Ok(())
    }
}

fn created(topic: &CreatableTopicResult) -> (String, Result<CreatedTopic, Error>) {
    let name = topic.name.to_string();
    let checked = Error::check(topic.error_code, topic.error_message.as_deref(), || {
        format!("create topic \"{name}\"")
    });
    let created = checked.map(|()| CreatedTopic {
        id: TopicId(topic.topic_id),
        partitions: Some(topic.num_partitions).filter(|count| *count > 0),
        replicas: Some(topic.replication_factor).filter(|count| *count > 0),
    });
    (name, created)
}
