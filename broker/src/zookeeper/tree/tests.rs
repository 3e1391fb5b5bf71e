//! Tests of the rules that depend on the order of the log, which a client cannot choose.

use std::time::Duration;

use engine::machine::Instant;
use protocol::zookeeper::Code;

use super::{
    Change, Command, ConnectionId, Data, Entry, Expiry, Failure, LogRecord, Outcome, SessionId,
    Store,
};

const FIRST: ConnectionId = ConnectionId(1);

fn apply(store: &mut Store, command: Command) -> Result<Outcome, Failure> {
    store.apply(store.zxid(), Entry { id: 0, time_ms: 0, command }, &mut Vec::new())
}

fn open(store: &mut Store, address: &str) -> SessionId {
    let address = address.to_owned();
    let secret = Data(vec![7]);
    let open = Command::Open { connection: FIRST, address, secret, timeout_ms: 4000 };
    apply(store, open).expect("a session");
    SessionId(store.zxid())
}

fn change(store: &mut Store, session: SessionId, change: Change) -> Result<Outcome, Failure> {
    apply(store, Command::Change { session, connection: FIRST, change })
}

fn ephemeral(path: &str, bytes: usize) -> Change {
    let data = Some(Data(vec![0; bytes]));
    Change::Create { path: path.to_owned(), data, ephemeral: true, sequential: false }
}

#[test]
fn a_renewal_that_overtakes_an_expiry_keeps_the_session() {
    let mut store = Store::default();
    let mut expiry = Expiry::default();
    let at = |seconds| Instant(Duration::from_secs(seconds));
    let session = open(&mut store, "a");
    change(&mut store, session, ephemeral("/lock", 0)).expect("a node");
    assert!(expiry.due(&store, at(0)).is_empty() && expiry.due(&store, at(5)).is_empty());

    let late = expiry.due(&store, at(6)).pop().expect("the session is due");
    change(&mut store, session, Change::Renew).expect("a renewal");
    apply(&mut store, late).expect("no effect");
    assert!(store.view("/lock").is_some() && expiry.due(&store, at(7)).is_empty());

    let due = expiry.due(&store, at(13)).pop().expect("the session is due again");
    apply(&mut store, due).expect("an expiry");
    assert_eq!((store.view("/lock"), store.bytes()), (None, 0));
}

#[test]
fn a_late_change_from_an_earlier_connection_is_refused() {
    let mut store = Store::default();
    let session = open(&mut store, "a");
    let resume = Command::Resume { session, connection: ConnectionId(2), secret: Data(vec![7]) };
    apply(&mut store, resume).expect("the session moves");
    assert_eq!(change(&mut store, session, ephemeral("/late", 0)), Err(Failure::SessionLost));
}

#[test]
fn a_full_address_leaves_space_for_others() {
    let mut store = Store::default();
    let greedy = open(&mut store, "a");
    let other = open(&mut store, "b");
    let mut create = |index| change(&mut store, greedy, ephemeral(&format!("/{index}"), 60_000));
    let refusal = (0..40).find_map(|index| create(index).err());
    assert!(matches!(refusal, Some(Failure::Refused(Code::BadArguments, _))), "{refusal:?}");
    change(&mut store, other, ephemeral("/other", 60_000)).expect("space for another address");
}

#[test]
fn a_full_tree_has_space_for_an_address_that_stores_little() {
    let mut store = Store::default();
    let greedy = ["a", "b", "c", "d", "e"].map(|address| open(&mut store, address));
    for session in greedy {
        for (index, bytes) in [60_000; 40].into_iter().chain([0; 300]).enumerate() {
            drop(change(&mut store, session, ephemeral(&format!("/{}-{index}", session.0), bytes)));
        }
    }
    assert!(change(&mut store, greedy[4], ephemeral("/more", 1000)).is_err());

    let other = open(&mut store, "f");
    change(&mut store, other, ephemeral("/other", 60_000)).expect("space in the reserve");
    assert!(change(&mut store, other, ephemeral("/more", 60_000)).is_err());
    let same_size = Change::SetData { path: "/1-40".to_owned(), data: None, version: -1 };
    change(&mut store, greedy[0], same_size).expect("a change that needs no space");
}

#[test]
fn a_snapshot_restores_the_store() {
    let mut store = Store::default();
    let session = open(&mut store, "a");
    change(&mut store, session, ephemeral("/consumers/g/\"quoted\"", 3)).expect("a node");
    let snapshot = LogRecord::Snapshot(store);
    let text = serde_json::to_string(&snapshot).expect("JSON");
    assert_eq!(serde_json::from_str::<LogRecord>(&text).expect("a record"), snapshot);
}

#[test]
fn the_format_of_an_entry_is_stable() {
    let text = r#"{"entry":{"id":1,"time_ms":2,"command":{"change":{"session":3,"connection":1,
        "change":{"create":{"path":"/a","data":"AAA=","ephemeral":true,"sequential":false}}}}}}"#;
    let change = ephemeral("/a", 2);
    let command = Command::Change { session: SessionId(3), connection: FIRST, change };
    let entry = LogRecord::Entry(Entry { id: 1, time_ms: 2, command });
    assert_eq!(serde_json::from_str::<LogRecord>(text).expect("a record"), entry);
}
