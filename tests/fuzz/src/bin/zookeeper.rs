//! Decodes the frames of a ZooKeeper session, and applies its changes to the store. Each frame of
//! the input follows one byte with its length.
//!
//! Every broker applies the same changes, so a panic would stop them all. A snapshot must also
//! restore the same store.
#![no_main]

// The module is private, and the crate around it takes long to build.
#[path = "../../../../broker/src/zookeeper/tree/mod.rs"]
#[expect(dead_code, unused_imports, reason = "the target needs only the store")]
mod tree;

use protocol::zookeeper::{Handshake, Request};
use tree::{Change, Command, ConnectionId, Data, Entry, LogRecord, SessionId, Store, path};

const CONNECTION: ConnectionId = ConnectionId(1);

sapwood_fuzz::target!(check);

fn check(mut input: &[u8]) -> Option<()> {
    let _ = Handshake::decode_request(input);
    let mut store = Store::default();
    let mut session = open_session(&mut store);
    while let Some(length) = input.split_off_first() {
        let Some(frame) = input.split_off(..usize::from(*length)) else { break };
        let Ok((_, request)) = Request::decode(frame) else { continue };
        let Some(change) = change_of(&store, request) else { continue };
        let is_last = change == Change::Close;
        apply(&mut store, Command::Change { session, connection: CONNECTION, change });
        if is_last {
            session = open_session(&mut store);
        }
    }

    let snapshot = LogRecord::Snapshot(store);
    let text = serde_json::to_vec(&snapshot).expect("a snapshot is JSON");
    assert_eq!(serde_json::from_slice::<LogRecord>(&text).expect("a snapshot parses"), snapshot);
    Some(())
}

fn open_session(store: &mut Store) -> SessionId {
    let address = "127.0.0.1".to_owned();
    let secret = Data(Vec::new());
    apply(store, Command::Open { connection: CONNECTION, address, secret, timeout_ms: 4000 });
    SessionId(store.zxid())
}

fn apply(store: &mut Store, command: Command) {
    let mut events = Vec::new();
    // The store rejects most random requests, so errors are expected.
    let _ = store.apply(store.zxid(), Entry { id: 0, time_ms: 0, command }, &mut events);
    for event in events {
        event.encode();
    }
}

/// Runs a request that reads, or returns the change that a request asks for.
fn change_of(store: &Store, request: Request<'_>) -> Option<Change> {
    let stored = |data: Option<&[u8]>| data.map(|bytes| Data(bytes.to_vec()));
    match request {
        Request::Create { path, data, mode, .. } => {
            // The number is part of the name, so "/" is a valid path for a sequential node.
            let number = if mode.is_sequential { "0" } else { "" };
            checked(&format!("{path}{number}"))?;
            Some(Change::Create {
                path: path.to_owned(),
                data: stored(data),
                ephemeral: mode.is_ephemeral,
                sequential: mode.is_sequential,
            })
        }
        Request::SetData { path, data, version } => {
            Some(Change::SetData { path: checked(path)?, data: stored(data), version })
        }
        Request::Delete { path, version } => Some(Change::Delete { path: checked(path)?, version }),
        Request::GetData { path, .. } | Request::GetChildren { path, .. } => {
            store.view(&checked(path)?);
            None
        }
        Request::Ping => Some(Change::Renew),
        Request::Close => Some(Change::Close),
        _ => None,
    }
}

/// Returns a path if it is valid.
fn checked(path: &str) -> Option<String> {
    path::check(path).ok()?;
    path::permission(&path::names(path), true);
    Some(path.to_owned())
}
