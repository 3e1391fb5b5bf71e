//! The requests of transactional producers, and those that describe them.

use protocol::batch::BatchOptions;
use protocol::messages::*;
use protocol::{ApiKey, ids};
use sapwood_tests::process::wait;

use super::groups::group;
use super::records::{Topic, batch, fetch, produce};
use super::session::{LIMIT, Session, text, topic, when};
use super::topics::create;

/// A producer that writes to the first partition of the topic `ledger`.
#[derive(Clone)]
struct Producer {
    name: TransactionalId,
    id: ProducerId,
    epoch: i16,
}

pub(crate) fn all(session: &mut Session) {
    let ledger = ("ledger", create(session, "ledger"));
    let open = aborted_and_open(session, ledger);
    descriptions(session, ledger, &open);
    initializations(session);
    let fenced = Producer::start(session, "fenced");
    Producer::start(session, "fenced");
    let current = Producer::start(session, "current");
    for (case, producer) in [("", &current), ("fenced", &fenced)] {
        session.every(case, |version| producer.add_partition(version));
        session.every(case, |_| producer.add_offsets());
        session.every(case, |_| producer.commit_offset());
    }
    let non_member = current.commit_offset().with_group_id(group("classic"));
    for version in session.versions(ApiKey::TxnOffsetCommit).filter(|version| *version >= 3) {
        session.prepare(3, &current.add_offsets().with_group_id(group("classic")));
        let member = non_member
            .clone()
            .with_member_id(text("unknown"))
            .with_generation_id_or_member_epoch(1);
        session.check("unknown member", version, &member);
    }
    session.every("fenced", |_| fenced.end(true));
    for version in session.versions(ApiKey::EndTxn) {
        let producer = Producer::start(session, &format!("end-{version}"));
        session.check("no transaction", version, &producer.end(true));
        session.prepare(3, &producer.add_partition(3));
        session.check("", version, &producer.end(true));
    }
    outside_of_transactions(session, ledger, &fenced);
    session.every("", |_| {
        use write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic};
        let one =
            new!(WritableTxnMarkerTopic { name: topic("ledger"), partition_indexes: vec![0] });
        let producer_id = open.id;
        let producer_epoch = open.epoch;
        let marker = new!(WritableTxnMarker { producer_id, producer_epoch, topics: vec![one] });
        new!(WriteTxnMarkersRequest { markers: vec![marker] })
    });
}

/// Writes an aborted transaction and an open one, and returns their producer.
fn aborted_and_open(session: &mut Session, ledger: Topic) -> Producer {
    let producer = Producer::start(session, "open");
    session.prepare(3, &producer.add_partition(3));
    session.prepare(9, &producer.write(9, ledger, 0));
    session.prepare(3, &producer.end(false));
    session.prepare(3, &producer.add_partition(3));
    session.prepare(9, &producer.write(9, ledger, 1));
    producer
}

fn descriptions(session: &mut Session, ledger: Topic, open: &Producer) {
    for version in session.versions(ApiKey::Fetch).filter(|version| *version >= 4) {
        for (case, level) in [("read uncommitted", 0), ("read committed", 1)] {
            let request = fetch(version, ledger, 0).with_isolation_level(level);
            let mut response = session.prepare(version, &request);
            // The marker has a current timestamp, so only the length of the records can be equal.
            let records = &mut response.responses[0].partitions[0].records;
            *records = records.as_ref().map(|bytes| bytes.len().to_string().into());
            session.record(ApiKey::Fetch, case, version, &response);
        }
    }
    for (case, name) in [("", "ledger"), ("unknown topic", "unknown")] {
        use describe_producers_request::TopicRequest;
        let topics = vec![new!(TopicRequest { name: topic(name), partition_indexes: vec![0, 1] })];
        session.every(case, |_| new!(DescribeProducersRequest { topics: topics.clone() }));
    }
    let idle = Producer::start(session, "idle");
    let describe = |transactional_ids| new!(DescribeTransactionsRequest { transactional_ids });
    session.every("", |_| describe(vec![open.name.clone(), idle.name.clone()]));
    session.every("unknown id", |_| describe(vec![TransactionalId(text("unknown"))]));
    session.every("", |_| ListTransactionsRequest::default());
    session.every("filtered", |_| {
        new!(ListTransactionsRequest { state_filters: vec![text("Ongoing"), text("Odd")] })
    });
}

fn initializations(session: &mut Session) {
    session.every("", |version| init(&format!("init-{version}")));
    session.every("idempotent", |_| init("").with_transactional_id(None));
    session.every("long timeout", |_| init("long").with_transaction_timeout_ms(i32::MAX));
    for version in session.versions(ApiKey::InitProducerId).filter(|version| *version >= 3) {
        let name = format!("bump-{version}");
        let first = Producer::start(session, &name);
        let again = init(&name).with_producer_id(first.id).with_producer_epoch(first.epoch);
        session.check("next epoch", version, &again);
        Producer::start(session, &name);
        session.check("fenced", version, &again);
    }
}

/// Writes records whose partition was not added to a transaction (KIP-890).
fn outside_of_transactions(session: &mut Session, ledger: Topic, fenced: &Producer) {
    for version in session.versions(ApiKey::Produce).filter(|version| *version >= 3) {
        let producer = Producer::start(session, &format!("write-{version}"));
        // The offset of a record depends on the markers that were written before it.
        let settled = wait::until("the markers", LIMIT, || {
            let filter =
                new!(ListTransactionsRequest { state_filters: vec![text("PrepareCommit")] });
            session.prepare(0, &filter).transaction_states.is_empty().then_some(())
        });
        settled.expect("the transactions are complete");
        session.check("not added", version, &producer.write(version, ledger, 0));
        session.check("fenced", version, &fenced.write(version, ledger, 0));
    }
    for version in session.versions(ApiKey::TxnOffsetCommit) {
        let producer = Producer::start(session, &format!("commit-{version}"));
        session.check("not added", version, &producer.commit_offset());
    }
}

fn init(name: &str) -> InitProducerIdRequest {
    let transactional_id = Some(TransactionalId(text(name)));
    new!(InitProducerIdRequest { transactional_id, transaction_timeout_ms: 600_000 })
}

impl Producer {
    fn start(session: &mut Session, name: &str) -> Self {
        let given = session.prepare(4, &init(name));
        Self {
            name: TransactionalId(text(name)),
            id: given.producer_id,
            epoch: given.producer_epoch,
        }
    }

    fn write(&self, version: i16, ledger: Topic, sequence: i32) -> ProduceRequest {
        let records = batch(BatchOptions {
            producer_id: ids::ProducerId(self.id.0),
            producer_epoch: ids::ProducerEpoch(self.epoch),
            base_sequence: ids::Sequence(sequence),
            transactional: true,
            ..BatchOptions::default()
        });
        produce(version, ledger, records).with_transactional_id(Some(self.name.clone()))
    }

    fn add_partition(&self, version: i16) -> AddPartitionsToTxnRequest {
        use add_partitions_to_txn_request::*;
        let topics =
            vec![new!(AddPartitionsToTxnTopic { name: topic("ledger"), partitions: vec![0] })];
        let Self { name: transactional_id, id: producer_id, epoch: producer_epoch } = self.clone();
        let all = new!(AddPartitionsToTxnTransaction {
            transactional_id,
            producer_id,
            producer_epoch,
            topics
        });
        new!(AddPartitionsToTxnRequest {
            transactions: when(version >= 4, vec![all.clone()]),
            v3_and_below_transactional_id: when(version < 4, all.transactional_id),
            v3_and_below_producer_id: when(version < 4, producer_id),
            v3_and_below_producer_epoch: when(version < 4, producer_epoch),
            v3_and_below_topics: when(version < 4, all.topics),
        })
    }

    fn add_offsets(&self) -> AddOffsetsToTxnRequest {
        let Self { name: transactional_id, id: producer_id, epoch: producer_epoch } = self.clone();
        let group_id = group("copier");
        new!(AddOffsetsToTxnRequest { transactional_id, producer_id, producer_epoch, group_id })
    }

    fn commit_offset(&self) -> TxnOffsetCommitRequest {
        use txn_offset_commit_request::TxnOffsetCommitRequestTopic;
        let name = topic("ledger");
        let partitions = vec![Default::default()];
        new!(TxnOffsetCommitRequest {
            transactional_id: self.name.clone(),
            producer_id: self.id,
            producer_epoch: self.epoch,
            group_id: group("copier"),
            topics: vec![new!(TxnOffsetCommitRequestTopic { name, partitions })],
        })
    }

    fn end(&self, committed: bool) -> EndTxnRequest {
        let Self { name: transactional_id, id: producer_id, epoch: producer_epoch } = self.clone();
        new!(EndTxnRequest { transactional_id, producer_id, producer_epoch, committed })
    }
}
