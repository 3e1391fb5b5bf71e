//! Open transactions: those that this broker coordinates, and those that block consumers.
//!
//! A `read_committed` consumer cannot read past the first record of an open transaction. A
//! coordinator ends only the transactions it knows about. Any other transaction hangs forever, and
//! is visible only on the partition leader (KIP-664).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use engine::txn::ListTransactions;
use protocol::ids::{Offset, ProducerId, TopicPartition};
use server::Broker;
use server::coordinators::groups::await_sequentially;
use server::coordinators::positions::COORDINATOR_TIMEOUT;
use server::logs::hosted::HostedPartition;
use tokio::time::timeout;

/// An open transaction counts as hanging once it has been idle for the maximum transaction timeout
/// plus this time, as in Kafka.
const GRACE: Duration = Duration::from_secs(5 * 60);

/// The transactional ids that this broker coordinates.
#[derive(Debug, Default)]
pub(crate) struct Coordinated {
    /// The number of ids in each state, keyed by Kafka's name for the state.
    pub(crate) states: BTreeMap<&'static str, usize>,
}

/// Queries all coordinators. Those that do not respond in time are left out.
pub(crate) async fn coordinated(broker: &Arc<Broker>) -> Coordinated {
    let pending = broker.transactions().call_all(&ListTransactions::default());
    let listed =
        timeout(COORDINATOR_TIMEOUT, await_sequentially(pending)).await.unwrap_or_default();
    let mut found = Coordinated::default();
    for (_, _, state) in listed.into_iter().flat_map(|listed| listed.transactions) {
        *found.states.entry(state.name()).or_default() += 1;
    }
    found
}

/// An open transaction that blocks consumers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct BlockingTransaction {
    pub(crate) partition: TopicPartition,
    /// The first offset of the transaction, where `read_committed` consumers stop.
    pub(crate) offset: Offset,
    pub(crate) producer: ProducerId,
    /// The time since the producer's last write to the partition, as far as this broker has seen
    /// since it started.
    pub(crate) idle: Duration,
}

/// Returns the transaction that blocks consumers of a partition, if this broker leads it.
fn blocking_transaction(broker: &Broker, hosted: &HostedPartition) -> Option<BlockingTransaction> {
    let partition = broker.partitions().observe(hosted)?;
    partition.leader().ok()?;
    let offsets = partition.offsets();
    if offsets.last_stable == offsets.high_watermark {
        return None;
    }
    let open = partition.log().producers().iter();
    // Use the broker's clock: record timestamps can be older than the transaction.
    let open = open.filter_map(|(id, state)| Some((state.open_since?, id, state.touched)));
    let (offset, producer, written) = open.min()?;
    let idle = broker.platform().clock.wall().get().saturating_sub(written.get());
    let idle = Duration::from_millis(u64::try_from(idle).unwrap_or(0));
    Some(BlockingTransaction { partition: hosted.id.clone(), offset, producer, idle })
}

/// Returns all transactions that block consumers on this broker, the longest idle first.
pub(crate) fn blocking_transactions(broker: &Broker) -> Vec<BlockingTransaction> {
    let all = broker.registry().partitions();
    let mut found: Vec<_> =
        all.iter().filter_map(|hosted| blocking_transaction(broker, hosted)).collect();
    found.sort_by_key(|one| std::cmp::Reverse(one.idle));
    found
}

impl BlockingTransaction {
    /// Returns whether a coordinator would have ended the transaction by now.
    pub(crate) fn is_late(&self, broker: &Broker) -> bool {
        self.idle > broker.config().transactions.transaction_max_timeout + GRACE
    }
}
