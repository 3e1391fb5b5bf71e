//! Applies Kafka's records in order, and turns the result into an image.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use engine::metadata::{
    BrokerRecord, ConfigRecord, ConfigResource, ConfigValues, Endpoint, FeatureRecord, Image,
    KNOWN_FEATURES, METADATA_VERSION, ProducerIdsRecord, Record, ResourceKind,
};
use protocol::batch::RecordBatch;
use protocol::control::ControlKind;
use protocol::ids::{NodeId, Offset, ProducerId};
use protocol::kraft::{self as kafka, ControlRecord, MetadataRecord};
use uuid::Uuid;

use super::error::Problem;
use super::metadata::KafkaMetadata;
use super::releases;
use super::security::Security;
use super::topics::Topics;

/// The states of a migration from ZooKeeper in which KRaft has all metadata: none, and
/// post-migration.
const NOT_MIGRATING: [i8; 2] = [0, 3];

/// The state after the records so far.
#[derive(Default)]
pub(super) struct Replay {
    /// The records of the open transaction (KIP-868). They are dropped unless its end record
    /// follows.
    transaction: Option<Vec<(Offset, MetadataRecord)>>,
    features: BTreeMap<String, i16>,
    brokers: BTreeMap<i32, BrokerRecord>,
    controllers: BTreeSet<NodeId>,
    voters: BTreeMap<NodeId, Uuid>,
    topics: Topics,
    configs: BTreeMap<ConfigResource, ConfigValues>,
    security: Security,
    next_producer_id: ProducerId,
    is_migrating: bool,
}

impl Replay {
    /// Applies the records of a batch, starting at offset `from`.
    pub(super) fn batch(&mut self, batch: &RecordBatch, from: Offset) -> Result<(), Problem> {
        for record in batch.records()? {
            let record = record?;
            let offset = record.offset;
            let value = record.value.unwrap_or_default();
            if offset < from {
                continue;
            }
            if batch.header().is_control() {
                self.control(offset, &record.key.unwrap_or_default(), value)?;
            } else {
                let decoded = MetadataRecord::decode(&value);
                let (record, _) =
                    decoded.map_err(|error| Problem::Undecodable { offset, error })?;
                self.record(offset, record)?;
            }
        }
        Ok(())
    }

    /// Returns the resulting metadata, without its positions.
    pub(super) fn finish(self) -> Result<KafkaMetadata, Problem> {
        let level = *self.features.get(METADATA_VERSION).ok_or(Problem::NoVersion)?;
        releases::at_level(level).ok_or(Problem::TooOld(level))?;
        let levels = KNOWN_FEATURES
            .iter()
            .filter(|known| !known.is_on_demand())
            .map(|known| FeatureRecord { name: (&*known.name).into(), level: *known.levels.end() });
        let mut records: Vec<Record> = levels.map(Record::from).collect();
        records.extend(self.brokers.into_values().map(Record::from));
        self.topics.list(&mut records).map_err(Problem::Inconsistent)?;
        for (resource, values) in self.configs {
            let to_record = |(key, value): (Arc<str>, Arc<str>)| {
                Record::from(ConfigRecord { resource: resource.clone(), key, value: Some(value) })
            };
            records.extend(values.into_iter().map(to_record));
        }
        records.push(ProducerIdsRecord { next: self.next_producer_id }.into());
        self.security.list(&mut records).map_err(Problem::Inconsistent)?;
        let image = Image::default().apply(&records);
        image.check().map_err(Problem::Inconsistent)?;
        Ok(KafkaMetadata {
            image,
            features: self.features,
            controllers: self.controllers,
            voters: self.voters,
            directories: self.topics.directories(),
            is_migrating: self.is_migrating,
            ..KafkaMetadata::default()
        })
    }

    fn control(&mut self, offset: Offset, key: &[u8], value: Bytes) -> Result<(), Problem> {
        let Some(kind) = ControlKind::of_key(key) else {
            return Err(Problem::Rejected { offset, reason: "invalid control record key".into() });
        };
        let decoded = ControlRecord::decode(kind, value);
        match decoded.map_err(|error| Problem::Undecodable { offset, error })? {
            Some(ControlRecord::Voters(record)) => {
                let key = |voter: &kafka::Voter| (NodeId(voter.voter_id), voter.voter_directory_id);
                self.voters = record.voters.iter().map(key).collect();
            }
            Some(_) => {}
            None => {
                let reason = format!("the control record has the unknown kind {}", kind.code());
                return Err(Problem::Rejected { offset, reason });
            }
        }
        Ok(())
    }

    fn record(&mut self, offset: Offset, record: MetadataRecord) -> Result<(), Problem> {
        let ready = match (record, self.transaction.take()) {
            (MetadataRecord::BeginTransaction(_), None) => {
                self.transaction = Some(Vec::new());
                return Ok(());
            }
            (MetadataRecord::AbortTransaction(_), Some(_)) => return Ok(()),
            (MetadataRecord::EndTransaction(_), Some(held)) => held,
            (record, Some(mut held)) => {
                held.push((offset, record));
                self.transaction = Some(held);
                return Ok(());
            }
            (record, None) => vec![(offset, record)],
        };
        for (offset, record) in ready {
            self.apply(record).map_err(|reason| Problem::Rejected { offset, reason })?;
            // This check precedes the records of a newer release, whose errors would say less.
            let latest = releases::stable().last().map(|(_, level, _)| level);
            if let Some(level) =
                self.features.get(METADATA_VERSION).filter(|level| Some(*level) > latest)
            {
                return Err(Problem::TooNew(*level));
            }
        }
        Ok(())
    }

    fn apply(&mut self, record: MetadataRecord) -> Result<(), String> {
        use MetadataRecord as M;
        match record {
            M::Topic(record) => self.topics.add(&record)?,
            M::RemoveTopic(record) => {
                self.configs.remove(&ConfigResource::topic(&self.topics.remove(record.topic_id)?));
            }
            M::Partition(record) => self.topics.put_partition(record)?,
            M::PartitionChange(record) => self.topics.change_partition(record)?,
            M::ClearElr(record) => self.topics.clear_eligible(&record.topic_name),
            M::Config(record) => self.configure(&record)?,
            M::FeatureLevel(record) => self.set_level(&record),
            M::ProducerIds(record) => self.next_producer_id = ProducerId(record.next_producer_id),
            M::UserScramCredential(record) => self.security.add_credential(&record)?,
            M::RemoveUserScramCredential(record) => self.security.remove_credential(&record)?,
            M::AccessControlEntry(record) => self.security.add_acl(record),
            M::RemoveAccessControlEntry(record) => self.security.remove_acl(record.id),
            M::ClientQuota(record) => self.security.set_quota(&record),
            M::DelegationToken(record) => self.security.add_token(&record),
            M::RemoveDelegationToken(record) => self.security.remove_token(&record.token_id),
            M::RegisterBroker(record) => {
                self.brokers.insert(record.broker_id, fenced_broker(record));
            }
            M::UnregisterBroker(record) => {
                self.brokers.remove(&record.broker_id);
            }
            M::BrokerRegistrationChange(record) => {
                let broker = self.brokers.get_mut(&record.broker_id);
                if let Some(broker) = broker.filter(|_| !record.log_dirs.is_empty()) {
                    broker.log_dirs = record.log_dirs;
                }
            }
            M::RegisterController(record) => {
                self.controllers.insert(NodeId(record.controller_id));
            }
            M::UnregisterController(record) => {
                self.controllers.remove(&NodeId(record.controller_id));
            }
            M::ZkMigrationState(record) => {
                self.is_migrating = !NOT_MIGRATING.contains(&record.zk_migration_state);
            }
            M::FenceBroker(_) | M::UnfenceBroker(_) | M::NoOp(_) => {}
            M::BeginTransaction(_) => return Err("a transaction begins inside another".into()),
            M::EndTransaction(_) | M::AbortTransaction(_) => {
                return Err("a transaction ends, but none has begun".into());
            }
        }
        Ok(())
    }

    fn set_level(&mut self, record: &kafka::FeatureLevelRecord) {
        match record.feature_level {
            0 => self.features.remove(record.name.as_str()),
            level => self.features.insert(record.name.as_str().into(), level),
        };
    }

    fn configure(&mut self, record: &kafka::ConfigRecord) -> Result<(), String> {
        let code = record.resource_type;
        let kind = ResourceKind::from_code(code)
            .ok_or_else(|| format!("unknown configuration resource type {code}"))?;
        let resource = ConfigResource { kind, name: record.resource_name.as_str().into() };
        let values = self.configs.entry(resource).or_default();
        match &record.value {
            Some(value) => values.insert(record.name.as_str().into(), value.as_str().into()),
            None => values.remove(record.name.as_str()),
        };
        Ok(())
    }
}

fn fenced_broker(record: kafka::RegisterBrokerRecord) -> BrokerRecord {
    let endpoint = |at: &kafka::NodeEndpoint| Endpoint {
        listener: at.name.as_str().into(),
        host: at.host.as_str().into(),
        port: at.port,
        security_protocol: at.security_protocol,
    };
    BrokerRecord {
        id: NodeId(record.broker_id),
        epoch: record.broker_epoch,
        incarnation: record.incarnation_id,
        endpoints: record.end_points.iter().map(endpoint).collect(),
        rack: record.rack.map(|rack| rack.as_str().into()),
        log_dirs: record.log_dirs,
        fenced: true,
    }
}
