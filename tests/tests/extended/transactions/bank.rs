//! A bank: tellers move coins between accounts while brokers are killed. A transfer changes two
//! partitions in one transaction.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use client::Error;
use client::admin::NewTopic;
use client::consumer::{self, Consumer, ConsumerOptions};
use client::offsets::{Isolation, OffsetAt};
use client::producer::{Producer, ProducerOptions, Record};
use protocol::ids::TopicName;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use sapwood_tests::process::Cluster;
use sapwood_tests::test_client::{TestClient, partition, partitions_of};

const ACCOUNTS: i32 = 10;
const TELLERS: u64 = 3;
const KILLS: usize = 12;

/// The state shared by all tasks of the bank.
#[derive(Default)]
struct Bank {
    is_closing: AtomicBool,
    /// The transfers that every consumer must find complete from now on.
    settled: Mutex<Vec<String>>,
    /// The transfers that a consumer may see, because their commit has been requested.
    commit_requested: Mutex<BTreeSet<String>>,
}

impl Bank {
    fn is_open(&self) -> bool {
        !self.is_closing.load(Ordering::Relaxed)
    }

    fn settle(&self, transfer: Option<String>) {
        self.settled.lock().expect("no teller has panicked").extend(transfer);
    }
}

/// Moves coins until the bank closes.
async fn teller(number: u64, client: TestClient, ledger: TopicName, bank: Arc<Bank>) {
    let mut rng = StdRng::seed_from_u64(number);
    let mut transfers = 0;
    // A commit is acknowledged before all its markers are written. The markers must exist by the
    // time the next transaction commits.
    let mut last_committed = None;
    while bank.is_open() {
        let options = ProducerOptions {
            transactional_id: Some(format!("teller-{number}")),
            transaction_timeout: Duration::from_secs(10),
            ..ProducerOptions::default()
        };
        let producer = client.producer(options).expect("a producer");
        let mut is_usable = producer.init_transactions().await.is_ok();
        while is_usable && bank.is_open() {
            transfers += 1;
            let name = format!("{number}.{transfers}");
            match transfer(&producer, &ledger, &name, &mut rng, &bank).await {
                Ok(()) => bank.settle(last_committed.replace(name)),
                Err(_) => is_usable = abort(&producer).await,
            }
        }
    }
    bank.settle(last_committed);
}

async fn transfer(
    producer: &Producer,
    ledger: &TopicName,
    name: &str,
    rng: &mut StdRng,
    bank: &Bank,
) -> Result<(), Error> {
    let coins = rng.random_range(1..100);
    let from = rng.random_range(0..ACCOUNTS);
    let to = (from + rng.random_range(1..ACCOUNTS)) % ACCOUNTS;
    producer.begin_transaction()?;
    for (account, change) in [(from, -coins), (to, coins)] {
        let topic_partition = partition(ledger, account);
        let record = Record::new(topic_partition.topic, change.to_string()).key(name.to_owned());
        drop(producer.send(record.partition(topic_partition.partition)).await?);
    }
    bank.commit_requested.lock().expect("no teller has panicked").insert(name.to_owned());
    loop {
        match producer.commit_transaction().await {
            // The outcome is not known yet.
            Err(error) if error.is_retriable() => {}
            done => return done,
        }
    }
}

/// Aborts the transaction, and returns whether the producer can continue.
async fn abort(producer: &Producer) -> bool {
    loop {
        match producer.abort_transaction().await {
            Err(error) if error.is_retriable() => {}
            done => return done.is_ok(),
        }
    }
}

fn text(bytes: Option<&[u8]>) -> String {
    String::from_utf8_lossy(bytes.unwrap_or_default()).into_owned()
}

/// Reads the ledger while it is being written, and must not see a transfer before its commit was
/// requested. This rules out cycles of transactions in which each one has read what another one
/// wrote.
async fn watch(client: TestClient, ledger: TopicName, bank: Arc<Bank>) -> usize {
    let reset = Some(OffsetAt::Start);
    let isolation = Isolation::ReadCommitted;
    let options = ConsumerOptions { reset, isolation, ..ConsumerOptions::default() };
    let mut consumer = Consumer::new(client.cluster(), options);
    consumer.assign(partitions_of(&ledger, ACCOUNTS));
    let mut seen = 0;
    while bank.is_open() {
        let records = consumer.poll(Duration::from_millis(100)).await.unwrap_or_default();
        let commit_requested = bank.commit_requested.lock().expect("no teller has panicked");
        let is_early =
            |record: &&consumer::Record| !commit_requested.contains(&text(record.key.as_deref()));
        assert!(records.iter().find(is_early).is_none(), "visible before its commit: {records:?}");
        seen += records.len();
    }
    seen
}

/// The changes of each transfer, as a `read_committed` consumer sees them now.
async fn transfers(client: &TestClient, ledger: &TopicName) -> BTreeMap<String, Vec<i64>> {
    let read = client.read_as(ledger, ACCOUNTS, Isolation::ReadCommitted).await;
    let mut transfers: BTreeMap<String, Vec<i64>> = BTreeMap::new();
    for record in read.expect("the ledger is read").into_values().flatten() {
        let change = text(record.value.as_deref()).parse().expect("a number");
        transfers.entry(text(record.key.as_deref())).or_default().push(change);
    }
    transfers
}

/// Checks that each settled transfer is complete, and returns the number of all transfers.
async fn audit(client: &TestClient, ledger: &TopicName, bank: &Bank) -> usize {
    let settled = bank.settled.lock().expect("no teller has panicked").clone();
    let transfers = transfers(client, ledger).await;
    for name in &settled {
        let changes = transfers.get(name).map(Vec::as_slice).unwrap_or_default();
        assert!(changes.len() == 2 && changes.iter().sum::<i64>() == 0, "{name}: {changes:?}");
    }
    transfers.len()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "soak tier"]
async fn no_coin_is_lost_or_created_while_brokers_are_killed() {
    let mut cluster = Cluster::start(3).expect("three brokers");
    let client = TestClient::to(cluster.brokers[0].address());
    let ledger = client.create(NewTopic::new("ledger").partitions(ACCOUNTS)).await;
    let ledger = ledger.expect("the topic");
    let bank = Arc::new(Bank::default());
    let tellers: Vec<_> = (0..TELLERS)
        .map(|number| {
            tokio::spawn(teller(number, client.clone(), ledger.clone(), Arc::clone(&bank)))
        })
        .collect();
    let watching = tokio::spawn(watch(client.clone(), ledger.clone(), Arc::clone(&bank)));
    let mut rng = StdRng::seed_from_u64(11);
    for _ in 0..KILLS {
        tokio::time::sleep(Duration::from_millis(rng.random_range(1_000..4_000))).await;
        let at = rng.random_range(0..cluster.brokers.len());
        cluster.brokers[at].kill();
        tokio::time::sleep(Duration::from_millis(rng.random_range(0..800))).await;
        cluster.brokers[at].restart().expect("the broker restarts");
        audit(&client, &ledger, &bank).await;
    }
    bank.is_closing.store(true, Ordering::Relaxed);
    for teller in tellers {
        teller.await.expect("the teller ends");
    }
    assert!(watching.await.expect("no transaction is visible early") > 0);
    let found = audit(&client, &ledger, &bank).await;
    let committed = bank.settled.lock().expect("no teller has panicked").len();
    assert_eq!(found, committed, "exactly the committed transfers");
    println!("{committed} transfers");
}
