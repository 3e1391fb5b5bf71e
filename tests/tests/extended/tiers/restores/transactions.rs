//! Transactions that are open in a backup.

use protocol::ErrorCode;
use sapwood_tests::fixtures::tiers::TempStore;
use sapwood_tests::process::wait;
use sapwood_tests::raw_producer::RawProducer;

use crate::tiers::{LIMIT, Tiered};

const TIMEOUT_MS: i32 = 600_000;

/// Waits for this high watermark and last stable offset.
#[track_caller]
fn await_ends(producer: &mut RawProducer, wanted: (i64, i64)) {
    let reached = wait::until("the ends", LIMIT, || (producer.ends() == wanted).then_some(()));
    assert!(reached.is_ok(), "{:?}, not {wanted:?}", producer.ends());
}

/// Repeats a request while its coordinator or its leader is starting.
fn settled(mut request: impl FnMut() -> ErrorCode) -> ErrorCode {
    let outcome = || Some(request()).filter(|code| code.is_none() || !code.is_retriable());
    wait::until("an outcome", LIMIT, outcome).expect("the broker is ready")
}

#[test]
fn an_open_transaction_is_aborted_and_its_producer_cannot_commit_the_second_half() {
    let folder = TempStore::create();
    let connect = |tiered: &Tiered, id| RawProducer::connect(tiered.broker.address(), id, "logs");
    let old = Tiered::start(&folder);
    old.log.create("-p 1 -c retention.ms=-1");
    let mut shop = connect(&old, "shop");
    let mut bank = connect(&old, "bank");
    let committed_producer = shop.init(TIMEOUT_MS);
    let open_producer = bank.init(TIMEOUT_MS);
    assert_eq!(settled(|| shop.write(committed_producer, 0)), ErrorCode::None);
    shop.end(committed_producer, true).expect("it is committed");
    await_ends(&mut shop, (2, 2));
    assert_eq!(settled(|| bank.write(open_producer, 0)), ErrorCode::None);
    await_ends(&mut bank, (3, 2));
    old.lose();

    let (new, report) = Tiered::restored(&folder, "");
    assert_eq!(report["aborted_transactions"], 1);
    let mut bank = connect(&new, "bank");
    await_ends(&mut bank, (4, 4));
    let committed = || new.log.run("topic consume logs -o start -e -q --read-committed -f %o\\n");
    assert_eq!(committed(), "0\n");

    assert_ne!(settled(|| bank.write(open_producer, 1)), ErrorCode::None);
    let commit = settled(|| bank.end(open_producer, true).err().unwrap_or(ErrorCode::None));
    assert_eq!(commit, ErrorCode::InvalidProducerIdMapping);

    // A restart of the producer gives it an id that the old cluster has not used.
    let fresh = bank.init(TIMEOUT_MS);
    assert!(fresh.0 > open_producer.0.max(committed_producer.0), "{fresh:?}");
    assert_eq!(settled(|| bank.write(fresh, 0)), ErrorCode::None);
    bank.end(fresh, true).expect("it is committed");
    await_ends(&mut bank, (6, 6));
    assert_eq!(committed(), "0\n4\n");
}
