//! The actions of clients and of the operator, on either side of the link.

use std::time::Duration;

use client::admin::{AclFilter, Committed, CommittedOffset, ConfigChange, NewTopic, Resource};
use client::producer::{Producer, Record};
use protocol::ids::Offset;
use rand::RngExt;
use rand::seq::IndexedRandom;
use tokio::time::{Instant, sleep};

use super::model::{Entry, Instance, group_of};
use super::site::{grant, partition};
use super::{COMPACTED, LOCAL, Run, Side, TOPICS};

/// The time within which a link copies a revocation.
const ACL_LAG_MAX: Duration = Duration::from_secs(25);

#[derive(Clone, Copy, Debug)]
pub(super) enum Action {
    NextCommand,
    AnyCommand,
    Define,
    Write,
    Commit,
    StartInstance,
    Transact,
    CreateTopic,
    DeleteTopic,
    Configure,
    Grant,
    Revoke,
    Probe,
    Restart,
    CompactAbortMarker,
    LoseTail,
    LoseSource,
    Abandon,
}

/// The actions, with their weights.
pub(super) const ACTIONS: [(Action, u32); 18] = [
    (Action::NextCommand, 25),
    (Action::AnyCommand, 4),
    (Action::Define, 2),
    (Action::Write, 50),
    (Action::Commit, 24),
    (Action::StartInstance, 10),
    (Action::Transact, 10),
    (Action::CreateTopic, 8),
    (Action::DeleteTopic, 4),
    (Action::Configure, 6),
    (Action::Grant, 8),
    (Action::Revoke, 8),
    (Action::Probe, 6),
    (Action::Restart, 4),
    (Action::CompactAbortMarker, 2),
    (Action::LoseTail, 3),
    (Action::LoseSource, 1),
    (Action::Abandon, 2),
];

impl Run {
    pub(super) async fn perform(&mut self, action: Action) {
        let mut side = if self.rng.random() { Side::Source } else { Side::Here };
        // Some clients and operators use the wrong cluster.
        if side != self.coordinator() && self.rng.random_bool(0.75) {
            side = self.coordinator();
        }
        let topic = *TOPICS.choose(&mut self.rng).expect("not empty");
        let is_local = self.rng.random_bool(0.1);
        let (side, topic) = if is_local { (Side::Here, LOCAL) } else { (side, topic) };
        self.log_event(format!("{action:?} {topic} at {side:?}"));
        match action {
            Action::NextCommand => Box::pin(self.next_command()).await,
            Action::AnyCommand => Box::pin(self.any_command()).await,
            Action::Define => Box::pin(self.define()).await,
            Action::Write => {
                let is_new = self.rng.random();
                Box::pin(self.write(side, topic, is_new)).await;
            }
            Action::Commit => Box::pin(self.commit(side, topic)).await,
            Action::StartInstance => Box::pin(self.start_instance()).await,
            Action::Transact => Box::pin(self.transact(topic)).await,
            Action::CreateTopic => Box::pin(self.create_topic(side, topic)).await,
            Action::DeleteTopic => Box::pin(self.delete_topic(side, topic)).await,
            Action::Configure => Box::pin(self.configure(side, topic)).await,
            Action::Grant | Action::Revoke => {
                Box::pin(self.change_access(side, topic, action)).await
            }
            Action::Probe => Box::pin(self.probe()).await,
            Action::Restart => {
                self.site(side).kill();
                Box::pin(self.site(side).restart()).await;
            }
            Action::CompactAbortMarker => Box::pin(self.compact_abort_marker()).await,
            Action::LoseTail => Box::pin(self.lose_tail()).await,
            Action::LoseSource => Box::pin(self.lose_source()).await,
            Action::Abandon => Box::pin(self.abandon()).await,
        }
    }

    /// Sends a numbered record. Returns its number, and its entry if it was acknowledged.
    async fn send(
        &mut self,
        producer: &Producer,
        side: Side,
        topic: &'static str,
    ) -> (u64, Option<Entry>) {
        self.model.sent += 1;
        let number = self.model.sent;
        let record = Record::new(partition(topic).topic, "value").key(number.to_string());
        let written = Box::pin(producer.write(record)).await.map(|it| it.offset);
        self.log_event(format!("record {number} in {topic}: {written:?}"));
        (number, written.ok().map(|offset| Entry { topic, holder: side, offset }))
    }

    /// Writes a record with a new producer, or with the long-lived one.
    pub(super) async fn write(&mut self, side: Side, topic: &'static str, is_new: bool) {
        let creates = topic != COMPACTED && self.rng.random_bool(0.5);
        let site = self.site(side);
        let long_lived_producer = site.long_lived_producer.take_if(|_| !is_new);
        let producer =
            long_lived_producer.unwrap_or_else(|| site.producer(None, creates && is_new));
        if let (number, Some(entry)) = self.send(&producer, side, topic).await {
            self.model.records.insert(number, entry);
            if !is_new {
                self.site(side).long_lived_producer = Some(producer);
            }
        }
    }

    /// Commits the end of a topic.
    async fn commit(&mut self, side: Side, topic: &'static str) {
        let admin = self.site(side).admin();
        let topic_partition = partition(topic);
        let Some(end) = admin
            .offset_bounds([&topic_partition])
            .await
            .ok()
            .and_then(|all| all.get(&topic_partition)?.end)
        else {
            return;
        };
        let is_guaranteed = topic == LOCAL || side == self.coordinator();
        let holder = if topic == LOCAL { side } else { self.coordinator() };
        let offsets = Committed::from([(topic_partition, CommittedOffset::at(end))]);
        let outcome = admin.commit_offsets(group_of(topic), &offsets).await;
        self.log_event(format!("commit of {end}: {outcome:?}"));
        match outcome {
            Ok(()) if is_guaranteed => drop(self.model.offsets.insert(topic, (holder, end))),
            // A consumer that has stayed at the source has read further. Either offset is right
            // then.
            Ok(()) if holder == Side::Here => drop(self.model.offsets.remove(topic)),
            Ok(()) | Err(_) => {}
        }
    }

    async fn start_instance(&mut self) {
        let side = self.coordinator();
        let producer = self.site(side).producer(Some("payments"), false);
        if Box::pin(producer.init_transactions()).await.is_ok() {
            for earlier in self.model.instances.iter_mut() {
                earlier.is_fenced = true;
            }
            self.model.instances.push(Instance { side, producer, is_fenced: false });
        }
    }

    /// Runs a transaction of one of the two latest instances. One that fails ends its instance.
    async fn transact(&mut self, topic: &'static str) {
        let count = self.model.instances.len();
        let Some(index) = count.checked_sub(self.rng.random_range(1..=2)) else { return };
        if topic == LOCAL || self.model.instances[index].side != self.coordinator() {
            return;
        }
        let instance = self.model.instances.remove(index);
        let Ok(()) = instance.producer.begin_transaction() else { return };
        let (number, Some(entry)) = self.send(&instance.producer, instance.side, topic).await
        else {
            return drop(Box::pin(instance.producer.abort_transaction()).await);
        };
        let Ok(()) = Box::pin(instance.producer.commit_transaction()).await else { return };
        if instance.is_fenced {
            self.target
                .world
                .record_violation(format!("a fenced producer has committed record {number}"));
        }
        self.count("transaction");
        self.model.records.insert(number, entry);
        self.model.instances.insert(index, instance);
    }

    pub(super) async fn create_topic(&mut self, side: Side, topic: &'static str) {
        let mut new = NewTopic::new(topic).partitions(1);
        if topic == COMPACTED {
            new = new.config("cleanup.policy", "compact").config("min.cleanable.dirty.ratio", "0");
            new = new.config("segment.ms", "1000").config("delete.retention.ms", "3000");
        }
        let outcome = self.site(side).admin().create_topics(&[new], false).await;
        self.log_event(format!(
            "{:?}",
            outcome.map(|each| each.into_iter().all(|it| it.1.is_ok()))
        ));
    }

    async fn delete_topic(&mut self, side: Side, topic: &'static str) {
        let outcome = self.site(side).admin().delete_topics(&[partition(topic).topic]).await;
        if outcome.is_ok_and(|each| each.iter().all(|it| it.1.is_ok())) {
            self.count("deleted topic");
            self.model.forget(side, topic);
            if self.rng.random() {
                self.create_topic(side, topic).await;
            }
        }
    }

    async fn configure(&mut self, side: Side, topic: &str) {
        let value = *["-1", "86400000", "172800000"].choose(&mut self.rng).expect("not empty");
        let change = [("retention.ms".to_owned(), ConfigChange::Set(value.into()))];
        drop(
            self.site(side)
                .admin()
                .alter_configs(&Resource::Topic(topic.into()), &change, false)
                .await,
        );
    }

    async fn change_access(&mut self, side: Side, topic: &'static str, action: Action) {
        let admin = self.site(side).admin();
        let acl = grant(topic);
        if matches!(action, Action::Grant) {
            let created = admin.create_acls(&[acl]).await;
            if side == Side::Here && created.is_ok_and(|each| each.iter().all(Result::is_ok)) {
                self.model.granted_here.insert(topic);
            }
        } else {
            let filter = AclFilter {
                name: Some(acl.name),
                principal: Some(acl.principal),
                ..AclFilter::default()
            };
            drop(admin.delete_acls(&[filter]).await);
            self.model.revoked_at = Some(Instant::now());
        }
    }

    /// Checks the access between two commands. Until the switch, the operator's own grants are
    /// exempt.
    async fn probe(&mut self) {
        if self.coordinator() == Side::Source {
            sleep(
                self.model
                    .revoked_at
                    .map_or(Duration::ZERO, |at| ACL_LAG_MAX.saturating_sub(at.elapsed())),
            )
            .await;
            let mut topics = TOPICS.to_vec();
            topics.retain(|topic| !self.model.granted_here.contains(topic));
            Box::pin(self.verify_access(topics.into_iter())).await;
        }
    }

    /// Stops this cluster in the middle of a transaction, until the source has compacted away the
    /// marker that aborts it.
    async fn compact_abort_marker(&mut self) {
        if self.coordinator() != Side::Source {
            return;
        }
        let origin = Side::Source;
        let producer = self.site(origin).producer(Some("overtaker"), false);
        if Box::pin(producer.init_transactions())
            .await
            .and_then(|()| producer.begin_transaction())
            .is_err()
        {
            return;
        }
        let (number, sent) = self.send(&producer, origin, COMPACTED).await;
        sleep(Duration::from_secs(1)).await;
        self.target.kill();
        if Box::pin(producer.abort_transaction()).await.is_ok() && sent.is_some() {
            self.count("compaction");
            self.model.aborted.insert(number, COMPACTED);
            for _ in 0..5 {
                sleep(Duration::from_secs(4)).await;
                Box::pin(self.write(origin, COMPACTED, false)).await;
            }
            if producer.begin_transaction().is_ok() {
                self.send(&producer, origin, COMPACTED).await;
                drop(Box::pin(producer.commit_transaction()).await);
            }
        }
        Box::pin(self.target.restart()).await;
    }

    /// Backs the source up, or restores it, which loses everything since the backup. Half of the
    /// time, one follows the other, and the operator goes on before the link has noticed the loss.
    async fn lose_tail(&mut self) {
        if self.coordinator() != Side::Source {
            return;
        }
        let is_hasty: bool = self.rng.random();
        while !Box::pin(self.source.back_up_or_restore()).await {
            self.model.backed_up = self.model.sent;
            if !is_hasty {
                return;
            }
            Box::pin(self.write(Side::Source, TOPICS[0], true)).await;
            // The link copies the record meanwhile.
            sleep(Duration::from_secs(12)).await;
        }
        self.count("lost tail");
        let backed_up = self.model.backed_up;
        self.model
            .records
            .retain(|number, entry| entry.holder != Side::Source || *number <= backed_up);
        self.model.offsets.retain(|_, (holder, _): &mut (Side, Offset)| *holder != Side::Source);
        self.model.instances.clear();
        self.model.revoked_at = Some(Instant::now());
        self.target.long_lived_producer = None;
        if is_hasty {
            // This record gets the offset of a lost one.
            Box::pin(self.write(Side::Source, TOPICS[0], true)).await;
            Box::pin(self.next_command()).await;
            // A link compares only the leader epochs and the last batches, so one more record would
            // hide the loss (docs/decisions/links.md, "Limits").
            if self.coordinator() == Side::Source {
                Box::pin(self.delete_topic(Side::Source, TOPICS[0])).await;
            }
        }
    }
}
