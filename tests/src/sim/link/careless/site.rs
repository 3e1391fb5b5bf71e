//! A site: one cluster of a run, with the clients that stay connected to it.

use std::time::Duration;

use client::admin::{Acl, Admin, Resource};
use client::producer::{Producer, ProducerOptions};
use client::{Cluster, ErrorCode};
use protocol::acl::{Operation, PatternType, Permission, ResourceType};
use protocol::ids::{NodeId, TopicPartition};
use protocol::impersonation::Impersonation;
use storage::disk::DirCopy;

use super::TOPICS;
use crate::sim::process::{Crash, Process};
use crate::sim::shape::{Role, Shape};
use crate::sim::topics::partitions_of;
use crate::sim::world::World;

/// The time for which clients retry.
const TIMEOUT: Duration = Duration::from_secs(8);
/// The user whose permissions change.
const USER: &str = "User:ada";

/// A cluster of one node.
pub(super) struct Site {
    pub(super) world: World,
    process: Process,
    /// True if it has an authorizer.
    pub(super) is_secured: bool,
    /// The producer that stays connected, however rarely it writes.
    pub(super) long_lived_producer: Option<Producer>,
    backup: Option<DirCopy>,
    clients: u32,
}

/// Returns the only partition of a topic.
pub(super) fn partition(topic: &'static str) -> TopicPartition {
    partitions_of(topic, 1).next().expect("one partition")
}

/// Returns the entry that lets [`USER`] read a topic.
pub(super) fn grant(topic: &str) -> Acl {
    Acl {
        resource: ResourceType::Topic,
        name: topic.into(),
        pattern: PatternType::Literal,
        principal: USER.into(),
        host: "*".into(),
        operation: Operation::Read,
        permission: Permission::Allow,
    }
}

impl Site {
    /// Starts a cluster on the network of `neighbor`.
    pub(super) async fn start(neighbor: &World, name: &'static str, is_secured: bool) -> Self {
        let network = neighbor.network.clone();
        let history = neighbor.history.clone();
        let world =
            World { name, network, history, ..World::new(neighbor.seed_of(9_000), Shape::alone()) };
        let mut settings = vec!["log.cleaner.backoff.ms=2000".to_owned()];
        if is_secured {
            settings.push(
                "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"
                    .into(),
            );
            settings.push("super.users=User:ANONYMOUS".into());
        }
        let mut process = Process::new(world.clone(), NodeId(1), Role::Both, settings);
        process.start().await;
        Self { world, process, is_secured, long_lived_producer: None, backup: None, clients: 0 }
    }

    /// Makes sure that the cluster has an ACL, as every cluster with an authorizer has in practice.
    pub(super) async fn grant_something(&mut self) {
        let acl = Acl { principal: "User:bob".into(), ..grant(TOPICS[0]) };
        drop(self.admin().create_acls(&[acl]).await);
    }

    pub(super) fn runs(&self) -> bool {
        self.process.runs()
    }

    /// Returns a new client, which has no cached metadata.
    pub(super) fn client(&mut self) -> Cluster {
        self.clients += 1;
        self.world.cluster_for(self.clients, TIMEOUT)
    }

    pub(super) fn admin(&mut self) -> Admin {
        Admin::new(self.client())
    }

    pub(super) fn producer(
        &mut self,
        transactional_id: Option<&str>,
        create_topics: bool,
    ) -> Producer {
        let options = ProducerOptions {
            transactional_id: transactional_id.map(str::to_owned),
            transaction_timeout: 4 * TIMEOUT,
            delivery_timeout: TIMEOUT,
            ack_timeout: TIMEOUT / 2,
            create_topics,
            ..ProducerOptions::default()
        };
        Producer::new(self.client(), options).expect("the options are valid")
    }

    /// Returns whether [`USER`] may read a topic, or `None` if the topic is not available.
    pub(super) async fn allows_read(&mut self, topic: &'static str) -> Option<bool> {
        let mut options = self.world.options(self.world.shape.brokers(), 0, Duration::from_secs(1));
        let user = Impersonation { principal: USER.into(), address: [10, 0, 0, 1].into() };
        options.connection.impersonation = self.is_secured.then_some(user);
        // The user has no permission but READ, which implies DESCRIBE.
        match Box::pin(Cluster::lazily(options).require(&[partition(topic).topic])).await {
            Ok(_) => Some(true),
            Err(error) => {
                (error.code() == Some(ErrorCode::TopicAuthorizationFailed)).then_some(false)
            }
        }
    }

    /// Returns the `retention.ms` of a topic.
    pub(super) async fn retention(&mut self, topic: &str) -> Option<String> {
        let described =
            self.admin().describe_configs(&[Resource::Topic(topic.into())]).await.ok()?;
        let entries = described.into_iter().next()?.1.ok()?;
        entries.into_iter().find(|entry| entry.name == "retention.ms")?.value
    }

    pub(super) fn kill(&mut self) {
        self.process.die(Crash::Killed);
    }

    pub(super) async fn restart(&mut self) {
        self.process.start().await;
    }

    /// Restores the backup if there is one, and returns `true`. Otherwise takes a backup.
    pub(super) async fn back_up_or_restore(&mut self) -> bool {
        self.process.stop().await;
        let dir = self.world.shape.dirs().next().expect("one dir");
        let backup = self.backup.take();
        match &backup {
            Some(copy) => self.process.disk.restore(&dir, Some(copy)),
            None => self.backup = self.process.disk.copy(&dir),
        }
        // The restored cluster would assign the id of this producer again.
        self.long_lived_producer = None;
        self.restart().await;
        backup.is_some()
    }

    pub(super) async fn retire(&mut self) {
        self.long_lived_producer = None;
        self.process.stop().await;
        self.process.reap().await;
    }
}
